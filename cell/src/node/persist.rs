//! Makes the applied state durable, records how far, and truncates logs below it.
//!
//! ```text
//! look at applied -> StateStore::persist -> log store: durable index -> purge what all replicas have and is durable here
//! ```
//! Only a leader knows what all replicas have; it tells its followers, and each purges no further than its own durable
//! index. For a replica that is silent the log is kept for a while; afterwards it gets a snapshot.

use super::{Inner, reserve::DiskLevel};
use crate::raft::{Instant as _, WatchReceiver};
use crate::{
    raft::{LogId, codec::kind},
    replica::{Host, Replica},
    seam::StoreError,
};
use bytes::Bytes;
use kv::ReplicaDescriptor;
use std::{
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

/// For so long the log is kept for a replica that does not answer.
const KEPT_FOR_SILENT: Duration = Duration::from_secs(60);
/// How long the leader waits for a follower to take a message about the log.
const TELL_WAIT: Duration = Duration::from_millis(500);
/// How long a round waits for a group that does not take the order to purge.
const PURGE_WAIT: Duration = Duration::from_secs(2);

pub(super) async fn run(cell: Weak<Inner>) {
    loop {
        let Some(every) = cell.upgrade().map(|i| i.config.persist_every) else { return };
        runtime::beat::pause(every).await;
        let Some(inner) = cell.upgrade() else { return };
        if let Err(e) = once(&inner).await {
            tracing::error!(store = %inner.config.store_id, "state was not made durable: {e}");
        }
    }
}

pub(super) async fn once(inner: &Inner) -> Result<(), StoreError> {
    // A replica that sleeps without a log needs nothing.
    let has_work = |r: &&Arc<Replica>| r.asleep_at().is_none_or(|at| r.log().purged() != Some(at));
    let replicas: Vec<_> =
        inner.slots.read().values().map(|s| &s.replica).filter(has_work).cloned().collect();

    let moved: Vec<(Arc<Replica>, LogId)> = replicas
        .iter()
        .map(|replica| (replica.applied().log_id(), replica.clone()))
        .filter(|(applied, replica)| applied.index > replica.log().durable_index())
        .map(|(applied, replica)| (replica, applied))
        .collect();
    if !moved.is_empty() {
        inner.persist().await?;
        let recorded = moved.iter().map(|(replica, applied)| async {
            // The log of a replica that was destroyed meanwhile must not come back.
            if replica.has_ended() && !inner.is_stopping() {
                return Ok(());
            }
            replica.log().record_durable(*applied).await
        });
        for result in futures::future::join_all(recorded).await {
            result.map_err(|e| StoreError::Io(e.to_string()))?;
        }
    }

    // All ranges at once: a cell or a group that hangs costs one wait, not one for each range.
    // A witness gives up the entries that a silent voter lacks only to save its own disk.
    let is_short = inner.disk().level != DiskLevel::Plenty;
    let entries_min = if inner.is_short_of_room() { 1 } else { inner.config.purge_entries_min };
    let purges = replicas.into_iter().map(|replica| async move {
        if replica.is_asleep() {
            let kept = if replica.is_witness() && !is_short { Duration::MAX } else { KEPT_FOR_SILENT };
            return replica.purge_asleep(entries_min, kept).await;
        }
        replica.learn_matched(entries_min).await;
        let limit = if is_short { u64::MAX } else { replica.needless_through() };
        let _ = tokio::time::timeout(PURGE_WAIT, replica.purge_matched(limit)).await;
        Ok(())
    });
    futures::future::join_all(purges).await.into_iter().collect()
}

impl Replica {
    /// As leader: learns what all replicas have, and tells the others if a purge up to there frees enough.
    async fn learn_matched(&self, entries_min: u64) {
        let Some(raft) = self.raft().filter(|r| r.is_leader()) else { return };
        let matched = {
            let metrics = raft.metrics();
            let metrics = metrics.borrow_watched();
            let Some(replication) = metrics.replication.clone() else { return };
            let heard = metrics.heartbeat.clone().unwrap_or_default();
            let range = self.descriptor();
            let is_coming = |id: u64| range.replicas.iter().any(|r| r.replica_id == id && r.is_coming());
            let is_waited_for = |id: &u64| {
                let at = heard.get(id).copied().flatten();
                at.is_some_and(|at| at.elapsed() < KEPT_FOR_SILENT) || is_coming(*id)
            };
            let members = metrics.membership_config.membership().nodes().map(|(id, _)| *id);
            members
                .filter(is_waited_for)
                .map(|id| replication.get(&id).copied().flatten().map_or(0, |l: LogId| l.index))
                .min()
                .unwrap_or(0)
        };

        let told = self.matched_everywhere.load(Ordering::Relaxed);
        let entries_min = if told < self.log().heavy_through() { 1 } else { entries_min };
        if matched < told + entries_min {
            return;
        }
        self.matched_everywhere.fetch_max(matched, Ordering::Relaxed);

        let by_full = self.matched_by_full_voters(&raft.metrics().borrow_watched());
        let both = Bytes::from([matched.to_be_bytes(), by_full.to_be_bytes()].concat());
        let payload = |to: &ReplicaDescriptor| if to.is_witness { both.clone() } else { both.slice(..8) };
        let range = self.descriptor();
        let others = range.replicas.iter().filter(|r| r.replica() != self.replica_id());
        let calls: Vec<_> =
            others.map(|r| self.network().call(r.store(), r.replica(), kind::PURGE, payload(r))).collect();
        // One that does not hear it hears the next.
        drop(tokio::time::timeout(TELL_WAIT, futures::future::join_all(calls)).await);
    }

    /// Purges the log up to what all replicas have, but not above what is durable here, nor above `limit`.
    async fn purge_matched(&self, limit: u64) {
        self.purge_through(self.matched_everywhere.load(Ordering::Relaxed).min(limit)).await;
    }

    /// Tells the running group to purge its log up to an index, but not above what is durable here. The purge follows later.
    pub(super) async fn purge_through(&self, index: u64) {
        let through = index.min(self.log().durable_index());
        let Some(raft) = self.raft() else { return };
        if through <= self.log().purged().map_or(0, |p| p.index) {
            return;
        }
        // openraft purges only below a snapshot; ours is metadata (DEPENDENCIES 1.4).
        let snapshot_below = |m: &crate::raft::Metrics| m.snapshot.is_none_or(|s| s.index < through);
        if snapshot_below(&raft.metrics().borrow_watched()) {
            drop(raft.trigger().snapshot().await);
            let wait = raft.wait(Some(std::time::Duration::from_secs(1)));
            if wait.metrics(|m| !snapshot_below(m), "snapshot").await.is_err() {
                return;
            }
        }
        drop(raft.trigger().purge_log(through).await);
    }
}
