//! SHOW JOBS, and PAUSE, RESUME and CANCEL JOB. The last three only change the state in the job's row, which its worker follows.

use super::context::Context;
use super::record;
use catalog::job::{Job, JobState};
use catalog::rights::{Need, Object};
use datum::Datum;
use kv::Timestamp;
use std::cmp::Reverse;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

/// Seconds from 1970 to 2000, PostgreSQL's epoch.
const EPOCH_SECONDS: i64 = 946_684_800;

/// The rows of SHOW JOBS, the newest job first.
pub async fn show(cx: &Context, session: &SessionCatalog) -> SqlResult<Vec<Vec<Datum>>> {
    let mut jobs = record::all(&cx.db).await?;
    jobs.retain(|job| session.may(Need::Observe(job.owner_role)).is_ok());
    jobs.sort_by_key(|job| Reverse((job.created, job.id)));
    Ok(jobs.iter().map(row).collect())
}

fn row(job: &Job) -> Vec<Datum> {
    let bigint = |number: u64| Datum::Int8(i64::try_from(number).unwrap_or(i64::MAX));
    let text = |text: &str| if text.is_empty() { Datum::Null } else { Datum::text(text) };
    vec![
        bigint(job.id),
        Datum::text(&job.description),
        Datum::text(job.state().name()),
        Datum::Float8(f64::from(job.progress_millionths) / 1e6),
        time(job.created),
        time(job.finished),
        text(&job.error),
        bigint(job.rows_done),
        job.rows_per_second().map_or(Datum::Null, Datum::Float8),
        job.seconds_left().map_or(Datum::Null, bigint),
        text(&job.waiting_for),
    ]
}

fn time(at: Timestamp) -> Datum {
    let micros = i64::try_from(at.wall_ns / 1_000).unwrap_or(i64::MAX);
    if at.is_zero() { Datum::Null } else { Datum::Timestamptz(micros - EPOCH_SECONDS * 1_000_000) }
}

/// What a person wants of a job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    Pause,
    Resume,
    Cancel,
}

impl Wish {
    pub fn tag(self) -> &'static str {
        match self {
            Wish::Pause => "PAUSE JOB",
            Wish::Resume => "RESUME JOB",
            Wish::Cancel => "CANCEL JOB",
        }
    }

    fn next_state(self, job: &Job) -> Option<JobState> {
        match (self, job.state()) {
            (Wish::Pause, JobState::Pending) if job.claimed_by == 0 => Some(JobState::Paused),
            (Wish::Pause, JobState::Pending | JobState::Running) => Some(JobState::PauseRequested),
            (Wish::Resume, JobState::Paused) => Some(JobState::Pending),
            (Wish::Resume, JobState::PauseRequested) => Some(JobState::Running),
            (Wish::Cancel, _) if record::goes_forward(job) => Some(JobState::CancelRequested),
            _ => None,
        }
    }
}

/// See `Jobs::request`.
pub async fn request(cx: &Context, session: &SessionCatalog, id: i64, wish: Wish) -> SqlResult<()> {
    let missing = || SqlError::new(SqlState::UNDEFINED_OBJECT, format!("job {id} does not exist"));
    let id = u64::try_from(id).map_err(|_| missing())?;
    let job = record::read(&cx.db, id).await?.ok_or_else(missing)?;
    session.may(Need::Own(Object::owned("job", &id.to_string(), job.owner_role)))?;
    if wish.next_state(&job).is_none() {
        let text = format!("job {id} is {}, so {} cannot be done", job.state().name(), wish.tag());
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    }

    record::update(&cx.db, id, |job| job.set_state(wish.next_state(job).unwrap_or(job.state()))).await?;
    cx.claims.changed.send_replace(());

    // A pause must not fail the commit of an attached job's client.
    if wish == Wish::Cancel || (wish == Wish::Pause && job.client.is_none()) {
        record::fence_off(&cx.db, id).await?;
    }
    Ok(())
}
