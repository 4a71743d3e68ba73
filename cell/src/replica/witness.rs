//! A witness votes and keeps the log. It applies the range's own state (descriptor, lease, members) and no rows.
//!
//! ```text
//! never     holds the lease, serves a read, sends a snapshot
//! leads     if it alone has the newest log; it catches a full replica up, and hands over
//! purges    what every full voter has, also a silent one; while its disk is short, as any replica does
//! ```
//! No majority of the voters are witnesses (`RangeDescriptor::order`), so every commit is in the log of a full replica too.

use super::Replica;
use crate::raft::{Metrics, WatchReceiver};
use std::sync::atomic::Ordering;

impl Replica {
    pub fn is_witness(&self) -> bool {
        self.is_witness
    }

    /// For the maintenance of the cell.
    pub(crate) async fn yield_if_witness(&self) {
        let Some(raft) = self.raft().filter(|raft| self.is_witness && raft.is_leader()) else { return };
        let Some(heir) = self.successor() else { return };
        let is_close = self.is_close(&raft.metrics().borrow_watched(), &heir);
        if is_close {
            drop(raft.trigger().transfer_leader(heir.replica_id).await);
        }
    }

    /// As leader: up to where every voter that keeps rows has the log.
    pub(crate) fn matched_by_full_voters(&self, metrics: &Metrics) -> u64 {
        let range = self.descriptor();
        let full = range.replicas.iter().filter(|r| r.votes() && !r.is_witness);
        let matched = full.map(|r| metrics.replication.as_ref().and_then(|all| *all.get(&r.replica_id)?));
        matched.map(|entry| entry.map_or(0, |entry| entry.index)).min().unwrap_or(0)
    }

    /// The last entry that no full voter can need from here.
    pub(crate) fn needless_through(&self) -> u64 {
        let purges_early = self.shared.faults.get().is_some_and(|faults| faults.witness_purges_early());
        if self.is_witness && !purges_early { self.matched_by_full.load(Ordering::Relaxed) } else { u64::MAX }
    }
}
