//! CREATE TYPE ... AS (attributes), and ALTER TYPE of attributes. No stored value changes: see `datum::Record`.

use super::attributes::Attribute;
use super::typed_table;
use crate::ddl::table::COLUMNS_MAX;
use crate::ddl::{alter_statement, enums};
use crate::editor::{Editor, undefined_table};
use catalog::descriptor::TypeDefinition;
use catalog::rights::Dependents;
use catalog::{ColumnDescriptor, DescriptorKind, EnumDescriptor};
use datum::{TypeId, TypeKind};
use planner::parse::collation::Collate;
use planner::parse::ddl::{AlterTable, ColumnDef, ObjectName};
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn create(edit: &mut Editor<'_>, name: &ObjectName, attributes: &[ColumnDef]) -> SqlResult<()> {
    let mut definition = TypeDefinition { next_column_id: 1, ..Default::default() };
    for attribute in attributes {
        if definition.columns.iter().any(|earlier| earlier.name == attribute.name) {
            let text = format!("column \"{}\" specified more than once", attribute.name);
            return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, text));
        }
        add(&mut definition, attribute)?;
    }

    // It has a row in pg_class.
    let schema_id = super::schema_for(edit, name).await?;
    enums::check_free(edit, edit.session.database_id, schema_id, &name.name)?;
    crate::ddl::table::check_name(edit, schema_id, &name.name)?;
    super::create(edit, name, TypeKind::Composite, definition).await.map(drop)
}

/// That of a domain is found through the attribute's type.
fn named_collation(clause: &Collate) -> u32 {
    if clause.name.is_some() { clause.id } else { 0 }
}

/// Dropped attributes count, since they keep their places in stored values.
fn add(definition: &mut TypeDefinition, attribute: &ColumnDef) -> SqlResult<()> {
    if definition.next_column_id as usize > COLUMNS_MAX {
        return Err(SqlError::new(
            SqlState::TOO_MANY_COLUMNS,
            format!("tables can have at most {COLUMNS_MAX} columns"),
        ));
    }
    let column = ColumnDescriptor::of_type(definition.next_column_id, &attribute.name, attribute.ty);
    definition.columns.push(ColumnDescriptor { collation_id: named_collation(&attribute.collate), ..column });
    definition.next_column_id += 1;
    Ok(())
}

/// Changes the type and its typed tables. `follow` refuses what the other users of the type cannot bear.
pub async fn alter(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    actions: &[(AlterTable, Dependents)],
) -> SqlResult<()> {
    let found = enums::named(edit, name).ok().filter(|(id, _)| TypeId(*id).is_composite());
    let Some((id, ty)) = found else {
        edit.find_relation(name)?.ok_or_else(|| undefined_table(name))?;
        return Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!("\"{}\" is not a composite type", name.name),
        ));
    };
    let typed = typed_table::tables_of(edit, id);
    if !typed.is_empty() && actions.iter().any(|(_, tables)| *tables == Dependents::Restrict) {
        let text = format!("cannot alter type \"{}\" because it is the type of a typed table", ty.name);
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_hint("Use ALTER ... CASCADE to alter the typed tables too."));
    }

    for (action, users) in actions {
        match action {
            AlterTable::DropColumn { name, .. } => {
                Box::pin(Attribute { ty: TypeId(id), name }.release(edit, *users)).await?;
            }
            AlterTable::AlterColumnType { name, .. } => {
                Attribute { ty: TypeId(id), name }.check_new_type(edit)?
            }
            _ => {}
        }
    }
    let followers = match actions {
        [(AlterTable::RenameColumn { from, to }, _)] => {
            Some(Attribute { ty: TypeId(id), name: from }.followers(edit, to)?)
        }
        _ => None,
    };

    // As in ALTER TABLE, what is dropped goes first.
    let mut actions: Vec<AlterTable> = actions.iter().map(|(action, _)| action.clone()).collect();
    actions.sort_by_key(|action| match action {
        AlterTable::DropColumn { .. } => 0,
        AlterTable::AlterColumnType { .. } => 1,
        _ => 2,
    });
    let mut definition = ty.definition.clone().unwrap_or_default();
    for action in &actions {
        change(edit, &ty.name, &mut definition, action)?;
    }
    edit.put(id, DescriptorKind::Enum(EnumDescriptor { definition: Some(definition), ..(*ty).clone() }))
        .await?;
    if let Some(followers) = followers {
        followers.put(edit).await?;
    }
    super::follow::refresh_users(edit, TypeId(id)).await?;

    for table_id in typed {
        let table = edit.table_to_edit(table_id)?;
        edit.catalog.may(catalog::rights::Need::Own(catalog::rights::Object::table(&table)))?;
        edit.cascade_to(table_id);
        edit.let_jobs_end(table_id)?;
        crate::ddl::views::check_new_types(edit, table_id, &table, &actions)?;
        let recursion =
            Box::pin(alter_statement::children::Recursion::begin(edit, table_id, &actions, false)).await?;
        Box::pin(alter_statement::run_together(edit, table_id, &actions)).await?;
        Box::pin(recursion.finish(edit)).await?;
    }
    Ok(())
}

fn change(
    edit: &mut Editor<'_>,
    ty: &str,
    definition: &mut TypeDefinition,
    action: &AlterTable,
) -> SqlResult<()> {
    let position = |name: &str| definition.columns.iter().position(|column| column.name == name);
    let text = |name: &str, state: &str| format!("column \"{name}\" of relation \"{ty}\" {state}");
    let undefined = |name: &str| SqlError::new(SqlState::UNDEFINED_COLUMN, text(name, "does not exist"));
    let taken = |name: &str| SqlError::new(SqlState::DUPLICATE_COLUMN, text(name, "already exists"));
    match action {
        AlterTable::AddColumn { column, .. } if position(&column.name).is_some() => {
            return Err(taken(&column.name));
        }
        AlterTable::AddColumn { column, .. } => add(definition, column)?,
        AlterTable::DropColumn { name, if_exists, .. } => match position(name) {
            Some(at) => drop(definition.columns.remove(at)),
            None if *if_exists => edit.notice(text(name, "does not exist, skipping")),
            None => return Err(undefined(name)),
        },
        AlterTable::AlterColumnType { name, ty, collate, .. } => {
            let at = position(name).ok_or_else(|| undefined(name))?;
            if matches!(ty.id.category(), 'P' | 'X') {
                return Err(SqlError::new(
                    SqlState::INVALID_TABLE_DEFINITION,
                    format!("column \"{name}\" has pseudo-type {ty}"),
                ));
            }
            definition.columns[at] = definition.columns[at].clone().with_type(*ty);
            definition.columns[at].collation_id = named_collation(collate);
        }
        AlterTable::RenameColumn { from, to } => {
            let missing =
                || SqlError::new(SqlState::UNDEFINED_COLUMN, format!("column \"{from}\" does not exist"));
            let at = position(from).ok_or_else(missing)?;
            if position(to).is_some() {
                return Err(taken(to));
            }
            definition.columns[at].name.clone_from(to);
        }
        _ => return Err(SqlError::internal("an action that no composite type has")),
    }
    Ok(())
}
