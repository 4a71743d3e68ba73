//! The one way to commit descriptors: wait and fence, write, commit, announce.
//!
//! ```text
//! classify   whom a change concerns
//! counters   moves the counters of sequences
//! deferred   locks that are taken at the commit
//! fence      keeps new users out
//! drain      waits for the users that there are
//! switch     drains, fences and writes
//! commit     commits and announces
//! publisher  what sessions and jobs call
//! two_phase  the same for a prepared transaction
//! ```

mod classify;
mod counters;
mod deferred;
mod fence;
mod drain;
mod switch;
mod commit;
mod publisher;
mod two_phase;

pub(crate) use classify::stops_writers;
pub use commit::{Committed, Prepared};
pub use deferred::DeferredLocks;
pub use publisher::{Manner, Publisher, Users};
