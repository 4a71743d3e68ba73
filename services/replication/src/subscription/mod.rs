//! Subscriptions copy the published tables of another server, and then apply its stream of changes.
//!
//! ```text
//! statement --one transaction--> descriptor (no password), a new job, the fence that names this job
//! job, at any router --remote task--> worker, in the subscription's region --> rows and position
//! ```
//! Each statement that changes how a subscription runs gives it a new job. The fence commits with the statement, so the old worker applies
//! nothing afterwards, however late it learns of the change.

mod source_log;
mod state;
mod records;
mod worker;
mod options;
mod source;
mod status;
mod hold;
mod job;
mod statements;

pub use job::Workers;
pub use statements::Statements;
pub use status::status;
