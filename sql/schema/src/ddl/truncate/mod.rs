//! TRUNCATE.
//!
//! ```text
//! targets   the tables and sequences that a statement affects
//! replace   gives a large or published table new, empty indexes
//! delete    deletes the rows of a small table, and finds out which tables are large
//! ```
//! Replacing indexes costs the same for any number of rows. But it is a schema change, which waits for the table's readers and
//! invalidates plans at all routers. Test suites truncate dozens of nearly empty tables at a time, so those are emptied row by row.

mod targets;
mod replace;
mod delete;

pub use delete::empty_small_tables;
pub use replace::{deletion_limits, edit_catalog};
pub use targets::{restarted_sequences, tables_of};

pub const TAG: &str = "TRUNCATE TABLE";
