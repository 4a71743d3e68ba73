//! Keeps leadership and lease away from a replica that has started with much of its log unapplied.
//!
//! A lease is applied behind that backlog, so the range would stand still meanwhile, although another replica could serve at once. Such
//! a replica therefore campaigns last, asks for no lease, and reports its backlog in its answers to the leader, which then gives it
//! none. If it wins an election all the same, it hands over. Once it has caught up, the same holds while its apply is stalled (`stall`).

use super::Replica;
use crate::raft::{self, Timers, WatchReceiver};
use kv::ReplicaDescriptor;
use std::{
    io,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

#[derive(Default)]
pub(super) struct Backlog {
    /// The last index of the backlog with which the replica has started, or 0.
    initial_through: AtomicU64,
    has_caught_up: AtomicBool,
}

impl Replica {
    fn last_log_index(&self) -> u64 {
        self.shared.log.last_index(self.range_id).unwrap_or(0)
    }

    /// Called before the group starts.
    pub(super) async fn measure_backlog(&self) -> io::Result<()> {
        let through = self.log.find_backlog(self.applied().log_id().index).await?;
        self.backlog.initial_through.store(through.unwrap_or(0), Relaxed);
        Ok(())
    }

    /// Whether megabytes of log, found at the start or received while catching up, are not applied yet.
    pub fn has_backlog(&self) -> bool {
        if self.backlog.has_caught_up.load(Relaxed) || self.granted.load(Relaxed) > 0 {
            return false;
        }
        let through = self.backlog.initial_through.load(Relaxed).max(self.log.heavy_through());
        self.applied().log_id().index < through.min(self.last_log_index())
    }

    /// Whether a follower has reported a backlog to this leader.
    pub(super) fn is_backlogged(&self, follower: &ReplicaDescriptor) -> bool {
        self.network.backlogged.lock().contains(&follower.replica())
    }

    /// Whether the leader should be told to transfer nothing to this replica.
    pub(crate) fn reports_backlog(&self) -> bool {
        self.has_backlog() || self.is_stalled()
    }

    /// The holder of the last lease campaigns first after a restart, so that the range does not wait for a timer.
    pub(crate) async fn elect_if_last_holder(&self) {
        if self.lease().store() == self.shared.store_id
            && !self.has_backlog()
            && let Some(raft) = self.raft()
        {
            drop(raft.trigger().elect(true).await);
        }
    }

    /// Called by the maintenance of the cell.
    pub(crate) async fn yield_if_backlogged(&self) {
        let Some(raft) = self.raft() else { return };
        // `elect_if_silent` still campaigns if no other replica does.
        raft::set_election_timer(
            &raft,
            if self.reports_backlog() { Timers::Stopped } else { Timers::Running },
        );
        if self.backlog.has_caught_up.load(Relaxed) {
            return;
        }

        if !self.has_backlog() {
            let knows_commit = raft.metrics().borrow_watched().cluster_committed.is_some();
            self.backlog.has_caught_up.fetch_or(knows_commit && self.has_caught_up(), Relaxed);
            return;
        }

        let heir = self.successor().filter(|heir| self.is_close(&raft.metrics().borrow_watched(), heir));
        if let Some(heir) = heir {
            drop(raft.trigger().transfer_leader(heir.replica_id).await);
        }
    }
}
