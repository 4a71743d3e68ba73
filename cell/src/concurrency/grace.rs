//! Decides when the grace period for lost locks ends.
//!
//! A failover loses the in-memory locks, so the next leaseholder at first grants locks only to their former holders. Their coordinators
//! *claim* them at every interval, and try all other replicas while the leaseholder is unreachable. The successor thus learns whether
//! there are any holders while it still waits for the old lease to expire:
//!
//! ```text
//!             unreachable      new lease
//! no claim        |------- grace --|---|
//! a claim         |     x          |------- grace ------|
//! ```
//! A later claim fails in either case, and so does its transaction if it relies on the lock (`execute::stored_locks`).

use kv::{Lease, transaction::LOCK_AGAIN_INTERVAL_MS};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// The length of the grace period. Several claims may be lost or late.
pub(crate) const FORMER_LOCKS: Duration = Duration::from_millis(5 * LOCK_AGAIN_INTERVAL_MS);
/// This much of it always follows the start of the lease, because a claim may have waited behind those for other ranges.
const UNDER_LEASE_MIN: Duration = Duration::from_millis(LOCK_AGAIN_INTERVAL_MS);

/// A replica's observations before it takes a lease over.
#[derive(Default)]
pub(super) struct Claims {
    /// When the last claim arrived, whether or not it was served.
    pub last_at: Option<Instant>,
    /// A lease, and the time since which its holder has been unreachable. A later renewal makes it a different lease.
    pub abandoned: Option<(Arc<Lease>, Instant)>,
}

impl Claims {
    /// The end of the grace period of a lease that follows `expired` and starts `now`.
    pub fn end_of_grace(&self, expired: &Lease, now: Instant) -> Instant {
        match &self.abandoned {
            Some((lease, since)) if **lease == *expired && self.last_at < Some(*since) => {
                (*since + FORMER_LOCKS).max(now + UNDER_LEASE_MIN)
            }
            _ => now + FORMER_LOCKS,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_time_without_claims_and_renewals_counts_towards_the_grace_period() {
        let (zero, lease) = (Instant::now(), Lease::default());
        let at = |ms: u64| zero + Duration::from_millis(ms);
        let claimed = |ms: u64| Claims { last_at: Some(at(ms)), abandoned: Some((Arc::default(), at(500))) };

        assert_eq!(claimed(400).end_of_grace(&lease, at(1_250)), at(1_500));
        assert_eq!(claimed(400).end_of_grace(&lease, at(2_000)), at(2_200));
        assert_eq!(claimed(500).end_of_grace(&lease, at(1_250)), at(2_250));

        let renewed = Lease { expiration: lease.expiration.next(), ..lease };
        assert_eq!(claimed(400).end_of_grace(&renewed, at(1_250)), at(2_250));
    }
}
