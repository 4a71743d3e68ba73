//! The parts of tables and types that use an extension: they keep it from being dropped, or go with it.

use super::dependents::{drop_part, follows_parent};
use super::texts::{self, Part, Place};
use crate::ddl::extension::is_needed;
use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::{ColumnDescriptor, EnumDescriptor, TableDescriptor};
use datum::TypeId;
use planner::bind::extensions::uses_extension;
use tables::error::SqlResult;

/// A part of a table or of a type, with its name in messages.
type User = (Part, String);

fn has_type_of(column: &ColumnDescriptor, extension: &str) -> bool {
    column.sql_type().declared().id.extension().is_some_and(|own| own.name == extension)
}

/// Columns come last, since other parts go with them.
fn of_table(edit: &Editor<'_>, table: &TableDescriptor, extension: &str) -> SqlResult<Vec<User>> {
    let mut parts = Vec::new();
    texts::expressions_of(edit.snapshot(), &mut table.clone(), &mut |sql: &mut String, place: Place<'_>| {
        parts.extend(uses_extension(&edit.catalog, sql, place.site, extension).then_some(place.part));
        Ok(())
    })?;
    for index in table.indexes.iter().filter(|index| index.is_named()) {
        let mut classes = index.columns.iter().filter_map(|key| key.listed_class(table, index.method()));
        parts.extend(
            classes.any(|class| class.extension() == Some(extension)).then_some(Part::Index(index.id)),
        );
    }

    // A view goes with the column that it reads.
    let columns = table.columns.iter().filter(|column| table.view.is_none() && !column.is_leaving());
    for column in columns.filter(|column| has_type_of(column, extension)) {
        parts.push(if table.is_partitioned_by(column.id) {
            Part::Whole
        } else {
            Part::Column(column.name.clone())
        });
    }
    let mut future_columns = table.shapes().skip(1).flat_map(|shape| &shape.columns);
    if !table.is_draft() && future_columns.any(|column| has_type_of(column, extension)) {
        parts = vec![Part::Rewrite];
    } else if parts.contains(&Part::Whole) {
        parts = vec![Part::Whole];
    }

    parts.sort_by_key(|part| matches!(part, Part::Column(_)));
    let mut users: Vec<User> = Vec::new();
    for part in parts {
        if let Some(what) = described(table, &part).filter(|_| users.iter().all(|(known, _)| *known != part))
        {
            users.push((part, what));
        }
    }
    Ok(users)
}

/// `None`: the part is on its way out, or is no object of its own.
fn described(table: &TableDescriptor, part: &Part) -> Option<String> {
    let whole = format!("{} {}", table.kind_name(), table.name);
    Some(match part {
        Part::Column(name) => format!("column {} of {whole}", table.column_by_name(name)?.name),
        Part::Default(name) => {
            format!("default value for column {} of {whole}", table.column_by_name(name)?.name)
        }
        Part::Check(name) => {
            format!("constraint {} on {whole}", table.declared_checks().find(|own| own.name == *name)?.name)
        }
        Part::Index(id) => format!("index {}", table.index(*id).filter(|index| index.is_named())?.name),
        Part::Statistics(oid) => {
            format!("statistics object {}", table.statistics_objects().find(|own| own.oid == *oid)?.name)
        }
        Part::Rewrite => format!("the running rewrite of {whole}"),
        Part::Whole | Part::Policy(_) | Part::Trigger(_) => whole,
    })
}

fn of_type(edit: &Editor<'_>, id: u32, ty: &EnumDescriptor, extension: &str) -> SqlResult<Vec<User>> {
    let name = edit.catalog.type_list(&[TypeId(id)], "");
    let columns = ty.definition.iter().flat_map(|definition| &definition.columns);
    let mut columns = columns.filter(|column| has_type_of(column, extension));
    if TypeId(id).is_composite() {
        let user = |column: &ColumnDescriptor| {
            (Part::Column(column.name.clone()), format!("column {} of composite type {name}", column.name))
        };
        return Ok(columns.map(user).collect());
    }

    // As in PostgreSQL, a default is no object of its own.
    let (mut goes_whole, mut checks) = (columns.next().is_some(), Vec::new());
    texts::of_domain(&mut ty.clone(), &mut |sql: &mut String, place: Place<'_>| {
        if uses_extension(&edit.catalog, sql, place.site, extension) {
            match place.part {
                Part::Check(check) => {
                    checks.push((Part::Check(check.clone()), format!("constraint {check}")))
                }
                _ => goes_whole = true,
            }
        }
        Ok(())
    })?;
    Ok(if goes_whole { vec![(Part::Whole, format!("type {name}"))] } else { checks })
}

/// Each user with the id of its table or type.
fn users(edit: &Editor<'_>, extension: &str) -> SqlResult<Vec<(u32, User)>> {
    let (catalog, mut found) = (edit.snapshot(), Vec::new());
    for (id, ty) in catalog.enum_descriptors(edit.session.database_id) {
        found.extend(of_type(edit, id, ty, extension)?.into_iter().map(|user| (id, user)));
    }
    for (id, table) in catalog.tables_and_views(edit.session.database_id) {
        found.extend(of_table(edit, table, extension)?.into_iter().map(|user| (id, user)));
    }

    let going: Vec<(u32, Part)> = found.iter().map(|(id, (part, _))| (*id, part.clone())).collect();
    found.retain(|(id, (part, _))| !follows_parent(catalog, &going, *id, part));
    Ok(found)
}

/// Drops, under CASCADE, the parts of tables and types that use an extension.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release_extension(edit: &mut Editor<'_>, name: &str, dependents: Dependents) -> SqlResult<()> {
    let found = users(edit, name)?;
    if dependents == Dependents::Restrict && !found.is_empty() {
        let lines: Vec<String> =
            found.iter().map(|(_, (_, what))| format!("{what} depends on extension {name}")).collect();
        return Err(is_needed(&format!("extension {name}"), lines.join("\n")));
    }
    for (id, (part, what)) in found {
        drop_part(edit, id, part, &what).await?;
    }
    Ok(())
}
