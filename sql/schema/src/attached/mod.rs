//! The work on stored rows that a statement needs, done before the statement ends and undone if its transaction does not commit.
//!
//! A statement puts its index or constraint into the transaction's descriptor as finished, and declares a `Need`:
//!
//! ```text
//! the table                                    other writers             the rows are read by
//! is new or temporary                          do not exist              the transaction
//! is small, and the statement stands alone     make it run again         the transaction
//! is large, and the need is all there is       follow the descriptor     a detached job, after the commit
//! is any other                                 follow a scaffold         an attached job, as the transaction sees them
//! has changed beyond what a scaffold can say   wait: the table is held   an attached job; a few by the transaction
//! ```

mod scaffold;
mod attach;
mod detach;
mod in_place;
mod mirror;
mod declared;
mod rewrite;
mod held;

pub use attach::{hold, is_allowed, is_lone, owns};
pub use declared::{Effects, Need, declare, run_declared};
pub use held::wait_for_holder;
pub use in_place::{Unfilled, compute_column, reads_all_rows};
pub use rewrite::{convert, convert_in_place, may_skip_rows, tries_in_place, volatile_key};
