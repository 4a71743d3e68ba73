//! Exclusion constraints with other operators than `=` (`catalog::exclusion`), and unique indexes that hold duplicates
//! (`KeyForm::Searched`).
//!
//! ```text
//! rule     which two entries conflict, and where those lie that may conflict with one
//! search   finds a conflicting entry, committed or not
//! check    what a writer does for its new entries
//! sweep    finds all conflicts of a stored index, for jobs and CHECK TABLE
//! ```
//!
//! Invariant: no two committed entries conflict. A writer reads the spans in which a conflicting entry would lie, and its commit
//! proves these reads at every isolation level. Of two writers whose entries conflict, each writes where the other has read, so at
//! most one commits. Locks only turn that failure into a wait.

mod rule;
mod search;
mod check;
mod sweep;

pub use check::Commit;
pub(super) use check::{Checker, have_rival};
pub use sweep::{count_conflicts, refuse_conflicts};
