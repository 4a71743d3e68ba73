//! A cell's part in `meridian cell repair`. `control::repair` decides, and says why the steps are safe.
//!
//! Boundaries of ranges are values of rows, so the tool never sees one. Whatever needs them is done by a cell that holds a replica
//! of their domicile, and asks the other survivors itself.

use super::{Cell, CellError, Inner};
use crate::{
    raft::codec::kind,
    replica::{Host, state},
    seam::StoreError,
    transport::TransportError,
};
use futures::future::{join_all, try_join_all};
use kv::{
    BatchRequest, Bytes, DomicileDescriptor, DomicileId, Key, KvError, RangeDescriptor, RangeId, Reply,
    Request, Span, StoreId,
    command::{Keyspace, Repair},
    key, mvcc,
    request::{Delete, Header, Scan},
};
use prost::Message;
use proto::{
    admin::AdminError,
    wire::{DomicileName, RemovedReplicas, RepairReply, Revival},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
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
    /// It has stopped, or is a witness.
    #[prost(bool, tag = "2")]
    lacks_rows: bool,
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

    /// The domiciles in which the survivors have no sound replica of some keys.
    ///
    /// # Errors
    /// A survivor does not answer, or this store has no replica in one of the domiciles.
    pub async fn uncovered(&self, domicile_ids: Vec<u32>, survivors: &[u64]) -> Result<Vec<u32>, AdminError> {
        let held = self.inner.gather_spans(&domicile_ids, survivors).await?;
        // A replica that has missed a split still shows the keys of both halves.
        let mut newest: BTreeMap<RangeId, &RangeDescriptor> = BTreeMap::new();
        for range in held.iter().filter(|held| !held.lacks_rows).map(|held| &held.range) {
            let known = newest.entry(range.id()).or_insert(range);
            if known.generation < range.generation {
                *known = range;
            }
        }

        let mut spans: Vec<&RangeDescriptor> = newest.into_values().collect();
        spans.sort_by(|a, b| a.span.start.cmp(&b.span.start));
        let mut covered_to: BTreeMap<u32, Key> = BTreeMap::new();
        for range in spans {
            let end = covered_to
                .entry(range.domicile_id)
                .or_insert_with(|| key::domicile_span(range.domicile()).start);
            if range.span.start <= *end && *end < range.span.end {
                *end = range.span.end.clone();
            }
        }
        let is_whole = |id: &u32| covered_to.get(id) == Some(&key::domicile_span(DomicileId(*id)).end);
        Ok(domicile_ids.into_iter().filter(|id| !is_whole(id)).collect())
    }

    /// Gives ranges new members, on top of the logs here. It goes on without its caller.
    ///
    /// # Errors
    /// Not all were revived. Another survey shows which.
    pub async fn revive(&self, revivals: Vec<Revival>, survivors: &[u64]) -> Result<(), AdminError> {
        let slots = revivals.iter().filter_map(|revival| self.inner.slot(RangeId(revival.range_id)));
        let domicile_ids: BTreeSet<u32> = slots.map(|slot| slot.replica.descriptor().domicile_id).collect();
        let held = self.inner.gather_spans(&Vec::from_iter(domicile_ids), survivors).await?;
        let starts: BTreeSet<Key> = held.into_iter().map(|held| held.range.span.start).collect();

        let reviving = tokio::spawn(self.inner.clone().revive_all(revivals, starts));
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
        let replicas = self.slots().into_iter().map(|slot| slot.replica);
        replicas
            .filter(|replica| wanted.contains(&replica.descriptor().domicile_id))
            .map(|replica| Held {
                range: (*replica.descriptor()).clone(),
                lacks_rows: replica.fault().is_some() || replica.is_witness(),
            })
            .collect()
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

        let span = old.descriptor().span.clone();
        let next_start =
            starts.range(key::next(&span.start)..).next().filter(|start| **start < span.end).cloned();
        let written = old.write_revival(revival, next_start.unwrap_or_default()).await;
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
                sender.send(batch(Request::Delete(Delete { key: row.key, sequence: 0 }))).await?;
            }
        }
        Ok(())
    }
}
