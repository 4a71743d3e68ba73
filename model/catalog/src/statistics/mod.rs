//! What ANALYZE finds out about a table.
//!
//! ```text
//! stored    the rows that hold it: counts in the system domicile, values in the domicile of their rows
//! sketch    counts distinct values in a fixed space
//! distinct  estimates distinct values from a sample of blocks
//! spread    common values and histograms: from a sample, and of several parts together
//! gather    one pass over the rows of a part
//! ```

mod stored;
mod sketch;
mod distinct;
mod spread;
mod gather;

#[cfg(test)]
mod tests;

pub use gather::{Gatherer, SAMPLE_BYTES_MAX, SAMPLE_ROWS_MAX};
pub use spread::Spread;
pub use stored::{ColumnCounts, ColumnValues, PartRows, PartValues, Runs, TableCounts};
