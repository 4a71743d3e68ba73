//! The scheduler: one standing job for the cluster, which deletes expired rows and runs the jobs of `pg_cron`.
//!
//! ```text
//! any router                the job's worker                        a router of the rows' region
//! files the job when  --->  waits until a pass is due  -- order -->  finds and deletes expired rows
//! there is work             stores the status          <- counts --  as the table's owner
//! ```
//! Orders, answers and statuses are stored in the system domicile, so they hold no key. A pass stores no position either: one that
//! is interrupted begins again, and no longer finds the rows that it has deleted.
//!
//! A database with `pg_cron` has one remote task without end, its launcher.

pub mod records;
mod session;
mod statements;
mod pass;
mod cron_run;
mod cron_launcher;
mod job;
pub mod metrics;

pub use job::Scheduler;
