//! Keeps a read that waits for the disk from delaying other requests.
//!
//! Tasks read files in place, because most reads hit a cache and cost less than a change of thread. A read that misses keeps its
//! thread, and everything else moves away:
//!
//! ```text
//! read --> page cache --hit--> done
//!              | miss (`pread`)
//!              v
//!         the other requests of this task move to a new task       (`SharedTask`)
//!         the other tasks of this worker move to another thread    (`block_in_place`)
//!         this thread waits for the disk
//! ```
//! The reader notices nothing and repeats nothing. It must not hold a mutex that other tasks need.

mod handover;
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
mod pread;

pub use handover::{SharedTask, lend, wait};
