//! Serves the calls that a statement's expressions make (`tables::host`).

use super::entry::Entry;
use crate::session::Session;
use crate::session::admin::residency::make_residency_report;
use crate::session::admin::{check, slots};
use crate::session::execution::source::{Apart, Source};
use crate::session::execution::subqueries::Reading;
use datum::{Datum, EvalContext};
use futures::future::{BoxFuture, maybe_done};
use planner::calls::{Calls, Wait, runs_routines};
use planner::plan::RelKind;
use planner::routine::{Invocation, Returned};
use planner::{Plan, PlanKind, Rel, Scalar};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;
use tables::SessionCatalog;
use tables::compiled::Reader;
use tables::compiled::eval::{Env, eval_all_hosted};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::host::{Ask, Caller, Host, Request};
use tables::query::RowBatch;
use tables::snapshot::Lacks;
use txn::Transaction;

/// It may be polled after its end.
type Work<'w> = Pin<&'w mut (dyn Future<Output = ()> + Send + 'w)>;

/// The primary indexes of the tables whose stored rows a plan changes, by the ids of table and index.
fn changed_indexes(plan: &Plan) -> Vec<(u32, u32)> {
    let changes =
        |part: &&PlanKind| !matches!(part, PlanKind::Insert(insert) if insert.on_conflict.is_none());
    let named = plan.parts().filter(changes).filter_map(PlanKind::written_table);
    let tables = named.flat_map(|table| {
        let leaves = plan.written_partitions(table).into_iter().flat_map(|tree| &tree.leaves);
        leaves.map(|leaf| &leaf.table).chain([table])
    });
    tables.map(|table| (table.id, table.descriptor.primary.id)).collect()
}

/// The number of rows of INSERT ... VALUES; 0 for any other plan.
fn listed_rows(plan: &Plan) -> usize {
    let PlanKind::Insert(insert) = &plan.kind else { return 0 };
    let mut rel = &insert.source;
    while let RelKind::Project { input, .. } = &rel.kind {
        rel = input;
    }
    if let RelKind::Values(rows) = &rel.kind { rows.len() } else { 0 }
}

fn noting(catalog: &SessionCatalog, lacks: &Lacks) -> Arc<SessionCatalog> {
    Arc::new(SessionCatalog { snapshot: Arc::new(catalog.snapshot.noting(lacks)), ..catalog.clone() })
}

impl Session {
    /// The context in which a plan runs. Whoever awaits its evaluation must do so by `serving`.
    pub(crate) fn hosted(&mut self, mut ctx: EvalContext, plan: &Arc<Plan>) -> EvalContext {
        if plan.calls != Calls::None || plan.fires_triggers {
            self.add_host(&mut ctx, plan);
        }
        ctx
    }

    /// The values of expressions that are no part of `plan`, their statement's.
    pub(crate) async fn evaluate_alone(
        &mut self,
        scalars: &[Scalar],
        plan: &Arc<Plan>,
    ) -> SqlResult<Vec<Datum>> {
        let mut ctx = self.eval_context();
        if Calls::of_all(scalars) != Calls::None {
            self.add_host(&mut ctx, plan);
        }
        let env = Env { ctx: &ctx, params: &[], slots: &[] };
        Box::pin(self.serving(Host::of(&ctx), eval_all_hosted(scalars, &[], env))).await
    }

    pub(crate) fn add_host(&mut self, ctx: &mut EvalContext, plan: &Arc<Plan>) {
        self.statement_micros = ctx.statement_micros;
        let caller = Caller {
            plan: plan.clone(),
            reading: Default::default(),
            watch: Default::default(),
            reads: Default::default(),
            values: Default::default(),
            keeps_partial_rows: self.frames.stack.last().is_some_and(|frame| frame.keeps_partial_rows),
        };
        ctx.host = Some(Host::new(Arc::new(caller)));
        ctx.session = Some(self.shared.pinned(self.shared.catalog()));
    }

    /// Tells a statement's host, if it has one, with which handle it reads. Call it before its first routine.
    pub(crate) fn show_reading(&self, ctx: &EvalContext, txn: &Transaction) {
        let Some(Host { caller, .. }) = Host::of(ctx).filter(|host| runs_routines(&host.caller.plan)) else {
            return;
        };
        caller.reading.get_or_init(|| txn.clone());

        let indexes = changed_indexes(&caller.plan);
        if !indexes.is_empty() {
            caller.watch.get_or_init(|| txn.watch_nested(indexes));
        }
    }

    /// Awaits `work`, and runs the routines that it asks `host` for. If one of them fails, `work` is dropped.
    pub(crate) async fn serving<T: Send>(
        &mut self,
        host: Option<&Host>,
        work: impl Future<Output = SqlResult<T>> + Send,
    ) -> SqlResult<T> {
        let mut work = pin!(maybe_done(work));
        match host {
            Some(host) => {
                // Most rows of a COPY ask for nothing, and need no allocation.
                host.forget_waker();
                if poll_fn(|cx| Poll::Ready(work.as_mut().poll(cx).is_pending())).await {
                    self.serve_until_done(host, work.as_mut()).await?;
                }
            }
            None => work.as_mut().await,
        }
        work.take_output().expect("the work has ended")
    }

    fn serve_until_done<'a>(
        &'a mut self,
        host: &'a Host,
        mut work: Work<'a>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            loop {
                let next = poll_fn(|cx| {
                    host.forget_waker();
                    loop {
                        if work.as_mut().poll(cx).is_ready() {
                            return Poll::Ready(None);
                        }
                        ready!(host.poll_request(cx));
                        // Another task may have sent rows just before its request.
                        if work.as_mut().poll(cx).is_ready() {
                            return Poll::Ready(None);
                        }
                        if let Some(request) = host.take().filter(|request| !request.reply.is_canceled()) {
                            return Poll::Ready(Some(request));
                        }
                    }
                });
                let Some(Request { ask, reply }) = next.await else { return Ok(()) };

                // The work may hold a lock of the transaction, so it is polled meanwhile.
                let mut answering = pin!(self.answer(host, ask));
                let answer = poll_fn(|cx| {
                    if let Poll::Ready(answer) = answering.as_mut().poll(cx) {
                        return Poll::Ready(answer);
                    }
                    let _ = work.as_mut().poll(cx);
                    Poll::Pending
                });
                let _ = reply.send(answer.await?);
            }
        })
    }

    async fn answer(&mut self, host: &Host, ask: Ask) -> SqlResult<Returned> {
        match ask {
            Ask::Call(mut callee, arguments) => {
                let _recipients =
                    (self.reads.send_to(&host.caller.reads), self.reads.send_values_to(&host.caller.values));
                let role = host.role_id();
                if let Some(role_id) = role {
                    callee = self.shared.catalog().allow_call_as(role_id, &callee)?;
                }
                let invocation =
                    Invocation { arguments, columns: callee.fields.clone(), ..Invocation::default() };
                self.run_routine(Entry { callee: &callee, invocation, role, caller: Some(host) }).await
            }
            Ask::Trigger(call) => self.fire(*call, Some(host)).await,
            Ask::Wait(wait) => Box::pin(self.wait_for(wait, listed_rows(&host.caller.plan)))
                .await
                .map(|()| Returned::Value(Datum::Void)),
        }
    }

    /// Gets what a suspended expression waits for. `expected_rows` sizes a block of sequence values, and is 0 if unknown.
    pub(crate) async fn wait_for(&mut self, wait: Wait, expected_rows: usize) -> SqlResult<()> {
        // After a catalog cache miss the function's arguments may be wrong, and the statement runs again anyway.
        self.loading.wanted.lacks.check()?;
        match wait {
            Wait::Sequence(id) => {
                self.shared.sequences.lock().expect_rows(expected_rows);
                self.fetch_block(id).await
            }
            Wait::SequenceUse(id) => self.use_sequence(id).await,
            Wait::Sleep { micros } => {
                tokio::time::sleep(Duration::from_micros(micros)).await;
                Ok(())
            }
            Wait::Lock(lock, patience) => Box::pin(self.take_advisory(lock, patience)).await,
            Wait::Snapshot => Box::pin(self.settle_snapshot()).await,
            // The report would wait for the locks of its own caller.
            Wait::Report(_) if self.txn.schema.has_changes() => {
                let text = "cannot make a residency report in a transaction that has changed the schema";
                Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text).with_hint("Commit first."))
            }
            Wait::Report(database_id) => {
                Box::pin(make_residency_report(&self.services, &self.shared, database_id)).await
            }
            Wait::IndexCheck(oid) => {
                let catalog = self.shared.catalog();
                let checked = Box::pin(check::check_index(&self.admin_context(), &catalog, oid)).await;
                self.loading.wanted.lacks.check()?;
                checked
            }
            Wait::End(pid) => {
                Box::pin(self.await_end(pid)).await;
                Ok(())
            }
            Wait::Demand => Ok(()),
            Wait::SlotCall => Box::pin(slots::run_wanted_call(self)).await,
        }
    }

    /// The next rows of a source; `None` at its end.
    pub(crate) async fn next_rows(&mut self, source: &mut Source) -> SqlResult<Option<RowBatch>> {
        match source.host() {
            Some(host) => Box::pin(self.serving(Some(&host), source.next())).await,
            None => source.next().await,
        }
    }

    /// As `Reading::open`, for rows that may be computed while routines run. They get a host of their own, so that their calls
    /// are served only while somebody waits for them.
    pub(crate) async fn open_apart(
        &mut self,
        reading: &Reading<'_>,
        (rel, reader): (&Rel, &Reader),
        slots: &Arc<[Datum]>,
    ) -> SqlResult<Source> {
        let of_statement = Host::of(&reading.query.eval);
        let host = of_statement
            .filter(|_| reading.plan.calls != Calls::None)
            .map(|own| Host::new(own.caller.clone()));
        let runs_ahead =
            matches!(reader, Reader::Runner) && (of_statement.is_some() || self.frames.is_nested());
        // OPEN does not fix the literals of its plan, so names are looked up in the catalog of that time.
        let keeps_catalog =
            runs_ahead || self.frames.is_nested() && reading.plan.is_cursor && reading.plan.names_objects();
        if host.is_none() && !keeps_catalog {
            return reading.open(rel, reader, slots).await;
        }

        let (mut query, lacks) = (reading.query.clone(), self.loading.wanted.lacks.clone());
        query.eval.host = host.clone().map(|host| host as _);
        let own_lacks = lacks.apart();
        if keeps_catalog {
            query.catalog = noting(&query.catalog, &own_lacks);
            query.eval.session = Some(self.shared.pinned(noting(&self.shared.catalog(), &own_lacks)));
        }

        let reading = Reading { query: &query, ..*reading };
        let source = self.serving(host.as_deref(), reading.open(rel, reader, slots)).await;
        own_lacks.pass_to(&lacks);
        host.iter().for_each(|host| host.set_paused(true));
        Ok(Source::Apart(Box::new(Apart { source: source?, host, own_lacks, lacks })))
    }
}
