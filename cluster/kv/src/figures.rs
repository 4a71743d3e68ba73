//! What a process remembers of its own work: its recent load, and what it has sent over borders.
//!
//! It is kept in the memory of each process and fetched when a view is read. It names no key, so it may cross any border.

use std::collections::BTreeMap;
use std::sync::Arc;

/// Which figures are asked for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct Topics {
    #[prost(bool, tag = "1")]
    pub load: bool,
    #[prost(bool, tag = "2")]
    pub borders: bool,
    /// Releases before 0.10 ignore this topic and the next.
    #[prost(bool, tag = "3")]
    pub day: bool,
    #[prost(bool, tag = "4")]
    pub process: bool,
}

/// Gives the figures of one cell or router. The binary makes it.
pub type FigureSource = Arc<dyn Fn(Topics) -> Figures + Send + Sync>;

#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Figures {
    /// The oldest first.
    #[prost(message, repeated, tag = "1")]
    pub samples: Vec<LoadSample>,
    #[prost(message, repeated, tag = "2")]
    pub borders: Vec<BorderBytes>,
    /// The last day in longer samples, the oldest first. Each has the time of its start, and the peak of each gauge.
    #[prost(message, repeated, tag = "3")]
    pub day_samples: Vec<LoadSample>,
    #[prost(message, optional, tag = "4")]
    pub process: Option<ProcessState>,
}

/// The present state of a cell or router.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ProcessState {
    #[prost(string, tag = "1")]
    pub version: String,
    /// Seconds since 1970.
    #[prost(uint64, tag = "2")]
    pub started_s: u64,
    #[prost(uint64, optional, tag = "3")]
    pub memory_bytes: Option<u64>,
    #[prost(uint64, optional, tag = "4")]
    pub memory_limit_bytes: Option<u64>,
    /// Absent in the first seconds.
    #[prost(message, optional, tag = "5")]
    pub newest: Option<LoadSample>,
}

/// The load of a process over some seconds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct LoadSample {
    /// The end of these seconds since 1970, rounded so that all processes name the same moments.
    #[prost(uint64, tag = "1")]
    pub at_s: u64,
    /// Of the processors that the process may use.
    #[prost(uint32, tag = "2")]
    pub cpu_permille: u32,
    #[prost(uint64, tag = "3")]
    pub stalled_waits: u64,
    /// Only a router has it.
    #[prost(message, optional, tag = "4")]
    pub sql: Option<SqlSample>,
    /// Only a cell has it.
    #[prost(message, optional, tag = "5")]
    pub disk: Option<DiskSample>,
    /// Resident memory. Absent on systems other than Linux. Releases before 0.10 send neither this field nor the next.
    #[prost(uint64, optional, tag = "6")]
    pub memory_bytes: Option<u64>,
    /// The total duration of the lock waits that have ended, for each second of the sample.
    #[prost(uint64, optional, tag = "7")]
    pub lock_wait_us_per_second: Option<u64>,
}

/// What a router has done within `span_ms`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct SqlSample {
    #[prost(uint64, tag = "1")]
    pub span_ms: u64,
    #[prost(uint64, tag = "2")]
    pub statements: u64,
    #[prost(uint64, tag = "3")]
    pub retries: u64,
    #[prost(uint64, tag = "4")]
    pub errors: u64,
    /// Absent without statements.
    #[prost(uint64, optional, tag = "5")]
    pub p50_us: Option<u64>,
    #[prost(uint64, optional, tag = "6")]
    pub p99_us: Option<u64>,
    #[prost(uint64, tag = "7")]
    pub sessions: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct DiskSample {
    #[prost(uint64, tag = "1")]
    pub used_bytes: u64,
    /// Absent until the cell has looked.
    #[prost(uint64, optional, tag = "2")]
    pub free_bytes: Option<u64>,
}

/// The bytes that went from one region to another in the calls of one process, by the id of what they were about.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct BorderBytes {
    #[prost(string, tag = "1")]
    pub from_region: String,
    #[prost(string, tag = "2")]
    pub to_region: String,
    /// Reads and writes of rows.
    #[prost(btree_map = "uint64, uint64", tag = "3")]
    pub by_table: BTreeMap<u64, u64>,
    /// Remote tasks, which name no table.
    #[prost(btree_map = "uint64, uint64", tag = "4")]
    pub by_domicile: BTreeMap<u64, u64>,
    /// Commands and snapshots.
    #[prost(btree_map = "uint64, uint64", tag = "5")]
    pub by_range: BTreeMap<u64, u64>,
}
