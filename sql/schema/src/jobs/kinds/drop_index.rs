//! The job that removes an index which its statement has hidden from readers, once the last of them has ended.

use crate::jobs::kind::{JobKind, RowWork, TakenBack, forget_job};
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use catalog::job::DropIndex;
use futures::future::BoxFuture;
use tables::error::SqlResult;

impl JobKind for DropIndex {
    fn objects(&self) -> Vec<u32> {
        vec![self.table_id]
    }

    fn row_work(&self) -> RowWork {
        RowWork::None
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        let Some(table) = descriptors.table(self.table_id) else { return };
        table.indexes.retain(|index| index.id != self.index_id);
        forget_job(table, job_id);
    }

    /// The index has given up its name, so it cannot come back.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            worker.wait_for_older(&self.objects()).await?;
            worker.step_without_wait(&self.objects(), |all| self.last_step(worker.job.id, all)).await?;
            Ok(TakenBack::TooLate)
        })
    }
}
