//! Jobs: the schema changes that need stored rows, or several versions of a descriptor.
//!
//! ```text
//! filed -> invisible steps and passes over rows -> last step -> cleaning up -> succeeded
//!                        `-> failure, CANCEL JOB, ROLLBACK -> taking back -> failed or cancelled
//! ```
//! A job is a row that one router at a time claims. If that router dies, another goes on from what the descriptors show, so a kind
//! of job (`kinds`) must be able to repeat everything. A *detached* job takes its last step itself. An *attached* job leaves it to
//! the commit of an open transaction, and is taken back if that commit does not come. The job of a *service* is no schema change, and a
//! crate above does its work (`service_worker`).

pub(crate) mod failure;
pub mod claim;
mod record;
mod progress;
mod stride;
mod headroom;
mod throttle;
mod errand_row;
mod service_worker;
mod context;
mod step;
mod worker;
mod standby;
pub(crate) mod pages;
mod in_cell;
pub(crate) mod pass;
mod runs;
mod kind;
mod errand;
mod everywhere;
pub(crate) mod kinds;
mod run;
mod attach;
mod follow;
mod adopt;
pub(crate) mod clear;
mod erase;
mod commands;
pub(crate) mod after_loss;
mod service_jobs;
mod service;
pub(crate) mod restoring;

pub use attach::AttachedJob;
pub use commands::Wish;
pub use headroom::find_shortage;
pub use in_cell::CellPasses;
pub use kind::RowWork;
pub use kinds::kind_of;
pub use record::{jobs_of, jobs_with_unverified_errors, new_job};
pub use service::Jobs;
pub use service_jobs::ServiceJobs;
pub use service_worker::{JobService, Report, ServiceWorker};
pub use step::Descriptors;
pub use throttle::Throttle;
