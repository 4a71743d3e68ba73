//! Writes and removes triggers. A row trigger of a partitioned table has a copy in each table below it.

use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::trigger::{Constraint, Level, Trigger};
use tables::error::{SqlError, SqlResult, SqlState};

/// No column has this id.
const DROPPED_COLUMN_ID: u32 = u32::MAX;

/// What becomes of a trigger that has the name of a new one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Namesake {
    Refuses,
    IsReplaced,
}

/// # Errors
/// 42704.
pub fn named(table: &TableDescriptor, name: &str) -> SqlResult<Trigger> {
    table.triggers.iter().find(|trigger| trigger.name == name).cloned().ok_or_else(|| {
        let text = format!("trigger \"{name}\" for table \"{}\" does not exist", table.name);
        SqlError::new(SqlState::UNDEFINED_OBJECT, text)
    })
}

/// 42710. `why` completes the sentence.
pub fn taken(table: &TableDescriptor, name: &str, why: &str) -> SqlError {
    let text = format!("trigger \"{name}\" for relation \"{}\" {why}", table.name);
    SqlError::new(SqlState::DUPLICATE_OBJECT, text)
}

/// Writes a new or changed trigger of one table, and lists the table with the others that the trigger names.
pub async fn put(edit: &mut Editor<'_>, id: u32, trigger: Trigger) -> SqlResult<()> {
    let others: Vec<u32> = trigger.other_relation_ids().filter(|other| *other != id).collect();
    let mut table = edit.table_to_edit(id)?;
    table.triggers.retain(|other| other.oid != trigger.oid);
    table.triggers.push(trigger);
    table.triggers.sort_by(|a, b| a.name.cmp(&b.name));
    edit.put_table(id, table).await?;

    for other_id in others {
        let Some(other) = edit.snapshot().table(other_id) else { continue };
        let mut other = (*other.descriptor).clone();
        other.used_by_triggers.retain(|user| *user != id && edit.snapshot().table(*user).is_some());
        other.used_by_triggers.push(id);
        edit.put_table(other_id, other).await?;
    }
    Ok(())
}

/// Gives a table a trigger that has no OIDs yet, and its partitions their copies.
///
/// # Errors
/// 42710.
pub async fn add(edit: &mut Editor<'_>, id: u32, trigger: Trigger, namesake: Namesake) -> SqlResult<()> {
    let mut pending = vec![(id, trigger)];
    while let Some((id, mut trigger)) = pending.pop() {
        let table = edit.table_to_edit(id)?;
        match table.triggers.iter().find(|old| old.name == trigger.name) {
            None => trigger.oid = edit.new_id().await?,
            Some(old) => {
                check_replaceable(&table, old, &trigger, namesake)?;
                (trigger.oid, trigger.comment) = (old.oid, old.comment.clone());
                remove(edit, id, old.oid).await?;
            }
        }

        if let Some(constraint) = &mut trigger.constraint {
            if table.constraints().any(|(name, _)| *name == constraint.name) {
                let text = format!(
                    "constraint \"{}\" for relation \"{}\" already exists",
                    constraint.name, table.name
                );
                return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
            }
            constraint.oid = edit.new_id().await?;
        }

        for member in table.members().iter().rev().filter(|_| trigger.level() == Level::Row) {
            let partition = edit.table_to_edit(member.table_id)?;
            pending.push((member.table_id, copy_for(&trigger, &table, member.table_id, &partition)));
        }
        put(edit, id, trigger).await?;
    }
    Ok(())
}

fn check_replaceable(
    table: &TableDescriptor,
    old: &Trigger,
    new: &Trigger,
    namesake: Namesake,
) -> SqlResult<()> {
    let why = match namesake {
        Namesake::Refuses => "already exists",
        Namesake::IsReplaced if old.is_inherited() && !new.is_inherited() => {
            "is an internal or a child trigger"
        }
        Namesake::IsReplaced if old.constraint.is_some() => "is a constraint trigger",
        Namesake::IsReplaced => return Ok(()),
    };
    Err(taken(table, &old.name, why))
}

/// A partition has the columns of its parent under other ids.
fn copy_for(trigger: &Trigger, parent: &TableDescriptor, id: u32, partition: &TableDescriptor) -> Trigger {
    let own_id = |above: u32| Some(partition.column_by_name(&parent.column(above)?.name)?.id);

    let mut condition = trigger.condition.clone();
    for source in condition.iter_mut().filter_map(|condition| condition.sources.first_mut()) {
        source.id = id;
        source.columns.retain(|column| !column.hidden || own_id(column.id).is_some());
        source
            .columns
            .iter_mut()
            .for_each(|column| column.id = own_id(column.id).unwrap_or(DROPPED_COLUMN_ID));
    }

    Trigger {
        column_ids: trigger.column_ids.iter().filter_map(|above| own_id(*above)).collect(),
        condition,
        constraint: trigger.constraint.clone().map(|above| Constraint { parent_oid: above.oid, ..above }),
        parent_oid: trigger.oid,
        comment: None,
        ..trigger.clone()
    }
}

/// A trigger and its copies at all levels, each with the id of its table.
pub fn with_copies(edit: &Editor<'_>, id: u32, oid: u32) -> Vec<(u32, Trigger)> {
    let of_table = |id: u32, is_it: &dyn Fn(&Trigger) -> bool| {
        let table = edit.snapshot().table(id)?;
        let trigger = table.descriptor.triggers.iter().find(|trigger| is_it(trigger))?.clone();
        Some((table, trigger))
    };

    let (mut pending, mut found) = (Vec::from_iter(of_table(id, &|trigger| trigger.oid == oid)), Vec::new());
    while let Some((table, trigger)) = pending.pop() {
        let members = table.descriptor.members().iter();
        pending.extend(
            members.filter_map(|member| of_table(member.table_id, &|own| own.parent_oid == trigger.oid)),
        );
        found.push((table.id, trigger));
    }
    found
}

/// Drops a trigger with its copies, unless it has gone already.
pub async fn remove(edit: &mut Editor<'_>, id: u32, oid: u32) -> SqlResult<()> {
    for (id, trigger) in with_copies(edit, id, oid) {
        let mut table = edit.table_to_edit(id)?;
        table.triggers.retain(|other| other.oid != trigger.oid);
        edit.put_table(id, table).await?;
    }
    Ok(())
}

/// Gives a new partition the row triggers of its parent.
///
/// # Errors
/// 42710; 0A000: it has a trigger that no partition may have.
pub async fn follow_attach(edit: &mut Editor<'_>, parent: &TableDescriptor, id: u32) -> SqlResult<()> {
    let own = edit.table_to_edit(id)?;
    if let Some(trigger) = own.triggers.iter().find(|t| t.level() == Level::Row && t.has_transition_tables())
    {
        let text =
            format!("trigger \"{}\" prevents table \"{}\" from becoming a partition", trigger.name, own.name);
        return Err(SqlError::unsupported(text)
            .with_detail("ROW triggers with transition tables are not supported on partitions."));
    }

    for trigger in parent.triggers.iter().filter(|trigger| trigger.level() == Level::Row) {
        add(edit, id, copy_for(trigger, parent, id, &own), Namesake::Refuses).await?;
    }
    Ok(())
}

/// Takes the copies of its parent's triggers from a table that is detached.
pub async fn follow_detach(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    for trigger in edit.table_to_edit(id)?.triggers.into_iter().filter(Trigger::is_inherited) {
        remove(edit, id, trigger.oid).await?;
    }
    Ok(())
}

/// Drops the constraint triggers that name a dropped table in FROM.
pub async fn follow_drop(edit: &mut Editor<'_>, id: u32, dropped: &TableDescriptor) -> SqlResult<()> {
    let names_it =
        |trigger: &&Trigger| trigger.constraint.as_ref().is_some_and(|own| own.other_table_id == id);
    for user_id in &dropped.used_by_triggers {
        let Some(user) = edit.snapshot().table(*user_id) else { continue };
        for trigger in user.descriptor.triggers.iter().filter(names_it) {
            remove(edit, user.id, trigger.oid).await?;
        }
    }
    Ok(())
}
