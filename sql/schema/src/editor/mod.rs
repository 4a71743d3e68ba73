//! Edits descriptors for one statement, over the catalog as its transaction sees it.
//!
//! ```text
//! run      on the router's cached catalog, noting the locks that each edit needs
//! lock     all of them in one request, and catch up with the catalog beside it
//! again    if the catalog had moved; the locks stay, so the second run needs no request
//! ```
//! A transaction that its session can repeat leaves the second step to its commit (`publish::deferred`).

mod ids;
mod type_usage;
mod edit;
mod change_logs;
mod evaluate;
mod routine_copies;
mod paused_reshard;
mod not_null_names;
mod virtual_columns;
mod table;
mod names;
mod load;
mod lock;

pub use edit::{Desk, Editor, Run, descriptor_of};
pub use ids::IdAllocator;
pub use load::look_ahead;
pub use names::undefined_table;
pub use table::rewrite_must_rest;
