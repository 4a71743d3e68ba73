//! Programs that ride in a scan: the lowest operators of a plan, which the cell that has the rows runs.
//!
//! ```text
//! entries -> key filters -> filter -> columns -> projections -> rows | the first k rows | states of groups
//! ```
//! A [`Chain`] names these operators in a plan, for EXPLAIN and for the executor. A [`Program`] is a chain for one execution: it
//! has values in place of parameters, and needs neither catalog nor session.

mod key_filter;
mod portable;
mod chain;
mod delivery;
mod update;

pub use chain::{Chain, Top};
pub use delivery::{Demand, Entry, Order, Piece};
pub use key_filter::KeyFilter;
pub use kv::program::AsRow;
pub use kv::program::columnar;
pub(crate) use portable::{DEPTH_MAX, needs_no_session};
pub use portable::{is_portable, with_values};
pub use update::RowUpdate;

use crate::plan::{AggregateCall, SortKey};
use crate::scalar::Scalar;
use catalog::row::Layout;
use datum::{EvalContext, SqlType};
use std::sync::Arc;

#[derive(Clone)]
pub struct Program {
    pub layout: Layout,
    /// Ids of the columns that are read. They make the row that the filters see.
    pub fetch: Vec<u32>,
    /// A position in `fetch`, and the keys of which a join above can use the rows.
    pub key_filters: Vec<(usize, Arc<KeyFilter>)>,
    pub filter: Option<Scalar>,
    /// Positions in `fetch`.
    pub output: Vec<usize>,
    /// Each is over the row before it.
    pub projections: Vec<Vec<Scalar>>,
    pub end: End,
    /// A cell gets the settings, without session and enums.
    pub settings: EvalContext,
}

/// What one answer of a program holds.
#[derive(Clone)]
pub enum End {
    /// At most so many rows, in the order of the scan.
    Rows { limit: u64 },
    /// The rows that sort first, in the order of the scan.
    First { keys: Vec<SortKey>, count: u64 },
    /// A row for each group, with states that the gateway merges.
    Groups { groups: Vec<Scalar>, calls: Vec<AggregateCall> },
}

impl Program {
    /// Types of the row of `fetch`; `None`: the layout lacks a column.
    pub fn fetched_types(&self) -> Option<Vec<SqlType>> {
        let ty = |id: &u32| {
            let (_, column) = self.layout.column(*id)?;
            Some(SqlType::new(datum::TypeId(column.type_oid), column.typmod))
        };
        self.fetch.iter().map(ty).collect()
    }

    /// All of its expressions.
    pub fn scalars_mut(&mut self) -> impl Iterator<Item = &mut Scalar> {
        let last: Vec<&mut Scalar> = match &mut self.end {
            End::Rows { .. } => Vec::new(),
            End::First { keys, .. } => keys.iter_mut().map(|key| &mut key.expr).collect(),
            End::Groups { groups, calls } => {
                groups.iter_mut().chain(calls.iter_mut().flat_map(AggregateCall::scalars_mut)).collect()
            }
        };
        self.filter.iter_mut().chain(self.projections.iter_mut().flatten()).chain(last)
    }
}
