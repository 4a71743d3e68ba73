//! A materialised view holds copies, and lives in the primary region. So it must not read rows that may not be stored there.
//!
//! The rule is checked whenever it could break: when the view gets rows, and when a table or view below it or the database changes.

use super::dependents::views_of;
use crate::editor::Editor;
use crate::rows::locks::{Fact, Lock};
use catalog::{DatabaseDescriptor, TableDescriptor};
use datum::functions::string_any::quote_ident;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::{self, Purpose};
use tables::snapshot::{CatalogSnapshot, Object};

/// Checks the materialised views at and above what the statement has changed.
///
/// # Errors
/// 42P16: one of them would take rows out of their region.
pub fn check_copies(edit: &mut Editor<'_>) -> SqlResult<()> {
    let catalog = edit.snapshot();
    let with_regions = |id| catalog.database_by_id(id).filter(|database| database.regions.len() > 1);
    let mut pending = Vec::new();
    for entry in edit.touched.iter().filter_map(|id| catalog.entry(*id)) {
        match &entry.object {
            Object::Database(_) if with_regions(entry.id).is_some() => {
                pending.extend(catalog.views(entry.id).map(|(id, _)| id));
            }
            Object::Table(table) if with_regions(table.database_id).is_some() => pending.push(entry.id),
            _ => {}
        }
    }

    let (mut seen, mut locks) = (BTreeSet::new(), Vec::new());
    while let Some(id) = pending.pop() {
        let Some(table) = catalog.table(id).filter(|_| seen.insert(id)).map(|table| table.descriptor) else {
            continue;
        };
        pending.extend(views_of(edit, id).iter().map(|view| view.id));
        // A view of a partitioned table reads all its partitions.
        pending.extend(table.parent_id());
        if let Some(database) = with_regions(table.database_id)
            && table.view.as_ref().is_some_and(|view| view.is_populated)
        {
            locks.extend(check_view(catalog, database, &table)?.into_iter().map(Lock::Change));
            locks.push(Lock::Rely(Fact::Object(table.database_id)));
        }
    }
    // What was judged must not change before the commit.
    locks.into_iter().for_each(|lock| edit.require(lock));
    Ok(())
}

/// Gives the relations that the view reads, however indirectly.
fn check_view(
    catalog: &CatalogSnapshot,
    database: &DatabaseDescriptor,
    view: &TableDescriptor,
) -> SqlResult<BTreeSet<u32>> {
    let read_by = |view: &TableDescriptor| -> Vec<u32> {
        let sources = view.view.iter().flat_map(|view| &view.sources);
        sources
            .filter(|source| !source.is_system && !source.name.is_empty())
            .map(|source| source.id)
            .collect()
    };
    check_statistics(database, view, view)?;
    let (mut pending, mut seen) = (read_by(view), BTreeSet::new());
    while let Some(id) = pending.pop() {
        let Some(table) = catalog.table(id).filter(|_| seen.insert(id)).map(|table| table.descriptor) else {
            continue;
        };
        pending.extend(table.members().iter().map(|member| member.table_id));
        if table.is_plain_view() {
            check_statistics(database, view, &table)?;
            pending.extend(read_by(&table));
        } else if let Some(reason) = why_confined(database, &table) {
            let text = format!(
                "materialized view \"{}\" would store rows of table \"{}\" in region \"{}\", which {reason} forbids",
                view.name, table.name, database.primary_region
            );
            let hint = format!("Use a view, which stores nothing, in place of {}.", quote_ident(&view.name));
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_hint(hint));
        }
    }
    Ok(seen)
}

/// `pg_stats` shows values of rows from the reader's region. `reader` is the view, or a plain one below it.
fn check_statistics(
    database: &DatabaseDescriptor,
    view: &TableDescriptor,
    reader: &TableDescriptor,
) -> SqlResult<()> {
    let mut sources = reader.view.iter().flat_map(|definition| &definition.sources);
    if !database.restricted || !sources.any(|source| source.is_system && source.name == "pg_stats") {
        return Ok(());
    }
    let text = format!(
        "materialized view \"{}\" would store values of pg_stats in region \"{}\", which PLACEMENT RESTRICTED forbids",
        view.name, database.primary_region
    );
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text)
        .with_hint("Use a view, which stores nothing."))
}

fn why_confined(database: &DatabaseDescriptor, table: &TableDescriptor) -> Option<&'static str> {
    let indexes = table.all_indexes().chain(table.other_indexes());
    if indexes.flat_map(|index| index.domiciles()).any(|home| database.hides(home, &database.primary_region))
    {
        return Some("PLACEMENT RESTRICTED");
    }
    let is_coming = table.residency_change.as_ref().is_some_and(|change| change.generated_sql.is_some());
    let has_policy = is_coming || policy::uses(table).any(|(_, used)| used.purpose == Purpose::Region);
    has_policy.then_some("its residency policy")
}
