//! Starts the jobs of `pg_cron` in one database. It runs at a router of the database's primary region.
//!
//! During a failover two launchers may be at work. Each therefore commits a turn to the job's `Turn` row before it starts the run,
//! so a turn runs at most once. A turn whose launcher dies after that commit is lost.

use super::cron_run::{self, CronJob, CronTables};
use super::records::{self, decode};
use super::session::Session;
use catalog::cron::Cron;
use catalog::scheduler::{SchedulerIndex, Turn};
use kv::Timestamp;
use prost::Message;
use replication::client::Row;
use router::server::Services;
use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::task::{self, JoinSet};

const LOOK_EVERY: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// The default of `cron.max_running_jobs` in PostgreSQL. Further jobs wait.
const RUNS_MAX: usize = 32;
/// A turn that a failover or an earlier run has delayed for longer than this is skipped.
const DELAY_MAX_NS: u64 = 5 * 60 * 1_000_000_000;

const ACTIVE_JOBS: &str = "SELECT jobid, schedule, command, database, username FROM cron.job WHERE active";
const FAIL_ABANDONED_RUNS: &str = "UPDATE cron.job_run_details \
    SET status = 'failed', return_message = 'server restarted', end_time = now() WHERE status = 'running'";

/// Dropping the future ends the sessions of its runs.
pub async fn run(services: &Arc<Services>, database_id: u32) -> Infallible {
    let mut launcher = Launcher {
        services,
        database_id,
        turns: BTreeMap::new(),
        runs: JoinSet::new(),
        running: HashMap::new(),
    };
    loop {
        let Err(error) = launcher.serve().await;
        tracing::warn!(database_id, error = %error.0.message, "cron jobs cannot be started for now");
        runtime::beat::pause(RETRY_AFTER).await;
    }
}

struct Launcher<'a> {
    services: &'a Arc<Services>,
    database_id: u32,
    /// The stored rows as they were last seen, by job.
    turns: BTreeMap<u64, Turn>,
    runs: JoinSet<()>,
    /// The job of each run.
    running: HashMap<task::Id, u64>,
}

impl Launcher<'_> {
    async fn serve(&mut self) -> SqlResult<Infallible> {
        let mut tables = CronTables::find(self.services, self.database_id).await?;
        let mut session = tables.open(self.services).await?;
        if self.runs.is_empty() {
            session.run(FAIL_ABANDONED_RUNS).await?;
        }
        let stored: Vec<Turn> = records::all(&self.services.db, SchedulerIndex::Turns).await?;
        let own = stored.into_iter().filter(|turn| turn.database_id == self.database_id);
        self.turns = own.map(|turn| (turn.job_id, turn)).collect();

        loop {
            self.look(&mut session).await?;
            runtime::beat::pause(LOOK_EVERY).await;

            // A new owner could put a view in the table's place, and its functions would run as the old one.
            let current = CronTables::find(self.services, self.database_id).await?;
            if current.owner != tables.owner {
                session = current.open(self.services).await?;
                tables = current;
            }
        }
    }

    async fn look(&mut self, session: &mut Session) -> SqlResult<()> {
        let jobs: Vec<CronJob> =
            session.query(ACTIVE_JOBS, &[]).await?.rows.iter().filter_map(job_of).collect();
        while let Some(ended) = self.runs.try_join_next_with_id() {
            self.running.remove(&ended.map_or_else(|error| error.id(), |(id, ())| id));
        }

        let gone: Vec<u64> =
            self.turns.keys().copied().filter(|id| jobs.iter().all(|job| job.id != *id)).collect();
        for id in gone {
            records::delete(&self.services.db, &self.turns[&id].key()).await?;
            self.turns.remove(&id);
        }

        for job in jobs {
            let has_room = self.running.len() < RUNS_MAX && self.running.values().all(|id| *id != job.id);
            if has_room && self.claim_turn(&job).await? {
                let (services, database_id, job_id) = (self.services.clone(), self.database_id, job.id);
                let task = self.runs.spawn(async move {
                    if let Err(error) = Box::pin(cron_run::run(&services, database_id, &job)).await {
                        tracing::warn!(database_id, job_id, error = %error.0.message, "a run of a cron job could not be recorded");
                    }
                });
                self.running.insert(task.id(), job_id);
            }
        }
        Ok(())
    }

    /// Returns whether a turn of the job has come, and belongs to this launcher.
    async fn claim_turn(&mut self, job: &CronJob) -> SqlResult<bool> {
        let Some(cron) = Cron::parse_pg_cron(&job.schedule) else { return Ok(false) };
        let services = self.services;
        let now = services.db.clock().now().to_timestamp();
        let is_current = |turn: &Turn| turn.schedule == job.schedule;
        if self
            .turns
            .get(&job.id)
            .is_some_and(|turn| is_current(turn) && due_turn(cron, turn.last, now).is_none())
        {
            return Ok(false);
        }

        let first = &Turn {
            database_id: self.database_id,
            job_id: job.id,
            schedule: job.schedule.clone(),
            last: now,
        };
        let (turn, is_claimed) = services
            .db
            .transact(Default::default(), |txn| async move {
                let stored: Option<Turn> = txn.get(first.key()).await?.map(decode).transpose()?;
                let (turn, is_claimed) = match stored.filter(is_current) {
                    None => (first.clone(), false),
                    Some(stored) => match due_turn(cron, stored.last, now) {
                        Some(last) => (Turn { last, ..stored }, true),
                        None => return Ok((stored, false)),
                    },
                };
                txn.put(turn.key(), turn.encode_to_vec()).await?;
                SqlResult::Ok((turn, is_claimed))
            })
            .await?;
        self.turns.insert(job.id, turn);
        Ok(is_claimed)
    }
}

fn job_of(row: &Row) -> Option<CronJob> {
    let text = |column: usize| row.get(column).map(str::to_owned);
    let id = row.parse::<i64>(0).ok()?.cast_unsigned();
    Some(CronJob { id, schedule: text(1)?, command: text(2)?, database: text(3)?, username: text(4)? })
}

/// If a turn after `last` has come, returns the time to store as the last. Several missed turns count as one.
fn due_turn(cron: Cron, last: Timestamp, now: Timestamp) -> Option<Timestamp> {
    let turn = cron.after(last.max(Timestamp::new(now.wall_ns.saturating_sub(DELAY_MAX_NS), 0)));
    (turn <= now).then(|| if cron.after(turn) <= now { now } else { turn })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn t(seconds: u64) -> Timestamp {
        Timestamp::new(seconds * 1_000_000_000, 0)
    }

    #[test]
    fn a_turn_comes_once_and_a_long_outage_skips_it() {
        let hourly = Cron::parse_pg_cron("0 * * * *").unwrap();
        assert_eq!(due_turn(hourly, t(10), t(3599)), None);
        assert_eq!(due_turn(hourly, t(10), t(3700)), Some(t(3600)));
        assert_eq!(due_turn(hourly, t(3600), t(3700)), None);
        assert_eq!(due_turn(hourly, t(10), t(4000)), None);

        let often = Cron::parse_pg_cron("10 seconds").unwrap();
        assert_eq!(due_turn(often, t(100), t(111)), Some(t(110)));
        assert_eq!(due_turn(often, t(100), t(9000)), Some(t(9000)));
    }
}
