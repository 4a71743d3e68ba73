//! The calls from an internal session to the job that drives it.

use futures::future::BoxFuture;
use tables::error::{SqlError, SqlResult};
use txn::Transaction;

/// The kind of work that an internal session does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Other,
    /// Deletes expired rows. Its transactions are background work.
    Expiry,
    /// Reads and writes the tables of `pg_cron`.
    CronLauncher,
    /// Runs the command of a cron job, with the stored settings of its role and database.
    CronJob,
}

/// The job behind a session that `internal::serve` has opened.
pub trait Driver: Send + Sync {
    fn purpose(&self) -> Purpose {
        Purpose::Other
    }

    /// Adds the job's own reads and writes to a transaction block or a COPY that is about to commit. An error rolls it back.
    /// Other statements may commit without this call.
    fn before_commit(&self, txn: Transaction) -> BoxFuture<'_, SqlResult<()>>;

    /// Receives each error before it is sent, with the fields that the protocol omits.
    fn note_error(&self, error: &SqlError);
}
