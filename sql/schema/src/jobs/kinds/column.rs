//! The job that brings a column in or out.
//!
//! ```text
//! adding     WriteOnly -> (compute it, or find no row that it would leave NULL) -> Public
//! dropping   WriteOnly -> gone
//! ```

use super::fill_column::Fill;
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack, forget_job};
use crate::jobs::pass;
use crate::jobs::pass::Part;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use catalog::descriptor::ElementState;
use catalog::job::{AdvanceColumn, Validate};
use catalog::row::IndexCodec;
use catalog::{ColumnDescriptor, TableDescriptor};
use futures::future::BoxFuture;
use std::sync::Arc;
use tables::error::SqlResult;

impl JobKind for AdvanceColumn {
    fn objects(&self) -> Vec<u32> {
        vec![self.table_id]
    }

    fn row_work(&self) -> RowWork {
        if self.dropping { RowWork::None } else { RowWork::Rewrite }
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let Some(table) = unfilled(&worker.cx, self).await? else { return Ok(()) };
            everywhere(worker, self, table.primary.domiciles()).await
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (table_id, column_id) = (self.table_id, self.column_id);
            let Some(table) = unfilled(cx, self).await? else { return Ok(()) };
            if table.column(column_id).is_some_and(|c| c.generated_sql.is_none()) {
                return Validate { table_id, column_id, ..Default::default() }.work_in(cx, part).await;
            }

            let source = IndexCodec::new(table_id, &table, &table.primary)?;
            let span = kv::key::index_span(part.domicile, table_id, table.primary.id);
            pass::run_in(cx, part, &source, Arc::new(Fill { table_id, column_id, span })).await
        })
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        let Some(table) = descriptors.table(self.table_id) else { return };
        if self.dropping {
            table.columns.retain(|column| column.id != self.column_id);
        } else if let Some(column) =
            table.columns.iter_mut().find(|c| c.id == self.column_id && !c.is_leaving())
        {
            column.set_state(ElementState::Public);
        }
        forget_job(table, job_id);
    }

    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let (ids, job_id) = (self.objects(), worker.job.id);
            let table = worker.cx.table(self.table_id).await?;
            let is_public =
                table.is_some_and(|table| table.column(self.column_id).is_some_and(|c| c.is_public()));
            if self.dropping || is_public {
                worker.wait_for_older(&ids).await?;
                worker.step_without_wait(&ids, |all| self.last_step(job_id, all)).await?;
                return Ok(TakenBack::TooLate);
            }

            let remove = |all: &mut Descriptors| {
                let Some(table) = all.table(self.table_id) else { return };
                table.columns.retain(|column| column.id != self.column_id);
                // The same transaction may have indexed it.
                table.indexes.retain(|index| !index.holds_column(self.column_id));
                forget_job(table, job_id);
            };
            worker.step_without_wait(&ids, remove).await?;
            Ok(TakenBack::Yes)
        })
    }
}

/// The table, if its stored rows matter to the column.
async fn unfilled(cx: &Context, advance: &AdvanceColumn) -> SqlResult<Option<TableDescriptor>> {
    let table = cx.table(advance.table_id).await?;
    // The statement that adds a column without values has seen no row. It has not seen those of other regions, nor what others wrote
    // that did not know the column.
    let matter = |c: &ColumnDescriptor| c.generated_sql.is_some() || c.not_null && c.missing_value.is_none();
    let is_new = |c: &&ColumnDescriptor| !c.is_public() && !advance.dropping;
    Ok(table.filter(|table| table.column(advance.column_id).filter(is_new).is_some_and(matter)))
}
