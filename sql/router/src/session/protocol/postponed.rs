//! Pipelined INSERTs whose checks of unique and foreign keys share one call.
//!
//! Drivers send a batch as many executions before one Sync, and expect no answer in between. Consecutive plain INSERTs into one
//! table therefore only buffer their rows and their output. The checks follow before any other statement, and before output leaves:
//!
//! ```text
//! one batch finds all in order     the output stands
//! a violation, or a rival's lock   each statement is checked in turn, and waits as it would have alone
//! one of these checks fails        its error replaces the output from that statement on, and the block fails
//! ```
//! The statements after a failure have run, although the client learns that they were skipped. So they may have no effect that
//! outlasts a rollback, except gaps in sequences. They use the same table, so they take no table lock ahead of an earlier row lock.

use crate::session::Session;
use crate::session::execution::run::pause_before;
use crate::wire::socket::Mark;
use crate::wire::{Frontend, OUTPUT_BYTES_FLUSH, Wire, WireError};
use kv::Key;
use planner::calls::Calls;
use planner::plan::{PlanKind, Rel, RelKind};
use std::pin::pin;
use std::sync::Arc;
use tables::compiled::foreign_key::Checks;
use tables::compiled::{Compiled, CompiledKind};
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Duration, Instant, timeout};
use txn::{Savepoint, Transaction};

/// Statements that share a call.
const STATEMENTS_MAX: usize = 128;
/// Rows of one such statement. A larger one is worth a call of its own.
const ROWS_MAX: usize = 16;
/// How long the checks wait for the next message of a client that has not asked for output. psycopg sends each execution separately.
const MESSAGE_WAIT_MAX: Duration = Duration::from_millis(20);

/// An INSERT that has done all but its checks.
pub(crate) struct Unchecked {
    pub table_id: u32,
    pub text: Arc<str>,
    /// Where its results begin.
    pub output: Mark,
    pub foreign_keys: Option<Checks>,
    pub sequences: tables::sequence::Mark,
}

impl Unchecked {
    /// The entries of its parents, if one batch can ask for them.
    fn parents(&self) -> Option<&[Key]> {
        self.foreign_keys.as_ref().map_or(Some(&[]), Checks::parents)
    }
}

/// See the module. Invariant: while it has statements, the output and the transaction's writes are held.
#[derive(Default)]
pub(crate) struct Postponed {
    /// Each with the end of its writes.
    statements: Vec<(Unchecked, Savepoint)>,
    /// The running statement is part of a pipeline, and gives all its rows at once.
    is_pipelined: bool,
    /// The running statement, once its present attempt has left its checks.
    running: Option<Box<Unchecked>>,
    is_full: bool,
}

impl Postponed {
    pub fn is_empty(&self) -> bool {
        self.statements.is_empty()
    }

    /// Whether a message may be handled before the checks. Bind and Execute must also ask `must_precede`.
    pub fn lets_pass(message: &Frontend) -> bool {
        match message {
            Frontend::Parse { name, .. } | Frontend::Execute { portal: name, .. } => name.is_empty(),
            Frontend::Bind(bind) => bind.portal.is_empty(),
            Frontend::Describe { .. } => true,
            _ => false,
        }
    }

    /// Whether checks are open that this statement cannot share.
    pub fn must_precede(&self, compiled: &Compiled, rows_max: usize) -> bool {
        self.statements.first().is_some_and(|(first, _)| {
            plain_insert_into(compiled) != Some(first.table_id) || may_suspend(compiled, rows_max)
        })
    }

    /// The next message, unless the checks are due without one.
    pub async fn next_message(&self, wire: &mut Wire) -> Option<Result<Frontend, WireError>> {
        if self.is_full || wire.out.len() >= OUTPUT_BYTES_FLUSH {
            return None;
        }
        timeout(MESSAGE_WAIT_MAX, wire.next()).await.ok()
    }

    /// Begins a statement of the extended protocol.
    pub fn begin_execution(&mut self, wire: &Wire, compiled: &Compiled, rows_max: usize) {
        let is_alone = self.is_empty() && wire.next_asks_for_output();
        self.is_pipelined =
            !is_alone && plain_insert_into(compiled).is_some() && !may_suspend(compiled, rows_max);
    }

    /// Forgets the checks of an attempt that was taken back.
    pub fn begin_attempt(&mut self, wire: &mut Wire) {
        self.running = None;
        wire.is_held = !self.is_empty();
    }

    /// Whether the running statement should `offer` its checks. It may have been planned anew since its Bind.
    pub fn wants(&self, compiled: &Compiled) -> bool {
        self.is_pipelined && plain_insert_into(compiled).is_some()
    }

    /// Takes the checks of the running statement over, or gives them back if they could share no call.
    pub fn offer(&mut self, wire: &mut Wire, txn: &Transaction, insert: Unchecked) -> Option<Unchecked> {
        if self.is_empty() && !insert.parents().is_some_and(|parents| txn.can_share_checks(parents)) {
            return Some(insert);
        }
        (self.running, wire.is_held) = (Some(Box::new(insert)), true);
        None
    }

    /// Ends any statement of the client. `txn` is its transaction if the statement has succeeded.
    pub fn end_statement(&mut self, wire: &mut Wire, txn: Option<&Transaction>) {
        if let Some((insert, txn)) = self.running.take().zip(txn) {
            self.statements.push((*insert, txn.hold_writes()));
            self.is_full = self.statements.len() >= STATEMENTS_MAX || txn.is_buffer_full();
        }
        (self.is_pipelined, wire.is_held) = (false, !self.is_empty());
    }
}

/// The table of an INSERT that reads nothing, runs no routine, and has only checks that later rows cannot affect.
fn plain_insert_into(compiled: &Compiled) -> Option<u32> {
    let plan = &compiled.plan;
    let (PlanKind::Insert(insert), CompiledKind::Write { write, .. }) = (&plan.kind, &compiled.kind) else {
        return None;
    };
    let table = &insert.table.descriptor;

    let is_plain = insert.on_conflict.is_none()
        && is_short_list(&insert.source)
        && plan.calls <= Calls::Sequence
        && plan.slots.is_empty()
        && plan.steps.is_empty()
        && !(plan.fires_triggers || plan.needs_backends || write.asks_queries());
    let may_be_own_parent = |id: u32| id == insert.table.id || table.referenced_above().contains(&id);
    let has_other_checks = table.is_partitioned()
        || table.foreign_keys.iter().any(|key| may_be_own_parent(key.parent_id))
        || !write.codec.checks_only_own_entries();
    (is_plain && !has_other_checks).then_some(insert.table.id)
}

fn is_short_list(source: &Rel) -> bool {
    match &source.kind {
        RelKind::Values(rows) => rows.len() <= ROWS_MAX,
        RelKind::Project { input, .. } => is_short_list(input),
        _ => false,
    }
}

/// JDBC limits a statement without results to one row.
fn may_suspend(compiled: &Compiled, rows_max: usize) -> bool {
    rows_max != 0 && !compiled.fields.is_empty()
}

/// The postponed statements while their checks run.
pub(crate) struct Checker<'s> {
    session: &'s mut Session,
    wire: &'s mut Wire,
    txn: Transaction,
    statements: Vec<(Unchecked, Savepoint)>,
}

impl<'s> Checker<'s> {
    /// # Panics
    /// No check is postponed.
    pub fn new(session: &'s mut Session, wire: &'s mut Wire) -> Checker<'s> {
        let Postponed { statements, .. } = std::mem::take(&mut session.postponed);
        assert!(!statements.is_empty() && wire.is_held, "output is held while checks are postponed");
        let txn = session.txn.txn.clone().expect("a transaction outlasts its postponed checks");
        wire.is_held = false;
        Checker { session, wire, txn, statements }
    }

    /// Makes the checks.
    ///
    /// # Errors
    /// That of the first statement that fails, whose output has been taken back with all later output. The block must fail.
    pub async fn check(mut self) -> SqlResult<()> {
        let are_checked = self.try_together().await.map_err(|error| self.fail_at(0, error))?;
        for number in 0..self.statements.len() {
            // The end of the last statement also sends a full buffer.
            let is_last = number + 1 == self.statements.len();
            if is_last {
                self.txn.release_writes();
            } else {
                self.txn.limit_checks(self.statements[number].1);
            }

            let foreign_keys = self.statements[number].0.foreign_keys.take();
            if is_last || !are_checked {
                let checked = self.check_alone(number, foreign_keys.as_ref().filter(|_| !are_checked)).await;
                checked.map_err(|error| self.fail_at(number, error))?;
            }
            if let Some(checks) = foreign_keys {
                checks
                    .defer_rest(&mut self.session.txn.deferred)
                    .map_err(|error| self.fail_at(number, error))?;
            }
        }

        // The message at hand begins only now, and the catalog may have changed during a wait.
        self.session.first_message = self.session.first_message.map(|_| Instant::now());
        self.session.loading.is_confirmed = false;
        self.session.begin_message();
        Ok(())
    }

    /// The error for the client when a later message has failed with `later`.
    pub async fn first_error(mut self, later: SqlError) -> SqlError {
        // An interrupted session must not begin to wait, so the interruption counts for the first statement that is not complete.
        let is_interrupted = [SqlState::QUERY_CANCELED, SqlState::DEADLOCK_DETECTED].contains(&later.code());
        let (_, end) = self.statements[self.statements.len() - 1];
        if is_interrupted || later.is_fatal() || self.txn.rollback_to(end).is_err() {
            return self.fail_at(0, later);
        }
        self.check().await.err().unwrap_or(later)
    }

    async fn try_together(&mut self) -> SqlResult<bool> {
        let lists: Option<Vec<_>> = self.statements.iter().map(|(insert, _)| insert.parents()).collect();
        let Some(parents) = lists.filter(|lists| lists.len() > 1).map(|lists| lists.concat()) else {
            return Ok(false);
        };

        self.session.begin_statement();
        let txn = &self.txn;
        let checking = pin!(async { Ok(txn.try_held_checks(&parents).await?) });
        let interrupts = self.session.interrupts(self.wire, None, Some(Instant::now()));
        interrupts.guard(checking).await
    }

    /// Checks one statement under timeouts of its own. A retry repeats only the checks, since the rows depend on no read.
    async fn check_alone(&mut self, number: usize, foreign_keys: Option<&Checks>) -> SqlResult<()> {
        let (session, txn) = (&mut *self.session, &self.txn);
        let (text, now) = (&self.statements[number].0.text, session.now_micros());
        session.shared.activity.lock().run(text, now, Some(session.txn.start_micros));

        let interrupts = session.interrupts(self.wire, None, Some(Instant::now()));
        let checking = pin!(async {
            let mut attempt = 1;
            loop {
                session.begin_statement();
                let checked = match foreign_keys {
                    Some(checks) => checks.run().await,
                    None => txn.end_statement().await.map_err(SqlError::from),
                };
                match checked.map_err(|error| session.name_conflict(error)) {
                    Err(error) if attempt < session.attempts_max() => session.recover(error, false).await?,
                    checked => return checked,
                }
                attempt += 1;
                pause_before(&session.services.db, attempt).await;
            }
        });
        interrupts.guard(checking).await
    }

    fn fail_at(&mut self, number: usize, error: SqlError) -> SqlError {
        let (insert, _) = &self.statements[number];
        let is_unseen = self.wire.take_back(insert.output);
        assert!(is_unseen, "no output leaves before the checks of its statement");

        self.session.shared.sequences.lock().return_to(&insert.sequences);
        self.txn.release_writes();
        error
    }
}
