//! The catalog in the system domicile: how a router loads it, promises what it uses, changes it, and runs the jobs that
//! long changes take.
//!
//! ```text
//! load     version counter and all descriptors at one time              -> CatalogSnapshot
//! lease    a row (router, version) with an expiration: transactions by that version or a newer one commit below it
//! ddl      inside the client's transaction: lock the counter, edit descriptors, version + 1
//! jobs     after its commit: one state at a time, each waits until no lease is on an older version
//! ```
//! Two-version safety: F1's online schema change (Rae et al., VLDB 2013). A change of an existing table never lets a router
//! at the version before write what a router at the version after would misread.

mod change;
pub mod domiciles;
mod rows;
pub mod cache;
mod estimate;
mod inspect;
mod seam;
mod seed;
mod lease;
mod promises;
mod transaction;
mod editor;
mod ddl;
mod statement;
mod jobs;
mod outage;
mod steps;
mod pass;
mod backfill;
mod fill_column;
mod validate_foreign_key;
mod place_rows;
mod replace_module;
mod rewrite_rows;
mod rewrite_tables;
mod regions;
mod errands;
mod erase;
mod abandoned;
mod past;
mod upgrade;
mod store;

pub use abandoned::{TemporarySchemas, sweep_temporary};
pub use change::DescriptorChange;
pub use ddl::check_by_row;
pub use inspect::{CellTasks, Inspector, check_tables};
pub use outage::used_domiciles;
pub use rows::check_catalog;
pub use seam::{CatalogPin, CatalogStore, DdlOutcome, DdlSession};
pub use seed::{SeedOptions, seed, set_password};
pub use store::{CatalogOptions, DomicileMaker, KvCatalogStore, Premises};
pub use transaction::SchemaTransaction;
pub use upgrade::{cluster_version, raise_cluster_version};
