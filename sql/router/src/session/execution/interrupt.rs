//! What cuts a statement off: a cancel request, `statement_timeout`, the session's termination, or a client that has gone.
//!
//! ```text
//! before its commit   the statement is dropped                                    57014
//! during its commit   the commit is forbidden | has happened | cannot be asked    57014 | success | 40003
//! after its commit    a schema change stops waiting: for other routers | a job    success with a warning | 40003
//! ```
//! So after 57014 nothing has happened. A statement that computes without waiting learns of it from its budget.

use super::run::{timed_out, until};
use crate::server::SessionHandle;
use crate::session::Session;
use crate::session::ddl::waits::Reporter;
use crate::session::shared::SessionShared;
use crate::signals::Demand;
use crate::wire::hangup::Hangup;
use crate::wire::{Wire, WireError};
use futures::{FutureExt, task::AtomicWaker};
use parking_lot::Mutex;
use planner::parse::ast::StatementKind;
use schema::{Committed, SchemaTransaction, Waiter};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use tables::budget::{Standing, StatementBudget};
use tables::error::cancelled;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::time::{Duration, Instant, sleep, timeout};

/// How long a terminated session may take to settle its commit and to send the result.
const TERMINATION_DELAY_MAX: Duration = Duration::from_secs(10);
/// How long an interrupted schema change waits until its own router has the new catalog.
const OWN_CATALOG_WAIT_MAX: Duration = Duration::from_secs(1);

/// Passes an interruption to a commit, which must not be dropped.
#[derive(Default)]
pub(crate) struct CommitShield {
    is_raised: AtomicBool,
    /// The statement may have committed, or has ended. Its budget refuses nothing any more.
    is_exempt: AtomicBool,
    cause: Mutex<Option<SqlError>>,
    commit: AtomicWaker,
}

/// Marks the end of a statement, however it ends.
struct Ending<'s>(&'s CommitShield);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.exempt();
    }
}

impl CommitShield {
    fn reset(&self) {
        self.is_raised.store(false, Ordering::Relaxed);
        self.is_exempt.store(false, Ordering::Relaxed);
    }

    pub fn exempt(&self) {
        self.is_exempt.store(true, Ordering::Relaxed);
    }

    /// From now on the statement is told of an interruption, and not dropped.
    pub fn raise(&self) {
        self.raise_for_checks();
        self.exempt();
    }

    /// As `raise`, for work before a commit that may still fail. The budget holds until `exempt`.
    pub fn raise_for_checks(&self) {
        self.is_raised.store(true, Ordering::Relaxed);
    }

    /// The commit has certainly failed with `error`. An interruption takes its place, so that nothing is tried again.
    pub fn lower(&self, error: SqlError) -> SqlError {
        self.reset();
        self.cause.lock().clone().unwrap_or(error)
    }

    /// A procedure has committed, and goes on.
    ///
    /// # Errors
    /// It was interrupted meanwhile.
    pub fn reopen(&self) -> SqlResult<()> {
        self.reset();
        self.cause.lock().clone().map_or(Ok(()), Err)
    }

    /// Ends with the error for the client when the statement is interrupted.
    pub async fn interrupted(&self) -> SqlError {
        std::future::poll_fn(|cx| {
            self.commit.register(cx.waker());
            self.cause.lock().clone().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

/// All that can interrupt one statement.
pub(crate) struct Interrupts {
    handle: Arc<SessionHandle>,
    shield: Arc<CommitShield>,
    deadline: Option<Instant>,
    hangup: Hangup,
    reporter: Reporter,
}

impl Interrupts {
    /// Runs `work` until it ends or is interrupted, and reports its waits meanwhile.
    pub async fn guard<T>(self, mut work: Pin<&mut impl Future<Output = SqlResult<T>>>) -> SqlResult<T> {
        let Interrupts { handle, shield, deadline, hangup, mut reporter } = self;
        shield.reset();
        handle.signals.begin_statement();
        let _ending = Ending(&shield);

        let cause = tokio::select! {
            biased;
            demand = handle.signals.any(&[Demand::Cancel, Demand::Terminate, Demand::Abort]) => match demand {
                Demand::Abort => crate::session::ddl::waits::deadlock(),
                _ => cancelled(),
            },
            () = until(deadline) => timed_out(),
            done = &mut work => return done,
            never = reporter.report_forever() => never,
            () = hangup.noticed() => WireError::Closed.into(),
        };
        if !shield.is_raised.load(Ordering::Relaxed) {
            return Err(cause);
        }

        *shield.cause.lock() = Some(cause);
        shield.commit.wake();
        let overdue = async {
            handle.signals.any(&[Demand::Terminate]).await;
            sleep(TERMINATION_DELAY_MAX).await;
        };
        let done = tokio::select! {
            biased;
            done = work => done,
            () = overdue => Err(WireError::Closed.into()),
        };
        *shield.cause.lock() = None;
        done
    }
}

impl SessionShared {
    pub(crate) fn check_interrupts(&self) -> SqlResult<()> {
        let is_asked = |demand| self.handle.upgrade().is_some_and(|handle| handle.signals.has(demand));
        if is_asked(Demand::Cancel) || is_asked(Demand::Terminate) {
            return Err(cancelled());
        }
        if self.deadline.lock().is_some_and(|deadline| deadline <= Instant::now()) {
            return Err(timed_out());
        }
        Ok(())
    }

    /// The budget of the session's statements, one after the other.
    pub(crate) fn budget(self: Arc<Self>, shield: Arc<CommitShield>) -> Arc<StatementBudget> {
        StatementBudget::new(0, move || {
            if shield.is_exempt.load(Ordering::Relaxed) {
                return Standing::Exempt;
            }
            self.check_interrupts()
                .map_or_else(|error| Standing::Interrupted(error.0.message), |()| Standing::Runs)
        })
    }

    /// For slow functions of libraries, which do not ask the budget.
    pub(crate) fn compute_unless_interrupted(&self, work: &mut dyn FnMut()) -> SqlResult<()> {
        self.check_interrupts()?;
        match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
            Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
            _ => work(),
        }
        Ok(())
    }
}

impl Session {
    /// Opens the budget for a message, whose text is parsed and planned before any statement runs.
    pub(crate) fn begin_message(&self) {
        let settings = self.shared.settings.lock();
        let derived = settings.derived();
        let started = || self.first_message.unwrap_or_else(Instant::now);
        *self.shared.deadline.lock() = derived.statement_timeout.map(|limit| started() + limit);

        self.budget.renew(derived.query_memory_bytes);
        self.shield.reset();
        self.handle.signals.begin_statement();
    }

    /// `statement`: the one that begins. `started`: from when `statement_timeout` counts, if it applies.
    pub(crate) fn interrupts(
        &self,
        wire: &Wire,
        statement: Option<&StatementKind>,
        started: Option<Instant>,
    ) -> Interrupts {
        let settings = self.shared.settings.lock();
        let derived = settings.derived();
        let deadline = started.zip(derived.statement_timeout).map(|(started, limit)| started + limit);
        let deadline =
            deadline.into_iter().chain(self.time_transaction(derived.transaction_timeout, started)).min();
        *self.shared.deadline.lock() = deadline;
        self.budget.renew(derived.query_memory_bytes);
        Interrupts {
            handle: self.handle.clone(),
            shield: self.shield.clone(),
            deadline,
            hangup: derived.connection_check_interval.map(|every| wire.hangup(every)).unwrap_or_default(),
            reporter: self.reporter(wire, statement),
        }
    }

    /// Waits until a committed schema change has taken effect everywhere. It goes on if the wait is interrupted.
    ///
    /// # Errors
    /// Why a job has failed; 40003 if one still runs.
    pub(crate) async fn await_schema_change(
        &mut self,
        schema: SchemaTransaction,
        committed: Option<Committed>,
        waiter: Waiter,
    ) -> SqlResult<()> {
        let names: Vec<String> = schema.jobs().iter().map(|job| job.id.to_string()).collect();
        let store = self.services.catalog.clone();
        let mut change = Box::pin(runtime::trace::carry(async move {
            if let Some(committed) = committed {
                committed.announce(&waiter.without_timeout()).await?;
            }
            store.committed(&schema, &waiter).await
        }));

        // Most changes wait for nothing. Without a task, the client hears of them before the other routers do.
        if let Some(done) = change.as_mut().now_or_never() {
            return self.report_change(done);
        }
        let cause = tokio::select! {
            biased;
            done = tokio::spawn(change) => {
                let done = done.map_err(|e| SqlError::internal(format!("the wait for a schema change ended: {e}")))?;
                return self.report_change(done);
            }
            cause = self.shield.interrupted() => cause,
        };

        // If this fails, the router finds the new catalog at its next poll.
        let _ = timeout(OWN_CATALOG_WAIT_MAX, self.services.catalog.refresh()).await;
        let detail = format!("The wait was interrupted: {}.", cause.0.message);
        let goes_on = match &names[..] {
            [] => {
                let text = "the schema change has committed, but other sessions may not go by it yet";
                self.notice(SqlError::warning(SqlState::WARNING, text).with_detail(detail));
                return Ok(());
            }
            [job] => format!("job {job} goes on"),
            _ => format!("jobs {} go on", names.join(", ")),
        };
        Err(SqlError::new(
            SqlState::STATEMENT_COMPLETION_UNKNOWN,
            format!("the transaction has committed, and {goes_on} with its schema change"),
        )
        .with_detail(detail)
        .with_hint("SHOW JOBS tells how it ends, and CANCEL JOB takes the change back."))
    }

    fn report_change(&mut self, done: SqlResult<Option<SqlError>>) -> SqlResult<()> {
        if let Some(warning) = done.map_err(|e| e.with_retry(Retry::Never))? {
            self.notice(warning);
        }
        Ok(())
    }
}
