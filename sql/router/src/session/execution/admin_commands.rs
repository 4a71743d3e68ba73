//! Evaluates the arguments of administrative commands, and runs the commands of `admin` with their narrow context.

use super::run::{Bound, Mode};
use crate::session::Session;
use crate::session::admin::context::AdminContext;
use crate::session::admin::distribute::{Arguments, SHARD_COUNT_SETTING, change_of};
use crate::session::admin::{backup, forecast, purge, rebalance, split, tenants, vacuum};
use crate::session::plans::prepared::Prepared;
use crate::session::transactions::transaction::Block;
use datum::{Datum, SqlType};
use planner::parse::Statement;
use planner::parse::ast::Expr;
use planner::parse::ddl::backup::BackupStatement;
use planner::parse::ddl::{Analyze, Ddl, PurgeDatabase};
use planner::parse::distribute::{CitusCall, CitusFunction, Split, TenantFunction};
use planner::plan::PlanKind;
use schema::cuts::CUTS_MAX;
use schema::{DdlOutcome, DdlSession};
use std::sync::Arc;
use tables::compiled::CompiledKind;
use tables::compiled::{confined::reads_of, eval::Env};
use tables::error::Retry;
use tables::snapshot::Lack;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};
use tokio_util::sync::CancellationToken;

/// One statement makes at most this many calls of a Citus function.
const CALLS_MAX: usize = 1_024;

impl Session {
    pub(crate) fn admin_context(&mut self) -> AdminContext<'_> {
        let eval = self.eval_context();
        AdminContext {
            services: &self.services,
            shared: &self.shared,
            txn: &mut self.txn,
            eval,
            notices: Vec::new(),
        }
    }

    pub(crate) async fn backup_statement(
        &mut self,
        session: &DdlSession,
        statement: &BackupStatement,
        as_of: Option<&Expr>,
    ) -> SqlResult<DdlOutcome> {
        if !statement.is_read_only() {
            self.stand_alone(statement.tag())?;
        }
        let as_of = as_of.map(|expr| self.read_time(expr)).transpose()?;
        backup::execute(&self.admin_context(), session, statement, as_of).await
    }

    /// Runs PURGE DATABASE, and returns its tag. No other attempt may follow an error, since the job may have begun.
    pub(crate) async fn purge_database(
        &mut self,
        catalog: &SessionCatalog,
        statement: &PurgeDatabase,
        mode: Mode,
    ) -> SqlResult<String> {
        self.stand_alone(purge::TAG)?;
        let outcome = purge::execute(&self.admin_context(), catalog, statement).await;
        if let Some(notice) = outcome.map_err(|error| error.with_retry(Retry::Never))? {
            self.notice(notice);
        }

        if mode.autocommit {
            self.commit().await?;
        }
        Ok(purge::TAG.to_owned())
    }

    /// Runs ANALYZE or VACUUM, and returns its tag.
    pub(crate) async fn analyze_tables(
        &mut self,
        catalog: &SessionCatalog,
        statement: &Analyze,
    ) -> SqlResult<String> {
        if statement.is_vacuum && self.frames.is_nested() {
            self.stand_alone("VACUUM")?;
        }

        let mut admin = self.admin_context();
        let at_commit = vacuum::analyze_tables(&mut admin, catalog, statement).await;
        admin.notices.into_iter().for_each(|notice| self.notice(notice));
        at_commit?.into_iter().for_each(|(id, analysis)| self.update_at_commit(id, analysis));
        Ok(if statement.is_vacuum { "VACUUM" } else { "ANALYZE" }.to_owned())
    }

    /// Runs EXPLAIN of a schema change.
    pub(crate) async fn forecast(
        &mut self,
        catalog: &Arc<SessionCatalog>,
        text: &Arc<str>,
        ddl: &Ddl,
    ) -> SqlResult<forecast::Preview> {
        self.refuse_pending(catalog, ddl)?;
        let (txn, session) = (self.transaction(), self.ddl_session(catalog, text));
        forecast::forecast(&self.admin_context(), &txn, &session, ddl).await
    }

    /// Runs SPLIT AT or UNSPLIT.
    pub(crate) async fn split(
        &mut self,
        catalog: &SessionCatalog,
        split: &Split,
        bound: &Bound,
        types: &[SqlType],
    ) -> SqlResult<Vec<Vec<Datum>>> {
        self.admin_context().require_read_write(split::command_name(split))?;
        let (mut points, mut expiration) = (None, None);
        if let Some(query) = &split.query {
            points = Some(self.evaluate_arguments(query, bound, types, CUTS_MAX).await?);
        }
        if let Some(query) = &split.expiration {
            // All regions can read the time in the range's descriptor.
            self.shared.within().confined().map_or(Ok(()), |origin| origin.check_schema_change())?;
            expiration = Some(self.evaluate_arguments(query, bound, types, 1).await?);
        }

        let mut admin = self.admin_context();
        let rows = split::execute(&mut admin, catalog, split, points.as_ref(), expiration.as_ref()).await;
        admin.notices.into_iter().for_each(|notice| self.notice(notice));
        rows
    }

    /// Changes the table of each call, all or none. Returns a row for each.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn call_citus(
        &mut self,
        call: &CitusCall,
        (bound, types): (&Bound, &[SqlType]),
        mode: Mode,
    ) -> SqlResult<Vec<Vec<Datum>>> {
        // The other functions store arguments in the catalog or in range descriptors, which all regions read.
        if !matches!(
            call.function,
            CitusFunction::Tenant(TenantFunction::Isolate | TenantFunction::Release)
                | CitusFunction::Rebalance(_)
        ) {
            self.shared.within().confined().map_or(Ok(()), |origin| origin.check_schema_change())?;
        }

        let arguments = self.evaluate_arguments(&call.query, bound, types, CALLS_MAX).await?;
        if arguments.rows.len() > CALLS_MAX {
            let text = match call.function {
                CitusFunction::Tenant(_) | CitusFunction::Rebalance(_) => {
                    format!("one statement can make at most {CALLS_MAX} such calls")
                }
                _ => format!("one statement can distribute at most {CALLS_MAX} tables"),
            };
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
        }
        let results = match call.function {
            CitusFunction::Tenant(function) => {
                let (catalog, ()) = self
                    .look_up(None, |catalog| catalog.snapshot.need(Lack::Database(catalog.database_id)))
                    .await?;
                Some(
                    Box::pin(tenants::change_tenants(&self.admin_context(), &catalog, function, &arguments))
                        .await?,
                )
            }
            CitusFunction::Rebalance(function) => {
                let mut admin = self.admin_context();
                let results =
                    Box::pin(rebalance::call_rebalancer(&mut admin, function, &arguments.rows)).await;
                admin.notices.into_iter().for_each(|notice| self.notice(notice));
                Some(results?)
            }
            _ => None,
        };
        if let Some(results) = results {
            if mode.autocommit {
                self.commit().await?;
            }
            return Ok(results.into_iter().map(|result| vec![result]).collect());
        }

        let setting = self.shared.settings.lock().get(SHARD_COUNT_SETTING);
        let change = |row: &Vec<Datum>| change_of(call.function, row, setting.as_deref());
        let changes = arguments.rows.iter().map(change).collect::<SqlResult<Vec<Ddl>>>()?;

        // A change that is alone may leave its rows to a job after the commit. Several must not.
        let block = self.txn.block;
        if changes.len() > 1 && block == Block::None {
            self.txn.block = Block::Implicit;
        }
        let text = &bound.prepared.statement.text;
        let before = self.mark_steps();
        let changed = Box::pin(self.change_tables(&changes, text)).await;
        self.txn.block = block;
        self.end_steps(before, changed)?;

        if mode.autocommit {
            self.commit().await?;
        }
        Ok(vec![vec![Datum::Void]; changes.len()])
    }

    /// EXPLAIN of a call that changes a table; `None`: it is of another function.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn forecast_call(
        &mut self,
        call: &CitusCall,
        bound: &Bound,
        types: &[SqlType],
    ) -> SqlResult<Option<forecast::Preview>> {
        if matches!(call.function, CitusFunction::Tenant(_) | CitusFunction::Rebalance(_)) {
            return Ok(None);
        }

        // The arguments must be computed, and EXPLAIN must change nothing.
        let prepared = Prepared::new(Arc::new(call.query.clone()), types.iter().copied().map(Some).collect());
        let (_, choice) = self.planned(&prepared, None, None).await?;
        if !choice.planned.compiled.plan.read_only {
            return Err(SqlError::unsupported(
                "EXPLAIN of a call whose arguments are volatile, or write or lock rows, is not supported",
            )
            .with_hint("Compute the arguments first, and give their values."));
        }

        let Arguments { rows, .. } = self.evaluate_arguments(&call.query, bound, types, 1).await?;
        let [arguments] = &rows[..] else {
            return Err(SqlError::unsupported(
                "EXPLAIN of a change of no table or of several is not supported",
            )
            .with_hint("Explain the call for each table by itself."));
        };

        let setting = self.shared.settings.lock().get(SHARD_COUNT_SETTING);
        let ddl = change_of(call.function, arguments, setting.as_deref())?;
        let (catalog, ()) = self.look_up(None, |catalog| schema::look_ahead(&ddl, catalog)).await?;
        self.forecast(&catalog, &bound.prepared.statement.text, &ddl).await.map(Some)
    }

    async fn change_tables(&mut self, changes: &[Ddl], text: &Arc<str>) -> SqlResult<()> {
        for ddl in changes {
            let (catalog, ()) = self.look_up(None, |catalog| schema::look_ahead(ddl, catalog)).await?;
            self.use_catalog(&catalog.snapshot).await?;
            self.ddl(&catalog, text, ddl).await?;
        }
        Ok(())
    }

    /// The rows of a query within a statement. It stops when it has more than `rows_max`.
    async fn evaluate_arguments(
        &mut self,
        query: &Statement,
        bound: &Bound,
        types: &[SqlType],
        rows_max: usize,
    ) -> SqlResult<Arguments> {
        let prepared = Prepared::new(Arc::new(query.clone()), types.iter().copied().map(Some).collect());
        let (catalog, choice) = self.planned(&prepared, None, None).await?;
        let compiled = choice.planned.compiled.clone();
        let allowed = catalog.allow(compiled.clone())?;
        if let Some(error) = &compiled.plan.failure {
            return Err(error.clone().into());
        }
        let (PlanKind::Query(rel), CompiledKind::Query(reader)) = (&compiled.plan.kind, &compiled.kind)
        else {
            return Err(SqlError::internal("a query was planned as something else"));
        };
        if self.txn.schema.has_changes() {
            Box::pin(self.hold_altered(&compiled.plan, &catalog.snapshot)).await?;
        }

        let (bound, ctx) = (Bound { prepared, ..bound.clone() }, self.eval_context());
        let env = Env { ctx: &ctx, params: &bound.params, slots: &[] };
        let mut reads = reads_of(&compiled.plan, Some(rel), &catalog, env);
        // A trigger's variables are judged by the origin of its rows, which is exact and honours `meridian.may_export`.
        if self.shared.within().origin.is_none() {
            reads.merge(&self.inherited_reads(&bound).in_rows_of(&compiled.plan));
        }

        // Routines stay refused, because `reads` would lack their tables.
        let ctx = if compiled.plan.calls.has_routines() { ctx } else { self.hosted(ctx, &compiled.plan) };
        let token = CancellationToken::new();
        let _ends_query = token.clone().drop_guard();
        let mut source = self.open(&allowed, rel, reader, &bound, &catalog, &ctx, &token).await?;
        let mut rows = Vec::new();
        while rows.len() <= rows_max
            && let Some(batch) = self.next_rows(&mut source).await?
        {
            rows.extend(batch);
        }
        self.loading.wanted.lacks.check()?;
        Ok(Arguments { query: compiled.clone(), rows, reads })
    }
}
