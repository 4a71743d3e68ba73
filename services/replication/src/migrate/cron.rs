//! Moves the database's jobs of pg_cron at the cut-over, in either direction. A job is never active on both sides.
//!
//! While neither database accepts writes, `hand_over` deactivates the old side's jobs, and creates them inactive on the new side. Each
//! side notes in `meridian_migrate.jobs` which of them should run. `resume` activates these on the side that ends up as the primary.
//!
//! PostgreSQL keeps the jobs of all databases in one, which may be another than the source. So a note is written before its job is
//! deactivated, and deleted after it is activated, and every step can be repeated.

use super::error::Result;
use super::findings::{Findings, Severity};
use super::server::{Migration, Server, Side};
use crate::client::literal;

/// `is_moved` says that the other side has the job too, and so decides whether it runs after a later hand-over.
const NOTES: &str =
    "CREATE TABLE IF NOT EXISTS meridian_migrate.jobs (id bigint PRIMARY KEY, is_moved bool NOT NULL)";
const HAS_EXTENSION: &str = "SELECT true FROM pg_extension WHERE extname = 'pg_cron'";
/// The time zone of PostgreSQL's schedules, unless it is UTC in winter and in summer.
const TIME_ZONE: &str = "SELECT zone FROM current_setting('cron.timezone', true) zone,
        unnest('{2025-01-01Z, 2025-07-01Z}'::timestamptz[]) instant
    WHERE instant AT TIME ZONE nullif(zone, '') <> instant AT TIME ZONE 'UTC'";

struct Job {
    id: i64,
    name: Option<String>,
    schedule: String,
    command: String,
    role: String,
    is_active: bool,
    runs_as_superuser: bool,
}

impl Job {
    /// The command may contain secrets, and is not printed.
    fn label(&self) -> String {
        format!("{} of {}", self.name.clone().unwrap_or_else(|| format!("job {}", self.id)), self.role)
    }

    fn depends_on_time_zone(&self) -> bool {
        let mut fields = self.schedule.split_whitespace().skip(1);
        self.schedule.starts_with('@') || !fields.all(|field| field == "*" || field.starts_with("second"))
    }

    /// A condition on `cron.job` for this job's counterpart, other than the jobs `taken`. Only names are unique.
    fn counterpart(&self, database: &str, taken: &[i64]) -> String {
        let same = match &self.name {
            Some(name) => format!("jobname = {}", literal(name)),
            None => format!(
                "jobname IS NULL AND schedule = {} AND command = {}",
                literal(&self.schedule),
                literal(&self.command)
            ),
        };
        format!(
            "database = {} AND username = {} AND {same} AND jobid <> ALL ({})",
            literal(database),
            literal(&self.role),
            array(taken)
        )
    }

    /// The statements that leave an inactive counterpart, and return its id.
    fn copy(&self, database: &str, taken: &[i64]) -> String {
        let counterpart = self.counterpart(database, taken);
        let name = self.name.as_deref().map_or_else(|| "NULL".to_owned(), literal);
        let [schedule, command, role, database] =
            [self.schedule.as_str(), self.command.as_str(), self.role.as_str(), database].map(literal);
        format!(
            "UPDATE cron.job SET schedule = {schedule}, command = {command}, active = false WHERE {counterpart};
            INSERT INTO cron.job (jobname, schedule, command, database, username, active)
                SELECT {name}, {schedule}, {command}, {database}, {role}, false
                WHERE NOT EXISTS (SELECT FROM cron.job WHERE {counterpart});
            SELECT min(jobid) FROM cron.job WHERE {counterpart}"
        )
    }

    /// Returns why a scheduler does not take this job, and changes nothing.
    async fn obstacle(&self, scheduler: Option<&mut Server>, database: &str) -> Result<Option<String>> {
        let Some(scheduler) = scheduler else { return Ok(Some("the source has no pg_cron".to_owned())) };
        // Only the function checks the schedule and the role.
        let sql = format!(
            "SELECT cron.schedule_in_database('meridian_migrate', {}, '', {}, {}, false); {}",
            literal(&self.schedule),
            literal(database),
            literal(&self.role),
            self.copy(database, &[])
        );
        Ok(scheduler.rehearse(&sql).await?.map(|error| error.message))
    }
}

/// Creates the extension at the target if it can. Otherwise each job then meets an obstacle.
async fn install(new: &mut Server) -> Result<()> {
    let sql = "CREATE EXTENSION pg_cron";
    if new.side == Side::Target && !new.is_true(HAS_EXTENSION).await? && new.rehearse(sql).await?.is_none() {
        new.run(sql).await?;
    }
    Ok(())
}

fn array(ids: &[i64]) -> String {
    let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
    format!("'{{{}}}'::bigint[]", ids.join(","))
}

/// Connects to the database that has this server's jobs, if there is one.
async fn connect(migration: &Migration, server: &mut Server) -> Result<Option<Server>> {
    let database = match server.is_true(HAS_EXTENSION).await? {
        true => server.database.clone(),
        false if server.side == Side::Target => return Ok(None),
        false => {
            let sql = "SELECT datname FROM pg_database JOIN pg_settings ON setting = datname WHERE name = 'cron.database_name'";
            server.text(sql).await?
        }
    };
    if database.is_empty() {
        return Ok(None);
    }
    let mut scheduler = migration.connect_to(server.side, &database).await?;
    Ok(scheduler.is_true(HAS_EXTENSION).await?.then_some(scheduler))
}

async fn read(scheduler: &mut Server, database: &str) -> Result<Vec<Job>> {
    let sql = format!(
        "SELECT jobid, jobname, schedule, command, username, active, rolsuper
        FROM cron.job LEFT JOIN pg_roles ON rolname = username WHERE database = {} ORDER BY jobid",
        literal(database)
    );
    let mut jobs = Vec::new();
    for row in scheduler.run(&sql).await? {
        jobs.push(Job {
            id: row.parse(0)?,
            name: row.get(1).map(str::to_owned),
            schedule: row.text(2)?.to_owned(),
            command: row.text(3)?.to_owned(),
            role: row.text(4)?.to_owned(),
            is_active: row.is_true(5),
            runs_as_superuser: row.is_true(6),
        });
    }
    Ok(jobs)
}

/// Returns the server's scheduler and the database's jobs, or `None` if the role of the migration may not read them all.
async fn open(migration: &Migration, server: &mut Server) -> Result<Option<(Option<Server>, Vec<Job>)>> {
    let opened = async {
        let Some(mut scheduler) = connect(migration, server).await? else { return Ok((None, Vec::new())) };
        let jobs = read(&mut scheduler, &server.database).await?;
        Ok((Some(scheduler), jobs))
    };
    let opened: Result<_> = Box::pin(opened).await;
    match opened {
        Err(error) if error.has_code(&["42501", "28000"]) => Ok(None),
        result => result.map(Some),
    }
}

/// Names the jobs that would not run on the new side as they do on the old one. It gives the target the extension, which spares
/// the pause that time.
pub(super) async fn check(
    migration: &Migration,
    old: &mut Server,
    new: &mut Server,
    findings: &mut Findings,
) -> Result<()> {
    let Some((_, jobs)) = open(migration, old).await? else {
        findings.add(
            Severity::Acceptable("cron-jobs"),
            "the role of --from cannot read the jobs of pg_cron",
            vec!["cron.job".to_owned()],
            "Connect as a superuser, or move the jobs yourself at the cut-over.",
        );
        return Ok(());
    };
    if old.side == Side::Source && old.is_true(HAS_EXTENSION).await? {
        findings.add(
            Severity::Acceptable("cron-other-databases"),
            "the cron jobs of other databases would stop at the cut-over, because pg_cron cannot work in a closed database",
            old.texts("SELECT DISTINCT database FROM cron.job WHERE active AND database <> current_database() ORDER BY 1").await?,
            "Move the extension and its jobs to another database first, and name that in cron.database_name.",
        );
    }
    if jobs.is_empty() {
        return Ok(());
    }
    install(new).await?;

    let source = if old.side == Side::Source { &mut *old } else { &mut *new };
    let zone = match source.text(TIME_ZONE).await {
        Err(error) if error.has_code(&["42501"]) => String::new(),
        result => result?,
    };
    let superusers = new.texts("SELECT rolname FROM pg_roles WHERE rolsuper").await?;
    let (database, mut remote) = (new.database.clone(), None);
    let mut scheduler = new_scheduler(migration, new, &mut remote).await?;

    for job in jobs.iter().filter(|job| job.is_active) {
        let mut block = |name, problem: &str, remedy: &str| {
            findings.add(Severity::Acceptable(name), problem, vec![job.label()], remedy);
        };
        if let Some(reason) = job.obstacle(scheduler.as_deref_mut(), &database).await? {
            let problem = format!("cron jobs cannot be moved, and would stop at the cut-over: {reason}");
            block("cron-jobs", &problem, "Change or unschedule them.");
            continue;
        }
        if !zone.is_empty() && job.depends_on_time_zone() {
            let problem =
                format!("schedules follow cron.timezone = {zone} at the source, and UTC in Meridian");
            block(
                "cron-timezone",
                &problem,
                "If the hour matters, change it with cron.alter_job after the cut-over.",
            );
        }
        if job.runs_as_superuser && !superusers.contains(&job.role) {
            let remedy = "Schedule them as the owner of their tables, or grant their role what they need.";
            block("cron-superuser", "cron jobs would no longer run as a superuser", remedy);
        }
        if !job.runs_as_superuser && superusers.contains(&job.role) {
            let problem = "cron jobs would run as a superuser, since the other server has one of that name";
            block("cron-superuser", problem, "Schedule them as another role, or check their commands.");
        }
    }
    Ok(())
}

/// Returns the session that takes jobs for the new side. Meridian can have the extension in any database, so the target takes its own.
async fn new_scheduler<'a>(
    migration: &Migration,
    new: &'a mut Server,
    remote: &'a mut Option<Server>,
) -> Result<Option<&'a mut Server>> {
    if new.side == Side::Target {
        return Ok(Some(new));
    }
    *remote = open(migration, new).await?.and_then(|(scheduler, _)| scheduler);
    Ok(remote.as_mut())
}

/// Stops the old side's jobs, and prepares them on the new side. Neither database may accept writes, and `check` must have passed.
pub(super) async fn hand_over(migration: &Migration, old: &mut Server, new: &mut Server) -> Result<()> {
    let Some((Some(mut old_scheduler), jobs)) = open(migration, old).await? else { return Ok(()) };
    let active: Vec<i64> = jobs.iter().filter(|job| job.is_active).map(|job| job.id).collect();
    old.run(NOTES).await?;
    old.run(&note(&active, "false")).await?;
    let running = noted(old).await?;
    if !running.is_empty() {
        old.say(&format!("deactivating {} cron jobs", running.len()));
        old_scheduler
            .run(&format!("UPDATE cron.job SET active = false WHERE jobid = ANY ({})", array(&running)))
            .await?;
    }

    if !jobs.is_empty() {
        install(new).await?;
    }
    let (database, output, mut remote) = (new.database.clone(), new.output.clone(), None);
    let mut scheduler = new_scheduler(migration, new, &mut remote).await?;
    let (mut moved, mut copies, mut to_run) = (Vec::new(), Vec::new(), Vec::new());
    for job in &jobs {
        if let Some(reason) = job.obstacle(scheduler.as_deref_mut(), &database).await? {
            output.line(&format!("warning: the cron job {} stays behind: {reason}", job.label()));
        } else if let Some(scheduler) = scheduler.as_deref_mut() {
            let id: i64 = scheduler.row(&job.copy(&database, &copies)).await?.parse(0)?;
            moved.push(job.id);
            copies.push(id);
            to_run.extend(running.contains(&job.id).then_some(id));
        }
    }

    new.run(NOTES).await?;
    new.run(&format!("DELETE FROM meridian_migrate.jobs WHERE is_moved; {}", note(&to_run, "true"))).await?;
    old.run(&format!("UPDATE meridian_migrate.jobs SET is_moved = true WHERE id = ANY ({})", array(&moved)))
        .await
        .map(drop)
}

fn note(ids: &[i64], is_moved: &str) -> String {
    format!(
        "INSERT INTO meridian_migrate.jobs SELECT unnest({}), {is_moved} ON CONFLICT DO NOTHING",
        array(ids)
    )
}

async fn noted(server: &mut Server) -> Result<Vec<i64>> {
    if !server.is_true("SELECT to_regclass('meridian_migrate.jobs') IS NOT NULL").await? {
        return Ok(Vec::new());
    }
    server.run("SELECT id FROM meridian_migrate.jobs").await?.iter().map(|row| Ok(row.parse(0)?)).collect()
}

/// Keeps `resume` from activating the jobs that went to a target that is now lost. They may have been changed or unscheduled there.
pub(super) async fn abandon(source: &mut Server) -> Result<()> {
    if noted(source).await?.is_empty() {
        return Ok(());
    }
    let ids = source.texts("SELECT id FROM meridian_migrate.jobs WHERE is_moved ORDER BY id").await?;
    if !ids.is_empty() {
        source.say(&format!(
            "cron jobs stay inactive. Check them, and then run in pg_cron's database: UPDATE cron.job SET active = true WHERE jobid IN ({})",
            ids.join(", ")
        ));
    }
    source.run("DELETE FROM meridian_migrate.jobs WHERE is_moved").await.map(drop)
}

/// Activates the jobs that `hand_over` has noted at this server. It needs no other server.
pub(super) async fn resume(migration: &Migration, server: &mut Server) -> Result<()> {
    let ids = noted(server).await?;
    if ids.is_empty() {
        return Ok(());
    }
    if let Some(mut scheduler) = connect(migration, server).await? {
        server.say(&format!("activating {} cron jobs", ids.len()));
        scheduler
            .run(&format!("UPDATE cron.job SET active = true WHERE jobid = ANY ({})", array(&ids)))
            .await?;
    }
    server.run("DELETE FROM meridian_migrate.jobs").await.map(drop)
}
