//! Writes beside routines, which may read and write the same table.

use super::{Progress, Write, WriteContext};
use crate::compiled::eval::eval_hosted;
use crate::compiled::table::TableCodec;
use crate::error::SqlResult;
use crate::host::{Host, already_modified};
use crate::query::RowBatch;
use datum::Datum;
use planner::calls::Calls;
use planner::plan::Check;

impl WriteContext {
    /// Refuses a stored row that a routine has changed since the statement began. Its index entries are no longer those of `old`.
    /// `verb`: what is to become of it.
    ///
    /// # Errors
    /// 27000.
    pub fn check_unchanged(&self, codec: &TableCodec, old: &[Datum], verb: &str) -> SqlResult<()> {
        let watch = Host::of(&self.eval).and_then(|host| host.caller.watch.get());
        let Some(watch) = watch.filter(|watch| !watch.is_quiet()) else { return Ok(()) };
        if watch.is_written(&codec.primary().encode_key(old)?) { Err(already_modified(verb)) } else { Ok(()) }
    }
}

impl Write {
    /// Whether code runs between two rows that must find the first one written.
    pub fn goes_row_by_row(&self, cx: &WriteContext) -> bool {
        // A STABLE routine may call a VOLATILE one, which must find the index entries that an update has moved.
        let least = if self.assignments().is_some() { Calls::Stable } else { Calls::Volatile };
        self.is_preceded || Host::of(&cx.eval).is_some_and(|host| host.caller.plan.calls >= least)
    }

    /// As `run`, and completes each row before it looks at the next.
    pub(super) async fn run_singly(
        &self,
        cx: &WriteContext,
        batch: RowBatch,
        progress: &mut Progress,
        returned: &mut RowBatch,
    ) -> SqlResult<()> {
        for row in batch {
            // What ON CONFLICT finds is up to date now, and a routine may have taken a key that an earlier row has given up.
            cx.txn.see_own_writes();
            progress.freed.clear();
            match &self.routes {
                Some(routes) => Box::pin(routes.run(self, cx, vec![row], progress, returned)).await?,
                None => self.write_batch(cx, vec![row], progress, returned).await?,
            }
            progress.moved.write(&cx.txn).await?;
        }
        Ok(())
    }

    pub(super) async fn check_hosted(
        &self,
        cx: &WriteContext,
        checks: &[Check],
        row: &[Datum],
        full: &[Datum],
    ) -> SqlResult<()> {
        self.codec.check_row(&[], row, full, cx.env())?;
        for check in checks {
            if let Datum::Bool(false) = eval_hosted(&check.condition, row, cx.env()).await? {
                return Err(self.codec.check_violation(&check.name, full, &cx.eval));
            }
        }
        Ok(())
    }
}
