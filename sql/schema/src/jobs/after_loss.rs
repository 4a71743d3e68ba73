//! Pauses the jobs that were writing rows when a repair lost commits.
//!
//! A job's progress and its rows lie in different ranges, which fall back to different moments. If the job went on, it could publish a
//! copy that lacks rows or later writes. If it were taken back although it had finished in the lost history, the eraser would delete the
//! current rows. A paused job keeps both copies until an administrator decides.

use super::claim::Claimable;
use super::kind::RowWork;
use super::kinds::kind_of_job;
use super::record;
use catalog::backup::{Work, WorkKind};
use catalog::job::{Job, JobState, ServiceKind};
use kv::Timestamp;
use prost::Message;
use tables::error::SqlResult;
use txn::Db;

const REASON: &str = "an administrator, because a repair may have lost some of its work; \
    see \"Jobs after a loss\" in docs/operations/disaster-recovery.md";

/// No router may run meanwhile, because this takes the jobs from their workers without a fence.
pub(crate) async fn pause_jobs_in_doubt(db: &Db) -> SqlResult<()> {
    let pause = |job: &mut Job| {
        job.set_state(JobState::Paused);
        job.set_holder(0, Timestamp::ZERO);
        job.waiting_for = REASON.to_owned();
    };
    for job in record::recent(db).await? {
        if is_in_doubt(&job) {
            record::update(db, job.id, pause).await?;
            tracing::warn!(job = job.id, "a paused job waits for {REASON}");
        }
    }
    Ok(())
}

/// A job that is attached to a transaction fails with that transaction.
fn is_in_doubt(job: &Job) -> bool {
    let writes_rows = match job.service() {
        Some(service) if service.kind() == ServiceKind::Subscription => true,
        Some(service) if matches!(service.kind(), ServiceKind::Scheduler | ServiceKind::Purge) => false,
        Some(service) => Work::decode(&service.state[..])
            .is_ok_and(|work| matches!(work.kind(), WorkKind::Restore | WorkKind::Clone)),
        None => kind_of_job(job).is_ok_and(|kind| kind.row_work() >= RowWork::Index),
    };
    writes_rows && job.client.is_none() && record::goes_forward(job)
}
