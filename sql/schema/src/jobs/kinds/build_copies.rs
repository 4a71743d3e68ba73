//! The job that shows how far columnar copies are. Cells build them by themselves, so it only watches, and nobody waits for it.

use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::progress::Count;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use catalog::copies::{CopyProgress, CopySurvey};
use catalog::job::{BuildCopies, JobState};
use catalog::reserved;
use catalog::wishes::WishRow;
use futures::future::{BoxFuture, join_all};
use kv::{DomicileId, RangeDescriptor, Span, key};
use kv_client::time::{Wanted, survey};
use prost::Message;
use std::collections::BTreeSet;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::timeout;
use txn::{Db, ScanOptions};

/// The pause between two looks grows with each, since each asks all cells.
const PAUSE_STEP: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(10);
const READ_WAIT: Duration = Duration::from_secs(2);

impl JobKind for BuildCopies {
    /// It holds up no change of its tables.
    fn objects(&self) -> Vec<u32> {
        Vec::new()
    }

    fn row_work(&self) -> RowWork {
        RowWork::None
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let meter = worker.progress.lock().count_anew();
            let mut pause = PAUSE_STEP;
            loop {
                if let Some(progress) = look(&worker.cx.db, self).await {
                    let (done, share) = (progress.rows, progress.share());
                    let left =
                        (done > 0 && share > 0.0).then(|| (done as f64 * (1.0 - share) / share) as u64);
                    *meter.lock() = Count { done, left, ..Default::default() };
                    if progress.is_whole() {
                        worker.progress.lock().waiting_for.clear();
                        return Ok(());
                    }
                    worker.progress.lock().waiting_for = progress.waiting_for.unwrap_or_default();
                }

                tokio::time::sleep(pause).await;
                pause = PAUSE_MAX.min(pause + PAUSE_STEP);
            }
        })
    }

    fn last_step(&self, _job_id: u64, _descriptors: &mut Descriptors) {}

    /// CANCEL JOB gives the tables their earlier numbers, unless somebody has set another since.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            // The client has heard long ago that its statement has succeeded.
            if worker.job.state() == JobState::Reverting {
                return Ok(TakenBack::TooLate);
            }

            let ids: Vec<u32> = self.earlier.keys().copied().collect();
            let restore = |all: &mut Descriptors| {
                for (id, earlier) in &self.earlier {
                    if let Some(table) =
                        all.table(*id).filter(|table| table.columnar_replicas() == self.replicas)
                    {
                        table.edit_wishes(|wishes| wishes.columnar_replicas = *earlier);
                    }
                }
            };
            worker.step_without_wait(&ids, restore).await?;
            Ok(TakenBack::Yes)
        })
    }
}

/// A table that is dropped, or wants no copy any more, counts as done. `None`: the catalog does not answer.
async fn look(db: &Db, job: &BuildCopies) -> Option<CopyProgress> {
    let mut tables: Vec<WishRow> = rows(db, reserved::wishes_span()).await?;
    tables.retain(|table| job.earlier.contains_key(&table.table_id));

    let domiciles: BTreeSet<u32> =
        tables.iter().flat_map(|table| table.primary_domicile_ids.iter().copied()).collect();
    let reads: Vec<_> = domiciles
        .into_iter()
        .map(|id| rows::<RangeDescriptor>(db, key::index_span(DomicileId(id), key::TABLE_META, 1)))
        .collect();
    let ranges = join_all(reads).await.into_iter().flatten().flatten().collect();

    let cells = survey(&**db.sender(), Wanted::ClockAndPositions).await;
    Some(CopySurvey::new(ranges, cells).progress(&tables))
}

async fn rows<M: Message + Default>(db: &Db, span: Span) -> Option<Vec<M>> {
    let page = timeout(READ_WAIT, db.scan(span, ScanOptions::default())).await.ok()?.ok()?;
    page.rows.into_iter().map(|row| M::decode(row.value).ok()).collect()
}
