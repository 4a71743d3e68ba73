//! The erasure ledger as jobs and views see it: its hashes, its retention, and the requests that it holds.
//!
//! Each backup copies the entries of its domiciles into their sites. An entry is kept, there and in its domicile, for as long as any
//! backup is older than it.

use crate::context::Context;
use crate::failure::not_now;
use crate::history::{domiciles_of, is_open};
use crate::order::{Answer, Erasures, Found, LedgerScope, Order, Survey, Task, Wanted};
use crate::records::{self, Subject};
use crate::selection::omitted_regions;
use crate::sites::Sites;
use crate::source::Source;
use catalog::backup::{RestoreOptions, Site, Status};
use catalog::erasure::{requests_span, secret_key};
use catalog::{DatabaseDescriptor, DescriptorKind, Reach};
use futures::future::{join_all, try_join_all};
use kv::{DomicileDescriptor, DomicileId, Timestamp, key};
use schema::Restoring;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tables::error::SqlResult;
use txn::{ChangesReader, Db, ReaderOptions};

/// The original database may be unavailable, which may be the reason for the restore.
const DOMICILE_WAIT_MAX: Duration = Duration::from_secs(60);
/// The slots of remote tasks for domiciles start here, above those of the sites.
const FIRST_DOMICILE_SLOT: u32 = 1 << 30;

/// Whether any transaction of this cluster has written to the ledger.
pub(crate) async fn is_in_use(db: &Db) -> SqlResult<bool> {
    Ok(db.get(secret_key()).await?.is_some())
}

/// Adds the hashes in an answer. Returns whether it has any.
fn absorb(all: &mut Erasures, answer: Answer) -> bool {
    let Erasures { secrets, rows, .. } = *answer.erasures.unwrap_or_default();
    let has_rows = !rows.is_empty();
    all.secrets.extend(secrets);
    all.rows.extend(rows);

    all.secrets.sort();
    all.secrets.dedup();
    all.rows.sort();
    all.rows.dedup();
    has_rows
}

/// Reads the hashes that the buckets have of one database since the restored moment.
///
/// A row may have been erased in any region, so all sites are asked. A cluster that has never erased needs only the sites of its rows.
pub(crate) async fn read_buckets(
    sites: &Sites<'_>,
    source: &Source,
    options: &RestoreOptions,
    database_id: u32,
) -> SqlResult<Erasures> {
    let (origin, series) = (source.about.origin, source.series.as_str());
    let task = Task::ReadLedger(LedgerScope { origin, database_id, domicile_id: None, at: source.moment });
    let mut all = Erasures { origin, ..Default::default() };

    let needed = source.sites(&sites.all, options)?;
    let mut has_erasures = source.about.has_erasures;
    let asked: Vec<_> = needed.iter().map(|site| sites.ask(site, series, task.clone())).collect();
    for answer in try_join_all(asked).await? {
        has_erasures |= absorb(&mut all, answer);
    }

    let omitted = omitted_regions(options);
    let others: Vec<&Site> =
        sites.all.iter().filter(|site| !needed.contains(site) && !site.is_within(&omitted)).collect();
    if !has_erasures && !others.is_empty() {
        let newest = Task::Survey(Survey { wanted: Wanted::Any as i32, up_to: Timestamp::MAX });
        let found = sites.ask(&source.site, series, newest).await?.found;
        has_erasures = found.iter().filter_map(|own| own.about.as_ref()).any(|about| about.has_erasures);
    }
    if has_erasures {
        for site in others {
            absorb(&mut all, sites.ask(site, series, task.clone()).await?);
        }
    }
    Ok(all)
}

/// Has a router within the border of a domicile do a task.
async fn ask_in_domicile(
    sites: &Sites<'_>,
    database: &DatabaseDescriptor,
    domicile: DomicileId,
    task: Task,
) -> SqlResult<Answer> {
    let regions = match database.reach(domicile) {
        Reach::Within(regions) => regions.to_vec(),
        Reach::Unconfined => Vec::new(),
    };
    let order = Order { task: Some(task), ..Default::default() };
    let asked = sites.ask_in(&regions, FIRST_DOMICILE_SLOT + domicile.0, order);
    tokio::time::timeout(DOMICILE_WAIT_MAX, asked).await.unwrap_or_else(|_| {
        Err(not_now(format!(
            "the erasure ledger of database \"{}\" has not answered within {} s, because a region is unavailable or an erasure is still open",
            database.name,
            DOMICILE_WAIT_MAX.as_secs()
        )))
    })
}

/// Adds the hashes that a database of this cluster has got since `moment`, which no backup may have copied yet.
pub(crate) async fn read_domiciles(
    sites: &Sites<'_>,
    database_id: u32,
    moment: Timestamp,
    options: &RestoreOptions,
    all: &mut Erasures,
) -> SqlResult<()> {
    let cx = sites.cx;
    if !is_in_use(&cx.db).await? {
        return Ok(());
    }
    let Some(database) = records::database_at(&cx.db, database_id, cx.now()).await? else { return Ok(()) };

    let (mut domiciles, mut asked) = (Vec::new(), Vec::new());
    for domicile in domiciles_of(&database) {
        let row: Option<DomicileDescriptor> = records::get(&cx.db, key::domicile_row(domicile)).await?;
        if row.is_some_and(|row| !row.abandoned && !options.without_regions.contains(&row.home_region)) {
            let scope = LedgerScope { database_id, domicile_id: Some(domicile.0), at: moment, origin: 0 };
            domiciles.push(domicile.0);
            asked.push(ask_in_domicile(sites, &database, domicile, Task::ReadLedger(scope)));
        }
    }

    for (domicile_id, answer) in domiciles.into_iter().zip(join_all(asked).await) {
        match answer {
            Ok(answer) if answer.is_collected => {
                return Err(not_now("garbage collection has overtaken the read of the erasure ledger"));
            }
            Ok(answer) => {
                absorb(all, answer);
                all.live_domicile_ids.push(domicile_id);
            }
            // The domiciles of a dropped database may vanish at any time.
            Err(error) if database.dropped => {
                tracing::warn!(database_id, %error, "the erasure ledger of a dropped database cannot be read");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Refuses a backup of this cluster if its database has lost its name to another one, as in a swap, and people have been erased only
/// there since. The hashes of that ledger fit no table of the backup.
pub(crate) async fn refuse_erasures_of_successor(
    cx: &Context,
    source: &Source,
    database_id: u32,
) -> SqlResult<()> {
    let backed_up =
        source.descriptors.iter().find(|own| own.id == database_id).and_then(|own| own.kind.as_ref());
    let Some(DescriptorKind::Database(DatabaseDescriptor { name, .. })) = backed_up else { return Ok(()) };
    let successor = records::database_named(&cx.db, name, cx.now()).await?;
    let Some((_, successor)) = successor.filter(|(id, own)| *id != database_id && is_open(own)) else {
        return Ok(());
    };

    let mut missed = requests(&cx.db, &successor).await?;
    missed.retain(|(at, _)| *at > source.moment);
    let original = records::database_at(&cx.db, database_id, cx.now()).await?.filter(is_open);
    if let Some(original) = original.filter(|_| !missed.is_empty()) {
        let repeated = requests(&cx.db, &original).await?;
        missed.retain(|(_, label)| repeated.iter().all(|(_, own)| own != label));
    }
    if missed.is_empty() {
        return Ok(());
    }
    Err(not_now(format!(
        "the backup is of an earlier database named \"{name}\", which lacks erasures of the present one; \
         repeat those of meridian_catalog.erasures in the earlier database, under the same labels"
    )))
}

/// Deletes the files of a cluster's ledger that no backup in these sites is older than.
pub(crate) async fn expire_files(sites: &Sites<'_>, origin: u64) -> SqlResult<()> {
    let survey = Task::Survey(Survey { wanted: Wanted::Any as i32, up_to: Timestamp::MAX });
    let mut found: Vec<Found> =
        sites.ask_all("", survey).await?.into_iter().flat_map(|answer| answer.found).collect();
    found.retain(|own| Subject::database_id_in(&own.series, origin).is_some());

    let scope = LedgerScope { origin, at: oldest_moment(&found), ..Default::default() };
    sites.ask_all("", Task::ExpireLedger(scope)).await.map(drop)
}

/// Returns the oldest moment that any of the series can restore. If no site has a full backup of a series, somebody may yet bring
/// one back, so that series counts as older than everything.
fn oldest_moment(found: &[Found]) -> Timestamp {
    let first_of = |series: &str| {
        let restorable = found.iter().filter(|own| own.series == series && !own.first.is_zero());
        restorable.map(|own| own.first).min().unwrap_or(Timestamp::ZERO)
    };
    found.iter().map(|own| first_of(&own.series)).min().unwrap_or(Timestamp::MAX)
}

/// Applies retention to the ledger, in the sites of a schedule and in the domiciles of its databases.
pub(crate) async fn expire(sites: &Sites<'_>, series: &str) -> SqlResult<()> {
    let cx: &Context = sites.cx;
    if !is_in_use(&cx.db).await? {
        return Ok(());
    }
    let origin = records::origin(&cx.db).await?;
    expire_files(sites, origin).await?;

    let Some(subject_id) = Subject::database_id_in(series, origin) else { return Ok(()) };
    let mut databases = Restoring::new(&cx.jobs, sites.worker).objects_in(0).await?;
    databases.retain(|own| subject_id == 0 || own.id == subject_id);
    for descriptor in databases {
        let Some(DescriptorKind::Database(database)) = &descriptor.kind else { continue };
        let statuses = statuses_of(&cx.db, descriptor.id, database).await?;
        let oldest = statuses.iter().map(|status| status.first_restorable).min();
        let Some(at) = oldest.filter(|at| !at.is_zero() && is_open(database)) else { continue };

        for domicile in domiciles_of(database) {
            let scope = LedgerScope { domicile_id: Some(domicile.0), at, ..Default::default() };
            ask_in_domicile(sites, database, domicile, Task::ExpireLedger(scope)).await?;
        }
    }
    Ok(())
}

/// Returns the statuses of the series that hold a database's rows, under whatever name.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn statuses_of(db: &Db, database_id: u32, database: &DatabaseDescriptor) -> SqlResult<Vec<Status>> {
    let mut statuses = records::all_statuses(db).await?;
    if statuses.is_empty() {
        return Ok(statuses);
    }

    let origin = records::origin(db).await?;
    let holds_it = |series: &str| match Subject::database_id_in(series, origin) {
        Some(0) => !database.is_excluded_from_backups,
        id => id == Some(database_id),
    };
    let others: Vec<Status> = statuses.extract_if(.., |status| !holds_it(&status.series)).collect();

    // After a rename, the status of the old name turns to another database. The former series still holds this one's rows.
    for Status { location, mut former_series, .. } in others {
        former_series.retain(|series| holds_it(series));
        if let Some(series) = former_series.first().cloned()
            && !statuses.iter().any(|own| own.location == location)
        {
            statuses.push(Status { location, series, former_series, ..Default::default() });
        }
    }
    Ok(statuses)
}

/// Returns the commit time and the label of each marked transaction of a database, the oldest first.
///
/// # Errors
/// One of its domiciles cannot be read.
pub async fn requests(db: &Db, database: &DatabaseDescriptor) -> SqlResult<Vec<(Timestamp, String)>> {
    if !is_in_use(db).await? {
        return Ok(Vec::new());
    }
    let until = db.clock().now().to_timestamp().add_ns(db.clock().max_offset_ns());
    db.clock().reach(until).await;

    let domiciles: BTreeSet<DomicileId> = domiciles_of(database).into_iter().collect();
    let options = ReaderOptions { newest_only: true, ..Default::default() };
    let spans = domiciles.into_iter().map(requests_span).collect();
    let mut reader = ChangesReader::new(db.clone(), spans, Timestamp::ZERO, until, options);

    // A transaction has noted its request in each of its domiciles, under the same columns.
    let mut found = BTreeMap::new();
    while let Some(page) = reader.next_page().await? {
        for version in page {
            let Some(label) = version.value else { continue };
            let columns = version.key.slice(key::INDEX_PREFIX_LEN..);
            found.insert((version.at, columns), String::from_utf8_lossy(&label).into_owned());
        }
    }
    Ok(found.into_iter().map(|((at, _), label)| (at, label)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_without_a_full_backup_in_any_site_keeps_the_whole_ledger() {
        let t = |wall_ns: u64| Timestamp::new(wall_ns, 0);
        let found =
            |series: &str, first: u64| Found { series: series.into(), first: t(first), ..Default::default() };
        assert_eq!(oldest_moment(&[]), Timestamp::MAX);
        assert_eq!(oldest_moment(&[found("a", 20), found("a", 0), found("b", 30)]), t(20));
        assert_eq!(oldest_moment(&[found("a", 20), found("b", 0)]), Timestamp::ZERO);
    }
}
