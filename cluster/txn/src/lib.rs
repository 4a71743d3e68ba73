//! The coordinator of a transaction: buffering, refreshes, heartbeats, the commit.
//!
//! All handles of a [`Transaction`] share one `Coordinator`, whose `State` is behind one mutex. The modules are not layers: each adds
//! the methods of one concern to these two types. Begin with `read` and `write`, and then read `try_commit` in `commit`, which
//! puts the concerns in order.
//!
//! ```text
//! Db / Transaction     what SQL sessions and background jobs call
//!   read, write        requests of a statement; buffer: its writes, sent together with the commit
//!   merge              scans that see the buffered writes
//!   prefetch           rows that have come with their index entries
//!   flush, packed      sends the buffer early, as intents; its form for large statements
//!   lock, unique       explicit row locks; the locks of unique keys
//!   nested             statements within a statement
//!   reads_count        how many keys of each index were read, for whoever asks
//!   returned           the tables and domiciles that have returned rows, for whoever asks
//!   sole_read          a transaction that reads one key and nothing else
//!   search             reads that ask several regions at once
//!   presence           reads that ask only whether a key has a value: the parents of foreign keys
//!   shared_checks      one batch for the new keys and the parents of one or more statements
//!   sequence           savepoints: sequence numbers that were undone
//!   view               what a cursor sees
//!   row_changes        what the transaction has done to the rows of a cursor; row_watch: its handle
//!   unlock, upgrades   frees the locks that were taken since a savepoint, and weakens those that were upgraded
//!   stored             locks that outlive their leaseholder
//!   store_later        such locks of a short transaction, which need no replication
//!   footprint          where locks may be, and where a record is
//!   refresh            read spans: moves the read timestamp instead of restarting
//!   observed_clocks    readings of the cells' clocks, which narrow the uncertainty
//!   export             settles the timestamp of the reads, so that others can read the same
//!   read_set           the spans and columns that a refresh must find unchanged
//!   deferred           reads of locked rows, which the commit proves
//!   copy_reads         reads that fill a new table, which the commit need not prove
//!   weak               READ COMMITTED and REPEATABLE READ: snapshots, and what their commits prove
//!   task               parts of the transaction that a cell of another region runs
//!   heartbeat, alive   keep the records and the unreplicated locks alive
//!   commit             chooses how to commit; two phases, and several domiciles
//!   deadline           limits of the commit timestamp that rise as leases are renewed
//!   dated              rows whose keys tell when their transaction has committed
//!   number             commits that increment a counter
//!   one_batch          a commit together with all its writes
//!   update             a transaction of one update, which the leaseholder computes and commits
//!   release            an end that waits for its clean-up
//!   staged             a commit over several ranges in one round
//!   unanimous          a commit in several domiciles that need not wait for its deciding record
//!   settle             a commit that is cut off: forbids it, or learns that it has happened
//!   external           the wait that orders commits by real time
//!   prepared           a transaction that leaves its coordinator before its commit
//! changes              reads what has been committed between two timestamps
//! changes_reader       the same for many spans, in the order of their keys
//! counts               totals of commits, flushes and transactions in memory, for the metrics
//! history              holds the collection of old versions back
//! ```
//! The server half (evaluation, lock table, records) is in `cell`; the two share no state but `kv`'s messages.
//! Batches leave through a [`kv_client::Sender`], and time and randomness come from `runtime`.

mod alive;
mod buffer;
mod change_log;
mod changes;
mod changes_reader;
mod commit;
mod coordinator;
mod copy_reads;
mod counts;
mod dated;
mod db;
mod deadline;
mod deferred;
mod draw;
pub mod error;
mod export;
mod external;
mod flush;
mod footprint;
mod given_up;
mod heartbeat;
pub mod history;
mod large;
mod merge;
mod nested;
mod nesting;
mod number;
mod one_batch;
mod observed_clocks;
mod observer;
mod open_logs;
mod lock;
mod locked_row;
mod packed;
mod prefetch;
mod prepared;
mod presence;
mod read;
mod read_set;
mod reads_count;
mod returned;
mod row_changes;
mod row_watch;
mod served;
mod refresh;
mod release;
mod search;
mod sequence;
mod settle;
mod shared_checks;
mod sole_read;
mod staged;
mod state;
mod store_later;
mod stored;
mod task;
mod transaction;
mod unanimous;
mod undone_reads;
mod uncommitted;
mod unique;
mod unlock;
mod update;
mod upgrades;
mod view;
mod weak;
mod write;

pub use changes::{ChangesAt, ChangesOptions, StreamOptions};
pub use changes_reader::{Awaited, ChangesReader, ChangesSource, Hindered, Hindrance, ReaderOptions};
pub use commit::CommitInfo;
pub use copy_reads::CopyReads;
pub use counts::TxnCounts;
pub use dated::DATED_WITHIN_NS;
pub use db::{Db, DbOptions};
pub use deadline::Deadline;
pub use draw::{Counter, Taken};
pub use error::{TxnError, TxnErrorKind, WorkError};
pub use flush::BlockLimits;
pub use lock::LockRequest;
pub use nested::Watch;
pub use observer::{Observed, Observer};
pub use prepared::{MayHold, PREPARED_MAX, PrepareError, PreparedTxn, Progress, Verdict};
pub use presence::Hold;
pub use read::{ScanOptions, ScanPage, Values};
pub use reads_count::{COLUMNAR_COPY, KeysRead, ReadsCount, ScannedFor};
pub use returned::{ReturnMark, ReturnedRows};
pub use row_changes::{ROW_CHANGES_MAX, RowChange, Tracked, Untracked};
pub use row_watch::RowWatch;
pub use runtime::beat;
pub use sequence::Savepoint;
pub use served::ServedDomiciles;
pub use state::DatedRow;
pub use state::TxnOptions;
pub use task::{Findings, NoFindings, READING_TASKS_MAX, ReadingTask, TaskReader};
pub use task::{RemoteTask, TaskCell, TaskCells, TaskHost, TaskRunner, Ticket};
pub use transaction::Transaction;
pub use undone_reads::ReadsMark;
pub use update::{Returns, Updated};
pub use weak::{AsideSnapshot, ClockBounds, Isolation, Recheck, RouterClocks};
pub use write::EntryWrite;
