//! Starts purges, and reads their records. A database has one running purge at most.

use crate::jobs::{ServiceJobs, claim};
use crate::rows;
use catalog::DatabaseDescriptor;
use catalog::job::{Job, JobState, ServiceJob, ServiceKind};
use catalog::purge::{Purge, PurgeState};
use datum::functions::string_any::quote_ident;
use futures::future::BoxFuture;
use kv::{Bytes, Span};
use prost::Message;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Db, Transaction};

/// Records of earlier purges that a database keeps, besides that of its newest complete purge.
const EARLIER_MAX: usize = 400;
/// How often a waiting statement reads the record.
const WATCH_EVERY: Duration = Duration::from_millis(250);

/// Starts purges and waits for them. Privileges are the caller's business.
#[derive(Clone)]
pub struct Purges {
    pub db: Db,
    pub jobs: ServiceJobs,
}

impl Purges {
    /// Files the job of a purge that starts now, and returns its id.
    ///
    /// # Errors
    /// 55006: a purge of the database is running. 0A000: the upgrade is not finished.
    pub fn start<'a>(
        &'a self,
        database_id: u32,
        database: &'a DatabaseDescriptor,
        role_id: u32,
    ) -> BoxFuture<'a, SqlResult<u64>> {
        Box::pin(async move {
            let previous = read_newest(&self.db, database_id).await?;
            if let Some(running) = &previous
                && self.is_running(running).await?
            {
                return Err(already_running(&database.name).with_hint(format!(
                    "Wait for it in meridian_catalog.purges, or run CANCEL JOB {}.",
                    running.job_id
                )));
            }
            self.file(database_id, database, role_id, previous.as_ref()).await
        })
    }

    /// Starts a purge if the database's schedule is due. `newest` is its newest purge, as the caller has read it.
    ///
    /// # Errors
    /// 55006: another router was quicker.
    pub fn start_if_due<'a>(
        &'a self,
        database_id: u32,
        database: &'a DatabaseDescriptor,
        newest: Option<&'a Purge>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let Some(every_seconds) = database.purge_every_seconds else { return Ok(()) };
            if let Some(newest) = newest
                && (self.db.clock().now().to_timestamp() < newest.next_start(every_seconds)
                    || self.is_running(newest).await?)
            {
                return Ok(());
            }
            self.file(database_id, database, database.owner, newest).await.map(drop)
        })
    }

    /// Returns the record of a purge once it is no longer in the state `Running`. Dropping the future leaves the job running.
    ///
    /// # Errors
    /// 55000: the job is paused.
    pub fn wait(&self, database_id: u32, job_id: u64) -> BoxFuture<'_, SqlResult<Purge>> {
        Box::pin(async move {
            loop {
                let job = self.jobs.read(job_id).await?;
                let purge = match read_newest(&self.db, database_id).await? {
                    Some(newest) if newest.job_id == job_id => Some(newest),
                    _ => claim::read_row(&self.db, Purge::earlier_key(database_id, job_id)).await?,
                };
                if let Some(purge) = purge.filter(|purge| purge.state() != PurgeState::Running) {
                    return Ok(purge);
                }

                let state = job.map_or(JobState::Failed, |job| job.state());
                if state.has_ended() || state == JobState::Paused {
                    let text = format!("job {job_id} is {}", state.name());
                    return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
                }
                tokio::time::sleep(WATCH_EVERY).await;
            }
        })
    }

    /// It asks the job too, because a repair may have lost the job's row.
    async fn is_running(&self, purge: &Purge) -> SqlResult<bool> {
        Ok(purge.finished.is_none()
            && self.jobs.read(purge.job_id).await?.is_some_and(|job| !job.state().has_ended()))
    }

    async fn file(
        &self,
        database_id: u32,
        database: &DatabaseDescriptor,
        role_id: u32,
        previous: Option<&Purge>,
    ) -> SqlResult<u64> {
        let state = Bytes::from(database_id.encode_to_vec());
        let details = ServiceJob { is_standing: false, state, kind: ServiceKind::Purge as i32 };
        let description = format!("PURGE DATABASE {}", quote_ident(&database.name));
        let job = self.jobs.new_job(details, &description, role_id).await?;
        // A former member that still has replicas keeps their bytes after this purge.
        let is_moving = self.jobs.is_moving_replicas(database_id).await?;
        let purge = Purge {
            database_id,
            database: database.name.clone(),
            domicile_ids: database.domiciles().iter().map(|domicile| domicile.0).collect(),
            job_id: job.id,
            started: job.created,
            former_members: if is_moving { Vec::new() } else { database.former_members() },
            earlier_purged_before: previous.and_then(Purge::last_purged_before),
            ..Default::default()
        };

        let (filed, purge) = (&job, &purge);
        let write = |txn: Transaction| async move { self.replace_newest(&txn, previous, purge, filed).await };
        self.db.transact(Default::default(), write).await?;
        self.jobs.wake();
        Ok(job.id)
    }

    async fn replace_newest(
        &self,
        txn: &Transaction,
        previous: Option<&Purge>,
        purge: &Purge,
        job: &Job,
    ) -> SqlResult<()> {
        let key = Purge::newest_key(purge.database_id);
        let stored: Option<Purge> = txn.get(key.clone()).await?.map(|row| claim::decode(&row)).transpose()?;
        if stored.as_ref().map(|stored| stored.job_id) != previous.map(|previous| previous.job_id) {
            return Err(already_running(&purge.database));
        }

        let earlier = read_span(txn, Purge::earlier_span(purge.database_id)).await?;
        let surplus = (earlier.len() + 1).saturating_sub(EARLIER_MAX);
        for old in &earlier[..surplus] {
            if Some(old.started) != purge.earlier_purged_before {
                txn.delete(Purge::earlier_key(old.database_id, old.job_id)).await?;
            }
        }

        if let Some(mut stored) = stored {
            if stored.finished.is_none() {
                (stored.state, stored.finished) = (PurgeState::Failed as i32, Some(purge.started));
            }
            txn.put(Purge::earlier_key(stored.database_id, stored.job_id), stored.encode_to_vec()).await?;
        }
        txn.put(key, purge.encode_to_vec()).await?;
        self.jobs.file(txn, job).await
    }
}

fn already_running(database: &str) -> SqlError {
    SqlError::new(SqlState::OBJECT_IN_USE, format!("a purge of database \"{database}\" is already running"))
}

async fn read_newest(db: &Db, database_id: u32) -> SqlResult<Option<Purge>> {
    claim::read_row(db, Purge::newest_key(database_id)).await
}

/// The record of a job; `None` if a later purge has replaced it.
pub(super) async fn record_of(db: &Db, job: &Job) -> SqlResult<Option<Purge>> {
    let state = job.service().map(|service| service.state.clone()).unwrap_or_default();
    Ok(read_newest(db, claim::decode(&state)?).await?.filter(|purge| purge.job_id == job.id))
}

async fn read_span(txn: &Transaction, span: Span) -> SqlResult<Vec<Purge>> {
    let stored = rows::scan_all(txn, span).await?;
    stored.iter().map(|row| claim::decode(&row.value)).collect()
}

/// The newest purge of each database, also of dropped ones.
///
/// # Errors
/// The system domicile cannot be read.
pub fn newest_purges(db: &Db) -> BoxFuture<'_, SqlResult<Vec<Purge>>> {
    Box::pin(async move { read_span(&rows::reader_at_present(db), Purge::newest_span()).await })
}

/// All purges whose records are kept, the oldest first.
///
/// # Errors
/// The system domicile cannot be read.
pub fn all_purges(db: &Db) -> BoxFuture<'_, SqlResult<Vec<Purge>>> {
    Box::pin(async move {
        let mut purges = read_span(&rows::reader_at_present(db), Purge::all_span()).await?;
        purges.sort_by_key(|purge| purge.job_id);
        Ok(purges)
    })
}
