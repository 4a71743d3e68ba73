//! The damage that a cell reports in its heartbeats, so that the placement driver can rebuild replicas. It contains no keys.

/// The most replicas that one heartbeat lists.
pub const REPLICAS_REPORTED_MAX: usize = 4_096;

/// The state of a damaged replica, from the mildest to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum Condition {
    /// The replica's span overlaps a damaged file. Its own rows may all be readable.
    InDamagedFile = 0,
    /// A read of the replica's rows has failed, so it cannot send a snapshot. It still votes.
    Unreadable = 1,
    /// The replica takes no part in its Raft group.
    Stopped = 2,
    /// The replica has stopped, and its cell keeps the rows until an administrator discards them.
    Quarantined = 3,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct DamagedReplica {
    #[prost(uint64, tag = "1")]
    pub range_id: u64,
    /// A rebuilt replica has a new id, so an outdated report does not apply to it.
    #[prost(uint64, tag = "2")]
    pub replica_id: u64,
    #[prost(enumeration = "Condition", tag = "3")]
    pub condition: i32,
}

#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct CellDamage {
    /// The worst conditions come first.
    #[prost(message, repeated, tag = "1")]
    pub replicas: Vec<DamagedReplica>,
    #[prost(bool, tag = "2")]
    pub has_damaged_files: bool,
}

impl CellDamage {
    pub fn has_quarantined_replicas(&self) -> bool {
        self.replicas.iter().any(|replica| replica.condition() == Condition::Quarantined)
    }

    /// Whether the cell refuses snapshots for some spans. The report cannot name them, because their bounds are values of rows.
    pub fn blocks_new_replicas(&self) -> bool {
        self.has_damaged_files || self.has_quarantined_replicas()
    }

    /// Whether the cell may have more damaged replicas than it lists.
    pub fn is_truncated(&self) -> bool {
        self.replicas.len() >= REPLICAS_REPORTED_MAX
    }
}
