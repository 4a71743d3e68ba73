//! Changes the residency policy of a table that has rows.
//!
//! ```text
//! ask      the new policy says of every stored row where it lives; if it refuses one, the job ends and nothing has changed.
//!          Of a table that is not REGIONAL BY ROW, the job that makes it so does this first.
//! move     it is in force, and each row that lies elsewhere is written anew as it is then, in one transaction
//! return   the job is taken back: what was in force before is so again, and if that was a policy, rows go back
//! ```
//! As long as a job may go either way, a new row must do for both policies (`TableDescriptor::residency_change`). So whichever is in force
//! at the end takes all rows that there are.

use super::move_rows::{self, Candidate, module_of, region_column};
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack, forget_job};
use crate::jobs::pass::Part;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::jobs::{errand, failure};
use catalog::job::PlaceRows;
use catalog::{ResidencyChange, ResidencyStage, TableDescriptor};
use futures::future::BoxFuture;
use kv::DomicileId;
use planner::TableRef;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;

impl JobKind for PlaceRows {
    fn objects(&self) -> Vec<u32> {
        vec![self.table_id]
    }

    fn row_work(&self) -> RowWork {
        if drops_policy(self) { RowWork::None } else { RowWork::Rewrite }
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let Some(table) = by_row(worker, self.table_id).await? else { return Ok(()) };
            let job_id = worker.job.id;
            if let Some(stage @ (ResidencyStage::Ask | ResidencyStage::Asked)) = stage(&table, job_id) {
                if stage == ResidencyStage::Ask && !drops_policy(self) {
                    ask_everywhere(worker, self, table.primary.domiciles()).await?;
                }
                worker
                    .step_table(self.table_id, |table| exchange(table, job_id, [stage, ResidencyStage::Move]))
                    .await?;
            }

            if drops_policy(self) {
                return Ok(());
            }
            everywhere(worker, self, table.primary.domiciles()).await
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let Some(stored) = cx.table(self.table_id).await? else { return Ok(()) };
            let catalog = cx.cache.with_database(stored.database_id).await?;
            let Some(table) = catalog.table(self.table_id) else { return Ok(()) };
            let Some(stage) = stage(&table.descriptor, part.job) else { return Ok(()) };

            let change = table.descriptor.residency_change.as_ref().filter(|_| stage == ResidencyStage::Ask);
            let new = change.and_then(|change| change.generated_sql.clone());
            move_rows::run_in(cx, part, catalog, &table, new.map(Candidate::Policy)).await
        })
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        let Some(table) = descriptors.table(self.table_id) else { return };
        if stage(table, job_id).is_some() {
            table.residency_job_id = job_id;
        }
        settle(table, job_id, Some(ResidencyStage::Move));
    }

    /// Puts in force again what was so before, and moves rows back.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let (ids, job_id) = (self.objects(), worker.job.id);
            let Some(table) = worker.cx.table(self.table_id).await? else { return Ok(TakenBack::Yes) };
            let reached = stage(&table, job_id);

            let mut placed = None;
            if matches!(reached, Some(ResidencyStage::Move | ResidencyStage::Return)) {
                worker.wait_for_older(&ids).await?;
                let back = [ResidencyStage::Move, ResidencyStage::Return];
                worker.step_table(self.table_id, |table| exchange(table, job_id, back)).await?;
                if worker.cx.table(self.table_id).await?.is_some_and(|table| module_of(&table).is_some()) {
                    placed = move_back(worker, self, table.primary.domiciles())
                        .await?
                        .then_some(ResidencyStage::Return);
                }
            }

            worker
                .step_without_wait(&ids, |all| all.tables().for_each(|table| settle(table, job_id, placed)))
                .await?;
            let is_done = reached.is_none() && table.has_residency_of(job_id, &self.generated_sql);
            Ok(if is_done { TakenBack::TooLate } else { TakenBack::Yes })
        })
    }
}

/// Without a policy, rows stay where they are.
/// DROP RESIDENCY is stored as an empty expression.
fn drops_policy(place: &PlaceRows) -> bool {
    place.generated_sql.is_empty()
}

/// The table, once an earlier job has made it REGIONAL BY ROW.
///
/// # Errors
/// 55000: that job was taken back.
async fn by_row(worker: &Worker, table_id: u32) -> SqlResult<Option<TableDescriptor>> {
    let Some(table) = worker.cx.table(table_id).await? else { return Ok(None) };
    if table.new_primary.is_some() {
        let earlier = table.job_ids.iter().position(|id| *id == worker.job.id).unwrap_or(0);
        for id in &table.job_ids[..earlier] {
            // The next attempt sees how it has ended.
            worker.outwait_other(*id).await?;
        }
        return Err(failure::try_again(format!("table \"{}\" is becoming REGIONAL BY ROW", table.name)));
    }

    if region_column(&table).is_none() {
        let text = format!("table \"{}\" has not become REGIONAL BY ROW", table.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    }
    Ok(Some(table))
}

/// As `everywhere`, for rows that a policy may refuse.
pub async fn ask_everywhere(
    worker: &Worker,
    kind: &dyn JobKind,
    domiciles: Vec<DomicileId>,
) -> SqlResult<()> {
    everywhere(worker, kind, domiciles).await.map_err(|error| match error.code() {
        SqlState::CHECK_VIOLATION => error.with_hint(
            "EXPLAIN RESIDENCY FOR module(column) ON table counts what a module says of all rows, be it in use or not.",
        ),
        _ => error,
    })
}

/// Moves rows to where the policy wants them that is in force again. If it has no answer, they stay where they are: it gave one before,
/// and a job that is taken back must end. `false`: some may lie elsewhere.
///
/// # Errors
/// It is to be tried again.
pub async fn move_back(worker: &Worker, kind: &dyn JobKind, domiciles: Vec<DomicileId>) -> SqlResult<bool> {
    match everywhere(worker, kind, domiciles).await {
        Err(error) if !error.is_transient() => {
            tracing::warn!(
                job = worker.job.id,
                error = failure::without_values(&error),
                "not all rows went back"
            );
            errand::recall(&worker.cx, worker.job.id).await.map(|()| false)
        }
        done => done.map(|()| true),
    }
}

fn stage(table: &TableDescriptor, job: u64) -> Option<ResidencyStage> {
    table.residency_change.as_ref().filter(|c| c.job_id == job).map(|c| c.stage())
}

/// Enters the stage in which a job moves rows, also for a table whose policy is newer than the job.
pub fn begin(table: &mut TableDescriptor, job_id: u64) {
    let is_free = table.residency_change.as_ref().is_none_or(|change| change.job_id == job_id);
    if is_free && module_of(table).is_some() {
        let stage = ResidencyStage::Move as i32;
        table.residency_change = Some(Box::new(ResidencyChange { job_id, stage, ..Default::default() }));
        table.placed = false;
    }
}

/// Enters the next stage of a job, in which rows move.
pub fn advance(table: &mut TableDescriptor, job: u64, [from, to]: [ResidencyStage; 2]) {
    if let Some(change) = table.residency_change.as_mut().filter(|c| c.job_id == job && c.stage() == from) {
        (change.stage, table.placed) = (to as i32, false);
    }
}

/// Ends a job's work with a table. `placed`: the stage in which all rows have been brought to where the policy in force wants them.
pub fn settle(table: &mut TableDescriptor, job: u64, placed: Option<ResidencyStage>) {
    table.placed |= placed.is_some() && stage(table, job) == placed && module_of(table).is_some();
    forget_job(table, job);
}

/// The tables of a database whose rows a job may move.
pub fn tables_of(catalog: &CatalogSnapshot, database: u32, job: u64) -> Vec<TableRef> {
    let moved = catalog.tables(database).filter(|(_, table)| stage(table, job).is_some());
    moved.filter_map(|(id, _)| catalog.table(id)).collect()
}

/// Lets the other policy of a change, or the default, fill the region column.
fn exchange(table: &mut TableDescriptor, job: u64, [from, to]: [ResidencyStage; 2]) {
    let Some(at) = region_column(table).filter(|_| stage(table, job) == Some(from)) else { return };
    let (region, Some(change)) = (&mut table.columns[at], &mut table.residency_change) else { return };
    std::mem::swap(&mut region.generated_sql, &mut change.generated_sql);
    std::mem::swap(&mut region.default_sql, &mut change.default_sql);
    std::mem::swap(&mut table.is_residency_within_super_region, &mut change.is_within_super_region);
    if region.generated_sql.is_some() {
        table.watched_residency = None; // what was only watched is over with a policy in force, not before
    }
    if to == ResidencyStage::Return {
        // Nobody asks that policy any more: the job may have failed because it has no answers.
        change.generated_sql = None;
    }
    advance(table, job, [from, to]);
}
