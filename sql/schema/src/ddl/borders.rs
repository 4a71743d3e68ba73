//! Checks the tables that a statement has changed against the borders of their database.
//!
//! Many statements can break these rules, so the checks compare the edited descriptors with the committed ones. A table that already
//! broke a rule keeps working, and can still be altered.

use super::bordered_keys;
use crate::editor::Editor;
use catalog::{DatabaseDescriptor, TableDescriptor};
use datum::functions::string_any::quote_ident;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy;
use tables::snapshot::Object;

/// The publication by which PostgreSQL follows a database after `meridian migrate out` or `cutover --way-back`.
const WAY_BACK: &str = "meridian_migrate";

/// # Errors
/// 42P16, or 42501 for a border that the way back of a migration would cross.
pub fn check(edit: &Editor<'_>) -> SqlResult<()> {
    let catalog = edit.snapshot();
    for table in changed_table_ids(edit).into_iter().filter_map(|id| catalog.table(id)) {
        let Some(database) = catalog.database_by_id(table.descriptor.database_id) else { continue };
        if table.descriptor.dropped || table.descriptor.view.is_some() || database.regions.is_empty() {
            continue;
        }

        let before = committed(edit, table.id, &table.descriptor);
        check_policy_is_confined(database, &table.descriptor, before)?;
        let bordered = before.filter(|(database, _)| database.has_inner_border()).map(|(_, table)| table);
        bordered_keys::check(catalog, database, &table.descriptor, bordered)?;
    }
    check_way_back(edit)
}

/// Other consumers count as copies in their router's region. The way back leads to a server whose place nobody has stated, so it
/// crosses every border. Stopping its stream instead would leave the earlier rows there, and end the way back unnoticed.
/// A new residency policy needs a border first.
fn check_way_back(edit: &Editor<'_>) -> SqlResult<()> {
    let catalog = edit.snapshot();
    for entry in edit.touched.iter().filter_map(|id| catalog.loaded(*id)) {
        if let Object::Database(database) = &entry.object
            && database.confines_any()
            && database.publication(WAY_BACK).is_some_and(|publication| !publication.may_export)
        {
            let text = format!(
                "the way back of `meridian migrate` would store rows of database \"{}\" in PostgreSQL, beyond their border",
                database.name
            );
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).with_hint(format!(
                "If that server may store the rows of all regions, run ALTER PUBLICATION {WAY_BACK} SET (may_export) in the \
                 database. Otherwise run `meridian migrate cleanup`, and drop the database in PostgreSQL."
            )));
        }
    }
    Ok(())
}

/// A policy decides who may read a row, but only a border keeps its replicas from other regions.
fn check_policy_is_confined(
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    before: Option<(&DatabaseDescriptor, &TableDescriptor)>,
) -> SqlResult<()> {
    let is_exposed = |database: &DatabaseDescriptor, table: &TableDescriptor, region: &str| {
        let has_policy = table.residency_change.as_ref().is_some_and(|change| change.generated_sql.is_some())
            || policy::residency(table).is_some();
        has_policy && database.region(region).is_some() && !database.reach_of_region(region).is_confined()
    };
    let Some(region) = database.regions.iter().map(|region| &region.name).find(|region| {
        is_exposed(database, table, region)
            && !before.is_some_and(|(database, table)| is_exposed(database, table, region))
    }) else {
        return Ok(());
    };

    let text = format!(
        "RESIDENCY of table \"{}\" needs a border, but the rows of region \"{region}\" would be stored in every region",
        table.name
    );
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_hint(format!(
        "Use ALTER DATABASE {} PLACEMENT RESTRICTED, or put each region into a super region. \
         To remove a border, run ALTER TABLE ... DROP RESIDENCY first.",
        quote_ident(&database.name)
    )))
}

/// The edited tables, and all tables of a database whose regions or borders have changed.
fn changed_table_ids(edit: &Editor<'_>) -> BTreeSet<u32> {
    let (catalog, mut ids) = (edit.snapshot(), BTreeSet::new());
    for entry in edit.touched.iter().filter_map(|id| catalog.loaded(*id)) {
        match &entry.object {
            Object::Database(new) => {
                let has_other_borders = edit.run.committed.database_by_id(entry.id).is_some_and(|old| {
                    (&old.regions, &old.super_regions, &old.primary_region, old.is_placement_restricted)
                        != (
                            &new.regions,
                            &new.super_regions,
                            &new.primary_region,
                            new.is_placement_restricted,
                        )
                });
                if has_other_borders {
                    ids.extend(catalog.tables(entry.id).map(|(id, _)| id));
                }
            }
            Object::Table(_) => drop(ids.insert(entry.id)),
            _ => {}
        }
    }
    ids
}

/// A table and its database before the transaction. `None`: the transaction has created the table.
fn committed<'e>(
    edit: &'e Editor<'_>,
    id: u32,
    present: &'e TableDescriptor,
) -> Option<(&'e DatabaseDescriptor, &'e TableDescriptor)> {
    let database =
        edit.run.committed.database_by_id(present.database_id).filter(|_| !edit.schema.has_made(id))?;
    match edit.run.committed.loaded(id).map(|entry| &entry.object) {
        Some(Object::Table(table)) => Some((database, table)),
        _ => Some((database, present)),
    }
}
