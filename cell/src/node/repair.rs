//! A cell's part in `meridian cell repair`. `control::repair` decides, and says why the steps are safe.
//!
//! Boundaries of ranges are values of rows, so the tool never sees one. Whatever needs them is done by a cell that holds a replica
//! of their domicile, and asks the other survivors itself.

use super::{Cell, CellError, Inner};
use crate::{
    raft::codec::kind,
    replica::{
        Host,
        split::meta_cut,
        state::{self, LocalState},
    },
    seam::StoreError,
    transport::TransportError,
};
use futures::future::{join_all, try_join_all};
use kv::{
    BatchRequest, Bytes, DomicileDescriptor, DomicileId, Key, KvError, RangeDescriptor, RangeId, ReplicaId,
    Reply, Request, Span, StoreId,
    command::{Keyspace, Repair},
    key, mvcc,
    request::{Delete, Header, Scan},
};
use prost::Message;
use proto::{
    admin::AdminError,
    wire::{DomicileName, Epoch, RemovedReplicas, RepairReply, ReplicaReport, Revival},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

const ANSWER_WAIT: Duration = Duration::from_secs(5);
/// Revivals that share their syncs.
const REVIVED_AT_ONCE: usize = 64;

#[derive(Clone, PartialEq, Message)]
struct SpansWanted {
    #[prost(uint32, repeated, tag = "1")]
    domicile_ids: Vec<u32>,
}

#[derive(Clone, PartialEq, Message)]
struct Spans {
    #[prost(message, repeated, tag = "1")]
    held: Vec<Held>,
}

/// A replica of a survivor.
#[derive(Clone, PartialEq, Message)]
struct Held {
    #[prost(message, required, tag = "1")]
    range: RangeDescriptor,
    #[prost(bool, tag = "2")]
    has_stopped: bool,
    #[prost(bool, tag = "3")]
    is_witness: bool,
}

/// The ranges that were merged away, as a newer range that holds their first key shows. A replica that has stopped shows nothing,
/// because its range goes on from another log, which may lack the merge. Nor does a witness whose range has gone on without it.
fn merged_away(held: &[Held]) -> BTreeSet<RangeId> {
    let newest = newest_of_each(held.iter());
    let is_left_behind = |held: &Held| held.range.generation < newest[&held.range.id()].generation;
    let shows_merges = |held: &Held| !(held.has_stopped || held.is_witness && is_left_behind(held));
    let mut ranges: Vec<(&RangeDescriptor, bool)> =
        held.iter().map(|held| (&held.range, shows_merges(held))).collect();
    ranges.sort_by(|(a, _), (b, _)| (&a.span.start, b.generation).cmp(&(&b.span.start, a.generation)));

    let (mut gone, mut open) = (BTreeSet::new(), Vec::<&RangeDescriptor>::new());
    for (range, shows_merges) in ranges {
        open.retain(|earlier| earlier.contains(&range.span.start));
        if open.iter().any(|other| other.id() != range.id() && other.generation > range.generation) {
            gone.insert(range.id());
        }
        if shows_merges {
            open.push(range);
        }
    }
    gone
}

fn without_merged(mut held: Vec<Held>) -> Vec<Held> {
    let gone = merged_away(&held);
    held.retain(|held| !gone.contains(&held.range.id()));
    held
}

fn newest_of_each<'a>(held: impl Iterator<Item = &'a Held>) -> BTreeMap<RangeId, &'a RangeDescriptor> {
    let mut newest: BTreeMap<RangeId, &RangeDescriptor> = BTreeMap::new();
    for range in held.map(|held| &held.range) {
        let known = newest.entry(range.id()).or_insert(range);
        if known.generation < range.generation {
            *known = range;
        }
    }
    newest
}

/// Where the ranges begin whose rows a survivor has. A range that has only a witness left never serves again.
fn starts(held: &[Held]) -> BTreeSet<Key> {
    held.iter().filter(|held| !held.is_witness).map(|held| held.range.span.start.clone()).collect()
}

/// Where a range ends that has missed a split.
fn next_start(span: &Span, starts: &BTreeSet<Key>) -> Option<Key> {
    starts.range(key::next(&span.start)..).next().filter(|start| **start < span.end).cloned()
}

/// Those of the domiciles that have keys which no replica would serve after the revivals.
fn uncovered(domicile_ids: Vec<u32>, held: &[Held]) -> Vec<u32> {
    // A merge that only witnesses have applied loses no key. The others have the rows of both ranges, whether it reaches them or not.
    let held = without_merged(held.iter().filter(|held| !held.is_witness).cloned().collect());
    let newest = newest_of_each(held.iter().filter(|held| !held.has_stopped));

    let mut ranges: Vec<&RangeDescriptor> = newest.into_values().collect();
    ranges.sort_by(|a, b| a.span.start.cmp(&b.span.start));
    let (starts, mut covered_to) = (starts(&held), BTreeMap::<u32, Key>::new());
    for range in ranges {
        let end =
            covered_to.entry(range.domicile_id).or_insert_with(|| key::domicile_span(range.domicile()).start);
        if range.span.start == *end {
            *end = next_start(&range.span, &starts).unwrap_or_else(|| range.span.end.clone());
        }
    }
    let is_whole = |id: &u32| covered_to.get(id) == Some(&key::domicile_span(DomicileId(*id)).end);
    domicile_ids.into_iter().filter(|id| !is_whole(id)).collect()
}

/// The spans of a domicile in which no survivor has rows, not even in a stopped replica.
fn gaps(domicile: DomicileId, mut held: Vec<Held>) -> Vec<Span> {
    held.retain(|held| !held.is_witness);
    let held = without_merged(held);
    let mut spans: Vec<&Span> = newest_of_each(held.iter()).into_values().map(|range| &range.span).collect();
    spans.sort_by(|a, b| a.start.cmp(&b.start));

    let whole = key::domicile_span(domicile);
    let (mut gaps, mut covered_to) = (Vec::new(), &whole.start);
    for span in spans {
        if *covered_to < span.start {
            gaps.push(Span::new(covered_to.clone(), span.start.clone()));
        }
        covered_to = covered_to.max(&span.end);
    }
    if *covered_to < whole.end {
        gaps.push(Span::new(covered_to.clone(), whole.end.clone()));
    }

    // Every region stores the descriptor of a domicile's first range, so that range must not end at the key of a row.
    if let Some(span) = gaps.first().cloned()
        && let Some(cut) = meta_cut(&RangeDescriptor { span, domicile_id: domicile.0, ..Default::default() })
    {
        let end = std::mem::replace(&mut gaps[0].end, cut.clone());
        gaps.insert(1, Span::new(cut, end));
    }
    gaps
}

fn failed(error: impl std::fmt::Display) -> AdminError {
    AdminError::Failed(error.to_string())
}

impl Cell {
    /// What this store has of each range. It wakes nothing.
    ///
    /// # Errors
    /// The store failed.
    pub async fn survey(&self) -> Result<RepairReply, StoreError> {
        let inner = self.inner.clone();
        self.inner.config.blocking.run(move || inner.survey()).await
    }

    /// Stops splits and moves while `epoch` is pending: the counter of range ids may have gone back.
    pub fn follow_epoch(&self, epoch: &Epoch) {
        self.inner.is_epoch_pending.store(epoch.is_pending, Ordering::Release);
    }

    /// Finds the domiciles in which the survivors have no sound replica of some keys, and the ranges that were merged away. The stopped
    /// replicas of the `restartable` ranges count as sound.
    ///
    /// # Errors
    /// A survivor does not answer, or this store has no replica in one of the domiciles.
    pub async fn coverage(
        &self,
        domicile_ids: Vec<u32>,
        restartable: &[u64],
        survivors: &[u64],
    ) -> Result<RepairReply, AdminError> {
        let mut held = self.inner.gather_spans(&domicile_ids, survivors).await?;
        for held in &mut held {
            held.has_stopped &= !restartable.contains(&held.range.range_id);
        }
        Ok(RepairReply {
            merged_ranges: merged_away(&held).into_iter().map(|range| range.0).collect(),
            uncovered_domicile_ids: uncovered(domicile_ids, &held),
            ..Default::default()
        })
    }

    /// The spans of a domicile that have no replica left. The caller has checked that this cell may store the domicile.
    ///
    /// # Errors
    /// A survivor does not answer, or the epoch is not pending: a range that splits or moves could then look like a gap.
    pub async fn gaps(&self, domicile: DomicileId, survivors: &[u64]) -> Result<Vec<Span>, AdminError> {
        if self.inner.check_epoch().is_ok() {
            return Err(AdminError::Refused("ranges are recreated only in a pending epoch".to_owned()));
        }
        let mut held = self.inner.held_in(&[domicile.0]);
        held.extend(self.inner.held_by_others(&[domicile.0], survivors).await?);
        Ok(gaps(domicile, held))
    }

    /// Deletes this store's replica of a range with its rows, if it has stopped or is quarantined.
    ///
    /// # Errors
    /// The store failed.
    pub async fn discard_stopped(&self, range: RangeId) -> Result<(), StoreError> {
        let own = match self.replica(range) {
            Some(replica) if replica.report().is_some() => None,
            Some(replica) => Some(replica.replica_id().0),
            None => state::descriptor(&*self.inner.config.state, range)?
                .and_then(|stored| stored.replica_on(self.store_id()).map(|own| own.replica_id)),
        };
        let Some(own) = own else { return Ok(()) };

        // Retiring a replica whose apply has failed only quarantines it.
        tracing::warn!(%range, store = %self.store_id(), "a repair deletes a stopped replica");
        self.inner.retire(range, ReplicaId(own + 1)).await?;
        if self.inner.shared.quarantine.discard(range).await? {
            self.inner.retire(range, ReplicaId(own + 1)).await?;
        }
        Ok(())
    }

    /// Gives ranges new members, on top of the logs here. It goes on without its caller.
    ///
    /// # Errors
    /// Not all were revived. Another survey shows which.
    pub async fn revive(&self, mut revivals: Vec<Revival>, survivors: &[u64]) -> Result<(), AdminError> {
        let slots = revivals.iter().filter_map(|revival| self.inner.slot(RangeId(revival.range_id)));
        let domicile_ids: BTreeSet<u32> = slots.map(|slot| slot.replica.descriptor().domicile_id).collect();
        let held = without_merged(self.inner.gather_spans(&Vec::from_iter(domicile_ids), survivors).await?);

        // What is left of a merged range goes by itself once its keys are served again (`absorbed`).
        let alive: BTreeSet<u64> = held.iter().map(|held| held.range.range_id).collect();
        revivals.retain(|r| alive.contains(&r.range_id) || self.inner.slot(RangeId(r.range_id)).is_none());

        let reviving = tokio::spawn(self.inner.clone().revive_all(revivals, starts(&held)));
        reviving.await.map_err(failed)?.map_err(failed)
    }

    /// Mends the addressing rows, which may have lost writes, or may tell of splits that were lost.
    pub async fn publish_anew(&self) {
        let replicas = self.replicas();
        for replica in &replicas {
            replica.forget_published();
            Host::publish(&*self.inner, replica.range_id());
        }

        let mut silent = BTreeSet::new();
        for replica in replicas {
            let range = replica.descriptor();
            if range.generation >= Repair::LEAP
                && replica.is_in_charge()
                && !silent.contains(&range.domicile())
                && let Err(error) = self.inner.remove_rows_within(&range).await
            {
                tracing::warn!(range = %range.id(), %error, "old addressing rows may remain; repeat the repair");
                silent.insert(range.domicile());
            }
        }
    }
}

impl Inner {
    /// # Errors
    /// The epoch is pending, so ranges may neither split nor move.
    pub(super) fn check_epoch(&self) -> Result<(), KvError> {
        match self.is_epoch_pending.load(Ordering::Acquire) {
            true => Err(KvError::unavailable(
                "ranges neither split nor move until `meridian cell repair` has finished",
            )),
            false => Ok(()),
        }
    }

    fn survey(&self) -> Result<RepairReply, StoreError> {
        let mut reply = RepairReply { store_id: self.config.store_id.0, ..Default::default() };
        for slot in self.slots() {
            let Some(report) = slot.replica.report() else {
                reply.stopped_ranges.push(slot.replica.range_id().0);
                continue;
            };
            reply.replicas.push(report);
            reply.domiciles.extend(self.domiciles_in(&slot.replica.descriptor())?);
        }
        reply.stopped_ranges.extend(self.broken.lock().keys().map(|range| range.0));

        let has_backlog =
            |report: &&ReplicaReport| report.last.unwrap_or_default().index > report.applied_index;
        let behind = reply.replicas.iter().filter(has_backlog).map(|report| &report.range_id);
        for range in behind.chain(&reply.stopped_ranges) {
            if let Ok(Some(local)) = LocalState::load(&*self.config.state, RangeId(*range)) {
                reply.failed_commands.extend(self.shared.skipped.dry_run(&local, &*self.config.log));
            }
        }

        for (range, tombstone) in state::tombstones(&*self.config.state)? {
            reply
                .removed
                .push(RemovedReplicas { range_id: range.0, below_replica_id: tombstone.next_replica_id });
        }
        Ok(reply)
    }

    /// The domiciles whose rows lie in a range, by their newest versions here.
    fn domiciles_in(&self, range: &RangeDescriptor) -> Result<Vec<DomicileName>, StoreError> {
        let rows = key::index_span(DomicileId::SYSTEM, key::TABLE_DOMICILE, 1);
        let Some(span) = rows.intersect(&range.span) else { return Ok(Vec::new()) };
        let (mut names, mut last_key) = (Vec::new(), Vec::new());
        for pair in self.config.state.range(Keyspace::Versions, &span.start, &span.end, false) {
            let (stored_key, version) = pair?;
            let (key, _) = mvcc::split_version_key(&stored_key)?;
            if key == last_key.as_slice() {
                continue;
            }
            last_key = key.to_vec();
            let row = mvcc::decode_version(&version)?.and_then(|row| DomicileDescriptor::decode(row).ok());
            let in_use = row.filter(|row| !row.abandoned);
            names.extend(in_use.map(|row| DomicileName { domicile_id: row.domicile_id, name: row.name }));
        }
        Ok(names)
    }

    fn held_in(&self, domicile_ids: &[u32]) -> Vec<Held> {
        let wanted: BTreeSet<u32> = domicile_ids.iter().copied().collect();

        // Without the lock, the right half of a split could pass unseen from its left half to its own slot.
        let (unstarted, running): (Vec<RangeId>, Vec<_>) = {
            let unstarted = self.shared.unstarted.lock();
            let running = self.slots().into_iter().map(|slot| (slot.replica.descriptor(), slot.replica));
            (unstarted.keys().copied().collect(), running.collect())
        };

        let running = running.into_iter().map(|(range, replica)| Held {
            range: (*range).clone(),
            has_stopped: replica.fault().is_some(),
            is_witness: replica.is_witness(),
        });
        let stored =
            unstarted.into_iter().filter_map(|range| state::descriptor(&*self.config.state, range).ok()?);
        let stored = stored.map(|range| Held {
            has_stopped: self.broken.lock().contains_key(&range.id()),
            is_witness: range.replica_on(self.config.store_id).is_some_and(|own| own.is_witness),
            range,
        });
        running.chain(stored).filter(|held| wanted.contains(&held.range.domicile_id)).collect()
    }

    pub(super) fn tell_spans(&self, payload: Bytes) -> Result<Bytes, TransportError> {
        let wanted =
            SpansWanted::decode(payload).map_err(|error| TransportError::Refused(error.to_string()))?;
        Ok(Spans { held: self.held_in(&wanted.domicile_ids) }.encode_to_vec().into())
    }

    /// The replicas that all survivors have in some domiciles.
    async fn gather_spans(&self, domicile_ids: &[u32], survivors: &[u64]) -> Result<Vec<Held>, AdminError> {
        let (mut held, own) = (self.held_in(domicile_ids), self.config.store_id);
        let here: BTreeSet<u32> = held.iter().map(|held| held.range.domicile_id).collect();
        if let Some(other) = domicile_ids.iter().find(|id| !here.contains(*id)) {
            return Err(AdminError::Refused(format!("{own} has no replica in domicile {other}")));
        }

        held.extend(self.held_by_others(domicile_ids, survivors).await?);
        Ok(held)
    }

    /// The caller has checked that this cell may know the keys of the domiciles.
    async fn held_by_others(&self, domicile_ids: &[u32], survivors: &[u64]) -> Result<Vec<Held>, AdminError> {
        let (mut held, own) = (Vec::new(), self.config.store_id);
        let question = SpansWanted { domicile_ids: domicile_ids.to_vec() }.encode_to_vec();
        let others = survivors.iter().copied().map(StoreId).filter(|store| *store != own);
        let asked: Vec<_> = others.map(|store| self.ask_cell(store, kind::SPANS, question.clone())).collect();
        let answers = tokio::time::timeout(ANSWER_WAIT, try_join_all(asked)).await;
        for answer in answers.map_err(|_| failed("a survivor does not answer"))?.map_err(failed)? {
            held.extend(Spans::decode(answer).map_err(failed)?.held);
        }
        Ok(held)
    }

    /// `starts`: where the ranges of all survivors begin.
    async fn revive_all(
        self: Arc<Self>,
        revivals: Vec<Revival>,
        starts: BTreeSet<Key>,
    ) -> Result<(), CellError> {
        let _no_births = self.births.lock().await;
        for batch in revivals.chunks(REVIVED_AT_ONCE) {
            let reviving: Vec<_> = batch.iter().map(|revival| self.revive(revival, &starts)).collect();
            join_all(reviving).await.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    async fn revive(&self, revival: &Revival, starts: &BTreeSet<Key>) -> Result<(), CellError> {
        let range = RangeId(revival.range_id);
        let refused = |why: String| CellError::Start { range, why };
        let slot = self.slot(range).filter(|slot| slot.replica.fault().is_none() && !self.is_stopping());
        let old = slot.ok_or_else(|| refused("no replica of it runs here".to_owned()))?.replica;
        old.stop().await;
        old.end_reads();

        let end_max = next_start(&old.descriptor().span, starts).unwrap_or_default();
        let written = old.write_revival(revival, end_max).await;
        if let Err(error) = self.load_again(range).await {
            old.set_fault(format!("range {range} does not start again: {error}"));
            return Err(error);
        }
        written.map_err(|error| refused(error.to_string()))?;

        tracing::warn!(%range, store = %self.config.store_id, members = ?revival.members, "a repair gives a range new members");
        if let Some(new) = self.slot(range) {
            self.campaign(new.replica);
        }
        Ok(())
    }

    /// Deletes the addressing rows of older ranges that end inside a repaired one.
    async fn remove_rows_within(&self, range: &RangeDescriptor) -> Result<(), KvError> {
        let sender = self.sender().ok_or_else(|| KvError::unavailable("the cell cannot route yet"))?;
        let batch = |request| {
            let header = Header { timeout_ms: ANSWER_WAIT.as_millis() as u64, ..self.header() };
            BatchRequest::new(header, [request])
        };
        let span = Span::new(key::next(&key::meta(range.domicile(), &range.span.start)), range.meta_key());
        let reply = sender.send(batch(Request::Scan(Scan { span, reverse: false, lock: 0 }))).await?;
        let Some(Some(Reply::Scan(found))) = reply.replies.into_iter().next().map(|r| r.reply) else {
            return Err(KvError::bug("a Scan was answered by something else"));
        };

        for row in found.rows {
            if RangeDescriptor::decode(row.value).is_ok_and(|other| other.generation < range.generation) {
                sender
                    .send(batch(Request::Delete(Delete { key: row.key, sequence: 0, ..Default::default() })))
                    .await?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOMICILE: DomicileId = DomicileId(16);

    /// Of the range that begins at the border `from`. The borders 0 and 3 are those of the domicile.
    fn held(from: usize, to: usize) -> Held {
        let (whole, within) =
            (key::domicile_span(DOMICILE), |table| key::index_span(DOMICILE, table, 1).start);
        let borders = [whole.start, within(100), within(101), whole.end];
        let range = RangeDescriptor {
            range_id: from as u64,
            span: Span::new(borders[from].clone(), borders[to].clone()),
            domicile_id: DOMICILE.0,
            ..Default::default()
        };
        Held { range, has_stopped: false, is_witness: false }
    }

    fn at(generation: u64, mut held: Held) -> Held {
        held.range.generation = generation;
        held
    }

    fn is_whole(held: &[Held]) -> bool {
        uncovered(vec![DOMICILE.0], held).is_empty()
    }

    #[test]
    fn a_range_is_merged_away_only_if_a_newer_one_has_its_first_key() {
        assert!(merged_away(&[at(1, held(0, 3)), at(2, held(0, 1)), at(2, held(1, 3))]).is_empty());

        let missed_merge = [at(2, held(0, 1)), at(3, held(1, 3)), at(4, held(0, 3))];
        assert_eq!(merged_away(&missed_merge), BTreeSet::from([RangeId(1)]));

        let stopped = Held { has_stopped: true, ..held(0, 3) };
        assert!(merged_away(&[at(2, held(0, 1)), at(3, held(1, 3)), at(4, stopped)]).is_empty());
    }

    #[test]
    fn a_merge_that_only_a_witness_has_applied_leaves_the_keys_covered() {
        let (left, right) = (at(2, held(0, 1)), at(3, held(1, 3)));
        let witness = at(4, Held { is_witness: true, ..held(0, 3) });
        let survivors = [left.clone(), right.clone(), witness.clone()];
        assert!(is_whole(&survivors));
        assert!(!is_whole(&[left.clone(), witness.clone()]), "nobody has the rows of the right range");

        // The log of the witness brings the merge, so the right range is not revived, and does not end the left one.
        assert_eq!(merged_away(&survivors), BTreeSet::from([RangeId(1)]));

        // If no replica with rows could get that log, the left range has gone on without the merge.
        assert!(merged_away(&[at(2 + Repair::LEAP, left), right, witness]).is_empty());
    }

    #[test]
    fn a_stopped_replica_leaves_no_gap_and_a_witness_does() {
        let around = |middle: Held| gaps(DOMICILE, vec![held(0, 1), middle, held(2, 3)]);
        assert!(around(Held { has_stopped: true, ..held(1, 2) }).is_empty());
        assert_eq!(around(Held { is_witness: true, ..held(1, 2) }), [held(1, 2).range.span]);
        assert_eq!(gaps(DOMICILE, vec![held(1, 3)]).len(), 2, "the addressing rows get a range of their own");
    }

    #[test]
    fn a_replica_that_has_missed_splits_covers_only_what_a_revival_leaves_it() {
        assert!(is_whole(&[held(0, 3), held(1, 3)]));
        assert!(is_whole(&[held(0, 3), Held { is_witness: true, ..held(1, 2) }]));
        assert!(!is_whole(&[held(0, 3), held(1, 2)]));
        assert!(!is_whole(&[held(0, 3), Held { has_stopped: true, ..held(1, 3) }]));
        assert!(!is_whole(&[held(0, 1), Held { is_witness: true, ..held(1, 3) }]));
    }
}
