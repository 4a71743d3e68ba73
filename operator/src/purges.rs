//! Keeps the purge schedules of the manifest, starts the purges that it requests, and reads their state.
//!
//! A request is a time, not a trigger: it is met once a purge has started after that time. The operator therefore remembers nothing,
//! and neither its restart nor a new steward starts a second purge.

use crate::backup_sql::{moment, not_now};
use crate::durations::seconds;
use crate::error::Problem;
use crate::sql::{SqlProblem, explain, passes, quoted};
use crds::{DatabaseSpec, Purge, PurgeStatus};
use k8s_openapi::jiff::Timestamp;
use std::time::{Duration, SystemTime};
use tokio::time::timeout;
use tokio_postgres::{Client, Row};

const REFUSED: &str = "PurgeRefused";
/// A statement that takes longer is repeated at the next pass, if it is still needed.
const STATEMENT_WAIT: Duration = Duration::from_secs(30);
/// The number of reasons for an incomplete purge that the status lists.
const REASONS_MAX: usize = 16;

/// Always returns one row.
const QUERY: &str = "select now() as now, p.job_id, p.state, p.step, p.started, p.finished, p.held_back_by,
        p.incomplete_because,
        (select max(purged_before) from meridian_catalog.purges where database = $1) as purged_before,
        (select every_seconds from meridian_catalog.purge_schedules where database = $1) as every_seconds
    from (select 1) one left join
        (select job_id, state, step, started, finished, held_back_by, incomplete_because from meridian_catalog.purges
         where database = $1 order by job_id desc limit 1) p on true";

/// With several Kubernetes clusters, only the steward changes SQL.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Steward,
    Follower,
}

/// A database's schedule and newest purge.
#[derive(Clone, Default)]
struct Found {
    /// The database's clock, which also gives a purge its start.
    now: Timestamp,
    every_seconds: Option<i64>,
    started: Option<Timestamp>,
    is_running: bool,
    status: PurgeStatus,
}

impl Found {
    fn of(database: &str, row: &Row) -> Result<Found, tokio_postgres::Error> {
        let time = |column: &str| row.try_get::<_, Option<SystemTime>>(column);
        let timestamp = |time: Option<SystemTime>| time.and_then(|time| Timestamp::try_from(time).ok());
        let (started, finished) = (time("started")?, time("finished")?);
        let mut reasons = row.try_get::<_, Option<Vec<String>>>("incomplete_because")?.unwrap_or_default();
        reasons.truncate(REASONS_MAX);

        Ok(Found {
            now: timestamp(time("now")?).unwrap_or_default(),
            every_seconds: row.try_get("every_seconds")?,
            started: timestamp(started),
            is_running: started.is_some() && finished.is_none(),
            status: PurgeStatus {
                database: database.to_owned(),
                purged_before: moment(time("purged_before")?),
                job_id: row.try_get("job_id")?,
                state: row.try_get("state")?,
                started: moment(started),
                step: row.try_get("step")?,
                held_back_by: row.try_get("held_back_by")?,
                incomplete_because: reasons,
            },
        })
    }
}

/// Whether the manifest asks for any purge.
pub fn are_wanted(spec: &DatabaseSpec) -> bool {
    spec.databases.iter().any(|database| database.purge.is_some())
}

/// Returns the status of each database that has the field `purge`.
///
/// # Errors
/// `Busy`: try again soon.
pub async fn keep(
    admin: &Client,
    spec: &DatabaseSpec,
    role: Role,
    problems: &mut Vec<Problem>,
) -> Result<Vec<PurgeStatus>, SqlProblem> {
    let mut all = Vec::new();
    for database in &spec.databases {
        let (name, Some(purge)) = (&database.name, &database.purge) else { continue };
        let mut found = match read(admin, name).await {
            Ok(found) => found,
            Err(error) if passes(&error) => return Err(not_now(error)),
            Err(error) => {
                let message = format!("databases[].purge needs release 0.10 or later: {}", explain(&error));
                problems.push(Problem { reason: REFUSED, message });
                break;
            }
        };

        let due = [schedule_change(name, purge, &found).map(Ok), start(name, purge, &found).transpose()];
        for statement in due.into_iter().flatten().filter(|_| role == Role::Steward) {
            let done = match statement {
                Ok(sql) => run(admin, &sql).await,
                Err(message) => Err(message),
            };
            match done {
                Ok(()) => found = read(admin, name).await.map_err(not_now)?,
                Err(message) => problems.push(Problem { reason: REFUSED, message }),
            }
        }

        problems.extend(fault(&found.status));
        all.push(found.status);
    }
    Ok(all)
}

async fn read(admin: &Client, database: &str) -> Result<Found, tokio_postgres::Error> {
    Found::of(database, &admin.query_one(QUERY, &[&database]).await?)
}

async fn run(admin: &Client, sql: &str) -> Result<(), String> {
    let late = |_| format!("{sql}: no answer within {} s", STATEMENT_WAIT.as_secs());
    let done = timeout(STATEMENT_WAIT, admin.batch_execute(sql)).await.map_err(late)?;
    done.map_err(|error| format!("{sql}: {}", explain(&error)))?;
    tracing::info!(sql, "purge");
    Ok(())
}

/// Returns the statement that gives the database the manifest's schedule, if it has another.
fn schedule_change(database: &str, purge: &Purge, found: &Found) -> Option<String> {
    let every = purge.every.as_deref()?;
    let wanted = (every != "never").then(|| seconds(every));
    let change = match wanted {
        Some(every_seconds) => format!("SET PURGE EVERY '{every_seconds} seconds'"),
        None => "RESET PURGE".to_owned(),
    };
    (wanted != found.every_seconds).then(|| format!("ALTER DATABASE {} {change}", quoted(database)))
}

/// Returns the statement that starts the requested purge, if that is due. An older purge must end first.
fn start(database: &str, purge: &Purge, found: &Found) -> Result<Option<String>, String> {
    let Some(text) = &purge.deleted_before else { return Ok(None) };
    let before: Timestamp = text
        .parse()
        .map_err(|_| format!("purge.deletedBefore of database {database} is not a valid time: {text}"))?;

    let is_due = before <= found.now && found.started.is_none_or(|started| started < before);
    Ok((is_due && !found.is_running).then(|| format!("PURGE DATABASE {} WITH detached", quoted(database))))
}

/// A purge that has failed or is incomplete needs a person.
fn fault(status: &PurgeStatus) -> Option<Problem> {
    let purge = format!("purge {} of database {}", status.job_id?, status.database);
    match status.state.as_deref()? {
        "incomplete" => Some(Problem {
            reason: "PurgeIncomplete",
            message: format!("{purge} is incomplete: {}", status.incomplete_because.join(", ")),
        }),
        "failed" => Some(Problem {
            reason: "PurgeFailed",
            message: format!(
                "{purge} has failed: SHOW JOBS says why, and a later purge.deletedBefore starts another"
            ),
        }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(day: u8) -> String {
        format!("2027-03-{day:02}T00:00:00Z")
    }

    #[test]
    fn a_request_starts_one_purge_once_its_time_has_passed() {
        let purge = Purge { every: None, deleted_before: Some(day(10)) };
        for (now, started, is_running, is_started) in [
            (9, None, false, false),
            (10, None, false, true),
            (12, Some(9), false, true),
            (12, Some(9), true, false),
            (12, Some(10), false, false),
            (12, Some(11), true, false),
        ] {
            let started = started.map(|started| day(started).parse().unwrap());
            let found = Found { now: day(now).parse().unwrap(), started, is_running, ..Default::default() };
            assert_eq!(start("app", &purge, &found).unwrap().is_some(), is_started, "{now} {started:?}");
        }

        let invalid = Purge { every: None, deleted_before: Some(day(32)) };
        assert!(start("app", &invalid, &Found::default()).unwrap_err().contains("not a valid time"));
    }

    #[test]
    fn only_a_schedule_that_the_manifest_states_and_that_differs_is_changed() {
        let change = |every: Option<&str>, every_seconds| {
            let purge = Purge { every: every.map(str::to_owned), deleted_before: None };
            schedule_change("app", &purge, &Found { every_seconds, ..Default::default() })
        };

        let weekly = r#"ALTER DATABASE "app" SET PURGE EVERY '604800 seconds'"#;
        assert_eq!(change(Some("1w"), Some(60)).unwrap(), weekly);
        assert_eq!(change(Some("never"), Some(60)).unwrap(), r#"ALTER DATABASE "app" RESET PURGE"#);
        for (every, found) in [(Some("7d"), Some(604_800)), (Some("never"), None), (None, Some(60))] {
            assert_eq!(change(every, found), None);
        }
    }

    #[test]
    fn an_incomplete_purge_is_a_problem_that_names_its_reasons() {
        let status = |state: &str| PurgeStatus {
            database: "app".to_owned(),
            job_id: Some(7),
            state: Some(state.to_owned()),
            incomplete_because: vec!["s2 is silent".to_owned()],
            ..Default::default()
        };

        let message = fault(&status("incomplete")).unwrap().message;
        assert_eq!(message, "purge 7 of database app is incomplete: s2 is silent");
        assert_eq!(fault(&status("failed")).unwrap().reason, "PurgeFailed");
        assert_eq!(fault(&status("running")), None);
    }
}
