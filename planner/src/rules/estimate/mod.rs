//! How many rows an operator yields, and how long it takes.
//!
//! Estimates choose between plans that give the same rows. No rewrite relies on them to be right.

mod values;
mod profile;
mod selectivity;
mod operators;
mod access;
pub mod cost;

pub use access::Access;
pub use profile::{Profile, TableFacts, bounded};
pub use selectivity::selectivity;
