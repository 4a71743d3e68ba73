//! What each statement ends with: routines and their callers must not outlive what they need.
//!
//! A temporary object goes with its session, also when the router has died and nobody can look for what depends on it. So only a
//! signature may tie a routine of another schema to one, and nothing that outlives the session may call such a routine.

use crate::editor::Editor;
use catalog::TableDescriptor;
use planner::RoutineRef;
use planner::bind::views::check_definitions;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult};
use tables::snapshot::{CatalogSnapshot, Entry, Object};

/// `before`: the catalog when the statement began.
pub async fn follow(edit: &mut Editor<'_>, before: &SessionCatalog) -> SqlResult<()> {
    super::callers::follow(edit, before).await?;
    for id in edit.touched.clone() {
        check_users(edit, before, id)?;
        match edit.snapshot().loaded(id).map(|entry| entry.object.clone()) {
            Some(Object::Table(table)) => check_lifetimes(edit, table.schema_id, table.called_routine_ids())?,
            Some(Object::Enum(ty)) => check_lifetimes(edit, ty.schema_id, ty.called_routine_ids())?,
            Some(Object::Routine(routine)) => {
                let named = routine.definitions().flat_map(|definition| {
                    let types = definition.enum_ids().map(|ty| datum::TypeId(ty).descriptor_id());
                    definition.relation_ids().chain(definition.routine_ids()).chain(types)
                });
                let named = named.chain(routine.support_ids());
                check_lifetimes(edit, routine.schema_id, named.filter(|other| *other != id).collect())?;
                rely_on_tables(edit, routine.needed_ids().collect()).await?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Refuses a change of an object after which a default or a body in the standard's form would not bind any more.
fn check_users(edit: &Editor<'_>, before: &SessionCatalog, id: u32) -> SqlResult<()> {
    let is_broken = |user: &RoutineRef| {
        check_definitions(&user.descriptor, &edit.catalog).is_err()
            && check_definitions(&user.descriptor, before).is_ok()
    };
    let Some(user) = edit.snapshot().routines_needing(id).into_iter().find(is_broken) else { return Ok(()) };
    let [changed, user] = [id, user.id].map(|id| crate::ddl::views::described(edit, id));
    Err(SqlError::unsupported(format!(
        "cannot change {changed} in this way, because the definition of {user} names it"
    ))
    .with_hint("Drop the routine first, and create it again afterwards."))
}

/// The temporary schema with which an object goes.
fn session_of(catalog: &CatalogSnapshot, id: u32) -> Option<u32> {
    let needed = catalog
        .routine(id)
        .map_or_else(Vec::new, |RoutineRef { descriptor, .. }| descriptor.needed_ids().collect());
    let mut schemas =
        needed.into_iter().chain([id]).filter_map(|id| catalog.entry(id).and_then(Entry::schema_id));
    schemas.find(|schema| catalog.is_temporary(*schema))
}

fn check_lifetimes(edit: &Editor<'_>, user_schema_id: u32, named: Vec<u32>) -> SqlResult<()> {
    let catalog = edit.snapshot();
    let goes_first = |id: &u32| session_of(catalog, *id).is_some_and(|schema| schema != user_schema_id);
    let Some(id) = named.into_iter().find(goes_first) else { return Ok(()) };
    let what = crate::ddl::views::described(edit, id);
    Err(SqlError::unsupported(format!("only temporary objects can use {what}, which goes with the session")))
}

/// A change of a table that lends its row type waits for the transactions that make it a new dependent.
async fn rely_on_tables(edit: &mut Editor<'_>, ids: Vec<u32>) -> SqlResult<()> {
    for id in ids {
        if let Some(table) = edit.snapshot().table(id).filter(|table| !table.descriptor.lends_row_type) {
            edit.put_table(id, TableDescriptor { lends_row_type: true, ..(*table.descriptor).clone() })
                .await?;
        }
    }
    Ok(())
}
