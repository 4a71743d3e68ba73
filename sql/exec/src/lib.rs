//! Runs plans on DataFusion's physical operators: the only home of DataFusion.
//!
//! ```text
//! Rel --lower--> ExecutionPlan --execute--> Arrow batches --> rows of datums
//! ```
//! Sorts and joins are DataFusion's, with expressions of our own (`vector`); what needs
//! PostgreSQL's semantics to the letter (aggregates, windows, set operations, `Apply`, ...) are row operators of our own
//! inside the same plan (`rows::RowExec`). A plan is lowered for each execution, when parameters and slots are known.

mod error;
mod lean;
pub mod column;
mod memory;
mod sender;
mod source;
mod resources;
mod spill;
mod widths;
mod deferred_error;
mod rows;
mod batches;
mod scope;
mod lanes;
mod vector;
mod key;
mod scalar;
mod project;
mod runs;
mod order;
mod merge;
mod meter;
mod key_filters;
mod aggregate;
pub mod segment;
pub mod program;
mod scan;
mod computed;
mod join;
mod hashed_rows;
mod apply;
mod window;
mod set;
mod set_functions;
mod singly;
mod draws;
mod pace;
mod hosted;
mod recursive;
mod gather;
mod fragment;
mod summary;
mod lower;
mod output;
mod engine;
mod outbox;

pub use engine::Engine;
pub use error::{BoxError, ExecError};
pub use memory::SharedMemory;
pub use outbox::Outbox;
pub use resources::{clear_spill_directory, is_spill_folder};
pub use rows::RowStream;
pub use sender::{FragmentSender, Sent};
pub use source::{ExecContext, Lookup, LookupBounds, Matches, ScanEnv, ScanSource};
