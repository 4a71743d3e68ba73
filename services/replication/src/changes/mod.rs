//! The changes of a database's published tables, as one ordered stream of whole transactions.
//!
//! No log orders the commits of all ranges. The stream therefore reads a *window* of time from each range, by key, and sorts the change
//! logs by timestamp. Its output depends only on what commits have stored, so any router can repeat it from any position.
//!
//! ```text
//! tick        commit timestamps as positions
//! event       the stream's output
//! sorter      an external merge sort
//! shape       one version of a published table: decodes and filters its rows
//! published   all shapes of one catalog version
//! plan        what to read in a window, given the schema changes within it
//! record      a change while it is sorted
//! logs        merges the change logs of each transaction
//! net_effect  derives changes from versions, where there is no log
//! framing     groups sorted changes into transactions
//! residency   decides whether rows may come to this region
//! fetch       reads descriptors, logs and rows from the leaseholders
//! pace        decides when a window is due
//! stream      the task that does this for one window after another
//! ```

mod tick;
mod event;
mod sorter;
mod shape;
mod published;
mod plan;
mod record;
mod logs;
mod net_effect;
mod framing;
mod residency;
mod fetch;
mod pace;
mod stream;

#[cfg(test)]
mod tests;

pub use event::{Change, Column, Event, Relation};
pub use fetch::is_history_lost;
pub use published::Selection;
pub use residency::check_initial_copy;
pub use stream::{ChangeStream, Request, Source};
pub use tick::{Commit, Tick};
