//! Looks at stored rows and changes nothing: CHECK TABLE, and the rows and bytes for EXPLAIN.
//!
//! ```text
//! finding    the counts for one index or constraint
//! subject    a table and its descriptors as of one timestamp
//! index      compares an index with the rows
//! part       checks the rows of one domicile
//! measure    how large a table is, and where its rows would go
//! task       runs these in the region where the rows live
//! check      CHECK TABLE: adds the parts up, and compares unique keys between regions
//! widened_keys  the same comparison when the last border between regions goes
//! ```
//! Only counts leave the region of the rows.

mod finding;
mod subject;
mod index;
mod part;
mod measure;
mod task;
mod check;
mod widened_keys;

pub use check::{check_index, check_tables};
pub use finding::Finding;
pub use measure::{Measure, Measures};
pub use task::{Inspector, check_here, serve};
pub use widened_keys::{
    Widening, check_widened_keys, recheck_widened_keys, refuse_widened_duplicates, widened,
};
