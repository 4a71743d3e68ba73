//! Runs a program (`planner::program`) over stored entries: in the cell that has them, or at the gateway if no cell did.
//!
//! ```text
//! entries --block--> columns --run--> batches or states --output--> bytes
//! ```
//! Entries are taken a block at a time. A column is decoded only for the rows that have passed the filters before it is needed.

mod block;
mod columns;
mod first;
mod output;
mod run;
mod skip;
mod stretch;

pub use columns::Columns;
pub(crate) use output::Body;
pub use output::Output;
pub use run::{Prepared, Run};

#[cfg(test)]
mod tests;
#[cfg(test)]
mod stretch_tests;
