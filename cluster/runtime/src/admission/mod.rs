//! The admission controller: it decides what starts next while the process is short of processor time.
//!
//! ```text
//! Liveness                 starts at once
//! Awaited, Short, Long     start at once, unless tasks run late. Then they queue, and start in rounds           (`queue`)
//! Background               works in pieces. Beside statements that lack a core, each piece waits for its turn   (`allowance`)
//! ```
//! A *round* lets a few waiters start, and the next one comes when the runtime has run all that was ready. The runtime's own queue thus
//! stays short, which is what Raft and leases need, and the rest waits here in a known order.
//!
//! Only starts are paced, and what has started holds nothing of the controller. So no wait for a lock, a client or another cell can
//! close a circle through it, and no core idles while statements wait. A wrong measurement costs a few wake-ups.
//!
//! Time comes from `tokio::time` alone, so the simulator runs all of it.

mod class;
mod queue;
mod allowance;
mod controller;

pub use allowance::{BACKGROUND_SHARE_MIN, TURN_WAIT_MAX};
pub use class::{Class, Tenant};
pub use controller::{Admission, Pacing, Report, Tally};
pub use queue::{Refusal, Ticket, WAITERS_MAX};

#[cfg(test)]
mod tests;
