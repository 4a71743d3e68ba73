//! Every router looks for jobs and errands that nobody has claimed, and tidies up ended jobs.

use super::claim::Claimable;
use super::context::Context;
use super::errand::{self, EXPECTED_FOR, LOOK_EVERY, LOOK_SOON};
use super::kinds::kind_of_job;
use super::{record, run};
use catalog::reserved;
use runtime::beat;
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
/// The worker of an ended job has this long to read its row once more.
const ARCHIVE_AFTER_NS: u64 = 5_000_000_000;

/// Never ends.
pub async fn adopt_jobs(cx: &Arc<Context>) {
    let (mut adopted, mut changed) = (JoinSet::new(), cx.claims.changed.subscribe());
    loop {
        timeout_at(beat::next(ADOPT_EVERY), changed.changed()).await.ok();
        while adopted.try_join_next().is_some() {}
        if let Err(error) = look_at_jobs(cx, &mut adopted).await {
            tracing::warn!(error = %error.0.message, "jobs could not be read");
        }
    }
}

async fn look_at_jobs(cx: &Arc<Context>, adopted: &mut JoinSet<Option<SqlResult<()>>>) -> SqlResult<()> {
    let now = cx.now();
    let mut jobs = record::recent_at_rest(&cx.db).await?;
    let orphans = jobs.extract_if(.., |job| run::needs_worker(job) && job.is_free(now));
    for job in orphans.take(AT_ONCE_MAX.saturating_sub(adopted.len())) {
        adopted.spawn(run::work(cx.clone(), job));
    }

    jobs.retain(|job| job.state().has_ended() && now > job.finished.add_ns(ARCHIVE_AFTER_NS));
    if !jobs.is_empty() && cx.is_upgraded().await? {
        record::archive(&cx.db, &jobs).await?;
    }
    record::collect(&cx.db, now).await
}

/// Runs the errands of this router's region; never ends.
pub async fn run_errands(cx: &Arc<Context>) {
    let (mut in_work, mut versions) = (JoinSet::new(), cx.cache.versions());
    let (mut expected_until, mut restricted) = (Instant::now(), Restricted::default());
    loop {
        // A pass follows a change of the catalog, or another pass.
        let has_changed = if Instant::now() < expected_until {
            sleep(LOOK_SOON).await;
            versions.borrow_and_update().has_changed()
        } else {
            // Only restricted rows need errands, but an idle router may not know of them yet.
            let pause = if restricted.is_any(cx) || !in_work.is_empty() { LOOK_EVERY } else { ADOPT_EVERY };
            timeout_at(beat::next(pause), versions.changed()).await.is_ok()
        };
        if (has_changed && restricted.is_any(cx)) || !in_work.is_empty() {
            expected_until = Instant::now() + EXPECTED_FOR;
        } else if has_changed {
            sleep(LOOK_EVERY).await;
        }

        while in_work.try_join_next().is_some() {}
        if let Err(error) = look_at_errands(cx, &mut in_work).await {
            tracing::debug!(error = %error.0.message, "errands of jobs could not be claimed");
        }
    }
}

/// Whether a database is restricted, as of the last catalog that was searched. There may be thousands.
#[derive(Default)]
struct Restricted {
    searched: Weak<CatalogSnapshot>,
    is_any: bool,
}

impl Restricted {
    fn is_any(&mut self, cx: &Context) -> bool {
        let Some(catalog) = cx.cache.current() else { return false };
        if self.searched.as_ptr() != Arc::as_ptr(&catalog) {
            self.is_any = catalog.databases().any(|(_, database)| database.restricted);
            self.searched = Arc::downgrade(&catalog);
        }
        self.is_any
    }
}

async fn look_at_errands(cx: &Arc<Context>, in_work: &mut JoinSet<()>) -> SqlResult<()> {
    let mut errands = errand::list(&cx.db, reserved::errands_span(&cx.options.region)).await?;
    errands.retain(|(_, errand)| !errand.done && errand.is_free(cx.now()));
    errands.truncate(AT_ONCE_MAX.saturating_sub(in_work.len()));

    for (key, seen) in errands {
        let (cx, job) = (cx.clone(), seen.job_id);
        let Some(claim) = cx.claims.take(key, seen, |errand| !errand.done).await? else { continue };
        in_work.spawn(async move {
            if let Err(error) = errand::run(&cx, claim, kind_of_job).await {
                tracing::warn!(job, error = %error.0.message, "what came of an errand could not be noted; it is done again");
            }
        });
    }
    Ok(())
}
