//! ANALYZE, and the rows in which its results are stored. It is no job: it changes no descriptor, and nobody finishes it after a crash.
//!
//! ```text
//! store      reads, writes and deletes statistics
//! blocks     chooses the sample of a large table
//! pass       reads the rows of one domicile
//! analyst    runs the passes of a table, each in the region where its rows live
//! turn       lets one router at a time analyse automatically
//! ```

pub mod store;
mod blocks;
mod pass;
mod analyst;
pub mod turn;

pub(crate) use analyst::serve;
pub use analyst::{Analyst, Request};
pub use pass::{LongPasses, Trigger};
