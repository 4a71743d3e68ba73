//! The part of a purge that cells do, as the job of PURGE DATABASE sees it. The binary implements the trait.
//!
//! ```text
//! collect   each range of the domiciles removes what was replaced or deleted before the horizon
//! clean     each cell rewrites its files, one cell of a zone at a time, and signs a statement
//! ```

use futures::future::BoxFuture;
use kv::{Bytes, DomicileId, Timestamp};
use tables::error::SqlResult;

/// One purge. Only `exceptions` may change between two calls of `CellPurges::advance`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CellPurge {
    pub database: String,
    pub database_id: u32,
    /// The database's present and former domiciles. One that no longer exists has nothing to collect.
    pub domiciles: Vec<DomicileId>,
    /// The start of the purge. The attestation is about data that was deleted or overwritten before it.
    pub started: Timestamp,
    /// Old versions are collected up to this time, which is not before `started`.
    pub horizon: Timestamp,
    /// Values that only a person can remove, by name and without the value. They make the attestation incomplete.
    pub exceptions: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellPurgeStep {
    /// Progress counts ranges.
    Collect,
    /// Progress counts cells.
    Clean,
}

/// The result of one call. Its texts name cells, ranges and protected timestamps, and never a key or a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CellPurgeProgress {
    /// The argument of the next call. It holds no key, so the job's row may store it.
    pub state: Bytes,
    pub step: CellPurgeStep,
    pub done: u64,
    pub total: u64,
    /// Waits that end by themselves, such as `--collect-after`, a protected timestamp or a running compaction.
    pub waiting_for: Vec<String>,
    /// Faults that a person may have to fix: a silent cell, a quarantined replica, a disk without enough free space.
    pub obstacles: Vec<String>,
    /// The sealed document with the cells' signed statements, as JSON. It is present once nothing but `obstacles` is left.
    /// Without obstacles the purge has ended; otherwise further calls try again.
    pub attestation: Option<String>,
    /// Whether `attestation` has the verdict `complete`.
    pub is_complete: bool,
}

/// Drives the cells' part of a purge.
pub trait CellPurges: Send + Sync {
    /// Starts the work that is due and reports how far the cells are. It returns within seconds, while the cells work on; call it
    /// about twice a second. `state` is empty at first. The future may be dropped, and any router may continue from any earlier state.
    ///
    /// # Errors
    /// 57P03: the registry cannot be read; call it again.
    fn advance<'a>(
        &'a self,
        purge: &'a CellPurge,
        state: Bytes,
    ) -> BoxFuture<'a, SqlResult<CellPurgeProgress>>;
}
