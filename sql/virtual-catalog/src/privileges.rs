//! has_*_privilege and pg_has_role.

use super::definition::{Rows, row};
use super::{names, usage_grants};
use catalog::descriptor::privilege;
use catalog::rights::defaults::DefaultsFor;
use catalog::rights::{self, Need};
use datum::{Datum, DatumError};
use tables::SessionCatalog;
use tables::snapshot::Object;

/// Whether `role` has any of `wanted` on the object; `grant_option`: may pass it on.
fn has_any(
    catalog: &SessionCatalog,
    role: u32,
    object: rights::Object<'_>,
    (wanted, grant_option): (u32, bool),
) -> bool {
    let need = if grant_option { Need::GrantOption(object, wanted) } else { Need::Any(object, wanted) };
    catalog.snapshot.may(role, need).is_ok()
}

fn table_privileges(catalog: &SessionCatalog) -> u32 {
    privilege::in_version(privilege::TABLE_ALL, catalog.postgres_version())
}

fn is_superuser(catalog: &SessionCatalog, role: u32) -> bool {
    catalog.snapshot.may(role, Need::Superuser).is_ok()
}

/// Whether `role` may do any of `wanted` to the relation; `None`: there is no such relation.
pub fn on_relation(catalog: &SessionCatalog, role: u32, oid: u32, wanted: (u32, bool)) -> Option<bool> {
    on_column(catalog, role, oid, 0, wanted)
}

/// As `on_relation`, but what was granted on the column counts too.
pub fn on_column(
    catalog: &SessionCatalog,
    role: u32,
    oid: u32,
    column_id: u32,
    wanted: (u32, bool),
) -> Option<bool> {
    if catalog.is_foreign(oid) {
        return None;
    }
    if let Some(definition) = super::definition::by_oid(catalog.postgres_version(), oid) {
        let readable = wanted.0 & privilege::SELECT != 0
            && !wanted.1
            && super::audience::may_read(catalog, role, definition).is_ok();
        return Some(is_superuser(catalog, role) || readable);
    }
    match catalog.snapshot.entry(oid).map(|e| &e.object) {
        Some(Object::Table(t)) => {
            let table = rights::Object::table(t).in_version(catalog.postgres_version());
            Some(has_any(catalog, role, table.column(column_id), wanted))
        }
        Some(Object::Sequence(s)) => Some(has_any(catalog, role, rights::Object::sequence(s), wanted)),
        _ => {
            let (t, index) = catalog.snapshot.index_by_oid(oid)?;
            Some(has_any(
                catalog,
                role,
                rights::Object::owned("index", &index.name, t.descriptor.owner),
                wanted,
            ))
        }
    }
}

/// A list like `SELECT, INSERT WITH GRANT OPTION`, of privileges among `known`: each entry is enough.
fn parse(text: &str, known: u32) -> Result<Vec<(u32, bool)>, DatumError> {
    let parse_one = |word: &str| {
        let upper = word.trim().to_ascii_uppercase();
        let (name, option) = match upper.strip_suffix(" WITH GRANT OPTION") {
            Some(name) => (name, true),
            None => (upper.as_str(), false),
        };
        let bit = match name {
            "TEMP" => Some(privilege::TEMPORARY),
            "RULE" if known == privilege::TABLE_ALL => Some(0),
            _ => super::print::PRIVILEGES.iter().find(|p| p.2 == name).map(|p| p.0),
        };
        let bit = bit.filter(|bit| bit & !known == 0).ok_or_else(|| unrecognized(word.trim()))?;
        Ok((bit, option))
    };
    text.split(',').map(parse_one).collect()
}

fn find_role(catalog: &SessionCatalog, arg: &Datum) -> Result<u32, DatumError> {
    match arg {
        Datum::Text(name) if **name == *"public" => Ok(0),
        Datum::Text(name) => catalog
            .snapshot
            .role(name)
            .map(|(id, _)| id)
            .ok_or_else(|| DatumError::UndefinedObject(format!("role \"{name}\" does not exist"))),
        other => Ok(super::definition::oid(other)),
    }
}
/// The role, and the rest of the arguments: `count` of them; one more means that the role is given.
fn split<'a>(
    catalog: &SessionCatalog,
    args: &'a [Datum],
    count: usize,
) -> Result<(u32, &'a [Datum]), DatumError> {
    match args.len() {
        n if n == count => Ok((catalog.user_id, args)),
        n if n == count + 1 => Ok((find_role(catalog, &args[0])?, &args[1..])),
        n => Err(DatumError::Internal(format!("{n} arguments of a function over privileges"))),
    }
}
fn relation_oid(catalog: &SessionCatalog, arg: &Datum) -> Result<u32, DatumError> {
    match arg {
        Datum::Text(name) => {
            names::find_relation(catalog, name)?.ok_or_else(|| DatumError::UndefinedTable(name.to_string()))
        }
        other => Ok(super::definition::oid(other)),
    }
}
fn text(arg: &Datum) -> &str {
    arg.as_str().unwrap_or_default()
}
/// NULL where the object is not there, else whether any of the privileges holds.
fn any(
    wanted: &str,
    known: u32,
    mut holds: impl FnMut((u32, bool)) -> Option<bool>,
) -> Result<Datum, DatumError> {
    let mut answer = Some(false);
    for one in parse(wanted, known)? {
        match holds(one) {
            // Nobody has RULE any more.
            Some(held) => answer = answer.map(|a| a || (held && one.0 != 0)),
            None => return Ok(Datum::Null),
        }
    }
    Ok(answer.map_or(Datum::Null, Datum::Bool))
}

/// Answers the functions of this family; `None`: not one of them.
///
/// # Errors
/// Unknown names of objects, roles and privileges.
pub fn function(catalog: &SessionCatalog, name: &str, args: &[Datum]) -> Option<Result<Datum, DatumError>> {
    let answer = answer_by(catalog, name, args)?;
    let is_held = name != "row_security_active" && matches!(answer, Ok(Datum::Bool(true)));
    let Some(history) = catalog.snapshot.history().filter(|_| is_held) else { return Some(answer) };

    // In the past a privilege counts only if it was held then too. Policies and views decide by these answers.
    let then =
        SessionCatalog { snapshot: history.then.within(catalog.database_id).into(), ..catalog.clone() };
    Some(Ok(Datum::Bool(matches!(answer_by(&then, name, args), Some(Ok(Datum::Bool(true)))))))
}

fn answer_by(catalog: &SessionCatalog, name: &str, args: &[Datum]) -> Option<Result<Datum, DatumError>> {
    Some(match name {
        "has_sequence_privilege" => sequence(catalog, args),
        "has_table_privilege" => relation(catalog, args, table_privileges(catalog)),
        "has_any_column_privilege" => any_column(catalog, args),
        "row_security_active" => relation_oid(catalog, args.first()?)
            .map(|id| Datum::Bool(super::row_security::is_active(catalog, id))),
        "has_column_privilege" => column(catalog, args),
        "has_schema_privilege" => schema(catalog, args),
        "has_database_privilege" => database(catalog, args),
        "acldefault" => initial_access_list(catalog, args),
        "pg_has_role" => role(catalog, args),
        "has_type_privilege" => usage(catalog, args, usage_grants::find_type),
        "has_language_privilege" => usage(catalog, args, usage_grants::find_language),
        "has_function_privilege" => routine(catalog, args),
        "has_tablespace_privilege" | "has_server_privilege" | "has_foreign_data_wrapper_privilege" => {
            split(catalog, args, 2).map(|(role, _)| Datum::Bool(is_superuser(catalog, role)))
        }
        "has_parameter_privilege" => {
            split(catalog, args, 2).map(|(role, _)| Datum::Bool(is_superuser(catalog, role)))
        }
        _ => return None,
    })
}

/// `acldefault(kind, owner)`: what an access list that is NULL stands for.
fn initial_access_list(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let [Datum::Char(kind), owner] = args else { return Ok(Datum::Null) };
    let (for_owner, for_public) = match kind {
        b'c' => (0, 0),
        b'r' => (table_privileges(catalog), 0),
        b's' => (privilege::SEQUENCE_ALL, 0),
        b'n' => (privilege::SCHEMA_ALL, 0),
        b'd' => (privilege::DATABASE_ALL, privilege::DATABASE_PUBLIC),
        b'f' => (privilege::EXECUTE, privilege::EXECUTE),
        b'l' | b'T' => (privilege::USAGE, privilege::USAGE),
        b'F' | b'S' => (privilege::USAGE, 0),
        b'L' => (privilege::SELECT | privilege::UPDATE, 0),
        b't' => (privilege::CREATE, 0),
        other => {
            let text = format!("unrecognized object type abbreviation: {}", char::from(*other));
            return Err(DatumError::InvalidParameterValue(text));
        }
    };

    let acl = rights::Acl::initial(super::definition::oid(owner), for_public);
    let mut entries = acl.into_listed(for_owner);
    entries.reverse(); // PUBLIC comes first.
    Ok(super::print::access_items(&catalog.snapshot, &entries))
}

fn routine(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let (role, args) = split(catalog, args, 2)?;
    let oid = match &args[0] {
        Datum::Text(name) => names::reg_in(catalog, datum::TypeId::REGPROCEDURE.0, name)?
            .ok_or_else(|| DatumError::UndefinedFunction(format!("function \"{name}\" does not exist")))?,
        other => super::definition::oid(other),
    };
    let own = planner::CatalogView::routine_by_id(catalog, oid);
    let guarded = own.as_ref().map(|own| rights::Object::routine(&own.descriptor));
    let guarded = guarded.or_else(|| catalog.extension_function(oid));
    any(text(&args[1]), privilege::EXECUTE, |one| match guarded {
        Some(function) => Some(has_any(catalog, role, function, one)),
        // Built-in functions are for all to use.
        None => super::routines::by_oid(oid).map(|_| !one.1 || is_superuser(catalog, role)),
    })
}

fn usage<'a>(
    catalog: &'a SessionCatalog,
    args: &[Datum],
    find: impl Fn(&'a SessionCatalog, &Datum) -> Result<Option<rights::Object<'a>>, DatumError>,
) -> Result<Datum, DatumError> {
    let (role, args) = split(catalog, args, 2)?;
    let object = find(catalog, &args[0])?;
    any(text(&args[1]), privilege::USAGE, |one| object.map(|object| has_any(catalog, role, object, one)))
}

fn relation(catalog: &SessionCatalog, args: &[Datum], known: u32) -> Result<Datum, DatumError> {
    let (role, args) = split(catalog, args, 2)?;
    let oid = relation_oid(catalog, &args[0])?;
    any(text(&args[1]), known, |one| on_relation(catalog, role, oid, one))
}

fn sequence(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let oid = relation_oid(catalog, &split(catalog, args, 2)?.1[0])?;
    match names::relation(catalog, oid).filter(|_| catalog.snapshot.sequence(oid).is_none()) {
        Some((_, name)) => Err(DatumError::WrongObjectType(format!("\"{name}\" is not a sequence"))),
        None => relation(catalog, args, privilege::SEQUENCE_ALL),
    }
}

/// Whether a relation has a column with this number; those of PostgreSQL's system columns count.
fn has_column(catalog: &SessionCatalog, oid: u32, number: i16) -> bool {
    let Ok(number) = u16::try_from(number) else { return number >= -6 };
    match (super::definition::by_oid(catalog.postgres_version(), oid), catalog.snapshot.table(oid)) {
        (Some(d), _) => (1..=d.table.columns.len()).contains(&usize::from(number)),
        (None, Some(t)) => t.descriptor.column(u32::from(number)).is_some_and(|c| c.is_public()),
        (None, None) => number > 0,
    }
}

fn any_column(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let (role, args) = split(catalog, args, 2)?;
    let oid = relation_oid(catalog, &args[0])?;
    any(text(&args[1]), privilege::COLUMN_ALL, |one| on_column(catalog, role, oid, rights::ANY_COLUMN, one))
}

fn column(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let (role, args) = split(catalog, args, 3)?;
    let oid = relation_oid(catalog, &args[0])?;
    if matches!(args[1], Datum::Int2(number) if !has_column(catalog, oid, number)) {
        return Ok(Datum::Null);
    }
    if let (Datum::Text(column), Some((_, table))) = (&args[1], names::relation(catalog, oid)) {
        let known =
            match (super::definition::by_oid(catalog.postgres_version(), oid), catalog.snapshot.table(oid)) {
                (Some(d), _) => d.table.columns.iter().any(|(n, _)| *n == *column),
                (None, Some(t)) => t.descriptor.column_by_name(column).is_some(),
                (None, None) => true,
            };
        if !known {
            let why = format!("column \"{column}\" of relation \"{table}\" does not exist");
            return Err(DatumError::UndefinedObject(why));
        }
    }
    let column_id = match &args[1] {
        Datum::Text(name) => {
            catalog.snapshot.table(oid).and_then(|t| Some(t.descriptor.column_by_name(name)?.id)).unwrap_or(0)
        }
        number => super::definition::oid(number),
    };
    any(text(&args[2]), privilege::COLUMN_ALL, |one| on_column(catalog, role, oid, column_id, one))
}
fn schema(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let (role, args) = split(catalog, args, 2)?;
    let oid = match &args[0] {
        Datum::Text(name) => {
            names::schema_oid(catalog, name).ok_or_else(|| DatumError::UndefinedSchema(name.to_string()))?
        }
        other => super::definition::oid(other),
    };
    any(text(&args[1]), privilege::SCHEMA_ALL, |one| {
        if names::VIRTUAL_SCHEMAS.iter().any(|s| s.0 == oid) {
            return Some(is_superuser(catalog, role) || one == (privilege::USAGE, false));
        }
        catalog.snapshot.schema_by_id(oid).map(|s| has_any(catalog, role, rights::Object::schema(s), one))
    })
}
fn database(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let (role, args) = split(catalog, args, 2)?;
    let oid = match &args[0] {
        Datum::Text(name) => {
            let missing = || DatumError::UndefinedDatabase(name.to_string());
            catalog.snapshot.database(name).ok_or_else(missing)?.0
        }
        other => super::definition::oid(other),
    };
    any(text(&args[1]), privilege::DATABASE_ALL, |one| {
        catalog.snapshot.database_by_id(oid).map(|d| has_any(catalog, role, rights::Object::database(d), one))
    })
}
fn role(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    let (role, args) = split(catalog, args, 2)?;
    let of = find_role(catalog, &args[0])?;

    let (mut holds, is_18) = (false, catalog.postgres_version().is_18());
    for word in text(&args[1]).split(',').map(str::trim) {
        let upper = word.to_ascii_uppercase();
        let need = match upper.split_once(" WITH ").unwrap_or((&upper, "")) {
            ("MEMBER", "") => Need::Member(of),
            ("SET", "") if is_18 => Need::Become(of),
            ("SET", "ADMIN OPTION" | "GRANT OPTION") if is_18 => Need::AdminOption(of),
            ("USAGE", "") => Need::Inherit(of),
            ("MEMBER" | "USAGE", "ADMIN OPTION" | "GRANT OPTION") => Need::AdminOption(of),
            _ => return Err(unrecognized(word)),
        };
        holds |= catalog.snapshot.may(role, need).is_ok();
    }
    Ok(Datum::Bool(holds))
}

fn unrecognized(privilege: &str) -> DatumError {
    DatumError::InvalidParameterValue(format!("unrecognized privilege type: \"{privilege}\""))
}

pub fn pg_default_acl(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let database = catalog.snapshot.database_by_id(catalog.database_id);
    for set in database.iter().flat_map(|database| &database.default_privileges) {
        let kind = match set.kind() {
            DefaultsFor::Tables => b'r',
            DefaultsFor::Sequences => b'S',
            DefaultsFor::Functions => b'f',
            DefaultsFor::Schemas => b'n',
            DefaultsFor::Types => b'T',
        };
        row!(rows, {
            oid: set.oid, defaclrole: set.role, defaclnamespace: set.schema_id, defaclobjtype: kind,
            defaclacl: super::print::access_items(&catalog.snapshot, set.listed()),
        });
    }
}
