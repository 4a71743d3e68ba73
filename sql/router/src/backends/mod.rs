//! The sessions of all routers, which PostgreSQL calls backends: what they do, what they wait for, and signals to them.
//!
//! ```text
//! message   what routers say to each other
//! relay     the cells through which routers reach each other
//! ask       the side of the router that asks
//! catalog   the questions of schema changes
//! answer    the side of the router that has the session
//! ```

mod message;
mod relay;
pub(crate) mod ask;
mod catalog;
mod answer;

pub use answer::listen;
pub use message::Signal;
pub use relay::{RelayCell, Relays};
pub use tables::activity::{Backend, Survey};
