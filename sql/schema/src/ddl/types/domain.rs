//! CREATE DOMAIN and ALTER DOMAIN.

use super::{nesting, shown, stored_rows};
use crate::ddl::{enums, owner};
use crate::editor::Editor;
use catalog::descriptor::TypeDefinition;
use catalog::{ColumnDescriptor, ConstraintDescriptor, EnumDescriptor, Feature};
use datum::{TypeId, TypeKind};
use planner::bind::domains::{VALUE, check_type};
use planner::parse::ddl::{AlterTable, AlterType, ColumnDef, ObjectName, TableConstraint};
use planner::parse::stored::rename_columns;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

/// What stored values have yet to meet.
enum New {
    NotNull,
    Check(String),
}

pub async fn create(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    value: &ColumnDef,
    checks: &[TableConstraint],
) -> SqlResult<()> {
    // As in PostgreSQL, a later default of the domain below is not followed.
    let below = nesting::columns_of(edit, value.ty.domain).pop().filter(|_| value.ty.domain.is_domain());
    let column = ColumnDescriptor {
        not_null: value.not_null,
        default_sql: value
            .default_sql
            .clone()
            .or(below.and_then(|below| below.default_sql))
            .filter(|sql| !is_null(sql)),
        collation_id: value.collate.id,
        ..ColumnDescriptor::of_type(1, VALUE, value.ty)
    };

    edit.rely_on_default(&column);
    let schema_id = super::schema_for(edit, name).await?;
    let mut definition = TypeDefinition { columns: vec![column], ..Default::default() };
    for check in checks {
        if let TableConstraint::NotNull(def) = check {
            // A database of 15 drops the name, and so does an unfinished upgrade.
            let keeps_name = edit.catalog.postgres_version().is_18()
                && edit.snapshot().cluster_version.allows(Feature::DomainNotNullNames);
            if let Some(own) = def.name.as_ref().filter(|_| keeps_name) {
                name_not_null(&name.name, &mut definition, own)?;
            }
            continue;
        }
        let check = new_check(edit, schema_id, &name.name, &definition, check).await?;
        edit.rely_on_expression(schema_id, &check.check_sql);
        definition.checks.push(ConstraintDescriptor { not_valid: false, ..check });
    }
    let id = super::create(edit, name, TypeKind::Domain, definition).await?;
    Ok(check_type(&edit.catalog, TypeId(id))?)
}

fn name_taken(domain: &str, name: &str) -> SqlError {
    let text = format!("constraint \"{name}\" for domain \"{domain}\" already exists");
    SqlError::new(SqlState::DUPLICATE_OBJECT, text)
}

fn name_not_null(domain: &str, definition: &mut TypeDefinition, name: &str) -> SqlResult<()> {
    if definition.checks.iter().any(|check| check.name == name) {
        return Err(name_taken(domain, name));
    }
    name.clone_into(&mut definition.not_null_name);
    Ok(())
}

pub fn is_null(sql: &str) -> bool {
    sql.eq_ignore_ascii_case("null")
}

async fn new_check(
    edit: &Editor<'_>,
    schema_id: u32,
    domain: &str,
    definition: &TypeDefinition,
    constraint: &TableConstraint,
) -> SqlResult<ConstraintDescriptor> {
    let TableConstraint::Check { name, sql, not_valid, .. } = constraint else {
        return Err(SqlError::internal("a domain with a key"));
    };
    let taken: Vec<String> = definition.checks.iter().map(|check| check.name.clone()).collect();
    let name = match name {
        Some(name) if taken.contains(name) || *name == definition.not_null_name => {
            return Err(name_taken(domain, name));
        }
        Some(name) => name.clone(),
        None => edit.choose_name(schema_id, domain, "", "check", &taken),
    };
    Ok(ConstraintDescriptor {
        oid: edit.new_id().await?,
        name,
        check_sql: sql.clone(),
        not_valid: *not_valid,
        ..Default::default()
    })
}

/// # Errors
/// 42704; 42809, which calls the type `called`: it is of another kind.
pub fn named(edit: &Editor<'_>, name: &ObjectName, called: &str) -> SqlResult<(u32, Arc<EnumDescriptor>)> {
    match enums::named(edit, name) {
        Ok((id, ty)) if TypeId(id).is_domain() => Ok((id, ty)),
        Err(error) if error.code() != SqlState::WRONG_OBJECT_TYPE => Err(error),
        _ => Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{called} is not a domain"))),
    }
}

pub async fn alter(edit: &mut Editor<'_>, name: &ObjectName, action: &AlterTable) -> SqlResult<()> {
    let (id, ty) = named(edit, name, &name.quoted())?;
    match action {
        AlterTable::RenameTable { to } => {
            return enums::alter(edit, name, &AlterType::Rename { to: to.clone() }).await;
        }
        AlterTable::SetSchema { to } => {
            return enums::alter(edit, name, &AlterType::SetSchema { to: to.clone() }).await;
        }
        AlterTable::Owner { to } => return owner::set_by_id(edit, id, to).await,
        _ => {}
    }

    let mut definition = ty.definition.clone().unwrap_or_default();
    let new = change(edit, &ty, &mut definition, action).await?;
    if ty.definition.as_ref() == Some(&definition) {
        return Ok(());
    }
    enums::put(edit, id, EnumDescriptor { definition: Some(definition), ..(*ty).clone() }).await?;
    check_type(&edit.catalog, TypeId(id))?;
    match new {
        Some(new) => check_columns(edit, TypeId(id), &new).await,
        None => Ok(()),
    }
}

async fn change(
    edit: &mut Editor<'_>,
    ty: &EnumDescriptor,
    definition: &mut TypeDefinition,
    action: &AlterTable,
) -> SqlResult<Option<New>> {
    let position = |name: &str| definition.checks.iter().position(|check| check.name == name);
    let missing = |name: &str| format!("constraint \"{name}\" of domain \"{}\" does not exist", ty.name);
    let undefined = |text: String| SqlError::new(SqlState::UNDEFINED_OBJECT, text);
    let is_18 = edit.catalog.postgres_version().is_18();
    let not_null = definition.not_null_of(&ty.name).filter(|_| is_18);
    let is_not_null = |name: &str| not_null.as_deref() == Some(name) && position(name).is_none();
    match action {
        AlterTable::SetDefault { sql, .. } => {
            definition.columns[0].default_sql = Some(sql.clone()).filter(|sql| !is_null(sql));
            edit.rely_on_default(&definition.columns[0]);
        }
        AlterTable::DropDefault { .. } => definition.columns[0].default_sql = None,
        AlterTable::DropNotNull { .. } => drop_not_null(definition),
        AlterTable::SetNotNull { .. } => {
            definition.columns[0].not_null = true;
            return Ok(Some(New::NotNull));
        }
        AlterTable::AddConstraint(TableConstraint::NotNull(def)) => {
            if let Some(name) = def.name.as_ref().filter(|_| is_18 && not_null.is_none()) {
                name_not_null(&ty.name, definition, name)?;
            }
            definition.columns[0].not_null = true;
            return Ok(Some(New::NotNull));
        }
        AlterTable::AddConstraint(constraint) => {
            let check = new_check(edit, ty.schema_id, &ty.name, definition, constraint).await?;
            edit.rely_on_expression(ty.schema_id, &check.check_sql);
            let new = (!check.not_valid).then(|| New::Check(check.check_sql.clone()));
            definition.checks.push(check);
            return Ok(new);
        }
        AlterTable::ValidateConstraint { name } => {
            let at = position(name).ok_or_else(|| undefined(missing(name)))?;
            definition.checks[at].not_valid = false;
            return Ok(Some(New::Check(definition.checks[at].check_sql.clone())));
        }
        AlterTable::DropConstraint { name, .. } if is_not_null(name) => drop_not_null(definition),
        AlterTable::DropConstraint { name, if_exists, .. } => match position(name) {
            Some(at) => drop(definition.checks.remove(at)),
            None if *if_exists => edit.notice(format!("{}, skipping", missing(name))),
            None => return Err(undefined(missing(name))),
        },
        AlterTable::RenameConstraint { from, to } if is_not_null(from) => {
            name_not_null(&ty.name, definition, to)?
        }
        AlterTable::RenameConstraint { from, to } => {
            let text =
                |name: &str, state: &str| format!("constraint \"{name}\" for domain {} {state}", ty.name);
            let at = position(from).ok_or_else(|| undefined(text(from, "does not exist")))?;
            if position(to).is_some() || is_not_null(to) {
                return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text(to, "already exists")));
            }
            definition.checks[at].name.clone_from(to);
        }
        _ => return Err(SqlError::internal("an action that no domain has")),
    }
    Ok(None)
}

fn drop_not_null(definition: &mut TypeDefinition) {
    definition.columns[0].not_null = false;
    definition.not_null_name.clear();
}

/// Whether a type is the domain, or a domain over it.
fn is_over(edit: &Editor<'_>, mut ty: TypeId, domain: TypeId) -> bool {
    while ty != domain && ty.is_domain() {
        ty = nesting::columns_of(edit, ty).pop().map_or(TypeId(0), |base| base.sql_type().domain);
    }
    ty == domain
}

/// Checks the stored values of a domain. The statement has written their tables, so their writers follow the new definition.
async fn check_columns(edit: &mut Editor<'_>, domain: TypeId, new: &New) -> SqlResult<()> {
    let (mut conditions, mut places) = (Vec::new(), Vec::new());
    for (table_id, table) in
        edit.snapshot().tables_using_enum(domain.0).filter(|(_, table)| !table.is_plain_view())
    {
        for column in table.columns.iter().filter(|column| nesting::holds(edit, column, domain)) {
            if !is_over(edit, column.sql_type().domain, domain) {
                let (ty, place) = (shown(edit, domain), format!("{}.{}", table.name, column.name));
                return Err(SqlError::unsupported(format!(
                    "cannot alter type \"{ty}\" because column \"{place}\" uses it"
                )));
            }
            let sql = match new {
                // A row of NULLs is a value.
                New::NotNull => "num_nulls(value) = 0",
                New::Check(sql) => sql,
            };
            conditions.push((table_id, rename_columns(sql, |_| Some(column.name.clone()))?));
            places.push((table.clone(), column.name.clone()));
        }
    }

    let Some(at) = stored_rows::violated(edit, &conditions).await? else { return Ok(()) };
    let (table, column) = &places[at];
    let (code, what) = match new {
        New::NotNull => (SqlState::NOT_NULL_VIOLATION, "null values"),
        New::Check(_) => (SqlState::CHECK_VIOLATION, "values that violate the new constraint"),
    };
    let error =
        SqlError::new(code, format!("column \"{column}\" of table \"{}\" contains {what}", table.name));
    Err(tables::compiled::stored::of_table(table, error.with_column(column.clone())))
}
