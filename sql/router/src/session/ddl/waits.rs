//! What a session does while its schema change waits: it sends notices, and it may be the victim of a deadlock.

use crate::session::Session;
use crate::session::shared::SessionShared;
use crate::wire::Wire;
use crate::wire::notices::NoticeSender;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::Session as Command;
use schema::{Lease, REPORT_EVERY, StatementWaits, Uses, Waiter};
use std::sync::Arc;
use std::task::Poll;
use tables::error::{SqlError, SqlState};
use tokio::time::{Instant, timeout};

/// Tells the client of the waits of one statement. Other sessions see these waits until it is dropped.
/// It keeps a timer of its own beside those of the waits that it reports.
pub(crate) struct Reporter {
    shared: Arc<SessionShared>,
    notices: NoticeSender,
    pid: i32,
    /// The router's lease, if the statement or its transaction changes the schema. Then the waits for all locks are reported.
    of_change: Option<Arc<Lease>>,
}

impl Reporter {
    /// Poll it after each poll of the statement: nothing wakes it when an attempt makes its first `Waiter`.
    pub async fn report_forever<T>(&mut self) -> T {
        let (shared, sender) = (self.shared.clone(), self.notices.clone());
        tokio::select! {
            biased;
            never = self.report_waits() => never,
            never = shared.routine_notices.send_forever(sender) => never,
        }
    }

    async fn report_waits<T>(&mut self) -> T {
        let change = self.of_change.take().map(|lease| (lease, Instant::now()));
        loop {
            let notice = match &change {
                Some((lease, started)) => Box::pin(self.notice_of_any_wait(lease, *started)).await,
                None => self.notice_of_waiter().await,
            };
            if self.shared.settings.lock().derived().min_messages < 1 {
                self.notices.send(&notice).await;
            }
        }
    }

    async fn notice_of_waiter(&self) -> SqlError {
        std::future::poll_fn(|cx| self.waits().map_or(Poll::Pending, |waits| waits.poll_notice(cx))).await
    }

    /// A `Waiter` knows better what it waits for, so the cluster is asked only while none waits.
    async fn notice_of_any_wait(&self, lease: &Lease, started: Instant) -> SqlError {
        loop {
            if let Ok(notice) = timeout(REPORT_EVERY, self.notice_of_waiter()).await {
                return notice;
            }
            if self.waits().is_none_or(|waits| !waits.is_reporting())
                && let Some(notice) = lease.report_blockers(self.pid, started.elapsed()).await
            {
                return notice;
            }
        }
    }

    fn waits(&self) -> Option<Arc<StatementWaits>> {
        self.shared.others.lock().waits.clone()
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        self.shared.forget_waits();
    }
}

impl SessionShared {
    /// A job that is taken back may go on waiting, which must not count for the next attempt or statement.
    pub(crate) fn forget_waits(&self) {
        self.others.lock().waits = None;
    }
}

impl Session {
    pub(crate) fn reporter(&self, wire: &Wire, statement: Option<&StatementKind>) -> Reporter {
        let is_change = statement.is_some_and(changes_schema) || self.txn.schema.has_changes();
        Reporter {
            shared: self.shared.clone(),
            notices: wire.notice_sender(),
            pid: self.handle.pid,
            of_change: if is_change { self.services.catalog.lease().cloned() } else { None },
        }
    }

    pub(crate) fn waiter(&self) -> Waiter {
        self.waiter_with(&self.txn.uses)
    }

    pub(crate) fn waiter_with(&self, uses: &Uses) -> Waiter {
        let lock_timeout = self.shared.settings.lock().derived().lock_timeout;
        let waits = self.shared.others.lock().waits.get_or_insert_default().clone();
        uses.waiter(self.handle.pid, lock_timeout, waits)
    }
}

fn changes_schema(statement: &StatementKind) -> bool {
    match statement {
        StatementKind::Ddl(_) => true,
        StatementKind::Session(command) => matches!(**command, Command::Citus(_) | Command::Subscription(_)),
        _ => false,
    }
}

const DEADLOCK_DETAIL: &str =
    "A schema change waits for this transaction, which waits for the schema change.";

pub(crate) fn deadlock() -> SqlError {
    SqlError::new(SqlState::DEADLOCK_DETECTED, "deadlock detected")
        .with_detail(DEADLOCK_DETAIL)
        .with_hint("Run the transaction again.")
}

pub(crate) fn is_deadlock(error: &SqlError) -> bool {
    error.0.detail.as_deref() == Some(DEADLOCK_DETAIL)
}
