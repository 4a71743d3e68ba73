//! The restrictions on virtual generated columns, which are those of PostgreSQL 18.
//!
//! Only statements compute such a column. Indexes, foreign keys, statistics and the placement of rows read stored rows, where it is
//! NULL, so none of them may use it. Its expression runs with its reader's privileges, so it may use only built-in functions and types.

use super::edit::Editor;
use catalog::reserved::USER_OID_MIN;
use catalog::rewrite::Assignment;
use catalog::{ColumnDescriptor, IndexDescriptor, TableDescriptor, routine_copies};
use datum::SqlType;
use planner::Scalar;
use planner::bind::conversion::assigned_value;
use tables::error::{SqlError, SqlResult};

/// Checks a table that is about to be written.
///
/// # Errors
/// 0A000.
pub fn check(edit: &Editor<'_>, id: u32, table: &TableDescriptor) -> SqlResult<()> {
    for column in table.columns.iter().filter(|column| column.is_virtual) {
        if let Some(users) = users(table, column) {
            return Err(refusal(format!("{users} on virtual generated columns are not supported")));
        }

        let before = edit.snapshot().table(id);
        if before.is_none_or(|before| before.descriptor.column(column.id) != Some(column)) {
            check_type(column)?;
            check_expression(edit, table, column)?;
        }
    }
    Ok(())
}

fn refusal(text: String) -> SqlError {
    SqlError::unsupported(text).with_hint("Declare the column STORED.")
}

/// The kind of the objects that use a column, if any do.
fn users(table: &TableDescriptor, column: &ColumnDescriptor) -> Option<&'static str> {
    let kind = |index: &IndexDescriptor| match index.constraint {
        true if table.is_primary_key(index) => "primary keys",
        true => "unique constraints",
        false => "indexes",
    };
    let places_rows = table.locality.column_id == column.id
        || table.partitions_by_row().is_some_and(|by_row| by_row.column_id == column.id)
        || tables::policy::all_uses(table).any(|used| used.columns.contains(&column.name));

    if places_rows {
        Some("regions and policy modules")
    } else if table.foreign_keys.iter().any(|key| key.column_ids.contains(&column.id)) {
        Some("foreign key constraints")
    } else if table.statistics_objects().any(|object| object.column_ids().any(|id| id == column.id)) {
        Some("statistics objects")
    } else {
        table.all_indexes().find(|index| index.holds_column(column.id)).map(kind)
    }
}

fn is_user_defined(ty: SqlType) -> bool {
    ty.domain.0 != 0 || ty.id.0 >= USER_OID_MIN
}

fn check_type(column: &ColumnDescriptor) -> SqlResult<()> {
    let kind = match column.sql_type() {
        ty if ty.domain.is_domain() => "domain",
        ty if is_user_defined(ty) => "user-defined",
        _ => return Ok(()),
    };
    Err(refusal(format!("virtual generated column \"{}\" cannot have a {kind} type", column.name)))
}

fn check_expression(edit: &Editor<'_>, table: &TableDescriptor, column: &ColumnDescriptor) -> SqlResult<()> {
    let Some(sql) = column.virtual_sql() else { return Ok(()) };
    let uses = |what: &str| Err(refusal(format!("generation expression uses user-defined {what}")));
    if routine_copies::marked(sql).next().is_some() {
        return uses("function");
    }

    let inputs: Vec<ColumnDescriptor> = table.columns.iter().filter(|own| !own.is_virtual).cloned().collect();
    let assignment = Assignment { column: column.clone(), sql: sql.to_owned() };
    let value = assigned_value(&edit.catalog, &table.name, &inputs, &assignment)?;
    if value.any(&mut |part| matches!(part, Scalar::Call { function, .. } if function.oid >= USER_OID_MIN)) {
        return uses("function");
    }
    if datum::types::marked(sql).next().is_some() || value.any(&mut |part| is_user_defined(part.ty())) {
        return uses("type");
    }
    Ok(())
}
