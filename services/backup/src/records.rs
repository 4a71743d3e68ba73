//! Reads and writes the rows of `catalog::backup`, and finds in the catalog what is to be backed up.

use crate::context::Context;
use crate::failure::malformed;
use catalog::backup::{BackupIndex, STATUS_LIST_MAX, Schedule, Site, Status, Work};
use catalog::job::Job;
use catalog::names::{self, Name};
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, reserved};
use futures::future::BoxFuture;
use kv::{DomicileId, Key, Span, Timestamp, encoding, key};
use prost::Message;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Db, ScanOptions, Transaction, TxnError, TxnOptions};

/// The contents of a series: one database of this cluster, or all of them, during one epoch.
///
/// A repair with data loss takes back commits that the buckets may have. Chains are found by the windows of roots alone, so only a
/// separate series keeps later backups from building on those commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Subject {
    /// Tells this cluster from all others.
    pub origin: u64,
    /// 0: the cluster.
    pub database_id: u32,
    pub epoch: u64,
}

impl Subject {
    pub fn series(self) -> String {
        let number = self.origin.wrapping_add(self.database_id.into());
        match self.epoch {
            0 => format!("{number:016x}"),
            epoch => format!("{number:016x}-{epoch}"),
        }
    }

    /// Returns the database of a series, or 0 for the cluster. `None`: the series is another cluster's.
    pub fn database_id_in(series: &str, origin: u64) -> Option<u32> {
        let number = u64::from_str_radix(series.split('-').next()?, 16).ok()?;
        u32::try_from(number.wrapping_sub(origin)).ok()
    }

    /// As `named`, with every change that was acknowledged before the call.
    pub async fn present(cx: &Context, name: &str) -> SqlResult<Subject> {
        // The read moves this clock past the name's newest version.
        is_taken(&cx.db, name).await?;
        Subject::named(cx, name, cx.now()).await
    }

    /// The database that has this name at `at`, or the cluster for an empty name.
    ///
    /// # Errors
    /// 3D000; 55000: it is being restored.
    pub async fn named(cx: &Context, name: &str, at: Timestamp) -> SqlResult<Subject> {
        let (origin, epoch) = (origin(&cx.db).await?, cx.epoch().await?);
        if name.is_empty() {
            return Ok(Subject { origin, database_id: 0, epoch });
        }
        match database_named(&cx.db, name, at).await? {
            None => Err(crate::failure::no_database(name)),
            Some((_, database)) if database.restoring_job_id != 0 => Err(schema::being_restored(&database)),
            Some((database_id, _)) => Ok(Subject { origin, database_id, epoch }),
        }
    }
}

/// A random number that the first caller draws.
pub(crate) async fn origin(db: &Db) -> SqlResult<u64> {
    let key = BackupIndex::Origin.key(&["origin"]);
    if let Some(origin) = get(db, key.clone()).await? {
        return Ok(origin);
    }
    match db.cput(key.clone(), (1 + db.entropy().below(u64::MAX)).encode_to_vec(), None).await {
        Ok(()) | Err(TxnError::ConditionFailed { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    get(db, key)
        .await?
        .ok_or_else(|| SqlError::internal("the origin of backups was written and is not there"))
}

pub(crate) fn reader(db: &Db, at: Timestamp) -> Transaction {
    db.begin(TxnOptions { name: "backup".to_owned(), start: Some(at), ..Default::default() })
}

pub(crate) async fn database_named(
    db: &Db,
    name: &str,
    at: Timestamp,
) -> SqlResult<Option<(u32, DatabaseDescriptor)>> {
    let row = reader(db, at).get(Name::database(name).key()).await?;
    let Some(id) = row.and_then(|row| names::decode_id(&row)) else { return Ok(None) };
    Ok(database_at(db, id, at).await?.map(|database| (id, database)))
}

pub(crate) async fn database_at(db: &Db, id: u32, at: Timestamp) -> SqlResult<Option<DatabaseDescriptor>> {
    let Some(bytes) = reader(db, at).get(reserved::descriptor_key(id)).await? else { return Ok(None) };
    Ok(match Descriptor::decode_checked(id, &bytes)?.kind {
        Some(DescriptorKind::Database(database)) => Some(database),
        _ => None,
    })
}

/// Whether a database has this name now. It sees every change that was acknowledged before.
pub(crate) async fn is_taken(db: &Db, name: &str) -> SqlResult<bool> {
    Ok(db.get(Name::database(name).key()).await?.is_some())
}

pub(crate) fn decode<M: Message + Default>(bytes: &[u8]) -> SqlResult<M> {
    M::decode(bytes).map_err(|error| malformed("a row about backups", error))
}

pub(crate) async fn get<M: Message + Default>(db: &Db, key: Key) -> SqlResult<Option<M>> {
    db.get(key).await?.map(|bytes| decode(&bytes)).transpose()
}

pub(crate) async fn get_in<M: Message + Default>(txn: &Transaction, key: Key) -> SqlResult<Option<M>> {
    txn.get(key).await?.map(|bytes| decode(&bytes)).transpose()
}

pub(crate) async fn scan<M: Message + Default>(db: &Db, span: Span) -> SqlResult<Vec<M>> {
    let (mut unread, mut all) = (Some(span), Vec::new());
    while let Some(span) = unread {
        let page = db.scan(span, ScanOptions::default()).await?;
        for row in &page.rows {
            all.push(decode(&row.value)?);
        }
        unread = page.resume;
    }
    Ok(all)
}

pub(crate) async fn scan_in<M: Message + Default>(txn: &Transaction, span: Span) -> SqlResult<Vec<(Key, M)>> {
    let (mut unread, mut all) = (Some(span), Vec::new());
    while let Some(span) = unread {
        let page = txn.scan(span, ScanOptions::default()).await?;
        for row in page.rows {
            all.push((row.key, decode(&row.value)?));
        }
        unread = page.resume;
    }
    Ok(all)
}

/// Runs `work` in a transaction, again if that must restart.
pub(crate) fn transact<'a, T: Send + 'a>(
    db: &'a Db,
    work: impl Fn(Transaction) -> BoxFuture<'a, SqlResult<T>> + Send + Sync + 'a,
) -> BoxFuture<'a, SqlResult<T>> {
    Box::pin(db.transact(TxnOptions::default(), work))
}

pub(crate) async fn delete(db: &Db, key: Key) -> SqlResult<()> {
    let key = &key;
    Ok(db.run(TxnOptions::default(), |txn| async move { txn.delete(key.clone()).await }).await?)
}

/// Where a job notes how far it has come with a domicile. That is a key, so it lies in the domicile.
pub(crate) fn position_key(domicile: DomicileId, job_id: u64) -> Key {
    /// Schema changes have the first.
    const INDEX: u32 = 2;
    let mut out = key::index_prefix(domicile, key::TABLE_JOB, INDEX);
    encoding::put_u64(&mut out, job_id);
    out.into()
}

/// Deletes a job's positions. It does not wait long, since a region may be missing.
pub(crate) async fn forget_positions(db: &Db, job_id: u64, domicile_ids: &[u32]) {
    const WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(5);
    let deletions: Vec<_> =
        domicile_ids.iter().map(|id| delete(db, position_key(DomicileId(*id), job_id))).collect();
    let deleted = tokio::time::timeout(WAIT_MAX, futures::future::join_all(deletions)).await;
    if !deleted.is_ok_and(|all| all.iter().all(Result::is_ok)) {
        tracing::warn!(job = job_id, "the position of a job is left behind");
    }
}

pub(crate) fn no_location(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("backup location \"{name}\" does not exist"))
}

/// The sites of a location, the default one first. There is at least one.
pub(crate) async fn sites(db: &Db, location: &str) -> SqlResult<Vec<Site>> {
    let sites = scan(db, BackupIndex::Sites.span(&[location])).await?;
    if sites.is_empty() { Err(no_location(location)) } else { Ok(sites) }
}

pub(crate) async fn schedule(db: &Db, name: &str) -> SqlResult<Option<Schedule>> {
    get(db, BackupIndex::Schedules.key(&[name])).await
}

pub(crate) fn status_key(location: &str, database: &str) -> Key {
    BackupIndex::Statuses.key(&[location, database])
}

pub(crate) async fn status(db: &Db, location: &str, database: &str) -> SqlResult<Option<Status>> {
    get(db, status_key(location, database)).await
}

/// Changes a status, or begins one, and returns it. `change` may be called again.
pub(crate) async fn update_status(
    db: &Db,
    location: &str,
    database: &str,
    change: impl Fn(&mut Status) + Send + Sync,
) -> SqlResult<Status> {
    let change = &change;
    transact(db, |txn| Box::pin(async move { update_status_in(&txn, location, database, change).await }))
        .await
}

pub(crate) async fn update_status_in(
    txn: &Transaction,
    location: &str,
    database: &str,
    change: &(dyn Fn(&mut Status) + Send + Sync),
) -> SqlResult<Status> {
    let key = status_key(location, database);
    let old: Option<Status> = get_in(txn, key.clone()).await?;
    let blank =
        || Status { location: location.to_owned(), database: database.to_owned(), ..Default::default() };

    let mut status = old.clone().unwrap_or_else(blank);
    change(&mut status);
    if old.as_ref() != Some(&status) {
        txn.put(key, status.encode_to_vec()).await?;
    }
    Ok(status)
}

/// Lets a status report on `series`. It forgets what it knew of another one.
pub(crate) fn turn_to(status: &mut Status, series: &str) {
    if status.series != series {
        if !status.last_backup.is_zero() && status.former_series.len() < STATUS_LIST_MAX {
            status.former_series.push(status.series.clone());
        }
        status.former_series.retain(|former| former != series);
        let Status { location, database, turns, swept_before, site_urls, former_series, .. } =
            std::mem::take(status);
        *status = Status {
            location,
            database,
            series: series.to_owned(),
            turns,
            swept_before,
            site_urls,
            former_series,
            ..Default::default()
        };
    }
}

/// Returns the statuses of all databases in one location.
pub(crate) async fn statuses_in(db: &Db, location: &str) -> SqlResult<Vec<Status>> {
    scan(db, BackupIndex::Statuses.span(&[location])).await
}

pub(crate) async fn save(worker: &schema::ServiceWorker, work: &Work) -> SqlResult<()> {
    worker.save(work.encode_to_vec().into()).await
}

/// # Errors
/// It is no job of backups.
pub fn work_of(job: &Job) -> SqlResult<Work> {
    let service =
        job.service().ok_or_else(|| SqlError::internal(format!("job {} is a schema change", job.id)))?;
    decode(&service.state)
}

/// # Errors
/// The system domicile cannot be read, here and below.
pub async fn all_sites(db: &Db) -> SqlResult<Vec<Site>> {
    scan(db, BackupIndex::Sites.span(&[])).await
}

pub async fn all_schedules(db: &Db) -> SqlResult<Vec<Schedule>> {
    scan(db, BackupIndex::Schedules.span(&[])).await
}

pub async fn all_statuses(db: &Db) -> SqlResult<Vec<Status>> {
    scan(db, BackupIndex::Statuses.span(&[])).await
}
