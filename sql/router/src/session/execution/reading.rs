//! Opens the rows that a statement reads.

use super::run::Bound;
use super::source::Source;
use super::subqueries;
use crate::session::Session;
use datum::{Datum, EvalContext};
use planner::plan::{Plan, PlanKind, Rel};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::pipeline::Cursor;
use tables::compiled::{Compiled, Reader};
use tables::error::SqlResult;
use tables::host::Host;
use tables::query::QueryContext;
use tables::rights::Allowed;
use tokio_util::sync::CancellationToken;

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
        let txn = self.begin_reading(&compiled.plan, catalog);
        self.show_reading(ctx, &txn);
        let query = self.query_context(bound, catalog, ctx, token);
        if let Some(profile) = &query.profile {
            profile.begin(&compiled.plan);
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
    pub(crate) async fn prepare_reading(&mut self, plan: &Plan, catalog: &SessionCatalog) -> SqlResult<()> {
        self.check_read_only(plan)?;
        if plan.needs_backends {
            Box::pin(self.take_survey(plan)).await;
        }
        self.use_tables(plan, &catalog.snapshot).await?;
        if !plan.lookups.views.is_empty() || plan.lookups.sizes {
            Box::pin(self.read_shown_statistics(plan, catalog)).await?;
            Box::pin(self.read_shown_prepared(plan)).await?;
            Box::pin(self.read_shown_layouts(plan)).await?;
        }
        Ok(())
    }

    pub(crate) fn query_context(
        &self,
        bound: &Bound,
        catalog: &Arc<SessionCatalog>,
        ctx: &EvalContext,
        token: &CancellationToken,
    ) -> QueryContext {
        QueryContext {
            params: bound.params.clone(),
            eval: ctx.clone(),
            catalog: catalog.clone(),
            cancel: token.clone(),
            memory_bytes: self.query_memory_bytes(),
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
        self.store_locks_in_block(&txn, catalog);
        if let Some(watch) = self.watch.as_mut().filter(|watch| watch.profile.is_some()) {
            watch.reads = Some(txn.count_reads());
        }
        if !plan.read_only && matches!(plan.kind, PlanKind::Query(_) | PlanKind::CopyTo(_)) {
            txn.await_release_at_end(); // it may lock rows that nothing will write
        }
        self.begin_statement();
        self.reading_handle(txn, plan)
    }
}
