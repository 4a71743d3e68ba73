//! How a client waits for jobs: for its own after its commit, and for those of others before it changes their table.

use super::context::Context;
use super::kinds::kind_of_job;
use super::worker::LOCK_HOLDER;
use super::{record, run};
use crate::lease::Waiter;
use crate::rows::locks::TABLE_LOCKS;
use catalog::job::JobState;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::timeout;

/// How long a client whose `lock_timeout` has passed waits for its job to be taken back.
const TAKE_BACK_WAIT_MAX: Duration = Duration::from_secs(2);
/// How often a client reads what its job waits for.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// See `Jobs::finish`.
pub async fn finish(cx: &Arc<Context>, jobs: &[u64], waiter: &Waiter) -> SqlResult<()> {
    for (at, id) in jobs.iter().enumerate() {
        if let Err(error) = finish_one(cx, *id, waiter).await {
            // Nobody waits for those that were to follow: they see for themselves whether they still can.
            for next in &jobs[at + 1..] {
                cx.spawn(run::finish(cx.clone(), *next));
            }
            return Err(error);
        }
    }
    Ok(())
}

async fn finish_one(cx: &Arc<Context>, id: u64, waiter: &Waiter) -> SqlResult<()> {
    let mut finished = run::finish(cx.clone(), id);
    let impatience = tokio::select! {
        biased;
        outcome = behind(cx, id, waiter, &mut finished) => return outcome,
        error = waiter.held_up_too_long() => error,
    };

    record::update(&cx.db, id, record::cancel).await?;
    cx.claims.changed.send_replace(());
    match timeout(TAKE_BACK_WAIT_MAX, finished).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) => Err(impatience),
        Err(_) => {
            Err(impatience.with_hint(format!("Job {id} was asked to stop. SHOW JOBS tells how it ends.")))
        }
    }
}

/// See `Jobs::wait_for`.
pub async fn wait_for(cx: &Context, id: u64, waiter: &Waiter) -> SqlResult<()> {
    let job = waiter.within_lock_timeout(behind(cx, id, waiter, run::watch(cx, id))).await?;
    if job.is_some_and(|job| job.state() == JobState::Paused) {
        let text = format!("job {id}, which changes the same table, is paused");
        return Err(SqlError::new(SqlState::OBJECT_IN_USE, text)
            .with_hint(format!("RESUME JOB {id} or CANCEL JOB {id}, then try again.")));
    }
    Ok(())
}

/// Awaits `wait`, and tells the client meanwhile whom the job waits for.
async fn behind<T>(cx: &Context, id: u64, waiter: &Waiter, wait: impl Future<Output = T>) -> T {
    let mut wait = pin!(wait);
    let objects = async {
        let Some(job) = record::read(&cx.db, id).await? else { return Ok(Vec::new()) };
        kind_of_job(&job)?.last_step_objects(cx, id).await
    };
    let objects = tokio::select! {
        biased;
        done = &mut wait => return done,
        objects = objects => objects.unwrap_or_default(),
    };

    // The locks of all objects lie in one table, so their holders count only while this job waits for a lock.
    let mut locks = None;
    loop {
        let tables: Vec<u32> = objects.iter().copied().chain(locks).collect();
        locks = tokio::select! {
            biased;
            done = cx.publisher.behind_jobs(&tables, waiter, &mut wait) => return done,
            locks = awaited_locks(cx, id, locks) => locks,
        };
    }
}

/// The table of locks if the job waits there. Returns when that differs from what is `known`.
async fn awaited_locks(cx: &Context, id: u64, known: Option<u32>) -> Option<u32> {
    loop {
        runtime::beat::pause(LOOK_EVERY).await;
        let Ok(Some(job)) = record::read(&cx.db, id).await else { continue };
        let awaited = (job.waiting_for == LOCK_HOLDER).then_some(TABLE_LOCKS);
        if awaited != known {
            return awaited;
        }
    }
}
