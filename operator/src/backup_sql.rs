//! What all resources of backup share: their names in SQL, the statements that start jobs, and how a job is found again.
//!
//! Each job has a label, and the database starts no second job with the same one. So an operator that is killed between a statement
//! and its status starts nothing twice.

use crate::error::{OperatorError, Problem};
use crate::names::Names;
use crate::places;
use crate::sql::{Server, SqlProblem, explain, literal, quoted};
use crate::steward::Charge;
use crds::{
    BackupLocation, BackupSource, BackupSpec, CONDITION_READY, DatabaseSpec, RestoreSpec, RestoredGoal,
};
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use std::time::{Duration, SystemTime};
use tokio_postgres::{Row, error::SqlState};

/// Schedules with this prefix belong to BackupSchedules, and are dropped with them.
pub const SCHEDULE_PREFIX: &str = "k8s_";

pub fn location_name(resource: &str) -> String {
    resource.replace('-', "_")
}

pub fn schedule_name(resource: &str) -> String {
    format!("{SCHEDULE_PREFIX}{}", resource.replace('-', "_"))
}

/// What is backed up: a database, or without one the cluster.
pub fn target(database: Option<&str>) -> String {
    database.map_or_else(|| "CLUSTER".to_owned(), |name| format!("DATABASE {}", quoted(name)))
}

/// The options of a statement.
#[derive(Default)]
pub struct With(Vec<String>);

impl With {
    pub fn text(mut self, name: &str, value: Option<&str>) -> With {
        self.0.extend(value.map(|value| format!("{name} = {}", literal(value))));
        self
    }

    pub fn flag(mut self, name: &str, is_on: bool) -> With {
        self.0.extend(is_on.then(|| name.to_owned()));
        self
    }

    /// With a space in front, or empty.
    pub fn clause(self) -> String {
        if self.0.is_empty() { String::new() } else { format!(" WITH ({})", self.0.join(", ")) }
    }
}

fn detached(label: &str) -> With {
    With::default().flag("detached", true).text("label", Some(label))
}

pub fn backup(spec: &BackupSpec, label: &str) -> String {
    let (target, location) = (target(spec.database.as_deref()), quoted(&location_name(&spec.location)));
    let with = detached(label).flag("incremental", spec.incremental).clause();
    format!("BACKUP {target} INTO LOCATION {location}{with}")
}

pub fn restore(spec: &RestoreSpec, label: &str) -> String {
    let BackupSource { location, database, as_of, series, region_map, without_regions, survive } = &spec.from;
    let table = |name: &String| name.splitn(2, '.').map(quoted).collect::<Vec<_>>().join(".");
    let tables: Vec<String> = spec.tables.iter().flatten().map(table).collect();
    let tables = if tables.is_empty() { String::new() } else { format!(" TABLES ({})", tables.join(", ")) };
    let as_of =
        as_of.as_ref().map(|time| format!(" AS OF SYSTEM TIME {}", literal(time))).unwrap_or_default();

    let pairs: Vec<String> = region_map.iter().map(|(old, new)| format!("{old}={new}")).collect();
    let region_map = (!pairs.is_empty()).then(|| pairs.join(", "));
    let without_regions = without_regions.as_ref().map(|regions| regions.join(", "));
    let survive = survive.map(|goal| match goal {
        RestoredGoal::Zone => "zone",
        RestoredGoal::None => "none",
    });
    let with = detached(label)
        .text("new_db_name", spec.new_name.as_deref())
        .text("series", series.as_deref())
        .text("region_map", region_map.as_deref())
        .text("without_regions", without_regions.as_deref())
        .text("survive", survive)
        .text("into_db", spec.into_database.as_deref())
        .text("new_table_name", spec.new_table_name.as_deref())
        .flag("skip_existing", spec.skip_existing)
        .flag("accept_problems", spec.accept_problems)
        .clause();

    let (target, location) = (target(database.as_deref()), quoted(&location_name(location)));
    format!("RESTORE {target}{tables} FROM LOCATION {location}{as_of}{with}")
}

/// For a question that is asked again soon.
pub fn not_now(error: tokio_postgres::Error) -> SqlProblem {
    SqlProblem::Busy(explain(&error))
}

/// RFC 3339 with all its digits: without a continuous log, only the very moment of a backup can be restored.
pub fn moment(time: Option<SystemTime>) -> Option<String> {
    Some(Timestamp::try_from(time?).ok()?.to_string())
}

/// A row of `meridian_catalog.backup_jobs`.
#[derive(Clone, Debug, Default)]
pub struct FoundJob {
    pub job: crds::Job,
    pub label: String,
    pub state: String,
    /// Also of a job that goes on, and tries its bucket again.
    pub error: Option<String>,
    pub ended_ago: Option<Duration>,
}

impl FoundJob {
    fn of(row: &Row) -> Result<FoundJob, tokio_postgres::Error> {
        let (finished, now): (Option<SystemTime>, SystemTime) =
            (row.try_get("finished")?, row.try_get("now")?);
        let progress: Option<f64> = row.try_get("progress")?;
        let count =
            |column: &str| row.try_get::<_, Option<i64>>(column).map(|n| n.filter(|_| finished.is_some()));
        Ok(FoundJob {
            job: crds::Job {
                id: row.try_get::<_, i64>("id")?.to_string(),
                kind: row.try_get("kind")?,
                percent: (progress.unwrap_or_default() * 100.0) as i32,
                moment: moment(row.try_get("moment")?),
                series: row.try_get("series")?,
                rows: count("rows")?,
                bytes: count("bytes")?,
            },
            label: row.try_get("label")?,
            state: row.try_get("state")?,
            error: row.try_get("error")?,
            ended_ago: finished.map(|finished| now.duration_since(finished).unwrap_or_default()),
        })
    }

    pub fn has_succeeded(&self) -> bool {
        self.state == "succeeded"
    }

    pub fn describe(&self) -> String {
        let error = self.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
        match self.ended_ago {
            Some(_) => format!("job {} {}{error}", self.job.id, self.state),
            None => format!("job {} is {} at {} %{error}", self.job.id, self.state, self.job.percent),
        }
    }
}

/// Whether a database takes connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    Open,
    BeingRestored,
    Absent,
}

/// A Database whose routers answer.
pub struct Session<'a> {
    pub kubernetes: &'a kube::Client,
    pub names: &'a Names,
    pub spec: &'a DatabaseSpec,
    pub server: &'a Server<'a>,
    pub admin: &'a tokio_postgres::Client,
    pub charge: &'a Charge,
}

impl Session<'_> {
    /// The jobs whose labels begin so, the newest last.
    ///
    /// # Errors
    /// `Busy`: to be tried again soon.
    pub async fn jobs(&self, label: &str) -> Result<Vec<FoundJob>, SqlProblem> {
        let sql =
            "select *, now() from meridian_catalog.backup_jobs where starts_with(label, $1) order by created";
        let rows = self.admin.query(sql, &[&label]).await.map_err(not_now)?;
        rows.iter().map(FoundJob::of).collect::<Result<_, _>>().map_err(not_now)
    }

    /// # Errors
    /// `Busy`: to be tried again soon.
    pub async fn presence(&self, database: &str) -> Result<Presence, SqlProblem> {
        match self.server.connect_as_operator(database).await {
            Ok(_) => Ok(Presence::Open),
            Err(e) if e.code() == Some(&SqlState::INVALID_CATALOG_NAME) => Ok(Presence::Absent),
            Err(e) if e.code() == Some(&SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE) => {
                Ok(Presence::BeingRestored)
            }
            Err(e) => Err(not_now(e)),
        }
    }

    /// Why a statement that names this BackupLocation must wait. Once it is ready, the routers have its files.
    ///
    /// # Errors
    /// Kubernetes or SQL does not answer.
    pub async fn location_hindrance(&self, name: &str) -> Result<Option<Problem>, SqlProblem> {
        let api = Api::<BackupLocation>::namespaced(self.kubernetes.clone(), &self.names.namespace);
        let found = api.get_opt(name).await.map_err(OperatorError::from)?;
        let Some(location) = found.filter(|found| found.spec.database_ref == self.names.database) else {
            let message = format!("Database {} has no BackupLocation {name}", self.names.database);
            return Ok(Some(Problem { reason: "LocationMissing", message }));
        };

        // Its status may still be that of an earlier Database of this name.
        let sql = "select 1 from meridian_catalog.backup_locations where name = $1";
        let is_in_sql = !self.admin.query(sql, &[&location_name(name)]).await.map_err(not_now)?.is_empty();
        let ready =
            location.status.iter().flat_map(|status| &status.conditions).find(|c| {
                c.type_ == CONDITION_READY && c.observed_generation == location.metadata.generation
            });
        let why = match ready {
            Some(ready) if ready.status != "True" => ready.message.as_str(),
            Some(_) if is_in_sql => return Ok(None),
            _ => "the database does not have it yet",
        };
        let message = format!("BackupLocation {name} is not ready: {why}");
        Ok(Some(Problem { reason: "LocationNotReady", message }))
    }

    /// Why a restore from this BackupLocation must wait.
    ///
    /// # Errors
    /// Kubernetes or SQL does not answer.
    pub async fn restore_hindrance(&self, location: &str) -> Result<Option<Problem>, SqlProblem> {
        if let Some(problem) = self.location_hindrance(location).await? {
            return Ok(Some(problem));
        }
        if let Some(region) = places::region_without_cells(self.admin, self.spec).await.map_err(not_now)? {
            let message = format!("the cells of {region} have not all come yet");
            return Ok(Some(Problem { reason: "CellsMissing", message }));
        }

        // A restore makes a missing role without a login, and the operator never undoes that.
        let rows = self.admin.query("select rolname from pg_roles", &[]).await.map_err(not_now)?;
        let roles: Vec<&str> = rows.iter().map(|row| row.get(0)).collect();
        Ok(missing_role(self.spec, &roles).map(|role| Problem {
            reason: "RoleMissing",
            message: format!("role {role} of the spec has not been made yet"),
        }))
    }

    /// Why a statement that backs this database up must wait; `None` for a database stands for the cluster.
    ///
    /// # Errors
    /// Kubernetes or SQL does not answer.
    pub async fn backup_hindrance(
        &self,
        database: Option<&str>,
        location: &str,
    ) -> Result<Option<Problem>, SqlProblem> {
        // A backup of the cluster that lacks a database of the spec would pass for its newest.
        let needed: Vec<&str> = match database {
            Some(name) => vec![name],
            None => self.spec.databases.iter().map(|database| database.name.as_str()).collect(),
        };
        for name in needed {
            let (reason, message) = match self.presence(name).await? {
                Presence::Open => continue,
                Presence::BeingRestored => ("BeingRestored", format!("database {name} is being restored")),
                Presence::Absent => {
                    ("DatabaseMissing", format!("Database {} has no database {name}", self.names.database))
                }
            };
            return Ok(Some(Problem { reason, message }));
        }
        self.location_hindrance(location).await
    }
}

fn missing_role<'a>(spec: &'a DatabaseSpec, roles: &[&str]) -> Option<&'a str> {
    let owners = spec.databases.iter().map(|database| database.owner.as_str());
    let users = spec.users.iter().flatten().map(|user| user.name.as_str());
    owners.chain(users).find(|wanted| roles.iter().all(|role| role != wanted))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn a_restore_waits_for_every_owner_and_user_of_the_spec() {
        let spec = json!({ "regions": [], "databases": [{ "name": "shop", "owner": "keeper" }], "users": [{ "name": "reader" }] });
        let spec: DatabaseSpec = from_value(spec).unwrap();
        assert_eq!(missing_role(&spec, &["meridian"]), Some("keeper"));
        assert_eq!(missing_role(&spec, &["keeper"]), Some("reader"));
        assert_eq!(missing_role(&spec, &["keeper", "reader"]), None);
    }

    #[test]
    fn every_field_of_a_backup_and_a_restore_is_in_its_statement() {
        let all = from_value(json!({ "databaseRef": "shop", "location": "far-away" })).unwrap();
        assert_eq!(
            backup(&all, "l"),
            r#"BACKUP CLUSTER INTO LOCATION "far_away" WITH (detached, label = 'l')"#
        );
        let one = BackupSpec { database: Some("a\"b".to_owned()), incremental: true, ..all };
        assert_eq!(
            backup(&one, "l"),
            r#"BACKUP DATABASE "a""b" INTO LOCATION "far_away" WITH (detached, label = 'l', incremental)"#
        );

        let all = json!({ "databaseRef": "shop", "from": { "location": "main" }, "skipExisting": true, "acceptProblems": true });
        assert_eq!(
            restore(&from_value(all).unwrap(), "l"),
            r#"RESTORE CLUSTER FROM LOCATION "main" WITH (detached, label = 'l', skip_existing, accept_problems)"#
        );
        let from = json!({
            "location": "main", "database": "app", "asOf": "2027-01-05T14:02:00Z", "series": "ab",
            "regionMap": { "eu": "ap", "us": "sa" },
        });
        let some = json!({ "databaseRef": "shop", "from": from, "newName": "it's", "tables": ["t", "s.U"] });
        assert_eq!(
            restore(&from_value(some).unwrap(), "l"),
            "RESTORE DATABASE \"app\" TABLES (\"t\", \"s\".\"U\") FROM LOCATION \"main\" \
             AS OF SYSTEM TIME '2027-01-05T14:02:00Z' \
             WITH (detached, label = 'l', new_db_name = 'it''s', series = 'ab', region_map = 'eu=ap, us=sa')"
        );

        let from = json!({ "location": "main", "database": "app", "withoutRegions": ["eu", "us"], "survive": "Zone" });
        let one = json!({ "databaseRef": "shop", "from": from, "tables": ["t"], "intoDatabase": "app", "newTableName": "u" });
        assert_eq!(
            restore(&from_value(one).unwrap(), "l"),
            "RESTORE DATABASE \"app\" TABLES (\"t\") FROM LOCATION \"main\" \
             WITH (detached, label = 'l', without_regions = 'eu, us', survive = 'zone', into_db = 'app', new_table_name = 'u')"
        );
    }
}
