//! The views, children and routines that need an object: they refuse its drop or go with it, and keep the columns that they read from changing type.

use super::going::{Going, described};
use super::row_policies::{self, Kind};
use crate::ddl::{defaults, references, row_security, table, triggers};
use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::rights::Dependents;
use catalog::view::ViewDefinition;
use datum::TypeId;
use planner::parse::ddl::AlterTable;
use planner::parse::literals::search_objects_in;
use planner::{RoutineRef, TableRef};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Object;

/// A view or a routine, and the object that it needs as messages name it.
type Dependent = (u32, String);

fn holds(table: &TableDescriptor, test: impl FnOnce(&ViewDefinition) -> bool) -> bool {
    table.view.as_deref().is_some_and(test)
}

/// The views that name a table or a view.
pub fn views_of(edit: &Editor<'_>, id: u32) -> Vec<TableRef> {
    let listed =
        edit.snapshot().table(id).map(|table| table.descriptor.used_by_views.clone()).unwrap_or_default();
    let views = listed.into_iter().filter_map(|view| edit.snapshot().table(view));
    views
        .filter(|view| holds(&view.descriptor, |view| view.relation_ids().any(|named| named == id)))
        .collect()
}

/// The views that name a type, or have a column of it.
fn naming_type(edit: &Editor<'_>, ty: TypeId) -> Vec<u32> {
    let names_it = |table: &TableDescriptor| {
        holds(table, |view| {
            view.enum_ids().any(|id| id == ty.0)
                || table.columns.iter().any(|column| column.declared_type() == Some(ty))
        })
    };
    edit.snapshot().tables_using_enum(ty.0).filter(|(_, table)| names_it(table)).map(|(id, _)| id).collect()
}

fn needing_object(edit: &Editor<'_>, id: u32) -> Vec<Dependent> {
    let (catalog, mut of_sequences) = (edit.snapshot(), Vec::new());
    let views: Vec<u32> = match catalog.entry(id).map(|entry| &entry.object) {
        Some(Object::Table(table)) => {
            of_sequences
                .extend(table.columns.iter().flat_map(|column| needing_object(edit, column.owned_sequence)));
            let of_rows =
                table.lends_row_type.then(|| naming_type(edit, datum::TypeKind::TableRow.type_id(id)));
            let views =
                views_of(edit, id).into_iter().map(|view| view.id).chain(of_rows.into_iter().flatten());
            table.inherited_by.iter().copied().chain(views).collect()
        }
        // A sequence lists no views. Its lock keeps new ones away.
        Some(Object::Sequence(_)) => {
            let candidates = catalog.queries_naming_sequence(id);
            let names_it = |view: &TableRef| {
                holds(&view.descriptor, |view| view.relation_ids().any(|named| named == id))
            };
            candidates
                .into_iter()
                .filter(|view| catalog.table(*view).as_ref().is_some_and(names_it))
                .collect()
        }
        Some(Object::Enum(_)) => naming_type(edit, TypeId(id)),
        Some(Object::Routine(_)) => {
            let calls_it =
                |view: &TableRef| holds(&view.descriptor, |view| view.routine_ids().any(|own| own == id));
            catalog.tables_calling(id).into_iter().filter(calls_it).map(|view| view.id).collect()
        }
        _ => Vec::new(),
    };
    let views = views.into_iter().map(|view| (view, described(edit, id)));
    views.chain(routines_needing(edit, id)).chain(of_sequences).collect()
}

fn routines_needing(edit: &Editor<'_>, id: u32) -> Vec<Dependent> {
    let on = |routine: &RoutineRef| {
        let declared =
            routine.descriptor.parameters.iter().map(|own| own.ty).chain([routine.descriptor.result]);
        let is_it = |ty: &TypeId| ty.catalog_type().is_some_and(|own| own.descriptor_id() == id);
        match declared.map(|ty| ty.declared()).find(is_it) {
            Some(ty) => format!("type {}", edit.catalog.type_list(&[ty], "")),
            None => described(edit, id),
        }
    };
    edit.snapshot().routines_needing(id).iter().map(|routine| (routine.id, on(routine))).collect()
}

/// The routines with a default or a body in the standard's form that passes the test.
fn routines_with(edit: &Editor<'_>, test: &dyn Fn(&ViewDefinition) -> bool) -> Vec<u32> {
    let all = edit.snapshot().routines(edit.session.database_id);
    all.filter(|routine| routine.descriptor.definitions().any(test)).map(|routine| routine.id).collect()
}

/// What goes, unless it is whole objects, and the views that need it themselves.
fn needing(edit: &Editor<'_>, going: Going<'_>) -> SqlResult<(Option<String>, Vec<Dependent>)> {
    let those = |table: u32, what: &String, test: &dyn Fn(&ViewDefinition) -> bool| -> Vec<Dependent> {
        let views = views_of(edit, table).into_iter().filter(|view| holds(&view.descriptor, test));
        views.map(|view| view.id).chain(routines_with(edit, test)).map(|id| (id, what.clone())).collect()
    };
    Ok(match going {
        Going::Objects(ids) => {
            let all = ids.iter().flat_map(|id| needing_object(edit, *id));
            let found: Vec<Dependent> = all.filter(|(view, _)| !ids.contains(view)).collect();
            (None, found)
        }
        Going::Column { table, column } => {
            let own = edit.table_to_edit(table)?.column(column).cloned().unwrap_or_default();
            let what = format!("column {} of {}", own.name, described(edit, table));
            let mut found = those(table, &what, &|view| view.reads_column(table, column));
            found.extend(needing_object(edit, own.owned_sequence));
            (Some(what), found)
        }
        Going::PrimaryKey { table } => {
            let what = format!(
                "constraint {} on {}",
                edit.table_to_edit(table)?.primary.name,
                described(edit, table)
            );
            let found = those(table, &what, &|view| view.needs_primary_key_of(table));
            (Some(what), found)
        }
        Going::Collation(oid) => {
            let what = format!("collation {}", edit.catalog.shown_collation(oid).unwrap_or_default());
            let views = edit.snapshot().views(edit.session.database_id);
            let users = views.filter(|(_, view)| view.collation(oid).is_some());
            let routines =
                routines_with(edit, &|query| query.collations.iter().any(|named| named.oid == oid));
            let found: Vec<Dependent> =
                users.map(|(id, _)| id).chain(routines).map(|id| (id, what.clone())).collect();
            (Some(what), found)
        }
        Going::SearchObject(oid) => {
            let what = edit
                .catalog
                .search_object(oid)
                .map(|own| edit.catalog.describe_search_object(&own))
                .unwrap_or_default();
            let views = edit.snapshot().views(edit.session.database_id);
            let users =
                views.filter(|(_, view)| holds(view, |view| search_objects_in(&view.sql).contains(&oid)));
            let routines = edit.snapshot().routines(edit.session.database_id).filter(|routine| {
                routine.descriptor.bound_texts().any(|sql| search_objects_in(sql).contains(&oid))
            });
            let users = users.map(|(id, _)| id).chain(routines.map(|routine| routine.id));
            let found: Vec<Dependent> = users.map(|id| (id, what.clone())).collect();
            (Some(what), found)
        }
        Going::Extension(name) => {
            let what = format!("extension {name}");
            let views = edit.snapshot().views(edit.session.database_id);
            let callers =
                views.filter(|(_, view)| holds(view, |view| view.extensions.iter().any(|e| e == name)));
            let routines = edit.snapshot().routines(edit.session.database_id);
            let routines =
                routines.filter(|routine| routine.descriptor.needs_extension(name)).map(|own| own.id);
            let found: Vec<Dependent> =
                callers.map(|(id, _)| id).chain(routines).map(|id| (id, what.clone())).collect();
            (Some(what), found)
        }
    })
}

/// Drops, under CASCADE, the views, routines and row-security policies that need what is about to go, whoever owns them.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release(edit: &mut Editor<'_>, going: Going<'_>, dependents: Dependents) -> SqlResult<()> {
    if let Going::Objects(ids) = going {
        release_parts(edit, ids, dependents).await?;
    }
    let (what, mut pending) = needing(edit, going)?;
    let goes_anyway = |view: &u32| matches!(going, Going::Objects(ids) if ids.contains(view));
    let mut found: Vec<Dependent> = Vec::new();
    pending.reverse();
    while let Some((view, on)) = pending.pop() {
        if !goes_anyway(&view) && found.iter().all(|(earlier, _)| *earlier != view) {
            found.push((view, on));
            pending.extend(needing_object(edit, view).into_iter().rev());
        }
    }
    let views: Vec<u32> = found.iter().map(|(view, _)| *view).collect();
    let policies = row_policies::needing(edit, going, what.as_deref().unwrap_or_default(), &views);
    if found.is_empty() && policies.is_empty() {
        return Ok(());
    }

    let named = found.iter().map(|(view, on)| (described(edit, *view), on.clone()));
    let named: Vec<_> =
        named.chain(policies.iter().map(|policy| (policy.name.clone(), policy.on.clone()))).collect();
    let what = match going {
        Going::Objects(&[only]) => Some(described(edit, only)),
        _ => what,
    };

    if dependents == Dependents::Restrict {
        let text = match what {
            Some(what) => format!("cannot drop {what} because other objects depend on it"),
            None => "cannot drop desired object(s) because other objects depend on them".to_owned(),
        };
        let lines: Vec<_> = named.iter().map(|(name, on)| format!("{name} depends on {on}")).collect();
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(lines.join("\n"))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }

    edit.notice_cascade(&named.into_iter().map(|(name, _)| name).collect::<Vec<_>>());
    for policy in policies {
        match policy.kind {
            Kind::Policy => row_security::remove(edit, policy.table_id, policy.oid).await?,
            Kind::Trigger => triggers::store::remove(edit, policy.table_id, policy.oid).await?,
        }
    }
    release_parts(edit, &views, dependents).await?;
    let is_table = |id: &u32| edit.snapshot().table(*id).is_some_and(|own| own.descriptor.view.is_none());
    let children: Vec<u32> = views.iter().copied().filter(is_table).collect();
    if !children.is_empty() {
        children.iter().for_each(|id| edit.cascade_to(*id));
        Box::pin(references::release_tables(edit, &children, dependents)).await?;
        Box::pin(defaults::release(edit, defaults::Dropped::Relations(&children), dependents)).await?;
    }
    for (view, _) in found {
        edit.cascade_to(view);
        table::forget(edit, view).await?;
    }
    Ok(())
}

/// Drops, under CASCADE, the other parts of tables and types that need one of these objects.
async fn release_parts(edit: &mut Editor<'_>, ids: &[u32], dependents: Dependents) -> SqlResult<()> {
    Box::pin(crate::ddl::types::release_routines(edit, ids, dependents)).await?;
    Box::pin(crate::ddl::types::release(edit, ids, dependents)).await
}

/// # Errors
/// 0A000: an action changes the type of a column that a view, a row-security policy or a trigger reads.
pub fn check_new_types(
    edit: &Editor<'_>,
    id: u32,
    table: &TableDescriptor,
    actions: &[AlterTable],
) -> SqlResult<()> {
    for action in actions {
        let AlterTable::AlterColumnType { name, .. } = action else { continue };
        let Some(column) = table.column_by_name(name) else { continue };
        if let Some(policy) = row_policies::reading_column(edit, id, column.id, name).first() {
            let kind = if policy.kind == Kind::Policy { "policy" } else { "trigger" };
            return Err(SqlError::unsupported(format!(
                "cannot alter type of a column used in a {kind} definition"
            ))
            .with_detail(format!("{} depends on column \"{name}\"", policy.name)));
        }
        if let Some(routine) = routines_with(edit, &|body| body.reads_column(id, column.id)).first() {
            return Err(SqlError::unsupported(
                "cannot alter type of a column used by a function or procedure",
            )
            .with_detail(format!("{} depends on column \"{name}\"", described(edit, *routine))));
        }
        let reads_it = |view: &TableRef| holds(&view.descriptor, |view| view.reads_column(id, column.id));
        if let Some(view) = views_of(edit, id).into_iter().find(reads_it) {
            return Err(SqlError::unsupported("cannot alter type of a column used by a view or rule")
                .with_detail(format!(
                    "rule _RETURN on {} depends on column \"{name}\"",
                    described(edit, view.id)
                )));
        }
    }
    Ok(())
}
