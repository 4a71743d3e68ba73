//! What a process tells of its clock, and a cell of how far its replicas have come. It names no key, so it may cross any border.

use crate::Timestamp;
use crate::figures::Figures;

/// A cell's answer to the batch that asks for its time. Cells before 0.9 send only the time.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct CellReport {
    #[prost(message, required, tag = "1")]
    pub clock: ClockReport,
    /// Empty unless `Header::wants_positions` asks for them.
    #[prost(message, repeated, tag = "2")]
    pub positions: Vec<ReplicaPosition>,
    /// What its disk takes before it refuses writes. It comes with the positions.
    #[prost(uint64, optional, tag = "560")]
    pub room_bytes: Option<u64>,
    /// Absent unless `Header::wants_figures` asks for them.
    #[prost(message, optional, boxed, tag = "600")]
    pub figures: Option<Box<Figures>>,
    /// Bulk writes should wait for a running compaction of its store. It comes with the positions, and older releases ignore it.
    #[prost(bool, tag = "1000")]
    pub is_compaction_behind: bool,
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
    /// Of the last lease that it knows, which may have ended; 0: there was none.
    #[prost(uint64, tag = "600")]
    pub lease_store: u64,
    #[prost(uint64, tag = "601")]
    pub bytes: u64,
    /// Absent unless its cell is to keep a columnar copy of the range.
    #[prost(message, optional, tag = "800")]
    pub columnar: Option<CopyReport>,
}

/// How far a columnar copy of one range is.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct CopyReport {
    /// An estimate, but 1,000,000 only if it is whole.
    #[prost(uint32, tag = "1")]
    pub millionths: u32,
    /// In its files.
    #[prost(uint64, tag = "2")]
    pub rows: u64,
    #[prost(uint64, tag = "3")]
    pub file_bytes: u64,
    #[prost(enumeration = "CopyObstacle", tag = "4")]
    pub obstacle: i32,
}

/// What keeps a columnar copy from being built.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum CopyObstacle {
    Nothing = 0,
    /// The replica lacks rows, or has not closed their timestamps yet.
    Replica = 1,
    /// The intents of an open transaction.
    Transaction = 2,
    /// The disk, or the share of it that copies may take, is used up.
    Room = 3,
    /// The cell's log says what has failed.
    Failure = 4,
}
