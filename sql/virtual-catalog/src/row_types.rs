//! The rows of `pg_type` that stand for tables.
//!
//! Drivers ask `pg_type` for a few types when they connect. Such a query must not load every table of a large database, so it gets only
//! the row types that its conditions allow.

use super::definition::{self, Rows};
use super::{relations, types};
use catalog::TableDescriptor;
use datum::{Datum, TypeId, TypeKind};
use planner::plan::Pinned;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::snapshot::Object;

pub fn pg_type(rows: &mut Rows<'_>, catalog: &SessionCatalog, pinned: &Pinned) {
    for (id, table) in tables(catalog, pinned) {
        let (ty, name, schema, owner) =
            (TypeKind::TableRow.type_id(id), &table.name, table.schema_id, table.owner);
        types::type_row(rows, ty, &types::Named { name, schema, owner, kind: b'c' });
        types::array_row(rows, ty, name, schema, owner);
    }
}

/// The tables whose row type, or its array type, may meet the conditions. The snapshot notes those that it lacks.
pub fn tables<'c>(catalog: &'c SessionCatalog, pinned: &Pinned) -> BTreeMap<u32, &'c Arc<TableDescriptor>> {
    let Some(ids) = allowed_ids(catalog, pinned).filter(|_| !may_name_relations(catalog)) else {
        return relations::tables_and_views(catalog).collect();
    };

    let table = |id| match &catalog.snapshot.entry(id)?.object {
        Object::Table(table) if table.database_id == catalog.database_id => Some((id, table)),
        _ => None,
    };
    ids.into_iter().filter_map(table).collect()
}

/// `None`: the conditions allow any table.
fn allowed_ids(catalog: &SessionCatalog, pinned: &Pinned) -> Option<BTreeSet<u32>> {
    let columns = &definition::find("pg_catalog", "pg_type")?.table.columns;
    let values_of = |name: &str| pinned.get(&columns.iter().position(|column| &*column.0 == name)?);

    let is_other_kind = |kind: &Datum| matches!(kind, Datum::Char(kind) if !b"bc".contains(kind));
    if values_of("typtype").is_some_and(|kinds| kinds.iter().all(is_other_kind)) {
        return Some(BTreeSet::new());
    }

    // The number 0 rules out no table, because it is the element of every row type.
    let by_number = ["oid", "typelem", "typarray"].into_iter().find_map(|column| {
        let number =
            |value: &Datum| if let Datum::Oid(oid @ 1..) = value { Some(TypeId(*oid)) } else { None };
        values_of(column)?.iter().map(number).collect::<Option<Vec<_>>>()
    });
    if let Some(types) = by_number {
        return Some(types.into_iter().filter_map(|ty| ty.catalog_type()?.table_id()).collect());
    }

    let names: Vec<&str> = values_of("typname")?.iter().map(Datum::as_str).collect::<Option<_>>()?;
    Some(relations_named(catalog, &names))
}

/// The relations of all schemas that have one of these names, or whose array type has.
fn relations_named(catalog: &SessionCatalog, names: &[&str]) -> BTreeSet<u32> {
    let (snapshot, database, mut ids) = (&catalog.snapshot, catalog.database_id, BTreeSet::new());
    for (schema, _) in snapshot.schemas(database) {
        let names = names.iter().flat_map(|name| name.strip_prefix('_').into_iter().chain([*name]));
        ids.extend(names.filter_map(|name| Some(snapshot.relation(database, schema, name)?.id)));
    }
    ids
}

/// Whether the row of another type may show a relation: as its base type, or in its default.
fn may_name_relations(catalog: &SessionCatalog) -> bool {
    let mut defined =
        catalog.snapshot.enum_descriptors(catalog.database_id).flat_map(|(_, ty)| &ty.definition);
    defined.any(|definition| {
        definition.columns.iter().any(|column| column.default_sql.is_some())
            || definition.named_types().any(|ty| ty.catalog_type().and_then(TypeId::table_id).is_some())
    })
}
