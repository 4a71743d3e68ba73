//! Bulk work that must not delay statements: it runs beside the runtime's workers, and gives its core to whoever wants it.
//!
//! ```text
//! Class::Long.run          the work of a statement                 yields (`pace`)
//! Class::Awaited.run       background work that holds others up    yields, and is charged to the share of background work
//! Class::Background.run    a piece of a job or a chore             the same, after it has waited for its turn
//! ```
//! Yielding cannot starve the holder of a latch, and a turn is waited for only before a piece begins.
//!
//! Everything runs in place until the process has installed its admission controller. The simulator never does.

#[cfg_attr(target_os = "linux", path = "linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "elsewhere.rs")]
mod kernel;
mod pace;
mod threads;

pub use crate::admission::Class;
pub use kernel::time_on_core;
pub use pace::{Paced, due_in, offer_core, step};
pub use threads::{is_beside_statements, run_blocking};
