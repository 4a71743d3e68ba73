//! What jobs do to descriptors: one state after the other.
//!
//! ```text
//! index    DeleteOnly -> WriteOnly -> backfill -> Public
//! primary  the same, and the old one: Public -> WriteOnly -> gone
//! column   WriteOnly -> (fill) -> Public  dropping: WriteOnly -> gone
//! drop     WriteOnly -> gone
//! region   closed -> open                  dropping: closed -> found empty -> gone
//! policy   both must accept -> (ask about all rows) -> in force -> (move rows) -> old one gone
//! module   (ask about all rows) -> both must agree -> (ask) -> new one in force -> (move rows) -> old one gone
//! each arrow: one transaction, then wait until no router is at an older version
//! ```

use super::backfill;
use super::editor;
use super::fill_column;
use super::jobs;
use super::place_rows;
use super::regions;
use super::replace_module;
use super::rewrite_tables;
use super::store::KvCatalogStore;
use super::validate_foreign_key;
use crate::seam::CatalogStore;
use catalog::{
    ColumnDescriptor, Descriptor, DescriptorKind, IndexDescriptor, ResidencyStage, TableDescriptor,
    descriptor::ElementState,
    job::{Job, JobDetails},
    reserved,
};
use kv::{Key, request::WaitPolicy};
use prost::Message;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};
use tokio::time::Instant;
use txn::{Db, TxnError};

/// The table as it stands now; `None` if it was dropped.
pub async fn table(db: &Db, id: u32) -> SqlResult<Option<TableDescriptor>> {
    let Some(bytes) = db.get(reserved::descriptor_key(id)).await? else { return Ok(None) };
    match Descriptor::decode_checked(id, &bytes)?.kind {
        Some(DescriptorKind::Table(t)) if !t.dropped => Ok(Some(t)),
        _ => Ok(None),
    }
}

/// One step: changes the table in one transaction, then waits until no router uses an older version. `change` must do
/// nothing the second time (it says whether it changed something): a worker may die between the two.
pub async fn step(
    store: &Arc<KvCatalogStore>,
    table_id: u32,
    change: impl Fn(&mut TableDescriptor) -> bool + Send + Sync + Clone + 'static,
) -> SqlResult<()> {
    step_on(store, &[table_id], of_table(change)).await
}
/// The step that makes what a job does final. One that somebody wants to stop does not get there: its worker ends it here, unless it is
/// to go on before the worker has heard of that.
pub async fn last_step(
    store: &Arc<KvCatalogStore>,
    table_id: u32,
    job: u64,
    change: impl Fn(&mut TableDescriptor) -> bool + Send + Sync + Clone + 'static,
) -> SqlResult<()> {
    last_step_on(store, &[table_id], job, of_table(change)).await
}
/// A last step for whatever has these ids.
pub async fn last_step_on(
    store: &Arc<KvCatalogStore>,
    ids: &[u32],
    job: u64,
    change: impl Fn(&mut DescriptorKind) -> bool + Send + Sync + Clone + 'static,
) -> SqlResult<()> {
    while !edit(store, ids, Some(job), change.clone()).await? {
        store.wishes.notify_waiters();
        tokio::time::sleep(jobs::WATCH).await;
    }
    Ok(())
}
pub fn of_table(
    change: impl Fn(&mut TableDescriptor) -> bool + Send + Sync + Clone + 'static,
) -> impl Fn(&mut DescriptorKind) -> bool + Send + Sync + Clone + 'static {
    move |kind| match kind {
        DescriptorKind::Table(table) => !table.dropped && change(table),
        _ => false,
    }
}
/// A step for whatever has these ids.
pub async fn step_on(
    store: &Arc<KvCatalogStore>,
    ids: &[u32],
    change: impl Fn(&mut DescriptorKind) -> bool + Send + Sync + Clone + 'static,
) -> SqlResult<()> {
    edit(store, ids, None, change).await.map(drop)
}
/// `false`: somebody wants `job` to stop, and nothing has changed.
async fn edit(
    store: &Arc<KvCatalogStore>,
    ids: &[u32],
    job: Option<u64>,
    change: impl Fn(&mut DescriptorKind) -> bool + Send + Sync + Clone + 'static,
) -> SqlResult<bool> {
    let begun = Instant::now();
    let counter = reserved::catalog_version_key();
    let descriptors = ids.iter().map(|id| reserved::descriptor_key(*id));
    let keys: Arc<[Key]> =
        std::iter::once(counter).chain(descriptors).chain(job.map(reserved::job_key)).collect();
    let wanted: Arc<[u32]> = ids.into();
    let version = store
        .db
        .run(Default::default(), move |txn| {
            let (change, keys, ids) = (change.clone(), keys.clone(), wanted.clone());
            async move {
                let mut found = txn.get_many_for_update(&keys, WaitPolicy::Block).await?;
                let job = job.and_then(|_| found.pop()?.value);
                if job.is_some_and(|row| jobs::is_to_stop(&row)) {
                    return Ok(None);
                }
                let mut found = found.into_iter();
                let counter = found.next().and_then(|r| r.value);
                let old = counter.and_then(|b| editor::counter_value(&b).ok()).unwrap_or(0);
                let mut new = old;
                for ((id, key), stored) in ids.iter().zip(&keys[1..]).zip(found) {
                    let descriptor = stored.value.and_then(|b| Descriptor::decode_checked(*id, &b).ok());
                    let Some(mut descriptor) = descriptor else { continue };
                    if !descriptor.kind.as_mut().is_some_and(&change) {
                        continue;
                    }
                    descriptor.version += 1;
                    txn.put(key.clone(), descriptor.encode_to_vec()).await?;
                    new = old + 1;
                }
                if new != old {
                    txn.put(keys[0].clone(), new.to_be_bytes().to_vec()).await?;
                }
                Ok::<_, TxnError>(Some(new))
            }
        })
        .await?;
    let Some(version) = version else { return Ok(false) };
    let edited = begun.elapsed();
    store.wait_for_older(version).await?;
    tracing::debug!(?ids, version, ?edited, whole = ?begun.elapsed(), "a step of a job is everybody's");
    Ok(true)
}

/// An index, and those that are built with it to refer to it.
fn built_with(table: &mut TableDescriptor, id: u32) -> impl Iterator<Item = &mut IndexDescriptor> {
    table.indexes.iter_mut().chain(&mut table.new_primary).filter(move |i| i.id == id || i.primary_id == id)
}

/// Moves an index from one state to the next, if it is there.
fn advance_index(
    id: u32,
    from: ElementState,
    to: ElementState,
) -> impl Fn(&mut TableDescriptor) -> bool + Clone {
    move |table| {
        let mut changed = false;
        for index in built_with(table, id).filter(|i| i.state == from as i32) {
            index.state = to as i32;
            changed = true;
        }
        changed
    }
}

pub fn forget_job(job_id: u64) -> impl Fn(&mut TableDescriptor) -> bool + Send + Sync + Clone {
    move |table| {
        let before = table.job_ids.len();
        table.job_ids.retain(|j| *j != job_id);
        let change = table.residency_change.take_if(|change| change.job_id == job_id);
        change.is_some() || table.job_ids.len() != before
    }
}

pub async fn run(store: &Arc<KvCatalogStore>, job: &Job) -> SqlResult<()> {
    use ElementState::{DeleteOnly, Public, WriteOnly};
    // Whatever version the statement itself made must be everybody's first.
    match jobs::is_new(store, job) {
        true => store.settle().await?,
        false => store.wait_for_older(store.refresh().await?.version).await?,
    }
    match &job.details {
        Some(JobDetails::BuildIndex(build)) => {
            let (table_id, index_id) = (build.table_id, build.index_id);
            let (advance, added) = (advance_index(index_id, DeleteOnly, WriteOnly), build.added_column_id);
            let asked = place_rows::ask_first(store, job, build).await?;
            step(store, table_id, move |t| {
                let change =
                    t.residency_change.as_mut().filter(|c| asked && c.stage() == ResidencyStage::Ask);
                let noted = change.map(|change| change.stage = ResidencyStage::Asked as i32).is_some();
                let added = t.columns.iter_mut().find(|c| c.id == added && !c.is_public());
                let shown = added.map(|c| c.state = Public as i32).is_some();
                advance(t) | shown | noted
            })
            .await?;
            backfill::fill(store, job, build).await?;
            let forget = forget_job(job.id);
            if !build.new_primary {
                let advance = advance_index(index_id, WriteOnly, Public);
                return last_step(store, table_id, job.id, move |t| advance(t) | forget(t)).await;
            }
            last_step(store, table_id, job.id, move |t| swap_primary(t, index_id)).await?;
            step(store, table_id, move |t| forget_old_primary(t, index_id) | forget(t)).await
        }
        Some(JobDetails::DropIndex(drop)) => {
            let (index_id, forget) = (drop.index_id, forget_job(job.id));
            step(store, drop.table_id, move |t| {
                t.indexes.retain(|i| i.id != index_id);
                forget(t)
            })
            .await
        }
        Some(JobDetails::AdvanceColumn(advance)) => {
            let (column_id, forget) = (advance.column_id, forget_job(job.id));
            if advance.dropping {
                return step(store, advance.table_id, move |t| {
                    t.columns.retain(|c| c.id != column_id);
                    forget(t)
                })
                .await;
            }
            fill_column::fill(store, job, advance).await?;
            last_step(store, advance.table_id, job.id, move |t| {
                t.columns
                    .iter_mut()
                    .filter(|c| c.id == column_id && !c.is_leaving())
                    .for_each(|c| c.state = Public as i32);
                forget(t)
            })
            .await
        }
        Some(JobDetails::Validate(validate)) => {
            backfill::validate(store, job, validate).await?;
            let (oid, forget) = (validate.constraint_oid, forget_job(job.id));
            last_step(store, validate.table_id, job.id, move |t| {
                t.checks.iter_mut().filter(|c| c.oid == oid).for_each(|c| c.not_valid = false);
                forget(t)
            })
            .await
        }
        Some(JobDetails::ValidateForeignKey(key)) => validate_foreign_key::run(store, job, key).await,
        Some(JobDetails::ChangeRegion(change)) => regions::change(store, job, change).await,
        Some(JobDetails::PlaceRows(place)) => {
            place_rows::place(store, job, place).await?;
            let settle = place_rows::settle(job.id, Some(ResidencyStage::Move));
            last_step(store, place.table_id, job.id, settle).await
        }
        Some(JobDetails::ReplaceModule(replace)) => replace_module::replace(store, job, replace).await,
        Some(JobDetails::RewriteTables(_)) => rewrite_tables::run(store, job).await,
        None => Err(unknown_kind(job)),
    }
}

pub fn unknown_kind(job: &Job) -> SqlError {
    SqlError::unsupported(format!("job {} is of a kind that this version does not know", job.id))
}

/// The new primary index takes the place of the old one, and the indexes that refer to it those of their predecessors.
/// What was replaced is kept right for readers at the version before.
pub fn swap_primary(table: &mut TableDescriptor, index_id: u32) -> bool {
    let Some(new) = table.new_primary.take_if(|p| p.id == index_id) else { return false };
    let mut old = std::mem::replace(&mut table.primary, new);
    let old_id = old.id;
    old.retire();
    table.domicile_id = table.primary.domicile_id;
    table.primary.state = ElementState::Public as i32;
    table.new_primary = Some(old);
    let indexes = &mut table.indexes;
    for at in 0..indexes.len() {
        if indexes[at].primary_id != index_id {
            continue;
        }
        let replaced = std::mem::take(&mut indexes[at].replaces);
        indexes[at].primary_id = 0;
        indexes[at].state = ElementState::Public as i32;
        if let Some(before) = indexes.iter().position(|i| i.id == replaced) {
            let [new, old] =
                indexes.get_disjoint_mut([at, before]).expect("an index does not replace itself");
            new.name = old.retire();
            new.constraint = std::mem::take(&mut old.constraint);
            std::mem::swap(&mut new.oid, &mut old.oid);
            old.primary_id = old_id;
        }
    }
    true
}

/// What the swap has replaced goes, with the hidden row id.
pub fn forget_old_primary(table: &mut TableDescriptor, index_id: u32) -> bool {
    if table.primary.id != index_id {
        return false;
    }
    // A worker before this one may have done so, and the next job has begun to build: its index is a later one.
    let Some(old) = table.new_primary.take_if(|other| other.id < index_id) else { return false };
    table.indexes.retain(|i| i.primary_id != old.id);
    let in_key = |index: &IndexDescriptor, id: u32| index.columns.iter().any(|k| k.column_id == id);
    let primary = &table.primary;
    table.columns.retain(|c| !c.hidden || old.constraint || !in_key(&old, c.id) || in_key(primary, c.id));
    true
}

/// Ends a change whose last step is done: queries go by what it has made, which is not taken away any more. `false`: it is not so far.
async fn end_public(store: &Arc<KvCatalogStore>, job: &Job) -> SqlResult<bool> {
    let forget = forget_job(job.id);
    match &job.details {
        Some(JobDetails::BuildIndex(build)) => {
            let Some(t) = table(&store.db, build.table_id).await? else { return Ok(false) };
            let id = build.index_id;
            let is_public = |i: &IndexDescriptor| i.id == id && i.is_public();
            let ends = is_public(&t.primary) || t.indexes.iter().any(is_public);
            if ends {
                step(store, build.table_id, move |t| forget_old_primary(t, id) | forget(t)).await?;
            }
            Ok(ends)
        }
        Some(JobDetails::AdvanceColumn(advance)) if !advance.dropping => {
            let Some(t) = table(&store.db, advance.table_id).await? else { return Ok(false) };
            let ends = t.column(advance.column_id).is_some_and(ColumnDescriptor::is_public);
            if ends {
                step(store, advance.table_id, forget).await?;
            }
            Ok(ends)
        }
        _ => Ok(false),
    }
}

/// Takes a failed or cancelled change back. `false`: it is too late, and all of it is done now.
pub async fn revert(store: &Arc<KvCatalogStore>, job: &Job) -> SqlResult<bool> {
    match &job.details {
        Some(JobDetails::BuildIndex(build)) => {
            let index_id = build.index_id;
            let back = advance_index(index_id, ElementState::WriteOnly, ElementState::DeleteOnly);
            step(store, build.table_id, back).await?;
            // The job may have been cut off in the middle of its last step: from here on that cannot be done any more, or it has been.
            if end_public(store, job).await? {
                return Ok(false);
            }
            let undone = build.clone();
            step(store, build.table_id, move |t| {
                let before = t.indexes.len();
                t.indexes.retain(|i| i.id != index_id && i.primary_id != index_id);
                let gone = t.new_primary.take_if(|p| p.id == index_id).is_some() || t.indexes.len() != before;
                if gone {
                    let made = t.columns.iter_mut().filter(|c| undone.made_not_null.contains(&c.id));
                    made.for_each(|c| c.not_null = false);
                    t.columns.retain(|c| undone.added_column_id == 0 || c.id != undone.added_column_id);
                    if let Some(old) = &undone.old_locality {
                        t.locality = old.clone();
                        // The policy that was to follow has no place in it.
                        let follower = t.residency_change.take().map(|change| change.job_id);
                        t.job_ids.retain(|id| Some(*id) != follower);
                    }
                }
                gone
            })
            .await?;
            step(store, build.table_id, forget_job(job.id)).await
        }
        Some(JobDetails::AdvanceColumn(advance)) if !advance.dropping => {
            let column_id = advance.column_id;
            step(store, advance.table_id, move |t| {
                let before = t.columns.len();
                t.columns.retain(|c| c.id != column_id || c.is_public());
                let is_gone = t.columns.len() != before;
                // The same transaction may have indexed it.
                t.indexes.retain(|index| !is_gone || !index.holds_column(column_id));
                is_gone
            })
            .await?;
            if end_public(store, job).await? {
                return Ok(false);
            }
            step(store, advance.table_id, forget_job(job.id)).await
        }
        Some(JobDetails::Validate(validate)) if validate.keeps_constraint => {
            step(store, validate.table_id, forget_job(job.id)).await
        }
        Some(JobDetails::Validate(validate)) => {
            let (oid, column_id) = (validate.constraint_oid, validate.column_id);
            step(store, validate.table_id, move |t| {
                let before = t.checks.len();
                t.checks.retain(|c| c.oid != oid);
                let column = t.columns.iter_mut().find(|c| c.id == column_id && c.not_null);
                let was_not_null = column.map(|c| c.not_null = false).is_some();
                was_not_null || t.checks.len() != before
            })
            .await?;
            step(store, validate.table_id, forget_job(job.id)).await
        }
        Some(JobDetails::ValidateForeignKey(key)) => validate_foreign_key::revert(store, key).await,
        Some(JobDetails::ChangeRegion(change)) => return regions::revert(store, job, change).await,
        Some(JobDetails::PlaceRows(place)) => {
            let is_back = place_rows::revert(store, job, place).await?;
            step(store, place.table_id, forget_job(job.id)).await?;
            return Ok(is_back);
        }
        Some(JobDetails::ReplaceModule(replace)) => return replace_module::revert(store, job, replace).await,
        Some(JobDetails::RewriteTables(tables)) => return rewrite_tables::revert(store, job, tables).await,
        // What is half gone goes on going.
        Some(JobDetails::DropIndex(_) | JobDetails::AdvanceColumn(_)) => {
            return run(store, job).await.map(|()| false);
        }
        None => Ok(()),
    }
    .map(|()| true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_that_is_done_again_leaves_the_next_job_alone() {
        let index = |id| IndexDescriptor { id, ..Default::default() };
        let table =
            |new| TableDescriptor { primary: index(2), new_primary: Some(index(new)), ..Default::default() };
        let (mut replaced, mut building) = (table(1), table(3));
        assert!(forget_old_primary(&mut replaced, 2) && replaced.new_primary.is_none());
        assert!(!forget_old_primary(&mut building, 2) && building.new_primary.is_some());
    }
}
