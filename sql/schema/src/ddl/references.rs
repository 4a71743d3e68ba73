//! Drops foreign keys: by name, with their table or column, and under CASCADE with what they refer to.

use super::referenced;
use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::{ForeignKey, IndexDescriptor};
use planner::TableRef;
use tables::error::{SqlError, SqlResult, SqlState};

/// A foreign key, and the object that it depends on as messages name it.
struct Dependent {
    child: TableRef,
    key: ForeignKey,
    on: String,
}

/// Drops one foreign key.
///
/// # Errors
/// As writes of the transaction.
pub async fn remove(edit: &mut Editor<'_>, table_id: u32, key: &ForeignKey) -> SqlResult<()> {
    let mut table = edit.table_to_edit(table_id)?;
    table.foreign_keys.retain(|other| other.oid != key.oid);
    let still_refers = table.foreign_keys.iter().any(|other| other.parent_id == key.parent_id);
    edit.put_table(table_id, table).await?;
    if still_refers {
        return Ok(());
    }

    let mut parent = edit.table_to_edit(key.parent_id)?;
    parent.referenced_by.retain(|id| *id != table_id);
    let was_last = parent.is_partitioned() && parent.referenced_by.is_empty();
    edit.put_table(key.parent_id, parent).await?;
    if was_last { referenced::mark(edit, key.parent_id).await } else { Ok(()) }
}

/// Drops all foreign keys from and to a table that goes.
///
/// # Errors
/// As writes of the transaction.
pub async fn detach(edit: &mut Editor<'_>, table_id: u32) -> SqlResult<()> {
    for key in edit.table_to_edit(table_id)?.foreign_keys {
        remove(edit, table_id, &key).await?;
    }
    for (child, key) in edit.snapshot().references_to_rows(table_id) {
        remove(edit, child.id, &key).await?;
    }
    Ok(())
}

/// Prepares the drop of tables. Foreign keys among them do not count.
///
/// # Errors
/// 2BP01.
pub async fn release_tables(edit: &mut Editor<'_>, ids: &[u32], dependents: Dependents) -> SqlResult<()> {
    let (mut found, mut named) = (Vec::new(), Vec::new());
    let mut seen = std::collections::BTreeSet::new();
    for table in ids.iter().filter_map(|id| edit.snapshot().table(*id)) {
        let on = format!("table {}", shown(edit, table.id));
        let goes_with_parent = table.descriptor.parent_id().is_some_and(|id| ids.contains(&id));
        let references = match goes_with_parent {
            true => edit.snapshot().references_to(table.id),
            false => edit.snapshot().references_to_rows(table.id),
        };
        for (child, key) in references {
            if !ids.contains(&child.id) && seen.insert(key.oid) {
                found.push(Dependent { child, key, on: on.clone() });
            }
        }
        named.extend((!goes_with_parent).then_some(on));
    }
    let object = if named.len() == 1 { named.pop() } else { None };
    release(edit, object, found, dependents).await
}

/// Prepares the drop of a column. Its table's own foreign keys over it go with it.
///
/// # Errors
/// 2BP01.
pub async fn release_column(
    edit: &mut Editor<'_>,
    table_id: u32,
    column_id: u32,
    dependents: Dependents,
) -> SqlResult<()> {
    let table = edit.table_to_edit(table_id)?;
    for key in table.foreign_keys.iter().filter(|key| key.column_ids.contains(&column_id)) {
        remove(edit, table_id, key).await?;
    }

    // An index goes with a column that it only includes, too.
    let needs_it = |key: &ForeignKey| {
        key.parent_column_ids.contains(&column_id)
            || table.index_of_key(key).is_none_or(|index| index.stored_column_ids.contains(&column_id))
    };
    let name = table.column(column_id).map_or("", |column| &column.name);
    let object = format!("column {name} of table {}", shown(edit, table_id));
    let found = depending(edit, table_id, &object).filter(|d| needs_it(&d.key)).collect();
    release(edit, Some(object), found, dependents).await
}

/// Prepares the drop of an index, or of the constraint that made it.
///
/// # Errors
/// 2BP01.
pub async fn release_index(
    edit: &mut Editor<'_>,
    table_id: u32,
    index_id: u32,
    dependents: Dependents,
) -> SqlResult<()> {
    let table = edit.table_to_edit(table_id)?;
    let Some(index) = table.index(index_id) else { return Ok(()) };
    let is_finished =
        |other: &IndexDescriptor| other.is_public() && edit.snapshot().is_on_all_partitions(&table, other);
    // A foreign key whose own index is not finished rests on the last one that is.
    let needs_it = |key: &ForeignKey| {
        let (this, others): (Vec<_>, Vec<_>) = table.indexes_serving(key).partition(|i| i.id == index_id);
        table.index_of_key(key).is_some_and(|own| own.id == index_id)
            || !this.is_empty() && !others.into_iter().any(is_finished)
    };

    let on = format!("index {}", shown(edit, index.oid));
    let found = depending(edit, table_id, &on).filter(|d| needs_it(&d.key)).collect();
    let object = if index.constraint {
        format!("constraint {} on table {}", index.name, shown(edit, table_id))
    } else {
        on
    };
    release(edit, Some(object), found, dependents).await
}

fn depending(edit: &Editor<'_>, parent_id: u32, on: &str) -> impl Iterator<Item = Dependent> {
    edit.snapshot().references_to(parent_id).into_iter().map(move |(child, key)| Dependent {
        child,
        key,
        on: on.to_owned(),
    })
}

/// The name of a table or index, with its schema if the search path does not find it.
fn shown(edit: &Editor<'_>, oid: u32) -> String {
    edit.catalog.virtuals.reg_out(&edit.catalog, datum::TypeId::REGCLASS.0, oid).unwrap_or_default()
}

/// `object`: what is dropped, unless there are several.
async fn release(
    edit: &mut Editor<'_>,
    object: Option<String>,
    found: Vec<Dependent>,
    dependents: Dependents,
) -> SqlResult<()> {
    if found.is_empty() {
        return Ok(());
    }
    let constraint =
        |d: &Dependent| format!("constraint {} on table {}", d.key.name, shown(edit, d.child.id));
    // The copies in the partitions of a child go without a word.
    let told: Vec<&Dependent> =
        found.iter().filter(|d| edit.snapshot().declaration(&d.child, d.key.oid).1 == d.key.oid).collect();

    if dependents == Dependents::Restrict {
        let text = match object {
            Some(object) => format!("cannot drop {object} because other objects depend on it"),
            None => "cannot drop desired object(s) because other objects depend on them".to_owned(),
        };
        let lines: Vec<String> =
            told.into_iter().map(|d| format!("{} depends on {}", constraint(d), d.on)).collect();
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(lines.join("\n"))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }

    let named: Vec<String> = told.into_iter().map(constraint).collect();
    edit.notice_cascade(&named);
    for Dependent { child, key, .. } in found {
        remove(edit, child.id, &key).await?;
    }
    Ok(())
}
