//! Locks that statements have left to their commit, which takes all of them in one round trip, beside the fence.
//!
//! Such statements have run on the cached catalog without asking anybody. Their commit goes on only if every lock is free and that
//! catalog is still the newest. Otherwise the session runs them again, so it defers locks only while its client has seen nothing.

use crate::lease::Lease;
use crate::rows::locks::{self, Lock};
use imbl::OrdSet;
use kv::{Key, reply::GetReply};
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use txn::Transaction;

#[derive(Clone)]
pub struct DeferredLocks {
    /// The version of the catalog on which the statements have run.
    pub(crate) version: u64,
    pub(crate) locks: OrdSet<Lock>,
}

impl DeferredLocks {
    /// The error by which the session runs the statements again.
    pub fn refusal() -> SqlError {
        SqlError::new(SqlState::SERIALIZATION_FAILURE, "the schema change has met another transaction")
            .with_retry(Retry::WithLocks)
    }

    /// Takes and marks the locks, and reads `rows` under shared locks.
    ///
    /// # Errors
    /// `refusal`, or as reads of the transaction.
    pub(super) async fn take(
        &self,
        lease: &Lease,
        txn: &Transaction,
        rows: &[Key],
    ) -> SqlResult<Vec<GetReply>> {
        let (wanted, current_at) = (self.locks.iter().cloned().collect(), lease.now());
        let (found, newest) =
            tokio::try_join!(biased; locks::try_acquire(txn, &wanted, rows), lease.cache.refresh())?;

        // An earlier holder that has committed after the look at the catalog has moved the read timestamp.
        let is_current = newest.version == self.version && txn.read_ts() <= current_at;
        let found = found.filter(|_| is_current).ok_or_else(DeferredLocks::refusal)?;

        for lock in &wanted {
            locks::mark(txn, lock).await?;
        }
        Ok(found)
    }
}
