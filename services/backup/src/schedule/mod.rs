//! The standing job of a schedule. Its four parts run side by side, so that none holds another up.
//!
//! ```text
//! turns     starts backups and checks when they are due, each as a job of its own, and holds old versions
//! copies    copies the new rows of rewrites and restores before the log needs them
//! log       writes the changes of every few seconds
//! upkeep    replaces the log's small pieces by wide ones, and deletes what retention does not need
//! ```
//! They keep their state in the `Status`, and the log finds its place in the buckets. An error ends none of them: it stands in the status
//! until that part next succeeds.

mod following;
mod turns;
mod copies;
mod log;
mod upkeep;

use crate::context::Context;
use crate::records;
use catalog::backup::{Schedule, Work};
use following::Following;
use schema::ServiceWorker;
use std::time::Duration;
use tables::error::SqlResult;

/// How often the job reads its schedule.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Ends when the schedule is dropped.
pub async fn run(cx: &Context, worker: &ServiceWorker, work: Work) -> SqlResult<()> {
    let job_id = worker.job().id;
    while let Some(schedule) =
        records::schedule(&cx.db, &work.schedule).await?.filter(|own| own.job_id == job_id)
    {
        let following = Following::new(cx, worker, schedule);
        let Schedule { is_paused, is_continuous, .. } = following.schedule;
        tokio::select! {
            biased;
            () = until_changed(cx, &following.schedule) => {}
            never = Box::pin(turns::run(&following)), if !is_paused => match never {},
            never = Box::pin(log::run(&following)), if !is_paused && is_continuous => match never {},
            never = Box::pin(copies::run(&following)), if !is_paused && is_continuous => match never {},
            never = Box::pin(upkeep::run(&following)), if !is_paused => match never {},
        }
    }
    Ok(())
}

async fn until_changed(cx: &Context, schedule: &Schedule) {
    loop {
        runtime::beat::pause(LOOK_EVERY).await;
        if records::schedule(&cx.db, &schedule.name)
            .await
            .is_ok_and(|stored| stored.as_ref() != Some(schedule))
        {
            return;
        }
    }
}
