//! What every task of a process runs on: time, randomness, admission, threads for bulk work, the record of its own health, and traces.
//!
//! Cells and routers take time from `tokio::time` and the [`Clock`], and randomness from [`Entropy`], so the simulator can replace both.
//! It opens no socket and no data file; `disk` only keeps the reads of other crates from blocking a worker.

pub mod beat;
pub mod cores;
mod turns;
pub mod heap;
pub mod watch;
pub mod trace;
pub mod entropy;
pub mod clock;
mod boxed;
mod driven;
pub mod admission;
pub mod background;
pub mod disk;

pub use boxed::boxed;
pub use clock::{Clock, ClockError, PhysicalClock, SystemClock};
pub use driven::{attended, driven};
pub use entropy::{Entropy, SeededEntropy, SystemEntropy};
pub use turns::Turns;
