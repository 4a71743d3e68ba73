//! Keeps defaults, checks and statistics objects from naming a relation that does not exist.

use crate::editor::Editor;
use catalog::ColumnDescriptor;
use catalog::rights::Dependents;
use planner::parse::stored::names_column;
use std::sync::Arc;
use tables::defaults;
use tables::error::{SqlError, SqlResult, SqlState};

/// What a statement drops, together with the sequences that it owns.
#[derive(Clone, Copy)]
pub enum Dropped<'a> {
    Relations(&'a [u32]),
    Column {
        table: u32,
        column: u32,
    },
    /// The sequence of an identity column that stays.
    Identity(u32),
}

impl Dropped<'_> {
    fn includes(self, relation: u32, column_id: u32) -> bool {
        match self {
            Dropped::Relations(ids) => ids.contains(&relation),
            Dropped::Column { table, column } => (table, column) == (relation, column_id),
            Dropped::Identity(sequence) => sequence == relation,
        }
    }
}

/// Drops, under CASCADE, the remaining defaults, checks and statistics objects that name a relation which is about to go.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release(edit: &mut Editor<'_>, dropped: Dropped<'_>, dependents: Dependents) -> SqlResult<()> {
    let catalog = edit.catalog.clone();
    let going = |id: u32| match catalog.snapshot.sequence(id) {
        Some((_, s)) => dropped.includes(id, 0) || dropped.includes(s.owned_by_table, s.owned_by_column),
        None => dropped.includes(id, 0),
    };

    let relations = match &dropped {
        Dropped::Relations(ids) => *ids,
        Dropped::Column { table: id, .. } | Dropped::Identity(id) => std::slice::from_ref(id),
    };
    // Most tables own no sequence, and are spared the look-ups.
    let loses_sequence = |id: &&u32| {
        let goes =
            |column: &ColumnDescriptor| column.owned_sequence != 0 && dropped.includes(**id, column.id);
        catalog.snapshot.table(**id).is_some_and(|table| {
            table.descriptor.rewrite.is_some() || table.descriptor.columns.iter().any(goes)
        })
    };
    let owned = relations.iter().filter(loses_sequence).flat_map(|id| catalog.snapshot.sequences_of(*id));
    let named: Vec<u32> = owned.chain(relations.iter().copied()).filter(|id| going(*id)).collect();

    for (id, old) in catalog.snapshot.tables_naming(&named) {
        let mut table = old.clone();
        for (at, column) in old.columns.iter().enumerate() {
            if dropped.includes(id, column.id) || column.identity != 0 {
                continue;
            }
            let Some(relation) = defaults::relations(&catalog, column).into_iter().find(|id| going(*id))
            else {
                continue;
            };

            let user = format!("default value for column {} of table {}", column.name, old.name);
            let what = describe(edit, dropped, relation)?;
            cascade(edit, &user, relation, &what, dependents)?;
            Arc::make_mut(&mut table).columns[at].default_sql = None;
        }
        if !Arc::ptr_eq(&table, old) {
            edit.put_table(id, Arc::unwrap_or_clone(table)).await?;
        }
    }

    for id in
        named.into_iter().filter(|id| catalog.snapshot.entry(*id).is_some_and(|entry| entry.is_relation()))
    {
        let what = describe(edit, dropped, id)?;
        release_expressions(edit, id, dropped, &what, dependents).await?;
        // To find the domains is to load the whole database, which the drop of a table must not cost.
        if catalog.snapshot.sequence(id).is_some() {
            super::types::release_sequence(edit, id, relations, &what, dependents).await?;
        }
    }
    Ok(())
}

/// Drops, under CASCADE, the checks and statistics objects that name a relation, unless they go with `dropped` anyway. Messages
/// call that `what`.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release_expressions(
    edit: &mut Editor<'_>,
    relation: u32,
    dropped: Dropped<'_>,
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    let catalog = edit.catalog.clone();
    for (id, old) in catalog.snapshot.tables_naming(&[relation]) {
        if dropped.includes(id, 0) {
            continue;
        }
        let leaving = old.columns.iter().find(|column| dropped.includes(id, column.id));
        let names_it = |sql: &str| defaults::relations_in(&catalog, old.schema_id, sql).contains(&relation);
        let mut table = old.clone();

        for check in old.declared_checks().filter(|check| names_it(&check.check_sql)) {
            if let Some(column) = leaving
                && names_column(&check.check_sql, &column.name)?
            {
                continue;
            }
            let user = format!("constraint {} on table {}", check.name, old.name);
            cascade(edit, &user, relation, what, dependents)?;
            Arc::make_mut(&mut table).checks.retain(|other| other.oid != check.oid);
        }

        for object in old.statistics_objects() {
            let mut computed = object.keys.iter().filter_map(|key| key.expression.as_ref());
            let goes = leaving.is_some_and(|column| object.column_ids().any(|read| read == column.id));
            if !goes && computed.any(|expression| names_it(&expression.sql)) {
                cascade(edit, &format!("statistics object {}", object.name), relation, what, dependents)?;
                Arc::make_mut(&mut table).defined_statistics.retain(|other| other.oid != object.oid);
            }
        }

        if !Arc::ptr_eq(&table, old) {
            edit.put_table(id, Arc::unwrap_or_clone(table)).await?;
        }
    }
    Ok(())
}

/// Tells the client that `user` goes with a relation, which goes with `what`.
///
/// # Errors
/// 2BP01 without CASCADE.
pub fn cascade(
    edit: &mut Editor<'_>,
    user: &str,
    relation: u32,
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    if dependents == Dependents::Restrict {
        let text = format!("cannot drop {what} because other objects depend on it");
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(format!("{user} depends on {}", called(edit, relation)))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }
    edit.notice(format!("drop cascades to {user}"));
    Ok(())
}

/// `sequence s`, `table t`.
fn called(edit: &Editor<'_>, id: u32) -> String {
    match edit.snapshot().table(id) {
        Some(table) => format!("{} {}", table.descriptor.kind_name(), table.descriptor.name),
        None => format!("sequence {}", edit.snapshot().sequence(id).map_or("", |(_, own)| &own.name)),
    }
}

/// What the statement drops, of which a relation is a part.
fn describe(edit: &Editor<'_>, dropped: Dropped<'_>, relation: u32) -> SqlResult<String> {
    let owner = edit.snapshot().sequence(relation).map_or(0, |(_, sequence)| sequence.owned_by_table);
    Ok(match dropped {
        Dropped::Relations(ids) if ids.contains(&owner) => called(edit, owner),
        Dropped::Relations(_) | Dropped::Identity(_) => called(edit, relation),
        Dropped::Column { table, column } => {
            let table = edit.table_to_edit(table)?;
            format!("column {} of table {}", table.column(column).map_or("", |c| &c.name), table.name)
        }
    })
}
