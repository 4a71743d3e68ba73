//! The job that builds an index, or a new primary index with successors of all others.
//!
//! ```text
//! index     DeleteOnly -> WriteOnly -> (fill) -> Public
//! primary   the same, and then the old one: WriteOnly -> gone
//! ```
//! If the table becomes REGIONAL BY ROW for a policy, that is first asked about all rows.

use super::fill_index::{self, Fill};
use super::left_rows::{self, Sides};
use super::move_rows::{self, Candidate};
use super::place_rows;
use crate::jobs::context::Context;
use crate::jobs::everywhere::everywhere;
use crate::jobs::failure;
use crate::jobs::kind::{JobKind, RowWork, TakenBack, forget_job};
use crate::jobs::pass::Part;
use crate::jobs::standby;
use crate::jobs::step::Descriptors;
use crate::jobs::worker::Worker;
use crate::publish::Users;
use catalog::descriptor::ElementState;
use catalog::job::BuildIndex;
use catalog::{IndexDescriptor, ResidencyStage, TableDescriptor};
use futures::future::BoxFuture;
use tables::error::SqlResult;

impl JobKind for BuildIndex {
    fn objects(&self) -> Vec<u32> {
        vec![self.table_id]
    }

    fn row_work(&self) -> RowWork {
        if self.new_primary { RowWork::Rewrite } else { RowWork::Index }
    }

    fn awaited_users(&self) -> Users {
        if self.new_primary { Users::All } else { Users::Writers }
    }

    fn prepare<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (cx, id) = (&worker.cx, self.table_id);
            if self.new_primary
                && let Some(table) = cx.table(id).await?
                && policy_to_ask(&table, self).is_some()
            {
                place_rows::ask_everywhere(worker, self, table.primary.domiciles()).await?;
            }
            for marks in Box::pin(Sides::of_job(cx, self)).await?.entered {
                Box::pin(marks.commit_for_job(&cx.db, id, worker.job.id)).await?;
            }
            worker.step_table(id, |table| let_writers_fill(table, self)).await?;

            let table = cx.table(id).await?.ok_or_else(|| failure::table_gone(id))?;
            let domiciles = table.primary.domiciles();
            let Some(fill) = Fill::new(table, self)? else { return Ok(()) };
            everywhere(worker, self, domiciles).await?;
            Box::pin(fill_index::check_exclusions(worker, self, &fill)).await?;
            fill_index::check_over_regions(worker, id, &fill).await?;

            if self.new_primary {
                standby::copy_new_primary(worker, id, self.index_id).await?;
            }
            Ok(())
        })
    }

    fn work_in<'a>(&'a self, cx: &'a Context, part: &'a Part) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let id = self.table_id;
            let table = cx.table(id).await?.ok_or_else(|| failure::table_gone(id))?;
            if table.primary.id == self.index_id {
                let left = Sides::of_job(cx, self).await?.left;
                let Some(marks) = left.into_iter().find(|own| own.domicile == part.domicile) else {
                    return Ok(());
                };
                return left_rows::mark(cx, id, &table, marks).await;
            }
            if let Some(policy) = policy_to_ask(&table, self) {
                let catalog = cx.cache.with_database(table.database_id).await?;
                let table = catalog.table(id).ok_or_else(|| failure::table_gone(id))?;
                return move_rows::run_in(cx, part, catalog, &table, Some(Candidate::Policy(policy))).await;
            }

            let Some(fill) = Fill::new(table, self)? else { return Ok(()) };
            fill_index::fill_in(cx, part, fill).await
        })
    }

    fn last_step(&self, job_id: u64, descriptors: &mut Descriptors) {
        let Some(table) = descriptors.table(self.table_id) else { return };
        if self.new_primary {
            swap_primary(table, self.index_id);
        } else {
            advance(table, self.index_id, ElementState::WriteOnly, ElementState::Public);
            forget_job(table, job_id);
        }
    }

    fn clean_up<'a>(&'a self, worker: &'a Worker) -> Option<BoxFuture<'a, SqlResult<()>>> {
        self.new_primary.then(|| Box::pin(remove_replaced(worker, self)) as _)
    }

    fn take_back<'a>(&'a self, worker: &'a Worker) -> BoxFuture<'a, SqlResult<TakenBack>> {
        Box::pin(async move {
            let table = worker.cx.table(self.table_id).await?;
            if table.is_some_and(|table| table.index(self.index_id).is_some_and(IndexDescriptor::is_public)) {
                remove_replaced(worker, self).await?;
                return Ok(TakenBack::TooLate);
            }

            // No reader has used the index, so it does not matter that some writers go on filling it.
            let remove = |all: &mut Descriptors| {
                let Some(table) = all.table(self.table_id) else { return };
                remove_unfinished(table, self);
                forget_job(table, worker.job.id);
            };
            worker.step_without_wait(&self.objects(), remove).await?;
            Ok(TakenBack::Yes)
        })
    }
}

/// The policy that is to have its say in the table once `build` has made that REGIONAL BY ROW, unless it has been asked.
fn policy_to_ask(table: &TableDescriptor, build: &BuildIndex) -> Option<String> {
    let builds = table.new_primary.as_ref().is_some_and(|p| p.id == build.index_id);
    let change = table.residency_change.as_ref().filter(|c| builds && c.stage() == ResidencyStage::Ask);
    change.and_then(|c| c.generated_sql.clone())
}

fn let_writers_fill(table: &mut TableDescriptor, build: &BuildIndex) {
    if policy_to_ask(table, build).is_some()
        && let Some(change) = &mut table.residency_change
    {
        change.set_stage(ResidencyStage::Asked);
    }
    if let Some(region) = table.columns.iter_mut().find(|column| column.id == build.added_column_id) {
        region.set_state(ElementState::Public);
    }
    advance(table, build.index_id, ElementState::DeleteOnly, ElementState::WriteOnly);
}

/// Moves an index to the next state, and with it those that are built to refer to it.
fn advance(table: &mut TableDescriptor, id: u32, from: ElementState, to: ElementState) {
    for index in table.indexes.iter_mut().chain(table.new_primary.as_deref_mut()) {
        if (index.id == id || index.primary_id == id) && index.element_state() == from {
            index.set_state(to);
        }
    }
}

/// Takes out the index and all that its statement has changed for it.
fn remove_unfinished(table: &mut TableDescriptor, build: &BuildIndex) {
    let id = build.index_id;
    if table.index(id).is_none() {
        return;
    }

    table.indexes.retain(|index| index.id != id && index.primary_id != id);
    table.new_primary.take_if(|primary| primary.id == id);
    table.columns.iter_mut().filter(|c| build.made_not_null.contains(&c.id)).for_each(|c| c.not_null = false);
    table.columns.retain(|column| column.id != build.added_column_id);

    if let Some(old) = &build.old_locality {
        table.locality = old.clone();
        // The policy that was to follow has no place in it.
        if let Some(follower) = table.residency_change.take() {
            forget_job(table, follower.job_id);
        }
    }
}

async fn remove_replaced(worker: &Worker, build: &BuildIndex) -> SqlResult<()> {
    worker.wait_for_older(&build.objects()).await?;
    let Sides { left, entered } = Box::pin(Sides::of_job(&worker.cx, build)).await?;
    if !left.is_empty() {
        Box::pin(everywhere(worker, build, left.iter().map(|marks| marks.domicile).collect())).await?;
    }
    for marks in entered {
        Box::pin(marks.withdraw(&worker.cx.db, build.table_id, worker.job.id)).await?;
    }

    let remove = |all: &mut Descriptors| {
        let Some(table) = all.table(build.table_id) else { return };
        forget_old_primary(table, build.index_id);
        forget_job(table, worker.job.id);
    };
    worker.step_without_wait(&build.objects(), remove).await
}

/// The new primary index takes the place of the old one, and the indexes that refer to it those of their predecessors.
/// What was replaced is kept right for readers at the version before.
pub fn swap_primary(table: &mut TableDescriptor, index_id: u32) -> bool {
    let Some(new) = table.new_primary.take_if(|p| p.id == index_id) else { return false };
    let mut old = std::mem::replace(&mut table.primary, *new);
    let old_id = old.id;
    // A key that only moves keeps its OID, by which partitioned parents, comments and options refer to it.
    if old.constraint == table.primary.constraint && old.name == table.primary.name {
        std::mem::swap(&mut old.oid, &mut table.primary.oid);
    }
    old.retire();
    table.domicile_id = table.primary.domicile_id;
    table.primary.state = ElementState::Public as i32;
    table.new_primary = Some(Box::new(old));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_that_is_done_again_leaves_the_next_job_alone() {
        let index = |id| IndexDescriptor { id, ..Default::default() };
        let table = |new| TableDescriptor {
            primary: index(2),
            new_primary: Some(index(new).into()),
            ..Default::default()
        };
        let (mut replaced, mut building) = (table(1), table(3));
        assert!(forget_old_primary(&mut replaced, 2) && replaced.new_primary.is_none());
        assert!(!forget_old_primary(&mut building, 2) && building.new_primary.is_some());
    }
}
