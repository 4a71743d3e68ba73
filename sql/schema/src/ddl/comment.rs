//! COMMENT ON. Each comment lies in the descriptor of its object.

use super::{enums, role, row_security, triggers, views};
use crate::editor::{Editor, descriptor_of, undefined_table};
use catalog::{DescriptorKind, EnumDescriptor, TableDescriptor, descriptor::Comment};
use planner::CatalogView;
use planner::parse::ddl::{CommentObject, ObjectName};
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn comment(edit: &mut Editor<'_>, on: &CommentObject, text: Option<&str>) -> SqlResult<()> {
    let (name, column) = match on {
        CommentObject::Table(name) => views::find(edit, name, None).map(|_| (name, None))?,
        CommentObject::View(kind, name) => views::find(edit, name, Some(*kind)).map(|_| (name, None))?,
        CommentObject::Column(name, column) => match edit.find_relation(name)? {
            Some(_) => (name, Some(column)),
            None => return on_attribute(edit, name, column, text).await,
        },
        CommentObject::DomainConstraint(domain, name) => {
            return on_domain_constraint(edit, domain, name, text).await;
        }
        CommentObject::Index(name) => return on_index(edit, name, text).await,
        CommentObject::Constraint(table, name) => return on_constraint(edit, table, name, text).await,
        CommentObject::Statistics(name) => return super::statistics_object::comment(edit, name, text).await,
        CommentObject::Extension(name) => return super::extension::comment(edit, name, text).await,
        CommentObject::RowPolicy(table, name) => return on_row_policy(edit, table, name, text).await,
        CommentObject::Trigger(table, name) => {
            return triggers::statement::comment(edit, table, name, text).await;
        }
        CommentObject::Database(name) => return on_database(edit, name, text).await,
        CommentObject::Schema(name) => return on_object(edit, edit.schema(name)?.0, text).await,
        CommentObject::Type(name) => return on_object(edit, enums::named(edit, name)?.0, text).await,
        CommentObject::Routine(name) => {
            return on_object(edit, edit.catalog.find_routine(name)?.id, text).await;
        }
        CommentObject::Sequence(name) => {
            let (id, _) = edit.find_sequence(name)?.ok_or_else(|| undefined_table(name))?;
            return on_object(edit, id, text).await;
        }
        CommentObject::Role(name) => {
            let (id, _) = edit.role(name)?;
            role::must_not_be_predefined(id, name)?;
            return on_object(edit, id, text).await;
        }
        CommentObject::PolicyModule(name) => {
            let missing = || {
                SqlError::new(SqlState::UNDEFINED_OBJECT, format!("policy module \"{name}\" does not exist"))
            };
            return on_object(edit, edit.catalog.policy_module(name).ok_or_else(missing)?, text).await;
        }
    };
    let (id, table) = edit.find_relation(name)?.ok_or_else(|| undefined_table(name))?;
    edit.covered(id)?;
    let mut table: TableDescriptor = (*table).clone();
    let column_id = match column {
        None => 0,
        Some(column) => table.columns[super::alter::position(&table, column)?].id,
    };
    table.comments.retain(|c| c.column_id != column_id);
    if let Some(text) = text.filter(|t| !t.is_empty()) {
        table.comments.push(Comment { column_id, text: text.to_owned() });
    }
    edit.put_table(id, table).await
}

/// For an object with a descriptor of its own, other than a table.
async fn on_object(edit: &mut Editor<'_>, id: u32, text: Option<&str>) -> SqlResult<()> {
    edit.covered(id)?;
    let comment = text.filter(|text| !text.is_empty()).map(str::to_owned);
    let mut kind = edit.snapshot().entry(id).and_then(|entry| descriptor_of(entry).kind);
    match &mut kind {
        Some(DescriptorKind::Database(d)) => d.comment = comment,
        Some(DescriptorKind::Schema(d)) => {
            d.comment = comment.or_else(|| (d.name == "public").then(String::new))
        }
        Some(DescriptorKind::Sequence(d)) => d.comment = comment,
        Some(DescriptorKind::Role(d)) => d.comment = comment,
        Some(DescriptorKind::Enum(d)) => d.comment = comment,
        Some(DescriptorKind::PolicyModule(d)) => d.comment = comment,
        Some(DescriptorKind::Routine(d)) => d.comment = comment,
        _ => kind = None,
    }
    edit.put(id, kind.ok_or_else(|| SqlError::internal(format!("object {id} takes no comment")))?).await
}

/// As in PostgreSQL an unknown name is only a warning, since a dump may be restored under another.
async fn on_database(edit: &mut Editor<'_>, name: &str, text: Option<&str>) -> SqlResult<()> {
    let Some(id) = edit.snapshot().database(name).map(|(id, _)| id) else {
        let text = format!("database \"{name}\" does not exist");
        edit.outcome.notices.push(SqlError::warning(SqlState::INVALID_CATALOG_NAME, text));
        return Ok(());
    };
    on_object(edit, id, text).await
}

async fn on_row_policy(
    edit: &mut Editor<'_>,
    table: &ObjectName,
    name: &str,
    text: Option<&str>,
) -> SqlResult<()> {
    let (id, table) = edit.owned_table(table)?;
    let mut policy = row_security::named(&table, name)?;
    policy.comment = text.filter(|text| !text.is_empty()).map(str::to_owned);
    row_security::put(edit, id, policy).await
}

async fn on_index(edit: &mut Editor<'_>, name: &ObjectName, text: Option<&str>) -> SqlResult<()> {
    let (id, table, _) = edit.find_index(name)?.ok_or_else(|| undefined_table(name))?;
    edit.covered(id)?;

    let mut edited = (*table).clone();
    edited.index_comments.retain(|oid, _| table.all_indexes().any(|index| index.oid == *oid));
    set(&mut edited.index_comments, super::keys::index_named(&table, &name.name)?.oid, text);
    edit.put_table(id, edited).await
}

async fn on_constraint(
    edit: &mut Editor<'_>,
    table: &ObjectName,
    name: &str,
    text: Option<&str>,
) -> SqlResult<()> {
    let (id, table) = edit.owned_table(table)?;

    let mut edited = (*table).clone();
    if let Some(constraint) = super::not_null::named(edit, &table, name) {
        edited.not_null_options_mut(constraint.column.id).comment =
            text.filter(|text| !text.is_empty()).map(str::to_owned);
        return edit.put_table(id, edited).await;
    }
    edited.constraint_comments.retain(|oid, _| table.constraints().any(|(_, own)| own == *oid));
    set(&mut edited.constraint_comments, super::keys::constraint_oid(&table, name)?, text);
    edit.put_table(id, edited).await
}

async fn on_attribute(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    attribute: &str,
    text: Option<&str>,
) -> SqlResult<()> {
    if let Some(schema) = name.schema.as_deref().filter(|schema| !edit.catalog.schema_exists(schema)) {
        edit.schema(schema)?;
    }

    // Only a composite type counts as a relation.
    let found = enums::find(edit, name).filter(|(id, _)| datum::TypeId(*id).is_composite());
    let (id, ty) = found.ok_or_else(|| undefined_table(name))?;

    let found = ty.definition.iter().flat_map(|own| &own.columns).find(|own| own.name == attribute);
    let Some(number) = found.map(|own| own.id) else {
        let text = format!("column \"{attribute}\" of relation \"{}\" does not exist", ty.name);
        return Err(SqlError::new(SqlState::UNDEFINED_COLUMN, text));
    };
    on_part_of_type(edit, id, &ty, number, text).await
}

async fn on_domain_constraint(
    edit: &mut Editor<'_>,
    domain: &ObjectName,
    name: &str,
    text: Option<&str>,
) -> SqlResult<()> {
    let (id, ty) = enums::named(edit, domain)?;
    let found = ty.definition.iter().flat_map(|own| &own.checks).find(|check| check.name == name);
    let Some(oid) = found.map(|check| check.oid) else {
        let text = format!("constraint \"{name}\" for domain {} does not exist", ty.name);
        return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
    };
    on_part_of_type(edit, id, &ty, oid, text).await
}

async fn on_part_of_type(
    edit: &mut Editor<'_>,
    id: u32,
    ty: &EnumDescriptor,
    part: u32,
    text: Option<&str>,
) -> SqlResult<()> {
    let mut edited = ty.clone();
    edited.part_comments.retain(|part, _| ty.has_part(*part));
    set(&mut edited.part_comments, part, text);
    edit.put(id, DescriptorKind::Enum(edited)).await
}

fn set(comments: &mut BTreeMap<u32, String>, oid: u32, text: Option<&str>) {
    match text.filter(|text| !text.is_empty()) {
        Some(text) => comments.insert(oid, text.to_owned()),
        None => comments.remove(&oid),
    };
}
