//! `transaction_timeout` of PostgreSQL 17: the session ends when a transaction has lasted too long, whether it works or waits.
//!
//! The time counts from the start of the transaction, also if the setting is changed within it.

use crate::session::Session;
use tables::error::{SqlError, SqlState};
use tokio::time::{Duration, Instant};

impl Session {
    /// Notes and gives the time at which the transaction is too old. Outside of a block it is the statement that began at `started`.
    pub(crate) fn time_transaction(
        &self,
        limit: Option<Duration>,
        started: Option<Instant>,
    ) -> Option<Instant> {
        // A block that has failed for good holds nothing.
        let is_open = !self.txn.failed || self.has_savepoints();
        let deadline = limit.filter(|_| is_open).and_then(|limit| {
            if !self.in_block() {
                return Some(started? + limit);
            }
            let age = u64::try_from(self.now_micros() - self.txn.start_micros).unwrap_or(0);
            Some(Instant::now() + limit.saturating_sub(Duration::from_micros(age)))
        });

        *self.shared.transaction_deadline.lock() = deadline;
        deadline
    }

    /// Puts the end of the session in the place of an interruption, if the transaction's time is up.
    pub(crate) fn or_transaction_timeout(&self, error: SqlError) -> SqlError {
        let is_interruption =
            [SqlState::QUERY_CANCELED, SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT].contains(&error.code());
        if !is_interruption || self.shared.transaction_deadline.lock().is_none_or(|at| at > Instant::now()) {
            return error;
        }
        SqlError::fatal(SqlState::TRANSACTION_TIMEOUT, "terminating connection due to transaction timeout")
    }
}
