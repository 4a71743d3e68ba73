//! How a service files its jobs, and looks at them from outside.

use super::context::Context;
use super::service_worker::ServiceWorker;
use super::{record, run, step};
use crate::lease::Waiter;
use crate::publish::Manner;
use catalog::job::{Job, JobDetails, JobState, ServiceJob, ServiceKind};
use catalog::{DescriptorKind, reserved, version};
use futures::future::BoxFuture;
use kv::Timestamp;
use std::sync::Arc;
use tables::error::SqlResult;
use txn::Transaction;

/// The jobs of one router, for its services. Rights are the caller's business.
#[derive(Clone)]
pub struct ServiceJobs(pub(super) Arc<Context>);

impl ServiceJobs {
    /// A job with an id of its own, which any router may adopt once it is filed.
    ///
    /// # Errors
    /// The upgrade is not finished, or the system domicile does not answer.
    pub async fn new_job(&self, details: ServiceJob, description: &str, role_id: u32) -> SqlResult<Job> {
        let (cx, details) = (&self.0, JobDetails::Service(details));
        if let Some(feature) = version::job_feature(&details) {
            cx.cache.refresh().await?.cluster_version.require(feature)?;
        }

        let id = cx.db.increment(reserved::id_counter_key(), 1).await?.unsigned_abs();
        let job = record::new_job(id, details, description, role_id, 0, cx.now());
        Ok(Job { state: JobState::Pending as i32, claim_expiration: Timestamp::ZERO, ..job })
    }

    /// Writes the row of a new job in `txn`. After the commit, `finish` or `wake` spares it the wait for an adopter.
    ///
    /// # Errors
    /// The transaction's.
    pub async fn file(&self, txn: &Transaction, job: &Job) -> SqlResult<()> {
        record::file(txn, job).await
    }

    /// Works on a job, or watches its worker, until it has ended. Dropping the future leaves the job running.
    ///
    /// # Errors
    /// It has failed or was cancelled. 55000: it is paused.
    pub fn finish(&self, id: u64) -> BoxFuture<'static, SqlResult<()>> {
        run::finish(self.0.clone(), id)
    }

    /// A job that is open, or has ended within the last week.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub async fn read(&self, id: u64) -> SqlResult<Option<Job>> {
        record::read(&self.0.db, id).await
    }

    /// A service's jobs that have not ended. It does not read the archive.
    ///
    /// # Errors
    /// As `read`.
    pub async fn open(&self, kind: ServiceKind) -> SqlResult<Vec<Job>> {
        let mut jobs = record::recent(&self.0.db).await?;
        jobs.retain(|job| job.service_kind() == Some(kind) && !job.state().has_ended());
        Ok(jobs)
    }

    /// Whether a job still waits for replicas to follow a change of the database's super regions.
    pub(crate) async fn is_moving_replicas(&self, database_id: u32) -> SqlResult<bool> {
        let jobs = record::recent(&self.0.db).await?;
        Ok(jobs.iter().any(|job| {
            !job.state().has_ended()
                && matches!(&job.details, Some(JobDetails::MoveReplicas(moved)) if moved.database_id == database_id)
        }))
    }

    /// Forgets departures from super regions that a purge has cleaned up after, as a step of its job.
    pub(crate) fn forget_former_members<'a>(
        &'a self,
        worker: &'a ServiceWorker,
        database_id: u32,
        purged: &'a [String],
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (cx, ids) = (&*self.0, [database_id]);
            let job = Job { state: worker.state as i32, ..worker.job() };
            step::run(cx, &job, &ids, move |mut step| async move {
                if let Some(DescriptorKind::Database(database)) = step.descriptors.0.get_mut(&database_id) {
                    database.forget_former_members(purged);
                }
                let changes = step.changes();
                step.secure(&changes).await?;
                Box::pin(cx.publisher.publish(&step.txn, &changes, Manner::Announce, &Waiter::default()))
                    .await
            })
            .await
        })
    }

    /// As CANCEL JOB. It does nothing to a job that has ended or is being taken back.
    ///
    /// # Errors
    /// As `read`.
    pub async fn cancel(&self, id: u64) -> SqlResult<()> {
        record::update(&self.0.db, id, record::cancel).await?;
        self.wake();
        record::fence_off(&self.0.db, id).await
    }

    /// See `Publisher::after_acknowledged_commits`.
    pub fn after_acknowledged_commits(&self) -> BoxFuture<'_, Timestamp> {
        self.0.publisher.after_acknowledged_commits()
    }

    /// Lets this router look at once for jobs that nobody has claimed.
    pub fn wake(&self) {
        self.0.claims.changed.send_replace(());
    }
}
