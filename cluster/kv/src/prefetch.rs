//! Prefetching: a read of index entries also returns their rows, if the same cell serves them.
//!
//! It is only a hint. A cell may return any of the rows or none, and the sender reads the others itself.

use crate::{Bytes, Key, reply::Row};

/// A cell prefetches nothing for a reply with more entries, whose rows are worth a call of their own.
pub const ENTRIES_MAX: usize = 128;
/// Bounds the keys and values of the prefetched rows in one reply.
pub const BYTES_MAX: usize = 1 << 20;

/// Asks for the rows of the index entries that a batch reads.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Prefetch {
    /// Tells a [`RowKeys`] function how an entry names its row.
    #[prost(bytes = "bytes", tag = "1")]
    pub key_mapping: Bytes,
    /// The rows keep only the columns in `column_ids`, as with `Header::columns`.
    #[prost(bool, tag = "2")]
    pub is_trimmed: bool,
    #[prost(uint32, repeated, tag = "3")]
    pub column_ids: Vec<u32>,
    /// `Header::unused_columns` for the rows.
    #[prost(fixed64, tag = "4")]
    pub unused_columns: u64,
}

/// Computes the primary keys of index entries for a cell, which knows no tables. Returns `None` if the mapping does not fit them.
pub type RowKeys = fn(key_mapping: &[u8], entries: &[Row]) -> Option<Vec<Key>>;

/// The size of rows as [`BYTES_MAX`] counts it.
pub fn bytes_of(rows: &[Row]) -> usize {
    rows.iter().map(|row| row.key.len() + row.value.len()).sum()
}
