//! The ended leases whose in-memory locks have all reached this leaseholder.
//!
//! A transaction may store a deferred lock only if no rival can have held it since it was granted. Finding the lock in the lock table
//! does not prove that, because it may have been lost and taken again. The request therefore names the lease of the first grant, and
//! this list says whether every change of the lease since then has handed the locks over.

use kv::{Span, lock_handover::FormerLease};
use std::cmp::Reverse;

/// Deferred locks are stored within a fraction of a second, so only the newest leases matter.
const LEASES_MAX: usize = 32;

#[derive(Clone, Default)]
pub(super) struct FormerLeases(Vec<FormerLease>);

impl FormerLeases {
    /// Keeps only the parts within `range`. The other half of a split may lose its locks and be merged back later.
    pub fn within(leases: impl IntoIterator<Item = FormerLease>, range: &Span) -> FormerLeases {
        let clip = |lease: FormerLease| Some(FormerLease { span: lease.span.intersect(range)?, ..lease });
        let mut leases: Vec<_> = leases.into_iter().filter_map(clip).collect();
        leases.sort_by_key(|lease| Reverse(lease.ended_at));
        leases.truncate(LEASES_MAX);
        FormerLeases(leases)
    }

    /// Returns the list for the successor of the lease that is `ending`.
    pub fn followed_by(&self, ending: &FormerLease) -> Vec<FormerLease> {
        FormerLeases::within(self.0.iter().chain([ending]).cloned(), &ending.span).0
    }

    pub fn covers(&self, sequence: u64, span: &Span) -> bool {
        self.0.iter().any(|lease| lease.sequence == sequence && lease.span.contains_span(span))
    }
}
