//! A cell's part in rebuilding its damaged replicas: it reports them, and deletes them once their ranges have removed them.
//!
//! ```text
//! damage -> heartbeat -> the placement driver replaces the replica (`placement::rebuild`) -> the range commits that -> deleted
//! ```
//! The cell decides nothing, because it does not know the health of the other replicas. A damaged replica may have forgotten votes and
//! entries, so it never comes back under its id. If the others have all stopped at the same entry, or are down, everything stays as it is.

use super::{Cell, Inner, Slot};
use crate::{
    raft::log::write_synced,
    replica::{Host, Replica, install, state},
    seam::StoreError,
};
use futures::future::join_all;
use kv::{
    BatchRequest, KvError, RangeDescriptor, RangeId, ReplicaId, Reply, Request, Span,
    damage::{CellDamage, Condition, DamagedReplica, REPLICAS_REPORTED_MAX},
    request::{Header, RangeInfo},
};
use kv_client::Sender;
use parking_lot::Mutex;
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

/// Ranges that are asked at the same time.
const ASKED_AT_ONCE: usize = 32;
/// How long a range may take to answer: it may have to elect a leader first.
const ANSWER_MS: u64 = 5_000;

/// What a cell knows to be wrong with its store, besides the replicas that have stopped.
#[derive(Default)]
pub(super) struct Damage {
    /// Held during a look.
    treating: tokio::sync::Mutex<()>,
    /// The spans of removed replicas whose rows could not be read, and so not deleted.
    pub uncleared: Mutex<BTreeMap<RangeId, Span>>,
    /// The span of each damaged file and what is wrong with it, by its number.
    pub files: Mutex<BTreeMap<u64, (Span, String)>>,
    /// The replicas whose snapshots were refused since the last look, because damaged or quarantined rows are in the way.
    refused: Mutex<BTreeMap<RangeId, ReplicaId>>,
    /// The result of the last look.
    report: Mutex<Option<CellDamage>>,
}

impl Damage {
    /// Whether no replica may come to the span yet.
    pub fn touches(&self, span: &Span) -> bool {
        let is_uncleared = self.uncleared.lock().values().any(|left| left.overlaps(span));
        is_uncleared || self.of_files_in(span).is_some()
    }

    /// Records a replica that cannot catch up. The next report lists it as stopped.
    pub fn note_refused(&self, range: RangeId, replica: ReplicaId) {
        let mut refused = self.refused.lock();
        if refused.len() < REPLICAS_REPORTED_MAX {
            refused.insert(range, replica);
        }
    }

    fn of_files_in(&self, span: &Span) -> Option<String> {
        self.files.lock().values().find(|(damaged, _)| damaged.overlaps(span)).map(|(_, why)| why.clone())
    }

    fn of_replica(&self, replica: &Replica) -> Option<(Condition, String)> {
        let stopped = replica.damage().map(|why| (Condition::Stopped, why));
        stopped
            .or_else(|| Some((Condition::Unreadable, replica.read_failure()?)))
            .or_else(|| Some((Condition::InDamagedFile, self.of_files_in(&replica.descriptor().span)?)))
    }

    fn update_report(&self, damaged: &[Damaged]) {
        let refused = std::mem::take(&mut *self.refused.lock());
        let refused = refused.into_iter().map(|(range, replica)| (range, replica, Condition::Stopped));
        let all = damaged.iter().map(|own| (own.range.id(), own.replica, own.condition)).chain(refused);
        let entry = |(range, replica, condition): (RangeId, ReplicaId, Condition)| DamagedReplica {
            range_id: range.0,
            replica_id: replica.0,
            condition: condition as i32,
        };
        let mut replicas: Vec<DamagedReplica> = all.map(entry).collect();
        replicas.sort_by_key(|replica| Reverse(replica.condition));
        replicas.truncate(REPLICAS_REPORTED_MAX);

        let has_damaged_files = !self.files.lock().is_empty() || !self.uncleared.lock().is_empty();
        let is_damaged = has_damaged_files || !replicas.is_empty();
        *self.report.lock() = is_damaged.then_some(CellDamage { replicas, has_damaged_files });
    }
}

/// A replica that must be replaced.
struct Damaged {
    /// As the replica knows it.
    range: Arc<RangeDescriptor>,
    replica: ReplicaId,
    condition: Condition,
    why: String,
}

impl Cell {
    /// The damage to report in a heartbeat. It is a few seconds old.
    pub fn damage(&self) -> Option<CellDamage> {
        self.inner.damage.report.lock().clone()
    }
}

impl Inner {
    /// Updates the report of damage, and deletes the replicas and files that no range needs any more. For the maintenance of the cell.
    pub(super) async fn rebuild(&self) {
        let (Some(sender), Ok(_one)) = (self.sender(), self.damage.treating.try_lock()) else { return };

        // The driver must learn of all replicas in a damaged file at once, so the files are checked first.
        let may_have_damage =
            !self.shared.unchecked_spans.lock().is_empty() || self.damage.report.lock().is_some();
        self.check_suspects().await;
        self.drop_damaged_files().await;
        self.clear_leftovers().await;

        let includes_sleepers = may_have_damage || !self.damage.files.lock().is_empty();
        let mut damaged =
            self.damaged_replicas(if includes_sleepers { self.slots() } else { self.awake_slots() });
        let stopped =
            damaged.iter().find(|own| own.condition == Condition::Stopped).map(|own| own.range.id());
        if let Some(range) = stopped
            && !self.do_stores_work(range).await
        {
            damaged.retain(|own| own.condition != Condition::Stopped);
        }
        if let Some(first) = damaged.first() {
            self.last_restart_cause.lock().get_or_insert_with(|| first.why.clone());
        }
        if self.shared.unchecked_spans.lock().is_empty() {
            self.damage.update_report(&damaged);
        }

        damaged.retain(|own| own.condition == Condition::Stopped);
        for batch in damaged.chunks(ASKED_AT_ONCE) {
            let steps: Vec<_> =
                batch.iter().map(|stopped| self.retire_if_removed(&*sender, stopped)).collect();
            for (stopped, outcome) in batch.iter().zip(join_all(steps).await) {
                if let Err(error) = outcome {
                    tracing::info!(range = %stopped.range.id(), %error, "a stopped replica cannot be deleted yet");
                }
            }
        }
    }

    /// Reports the replicas that did not load, so that the first heartbeat after a restart does not hide a quarantine.
    pub(super) fn report_unloaded(&self) {
        self.damage.update_report(&self.damaged_replicas(Vec::new()));
    }

    /// The damaged replicas among `slots`, and those that do not load.
    fn damaged_replicas(&self, slots: Vec<Slot>) -> Vec<Damaged> {
        let mut all = Vec::new();
        for Slot { replica, .. } in slots {
            let Some((condition, why)) = self.damage.of_replica(&replica) else { continue };
            all.push(Damaged { range: replica.descriptor(), replica: replica.replica_id(), condition, why });
        }

        let broken = self.broken.lock().clone();
        for (range, why) in broken {
            let Ok(Some(stored)) = state::descriptor(&*self.config.state, range) else { continue };
            let Some(replica) = stored.replica_on(self.config.store_id).map(|own| own.replica()) else {
                continue;
            };
            all.push(Damaged { range: Arc::new(stored), replica, condition: Condition::Stopped, why });
        }

        for damaged in all.iter_mut().filter(|damaged| self.shared.quarantine.holds(damaged.range.id())) {
            damaged.condition = Condition::Quarantined;
        }
        all
    }

    /// A disk that fails as a whole stops all replicas. They are sound, and a restart brings them back.
    async fn do_stores_work(&self, range: RangeId) -> bool {
        Host::persist(self).await.is_ok() && write_synced(&self.config.log, range, Vec::new()).await.is_ok()
    }

    /// Deletes a stopped replica if its range has gone on without it, or no longer exists.
    async fn retire_if_removed(&self, sender: &dyn Sender, stopped: &Damaged) -> Result<(), KvError> {
        let (known, below) = (&stopped.range, ReplicaId(stopped.replica.0 + 1));
        let failed = |error: StoreError| KvError::unavailable(error.to_string());

        let question = Request::RangeInfo(RangeInfo { key: known.span.start.clone() });
        let header = Header { timeout_ms: ANSWER_MS, ..self.header() };
        let reply = match sender.send(BatchRequest::new(header, [question])).await {
            Ok(reply) => reply,
            Err(error) if !self.shared.quarantine.was_discarded(known.id()) => return Err(error),
            Err(error) => {
                // A quarantined replica outlasts the removal of its domicile.
                if self.read_domicile(known.domicile()).await?.is_some_and(|row| !row.abandoned) {
                    return Err(error);
                }
                return self.retire(known.id(), below).await.map_err(failed);
            }
        };
        let Some(Some(Reply::RangeInfo(info))) = reply.replies.into_iter().next().map(|r| r.reply) else {
            return Err(KvError::bug("a RangeInfo was answered by something else"));
        };

        // The generations of a discarded replica may belong to a history that its range has lost.
        let now = info.range;
        let is_discarded = self.shared.quarantine.was_discarded(known.id());
        if now.id() != known.id() && !is_discarded {
            return self.retire_if_merged(known.id(), &now).await.map_err(failed);
        }
        let is_member = now.id() == known.id()
            && now.replica_on(self.config.store_id).is_some_and(|r| r.replica() == stopped.replica);
        if is_member || now.generation < known.generation && !is_discarded {
            return Ok(());
        }
        if !is_discarded && !self.check_against_members(known.id(), &now).await.map_err(failed)? {
            return Err(KvError::unavailable("no member has reported the history of the range"));
        }
        self.retire(known.id(), below).await.map_err(failed)
    }

    /// Counts and logs a replica that is about to be deleted, if it is damaged.
    pub(super) fn count_if_damaged(&self, range: RangeId) {
        let why = match self.slot(range) {
            Some(slot) => self.damage.of_replica(&slot.replica).map(|(_, why)| why),
            None => self.broken.lock().get(&range).cloned(),
        };
        if let Some(why) = why {
            self.shared.counters.replicas_given_up.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(%range, store = %self.config.store_id, why, "a damaged replica is deleted");
        }
    }

    /// Deletes the rows of a replica that was buried. Those that do not read back are left for later.
    pub(super) async fn clear_buried(&self, range: RangeId, span: Span) -> Result<(), StoreError> {
        let state = self.config.state.clone();
        match self.config.blocking.run(move || install::clear_buried(&*state, range)).await {
            Ok(()) => drop(self.damage.uncleared.lock().remove(&range)),
            Err(StoreError::Corrupt(why)) => self.note_uncleared(range, span, &why),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    pub(super) fn note_uncleared(&self, range: RangeId, span: Span, why: &str) {
        if self.damage.uncleared.lock().insert(range, span.clone()).is_none() {
            self.shared.unchecked_spans.lock().push(span);
            tracing::error!(%range, store = %self.config.store_id, why, "rows of a removed replica cannot be deleted");
        }
    }

    async fn clear_leftovers(&self) {
        let uncleared = self.damage.uncleared.lock().clone();
        for (range, span) in uncleared {
            let _no_births = self.births.lock().await;
            if self.is_stopping() {
                return;
            }
            if let Err(error) = self.clear_buried(range, span).await {
                tracing::error!(%range, %error, "rows of a removed replica are not deleted");
            }
        }
    }
}
