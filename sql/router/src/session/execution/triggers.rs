//! The session's part in triggers (`tables::compiled::triggers`): it runs their functions, and fires what waits for the end of a
//! statement or of the transaction.

use super::attempt::Attempt;
use super::run::Mode;
use crate::session::Session;
use crate::session::nested::Entry;
use crate::session::shared::{SessionShared, Within};
use catalog::trigger::Operation;
use datum::EvalContext;
use planner::parse::ddl::Ddl;
use planner::routine::{Invocation, Returned};
use planner::{Plan, TableRef};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::exclusion::Commit;
use tables::compiled::foreign_key::{self, Actions, Changes, Due, Scope};
use tables::compiled::modify::{self, Write};
use tables::compiled::triggers::{Firing, Target, Triggers};
use tables::error::{Retry, SqlResult};
use tables::host::{Caller, Host, TriggerCall};
use tables::origin::{Origin, declares_export};

/// Statements that have loaded different parts of one catalog go by different snapshots.
const SNAPSHOTS_MAX: usize = 4;

/// The turn after all actions of foreign keys.
const LAST_TURN: u64 = u64::MAX;

const FIRE_DEFERRED: &str = "fire deferred trigger";

/// Ends a trigger's part in `SessionData::within`, also if its statement is dropped midway.
struct Leaving {
    shared: Arc<SessionShared>,
    outer: Within,
}

impl Drop for Leaving {
    fn drop(&mut self) {
        *self.shared.within.lock() = std::mem::take(&mut self.outer);
    }
}

impl Session {
    fn triggers_of(&mut self, catalog: &Arc<SessionCatalog>) -> Arc<Triggers> {
        if let Some(known) =
            self.triggers.iter().find(|own| Arc::ptr_eq(&own.catalog.snapshot, &catalog.snapshot))
        {
            return known.clone();
        }
        self.triggers.retain(|own| own.catalog.snapshot.version == catalog.snapshot.version);
        self.triggers.truncate(SNAPSHOTS_MAX - 1);
        self.triggers.insert(0, Triggers::new(catalog.clone()));
        self.triggers[0].clone()
    }

    fn new_firing(&mut self) -> Arc<Firing> {
        let (catalog, memory_bytes) = (self.shared.catalog(), self.query_memory_bytes());
        let is_replica = self.shared.settings.lock().is_replica();
        Firing::new(self.triggers_of(&catalog), catalog, is_replica, memory_bytes, self.guard_of_actions())
    }

    /// What one attempt at a statement needs if it has triggers of its own.
    pub(crate) fn firing_of(&mut self, plan: &Plan) -> Option<Arc<Firing>> {
        let fills_column = self.filling.upgrade().is_some_and(|own| own.depth == self.frames.depth());
        (plan.fires_triggers && !fills_column).then(|| self.new_firing())
    }

    /// Fires BEFORE STATEMENT.
    ///
    /// # Errors
    /// What a trigger raises.
    pub(crate) async fn before_writes(
        &mut self,
        writes: &[&Write],
        firing: &Firing,
        ctx: &EvalContext,
    ) -> SqlResult<()> {
        self.serving(Host::of(ctx), modify::begin_statement(writes, firing, ctx)).await
    }

    /// Queues AFTER STATEMENT.
    ///
    /// # Errors
    /// What a condition raises.
    pub(crate) async fn after_writes(
        &mut self,
        writes: &[&Write],
        firing: &Firing,
        ctx: &EvalContext,
    ) -> SqlResult<()> {
        self.serving(Host::of(ctx), modify::end_statement(writes, firing, ctx)).await
    }

    /// Runs a trigger's function. `caller`: as of `Entry`.
    ///
    /// # Errors
    /// What it raises.
    pub(crate) async fn fire(&mut self, call: TriggerCall, caller: Option<&Host>) -> SqlResult<Returned> {
        let TriggerCall { callee, firing, origin, sources, role_id } = call;
        if let Some(confinement) = origin.as_ref().and_then(|origin| origin.confinement.as_ref()) {
            self.reads.admit_trigger_rows(firing.trigger.table_id, confinement, &self.shared.catalog())?;
        }

        let outer = self.shared.within();
        let origin = Origin::within(outer.origin.as_ref(), origin, callee.descriptor());
        *self.shared.within.lock() = Within { depth: outer.depth + 1, origin };
        let _leaving = Leaving { shared: self.shared.clone(), outer };

        let invocation = Invocation { trigger: Some(firing), ..Invocation::default() };
        let role = role_id.filter(|role_id| *role_id != self.shared.catalog().user_id);
        let given = sources.as_ref().map(|given| given.lock().undeclared.clone());
        let scope = self.reads.begin_trigger(given.unwrap_or_default());
        let returned = self.run_routine(Entry { callee: &callee, invocation, role, caller }).await;
        let Some(sources) = sources else { return returned };

        self.track_settings();
        let mut values = self.reads.values();
        values.merge(&self.reads.values_of_settings());
        drop(scope);
        match declares_export(callee.descriptor()) {
            true => sources.lock().declared.merge(&values),
            false => sources.lock().undeclared.merge(&values),
        }

        // RETURNING may pass on what the trigger has put into the row.
        if let Some(Caller { plan, values: of_routines, .. }) = caller.map(|host| &*host.caller) {
            if plan.result_sources.has_routines {
                self.reads.admit_values(&values);
            }
            if !plan.steps.is_empty() {
                of_routines.lock().merge(&values);
            }
        }
        returned
    }

    /// As `end_write`, for a statement that has queued triggers, or whose foreign keys may act on tables with triggers.
    pub(crate) async fn end_fired_write(
        &mut self,
        (plan, ctx): (&Arc<Plan>, &EvalContext),
        scope: Option<Scope>,
        mut changes: Changes,
        mode: Mode,
    ) -> SqlResult<()> {
        let mut ctx = ctx.clone();
        if ctx.host.is_none() {
            self.add_host(&mut ctx, plan);
        }
        let firing = changes.firing.get_or_insert_with(|| self.new_firing()).clone();
        self.guard_effects();

        let unsettled = changes.unsettled.take();
        if !unsettled.is_empty() {
            self.settle(unsettled, Mode { autocommit: false, ..mode }).await?;
        }
        if let Some(scope) = scope {
            let scope = Scope { eval: ctx.clone(), ..scope };
            let mut actions = Actions::new(&scope, changes, Commit::Later)?;
            while let Some(turn) = self.serving(Host::of(&ctx), actions.run_until_triggers(&scope)).await? {
                // A trigger must not see a duplicate key, or catch its error.
                scope.txn.end_statement().await?;
                self.fire_queued(&firing, &ctx, turn).await?;
            }
            let acted = actions.finish(&scope)?;
            foreign_key::check_statement(&scope, acted, &mut self.txn.deferred).await?;
        } else if mode.autocommit {
            // The commit checks the unique keys.
            self.leave_conditions();
        } else {
            self.transaction().end_statement().await?;
        }

        self.fire_queued(&firing, &ctx, LAST_TURN).await?;
        if mode.autocommit { self.commit().await } else { Ok(()) }
    }

    /// Fires the AFTER triggers that precede the actions of a turn, or leaves them to the transaction if they are deferred.
    async fn fire_queued(&mut self, firing: &Firing, ctx: &EvalContext, turn: u64) -> SqlResult<()> {
        let (mut queue, bytes_max) = (firing.take_queue(), self.query_memory_bytes());
        let (catalog, queued) = (self.shared.catalog(), queue.len());
        self.txn.deferred.take_events(&mut queue, catalog.user_id, bytes_max)?;
        if queue.len() < queued {
            catalog.check_unrestricted(FIRE_DEFERRED)?;
        }
        while let Some(call) = queue.next_call(turn)? {
            self.fire(call, Host::of(ctx)).await?;
        }
        firing.put_back(queue);
        Ok(())
    }

    /// Fires the deferred triggers that are due, and those that they defer in turn.
    ///
    /// # Errors
    /// What a trigger raises.
    pub(crate) async fn fire_deferred(&mut self, due: Due) -> SqlResult<()> {
        self.loading.wanted.lacks.check()?;
        self.guard_effects();
        let mut next = 0;
        loop {
            let catalog = self.load_catalog(None).await?;
            let triggers = self.triggers_of(&catalog);
            match self.txn.deferred.next_call(&mut next, due, &triggers) {
                Ok(Some(call)) => {
                    // It would run as the role that has queued it, under settings that the restricted code has chosen.
                    catalog.check_unrestricted(FIRE_DEFERRED)?;
                    self.fire(call, None).await?;
                }
                Ok(None) => return Ok(()),
                Err(_) if self.loading.wanted.grow(self.database_id)? => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Fires all deferred triggers. Unless a statement is midway that commits by itself, they count as one that may run again.
    ///
    /// # Errors
    /// What a trigger raises.
    pub(crate) async fn fire_before_commit(&mut self) -> SqlResult<()> {
        if self.frames.are_used() {
            return self.fire_deferred(Due::All).await;
        }

        let mut attempts_left = self.attempts_max();
        let attempt = Attempt::begin(self);
        loop {
            self.begin_statement();
            let fired = self.fire_deferred(Due::All).await;
            attempts_left -= 1;
            match self.end_attempt(fired).await {
                Err(error) if attempts_left > 0 && matches!(error.retry(), Retry::Restart(_)) => {
                    self.recover(error, false).await?;
                    attempt.undo(self);
                    self.services.metrics.retries.inc();
                }
                ended => return ended,
            }
        }
    }

    /// The tables with TRUNCATE triggers among those that a statement empties, in its order. `ids`: those that it may empty.
    ///
    /// # Errors
    /// The statement may not empty them.
    pub(crate) fn truncated_with_triggers(
        &self,
        catalog: &Arc<SessionCatalog>,
        ddl: &Ddl,
        ids: &BTreeSet<u32>,
    ) -> SqlResult<Vec<TableRef>> {
        let has_one =
            |table: &TableRef| table.descriptor.triggers.iter().any(|own| own.is_on(Operation::Truncate));
        if !ids.iter().filter_map(|id| catalog.snapshot.table(*id)).any(|table| has_one(&table)) {
            return Ok(Vec::new());
        }
        let mut tables =
            schema::truncated_tables(&self.ddl_session(catalog, &"".into()), ddl, &mut Vec::new())?;
        tables.retain(has_one);
        Ok(tables)
    }

    /// Fires BEFORE TRUNCATE, and gives what `after_truncate` takes.
    ///
    /// # Errors
    /// What a trigger raises.
    pub(crate) async fn before_truncate(
        &mut self,
        tables: &[TableRef],
        plan: &Arc<Plan>,
    ) -> SqlResult<(Arc<Firing>, EvalContext)> {
        let (firing, mut ctx) = (self.new_firing(), self.eval_context());
        self.add_host(&mut ctx, plan);
        self.guard_effects();
        self.txn.may_defer_locks = false;

        for table in tables {
            self.serving(Host::of(&ctx), firing.begin(Target::of(table, Operation::Truncate), &ctx)).await?;
        }
        Ok((firing, ctx))
    }

    /// # Errors
    /// What a trigger raises.
    pub(crate) async fn after_truncate(
        &mut self,
        tables: &[TableRef],
        firing: &Firing,
        ctx: &EvalContext,
    ) -> SqlResult<()> {
        for table in tables {
            self.serving(Host::of(ctx), firing.end(Target::of(table, Operation::Truncate), ctx)).await?;
        }
        self.fire_queued(firing, ctx, LAST_TURN).await
    }
}
