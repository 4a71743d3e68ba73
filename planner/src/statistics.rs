//! What ANALYZE has found out about a table, as the planner reads it.

use datum::Datum;
use std::collections::BTreeMap;

/// The statistics of one table, over all of its regions.
#[derive(Clone, Debug, Default)]
pub struct TableStatistics {
    pub rows: f64,
    /// By column id. A column that was added after the last ANALYZE is absent.
    pub columns: BTreeMap<u32, ColumnStatistics>,
}

/// The statistics of one column. Its values have the column's present type.
#[derive(Clone, Debug, Default)]
pub struct ColumnStatistics {
    pub null_fraction: f64,
    /// Distinct values other than NULL.
    pub distinct: f64,
    /// The average size of a stored value.
    pub width_bytes: f64,
    /// The most common values, each with its fraction of all rows. Empty where the values may not come to this router.
    pub common: Vec<(Datum, f64)>,
    /// Ascending bounds of buckets that hold equally many of the other values. Empty like `common`.
    pub histogram: Vec<Datum>,
}
