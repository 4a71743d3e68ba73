//! The attached job that fills a table's new shape for an open transaction (`Scaffold::rewritten`).
//!
//! ```text
//! DeleteOnly -> WriteOnly -> (fill) -> Filled -> (check keys)
//! ```
//! The transaction goes by the new shape from then on, and its commit is the switch.

use super::rewrite_rows;
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::pass::Part;
use crate::jobs::standby::{self, Patience};
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::publish::Users;
use catalog::job::ConvertRows;
use catalog::rewrite::RewriteStage;
use futures::future::BoxFuture;
use planner::TableRef;
use tables::compiled::rewrite::conversion::Conversion;
use tables::error::{SqlError, SqlResult, SqlState};

impl JobKind for ConvertRows {
    fn objects(&self) -> Vec<u32> {
        vec![self.table_id]
    }

    fn row_work(&self) -> RowWork {
        RowWork::Rewrite
    }

    fn awaited_users(&self) -> Users {
        Users::Writers
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (stage, conversion) = stored_rewrite(&worker.cx, self.table_id, worker.job.id).await?;
            let domiciles = conversion.old.codec.descriptor().primary.domiciles();

            if stage < RewriteStage::WriteOnly {
                let advance = |all: &mut Descriptors| advance(all, worker.job.id, RewriteStage::WriteOnly);
                worker.step(&[self.table_id], advance).await?;
            }
            if stage < RewriteStage::Filled {
                everywhere(worker, self, domiciles.clone()).await?;
            }
            if conversion.new_indexes().any(|index| index.is_searched) {
                // A writer may have searched for rivals before their entries were there.
                worker.outwait_writers(self.table_id).await?;
            } else if !conversion.new_indexes().any(|index| index.unique) {
                return Ok(());
            }

            // Writers do the same in both stages.
            worker
                .step_without_wait(&[self.table_id], |all| advance(all, worker.job.id, RewriteStage::Filled))
                .await?;
            everywhere(worker, self, domiciles).await?;
            rewrite_rows::check_over_regions(&worker.cx, &conversion).await?;

            // A transaction block may have locked rows, whose other writers must not wait for a bucket.
            if conversion.old.codec.descriptor().primary.id != conversion.new.codec.descriptor().primary.id {
                let patience = if self.holds_up_nobody { Patience::Waits } else { Patience::GoesOn };
                standby::copy_shapes(worker, &[self.table_id], patience).await?;
            }
            Ok(())
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            match stored_rewrite(cx, self.table_id, part.job).await? {
                (RewriteStage::Filled, conversion) => rewrite_rows::check_unique(cx, part, &conversion).await,
                (_, conversion) => rewrite_rows::fill(cx, part, conversion).await,
            }
        })
    }

    /// The transaction's own descriptor has the new shape already.
    fn last_step(&self, _job_id: u64, _descriptors: &mut Descriptors) {}

    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let remove = |all: &mut Descriptors| {
                all.tables()
                    .for_each(|table| table.remove_scaffolds(|scaffold| scaffold.job_id == worker.job.id));
            };
            worker.step_without_wait(&[self.table_id], remove).await?;
            Ok(TakenBack::Yes)
        })
    }
}

async fn stored_rewrite(cx: &Context, id: u32, job_id: u64) -> SqlResult<(RewriteStage, Conversion)> {
    let mut scaffolds = cx.table(id).await?.into_iter().flat_map(|table| table.scaffolds);
    let Some(table) =
        scaffolds.find(|scaffold| scaffold.job_id == job_id).and_then(|scaffold| scaffold.rewritten)
    else {
        return Err(SqlError::new(
            SqlState::SERIALIZATION_FAILURE,
            format!("job {job_id} has been taken back"),
        ));
    };

    let stage = table.rewrite_stage().unwrap_or_default();
    Ok((stage, Conversion::new(&TableRef { id, version: 0, descriptor: table.into() })?))
}

fn advance(all: &mut Descriptors, job_id: u64, to: RewriteStage) {
    let scaffolds = all.tables().flat_map(|table| &mut table.scaffolds);
    for rewrite in scaffolds.filter_map(|scaffold| scaffold.rewritten.as_mut()?.rewrite.as_mut()) {
        if rewrite.job_id == job_id && rewrite.stage() < to {
            rewrite.set_stage(to);
        }
    }
}
