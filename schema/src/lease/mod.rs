//! Who uses which objects: a router's lease, the uses of its transactions, and the questions that routers ask each other.
//!
//! ```text
//! message   questions and answers
//! registry  the uses and fences of one router, in memory
//! roster    the stored list of routers that must answer, and their leases
//! promise   the lease of releases before 0.4
//! mailbox   carries questions in rows while the relay fails
//! holder    keeps this router's lease, and answers
//! ask       asks every router of the roster
//! waiter    tells for whom a change waits, and breaks deadlocks
//! uses      what one transaction holds
//! ```
//! Invariant: a router on the roster has answered every fence and every step since it joined. It is taken off only after its lease
//! has ended, and its transactions commit below that end.

mod message;
mod registry;
pub(crate) mod roster;
pub(crate) mod promise;
mod mailbox;
mod holder;
pub(crate) mod ask;
mod waiter;
mod uses;

pub use holder::{Lease, Routers};
pub(crate) use message::{Fence, Question};
pub use message::{Use, User};
pub use uses::{Entered, Uses};
pub(crate) use waiter::Wait;
pub use waiter::{StatementWaits, Waiter};
