//! Keeps defaults, checks and statistics objects from naming a sequence that does not exist.

use crate::editor::Editor;
use catalog::ColumnDescriptor;
use catalog::rights::Dependents;
use datum::TypeId;
use planner::parse::ddl::{AlterTable, Ddl};
use planner::parse::stored::{names_column, rename_relations};
use planner::parse::type_statements::TypeStatement;
use planner::parse::view::ViewStatement;
use std::sync::Arc;
use tables::defaults;
use tables::error::{SqlError, SqlResult, SqlState};

/// Checks the relations that a statement's new defaults name. It runs last, since the statement may make them itself.
///
/// # Errors
/// 42P01.
pub fn check_names(edit: &Editor<'_>, ddl: &Ddl) -> SqlResult<()> {
    let written: Vec<&String> = match ddl {
        _ if !edit.outcome.catalog_changed => return Ok(()),
        Ddl::CreateTable(table) => table.columns.iter().flat_map(|column| &column.default_sql).collect(),
        Ddl::AlterTable { actions, .. } => actions.iter().filter_map(new_default).collect(),
        Ddl::Type(TypeStatement::CreateDomain { value, .. }) => value.default_sql.iter().collect(),
        Ddl::Type(TypeStatement::AlterDomain { action, .. }) => new_default(action).into_iter().collect(),
        Ddl::View(ViewStatement::Alter { as_table, .. }) => return check_names(edit, as_table),
        _ => return Ok(()),
    };

    let mut names = Vec::new();
    for sql in written {
        rename_relations(sql, |name| {
            names.push(name.to_owned());
            None
        });
    }
    for name in names.iter().filter(|name| name.parse::<u32>().is_err()) {
        if edit.catalog.virtuals.reg_in(&edit.catalog, TypeId::REGCLASS.0, name)?.is_none() {
            return Err(SqlError::new(
                SqlState::UNDEFINED_TABLE,
                format!("relation \"{name}\" does not exist"),
            ));
        }
    }
    Ok(())
}

fn new_default(action: &AlterTable) -> Option<&String> {
    match action {
        AlterTable::AddColumn { column, .. } => column.default_sql.as_ref(),
        AlterTable::SetDefault { sql, .. } => Some(sql),
        _ => None,
    }
}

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

/// Drops, under CASCADE, the remaining defaults, checks and statistics objects that name a sequence which is about to go.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release(edit: &mut Editor<'_>, dropped: Dropped<'_>, dependents: Dependents) -> SqlResult<()> {
    let catalog = edit.catalog.clone();
    let going = |id: u32| {
        let (_, s) = catalog.snapshot.sequence(id)?;
        (dropped.includes(id, 0) || dropped.includes(s.owned_by_table, s.owned_by_column)).then_some(s)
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
    let sequences: Vec<u32> = owned.chain(relations.iter().copied()).collect();

    for (id, old) in catalog.snapshot.tables_naming_sequences(&sequences) {
        let mut table = old.clone();
        for (at, column) in old.columns.iter().enumerate() {
            if dropped.includes(id, column.id) || column.identity != 0 {
                continue;
            }
            let Some(sequence) = defaults::sequences(&catalog, column).into_iter().find_map(going) else {
                continue;
            };

            let user = format!("default value for column {} of table {}", column.name, old.name);
            if dependents == Dependents::Restrict {
                let text = format!(
                    "cannot drop {} because other objects depend on it",
                    describe(edit, dropped, sequence.owned_by_table)?
                );
                return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
                    .with_detail(format!("{user} depends on sequence {}", sequence.name))
                    .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
            }
            edit.notice(format!("drop cascades to {user}"));
            Arc::make_mut(&mut table).columns[at].default_sql = None;
        }
        if !Arc::ptr_eq(&table, old) {
            edit.put_table(id, Arc::unwrap_or_clone(table)).await?;
        }
    }

    for id in sequences {
        let Some(sequence) = going(id) else { continue };
        let what = match sequence.owned_by_table {
            0 => format!("sequence {}", sequence.name),
            table => describe(edit, dropped, table)?,
        };
        release_expressions(edit, id, dropped, &what, dependents).await?;
        super::types::release_sequence(edit, id, relations, &what, dependents).await?;
    }
    Ok(())
}

/// Drops, under CASCADE, the checks and statistics objects that name a sequence, unless they go with `dropped` anyway. Messages
/// call that `what`.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release_expressions(
    edit: &mut Editor<'_>,
    sequence: u32,
    dropped: Dropped<'_>,
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    let catalog = edit.catalog.clone();
    for (id, old) in catalog.snapshot.tables_naming_sequences(&[sequence]) {
        if dropped.includes(id, 0) {
            continue;
        }
        let leaving = old.columns.iter().find(|column| dropped.includes(id, column.id));
        let names_it = |sql: &str| defaults::sequences_in(&catalog, old.schema_id, sql).contains(&sequence);
        let mut table = old.clone();

        for check in old.declared_checks().filter(|check| names_it(&check.check_sql)) {
            if let Some(column) = leaving
                && names_column(&check.check_sql, &column.name)?
            {
                continue;
            }
            let user = format!("constraint {} on table {}", check.name, old.name);
            cascade(edit, &user, sequence, what, dependents)?;
            Arc::make_mut(&mut table).checks.retain(|other| other.oid != check.oid);
        }

        for object in old.statistics_objects() {
            let mut computed = object.keys.iter().filter_map(|key| key.expression.as_ref());
            let goes = leaving.is_some_and(|column| object.column_ids().any(|read| read == column.id));
            if !goes && computed.any(|expression| names_it(&expression.sql)) {
                cascade(edit, &format!("statistics object {}", object.name), sequence, what, dependents)?;
                Arc::make_mut(&mut table).defined_statistics.retain(|other| other.oid != object.oid);
            }
        }

        if !Arc::ptr_eq(&table, old) {
            edit.put_table(id, Arc::unwrap_or_clone(table)).await?;
        }
    }
    Ok(())
}

/// Tells the client that `user` goes with a sequence, which goes with `what`.
///
/// # Errors
/// 2BP01 without CASCADE.
pub fn cascade(
    edit: &mut Editor<'_>,
    user: &str,
    sequence: u32,
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    if dependents == Dependents::Restrict {
        let name = edit.snapshot().sequence(sequence).map_or("", |(_, own)| &own.name);
        let text = format!("cannot drop {what} because other objects depend on it");
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(format!("{user} depends on sequence {name}"))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }
    edit.notice(format!("drop cascades to {user}"));
    Ok(())
}

fn describe(edit: &Editor<'_>, dropped: Dropped<'_>, table_id: u32) -> SqlResult<String> {
    let table = edit.table_to_edit(table_id)?;
    Ok(match dropped {
        Dropped::Relations(_) => format!("table {}", table.name),
        Dropped::Column { column, .. } => {
            format!("column {} of table {}", table.column(column).map_or("", |c| &c.name), table.name)
        }
        Dropped::Identity(id) => {
            format!("sequence {}", edit.snapshot().sequence(id).map_or("", |(_, s)| &s.name))
        }
    })
}
