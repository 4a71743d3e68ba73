//! Removes what nobody needs any more: old versions of rows, and what coordinators that are gone have left (old records, whose
//! intents it resolves first, and marks that forbid one phase). The leader of each range looks through it now and then (an idle
//! one has no leaseholder); a coordinator that is alive cleans up by itself.

use super::{Inner, Slot};
use crate::{
    evaluate::{
        collect::DELETES_MAX,
        record::{self, ENDED_KEPT_MS},
    },
    execute::{Proposal, RangeReplica},
    mvcc::{MvccError, collect::garbage, resolve},
};
use kv::{
    BatchRequest, KvError, Request, Span, Timestamp, TxnId, TxnStatus,
    error::Message,
    key,
    request::{Collect, Header},
};
use std::{
    collections::BTreeSet,
    sync::{Weak, atomic::Ordering},
    time::Duration,
};
use txn::recover::{self, Pushee};

/// Time between two passes.
pub const EVERY: Duration = Duration::from_secs(60);
/// How long a replaced version can be read, by `AS OF` and by long transactions.
pub const AFTER: Duration = Duration::from_secs(4 * 3_600);
/// A commit may be repeated for as long, and is known again by the version that it wrote.
pub const AFTER_MIN: Duration = Duration::from_millis(ENDED_KEPT_MS);
/// Versions that are looked at in one go.
const LOOK_MAX: usize = 50_000;
/// Between two commands: others write too.
const BREATH: Duration = Duration::from_millis(20);

/// What a look at a range's versions found.
#[derive(Clone, Copy)]
pub(super) struct Looked {
    /// The last command that the range had applied.
    lease_index: u64,
    at: tokio::time::Instant,
    /// Something was there that can go later.
    has_more_later: bool,
}
/// Rows that one pass looks at in one range; the rest is left to the next.
const ROWS_MAX: usize = 10_000;

pub(super) async fn run(cell: Weak<Inner>) {
    loop {
        let Some(every) = cell.upgrade().map(|inner| inner.config.collect_every) else { return };
        tokio::time::sleep(every).await;
        let Some(inner) = cell.upgrade() else { return };
        inner.collected.lock().retain(|range, _| inner.slot(*range).is_some());
        for slot in inner.slots().into_iter().filter(|s| s.replica.is_raft_leader()) {
            if let Err(error) = inner.collect(&slot).await {
                tracing::debug!(range = %slot.replica.range_id(), %error, "old records are collected later");
            }
            if !inner.may_have_garbage(&slot) {
                continue;
            }
            if let Err(error) = inner.collect_versions(&slot).await {
                tracing::debug!(range = %slot.replica.range_id(), %error, "old versions are collected later");
            }
        }
    }
}

impl Inner {
    /// A range that has not changed since the last look, or was looked at a moment ago, is left in peace.
    fn may_have_garbage(&self, slot: &Slot) -> bool {
        let Some(last) = self.collected.lock().get(&slot.replica.range_id()).copied() else { return true };
        let has_changed = slot.replica.applied().lease_index != last.lease_index;
        (has_changed || last.has_more_later) && last.at.elapsed() >= self.config.collect_after / 8
    }
    pub(super) async fn collect_versions(&self, slot: &Slot) -> Result<(), KvError> {
        self.config.clock.check()?;
        let now = self.config.clock.now().to_timestamp();
        let after = u64::try_from(self.config.collect_after.as_nanos()).unwrap_or(u64::MAX);
        let below = now.saturating_sub_ns(after);
        let (range, lease_index) = (slot.replica.descriptor(), slot.replica.applied().lease_index);
        let (mut from, mut removed, mut has_more_later) = (Some(range.span.start.clone()), 0, false);
        while let Some(start) = from {
            let (reader, span) = (slot.replica.clone(), Span::new(start, range.span.end.clone()));
            let look = move || garbage(reader.reader(), &span, below, DELETES_MAX, LOOK_MAX);
            let found = self.config.blocking.run(look).await.map_err(corrupt)?;
            if let Some(span) = found.span {
                let header =
                    Header { range_id: range.range_id, range_generation: range.generation, ..self.header() };
                let batch = BatchRequest::new(header, [Request::Collect(Collect { span, below })]);
                slot.evaluate(batch).await?;
                removed += found.deletes.len();
                tokio::time::sleep(BREATH).await;
            }
            has_more_later |= found.has_more_later;
            from = found.resume;
        }
        self.shared.counters.versions_collected.fetch_add(removed as u64, Ordering::Relaxed);
        if removed > 0 {
            tracing::debug!(range = %range.id(), removed, "old versions were collected");
        }
        let looked = Looked { lease_index, at: tokio::time::Instant::now(), has_more_later };
        self.collected.lock().insert(range.id(), looked);
        Ok(())
    }
    async fn collect(&self, slot: &Slot) -> Result<(), KvError> {
        self.config.clock.check()?;
        let replica: &dyn RangeReplica = &*slot.replica;
        let range = replica.descriptor();
        let now = self.config.clock.now().to_timestamp();
        let before = now.saturating_sub_ns(ENDED_KEPT_MS * 1_000_000);
        let writes =
            resolve::expired_markers(replica.reader(), &range.span, before, ROWS_MAX).map_err(corrupt)?;
        if !writes.is_empty() {
            let lease = replica.acquire_lease(now).await?;
            replica.propose(&lease, Proposal { writes, ..Default::default() }).await?;
        }
        let records = key::index_span(range.domicile(), key::TABLE_TXN, 1);
        let (Some(records), Some(sender)) = (records.intersect(&range.span), self.sender()) else {
            return Ok(());
        };
        // A domicile that does not answer holds up what concerns it, and nothing else.
        let mut silent = BTreeSet::new();
        for (record_key, record) in old(replica, &records, before)? {
            let Ok((domicile, _, _, id)) = key::split_prefix(&record_key) else { continue };
            let Ok(id) = TxnId::from_slice(id) else { continue };
            let is_delegated = record.status == TxnStatus::Delegated as i32;
            let needs = (is_delegated, record.domiciles);
            if silent.contains(&needs) {
                continue;
            }
            let pushee = Pushee { id, domicile, start: record.start_ts, epoch: record.epoch };
            match recover::finish(&*sender, &pushee).await {
                Err(error) if is_delegated || !needs.1.is_empty() => {
                    tracing::debug!(txn = %id, %error, "a record is collected later");
                    silent.insert(needs);
                }
                finished => drop(finished?),
            }
        }
        Ok(())
    }
}

fn old(
    replica: &dyn RangeReplica,
    span: &Span,
    before: Timestamp,
) -> Result<Vec<(kv::Key, kv::TxnRecord)>, KvError> {
    record::old_records(replica.reader(), span, before, ROWS_MAX).map_err(corrupt)
}
fn corrupt(e: MvccError) -> KvError {
    KvError::Corrupt(Message::new(e.to_string()))
}
