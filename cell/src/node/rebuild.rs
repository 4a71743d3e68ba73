//! Replaces replicas that are damaged: those that have stopped for what is in their stores, those that do not load, and those
//! with rows in a damaged file (`scrub`).
//!
//! ```text
//! damaged -> asks its range to let it go -> the others commit that -> retired -> the placement driver adds a new replica
//! ```
//! A replica may have forgotten votes and entries, so it never comes back under its id. Nothing of it is deleted before a majority
//! of the others has gone on without it. If they have all stopped at the same entry, or are down, everything stays as it is.

use super::Inner;
use crate::{
    raft::log::write_synced,
    replica::{Host, install, state},
    seam::StoreError,
};
use futures::future::join_all;
use kv::{
    BatchRequest, KvError, RangeDescriptor, RangeId, ReplicaChange, ReplicaId, ReplicaKind, Reply, Request,
    Span,
    request::{AdminChangeReplicas, Header, RangeInfo},
};
use kv_client::Sender;
use parking_lot::Mutex;
use std::{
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
    /// Spans whose files are to be checked at the next look.
    pub suspects: Mutex<Vec<Span>>,
    /// The span of each damaged file and what is wrong with it, by its number.
    pub files: Mutex<BTreeMap<u64, (Span, String)>>,
}

impl Damage {
    /// Whether no replica may come to the span yet.
    pub fn touches(&self, span: &Span) -> bool {
        let is_uncleared = self.uncleared.lock().values().any(|left| left.overlaps(span));
        is_uncleared || self.of_files_in(span).is_some()
    }

    fn of_files_in(&self, span: &Span) -> Option<String> {
        self.files.lock().values().find(|(damaged, _)| damaged.overlaps(span)).map(|(_, why)| why.clone())
    }
}

/// A replica that must go.
struct Damaged {
    /// As the replica knows it.
    range: Arc<RangeDescriptor>,
    why: String,
    /// It still votes and serves.
    runs: bool,
}

impl Inner {
    /// Takes each damaged replica one step towards its replacement. For the maintenance of the cell.
    pub(super) async fn rebuild(&self) {
        let (Some(sender), Ok(_one)) = (self.sender(), self.damage.treating.try_lock()) else { return };
        self.check_suspects().await;
        let damaged = self.damaged_replicas();
        if let Some(first) = damaged.first()
            && self.do_stores_work(first.range.id()).await
        {
            for batch in damaged.chunks(ASKED_AT_ONCE) {
                let steps: Vec<_> =
                    batch.iter().map(|damaged| self.replace_damaged(&*sender, damaged)).collect();
                join_all(steps).await;
            }
        }
        self.drop_damaged_files().await;
        self.clear_leftovers().await;
    }

    fn damaged_replicas(&self) -> Vec<Damaged> {
        let mut all = Vec::new();
        for slot in self.awake_slots() {
            all.extend(slot.replica.damage().map(|why| Damaged {
                range: slot.replica.descriptor(),
                why,
                runs: false,
            }));
        }
        let broken = self.broken.lock().clone();
        for (range, why) in broken {
            let stored = state::descriptor(&*self.config.state, range).ok().flatten();
            all.extend(stored.map(|range| Damaged { range: Arc::new(range), why, runs: false }));
        }

        if !self.damage.files.lock().is_empty() {
            for slot in self.slots().into_iter().filter(|slot| slot.replica.fault().is_none()) {
                let range = slot.replica.descriptor();
                all.extend(self.damage.of_files_in(&range.span).map(|why| Damaged {
                    range,
                    why,
                    runs: true,
                }));
            }
        }
        all
    }

    /// A disk that fails as a whole stops all replicas. They are sound, and a restart brings them back.
    async fn do_stores_work(&self, range: RangeId) -> bool {
        Host::persist(self).await.is_ok() && write_synced(&self.config.log, range, Vec::new()).await.is_ok()
    }

    async fn replace_damaged(&self, sender: &dyn Sender, damaged: &Damaged) {
        if let Err(error) = self.take_leave(sender, damaged).await {
            tracing::info!(range = %damaged.range.id(), %error, "a damaged replica cannot be replaced yet");
        }
    }

    /// Orders the replica out of its range, or destroys it once it is out.
    async fn take_leave(&self, sender: &dyn Sender, damaged: &Damaged) -> Result<(), KvError> {
        let (known, store) = (&damaged.range, self.config.store_id);
        let Some(mine) = known.replica_on(store).map(|replica| replica.replica()) else { return Ok(()) };
        let batch = |request| BatchRequest::new(Header { timeout_ms: ANSWER_MS, ..self.header() }, [request]);

        let reply =
            sender.send(batch(Request::RangeInfo(RangeInfo { key: known.span.start.clone() }))).await?;
        let Some(Some(Reply::RangeInfo(info))) = reply.replies.into_iter().next().map(|r| r.reply) else {
            return Err(KvError::bug("a RangeInfo was answered by something else"));
        };
        let now = info.range;
        if now.id() != known.id() {
            let retired = self.retire_if_merged(known.id(), &now).await;
            return retired.map_err(|error| KvError::unavailable(error.to_string()));
        }
        if now.generation < known.generation {
            return Err(KvError::unavailable("the answer is older than the damaged replica"));
        }
        self.last_restart_cause.lock().get_or_insert_with(|| damaged.why.clone());

        let Some(member) = now.replicas.iter().find(|replica| replica.replica() == mine) else {
            let retired = self.retire(known.id(), ReplicaId(mine.0 + 1)).await;
            return retired.map_err(|error| KvError::unavailable(error.to_string()));
        };
        // Most of its rows are sound, so one that runs is better than none.
        let voters = now.replicas.iter().filter(|replica| replica.votes()).count();
        let is_needed = damaged.runs && (now.is_changing() || member.votes() && voters < 3);
        if member.goes() || is_needed {
            return Ok(());
        }

        let changes = vec![ReplicaChange::new(store, ReplicaKind::Leaving)];
        let order =
            AdminChangeReplicas { key: known.span.start.clone(), generation: now.generation, changes };
        sender.send(batch(Request::AdminChangeReplicas(order))).await?;
        self.shared.counters.replicas_given_up.fetch_add(1, Ordering::Relaxed);
        tracing::warn!(range = %known.id(), %store, why = damaged.why, "a damaged replica leaves, and will be made anew");
        Ok(())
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
            self.damage.suspects.lock().push(span);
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
