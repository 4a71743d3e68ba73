//! The job that rewrites tables into their new shapes (`catalog::rewrite`) while others read and write them.
//!
//! ```text
//! Declared -> DeleteOnly -> WriteOnly -> (fill) -> Filled -> (check keys) -> [Switching -> (check foreign keys)] -> new shape
//! ```
//! Only a job from before the upgrade to 0.4 has several tables, or needs the part in brackets.
//!
//! All tables of the job take each step together. Nothing reads a new shape before the last step, so taking the job back only
//! forgets the new shapes. The eraser collects the indexes of whichever shape is left over.

use super::{foreign_key, rewrite_rows};
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::kind::{JobKind, RowWork, TakenBack, forget_job};
use crate::jobs::pass;
use crate::jobs::pass::Part;
use crate::jobs::standby::{self, Patience};
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::publish::Manner;
use catalog::job::{RewriteTables, ValidateForeignKey};
use catalog::rewrite::RewriteStage;
use catalog::{Descriptor, DescriptorKind, Feature, TableDescriptor};
use futures::future::BoxFuture;
use planner::TableRef;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::references::endangered;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;

impl JobKind for RewriteTables {
    fn objects(&self) -> Vec<u32> {
        vec![self.first_table_id]
    }

    fn row_work(&self) -> RowWork {
        RowWork::Rewrite
    }

    fn last_step_objects<'a>(&'a self, cx: &'a Context, job_id: u64) -> BoxFuture<'a, SqlResult<Vec<u32>>> {
        Box::pin(async move {
            let (_, tables) = tables_of(cx, self, job_id).await?;
            let columns = tables.iter().flat_map(|table| &table.descriptor.columns);
            let sequences = columns.map(|column| column.owned_sequence).filter(|id| *id != 0);
            Ok(tables.iter().map(|table| table.id).chain(sequences).collect())
        })
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (cx, job_id) = (&worker.cx, worker.job.id);
            loop {
                let (catalog, tables) = tables_of(cx, self, job_id).await?;
                let Some(stage) = tables.first().and_then(|table| table.descriptor.rewrite_stage()) else {
                    return Ok(());
                };

                let next = match stage {
                    RewriteStage::Draft | RewriteStage::Declared => {
                        finish_earlier_jobs(worker, &tables).await?;
                        RewriteStage::DeleteOnly
                    }
                    RewriteStage::DeleteOnly => RewriteStage::WriteOnly,
                    RewriteStage::WriteOnly => {
                        in_all_domiciles(worker, self, &tables).await?;
                        RewriteStage::Filled
                    }
                    RewriteStage::Filled => {
                        in_all_domiciles(worker, self, &tables).await?;
                        for table in &tables {
                            rewrite_rows::check_over_regions(cx, &Conversion::new(table)?).await?;
                        }

                        let keeps_keys = tables.iter().all(|table| endangered(&catalog, table).is_empty());
                        if keeps_keys && catalog.cluster_version.allows(Feature::IndependentChanges) {
                            let ids: Vec<u32> = tables.iter().map(|table| table.id).collect();
                            return standby::copy_shapes(worker, &ids, Patience::Waits).await;
                        }
                        RewriteStage::Switching
                    }
                    RewriteStage::Switching => {
                        let children: Vec<_> = tables
                            .iter()
                            .flat_map(|t| endangered(&catalog, t))
                            .map(|(child, _)| child)
                            .collect();
                        if !children.is_empty() {
                            in_all_domiciles(worker, self, &children).await?;
                        }
                        return Ok(());
                    }
                };

                let ids: Vec<u32> = tables.iter().map(|table| table.id).collect();
                worker.step(&ids, |all| all.tables().for_each(|table| advance(table, job_id, next))).await?;
            }
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (catalog, tables) = tables_of(cx, self, part.job).await?;
            for table in tables {
                let conversion = Conversion::new(&table)?;
                match table.descriptor.rewrite_stage() {
                    Some(RewriteStage::WriteOnly) => rewrite_rows::fill(cx, part, conversion).await?,
                    Some(RewriteStage::Filled) => rewrite_rows::check_unique(cx, part, &conversion).await?,
                    Some(RewriteStage::Switching) => check_foreign_keys(cx, &catalog, part, &table).await?,
                    _ => {}
                }
            }
            Ok(())
        })
    }

    /// Gives all tables their new shapes, together with what follows for their sequences.
    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        let mut switched = BTreeMap::new();
        for id in Vec::from_iter(descriptors.0.keys().copied()) {
            let Some(table) = descriptors.table(id).filter(|table| is_of_job(table, job_id)) else {
                continue;
            };
            let Some(new) = table.in_other_shape() else { continue };
            switched.insert(id, std::mem::replace(table, new));
            forget_job(table, job_id);
        }

        for object in descriptors.0.values_mut() {
            if let DescriptorKind::Sequence(sequence) = object
                && let Some(old) = switched.get(&sequence.owned_by_table)
                && let Some(rewrite) = &old.rewrite
            {
                sequence.follow_column(old, &rewrite.other);
            }
        }
    }

    fn last_step_manner(&self) -> Manner {
        Manner::Switch
    }

    /// Forgets the new shapes, and drops the sequences that only these use.
    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let job_id = worker.job.id;
            let (_, tables) = tables_of(&worker.cx, self, job_id).await?;
            let mut ids: Vec<u32> = tables.iter().map(|table| table.id).collect();
            ids.extend(tables.iter().flat_map(|table| table.descriptor.sequences_of_other_shape()));

            let forget = |object: &mut DescriptorKind| match object {
                DescriptorKind::Table(table) => {
                    table.rewrite.take_if(|rewrite| rewrite.job_id == job_id);
                    forget_job(table, job_id);
                }
                DescriptorKind::Sequence(sequence) => sequence.dropped = true,
                _ => {}
            };
            worker.step_without_wait(&ids, |all| all.0.values_mut().for_each(forget)).await?;

            let first = worker.cx.table(self.first_table_id).await?;
            let has_switched =
                tables.is_empty() && first.is_some_and(|table| table.primary.id >= self.first_index_id);
            Ok(if has_switched { TakenBack::TooLate } else { TakenBack::Yes })
        })
    }
}

/// Checks the foreign keys that the conversion of a table may break, by the catalog that the switch will make. Their writers wait
/// meanwhile (`session::ddl::rewrite`).
async fn check_foreign_keys(
    cx: &Context,
    present: &Arc<CatalogSnapshot>,
    part: &Part,
    table: &TableRef,
) -> SqlResult<()> {
    let mut switched = present.clone();
    for TableRef { id, descriptor, .. } in present.rewritten_tables() {
        if let Some(new) = descriptor.in_other_shape().filter(|_| is_of_job(&descriptor, part.job)) {
            Arc::make_mut(&mut switched).put(Descriptor::new(id, DescriptorKind::Table(new)));
        }
    }

    for (child, key) in endangered(present, table) {
        // Two keys of one child would share the pass's position, so neither goes on from one.
        pass::forget_position(&cx.db, part).await?;
        let details =
            ValidateForeignKey { table_id: child.id, constraint_oid: key.oid, ..Default::default() };
        foreign_key::check_in(cx, switched.clone(), part, &details).await?;
    }
    Ok(())
}

fn is_of_job(table: &TableDescriptor, job_id: u64) -> bool {
    table.rewrite.as_ref().is_some_and(|rewrite| rewrite.job_id == job_id)
}

/// The newest catalog of the job's database, and the tables in it that the job has not switched yet.
async fn tables_of(
    cx: &Context,
    details: &RewriteTables,
    job_id: u64,
) -> SqlResult<(Arc<CatalogSnapshot>, Vec<TableRef>)> {
    // The eraser keeps the descriptor of a dropped table as long as it has a job.
    let Some(DescriptorKind::Table(first)) = cx.object(details.first_table_id).await? else {
        return Ok((cx.cache.refresh().await?, Vec::new()));
    };

    let catalog = cx.cache.with_database(first.database_id).await?;
    let mut tables = catalog.rewritten_tables();
    tables.retain(|table| is_of_job(&table.descriptor, job_id));
    Ok((catalog, tables))
}

async fn in_all_domiciles(worker: &Worker, kind: &RewriteTables, tables: &[TableRef]) -> SqlResult<()> {
    let domiciles: BTreeSet<_> =
        tables.iter().flat_map(|table| table.descriptor.primary.domiciles()).collect();
    everywhere(worker, kind, domiciles.into_iter().collect()).await
}

async fn finish_earlier_jobs(worker: &Worker, tables: &[TableRef]) -> SqlResult<()> {
    let rewrites = tables.iter().filter_map(|table| table.descriptor.rewrite.as_ref());
    let earlier: Vec<u64> = rewrites.flat_map(|rewrite| rewrite.after_jobs.clone()).collect();

    for id in earlier {
        match worker.finish_other(id).await {
            // With its own code, the cancellation would count as a reason to try this job again.
            Err(error) if error.code() == SqlState::QUERY_CANCELED => {
                let text = format!("job {id}, on which this change builds, was cancelled");
                return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
            }
            ended => ended?,
        }
    }
    Ok(())
}

fn advance(table: &mut TableDescriptor, job_id: u64, to: RewriteStage) {
    let Some(rewrite) = table.rewrite.as_mut().filter(|r| r.job_id == job_id && r.stage() < to) else {
        return;
    };
    rewrite.set_stage(to);

    if to == RewriteStage::DeleteOnly {
        // The indexes of the draft may hold its transaction's private copy.
        table.next_index_id = rewrite.other.renumber_indexes(table.next_index_id);
        // Earlier jobs may have validated constraints since the draft was made.
        for check in &mut rewrite.other.checks {
            check.not_valid &= !table.checks.iter().any(|old| old.oid == check.oid && !old.not_valid);
        }
    }
}
