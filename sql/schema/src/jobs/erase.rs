//! The eraser deletes the rows of dropped tables and the entries of dropped indexes, and last the descriptors of what was dropped.
//! It ingests the deletions as blocks.
//! Cells collect them like any other old version, so reads in the past see the rows for as long as they see any.
//!
//! One router at a time claims the queue (`rows::garbage`), and erases what its region may read.
//!
//! Every key gets a deletion of its own. No table of the LSM is dropped whole, so compactions pay for each erased row.

use super::claim::{self, Claim, Claimable};
use super::context::Context;
use super::progress::Meter;
use super::stride::Stride;
use super::throttle::Throttle;
use super::{failure, record, runs};
use crate::cuts;
use crate::lease::Waiter;
use crate::rows;
use crate::rows::garbage::{self, Garbage};
use crate::rows::statistics::erase_values;
use crate::tenants;
use catalog::DescriptorKind;
use catalog::reserved::{self, JobIndex};
use kv::{DomicileId, Span, Timestamp, block::BlockBuilder, request::Ingest};
use prost::Message;
use std::collections::BTreeMap;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::{sleep, timeout};
use txn::{ScanOptions, Transaction, TxnError, TxnOptions, Values};

/// A router looks at the queue so many times in `CatalogOptions::erase_after`.
const LOOKS: u32 = 6;
/// Entries of the queue that one commit strikes off.
const PAGE_ENTRIES: u64 = 200;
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
    let first = cx.db.scan(garbage::span(), ScanOptions { keys_max: 1, ..Default::default() }).await?;
    if first.rows.is_empty() && cx.now() < row.next_survey {
        return Ok(());
    }

    let Some(claim) = cx.claims.take(key, row, |_| true).await? else { return Ok(()) };
    let work = async {
        if cx.now() >= claim.seen().next_survey {
            survey(cx, &claim).await?;
        }
        Round { cx, domiciles: BTreeMap::new() }.run().await
    };
    let worked = claim.hold(|_| true, |_| (), work).await;
    claim.release().await?;
    worked.unwrap_or(Ok(()))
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

/// One pass over the queue.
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
                Access::Readable => erase_in(cx, entry, DomicileId(domicile)).await.inspect_err(|error| {
                    if matches!(error.0.txn, Some(TxnError::Unavailable { .. })) {
                        self.domiciles.insert(domicile, Access::Later);
                    }
                })?,
            }
            entry.domicile_ids.retain(|id| *id != domicile);
        }
        Ok(())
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

    let spans = entry.spans(domicile, stored.as_ref());
    erase_values(&cx.db, entry.id, domicile, &spans).await?;

    let (throttle, mut erased) = (Throttle::new(&cx.db, Meter::default()), 0);
    for whole in &spans {
        let mut unread = Some(whole.clone());
        while let Some(rest) = unread {
            let (rows, resume) = erase_block(cx, entry, domicile, rest).await?;
            (erased, unread) = (erased + rows, resume);
            throttle.admit(unread.as_slice()).await;
        }
    }

    release_cuts(cx, domicile, &spans).await?;
    if erased > 0 {
        tracing::info!(descriptor = entry.id, indexes = ?entry.index_ids, erased, "the rows of what was dropped are erased");
    }
    Ok(())
}

/// Nobody can UNSPLIT what was dropped, and its ranges are to merge once they are empty.
async fn release_cuts(cx: &Context, domicile: DomicileId, spans: &[Span]) -> SqlResult<()> {
    let version = rows::stored_cluster_version(&cx.db.begin(Default::default())).await?;
    if cuts::until_cold(version).is_none() {
        return Ok(());
    }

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

/// Deletes the first rows of `rest`. Returns their number, and where to go on.
async fn erase_block(
    cx: &Context,
    entry: &Garbage,
    domicile: DomicileId,
    rest: Span,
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
    while let Some(span) = unread.take_if(|_| (deletions.bytes() as u64) < bytes_max) {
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
    if !entry.spans(domicile, stored.as_ref()).iter().any(|span| span.contains(&block.span.start)) {
        return Ok((0, None));
    }
    cx.db.ingest(Ingest { is_uncontested: true, ..block }, at).await?;
    Ok((count, unread))
}
