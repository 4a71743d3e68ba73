//! Privileges on types and languages: their access lists, and the objects that `has_*_privilege` asks about.

use super::definition::{Rows, row};
use super::signatures::LANGUAGE_INTERNAL;
use super::{names, print};
use catalog::reserved::ROOT_ROLE_ID;
use catalog::rights::{Acl, Object, PUBLIC};
use catalog::routine::Language;
use datum::{Datum, DatumError, TypeId};
use tables::SessionCatalog;

const LANGUAGE_SQL: u32 = 14;
pub const LANGUAGE_PLPGSQL: u32 = 13_005;
const LANGUAGES: [(u32, &str); 4] =
    [(LANGUAGE_INTERNAL, "internal"), (13, "c"), (LANGUAGE_SQL, "sql"), (LANGUAGE_PLPGSQL, "plpgsql")];

pub fn language_oid(language: Language) -> u32 {
    LANGUAGES.iter().find(|(_, name)| *name == language.name()).map_or(0, |(oid, _)| *oid)
}

fn trusted(name: &str) -> Option<Language> {
    Language::named(name).filter(|language| Language::TRUSTED.contains(language))
}

pub fn language_name(oid: u32) -> Option<&'static str> {
    LANGUAGES.iter().find(|(known, _)| *known == oid).map(|(_, name)| *name)
}

pub fn access_list(catalog: &SessionCatalog, object: Object<'_>) -> Datum {
    let mut entries = Acl::of(object).into_listed(object.privileges);
    entries.sort_by_key(|entry| entry.grantee != PUBLIC);
    print::access_items(&catalog.snapshot, &entries)
}

pub fn fill_pg_type(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    rows.fill("typacl", |row| {
        let ty = catalog
            .snapshot
            .enum_by_id(super::definition::oid(&row[0]))
            .filter(|ty| ty.usage_grants.is_some());
        ty.map_or(Datum::Null, |ty| access_list(catalog, Object::user_type(ty)))
    });
}

pub fn pg_language(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let database = catalog.snapshot.database_by_id(catalog.database_id);
    for (oid, name) in LANGUAGES {
        let granted =
            database.zip(trusted(name)).filter(|(d, language)| d.grants_on_language(*language).is_some());
        let list = granted.map(|(d, language)| access_list(catalog, Object::language(d, language)));
        row!(rows, {
            oid: oid, lanname: name, lanowner: ROOT_ROLE_ID, lanispl: oid == LANGUAGE_PLPGSQL, lanpltrusted: trusted(name).is_some(),
            lanacl: list,
        });
    }
}

/// An object of the system, which every role may use.
fn built_in() -> Object<'static> {
    Object::usable("", "", ROOT_ROLE_ID, None)
}

/// The type that a name or an OID stands for. An array has the privileges of its elements.
pub fn find_type<'a>(
    catalog: &'a SessionCatalog,
    argument: &Datum,
) -> Result<Option<Object<'a>>, DatumError> {
    let oid = match argument {
        Datum::Text(name) => names::reg_in(catalog, TypeId::REGTYPE.0, name)?
            .ok_or_else(|| DatumError::UndefinedObject(format!("type \"{name}\" does not exist")))?,
        other => super::definition::oid(other),
    };
    Ok(match TypeId(oid).catalog_type().filter(|ty| ty.table_id().is_none()) {
        Some(ty) => catalog.snapshot.enum_by_id(ty.0).map(|ty| Object::user_type(ty)),
        None => Some(built_in()),
    })
}

/// The language that a name or an OID stands for.
pub fn find_language<'a>(
    catalog: &'a SessionCatalog,
    argument: &Datum,
) -> Result<Option<Object<'a>>, DatumError> {
    let oid = match argument {
        Datum::Text(name) => match LANGUAGES.iter().find(|(_, known)| **known == **name) {
            Some((oid, _)) => *oid,
            None => return Err(DatumError::UndefinedObject(format!("language \"{name}\" does not exist"))),
        },
        other => super::definition::oid(other),
    };
    Ok(match language_name(oid).map(trusted) {
        Some(Some(language)) => {
            catalog.snapshot.database_by_id(catalog.database_id).map(|d| Object::language(d, language))
        }
        other => other.map(|_| built_in()),
    })
}
