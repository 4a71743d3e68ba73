//! The new shapes of SET SHARD BY and DROP SHARD BY.
//!
//! A group gets its key as a whole if the module is asked about columns that all its tables share. The shard key then stands in front
//! of the shared prefix. Tables that were distributed share only the shard key, since their primary keys may begin with any column.

use super::group::{self, Tables};
use crate::ddl::policy_column;
use crate::ddl::views::{self, Going};
use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::rights::Dependents;
use catalog::together::{Role, Together};
use planner::parse::ddl::PolicyCall;
use planner::parse::stored::names_column;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;

pub fn is_met(edit: &Editor<'_>, shape: &TableDescriptor, call: &PolicyCall) -> bool {
    let module = edit.snapshot().policy_module_named(shape.database_id, &call.module).map(|(id, _)| id);
    policy::shard_key(shape).is_some_and(|used| Some(used.module) == module && used.columns == call.columns)
}

/// SET SHARD BY. It takes the place of another module, of buckets, or of a distribution.
///
/// # Errors
/// As SHARD BY of CREATE TABLE. 42P16: the table is interleaved with others, which lack one of the columns.
pub async fn set(
    edit: &mut Editor<'_>,
    named: (u32, &TableDescriptor),
    call: &PolicyCall,
) -> SqlResult<Tables> {
    let (members, own) = (group::members(edit, named), shared_names(named.1));
    let places: Option<Vec<usize>> =
        call.columns.iter().map(|name| own.iter().position(|shared| shared == name)).collect();
    let Some(places) = places.filter(|_| members.len() > 1) else {
        return set_alone(edit, named, &members, call);
    };

    let was_distributed = members.iter().any(|(_, table)| table.role() == Some(Role::Distributed));
    let new_group = if was_distributed { Some(edit.new_id().await?) } else { None };
    let mut shapes = Tables::new();
    for (id, table) in &members {
        let names = shared_names(table);
        let columns = places.iter().filter_map(|at| names.get(*at).cloned()).collect();
        let mut new = with_module(edit, table, &PolicyCall { columns, ..call.clone() })?;

        new.primary.together = table.primary.together.map(|old| match new_group {
            Some(group) => Together { role: Role::Interleaved as i32, group, columns: 1, ..old },
            None => {
                Together { columns: old.columns + u32::from(table.primary.policy_column_id() == 0), ..old }
            }
        });
        shapes.push((*id, new));
    }
    Ok(shapes)
}

/// The table leaves its group, if it has one.
fn set_alone(
    edit: &mut Editor<'_>,
    (id, table): (u32, &TableDescriptor),
    members: &Tables,
    call: &PolicyCall,
) -> SqlResult<Tables> {
    let mut new = with_module(edit, table, call)?;
    let is_linked = |(other_id, other): &&(u32, TableDescriptor)| {
        *other_id == group::parent_id(table) || group::parent_id(other) == id
    };
    if let Some((_, other)) = members.iter().find(is_linked) {
        let text = format!(
            "SHARD BY of table \"{}\" needs columns that it shares with table \"{}\"",
            table.name, other.name
        );
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text)
            .with_hint(format!("They are interleaved, and share ({}).", shared_names(table).join(", ")))
            .with_position(call.at));
    }

    if members.len() > 1 {
        edit.notice(format!("table \"{}\" leaves its group, which does not share these columns", table.name));
    }
    new.primary.together = table.primary.together.filter(|old| old.role() == Role::Reference);
    Ok(vec![(id, new)])
}

/// DROP SHARD BY. The rows lie in the order of their primary key.
///
/// # Errors
/// 2BP01: something reads the shard key.
pub async fn remove(edit: &mut Editor<'_>, named: (u32, &TableDescriptor)) -> SqlResult<Tables> {
    let mut shapes = Tables::new();
    let members = group::members(edit, named);
    if members.len() > 1 && named.1.shared_columns().len() == 1 {
        edit.warn(
            format!("table \"{}\" is no longer co-located with the tables of its group", named.1.name),
            "They share only the shard key. create_distributed_table co-locates them again.",
        );
    }

    for (id, table) in members {
        let column = table.primary.policy_column_id();
        if column == 0 {
            continue;
        }
        views::release(edit, Going::Column { table: id, column }, Dependents::Restrict).await?;

        let mut new = without_key(&table)?;
        new.primary.together = match table.primary.together {
            Some(old) if old.columns > 1 => Some(Together { columns: old.columns - 1, ..old }),
            old => old.filter(|old| old.role() == Role::Reference),
        };
        shapes.push((id, new));
    }
    Ok(shapes)
}

/// The columns by which a table belongs to its group. They correspond by position between its members.
fn shared_names(table: &TableDescriptor) -> Vec<String> {
    let declared = table.shared_columns().into_iter().filter(|id| *id != table.primary.policy_column_id());
    let names: Vec<String> = declared.filter_map(|id| Some(table.column(id)?.name.clone())).collect();
    match policy::shard_key(table) {
        Some(used) if names.is_empty() => used.columns,
        _ => names,
    }
}

/// An earlier shard key passes its column on, so that views and the numbers of columns stay as they are.
fn with_module(
    edit: &mut Editor<'_>,
    table: &TableDescriptor,
    call: &PolicyCall,
) -> SqlResult<TableDescriptor> {
    let mut new = without_key(table)?;
    policy_column::shard_key(edit, &mut new, call)?;

    let earlier_id = table.primary.policy_column_id();
    if let Some(at) = table.columns.iter().position(|column| column.id == earlier_id) {
        new.columns[at..].rotate_right(1);
        (new.columns[at].id, new.primary.shard_column_id) = (earlier_id, earlier_id);
        new.next_column_id = table.next_column_id;
    }
    Ok(new)
}

/// The table with nothing in front of its primary key.
fn without_key(table: &TableDescriptor) -> SqlResult<TableDescriptor> {
    let mut new = table.clone();
    if let Some(column) = table.column(table.primary.policy_column_id()) {
        let index = table.indexes.iter().find(|index| index.holds_column(column.id)).map(|index| &index.name);
        let mut checks = table.checks.iter();
        let check = checks.find(|check| names_column(&check.check_sql, &column.name).unwrap_or(false));
        if let Some(name) = index.or(check.map(|check| &check.name)) {
            let text = format!(
                "cannot change the shard key of table \"{}\" because \"{name}\" reads it",
                table.name
            );
            return Err(
                SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text).with_hint("Drop that first.")
            );
        }
        new.columns.retain(|own| own.id != column.id);
    }

    let primary = &mut new.primary;
    (primary.shard_column_id, primary.shard_buckets, primary.shard_key_bytes, primary.buckets) =
        (0, 0, 0, None);
    Ok(new)
}
