//! The job that opens a new region of a database for rows, or takes one out that has none.
//!
//! ```text
//! adding     every router looks there -> open                (-> rows move)
//! dropping   nobody puts rows there   -> found empty -> gone (-> rows move)
//! ```
//! Residency policies choose from the regions that there are, and may want rows elsewhere when these have changed.

use super::{move_rows, place_rows};
use crate::domiciles::{repartition, write_domiciles};
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack};
use crate::jobs::pass::Part;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::jobs::{errand, step};
use crate::publish::Manner;
use catalog::job::ChangeRegion;
use catalog::{
    ColumnDescriptor, DatabaseDescriptor, DatabaseRegion, DescriptorKind, ResidencyStage, TableDescriptor,
};
use futures::future::BoxFuture;
use kv::{DomicileId, key};
use std::collections::BTreeSet;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::timeout;
use txn::{ScanOptions, TxnOptions};

/// How long whoever cancels a change that is done waits for rows to move. They are found wherever they are.
const PLACED_WITHIN: Duration = Duration::from_secs(60);

impl JobKind for ChangeRegion {
    fn objects(&self) -> Vec<u32> {
        vec![self.database_id]
    }

    fn row_work(&self) -> RowWork {
        RowWork::Read
    }

    fn last_step_objects<'a>(&'a self, cx: &'a Context, _job_id: u64) -> BoxFuture<'a, SqlResult<Vec<u32>>> {
        Box::pin(async move { Ok([self.objects(), tables_with_parts(cx, self).await?].concat()) })
    }

    /// # Errors
    /// 2BP01: rows live in the region that should go; 23514: a policy refuses stored rows, now that it has other regions to choose from.
    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            if self.dropping
                && let Some(region) = changing(&worker.cx, self).await?
            {
                everywhere(worker, self, vec![DomicileId(region.domicile_id)]).await?;
            }
            decide(worker, self, Way::Forward).await?;
            place_rows::ask_everywhere(worker, self, moving(worker, self).await?).await
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let is_changing = changing(cx, self).await?.is_some();
            let catalog = cx.cache.with_database(self.database_id).await?;
            if is_changing {
                let tables: Vec<_> = catalog.tables(self.database_id).collect();
                for (id, table) in tables {
                    must_be_empty(cx, id, table, &self.region).await?;
                }
                return Ok(());
            }

            for table in place_rows::tables_of(&catalog, self.database_id, part.job) {
                move_rows::run_in(cx, part, catalog.clone(), &table, None).await?;
            }
            Ok(())
        })
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        descriptors.tables().for_each(|table| place_rows::settle(table, job_id, Some(ResidencyStage::Move)));
    }

    /// A region that was coming goes, and one that was going stays. If it is open or gone already, rows move to where policies want them
    /// now; they stay where they are if a policy has no answer or a region has no router.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let (cx, job_id) = (&worker.cx, worker.job.id);
            if is_joining(cx, self).await? {
                // The new member has replicas already, and the survival goal may depend on it.
                worker.wait_for_older(&self.last_step_objects(cx, job_id).await?).await?;
                decide(worker, self, Way::Forward).await?;
            }
            decide(worker, self, Way::Back).await?;
            let Some(database) = cx.database(self.database_id).await? else { return Ok(TakenBack::Yes) };
            let is_back = database.region(&self.region).is_some() == self.dropping;

            let (ids, mut placed) = (self.last_step_objects(cx, job_id).await?, None);
            if !is_back {
                worker.wait_for_older(&ids).await?;
                match timeout(PLACED_WITHIN, place_rows::move_back(worker, self, moving(worker, self).await?))
                    .await
                {
                    Ok(moved) => placed = moved?.then_some(ResidencyStage::Move),
                    Err(_) => errand::recall(cx, job_id).await?,
                }
            }

            let leave = |all: &mut Descriptors| {
                all.tables().for_each(|table| place_rows::settle(table, job_id, placed))
            };
            worker.step_without_wait(&ids, leave).await?;
            Ok(if is_back { TakenBack::Yes } else { TakenBack::TooLate })
        })
    }
}

async fn tables_with_parts(cx: &Context, change: &ChangeRegion) -> SqlResult<Vec<u32>> {
    let catalog = cx.cache.with_database(change.database_id).await?;
    let has_parts = |table: &TableDescriptor| table.all_indexes().any(|index| !index.partitions.is_empty());
    Ok(catalog.tables(change.database_id).filter(|(_, table)| has_parts(table)).map(|(id, _)| id).collect())
}

/// Where rows are that the job moves to other regions.
async fn moving(worker: &Worker, change: &ChangeRegion) -> SqlResult<Vec<DomicileId>> {
    let catalog = worker.cx.cache.with_database(change.database_id).await?;
    let tables = place_rows::tables_of(&catalog, change.database_id, worker.job.id);

    // What is in a new region the policies have put there since, and no router may be near it yet.
    let parts =
        tables.iter().flat_map(|t| &t.descriptor.primary.partitions).filter(|p| p.region != change.region);
    let homes: BTreeSet<_> = parts.map(|p| DomicileId(p.domicile_id)).collect();
    Ok(homes.into_iter().collect())
}

/// Whether the region is being added as a member of a super region.
async fn is_joining(cx: &Context, change: &ChangeRegion) -> SqlResult<bool> {
    let database = cx.database(change.database_id).await?;
    Ok(!change.dropping && database.is_some_and(|it| it.super_region_of(&change.region).is_some()))
}

/// The region, as long as it is neither open nor gone.
async fn changing(cx: &Context, change: &ChangeRegion) -> SqlResult<Option<DatabaseRegion>> {
    let database = cx.database(change.database_id).await?;
    Ok(database.and_then(|d| d.region(&change.region).filter(|r| r.closed).cloned()))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    Forward,
    Back,
}

/// Opens or removes the closed region in one step, with the database's domiciles and the parts of its tables.
async fn decide(worker: &Worker, change: &ChangeRegion, way: Way) -> SqlResult<()> {
    let cx = &*worker.cx;
    let voters = cx.domiciles.premises().await?.voters;
    let others = &crate::domiciles::databases(&cx.db).await?;
    step::run(cx, &worker.job, &change.objects(), |mut step| async move {
        let Some(database) = open_or_remove(&mut step.descriptors, change, way) else {
            return worker.commit(step, Manner::Step).await;
        };

        // Whoever makes or changes a table relies on the database's regions, so under this lock the list of tables is complete.
        worker.secure(&step).await?;
        cx.db.clock().reach(step.txn.read_ts()).await;
        step.open(&tables_with_parts(cx, change).await?).await?;
        for table in step.descriptors.tables() {
            repartition(&database, table);
            if way == Way::Forward {
                place_rows::begin(table, worker.job.id);
            }
        }

        write_domiciles(&step.txn, &database, others, voters).await?;
        worker.commit(step, if way == Way::Forward { Manner::Step } else { Manner::Announce }).await
    })
    .await
}

/// Returns the changed database. An open region stays, because somebody may have put rows there.
fn open_or_remove(all: &mut Descriptors, change: &ChangeRegion, way: Way) -> Option<DatabaseDescriptor> {
    let Some(DescriptorKind::Database(database)) = all.0.get_mut(&change.database_id) else { return None };
    let regions = &mut database.regions;
    let region =
        regions.iter_mut().find(|r| r.name == change.region && r.closed).filter(|_| !database.dropped)?;
    if change.dropping == (way == Way::Forward) {
        database.drop_region(&change.region);
    } else {
        (region.closed, region.leaving) = (false, false);
    }
    Some(database.clone())
}

/// # Errors
/// 2BP01: rows of the table live in the region.
async fn must_be_empty(cx: &Context, id: u32, table: &TableDescriptor, region: &str) -> SqlResult<()> {
    let Some(part) = table.primary.partitions.iter().find(|part| part.region == region) else {
        return Ok(());
    };
    let span = key::index_span(DomicileId(part.domicile_id), id, table.primary.id);
    let reader = cx.db.begin(TxnOptions { read_only: true, ..Default::default() });
    if reader.scan(span, ScanOptions { keys_max: 1, ..Default::default() }).await?.rows.is_empty() {
        return Ok(());
    }

    let name = &table.name;
    let column = table.column(table.primary.region_column_id);
    let move_them = match column.filter(|c| c.generated_sql.is_none()) {
        Some(ColumnDescriptor { name: column, .. }) => {
            format!("UPDATE {name} SET {column} = ... WHERE {column} = '{region}'")
        }
        None => {
            "let another policy move them: ALTER POLICY MODULE ... REPLACE, or ALTER TABLE ... SET RESIDENCY"
                .to_owned()
        }
    };
    Err(SqlError::new(
        SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
        format!(
            "cannot drop region \"{region}\": rows of table \"{name}\" live there; delete them, or {move_them}"
        ),
    ))
}
