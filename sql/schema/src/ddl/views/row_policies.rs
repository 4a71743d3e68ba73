//! Finds the row-security policies and triggers that need an object. `dependents` treats them like views.

use super::going::{Going, described};
use crate::editor::Editor;
use catalog::trigger::Trigger;
use catalog::view::ViewDefinition;
use tables::snapshot::Object;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Policy,
    Trigger,
}

/// A policy or a trigger that needs something.
pub struct Needing {
    pub kind: Kind,
    pub table_id: u32,
    pub oid: u32,
    /// As messages name it.
    pub name: String,
    /// What it needs.
    pub on: String,
}

fn of_trigger(edit: &Editor<'_>, table_id: u32, trigger: &Trigger, on: String) -> Needing {
    let name = format!("trigger {} on {}", trigger.name, described(edit, table_id));
    Needing { kind: Kind::Trigger, table_id, oid: trigger.oid, name, on }
}

/// The copies in partitions go with their parent's.
fn own_triggers(table: &catalog::TableDescriptor) -> impl Iterator<Item = &Trigger> {
    table.triggers.iter().filter(|trigger| !trigger.is_inherited())
}

/// The policies and triggers of these tables with an expression that passes the test.
fn among(
    edit: &Editor<'_>,
    table_ids: Vec<u32>,
    on: &dyn Fn() -> String,
    test: &dyn Fn(&ViewDefinition) -> bool,
) -> Vec<Needing> {
    let mut found = Vec::new();
    for table in table_ids.into_iter().filter_map(|id| edit.snapshot().table(id)) {
        for policy in table.descriptor.row_policies().iter().filter(|policy| policy.expressions().any(test)) {
            let name = format!("policy {} on {}", policy.name, described(edit, table.id));
            found.push(Needing { kind: Kind::Policy, table_id: table.id, oid: policy.oid, name, on: on() });
        }
        let triggers = own_triggers(&table.descriptor).filter(|trigger| trigger.condition.iter().any(test));
        found.extend(triggers.map(|trigger| of_trigger(edit, table.id, trigger, on())));
    }
    found
}

/// The tables whose policies or triggers may name a table or a view.
fn users_of(edit: &Editor<'_>, id: u32) -> Vec<u32> {
    let listed = edit.snapshot().table(id).map(|table| {
        [&table.descriptor.used_by_row_policies[..], &table.descriptor.used_by_triggers].concat()
    });
    listed.into_iter().flatten().chain([id]).collect()
}

fn with_policies(edit: &Editor<'_>) -> Vec<u32> {
    let tables = edit.snapshot().tables_and_views(edit.session.database_id);
    tables.filter(|(_, table)| table.kept_conditions().next().is_some()).map(|(id, _)| id).collect()
}

fn needing_object(edit: &Editor<'_>, id: u32) -> Vec<Needing> {
    let catalog = edit.snapshot();
    let (on, names_it) =
        (|| described(edit, id), |query: &ViewDefinition| query.relation_ids().any(|named| named == id));
    let naming_type = |ty: u32| {
        let users = catalog.tables_using_enum(ty).map(|(id, _)| id).collect();
        among(edit, users, &on, &|query| query.enum_ids().any(|named| named == ty))
    };
    match catalog.entry(id).map(|entry| &entry.object) {
        Some(Object::Table(table)) => {
            let of_sequences =
                table.columns.iter().flat_map(|column| needing_object(edit, column.owned_sequence));
            let of_rows = if table.lends_row_type {
                naming_type(datum::TypeKind::TableRow.type_id(id).0)
            } else {
                Vec::new()
            };
            among(edit, users_of(edit, id), &on, &names_it)
                .into_iter()
                .chain(of_sequences)
                .chain(of_rows)
                .collect()
        }
        Some(Object::Sequence(_)) => among(edit, catalog.queries_naming_sequence(id), &on, &names_it),
        Some(Object::Enum(_)) => naming_type(id),
        Some(Object::Routine(_)) => {
            let callers = catalog.tables_calling(id);
            let ids = callers.iter().map(|table| table.id).collect();
            let mut found = among(edit, ids, &on, &|query| query.routine_ids().any(|called| called == id));
            for table in &callers {
                let firing = own_triggers(&table.descriptor).filter(|trigger| trigger.routine_id == id);
                found.extend(firing.map(|trigger| of_trigger(edit, table.id, trigger, on())));
            }
            found
        }
        _ => Vec::new(),
    }
}

pub fn reading_column(edit: &Editor<'_>, table: u32, column: u32, what: &str) -> Vec<Needing> {
    let mut found =
        among(edit, users_of(edit, table), &|| what.to_owned(), &|query| query.reads_column(table, column));
    if let Some(own) = edit.snapshot().table(table) {
        let listing = own_triggers(&own.descriptor).filter(|trigger| trigger.column_ids.contains(&column));
        found.extend(listing.map(|trigger| of_trigger(edit, table, trigger, what.to_owned())));
    }
    found
}

/// Those that need what goes, or one of the views that go with it. `what` names a part of a table, or an extension.
pub fn needing(edit: &Editor<'_>, going: Going<'_>, what: &str, views: &[u32]) -> Vec<Needing> {
    let on = || what.to_owned();
    let mut all = match going {
        Going::Objects(ids) => ids.iter().flat_map(|id| needing_object(edit, *id)).collect(),
        Going::Column { table, column } => {
            let sequence = edit
                .snapshot()
                .table(table)
                .and_then(|table| Some(table.descriptor.column(column)?.owned_sequence));
            let of_sequence = sequence.into_iter().flat_map(|id| needing_object(edit, id));
            reading_column(edit, table, column, what).into_iter().chain(of_sequence).collect()
        }
        Going::PrimaryKey { table } => {
            among(edit, users_of(edit, table), &on, &|query| query.needs_primary_key_of(table))
        }
        Going::Collation(oid) => among(edit, with_policies(edit), &on, &|query| {
            query.collations.iter().any(|named| named.oid == oid)
        }),
        Going::SearchObject(oid) => among(edit, with_policies(edit), &on, &|query| {
            planner::parse::literals::search_objects_in(&query.sql).contains(&oid)
        }),
        Going::Extension(name) => {
            among(edit, with_policies(edit), &on, &|query| query.extensions.iter().any(|e| e == name))
        }
    };
    all.extend(views.iter().flat_map(|view| needing_object(edit, *view)));

    let mut seen = std::collections::BTreeSet::new();
    let goes_anyway =
        |table: &u32| views.contains(table) || matches!(going, Going::Objects(ids) if ids.contains(table));
    all.retain(|policy| !goes_anyway(&policy.table_id) && seen.insert(policy.oid));
    all
}
