//! Writes the rows of a statement to the client, all at once or in the portions that it asks for.

use crate::session::Session;
use crate::session::execution::run::{Bound, Finished, Mode};
use crate::session::execution::source::Source;
use crate::session::monitoring::audit::Outcome;
use crate::session::plans::prepared::{Portal, PortalState, Suspended, Verb};
use crate::session::transactions::isolation::forbid_restart_of;
use crate::wire::row::RowWriter;
use crate::wire::{Wire, backend};
use datum::EvalContext;
use std::pin::pin;
use std::sync::Arc;
use tables::compiled::Compiled;
use tables::error::SqlResult;
use tables::rights::Allowed;
use tables::snapshot::Lacks;
use tokio::time::Instant;

impl Session {
    /// Writes rows out; commits behind them.
    pub(crate) async fn give_rows(
        &mut self,
        wire: &mut Wire,
        compiled: &Allowed<Arc<Compiled>>,
        bound: &Bound,
        mode: Mode,
        ctx: &EvalContext,
        source: Source,
        verb: Verb,
    ) -> SqlResult<Finished> {
        let mut rest =
            Box::new(Suspended::new(compiled, &bound.formats, source, verb, &self.loading.wanted.lacks));
        if wire.is_for_routine() && !mode.discard {
            if mode.rows_max != 0 {
                return Ok(Finished::Suspended(rest));
            }
            wire.keep_fields(&compiled.fields);
        } else if mode.describe {
            wire.row_description(&compiled.fields, |at| rest.writer.format(at));
        }

        rest.left = self.first_rows(&mut rest.source).await?;
        rest.left.reverse();
        let (wire, host) = ((!mode.discard).then_some(wire), rest.source.host());
        if !self.serving(host.as_deref(), rest.give(wire, ctx, mode.rows_max)).await? {
            return Ok(Finished::Suspended(rest));
        }
        if mode.autocommit {
            self.commit().await?;
        }
        Ok(Finished::tag(rest.verb.tag(rest.count)))
    }

    /// Goes on with a portal of which some rows were given out.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn resume(
        &mut self,
        wire: &mut Wire,
        portal: &mut Portal,
        rows_max: usize,
    ) -> SqlResult<()> {
        let PortalState::Suspended(rest) = &mut portal.state else { return Ok(()) };
        let audited = self.begin_audit(&portal.prepared);
        self.audit_reads(&rest.compiled.plan, &portal.params);
        wire.set_mark();
        rest.count = 0;
        self.loading.wanted.clear();
        let ctx = self.eval_context();
        self.begin_statement();
        self.forbid_restart();
        let started = Instant::now();
        let (interrupts, host) = (self.interrupts(wire, None, Some(started)), rest.source.host());
        let giving = async {
            let given = self.serving(host.as_deref(), rest.give(Some(&mut *wire), &ctx, rows_max)).await;
            self.finish_lock_calls().await;
            self.end_attempt(given).await
        };
        let done = interrupts.guard(pin!(giving)).await;
        // Earlier portions have read ahead, so the last one is no different.
        self.end_audit(
            audited,
            done.as_ref().map_or_else(Outcome::Failed, |_| Outcome::Suspended { rows: Some(rest.count) }),
        );
        self.fix_snapshot();
        self.end_draws().await;
        self.settle_locks().await;
        self.take_notices(wire);
        self.track_portion(&portal.prepared, started.elapsed(), rest, &done);
        match done {
            Ok(true) => {
                backend::command_complete(&mut wire.out, &rest.verb.tag(rest.count));
                portal.state = PortalState::Done;
                Ok(())
            }
            Ok(false) => {
                backend::portal_suspended(&mut wire.out);
                Ok(())
            }
            Err(e) => {
                portal.state = PortalState::Failed;
                self.fail().await;
                Err(e)
            }
        }
    }
}

impl Suspended {
    /// Before its first row is read.
    pub(crate) fn new(
        compiled: &Allowed<Arc<Compiled>>,
        formats: &[i16],
        source: Source,
        verb: Verb,
        lacks: &Lacks,
    ) -> Suspended {
        Suspended {
            compiled: compiled.clone(),
            source,
            writer: RowWriter::new(&compiled.fields, formats),
            left: Vec::new(),
            count: 0,
            verb,
            guard: None,
            lacks: lacks.clone(),
            execution: None,
            watch: None,
        }
    }

    /// Writes rows (passes over them without a `wire`), at most `rows_max` (0: all); says whether they are at their end.
    pub(crate) async fn give(
        &mut self,
        mut wire: Option<&mut Wire>,
        ctx: &EvalContext,
        rows_max: usize,
    ) -> SqlResult<bool> {
        self.lacks.check()?;
        let mut given = 0;
        loop {
            while let Some(row) = self.left.pop() {
                self.count += 1;
                given += 1;
                if let Some(wire) = &mut wire {
                    wire.row(&mut self.writer, ctx, &row)?;
                    if wire.out.len() >= crate::wire::OUTPUT_BYTES_FLUSH {
                        forbid_restart_of(self.source.host().as_deref());
                        wire.flush().await?;
                    }
                }
                if rows_max != 0 && given == rows_max {
                    return Ok(false);
                }
            }
            let batch = self.source.next().await;
            self.lacks.check()?;
            match batch? {
                Some(mut batch) => {
                    batch.reverse();
                    self.left = batch;
                }
                None => return Ok(true),
            }
        }
    }
}
