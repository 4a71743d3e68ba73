//! Decides whether a change widens a border, by comparing the catalog before and after it.
//!
//! Many statements can let rows into another region, and a list of them would miss the next one. So [`between`] knows no statement.
//! For each table and each home of its rows, it compares the regions that may store the rows and read their columns. EXPLAIN prints
//! the result, ALTER DATABASE refuses a widening that is a side effect, and the operator waits for an approval.
//!
//! A table's first placement is no widening: a table with the default locality becomes REGIONAL BY ROW, or gets its first policy.
//! A table that waited for an approval of that would stay unprotected meanwhile.

mod gain;
mod policy;

pub use gain::{Access, Gain, Regions, Widening, named_tables};

use catalog::{ColumnDescriptor, DatabaseDescriptor, LocalityKind, TableDescriptor};
use gain::Borders;
use policy::{Comparisons, Enforced};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::snapshot::{CatalogSnapshot, Entry, Object};

/// Returns what other regions gain in one database, once the jobs of the change have ended.
///
/// It sees only loaded tables, which include all that the change affects. A module that is not loaded counts as widening. Blocks the
/// thread while modules compute.
pub fn between(before: &CatalogSnapshot, after: &CatalogSnapshot, database_id: u32) -> Vec<Widening> {
    let Some((old, new)) = before.database_by_id(database_id).zip(after.database_by_id(database_id)) else {
        return Vec::new();
    };
    let borders = Borders { old, new: &new.with_settled_regions() };
    let tables: Vec<_> = after.all_loaded().filter_map(|entry| table_in(entry, database_id)).collect();

    let mut found: BTreeMap<Gain, BTreeSet<String>> = BTreeMap::new();
    for (home, new_home) in homes(borders) {
        // A new database gets its first borders freely. But a database without tables may store the rows of dropped ones.
        if !tables.is_empty() || home != new_home || old.super_region_of(home).is_some() {
            found.extend(borders.moved(Access::Store, home, [new_home]).map(|gain| (gain, BTreeSet::new())));
        }
    }

    let (mut comparisons, is_same_database) = (Comparisons::new(borders), Arc::ptr_eq(old, new));
    for (id, new) in tables {
        let Some((_, old)) = before.loaded(id).and_then(|entry| table_in(entry, database_id)) else {
            continue;
        };
        if is_same_database && Arc::ptr_eq(old, new) && planner::policy::residency(old).is_none() {
            continue;
        }

        let mut gains = of_locality(borders, old, new);
        if let Some(enforced) = Enforced::now(before, old) {
            let coming = Enforced::finally((before, old), (after, new));
            gains.extend_from_slice(comparisons.gains(old, &enforced, coming.as_ref()));
        }
        for gain in gains {
            found.entry(gain).or_default().insert(name_of(after, new));
        }
    }
    found.into_iter().map(|(gain, tables)| Widening { gain, tables }).collect()
}

fn table_in(entry: &Entry, database_id: u32) -> Option<(u32, &Arc<TableDescriptor>)> {
    let Object::Table(table) = &entry.object else { return None };
    (table.database_id == database_id && !table.dropped && !table.is_plain_view())
        .then_some((entry.id, table))
}

fn name_of(catalog: &CatalogSnapshot, table: &TableDescriptor) -> String {
    match catalog.schema_name(table.schema_id).filter(|schema| schema != "public") {
        Some(schema) => format!("{schema}.{}", table.name),
        None => table.name.clone(),
    }
}

/// The home of each domicile before and after. A domicile also stores the old rows of tables that were moved or dropped.
fn homes(borders: Borders<'_>) -> impl Iterator<Item = (&str, &str)> {
    let primary = (&*borders.old.primary_region, &*borders.new.primary_region);
    borders.staying().map(|home| (home, home)).chain([primary])
}

/// How the rows of a table get their home.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Placement<'a> {
    Global,
    Region(&'a str),
    ByRow { column_id: u32 },
}

impl<'a> Placement<'a> {
    fn of(database: &'a DatabaseDescriptor, table: &'a TableDescriptor) -> Placement<'a> {
        let locality = &table.locality;
        match (table.partitions_by_row(), LocalityKind::try_from(locality.kind)) {
            (Some(by_row), _) => Placement::ByRow { column_id: by_row.column_id },
            (None, Ok(LocalityKind::ByRow)) => Placement::ByRow { column_id: locality.column_id },
            (None, Ok(LocalityKind::Global)) => Placement::Global,
            _ if locality.region.is_empty() => Placement::Region(&database.primary_region),
            _ => Placement::Region(&locality.region),
        }
    }
}

/// Compares where the locality of a table and the borders of its database let its rows be stored.
fn of_locality(borders: Borders<'_>, old: &TableDescriptor, new: &TableDescriptor) -> Vec<Gain> {
    let (before, after) = (Placement::of(borders.old, old), Placement::of(borders.new, new));
    let homes: Vec<&str> = match before {
        Placement::Global => Vec::new(),
        Placement::Region(home) => vec![home],
        Placement::ByRow { .. } => borders.staying().collect(),
    };
    let is_implicit = |column: &ColumnDescriptor| {
        let default = crate::domiciles::home_region_sql(datum::TypeId(column.type_oid));
        column.default_sql == Some(default) || planner::policy::used_by(column).is_some()
    };
    let is_first_placement = |column_id| {
        matches!(before, Placement::Region(_))
            && old.locality.region.is_empty()
            && old.column(column_id).is_none()
            && new.column(column_id).is_none_or(is_implicit)
    };

    let gain = |home| match after {
        Placement::Global => borders.unconfined(home),
        Placement::Region(new_home) => borders.moved(Access::Store, home, [new_home]),
        Placement::ByRow { column_id } if after == before || is_first_placement(column_id) => {
            borders.moved(Access::Store, home, [home])
        }
        Placement::ByRow { .. } => borders.moved(Access::Place, home, borders.new_regions()),
    };
    homes.into_iter().filter_map(gain).collect()
}
