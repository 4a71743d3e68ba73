//! The NOT NULL constraints of tables and domains, which only a database of PostgreSQL 18 shows.
//!
//! No descriptor has an OID for one. It is made of the numbers of the table or domain and of the column:
//!
//! ```text
//! bit 31   set, as in no other constraint's OID      bits 11 to 30   of the object's id      bits 0 to 10   of the column's id
//! ```

use super::definition::{Rows, attnum, int2s, row};
use catalog::TableDescriptor;
use catalog::not_null::NotNull;
use datum::catalog_types::OBJECT_IDS_END;
use datum::functions::string_any::quote_ident;
use planner::TableRef;
use tables::SessionCatalog;
use tables::snapshot::Object;

const MARK: u32 = 1 << 31;
const COLUMN_BITS: u32 = 11;
const PG_CLASS: u32 = 1259;
const PG_CONSTRAINT: u32 = 2606;

fn oid_of(object_id: u32, column_id: u32) -> u32 {
    MARK | (object_id << COLUMN_BITS) | (column_id % (1 << COLUMN_BITS))
}

/// The constraints of a table that the catalog shows.
pub fn of_table<'t>(catalog: &SessionCatalog, table: &'t TableDescriptor) -> Vec<NotNull<'t>> {
    let is_shown = catalog.postgres_version().is_18() && table.view.is_none();
    let all = if is_shown { table.not_nulls() } else { Vec::new() };
    all.into_iter().filter(|own| own.column.is_public()).collect()
}

/// The domains that have such a constraint: the id, the id of the schema, and the constraint's name.
pub fn of_domains(catalog: &SessionCatalog) -> Vec<(u32, u32, String)> {
    if !catalog.postgres_version().is_18() {
        return Vec::new();
    }
    let domains = catalog
        .snapshot
        .enum_descriptors(catalog.database_id)
        .filter(|(id, _)| datum::TypeId(*id).is_domain());
    domains
        .filter_map(|(id, ty)| Some((id, ty.schema_id, ty.definition.as_ref()?.not_null_of(&ty.name)?)))
        .collect()
}

/// The table that has the constraint with this OID. The OID lacks the upper bits of the table's id.
pub fn table_of(catalog: &SessionCatalog, oid: u32) -> Option<TableRef> {
    let lowest = oid.checked_sub(MARK).filter(|_| catalog.postgres_version().is_18())? >> COLUMN_BITS;
    let has_it = |id: &u32| match catalog.snapshot.loaded(*id).map(|entry| &entry.object) {
        Some(Object::Table(table)) if table.database_id == catalog.database_id => {
            table.columns.iter().any(|column| oid_of(*id, column.id) == oid && table.refuses_null(column))
        }
        _ => false,
    };
    let id = (lowest..OBJECT_IDS_END).step_by((MARK >> COLUMN_BITS) as usize).find(has_it)?;
    catalog.snapshot.table(id)
}

/// Applies `read` to the constraint of a table that has this OID, and to the table's id.
pub fn with<T>(
    catalog: &SessionCatalog,
    oid: u32,
    read: impl FnOnce(u32, &NotNull<'_>) -> Option<T>,
) -> Option<T> {
    let table = table_of(catalog, oid)?;
    let all = of_table(catalog, &table.descriptor);
    read(table.id, all.iter().find(|own| oid_of(table.id, own.column.id) == oid)?)
}

/// The constraint as ALTER TABLE ... ADD would take it.
pub fn clause(own: &NotNull<'_>) -> String {
    let inherit = if own.not_inherited { " NO INHERIT" } else { "" };
    let valid = if own.column.not_null { "" } else { " NOT VALID" };
    format!("NOT NULL {}{inherit}{valid}", quote_ident(&own.column.name))
}

/// `pg_get_constraintdef`.
pub fn definition(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let is_of_domain = || oid >= MARK && of_domains(catalog).iter().any(|(id, ..)| oid_of(*id, 0) == oid);
    with(catalog, oid, |_, own| Some(clause(own))).or_else(|| is_of_domain().then(|| "NOT NULL".to_owned()))
}

pub fn pg_constraint(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, schema_id, name) in of_domains(catalog) {
        row!(rows, {
            oid: oid_of(id, 0), conname: name, connamespace: schema_id, contype: b'n', conenforced: true, convalidated: true,
            contypid: id, confupdtype: b' ', confdeltype: b' ', confmatchtype: b' ', conislocal: true,
        });
    }

    for (id, table) in rows.selected.tables(catalog) {
        for own in of_table(catalog, table) {
            let origin = super::inheritance::origin(
                catalog,
                table,
                catalog::inheritance::Part::NotNull(&own.column.name),
            );
            row!(rows, {
                oid: oid_of(id, own.column.id), conname: &own.name, connamespace: table.schema_id, contype: b'n',
                conenforced: true, convalidated: own.column.not_null, conrelid: id, confupdtype: b' ', confdeltype: b' ',
                confmatchtype: b' ', conislocal: !origin.is_only_inherited, coninhcount: origin.count,
                connoinherit: own.not_inherited, conkey: int2s([attnum(own.column.id)]),
            });
        }
    }
}

pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table) in rows.selected.tables(catalog) {
        for own in of_table(catalog, table) {
            row!(rows, {
                classid: PG_CONSTRAINT, objid: oid_of(id, own.column.id), refclassid: PG_CLASS, refobjid: id,
                refobjsubid: i32::from(attnum(own.column.id)), deptype: b'a',
            });
        }
    }
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, table) in rows.selected.tables(catalog).filter(|(_, table)| !table.not_null_options.is_empty()) {
        for own in of_table(catalog, table).into_iter().filter(|own| own.comment.is_some()) {
            row!(rows, {
                objoid: oid_of(id, own.column.id), classoid: PG_CONSTRAINT, objsubid: 0, description: own.comment,
            });
        }
    }
}
