//! What the rest of a router asks of jobs.

use super::attach::{AttachedJob, Scaffolding};
use super::claim::Claims;
use super::commands::{self, Wish};
use super::context::Context;
use super::service_jobs::ServiceJobs;
use super::service_worker::JobService;
use super::{adopt, erase, follow, record, run};
use crate::lease::Waiter;
use crate::options::{CatalogOptions, DomicileMaker};
use crate::publish::Publisher;
use catalog::job::{Job, ServiceKind};
use datum::Datum;
use futures::future::BoxFuture;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::SqlResult;

/// Lets go of the services, which hold the router's jobs in turn.
struct Dismiss<'a>(&'a Context);

impl Drop for Dismiss<'_> {
    fn drop(&mut self) {
        self.0.services.lock().clear();
    }
}

/// The jobs of one router.
#[derive(Clone)]
pub struct Jobs(Arc<Context>);

impl Jobs {
    pub fn new(publisher: Publisher, domiciles: Arc<dyn DomicileMaker>, options: CatalogOptions) -> Jobs {
        let (db, cache) = (publisher.db().clone(), publisher.cache().clone());
        let claims = Claims::new(db.clone(), options.router_id);
        let (proved_unique, services, has_service_jobs, stopped) = Default::default();
        Jobs(Arc::new(Context {
            db,
            cache,
            publisher,
            domiciles,
            options,
            claims,
            proved_unique,
            services,
            has_service_jobs,
            stopped,
        }))
    }

    /// Lets `service` do the jobs of this kind, until `run` ends.
    pub fn serve(&self, kind: ServiceKind, service: Arc<dyn JobService>) {
        self.0.services.lock().insert(kind, service);
    }

    pub fn of_service(&self) -> ServiceJobs {
        ServiceJobs(self.0.clone())
    }

    /// Adopts jobs, runs errands and erases what was dropped. Dropping the future stops all workers of this router.
    pub async fn run(&self) {
        let cx = &self.0;
        let _stop_workers = cx.stopped.clone().drop_guard();
        let _dismiss = Dismiss(cx);
        tokio::join!(adopt::adopt_jobs(cx), adopt::run_errands(cx), Box::pin(erase::run(cx)));
    }

    /// Runs the detached jobs that a transaction has committed, in order. Dropping the future leaves them running.
    ///
    /// # Errors
    /// One has failed, was cancelled or is paused. 55P03: it has waited longer than the client's `lock_timeout`, and is taken back.
    pub async fn finish(&self, jobs: &[u64], waiter: &Waiter) -> SqlResult<()> {
        Box::pin(follow::finish(&self.0, jobs, waiter)).await
    }

    /// Begins a detached job that a transaction has committed, and that nobody waits for.
    pub fn begin(&self, id: u64) {
        let cx = self.0.clone();
        self.0.spawn(async move {
            // Otherwise it is adopted when its claim lapses.
            if let Ok(Some(job)) = record::read(&cx.db, id).await {
                run::work(cx, job).await;
            }
        });
    }

    /// Waits until jobs of others have ended, in whatever way. The caller must not hold the locks of their objects.
    ///
    /// # Errors
    /// 55006: one is paused. 55P03, 40P01.
    pub async fn wait_for(&self, jobs: &[u64], waiter: &Waiter) -> SqlResult<()> {
        for id in jobs {
            Box::pin(follow::wait_for(&self.0, *id, waiter)).await?;
        }
        Ok(())
    }

    /// Asks a job to stop and to undo its steps, unless it is past that. The caller has checked the rights.
    ///
    /// # Errors
    /// The system domicile cannot be written.
    pub async fn cancel(&self, id: u64) -> SqlResult<()> {
        record::update(&self.0.db, id, record::cancel).await?;
        self.0.claims.changed.send_replace(());
        record::fence_off(&self.0.db, id).await
    }

    /// `None`: it has ended long ago.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn read(&self, id: u64) -> SqlResult<Option<Job>> {
        record::read(&self.0.db, id).await
    }

    /// Files a job for the transaction `job.client`, which holds the locks of `ids`, and takes its invisible steps.
    ///
    /// # Errors
    /// The job has failed or was cancelled, and was taken back.
    pub async fn attach(
        &self,
        job: Job,
        ids: &[u32],
        scaffolding: Scaffolding<'_>,
        waiter: &Waiter,
    ) -> SqlResult<AttachedJob> {
        Box::pin(AttachedJob::start(&self.0, job, ids, scaffolding, waiter)).await
    }

    /// The rows of SHOW JOBS.
    pub async fn show(&self, session: &SessionCatalog) -> SqlResult<Vec<Vec<Datum>>> {
        commands::show(&self.0, session).await
    }

    /// Pauses, resumes or cancels a job. Once this has returned, a detached job that is to stop takes no further step forward.
    ///
    /// # Errors
    /// 42704, 42501; 55000: the job's state does not allow it.
    pub fn request<'a>(
        &'a self,
        session: &'a SessionCatalog,
        id: i64,
        wish: Wish,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move { commands::request(&self.0, session, id, wish).await })
    }
}
