//! Typed tables: their columns are the attributes of a composite type, and change only with those.

use super::{nesting, shown};
use crate::ddl::enums;
use crate::editor::{Editor, undefined_table};
use catalog::TableDescriptor;
use datum::{TypeId, TypeKind};
use planner::CatalogView;
use planner::parse::ddl::{AlterTable, ObjectName};
use tables::error::{SqlError, SqlResult, SqlState};

pub fn tables_of(edit: &Editor<'_>, type_id: u32) -> Vec<u32> {
    edit.snapshot()
        .tables_using_enum(type_id)
        .filter(|(_, table)| table.of_type == type_id)
        .map(|(id, _)| id)
        .collect()
}

/// `TableDescriptor::of_type` for the name after OF, if there is one.
///
/// # Errors
/// 42704, 42809.
pub fn type_of_table(edit: &Editor<'_>, name: Option<&ObjectName>) -> SqlResult<u32> {
    let Some(name) = name else { return Ok(0) };
    edit.catalog.use_schema_of(name)?;
    match edit.catalog.type_named(name.schema.as_deref(), &name.name) {
        Some(ty) if ty.kind() == Some(TypeKind::Composite) => Ok(ty.0),
        Some(ty) => Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!("type {} is not a composite type", shown(edit, ty)),
        )),
        None => Err(enums::undefined(name)),
    }
}

/// ALTER TABLE ... OF and NOT OF.
pub async fn set(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    if_exists: bool,
    ty: Option<&ObjectName>,
) -> SqlResult<()> {
    let Some((id, table)) = edit.find_table(name)? else {
        if !if_exists {
            return Err(undefined_table(name));
        }
        edit.notice(format!("relation \"{}\" does not exist, skipping", name.name));
        return Ok(());
    };
    edit.covered(id)?;
    edit.let_jobs_end(id)?;

    let of_type = type_of_table(edit, ty)?;
    if table.view.is_some() || of_type == 0 && table.of_type == 0 {
        let kind = if table.view.is_some() { "table" } else { "typed table" };
        return Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!("\"{}\" is not a {kind}", table.name),
        ));
    }
    if of_type != 0 && !table.inherits_from.is_empty() {
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, "typed tables cannot inherit"));
    }
    if of_type != 0 {
        check_columns(edit, &table, TypeId(of_type))?;
    }
    edit.put_table(id, TableDescriptor { of_type, ..(*table).clone() }).await
}

fn check_columns(edit: &Editor<'_>, table: &TableDescriptor, ty: TypeId) -> SqlResult<()> {
    let mismatch = |text: String| Err(SqlError::new(SqlState::DATATYPE_MISMATCH, text));
    let mut columns = table.visible_columns();
    for attribute in nesting::columns_of(edit, ty) {
        let name = &attribute.name;
        match columns.next() {
            None => return mismatch(format!("table is missing column \"{name}\"")),
            Some(column) if column.name != *name => {
                return mismatch(format!(
                    "table has column \"{}\" where type requires \"{name}\"",
                    column.name
                ));
            }
            Some(column)
                if column.sql_type() != attribute.sql_type()
                    || ![0, column.collation_id].contains(&attribute.collation_id) =>
            {
                return mismatch(format!(
                    "table \"{}\" has different type for column \"{name}\"",
                    table.name
                ));
            }
            Some(_) => {}
        }
    }
    columns.next().map_or(Ok(()), |extra| mismatch(format!("table has extra column \"{}\"", extra.name)))
}

/// # Errors
/// 42809: ALTER TABLE would change the columns of a typed table.
pub fn check_actions(table: &TableDescriptor, actions: &[AlterTable]) -> SqlResult<()> {
    for action in actions.iter().filter(|_| table.of_type != 0) {
        let what = match action {
            AlterTable::AddColumn { .. } => "add column to",
            AlterTable::DropColumn { .. } => "drop column from",
            AlterTable::RenameColumn { .. } => "rename column of",
            AlterTable::AlterColumnType { .. } => "alter column type of",
            _ => continue,
        };
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("cannot {what} typed table")));
    }
    Ok(())
}
