//! Runs routines: the host of their machines (`planner::routine`), and the statements within them.
//!
//! ```text
//! notices     notices that wait for a moment, so that a retry can take them back
//! frames      the routines that run, and what the client's statement has to know of them
//! programs    parsed bodies
//! reports     errors on their way through machines
//! checkpoint  what a handler or another attempt takes back
//! serving     the calls of a running statement
//! entry       how a routine begins and ends: depth, identity, settings
//! wants       what its machine asks for
//! statement   a nested statement, with its attempts
//! limits      what such a statement may not do
//! cursors     FOR loops and cursors
//! procedure   DO and CALL, and their COMMIT
//! ```
//! A nested statement goes through the same `attempt` as a client's, so rights, policies and uses hold alike.

mod notices;
mod frames;
mod programs;
mod reports;
mod checkpoint;
mod serving;
mod entry;
mod wants;
mod statement;
mod limits;
mod cursors;
mod procedure;

pub(crate) use entry::Entry;
pub(crate) use frames::Frames;
pub(crate) use notices::RoutineNotices;
pub(crate) use programs::Programs;
