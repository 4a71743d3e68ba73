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
//! ```
//! Only counts leave the region of the rows, and unique keys that no policy protects.

mod finding;
mod subject;
mod index;
mod part;
mod measure;
mod task;
mod check;

pub use check::{check_index, check_tables};
pub use finding::Finding;
pub use measure::{Measure, Measures};
pub use task::{Inspector, check_here, serve};
