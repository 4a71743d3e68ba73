//! The catalog in the system domicile: how a router loads it, changes it, and runs the jobs that long changes take.
//!
//! ```text
//! rows      descriptors, names and locks as they are stored
//! cache     the catalog in a router's memory
//! cuts      where ranges are split on request, and for tables that belong together
//! tenants   gives one value of a group ranges of its own
//! lease     which transactions use which objects
//! publish   commits descriptors, and waits for the users of the old ones
//! jobs      changes that need the stored rows
//! widening  whether a change lets other regions store or read rows
//! statistics  ANALYZE, and where its results lie
//! purge     PURGE DATABASE
//! attached  runs them within a statement
//! ddl       statements, which edit the private descriptors of their transaction
//! store     wires these together for a router
//! ```
//! Two versions of a descriptor are in use together only if neither misreads what the other writes. Source: F1's online schema
//! change (Rae et al., VLDB 2013).

#![recursion_limit = "256"] // the futures of schema changes hold plans, which are deep

mod options;
mod change;
pub mod domiciles;
mod rows;
pub mod cache;
pub mod cuts;
pub mod tenants;
mod lease;
mod publish;
mod unattended;
mod change_logs;
mod estimate;
mod jobs;
mod attachments;
mod transaction;
mod two_phase;
pub mod widening;
mod seam;
pub mod statistics;
mod cell_purge;
pub mod purge;
mod inspect;
mod cell_tasks;
mod editor;
mod attached;
mod ddl;
mod statement;
mod proposal;
mod explain;
mod seed;
mod abandoned;
mod upgrade;
pub mod slots;
pub mod epoch;
mod earlier_literals;
mod store;

pub use abandoned::{TemporarySchemas, sweep_temporary};
pub use attached::wait_for_holder;
pub use cell_purge::{CellPurge, CellPurgeProgress, CellPurgeStep, CellPurges};
pub use cell_tasks::CellTasks;
pub use change::DescriptorChange;
pub use change_logs::set_logs_all_changes;
pub use ddl::truncate::tables_of as truncated_tables;
pub use ddl::wishes::{checked_class, checked_copies};
pub use ddl::{
    check_by_row, check_database_drop, check_database_name, check_database_rename, check_encoding,
    check_key_confinement, checked_limit, column_position, precedes_new_columns, public_database,
    settle_unique_keys,
};
pub use domiciles::used_domiciles;
pub use earlier_literals::settle_earlier_literals;
pub use editor::look_ahead;
pub use estimate::rows_in as estimated_rows;
pub use explain::{ONLY_THE_CATALOG, is_explainable};
pub use inspect::{Finding, Inspector, check_here, check_index, check_tables};
pub use jobs::claim;
pub use jobs::kinds::fill_index::fill_closed;
pub use jobs::restoring::{Restoring, being_restored, dropped_meanwhile};
pub use jobs::{
    JobService, Report, ServiceJobs, ServiceWorker, Throttle, find_shortage, jobs_with_unverified_errors,
};
pub use lease::{
    Entered, Lease, Locker, PreparedChange, PreparedDetails, REPORT_EVERY, Routers, StatementWaits, Use,
    User, Uses, Waiter, Want, find_other_router,
};
pub use options::{CatalogOptions, DomicileMaker, Premises};
pub use publish::{Committed, DeferredLocks, Manner, Prepared, Publisher};
pub use rows::{check_catalog, read_database};
pub use seam::{Backups, CatalogStore, CheckedBy, DdlOutcome, DdlSession, Forecast, Obstacle, Outlook};
pub use seed::{SeedOptions, remove_login_rules, seed, set_password};
pub use store::KvCatalogStore;
pub use transaction::SchemaTransaction;
pub use two_phase::may_stay_locked;
pub use upgrade::{cluster_version, raise_cluster_version};
