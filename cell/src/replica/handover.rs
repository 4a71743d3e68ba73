//! Passes the in-memory locks on when a lease is transferred or two ranges merge, so that no transaction fails because of it.
//!
//! ```text
//! transfer   the lease command carries the locks to the new leaseholder
//! freeze     its command carries the right range's locks to all replicas, which keep them in memory
//! merge      the left leaseholder adds those of its local right replica to its own
//! thaw       the first lease after the freeze takes them back
//! ```
//! A lease that starts without a handover has a grace period instead (`concurrency::FORMER_LOCKS`).

use super::Replica;
use crate::concurrency::latches::Access;
use kv::{
    KvError, Lease,
    lock_handover::{FormerLease, LockHandover},
};
use std::{sync::atomic::Ordering, time::Duration};

/// How long a handover waits for the commands in flight.
const DRAIN_WAIT_MAX: Duration = Duration::from_millis(500);
/// The age up to which a transaction postpones a handover. A dead router's locks stay in memory until another request meets them.
const POSTPONING_AGE_MAX_NS: u64 = 15 * 60 * 1_000_000_000;

/// The locks of a frozen range.
pub(super) struct FrozenLocks {
    /// The sequence of the lease that the freeze has left. That lease serves no request.
    lease_sequence: u64,
    locks: LockHandover,
}

impl Replica {
    /// Refuses a lease transfer or a merge that would lose locks. The placement driver orders it again later.
    pub(crate) fn check_locks_fit_handover(&self) -> Result<(), KvError> {
        let since =
            kv::Timestamp::new(self.shared.clock.now().wall_ns.saturating_sub(POSTPONING_AGE_MAX_NS), 0);
        if self.shared.may_hand_over_locks.load(Ordering::Relaxed)
            && self.concurrency.locks().may_exceed_handover(since)
        {
            return Err(KvError::invalid(format!(
                "range {} has too many row locks to hand over; try again when their transactions have ended",
                self.range_id
            )));
        }
        Ok(())
    }

    /// Collects the locks of a lease that has stopped serving. A request checks the lease again after it has changed the lock table,
    /// so every acknowledged lock is included.
    pub(super) async fn locks_to_hand_over(&self, lease: &Lease) -> Option<LockHandover> {
        if !self.shared.may_hand_over_locks.load(Ordering::Relaxed) {
            return None;
        }

        // A commit in flight releases its locks only here. At the successor they would block others until their holder expires.
        if !self.concurrency.locks().is_empty() {
            let whole_range = [(self.descriptor().span.clone(), Access::Write)];
            if let Err(queued) = self.concurrency.latches().enter(whole_range) {
                drop(tokio::time::timeout(DRAIN_WAIT_MAX, queued.granted()).await);
            }
        }

        self.copy_locks(lease)
    }

    fn copy_locks(&self, lease: &Lease) -> Option<LockHandover> {
        let (span, ended_at) = (self.descriptor().span.clone(), self.shared.clock.now().to_timestamp());
        self.concurrency.hand_over_locks(&FormerLease { sequence: lease.sequence, span, ended_at })
    }

    /// Returns the locks with which a newly applied lease starts. `carried` are the locks in its command.
    pub(super) fn locks_for_lease(
        &self,
        lease: &Lease,
        carried: Option<LockHandover>,
    ) -> Option<LockHandover> {
        if self.shared.faults.get().is_some_and(|faults| faults.forget_stored_locks()) {
            return None;
        }
        if self.is_frozen() {
            *self.frozen_locks.lock() =
                carried.map(|locks| FrozenLocks { lease_sequence: lease.sequence, locks });
            return None;
        }

        let thawed =
            self.frozen_locks.lock().take().filter(|frozen| frozen.lease_sequence + 1 == lease.sequence);
        carried.or(thawed.map(|frozen| frozen.locks)).or_else(|| self.locks_kept_for(lease))
    }

    /// A transfer that was never applied blocks its lease until that expires. If the same replica takes the next one, it has all locks.
    fn locks_kept_for(&self, next: &Lease) -> Option<LockHandover> {
        let own = self.lease();
        let was_held = own.sequence > 0 && self.granted.load(Ordering::Acquire) == own.sequence;
        let follows = next.sequence == own.sequence + 1 && next.replica_id == own.replica_id;
        if was_held && follows { self.copy_locks(&own) } else { None }
    }

    /// Returns the locks of the freeze that has left this lease, unless the replica has missed its command.
    pub(crate) fn locks_frozen_under(&self, lease: &Lease) -> Option<LockHandover> {
        let frozen = self.frozen_locks.lock();
        frozen
            .as_ref()
            .filter(|frozen| frozen.lease_sequence == lease.sequence)
            .map(|frozen| frozen.locks.clone())
    }
}
