//! pg_collation and its kin, and how definitions show collations.

use super::definition::{Rows, attnum, row};
use catalog::collation::{CollationDescriptor, actual_version};
use catalog::{ColumnDescriptor, IndexColumn, TableDescriptor};
use datum::collation::{self, DEFAULT, predefined};
use planner::bind::collate::index::collation_of;
use tables::SessionCatalog;

const PG_TYPE: u32 = 1247;
const PG_CLASS: u32 = 1259;
const PG_NAMESPACE: u32 = 2615;
const PG_REWRITE: u32 = 2618;
const PG_COLLATION: u32 = 3456;
const ENCODING_UTF8: i32 = 6;

fn all(catalog: &SessionCatalog) -> impl Iterator<Item = CollationDescriptor> {
    let version = catalog.postgres_version();
    predefined::all()
        .iter()
        .filter(move |own| version.has_collation(own.collation.oid))
        .map(CollationDescriptor::of_predefined)
        .chain(catalog.collations().iter().cloned())
}

pub fn pg_collation(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let selected = rows.selected.clone();
    let predefined =
        predefined::all().iter().filter(|own| catalog.postgres_version().has_collation(own.collation.oid));
    let predefined = predefined.filter(|own| selected.has_row(own.collation.oid, &own.name));
    for c in predefined.map(CollationDescriptor::of_predefined).chain(catalog.collations().iter().cloned()) {
        let provider = match c.rules.oid {
            DEFAULT => b'd',
            _ if c.rules.is_icu => b'i',
            _ => b'c',
        };
        let is_for_all = provider != b'c'
            || matches!(c.lc_collate.as_deref(), Some("C" | "POSIX")) && c.name != "ucs_basic";
        let ctype = c.ctype().map(str::to_owned);
        row!(rows, {
            oid: c.rules.oid, collname: c.name, collnamespace: c.schema_id, collowner: c.owner, collprovider: provider,
            collisdeterministic: !c.rules.is_nondeterministic, collencoding: if is_for_all { -1 } else { ENCODING_UTF8 },
            collcollate: c.lc_collate, collctype: ctype, colliculocale: c.icu_locale.as_ref(), colllocale: c.icu_locale.as_ref(),
            collversion: c.version,
        });
    }
}

pub fn collations(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for c in all(catalog) {
        row!(rows, {
            collation_catalog: &catalog.database, collation_schema: catalog.schema_of_collation(&c), collation_name: c.name,
            pad_attribute: "NO PAD",
        });
    }
}

pub fn collation_character_set_applicability(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for c in all(catalog) {
        row!(rows, {
            collation_catalog: &catalog.database, collation_schema: catalog.schema_of_collation(&c), collation_name: c.name,
            character_set_name: "UTF8",
        });
    }
}

/// By these pg_dump creates a collation before what uses it.
pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for c in catalog.collations() {
        let oid = c.rules.oid;
        row!(rows, { classid: PG_COLLATION, objid: oid, refclassid: PG_NAMESPACE, refobjid: c.schema_id, deptype: b'n' });

        for (id, ty) in catalog.snapshot.enum_descriptors(catalog.database_id) {
            if ty.definition.iter().flat_map(|own| own.named_collations()).any(|named| named == oid) {
                row!(rows, { classid: PG_TYPE, objid: id, refclassid: PG_COLLATION, refobjid: oid, deptype: b'n' });
            }
        }
        for (id, table) in rows.selected.tables_and_views(catalog) {
            let mut depends = |class: u32, id: u32, column: u32| {
                row!(rows, {
                    classid: class, objid: id, objsubid: i32::from(attnum(column)), refclassid: PG_COLLATION, refobjid: oid,
                    deptype: b'n',
                });
            };
            table
                .visible_columns()
                .filter(|c| c.collation_id == oid)
                .for_each(|c| depends(PG_CLASS, id, c.id));
            for index in table
                .indexes
                .iter()
                .filter(|index| index.columns.iter().any(|key| of_key(catalog, table, key) == oid))
            {
                depends(PG_CLASS, index.oid, 0);
            }
            for view in table.view.iter().filter(|view| view.collations.iter().any(|named| named.oid == oid))
            {
                depends(PG_REWRITE, view.rule_oid, 0);
            }
        }
    }
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for c in catalog.collations().iter().filter(|c| c.comment.is_some()) {
        row!(rows, { objoid: c.rules.oid, classoid: PG_COLLATION, description: c.comment.as_ref() });
    }
}

/// `pg_collation_actual_version`
pub fn version(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    actual_version(&planner::CatalogView::collation(catalog, oid)?.locale)
}

/// `pg_index.indcollation`
pub fn of_key(catalog: &SessionCatalog, table: &TableDescriptor, key: &IndexColumn) -> u32 {
    collation_of(catalog, table, key).ok().flatten().unwrap_or(0)
}

/// What follows a column's type in its definition.
pub fn column_clause(column: &ColumnDescriptor) -> String {
    clause(Some(column.collation_id).filter(|oid| *oid != 0))
}

/// What follows a key in the definition of an index.
pub fn key_clause(table: &TableDescriptor, key: &IndexColumn) -> String {
    let of_column = table.column(key.declared_column_id()).and_then(ColumnDescriptor::collation_oid);
    clause(Some(key.collation_id).filter(|oid| *oid != 0 && Some(*oid) != of_column))
}

fn clause(oid: Option<u32>) -> String {
    oid.map_or_else(String::new, |oid| format!(" COLLATE {}", collation::written(oid)))
}
