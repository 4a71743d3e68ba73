//! The job that rewrites tables into their new shapes (`catalog::rewrite`) while others read and write them.
//!
//! ```text
//! Declared -> DeleteOnly -> WriteOnly -> (fill) -> Filled -> (check keys) -> Switching -> (check foreign keys) -> new shape
//! ```
//! All tables of the job take each step together. Nothing reads a new shape before the last step, so taking the job back only
//! forgets the new shapes. The eraser collects the indexes of whichever shape is left over.

use super::pass::{self, Part};
use super::store::KvCatalogStore;
use super::{errands, jobs, rewrite_rows, steps, validate_foreign_key};
use crate::seam::CatalogStore;
use catalog::job::{Job, RewriteTables, ValidateForeignKey};
use catalog::rewrite::RewriteStage;
use catalog::{Descriptor, DescriptorKind, TableDescriptor};
use futures::future::BoxFuture;
use planner::TableRef;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::references::endangered;
use tables::error::{SqlError, SqlResult, SqlState};

/// Goes on from the stage that the descriptors show.
///
/// # Errors
/// A row does not fit its new shape; others of the store.
pub async fn run(store: &Arc<KvCatalogStore>, job: &Job) -> SqlResult<()> {
    loop {
        let tables = tables_of(store, job.id).await?;
        let Some(stage) = tables.first().and_then(|table| table.descriptor.rewrite_stage()) else {
            return Ok(());
        };

        let next = match stage {
            RewriteStage::Draft | RewriteStage::Declared => {
                finish_earlier_jobs(store, &tables).await?;
                RewriteStage::DeleteOnly
            }
            RewriteStage::DeleteOnly => RewriteStage::WriteOnly,
            RewriteStage::WriteOnly => {
                in_all_domiciles(store, job, &tables).await?;
                RewriteStage::Filled
            }
            RewriteStage::Filled => {
                in_all_domiciles(store, job, &tables).await?;
                for table in &tables {
                    rewrite_rows::check_over_regions(&store.db, &Conversion::new(table)?).await?;
                }
                RewriteStage::Switching
            }
            RewriteStage::Switching => {
                let catalog = store.refresh().await?;
                let children: Vec<_> =
                    tables.iter().flat_map(|t| endangered(&catalog, t)).map(|(child, _)| child).collect();
                if !children.is_empty() {
                    in_all_domiciles(store, job, &children).await?;
                }
                return switch(store, job.id, &tables).await;
            }
        };

        let (ids, job_id) = (tables.iter().map(|table| table.id).collect::<Vec<_>>(), job.id);
        steps::step_on(store, &ids, steps::of_table(move |table| advance(table, job_id, next))).await?;
    }
}

/// Does the work of the present stage with the rows of one domicile.
///
/// # Errors
/// As `run`.
pub async fn work_in(store: &KvCatalogStore, job: &Job, part: Part) -> SqlResult<()> {
    for table in tables_of(store, part.job).await? {
        let conversion = Conversion::new(&table)?;
        match table.descriptor.rewrite_stage() {
            Some(RewriteStage::WriteOnly) => rewrite_rows::fill(&store.db, part, conversion).await?,
            Some(RewriteStage::Filled) => rewrite_rows::check_unique(&store.db, part, &conversion).await?,
            Some(RewriteStage::Switching) => check_foreign_keys(store, job, part, &table).await?,
            _ => {}
        }
    }
    Ok(())
}

/// Checks the foreign keys that the conversion of a table may break, by the catalog that the switch will make. Their writers wait
/// meanwhile (`session::rewrite`).
async fn check_foreign_keys(
    store: &KvCatalogStore,
    job: &Job,
    part: Part,
    table: &TableRef,
) -> SqlResult<()> {
    let present = store.refresh().await?;
    let mut switched = present.clone();
    for TableRef { id, descriptor, .. } in present.rewritten_tables() {
        if let Some(new) = descriptor.in_other_shape().filter(|_| is_of_job(&descriptor, job.id)) {
            Arc::make_mut(&mut switched).put(Descriptor::new(id, DescriptorKind::Table(new)));
        }
    }

    for (child, key) in endangered(&present, table) {
        // Two keys of one child would share the pass's position, so neither goes on from one.
        pass::forget_position(&store.db, part).await?;
        let details =
            ValidateForeignKey { table_id: child.id, constraint_oid: key.oid, ..Default::default() };
        validate_foreign_key::check_in(store, switched.clone(), job, part, &details).await?;
    }
    Ok(())
}

/// Lets the rewrite of a table end, if there is one, whether it succeeds or not. The future is boxed because a job calls this.
///
/// # Errors
/// 40001: it is paused, so the caller should be tried again.
pub fn finish(store: &Arc<KvCatalogStore>, table_id: u32) -> BoxFuture<'_, SqlResult<()>> {
    Box::pin(async move {
        let Some(rewrite) = steps::table(&store.db, table_id).await?.and_then(|table| table.rewrite) else {
            return Ok(());
        };
        // Whoever declared the rewrite hears how it ended.
        drop(jobs::run_to_end(store.clone(), rewrite.job_id).await);
        if tables_of(store, rewrite.job_id).await?.is_empty() {
            return Ok(());
        }
        Err(SqlError::new(
            SqlState::SERIALIZATION_FAILURE,
            format!("job {} has to end first", rewrite.job_id),
        ))
    })
}

/// Forgets the new shapes. `false`: it is too late, the tables have switched.
pub async fn revert(store: &Arc<KvCatalogStore>, job: &Job, details: &RewriteTables) -> SqlResult<bool> {
    let (tables, job_id) = (tables_of(store, job.id).await?, job.id);
    let ids: Vec<u32> = tables.iter().map(|table| table.id).collect();
    let forget = move |table: &mut TableDescriptor| {
        table.rewrite.take_if(|rewrite| rewrite.job_id == job_id).is_some() | steps::forget_job(job_id)(table)
    };
    steps::step_on(store, &ids, steps::of_table(forget)).await?;

    let first = steps::table(&store.db, details.first_table_id).await?;
    let is_back = first.is_none_or(|table| table.primary.id < details.first_index_id);
    if is_back {
        let unused: Vec<u32> =
            tables.iter().flat_map(|table| table.descriptor.sequences_of_other_shape()).collect();
        steps::step_on(store, &unused, |kind| match kind {
            DescriptorKind::Sequence(sequence) => !std::mem::replace(&mut sequence.dropped, true),
            _ => false,
        })
        .await?;
    }
    Ok(is_back)
}

fn is_of_job(table: &TableDescriptor, job_id: u64) -> bool {
    table.rewrite.as_ref().is_some_and(|rewrite| rewrite.job_id == job_id)
}

async fn tables_of(store: &KvCatalogStore, job_id: u64) -> SqlResult<Vec<TableRef>> {
    let mut tables = store.refresh().await?.rewritten_tables();
    tables.retain(|table| is_of_job(&table.descriptor, job_id));
    Ok(tables)
}

async fn in_all_domiciles(store: &Arc<KvCatalogStore>, job: &Job, tables: &[TableRef]) -> SqlResult<()> {
    let domiciles: BTreeSet<_> =
        tables.iter().flat_map(|table| table.descriptor.primary.domiciles()).collect();
    errands::everywhere(store, job, domiciles.into_iter().collect()).await
}

/// The future is boxed because a job runs other jobs here.
fn finish_earlier_jobs<'a>(
    store: &'a Arc<KvCatalogStore>,
    tables: &[TableRef],
) -> BoxFuture<'a, SqlResult<()>> {
    let rewrites = tables.iter().filter_map(|table| table.descriptor.rewrite.as_ref());
    let earlier: Vec<u64> = rewrites.flat_map(|rewrite| rewrite.after_jobs.clone()).collect();
    Box::pin(async move {
        for id in earlier {
            match jobs::run_to_end(store.clone(), id).await {
                // With its own code, the cancellation would count as a reason to try this job again.
                Err(error) if error.code() == SqlState::QUERY_CANCELED => {
                    let text = format!("job {id}, on which this change builds, was cancelled");
                    return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
                }
                ended => ended?,
            }
        }
        Ok(())
    })
}

fn advance(table: &mut TableDescriptor, job_id: u64, to: RewriteStage) -> bool {
    let Some(rewrite) = table.rewrite.as_mut().filter(|r| r.job_id == job_id && r.stage() < to) else {
        return false;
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
    true
}

/// Gives all tables their new shapes in one transaction, together with what follows for their sequences.
async fn switch(store: &Arc<KvCatalogStore>, job_id: u64, tables: &[TableRef]) -> SqlResult<()> {
    let mut ids: Vec<u32> = tables.iter().map(|table| table.id).collect();
    let columns = tables.iter().flat_map(|table| &table.descriptor.columns);
    ids.extend(columns.map(|column| column.owned_sequence).filter(|id| *id != 0));

    let tables: Arc<[TableRef]> = tables.into();
    // The tables come first. If another worker has taken the job back, their sequences must stay as they are.
    let switches = Arc::new(AtomicBool::new(false));
    let change = move |kind: &mut DescriptorKind| match kind {
        DescriptorKind::Table(table) => {
            let new = table.in_other_shape().filter(|_| is_of_job(table, job_id));
            switches.store(new.is_some(), Ordering::Relaxed);
            let Some(new) = new else { return false };
            *table = new;
            table.job_ids.retain(|id| *id != job_id);
            true
        }
        DescriptorKind::Sequence(sequence) if switches.load(Ordering::Relaxed) => {
            let owner = tables.iter().find(|table| table.id == sequence.owned_by_table);
            owner.is_some_and(|TableRef { descriptor: old, .. }| {
                old.rewrite.as_ref().is_some_and(|rewrite| sequence.follow_column(old, &rewrite.other))
            })
        }
        _ => false,
    };
    steps::last_step_on(store, &ids, job_id, change).await
}
