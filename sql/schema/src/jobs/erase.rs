//! The eraser removes the rows of dropped tables and the entries of dropped indexes, and last the descriptors of what was dropped.
//!
//! A small table or index gets a deletion for each key, and garbage collection removes these like any other old version. A large one
//! moves to a second queue, and is cleared whole when no reader needs it any more (`clear`). Either way, reads of the past see the rows
//! for as long as they see any. Until the upgrade to 0.10 is finished, all tables count as small.
//!
//! One router at a time claims both queues (the first is `rows::garbage`), and erases what its region may read.

use super::claim::{self, Claim, Claimable};
use super::context::Context;
use super::progress::Meter;
use super::stride::Stride;
use super::throttle::Throttle;
use super::{clear, failure, record, runs};
use crate::cuts;
use crate::lease::Waiter;
use crate::rows;
use crate::rows::garbage::{self, Garbage};
use crate::rows::statistics::erase_values;
use crate::tenants;
use catalog::reserved::{self, JobIndex};
use catalog::{DescriptorKind, Feature};
use kv::{DomicileId, Span, Timestamp, block::BlockBuilder, clear::Clear, key, request::Ingest};
use prost::Message;
use std::collections::BTreeMap;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tokio::time::{sleep, timeout};
use txn::{ScanOptions, Transaction, TxnError, TxnOptions, Values};

/// A router looks at the queue so many times in `CatalogOptions::erase_after`.
const LOOKS: u32 = 6;
/// Entries of the queue that one commit strikes off.
const PAGE_ENTRIES: u64 = 200;
/// A table or index with more keys is cleared whole.
const DELETED_KEYS_MAX: usize = 4_096;
/// An entry for which the eraser would have to wait longer stays for the next round.
const WAIT_MS_MAX: u64 = 2_000;
/// How often all descriptors are read until the upgrade to 0.4 is finished: older routers drop objects without queueing them.
const SURVEY_EVERY_NS: u64 = 3_600 * 1_000_000_000;

#[derive(Clone, PartialEq, Message)]
struct EraserRow {
    #[prost(uint64, tag = "1")]
    claimed_by: u64,
    #[prost(message, required, tag = "2")]
    claim_expiration: Timestamp,
    /// `Timestamp::MAX` once the queue is known to be complete.
    #[prost(message, required, tag = "3")]
    next_survey: Timestamp,
}

impl Claimable for EraserRow {
    fn holder(&self) -> (u64, Timestamp) {
        (self.claimed_by, self.claim_expiration)
    }

    fn set_holder(&mut self, router_id: u64, expiration: Timestamp) {
        (self.claimed_by, self.claim_expiration) = (router_id, expiration);
    }
}

/// Never ends.
pub async fn run(cx: &Context) {
    loop {
        // The random part lets the routers of all regions get their turn.
        let every = cx.options.erase_after / LOOKS;
        sleep(every / 2 + Duration::from_millis(cx.db.entropy().below(every.as_millis() as u64 + 1))).await;
        if let Err(error) = take_turn(cx).await {
            tracing::debug!(error = %error.0.message, "what was dropped is erased later");
        }
    }
}

async fn take_turn(cx: &Context) -> SqlResult<()> {
    let key = JobIndex::Eraser.key(&[0]);
    let Some(row) = claim::read_row::<EraserRow>(&cx.db, key.clone()).await? else {
        return Ok(cx.db.cput(key, EraserRow::default().encode_to_vec(), None).await?);
    };
    if cx.now() < row.next_survey
        && is_empty(cx, garbage::span()).await?
        && is_empty(cx, clear::due_at(cx.now())).await?
    {
        return Ok(());
    }

    let Some(claim) = cx.claims.take(key, row, |_| true).await? else { return Ok(()) };
    let work = async {
        if cx.now() >= claim.seen().next_survey {
            survey(cx, &claim).await?;
        }
        let mut round = Round { cx, domiciles: BTreeMap::new() };
        round.run().await?;
        round.clear_due().await
    };
    let worked = claim.hold(|_| true, |_| (), work).await;
    claim.release().await?;
    worked.unwrap_or(Ok(()))
}

async fn is_empty(cx: &Context, queue: Span) -> SqlResult<bool> {
    Ok(cx.db.scan(queue, ScanOptions { keys_max: 1, ..Default::default() }).await?.rows.is_empty())
}

/// Queues whatever the descriptors show to be gone.
async fn survey(cx: &Context, claim: &Claim<EraserRow>) -> SqlResult<()> {
    let next = if cx.is_upgraded().await? { Timestamp::MAX } else { cx.now().add_ns(SURVEY_EVERY_NS) };
    let now = cx.now();
    let reader =
        cx.db.begin(TxnOptions { name: "eraser".to_owned(), start: Some(now), ..Default::default() });
    for descriptor in rows::read_all(&reader).await? {
        // No change has version 0, so no entry of a change is replaced.
        if let Some(found) = Garbage::of(None, Some(&descriptor), now) {
            let found = Garbage { version: 0, ..found };
            cx.db.put(found.key(), found.encode_to_vec()).await?;
        }
    }
    claim.update(|row| row.next_survey = next).await.map(drop)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Readable,
    /// It is left to another region's routers, or does not answer now.
    Later,
    /// Its ranges go as a whole.
    Gone,
}

/// One pass over the queues.
struct Round<'a> {
    cx: &'a Context,
    domiciles: BTreeMap<u32, Access>,
}

impl Round<'_> {
    async fn run(&mut self) -> SqlResult<()> {
        let (cx, mut unread) = (self.cx, Some(garbage::span()));
        let (now, age_ns) = (cx.now(), cx.options.erase_after.as_nanos() as u64);
        while let Some(span) = unread {
            let page = cx.db.scan(span, ScanOptions { keys_max: PAGE_ENTRIES, ..Default::default() }).await?;
            let mut changed = Vec::new();
            for row in &page.rows {
                let queued: Garbage = claim::decode(&row.value)?;
                let mut entry = queued.clone();
                if now >= entry.since.add_ns(age_ns)
                    && let Err(error) = self.erase(&mut entry).await
                {
                    tracing::debug!(descriptor = entry.id, error = %error.0.message, "it is erased later");
                }
                if entry != queued {
                    changed.push((queued, entry));
                }
            }

            let changed = &changed[..];
            cx.db.run(Default::default(), |txn| async move { strike_off(&txn, changed).await }).await?;
            unread = page.resume;
        }
        Ok(())
    }

    /// Erases what this router can, and takes those domiciles out of the entry.
    async fn erase(&mut self, entry: &mut Garbage) -> SqlResult<()> {
        let cx = self.cx;
        if entry.anywhere_in_database != 0 {
            if let Some(DescriptorKind::Database(database)) = cx.object(entry.anywhere_in_database).await? {
                entry.domicile_ids.extend(database.domiciles().iter().map(|domicile| domicile.0));
                entry.domicile_ids.sort_unstable();
                entry.domicile_ids.dedup();
            }
            entry.anywhere_in_database = 0;
        }

        for domicile in entry.domicile_ids.clone() {
            match self.access(domicile).await? {
                Access::Later => continue,
                Access::Gone => {}
                Access::Readable => erase_in(cx, entry, DomicileId(domicile))
                    .await
                    .inspect_err(|error| self.note_failure(domicile, error))?,
            }
            entry.domicile_ids.retain(|id| *id != domicile);
        }
        Ok(())
    }

    /// Clears the large spans whose time has come. An entry that fails stays due.
    async fn clear_due(&mut self) -> SqlResult<()> {
        let (cx, mut unread) = (self.cx, Some(clear::due_at(self.cx.now())));
        while let Some(span) = unread {
            let page = cx.db.scan(span, ScanOptions { keys_max: PAGE_ENTRIES, ..Default::default() }).await?;
            for row in &page.rows {
                let order: Clear = claim::decode(&row.value)?;
                let (DomicileId(domicile), table_id) =
                    order.table().ok_or_else(|| SqlError::internal("a queued span is no table or index"))?;
                let outcome = match self.access(domicile).await? {
                    Access::Later => continue,
                    Access::Gone => Ok(None),
                    Access::Readable
                        if is_in_use(cx, DomicileId(domicile), table_id, &order.span).await? =>
                    {
                        Ok(None)
                    }
                    Access::Readable => clear::attempt(&cx.db, &order).await,
                };
                match outcome {
                    Ok(due) => clear::reschedule(&cx.db, &row.key, &order, due).await?,
                    Err(error) => {
                        tracing::debug!(domicile, descriptor = table_id, error = %error.0.message, "a span is cleared later");
                        self.note_failure(domicile, &error);
                    }
                }
            }
            unread = page.resume;
        }
        Ok(())
    }

    /// A round waits only once for a domicile that does not answer.
    fn note_failure(&mut self, domicile: u32, error: &SqlError) {
        if matches!(error.0.txn, Some(TxnError::Unavailable { .. })) {
            self.domiciles.insert(domicile, Access::Later);
        }
    }

    async fn access(&mut self, domicile: u32) -> SqlResult<Access> {
        if let Some(known) = self.domiciles.get(&domicile) {
            return Ok(*known);
        }

        let access = match self.cx.domicile(DomicileId(domicile)).await?.filter(|row| !row.abandoned) {
            None => Access::Gone,
            Some(row) if row.is_hidden_from(&self.cx.options.region) => Access::Later,
            Some(_) => Access::Readable,
        };
        self.domiciles.insert(domicile, access);
        Ok(access)
    }
}

/// Whether the catalog has an index in the span again. A repair may lose the commit of a drop, and keep the queue.
async fn is_in_use(cx: &Context, domicile: DomicileId, table_id: u32, span: &Span) -> SqlResult<bool> {
    let Some(table) = cx.table(table_id).await? else { return Ok(false) };
    Ok(table.occupied_indexes().any(|index| span.overlaps(&key::index_span(domicile, table_id, index.id))))
}

/// Writes entries back, each given as it was and as it is. A finished one goes, and with it the descriptor of a dropped object.
async fn strike_off(txn: &Transaction, entries: &[(Garbage, Garbage)]) -> Result<(), TxnError> {
    for (queued, entry) in entries {
        if !entry.domicile_ids.is_empty() {
            txn.put(entry.key(), entry.encode_to_vec()).await?;
            continue;
        }

        txn.delete(entry.key()).await?;
        if entry.index_ids.is_empty() {
            txn.delete(reserved::descriptor_key(entry.id)).await?;
            txn.delete(reserved::watched_key(entry.id)).await?;
            txn.delete(reserved::counts_key(entry.id)).await?;
        }
        // Erasers of earlier releases have noted the domiciles that they had done.
        for domicile in queued.domicile_ids.iter().filter(|_| queued.version == 0) {
            txn.delete(reserved::setting_key(&format!("erased.{}.{domicile}", entry.id))).await?;
        }
    }
    Ok(())
}

async fn erase_in(cx: &Context, entry: &Garbage, domicile: DomicileId) -> SqlResult<()> {
    let stored = cx.object(entry.id).await?;
    await_last_writers(cx, entry.id, stored.as_ref()).await?;
    // The commit that has ended a job may also have put its reserved ids to use.
    if cx.object(entry.id).await? != stored {
        return Err(failure::try_again("the object has changed meanwhile"));
    }

    let spans = entry.spans(domicile, stored.as_ref());
    erase_values(&cx.db, entry.id, domicile, &spans).await?;

    let version = rows::stored_cluster_version(&cx.db.begin(Default::default())).await?;
    let keys_max =
        if version.allows(Feature::Of0_10("clearing spans")) { DELETED_KEYS_MAX } else { usize::MAX };
    let (throttle, mut erased) = (Throttle::new(&cx.db, Meter::default()), 0);
    for whole in &spans {
        let (mut unread, mut keys_left) = (Some(whole.clone()), keys_max);
        while let Some(rest) = unread {
            let (rows, resume) = erase_block(cx, entry, domicile, rest, keys_left).await?;
            (erased, keys_left, unread) = (erased + rows, keys_left - rows, resume);
            throttle.admit(unread.as_slice()).await;
        }
    }

    if cuts::until_cold(version).is_some() {
        release_cuts(cx, domicile, &spans).await?;
    }
    if erased > 0 {
        tracing::info!(descriptor = entry.id, indexes = ?entry.index_ids, erased, "the rows of what was dropped are erased");
    }
    Ok(())
}

/// Nobody can UNSPLIT what was dropped, and its ranges are to merge once they are empty.
async fn release_cuts(cx: &Context, domicile: DomicileId, spans: &[Span]) -> SqlResult<()> {
    for span in spans {
        if !span.is_point() {
            cuts::release_within(&cx.db, span, 0).await?;
        }
    }
    tenants::follow_erased(&cx.db, domicile, spans).await
}

/// # Errors
/// A job, or a transaction that knew a removed index, may still write what is to be erased.
async fn await_last_writers(cx: &Context, id: u32, stored: Option<&DescriptorKind>) -> SqlResult<()> {
    let Some(DescriptorKind::Table(table)) = stored else { return Ok(()) };
    for job in record::jobs_of(table) {
        if record::read(&cx.db, job).await?.is_some_and(|job| !job.state().has_ended()) {
            return Err(failure::try_again(format!("job {job} works on the table")));
        }
    }
    if table.dropped {
        return Ok(());
    }

    let (ids, waiter) = ([id], Waiter::default());
    let waited =
        timeout(Duration::from_millis(WAIT_MS_MAX), cx.publisher.wait_for_older(&ids, &waiter)).await;
    waited.map_err(|_| failure::try_again("an older version of the table is in use"))?
}

/// Deletes the first rows of `rest`. Returns their number, and where to go on. If it finds more than `keys_left`, it deletes none
/// and queues their whole table or index to be cleared.
async fn erase_block(
    cx: &Context,
    entry: &Garbage,
    domicile: DomicileId,
    rest: Span,
    keys_left: usize,
) -> SqlResult<(usize, Option<Span>)> {
    let at = cx.now();
    let reader = cx.db.begin(TxnOptions {
        name: "eraser".to_owned(),
        start: Some(at),
        lock_timeout_ms: WAIT_MS_MAX,
        is_background: true,
        ..Default::default()
    });

    let (mut deletions, mut count, mut unread) = (BlockBuilder::default(), 0, Some(rest));
    let bytes_max = runs::block_bytes(&cx.db) as u64 / 2;
    while let Some(span) = unread.take_if(|_| (deletions.bytes() as u64) < bytes_max && count <= keys_left) {
        let keys_max = Stride::InRouter.page_size(cx.options.page_rows);
        let page = reader
            .scan(span, ScanOptions { keys_max, bytes_max, values: Values::None, ..Default::default() })
            .await?;
        page.rows.iter().for_each(|row| deletions.push(&row.key, None));
        (count, unread) = (count + page.rows.len(), page.resume);
    }
    let Some(block) = Ingest::of(deletions.finish(at)) else { return Ok((0, None)) };

    // A transaction may have committed an index under an id that it had reserved. If it does so later, its entries lie above `at`.
    let stored = rows::read(&reader, &[entry.id]).await?.pop().flatten().and_then(|stored| stored.kind);
    let unused = entry.spans(domicile, stored.as_ref());
    let Some(span) = unused.into_iter().find(|span| span.contains(&block.span.start)) else {
        return Ok((0, None));
    };
    if count > keys_left {
        // `entry.since` may be long before the commit of the drop, but `at` is after it.
        clear::enqueue(&cx.db, &Clear { span, unused_since: at }).await?;
        return Ok((0, None));
    }
    cx.db.ingest(Ingest { is_uncontested: true, ..block }, at).await?;
    Ok((count, unread))
}
