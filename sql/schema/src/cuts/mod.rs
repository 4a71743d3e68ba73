//! Cuts ranges where a statement or a group of tables wants them cut.
//!
//! ```text
//! lasting     which relations may be cut
//! keys        values to boundaries
//! shard_key   computes the hidden first value in a table with SHARD BY
//! send        asks the ranges
//! release     lets cuts be merged away
//! align       gives the tables of a group each other's boundaries
//! by_size     answers a cell that cuts a large or hot range
//! committed   cuts what a schema change has made
//! ```
//! A cut by hand stays until it is released or expires. A boundary is row data, so no descriptor holds one. It always ends with a
//! whole column: a boundary that continued the key of a row could part the versions of that row.

mod lasting;
mod keys;
mod shard_key;
mod send;
mod release;
mod align;
mod by_size;
mod committed;

pub use align::{Member, align, members, until_cold};
pub use by_size::GroupSplits;
pub(crate) use committed::NewCuts;
pub use keys::{CUTS_MAX, Cut, convert_key_value, cuts_at, too_many_cuts};
pub use lasting::must_last;
pub use release::{permanent_split_points, release, release_within};
pub(crate) use send::range_at;
pub use send::{split, split_until};
pub use shard_key::with_shard_key;
