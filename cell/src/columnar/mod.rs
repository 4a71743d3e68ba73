//! Columnar copies: files that are derived from the rows of a replica, and can be thrown away at any time.
//!
//! ```text
//! time -->      file.at              through                  a read
//! -----------------|--------------------|------------------------|---->
//!   file: the rows   delta, in memory:    what has changed since: asked of the leaseholder,
//!   as columns       all versions         as a read of the transaction (`node::column_reads`)
//! ```
//! Both timestamps are closed, and below every intent of the segment's span. So a segment states what is final, whatever becomes of
//! ranges and leases, and nothing in the path of a write knows of it. Two things change the past. `Ingest` does so only in indexes that
//! nobody reads, for which no copy is wished. A repair may lose commits, so a file remembers how many its range has had.

mod files;
mod file;
mod inspect;
mod segment;
mod copies;
mod upkeep;

pub use copies::{ColumnarConfig, ColumnarLimits};
pub(crate) use copies::{Copies, Kept};
pub use files::{MemoryFiles, SegmentDirectory, SegmentFiles};
#[cfg(test)]
pub(crate) use inspect::segment_with;
pub(crate) use inspect::{columns_of_segment, span_of_segment};
pub(crate) use segment::Segment;
pub(crate) use upkeep::Outlook;
