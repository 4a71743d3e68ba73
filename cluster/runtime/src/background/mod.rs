//! Bulk work that must not delay statements: it runs beside the runtime's workers, and gives its core to whoever wants it.
//!
//! ```text
//! Priority::Usual   large statements, compactions       tokio's or fjall's threads, which yield by themselves (`pace`)
//! Priority::Low     jobs, the search for old versions   threads that yield too, and have less weight (`low_pool`)
//! ```
//! Yielding cannot starve the holder of a latch. But the kernel takes such a thread for as important as a statement, and often puts both
//! on one core. So jobs and chores have a low priority, as long as the machine has spare time for them (`lag`). An [`Urgency`] lets work give
//! way more readily, or only up to a time.
//!
//! Everything runs in place until the process calls [`use_threads`]. The simulator never does.

#[cfg_attr(target_os = "linux", path = "linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "elsewhere.rs")]
mod kernel;
mod low_pool;
mod lag;
mod statements;
mod pace;
mod threads;

pub use pace::{Paced, Urgency, offer_core, step};
pub use statements::{Awaited, is_crowded, note_short_request};
pub use threads::{Priority, Threads, is_beside_statements, run_blocking, run_critical, use_threads};
