//! Partitioned tables in plans: which partitions a statement may read or write, and which of them a row or a condition means.
//!
//! ```text
//! bounds    the partitions of one table, searched by keys
//! tree      the levels and leaves below a table
//! prune     conditions on keys, and the leaves that they admit
//! sql       bounds and constraints as text
//! ```

mod bounds;
mod tree;
mod prune;
pub mod sql;

pub use bounds::Bounds;
pub use prune::{Append, AppendOrder, Pruning};
pub(crate) use prune::{Condition, Operand};
pub use tree::{
    Child, Leaf, Level, OWN_COLUMNS_ID, REGION_TAG_ID, TABLEOID_ID, Tree, below, compared_keys, widened,
};
