//! Replicas that are no longer members: their rows and logs go, a tombstone stays.
//!
//! The leader tells a store whose replica has left. One that did not hear it asks the range itself when no leader has spoken
//! to its replica for a while. Either way, the replica is first checked for commits that its range has lost (`lost_commits`).

use super::{Cell, CellError, Inner};
use crate::{
    raft::log::write_synced,
    replica::{Replica, history::History, install, state},
    seam::{LogChange, StoreError},
    transport::TransportError,
};
use bytes::Bytes;
use futures::future::BoxFuture;
use kv::{
    BatchRequest, DomicileId, RangeDescriptor, RangeId, ReplicaId, Reply, Request, Span, request::RangeInfo,
};
use prost::Message;
use std::{sync::Arc, time::Duration};

/// A replica that no leader speaks to for so long asks whether it is still one.
pub(super) const FORGOTTEN_AFTER: Duration = Duration::from_secs(10);
/// How long the range may take to answer.
const ANSWER_WAIT: Duration = Duration::from_secs(2);

/// Whether a replica that is awake has had neither a leader nor followers for `time`.
pub(super) fn is_isolated(replica: &Replica, time: Duration) -> bool {
    !replica.is_followed() && !replica.is_asleep() && replica.silent_for() >= time
}

impl Cell {
    /// Destroys this store's replicas of a domicile that was removed. Their ranges can never come back here.
    ///
    /// # Errors
    /// A store failed.
    pub fn destroy_domicile(&self, domicile: DomicileId) -> BoxFuture<'_, Result<(), CellError>> {
        Box::pin(async move {
            for replica in self.replicas() {
                if replica.descriptor().domicile() == domicile {
                    self.inner.retire(replica.range_id(), ReplicaId(u64::MAX)).await?;
                }
            }
            Ok(())
        })
    }
}

impl Inner {
    /// The leader says that no replica of the range below an id is left on this store.
    pub(super) async fn told_to_retire(
        self: Arc<Self>,
        range: RangeId,
        notice: Bytes,
    ) -> Result<Bytes, TransportError> {
        let malformed = || TransportError::Refused("a malformed notice of removal".to_owned());
        let (below, history) = notice.split_first_chunk::<8>().ok_or_else(malformed)?;
        let below = ReplicaId(u64::from_be_bytes(*below));
        let history = History::decode(history).map_err(|_| malformed())?;

        // It goes on when the sender no longer waits.
        tokio::spawn(async move {
            let removal = async {
                self.quarantine_if_contradicted(range, &history).await?;
                self.retire(range, below).await
            };
            if let Err(e) = removal.await {
                tracing::error!(%range, "a removed replica does not go: {e}");
            }
        });
        Ok(Bytes::new())
    }
    /// Destroys this store's replica of a range if its id is `below`, unless it is quarantined.
    pub(super) async fn retire(&self, range: RangeId, below: ReplicaId) -> Result<(), StoreError> {
        let _no_births = self.births.lock().await;
        if self.is_stopping() {
            return Err(StoreError::Refused("the cell is stopping".to_owned()));
        }

        let _claim = self.claims.take(range).await;
        let Some(span) = self.stop_for_good(range, below).await? else { return Ok(()) };
        if self.shared.quarantine.holds(range) {
            return Ok(());
        }
        self.count_if_damaged(range);

        let (state, buried) = (self.config.state.clone(), span.clone());
        self.config.blocking.run(move || install::bury(&*state, range, &buried, below.0)).await?;
        write_synced(&self.config.log, range, vec![LogChange::Remove]).await?;
        self.clear_buried(range, span).await?;

        // Only now may another replica get the span.
        self.range_starts.remove(range);
        self.slots.write().remove(&range);
        self.shared.unstarted.lock().remove(&range);
        self.broken.lock().remove(&range);
        tracing::info!(%range, store = %self.config.store_id, "a replica that is no member any more is gone");
        Ok(())
    }
    /// Stops this store's replica of a range if its id is `below`, and returns the span of its rows.
    async fn stop_for_good(&self, range: RangeId, below: ReplicaId) -> Result<Option<Span>, StoreError> {
        let stored = || state::descriptor(&*self.config.state, range).ok().flatten();
        if let Some(slot) = self.slot(range) {
            if slot.replica.replica_id() >= below {
                return Ok(None);
            }
            // The text of a panic could quote a key, so it stays in the cell's log.
            if slot.replica.has_failed_invariant() && below.0 != state::NEVER_AGAIN {
                slot.replica
                    .quarantine("its group has applied an entry that failed here; the cell's log says why");
            }
            slot.replica.stop().await;
            slot.replica.end_reads();
            // A replica that failed between two splits still shows the span of a right half.
            return Ok(Some(stored().map_or_else(|| slot.replica.descriptor().span.clone(), |own| own.span)));
        }

        let is_broken = self.broken.lock().contains_key(&range);
        let is_meant =
            |own: &RangeDescriptor| own.replica_on(self.config.store_id).is_some_and(|r| r.replica() < below);
        let Some(own) = stored().filter(|own| is_broken && is_meant(own)) else { return Ok(None) };
        match self.ranges_within(&own.span).into_iter().find(|other| *other != range) {
            Some(other) => {
                Err(StoreError::Refused(format!("range {range} does not load, and overlaps {other}")))
            }
            None => Ok(Some(own.span)),
        }
    }

    /// Asks for each replica without a leader, or without followers, whether its range has gone on without it. For the maintenance of the cell.
    pub(super) async fn retire_forgotten(&self) {
        let (Some(sender), Ok(_one)) = (self.sender(), self.asking.try_lock()) else { return };

        // The verdict on a replica may depend on that on its left neighbour (`retire_if_merged`).
        let mut slots = self.awake_slots();
        slots.sort_by_cached_key(|slot| slot.replica.descriptor().span.start.clone());
        for slot in slots {
            let replica = &slot.replica;
            let is_forgotten = is_isolated(replica, FORGOTTEN_AFTER);
            // What a merge has left of a range may still be a majority.
            let is_due = is_forgotten || replica.frozen_for().is_some_and(|time| time >= FORGOTTEN_AFTER);
            if !is_due || self.shared.quarantine.holds(replica.range_id()) {
                continue;
            }
            let (range, mine) = (replica.descriptor(), replica.replica_id());
            let ask = Request::RangeInfo(RangeInfo { key: range.span.start.clone() });
            let asked = sender.send(BatchRequest::new(self.header(), [ask]));
            let Ok(Ok(reply)) = tokio::time::timeout(ANSWER_WAIT, asked).await else {
                self.retire_if_abandoned(&range).await;
                continue;
            };
            let Some(Some(Reply::RangeInfo(info))) = reply.replies.into_iter().next().map(|r| r.reply) else {
                continue;
            };
            let now = info.range;
            if let Err(error) = self.retire_if_merged(range.id(), &now).await {
                tracing::error!(range = %range.id(), %error, "the replica of a merged range does not go");
            }
            if let Err(e) = self.retire_if_replaced(&range, mine, &now).await {
                tracing::error!(range = %range.id(), "a removed replica does not go: {e}");
            }
        }
    }

    async fn retire_if_replaced(
        &self,
        known: &RangeDescriptor,
        own: ReplicaId,
        now: &RangeDescriptor,
    ) -> Result<(), StoreError> {
        if now.id() != known.id()
            || now.replica_on(self.config.store_id).is_some_and(|member| member.replica() == own)
        {
            return Ok(());
        }

        // The check comes first, because lost commits may have raised the replica's generation above that of its range.
        if self.check_against_members(known.id(), now).await? && now.generation > known.generation {
            self.retire(known.id(), ReplicaId(own.0 + 1)).await?;
        }
        Ok(())
    }

    /// Removes the replica of a range that does not answer, if its domicile was given up.
    async fn retire_if_abandoned(&self, range: &RangeDescriptor) {
        let row = self.read_domicile(range.domicile()).await;
        if row.is_ok_and(|row| row.is_some_and(|domicile| domicile.abandoned))
            && let Err(error) = self.retire(range.id(), ReplicaId(range.next_replica_id)).await
        {
            tracing::error!(range = %range.id(), %error, "an abandoned replica does not go");
        }
    }
}
