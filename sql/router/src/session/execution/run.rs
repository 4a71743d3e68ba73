//! One statement: planned, allowed, and tried until it succeeds or must fail.

use super::attempt::Attempt;
use super::small_query::SmallRun;
use super::source::Source;
use super::write::WriteInput;
use crate::session::Session;
use crate::session::monitoring::audit::Outcome;
use crate::session::plans::prepared::{Choice, Prepared, Suspended, Verb};
use crate::session::transactions::transaction::Block;
use crate::wire::{Wire, WireError, backend};
use datum::Datum;
use futures::future::BoxFuture;
use planner::parse::ast::{ExplainResidency, StatementKind};
use planner::plan::{Plan, PlanKind};
use planner::{CatalogView, Relation, policy};
use schema::check_by_row;
use std::borrow::Cow;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tables::SessionCatalog;
use tables::compiled::{Compiled, CompiledKind, Reader};
use tables::error::{Retry, Severity, SqlError, SqlResult, SqlState};
use tables::rights::row_details::with_given_values;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How often a statement is tried.
const ATTEMPTS_MAX: u32 = 60;
/// The same under READ COMMITTED, where each attempt keeps the locks that it has got.
const READ_COMMITTED_ATTEMPTS_MAX: u32 = 1_000;
/// Attempts without a pause between them.
const ATTEMPTS_AT_ONCE: u32 = 3;
const PAUSE_MS_MAX: u64 = 100;

/// How the results of a statement go out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mode {
    /// RowDescription comes first (simple protocol).
    pub describe: bool,
    /// 0: all.
    pub rows_max: usize,
    /// The statement is a transaction by itself.
    pub autocommit: bool,
    /// Rows are counted and not given out (EXPLAIN ANALYZE).
    pub discard: bool,
}

/// Waits for a random time that grows with the attempts, so that those who disturb each other fall out of step.
pub(crate) async fn pause_before(db: &txn::Db, attempt: u32) {
    if attempt > ATTEMPTS_AT_ONCE {
        let most = (1u64 << (attempt - ATTEMPTS_AT_ONCE).min(7)).min(PAUSE_MS_MAX);
        tokio::time::sleep(Duration::from_millis(db.entropy().below(most + 1))).await;
    }
}

/// What an attempt left.
pub(crate) enum Finished {
    Tag(Cow<'static, str>),
    Suspended(Box<Suspended>),
    /// Rows are written and the tag too.
    Written,
}

impl Finished {
    pub fn tag(tag: String) -> Finished {
        Finished::Tag(tag.into())
    }
}

impl From<WireError> for SqlError {
    fn from(e: WireError) -> SqlError {
        let mut error = SqlError::fatal(SqlState::PROTOCOL_VIOLATION, e.to_string());
        error.0.context = Some(crate::session::protocol::connection::GONE.to_owned());
        error
    }
}

/// A statement with its parameters.
#[derive(Clone)]
pub(crate) struct Bound {
    pub prepared: Arc<Prepared>,
    pub params: Arc<[Datum]>,
    pub formats: Vec<i16>,
}

impl Bound {
    /// With the parameters of the chosen plan.
    fn for_choice(&self, choice: &Choice) -> Cow<'_, Bound> {
        match &choice.constants {
            Some(constants) => Cow::Owned(Bound { params: constants.clone(), ..self.clone() }),
            None => Cow::Borrowed(self),
        }
    }
}

impl Session {
    /// Runs a statement to its end (or to `rows_max`), and writes its results. On error the rows before it stay in the output,
    /// unless it is a conflict, and the transaction knows that it failed.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn run(
        &mut self,
        wire: &mut Wire,
        bound: &Bound,
        mode: Mode,
    ) -> SqlResult<Option<Box<Suspended>>> {
        let started = Instant::now();
        let block_start = self.in_block().then_some(self.txn.start_micros);
        self.statement_micros = self.now_micros();
        self.shared.activity.lock().run(&bound.prepared.statement.text, self.statement_micros, block_start);
        let timed_from = self.first_message.take().unwrap_or(started);
        self.log_statement(&bound.prepared.statement);
        let audited = self.begin_audit(&bound.prepared);
        self.reads.begin_statement();
        self.begin_watch(&bound.prepared.statement);

        if self.txn.opening.is_none() {
            self.fix_snapshot(); // of a portal that was bound and not executed
        }
        self.shared.settings.lock().exported = None;
        let result = self.run_guarded(wire, bound, mode, timed_from).await;
        self.postponed.end_statement(wire, self.txn.txn.as_ref().filter(|_| result.is_ok()));
        self.fix_snapshot();
        if matches!(result, Ok(None)) {
            self.release_children();
        }

        self.follow_asked_read_only();
        self.txn.opening = None;
        (self.loading.is_repeatable, self.loading.is_confirmed) = (false, false);
        self.audit(&bound.prepared.statement, result.as_ref().err());
        let outcome = match &result {
            Ok(None) => Outcome::Finished { rows: self.tagged_rows },
            Ok(Some(rest)) => Outcome::Suspended { rows: Some(rest.count) },
            Err(error) => Outcome::Failed(error),
        };
        self.end_audit(audited, outcome);
        self.traces.note_execution(matches!(result, Ok(None)).then_some(self.tagged_rows));
        self.end_draws().await;
        self.settle_locks().await;
        self.await_signals(wire).await;

        let took = started.elapsed();
        self.services.metrics.statement_seconds.observe(took.as_secs_f64());
        self.counters.active_micros.add(took.as_micros() as u64);

        let (ran, watch) = (self.ran.take(), self.take_watch());
        match result {
            Ok(mut suspended) => {
                if let Some(watch) = watch {
                    self.end_watch(wire, watch, took, suspended.as_deref_mut());
                }
                self.track(&bound.prepared, ran.as_deref(), took, suspended.as_deref_mut());
                if self.txn.txn.is_some() {
                    self.txn.statements += 1;
                }
                if self.txn.as_of_statement && self.txn.block == Block::Implicit && suspended.is_none() {
                    Box::pin(self.commit()).await?;
                }
                Ok(suspended)
            }
            Err(e) => {
                let e = if mode.autocommit { e } else { self.doubt_if_deferred(e) };
                let e = self.or_postponed_error(wire, e).await;
                self.fail().await;
                Err(e)
            }
        }
    }

    /// The first statement of a transaction begins anew if it is cut off for the sake of a schema change.
    async fn run_guarded(
        &mut self,
        wire: &mut Wire,
        bound: &Bound,
        mode: Mode,
        timed_from: Instant,
    ) -> SqlResult<Option<Box<Suspended>>> {
        let is_first = self.txn.statements == 0 && !self.has_savepoints();
        let mut attempts_left = if is_first { ATTEMPTS_MAX } else { 0 };
        let attempt = Attempt::begin(self);
        loop {
            let result = self
                .interrupts(wire, Some(&bound.prepared.statement.kind), Some(timed_from))
                .guard(pin!(self.run_attempts(wire, bound, mode, &attempt)))
                .await;
            if !self.abandon_routines()
                || !result.as_ref().is_err_and(crate::session::ddl::waits::is_deadlock)
                || attempts_left == 0
                || wire.sent_since_mark()
            {
                return result;
            }

            attempts_left -= 1;
            wire.reset_to_mark();
            attempt.undo(self);
            self.begin_anew(kv::Timestamp::ZERO).await;
        }
    }

    /// `attempts_max` bounds the retries after conflicts, and `Wanted::grow` those after catalog cache misses.
    async fn run_attempts(
        &mut self,
        wire: &mut Wire,
        bound: &Bound,
        mode: Mode,
        attempt: &Attempt,
    ) -> SqlResult<Option<Box<Suspended>>> {
        wire.set_mark();
        if !self.services.controller.passes() {
            Box::pin(self.await_admission(bound)).await?;
        }

        self.resume_lock_wait().await?;
        self.loading.wanted.clear();
        self.attempt = 1;
        let mut has_stopped_deferring = false;
        loop {
            self.loading.is_repeatable = true;
            self.shared.forget_waits();
            self.shared.locks.lock().check_held()?;
            self.ran = None;
            self.postponed.begin_attempt(wire);
            let attempted = match self.shortcut(&bound.prepared, Some(&bound.params)) {
                Some((shortcut, choice)) => {
                    self.note_choice(&bound.prepared, &choice, &bound.params);
                    self.attempt_short(wire, &bound.for_choice(&choice), mode, &shortcut).await
                }
                None => self.attempt_in_full(wire, bound, mode).await,
            };
            let mut attempted = self.budget.upheld().map_err(SqlError::from).and(attempted);
            let has_lock_calls = self.shared.locks.lock().counts.has_called();
            if attempted.is_ok() && has_lock_calls {
                Box::pin(self.finish_lock_calls()).await;
                if !wire.sent_since_mark() {
                    attempted = self.check_holder_seen().and(attempted);
                }
            }
            let attempted = self.end_attempt(attempted).await;
            self.loading.is_confirmed = false;
            if self.take_back_for_lacks(wire, attempt)? {
                continue;
            }

            if attempted.is_ok() && has_lock_calls {
                self.take_notices(wire);
            }
            let error = match attempted {
                Ok(Finished::Tag(tag)) => {
                    self.take_notices(wire);
                    backend::command_complete(&mut wire.out, &tag);
                    self.tagged_rows = crate::session::monitoring::tracking::rows_of(&tag);
                    return Ok(None);
                }
                Ok(Finished::Written) => return Ok(None),
                Ok(Finished::Suspended(rest)) => return Ok(Some(rest)),
                Err(e) => e,
            };
            self.count_uncertainty(&error);
            if wire.sent_since_mark() || error.retry() == Retry::Never {
                return Err(error);
            }
            // Another attempt, if the error allows: the client has seen nothing.
            wire.reset_to_mark();
            attempt.undo(self);
            match error.retry() {
                Retry::WithLocks if !has_stopped_deferring => has_stopped_deferring = true,
                _ if self.attempt >= self.attempts_max() => return Err(error),
                _ => self.attempt += 1,
            }
            let _span = crate::session::monitoring::traces::retry(&error, self.attempt);
            self.recover(error, true).await?;
            self.services.metrics.retries.inc();
            pause_before(&self.services.db, self.attempt).await;
        }
    }

    pub(crate) fn attempts_max(&self) -> u32 {
        if self.isolation() == txn::Isolation::ReadCommitted {
            READ_COMMITTED_ATTEMPTS_MAX
        } else {
            ATTEMPTS_MAX
        }
    }

    /// Takes an attempt back, whatever came of it, if the catalog has not answered all its look-ups. Says whether it did.
    fn take_back_for_lacks(&mut self, wire: &mut Wire, attempt: &Attempt) -> SqlResult<bool> {
        if !std::mem::take(&mut self.loading.is_repeatable) {
            return Ok(false);
        }
        if wire.sent_since_mark() {
            self.loading.wanted.lacks.check()?;
        }
        if !self.loading.wanted.grow(self.database_id)? {
            return Ok(false);
        }

        wire.reset_to_mark();
        attempt.undo(self);
        self.take_back_statement()?;
        Ok(true)
    }

    /// Marks the point to which another attempt returns. What the transaction has read and written before it stays.
    pub(crate) fn begin_statement(&mut self) {
        let Some(txn) = &self.txn.txn else { return };
        if let Some(earlier) = self.txn.statement_start.replace(txn.savepoint_keeping_locks()) {
            txn.release(earlier);
        }

        // Besides SET, also RESET, `set_config` and ROLLBACK TO change the timeouts.
        let [lock_ms, statement_ms] = self.timeouts_ms();
        txn.set_lock_timeout_ms(lock_ms);
        txn.set_statement_timeout_ms(statement_ms);
        txn.begin_statement();
    }

    /// Takes back the writes of an attempt whose catalog was incomplete or outdated.
    pub(crate) fn take_back_statement(&mut self) -> SqlResult<()> {
        if let (Some(txn), Some(savepoint)) = (&self.txn.txn, self.txn.statement_start) {
            txn.rollback_to(savepoint)?;
        }
        Ok(())
    }

    /// Call it before values are allocated. Counters move and restart while nobody uses them, and a plan does not list the sequences
    /// that its functions name.
    ///
    /// # Errors
    /// 55P03, 40P01; 40001, which asks for another attempt, if the sequence has changed.
    pub(crate) async fn use_sequence(&mut self, id: u32) -> SqlResult<()> {
        let (catalog, used) = (self.shared.catalog(), schema::Use::read(id));
        if !self.txn.schema.has_changed(id) && !self.txn.uses.held().contains(&used) {
            Box::pin(self.enter(&[used], &catalog.snapshot)).await?;
        }
        Ok(())
    }

    /// Gives a sequence a block of values.
    ///
    /// # Errors
    /// 2200H at the limit of the sequence; as `use_sequence`.
    pub(crate) async fn fetch_block(&mut self, id: u32) -> SqlResult<()> {
        self.use_sequence(id).await?;

        let catalog = self.shared.catalog();
        let sequence = catalog.snapshot.sequence(id).map(|s| s.1.clone());
        let sequence = sequence
            .ok_or_else(|| SqlError::new(SqlState::UNDEFINED_TABLE, "the sequence does not exist"))?;
        let (shared, version) = (self.shared.clone(), self.shared.catalog().snapshot.cluster_version);
        tables::sequence::fetch(&self.services.db, &shared.sequences, id, &sequence, version).await
    }

    /// Ends a statement's use of sequences.
    pub(crate) async fn end_draws(&self) {
        if self.shared.sequences.lock().has_unused() {
            let (db, catalog) = (&self.services.db, self.shared.catalog().snapshot.clone());
            Box::pin(tables::sequence::give_back_unused(db, &self.shared.sequences, &catalog)).await;
        }
        self.shared.sequences.lock().end_statement();
    }

    /// The statement that EXECUTE names, as part of an attempt at EXECUTE; gives its tag unless it is written.
    ///
    /// # Errors
    /// As `attempt`.
    pub(crate) fn attempt_inner<'a>(
        &'a mut self,
        wire: &'a mut Wire,
        bound: &'a Bound,
        mode: Mode,
    ) -> BoxFuture<'a, SqlResult<Option<String>>> {
        Box::pin(async move {
            let mode = Mode { rows_max: 0, ..mode };
            match self.attempt_in_full(wire, bound, mode).await? {
                Finished::Tag(tag) => {
                    self.audit_inner_tag(&tag);
                    Ok(Some(tag.into_owned()))
                }
                Finished::Written => Ok(None),
                Finished::Suspended(_) => Err(SqlError::internal("all rows were wanted")),
            }
        })
    }

    /// A policy that EXPLAIN RESIDENCY tries may be one that the table cannot follow, whatever the module says of its rows.
    fn warn_of_key(&mut self, catalog: &SessionCatalog, explained: &ExplainResidency) {
        let name = &explained.table;
        let (Some(Relation::Table(table)), Some(module), Some(database)) = (
            catalog.relation(name.schema.as_deref(), &name.name),
            catalog.policy_module(&explained.module),
            catalog.snapshot.database_by_id(catalog.database_id),
        ) else {
            return;
        };

        let table = &*table.descriptor;
        let mut names: Vec<String> = explained.columns.iter().map(|(name, _)| name.clone()).collect();
        if names.is_empty() {
            names.extend(
                policy::all_uses(table)
                    .filter(|used| used.module == module)
                    .take(1)
                    .flat_map(|used| used.columns),
            );
        }
        let columns: Vec<_> = names.iter().filter_map(|name| table.column_by_name(name)).collect();
        let region_sql = policy::call_sql(policy::Purpose::Region, module, &columns);
        if let Err(error) = check_by_row(catalog.snapshot.cluster_version, database, table, &region_sql) {
            self.notice(error.with_severity(Severity::Warning));
        }
    }

    /// An attempt at any statement. Its large state lies on the heap, away from the path of short statements.
    #[inline(never)]
    pub(crate) fn attempt_in_full<'a>(
        &'a mut self,
        wire: &'a mut Wire,
        bound: &'a Bound,
        mode: Mode,
    ) -> BoxFuture<'a, SqlResult<Finished>> {
        runtime::boxed(move || async move {
            let token = CancellationToken::new();
            let guard = token.clone().drop_guard();
            let mut finished = self.attempt(wire, bound, mode, &token).await?;

            // The query goes on behind a portal whose rows are not all given out.
            if let Finished::Suspended(rest) = &mut finished {
                rest.guard = Some(guard);
            }
            Ok(finished)
        })
    }

    async fn attempt(
        &mut self,
        wire: &mut Wire,
        bound: &Bound,
        mode: Mode,
        token: &CancellationToken,
    ) -> SqlResult<Finished> {
        if self.txn.failed && !ends_block(&bound.prepared) {
            return Err(failed_block());
        }
        // From here on a restart forgets what was read since: that must not be what earlier statements have read.
        self.begin_statement();
        let (time, mut catalog, mut choice) =
            self.planned_in_time(&bound.prepared, Some(&bound.params)).await?;
        let parameters = choice.constants.as_ref().unwrap_or(&bound.params);
        if time.is_none() && self.catch_up_for(&choice.planned.compiled.plan, &catalog, parameters).await {
            (catalog, choice) = self.planned(&bound.prepared, Some(&bound.params), time).await?;
        }
        self.note_choice(&bound.prepared, &choice, &bound.params);
        let (bound, compiled) = (&*bound.for_choice(&choice), choice.planned.compiled.clone());
        let ctx = self.hosted(self.eval_context(), &compiled.plan);
        let road = road(&compiled, self.small_run(&compiled, &bound.prepared, &catalog));
        self.services.metrics.statements.with_label_values(&[kind(&compiled.plan), road]).inc();
        self.audit_plan(&bound.prepared, &compiled.plan);
        let compiled = catalog.allow(compiled)?;
        compiled.plan.check_constants(&ctx)?;
        if let StatementKind::ExplainResidency(explained) = &bound.prepared.statement.kind {
            self.warn_of_key(&catalog, explained);
        }
        self.read_past(time, &compiled.plan, &catalog).await?;
        self.shared.read_only.store(self.txn.read_only, std::sync::atomic::Ordering::Relaxed);
        // `use_plan` holds these tables too. Notices do not depend on this earlier call.
        if self.txn.schema.has_changes() && !matches!(compiled.kind, CompiledKind::Other) {
            Box::pin(self.hold_altered(&compiled.plan, &catalog.snapshot)).await?;
        }
        match (&compiled.plan.kind, &compiled.kind) {
            _ if bound.prepared.statement.kind.open_current_of().is_some() => {
                Box::pin(self.write_current(wire, &compiled.plan, bound, mode)).await
            }
            _ if !compiled.steps.is_empty() => {
                let query = self.query_context(bound, &catalog, &ctx, token);
                Box::pin(self.run_steps(wire, &compiled, bound, mode, query)).await
            }
            (PlanKind::Empty, _) => {
                backend::empty_query(&mut wire.out);
                Ok(Finished::Written)
            }
            (PlanKind::Session(command), _) => {
                let done = self.control(wire, &catalog, command, bound, &compiled, mode).await?;
                Ok(done.map_or(Finished::Written, Finished::tag))
            }
            (PlanKind::Call(procedure), _) => {
                Box::pin(self.call_procedure(wire, (&compiled, procedure), bound, &ctx, mode)).await
            }
            (PlanKind::Ddl(ddl), _) => {
                Box::pin(self.change_schema(wire, &catalog, ddl, (bound, &compiled.plan), mode))
                    .await
                    .map(Finished::tag)
            }
            (PlanKind::Explain(e), _) => {
                let rows = Box::pin(self.explain(wire, e, bound, &catalog, mode)).await?;
                let (source, verb) = (Source::Rows(Some(rows)), Verb::Fixed("EXPLAIN".to_owned()));
                let given = self.give_rows(wire, &compiled, bound, mode, &ctx, source, verb).await;
                // What has committed is not run again.
                given.map_err(|error| if e.analyze { error.with_retry(Retry::Never) } else { error })
            }
            (_, CompiledKind::CopyFrom { .. }) => {
                let copied = self.copy_from(wire, &compiled, &catalog, &ctx, mode).await;
                copied.map(Finished::tag).map_err(|e| with_given_values(e, &bound.prepared.statement.kind))
            }
            (_, CompiledKind::CopyTo(reader)) => self
                .copy_to(wire, &compiled, reader, bound, &catalog, &ctx, token, mode)
                .await
                .map(Finished::tag),
            (PlanKind::Query(rel), CompiledKind::Query(reader)) => {
                let source = self.open(&compiled, rel, reader, bound, &catalog, &ctx, token).await?;
                self.give_rows(wire, &compiled, bound, mode, &ctx, source, Verb::Select).await
            }
            (_, CompiledKind::Write { write, source: reader }) => {
                let rel = match &compiled.plan.kind {
                    PlanKind::Insert(p) => &p.source,
                    PlanKind::Update(p) => &p.source,
                    PlanKind::Delete(p) => &p.source,
                    _ => return Err(SqlError::internal("a write without a source")),
                };
                let inherited = self.begin_guarding(&compiled.plan, bound);
                let opened = async {
                    let source = self.open(&compiled, rel, reader, bound, &catalog, &ctx, token).await?;
                    if !compiled.plan.kind.writes_by_slots() {
                        return Ok((source, Arc::default()));
                    }
                    let query = self.query_context(bound, &catalog, &ctx, token);
                    let slots = Box::pin(self.slots_of_write(&compiled, &source, &query)).await?;
                    Ok((source, slots))
                };
                let (source, slots) = opened.await.map_err(|e| self.name_conflict(e))?;
                let queries = write.asks_queries().then(|| {
                    let txn = self.before_statement(&ctx);
                    let query = self.query_context(bound, &catalog, &ctx, token);
                    self.check_queries(compiled.plan.clone(), query, txn)
                });
                let input = WriteInput { write, source, slots, eval: ctx, queries, inherited };
                self.write_rows(wire, &compiled, bound, mode, input).await
            }
            _ => Err(SqlError::internal("a plan of no kind")),
        }
    }

    pub(crate) fn take_notices_of_functions(&mut self) {
        let of_functions = std::mem::take(&mut *self.shared.notices.lock());
        of_functions.into_iter().for_each(|text| self.notice(SqlError::notice(text)));
    }

    pub(crate) fn take_notices(&mut self, wire: &mut Wire) {
        self.take_notices_of_functions();
        for notice in self.shared.routine_notices.take_all().chain(self.notices.drain(..)) {
            wire.error(&notice);
        }
    }
    /// Whether statements run within a block.
    pub(crate) fn in_block(&self) -> bool {
        self.txn.block != Block::None
    }
}

/// Whether a statement may run in a failed block.
pub(crate) fn ends_block(prepared: &Prepared) -> bool {
    matches!(&prepared.statement.kind, StatementKind::Session(s) if super::control::ends_failed(s))
}

/// Never, without a deadline.
pub(crate) async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}

pub(crate) fn timed_out() -> SqlError {
    SqlError::new(SqlState::QUERY_CANCELED, "canceling statement due to statement timeout")
}
pub(crate) fn failed_block() -> SqlError {
    SqlError::new(
        SqlState::IN_FAILED_SQL_TRANSACTION,
        "current transaction is aborted, commands ignored until end of transaction block",
    )
}

pub(crate) fn kind(plan: &Plan) -> &'static str {
    match &plan.kind {
        _ if plan.steps.first_action.is_some() => "merge",
        PlanKind::Empty => "empty",
        PlanKind::Query(_) => "select",
        PlanKind::Insert(_) => "insert",
        PlanKind::Update(_) => "update",
        PlanKind::Delete(_) => "delete",
        PlanKind::CopyFrom(_) | PlanKind::CopyTo(_) => "copy",
        PlanKind::Explain(_) => "explain",
        PlanKind::Call(_) => "call",
        PlanKind::Ddl(_) => "ddl",
        PlanKind::Session(_) => "session",
    }
}

/// The executor in which a statement begins.
pub(crate) fn road(compiled: &Compiled, small: Option<SmallRun<'_>>) -> &'static str {
    match &compiled.kind {
        _ if small.is_some() => "compiled",
        CompiledKind::Query(Reader::Pipeline(_))
        | CompiledKind::Write { source: Reader::Pipeline(_), .. }
        | CompiledKind::CopyTo(Reader::Pipeline(_))
        | CompiledKind::CopyFrom { .. } => "compiled",
        CompiledKind::Query(Reader::Runner)
        | CompiledKind::Write { source: Reader::Runner, .. }
        | CompiledKind::CopyTo(Reader::Runner) => "datafusion",
        CompiledKind::Other => "router",
    }
}
