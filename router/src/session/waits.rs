//! What a session does while its schema change waits: it sends notices, and it may be the victim of a deadlock.

use super::Session;
use super::shared::SessionShared;
use crate::wire::Wire;
use schema::{StatementWaits, Uses, Waiter};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

/// Shows the waits of one statement until it is dropped.
pub(super) struct Reporter {
    shared: Arc<SessionShared>,
    waits: Arc<StatementWaits>,
}

impl Reporter {
    /// Sends notices while `work` runs. The statement has written no output yet, and may be tried again all the same.
    pub async fn beside<T>(self, wire: &mut Wire, work: impl Future<Output = T>) -> T {
        let report = async {
            loop {
                let notice = self.waits.next_notice().await;
                if self.shared.settings.lock().derived().min_messages < 1 {
                    wire.error(&notice);
                    // The connection finds the same error after the statement.
                    let _ = wire.flush().await;
                    wire.set_mark();
                }
            }
        };
        tokio::select! {
            biased;
            done = work => done,
            never = report => never,
        }
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        self.shared.others.lock().waits = None;
    }
}

impl Session {
    pub(super) fn reporter(&self) -> Reporter {
        let waits = self.shared.others.lock().waits.insert(Arc::default()).clone();
        Reporter { shared: self.shared.clone(), waits }
    }

    /// As `commit`, with notices while a schema change waits.
    pub(super) async fn commit_reporting(&mut self, wire: &mut Wire) -> SqlResult<()> {
        match self.txn.schema.has_changes() {
            true => Box::pin(self.reporter().beside(wire, self.commit())).await,
            false => self.commit().await,
        }
    }

    pub(super) fn waiter(&self) -> Waiter {
        self.waiter_with(&self.txn.uses)
    }

    pub(super) fn waiter_with(&self, uses: &Uses) -> Waiter {
        let lock_timeout = self.shared.settings.lock().derived().lock_timeout;
        let waits = self.shared.others.lock().waits.clone().unwrap_or_default();
        uses.waiter(self.handle.pid, lock_timeout, waits)
    }
}

const DEADLOCK_DETAIL: &str =
    "A schema change waits for this transaction, which waits for the schema change.";

pub(super) fn deadlock() -> SqlError {
    SqlError::new(SqlState::DEADLOCK_DETECTED, "deadlock detected")
        .with_detail(DEADLOCK_DETAIL)
        .with_hint("Run the transaction again.")
}

pub(super) fn is_deadlock(error: &SqlError) -> bool {
    error.0.detail.as_deref() == Some(DEADLOCK_DETAIL)
}
