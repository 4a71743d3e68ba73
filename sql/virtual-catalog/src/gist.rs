//! The operator classes of GIN, GiST and SP-GiST and those of extensions, and the operators of exclusion constraints.

use super::definition::{Rows, oids, row};
use catalog::index::Method;
use catalog::reserved::{PG_CATALOG_OID, ROOT_ROLE_ID};
use catalog::{IndexColumn, IndexDescriptor, TableDescriptor};
use datum::Datum;
use datum::operator_class::OperatorClass;
use planner::bind::resolve::operator_of_type;
use tables::SessionCatalog;

const PG_AM: u32 = 2601;
const PG_OPCLASS: u32 = 2616;
const PG_OPFAMILY: u32 = 2753;
const PG_EXTENSION: u32 = 3079;

/// The classes that the session's database has, each with its method and its schema.
fn classes(catalog: &SessionCatalog) -> Vec<(Method, &'static OperatorClass, u32)> {
    let schema = |class: &OperatorClass| match class.extension() {
        Some(name) => catalog.extension(name).map(|extension| extension.schema_id),
        None => Some(PG_CATALOG_OID),
    };
    let of_method =
        |method: Method| OperatorClass::of_method(method.name()).iter().map(move |class| (method, class));
    // `types` lists the built-in classes of btree.
    let all = Method::ALL.into_iter().flat_map(of_method);
    let all = all.filter(|(method, class)| *method != Method::Btree || class.extension().is_some());
    all.filter_map(|(method, class)| Some((method, class, schema(class)?))).collect()
}

/// The access methods of the extension `vector`, each with the extension's OID, if the database has it.
fn vector_methods(catalog: &SessionCatalog) -> Vec<(Method, u32)> {
    let Some(oid) = catalog.extension("vector").map(|extension| extension.oid) else { return Vec::new() };
    Method::ALL.into_iter().filter(|method| method.is_vector()).map(|method| (method, oid)).collect()
}

pub fn pg_am(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (method, _) in vector_methods(catalog) {
        row!(rows, { oid: method.oid(), amname: method.name(), amhandler: 0u32, amtype: b'i' });
    }
}

pub fn pg_opclass(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (method, class, schema_id) in classes(catalog) {
        row!(rows, {
            oid: class.oid, opcmethod: method.oid(), opcname: class.name, opcnamespace: schema_id, opcowner: ROOT_ROLE_ID,
            opcfamily: class.family, opcintype: class.input, opcdefault: class.is_default,
        });
    }
}

pub fn pg_opfamily(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (method, class, schema_id) in classes(catalog) {
        row!(rows, {
            oid: class.family, opfmethod: method.oid(), opfname: class.tree_family(), opfnamespace: schema_id,
            opfowner: ROOT_ROLE_ID,
        });
    }
}

/// What `pg_describe_object` says of a class.
pub fn describe_class(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let (method, class, _) = classes(catalog).into_iter().find(|(_, class, _)| class.oid == oid)?;
    Some(format!("operator class {} for access method {}", class.name, method.name()))
}

/// What `pg_describe_object` says of a family.
pub fn describe_family(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let (method, class, _) = classes(catalog).into_iter().find(|(_, class, _)| class.family == oid)?;
    Some(format!("operator family {} for access method {}", class.tree_family(), method.name()))
}

/// Makes the access methods, classes and families of extensions members of these, so that pg_dump leaves them out.
pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (method, oid) in vector_methods(catalog) {
        row!(rows, { classid: PG_AM, objid: method.oid(), refclassid: PG_EXTENSION, refobjid: oid, deptype: b'e' });
    }
    for (_, class, _) in classes(catalog) {
        let Some(oid) = class.extension().and_then(|name| Some(catalog.extension(name)?.oid)) else {
            continue;
        };
        for (relation, member) in [(PG_OPCLASS, class.oid), (PG_OPFAMILY, class.family)] {
            row!(rows, { classid: relation, objid: member, refclassid: PG_EXTENSION, refobjid: oid, deptype: b'e' });
        }
    }
}

/// `pg_constraint.conexclop`.
pub fn exclusion_operators(table: &TableDescriptor, index: &IndexDescriptor) -> Option<Datum> {
    let oid = |key: &IndexColumn| {
        operator_of_type(key.comparison().operator(), key.declared().sql_type(table).id)
            .map_or(0, |operator| operator.oid)
    };
    index.is_exclusion.then(|| oids(index.columns.iter().map(oid)))
}
