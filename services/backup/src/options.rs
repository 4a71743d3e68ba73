//! From the options of a statement to what is stored of it.

use crate::failure::invalid;
use crate::moment::{DAY_S, HOUR_S, MINUTE_S};
use catalog::backup::{RestoreOptions, RestoredGoal, Schedule, TableName, VerifyLevel, Work, WorkKind};
use catalog::cron::{self, Cron};
use planner::parse::ddl::backup::Scope;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use tables::error::{SqlError, SqlResult};

/// Of any value, and of a name.
const VALUE_BYTES_MAX: usize = 4_096;
pub const NAME_BYTES_MAX: usize = 63;
const LABEL_BYTES_MAX: usize = 200;
/// They stand in the row of the job.
const TABLES_MAX: usize = 1_000;
/// By default, SHOW BACKUP EVENTS leaves out deletions of fewer rows.
const EVENT_ROWS_MIN: u64 = 100;

/// The options that have not been taken yet.
pub struct Given<'a> {
    left: BTreeMap<&'a str, &'a str>,
    /// Those that were asked for, and so are the statement's.
    known: Vec<&'static str>,
}

/// Whether a statement waits for its job.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Waiting {
    UntilEnd,
    Detached,
}

impl<'a> Given<'a> {
    /// # Errors
    /// 22023, as all functions here.
    pub fn new(options: &'a [(String, String)]) -> SqlResult<Given<'a>> {
        if let Some((name, value)) = options.iter().find(|(_, value)| value.len() > VALUE_BYTES_MAX) {
            return Err(invalid(format!(
                "option {name} has {} bytes, and may have {VALUE_BYTES_MAX}",
                value.len()
            )));
        }
        let left = options.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        Ok(Given { left, known: Vec::new() })
    }

    fn take(&mut self, name: &'static str) -> Option<&'a str> {
        self.known.push(name);
        self.left.remove(name)
    }

    /// Empty if it is not given.
    fn text(&mut self, name: &'static str, bytes_max: usize) -> SqlResult<String> {
        match self.take(name) {
            Some(value) if value.is_empty() || value.len() > bytes_max => Err(invalid(format!(
                "option {name} has {} bytes, and must have 1 to {bytes_max}",
                value.len()
            ))),
            value => Ok(value.unwrap_or_default().to_owned()),
        }
    }

    fn flag(&mut self, name: &'static str) -> SqlResult<Option<bool>> {
        let read = |value: &str| match value.to_ascii_lowercase().as_str() {
            "true" | "on" => Ok(true),
            "false" | "off" => Ok(false),
            _ => Err(invalid(format!("option {name} is true or false, not \"{value}\""))),
        };
        self.take(name).map(read).transpose()
    }

    fn is_set(&mut self, name: &'static str) -> SqlResult<bool> {
        Ok(self.flag(name)? == Some(true))
    }

    fn seconds(&mut self, name: &'static str, default: u64, allowed: RangeInclusive<u64>) -> SqlResult<u64> {
        let Some(value) = self.take(name) else { return Ok(default) };
        cron::seconds(value).filter(|seconds| allowed.contains(seconds)).ok_or_else(|| {
            let (least, most) = (allowed.start(), allowed.end());
            invalid(format!("option {name} must be a time from {least} s to {most} s, not \"{value}\""))
                .with_hint("Give a whole number and one of the units s, min, h, d and w.")
        })
    }

    fn cron(&mut self, name: &'static str) -> SqlResult<Option<String>> {
        let value = self.take(name);
        value.map(Cron::check_length).transpose()?;
        match value {
            Some(value) if Cron::parse(value).is_none() => {
                Err(invalid(format!("option {name} is no schedule, or one that is never due: \"{value}\""))
                    .with_hint(
                        "Give cron's five fields, @hourly, @daily, @weekly, @monthly, or @every and a time.",
                    ))
            }
            value => Ok(value.map(str::to_owned)),
        }
    }

    fn level(&mut self, name: &'static str, scope: &Scope) -> SqlResult<Option<VerifyLevel>> {
        let Some(value) = self.take(name) else { return Ok(None) };
        match VerifyLevel::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(value)) {
            None => Err(invalid(format!("option {name} is hashes, decode or restore, not \"{value}\""))),
            Some(VerifyLevel::Restore) if *scope == Scope::Cluster => {
                Err(SqlError::unsupported("verifying a whole cluster by a restore is not supported")
                    .with_hint("VERIFY BACKUP DATABASE finds a database in the cluster's backups too."))
            }
            level => Ok(level),
        }
    }

    fn finish(self) -> SqlResult<()> {
        let Some(name) = self.left.keys().next() else { return Ok(()) };
        Err(invalid(format!("this statement has no option {name}"))
            .with_hint(format!("Its options are {}.", self.known.join(", "))))
    }

    /// The options that all jobs have. It ends the reading.
    fn job(mut self, work: Work, scope: &Scope, location: &str) -> SqlResult<(Work, Waiting)> {
        let label = self.text("label", LABEL_BYTES_MAX)?;
        let waiting = if self.is_set("detached")? { Waiting::Detached } else { Waiting::UntilEnd };
        self.finish()?;
        Ok((Work { database: database_of(scope), location: location.to_owned(), label, ..work }, waiting))
    }

    pub fn backup(mut self, scope: &Scope, location: &str) -> SqlResult<(Work, Waiting)> {
        let kind = if self.is_set("incremental")? { WorkKind::Incremental } else { WorkKind::Full };
        self.job(Work { kind: kind as i32, ..Default::default() }, scope, location)
    }

    pub fn drop_series(mut self, series: &str, location: &str) -> SqlResult<(Work, Waiting)> {
        if series.is_empty() || series.len() > NAME_BYTES_MAX {
            let text = format!("the name of a series has 1 to {NAME_BYTES_MAX} bytes, not {}", series.len());
            return Err(invalid(text).with_hint("SHOW BACKUPS lists the series."));
        }
        let (kind, series, is_forced) = (WorkKind::Drop as i32, series.to_owned(), self.is_set("force")?);
        self.job(Work { kind, series, is_forced, ..Default::default() }, &Scope::Cluster, location)
    }

    /// Reads SHOW BACKUP EVENTS. Returns the database, and the least number of rows in a deletion.
    pub fn events(mut self, scope: &Scope) -> SqlResult<(String, u64)> {
        let read = |value: &str| {
            value
                .parse()
                .map_err(|_| invalid(format!("option min_rows is a number of rows, not \"{value}\"")))
        };
        let rows_min = self.take("min_rows").map_or(Ok(EVENT_ROWS_MIN), read)?;
        self.finish()?;
        Ok((database_of(scope), rows_min))
    }

    pub fn verify(mut self, scope: &Scope, location: &str) -> SqlResult<(Work, Waiting)> {
        let level = self.level("level", scope)?.unwrap_or(VerifyLevel::Hashes) as i32;
        let series = self.text("series", NAME_BYTES_MAX)?;
        let restore = self.reductions()?;
        self.job(
            Work { kind: WorkKind::Verify as i32, level, series, restore, ..Default::default() },
            scope,
            location,
        )
    }

    /// Reads the options for a cluster that has less than the original had.
    fn reductions(&mut self) -> SqlResult<RestoreOptions> {
        let names = self.take("without_regions").into_iter().flat_map(|text| text.split(','));
        let without_regions: Vec<String> = names.map(|name| name.trim().to_owned()).collect();
        if without_regions.iter().any(String::is_empty) {
            return Err(invalid("option without_regions is a list of region names, separated by commas"));
        }

        let goal = match self.take("survive").map(str::to_ascii_lowercase).as_deref() {
            None => RestoredGoal::Original,
            Some("zone") => RestoredGoal::Zone,
            Some("none") => RestoredGoal::OneReplica,
            Some(value) => return Err(invalid(format!("option survive is zone or none, not \"{value}\""))),
        };
        Ok(RestoreOptions { without_regions, goal: goal as i32, ..Default::default() })
    }

    /// Reads the options that say where RESTORE DATABASE puts its result.
    fn destination(&mut self, restore: &mut RestoreOptions) -> SqlResult<()> {
        restore.new_name = self.text("new_db_name", NAME_BYTES_MAX)?;
        restore.into_database = self.text("into_db", NAME_BYTES_MAX)?;
        restore.new_table_name = self.text("new_table_name", NAME_BYTES_MAX)?;

        let is_new = restore.into_database.is_empty();
        if !is_new
            && (restore.tables.is_empty()
                || !restore.new_name.is_empty()
                || restore.goal() != RestoredGoal::Original)
        {
            return Err(invalid("option into_db needs TABLES, and excludes new_db_name and survive"));
        }
        if !restore.new_table_name.is_empty() && (is_new || restore.tables.len() != 1) {
            return Err(invalid("option new_table_name needs into_db, and exactly one table in TABLES"));
        }
        Ok(())
    }

    pub fn restore(
        mut self,
        scope: &Scope,
        tables: &[(Option<String>, String)],
        location: &str,
    ) -> SqlResult<(Work, Waiting)> {
        if tables.len() > TABLES_MAX {
            return Err(invalid(format!("{} tables are named, and {TABLES_MAX} may be", tables.len())));
        }

        let mut restore = RestoreOptions {
            tables: tables.iter().cloned().map(|(schema, name)| TableName { schema, name }).collect(),
            regions: self.take("region_map").map(region_map).transpose()?.unwrap_or_default(),
            accepts_problems: self.is_set("accept_problems")?,
            keeps_erased: self.is_set("keep_erased")?,
            ..self.reductions()?
        };
        match scope {
            Scope::Database(_) => self.destination(&mut restore)?,
            Scope::Cluster => {
                restore.skips_existing = self.is_set("skip_existing")?;
                restore.restores_login_rules = self.flag("login_rules")?.unwrap_or(true);
            }
        }
        let series = self.text("series", NAME_BYTES_MAX)?;
        self.job(
            Work { kind: WorkKind::Restore as i32, restore, series, ..Default::default() },
            scope,
            location,
        )
    }

    /// Without its job and the time of its making.
    pub fn schedule(mut self, name: &str, scope: &Scope, location: &str) -> SqlResult<Schedule> {
        let deepest = if *scope == Scope::Cluster { VerifyLevel::Decode } else { VerifyLevel::Restore };
        let schedule = Schedule {
            name: name.to_owned(),
            database: database_of(scope),
            location: location.to_owned(),
            full_cron: self.cron("full")?.unwrap_or_else(|| "@daily".to_owned()),
            incremental_cron: self.cron("incremental")?.unwrap_or_default(),
            verify_cron: self.cron("verify")?.unwrap_or_default(),
            verify_level: self.level("verify_level", scope)?.unwrap_or(deepest) as i32,
            is_continuous: self.flag("continuous")?.unwrap_or(true),
            log_every_s: self.seconds("log_every", 10, 1..=HOUR_S)?,
            retention_s: self.seconds("retention", 7 * DAY_S, 1..=36_600 * DAY_S)?,
            hold_s: self.seconds("hold", DAY_S, MINUTE_S / 2..=31 * DAY_S)?,
            is_paused: self.is_set("paused")?,
            ..Default::default()
        };
        self.finish()?;

        if schedule.is_continuous && schedule.hold_s < 2 * schedule.log_every_s {
            let Schedule { hold_s, log_every_s, .. } = schedule;
            return Err(invalid(format!(
                "a hold of {hold_s} s is less than twice log_every, which is {log_every_s} s"
            )));
        }
        Ok(schedule)
    }
}

/// As rows name it.
fn database_of(scope: &Scope) -> String {
    match scope {
        Scope::Database(name) => name.clone(),
        Scope::Cluster => String::new(),
    }
}

/// `old=new, old=new`.
fn region_map(text: &str) -> SqlResult<BTreeMap<String, String>> {
    let mut map = BTreeMap::new();
    for pair in text.split(',') {
        let names = pair.split_once('=').map(|(old, new)| (old.trim(), new.trim()));
        let Some((old, new)) = names.filter(|(old, new)| !old.is_empty() && !new.is_empty()) else {
            return Err(invalid(format!(
                "region_map is a list of old=new, and \"{}\" is not that",
                pair.trim()
            )));
        };
        if map.insert(old.to_owned(), new.to_owned()).is_some() {
            return Err(invalid(format!("region_map names the region \"{old}\" twice")));
        }
    }

    if map.values().collect::<BTreeSet<_>>().len() < map.len() {
        return Err(SqlError::unsupported("restoring two regions into one is not supported"));
    }
    Ok(map)
}
