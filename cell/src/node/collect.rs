//! Removes what nobody needs any more: old versions of rows, and what coordinators that are gone have left (old records and votes,
//! whose intents it resolves first, and marks that forbid one phase). The leader of each range looks through it now and then (an idle
//! one has no leaseholder); a coordinator that is alive cleans up by itself. A sleeping range wakes only if something is found.

use super::{
    Inner, Slot,
    remains::{Remains, records_of},
};
use crate::{
    evaluate::{collect::DELETES_MAX, record},
    execute::{Proposal, RangeReplica},
    mvcc::{
        MvccError,
        collect::garbage,
        markers::{OldMarkers, old_markers},
    },
};
use futures::future::join_all;
use kv::{
    BatchRequest, Key, KvError, Request, Span, Timestamp, TxnId, TxnRecord, TxnStatus,
    error::Message,
    key,
    request::{Collect, Header, PushKind},
    transaction::ENDED_KEPT_MS,
};
use kv_client::{
    holds::Held,
    recover::{self, Pushee},
    staged::votes,
};
use runtime::background::Class;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Weak, atomic::Ordering},
    time::Duration,
};

/// Time between two passes.
pub const EVERY: Duration = Duration::from_secs(60);
/// How long a replaced version can be read, by `AS OF` and by long transactions.
pub const AFTER: Duration = Duration::from_secs(4 * 3_600);
/// A commit may be repeated for as long, and is known again by the version that it wrote.
pub const AFTER_MIN: Duration = Duration::from_millis(ENDED_KEPT_MS);
/// Versions that are looked at in one go.
const LOOK_MAX: usize = 50_000;

/// What a look at a range's versions found.
#[derive(Clone, Copy)]
pub(super) struct Looked {
    /// The last command that the range had applied.
    lease_index: u64,
    at: tokio::time::Instant,
    /// Something was there that can go later.
    has_more_later: bool,
}

/// Markers that one pass removes in one range, and records that it reads in one go.
const ROWS_MAX: usize = 10_000;
/// Records that are finished side by side.
const FINISHED_TOGETHER: usize = 32;
/// How long one pass works on the records of one range; the next pass goes on from there.
const RECORDS_TIME_MAX: Duration = Duration::from_secs(20);

pub(super) async fn run(cell: Weak<Inner>) {
    let (mut next_records, mut remains) = (BTreeMap::new(), Remains::default());
    loop {
        let Some(every) = cell.upgrade().map(|inner| inner.config.collect_every) else { return };
        tokio::time::sleep(every).await;
        let Some(inner) = cell.upgrade() else { return };
        let state = inner.config.state.clone();
        inner.config.blocking.run_in_background(Class::Long, move || state.reload_caches()).await;

        inner.collected.lock().retain(|range, _| inner.slot(*range).is_some());
        next_records.retain(|range, _| inner.slot(*range).is_some());
        remains.forget_gone(&inner);
        inner.slots().iter().for_each(|slot| slot.replica.trail.tidy());

        let mut held = None;
        for slot in inner.slots().into_iter().filter(|s| s.replica.is_in_charge()) {
            let next_record = next_records.entry(slot.replica.range_id()).or_default();
            if remains.may_lie_in(&inner, &slot.replica).await
                && let Err(error) = inner.collect(&slot, next_record).await
            {
                tracing::debug!(range = %slot.replica.range_id(), %error, "old records are collected later");
            }
            if !inner.may_have_garbage(&slot) {
                continue;
            }

            if held.is_none() {
                held = Some(inner.held().await);
            }
            let Some(Ok(held)) = &held else { continue };
            if let Err(error) = inner.collect_versions(&slot, held).await {
                tracing::debug!(range = %slot.replica.range_id(), %error, "old versions are collected later");
            }
        }
    }
}

impl Inner {
    /// A range that has not changed since the last look, or was looked at a moment ago, is left in peace.
    fn may_have_garbage(&self, slot: &Slot) -> bool {
        let (lease_index, at) = (slot.replica.applied().lease_index, tokio::time::Instant::now());
        let Some(last) = self.collected.lock().get(&slot.replica.range_id()).copied() else { return true };

        let has_changed = lease_index != last.lease_index;
        (has_changed || last.has_more_later) && at - last.at >= self.config.collect_after / 8
    }

    /// Schedules the right half of a split for the same time as its left half. A load would otherwise have each new range scanned at once.
    pub(super) fn inherit_last_look(&self, right: &kv::RangeDescriptor) {
        let mut ranges = self.slots().into_iter().map(|slot| slot.replica.descriptor());
        let left =
            ranges.find(|range| range.span.start < right.span.start && right.span.start <= range.span.end);

        let mut collected = self.collected.lock();
        let last = left.and_then(|left| collected.get(&left.id()).copied());
        let at = last.map_or_else(tokio::time::Instant::now, |last| last.at);
        collected.insert(right.id(), Looked { lease_index: 0, at, has_more_later: true });
    }

    /// An empty command is no reason to look at a range again.
    pub(super) fn note_empty_command(&self, range: kv::RangeId) {
        if let Some(looked) = self.collected.lock().get_mut(&range) {
            looked.lease_index += 1;
        }
    }

    /// The timestamps at which long passes and backups still read.
    pub(super) async fn held(&self) -> Result<Held, KvError> {
        self.config.clock.check()?;
        let Some(sender) = self.sender() else { return Ok(Held::default()) };
        let held = Held::read(&*sender, self.config.clock.now().to_timestamp()).await;
        held.inspect_err(|error| tracing::debug!(%error, "old versions are collected later"))
    }

    pub(super) async fn collect_versions(&self, slot: &Slot, held: &Held) -> Result<(), KvError> {
        self.config.clock.check()?;
        let now = self.config.clock.now().to_timestamp();
        let after = u64::try_from(self.config.collect_after.as_nanos()).unwrap_or(u64::MAX);
        let (range, lease_index) = (slot.replica.descriptor(), slot.replica.applied().lease_index);
        let below = now.saturating_sub_ns(after).min(held.oldest_in(range.domicile()));
        let (mut from, mut removed, mut has_more_later) = (Some(range.span.start.clone()), 0, false);
        while let Some(start) = from {
            let (reader, span) = (slot.replica.clone(), Span::new(start, range.span.end.clone()));
            let look = move || garbage(reader.reader(), &span, below, DELETES_MAX, LOOK_MAX);
            let found =
                self.config.blocking.run_in_background(Class::Background, look).await.map_err(corrupt)?;
            if let Some(span) = found.span {
                let (range_id, range_generation) = (range.range_id, range.generation);
                let header = Header { range_id, range_generation, is_background: true, ..self.header() };
                let batch = BatchRequest::new(
                    header,
                    [Request::Collect(Collect { span, below, ..Collect::default() })],
                );
                let _removing = slot.replica.removing.lock().await;
                slot.evaluate(batch).await?;
                removed += found.deletes.len();
            }
            has_more_later |= found.has_more_later;
            from = found.resume;
        }
        self.shared.counters.versions_collected.fetch_add(removed as u64, Ordering::Relaxed);
        if removed > 0 {
            tracing::debug!(range = %range.id(), removed, "old versions were collected");
        }
        self.collect_large_values(slot).await?;
        let looked = Looked { lease_index, at: tokio::time::Instant::now(), has_more_later };
        self.collected.lock().insert(range.id(), looked);
        Ok(())
    }

    async fn collect_large_values(&self, slot: &Slot) -> Result<(), KvError> {
        if !self.shared.large_values.is_enabled.load(Ordering::Relaxed) {
            return Ok(());
        }

        let range = slot.replica.descriptor();
        let mut from = Some(range.span.start.clone());
        while let Some(start) = from {
            let (replica, span) = (slot.replica.clone(), range.span.clone());
            let search = move || crate::large::sweep::search(replica.reader(), &span, &start);
            let found = self.config.blocking.run_in_background(Class::Background, search).await;
            let (collect, resume) = found.map_err(|error| corrupt(error.into()))?;
            if let Some(collect) = collect {
                let (range_id, range_generation) = (range.range_id, range.generation);
                let header = Header { range_id, range_generation, is_background: true, ..self.header() };
                slot.evaluate(BatchRequest::new(header, [Request::Collect(collect)])).await?;
            }
            from = resume;
        }
        Ok(())
    }

    pub(super) async fn collect(&self, slot: &Slot, next_record: &mut Key) -> Result<(), KvError> {
        self.config.clock.check()?;
        let replica: &dyn RangeReplica = &*slot.replica;
        let range = replica.descriptor();
        let now = self.config.clock.now().to_timestamp();
        let before = now.saturating_sub_ns(ENDED_KEPT_MS * 1_000_000);

        let reader = slot.replica.clone();
        let look = move || old_markers(reader.reader(), &range.span, before, ROWS_MAX);
        let OldMarkers { deletes: writes, votes, holders } =
            self.config.blocking.run_in_background(Class::Long, look).await.map_err(corrupt)?;
        if !writes.is_empty() {
            let lease = replica.acquire_lease(now).await?;
            replica.propose(&lease, Proposal { writes, ..Default::default() }).await?;
        }

        self.collect_records(slot, before, next_record).await?;
        self.collect_votes(&votes).await?;
        self.collect_locks(slot, holders).await
    }

    /// Deletes the stored locks of those among `holders` that have ended.
    pub(super) async fn collect_locks(
        &self,
        slot: &Slot,
        holders: BTreeMap<TxnId, Timestamp>,
    ) -> Result<(), KvError> {
        let (Some(sender), range) = (self.sender(), slot.replica.descriptor()) else { return Ok(()) };
        let begun = tokio::time::Instant::now();
        for (id, start) in holders.into_iter().take_while(|_| begun.elapsed() < RECORDS_TIME_MAX) {
            let pushee = Pushee { id, domicile: range.domicile(), start, epoch: 0 };
            let record = recover::push(&*sender, &pushee, PushKind::Query, Timestamp::ZERO, None).await?;
            if matches!(record.txn_status(), TxnStatus::Committed | TxnStatus::Aborted) {
                recover::resolve(&*sender, vec![range.span.clone()], id, &record).await?;
            }
        }
        Ok(())
    }

    async fn collect_votes(&self, old: &[(TxnId, Key)]) -> Result<(), KvError> {
        let Some(sender) = self.sender() else { return Ok(()) };
        let begun = tokio::time::Instant::now();
        for lot in old.chunks(FINISHED_TOGETHER) {
            let decided =
                join_all(lot.iter().map(|(id, key)| votes::decide(&*sender, *id, key.clone()))).await;
            let decided: Vec<_> = decided.into_iter().flatten().collect();
            if !decided.is_empty() {
                votes::clean_up(&*sender, &decided).await?;
            }
            if begun.elapsed() > RECORDS_TIME_MAX {
                break;
            }
        }
        Ok(())
    }

    /// Finishes old records from `next` on, and leaves there where the next pass begins.
    async fn collect_records(&self, slot: &Slot, before: Timestamp, next: &mut Key) -> Result<(), KvError> {
        let (Some(records), Some(sender)) = (records_of(&slot.replica.descriptor()), self.sender()) else {
            return Ok(());
        };

        let (begun, mut silent) = (tokio::time::Instant::now(), BTreeSet::new());
        let mut from = Some(std::mem::take(next)).filter(|key| records.contains(key)).or(Some(records.start));
        while let Some(start) = from {
            let (replica, span) = (slot.replica.clone(), Span::new(start, records.end.clone()));
            let look = move || record::old_records(replica.reader(), &span, before, ROWS_MAX);
            let page = self.config.blocking.run_in_background(Class::Long, look).await.map_err(corrupt)?;

            for lot in page.records.chunks(FINISHED_TOGETHER) {
                if begun.elapsed() > RECORDS_TIME_MAX {
                    *next = lot[0].0.clone();
                    return Ok(());
                }
                let failed =
                    join_all(lot.iter().map(|(key, record)| finish(&*sender, key, record, &silent))).await;
                silent.extend(failed.into_iter().flatten());
            }
            from = page.resume;
        }
        Ok(())
    }
}

/// Finishes one record, unless it needs other domiciles that were `silent` in this pass. If it fails, returns those that it needs.
async fn finish(
    sender: &dyn kv_client::Sender,
    record_key: &Key,
    record: &TxnRecord,
    silent: &BTreeSet<Vec<u32>>,
) -> Option<Vec<u32>> {
    let (domicile, _, _, id) = key::split_prefix(record_key).ok()?;
    let id = TxnId::from_slice(id).ok()?;
    let is_delegated = record.status == TxnStatus::Delegated as i32;
    let needs = if is_delegated { vec![kv::DomicileId::SYSTEM.0] } else { record.domiciles.clone() };
    if silent.contains(&needs) {
        return None;
    }

    let pushee = Pushee { id, domicile, start: record.start_ts, epoch: record.epoch };
    let error = recover::finish(sender, &pushee).await.err()?;
    tracing::debug!(txn = %id, %error, "a record is collected later");
    (!needs.is_empty()).then_some(needs)
}

fn corrupt(e: MvccError) -> KvError {
    KvError::Corrupt(Message::new(e.to_string()))
}
