//! Remote tasks: a cell of another region runs a part of a transaction, and the rows that it meets stay there.
//!
//! ```text
//! coordinator (`root`)                               a cell of the region (`host`)
//! flushes, reserves sequence numbers  --- Run --->   runs the task in a leaf, a second handle of the transaction
//! notes locks and reads by index      <-- answer --  keeps the exact read spans
//! moves its read timestamp            - Refresh ->   refreshes them, or whole indexes if it has forgotten them
//! stops waiting                       -- Cancel ->   stops the task
//! ```
//! Only the coordinator heartbeats, commits and resolves. When an answer is lost, the statement is rolled back, and with it all
//! reserved sequence numbers: whatever that task writes, however late, counts as never written.
//!
//! Below SERIALIZABLE a failed refresh need not fail the commit (`proofs`).
//!
//! A task whose rows may go to the coordinator, and which writes nothing, takes a simpler way (`reading`).

mod wide;
mod parked;
mod proofs;
mod rechecked;
mod root;
mod reading;
mod cells;
mod host;

pub use cells::{TaskCell, TaskCells};
pub use host::{TaskHost, TaskRunner};
pub use parked::Ticket;
pub use reading::{Findings, NoFindings, READING_TASKS_MAX, ReadingTask, TaskReader};
pub use root::RemoteTask;
pub(crate) use root::Tasks;
pub(crate) use wide::whole_indexes;
