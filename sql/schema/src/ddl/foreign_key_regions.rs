//! Which foreign keys go with the places of their tables.
//!
//! A check takes the child's key to the parent, and the removal of a parent takes its key to the children. If a border runs between
//! the regions, that key must be known everywhere (the parent is GLOBAL), or both rows must have the same reach.

use crate::editor::Editor;
use catalog::{DatabaseDescriptor, ForeignKey, IndexDescriptor, TableDescriptor};
use datum::functions::string_any::quote_ident;
use kv::DomicileId;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::residency::Rule;
use tables::snapshot::Object;

/// Where the rows of a primary index live.
#[derive(Clone, Copy)]
enum Place<'d> {
    Everywhere,
    Region(&'d str),
    /// The column with this id says it.
    ByRow(u32),
}

/// Checks the foreign keys at what the statement has changed in databases with a border between their regions.
///
/// # Errors
/// 42P16: one of them would take keys out of their region.
pub fn check_confinement(edit: &Editor<'_>) -> SqlResult<()> {
    let catalog = edit.snapshot();
    let with_border = |id| catalog.database_by_id(id).filter(|d| d.has_inner_border());

    let mut children = BTreeSet::<u32>::new();
    for entry in edit.touched.iter().filter_map(|id| catalog.entry(*id)) {
        match &entry.object {
            Object::Database(_) if with_border(entry.id).is_some() => {
                children.extend(catalog.tables(entry.id).map(|(id, _)| id));
            }
            Object::Table(table) if with_border(table.database_id).is_some() => {
                children.extend(table.referenced_by.iter().copied().chain([entry.id]));
                for above in table.referenced_above().iter().filter_map(|id| catalog.table(*id)) {
                    children.extend(&above.descriptor.referenced_by);
                }
            }
            _ => {}
        }
    }

    for child in children.into_iter().filter_map(|id| Some(catalog.table(id)?.descriptor)) {
        let Some(database) = with_border(child.database_id) else { continue };
        for key in &child.foreign_keys {
            let tables = catalog.subtree(key.parent_id);
            for parent in tables.iter().filter(|parent| !parent.descriptor.is_partitioned()) {
                let Some(parent_column_ids) = catalog.referenced_columns(key, parent) else { continue };
                let key = ForeignKey { parent_column_ids, ..key.without_derived() };
                check_key_confinement(database, &child, &parent.descriptor, &key)?;
            }
        }
    }
    Ok(())
}

/// `parent`: a table with rows, whose columns `key` names.
///
/// # Errors
/// 42P16: it would take keys out of their region.
pub fn check_key_confinement(
    database: &DatabaseDescriptor,
    child: &TableDescriptor,
    parent: &TableDescriptor,
    key: &ForeignKey,
) -> SqlResult<()> {
    let Some(rule) = Rule::between_regions(database) else { return Ok(()) };
    let refers_to_itself = std::ptr::eq(child, parent);

    for (n, of_child) in places(database, child).enumerate() {
        // The rows of one table move all at once.
        let of_parents = places(database, parent).enumerate().filter(|(m, _)| !refers_to_itself || *m == n);
        if let Some((_, of_parent)) =
            of_parents.into_iter().find(|(_, p)| !stays_home(database, key, of_child, *p))
        {
            let text = format!(
                "foreign key constraint \"{}\" would take keys out of their region, which {rule} forbids",
                key.name
            );
            let detail = format!(
                "Table \"{}\" {}, and table \"{}\" {}.",
                child.name,
                of_child.told(),
                parent.name,
                of_parent.told()
            );
            let hint = remedy(database, key, (child, of_child), (parent, of_parent));
            return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text)
                .with_detail(detail)
                .with_hint(hint));
        }
    }
    Ok(())
}

/// A table has two places while a job moves it, and may end in either.
fn places<'d>(database: &'d DatabaseDescriptor, table: &TableDescriptor) -> impl Iterator<Item = Place<'d>> {
    let of_partitions = table.partitions_by_row().map(|by_row| Place::ByRow(by_row.column_id));
    let place = move |index: &IndexDescriptor| {
        of_partitions.unwrap_or_else(|| match index.partitions.is_empty() {
            true => {
                database.region_of(DomicileId(index.domicile_id)).map_or(Place::Everywhere, Place::Region)
            }
            false => Place::ByRow(index.region_column_id),
        })
    };
    std::iter::once(&table.primary).chain(table.new_primary.as_deref()).map(place)
}

fn stays_home(database: &DatabaseDescriptor, key: &ForeignKey, child: Place<'_>, parent: Place<'_>) -> bool {
    match (child, parent) {
        (_, Place::Everywhere) => true,
        (Place::Region(own), Place::Region(other)) => {
            database.reach_of_region(own) == database.reach_of_region(other)
        }
        (Place::Everywhere, Place::Region(other)) => !database.reach_of_region(other).is_confined(),
        (Place::ByRow(own), Place::ByRow(other)) => {
            key.column_ids.iter().zip(&key.parent_column_ids).any(|pair| pair == (&own, &other))
        }
        _ => false,
    }
}

impl Place<'_> {
    fn told(self) -> String {
        match self {
            Place::Everywhere => "would be GLOBAL".to_owned(),
            Place::Region(region) => format!("would live in \"{region}\""),
            Place::ByRow(_) => "would be REGIONAL BY ROW".to_owned(),
        }
    }
}

fn remedy(
    database: &DatabaseDescriptor,
    key: &ForeignKey,
    (child, of_child): (&TableDescriptor, Place<'_>),
    (parent, of_parent): (&TableDescriptor, Place<'_>),
) -> String {
    let name = quote_ident(&parent.name);
    let (Place::ByRow(own), Place::ByRow(other)) = (of_child, of_parent) else {
        let place = if database.super_regions.is_empty() { "region" } else { "region or super region" };
        return format!(
            "Make {name} GLOBAL, keep both tables in one {place}, or make both REGIONAL BY ROW with their region columns in the foreign \
             key. To move both, drop the constraint first and add it again afterwards."
        );
    };

    let columns = |table: &TableDescriptor, region: u32, ids: &[u32]| {
        let all = std::iter::once(&region).chain(ids).filter_map(|id| table.column(*id));
        all.map(|column| quote_ident(&column.name)).collect::<Vec<_>>().join(", ")
    };
    format!(
        "Put the region into the key: FOREIGN KEY ({}) REFERENCES {name} ({}). Or make {name} GLOBAL.",
        columns(child, own, &key.column_ids),
        columns(parent, other, &key.parent_column_ids)
    )
}

/// A foreign key may refer to a unique key together with the region column. Such a key ends when another locality comes.
///
/// # Errors
/// 2BP01: a foreign key refers to one.
pub fn check_keys_outlast_locality(edit: &Editor<'_>, id: u32, table: &TableDescriptor) -> SqlResult<()> {
    for (child, key) in edit.snapshot().references_to(id) {
        let columns = &key.parent_column_ids;
        if table.key_indexes(columns).any(|index| index.columns.len() >= columns.len()) {
            continue;
        }
        let text = format!(
            "cannot change the locality of table \"{}\" because constraint \"{}\" on table \"{}\" refers to its region column",
            table.name, key.name, child.descriptor.name
        );
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text).with_hint(
            "Drop the constraint, or add a unique constraint over exactly the columns that it refers to.",
        ));
    }
    Ok(())
}
