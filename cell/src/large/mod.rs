//! Stores large column values separately from their rows, so that a statement pays only for those that it uses.
//!
//! ```text
//! versions   /docs/7 @30   title, views = 2, reference A
//!            /docs/7 @20   title, views = 1, reference A
//!            /docs/7 @10   title, views = 1, reference B
//! values     /docs/7 A     the compressed document
//!            /docs/7 B     its earlier text
//! ```
//! A value has no timestamp and never changes: the version or intent that refers to it decides who sees it. MVCC, intent resolution
//! and apply therefore treat rows as opaque. Evaluation separates the values of the rows that it writes, and fills them into the rows
//! that it returns, unless the request names them as unused. `kv::large` has the format.
//!
//! Invariant: every reference in a version or an intent has its value. The row's latch also protects its values.

pub(crate) mod read;
pub(crate) mod write;
pub(crate) mod sweep;

use std::sync::atomic::{AtomicBool, AtomicU64};

/// The state that the ranges of a cell share.
#[derive(Debug, Default)]
pub struct LargeValues {
    /// Writes may separate values. Reads understand references in any case.
    pub is_enabled: AtomicBool,
    /// A row may have `kv::VALUE_BYTES_MAX`. Release 0.10 cannot back up a row of more than `kv::large::TOTAL_BYTES_MAX`.
    pub allows_largest_rows: AtomicBool,
    pub counters: LargeValueCounters,
}

#[derive(Debug, Default)]
pub struct LargeValueCounters {
    pub large_values_read: AtomicU64,
    pub large_values_written: AtomicU64,
    pub large_values_collected: AtomicU64,
}
