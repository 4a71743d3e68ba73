//! The domains, attributes and constraints of domains that name a collation, and that go with it under CASCADE.

use super::attributes::Attribute;
use super::{follow, shown};
use crate::ddl::enums;
use crate::ddl::extension::is_needed;
use crate::editor::Editor;
use catalog::descriptor::TypeDefinition;
use catalog::rights::Dependents;
use catalog::{DescriptorKind, EnumDescriptor};
use datum::{TypeId, collation};
use tables::error::SqlResult;

/// What is left of a type without the collation, and what messages call the parts that go. `None`: the type goes as a whole.
fn without(
    edit: &Editor<'_>,
    ty: TypeId,
    definition: &TypeDefinition,
    oid: u32,
) -> (Option<TypeDefinition>, Vec<String>) {
    let (name, mut left, mut parts) = (shown(edit, ty), definition.clone(), Vec::new());
    let is_marked = |sql: &str| collation::marked(sql).any(|marked| marked == oid);
    // As in PostgreSQL, a default is no object of its own.
    let is_user = |value: &catalog::ColumnDescriptor| {
        value.collation_id == oid || value.default_sql.as_deref().is_some_and(is_marked)
    };
    if !ty.is_composite() && left.columns.iter().any(is_user) {
        return (None, vec![format!("type {name}")]);
    }

    for column in left.columns.extract_if(.., |column| column.collation_id == oid) {
        parts.push(format!("column {} of composite type {name}", column.name));
    }
    for check in left.checks.extract_if(.., |check| is_marked(&check.check_sql)) {
        parts.push(format!("constraint {}", check.name));
    }
    (Some(left), parts)
}

/// Drops what of types needs a collation, whoever owns it. `what`: the collation in messages.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release_collation(
    edit: &mut Editor<'_>,
    oid: u32,
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    let ids: Vec<u32> =
        edit.snapshot().enum_descriptors(edit.session.database_id).map(|(id, _)| id).collect();
    for id in ids {
        // An earlier one may have taken it along.
        let Some(old) = edit.snapshot().enum_by_id(id).cloned() else { continue };
        let Some(definition) = &old.definition else { continue };
        let (left, parts) = without(edit, TypeId(id), definition, oid);
        if parts.is_empty() {
            continue;
        }
        if dependents == Dependents::Restrict {
            let lines: Vec<String> = parts.iter().map(|part| format!("{part} depends on {what}")).collect();
            return Err(is_needed(what, lines.join("\n")));
        }

        parts.iter().for_each(|part| edit.notice(format!("drop cascades to {part}")));
        edit.cascade_to(id);
        if left.is_none() {
            Box::pin(enums::drop_one(edit, id, Dependents::Cascade)).await?;
            continue;
        }
        let new = EnumDescriptor { definition: left, ..(*old).clone() };
        if TypeId(id).is_composite() {
            for column in definition.columns.iter().filter(|column| column.collation_id == oid) {
                Box::pin(Attribute { ty: TypeId(id), name: &column.name }.release(edit, dependents)).await?;
            }
            edit.put(id, DescriptorKind::Enum(new)).await?;
            follow::refresh_users(edit, TypeId(id)).await?;
        } else {
            enums::put(edit, id, new).await?;
        }
    }
    Ok(())
}
