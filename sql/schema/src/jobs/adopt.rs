//! Every router looks for jobs and errands that nobody has claimed, and tidies up ended jobs.

use super::claim::Claimable;
use super::context::Context;
use super::errand::{self, EXPECTED_FOR, LOOK_EVERY, LOOK_SOON};
use super::kinds::kind_of_job;
use super::{errand_row, record, run};
use catalog::job::{JobDetails, ServiceKind};
use runtime::beat;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

/// How often a router looks for jobs whose worker died. It looks at once for one that it was told to resume.
const ADOPT_EVERY: Duration = Duration::from_secs(3);
/// Adopted jobs, and errands, that one router works on at once. One of them may wait for long.
const AT_ONCE_MAX: usize = 16;
/// The same for a service, and for jobs that only watch. They may never end, so they take no room from schema changes.
const OF_SERVICE_MAX: usize = 256;
/// The worker of an ended job has this long to read its row once more.
const ARCHIVE_AFTER_NS: u64 = 5_000_000_000;

/// The tasks that work on jobs, or on errands.
struct InWork<T> {
    of_schema: JoinSet<T>,
    of_service: JoinSet<T>,
}

impl<T: 'static> InWork<T> {
    fn new() -> InWork<T> {
        InWork { of_schema: JoinSet::new(), of_service: JoinSet::new() }
    }

    fn forget_ended(&mut self) {
        while self.of_schema.try_join_next().is_some() {}
        while self.of_service.try_join_next().is_some() {}
    }

    fn room_for_schema(&mut self) -> Option<&mut JoinSet<T>> {
        (self.of_schema.len() < AT_ONCE_MAX).then_some(&mut self.of_schema)
    }

    fn room_for_service(&mut self, cx: &Context, kind: ServiceKind) -> Option<&mut JoinSet<T>> {
        self.room_for_endless().filter(|_| cx.service(kind).is_some_and(|service| service.takes_work()))
    }

    fn room_for_endless(&mut self) -> Option<&mut JoinSet<T>> {
        (self.of_service.len() < OF_SERVICE_MAX).then_some(&mut self.of_service)
    }
}

/// Never ends.
pub async fn adopt_jobs(cx: &Arc<Context>) {
    let (mut adopted, mut changed) = (InWork::new(), cx.claims.changed.subscribe());
    loop {
        timeout_at(beat::next(ADOPT_EVERY), changed.changed()).await.ok();
        adopted.forget_ended();
        if let Err(error) = look_at_jobs(cx, &mut adopted).await {
            tracing::warn!(error = %error.0.message, "jobs could not be read");
        }
    }
}

async fn look_at_jobs(cx: &Arc<Context>, adopted: &mut InWork<Option<SqlResult<()>>>) -> SqlResult<()> {
    let now = cx.now();
    let mut jobs = record::recent_at_rest(&cx.db).await?;
    let has_service_jobs = jobs.iter().any(|job| job.service().is_some() && run::needs_worker(job));
    cx.has_service_jobs.store(has_service_jobs, Ordering::Relaxed);

    let orphans = jobs.extract_if(.., |job| run::needs_worker(job) && job.is_free(now));
    for job in orphans {
        let room = match job.service_kind() {
            Some(kind) => adopted.room_for_service(cx, kind),
            None if matches!(job.details, Some(JobDetails::MoveReplicas(_))) => adopted.room_for_endless(),
            None if job.is_awaited() => adopted.room_for_schema(),
            None => adopted.room_for_endless(),
        };
        if let Some(tasks) = room {
            tasks.spawn(run::work(cx.clone(), job));
        }
    }

    jobs.retain(|job| job.state().has_ended() && now > job.finished.add_ns(ARCHIVE_AFTER_NS));
    if !jobs.is_empty() && cx.is_upgraded().await? {
        record::archive(&cx.db, &jobs).await?;
    }
    record::collect(&cx.db, now).await
}

/// Runs the errands of this router's region; never ends.
pub async fn run_errands(cx: &Arc<Context>) {
    let (mut in_work, mut versions) = (InWork::new(), cx.cache.versions());
    let (mut expected_until, mut restricted) = (Instant::now(), Restricted::default());
    loop {
        // A pass follows a change of the catalog, or another pass.
        let has_changed = if Instant::now() < expected_until {
            sleep(LOOK_SOON).await;
            versions.borrow_and_update().has_changed()
        } else {
            // Only restricted rows and services need errands, but an idle router may not know of them yet.
            let may_come = restricted.is_any(cx) || cx.has_service_jobs.load(Ordering::Relaxed);
            let pause = if may_come || !in_work.of_schema.is_empty() { LOOK_EVERY } else { ADOPT_EVERY };
            timeout_at(beat::next(pause), versions.changed()).await.is_ok()
        };
        if (has_changed && restricted.is_any(cx)) || !in_work.of_schema.is_empty() {
            expected_until = Instant::now() + EXPECTED_FOR;
        } else if has_changed {
            sleep(LOOK_EVERY).await;
        }

        in_work.forget_ended();
        if let Err(error) = look_at_errands(cx, &mut in_work).await {
            tracing::debug!(error = %error.0.message, "errands of jobs could not be claimed");
        }
    }
}

/// Whether a database confines rows, as of the last catalog that was searched. There may be thousands.
#[derive(Default)]
struct Restricted {
    searched: Weak<CatalogSnapshot>,
    is_any: bool,
}

impl Restricted {
    fn is_any(&mut self, cx: &Context) -> bool {
        let Some(catalog) = cx.cache.current() else { return false };
        if self.searched.as_ptr() != Arc::as_ptr(&catalog) {
            self.is_any = catalog.databases().any(|(_, database)| database.confines_any());
            self.searched = Arc::downgrade(&catalog);
        }
        self.is_any
    }
}

async fn look_at_errands(cx: &Arc<Context>, in_work: &mut InWork<()>) -> SqlResult<()> {
    let mut errands = errand::list(&cx.db).await?;
    errands.retain(|(key, errand)| errand_row::is_offered_to(&cx.options.region, key, errand, cx.now()));

    for (key, seen) in errands {
        let service = cx.service(seen.service()).filter(|_| seen.order.is_some());
        let room = match seen.order {
            Some(_) => in_work.room_for_service(cx, seen.service()),
            None => in_work.room_for_schema(),
        };
        let Some(tasks) = room else { continue };

        let (cx, job) = (cx.clone(), seen.job_id);
        let Some(claim) = cx.claims.take(key, seen, |errand| !errand.done).await? else { continue };
        tasks.spawn(async move {
            let worked = match service {
                Some(service) => errand::run_order(&cx, claim, &*service).await,
                None => errand::run(&cx, claim, kind_of_job).await,
            };
            if let Err(error) = worked {
                tracing::warn!(job, error = %error.0.message, "what came of an errand could not be noted; it is done again");
            }
        });
    }
    Ok(())
}
