//! ALTER TABLE and CREATE INDEX within a partition tree. Actions on columns run on each table, and `inherit` passes on new
//! indexes and constraints.

use super::{guard, inherit, lock_subtree, member_ids, subtree, table};
use crate::attached::{self, Effects};
use crate::ddl::inheritance::placement;
use crate::ddl::{alter_statement, index};
use crate::editor::Editor;
use catalog::TableDescriptor;
use planner::parse::ddl::{AlterTable, CreateIndex, ObjectName};
use planner::parse::storage::{ColumnOption, StorageAction};
use std::collections::BTreeMap;
use tables::defaults;
use tables::error::{SqlError, SqlResult};

/// Actions by the id of their table.
type Actions = BTreeMap<u32, Vec<AlterTable>>;

/// Runs a statement that names a partitioned table or a partition.
pub async fn alter_table(
    edit: &mut Editor<'_>,
    id: u32,
    name: &ObjectName,
    actions: &[AlterTable],
) -> SqlResult<()> {
    let before = edit.table_to_edit(id)?;
    if let Some(parent_id) = before.parent_id() {
        let parent = table(edit, parent_id)?.descriptor;
        actions.iter().try_for_each(|action| guard::check_on_partition(&before, &parent, action))?;
    }
    if !before.is_partitioned() {
        return alter_statement::change(edit, id, actions).await;
    }

    let ids = subtree(edit, id)?;
    if name.only && ids.len() > 1 {
        actions.iter().try_for_each(|action| guard::check_only(edit, &before, action))?;
    }
    let mut below = spread(edit, &ids, name, actions)?;
    if ids[1..].iter().any(|id| below.contains_key(id)) || !name.only && actions.iter().any(may_add) {
        lock_subtree(edit, id).await?;
    }

    // The defaults and checks of the partitions may depend on the sequence of a column, which goes with the named table's.
    for partition in ids[1..].iter().rev() {
        let Some(own) = below.get_mut(partition) else { continue };
        let stored = table(edit, *partition)?.descriptor;
        let early = own.extract_if(.., |action| drops_column_or_check(&stored, action)).collect();
        run_share(edit, *partition, early).await?;
    }
    alter_statement::change(edit, id, actions).await?;
    let after = edit.table_to_edit(id)?;
    guard::check_partitioned(&after)?;

    for partition in &ids[1..] {
        let mut own = below.remove(partition).unwrap_or_default();
        own.iter_mut().for_each(|action| share_sequence(edit, &after, action));
        run_share(edit, *partition, own).await?;
    }
    if !name.only && actions.iter().any(may_add) {
        Box::pin(inherit::pass_down(edit, id, before)).await?;
    }
    attached::run_declared(edit, Effects::Several).await
}

fn drops_column_or_check(table: &TableDescriptor, action: &AlterTable) -> bool {
    match action {
        AlterTable::DropColumn { .. } => true,
        AlterTable::DropConstraint { name, .. } => table.declared_checks().any(|check| check.name == *name),
        _ => false,
    }
}

/// Runs the share of a partition or a child. The client has heard all there is to say from the named table.
pub async fn run_share(edit: &mut Editor<'_>, id: u32, actions: Vec<AlterTable>) -> SqlResult<()> {
    if actions.is_empty() {
        return Ok(());
    }
    let sequences =
        table(edit, id)?.descriptor.columns.iter().map(|column| column.owned_sequence).collect::<Vec<_>>();
    sequences.into_iter().filter(|id| *id != 0).chain([id]).for_each(|id| edit.cascade_to(id));
    Box::pin(alter_statement::change(edit, id, &actions)).await
}

/// Whether an action may leave something for `inherit::pass_down`.
fn may_add(action: &AlterTable) -> bool {
    match action {
        AlterTable::AddColumn { constraints, .. } => !constraints.is_empty(),
        AlterTable::AddConstraint(_)
        | AlterTable::SetNotNull { .. }
        | AlterTable::ValidateConstraint { .. } => true,
        _ => false,
    }
}

/// The actions of each table among `ids`, where the named one comes first and each after its parent.
fn spread(edit: &Editor<'_>, ids: &[u32], name: &ObjectName, actions: &[AlterTable]) -> SqlResult<Actions> {
    let mut all = Actions::from([(ids[0], actions.to_vec())]);
    for id in ids {
        let (parent, own) = (table(edit, *id)?.descriptor, all.get(id).cloned().unwrap_or_default());
        if parent.is_partitioned() {
            own.iter().try_for_each(|action| guard::check_on_partitioned(edit, &parent, action))?;
        }

        // Under ONLY, a key still takes with it those that stand for it.
        let is_passed = |action: &&AlterTable| {
            !name.only
                || matches!(
                    action,
                    AlterTable::DropConstraint { .. }
                        | AlterTable::AlterConstraint { .. }
                        | AlterTable::ValidateConstraint { .. }
                )
        };
        for child_id in member_ids(&parent) {
            let child = table(edit, child_id)?.descriptor;
            let passed: Vec<AlterTable> = own
                .iter()
                .filter(is_passed)
                .filter_map(|action| match placement::is_changed_by(action) {
                    true => placement::follows(edit, &parent, &child, action).then(|| action.clone()),
                    false => of_partition(&parent, &child, action, &own),
                })
                .collect();
            all.extend((!passed.is_empty()).then_some((child_id, passed)));
        }
    }
    Ok(all)
}

/// What one of `all` actions on a table means for a partition. One that the table refuses or skips means nothing.
fn of_partition(
    parent: &TableDescriptor,
    child: &TableDescriptor,
    action: &AlterTable,
    all: &[AlterTable],
) -> Option<AlterTable> {
    let has_column = |name: &str| parent.column_by_name(name).is_some_and(|column| !column.hidden);
    let is_check = |name: &str| parent.declared_checks().any(|check| check.name == name);
    let own_name = |name: &String| {
        let (_, oid) = parent.constraints().find(|(above, _)| *above == name)?;
        let is_it = |(own, own_oid): &(&String, u32)| {
            if is_check(name) { *own == name } else { child.inherited_from(*own_oid) == Some(oid) }
        };
        child.constraints().find(is_it).map(|(own, _)| own.clone())
    };

    let mut passed = action.clone();
    match &mut passed {
        AlterTable::AddColumn { column, constraints, .. } => {
            let is_dropped = all
                .iter()
                .any(|other| matches!(other, AlterTable::DropColumn { name, .. } if *name == column.name));
            constraints.clear();
            (is_dropped || !has_column(&column.name)).then_some(())?;
        }
        AlterTable::DropColumn { name, .. } | AlterTable::RenameColumn { from: name, .. } => {
            has_column(name).then_some(())?
        }
        AlterTable::DropExpression { column, .. } | AlterTable::SetExpression { column, .. } => {
            parent.column_by_name(column)?.generated_sql.as_ref().map(drop)?
        }
        AlterTable::DropConstraint { name, if_exists, .. } => {
            // It may go with a column that the statement drops.
            (*name, *if_exists) = (own_name(name)?, true);
        }
        AlterTable::AlterConstraint { name, .. } => *name = own_name(name)?,
        AlterTable::ValidateConstraint { name } => {
            parent.foreign_keys.iter().any(|key| key.name == *name && key.not_valid).then_some(())?;
            *name = own_name(name)?;
        }
        AlterTable::Triggers(switch) => switch.is_inherited = true,
        AlterTable::Columnar(wish) => wish.is_inherited = true,
        AlterTable::RenameConstraint { from, .. } => {
            let is_not_null = [parent, child].iter().all(|table| table.not_null_named(from).is_some());
            (is_check(from) || is_not_null).then_some(())?
        }
        AlterTable::Storage(StorageAction::Column(
            _,
            ColumnOption::Statistics(_) | ColumnOption::Strategy(_),
        ))
        | AlterTable::AlterColumnType { .. }
        | AlterTable::CellClass(_)
        | AlterTable::Copies(_)
        | AlterTable::SetDefault { .. }
        | AlterTable::DropDefault { .. }
        | AlterTable::DropNotNull { .. } => {}
        _ => return None,
    }
    Some(passed)
}

/// A new serial column of a partition or a child draws from the sequence that the named table has got.
pub fn share_sequence(edit: &Editor<'_>, named: &TableDescriptor, action: &mut AlterTable) {
    if let AlterTable::AddColumn { column, .. } = action
        && std::mem::take(&mut column.serial)
    {
        let qualified =
            |above| defaults::renamed(&edit.catalog, above, |id| defaults::qualified(&edit.catalog, id));
        column.default_sql = named.column_by_name(&column.name).and_then(qualified);
    }
}

/// CREATE INDEX on any table.
pub async fn create_index(edit: &mut Editor<'_>, create: &CreateIndex) -> SqlResult<()> {
    let (id, before) = edit.owned_table(&create.table)?;
    if !before.is_partitioned() {
        return index::create(edit, create).await;
    }
    if create.concurrently {
        let text = format!("cannot create index on partitioned table \"{}\" concurrently", before.name);
        return Err(SqlError::unsupported(text));
    }

    index::create(edit, create).await?;
    guard::check_partitioned(&table(edit, id)?.descriptor)?;
    if !create.table.only {
        lock_subtree(edit, id).await?;
        Box::pin(inherit::pass_down(edit, id, (*before).clone())).await?;
    }
    // A job that failed after the commit would leave the index on some of the partitions.
    attached::run_declared(edit, Effects::Several).await
}
