//! DO and CALL, and the COMMIT and ROLLBACK within them.
//!
//! What has committed never runs again. So the machines are copied whenever a transaction ends, and another attempt at the next
//! transaction goes on from the copies.

use super::entry::Entry;
use super::frames::{Manner, Resumption};
use super::reports;
use crate::session::Session;
use crate::session::execution::attempt::Attempt;
use crate::session::execution::run::{Bound, Finished, Mode, pause_before};
use crate::session::execution::source::Source;
use crate::session::plans::prepared::Verb;
use crate::session::transactions::transaction::Block;
use crate::wire::Wire;
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use planner::parse::Statement;
use planner::parse::ddl::IsolationLevel;
use planner::plan::Procedure;
use planner::routine::{Answer, Definition, Invocation, Machine, Report, Returned, Rows, languages};
use std::sync::Arc;
use tables::compiled::Compiled;
use tables::compiled::eval::{Env, eval_all_hosted};
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tables::host::Host;
use tables::query::RowBatch;
use tables::rights::Allowed;
use txn::Verdict;

/// What CALL gives of a procedure with outputs.
fn row_of(returned: Returned) -> RowBatch {
    match returned {
        Returned::Value(Datum::Record(outputs)) => vec![outputs.to_vec()],
        _ => Vec::new(),
    }
}

fn check_language(name: &str) -> SqlResult<()> {
    match name {
        "plpgsql" => Ok(()),
        "sql" | "c" | "internal" | "wasm" => {
            Err(SqlError::unsupported(format!("language \"{name}\" does not support inline code execution")))
        }
        _ => Err(SqlError::new(SqlState::UNDEFINED_OBJECT, format!("language \"{name}\" does not exist"))),
    }
}

/// An error in the text of a block points into its DO.
fn placed_in(statement: &Statement, body: &str, mut error: SqlError) -> SqlError {
    let fields = &mut *error.0;
    if fields.query.as_deref() == Some(body) {
        let mut report =
            Report { position: fields.position, query: fields.query.take(), ..Report::default() };
        report.place_in(&statement.text);
        let offset = if report.query.is_none() { statement.offset } else { 0 };
        (fields.position, fields.query) = (report.position.map(|at| at + offset), report.query);
    }
    error
}

impl Session {
    /// DO.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn run_block(
        &mut self,
        statement: &Statement,
        (language, body): (Option<&str>, &str),
        mode: Mode,
    ) -> SqlResult<()> {
        language.map_or(Ok(()), check_language)?;
        let compiled = {
            let setting = |name: &str| self.shared.settings.lock().get(name);
            languages()?.compile(Definition::block(body.into()), &setting)
        };
        let placed = |error| placed_in(statement, body, error);
        let program = compiled.map_err(reports::of_failure).map_err(placed)?;

        let may_commit = self.may_lend_commit(mode);
        self.enter_frame(Manner { may_commit, ..Manner::default() })?;
        let machine = program.start(Invocation { may_commit, ..Invocation::default() });
        let done = self.run_machine(machine, Answer::Done).await.map_err(placed);
        let done = self.end_frame(done).await;
        self.complete_procedure(done, mode).await.map(drop)
    }

    /// CALL.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn call_procedure(
        &mut self,
        wire: &mut Wire,
        (compiled, procedure): (&Allowed<Arc<Compiled>>, &Procedure),
        bound: &Bound,
        ctx: &EvalContext,
        mode: Mode,
    ) -> SqlResult<Finished> {
        let (catalog, may_commit) = (self.shared.catalog(), self.may_lend_commit(mode));
        self.prepare_reading(&compiled.plan, &catalog).await?;
        self.begin_statement();
        let env = Env { ctx, params: &bound.params, slots: &[] };
        let arguments = self.serving(Host::of(ctx), eval_all_hosted(&procedure.args, &[], env)).await?;

        let invocation = Invocation { arguments, may_commit, ..Invocation::default() };
        let done =
            self.run_routine(Entry { callee: &procedure.callee, invocation, role: None, caller: None }).await;
        let returned = self.complete_procedure(done, mode).await?;
        if compiled.fields.is_empty() {
            return Ok(Finished::Tag("CALL".into()));
        }

        let (source, verb) = (Source::Rows(Some(row_of(returned))), Verb::Fixed("CALL".to_owned()));
        let given = self.give_rows(wire, compiled, bound, mode, ctx, source, verb).await;
        given.map_err(|error| if mode.autocommit { error.with_retry(Retry::Never) } else { error })
    }

    /// Whether the present CALL or DO may end the transaction. It may not after BEGIN, or among several statements of a simple query.
    fn may_lend_commit(&mut self, mode: Mode) -> bool {
        if self.frames.is_nested() {
            return std::mem::take(&mut self.frames.innermost().lends_commit);
        }
        mode.autocommit || !mode.describe && self.txn.block == Block::Implicit
    }

    /// COMMIT or ROLLBACK in the innermost routine. The next transaction has begun afterwards.
    pub(super) async fn end_for_procedure(&mut self, verdict: Verdict, chain: bool) -> SqlResult<()> {
        if !self.frames.innermost().manner.may_commit || self.frames.has_handlers() {
            return Err(SqlError::new(
                SqlState::INVALID_TRANSACTION_TERMINATION,
                "invalid transaction termination",
            ));
        }
        let chained = chain.then(|| (self.shared.settings.lock().isolation(), self.txn.read_only));

        if matches!(verdict, Verdict::RollBack) {
            self.report_earlier_duplicate().await?;
        }

        // A failed commit also loses the earlier statements of the client's batch, which a retry would not repeat.
        self.frames.history().is_final |= self.txn.statements > 0;
        self.frames.history().endings += 1;
        match verdict {
            Verdict::Commit => self.commit().await?,
            Verdict::RollBack => self.rollback().await,
        }

        // The transaction has ended, so an interruption from here on must not run the whole statement again.
        self.frames.history().is_final = true;
        self.end_draws().await;
        self.settle_locks().await;

        let copy =
            |frame: &super::frames::Frame| Some((frame.machine.as_ref()?.fork(), frame.manner.clone()));
        let machines = self.frames.stack.iter().filter_map(copy).collect();
        let attempt = Attempt::begin(self);
        let history = self.frames.history();
        history.resumption = Some(Arc::new(Resumption { machines, chained, attempt }));
        (history.is_final, history.has_open_conditions, history.writes) = (false, false, 0);
        history.writers.clear();
        history.opened_cursors.clear();

        self.attempt = 1;
        self.begin_next(chained);
        self.shield.reopen()
    }

    fn begin_next(&mut self, chained: Option<(IsolationLevel, bool)>) {
        self.begin_block(Block::Implicit);
        if let Some((level, read_only)) = chained {
            self.txn.read_only = read_only;
            self.shared.settings.lock().levels.of_block = Some(level);
        }
    }

    /// Commits a client's CALL or DO that is a transaction by itself, and tries its last transaction until that succeeds.
    async fn complete_procedure(&mut self, mut done: SqlResult<Returned>, mode: Mode) -> SqlResult<Returned> {
        if self.frames.is_nested() {
            return done;
        }
        loop {
            if done.is_ok() && mode.autocommit {
                done = self.commit().await.and(done);
            }
            let resumption = self.frames.history().resumption.clone();
            let (error, resumption) = match (done, resumption) {
                (Err(error), Some(resumption)) => (error, resumption),
                (done, _) => return done,
            };

            self.prepare_resumption(error, &resumption).await?;
            done = self.resume_machines(&resumption.machines).await;
        }
    }

    /// Takes back the transaction that has failed with `error`, and begins another.
    ///
    /// # Errors
    /// `error`, if that would not help.
    async fn prepare_resumption(&mut self, error: SqlError, resumption: &Resumption) -> SqlResult<()> {
        let has_lacked = self.loading.wanted.grow(self.database_id)?;
        let may_help = has_lacked || matches!(error.retry(), Retry::Restart(_) | Retry::NewCatalog);
        if !may_help || self.frames.history().is_final || self.attempt >= self.attempts_max() {
            return Err(error);
        }

        self.attempt += 1;
        self.frames.history().endings += 1;
        self.rollback().await;
        if !Box::pin(resumption.attempt.regain_locks(self)).await? {
            return Err(error);
        }
        resumption.attempt.undo(self);
        self.shared.locks.lock().check_held()?;

        self.begin_next(resumption.chained);
        match error.retry() {
            Retry::Restart(at) => self.txn.not_before = at,
            _ => _ = self.services.catalog.refresh().await?,
        }
        self.services.metrics.retries.inc();
        pause_before(&self.services.db, self.attempt).await;
        Ok(())
    }

    /// Each machine but the last waits for the CALL or DO of the next.
    fn resume_machines<'a>(
        &'a mut self,
        machines: &'a [(Box<dyn Machine>, Manner)],
    ) -> BoxFuture<'a, SqlResult<Returned>> {
        Box::pin(async move {
            let [(machine, manner), inner @ ..] = machines else {
                return Err(SqlError::internal("no procedure was running at a commit"));
            };
            self.push_frame(manner.clone());
            self.frames.innermost().machine = Some(machine.fork());

            let answer = match inner.first() {
                None => Answer::Done,
                Some((_, callee)) => match self.resume_machines(inner).await {
                    Ok(returned) => Answer::Rows(Rows {
                        columns: callee.outputs.clone(),
                        rows: row_of(returned),
                        count: 0,
                    }),
                    Err(error) => Answer::Failed(self.failure(error)),
                },
            };
            let done = self.drive(answer).await;
            self.end_frame(done).await
        })
    }
}
