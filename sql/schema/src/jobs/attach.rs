//! Attached jobs: the worker takes the invisible steps for an open transaction, and then keeps its claim until that has ended.
//!
//! The transaction's commit writes the job's success, behind the same fence as a step (`record`). So either it commits, or the job is
//! taken back: by its worker, or by an adopter when the claim has lapsed.

use super::claim::{CLAIM_NS, Claimable};
use super::context::Context;
use super::record;
use super::run::{self, Run};
use super::step::{self, Descriptors};
use super::worker::Worker;
use crate::lease::Waiter;
use crate::publish::Manner;
use catalog::job::{Job, JobState};
use catalog::reserved;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;
use txn::Transaction;

/// How long a client waits for its job to be taken back. Later changes of the table wait for the rest.
const END_WAIT_MAX: Duration = Duration::from_secs(5);

/// Puts a job's first scaffolding into the stored descriptors. It may be called again.
pub type Scaffolding<'a> = &'a (dyn Fn(&mut Descriptors) -> SqlResult<()> + Sync);

/// The client's handle. When it is dropped, the job is taken back unless the client has committed.
pub struct AttachedJob {
    cx: Arc<Context>,
    id: u64,
    rows_done: u64,
    /// Tells the worker that the client is done with the job.
    released: CancellationToken,
    /// Tells the client that the worker is.
    ended: CancellationToken,
}

impl Drop for AttachedJob {
    fn drop(&mut self) {
        self.released.cancel();
    }
}

impl AttachedJob {
    /// See `Jobs::attach`.
    pub(super) async fn start(
        cx: &Arc<Context>,
        mut job: Job,
        ids: &[u32],
        scaffolding: Scaffolding<'_>,
        waiter: &Waiter,
    ) -> SqlResult<AttachedJob> {
        assert!(job.client.is_some(), "an attached job names its transaction");
        let id = job.id;
        job.set_holder(cx.options.router_id, cx.now().add_ns(CLAIM_NS));
        let claim = cx.claims.reserve(reserved::job_key(id), job.clone());
        let claim = claim.ok_or_else(|| SqlError::internal(format!("job {id} is attached twice")))?;

        // The worker starts first, so that it cleans up if this future is dropped during the commit.
        let (released, ended) = (CancellationToken::new(), CancellationToken::new());
        let ((filed, is_filed), (ready, is_ready)) = (oneshot::channel(), oneshot::channel());
        let run = Run::new(Worker::new(cx.clone(), claim, waiter.clone(), run::finish));
        let (served, on_end) = (serve(run, is_filed, ready, released.clone()), ended.clone().drop_guard());
        cx.spawn(async move {
            let _on_end = on_end;
            if let Err(error) = served.await {
                tracing::warn!(job = id, code = %error.code(), "an attached job is left to be adopted");
            }
        });
        let mut attached = AttachedJob { cx: cx.clone(), id, rows_done: 0, released, ended };

        let prepared = async {
            file(cx, &job, ids, scaffolding, waiter).await?;
            filed.send(()).ok();
            is_ready.await.unwrap_or_else(|_| Err(record::taken_over(id)))
        };
        let prepared = tokio::select! {
            biased;
            prepared = cx.publisher.behind_jobs(ids, waiter, prepared) => prepared,
            error = waiter.held_up_too_long() => Err(error),
        };
        match prepared {
            Ok(rows_done) => {
                attached.rows_done = rows_done;
                Ok(attached)
            }
            Err(error) => {
                attached.end().await;
                Err(error)
            }
        }
    }

    /// Lets the commit of `txn` record the job's success.
    ///
    /// # Errors
    /// 57014: the job was cancelled. 40001, here or from the commit: another router has taken it back.
    pub async fn succeed_in(&self, txn: &Transaction) -> SqlResult<()> {
        record::read_fence(txn, self.id).await?;
        let mut job = record::read(&self.cx.db, self.id).await?.ok_or_else(|| record::taken_over(self.id))?;
        if !record::goes_forward(&job) || job.claimed_by != self.cx.options.router_id {
            return Err(record::why_stopped(&job));
        }

        job.rows_done = self.rows_done;
        record::end(&mut job, JobState::Succeeded, self.cx.now());
        record::file(txn, &job).await
    }

    /// Does what dropping does, and waits for it.
    pub async fn end(&self) {
        self.released.cancel();
        tokio::time::timeout(END_WAIT_MAX, self.ended.cancelled()).await.ok();
    }
}

/// Commits the job's row together with its scaffolding. The worker waits for older users, so that it can be cancelled meanwhile.
async fn file(
    cx: &Context,
    job: &Job,
    ids: &[u32],
    scaffolding: Scaffolding<'_>,
    waiter: &Waiter,
) -> SqlResult<()> {
    step::run(cx, job, ids, |mut step| async move {
        scaffolding(&mut step.descriptors)?;
        record::file(&step.txn, job).await?;
        cx.publisher.publish(&step.txn, &step.changes(), Manner::Announce, waiter).await
    })
    .await
}

/// The worker's task. `ready` gets the number of rows done, or why the job has ended.
async fn serve(
    mut run: Run,
    is_filed: oneshot::Receiver<()>,
    ready: oneshot::Sender<SqlResult<u64>>,
    released: CancellationToken,
) -> SqlResult<()> {
    if is_filed.await.is_ok() {
        released.run_until_cancelled(Box::pin(prepare_and_stay(&mut run, ready))).await;
    } else {
        record::fence_off(&run.worker.cx.db, run.worker.job.id).await?;
    }

    let Some(job) = run.worker.claim.update(record::cancel).await? else { return Ok(()) };
    (run.worker.job, run.worker.waiter) = (job, run.worker.waiter.without_timeout());
    run.drive().await.map(drop)
}

/// Returns when the job can no longer wait for its client's commit.
async fn prepare_and_stay(run: &mut Run, ready: oneshot::Sender<SqlResult<u64>>) {
    let outcome = run.drive().await;
    let worker = &run.worker;
    if let Err(error) =
        outcome.and_then(|outcome| outcome.unwrap_or_else(|| Err(record::taken_over(worker.job.id))))
    {
        ready.send(Err(error)).ok();
        return;
    }

    let report = |job: &mut Job| worker.report(job);
    let mut job = worker.job.clone();
    report(&mut job);
    ready.send(Ok(job.rows_done)).ok();

    // There is no work left that a pause could stop.
    let rest = |job: &mut Job| {
        report(job);
        match job.state() {
            JobState::PauseRequested => job.set_state(JobState::Paused),
            JobState::Pending => job.set_state(JobState::Running),
            _ => {}
        }
    };
    let commit = worker.waiting("the end of its transaction", std::future::pending::<()>());
    worker.claim.hold(record::goes_forward, rest, commit).await;
}
