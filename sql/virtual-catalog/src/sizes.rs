//! `pg_relation_size` and its kin: the bytes of keys and values in one copy, before compression, as the last ANALYZE found them.

use super::definition::oid;
use super::names;
use super::statistics::Shown;
use catalog::statistics::TableCounts;
use catalog::{IndexDescriptor, TableDescriptor};
use datum::{Datum, DatumError, TypeId};
use planner::plan::Lookups;
use std::collections::BTreeSet;
use tables::SessionCatalog;

/// The tables whose sizes a statement may ask for. Functions cannot wait, so the session reads their statistics before.
pub fn measured_tables(lookups: &Lookups, catalog: &SessionCatalog) -> Vec<u32> {
    if lookups.sizes_of_databases {
        let tables = catalog.snapshot.databases().flat_map(|(id, _)| catalog.snapshot.tables(id));
        return tables.map(|(id, _)| id).collect();
    }
    if lookups.sizes_by_rows {
        return catalog.snapshot.tables(catalog.database_id).map(|(id, _)| id).collect();
    }
    let named =
        lookups.names.iter().filter_map(|name| names::reg_in(catalog, TypeId::REGCLASS.0, name).ok()?);
    let ids: BTreeSet<u32> =
        named.map(|oid| catalog.snapshot.table_of_element(oid).map_or(oid, |table| table.id)).collect();
    ids.into_iter().collect()
}

/// An estimate from the columns that an entry holds. The primary index is the table, and has no size of its own.
fn index_bytes(table: &TableDescriptor, index: &IndexDescriptor, counts: &TableCounts) -> u64 {
    if index.id == table.primary.id {
        return 0;
    }
    let keys = index.columns.iter().chain(&table.primary.columns).map(|key| key.column_id);
    let held: BTreeSet<u32> = keys.chain(index.stored_column_ids.iter().copied()).collect();
    counts.columns.iter().filter(|column| held.contains(&column.id)).map(|column| column.bytes).sum()
}

/// The bytes of a relation itself, and those of its indexes.
fn relation_bytes(catalog: &SessionCatalog, shown: &Shown, id: u32) -> (u64, u64) {
    if let Some((table, index)) = catalog.snapshot.index_by_oid(id) {
        let counts = shown.counts(table.id, &table.descriptor);
        return (counts.map_or(0, |counts| index_bytes(&table.descriptor, index, counts)), 0);
    }
    catalog.snapshot.table(id).map_or((0, 0), |table| table_bytes(shown, id, &table.descriptor))
}

fn table_bytes(shown: &Shown, id: u32, table: &TableDescriptor) -> (u64, u64) {
    let Some(counts) = shown.counts(id, table) else { return (0, 0) };
    (counts.bytes, table.indexes.iter().map(|index| index_bytes(table, index, counts)).sum())
}

fn size(bytes: u64) -> Datum {
    Datum::Int8(i64::try_from(bytes).unwrap_or(i64::MAX))
}

pub fn of_relation(catalog: &SessionCatalog, function: &str, args: &[Datum]) -> Result<Datum, DatumError> {
    let Some(id) = args.first().map(oid).filter(|id| names::relation(catalog, *id).is_some()) else {
        return Ok(Datum::Null);
    };
    let (own, indexes) = relation_bytes(catalog, &Shown::of(catalog), id);
    Ok(size(match (function, args.get(1).and_then(Datum::as_str)) {
        ("pg_indexes_size", _) => indexes,
        ("pg_total_relation_size", _) => own + indexes,
        (_, None | Some("main")) => own,
        (_, Some("fsm" | "vm" | "init")) => 0,
        (_, Some(_)) => return Err(DatumError::InvalidParameterValue("invalid fork name".into())),
    }))
}

/// `pg_database_size`. As in PostgreSQL, an unknown OID gives NULL.
///
/// # Errors
/// No database has the name.
pub fn of_database(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let snapshot = &catalog.snapshot;
    let database_id = match args.first().and_then(Datum::as_str) {
        Some(name) => {
            let missing = || DatumError::UndefinedDatabase(name.to_owned());
            Some(snapshot.database(name).ok_or_else(missing)?.0)
        }
        None => args.first().map(oid).filter(|id| snapshot.database_by_id(*id).is_some()),
    };
    let Some(database_id) = database_id else { return Ok(Datum::Null) };

    let shown = Shown::of(catalog);
    let each = snapshot.tables(database_id).map(|(id, table)| table_bytes(&shown, id, table));
    Ok(size(each.map(|(own, indexes)| own + indexes).sum()))
}

/// `pg_stat_get_live_tuples`.
pub fn live_rows(catalog: &SessionCatalog, id: u32) -> Datum {
    let shown = Shown::of(catalog);
    let rows = catalog.snapshot.table(id).and_then(|table| Some(shown.counts(id, &table.descriptor)?.rows()));
    size(rows.unwrap_or(0))
}
