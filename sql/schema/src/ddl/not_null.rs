//! The statements that treat NOT NULL as a constraint with a name.
//!
//! A database of PostgreSQL 15 accepts them so that later dumps load, but keeps no names: there the constraint is a flag of its
//! column, or a CHECK if it is NOT VALID.

use crate::attached::{self, Need};
use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::inheritance::Part;
use catalog::not_null::NotNull;
use datum::functions::string_any::quote_ident;
use planner::parse::ddl::{AlterTable, NotNullDef, TableConstraint};
use tables::error::{SqlError, SqlResult, SqlState};

/// The NOT NULL constraint of this name, if the session's database shows such constraints.
pub fn named<'t>(edit: &Editor<'_>, table: &'t TableDescriptor, name: &str) -> Option<NotNull<'t>> {
    edit.catalog.postgres_version().is_18().then(|| table.not_null_named(name)).flatten()
}

/// Turns actions on these constraints into the actions on columns that mean the same, so that partitions need to know only those.
pub fn resolve(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    actions: &[AlterTable],
) -> SqlResult<Vec<AlterTable>> {
    let is_18 = edit.catalog.postgres_version().is_18();
    let column_of = |name: &str| named(edit, table, name).map(|own| own.column.name.clone());

    let mut resolved = actions.to_vec();
    for action in &mut resolved {
        let replacement = match action {
            AlterTable::DropConstraint { name, .. } => {
                column_of(name).map(|column| AlterTable::DropNotNull { column })
            }
            AlterTable::ValidateConstraint { name } => {
                column_of(name).map(|column| AlterTable::SetNotNull { column })
            }
            AlterTable::AddConstraint(TableConstraint::NotNull(def)) if !is_18 => Some(as_of_15(table, def)?),
            AlterTable::AddColumn { constraints, .. } if !is_18 => {
                constraints.retain(|constraint| !matches!(constraint, TableConstraint::NotNull(_)));
                None
            }
            _ => None,
        };
        if let Some(replacement) = replacement {
            *action = replacement;
        }
    }
    Ok(resolved)
}

fn as_of_15(table: &TableDescriptor, def: &NotNullDef) -> SqlResult<AlterTable> {
    if !def.not_valid {
        return Ok(AlterTable::SetNotNull { column: def.column.clone() });
    }

    position(table, &def.column)?;
    let sql = format!("{} IS NOT NULL", quote_ident(&def.column));
    Ok(AlterTable::AddConstraint(TableConstraint::Check {
        name: def.name.clone(),
        expr: Box::new(planner::parse::parse_expr(&sql)?),
        sql,
        not_valid: true,
        not_enforced: false,
        not_inherited: def.not_inherited,
        columns: vec![def.column.clone()],
    }))
}

fn position(table: &TableDescriptor, column: &str) -> SqlResult<usize> {
    let is_it = |own: &catalog::ColumnDescriptor| {
        own.name == column && !own.is_leaving() && Some(own.id) != table.row_id()
    };
    table.columns.iter().position(is_it).ok_or_else(|| {
        let text = format!("column \"{column}\" of relation \"{}\" does not exist", table.name);
        SqlError::new(SqlState::UNDEFINED_COLUMN, text)
    })
}

/// Applies the constraints of CREATE TABLE. A new table has no rows, so NOT VALID means nothing.
pub fn declare(edit: &Editor<'_>, table: &mut TableDescriptor, all: &[TableConstraint]) -> SqlResult<()> {
    let mut earlier: Vec<&NotNullDef> = Vec::new();
    for constraint in all {
        if let TableConstraint::PrimaryKey { columns, .. } = constraint {
            columns.iter().for_each(|column| table.mark_local(Part::NotNull(column)));
        }
        let TableConstraint::NotNull(def) = constraint else { continue };
        let at = position(table, &def.column)?;
        table.columns[at].not_null = true;
        table.mark_local(Part::NotNull(&def.column));
        if !edit.catalog.postgres_version().is_18() {
            continue;
        }

        for other in &earlier {
            check_pair(table, other, def)?;
        }
        earlier.push(def);
        let options = table.not_null_options_mut(table.columns[at].id);
        options.not_inherited = def.not_inherited;
        if let Some(name) = &def.name {
            options.name.clone_from(name);
        }
    }
    Ok(())
}

fn check_pair(table: &TableDescriptor, first: &NotNullDef, second: &NotNullDef) -> SqlResult<()> {
    let conflict = |text: String| Err(SqlError::new(SqlState::SYNTAX_ERROR, text));
    let is_same_column = first.column == second.column;
    match first.name.as_ref().zip(second.name.as_ref()) {
        Some((a, b)) if a == b && !is_same_column => Err(name_taken(table, a)),
        Some((a, b)) if a != b && is_same_column => {
            conflict(format!("conflicting not-null constraint names \"{a}\" and \"{b}\""))
        }
        _ if is_same_column && first.not_inherited != second.not_inherited => conflict(format!(
            "conflicting NO INHERIT declarations for not-null constraints on column \"{}\"",
            first.column
        )),
        _ => Ok(()),
    }
}

fn name_taken(table: &TableDescriptor, name: &str) -> SqlError {
    let text = format!("constraint \"{name}\" for relation \"{}\" already exists", table.name);
    SqlError::new(SqlState::DUPLICATE_OBJECT, text)
}

/// Gives the constraint on a column a name. `put_table` compares it with the names of the other kinds of constraints.
fn set_name(table: &mut TableDescriptor, column_id: u32, name: &str) -> SqlResult<()> {
    if table.not_null_named(name).is_some_and(|other| other.column.id != column_id) {
        return Err(name_taken(table, name));
    }
    name.clone_into(&mut table.not_null_options_mut(column_id).name);
    Ok(())
}

/// ADD CONSTRAINT. A column that the same statement has added is NOT NULL already, and only gets the options.
pub async fn add(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    def: &NotNullDef,
) -> SqlResult<()> {
    let at = position(&table, &def.column)?;
    let (column_id, is_proven) = (table.columns[at].id, table.columns[at].not_null);
    let before = edit.session.catalog.snapshot.table(id);
    let is_old = before.is_some_and(|before| before.descriptor.column(column_id).is_some());
    if let Some(existing) = table.not_null_on(&def.column).filter(|_| is_old) {
        return check_repeated(&table, &existing, def);
    }

    table.not_null_options.remove(&column_id);
    if let Some(name) = &def.name {
        set_name(&mut table, column_id, name)?;
    }
    let options = table.not_null_options_mut(column_id);
    (options.not_inherited, options.guards_new_rows) = (def.not_inherited, def.not_valid);
    if def.not_valid || is_proven {
        return edit.put_table(id, table).await;
    }

    table.columns[at].not_null = true;
    attached::declare(edit, id, table, Need::NotNull(column_id)).await
}

/// A column has at most one such constraint, so a second one must agree with it.
fn check_repeated(table: &TableDescriptor, existing: &NotNull<'_>, def: &NotNullDef) -> SqlResult<()> {
    let it = format!("constraint \"{}\" on relation \"{}\"", existing.name, table.name);
    let (text, hint) = match &def.name {
        _ if existing.not_inherited != def.not_inherited => {
            (format!("cannot change NO INHERIT status of NOT NULL {it}"), "Use ALTER CONSTRAINT.")
        }
        _ if !existing.column.not_null && !def.not_valid => {
            (format!("incompatible NOT VALID {it}"), "Use VALIDATE CONSTRAINT.")
        }
        Some(name) if *name != existing.name => {
            (format!("column \"{}\" already has the not-null {it}", def.column), "Use RENAME CONSTRAINT.")
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(hint))
}

/// Checks that a new primary key can rely on the NOT NULL constraint that its column may have.
///
/// # Errors
/// 55000: the constraint is NO INHERIT or NOT VALID.
pub fn check_under_primary_key(edit: &Editor<'_>, table: &TableDescriptor, column: &str) -> SqlResult<()> {
    let Some(own) = table.not_null_on(column).filter(|_| edit.catalog.postgres_version().is_18()) else {
        return Ok(());
    };
    let (mark, hint) = if own.not_inherited {
        ("NO INHERIT", "Use ALTER CONSTRAINT ... INHERIT.")
    } else if !own.column.not_null {
        ("NOT VALID", "Use VALIDATE CONSTRAINT.")
    } else {
        return Ok(());
    };

    let text = format!("cannot create primary key on column \"{column}\"");
    let detail = format!(
        "The constraint \"{}\" on column \"{column}\" of table \"{}\", marked {mark}, is incompatible with a primary key.",
        own.name, table.name
    );
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_detail(detail).with_hint(hint))
}

/// RENAME CONSTRAINT.
pub fn rename(table: &mut TableDescriptor, column_id: u32, to: &str) -> SqlResult<()> {
    if table.not_null_named(to).is_some() {
        return Err(name_taken(table, to));
    }
    set_name(table, column_id, to)
}

/// Copies the constraint of a column for LIKE. `column_id` is the copy in the new table, which has no rows.
pub fn copy(edit: &Editor<'_>, source: &NotNull<'_>, table: &mut TableDescriptor, column_id: u32) {
    if !edit.catalog.postgres_version().is_18() {
        return;
    }
    table
        .columns
        .iter_mut()
        .filter(|column| column.id == column_id)
        .for_each(|column| column.not_null = true);
    let options = table.not_null_options_mut(column_id);
    (options.name, options.not_inherited) = (source.name.clone(), source.not_inherited);
}
