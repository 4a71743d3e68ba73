//! The life of a claimed job: its worker reads the state from the row, does what that state asks, and reads it again.
//!
//! ```text
//! Pending -> Running -> Succeeded           Running -> PauseRequested -> Paused -> Pending
//! any of these but Succeeded -> CancelRequested -> Cancelled, or Succeeded if it is too late
//!                            -> Reverting -> Failed
//! ```

use super::claim::{CLAIM_NS, Claimable};
use super::context::Context;
use super::kind::TakenBack;
use super::kinds::kind_of_job;
use super::pass::{self, Part};
use super::worker::Worker;
use super::{errand, failure, record};
use crate::lease::Waiter;
use catalog::job::{Job, JobState};
use catalog::reserved;
use futures::future::BoxFuture;
use kv::{DomicileId, Timestamp};
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::residency::CHECKED_COPIES;

/// Transient errors after which a worker gives up: a detached job is left to any router, and an attached one fails.
const SETBACKS_MAX: u32 = 8;
/// The pause after the first of them; it doubles with each.
const BACKOFF_FIRST: Duration = Duration::from_millis(10);
/// A job of this age has done work that is worth waiting with. It is longer than it takes to notice a missing region.
const WORTH_KEEPING_NS: u64 = 30_000_000_000;
/// The longest time between two looks at a job of another worker.
const WATCH_EVERY_MAX: Duration = Duration::from_millis(100);

/// Works on a detached job, or watches its worker, until it has ended. Dropping the future leaves the job running.
///
/// # Errors
/// It has failed or was cancelled. 55000: it is paused.
pub fn finish(cx: Arc<Context>, id: u64) -> BoxFuture<'static, SqlResult<()>> {
    Box::pin(async move {
        let Some(job) = record::read(&cx.db, id).await? else { return Ok(()) };
        // The row holds no values, so only the worker can name the key that was in its way.
        if let Ok(Some(Some(outcome))) = cx.spawn(work(cx.clone(), job)).await {
            return outcome;
        }

        match watch(&cx, id).await? {
            Some(job) if job.state() != JobState::Succeeded => Err(record::why_stopped(&job)),
            _ => Ok(()),
        }
    })
}

/// Waits until a job has ended or is paused.
pub async fn watch(cx: &Context, id: u64) -> SqlResult<Option<Job>> {
    let mut pause = Duration::from_millis(1);
    loop {
        let job = record::read(&cx.db, id).await?;
        if !job.as_ref().is_some_and(needs_worker) {
            return Ok(job);
        }
        tokio::time::sleep(pause).await;
        pause = WATCH_EVERY_MAX.min(pause * 2);
    }
}

/// An attached job keeps its worker while it is paused, because its claim shows that the client's router lives.
pub fn needs_worker(job: &Job) -> bool {
    !job.state().has_ended() && (job.state() != JobState::Paused || job.client.is_some())
}

/// Claims a job and works on it. Returns its outcome if it has ended here.
pub async fn work(cx: Arc<Context>, job: Job) -> Option<SqlResult<()>> {
    let id = job.id;
    let worked = async {
        let Some(mut run) = Run::claim(cx, job).await? else { return Ok(None) };
        run.drive().await
    };
    worked.await.unwrap_or_else(|error: SqlError| {
        tracing::warn!(job = id, error = failure::without_values(&error), "a job is left to be adopted");
        None
    })
}

/// A worker with what it remembers between its attempts.
pub struct Run {
    pub worker: Worker,
    setbacks: u32,
    /// Why the job has failed, with the details that its row must not hold.
    failure: Option<SqlError>,
}

impl Run {
    pub fn new(worker: Worker) -> Run {
        Run { worker, setbacks: 0, failure: None }
    }

    async fn claim(cx: Arc<Context>, job: Job) -> SqlResult<Option<Run>> {
        if job.service_kind().and_then(|kind| cx.service(kind)).is_some_and(|service| !service.takes_work()) {
            return Ok(None);
        }

        let (id, key) = (job.id, reserved::job_key(job.id));
        let is_new = job.holder() == (cx.options.router_id, job.created.add_ns(CLAIM_NS))
            && !job.is_free(cx.now().add_ns(CLAIM_NS / 2));
        let claim = match is_new {
            true => cx.claims.reserve(key, job),
            false => cx.claims.take(key, job, needs_worker).await?,
        };
        let Some(claim) = claim else { return Ok(None) };

        let mut worker = Worker::new(cx, claim, Waiter::default(), finish);
        if !is_new {
            record::fence_off(&worker.cx.db, id).await?;
        }
        if worker.job.client.is_some() {
            let lost = failure::try_again(format!(
                "the router of the transaction of job {id} has stopped answering"
            ));
            worker.job = worker.update(|job| record::fail(job, &lost)).await?;
        }
        Ok(Some(Run::new(worker)))
    }

    /// Works until the job has an outcome, which for an attached job includes being ready. `None`: it is paused or taken over.
    ///
    /// # Errors
    /// The worker gives up, and its claim lapses.
    pub async fn drive(&mut self) -> SqlResult<Option<SqlResult<()>>> {
        loop {
            let worker = &self.worker;
            let attempt = match worker.job.state() {
                JobState::Succeeded => return Ok(Some(Ok(()))),
                JobState::Failed | JobState::Cancelled => {
                    let failure = self.failure.take().unwrap_or_else(|| record::why_stopped(&worker.job));
                    return Ok(Some(Err(failure)));
                }
                JobState::Pending => None,
                JobState::Running => {
                    match self.in_state(Box::pin(self.span("job").run(self.go_forward()))).await {
                        Some(Ok(())) => return Ok(Some(Ok(()))),
                        stopped => stopped,
                    }
                }
                JobState::PauseRequested => self.in_state(Box::pin(pause(worker))).await,
                JobState::Paused => self.in_state(std::future::pending()).await,
                JobState::CancelRequested | JobState::Reverting => {
                    self.in_state(Box::pin(self.span("job rollback").run(take_back(worker)))).await
                }
            };
            if let Some(Err(error)) = attempt {
                self.note_error(error).await?;
            }

            // The renewal also voids a write of the dropped attempt that is still under way.
            let expiration = self.worker.cx.now().add_ns(CLAIM_NS);
            let resume = |job: &mut Job| {
                job.claim_expiration = expiration;
                if job.state() == JobState::Pending {
                    job.set_state(JobState::Running);
                }
            };
            let Some(job) = self.worker.claim.update(resume).await? else { return Ok(None) };
            self.worker.job = job;
        }
    }

    fn span(&self, name: &'static str) -> runtime::trace::Span {
        runtime::trace::span_or_root(name).with("meridian.job.id", self.worker.job.id)
    }

    /// Runs `work` as long as this router has the job and nobody asks for another state.
    async fn in_state<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let Worker { claim, job, progress, .. } = &self.worker;
        // The work that has ended the job may still have to announce its commit.
        let goes_on = |row: &Job| row.state == job.state || row.state().has_ended();
        progress.lock().clear_waits();
        claim.hold(goes_on, |row| self.worker.report(row), work).await
    }

    async fn go_forward(&self) -> SqlResult<()> {
        let (worker, id) = (&self.worker, self.worker.job.id);
        let kind = kind_of_job(&worker.job)?;
        worker.progress.lock().trouble.clear();
        if worker.job.service().is_some() {
            kind.prepare(worker).await?;
            return end(worker, JobState::Succeeded).await;
        }

        // The step before may have been cut off between its commit and its wait.
        worker
            .wait_for_older_among(kind.awaited_users(), &kind.last_step_objects(&worker.cx, id).await?)
            .await?;
        kind.prepare(worker).await?;
        if worker.job.client.is_some() {
            return Ok(());
        }

        let (ids, manner) = (kind.last_step_objects(&worker.cx, id).await?, kind.last_step_manner());
        let Some(clean_up) = kind.clean_up(worker) else {
            return worker.succeed_with(manner, &ids, |all| kind.last_step(id, all)).await;
        };
        worker.step_as(manner, &ids, |all| kind.last_step(id, all)).await?;
        clean_up.await?;
        end(worker, JobState::Succeeded).await
    }

    /// Lets the job fail, or pauses before its next attempt.
    async fn note_error(&mut self, error: SqlError) -> SqlResult<()> {
        let error = self.judge_outage(error);
        let Worker { job, claim, .. } = &self.worker;
        self.setbacks += 1;

        // A client's transaction does not wait without end, and only its own end can resolve a deadlock.
        let ends_client = job.client.is_some()
            && (self.setbacks > SETBACKS_MAX || error.code() == SqlState::DEADLOCK_DETECTED);
        if job.state() == JobState::Running && (ends_client || !error.is_transient()) {
            // Until the upgrade is finished, the text may come from a router of 0.9 in another region.
            let catalog = self.worker.cx.cache.current();
            let is_checked = catalog.is_some_and(|catalog| catalog.cluster_version.allows(CHECKED_COPIES));
            let fail = |job: &mut Job| {
                record::fail(job, &error);
                job.is_error_checked &= is_checked;
            };
            claim.update(fail).await?;
            (self.failure, self.setbacks) = (Some(error), 0);
            return Ok(());
        }

        self.worker.progress.lock().note_retry(failure::to_record(job, &error));
        if self.setbacks > SETBACKS_MAX {
            claim.update(|job| self.worker.report(job)).await?;
            return Err(error);
        }
        tracing::debug!(job = job.id, error = failure::without_values(&error), "a job is tried again");
        self.in_state(tokio::time::sleep(BACKOFF_FIRST * (1 << (self.setbacks - 1)))).await;
        Ok(())
    }

    /// If a region is missing, a young job fails, so that its statement says so and nothing queues behind it. An older or a standing
    /// job rests until its claim lapses, and SHOW JOBS says why.
    fn judge_outage(&mut self, error: SqlError) -> SqlError {
        if error.code() != SqlState::CANNOT_CONNECT_NOW
            || !error.is_transient()
            || !kv_client::route::names_missing_region(&error.0.message)
        {
            return error;
        }

        let is_standing = self.worker.job.service().is_some_and(|service| service.is_standing);
        if !is_standing && self.worker.cx.now() < self.worker.job.created.add_ns(WORTH_KEEPING_NS) {
            return SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, error.0.message).with_hint(
                "If the region is lost for good, drop the tables that have rows there, and then the region.",
            );
        }
        self.worker.progress.lock().trouble.clone_from(&error.0.message);
        self.setbacks = SETBACKS_MAX;
        error
    }
}

async fn pause(worker: &Worker) -> SqlResult<()> {
    worker.progress.lock().clear_errors();
    errand::recall(&worker.cx, worker.job.id).await?;

    let paused = worker.claim.update(|job| {
        if job.state() == JobState::PauseRequested {
            worker.report(job);
            job.set_state(JobState::Paused);
        }
        if !needs_worker(job) {
            job.set_holder(0, Timestamp::ZERO);
        }
    });
    paused.await.map(drop)
}

async fn take_back(worker: &Worker) -> SqlResult<()> {
    // A step that was dropped, or the commit of the job's client, may still be under way.
    record::fence_off(&worker.cx.db, worker.job.id).await?;
    let job = worker.update(|job| record::end_pass(job, job.read_at)).await?;
    if job.state().has_ended() {
        return Ok(());
    }

    errand::recall(&worker.cx, job.id).await?;
    forget_positions(&worker.cx, &job);
    let taken_back = match kind_of_job(&job) {
        Ok(kind) => kind.take_back(worker).await?,
        Err(_) => TakenBack::Yes,
    };
    let state = match (job.state(), taken_back) {
        (JobState::Reverting, _) => JobState::Failed,
        (_, TakenBack::Yes) => JobState::Cancelled,
        (_, TakenBack::TooLate) => JobState::Succeeded,
    };
    end(worker, state).await
}

/// Deletes the positions of a pass that was cut off. The job does not wait for that, since a region may be missing.
fn forget_positions(cx: &Arc<Context>, job: &Job) {
    for domicile in &job.pass_domiciles {
        let (db, part) =
            (cx.db.clone(), Part::new(job, DomicileId(*domicile), job.read_at, Default::default()));
        cx.spawn(async move {
            if let Err(error) = pass::forget_position(&db, &part).await {
                tracing::warn!(
                    job = part.job,
                    code = %error.code(),
                    "the position of a pass is left behind"
                );
            }
        });
    }
}

async fn end(worker: &Worker, state: JobState) -> SqlResult<()> {
    let ended = worker.update(|job| {
        worker.report(job);
        record::end(job, state, worker.cx.now());
    });
    ended.await.map(drop)
}
