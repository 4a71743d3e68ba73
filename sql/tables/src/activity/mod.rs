//! What sessions show of themselves to the system views.

mod backend;
pub mod latencies;
pub mod past;
pub mod tenants;
mod survey;
pub mod locks;
pub mod listing;
pub mod statistics;
mod state;

pub use backend::Backend;
pub use state::{Connection, Encryption, RouterState, SessionState, ShownStatistics};
pub use survey::{RouterReport, Survey};
