//! Checks the rows of a write against its `WriteGuard`.

use super::{Progress, Write, WriteContext};
use crate::compiled::generate::compute;
use crate::compiled::write_guard::WriteGuard;
use crate::error::SqlResult;
use crate::query::RowBatch;
use crate::reads::SharedRowSources;
use datum::Datum;
use planner::plan::Generated;
use std::sync::Arc;

impl WriteContext {
    pub(super) fn active_guard(&self) -> Option<&WriteGuard> {
        self.guard.as_deref().filter(|guard| !guard.is_idle())
    }
}

impl Write {
    /// As `run`. Neighbouring rows whose values come from the same regions are written together.
    pub(super) async fn run_by_source(
        &self,
        cx: &WriteContext,
        guard: &WriteGuard,
        batch: RowBatch,
        progress: &mut Progress,
        returned: &mut RowBatch,
    ) -> SqlResult<()> {
        let mut rest = batch.into_iter().peekable();
        while let Some(first) = rest.next() {
            let cx = WriteContext { guard: Some(Arc::new(guard.for_row(&first))), ..cx.clone() };
            let mut rows = vec![first];
            while let Some(next) = rest.next_if(|row| guard.is_same_for(&rows[0], row)) {
                rows.push(next);
            }
            self.run(&cx, rows, progress, returned).await?;
        }
        Ok(())
    }

    /// Whether the rows of its table, or of its partitions, lie in several domiciles.
    pub fn may_move_rows(&self) -> bool {
        !self.only_inserts() && (self.codec.primary().region().is_some() || self.routes.is_some())
    }

    /// Checks a row that BEFORE triggers have changed. `sources` include all that their variables may have held.
    pub(super) async fn check_triggered(
        &self,
        cx: &WriteContext,
        sources: Option<SharedRowSources>,
        generated: &[Generated],
        row: &[Datum],
    ) -> SqlResult<()> {
        let Some((guard, sources)) = cx.guard.as_ref().zip(sources).filter(|(_, own)| !own.lock().is_empty())
        else {
            return Ok(());
        };
        let mut rows = [row.to_vec()];
        compute(generated, &mut rows, cx.env())?;
        Box::pin(guard.check_triggered_row(&cx.txn, &self.codec, &sources, &self.spread(cx, &rows[0]))).await
    }
}
