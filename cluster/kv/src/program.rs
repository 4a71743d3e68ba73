//! Programs that ride in a scan: the cell that has the rows filters and aggregates them, and answers with the output.
//!
//! A program and its output are opaque here. A cell that does not know a program's version answers with rows, as the releases
//! without programs do, and the gateway runs the program itself.

mod rows;
pub mod columnar;

pub use rows::{AsRow, RowRef};

use crate::{
    BatchRequest, Bytes, KvError, Request,
    mvcc::LockStrength,
    request::{RequestUnion, Scan},
    update::{Computed, Update},
};
use columnar::ColumnarRun;
use std::sync::Arc;

/// What to compute from the rows of a scan.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Program {
    /// Of the code and of the output. Gateway and cell must agree on it exactly.
    #[prost(uint32, tag = "1")]
    pub version: u32,
    #[prost(bytes = "bytes", tag = "2")]
    pub code: Bytes,
    /// It goes to a columnar copy if its range has one. The answer is the same. Cells before 0.9 skip it.
    #[prost(bool, tag = "800")]
    pub prefers_columns: bool,
}

/// Runs programs for a cell, which knows no tables.
pub trait ProgramRunner: Send + Sync {
    /// Begins one answer. `None`: this binary cannot run the program, or it reads other values than those of `columns` (ids).
    fn start(&self, program: &Program, columns: &[u32]) -> Option<Box<dyn ProgramRun>>;

    /// Computes the new value of an existing row. The caller holds the row's latch, so a costly program must be declined.
    fn update(&self, _update: &Update, _row: &[u8]) -> Computed {
        Computed::Declined
    }
}

/// One answer in the making. It only computes, and may take milliseconds for each call.
pub trait ProgramRun: Send {
    /// Takes the next rows, in the scan's order. The output covers every row that was fed.
    fn feed(&mut self, rows: &[RowRef<'_>]) -> Appetite;
    /// The output. An error of the program, such as a division by zero, is part of it.
    fn finish(self: Box<Self>) -> Bytes;
    /// Begins the same answer from a columnar copy. `None`: the program does not prefer one.
    fn over_columns(&self) -> Option<Arc<dyn ColumnarRun>> {
        None
    }
}

/// Whether a run takes further rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Appetite {
    More,
    /// Its output has reached its budget, or it has failed.
    Enough,
}

/// The scan of a batch that carries a program.
///
/// # Errors
/// `InvalidRequest`: the batch is anything but one scan without a lock.
pub fn scan_of(batch: &BatchRequest) -> Result<&Scan, KvError> {
    match &batch.requests[..] {
        [RequestUnion { request: Some(Request::Scan(scan)) }] if scan.lock == LockStrength::None as i32 => {
            Ok(scan)
        }
        _ => Err(KvError::invalid("a program rides only in a batch of one scan without a lock")),
    }
}
