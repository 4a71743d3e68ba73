//! Brings committed notifications to this router's listeners. `notifications` has their stored form and the state of sessions.
//!
//! ```text
//! read      reads one lane
//! order     puts the lanes of a database into the order of their commits
//! follow    the task that does both for one database
//! upkeep    runs these tasks, tells other routers of commits, and erases old rows
//! ```

mod read;
mod order;
mod follow;
mod upkeep;

pub use upkeep::upkeep;
