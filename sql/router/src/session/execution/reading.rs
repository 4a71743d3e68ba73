//! Opens the rows that a statement reads.

use super::run::Bound;
use super::small_query::SmallRun;
use super::source::Source;
use super::subqueries;
use crate::session::Session;
use crate::session::admin::layouts::read_shown_layouts;
use crate::session::admin::sequence_data::read_sequence_data;
use crate::session::config::identity;
use crate::session::plans::prepared::Prepared;
use datum::{Datum, EvalContext};
use planner::plan::{Plan, PlanKind, Rel};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::pipeline::Cursor;
use tables::compiled::{Compiled, Reader, confined, eval::Env};
use tables::error::SqlResult;
use tables::host::Host;
use tables::inherited_reads::InheritedReads;
use tables::query::QueryContext;
use tables::reads::Reads;
use tables::rights::Allowed;
use tokio_util::sync::CancellationToken;

/// The spans of all tables that a plan uses.
fn table_spans(plan: &Plan, catalog: &SessionCatalog) -> Vec<kv::Span> {
    let mut spans = Vec::new();
    for table in plan.versions.iter().filter_map(|(id, _)| catalog.snapshot.table(*id)) {
        let domiciles = table.descriptor.domiciles().into_iter();
        spans.extend(domiciles.map(|domicile| kv::key::table_span(domicile, table.id)));
    }
    spans
}

impl Session {
    /// Opens the rows of a query or of a write's source: begins the statement in the transaction, evaluates slots.
    pub(crate) async fn open(
        &mut self,
        compiled: &Allowed<Arc<Compiled>>,
        rel: &Rel,
        reader: &Reader,
        bound: &Bound,
        catalog: &Arc<SessionCatalog>,
        ctx: &EvalContext,
        token: &CancellationToken,
    ) -> SqlResult<Source> {
        crate::session::catalog_access::loading::look_ahead_with(&compiled.plan, catalog, &bound.params)?;
        self.prepare_reading(&compiled.plan, catalog).await?;
        // The context comes first, so that the query does not inherit its own scans.
        let query = self.query_context(bound, catalog, ctx, token);
        self.track_reads(&compiled.plan, &bound.params)?;
        let txn = self.begin_reading(&compiled.plan, catalog);
        let is_at_open =
            self.frames.is_nested() && bound.prepared.is_of_cursor() && self.txn.opening.is_none();
        if is_at_open && identity::defers_cursor(&self.shared.settings.lock(), &compiled.plan) {
            return Ok(Source::Rows(None));
        }

        self.show_reading(ctx, &txn);
        if let Some(profile) = &query.profile {
            profile.begin(&compiled.plan);
        }
        if self.frames.is_nested() && bound.prepared.is_of_cursor() && matches!(reader, Reader::Runner) {
            // The runner starts at OPEN. A CLOSE must not cancel it during a flush, which would fail the transaction.
            Box::pin(txn.flush_for(&table_spans(&compiled.plan, catalog))).await?;
        }
        if compiled.small.is_some() {
            return Box::pin(self.open_small(compiled, &bound.prepared, &query, &txn)).await;
        }
        if ctx.host.is_some() || self.frames.is_nested() {
            return Box::pin(self.open_beside_routines(compiled, (rel, reader), &query, &txn)).await;
        }
        match reader {
            Reader::Pipeline(p) => {
                let slots = subqueries::evaluate(&self.services, compiled, &query, &txn).await?;
                Ok(Source::Cursor(Box::new(Cursor::new(
                    p.clone(),
                    bound.params.clone(),
                    slots,
                    ctx.clone(),
                    txn,
                ))))
            }
            Reader::Runner => {
                let rows = self.services.runner.run(&compiled.plan, rel, query, &txn).await?;
                Ok(Source::Stream(parking_lot::Mutex::new(rows)))
            }
        }
    }

    /// Returns `None` unless the query begins in the compiled executor's row operators.
    pub(crate) fn small_run<'p>(
        &self,
        compiled: &'p Compiled,
        prepared: &Prepared,
        catalog: &SessionCatalog,
    ) -> Option<SmallRun<'p>> {
        // A cursor reads only as far as it is fetched, and only DataFusion's operators count for EXPLAIN ANALYZE.
        if compiled.small.is_none() || prepared.is_of_cursor() || self.profile.strong_count() > 0 {
            return None;
        }
        let rows_max = self.shared.settings.lock().operator_rows_max();
        SmallRun::choose(compiled, catalog, &self.services.options.region, rows_max)
    }

    /// Opens a query that has row operators: by these if they can run it, and else in DataFusion.
    pub(crate) async fn open_small(
        &mut self,
        compiled: &Compiled,
        prepared: &Prepared,
        query: &QueryContext,
        txn: &txn::Transaction,
    ) -> SqlResult<Source> {
        if let Some(run) = self.small_run(compiled, prepared, &query.catalog)
            && let Some(rows) = run.rows(query, txn, &self.shared.notices, &self.services.metrics).await?
        {
            return Ok(Source::Rows(Some(rows)));
        }

        let rel = compiled.plan.kind.source().expect("only a query has row operators");
        Box::pin(self.open_beside_routines(compiled, (rel, &Reader::Runner), query, txn)).await
    }

    async fn open_beside_routines(
        &mut self,
        compiled: &Compiled,
        (rel, reader): (&Rel, &Reader),
        query: &QueryContext,
        txn: &txn::Transaction,
    ) -> SqlResult<Source> {
        let services = self.services.clone();
        let slots = match reader {
            Reader::Pipeline(_) => {
                self.serving(Host::of(&query.eval), subqueries::evaluate(&services, compiled, query, txn))
                    .await?
            }
            Reader::Runner => Arc::default(),
        };
        let reading = subqueries::Reading { services: &services, compiled, plan: &compiled.plan, query, txn };
        self.open_apart(&reading, (rel, reader), &slots).await
    }

    /// A handle that sees none of the running statement's writes. Call it once its source is open, and before it writes.
    pub(crate) fn before_statement(&mut self, ctx: &EvalContext) -> txn::Transaction {
        if let Some(reading) = Host::of(ctx).and_then(|host| host.caller.reading.get()) {
            return reading.clone();
        }
        let txn = self.transaction().at_snapshot(self.txn.reading.since);
        txn.open_cursor(Some(&txn.cursor()))
    }

    /// The slots for what a write does with each row. None that its open source has computed is computed again.
    pub(crate) async fn slots_of_write(
        &mut self,
        compiled: &Compiled,
        source: &Source,
        query: &QueryContext,
    ) -> SqlResult<Arc<[Datum]>> {
        if let Some(slots) = source.slots() {
            return Ok(slots);
        }
        let (services, txn) = (self.services.clone(), self.before_statement(&query.eval));
        let reading =
            subqueries::Reading { services: &services, compiled, plan: &compiled.plan, query, txn: &txn };
        self.serving(Host::of(&query.eval), reading.evaluate_for(&compiled.plan.kind)).await
    }

    /// Refuses what a read-only transaction may not do, registers the uses of a plan, and fetches what its computed tables show.
    pub(crate) async fn prepare_reading(
        &mut self,
        plan: &Plan,
        catalog: &Arc<SessionCatalog>,
    ) -> SqlResult<()> {
        self.check_read_only(plan)?;
        if plan.needs_backends {
            Box::pin(self.take_survey(plan)).await;
        }
        self.use_tables(plan, &catalog.snapshot).await?;
        if !plan.lookups.views.is_empty() || plan.lookups.sizes {
            Box::pin(self.read_shown_statistics(plan, catalog)).await?;
            Box::pin(self.read_shown_prepared(plan)).await?;
            Box::pin(read_shown_layouts(&self.services, &self.shared, plan)).await?;
            Box::pin(read_sequence_data(&self.shared, catalog, plan)).await?;
        }
        Ok(())
    }

    /// Reports the scans of a plan to the audit log, the index counters, and the `ReadTracker` unless their values reach only the client.
    ///
    /// # Errors
    /// As `ReadTracker::admit`.
    pub(crate) fn track_reads(&mut self, plan: &Arc<Plan>, params: &Arc<[Datum]>) -> SqlResult<()> {
        self.audit_reads(plan, params);
        self.services.history.indexes.count_plan(plan, self.statement_micros);
        let is_filling = self.reads.is_filling();
        if !(is_filling || self.frames.is_nested() || plan.calls.has_routines() || plan.fires_triggers) {
            return Ok(());
        }
        let catalog = self.shared.catalog();
        if !is_filling && !tables::residency::may_confine(&catalog.snapshot, catalog.database_id) {
            return Ok(());
        }

        let env = Env { ctx: &self.eval_context(), params: &params[..], slots: &[] };
        let mut reads = confined::reads_of(plan, plan.kind.source(), &catalog, env);
        // Any column that it reads may be an argument of a routine.
        let values = if plan.calls.has_routines() {
            reads.clone()
        } else {
            reads.among(&plan.result_sources, &catalog)
        };
        self.reads.admit_values(&values);

        self.track_settings();
        if plan.result_sources.has_settings {
            self.reads.admit_values(&self.reads.values_of_settings());
        }
        if is_filling {
            let inherited =
                InheritedReads { settings: self.reads.of_settings().clone(), ..Default::default() };
            reads.merge(&inherited.in_rows_of(plan));
        }
        self.reads.admit(&reads, &catalog)
    }

    pub(crate) fn track_settings(&mut self) {
        if std::mem::take(&mut self.shared.settings.lock().has_computed_value) {
            self.reads.note_computed_setting();
        }
    }

    /// The earlier reads from which the inputs of a statement that begins now may come.
    pub(crate) fn inherited_reads(&mut self, bound: &Bound) -> InheritedReads {
        if self.reads.is_empty() {
            return InheritedReads::default();
        }

        self.track_settings();
        let is_computed = self.frames.run_computed_text()
            || self.reads.has_computed_cursor && bound.prepared.is_of_cursor();
        let has_arguments = is_computed || !bound.params.is_empty();
        InheritedReads {
            arguments: if has_arguments { self.reads.so_far() } else { Reads::default() },
            settings: self.reads.of_settings().clone(),
            generic_plan: bound.prepared.generic_plan().filter(|_| !is_computed),
        }
    }

    pub(crate) fn query_context(
        &mut self,
        bound: &Bound,
        catalog: &Arc<SessionCatalog>,
        ctx: &EvalContext,
        token: &CancellationToken,
    ) -> QueryContext {
        let spill_bytes_max = self.shared.settings.lock().derived().spill_bytes_max;
        QueryContext {
            params: bound.params.clone(),
            inherited_reads: self.inherited_reads(bound),
            eval: ctx.clone(),
            catalog: catalog.clone(),
            cancel: token.clone(),
            memory_bytes: self.query_memory_bytes(),
            spill_bytes_max,
            profile: self.profile.upgrade(),
        }
    }

    pub(crate) fn query_memory_bytes(&self) -> usize {
        self.shared.settings.lock().derived().query_memory_bytes
    }

    /// Begins the statement in the transaction, and gives the handle with which it reads.
    pub(crate) fn begin_reading(&mut self, plan: &Plan, catalog: &SessionCatalog) -> txn::Transaction {
        let txn = self.transaction();
        if catalog.snapshot.cluster_version.allows(catalog::Feature::LockStrengths) {
            txn.allow_weak_locks();
        }
        if self.has_savepoints() && catalog.snapshot.cluster_version.allows(catalog::Feature::WeakenedLocks) {
            txn.allow_weakening();
        }
        self.store_locks_in_block(&txn, catalog);
        if let Some(watch) = self.watch.as_mut().filter(|watch| watch.profile.is_some()) {
            watch.reads = Some(txn.count_reads());
        }
        if !plan.read_only && matches!(plan.kind, PlanKind::Query(_) | PlanKind::CopyTo(_)) {
            txn.await_release_at_end(); // it may lock rows that nothing will write
        }
        self.begin_statement();
        let reading = self.reading_handle(txn, plan);
        self.txn.copies.mark(reading)
    }
}
