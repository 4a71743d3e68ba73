//! Asks SQL which backups must finish before a Database sleeps, and what a long sleep costs.

use super::stage::Pending;
use crate::backup_sql::not_now;
use crate::names::Names;
use crate::secrets::Keys;
use crate::sql::{Server, SqlProblem};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use std::time::{Duration, SystemTime};
use tokio_postgres::{Client, Error, error::SqlState};

const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

const JOBS: &str = "select kind || ' job ' || id from meridian_catalog.backup_jobs
    where finished is null and state <> 'paused' and kind in ('full', 'incremental', 'restore') order by id";
/// A log that fails or is paused would never catch up.
const LOGS: &str = "select 'the log of schedule ' || c.name from meridian_catalog.backup_schedules c
    left join meridian_catalog.backup_status s on s.schedule = c.name
    where c.continuous and not c.paused and s.error is null and (s.last_restorable is null or s.last_restorable < $1)
    order by c.name";
const HOLDS: &str =
    "select name, hold_seconds::int8 from meridian_catalog.backup_schedules where not paused order by 1";
const SLOTS: &str =
    "select name, (retention_seconds - lag_seconds)::int8 from meridian_catalog.replication_slots
    where lost is null order by 1";

/// `since`: when hibernation was requested, in whole seconds. The logs must cover that second.
pub async fn ask(names: &Names, keys: &Keys, since: Timestamp) -> Pending {
    let asked = async {
        let admin = Server::new(names, &keys.admin, &keys.password).admin().await?;
        pending(&admin, SystemTime::from(since) + Duration::from_secs(1)).await.map_err(not_now)
    };
    let late = |_| Err(SqlProblem::Busy(format!("no answer within {} s", QUERY_TIMEOUT.as_secs())));
    match tokio::time::timeout(QUERY_TIMEOUT, asked).await.unwrap_or_else(late) {
        Ok(pending) => pending,
        Err(error) => Pending { work: Some(format!("the state of backups ({error})")), warnings: Vec::new() },
    }
}

async fn pending(admin: &Client, until: SystemTime) -> Result<Pending, Error> {
    let (jobs, logs) = (admin.query(JOBS, &[]).await?, admin.query(LOGS, &[&until]).await?);
    let work: Vec<String> = jobs.iter().chain(&logs).map(|row| row.get(0)).collect();

    let slots = match admin.query(SLOTS, &[]).await {
        // Release 0.9 has no slots.
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => Vec::new(),
        other => other?,
    };
    let after =
        |row: &tokio_postgres::Row| format!("after {:#} of sleep", SignedDuration::from_secs(row.get(1)));
    let mut warnings = Vec::new();
    for row in admin.query(HOLDS, &[]).await? {
        warnings.push(format!(
            "{}, schedule {} starts again with a full backup",
            after(&row),
            row.get::<_, &str>(0)
        ));
    }
    for row in slots {
        warnings.push(format!("{}, replication slot {} is lost", after(&row), row.get::<_, &str>(0)));
    }
    Ok(Pending { work: (!work.is_empty()).then(|| work.join(", ")), warnings })
}
