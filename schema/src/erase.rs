//! Gives back the space of what was dropped: deletes the rows of dropped tables and the entries of dropped indexes, and last the
//! descriptors of dropped tables and sequences. The deletions themselves are collected by the cells, like any other old version, so
//! reads in the past see the rows for as long as they see any.
//!
//! Any router may do it whose region may read the rows. Who deletes a page holds the lock of the table's descriptor; the others find
//! it taken and come back later.

use super::store::KvCatalogStore;
use catalog::{Descriptor, DescriptorKind, TableDescriptor, reserved};
use kv::{DomicileId, Key, Span, key, request::WaitPolicy};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tokio::time::Instant;
use txn::{ScanOptions, Transaction, TxnError};

const EVERY: Duration = Duration::from_secs(60);
/// Nobody uses a catalog in which it was not dropped for so long: promises on one last a few seconds.
const AFTER: Duration = Duration::from_secs(60);
/// Rows of one transaction.
const PAGE_ROWS: u64 = 1_000;

/// Looks for what was dropped, now and then; never ends.
pub async fn forever(store: Arc<KvCatalogStore>) {
    let mut eraser = Eraser::default();
    loop {
        tokio::time::sleep(EVERY).await;
        if let Err(error) = eraser.once(&store).await {
            tracing::debug!(error = %error.0.message, "what was dropped is erased later");
        }
    }
}

#[derive(Default)]
struct Eraser {
    /// When what is gone was first seen to be: (descriptor, index; 0: all of it).
    seen: BTreeMap<(u32, u32), Instant>,
    /// Indexes whose entries are gone.
    done: BTreeSet<(u32, u32)>,
}

impl Eraser {
    async fn once(&mut self, store: &KvCatalogStore) -> SqlResult<()> {
        let mut there = BTreeSet::new();
        let page = store.db.scan(reserved::descriptor_span(), ScanOptions::default()).await?;
        let mut descriptors = Vec::with_capacity(page.rows.len());
        for row in &page.rows {
            let id = row.key.last_chunk::<4>().map_or(0, |b| u32::from_be_bytes(*b));
            descriptors.push((id, Descriptor::decode_checked(id, &row.value)?.kind));
        }
        // A table may have lived elsewhere before, in any domicile of its database.
        let domiciles: BTreeMap<u32, Vec<DomicileId>> = descriptors.iter().filter_map(homes).collect();
        for (id, kind) in descriptors {
            let spans = |t: &TableDescriptor, span: &dyn Fn(DomicileId) -> Span| -> Vec<Span> {
                let mut all = t.domiciles();
                all.extend(domiciles.get(&t.database_id).into_iter().flatten());
                all.sort_unstable();
                all.dedup();
                all.into_iter().map(span).collect()
            };
            match kind {
                Some(DescriptorKind::Table(t)) if t.dropped => {
                    there.insert((id, 0));
                    if self.is_old(id, 0) {
                        later(erase(store, id, &spans(&t, &|d| key::table_span(d, id)), 0).await);
                    }
                }
                Some(DescriptorKind::Table(t)) => {
                    for index in missing(&t).filter(|i| !self.done.contains(&(id, *i))).collect::<Vec<_>>() {
                        there.insert((id, index));
                        if self.is_old(id, index) {
                            let spans = spans(&t, &|d| key::index_span(d, id, index));
                            if later(erase(store, id, &spans, index).await) {
                                self.done.insert((id, index));
                            }
                        }
                    }
                }
                Some(DescriptorKind::Sequence(s)) if s.dropped => {
                    there.insert((id, 0));
                    if self.is_old(id, 0) {
                        let value = reserved::sequence_key(DomicileId(s.domicile_id), id);
                        later(erase(store, id, &[Span::point(value)], 0).await);
                    }
                }
                _ => {}
            }
        }
        self.seen.retain(|what, _| there.contains(what));
        Ok(())
    }
    fn is_old(&mut self, id: u32, index: u32) -> bool {
        self.seen.entry((id, index)).or_insert_with(Instant::now).elapsed() >= AFTER
    }
}

/// Whether it was done. One that another router works on, or that does not answer, holds up none of the others.
fn later(done: SqlResult<()>) -> bool {
    if let Err(error) = &done {
        tracing::debug!(error = %error.0.message, "it is erased later");
    }
    done.is_ok()
}

/// Ids of indexes that a table had once.
fn missing(table: &TableDescriptor) -> impl Iterator<Item = u32> + use<> {
    let there: BTreeSet<u32> = table.all_indexes().chain(table.other_indexes()).map(|i| i.id).collect();
    (1..table.next_index_id).filter(move |id| !there.contains(id))
}

/// Whether what is to be erased is still gone by its descriptor, which is locked.
fn is_gone(descriptor: &Descriptor, index: u32) -> bool {
    match &descriptor.kind {
        Some(DescriptorKind::Table(t)) => t.dropped || index > 0 && missing(t).any(|i| i == index),
        Some(DescriptorKind::Sequence(s)) => s.dropped,
        _ => false,
    }
}

/// The domiciles of a database, by its id.
fn homes((id, kind): &(u32, Option<DescriptorKind>)) -> Option<(u32, Vec<DomicileId>)> {
    let Some(DescriptorKind::Database(d)) = kind else { return None };
    Some((*id, d.domiciles()))
}

/// Deletes what this region may read of the spans; with `index` 0 the descriptor goes when all regions have done so.
async fn erase(store: &KvCatalogStore, id: u32, spans: &[Span], index: u32) -> SqlResult<()> {
    let (mut here, mut elsewhere) = (Vec::new(), Vec::new());
    let (mut has_erased, mut others_are_done) = (false, true);
    // Who finds the lock taken leaves the work to the other router. Once at it, the lock of the page before may not be gone yet.
    let mut policy = WaitPolicy::Error;
    for span in spans {
        let domicile = key::domicile_of(&span.start).map_err(|e| SqlError::internal(e.to_string()))?;
        let note = reserved::setting_key(&format!("erased.{id}.{}", domicile.0));
        // Who has done his part keeps out of the way: the others need the descriptor's lock.
        let is_done = index == 0 && store.db.get(note.clone()).await?.is_some();
        let row = store.domicile(domicile).await?;
        if row.as_ref().is_some_and(|d| d.abandoned) {
            continue;
        }
        if row.is_some_and(|d| d.is_hidden_from(&store.options.region)) {
            others_are_done &= is_done;
            elsewhere.push(note);
            continue;
        }
        if !is_done {
            erase_span(store, id, span.clone(), index, policy).await?;
            (has_erased, policy) = (true, WaitPolicy::Block);
        }
        here.push(note);
    }
    if index > 0 || !has_erased && !others_are_done {
        return Ok(());
    }
    let notes = Arc::new((here, elsewhere));
    let forgotten = store.db.run(Default::default(), move |txn| {
        let notes = notes.clone();
        async move { forget(&txn, id, &notes.0, &notes.1).await }
    });
    Ok(forgotten.await?)
}
/// Deletes the descriptor of what has no rows any more, or notes which of them are gone.
async fn forget(txn: &Transaction, id: u32, here: &[Key], elsewhere: &[Key]) -> Result<(), TxnError> {
    let place = reserved::descriptor_key(id);
    let Some(bytes) = txn.get_for_update(place.clone(), WaitPolicy::Block).await?.value else {
        return Ok(());
    };
    if !Descriptor::decode_checked(id, &bytes).is_ok_and(|d| is_gone(&d, 0)) {
        return Ok(());
    }
    let is_last = elsewhere.is_empty() || txn.get_many(elsewhere).await?.iter().all(Option::is_some);
    if !is_last {
        for note in here {
            txn.put(note.clone(), &b"1"[..]).await?;
        }
        return Ok(());
    }
    txn.delete(place).await?;
    txn.delete(reserved::watched_key(id)).await?;
    for note in here.iter().chain(elsewhere) {
        txn.delete(note.clone()).await?;
    }
    Ok(())
}
/// Deletes a span page by page.
async fn erase_span(
    store: &KvCatalogStore,
    id: u32,
    span: Span,
    index: u32,
    mut policy: WaitPolicy,
) -> SqlResult<()> {
    let (mut rest, mut erased) = (span.clone(), 0);
    loop {
        // What is deleted already is not looked at again, but for one last look at everything.
        let (part, is_whole) = (rest.clone(), rest == span);
        let page = store.db.run(Default::default(), move |txn| {
            let span = part.clone();
            async move {
                let place = reserved::descriptor_key(id);
                let Some(bytes) = txn.get_for_update(place, policy).await?.value else {
                    return Ok(None);
                };
                let Ok(descriptor) = Descriptor::decode_checked(id, &bytes) else { return Ok(None) };
                if !is_gone(&descriptor, index) {
                    return Ok(None);
                }
                let page = txn.scan(span, ScanOptions { keys_max: PAGE_ROWS, ..Default::default() }).await?;
                let (count, last) = (page.rows.len(), page.rows.last().map(|r| key::next(&r.key)));
                for row in page.rows {
                    txn.delete(row.key).await?;
                }
                Ok::<_, TxnError>(Some((count, last)))
            }
        });
        let done = page.await?;
        policy = WaitPolicy::Block;
        match done {
            Some((count, Some(next))) => {
                erased += count;
                rest.start = next;
            }
            Some((_, None)) if !is_whole => rest = span.clone(),
            _ => break,
        }
    }
    if erased > 0 {
        tracing::info!(descriptor = id, index, erased, "the rows of what was dropped are erased");
    }
    Ok(())
}
