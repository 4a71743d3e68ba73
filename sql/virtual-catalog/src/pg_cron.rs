//! The members of `pg_cron` in `pg_depend` and `pg_extension`. `pg_dump` then writes their contents, and leaves their definitions to CREATE EXTENSION.

use super::definition::{Rows, row};
use catalog::pg_cron::{NAME, RELATIONS, ROUTINES, SCHEMA};
use tables::SessionCatalog;

const PG_PROC: u32 = 1255;
const PG_CLASS: u32 = 1259;
const PG_NAMESPACE: u32 = 2615;
const PG_EXTENSION: u32 = 3079;

fn schema_id(catalog: &SessionCatalog) -> Option<u32> {
    Some(catalog.snapshot.schema(catalog.database_id, SCHEMA)?.0)
}

/// The OIDs of its tables and sequences.
pub fn relations(catalog: &SessionCatalog) -> Vec<u32> {
    let Some(schema_id) = schema_id(catalog) else { return Vec::new() };
    let found =
        RELATIONS.iter().filter_map(|name| catalog.snapshot.relation(catalog.database_id, schema_id, name));
    found.map(|entry| entry.id).collect()
}

pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let Some(extension) = catalog.extension(NAME) else { return };
    let Some(schema_id) = schema_id(catalog) else { return };

    let mut members = vec![(PG_NAMESPACE, schema_id)];
    members.extend(relations(catalog).into_iter().map(|id| (PG_CLASS, id)));
    for name in ROUTINES {
        let routines = catalog.snapshot.routines_named(catalog.database_id, name).into_iter();
        members.extend(
            routines.filter(|own| own.descriptor.schema_id == schema_id).map(|own| (PG_PROC, own.id)),
        );
    }
    for (class, id) in members {
        row!(rows, { classid: class, objid: id, refclassid: PG_EXTENSION, refobjid: extension.oid, deptype: b'e' });
    }
}
