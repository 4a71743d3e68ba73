//! Derives a subscription's status from its stored progress and its job, so that any router can show it, with or without a worker.

use super::records::{Errors, Records, decode};
use super::state::{Phase, TableState};
use catalog::job::{Job, JobState};
use catalog::subscription::{Subscription, SubscriptionStatus, TableStatus};
use catalog::{DatabaseDescriptor, reserved};
use router::session::shared::SessionShared;
use tables::error::SqlResult;
use txn::Db;

pub const DISABLED: &str = "disabled";
pub const FAILED: &str = "failed";
pub const PAUSED: &str = "paused";
const RETRYING: &str = "retrying";

/// The region whose routers run the worker: the chosen one while the database has it, or else the primary one. `None`: any.
pub fn region_of(database: &DatabaseDescriptor, subscription: &Subscription) -> Option<String> {
    let region = database.region(&subscription.region).or(database.region(&database.primary_region));
    region.map(|region| region.name.clone())
}

fn known(lsn: u64) -> Option<u64> {
    (lsn != 0).then_some(lsn)
}

/// # Errors
/// The database's primary domicile or the system domicile does not answer.
pub async fn status(
    db: &Db,
    database: &DatabaseDescriptor,
    subscription: &Subscription,
) -> SqlResult<SubscriptionStatus> {
    let (progress, errors, now) = Records::of(database, subscription).read(db).await?;
    let job: Option<Job> = match errors.job_id {
        0 => None,
        id => db.get(reserved::job_key(id)).await?.map(decode).transpose()?,
    };

    let tables: Vec<TableStatus> = progress.tables.iter().map(table_status).collect();
    let has_streamed = job
        .as_ref()
        .is_some_and(|job| progress.stored_micros >= Some(SessionShared::micros(job.created.wall_ns)));
    let (state, error) = match trouble(&errors, job.as_ref()) {
        _ if !subscription.is_enabled() => (DISABLED, None),
        // The statement that has made this job is not committed yet, or another has just replaced the job.
        _ if errors.job_id != subscription.job_id => ("starting", None),
        Some((state, error)) => (state, Some(error)),
        None if !tables.iter().all(TableStatus::is_copied) => ("copying", None),
        None if has_streamed => ("streaming", None),
        None => ("starting", None),
    };

    Ok(SubscriptionStatus {
        state,
        error,
        region: region_of(database, subscription),
        pid: Some(progress.pid).filter(|pid| *pid != 0 && matches!(state, "copying" | "streaming")),
        applied_lsn: known(progress.position.0),
        applied_micros: progress.stored_micros,
        source_lsn: known(progress.source_lsn.0),
        source_micros: progress.source_micros,
        lag_seconds: progress
            .source_micros
            .map(|at| SessionShared::micros(now.wall_ns).saturating_sub(at).max(0) as f64 / 1e6),
        skip_lsn: progress.skip.map(|lsn| lsn.0),
        apply_errors: errors.while_applying,
        copy_errors: errors.while_copying,
        tables,
    })
}

/// Returns the state and the reason if the worker of an enabled subscription does not run.
fn trouble(errors: &Errors, job: Option<&Job>) -> Option<(&'static str, String)> {
    if errors.is_final {
        return errors.last.clone().map(|error| (FAILED, error));
    }

    let id = errors.job_id;
    match job {
        Some(job) if matches!(job.state(), JobState::Pending | JobState::Running) => {
            let of_job = Some(&job.error).filter(|error| !error.is_empty());
            of_job.or(errors.last.as_ref()).map(|error| (RETRYING, error.clone()))
        }
        Some(job) if job.state() == JobState::Paused && !job.waiting_for.is_empty() => {
            Some((PAUSED, format!("job {id} is paused, and waits for {}", job.waiting_for)))
        }
        Some(job) if matches!(job.state(), JobState::Paused | JobState::PauseRequested) => {
            Some((PAUSED, format!("job {id} is paused. Run RESUME JOB {id} to continue.")))
        }
        _ => Some((FAILED, format!("job {id} has stopped. Run ALTER SUBSCRIPTION ... ENABLE to continue."))),
    }
}

fn table_status(table: &TableState) -> TableStatus {
    TableStatus {
        table_id: table.table_id,
        state: match table.phase() {
            Phase::Pending => b'i',
            Phase::Copying => b'd',
            Phase::Ready => b'r',
        },
        copied_lsn: known(table.copied_at),
        rows_copied: table.rows_copied,
        rows_estimated: table.rows_estimated,
    }
}
