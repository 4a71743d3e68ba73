//! The job that opens a new region of a database for rows, or takes one out that has none.
//!
//! ```text
//! adding     every router looks there -> open                (-> rows move)
//! dropping   nobody puts rows there   -> found empty -> gone (-> rows move)
//! ```
//! Residency policies choose from the regions that there are, and may want rows elsewhere when these have changed.

use super::ddl::{repartition, write_domiciles};
use super::editor;
use super::errands;
use super::jobs;
use super::pass::Part;
use super::place_rows;
use super::steps;
use super::store::KvCatalogStore;
use crate::seam::CatalogStore;
use catalog::job::{ChangeRegion, Job};
use catalog::{
    ColumnDescriptor, DatabaseDescriptor, DatabaseRegion, Descriptor, DescriptorKind, ResidencyStage,
    TableDescriptor, reserved,
};
use kv::{DomicileId, key, request::WaitPolicy};
use prost::Message;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::timeout;
use txn::{ScanOptions, Transaction, TxnError};

/// How long whoever cancels a change that is done waits for rows to move. They are found wherever they are.
const PLACED_WITHIN: Duration = Duration::from_secs(60);

/// # Errors
/// 2BP01: rows live in the region that should go; 23514: a policy refuses stored rows, now that it has other regions to choose from.
pub async fn change(store: &Arc<KvCatalogStore>, job: &Job, change: &ChangeRegion) -> SqlResult<()> {
    if change.dropping {
        let region = changing(store, change).await?.map(|r| DomicileId(r.domicile_id));
        errands::everywhere(store, job, region.into_iter().collect()).await?;
        step(store, job, change, remove, true).await?;
    } else {
        step(store, job, change, open, true).await?;
    }
    let homes = moving(store, job, change).await?;
    if homes.is_empty() {
        return Ok(());
    }
    place_rows::ask_everywhere(store, job, homes).await?;
    leave(store, job, Some(ResidencyStage::Move)).await
}

/// Takes the change back: a region that was coming goes, one that was going stays. `false`: it is open or gone already, and rows have moved
/// to where policies want them now; if one of these has no answer, or a region has no router, they stay where they are.
///
/// # Errors
/// The system domicile cannot be written.
pub async fn revert(store: &Arc<KvCatalogStore>, job: &Job, change: &ChangeRegion) -> SqlResult<bool> {
    step(store, job, change, if change.dropping { open } else { remove }, false).await?;
    let Some(database) = database(store, change).await? else { return Ok(true) };
    let is_back = database.region(&change.region).is_some() == change.dropping;
    let homes = if is_back { Vec::new() } else { moving(store, job, change).await? };
    let is_placed = !homes.is_empty()
        && match timeout(PLACED_WITHIN, place_rows::move_back(store, job, homes)).await {
            Ok(placed) => placed?,
            Err(_) => errands::recall(&store.db, job.id).await.map(|()| false)?,
        };
    leave(store, job, is_placed.then_some(ResidencyStage::Move)).await?;
    Ok(is_back)
}

/// Where rows are that the job moves to other regions.
async fn moving(store: &Arc<KvCatalogStore>, job: &Job, change: &ChangeRegion) -> SqlResult<Vec<DomicileId>> {
    let tables = place_rows::tables_of(&*store.refresh().await?, job.id);
    // What is in a new region the policies have put there since, and no router may be near it yet.
    let parts =
        tables.iter().flat_map(|t| &t.descriptor.primary.partitions).filter(|p| p.region != change.region);
    let homes: BTreeSet<_> = parts.map(|p| DomicileId(p.domicile_id)).collect();
    Ok(homes.into_iter().collect())
}

/// Ends the job's work with tables. `placed`: as `place_rows::settle`.
async fn leave(store: &Arc<KvCatalogStore>, job: &Job, placed: Option<ResidencyStage>) -> SqlResult<()> {
    let tables = place_rows::tables_of(&*store.refresh().await?, job.id);
    let ids: Vec<u32> = tables.into_iter().map(|t| t.id).collect();
    steps::step_on(store, &ids, steps::of_table(place_rows::settle(job.id, placed))).await
}

/// Does what the job is at with the rows of one domicile.
///
/// # Errors
/// As `change`.
pub async fn look_in(store: &KvCatalogStore, part: Part, change: &ChangeRegion) -> SqlResult<()> {
    if changing(store, change).await?.is_some() {
        return must_be_empty(store, change).await;
    }
    let snapshot = store.refresh().await?;
    for table in place_rows::tables_of(&snapshot, part.job) {
        place_rows::run_in(store, part, snapshot.clone(), &table, None).await?;
    }
    Ok(())
}

async fn database(store: &KvCatalogStore, change: &ChangeRegion) -> SqlResult<Option<DatabaseDescriptor>> {
    let stored = store.db.get(reserved::descriptor_key(change.database_id)).await?;
    let kind = stored.and_then(|b| decode(change.database_id, &b)).and_then(|d| d.kind);
    let Some(DescriptorKind::Database(database)) = kind else { return Ok(None) };
    Ok(Some(database).filter(|d| !d.dropped))
}
/// The region, as long as it is neither open nor gone.
async fn changing(store: &KvCatalogStore, change: &ChangeRegion) -> SqlResult<Option<DatabaseRegion>> {
    let database = database(store, change).await?;
    Ok(database.and_then(|d| d.region(&change.region).filter(|r| r.closed).cloned()))
}

fn open(database: &mut DatabaseDescriptor, region: &str) -> bool {
    let found = database.regions.iter_mut().find(|r| r.name == region && r.closed);
    found.map(|r| (r.closed, r.leaving) = (false, false)).is_some()
}
/// An open region stays: somebody may have put rows there.
fn remove(database: &mut DatabaseDescriptor, region: &str) -> bool {
    database.region(region).is_some_and(|r| r.closed) && database.drop_region(region)
}

/// Changes the database in one transaction, with its domiciles and what its tables know of them; then waits until no router uses an
/// older version. `moves`: the job moves rows then, if policies want them elsewhere.
///
/// # Errors
/// 40001: another router has the job now. This one may have found the region empty so long ago that rows are there again.
async fn step(
    store: &Arc<KvCatalogStore>,
    job: &Job,
    of: &ChangeRegion,
    change: fn(&mut DatabaseDescriptor, &str) -> bool,
    moves: bool,
) -> SqlResult<()> {
    let voters = store.domiciles.premises().await?.voters;
    let (id, router, of) = (job.id, store.options.router_id, Arc::new(of.clone()));
    let version = store.db.run(Default::default(), move |txn| {
        let of = of.clone();
        async move {
            let row = jobs::locked(&txn, reserved::job_key(id)).await?;
            if !row.is_some_and(|row| jobs::is_claimed_by(&row, router)) {
                return Ok(None);
            }
            edit(&txn, &of, change, moves.then_some(id), voters).await.map(Some)
        }
    });
    let Some(version) = version.await? else {
        let text = format!("another router works on job {id}");
        return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
    };
    store.wait_for_older(version).await
}

/// `mover`: the job that moves rows then.
async fn edit(
    txn: &Transaction,
    job: &ChangeRegion,
    change: fn(&mut DatabaseDescriptor, &str) -> bool,
    mover: Option<u64>,
    voters: u32,
) -> Result<u64, TxnError> {
    let counter = txn.get_for_update(reserved::catalog_version_key(), WaitPolicy::Block).await?.value;
    let version = counter.and_then(|b| editor::counter_value(&b).ok()).unwrap_or(0);
    let place = reserved::descriptor_key(job.database_id);
    let Some(mut descriptor) = txn.get(place.clone()).await?.and_then(|b| decode(job.database_id, &b)) else {
        return Ok(version);
    };
    let Some(DescriptorKind::Database(database)) = &mut descriptor.kind else { return Ok(version) };
    if database.dropped || !change(database, &job.region) {
        return Ok(version);
    }
    for (id, mut table) in tables(txn, job.database_id).await? {
        let Some(DescriptorKind::Table(t)) = &mut table.kind else { continue };
        let is_moved = mover.is_some_and(|job| place_rows::begin(t, job));
        if repartition(database, t) | is_moved {
            table.version += 1;
            txn.put(reserved::descriptor_key(id), table.encode_to_vec()).await?;
        }
    }
    write_domiciles(txn, database, voters).await?;
    descriptor.version += 1;
    txn.put(place, descriptor.encode_to_vec()).await?;
    txn.put(reserved::catalog_version_key(), (version + 1).to_be_bytes().to_vec()).await?;
    Ok(version + 1)
}

fn decode(id: u32, bytes: &[u8]) -> Option<Descriptor> {
    Descriptor::decode_checked(id, bytes).ok()
}

/// Tables of a database that are not dropped.
async fn tables(txn: &Transaction, database: u32) -> Result<Vec<(u32, Descriptor)>, TxnError> {
    let page = txn.scan(reserved::descriptor_span(), ScanOptions::default()).await?;
    let of_it = |row: &kv::reply::Row| {
        let id = row.key.last_chunk::<4>().map_or(0, |b| u32::from_be_bytes(*b));
        let descriptor = decode(id, &row.value)?;
        let is_it = matches!(&descriptor.kind, Some(DescriptorKind::Table(t)) if t.database_id == database && !t.dropped);
        is_it.then_some((id, descriptor))
    };
    Ok(page.rows.iter().filter_map(of_it).collect())
}

/// # Errors
/// 2BP01: rows live in the region.
async fn must_be_empty(store: &KvCatalogStore, job: &ChangeRegion) -> SqlResult<()> {
    let txn = store.db.begin(Default::default());
    for (table_id, table) in tables(&txn, job.database_id).await? {
        let Some(DescriptorKind::Table(table)) = table.kind else { continue };
        if let Some(domicile) = part(&table, &job.region) {
            let span = key::index_span(domicile, table_id, table.primary.id);
            let page = txn.scan(span, ScanOptions { keys_max: 1, ..Default::default() }).await?;
            if !page.rows.is_empty() {
                let (region, name) = (&job.region, &table.name);
                let column = table.column(table.primary.region_column_id);
                let move_them = match column.filter(|c| c.generated_sql.is_none()) {
                    Some(ColumnDescriptor { name: column, .. }) => {
                        format!("UPDATE {name} SET {column} = ... WHERE {column} = '{region}'")
                    }
                    None => "let another policy move them: ALTER POLICY MODULE ... REPLACE, or ALTER TABLE ... SET RESIDENCY".to_owned(),
                };
                return Err(SqlError::new(
                    SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!(
                        "cannot drop region \"{region}\": rows of table \"{name}\" live there; delete them, or {move_them}"
                    ),
                ));
            }
        }
    }
    txn.rollback().await;
    Ok(())
}

/// Where a table keeps its rows of a region, if they say their region.
fn part(table: &TableDescriptor, region: &str) -> Option<DomicileId> {
    table.primary.partitions.iter().find(|p| p.region == region).map(|p| DomicileId(p.domicile_id))
}
