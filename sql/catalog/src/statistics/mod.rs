//! What ANALYZE finds out about a table.
//!
//! ```text
//! stored    the rows that hold it: counts in the system domicile, values in the domicile of their rows
//! sketch    counts distinct values in a fixed space
//! spread    common values and histograms: from a sample, and of several parts together
//! gather    one pass over the rows of a part
//! ```

mod stored;
mod sketch;
mod spread;
mod gather;

#[cfg(test)]
mod tests;

pub use gather::Gatherer;
pub use spread::Spread;
pub use stored::{ColumnCounts, ColumnValues, PartRows, PartValues, Runs, TableCounts};
