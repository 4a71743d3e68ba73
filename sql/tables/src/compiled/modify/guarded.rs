//! Checks the rows of a write against its `WriteGuard`, and marks declared exports.

use super::{Progress, Write, WriteContext};
use crate::compiled::generate::compute;
use crate::compiled::write_guard::{Passed, WriteGuard};
use crate::crossings::{Crossing, Marks};
use crate::error::{SqlError, SqlResult};
use crate::query::RowBatch;
use crate::reads::SharedReads;
use catalog::descriptor::ElementState;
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

    /// Checks the domiciles of a row and of its index entries.
    pub(super) async fn check_domiciles(
        &self,
        cx: &WriteContext,
        guard: &WriteGuard,
        full: &[Datum],
    ) -> SqlResult<()> {
        let table = self.codec.descriptor();
        self.codec.primary().check_region(full)?;
        let mut checked = None;
        for index in self.codec.indexes.iter().filter(|index| index.state != ElementState::DeleteOnly) {
            let Some(key) = index.key(full)? else { continue };
            let domicile =
                kv::key::domicile_of(&key).map_err(|error| SqlError::internal(error.to_string()))?;
            if checked.replace(domicile) != Some(domicile)
                && guard.check(&table.name, domicile)? == Passed::AsExport
            {
                let marks = Marks { kind: Crossing::Export, database_id: table.database_id, domicile };
                marks.add(&cx.txn, self.codec.table.id).await?;
            }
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
        sources: Option<SharedReads>,
        generated: &[Generated],
        row: &[Datum],
    ) -> SqlResult<()> {
        let Some((guard, sources)) = cx.guard.as_ref().zip(sources).filter(|(_, own)| !own.lock().is_empty())
        else {
            return Ok(());
        };
        let (guard, mut rows) = (guard.with(&sources.lock()), [row.to_vec()]);
        compute(generated, &mut rows, cx.env())?;
        Box::pin(self.check_domiciles(cx, &guard, &self.spread(cx, &rows[0]))).await
    }
}
