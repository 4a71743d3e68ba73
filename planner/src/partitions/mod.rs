//! Partitioned tables in plans: which partitions a statement may read or write, and which of them a row or a condition means.
//!
//! ```text
//! bounds    the partitions of one table, searched by keys
//! tree      the levels and leaves below a table
//! exclusion the children by INHERITS whose checks a filter admits
//! prune     conditions on keys, and the leaves that they admit
//! sql       bounds and constraints as text
//! ```

mod bounds;
mod tree;
mod exclusion;
mod prune;
pub mod sql;

pub use bounds::Bounds;
pub use exclusion::Exclusion;
pub use prune::{Append, AppendOrder, BoundPruning, Pruning};
pub(crate) use prune::{Condition, Operand};
pub use tree::{
    CTID_ID, Child, Leaf, Level, OWN_COLUMNS_ID, REGION_TAG_ID, TABLEOID_ID, Tree, below, compared_keys,
    descendants, holders, is_of_other_session, is_widened, spans_children, widened, with_carried_ctid,
};
