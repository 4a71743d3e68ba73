//! Runs a statement that writes more than once (`planner::steps`): WITH with writes in it, and MERGE.
//!
//! All steps read through one handle that sees the transaction as it was before the statement. Constraints are checked once, after
//! the last step. No row reaches the client before that, so a restart takes back all steps together.

use super::run::{Bound, Finished, Mode};
use super::source::Source;
use super::subqueries;
use crate::session::Session;
use crate::session::cursors::position::row_bytes;
use crate::session::plans::prepared::Verb;
use crate::wire::Wire;
use datum::Datum;
use planner::Scalar;
use planner::plan::{Plan, PlanKind, RelKind};

use std::sync::Arc;
use tables::compiled::changed_rows::ChangedRows;
use tables::compiled::foreign_key::{Changes, Scope};
use tables::compiled::modify::{Progress, Write};
use tables::compiled::triggers::Firing;
use tables::compiled::write::MovedEntries;
use tables::compiled::{Compiled, CompiledKind};
use tables::error::{Retry, SqlError, SqlResult};
use tables::host::Host;
use tables::query::{QueryContext, QueryError, RowBatch};
use tables::reads::Reads;
use tables::rights::Allowed;
use txn::Transaction;

/// One attempt at the statement.
struct Execution<'a> {
    compiled: &'a Compiled,
    /// With the rows that the steps so far have left.
    plan: Arc<Plan>,
    query: QueryContext,
    before_statement: Transaction,
    changed: ChangedRows,
    /// For the foreign keys, once a step has written a table that has some.
    scope: Option<Scope>,
    changes: Changes,
    firing: Option<Arc<Firing>>,
    /// What the updates of MERGE have moved. One of them may take a key that a later one gives up.
    moved: MovedEntries,
    held_bytes: usize,
    /// From `Session::begin_guarding`.
    inherited: Reads,
}

/// What a step has done.
#[derive(Default)]
struct Outcome {
    rows: RowBatch,
    written: u64,
}

impl Execution<'_> {
    /// Counts rows that stay in memory until the statement ends.
    fn hold(&mut self, rows: &[Vec<Datum>]) -> SqlResult<()> {
        self.held_bytes += rows.iter().map(|row| size_of::<Vec<Datum>>() + row_bytes(row)).sum::<usize>();
        if self.held_bytes > self.query.memory_bytes {
            return Err(QueryError::MemoryExceeded { limit_bytes: self.query.memory_bytes }.into());
        }
        Ok(())
    }

    fn fill(&mut self, cte: usize, rows: RowBatch) {
        let rel = &mut Arc::make_mut(&mut self.plan).ctes[cte].rel;
        let constants = |row: Vec<Datum>| {
            row.into_iter()
                .zip(&rel.columns)
                .map(|(value, column)| Scalar::constant(value, column.ty))
                .collect()
        };
        rel.kind = RelKind::Values(rows.into_iter().map(constants).collect());
    }
}

impl Session {
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn run_steps(
        &mut self,
        wire: &mut Wire,
        compiled: &Allowed<Arc<Compiled>>,
        bound: &Bound,
        mode: Mode,
        query: QueryContext,
    ) -> SqlResult<Finished> {
        let plan = &compiled.plan;
        self.prepare_reading(plan, &query.catalog).await?;
        let inherited = self.begin_guarding(plan, bound);
        self.track_reads(plan, &bound.params)?;
        // A write reads when it is executed, not when its portal was bound.
        self.txn.opening = None;
        let txn = self.begin_reading(plan, &query.catalog);
        let before_statement = txn.open_cursor(Some(&txn.cursor()));
        self.show_reading(&query.eval, &before_statement);
        if let Some(profile) = &query.profile {
            profile.begin(plan);
        }

        let mut attempt = Execution {
            compiled,
            plan: plan.clone(),
            query,
            before_statement,
            changed: ChangedRows::of(plan),
            scope: None,
            changes: Changes::default(),
            firing: self.firing_of(plan),
            moved: MovedEntries::default(),
            held_bytes: 0,
            inherited,
        };
        let outcome = self.all_steps(&mut attempt).await.map_err(|error| self.name_conflict(error))?;
        let (scope, changes, eval) =
            (attempt.scope.take(), std::mem::take(&mut attempt.changes), attempt.query.eval.clone());
        drop(attempt);
        if let PlanKind::CopyTo(copy) = &plan.kind {
            crate::session::protocol::copy::check_encoding(copy, &outcome.rows, &eval)?;
            self.end_write((plan, &eval), scope, changes, mode).await?;
            let sent = self.copy_out(wire, copy, Source::Rows(Some(outcome.rows)), &eval).await;
            return sent.map(Finished::tag).map_err(|error| error.with_retry(Retry::Never));
        }
        crate::wire::row::check_encoding(&eval, &compiled.fields, &bound.formats, &outcome.rows)?;
        self.end_write((plan, &eval), scope, changes, mode).await?;

        let verb = match &compiled.kind {
            CompiledKind::Write { write, .. } => {
                let is_merge = plan.steps.first_action.is_some();
                let tag =
                    if is_merge { format!("MERGE {}", outcome.written) } else { write.tag(outcome.written) };
                if !write.returns_rows() {
                    return Ok(Finished::tag(tag));
                }
                Verb::Fixed(tag)
            }
            _ => Verb::Select,
        };
        let given =
            self.give_rows(wire, compiled, bound, mode, &eval, Source::Rows(Some(outcome.rows)), verb).await;
        // What has committed is not run again.
        given.map_err(|error| if mode.autocommit { error.with_retry(Retry::Never) } else { error })
    }

    /// Gives the outcome of the statement's own part, or of all actions of MERGE.
    async fn all_steps(&mut self, attempt: &mut Execution<'_>) -> SqlResult<Outcome> {
        let Compiled { plan, kind, steps: kinds, .. } = attempt.compiled;
        let (before, after) = kinds.split_at(plan.steps.before.len());

        let steps = plan.steps.before.iter().map(|step| (&step.kind, step.cte, step.slots.clone()));
        let planned: Vec<_> = steps.chain([(&plan.kind, None, plan.steps.own_slots.clone())]).collect();
        let compiled: Vec<&CompiledKind> = before.iter().chain([kind]).collect();
        let merges: Vec<_> = plan.steps.all_merges().collect();

        let mut outcome = Outcome::default();
        for (at, (planned, cte, slots)) in planned.into_iter().enumerate() {
            // The actions of MERGE are one statement to its triggers, which begins with its join.
            let merge = merges.iter().find(|actions| actions.contains(&at) || actions.start == at + 1);
            let actions = merge.map_or(&[][..], |actions| &compiled[actions.clone()]);
            let actions: Vec<&Write> = actions.iter().copied().filter_map(CompiledKind::write).collect();
            let firing = attempt.firing.clone();
            let is_action = merge.is_some_and(|actions| actions.contains(&at));
            if let Some(firing) = firing.as_ref().filter(|_| merge.is_some() && !is_action) {
                self.before_writes(&actions, firing, &attempt.query.eval).await?;
            }

            attempt.changed.refuses_repeats = is_action;
            let own = self.step(attempt, planned, compiled[at], slots).await?;
            attempt.changed.refuses_repeats = false;
            outcome.rows.extend(own.rows);
            outcome.written += own.written;
            if is_action && merge.is_some_and(|actions| at + 1 < actions.end) {
                continue;
            }

            if is_action || at == before.len() {
                self.write_moved(attempt).await?;
            }
            if let Some(firing) = firing.as_ref().filter(|_| is_action) {
                self.after_writes(&actions, firing, &attempt.query.eval).await?;
            }
            if at < before.len() {
                let rows = std::mem::take(&mut outcome).rows;
                if let Some(cte) = cte {
                    attempt.fill(cte, rows);
                }
            }
        }

        for (step, kind) in plan.steps.after.iter().zip(after) {
            self.step(attempt, &step.kind, kind, step.slots.clone()).await?;
        }
        Ok(outcome)
    }

    async fn step(
        &mut self,
        attempt: &mut Execution<'_>,
        planned: &PlanKind,
        kind: &CompiledKind,
        own_slots: std::ops::Range<usize>,
    ) -> SqlResult<Outcome> {
        let (
            Some(rel),
            CompiledKind::Query(reader)
            | CompiledKind::CopyTo(reader)
            | CompiledKind::Write { source: reader, .. },
        ) = (planned.source(), kind)
        else {
            return Err(SqlError::internal("a step that neither reads nor writes"));
        };
        let services = self.services.clone();
        let reading = subqueries::Reading {
            services: &services,
            compiled: attempt.compiled,
            plan: &attempt.plan,
            query: &attempt.query,
            txn: &attempt.before_statement,
        };
        // The query runner evaluates the slots of its rows by itself.
        let needs_slots =
            matches!(reader, tables::compiled::Reader::Pipeline(_)) || planned.writes_by_slots();
        let slots = match needs_slots {
            true => self.serving(Host::of(&attempt.query.eval), reading.evaluate_only(own_slots)).await?,
            false => Arc::default(),
        };
        let mut source = self.open_apart(&reading, (rel, reader), &slots).await?;

        if let CompiledKind::Write { write, .. } = kind {
            let is_merged_update = attempt.changed.refuses_repeats && matches!(planned, PlanKind::Update(_));
            if !is_merged_update {
                self.write_moved(attempt).await?;
            }
            let outcome = self.write_step(attempt, write, source, slots).await?;
            if !is_merged_update {
                self.write_moved(attempt).await?;
            }
            self.counters.count_write(planned, outcome.written);
            self.count_changes(write.codec.table.id, outcome.written);
            return Ok(outcome);
        }
        let mut outcome = Outcome::default();
        while let Some(batch) = self.next_rows(&mut source).await? {
            attempt.hold(&batch)?;
            outcome.rows.extend(batch);
        }
        Ok(outcome)
    }

    /// Completes the writes so far. ON CONFLICT of a later step must meet their rows.
    async fn write_moved(&mut self, attempt: &mut Execution<'_>) -> SqlResult<()> {
        let txn = self.transaction().for_checks();
        attempt.moved.write(&txn).await?;
        txn.see_own_writes();
        Ok(())
    }

    async fn write_step(
        &mut self,
        attempt: &mut Execution<'_>,
        write: &Write,
        mut source: Source,
        slots: Arc<[Datum]>,
    ) -> SqlResult<Outcome> {
        let (eval, params) = (attempt.query.eval.clone(), attempt.query.params.clone());
        let queries = write.asks_queries().then(|| {
            self.check_queries(attempt.plan.clone(), attempt.query.clone(), attempt.before_statement.clone())
        });
        let mut cx = self.write_context(write, eval, params, slots, queries);
        cx.guard = self.write_guard(&attempt.compiled.plan, write, &cx, attempt.inherited.clone());
        let (scope, changes) = self.begin_write(&attempt.query.catalog, &write.codec.table, &cx.eval)?;
        let mut progress = Progress::new(changes);
        progress.changes.firing.clone_from(&attempt.firing);
        let of_its_own = attempt.firing.clone().filter(|_| !attempt.changed.refuses_repeats);
        if let Some(firing) = &of_its_own {
            self.before_writes(&[write], firing, &cx.eval).await?;
        }
        progress.changed = Some(std::mem::take(&mut attempt.changed));
        progress.moved = std::mem::take(&mut attempt.moved);
        source.expect_all_rows();

        let mut rows = RowBatch::new();
        while let Some(batch) = self.next_rows(&mut source).await? {
            let held = rows.len();
            self.serving(Host::of(&cx.eval), write.run(&cx, batch, &mut progress, &mut rows)).await?;
            attempt.hold(&rows[held..])?;
            if let Some(scope) = &scope {
                progress.changes.sift(scope).await?;
            }
        }

        if let Some(firing) = &of_its_own {
            self.after_writes(&[write], firing, &cx.eval).await?;
        }

        self.audit_export(&cx);
        attempt.moved = progress.moved;
        attempt.changed = progress.changed.unwrap_or_default();
        attempt.changes.absorb(progress.changes);
        attempt.scope = attempt.scope.take().or(scope);
        Ok(Outcome { rows, written: progress.count })
    }
}
