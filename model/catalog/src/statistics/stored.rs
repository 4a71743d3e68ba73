//! Statistics as they are stored (`reserved::counts_key`, `reserved::values_key`). A golden test pins the bytes.
//!
//! They only guide plans, so a row of another format, or a damaged one, counts as absent.

use crate::{ColumnDescriptor, TableDescriptor};
use kv::{Bytes, Timestamp};
use prost::Message;

pub(super) const FORMAT: u32 = 1;
/// Where more than one value in so many is distinct, the regions are taken to have different ones.
const ROWS_PER_LOCAL_VALUE: u64 = 10;

/// The numbers of a table. They hold no value of a row, nor a hash of one.
#[derive(Clone, PartialEq, Message)]
pub struct TableCounts {
    #[prost(uint32, tag = "1")]
    pub format: u32,
    /// The index that was read. A rewrite or a change of locality gives the table another.
    #[prost(uint32, tag = "2")]
    pub primary_id: u32,
    /// They describe the rows of this time.
    #[prost(message, required, tag = "3")]
    pub at: Timestamp,
    #[prost(message, repeated, tag = "4")]
    pub parts: Vec<PartRows>,
    /// Of all keys and values.
    #[prost(uint64, tag = "5")]
    pub bytes: u64,
    #[prost(message, repeated, tag = "6")]
    pub columns: Vec<ColumnCounts>,
    #[prost(message, required, tag = "7")]
    pub manual: Runs,
    #[prost(message, required, tag = "8")]
    pub automatic: Runs,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct PartRows {
    #[prost(uint32, tag = "1")]
    pub domicile_id: u32,
    #[prost(uint64, tag = "2")]
    pub rows: u64,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct ColumnCounts {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(uint32, tag = "2")]
    pub type_oid: u32,
    #[prost(sint32, tag = "3")]
    pub typmod: i32,
    /// The rows in which it is not NULL.
    #[prost(uint64, tag = "4")]
    pub present: u64,
    #[prost(uint64, tag = "5")]
    pub distinct: u64,
    /// Of all its stored values.
    #[prost(uint64, tag = "6")]
    pub bytes: u64,
}

/// How often a table was analysed in one way.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Runs {
    #[prost(uint64, tag = "1")]
    pub count: u64,
    /// The wall time of the last run.
    #[prost(uint64, tag = "2")]
    pub last_ns: u64,
}

/// The common values and histograms of the rows in one domicile. They are row data.
#[derive(Clone, PartialEq, Message)]
pub struct PartValues {
    #[prost(uint32, tag = "1")]
    pub format: u32,
    #[prost(uint32, tag = "2")]
    pub sampled_rows: u32,
    #[prost(message, repeated, tag = "3")]
    pub columns: Vec<ColumnValues>,
}

/// Values stand one after the other, in `datum::value_format`.
#[derive(Clone, PartialEq, Message)]
pub struct ColumnValues {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(uint32, tag = "2")]
    pub type_oid: u32,
    #[prost(sint32, tag = "3")]
    pub typmod: i32,
    #[prost(bytes = "bytes", tag = "4")]
    pub common: Bytes,
    /// The sampled rows that hold each common value.
    #[prost(uint32, repeated, tag = "5")]
    pub common_rows: Vec<u32>,
    #[prost(bytes = "bytes", tag = "6")]
    pub histogram: Bytes,
    /// The sampled rows that the histogram stands for.
    #[prost(uint32, tag = "7")]
    pub histogram_rows: u32,
}

impl TableCounts {
    pub fn from_stored(bytes: Bytes) -> Option<TableCounts> {
        TableCounts::decode(bytes).ok().filter(|counts| counts.format == FORMAT)
    }

    pub fn rows(&self) -> u64 {
        self.parts.iter().map(|part| part.rows).sum()
    }

    /// Whether they were taken from the rows that the table has in this shape and place.
    pub fn describe(&self, table: &TableDescriptor) -> bool {
        self.primary_id == table.primary.id && !table.dropped
    }

    /// The counts of a column, unless it had another type then.
    pub fn of(&self, column: &ColumnDescriptor) -> Option<&ColumnCounts> {
        let wanted = (column.id, column.type_oid, column.typmod);
        self.columns.iter().find(|counts| (counts.id, counts.type_oid, counts.typmod) == wanted)
    }

    /// Adds up the parts of a table, which have the same columns in the same order.
    ///
    /// A sketch would tell of the values that it has seen, so distinct values are combined from their numbers alone.
    pub fn sum(table: &TableDescriptor, parts: &[TableCounts]) -> TableCounts {
        let mut sum = parts.first().cloned().unwrap_or_default();
        sum.parts = parts.iter().flat_map(|part| part.parts.iter().copied()).collect();
        sum.bytes = parts.iter().map(|part| part.bytes).sum();

        for (at, column) in sum.columns.iter_mut().enumerate() {
            let each = || parts.iter().filter_map(|part| part.columns.get(at));
            column.present = each().map(|counts| counts.present).sum();
            column.bytes = each().map(|counts| counts.bytes).sum();

            let apart: u64 = each().map(|counts| counts.distinct).sum();
            let are_apart =
                column.id == table.primary.region_column_id || apart * ROWS_PER_LOCAL_VALUE > column.present;
            let most = each().map(|counts| counts.distinct).max().unwrap_or(0);
            column.distinct = if are_apart { apart } else { most };
        }
        sum
    }
}

impl PartValues {
    pub fn from_stored(bytes: Bytes) -> Option<PartValues> {
        PartValues::decode(bytes).ok().filter(|values| values.format == FORMAT)
    }

    /// The values of a column, unless it had another type then.
    pub fn of(&self, column: &ColumnDescriptor) -> Option<&ColumnValues> {
        let wanted = (column.id, column.type_oid, column.typmod);
        self.columns.iter().find(|values| (values.id, values.type_oid, values.typmod) == wanted)
    }
}
