//! Databases of the spec that begin from a backup (`restoreFrom`), exactly once.
//!
//! Such a database is never made empty, because a schedule would then back up nothing under its name. Once it has been seen open,
//! or its job has succeeded, the cluster records that. If it is dropped later it stays away: an old backup must not come back by itself.

use crate::backup_sql::{self, FoundJob, Presence, Session, not_now};
use crate::error::Problem;
use crate::sql::{MAINTENANCE, SqlProblem, explain, literal, passes};
use crds::{BackupSource, RestoreSpec};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The pause after a restore has failed. It doubles with each failure, and a change of `restoreFrom` ends it.
const RETRY_MIN: Duration = Duration::from_secs(30);
const RETRY_MAX: Duration = Duration::from_secs(3_600);

/// A database with `restoreFrom` that takes no connections.
pub struct Closed {
    pub name: String,
    from: BackupSource,
    was_open: bool,
}

/// What came of a look.
#[derive(Debug, Default)]
pub struct Restores {
    /// What the first database that is still to come waits for.
    pub awaited: Option<String>,
    pub problems: Vec<Problem>,
}

#[derive(Debug, PartialEq, Eq)]
enum Next {
    /// With this label.
    Start(String),
    Wait(String),
    Pause(String),
    StayAway,
}

/// Finds those that are closed, and records the others.
///
/// # Errors
/// `Busy`: to be tried again soon.
pub async fn closed(session: &Session<'_>) -> Result<Vec<Closed>, SqlProblem> {
    let mut closed = Vec::new();
    for database in &session.spec.databases {
        let Some(from) = &database.restore_from else { continue };
        let (name, record) = (database.name.clone(), record_name(&database.name));
        let sql = "select 1 from meridian_catalog.scripts where database = $1 and name = $2";
        let was_open = !session.admin.query(sql, &[&MAINTENANCE, &record]).await.map_err(not_now)?.is_empty();

        match session.presence(&name).await? {
            Presence::Open if was_open => {}
            Presence::Open => record_open(session, &name).await?,
            Presence::BeingRestored | Presence::Absent => {
                closed.push(Closed { name, from: from.clone(), was_open })
            }
        }
    }
    Ok(closed)
}

fn record_name(database: &str) -> String {
    format!("restoreFrom/{database}")
}

async fn record_open(session: &Session<'_>, database: &str) -> Result<(), SqlProblem> {
    let record = record_name(database);
    let (hash, record) = (hex::encode(Sha256::digest(&record)), literal(&record));
    let sql = format!("alter database {MAINTENANCE} record script {record} hash '{hash}'");
    session.admin.batch_execute(&sql).await.map_err(not_now)
}

/// Starts the restores that are due.
///
/// # Errors
/// `Busy`: to be tried again soon.
pub async fn begin(session: &Session<'_>, closed: &[Closed]) -> Result<Restores, SqlProblem> {
    let mut out = Restores::default();
    for database in closed {
        let (name, spec) = (&database.name, restore_of(database, &session.names.database));
        let of_database = format!("kubernetes/restoreFrom/{name}/");
        let digest = hex::encode(&Sha256::digest(backup_sql::restore(&spec, ""))[..4]);

        // Jobs first: one that succeeds meanwhile must not look like one whose database was dropped.
        let jobs = session.jobs(&of_database).await?;
        let presence = session.presence(name).await?;
        // A job is forgotten after a week.
        if !database.was_open && jobs.iter().any(FoundJob::has_succeeded) {
            record_open(session, name).await?;
        }

        let (why, reason) = match next(database, presence, &jobs, &format!("{of_database}{digest}/")) {
            Next::Start(label) => start(session, &spec, &label).await?,
            Next::Wait(why) => (why, None),
            Next::Pause(why) => (why, Some("RestoreFailed")),
            Next::StayAway => {
                let message = format!(
                    "database {name} has been dropped, and restoreFrom acts only once: apply a Restore to get it back, \
                     or take out restoreFrom to get an empty one"
                );
                out.problems.push(Problem { reason: "DatabaseDropped", message });
                continue;
            }
        };
        let message = format!("database {name} is to be restored: {why}");
        out.problems.extend(reason.map(|reason| Problem { reason, message: message.clone() }));
        out.awaited = out.awaited.or(Some(message));
    }
    Ok(out)
}

fn restore_of(database: &Closed, database_ref: &str) -> RestoreSpec {
    let source = database.from.database.clone().unwrap_or_else(|| database.name.clone());
    RestoreSpec {
        database_ref: database_ref.to_owned(),
        from: BackupSource { database: Some(source), ..database.from.clone() },
        new_name: Some(database.name.clone()),
        tables: None,
        into_database: None,
        new_table_name: None,
        skip_existing: false,
        accept_problems: false,
    }
}

/// `jobs`: all that were started for this database, the newest last. `prefix`: of the labels of those for the present spec.
fn next(database: &Closed, presence: Presence, jobs: &[FoundJob], prefix: &str) -> Next {
    if let Some(running) = jobs.iter().find(|job| job.ended_ago.is_none()) {
        return Next::Wait(running.describe());
    }
    match presence {
        Presence::Open => return Next::Wait("it has just opened".to_owned()),
        Presence::BeingRestored => return Next::Wait("it does not take connections yet".to_owned()),
        Presence::Absent => {}
    }
    if database.was_open || jobs.iter().any(FoundJob::has_succeeded) {
        return Next::StayAway;
    }

    let failed: Vec<&FoundJob> = jobs.iter().filter(|job| job.label.starts_with(prefix)).collect();
    let Some(last) = failed.last() else { return Next::Start(format!("{prefix}first")) };
    let pause = RETRY_MIN.saturating_mul(1 << (failed.len() - 1).min(16)).min(RETRY_MAX);
    match last.ended_ago.is_some_and(|ago| ago < pause) {
        true => {
            Next::Pause(format!("{}; it is tried again {} s after its end", last.describe(), pause.as_secs()))
        }
        false => Next::Start(format!("{prefix}after-{}", last.job.id)),
    }
}

/// Says how it stands, with a reason if a person must do something.
async fn start(
    session: &Session<'_>,
    spec: &RestoreSpec,
    label: &str,
) -> Result<(String, Option<&'static str>), SqlProblem> {
    if let Some(problem) = session.restore_hindrance(&spec.from.location).await? {
        return Ok((problem.message, (problem.reason == "LocationMissing").then_some(problem.reason)));
    }

    let sql = backup_sql::restore(spec, label);
    match session.admin.batch_execute(&sql).await {
        Ok(()) => {
            tracing::info!(sql, "a database begins from a backup");
            Ok(("its job has begun".to_owned(), None))
        }
        Err(error) => Ok((explain(&error), (!passes(&error)).then_some("RestoreFailed"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup_sql::Presence::{Absent, BeingRestored, Open};

    fn database(was_open: bool) -> Closed {
        Closed { name: "app".to_owned(), from: BackupSource::default(), was_open }
    }

    fn job(label: &str, state: &str, ended_ago_s: Option<u64>) -> FoundJob {
        FoundJob {
            job: crds::Job { id: "7".to_owned(), percent: 40, ..Default::default() },
            label: label.to_owned(),
            state: state.to_owned(),
            error: None,
            ended_ago: ended_ago_s.map(Duration::from_secs),
        }
    }

    #[test]
    fn a_database_is_restored_once() {
        let absent = database(false);
        assert_eq!(next(&absent, Absent, &[], "a/"), Next::Start("a/first".to_owned()));

        let running = [job("a/first", "running", None)];
        let waits = Next::Wait("job 7 is running at 40 %".to_owned());
        assert_eq!(next(&absent, Absent, &running, "a/"), waits);
        assert_eq!(next(&absent, Absent, &running, "b/"), waits, "another spec starts no second job");
        assert!(matches!(next(&database(true), BeingRestored, &[], "a/"), Next::Wait(_)));

        let succeeded = [job("a/first", "succeeded", Some(1))];
        assert!(
            matches!(next(&absent, Open, &succeeded, "a/"), Next::Wait(_)),
            "it has opened during the look"
        );
        assert_eq!(next(&absent, Absent, &succeeded, "b/"), Next::StayAway);
        assert_eq!(
            next(&database(true), Absent, &[], "a/"),
            Next::StayAway,
            "also when its job is forgotten"
        );
    }

    #[test]
    fn a_failed_restore_is_tried_again_ever_later_and_at_once_for_another_spec() {
        let absent = database(false);
        let failed = |count: usize, ago_s: u64| vec![job("a/x", "failed", Some(ago_s)); count];
        let again = Next::Start("a/after-7".to_owned());

        assert!(matches!(next(&absent, Absent, &failed(1, 29), "a/"), Next::Pause(_)));
        assert_eq!(next(&absent, Absent, &failed(1, 30), "a/"), again);
        assert!(matches!(next(&absent, Absent, &failed(2, 30), "a/"), Next::Pause(_)));
        assert_eq!(next(&absent, Absent, &failed(100, 3_600), "a/"), again);
        assert_eq!(next(&absent, Absent, &failed(100, 0), "b/"), Next::Start("b/first".to_owned()));
    }
}
