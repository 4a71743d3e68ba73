//! Settles the timestamp at which a transaction reads, so that others can read the same.

use crate::{Isolation, Transaction, TxnError};
use futures::future::BoxFuture;
use kv::{
    KvError, Timestamp,
    error::{RetryCause, TxnRetry},
};

impl Transaction {
    /// Waits until the uncertainty has passed, and returns the timestamp of this handle's reads. No value moves it afterwards, but a
    /// write, a lock or `refresh` still may. Below SERIALIZABLE the handle is one of `at_snapshot`.
    ///
    /// # Errors
    /// `Restart`: what it has read has changed within its uncertainty.
    pub fn settle_reads(&self) -> BoxFuture<'_, Result<Timestamp, TxnError>> {
        Box::pin(async move {
            if self.reads_the_past() {
                return Ok(self.read_ts());
            }

            if self.is_weak() {
                self.inner.outwait_snapshot().await;
                // Under READ COMMITTED the statement would go on with another snapshot if this one were fixed.
                if self.isolation() == Isolation::RepeatableRead {
                    self.show_snapshot()?;
                    self.end_uncertainty().await?;
                }
                return Ok(self.snapshot_ts().unwrap_or_else(|| self.read_ts()));
            }

            let limit = self.inner.state.lock().uncertainty_limit;
            self.inner.services.clock.reach(limit).await;
            let reason =
                "what the transaction has read has changed before its snapshot was exported".to_owned();
            let cause = KvError::TxnRetry(TxnRetry::new(limit, reason).with_cause(RetryCause::Uncertainty));
            self.inner.refresh_to(limit, cause).await?;
            Ok(self.read_ts())
        })
    }
}
