//! Keeps the names of a table's NOT NULL constraints across an edit, in a database of PostgreSQL 18.
//!
//! Default names are derived from the table's and the column's, and not stored (`catalog::not_null`). An edit that would change a
//! derived name, such as a rename, therefore stores the old one.

use catalog::TableDescriptor;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;

/// `table` is about to replace the descriptor that `snapshot` has under `id`.
///
/// # Errors
/// 42710: another constraint has taken the name of a NOT NULL constraint.
pub(super) fn keep(snapshot: &CatalogSnapshot, id: u32, table: &mut TableDescriptor) -> SqlResult<()> {
    if !snapshot.database_by_id(table.database_id).is_some_and(|own| own.postgres_version().is_18()) {
        if !table.not_null_options.is_empty() {
            table.settle_not_null_options();
        }
        return Ok(());
    }

    let old = snapshot.table(id);
    for own in old.iter().flat_map(|old| old.descriptor.not_nulls()) {
        if !table
            .column(own.column.id)
            .is_some_and(|column| !column.is_leaving() && table.refuses_null(column))
        {
            continue;
        }
        let options = table.not_null_options_mut(own.column.id);
        if options.name.is_empty() {
            options.name = own.name;
        }
    }

    let is_taken = |name: &&String| table.constraints().any(|(other, _)| other == *name);
    let names = table.not_null_options.values().map(|options| &options.name);
    if let Some(name) = names.filter(|name| !name.is_empty()).find(is_taken) {
        let text = format!("constraint \"{name}\" for relation \"{}\" already exists", table.name);
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
    }

    for parent in snapshot.parents_of(table) {
        inherit(&parent, table);
    }
    table.settle_not_null_options();
    Ok(())
}

/// Gives the new constraints of a partition or a child the names that they have in its parent.
fn inherit(parent: &TableDescriptor, partition: &mut TableDescriptor) {
    for above in parent.not_nulls() {
        let Some(column_id) = partition.shared_column(above.column).map(|column| column.id) else { continue };
        if partition.partition_of.is_none() && !partition.inherited_not_null_ids.contains(&column_id) {
            continue;
        }
        let is_free = partition.not_null_options.values().all(|options| options.name != above.name);
        let options = partition.not_null_options_mut(column_id);
        if is_free && options.name.is_empty() {
            options.name = above.name;
        }
    }
}
