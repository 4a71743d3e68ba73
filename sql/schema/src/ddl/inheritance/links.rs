//! Adds and removes the links between a child and its parents. Both ends list the other, and change in one transaction.

use super::compatible::{self, inheritable_checks};
use super::{invalid_object, parents, wrong_type};
use crate::editor::{Editor, undefined_table};
use crate::rows::locks::Lock;
use catalog::TableDescriptor;
use catalog::trigger::Level;
use planner::TableRef;
use planner::parse::ddl::ObjectName;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};

/// Finds a table from which `child` may inherit. `earlier_ids`: its other parents.
pub fn find_parent(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    child: &TableDescriptor,
    earlier_ids: &[u32],
) -> SqlResult<TableRef> {
    let (id, _) = edit.find_relation(name)?.ok_or_else(|| undefined_table(name))?;
    let found = edit.snapshot().table(id).ok_or_else(|| undefined_table(name))?;
    let (parent, name) = (&*found.descriptor, &name.name);
    edit.covered(id)?;

    let is_temporary = |table: &TableDescriptor| edit.snapshot().is_temporary(table.schema_id);
    let refusals = [
        (parent.view.is_some(), format!("inherited relation \"{name}\" is not a table or foreign table")),
        (parent.is_partitioned(), format!("cannot inherit from partitioned table \"{name}\"")),
        (parent.partition_of.is_some(), format!("cannot inherit from partition \"{name}\"")),
        (
            is_temporary(parent) && !is_temporary(child),
            format!("cannot inherit from temporary relation \"{name}\""),
        ),
    ];
    if let Some((_, text)) = refusals.into_iter().find(|(applies, _)| *applies) {
        return Err(wrong_type(text));
    }
    if earlier_ids.contains(&id) {
        let text = format!("relation \"{name}\" would be inherited from more than once");
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, text));
    }
    compatible::check_no_tableoid(parent)?;

    // A job may still be adding a column or a constraint.
    edit.let_jobs_end(id)?;
    Ok(found)
}

/// ALTER TABLE ... INHERIT.
pub async fn add(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    name: &ObjectName,
) -> SqlResult<()> {
    check_kind(&table)?;
    let parent = find_parent(edit, name, &table, &table.inherits_from)?;
    check_no_cycle(edit, (id, &table), &parent)?;
    if let Some(trigger) =
        table.triggers.iter().find(|own| own.level() == Level::Row && own.has_transition_tables())
    {
        let text = format!(
            "trigger \"{}\" prevents table \"{}\" from becoming an inheritance child",
            trigger.name, table.name
        );
        return Err(SqlError::unsupported(text).with_detail(
            "ROW triggers with transition tables are not supported in inheritance hierarchies.",
        ));
    }

    compatible::check_definition(edit, &parent.descriptor, &table)?;
    let place = format!("child table \"{}\"", table.name);
    for wanted in inheritable_checks(&parent.descriptor) {
        let mut namesakes = table.checks.iter().filter(|own| own.name == wanted.name);
        namesakes.try_for_each(|own| compatible::check_strength(own, wanted, &place))?;
    }
    if let Some(own) = compatible::withheld_not_null(&parent.descriptor, &table) {
        let text = format!("constraint \"{}\" conflicts with non-inherited constraint on {place}", own.name);
        return Err(invalid_object(text));
    }

    table.inherits_from.push(parent.id);
    edit.put_table(id, table).await?;
    list_child(edit, parent.id, id).await
}

/// ALTER TABLE ... NO INHERIT.
pub async fn remove(
    edit: &mut Editor<'_>,
    id: u32,
    table: TableDescriptor,
    name: &ObjectName,
) -> SqlResult<()> {
    if table.partition_of.is_some() {
        return check_kind(&table);
    }
    let (parent_id, _) = edit.find_relation(name)?.ok_or_else(|| undefined_table(name))?;
    if !table.inherits_from.contains(&parent_id) {
        let text = format!("relation \"{}\" is not a parent of relation \"{}\"", name.name, table.name);
        return Err(SqlError::new(SqlState::UNDEFINED_TABLE, text));
    }

    unlist_parent(edit, id, parent_id).await?;
    unlist_child(edit, parent_id, id).await
}

/// Follows the drop of a table. Any children that it still has are dropped by the same statement.
pub async fn forget(edit: &mut Editor<'_>, id: u32, dropped: &TableDescriptor) -> SqlResult<()> {
    for &parent_id in &dropped.inherits_from {
        unlist_child(edit, parent_id, id).await?;
    }
    for &child_id in &dropped.inherited_by {
        unlist_parent(edit, child_id, id).await?;
    }
    Ok(())
}

/// Children are listed in the order of their ids, in which PostgreSQL reads them too.
pub(super) async fn list_child(edit: &mut Editor<'_>, parent_id: u32, id: u32) -> SqlResult<()> {
    let mut parent = edit.table_to_edit(parent_id)?;
    let position = parent.inherited_by.partition_point(|other| *other < id);
    parent.inherited_by.insert(position, id);
    edit.put_table(parent_id, parent).await
}

async fn unlist_child(edit: &mut Editor<'_>, parent_id: u32, id: u32) -> SqlResult<()> {
    let mut parent = edit.table_to_edit(parent_id)?;
    parent.inherited_by.retain(|other| *other != id);
    edit.put_table(parent_id, parent).await
}

async fn unlist_parent(edit: &mut Editor<'_>, id: u32, parent_id: u32) -> SqlResult<()> {
    let mut table = edit.table_to_edit(id)?;
    table.inherits_from.retain(|other| *other != parent_id);
    let remaining = parents(edit, &table)?;
    table.adopt_orphaned_parts(&remaining);
    edit.put_table(id, table).await
}

fn check_kind(table: &TableDescriptor) -> SqlResult<()> {
    let kind = if table.of_type != 0 {
        "typed table"
    } else if table.partition_of.is_some() {
        "a partition"
    } else if table.is_partitioned() {
        "partitioned table"
    } else {
        return Ok(());
    };
    Err(wrong_type(format!("cannot change inheritance of {kind}")))
}

/// Locks the ancestors, so that no other transaction closes a cycle through them.
fn check_no_cycle(
    edit: &mut Editor<'_>,
    (id, table): (u32, &TableDescriptor),
    parent: &TableRef,
) -> SqlResult<()> {
    let (mut pending, mut seen) = (vec![parent.id], BTreeSet::new());
    while let Some(above) = pending.pop() {
        if above == id {
            let detail = format!("\"{}\" is already a child of \"{}\".", parent.descriptor.name, table.name);
            return Err(SqlError::new(SqlState::DUPLICATE_TABLE, "circular inheritance not allowed")
                .with_detail(detail));
        }
        if seen.insert(above) {
            edit.require(Lock::Change(above));
            pending.extend(edit.table_to_edit(above)?.inherits_from);
        }
    }
    Ok(())
}
