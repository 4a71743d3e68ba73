//! Prepared transactions: a transaction leaves its coordinator, and any process can commit it later.
//!
//! ```text
//! hold      what it has read is locked in the store, and proved; its writes are intents       it may still fail
//! enter     an entry in the directory; local records DELEGATED
//! prepare   /system/txn/id PREPARED                                                           nobody can abort it any more
//! number    a numbered commit lays its last intent, on the counter                            whoever finds it there commits
//! end       /system/txn/id COMMITTED or ABORTED; the entry goes; intents are resolved
//! ```
//! Nobody can write what it has read, so it may commit at any later timestamp. Readers push it as they push any other writer.
//!
//! Invariant: the deciding record alone says how far a transaction has come. Its entry is there before the record is PREPARED, and
//! until the record is decided. Only local records name keys of rows.

mod directory;
mod hold;
mod number;
mod end;

pub use directory::{PREPARED_MAX, PreparedTxn, Progress};
pub use end::Verdict;
pub use hold::{MayHold, PrepareError};
