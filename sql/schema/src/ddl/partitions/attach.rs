//! A table becomes a partition, or ceases to be one.

use super::bound::{self, Rows};
use super::{
    inherit, invalid_object, invalid_table, lock_subtree, member_ids, mismatch, subtree, table, wrong_type,
};
use crate::ddl::defaults::{self, Dropped};
use crate::ddl::inheritance::compatible;
use crate::ddl::{index, referenced, triggers, views};
use crate::editor::{Editor, undefined_table};
use catalog::partitioning::{
    BOUND_CHECK, Bound, LEVELS_MAX, PartitionOf, UPDATED_BOUND_CHECK, is_bound_check,
};
use catalog::rights::Dependents;
use catalog::{ConstraintDescriptor, TableDescriptor};
use planner::parse::ddl::ObjectName;
use planner::parse::partitions::{AlterPartition, PartitionAction, WrittenBound};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;

fn not_now(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
}

/// Gives the statement's tag.
pub async fn alter_partition(edit: &mut Editor<'_>, statement: &AlterPartition) -> SqlResult<&'static str> {
    let AlterPartition { parent: name, if_exists, partition, action } = statement;
    let (tag, found) = match action {
        PartitionAction::AttachIndex if edit.find_index(name)?.is_some() => {
            return attach_index(edit, name, partition).await.map(|()| "ALTER INDEX");
        }
        PartitionAction::AttachIndex if edit.catalog.find_relation(name)?.is_some() => {
            return Err(wrong_type(format!("\"{}\" is not an index", name.name)));
        }
        PartitionAction::AttachIndex => ("ALTER INDEX", None),
        PartitionAction::Attach(_) if edit.find_index(name)?.is_some() => {
            return Err(invalid_object(format!("\"{}\" is not a partitioned table", name.name)));
        }
        _ if edit.find_index(name)?.is_some() => {
            let text =
                format!("ALTER action DETACH PARTITION cannot be performed on relation \"{}\"", name.name);
            return Err(wrong_type(text).with_detail("This operation is not supported for indexes."));
        }
        _ => ("ALTER TABLE", edit.find_table(name)?),
    };
    let Some((parent_id, parent)) = found else {
        edit.notice(format!("relation \"{}\" does not exist, skipping", name.name));
        return if *if_exists { Ok(tag) } else { Err(undefined_table(name)) };
    };
    edit.covered(parent_id)?;
    if !parent.is_partitioned() {
        return Err(invalid_object(format!("table \"{}\" is not partitioned", parent.name)));
    }

    let (id, own) = edit.find_table(partition)?.ok_or_else(|| undefined_table(partition))?;
    if let PartitionAction::Attach(written) = action {
        return attach(edit, parent_id, id, written).await.map(|()| tag);
    }
    if own.parent_id() != Some(parent_id) {
        let text = format!("relation \"{}\" is not a partition of relation \"{}\"", own.name, parent.name);
        return Err(SqlError::new(SqlState::UNDEFINED_TABLE, text));
    }
    detach(edit, parent_id, id, action).await.map(|()| tag)
}

async fn attach(edit: &mut Editor<'_>, parent_id: u32, id: u32, written: &WrittenBound) -> SqlResult<()> {
    let (parent, own) = (table(edit, parent_id)?.descriptor, table(edit, id)?.descriptor);
    edit.covered(id)?;
    if own.view.is_some() {
        return Err(wrong_type(format!(
            "ALTER action ATTACH PARTITION cannot be performed on relation \"{}\"",
            own.name
        )));
    }
    if own.partition_of.is_some() {
        return Err(wrong_type(format!("\"{}\" is already a partition", own.name)));
    }
    if own.is_in_inheritance_tree() {
        let role = if own.inherits_from.is_empty() { "parent" } else { "child" };
        return Err(wrong_type(format!("cannot attach inheritance {role} as partition")));
    }
    if subtree(edit, id)?.contains(&parent_id) {
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, "circular inheritance not allowed")
            .with_detail(format!("\"{}\" is already a child of \"{}\".", parent.name, own.name)));
    }
    check_persistence(edit, &parent, own.schema_id, "attach")?;

    let bound = bound::resolve(edit, &parent, &own.name, written).await?;
    check_definition(edit, &parent, &own)?;
    if policy::residency(&parent).is_some() && policy::residency(&own).is_none() {
        let text = format!(
            "table \"{}\" has no residency policy, but its new parent \"{}\" has one",
            own.name, parent.name
        );
        return Err(invalid_table(text)
            .with_hint("Run ALTER TABLE ... SET RESIDENCY first, or create it by LIKE ... INCLUDING ALL."));
    }
    if let Some(key) = parent.foreign_keys.iter().find(|key| key.parent_id == id) {
        return Err(SqlError::unsupported(format!(
            "cannot attach table \"{}\" as a partition because it is referenced by foreign key \"{}\"",
            own.name, key.name
        )));
    }
    join(edit, parent_id, id, &bound).await
}

/// # Errors
/// 42809: only one of the two is temporary.
pub(super) fn check_persistence(
    edit: &Editor<'_>,
    parent: &TableDescriptor,
    schema_id: u32,
    verb: &str,
) -> SqlResult<()> {
    let [above, own] = [parent.schema_id, schema_id]
        .map(|id| if edit.snapshot().is_temporary(id) { "temporary" } else { "permanent" });
    if above == own {
        return Ok(());
    }
    Err(wrong_type(format!(
        "cannot {verb} a {own} relation as partition of {above} relation \"{}\"",
        parent.name
    )))
}

/// A table must bring the columns and checks of its parent. Indexes and foreign keys are made for it.
fn check_definition(edit: &Editor<'_>, parent: &TableDescriptor, own: &TableDescriptor) -> SqlResult<()> {
    if let Some(extra) = own.visible_columns().find(|column| parent.shared_column(column).is_none()) {
        let text = format!(
            "table \"{}\" contains column \"{}\" not found in parent \"{}\"",
            own.name, extra.name, parent.name
        );
        return Err(
            mismatch(text).with_detail("The new partition may contain only the columns present in parent.")
        );
    }

    compatible::check_definition(edit, parent, own)
}

fn default_partition(parent: &TableDescriptor) -> Option<u32> {
    parent.members().last().filter(|member| member.is_default()).map(|member| member.table_id)
}

/// Makes a table with the right columns a partition, and has its rows and those of the default partition verified.
pub(super) async fn join(edit: &mut Editor<'_>, parent_id: u32, id: u32, bound: &Bound) -> SqlResult<()> {
    let (mut parent, mut own) = (edit.table_to_edit(parent_id)?, edit.table_to_edit(id)?);
    let default_id = default_partition(&parent);
    for id in [id].into_iter().chain(default_id) {
        lock_subtree(edit, id).await?;
        // Rows that a job is still moving could be verified only after the commit.
        subtree(edit, id)?.into_iter().try_for_each(|id| index::must_rest(&table(edit, id)?.descriptor))?;
    }

    bound::enter(&mut parent, id, bound)?;
    own.partition_of = Some(Box::new(PartitionOf { parent_id, ..Default::default() }));
    edit.put_table(parent_id, parent.clone()).await?;
    edit.put_table(id, own.clone()).await?;
    subtree(edit, id)?.into_iter().try_for_each(|id| check_depth(edit, id))?;
    Box::pin(crate::ddl::wishes::inherit(edit, &parent, id)).await?;
    Box::pin(referenced::follow(edit, parent_id, id)).await?;
    if default_id.is_some() || !edit.schema.has_made(id) {
        edit.lock(&[id].into_iter().chain(default_id).collect::<Vec<_>>()).await?;
    }

    Box::pin(inherit::take_over(
        edit,
        &parent,
        &TableDescriptor::default(),
        id,
        inherit::InvalidIndexes::Skip,
    ))
    .await?;
    if own.is_partitioned() {
        Box::pin(inherit::pass_down(edit, id, own)).await?;
    }
    Box::pin(triggers::store::follow_attach(edit, &parent, id)).await?;
    bound::renew_checks(edit, id, Rows::Unknown(BOUND_CHECK)).await?;
    let Some(default_id) = default_id else { return Ok(()) };
    bound::renew_checks(edit, default_id, Rows::Unknown(UPDATED_BOUND_CHECK)).await
}

fn check_depth(edit: &Editor<'_>, id: u32) -> SqlResult<()> {
    let mut own = table(edit, id)?.descriptor;
    let name = own.name.clone();
    for _ in usize::from(own.is_partitioned())..=LEVELS_MAX {
        let Some(parent_id) = own.parent_id() else { return Ok(()) };
        own = table(edit, parent_id)?.descriptor;
    }
    let text = format!("table \"{name}\" would make more than {LEVELS_MAX} levels of partitions");
    Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
        .with_hint("Partition by several columns at once."))
}

async fn detach(edit: &mut Editor<'_>, parent_id: u32, id: u32, action: &PartitionAction) -> SqlResult<()> {
    let mut own = edit.table_to_edit(id)?;
    if *action == PartitionAction::FinalizeDetach {
        return Err(not_now(format!("cannot complete detaching partition \"{}\"", own.name))
            .with_detail("There's no pending concurrent detach."));
    }
    if *action == PartitionAction::DetachConcurrently {
        if edit.session.in_block {
            let text = "ALTER TABLE ... DETACH CONCURRENTLY cannot run inside a transaction block";
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, text));
        }
        if default_partition(&table(edit, parent_id)?.descriptor).is_some() {
            return Err(not_now("cannot detach partitions concurrently when a default partition exists"));
        }
    }

    lock_subtree(edit, id).await?;
    let (before, catalog_before) = (own.clone(), edit.catalog.snapshot.clone());
    // As in PostgreSQL, the bound then stays as a check, unless the constraints imply it.
    let bound = own
        .checks
        .iter()
        .find(|check| is_bound_check(&check.name))
        .filter(|_| *action == PartitionAction::DetachConcurrently)
        .filter(|bound| !planner::bind::partitions::is_implied_check(&edit.catalog, &own, &bound.check_sql));
    if let Some(bound) = bound.cloned() {
        let columns = planner::parse::stored::column_names(&planner::parse::parse_expr(&bound.check_sql)?);
        let taken: Vec<String> = own.constraints().map(|(name, _)| name.clone()).collect();
        let name = edit.choose_name(
            own.schema_id,
            &own.name,
            if let [only] = &columns[..] { only } else { "" },
            "check",
            &taken,
        );
        own.checks.push(ConstraintDescriptor { oid: edit.new_id().await?, name, ..bound });
    }
    own.partition_of = None;
    edit.put_table(id, own).await?;

    if before.is_partitioned() {
        Box::pin(inherit::pass_down(edit, id, before)).await?;
    }
    Box::pin(triggers::store::follow_detach(edit, id)).await?;
    bound::renew_checks(edit, id, Rows::Fit).await?;
    leave(edit, parent_id, id).await?;

    referenced::follow(edit, parent_id, id).await?;
    referenced::derive(edit, id).await?;
    Box::pin(referenced::check_detached(edit, catalog_before, id)).await
}

/// Takes a partition from its parent's list. The default partition then takes its rows.
async fn leave(edit: &mut Editor<'_>, parent_id: u32, id: u32) -> SqlResult<()> {
    let mut parent = edit.table_to_edit(parent_id)?;
    parent.partitioning.iter_mut().for_each(|by| by.members.retain(|member| member.table_id != id));
    let default_id = default_partition(&parent);
    edit.put_table(parent_id, parent).await?;

    let Some(default_id) = default_id else { return Ok(()) };
    bound::renew_checks(edit, default_id, Rows::Fit).await
}

/// The tables that DROP TABLE names, and their partitions, whoever owns these.
pub fn with_partitions(edit: &mut Editor<'_>, mut ids: Vec<u32>) -> SqlResult<Vec<u32>> {
    for id in ids.clone() {
        if table(edit, id)?.descriptor.is_partitioned() {
            let below: Vec<u32> = subtree(edit, id)?.into_iter().filter(|id| !ids.contains(id)).collect();
            ids.extend(below);
        }
    }
    Ok(ids)
}

/// Follows the drop of a table: its parent forgets it, and its partitions go too.
pub async fn forget(edit: &mut Editor<'_>, id: u32, dropped: Arc<TableDescriptor>) -> SqlResult<()> {
    if let Some(parent_id) = dropped.parent_id().filter(|id| edit.snapshot().table(*id).is_some()) {
        leave(edit, parent_id, id).await?;
    }

    // One in another schema has not been released by DROP SCHEMA.
    let ids = member_ids(&dropped);
    views::release(edit, views::Going::Objects(&ids), Dependents::Cascade).await?;
    for partition in ids.iter().filter_map(|id| edit.snapshot().table(*id)).collect::<Vec<_>>() {
        let sequences =
            partition.descriptor.columns.iter().map(|column| column.owned_sequence).filter(|id| *id != 0);
        let owned: Vec<u32> = sequences.collect();
        owned.iter().chain([&partition.id]).for_each(|id| edit.cascade_to(*id));
        if !owned.is_empty() {
            defaults::release(edit, Dropped::Relations(&ids), Dependents::Cascade).await?;
        }
        Box::pin(crate::ddl::table::forget(edit, partition.id)).await?;
    }
    Ok(())
}

async fn attach_index(edit: &mut Editor<'_>, parent_name: &ObjectName, name: &ObjectName) -> SqlResult<()> {
    let find = |name: &ObjectName| match edit.find_index(name)? {
        Some((id, table, index_id)) => {
            Ok((id, table.index(index_id).cloned().ok_or_else(|| undefined_table(name))?, table))
        }
        None if edit.catalog.find_relation(name)?.is_some() => {
            Err(invalid_object(format!("\"{}\" is not an index", name.name)))
        }
        None => Err(undefined_table(name)),
    };
    let (parent_id, wanted, parent) = find(parent_name)?;
    if !parent.is_partitioned() {
        return Err(wrong_type(format!(
            "ALTER action ATTACH PARTITION cannot be performed on relation \"{}\"",
            wanted.name
        ))
        .with_detail("This operation is not supported for indexes."));
    }
    let (id, index, own) = find(name)?;
    edit.covered(id)?;
    edit.let_jobs_end(id)?;

    let above = own.inherited_from(index.oid).filter(|oid| {
        own.parent_id() != Some(parent_id) || parent.all_indexes().any(|index| index.oid == *oid)
    });
    if above == Some(wanted.oid) {
        return Ok(());
    }
    let text = format!("cannot attach index \"{}\" as a partition of index \"{}\"", index.name, wanted.name);
    let error = if own.index_for(wanted.oid).is_some() {
        not_now(text)
            .with_detail(format!("Another index is already attached for partition \"{}\".", own.name))
    } else if above.is_some() {
        not_now(text).with_detail(format!("Index \"{}\" is already attached to another index.", index.name))
    } else if own.parent_id() != Some(parent_id) {
        not_now(text).with_detail(format!(
            "Index \"{}\" is not an index on any partition of table \"{}\".",
            index.name, parent.name
        ))
    } else if !inherit::is_alike(edit, (&parent, &wanted), (&own, &index)) {
        invalid_object(text).with_detail("The index definitions do not match.")
    } else if wanted.constraint && !index.constraint {
        invalid_object(text).with_detail(format!(
            "The index \"{}\" belongs to a constraint in table \"{}\" but no constraint exists for index \"{}\".",
            wanted.name, parent.name, index.name
        ))
    } else {
        index::must_rest(&own)?;
        // A change of the parent's index must not miss this one.
        edit.put_table(parent_id, (*parent).clone()).await?;
        inherit::note_adopted(edit, id, index.oid).await?;
        return inherit::link(edit, id, index.oid, wanted.oid).await;
    };
    Err(error)
}
