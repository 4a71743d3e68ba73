//! Replication slots: the stored positions of consumers.
//!
//! A slot is a row of the system domicile (`catalog::slot`), so it outlives every router. A session claims the row while it reads
//! changes, and a protected timestamp keeps the versions that the slot still needs.
//!
//! ```text
//! refusal    errors for clients
//! caller     the session that uses a slot, with its privilege checked
//! position   the present position, and closing a position for writers
//! progress   pure: what was sent and confirmed, and how far the slot may move
//! store      writes a slot together with its protected timestamp
//! active     a claimed slot
//! temporary  ends a slot with its session
//! logging    change logs for the slots that read all tables
//! service    creates, drops and claims slots, and maintains all of them
//! functions  the SQL functions
//! ```

mod refusal;
mod caller;
mod position;
mod progress;
mod store;
mod active;
mod temporary;
mod logging;
mod service;
mod functions;

pub use active::ActiveSlot;
pub use caller::Caller;
pub(crate) use refusal::check_name;
pub use service::{IfActive, Lifetime, Slots};
