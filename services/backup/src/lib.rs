//! Backup and restore: the statements, their jobs, and the work at each bucket. `layers` has the stored form.
//!
//! ```text
//! statement ----> job's worker, at any router ---- order ----> a router of the site's region ----> its bucket
//!                 chooses the moment, and           answer     reads or ingests the rows
//!                 puts the sites' work in order
//! ```
//! Rows pass only through the right half. Orders and answers lie in the system domicile, so they hold ids, times, counts, the
//! keyed hashes of erased rows, and at most the catalog. docs/internals/backup.md says why a backup is whole.

mod moment;
mod failure;
mod remarks;
mod options;
mod life;
mod history;
mod placement;
mod order;
mod transplant;
mod selection;
mod layout;
mod context;
pub mod records;
mod events;
mod site;
mod sites;
mod chain;
mod damage;
mod source;
pub mod ledger;
mod erasure;
mod step;
mod drop_series;
mod standby;
mod backup;
mod borders;
mod forecast;
mod catch_up;
mod roles;
mod existing;
mod restore;
mod explain;
mod verify;
mod submit;
mod clone;
mod schedule;
mod definitions;
mod listing;
mod service;

pub use placement::site_for;
pub use service::{Service, SiteAccess};
