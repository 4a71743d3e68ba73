//! The job that takes a reshard to a goal (`catalog::reshard`), while others read and write its tables.
//!
//! ```text
//! Declared -> DeleteOnly -> WriteOnly -> (fill) -> Filled -> (verify) -> switch -> last step
//! ```
//! The tables are filled one after the other, and take all other steps together. Each switch to the new shape follows a comparison
//! by the same job. The way back needs none: it is for emergencies, and must not take as long as a pass.
//!
//! Taking the job back returns to where it began. For the first job of a reshard that is the old shape alone.

mod declare;
mod module;
mod fill;
mod verify;

pub use declare::{check_room, shard_key_of};

use crate::change::DescriptorChange;
use crate::cuts::NewCuts;
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack, forget_job};
use crate::jobs::pass::Part;
use crate::jobs::record;
use crate::jobs::standby::{self, Patience};
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::publish::Manner;
use catalog::reshard::{Goal, ReshardTables, Side};
use catalog::rewrite::RewriteStage;
use catalog::{Descriptor, DescriptorKind, TableDescriptor};
use futures::future::BoxFuture;
use planner::TableRef;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;

impl JobKind for ReshardTables {
    fn objects(&self) -> Vec<u32> {
        self.tables.iter().map(|table| table.id).chain(self.module.iter().map(|module| module.id)).collect()
    }

    fn row_work(&self) -> RowWork {
        match self.goal() {
            _ if self.begins() => RowWork::Rewrite,
            Goal::Verify => RowWork::Read,
            goal if goal.switches() && !self.was_switched => RowWork::Read,
            _ => RowWork::None,
        }
    }

    fn last_step_objects<'a>(&'a self, cx: &'a Context, job_id: u64) -> BoxFuture<'a, SqlResult<Vec<u32>>> {
        Box::pin(async move { Ok(Standing::read(cx, self, job_id).await?.object_ids) })
    }

    /// # Errors
    /// 23514: the module refuses a stored row. XX001: the shapes differ.
    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            if self.goal().goes_back() {
                return switch(worker, self, Side::Old).await;
            }
            if self.begins() {
                Box::pin(module::declare(worker, self)).await?;
                Box::pin(build(worker, self)).await?;
            }
            Box::pin(go_forward(worker, self)).await
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            // Its catalog keeps the modules loaded.
            let standing = Standing::read(cx, self, part.job).await?;
            match standing.next_to_fill() {
                Some(table) => Box::pin(fill::fill(cx, part, table)).await,
                None => Box::pin(verify::compare_all(cx, part, &standing.tables)).await,
            }
        })
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        release(descriptors, self, job_id, self.goal());
    }

    fn clean_up<'a>(&'a self, worker: &'a Worker) -> Option<BoxFuture<'a, SqlResult<()>>> {
        let change = self.module.as_ref().filter(|_| self.goal().ends())?;
        Some(Box::pin(module::forget_code(&worker.cx, change)))
    }

    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let (cx, job_id) = (&worker.cx, worker.job.id);
            let standing = Standing::read(cx, self, job_id).await?;
            let has_ended = module::has_ended(&standing.catalog, self, job_id);
            let has_gone_back = self.was_switched && standing.in_force() == Some(Side::Old);
            if !self.was_switched {
                switch(worker, self, Side::Old).await?;
            }

            let goal = match () {
                () if has_gone_back => self.goal(),
                () if self.begins() => Goal::Cancel,
                () => Goal::Verify,
            };
            worker.step_without_wait(&standing.object_ids, |all| release(all, self, job_id, goal)).await?;
            if let Some(change) = &self.module {
                module::forget_code(cx, change).await?;
            }
            Ok(if has_gone_back || has_ended { TakenBack::TooLate } else { TakenBack::Yes })
        })
    }
}

/// The newest catalog of a job's database, and the tables in it of which the job is in charge.
struct Standing {
    catalog: Arc<CatalogSnapshot>,
    tables: Vec<TableRef>,
    /// The module, and all tables of the reshard. A later job may have those if this one has died just before its end.
    object_ids: Vec<u32>,
}

impl Standing {
    async fn read(cx: &Context, details: &ReshardTables, job_id: u64) -> SqlResult<Standing> {
        let catalog = cx.cache.with_database(details.database_id).await?;
        let all =
            catalog.tables(details.database_id).filter(|(_, table)| is_of_reshard(table, details, job_id));
        let mut object_ids: Vec<u32> = all.map(|(id, _)| id).collect();

        let mut tables: Vec<TableRef> = object_ids.iter().filter_map(|id| catalog.table(*id)).collect();
        tables.retain(|table| table.descriptor.is_resharded_by(job_id));
        object_ids.extend(details.module.iter().map(|module| module.id));
        Ok(Standing { catalog, tables, object_ids })
    }

    fn table_ids(&self) -> Vec<u32> {
        self.tables.iter().map(|table| table.id).collect()
    }

    /// `None`: all tables have been dropped.
    fn in_force(&self) -> Option<Side> {
        Some(self.tables.first()?.descriptor.reshard()?.in_force())
    }

    fn next_to_fill(&self) -> Option<&TableRef> {
        self.tables.iter().find(|table| table.descriptor.rewrite_stage() == Some(RewriteStage::WriteOnly))
    }
}

fn is_of_reshard(table: &TableDescriptor, details: &ReshardTables, job_id: u64) -> bool {
    table.reshard().is_some_and(|reshard| reshard.id == details.id_of_reshard(job_id))
}

/// Says what the next pass does. A recorded one that did something else is not resumed: its table has been dropped.
async fn announce_pass(worker: &Worker, filled_table_id: u32) -> SqlResult<()> {
    let announced = worker.update(|job| {
        worker.report(job);
        let rows_done = job.rows_done;
        if let Some(own) = job.reshard_mut().filter(|own| own.filled_table_id != filled_table_id) {
            (own.filled_table_id, own.rows_before_pass) = (filled_table_id, rows_done);
            record::end_pass(job, job.read_at);
        }
    });
    announced.await.map(drop)
}

/// Has the writers maintain the new shapes, and fills them.
async fn build(worker: &Worker, details: &ReshardTables) -> SqlResult<()> {
    let (cx, job_id) = (&worker.cx, worker.job.id);
    loop {
        let standing = Standing::read(cx, details, job_id).await?;
        if let Some(table) = standing.next_to_fill() {
            announce_pass(worker, table.id).await?;
            Box::pin(everywhere(worker, details, table.descriptor.primary.domiciles())).await?;
            // Writers do the same in both stages.
            worker.step_without_wait(&[table.id], |all| advance(all, job_id, RewriteStage::Filled)).await?;
            continue;
        }

        let next = match standing.tables.first().and_then(|table| table.descriptor.rewrite_stage()) {
            Some(RewriteStage::Declared) => {
                Box::pin(cut_new_shapes(cx, job_id, &standing.tables)).await;
                RewriteStage::DeleteOnly
            }
            Some(RewriteStage::DeleteOnly) => RewriteStage::WriteOnly,
            _ => return Ok(()),
        };
        worker.step(&standing.table_ids(), |all| advance(all, job_id, next)).await?;
    }
}

fn advance(descriptors: &mut Descriptors, job_id: u64, to: RewriteStage) {
    for rewrite in descriptors.tables().filter_map(|table| table.rewrite.as_mut()) {
        if rewrite.job_id == job_id && rewrite.stage() < to {
            rewrite.set_stage(to);
        }
    }
}

/// Gives the new indexes the first ranges that their buckets ask for. Nothing depends on it.
async fn cut_new_shapes(cx: &Context, job_id: u64, tables: &[TableRef]) {
    let change = |table: &TableRef| {
        let side =
            |side| Some(Descriptor::new(table.id, DescriptorKind::Table(table.descriptor.on_side(side)?)));
        DescriptorChange { id: table.id, before: side(Side::Old), after: side(Side::New) }
    };
    let changes: Vec<_> = tables.iter().map(change).collect();
    let cuts = NewCuts::of(&changes, &Default::default(), |_| false);
    if let Err(error) = cuts.split(&cx.db).await {
        tracing::warn!(job = job_id, code = %error.code(), "the new shapes of a reshard are cut only as they grow");
    }
}

/// Compares and switches filled shapes, as far as the goal asks for it.
async fn go_forward(worker: &Worker, details: &ReshardTables) -> SqlResult<()> {
    let (cx, job_id, goal) = (&worker.cx, worker.job.id, details.goal());
    let standing = Standing::read(cx, details, job_id).await?;
    let (Some(in_force), ids) = (standing.in_force(), standing.table_ids()) else { return Ok(()) };

    if in_force == Side::Old {
        let patience = if goal.switches() { Patience::Waits } else { Patience::GoesOn };
        standby::copy_shapes(worker, &ids, patience).await?;
    }
    if in_force == Side::Old || goal == Goal::Verify {
        let domiciles: BTreeSet<_> =
            standing.tables.iter().flat_map(|table| table.descriptor.primary.domiciles()).collect();
        announce_pass(worker, 0).await?;
        everywhere(worker, details, domiciles.into_iter().collect()).await?;
        worker.update(|job| job.reshard_mut().into_iter().for_each(|own| own.is_verified = true)).await?;
    }
    if !goal.switches() || details.was_switched {
        return Ok(());
    }

    switch(worker, details, Side::New).await?;
    if goal == Goal::Switch {
        let now = cx.now();
        let note_time = |all: &mut Descriptors| {
            let reshards = all.tables().filter_map(|table| table.reshard_mut());
            reshards.filter(|own| own.switched_at.is_zero()).for_each(|own| own.switched_at = now);
        };
        worker.step_without_wait(&ids, note_time).await?;
    }
    Ok(())
}

/// Puts one shape of all tables in force by one commit, with the module's version for it.
async fn switch(worker: &Worker, details: &ReshardTables, side: Side) -> SqlResult<()> {
    let (cx, job_id) = (&worker.cx, worker.job.id);
    let standing = Standing::read(cx, details, job_id).await?;
    if standing.in_force().is_none_or(|in_force| in_force == side) {
        return Ok(());
    }

    let switch_all = |all: &mut Descriptors| {
        all.tables().filter(|table| table.is_resharded_by(job_id)).for_each(|table| table.switch_to(side));
        module::switch_to(all, details, job_id, side);
    };
    worker.step_as(Manner::Switch, &standing.object_ids, switch_all).await?;

    // The shapes may have split at different keys during their fills.
    let cuts = NewCuts::of_grouped(details.database_id, &standing.table_ids());
    if let Err(error) = Box::pin(cuts.align(&cx.db, &cx.cache)).await {
        tracing::warn!(job = job_id, code = %error.code(), "resharded tables are cut alike only as they grow");
    }
    Ok(())
}

/// Takes the job out of the descriptors. If `goal` ends the reshard, the shape that is not in force goes too, and the eraser
/// collects it.
fn release(descriptors: &mut Descriptors, details: &ReshardTables, job_id: u64, goal: Goal) {
    for table in descriptors.tables().filter(|table| table.is_resharded_by(job_id)) {
        table.rewrite.take_if(|_| goal.ends());
        forget_job(table, job_id);
    }
    if descriptors.tables().any(|table| is_of_reshard(table, details, job_id)) {
        return;
    }

    // If its tables were dropped, no switch has taken the module along.
    if goal != Goal::Verify {
        module::switch_to(descriptors, details, job_id, if goal.switches() { Side::New } else { Side::Old });
    }
    module::forget_other(descriptors, details, job_id);
}
