//! Where a table's rows live, as `CREATE TABLE` says it.

use catalog::{DatabaseDescriptor, Locality, LocalityKind, TableDescriptor};
use planner::REGION_COLUMN;
use tables::SessionCatalog;

/// What follows the closing parenthesis of `CREATE TABLE`, with a space in front; empty: the database has no regions.
pub fn locality_clause(catalog: &SessionCatalog, table: &TableDescriptor) -> String {
    locality(catalog, table).map_or_else(String::new, |place| format!(" LOCALITY {place}"))
}

/// What follows `LOCALITY`; `None`: the database has no regions.
pub fn locality(catalog: &SessionCatalog, table: &TableDescriptor) -> Option<String> {
    locality_in(catalog.snapshot.database_by_id(table.database_id)?, table)
}

/// As `locality`, without a session.
pub fn locality_in(database: &DatabaseDescriptor, table: &TableDescriptor) -> Option<String> {
    if database.regions.is_empty() {
        return None;
    }
    let of_partitions = table.partitions_by_row().map(|by_row| Locality::by_row(by_row.column_id));
    let locality = of_partitions.as_ref().unwrap_or(&table.locality);
    Some(match LocalityKind::try_from(locality.kind).unwrap_or(LocalityKind::ByTable) {
        LocalityKind::Global => "GLOBAL".to_owned(),
        LocalityKind::ByTable if locality.region.is_empty() => {
            "REGIONAL BY TABLE IN PRIMARY REGION".to_owned()
        }
        LocalityKind::ByTable => format!("REGIONAL BY TABLE IN \"{}\"", locality.region),
        LocalityKind::ByRow => match table.column(locality.column_id) {
            Some(column) if column.name != REGION_COLUMN => format!("REGIONAL BY ROW AS \"{}\"", column.name),
            _ => "REGIONAL BY ROW".to_owned(),
        },
    })
}
