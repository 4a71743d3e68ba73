//! Reconciles `Database` resources into StatefulSets of cells, Deployments of routers, and all that belongs to them, and `PolicyModule`
//! resources into policy modules of those databases. The resources of backup become their locations, schedules and jobs.
//!
//! ```text
//! controller  who is watched; one reconcile at a time for each database
//! reach       all namespaces, or some
//! leader      one operator works, others wait
//! reconcile   the steps, by name:
//!   observe     what Kubernetes has                        (observe, sites)
//!   verify      whether pods run in their regions          (nodes)
//!   secrets     CA, certificates, passwords                (secrets, certificates, ready_made, regional_secrets)
//!   hibernate   stops and starts all pods                  (hibernation)
//!   ask         what the cells say                         (cells)
//!   hold        changes of cells that are not approved     (cell_moves, approval)
//!   decide      the one next step                          (decide, pure)
//!   route       the region of the shared Service           (shared_service)
//!   build       every object as it should be               (build, pure)
//!   apply       what differs is written                    (apply)
//!   direct      which cell each region's Service selects   (leaseholders)
//!   act         the step                                   (reconcile)
//!   migrate     databases that come from a PostgreSQL      (migrations)
//!   access      rules and DatabaseRoles, in the background (access)
//!   converge    SQL, in the background                     (converge)
//!     roles, databases, scripts                            (sql)
//!     databases that begin from a backup                   (first_restore)
//!     where rows live                                      (layout, places, residency, placed)
//!     their columnar copies                                (columnar)
//!     their shard keys                                     (shard_keys)
//!     purges of deleted data                               (purges)
//!     statements that are not approved                     (gate, approval, widening)
//!   backups     what can be restored                       (backup_status)
//!   status      conditions for people and programs         (status, pure)
//!               reshards and plans                         (move_status, pure)
//!               whether reports show that rows stay home (residency_holds)
//!               the verdict for GitOps tools               (health, pure)
//!               and events, when they change               (announce, events)
//! several     what these steps add for several Kubernetes clusters (clusters, steward)
//! finalize    what goes with a deleted database
//! modules     PolicyModules, by a controller of their own
//! backups     BackupLocations, BackupSchedules, Backups and Restores, likewise
//! reports     ResidencyReports, likewise
//! roles       the status of DatabaseRoles whose Database cannot be asked
//! ```
//! Nothing is remembered between two reconciles that could not be read again: an operator that is killed at any point goes on
//! where it was. Whether a cluster exists is asked of its cells, never read from the status.

#![recursion_limit = "256"] // manifests are deep

mod error;
mod traces;
mod durations;
mod names;
mod zones;
mod clusters;
mod sites;
pub mod build;
mod apply;
mod observe;
mod nodes;
mod certificates;
mod ready_made;
mod secrets;
mod regional_secrets;
mod cells;
mod identity;
mod decide;
mod leaseholders;
mod script;
mod sql;
mod steward;
mod approval;
mod cell_moves;
mod layout;
mod shared_service;
mod widening;
mod gate;
mod places;
mod residency;
mod placed;
mod columnar;
mod shard_keys;
mod backup_sql;
mod purges;
mod first_restore;
mod backup_status;
mod migrations;
mod converge;
mod status;
mod health;
mod hibernation;
mod move_status;
mod residency_holds;
mod several;
mod events;
mod access;
mod finalize;
mod metrics;
mod announce;
mod reconcile;
mod reach;
mod modules;
mod backups;
mod reports;
mod roles;
mod leader;
mod controller;

pub use approval::Approvals;
pub use controller::{Options, run};
pub use error::OperatorError;
pub use leader::check;
pub use modules::{Code, Version, Wanted, check_version, find_module};
pub use placed::first_ready_held;
pub use places::{Places, Refusals, Sessions, place_databases, place_tables};
pub use residency::{Policies, Policy, place_by_policy};
pub use zones::{Zone, zones};

/// Ports of cells and routers.
pub mod ports {
    /// Between processes.
    pub const CELL: u16 = 26300;
    /// Of a router, for SQL.
    pub const SQL: u16 = 26257;
    /// Metrics and probes.
    pub const HTTP: u16 = 8080;
    /// Of a router, for browsers.
    pub const CONSOLE: u16 = 8443;
    /// A router's port for SQL behind a PROXY header.
    pub const SQL_PROXIED: u16 = 26258;
    /// A router's port for browsers behind a PROXY header.
    pub const CONSOLE_PROXIED: u16 = 8444;
    /// Of the Service for SQL clients: PostgreSQL's.
    pub const CLIENT: u16 = 5432;
}
