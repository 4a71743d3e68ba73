//! What a Database's status says of its backups: the moments that can be restored, `BackupCurrent` and `RestoreProven`.
//!
//! All of it is asked of SQL at each look, and judged by the age of what can be restored: a schedule that stands still without an
//! error is not current. The same look drops the schedules whose resources are gone, so those need no finalizer.

use crate::backup_sql::{SCHEDULE_PREFIX, moment, not_now, schedule_name};
use crate::error::OperatorError;
use crate::names::Names;
use crate::secrets::Keys;
use crate::sql::{Server, SqlProblem, quoted};
use crate::steward::Charge;
use crds::{BackupSchedule, CONDITION_BACKUP_CURRENT, CONDITION_RESTORE_PROVEN, Database, Restorable, Site};
use kube::{Api, Client, ResourceExt, api::ListParams};
use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};
use tokio_postgres::Row;

/// A reconcile waits so long for the answer.
const ASKING: Duration = Duration::from_secs(10);
/// The last restorable moment may be this old, beyond the interval of the log.
const LAG_MAX: Duration = Duration::from_secs(50);
/// A backup may be due for so long without success, as in the chart's alert.
const OVERDUE_MAX: Duration = Duration::from_secs(3 * 3_600);

const QUERY: &str =
    "select s.database, s.location, s.first_restorable, s.last_restorable, s.held_back_by, s.error,
        s.verified_moment, s.verify_level as verified_level, s.verify_error,
        c.name, c.paused, c.continuous, c.log_every_seconds, c.verify_cron, c.verify_level,
        least(c.due_since, c.next_full, c.next_incremental) as due, now()
    from meridian_catalog.backup_status s left join meridian_catalog.backup_schedules c on c.name = s.schedule
    order by s.database, s.location";

/// What is known of a Database's backups.
#[derive(Debug)]
pub enum Backups {
    /// It has no location and no schedule.
    Unused,
    Unknown,
    Known(Known),
}

#[derive(Debug, Default)]
pub struct Known {
    restorable: Vec<Restorable>,
    schedules: Vec<Schedule>,
    /// BackupSchedules that SQL does not have.
    missing: Vec<String>,
}

#[derive(Clone, Debug, Default)]
struct Schedule {
    name: String,
    is_paused: bool,
    error: Option<String>,
    /// The last restorable moment, and its age.
    last: Option<(String, Duration)>,
    held_back_by: Option<String>,
    /// `None`: it has no continuous log.
    log_every: Option<Duration>,
    /// For how long a backup has been due without success. A turn that has passed counts even if no worker has noticed it.
    overdue: Duration,
    /// It restores its backups from time to time.
    verifies: bool,
    /// The moment of the last verification that succeeded, if that was a restore.
    proven: Option<String>,
    verify_error: Option<String>,
}

impl Schedule {
    fn of(row: &Row) -> Result<Option<Schedule>, tokio_postgres::Error> {
        let Some(name) = row.try_get::<_, Option<String>>("name")? else { return Ok(None) };
        let now: SystemTime = row.try_get("now")?;
        let time = |column: &str| row.try_get::<_, Option<SystemTime>>(column);
        let text = |column: &str| row.try_get::<_, Option<String>>(column);
        let age = |time: SystemTime| now.duration_since(time).unwrap_or_default();
        let is_restore = |level: Option<String>| level.as_deref() == Some("restore");

        let last = time("last_restorable")?;
        let log_every = row.try_get::<_, Option<i64>>("log_every_seconds")?.unwrap_or_default();
        let log_every = Duration::from_secs(log_every.unsigned_abs());
        let was_restore = is_restore(text("verified_level")?);
        Ok(Some(Schedule {
            name,
            is_paused: row.try_get("paused")?,
            error: text("error")?,
            last: moment(last).zip(last.map(age)),
            held_back_by: text("held_back_by")?,
            log_every: row.try_get::<_, bool>("continuous")?.then_some(log_every),
            overdue: time("due")?.map(age).unwrap_or_default(),
            verifies: text("verify_cron")?.is_some() && is_restore(text("verify_level")?),
            proven: moment(time("verified_moment")?).filter(|_| was_restore),
            verify_error: text("verify_error")?,
        }))
    }

    /// Why it does not keep up.
    fn fault(&self) -> Option<(&'static str, String)> {
        let (reason, why) = match (&self.error, &self.last) {
            _ if self.is_paused => ("Paused", "it is paused".to_owned()),
            (Some(error), _) => ("Failing", error.clone()),
            (None, None) => ("NoBackupYet", "its first backup has not ended".to_owned()),
            (None, Some((last, age))) if self.log_every.is_some_and(|every| *age > every + LAG_MAX) => {
                let by =
                    self.held_back_by.as_ref().map(|by| format!(", held back by {by}")).unwrap_or_default();
                ("Lagging", format!("the last restorable moment is {last}{by}"))
            }
            (None, Some((last, _))) if self.overdue > OVERDUE_MAX => {
                ("Overdue", format!("a backup is overdue, and the last restorable moment is {last}"))
            }
            (None, Some(_)) => return None,
        };
        Some((reason, format!("schedule {}: {why}", self.name)))
    }

    /// Why it does not show that its backups can be restored.
    fn doubt(&self) -> Option<(&'static str, String)> {
        let (reason, why) = match (&self.verify_error, &self.proven) {
            (Some(error), _) => ("VerifyFailed", error.as_str()),
            (None, None) if self.verifies => ("NotYet", "it waits for its next restore"),
            (None, _) => return None,
        };
        Some((reason, format!("schedule {}: {why}", self.name)))
    }
}

fn restorable(row: &Row) -> Result<Restorable, tokio_postgres::Error> {
    Ok(Restorable {
        database: row.try_get("database")?,
        location: row.try_get("location")?,
        first_restorable: moment(row.try_get("first_restorable")?),
        last_restorable: moment(row.try_get("last_restorable")?),
    })
}

/// `sites`: those of its BackupLocations. `keys` is `None` while nobody can be asked.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn look(
    client: &Client,
    database: &Database,
    sites: &[Site],
    keys: Option<&Keys>,
    charge: &Charge,
) -> Result<Backups, OperatorError> {
    let was_used = database
        .status
        .as_ref()
        .is_some_and(|status| status.conditions.iter().any(|it| it.type_ == CONDITION_BACKUP_CURRENT));
    if sites.is_empty() && !was_used {
        return Ok(Backups::Unused);
    }
    let Some(keys) = keys else { return Ok(Backups::Unknown) };

    let names = Names::of(database);
    let late = |_| Err(SqlProblem::Busy(format!("no answer within {} s", ASKING.as_secs())));
    match tokio::time::timeout(ASKING, ask(client, &names, keys, charge)).await.unwrap_or_else(late) {
        Ok(known) if sites.is_empty() && known.schedules.is_empty() && known.missing.is_empty() => {
            Ok(Backups::Unused)
        }
        Ok(known) => Ok(Backups::Known(known)),
        Err(SqlProblem::Operator(error)) => Err(error),
        Err(error) => {
            tracing::info!(database = names.database, %error, "the state of backups is not known");
            Ok(Backups::Unknown)
        }
    }
}

async fn ask(client: &Client, names: &Names, keys: &Keys, charge: &Charge) -> Result<Known, SqlProblem> {
    let admin = Server::new(names, &keys.admin, &keys.password).admin().await?;
    let rows = admin.query(QUERY, &[]).await.map_err(not_now)?;

    // After SQL: a schedule that is made meanwhile must not look like one whose resource is gone.
    let api = Api::<BackupSchedule>::namespaced(client.clone(), &names.namespace);
    let resources = api.list(&ListParams::default()).await.map_err(OperatorError::from)?.items;
    let mut wanted: BTreeSet<String> = resources
        .iter()
        .filter(|schedule| schedule.spec.database_ref == names.database)
        .map(|schedule| schedule_name(&schedule.name_any()))
        .collect();

    let mut known = Known::default();
    for row in &rows {
        known.restorable.push(restorable(row).map_err(not_now)?);
        let Some(schedule) = Schedule::of(row).map_err(not_now)? else { continue };
        if wanted.remove(&schedule.name) || !schedule.name.starts_with(SCHEDULE_PREFIX) || !charge.converges()
        {
            known.schedules.push(schedule);
        } else {
            let sql = format!("DROP BACKUP SCHEDULE IF EXISTS {}", quoted(&schedule.name));
            admin.batch_execute(&sql).await.map_err(not_now)?;
            tracing::info!(database = names.database, sql, "a BackupSchedule is gone");
        }
    }
    known.missing = wanted.into_iter().collect();
    Ok(known)
}

/// The value of a condition, its reason and its message.
pub type Verdict = (&'static str, &'static str, String);

impl Backups {
    /// While the database is silent, what it said last stays: that is when somebody needs it.
    pub fn restorable(&self, database: &Database) -> Vec<Restorable> {
        match self {
            Backups::Unused => Vec::new(),
            Backups::Unknown => {
                database.status.as_ref().map(|status| status.backups.clone()).unwrap_or_default()
            }
            Backups::Known(known) => known.restorable.clone(),
        }
    }

    pub fn conditions(&self) -> Vec<(&'static str, Verdict)> {
        let unknown = || ("Unknown", "DatabaseSilent", "SQL does not say how its backups stand".to_owned());
        let (current, proven) = match self {
            Backups::Unused => return Vec::new(),
            Backups::Unknown => (unknown(), unknown()),
            Backups::Known(known) => (known.current(), known.proven()),
        };
        vec![(CONDITION_BACKUP_CURRENT, current), (CONDITION_RESTORE_PROVEN, proven)]
    }
}

impl Known {
    fn current(&self) -> Verdict {
        let missing = self.missing.iter().map(|name| {
            (
                "ScheduleMissing",
                format!("schedule {name} does not run: `kubectl get backupschedules` says why"),
            )
        });
        let faults = self.schedules.iter().filter_map(Schedule::fault).chain(missing).collect();
        denial(faults).unwrap_or_else(|| match self.schedules.is_empty() {
            true => ("False", "NoSchedule", "no schedule backs anything up".to_owned()),
            false => ("True", "Current", "every schedule keeps up".to_owned()),
        })
    }

    fn proven(&self) -> Verdict {
        let proofs: Vec<String> = self
            .schedules
            .iter()
            .filter(|schedule| schedule.verifies)
            .filter_map(|it| Some(format!("schedule {} has restored {}", it.name, it.proven.as_ref()?)))
            .collect();
        let doubts = self.schedules.iter().filter_map(Schedule::doubt).collect();
        denial(doubts).unwrap_or_else(|| match proofs.is_empty() {
            true => (
                "False",
                "NotScheduled",
                "no schedule of one database has `verify` at level Restore".to_owned(),
            ),
            false => ("True", "Restored", proofs.join("; ")),
        })
    }
}

/// False by the first of these reasons, if there is any.
fn denial(reasons: Vec<(&'static str, String)>) -> Option<Verdict> {
    let reason = reasons.first()?.0;
    let messages: Vec<String> = reasons.into_iter().map(|(_, message)| message).collect();
    Some(("False", reason, messages.join("; ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn aged(seconds: u64) -> Schedule {
        Schedule {
            name: "n".to_owned(),
            last: Some(("noon".to_owned(), Duration::from_secs(seconds))),
            log_every: Some(Duration::from_secs(10)),
            ..Default::default()
        }
    }

    fn known(schedules: &[Schedule]) -> Known {
        Known { schedules: schedules.to_vec(), ..Default::default() }
    }

    #[test]
    fn a_schedule_that_stands_still_is_not_current_even_without_an_error() {
        assert_eq!(known(&[aged(60)]).current().0, "True");
        let stuck = Schedule { held_back_by: Some("range 7".to_owned()), ..aged(61) };
        let said = "schedule n: the last restorable moment is noon, held back by range 7".to_owned();
        assert_eq!(known(&[aged(0), stuck]).current(), ("False", "Lagging", said));

        let daily = Schedule { log_every: None, ..aged(80_000) };
        for (schedule, reason) in [
            (daily.clone(), "Current"),
            (Schedule { overdue: OVERDUE_MAX * 2, ..daily }, "Overdue"),
            (Schedule { error: Some("full".to_owned()), ..aged(0) }, "Failing"),
            (Schedule { is_paused: true, ..aged(0) }, "Paused"),
            (Schedule { last: None, ..aged(0) }, "NoBackupYet"),
        ] {
            assert_eq!(known(&[schedule]).current().1, reason);
        }
        assert_eq!(known(&[]).current().1, "NoSchedule");
        assert_eq!(
            Known { missing: vec!["m".to_owned()], ..known(&[aged(0)]) }.current().1,
            "ScheduleMissing"
        );
    }

    #[test]
    fn only_a_scheduled_restore_that_has_succeeded_is_a_proof() {
        let waiting = Schedule { verifies: true, ..aged(0) };
        let proven = Schedule { proven: Some("noon".to_owned()), ..waiting.clone() };
        let failed = Schedule { verify_error: Some("damaged".to_owned()), ..proven.clone() };

        assert_eq!(known(&[aged(0)]).proven().1, "NotScheduled");
        assert_eq!(known(&[aged(0), proven.clone()]).proven().0, "True");
        assert_eq!(known(&[waiting, proven.clone()]).proven().1, "NotYet");
        assert_eq!(
            known(&[proven, failed]).proven(),
            ("False", "VerifyFailed", "schedule n: damaged".to_owned())
        );
    }
}
