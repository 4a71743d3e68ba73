//! What tells tools that an object came with the database, so that pg_dump does not try to make it again.
//!
//! Tools know `pg_catalog` and `information_schema` by name. `meridian_catalog` is shown as the contents of a built-in extension.

use super::definition::{Rows, row};
use catalog::reserved::{MERIDIAN_CATALOG_OID, PG_CATALOG_OID, ROOT_ROLE_ID};
use tables::SessionCatalog;

const PG_CLASS: u32 = 1259;
pub const PG_NAMESPACE: u32 = 2615;
const PG_EXTENSION: u32 = 3079;
/// Below the first OID of users' objects, which is what makes an extension built-in.
const EXTENSION_OID: u32 = 13_002;

pub fn pg_extension(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    row!(rows, {
        oid: EXTENSION_OID, extname: "meridian", extowner: ROOT_ROLE_ID, extnamespace: PG_CATALOG_OID,
        extversion: catalog.snapshot.cluster_version.to_string(),
    });
}

/// The members of the extension.
pub fn pg_depend(rows: &mut Rows<'_>) {
    let tables = rows.computed().filter(|d| &*d.table.schema == "meridian_catalog");
    for (class, oid) in tables.map(|d| (PG_CLASS, d.table.oid)).chain([(PG_NAMESPACE, MERIDIAN_CATALOG_OID)])
    {
        row!(rows, { classid: class, objid: oid, refclassid: PG_EXTENSION, refobjid: EXTENSION_OID, deptype: b'e' });
    }
}
