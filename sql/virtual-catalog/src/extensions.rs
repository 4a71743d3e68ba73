//! pg_extension and its kin, and what the extensions of a database add to other tables.

use super::definition::{Rows, oids, row, texts};
use super::routines::{self, Routine};
use catalog::extension::InstalledExtension;
use catalog::reserved::{PG_CATALOG_OID, ROOT_ROLE_ID};
use datum::extensions::{self, Extension, Home};
use datum::{Cast, Datum, TypeId};
use tables::SessionCatalog;

const PG_TYPE: u32 = 1247;
const PG_PROC: u32 = 1255;
const PG_CAST: u32 = 2605;
const PG_LANGUAGE: u32 = 2612;
const PG_NAMESPACE: u32 = 2615;
const PG_OPERATOR: u32 = 2617;
const PG_EXTENSION: u32 = 3079;

/// Nothing stores the OID of a cast, so those of extensions are numbered from here.
const FIRST_CAST_OID: u32 = 15_900;

/// The extension as the session's database has it, if it does.
fn installed(catalog: &SessionCatalog, extension: &Extension) -> Option<InstalledExtension> {
    let Home::BuiltIn(oid) = extension.home else { return catalog.extension(extension.name).cloned() };
    Some(InstalledExtension {
        oid,
        name: extension.name.to_owned(),
        version: extension.version.to_owned(),
        schema_id: PG_CATALOG_OID,
        owner: ROOT_ROLE_ID,
        comment: extension.comment.to_owned(),
        function_grants: Default::default(),
    })
}

fn all(catalog: &SessionCatalog) -> impl Iterator<Item = (&'static Extension, InstalledExtension)> {
    extensions::all().filter_map(|extension| Some((extension, installed(catalog, extension)?)))
}

pub fn pg_extension(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    super::built_in::pg_extension(rows, catalog);
    for (extension, e) in all(catalog) {
        let dumped = (e.name == catalog::pg_cron::NAME).then(|| super::pg_cron::relations(catalog));
        row!(rows, {
            extcondition: dumped.as_ref().map(|ids| texts(vec![String::new(); ids.len()])), extconfig: dumped.map(oids),
            oid: e.oid, extname: e.name, extowner: e.owner, extnamespace: e.schema_id,
            extrelocatable: extension.home == Home::AnySchema, extversion: e.version,
        });
    }
}

pub fn pg_available_extensions(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for e in extensions::all() {
        let version = installed(catalog, e).map(|installed| installed.version);
        row!(rows, { name: e.name, default_version: e.version, installed_version: version, comment: e.comment });
    }
}

pub fn pg_available_extension_versions(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for e in extensions::all() {
        let is_relocatable = e.home == Home::AnySchema;
        let requires = Datum::array(TypeId::NAME, e.requires.iter().map(Datum::text).collect());
        row!(rows, {
            name: e.name, version: e.version, installed: installed(catalog, e).is_some(), superuser: true,
            trusted: e.name != catalog::pg_cron::NAME,
            relocatable: is_relocatable, schema: (!is_relocatable).then_some("pg_catalog"), comment: e.comment,
            requires: (!e.requires.is_empty()).then_some(requires),
        });
    }
}

/// The casts of the database's extensions, each with its OID, its function if it has one, and the OID of its extension.
pub fn casts(catalog: &SessionCatalog) -> Vec<(u32, &'static Cast, Option<u32>, u32)> {
    let all =
        extensions::added().flat_map(|extension| extension.casts.iter().map(move |cast| (extension, cast)));
    let listed = (FIRST_CAST_OID..).zip(all).filter_map(|(oid, (extension, cast))| {
        let mut functions = extension.functions.iter();
        let function = functions.find(|own| own.args.first() == Some(&cast.from) && own.result == cast.to);
        let installed =
            catalog.extension(extension.name).filter(|_| cast.to.extension_base() != Some(cast.from))?;
        Some((oid, cast, function.map(|own| own.oid), installed.oid))
    });
    listed.collect()
}

/// pg_dump leaves out the members of an extension, and creates its schema and the extensions that it requires first.
pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (oid, _, _, extension_oid) in casts(catalog) {
        row!(rows, { classid: PG_CAST, objid: oid, refclassid: PG_EXTENSION, refobjid: extension_oid, deptype: b'e' });
    }
    for (extension, e) in all(catalog) {
        for (oid, _) in extension.routines() {
            row!(rows, { classid: PG_PROC, objid: oid, refclassid: PG_EXTENSION, refobjid: e.oid, deptype: b'e' });
        }
        for own in extension.operators {
            row!(rows, { classid: PG_OPERATOR, objid: own.oid, refclassid: PG_EXTENSION, refobjid: e.oid, deptype: b'e' });
        }
        for ty in extension.type_infos() {
            row!(rows, { classid: PG_TYPE, objid: ty.id, refclassid: PG_EXTENSION, refobjid: e.oid, deptype: b'e' });
        }
        for required in extension.requires.iter().filter_map(|name| catalog.extension(name)) {
            row!(rows, { classid: PG_EXTENSION, objid: e.oid, refclassid: PG_EXTENSION, refobjid: required.oid, deptype: b'n' });
        }
        if e.oid == extensions::PLPGSQL_OID {
            let language = super::usage_grants::LANGUAGE_PLPGSQL;
            row!(rows, { classid: PG_LANGUAGE, objid: language, refclassid: PG_EXTENSION, refobjid: e.oid, deptype: b'e' });
        }
        if e.schema_id != PG_CATALOG_OID {
            row!(rows, { classid: PG_EXTENSION, objid: e.oid, refclassid: PG_NAMESPACE, refobjid: e.schema_id, deptype: b'n' });
        }
    }
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, e) in all(catalog).filter(|(_, e)| !e.comment.is_empty()) {
        row!(rows, { objoid: e.oid, classoid: PG_EXTENSION, description: e.comment });
    }
}

pub fn name(catalog: &SessionCatalog, oid: u32) -> Option<&'static str> {
    all(catalog).find(|(_, e)| e.oid == oid).map(|(extension, _)| extension.name)
}

pub fn comment(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    all(catalog).find(|(_, e)| e.oid == oid && !e.comment.is_empty()).map(|(_, e)| e.comment)
}

/// The OID of a function's schema; `None` if it belongs to an extension that the database does not have.
pub fn schema_of(catalog: &SessionCatalog, function: &Routine) -> Option<u32> {
    match extensions::of_routine(function.oid) {
        Some(extension) => catalog.extension(extension.name).map(|installed| installed.schema_id),
        None if function.name.starts_with("_pg_") => Some(catalog::reserved::INFORMATION_SCHEMA_OID),
        None => Some(PG_CATALOG_OID),
    }
}

/// The routines of the session's database, each with the OID of its schema.
pub fn routines(catalog: &SessionCatalog) -> impl Iterator<Item = (&'static Routine, u32)> {
    let version = catalog.postgres_version();
    let all = routines::all().iter().filter(move |routine| version.has(routine.oid));
    all.filter_map(|routine| Some((routine, schema_of(catalog, routine)?)))
}

/// Whether the search path finds a member of this extension, or a built-in object if there is none.
pub fn is_on_path(catalog: &SessionCatalog, extension: Option<&Extension>) -> bool {
    extension.is_none_or(|own| {
        catalog.extension(own.name).is_some() && catalog.qualifier_of_extension(own.name).is_none()
    })
}
