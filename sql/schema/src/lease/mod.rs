//! Who uses which objects: a router's lease, the uses of its transactions, and the questions that routers ask each other.
//!
//! ```text
//! message      questions and answers
//! marks        the tables that one router knows to be locked
//! last_writes  when one router has last written each table
//! registry     the uses and fences of one router, in memory
//! roster       the stored list of routers that must answer, and their leases
//! queue        the holders and waiters of an advisory or table lock
//! prepared_owner  a prepared transaction as a holder
//! lock_rows    such locks as they are stored
//! promise      the lease of releases before 0.4
//! mailbox      carries questions in rows while the relay fails
//! holder       keeps this router's lease, and answers
//! prepared     the uses of prepared transactions
//! ask          asks every router of the roster
//! clocks       asks them what their clocks read when a snapshot was taken
//! waiter       tells for whom a change waits, and breaks deadlocks
//! uses         what one transaction holds
//! locker       takes and gives up the locks of one session
//! lock_wait    waits for them
//! prepared_locks  passes them to a prepared transaction, and ends them with it
//! ```
//! Invariant: a router on the roster has answered every fence and every step since it joined. It is taken off only after its lease
//! has ended, and its transactions commit below that end.

mod message;
mod marks;
mod last_writes;
mod registry;
pub(crate) mod roster;
mod queue;
mod prepared_owner;
pub(crate) mod lock_rows;
pub(crate) mod promise;
mod mailbox;
mod holder;
pub(crate) mod prepared;
pub(crate) mod ask;
mod clocks;
mod waiter;
mod uses;
mod locker;
mod lock_wait;
mod prepared_locks;

pub use holder::{Lease, Routers};
pub use locker::{Locker, Want};
pub(crate) use message::{Fence, Question};
pub use message::{Use, User};
pub use prepared::{PreparedChange, PreparedDetails};
pub use roster::find_other_router;
pub use uses::{Entered, Uses};
pub(crate) use waiter::{LOOKS_PER_TIMEOUT, Wait};
pub use waiter::{REPORT_EVERY, StatementWaits, Waiter};
