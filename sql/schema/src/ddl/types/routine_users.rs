//! The parts of tables and domains that call a routine: they keep it from being dropped, or go with it.

use super::dependents::{drop_part, follows_parent};
use super::texts::Part;
use crate::ddl::views::described;
use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::routine_copies::marked;
use catalog::{EnumDescriptor, IndexColumn, TableDescriptor};
use datum::TypeId;
use tables::error::{SqlError, SqlResult, SqlState};

/// A part of a table or of a domain, with its name in messages.
type Caller = (Part, String);

fn calls(sql: &str, routine_id: u32) -> bool {
    marked(sql).any(|id| id == routine_id)
}

fn of_table(table: &TableDescriptor, routine_id: u32) -> Vec<Caller> {
    let name = &table.name;
    let has_call = |sql: &Option<String>| sql.as_ref().is_some_and(|sql| calls(sql, routine_id));
    let is_computed = |keys: &[IndexColumn]| {
        keys.iter().flat_map(|key| &key.expression).any(|key| calls(&key.sql, routine_id))
    };
    if is_computed(table.partition_keys()) {
        return vec![(Part::Whole, format!("table {name}"))];
    }

    let mut found = Vec::new();
    if table.rewrite.is_some() && !table.is_draft() && table.marked_routine_ids().contains(&routine_id) {
        found.push((Part::Rewrite, format!("the running rewrite of table {name}")));
    }
    for column in table.columns.iter().filter(|column| !column.is_leaving()) {
        let what = format!("column {} of {} {name}", column.name, table.kind_name());
        if has_call(&column.generated_sql) {
            found.push((Part::Column(column.name.clone()), what));
        } else if has_call(&column.default_sql) {
            found.push((Part::Default(column.name.clone()), format!("default value for {what}")));
        }
    }
    for index in
        table.indexes.iter().filter(|index| index.expressions().any(|key| calls(&key.sql, routine_id)))
    {
        found.push((Part::Index(index.id), format!("index {}", index.name)));
    }
    for check in table.declared_checks().filter(|check| calls(&check.check_sql, routine_id)) {
        found.push((Part::Check(check.name.clone()), format!("constraint {} on table {name}", check.name)));
    }
    for object in table.statistics_objects().filter(|object| is_computed(&object.keys)) {
        found.push((Part::Statistics(object.oid), format!("statistics object {}", object.name)));
    }
    found
}

fn of_domain(domain: &EnumDescriptor, name: String, routine_id: u32) -> Vec<Caller> {
    let Some(definition) = &domain.definition else { return Vec::new() };
    // As in PostgreSQL, a default is no object of its own.
    if definition.columns.iter().flat_map(|value| &value.default_sql).any(|sql| calls(sql, routine_id)) {
        return vec![(Part::Whole, format!("type {name}"))];
    }
    let checks = definition.checks.iter().filter(|check| calls(&check.check_sql, routine_id));
    checks.map(|check| (Part::Check(check.name.clone()), format!("constraint {}", check.name))).collect()
}

/// Drops, under CASCADE, the parts of tables and domains that call one of the objects.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release_routines(edit: &mut Editor<'_>, ids: &[u32], dependents: Dependents) -> SqlResult<()> {
    let (catalog, mut found) = (edit.snapshot(), Vec::new());
    for routine_id in ids.iter().copied().filter(|id| catalog.routine(*id).is_some()) {
        for table in catalog.tables_calling(routine_id) {
            found.extend(
                of_table(&table.descriptor, routine_id)
                    .into_iter()
                    .map(|caller| (table.id, caller, routine_id)),
            );
        }
        for (id, domain) in catalog.enum_descriptors(edit.session.database_id) {
            let callers = of_domain(domain, edit.catalog.type_list(&[TypeId(id)], ""), routine_id);
            found.extend(callers.into_iter().map(|caller| (id, caller, routine_id)));
        }
    }

    let callers: Vec<(u32, Part)> = found.iter().map(|(id, (part, _), _)| (*id, part.clone())).collect();
    found.retain(|(id, (part, _), _)| !ids.contains(id) && !follows_parent(catalog, &callers, *id, part));

    if dependents == Dependents::Restrict && !found.is_empty() {
        let text = match ids {
            [id] => format!("cannot drop {} because other objects depend on it", described(edit, *id)),
            _ => "cannot drop desired object(s) because other objects depend on them".to_owned(),
        };
        let line =
            |(_, (_, what), id): &(u32, Caller, u32)| format!("{what} depends on {}", described(edit, *id));
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(found.iter().map(line).collect::<Vec<_>>().join("\n"))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }
    for (id, (part, what), _) in found {
        drop_part(edit, id, part, &what).await?;
    }
    Ok(())
}
