//! Runs plans on DataFusion's physical operators: the only home of DataFusion.
//!
//! ```text
//! Rel --lower--> ExecutionPlan --execute--> Arrow batches --> rows of datums
//! ```
//! Filters, projections, sorts and joins are DataFusion's, with expressions of our own (`vector`); what needs
//! PostgreSQL's semantics to the letter (aggregates, windows, set operations, `Apply`, ...) are row operators of our own
//! inside the same plan (`rows::RowExec`). A plan is lowered for each execution, when parameters and slots are known.

mod aggregate;
mod apply;
mod batches;
pub mod column;
mod engine;
mod error;
mod fragment;
mod gather;
pub mod program;
mod join;
mod key_filters;
mod key;
mod lower;
mod meter;
mod outbox;
mod output;
mod recursive;
mod resources;
mod rows;
mod scalar;
mod scan;
mod scope;
mod set;
mod set_functions;
mod singly;
mod source;
mod spill;
mod vector;
mod window;

pub use engine::Engine;
pub use error::ExecError;
pub use fragment::FragmentSender;
pub use gather::Sent;
pub use outbox::Outbox;
pub use resources::{SharedMemory, clear_spill_directory};
pub use rows::RowStream;
pub use source::{BoxError, ExecContext, Lookup, LookupBounds, Matches, ScanEnv, ScanSource};
