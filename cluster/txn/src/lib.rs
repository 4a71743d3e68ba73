//! The client half of transactions: clock, routing, retries, coordination. One file per interceptor, in the order in which
//! a request passes them downwards.
//!
//! ```text
//! Db / Transaction     what SQL sessions and background jobs call
//!   read, write        requests of a statement; buffer: its writes, sent together with the commit
//!   sole_read          a transaction that reads one key and nothing else
//!   presence           reads that ask only whether a key has a value: the parents of foreign keys
//!   sequence           savepoints: sequence numbers that were undone
//!   view               what a cursor sees
//!   unlock             frees the locks that were taken since a savepoint
//!   stored             locks that outlive their leaseholder
//!   footprint          where locks may be, and where a record is
//!   refresh            read spans: moves the read timestamp instead of restarting
//!   deferred           reads of locked rows, which the commit proves
//!   weak               READ COMMITTED and REPEATABLE READ: snapshots, and what their commits prove
//!   task               parts of the transaction that a cell of another region runs
//!   cost               by region, for who asks
//!   heartbeat, alive   keep the records and the unreplicated locks alive
//!   commit, resolve    one phase, two phases, several domiciles; cleaning up after the decision
//!   release            an end that waits for its clean-up
//!   staged             a commit over several ranges in one round
//!   settle             a commit that is cut off: forbids it, or learns that it has happened
//!   prepared           a transaction that leaves its coordinator before its commit
//! history              holds the collection of old versions back for a long pass
//! route                from spans to ranges and leaseholders, over a CellTransport
//! recover, deadlock    what whoever meets a lock does
//! remote               the CellTransport over streams and function calls
//! background           bulk work beside the threads that serve statements
//! watch                tasks that died and waits that last, for the whole process
//! ```
//! The server half (evaluation, lock table, records) is in `cell`; the two share no state but `kv`'s messages.
//! Time is `tokio::time` and the [`Clock`]; randomness is [`Entropy`]; the network is [`CellTransport`].

mod alive;
pub mod background;
mod buffer;
pub mod clock;
mod commit;
mod coordinator;
mod cost;
mod db;
pub mod deadlock;
mod deferred;
mod driven;
pub mod entropy;
pub mod error;
mod flush;
mod footprint;
mod heartbeat;
pub mod history;
mod number;
mod observer;
mod lock;
mod packed;
mod prepared;
mod presence;
mod read;
pub mod recover;
mod refresh;
mod release;
pub mod remote;
mod resolve;
pub mod route;
pub mod sender;
mod sequence;
mod settle;
mod sole_read;
pub mod spans;
pub mod staged;
mod state;
mod stored;
mod task;
mod transaction;
mod unlock;
mod view;
pub mod watch;
mod weak;
mod write;

pub use clock::{Clock, PhysicalClock, SystemClock};
pub use commit::CommitInfo;
pub use cost::{Cost, Measure, RegionCost};
pub use db::{Db, DbOptions};
pub use driven::{attended, driven};
pub use entropy::{Entropy, SeededEntropy, SystemEntropy};
pub use error::{TxnError, TxnErrorKind};
pub use flush::BlockLimits;
pub use lock::LockRequest;
pub use observer::{Observed, Observer};
pub use prepared::{MayHold, PREPARED_MAX, PrepareError, PreparedTxn, Progress, Verdict};
pub use presence::Hold;
pub use proto::beat;
pub use read::{ScanOptions, ScanPage, Values};
pub use remote::{LocalCells, RemoteCells};
pub use resolve::resolve_intents;
pub use route::{Distributor, RouteOptions};
pub use sender::{CellTransport, Sender};
pub use sequence::Savepoint;
pub use state::TxnOptions;
pub use task::{Findings, NoFindings, READING_TASKS_MAX, ReadingTask, TaskReader};
pub use task::{RemoteTask, TaskCell, TaskCells, TaskHost, TaskRunner, Ticket};
pub use transaction::Transaction;
pub use weak::{Isolation, Recheck};
pub use write::EntryWrite;
