//! What the copies in tables make of a routine's new definition.

use crate::ddl::views::described;
use crate::editor::{Editor, rewrite_must_rest};
use catalog::descriptor::UsedEnum;
use catalog::routine_copies::{add_once, marked};
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::TypeId;
use planner::TableRef;
use planner::bind::index::{Place, check, is_outdated, resolve_routines};
use planner::bind::lowering::is_steady;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult};
use tables::snapshot::{Entry, Object};

/// Gives the tables new copies of the routines that the statement has redefined. `before`: the catalog when it began.
///
/// # Errors
/// 0A000, 42P17: stored rows rest on the earlier definition. 55000: a table is being rewritten.
pub async fn follow(edit: &mut Editor<'_>, before: &SessionCatalog) -> SqlResult<()> {
    let touched = edit.touched.clone();
    for id in touched.iter().copied() {
        let [old, new] =
            [&*before.snapshot, edit.snapshot()].map(|own| own.loaded(id).map(|entry| entry.object.clone()));
        match (old, new) {
            (Some(Object::Routine(old)), Some(Object::Routine(new))) if old.meaning() != new.meaning() => {
                renew_copies(edit, id).await?;
            }
            (Some(Object::Table(old)), Some(Object::Table(new)))
                if keys_may_change(&old, &new)
                    || !is_computable(&edit.catalog, &new) && is_computable(before, &old) =>
            {
                let text =
                    format!("this change would break a function whose results table \"{}\" stores", new.name);
                return Err(SqlError::unsupported(text).with_hint(
                    "Drop the index or the generated column first, and create it again afterwards.",
                ));
            }
            _ => {}
        }
    }

    // The database lists extensions, collations and the objects of text search.
    let may_be_named = |entry: &Entry| {
        matches!(entry.object, Object::Routine(_) | Object::Enum(_)) || entry.id == before.database_id
    };
    if touched.iter().filter_map(|id| edit.snapshot().loaded(*id)).any(may_be_named) {
        resolve_copies(edit).await?;
    }
    Ok(())
}

/// Completes the copies that have been waiting for an object, which the statement may have created.
async fn resolve_copies(edit: &mut Editor<'_>) -> SqlResult<()> {
    for id in edit.snapshot().tables_with_unresolved_routines(edit.session.database_id) {
        let old = edit.table_to_edit(id)?;
        let mut table = TableDescriptor { routines: edit.used_routines(&old), ..old.clone() };

        let of_partitions =
            table.partitioning.iter_mut().flat_map(|by| &mut by.keys).flat_map(|key| &mut key.expression);
        for key in table.indexes.iter_mut().flat_map(|index| index.expressions_mut()).chain(of_partitions) {
            resolve_routines(&edit.catalog, &old, key, &edit.session.eval);
        }
        if table != old {
            rewrite_must_rest(&old)?;
            edit.put_table(id, table).await?;
        }
    }
    Ok(())
}

async fn renew_copies(edit: &mut Editor<'_>, routine_id: u32) -> SqlResult<()> {
    for TableRef { id, .. } in edit.snapshot().tables_calling(routine_id) {
        let table = edit.table_to_edit(id)?;
        check_keys(edit, &table, routine_id)?;
        if table.routines.as_ref().is_some_and(|copies| copies.routine(routine_id).is_some()) {
            rewrite_must_rest(&table)?;
            edit.copies_of_today(&table).check(edit, &table)?;
            edit.put_table(id, table).await?;
        }
    }
    Ok(())
}

/// Whether the copies still give its keys and generated columns. Their bodies are text, which may name a label or an attribute.
fn is_computable(catalog: &SessionCatalog, table: &TableDescriptor) -> bool {
    let of_indexes = table.indexes.iter().flat_map(|index| index.expressions());
    let keys = of_indexes.chain(table.partition_keys().iter().flat_map(|key| &key.expression));
    let has_call = |column: &&ColumnDescriptor| {
        !column.is_leaving() && column.generated_sql.iter().any(|sql| marked(sql).next().is_some())
    };

    keys.filter(|key| key.routines.is_some())
        .all(|key| check(catalog, table, &mut key.clone(), Place::Key).is_ok())
        && table.routines.iter().all(|copies| {
            table.columns.iter().filter(has_call).all(|column| is_steady(catalog, table, column, copies))
        })
}

/// Whether a type has changed so that a function might give other keys for the stored rows.
fn keys_may_change(old: &TableDescriptor, new: &TableDescriptor) -> bool {
    let of_indexes = new.indexes.iter().flat_map(|index| index.expressions());
    let mut keys = of_indexes.chain(new.partition_keys().iter().flat_map(|key| &key.expression));
    keys.any(|key| {
        let Some(copies) = key.routines.as_deref() else { return false };
        let of_columns = key.column_ids.iter().filter_map(|id| new.column(*id)?.declared_type());
        let reached = reached_types(new, of_columns.chain(copies.named_types()).collect());

        // Only a handler can tell that a value would have been refused.
        let has_handler =
            copies.routines.iter().any(|copy| copy.routine.body.to_lowercase().contains("exception"));
        let differs = |was: &UsedEnum, is: &UsedEnum| {
            let fields = |used: &UsedEnum| -> Vec<String> {
                used.definition.iter().flat_map(|own| &own.columns).map(|field| field.name.clone()).collect()
            };
            was.members.iter().any(|member| !is.members.contains(member))
                || fields(was) != fields(is)
                || has_handler && was != is
        };
        let now = |was: &UsedEnum| new.enums.iter().find(|is| is.type_id == was.type_id);
        old.enums
            .iter()
            .any(|was| reached.contains(&TypeId(was.type_id)) && now(was).is_some_and(|is| differs(was, is)))
    })
}

/// These types of the catalog, and those of their fields at any depth.
fn reached_types(table: &TableDescriptor, mut types: Vec<TypeId>) -> Vec<TypeId> {
    let mut next = 0;
    while let Some(ty) = types.get(next).copied() {
        let definition =
            table.enums.iter().find(|used| used.type_id == ty.0).and_then(|used| used.definition.as_ref());
        for named in definition.into_iter().flat_map(|own| own.named_types()) {
            add_once(&mut types, named);
        }
        next += 1;
    }
    types
}

/// An index can be built again, and so only warns. Nothing moves the rows of partitions.
fn check_keys(edit: &mut Editor<'_>, table: &TableDescriptor, routine_id: u32) -> SqlResult<()> {
    let routine = described(edit, routine_id);
    let has_changed = |key: &catalog::index::IndexExpression| {
        key.routines.as_ref().is_some_and(|copies| copies.routine(routine_id).is_some())
            && is_outdated(&edit.catalog, table, key, &edit.session.eval)
    };
    if table.partition_keys().iter().flat_map(|key| &key.expression).any(has_changed) {
        let text = format!("cannot change {routine}, because table \"{}\" is partitioned by it", table.name);
        return Err(SqlError::unsupported(text)
            .with_hint("Make a new function, and a new table that is partitioned by it."));
    }

    let outdated = table.indexes.iter().filter(|index| index.expressions().any(has_changed));
    for name in outdated.map(|index| index.name.clone()).collect::<Vec<_>>() {
        let text = format!("index \"{name}\" keeps the earlier definition of {routine}");
        edit.warn(text, "Queries and ON CONFLICT do not find the index by its expression until REINDEX.");
    }
    Ok(())
}
