//! How a routine begins and ends. Functions, procedures and triggers all enter here.

use super::frames::{Frame, Manner, Outer};
use super::{programs, reports};
use crate::session::Session;
use crate::session::catalog_access::loading::catch_up_for_body;
use crate::session::config::identity;
use crate::session::transactions::transaction::Block;
use datum::function::Volatility;
use futures::future::BoxFuture;
use planner::callee::Callee;
use planner::routine::{Answer, Invocation, Machine, Program, Returned, languages};
use std::sync::Arc;
use tables::error::{Retry, SqlError, SqlResult, SqlState};
use tables::host::Host;
use tables::rights::row_details::shown;

/// Routines within one another, and the stack that they may take of their thread's 128 MiB.
const DEPTH_MAX: usize = 1_000;
const STACK_BYTES_MAX: usize = 64 << 20;

/// A call whose rights have been checked, with the plan that makes it or when its trigger was made.
pub(crate) struct Entry<'a> {
    pub callee: &'a Arc<Callee>,
    pub invocation: Invocation,
    /// As whom it runs, unless it is SECURITY DEFINER. `None`: the current role.
    pub role: Option<u32>,
    /// Of the statement that waits for it. `None`: no statement is midway.
    pub caller: Option<&'a Host>,
}

impl Session {
    /// # Errors
    /// For the client, or for another attempt at the statement that calls it.
    pub(crate) fn run_routine<'a>(&'a mut self, entry: Entry<'a>) -> BoxFuture<'a, SqlResult<Returned>> {
        Box::pin(async move {
            let Entry { callee, mut invocation, role, caller } = entry;
            let routine = callee.descriptor();
            self.audit_routine(routine);
            let role = routine.is_security_definer.then_some(routine.owner).or(role);
            invocation.may_commit &= role.is_none() && routine.settings.is_empty();

            catch_up_for_body(&*self.services.catalog, &routine.body).await?;
            let manner = Manner {
                is_stable: routine.volatility() != Volatility::Volatile,
                is_trigger: invocation.trigger.is_some(),
                may_commit: invocation.may_commit,
                caller_plan: caller.map(|host| host.caller.plan.clone()),
                caller_reading: caller.and_then(|host| host.caller.reading.get().cloned()),
                outputs: callee.fields.clone(),
            };
            let settings = identity::of_routine(&self.shared, role, &routine.settings)?;
            self.enter_frame(manner)?;
            if !settings.is_empty() {
                self.shared.settings.lock().enter(settings);
            }

            let done = match self.program(callee, &invocation) {
                Ok(program) => self.run_machine(program.start(invocation), Answer::Done).await,
                Err(error) => Err(error),
            };
            self.end_frame(done).await
        })
    }

    fn program(&mut self, callee: &Arc<Callee>, invocation: &Invocation) -> SqlResult<Arc<dyn Program>> {
        let trigger = invocation.trigger.as_ref().map(|firing| &*firing.trigger);
        if let Some(program) = self.programs.find(callee, trigger) {
            return Ok(program);
        }

        let definition = programs::definition(callee, &self.shared.catalog())?;
        let setting = |name: &str| self.shared.settings.lock().get(name);
        let program = languages()?.compile(definition, &setting).map_err(reports::of_failure)?;
        self.programs.keep(callee, trigger, program.clone());
        Ok(program)
    }

    /// Sets aside what belongs to the caller. Unless it fails, `end_frame` must follow.
    pub(super) fn enter_frame(&mut self, manner: Manner) -> SqlResult<()> {
        if self.frames.depth() >= DEPTH_MAX || tables::budget::stack_bytes() > STACK_BYTES_MAX {
            let hint = format!("Routines can run within one another to a depth of {DEPTH_MAX} at most.");
            return Err(
                SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded").with_hint(hint)
            );
        }
        self.loading.wanted.lacks.check()?;

        // The transaction begins as the caller's, whoever reads first.
        self.guard_effects();
        self.push_frame(manner);
        Ok(())
    }

    /// As `enter_frame`, without a guard.
    pub(super) fn push_frame(&mut self, manner: Manner) {
        let mut settings = self.shared.settings.lock();
        // Its statements run as in a block. A client's statement that is a transaction by itself still commits it.
        if self.txn.block == Block::None {
            (self.txn.block, self.txn.start_micros) = (Block::Implicit, self.statement_micros);
            settings.levels.of_block = Some(settings.default_isolation());
        }
        self.txn.may_defer_locks = false;

        let outer = Outer {
            catalog: self.shared.catalog(),
            wanted: self.loading.wanted.set_aside(),
            is_repeatable: self.loading.is_repeatable,
            watch: self.watch.take(),
            profile: std::mem::take(&mut self.profile),
            opening: self.txn.opening.take(),
            locks_first: self.txn.reading.locks_first,
            snapshot: self.txn.txn.as_ref().map(txn::Transaction::set_snapshot_aside),
            settings_depth: settings.depth(),
            endings: self.frames.history().endings,
        };
        drop(settings);

        let (checkpoints, loops) = (Vec::new(), Vec::new());
        self.frames.stack.push(Frame {
            machine: None,
            manner,
            checkpoints,
            loops,
            lends_commit: false,
            keeps_partial_rows: false,
            outer,
        });
        self.txn.txn.iter().for_each(|txn| txn.set_nesting(self.frames.depth()));
    }

    pub(super) async fn run_machine(
        &mut self,
        machine: Box<dyn Machine>,
        answer: Answer,
    ) -> SqlResult<Returned> {
        self.frames.innermost().machine = Some(machine);
        self.drive(answer).await
    }

    /// Ends the innermost routine. What a failed one has done stays until a handler or its client's statement takes it back.
    pub(super) async fn end_frame(&mut self, mut done: SqlResult<Returned>) -> SqlResult<Returned> {
        let is_outermost = self.frames.depth() == 1;
        if is_outermost && done.as_ref().is_err_and(|error| error.retry() == Retry::Never) {
            done = Box::pin(self.report_earlier_duplicate()).await.and(done);
        }

        let done = done.map_err(|error| shown(&self.shared.catalog(), &error));
        let first_checkpoint = self.frames.innermost().checkpoints.first().copied();
        let released = first_checkpoint.map_or(Ok(()), |at| self.release_from(at));
        self.leave_frame();
        done.and_then(|returned| released.map(|()| returned))
    }

    /// Gives the caller back what `push_frame` has set aside.
    pub(super) fn leave_frame(&mut self) {
        let Some(Frame { outer, .. }) = self.frames.stack.pop() else { return };
        let mut settings = self.shared.settings.lock();
        settings.leave_to(outer.settings_depth);
        drop(settings);

        self.return_to_catalog(outer.catalog);
        self.shared.read_only.store(self.txn.read_only, std::sync::atomic::Ordering::Relaxed);
        (self.loading.wanted, self.loading.is_repeatable) = (outer.wanted, outer.is_repeatable);
        (self.watch, self.profile) = (outer.watch, outer.profile);
        (self.txn.opening, self.txn.reading.locks_first) = (outer.opening, outer.locks_first);

        let Some(txn) = &self.txn.txn else { return };
        txn.set_nesting(self.frames.depth());
        if let Some(snapshot) = outer.snapshot.filter(|_| outer.endings == self.frames.history().endings) {
            txn.resume_snapshot(snapshot);
        }
    }
}
