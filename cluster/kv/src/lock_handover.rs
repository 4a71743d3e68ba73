//! The in-memory locks that a leaseholder passes to its successor, in the command that transfers the lease or merges the range.
//!
//! The locks are never written to the store. A successor that misses them behaves as after a failover. Since release 0.10.

use crate::{Bytes, Key, Span, Timestamp, mvcc::LockStrength};

/// All in-memory locks of a range at the end of a lease.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct LockHandover {
    #[prost(message, repeated, tag = "1")]
    pub locks: Vec<HeldLocks>,
    /// The leases none of whose locks has been lost, including the lease that ends.
    #[prost(message, repeated, tag = "2")]
    pub leases: Vec<FormerLease>,
    /// The rest of the grace period in which transactions reacquire the locks that an earlier failover has lost.
    #[prost(uint64, tag = "3")]
    pub grace_ns: u64,
}

/// Locks of one transaction with one strength.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct HeldLocks {
    #[prost(bytes = "bytes", tag = "1")]
    pub txn_id: Bytes,
    #[prost(message, required, tag = "2")]
    pub txn_start: Timestamp,
    #[prost(enumeration = "LockStrength", tag = "3")]
    pub strength: i32,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    pub keys: Vec<Key>,
    /// The keys come from one page of a long scan, and the lock table keeps them packed.
    #[prost(bool, tag = "5")]
    pub is_run: bool,
}

/// An ended lease. The span is part of its identity, because two ranges that merge may have used the same sequence.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct FormerLease {
    #[prost(uint64, tag = "1")]
    pub sequence: u64,
    #[prost(message, required, tag = "2")]
    pub span: Span,
    #[prost(message, required, tag = "3")]
    pub ended_at: Timestamp,
}

impl LockHandover {
    /// Adds the locks of the neighbour that a merge absorbs.
    pub fn merged_with(mut self, right: LockHandover) -> LockHandover {
        self.locks.extend(right.locks);
        self.leases.extend(right.leases);
        self.grace_ns = self.grace_ns.max(right.grace_ns);
        self
    }
}
