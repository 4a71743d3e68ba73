//! Fires triggers. Their functions run in the client's session, which a write asks through its host.
//!
//! ```text
//! prepared   the triggers of a table at one catalog, with their conditions bound
//! built_in   the trigger functions that need no session
//! queue      the AFTER events of one statement, and its transition tables
//! waiting    the events of deferred constraint triggers
//! firing     what a statement does before and after each row, and before and after all of them
//! columns    the columns that the triggers of a write read and assign
//! ```
//!
//! A row goes through defaults, BEFORE triggers, generated columns, policies and checks, and is written. Its AFTER events are queued.
//! The statement then fires the queue in order. The actions of foreign keys take turns with it, and the checks follow the last action.
//!
//! Rows are laid out as their table's descriptor here. A function sees only the visible columns.

mod prepared;
mod built_in;
mod queue;
mod waiting;
mod firing;
mod columns;

pub(crate) use columns::ColumnUses;
pub(crate) use firing::differ;
pub use firing::{Firing, RowChange, Target, with_generated_columns};
pub use prepared::Triggers;
pub use queue::Queue;
pub use waiting::{Waiting, WaitingMark};
