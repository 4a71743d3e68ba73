//! An attempt at a statement that has a shortcut. Interrupts, retries and metrics around it are those of any statement.

use super::run::{Bound, Finished, Mode};
use super::source::{Apart, Source};
use super::update_in_cell::UpdateInCell;
use super::write::WriteInput;
use crate::session::Session;
use crate::session::plans::prepared::Verb;
use crate::session::plans::shortcut::{Shortcut, Work};
use crate::wire::{Wire, frontend::format_at, row::write_only_row};
use datum::{Datum, EvalContext};
use planner::calls::Calls;
use runtime::attended;
use std::pin::pin;
use std::sync::{Arc, atomic::Ordering};
use tables::compiled::CompiledKind;
use tables::compiled::eval::Env;
use tables::compiled::pipeline::{Cursor, Pipeline, SingleRow};
use tables::error::SqlResult;
use tables::host::Host;
use tokio_util::sync::CancellationToken;
use txn::Transaction;

impl Session {
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn attempt_short(
        &mut self,
        wire: &mut Wire,
        bound: &Bound,
        mode: Mode,
        shortcut: &Shortcut,
    ) -> SqlResult<Finished> {
        self.begin_statement();
        shortcut.counter.inc();

        let compiled = &shortcut.compiled;
        let is_query = matches!(compiled.kind, CompiledKind::Query(_));
        self.shared.read_only.store(self.txn.read_only, Ordering::Relaxed);
        self.check_read_only(&compiled.plan)?;
        let inherited = self.begin_guarding(&compiled.plan, bound);
        if !matches!(shortcut.work, Work::Operators) {
            self.track_reads(&compiled.plan, &bound.params)?;
        }

        if let Some(update) = UpdateInCell::of(self, shortcut, bound, mode)
            && let Some(finished) = runtime::boxed(|| update.run(self, wire)).await?
        {
            return Ok(finished);
        }

        let may_wait = compiled.plan.calls != Calls::None;
        let (source, eval) = match &shortcut.work {
            Work::Begin => {
                self.begin_explicit();
                return Ok(Finished::Tag("BEGIN".into()));
            }
            Work::Commit => {
                return Ok(self.end(true, false).await?.map_or(Finished::Written, Finished::tag));
            }
            Work::Row(single) if is_query && mode.rows_max == 0 && !may_wait => {
                return self.select_one(wire, bound, mode, shortcut, single).await;
            }
            Work::Row(single) if !may_wait => {
                let eval = self.hosted(self.eval_context_by(shortcut, self.statement_micros), &compiled.plan);
                let row = self.read_one(shortcut, single, env(bound, &eval)).await?;
                (Source::Rows(row.map(|row| vec![row])), eval)
            }
            Work::Row(single) => self.open_pipeline(shortcut, single.pipeline(), bound).await?,
            Work::Rows(pipeline) => self.open_pipeline(shortcut, pipeline, bound).await?,
            Work::Operators => runtime::boxed(|| self.open_operators(shortcut, bound)).await?,
        };

        match &compiled.kind {
            CompiledKind::Write { write, .. } => {
                let input =
                    WriteInput { write, source, slots: Arc::default(), eval, queries: None, inherited };
                self.write_rows(wire, compiled, bound, mode, input).await
            }
            _ => self.give_rows(wire, compiled, bound, mode, &eval, source, Verb::Select).await,
        }
    }

    async fn open_operators(
        &mut self,
        shortcut: &Shortcut,
        bound: &Bound,
    ) -> SqlResult<(Source, EvalContext)> {
        let (eval, catalog) = (self.eval_context_by(shortcut, self.statement_micros), self.shared.catalog());
        // Newer statistics make the shortcut lapse, so they count from the next execution on.
        self.await_statistics(&shortcut.compiled.plan, &catalog).await;

        // The context comes first, so that the query does not inherit its own scans. Dropping the source cancels the query.
        let query = self.query_context(bound, &catalog, &eval, &CancellationToken::new());
        self.track_reads(&shortcut.compiled.plan, &bound.params)?;

        let txn = self.open_short(shortcut, &eval).await?;
        Ok((self.open_small(&shortcut.compiled, &bound.prepared, &query, &txn).await?, eval))
    }

    async fn open_pipeline(
        &mut self,
        shortcut: &Shortcut,
        pipeline: &Arc<Pipeline>,
        bound: &Bound,
    ) -> SqlResult<(Source, EvalContext)> {
        let eval =
            self.hosted(self.eval_context_by(shortcut, self.statement_micros), &shortcut.compiled.plan);
        let txn = self.open_short(shortcut, &eval).await?;
        let open = |ctx| {
            Source::Cursor(Box::new(Cursor::new(
                pipeline.clone(),
                bound.params.clone(),
                Arc::default(),
                ctx,
                txn,
            )))
        };
        let Some(of_statement) = Host::of(&eval).filter(|_| shortcut.compiled.plan.calls != Calls::None)
        else {
            return Ok((open(eval.clone()), eval));
        };

        let (host, lacks) = (Host::new(of_statement.caller.clone()), self.loading.wanted.lacks.clone());
        let source = open(EvalContext { host: Some(host.clone()), ..eval.clone() });
        Ok((
            Source::Apart(Box::new(Apart { source, host: Some(host), own_lacks: Default::default(), lacks })),
            eval,
        ))
    }

    /// A query of one row at most, which goes straight into the output.
    async fn select_one(
        &mut self,
        wire: &mut Wire,
        bound: &Bound,
        mode: Mode,
        shortcut: &Shortcut,
        single: &SingleRow,
    ) -> SqlResult<Finished> {
        let (eval, fields) =
            (self.eval_context_by(shortcut, self.statement_micros), &shortcut.compiled.fields);
        if mode.describe {
            wire.row_description(fields, |at| format_at(&bound.formats, at));
        }

        let is_sole = mode.autocommit && self.txn.txn.is_none() && !single.locks();
        let row = match is_sole {
            true => self.read_sole(shortcut, single, env(bound, &eval)).await?,
            false => self.read_one(shortcut, single, env(bound, &eval)).await?,
        };
        if let Some(row) = &row {
            write_only_row(&mut wire.out, &eval, fields, &bound.formats, row)?;
        }

        if is_sole {
            self.commit_sole().await?;
        } else if mode.autocommit {
            Box::pin(self.commit()).await?;
        }
        Ok(Finished::Tag(if row.is_some() { "SELECT 1" } else { "SELECT 0" }.into()))
    }

    /// The only read of a transaction. A row that uses no object needs no transaction at all.
    async fn read_sole(
        &mut self,
        shortcut: &Shortcut,
        single: &SingleRow,
        env: Env<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        if shortcut.uses.is_empty() {
            // A failure counts as the rollback of a transaction.
            return single.row(None, env).inspect_err(|_| drop(self.transaction()));
        }

        let catalog = self.shared.catalog();
        self.enter(&shortcut.uses, &catalog.snapshot).await?;
        self.read_from(shortcut.since, &catalog.snapshot).await?;

        let Some(key) = single.key(env)? else { return single.row(None, env) };
        let txn = self.transaction();
        let value = attended(pin!(txn.get_sole(&key, single.unused_columns()))).await?;
        single.row(value.map(|value| (key, value)), env)
    }

    async fn read_one(
        &mut self,
        shortcut: &Shortcut,
        single: &SingleRow,
        env: Env<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        let txn = self.open_short(shortcut, env.ctx).await?;
        attended(pin!(single.read(&txn, env))).await
    }

    /// Registers the uses, and gives the handle with which the statement reads.
    async fn open_short(&mut self, shortcut: &Shortcut, ctx: &EvalContext) -> SqlResult<Transaction> {
        let catalog = self.shared.catalog();
        self.enter(&shortcut.uses, &catalog.snapshot).await?;
        self.read_from(shortcut.since, &catalog.snapshot).await?;
        let txn = self.begin_reading(&shortcut.compiled.plan, &catalog);
        self.show_reading(ctx, &txn);
        Ok(txn)
    }
}

fn env<'a>(bound: &'a Bound, ctx: &'a EvalContext) -> Env<'a> {
    Env { ctx, params: &bound.params, slots: &[] }
}
