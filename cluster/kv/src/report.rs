//! What a process tells of its clock, and a cell of how far its replicas have come. It names no key, so it may cross any border.

use crate::Timestamp;

/// A cell's answer to the batch that asks for its time. Cells before 0.9 send only the time.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct CellReport {
    #[prost(message, required, tag = "1")]
    pub clock: ClockReport,
    /// Empty unless `Header::wants_positions` asks for them.
    #[prost(message, repeated, tag = "2")]
    pub positions: Vec<ReplicaPosition>,
}

/// One reading of a process's wall clock, with its error.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ClockReport {
    #[prost(uint64, tag = "1")]
    pub wall_ns: u64,
    /// The error by which the process goes.
    #[prost(uint64, tag = "2")]
    pub error_ns: u64,
    /// Where `error_ns` comes from.
    #[prost(string, tag = "3")]
    pub source: String,
    /// What a source claims, believed or not.
    #[prost(uint64, optional, tag = "4")]
    pub claimed_ns: Option<u64>,
    /// Why the process serves nothing, or does not believe its source; empty if all is well.
    #[prost(string, tag = "5")]
    pub trouble: String,
}

/// How far one replica has come.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct ReplicaPosition {
    #[prost(uint64, tag = "1")]
    pub range_id: u64,
    #[prost(uint64, tag = "2")]
    pub applied_index: u64,
    /// It serves reads up to here without the lease.
    #[prost(message, required, tag = "3")]
    pub closed: Timestamp,
    #[prost(bool, tag = "4")]
    pub is_leaseholder: bool,
    #[prost(bool, tag = "5")]
    pub is_asleep: bool,
}
