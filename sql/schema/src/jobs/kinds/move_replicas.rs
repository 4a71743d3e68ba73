//! The job that waits until replicas have followed a change of super regions.
//!
//! ```text
//! statement   commits the new members, the descriptors of the domiciles, and this job
//! announce    cells drop their cached descriptors; if one does not answer, the job waits until they expire
//! watch       the placement driver moves replicas, until every range meets its border and survival goal,
//!             and the catalog has the voters for that goal
//! ```
//! The job stores no position, so any router can adopt it and start over. It compares ranges with the current descriptors, so a later
//! statement can correct a change that has become impossible. It has no time limit, and an outage never fails it.

use crate::jobs::context::Context;
use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::progress::UNFINISHED_MILLIONTHS_MAX;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use catalog::DatabaseDescriptor;
use catalog::job::MoveReplicas;
use catalog::moves::{RangeCounts, counted};
use futures::future::{BoxFuture, join_all};
use kv::{DomicileId, SurvivalGoal};
use kv_client::route::DOMICILE_TTL_MS;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::sleep;

/// The pause between two polls grows with each, since each asks all ranges.
const PAUSE_STEP: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The ranges must still be settled after this time, because the driver may have ordered a replica by the old descriptor.
const CONFIRM_AFTER: Duration = Duration::from_secs(1);

const CATALOG: &str = "the catalog";
const CATALOG_GROWTH: &str = "the catalog to get more voters";

impl JobKind for MoveReplicas {
    /// The job changes no descriptor, so it holds up no other change.
    fn objects(&self) -> Vec<u32> {
        Vec::new()
    }

    fn row_work(&self) -> RowWork {
        RowWork::None
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            await_regions(worker, self).await;

            let ids: Vec<DomicileId> = self.domicile_ids.iter().copied().map(DomicileId).collect();
            if !worker.cx.domiciles.announce_restriction(&ids).await && self.is_narrowing {
                let expiry = sleep(Duration::from_millis(DOMICILE_TTL_MS));
                worker.waiting("the cache of an unreachable cell to expire", expiry).await;
            }

            watch(worker, self).await;
            Ok(())
        })
    }

    fn last_step(&self, _job_id: u64, _descriptors: &mut Descriptors) {}

    /// The new border is already in force, and only a statement may widen it again. So the job goes on to its end.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move { self.prepare(worker).await.map(|()| TakenBack::TooLate) })
    }
}

/// Waits for the job that adds or drops a region, because a dropped member leaves only when that job ends.
async fn await_regions(worker: &Worker, job: &MoveReplicas) {
    let mut pause = PAUSE_STEP;
    while let Some(waiting_for) = region_wait(worker.cx.database(job.database_id).await) {
        worker.progress.lock().waiting_for = waiting_for;
        sleep(pause).await;
        pause = PAUSE_MAX.min(pause + PAUSE_STEP);
    }
    worker.progress.lock().waiting_for.clear();
}

/// The text for SHOW JOBS after a read of the database, or `None` if no region is being added or dropped.
fn region_wait(read: SqlResult<Option<DatabaseDescriptor>>) -> Option<String> {
    let Ok(database) = read else { return Some(silent_ranges(CATALOG)) };
    let is_changing = database?.regions.iter().any(|region| region.closed);
    is_changing.then(|| "a region to be added or dropped".to_owned())
}

fn silent_ranges(owner: &str) -> String {
    format!("ranges of {owner}, which do not answer")
}

/// The result of one poll.
#[derive(Default)]
struct Status {
    ranges: RangeCounts,
    is_catalog_growing: bool,
}

impl Status {
    /// The text for SHOW JOBS, which is empty once everything is settled.
    fn waiting_for(&self) -> String {
        let RangeCounts { settled, total } = self.ranges;
        let mut waits = Vec::new();
        if settled < total {
            waits.push(format!("replicas of {} of {} to move", total - settled, counted(total, "range")));
        }
        if self.is_catalog_growing {
            waits.push(CATALOG_GROWTH.to_owned());
        }
        waits.join(", and ")
    }
}

/// Polls the ranges until all are settled twice in a row, and reports the progress to SHOW JOBS.
async fn watch(worker: &Worker, job: &MoveReplicas) {
    let (mut pause, mut was_settled) = (PAUSE_STEP, false);
    loop {
        let status = poll(&worker.cx, job).await;
        let waiting_for = match &status {
            Ok(status) => status.waiting_for(),
            Err(owner) => silent_ranges(owner),
        };
        let is_settled = waiting_for.is_empty();
        if is_settled && was_settled {
            return;
        }

        if let Ok(Status { ranges, .. }) = status {
            record_share(worker, ranges.settled * 1_000_000 / ranges.total.max(1)).await;
        }
        worker.progress.lock().waiting_for = waiting_for;

        sleep(if is_settled { CONFIRM_AFTER } else { pause }).await;
        (pause, was_settled) = (PAUSE_MAX.min(pause + PAUSE_STEP), is_settled);
    }
}

/// A failed write is ignored, because the next poll repeats it.
async fn record_share(worker: &Worker, millionths: u64) {
    let share = u128::from(millionths).min(UNFINISHED_MILLIONTHS_MAX) as u32;
    if worker.claim.seen().progress_millionths != share {
        worker.update(|row| row.progress_millionths = share).await.ok();
    }
}

/// Counts the ranges of the job's domiciles, except those that were dropped meanwhile. Their rows survive a failure only if the
/// catalog does, so a goal above the default also depends on the catalog's voters.
///
/// # Errors
/// The name of a domicile that does not answer. The cause is left out, because it may quote a key.
async fn poll(cx: &Context, job: &MoveReplicas) -> Result<Status, String> {
    let mut status = Status::default();
    let database = cx.database(job.database_id).await.map_err(|_| CATALOG.to_owned())?;
    let Some(database) = database else { return Ok(status) };

    let mut domiciles: Vec<_> = database.homes().into_iter().map(|home| database.domicile(home, 0)).collect();
    domiciles.retain(|domicile| job.domicile_ids.contains(&domicile.domicile_id));
    if domiciles.iter().any(|domicile| domicile.survival() != SurvivalGoal::Zone) {
        status.is_catalog_growing =
            cx.domiciles.is_catalog_growing().await.map_err(|_| CATALOG.to_owned())?;
    }

    let polls: Vec<_> = domiciles.iter().map(|domicile| cx.domiciles.count_settled(domicile.id())).collect();
    let answers = join_all(polls).await;

    for (domicile, answer) in domiciles.into_iter().zip(answers) {
        let counts = answer.map_err(|_| domicile.name)?;
        status.ranges.settled += counts.settled;
        status.ranges.total += counts.total;
    }
    Ok(status)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tables::error::{SqlError, SqlState};

    #[test]
    fn a_failed_read_of_the_catalog_is_shown_without_its_cause() {
        let failure = SqlError::new(SqlState::CANNOT_CONNECT_NOW, "a key");
        assert_eq!(region_wait(Err(failure)).unwrap(), "ranges of the catalog, which do not answer");
        assert_eq!(region_wait(Ok(None)), None);
    }

    #[test]
    fn settled_ranges_still_wait_for_the_catalog() {
        let ranges = RangeCounts { settled: 2, total: 2 };
        assert_eq!(Status { ranges, is_catalog_growing: true }.waiting_for(), CATALOG_GROWTH);
        assert_eq!(Status { ranges, is_catalog_growing: false }.waiting_for(), "");
    }
}
