//! The calls from an internal session to the job that drives it.

use futures::future::BoxFuture;
use tables::error::{SqlError, SqlResult};
use txn::Transaction;

/// The job behind a session that `internal::serve` has opened.
pub trait Driver: Send + Sync {
    /// Adds the job's own reads and writes to a transaction block or a COPY that is about to commit. An error rolls it back.
    /// Other statements may commit without this call.
    fn before_commit(&self, txn: Transaction) -> BoxFuture<'_, SqlResult<()>>;

    /// Receives each error before it is sent, with the fields that the protocol omits.
    fn note_error(&self, error: &SqlError);
}
