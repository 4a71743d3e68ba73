//! The worker: what a kind of job calls to take steps and to wait.

use super::claim::Claim;
use super::context::Context;
use super::progress::{self, Progress};
use super::record;
use super::step::{self, Descriptors, Step};
use crate::change::DescriptorChange;
use crate::lease::Waiter;
use crate::publish::{Manner, Users};
use catalog::TableDescriptor;
use catalog::job::{Job, JobState};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::error::{SqlResult, SqlState};

const NAMED_PIDS_MAX: usize = 10;
pub const LOCK_HOLDER: &str = "a transaction that changes the same objects";
pub const OLD_USERS: &str = "transactions that use an older version of what it changes";

/// Works on a job, or watches its worker, until it has ended or is paused.
pub type Finish = fn(Arc<Context>, u64) -> BoxFuture<'static, SqlResult<()>>;

/// A job that this router has claimed.
pub struct Worker {
    pub cx: Arc<Context>,
    /// The row as it was when the present attempt began.
    pub job: Job,
    pub claim: Arc<Claim<Job>>,
    pub progress: Arc<Mutex<Progress>>,
    /// That of the client of an attached job.
    pub waiter: Waiter,
    finish: Finish,
}

impl Worker {
    pub fn new(cx: Arc<Context>, claim: Claim<Job>, waiter: Waiter, finish: Finish) -> Worker {
        let job = claim.seen();
        let progress = Arc::new(Mutex::new(Progress::of(&job)));
        Worker { cx, progress, job, claim: Arc::new(claim), waiter, finish }
    }

    /// Changes objects in one transaction, and waits until nobody uses their older versions. A second `edit` must change nothing.
    pub async fn step(&self, ids: &[u32], edit: impl Fn(&mut Descriptors)) -> SqlResult<()> {
        self.step_as(Manner::Step, ids, edit).await
    }

    /// As `step`, for one table. It does nothing if the table was dropped.
    pub async fn step_table(&self, id: u32, edit: impl Fn(&mut TableDescriptor)) -> SqlResult<()> {
        self.step(&[id], |all| all.table(id).into_iter().for_each(&edit)).await
    }

    /// A step on which no other builds, such as the removal of what no reader has seen.
    pub async fn step_without_wait(&self, ids: &[u32], edit: impl Fn(&mut Descriptors)) -> SqlResult<()> {
        self.step_as(Manner::Announce, ids, edit).await
    }

    pub async fn step_as(
        &self,
        manner: Manner,
        ids: &[u32],
        edit: impl Fn(&mut Descriptors),
    ) -> SqlResult<()> {
        step::run(&self.cx, &self.job, ids, |mut step| {
            edit(&mut step.descriptors);
            self.commit(step, manner)
        })
        .await
    }

    /// A step whose commit also records the job's success.
    pub async fn succeed_with(
        &self,
        manner: Manner,
        ids: &[u32],
        edit: impl Fn(&mut Descriptors),
    ) -> SqlResult<()> {
        step::run(&self.cx, &self.job, ids, |mut step| {
            edit(&mut step.descriptors);
            async move {
                let (changes, mut row) = self.secure(&step).await?;
                self.report(&mut row);
                record::end(&mut row, JobState::Succeeded, self.cx.now());
                record::file(&step.txn, &row).await?;
                self.publish(&step, &changes, manner).await
            }
        })
        .await
    }

    /// Ends an attempt of `step::run`.
    pub async fn commit(&self, step: Step<'_>, manner: Manner) -> SqlResult<()> {
        let (changes, _) = self.secure(&step).await?;
        self.publish(&step, &changes, manner).await
    }

    /// Locks what the step has changed so far. Returns those changes and the row of the job.
    pub async fn secure(&self, step: &Step<'_>) -> SqlResult<(Vec<DescriptorChange>, Job)> {
        let changes = step.changes();
        let row = self.waiting(LOCK_HOLDER, step.secure(&changes)).await?;
        Ok((changes, row))
    }

    async fn publish(&self, step: &Step<'_>, changes: &[DescriptorChange], manner: Manner) -> SqlResult<()> {
        if changes.is_empty() {
            step.txn.commit().await?;
            return Ok(());
        }
        self.waiting(OLD_USERS, Box::pin(self.cx.publisher.publish(&step.txn, changes, manner, &self.waiter)))
            .await
    }

    /// Waits until nobody uses an older version of these objects than the stored one.
    pub async fn wait_for_older(&self, ids: &[u32]) -> SqlResult<()> {
        self.wait_for_older_among(Users::All, ids).await
    }

    pub async fn wait_for_older_among(&self, users: Users, ids: &[u32]) -> SqlResult<()> {
        self.waiting(OLD_USERS, Box::pin(self.cx.publisher.wait_for_older_among(users, ids, &self.waiter)))
            .await
    }

    /// Waits until the transactions have ended that write to a table now.
    pub async fn outwait_writers(&self, id: u32) -> SqlResult<()> {
        step::run(&self.cx, &self.job, &[id], |mut step| {
            step.touched = Some(id);
            self.commit(step, Manner::Announce)
        })
        .await?;
        self.wait_for_older_among(Users::Writers, &[id]).await
    }

    /// Brings a job to its end on which this one builds.
    ///
    /// # Errors
    /// It has failed, was cancelled or is paused.
    pub async fn finish_other(&self, id: u64) -> SqlResult<()> {
        self.waiting(&format!("job {id}"), (self.finish)(self.cx.clone(), id)).await
    }

    /// As `finish_other`, for a job that may end in any way.
    ///
    /// # Errors
    /// Only transient ones.
    pub async fn outwait_other(&self, id: u64) -> SqlResult<()> {
        match self.finish_other(id).await {
            Err(error) if error.is_transient() && error.code() != SqlState::QUERY_CANCELED => Err(error),
            _ => Ok(()),
        }
    }

    /// Changes the job's row.
    ///
    /// # Errors
    /// 40001: another router has the job.
    pub async fn update(&self, change: impl Fn(&mut Job)) -> SqlResult<Job> {
        self.claim.update(change).await?.ok_or_else(|| record::taken_over(self.job.id))
    }

    /// Puts the figures for SHOW JOBS into the job's row.
    pub fn report(&self, job: &mut Job) {
        self.progress.lock().report(job);

        let pids = BTreeSet::from_iter(self.waiter.waits.blocking_pids());
        if job.waiting_for == OLD_USERS && !pids.is_empty() {
            let pids: Vec<String> = pids.iter().take(NAMED_PIDS_MAX).map(i32::to_string).collect();
            job.waiting_for = format!("{OLD_USERS} (process {})", pids.join(", "));
        }
    }

    /// Lets SHOW JOBS name a wait while it lasts.
    pub async fn waiting<T>(&self, what: &str, wait: impl Future<Output = T>) -> T {
        progress::waiting(&self.progress, what, wait).await
    }
}
