//! A leader whose state store hangs lets another replica take over.
//!
//! Its heartbeats go on, so nobody would call an election, and only a leader takes a lease. It first stops asking for leases,
//! because leadership follows a lease that runs. When the last one has ended, it hands the leadership over.
//!
//! A stalled follower campaigns only after the others have failed several times. It may be the only one that has the newest entries.

use super::{LEASE, Replica};
use std::time::Duration;
use tokio::time::Instant;

/// A run of entries that takes this long has stalled.
const APPLY_MAX: Duration = Duration::from_secs(2);
/// Time between two handovers. A follower that reports a stall of its own is no successor.
const YIELD_EVERY: Duration = Duration::from_secs(2);
/// Time for five campaigns of each sound replica, or for a slow leader to be heard again.
const CAMPAIGN_DELAY: Duration = Duration::from_secs(3);

/// A run of entries that is being applied.
pub(super) struct RunInProgress {
    since: Instant,
    yield_at: Instant,
}

impl RunInProgress {
    pub(super) fn begin() -> RunInProgress {
        let since = Instant::now();
        RunInProgress { since, yield_at: since + APPLY_MAX + LEASE }
    }
}

impl Replica {
    pub(super) fn is_stalled(&self) -> bool {
        self.in_progress.lock().as_ref().is_some_and(|run| run.since.elapsed() >= APPLY_MAX)
    }

    /// How much longer than its turn this replica waits before it asks for votes.
    pub(super) fn campaign_delay(&self) -> Duration {
        if self.is_stalled() { CAMPAIGN_DELAY } else { Duration::ZERO }
    }

    /// For the maintenance of the cell.
    pub(crate) async fn yield_if_stalled(&self) {
        let Some(raft) = self.raft().filter(|raft| self.is_stalled() && raft.is_leader()) else { return };
        let Some(successor) = self.successor() else { return };
        match &mut *self.in_progress.lock() {
            Some(run) if run.yield_at <= Instant::now() => run.yield_at = Instant::now() + YIELD_EVERY,
            _ => return,
        }

        tracing::warn!(range = %self.range_id, to = %successor.store(), "apply waits for the disk; another replica leads");
        drop(raft.trigger().transfer_leader(successor.replica_id).await);
    }
}
