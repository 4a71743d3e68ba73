//! Makes the catalog and the rows of a backup fit for another database, cluster or set of regions.
//!
//! ```text
//! descriptors of a moment --select--> those to restore, without unfinished changes --transplant--> new descriptors, and how rows follow
//! ```
//! Every object gets a new id, also where the old one is free, so nothing in a restored database can name an object of another.
//! Columns and indexes keep their numbers, so most rows only get another prefix.
//!
//! All of it is pure and deterministic: each region computes it again from the same catalog.

mod numbers;
mod text;
mod walk;
mod settle;
mod selection;
mod regions;
mod values;
mod rows;
mod target;
#[cfg(test)]
mod tests;

pub use selection::{Selection, select};
pub use target::{Target, Transplant, transplant};
