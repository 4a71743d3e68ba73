//! What this process knows about its own health: which tasks died, what waits for what, and how long waits took.
//!
//! Like `tracing`, it is one sink for the whole process. The code that is watched only writes to it, and it starts no task and no
//! timer of its own, so a simulation runs the same with it as without. The binary reads it for its log, metrics and probes, and
//! `pg_locks` shows its lock waits.
//!
//! ```text
//! watch::spawn("closing", work)                        a panic is a death: log line, metric, /healthz fails
//! let _wait = watch::begin(Kind::Lease, range_id);     a latency when it is dropped; a stall while it lasts too long
//! ```

mod kind;
mod latency;
mod waits;
mod tasks;
mod detector;

pub use detector::{Detector, UNHEALTHY_AFTER_S, UNREADY_AFTER_S};
pub use kind::{Blame, Kind, Subject};
pub use latency::{BUCKETS_US, Latencies};
pub use tasks::{Death, deaths, died, spawn, thread, watched};
pub use waits::{DescribeLock, LOOK_EVERY, LockWait, Stall, Wait, Waits, begin, waits};
