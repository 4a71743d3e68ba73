//! Copies the rows that jobs have on standby, one job after the other, so that their switches do not hold the log back.
//!
//! ```text
//! asked by a job -> under way -> done -> named by the piece with the switch -> removed by the log
//! ```
//! A copy only saves time. If it fails or is lost, the piece with the switch copies the rows itself.

use super::following::Following;
use crate::failure::not_now;
use crate::order::{CopyStandby, Step, Task};
use crate::records::Subject;
use crate::sites::{Asker, Sites};
use crate::step;
use catalog::backup::{StandbyCopy, Status};
use kv::{Bytes, Timestamp};
use layers::{Kind, Window};
use prost::Message;
use std::convert::Infallible;
use std::time::Duration;
use tables::error::SqlResult;

const TICK: Duration = Duration::from_secs(1);

pub async fn run(following: &Following<'_>) -> Infallible {
    loop {
        runtime::beat::pause(TICK).await;
        if let Err(error) = Box::pin(make_next(following)).await {
            tracing::debug!(%error, "rows on standby are copied later");
        }
    }
}

/// Makes the oldest copy that is not done, if there is one.
async fn make_next(following: &Following<'_>) -> SqlResult<()> {
    let status = following.status().await?;
    let Some(next) = status.standby_copies.iter().find(|copy| !copy.is_done) else { return Ok(()) };
    let job_id = next.job_id;

    // Retention records how far it sweeps and then reads the copies, so one of the two sees the other.
    if next.at.is_zero() {
        let now = following.cx.now();
        following.update(|status| begin(status, job_id, now)).await?;
    }
    let status = following.status().await?;
    let Some(at) = under_way(&status, job_id) else { return Ok(()) };

    let written = tokio::select! {
        biased;
        written = Box::pin(write(following, &status.series, job_id, at)) => written,
        () = until_unwanted(following, job_id, at) => return Ok(()),
    };
    let layers = match written {
        Ok(layers) => Some(layers),
        // It is tried again until the log has passed the end of its job.
        Err(error) if error.is_transient() && !error.is_collected() => return Err(error),
        Err(error) => {
            let schedule = following.schedule.name.as_str();
            tracing::warn!(schedule, job = job_id, %error, "the log copies the new rows of a job after its switch");
            None
        }
    };
    following.update(|status| end(status, job_id, at, layers.clone())).await
}

fn under_way(status: &Status, job_id: u64) -> Option<Timestamp> {
    status.standby_copies.iter().find(|copy| copy.job_id == job_id && copy.is_under_way()).map(|copy| copy.at)
}

fn begin(status: &mut Status, job_id: u64, at: Timestamp) {
    let asked = status.standby_copies.iter_mut().find(|copy| copy.job_id == job_id && copy.at.is_zero());
    if let Some(copy) = asked.filter(|_| at >= status.swept_before) {
        copy.at = at;
    }
}

/// Without `layers` the copy has failed. One that another worker has finished stays as it is.
fn end(status: &mut Status, job_id: u64, at: Timestamp, layers: Option<Vec<Bytes>>) {
    let copies = &mut status.standby_copies;
    let is_meant = |copy: &StandbyCopy| (copy.job_id, copy.at, copy.is_done) == (job_id, at, false);
    match (copies.iter().position(is_meant), layers) {
        (Some(position), Some(layers)) => {
            copies[position] = StandbyCopy { job_id, at, is_done: true, layers }
        }
        (Some(position), None) => drop(copies.remove(position)),
        (None, _) => {}
    }
}

async fn until_unwanted(following: &Following<'_>, job_id: u64, at: Timestamp) {
    loop {
        runtime::beat::pause(TICK).await;
        if following.status().await.is_ok_and(|status| under_way(&status, job_id) != Some(at)) {
            return;
        }
    }
}

/// Returns the references to the layers, each encoded.
async fn write(following: &Following<'_>, series: &str, job_id: u64, at: Timestamp) -> SqlResult<Vec<Bytes>> {
    let (cx, schedule) = (following.cx, &following.schedule);
    let gone = || not_now("the rows of that moment are not kept any more");
    cx.db.clock().reach(at).await;
    let subject = Subject::named(cx, &schedule.database, at).await?;
    if subject.series() != series {
        return Err(not_now("the schedule has not begun the series of its database yet"));
    }

    let sites = Sites::read(cx, following.worker, &schedule.location, Asker::Standby).await?;
    let step = step::plan(&sites, subject, &schedule.database, Kind::Log, Window::copy(at)).await?;
    let task = Task::CopyStandby(CopyStandby { step: step.ok_or_else(gone)?, job_id });
    let answers = sites.ask_all(series, task).await?;
    if answers.iter().any(|answer| answer.is_collected) {
        return Err(gone());
    }
    Ok(answers.iter().flat_map(|answer| &answer.layers).map(|layer| layer.encode_to_vec().into()).collect())
}

/// Gives a piece of the log the copies that serve its switches. It waits for those under way, which are further than a new one would be.
///
/// Returns the jobs whose copies no later piece can use. Only the log removes a copy that is done, between two of its steps, so that
/// retention sweeps none that a root is about to name.
pub async fn provide(
    following: &Following<'_>,
    sites: &Sites<'_>,
    step: &mut Step,
    mut copies: Vec<StandbyCopy>,
) -> SqlResult<Vec<u64>> {
    let (cx, Window { from, to, .. }) = (following.cx, step.window);
    if copies.is_empty() {
        return Ok(Vec::new());
    }

    let history = cx.histories.read(&cx.db, step.about.database_id, from, to).await?;
    let (switched, standing_by) = (history.switched_job_ids(), history.standby_job_ids());
    loop {
        let awaited = copies.iter().find(|copy| switched.contains(&copy.job_id) && copy.is_under_way());
        let Some(job_id) = awaited.map(|copy| copy.job_id) else { break };
        sites.note_own(format!("waits for the copy of the new rows of job {job_id}"));
        runtime::beat::pause(TICK).await;
        copies = following.status().await?.standby_copies;
    }
    sites.note_own(String::new());

    let is_spent = |copy: &&StandbyCopy| {
        let is_passed = switched.contains(&copy.job_id) || (!copy.at.is_zero() && copy.at <= to);
        is_passed && !standing_by.contains(&copy.job_id)
    };
    let spent = copies.iter().filter(is_spent).map(|copy| copy.job_id).collect();
    copies.retain(|copy| copy.is_done && switched.contains(&copy.job_id));
    step.standby_copies = copies;
    Ok(spent)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn t(wall_ns: u64) -> Timestamp {
        Timestamp::new(wall_ns, 0)
    }

    fn asked() -> Status {
        let standby_copies = vec![StandbyCopy { job_id: 7, ..Default::default() }];
        Status { standby_copies, swept_before: t(10), ..Default::default() }
    }

    #[test]
    fn a_copy_keeps_its_first_moment_that_retention_has_not_passed() {
        let mut status = asked();
        for (at, kept) in [(9, None), (10, Some(t(10))), (20, Some(t(10)))] {
            begin(&mut status, 7, t(at));
            assert_eq!(under_way(&status, 7), kept);
        }
    }

    #[test]
    fn the_first_outcome_of_a_copy_stands() {
        let layers = |text: &'static str| Some(vec![Bytes::from(text)]);
        let mut status = asked();
        begin(&mut status, 7, t(20));
        let mut failed = status.clone();
        end(&mut failed, 7, t(20), None);
        assert!(failed.standby_copies.is_empty());

        for (at, outcome) in
            [(15, layers("earlier")), (20, layers("first")), (20, layers("second")), (20, None)]
        {
            end(&mut status, 7, t(at), outcome);
        }
        assert_eq!(Some(status.standby_copies[0].layers.clone()), layers("first"));
    }
}
