//! INSERT, UPDATE and DELETE, from the open source of their rows to their tag.

use super::run::{Bound, Finished, Mode};
use super::source::Source;
use crate::session::Session;
use crate::session::plans::prepared::Verb;
use crate::session::protocol::postponed::Unchecked;
use crate::wire::Wire;
use datum::{Datum, EvalContext};
use futures::TryFutureExt;
use std::sync::Arc;
use tables::compiled::Compiled;
use tables::compiled::erasure::Recorder;
use tables::compiled::exclusion::Commit;
use tables::compiled::foreign_key::{self, Changes, Checks, Scope};
use tables::compiled::modify::{Progress, Write, WriteContext};
use tables::compiled::row_checks::CheckQueries;
use tables::error::{Retry, SqlResult};
use tables::host::Host;
use tables::query::RowBatch;
use tables::reads::Reads;
use tables::rights::Allowed;
use tables::rights::row_details::with_given_values;

/// While a batch of so many rows is written, the next one is read.
const READ_AHEAD_ROWS_MIN: usize = 1_024;

/// What one attempt writes.
pub(crate) struct WriteInput<'a> {
    pub write: &'a Write,
    pub source: Source,
    pub slots: Arc<[Datum]>,
    pub eval: EvalContext,
    pub queries: Option<Arc<dyn CheckQueries>>,
    /// From `Session::begin_guarding`.
    pub inherited: Reads,
}

impl Session {
    pub(crate) fn write_context(
        &mut self,
        write: &Write,
        mut eval: EvalContext,
        params: Arc<[Datum]>,
        slots: Arc<[Datum]>,
        queries: Option<Arc<dyn CheckQueries>>,
    ) -> WriteContext {
        let (txn, row_ids) = (self.transaction().for_checks(), self.services.row_ids.clone());
        let request = self.shared.settings.lock().derived().erasure.clone();
        self.txn.has_erased |= request.is_some();
        let erasure = request.map(|request| Arc::new(Recorder::new(request, &eval)));
        if erasure.is_none() && !write.only_inserts() {
            self.shared.settings.lock().has_unmarked_changes = true;
        }

        let catalog = write.may_move_rows().then(|| self.shared.catalog());
        let database = catalog.as_ref().and_then(|own| own.snapshot.database_by_id(own.database_id));
        let bordered = database.filter(|database| database.has_inner_border()).cloned();

        eval.row_stamp = tables::compiled::row_versions::row_stamp(&txn);
        let current_of =
            self.txn.current_of.filter(|own| own.depth == self.frames.depth() && !write.only_inserts());
        let fetched_at = current_of.map(|own| own.fetched_at);
        WriteContext {
            eval,
            params,
            slots,
            txn,
            row_ids,
            queries,
            guard: None,
            bordered,
            erasure,
            fetched_at,
        }
    }

    /// Writes the rows, checks their constraints, and commits if the statement is a transaction by itself.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub(crate) async fn write_rows(
        &mut self,
        wire: &mut Wire,
        compiled: &Allowed<Arc<Compiled>>,
        bound: &Bound,
        mode: Mode,
        input: WriteInput<'_>,
    ) -> SqlResult<Finished> {
        let WriteInput { write, mut source, slots, eval, queries, inherited } = input;
        let mut cx = self.write_context(write, eval, bound.params.clone(), slots, queries);
        cx.guard = self.write_guard(&compiled.plan, write, &cx, inherited);
        let (scope, mut changes) = self.begin_write(&self.shared.catalog(), &write.codec.table, &cx.eval)?;
        let firing = self.firing_of(&compiled.plan);
        changes.firing.clone_from(&firing);

        source.expect_all_rows();

        let (mut progress, mut returned) = (Progress::new(changes), RowBatch::new());
        let written: SqlResult<()> = async {
            if let Some(firing) = &firing {
                Box::pin(self.before_writes(&[write], firing, &cx.eval)).await?;
            }
            let mut next = self.next_rows(&mut source).await?;
            while let Some(batch) = next {
                batch.iter().try_for_each(|row| datum::value::Extent::of(row).reserve_encoding())?;

                // Checks of foreign keys change what the statement's reads see, and a stream reads ahead by itself.
                let reads_ahead = batch.len() >= READ_AHEAD_ROWS_MIN
                    && scope.is_none()
                    && cx.eval.host.is_none()
                    && matches!(source, Source::Cursor(_));
                let written = write.run(&cx, batch, &mut progress, &mut returned).map_err(|e| {
                    match write.is_through_view() {
                        true => e,
                        false => with_given_values(e, &bound.prepared.statement.kind),
                    }
                });
                if reads_ahead {
                    next = Box::pin(source.next_beside(written)).await?;
                    continue;
                }

                self.serving(Host::of(&cx.eval), written).await?;
                if let Some(scope) = &scope {
                    progress.changes.sift(scope).await?;
                }
                next = self.next_rows(&mut source).await?;
            }
            progress.moved.write(&cx.txn).await?;
            if let Some(firing) = &firing {
                Box::pin(self.after_writes(&[write], firing, &cx.eval)).await?;
            }
            Ok(())
        }
        .await;
        drop(source);
        self.audit_export(&cx);
        written.map_err(|e| self.name_conflict(e))?;

        crate::wire::row::check_encoding(&cx.eval, &compiled.fields, &bound.formats, &returned)?;
        let tag = write.tag(progress.count);
        let is_plain =
            scope.is_none() && progress.changes.unsettled.is_empty() && !progress.changes.has_queued();
        if self.may_postpone_checks(compiled, &progress.changes) {
            Box::pin(self.end_pipelined_insert(wire, bound, write, scope, progress.changes)).await?;
        } else if !(is_plain && self.leaves_conditions(write.codec.table.id)) {
            self.end_write((&compiled.plan, &cx.eval), scope, progress.changes, mode).await?;
        }
        self.counters.count_write(&compiled.plan.kind, progress.count);
        self.count_changes(write.codec.table.id, progress.count);
        if !write.returns_rows() {
            return Ok(Finished::tag(tag));
        }

        let source = Source::Rows(Some(returned));
        let given = self.give_rows(wire, compiled, bound, mode, &cx.eval, source, Verb::Fixed(tag)).await;
        // What has committed is not run again.
        given.map_err(|e| if mode.autocommit { e.with_retry(Retry::Never) } else { e })
    }

    fn may_postpone_checks(&self, compiled: &Compiled, changes: &Changes) -> bool {
        self.postponed.wants(compiled)
            && changes.unsettled.is_empty()
            && !self.frames.is_nested()
            && !self.txn.schema.has_changes()
    }

    /// As `end_write`, but leaves the checks to a later call if other statements can share that.
    async fn end_pipelined_insert(
        &mut self,
        wire: &mut Wire,
        bound: &Bound,
        write: &Write,
        scope: Option<Scope>,
        changes: Changes,
    ) -> SqlResult<()> {
        assert!(self.in_block(), "a statement before further messages runs in a block");
        let mut foreign_keys = None;
        if let Some(scope) = scope {
            let acted = foreign_key::run_actions(&scope, changes, Commit::Later).await?;
            foreign_keys = Some(Checks::new(scope, acted, &self.txn.deferred));
        }
        self.loading.wanted.lacks.check()?;

        let txn = self.transaction();
        let insert = Unchecked {
            table_id: write.codec.table.id,
            text: bound.prepared.statement.text.clone(),
            output: wire.mark(),
            foreign_keys,
            sequences: self.shared.sequences.lock().mark(),
        };
        let checked = match self.postponed.offer(wire, &txn, insert).map(|refused| refused.foreign_keys) {
            None => Ok(()),
            Some(None) => txn.end_statement().await.map_err(Into::into),
            Some(Some(checks)) => checks.run().await.and_then(|()| checks.defer_rest(&mut self.txn.deferred)),
        };
        checked.map_err(|error| self.name_conflict(error))
    }
}
