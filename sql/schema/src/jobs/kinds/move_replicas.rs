//! The job that waits until replicas have followed a change of super regions.
//!
//! ```text
//! statement   commits the new members, the descriptors of the domiciles, and this job
//! announce    cells drop their cached descriptors; if one does not answer, the job waits until they expire
//! watch       the placement driver moves replicas, until every range meets its border and survival goal
//! ```
//! The job stores no position, so any router can adopt it and start over. It compares ranges with the current descriptors, so a later
//! statement can correct a change that has become impossible. It has no time limit, and an outage never fails it.

use crate::jobs::context::Context;
use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::progress::UNFINISHED_MILLIONTHS_MAX;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use catalog::job::MoveReplicas;
use catalog::moves::{RangeCounts, counted};
use futures::future::{BoxFuture, join_all};
use kv::DomicileId;
use kv_client::route::DOMICILE_TTL_MS;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::sleep;

/// The pause between two polls grows with each, since each asks all ranges.
const PAUSE_STEP: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The ranges must still be settled after this time, because the driver may have ordered a replica by the old descriptor.
const CONFIRM_AFTER: Duration = Duration::from_secs(1);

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
            worker.waiting("a region to be added or dropped", await_regions(&worker.cx, self)).await;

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
async fn await_regions(cx: &Context, job: &MoveReplicas) {
    let mut pause = PAUSE_STEP;
    loop {
        if let Ok(database) = cx.database(job.database_id).await
            && database.is_none_or(|it| it.regions.iter().all(|region| !region.closed))
        {
            return;
        }
        sleep(pause).await;
        pause = PAUSE_MAX.min(pause + PAUSE_STEP);
    }
}

/// Polls the ranges until all are settled twice in a row, and reports the progress to SHOW JOBS.
async fn watch(worker: &Worker, job: &MoveReplicas) {
    let (mut pause, mut was_settled) = (PAUSE_STEP, false);
    loop {
        let counts = count(&worker.cx, job).await;
        let is_settled = matches!(&counts, Ok(counts) if counts.settled == counts.total);
        if is_settled && was_settled {
            return;
        }

        let waiting_for = match counts {
            Ok(RangeCounts { settled, total }) => {
                record_share(worker, settled * 1_000_000 / total.max(1)).await;
                format!("replicas of {} of {} to move", total - settled, counted(total, "range"))
            }
            Err(silent) => format!("ranges of {silent}, which do not answer"),
        };
        worker.progress.lock().waiting_for = if is_settled { String::new() } else { waiting_for };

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

/// Counts the ranges of the job's domiciles, except those that were dropped meanwhile.
///
/// # Errors
/// The name of a domicile that does not answer. The cause is left out, because it may quote a key.
async fn count(cx: &Context, job: &MoveReplicas) -> Result<RangeCounts, String> {
    let mut sum = RangeCounts::default();
    let database = cx.database(job.database_id).await.map_err(|_| "the catalog".to_owned())?;
    let Some(database) = database else { return Ok(sum) };

    let mut domiciles: Vec<_> = database.homes().into_iter().map(|home| database.domicile(home, 0)).collect();
    domiciles.retain(|domicile| job.domicile_ids.contains(&domicile.domicile_id));
    let polls: Vec<_> = domiciles.iter().map(|domicile| cx.domiciles.count_settled(domicile.id())).collect();
    let answers = join_all(polls).await;

    for (domicile, answer) in domiciles.into_iter().zip(answers) {
        let counts = answer.map_err(|_| domicile.name)?;
        sum.settled += counts.settled;
        sum.total += counts.total;
    }
    Ok(sum)
}
