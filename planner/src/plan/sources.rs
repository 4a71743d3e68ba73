//! The inputs whose values can reach the rows that a statement stores or returns. `rules::trace_sources` finds them.

use crate::view::TableRef;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Inputs that only choose, order or count rows are not among them.
#[derive(Clone, Default)]
pub struct Sources {
    pub tables: Vec<TableSource>,
    /// The names of computed tables.
    pub system_views: BTreeSet<Arc<str>>,
    pub has_parameters: bool,
    pub has_settings: bool,
    pub has_routines: bool,
}

/// The columns that one scan contributes. Its table stands for its partitions and children too.
#[derive(Clone)]
pub struct TableSource {
    pub table: TableRef,
    pub column_ids: BTreeSet<u32>,
    /// Present if each written row has values of at most one row of the scan. The write's source has that row's region here.
    pub region_position: Option<usize>,
}
