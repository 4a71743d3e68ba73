//! A BackupSchedule in SQL. `backup_status` drops it when the resource is gone.

use super::kind::{Kind, Outcome, without_job};
use crate::backup_sql::{Session, With, location_name, not_now, schedule_name, target};
use crate::durations::seconds;
use crate::sql::{SqlProblem, quoted};
use crds::{BackupSchedule, BackupScheduleSpec, JobStatus, VerifyLevel};
use futures::future::BoxFuture;
use kube::ResourceExt;
use tokio_postgres::Row;

impl Kind for BackupSchedule {
    const SPAN: &'static str = "reconcile BackupSchedule";

    fn database_ref(&self) -> &str {
        &self.spec.database_ref
    }

    fn said(&self) -> JobStatus {
        without_job(self.status.as_ref())
    }

    fn keep<'a>(&'a self, session: &'a Session<'a>) -> BoxFuture<'a, Result<Outcome, SqlProblem>> {
        Box::pin(keep(self, session))
    }
}

/// A row of `meridian_catalog.backup_schedules`.
#[derive(Debug, PartialEq, Eq)]
struct Stored {
    database: Option<String>,
    location: String,
    full: String,
    incremental: Option<String>,
    /// When, and at which level.
    verify: Option<(String, String)>,
    /// `None`: no continuous log.
    log_every_s: Option<i64>,
    retention_s: i64,
    hold_s: i64,
    paused: bool,
}

impl Stored {
    fn wanted(spec: &BackupScheduleSpec) -> Stored {
        let level = match (spec.verify_level, &spec.database) {
            (Some(VerifyLevel::Hashes), _) => "hashes",
            (Some(VerifyLevel::Decode), _) | (None, None) => "decode",
            (Some(VerifyLevel::Restore), _) | (None, Some(_)) => "restore",
        };
        Stored {
            database: spec.database.clone(),
            location: location_name(&spec.location),
            full: spec.full.clone(),
            incremental: spec.incremental.clone(),
            verify: spec.verify.clone().map(|cron| (cron, level.to_owned())),
            log_every_s: spec.continuous.then(|| seconds(&spec.log_every)),
            retention_s: seconds(&spec.retention),
            hold_s: seconds(&spec.hold),
            paused: spec.paused,
        }
    }

    fn found(row: &Row) -> Result<Stored, tokio_postgres::Error> {
        let text = |column: &str| row.try_get::<_, Option<String>>(column);
        let is_continuous: bool = row.try_get("continuous")?;
        Ok(Stored {
            database: text("database")?,
            location: row.try_get("location")?,
            full: row.try_get("full_cron")?,
            incremental: text("incremental_cron")?,
            verify: text("verify_cron")?.zip(text("verify_level")?),
            log_every_s: row.try_get::<_, Option<i64>>("log_every_seconds")?.filter(|_| is_continuous),
            retention_s: row.try_get("retention_seconds")?,
            hold_s: row.try_get("hold_seconds")?,
            paused: row.try_get("paused")?,
        })
    }

    fn create(&self, name: &str) -> String {
        let duration = |seconds: i64| format!("{seconds} s");
        let with = With::default()
            .text("full", Some(&self.full))
            .text("incremental", self.incremental.as_deref())
            .text("continuous", self.log_every_s.is_none().then_some("false"))
            .text("log_every", self.log_every_s.map(duration).as_deref())
            .text("retention", Some(&duration(self.retention_s)))
            .text("hold", Some(&duration(self.hold_s)))
            .text("verify", self.verify.as_ref().map(|(cron, _)| cron.as_str()))
            .text("verify_level", self.verify.as_ref().map(|(_, level)| level.as_str()))
            .flag("paused", self.paused)
            .clause();
        let (name, target, location) =
            (quoted(name), target(self.database.as_deref()), quoted(&self.location));
        format!("CREATE OR REPLACE BACKUP SCHEDULE {name} FOR {target} INTO LOCATION {location}{with}")
    }
}

async fn keep(schedule: &BackupSchedule, session: &Session<'_>) -> Result<Outcome, SqlProblem> {
    let (name, spec) = (schedule_name(&schedule.name_any()), &schedule.spec);
    let kept = Outcome::Kept(format!("backup schedule {name}"));
    let sql = "select * from meridian_catalog.backup_schedules where name = $1";
    let row = session.admin.query_opt(sql, &[&name]).await.map_err(not_now)?;
    let found = row.as_ref().map(Stored::found).transpose().map_err(not_now)?;
    let wanted = Stored::wanted(spec);
    if found.as_ref() == Some(&wanted) {
        return Ok(kept);
    }
    if !session.charge.converges() {
        return Ok(Outcome::awaits_steward());
    }

    // A schedule that runs can be paused or changed, also while its location is in trouble.
    let is_new =
        found.is_none_or(|found| found.database != wanted.database || found.location != wanted.location);
    if is_new
        && let Some(problem) = session.backup_hindrance(spec.database.as_deref(), &spec.location).await?
    {
        return Ok(Outcome::Waits(problem));
    }

    let sql = wanted.create(&name);
    if let Err(error) = session.admin.batch_execute(&sql).await {
        return Ok(Outcome::of_error(&error));
    }
    tracing::info!(database = session.names.database, sql, "backup schedule");
    Ok(kept)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, from_value, json};

    fn statement(spec: Value) -> String {
        Stored::wanted(&from_value(spec).unwrap()).create("k8s_n")
    }

    #[test]
    fn every_field_of_a_schedule_is_in_its_statement() {
        assert_eq!(
            statement(json!({ "databaseRef": "shop", "location": "main" })),
            "CREATE OR REPLACE BACKUP SCHEDULE \"k8s_n\" FOR CLUSTER INTO LOCATION \"main\" \
             WITH (full = '@daily', log_every = '10 s', retention = '604800 s', hold = '86400 s')"
        );
        assert_eq!(
            statement(json!({
                "databaseRef": "shop", "database": "app", "location": "main", "full": "@weekly", "incremental": "0 3 * * *",
                "continuous": false, "retention": "2w", "hold": "90m", "verify": "@daily", "paused": true,
            })),
            "CREATE OR REPLACE BACKUP SCHEDULE \"k8s_n\" FOR DATABASE \"app\" INTO LOCATION \"main\" \
             WITH (full = '@weekly', incremental = '0 3 * * *', continuous = 'false', retention = '1209600 s', \
             hold = '5400 s', verify = '@daily', verify_level = 'restore', paused)"
        );
    }
}
