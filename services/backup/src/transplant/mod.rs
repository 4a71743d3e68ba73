//! Makes the catalog and the rows of a backup fit for another database, cluster or set of regions.
//!
//! ```text
//! descriptors of a moment --select--> those to restore, without unfinished changes --transplant--> new descriptors, and how rows follow
//! ```
//! Every object gets a new id, also where the old one is free, so nothing in a restored database can name an object of another.
//! Tables that join an existing database use its schemas, types and routines instead (`counterparts`, `graft`).
//! Columns and indexes keep their numbers, so most rows only get another prefix.
//!
//! All of it is pure and deterministic: each region computes it again from the same catalog.

mod numbers;
mod text;
mod walk;
mod settle;
mod lost;
mod selection;
mod region_literals;
mod regions;
mod values;
mod derived;
mod rows;
mod target;
mod statistics;
mod counterparts;
mod graft;
#[cfg(test)]
mod tests;

pub use counterparts::{Lineage, Owners, counterparts};
pub use derived::Generator;
pub use graft::{Graft, graft};
pub use regions::rename_in_database;
pub use selection::{Selection, select};
pub use target::{Target, Transplant, transplant};
