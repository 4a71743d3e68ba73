//! How many rows an operator yields, and how long it takes.
//!
//! Estimates choose between plans that give the same rows. No rewrite relies on them to be right.

mod values;
mod visible;
mod profile;
mod selectivity;
mod operators;
mod access;
pub mod cost;
mod price;
mod distance;

pub use access::Access;
pub use distance::joins_run_near_rows;
pub use price::Price;
pub use profile::{Profile, TableFacts, bounded};
pub use selectivity::selectivity;
