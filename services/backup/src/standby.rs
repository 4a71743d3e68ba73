//! How a job has its rows on standby copied (`catalog::standby`): it asks in the status of each schedule, and waits there.

use crate::context::Context;
use crate::moment::{self, MINUTE_S};
use crate::records;
use catalog::backup::{Schedule, StandbyCopy, Status};
use kv::Timestamp;
use schema::Restoring;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::{Instant, sleep};

/// In one status. The log copies the rows of further jobs at their switches.
const COPIES_MAX: usize = 64;
/// A job waits for as long as it has taken so far, and a younger one for this long.
const WAIT_MIN: Duration = Duration::from_secs(MINUTE_S);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A log that lags by so much more than its interval gains nothing from a wait.
const LAG_MAX_S: u64 = MINUTE_S;

/// The schedules whose logs cover a database. An empty name finds those of the whole cluster.
pub async fn logs_of(cx: &Context, database: &str) -> SqlResult<Vec<Schedule>> {
    let mut schedules = records::all_schedules(&cx.db).await?;
    schedules.retain(|own| {
        own.is_continuous && !own.is_paused && (own.database.is_empty() || own.database == database)
    });
    Ok(schedules)
}

/// Asks those logs for a copy. With the `age` of the job it also waits for them.
pub async fn copy_ahead(cx: &Context, job_id: u64, database: &str, age: Option<Duration>) -> SqlResult<()> {
    let schedules = logs_of(cx, database).await?;
    for schedule in &schedules {
        let add = |status: &mut Status| ask(status, job_id);
        records::update_status(&cx.db, &schedule.location, &schedule.database, add).await?;
    }

    let Some(end) = age.map(|age| Instant::now() + age.max(WAIT_MIN)) else { return Ok(()) };
    for schedule in &schedules {
        while let Some(status) = records::status(&cx.db, &schedule.location, &schedule.database).await? {
            if !is_worth_waiting(schedule, &status, job_id, cx.now()) {
                break;
            }
            if Instant::now() >= end {
                let name = schedule.name.as_str();
                tracing::warn!(
                    job = job_id,
                    schedule = name,
                    "a job goes on before its new rows are backed up"
                );
                break;
            }
            sleep(LOOK_EVERY).await;
        }
    }
    Ok(())
}

/// Puts filled databases on standby, if the cluster has a log, and has that copy them. With the job's `age` it waits for the copy.
pub async fn copy_databases(
    cx: &Context,
    catalog: &Restoring,
    job_id: u64,
    database_ids: &[u32],
    age: Option<Duration>,
) -> SqlResult<()> {
    if database_ids.is_empty() || logs_of(cx, "").await?.is_empty() {
        return Ok(());
    }
    catalog.put_on_standby(database_ids).await?;
    copy_ahead(cx, job_id, "", age).await
}

fn ask(status: &mut Status, job_id: u64) {
    let copies = &mut status.standby_copies;
    if copies.len() < COPIES_MAX && !copies.iter().any(|copy| copy.job_id == job_id) {
        copies.push(StandbyCopy { job_id, ..Default::default() });
    }
}

/// A copy that has failed is not in the status any more.
fn is_worth_waiting(schedule: &Schedule, status: &Status, job_id: u64, now: Timestamp) -> bool {
    let is_current = !status.last_restorable.is_zero()
        && moment::seconds_between(status.last_restorable, now) <= schedule.log_every_s + LAG_MAX_S;
    is_current && status.standby_copies.iter().any(|copy| copy.job_id == job_id && !copy.is_done)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn t(seconds: u64) -> Timestamp {
        Timestamp::new(seconds * moment::SECOND_NS, 0)
    }

    #[test]
    fn a_job_waits_only_for_an_unfinished_copy_of_a_log_that_keeps_up() {
        let schedule = Schedule { log_every_s: 10, ..Default::default() };
        let mut status = Status::default();
        ask(&mut status, 7);
        assert!(!is_worth_waiting(&schedule, &status, 7, t(1)), "there is no backup yet");

        status.last_restorable = t(100);
        assert!(is_worth_waiting(&schedule, &status, 7, t(170)));
        assert!(!is_worth_waiting(&schedule, &status, 7, t(171)));
        assert!(!is_worth_waiting(&schedule, &status, 8, t(100)));

        status.standby_copies[0].is_done = true;
        ask(&mut status, 7);
        assert!(!is_worth_waiting(&schedule, &status, 7, t(100)));
    }

    #[test]
    fn a_status_takes_only_so_many_requests() {
        let mut status = Status::default();
        (1..100).for_each(|job_id| ask(&mut status, job_id));
        assert_eq!(status.standby_copies.len(), COPIES_MAX);
    }
}
