//! Names and OIDs of each other: the reg* types, visibility along the search path.

use super::{definition, print, relations, routines};
use catalog::reserved;
use datum::extensions::{self, Extension};
use datum::functions::string_any::quote_ident;
use datum::{DatumError, TypeId as T, operators};
use planner::CatalogView;
use tables::SessionCatalog;
use tables::names::split_name;
use tables::snapshot::{CatalogSnapshot, Object};

/// Schemas that every database has.
pub const VIRTUAL_SCHEMAS: [(u32, &str); 3] = [
    (reserved::PG_CATALOG_OID, "pg_catalog"),
    (reserved::INFORMATION_SCHEMA_OID, "information_schema"),
    (reserved::MERIDIAN_CATALOG_OID, "meridian_catalog"),
];

pub fn virtual_schema_oid(name: &str) -> u32 {
    VIRTUAL_SCHEMAS.iter().find(|s| s.1 == name).map_or(0, |s| s.0)
}
pub fn schema_oid(catalog: &SessionCatalog, name: &str) -> Option<u32> {
    match virtual_schema_oid(name) {
        0 => catalog.snapshot.schema(catalog.database_id, name).map(|(id, _)| id),
        oid => Some(oid),
    }
}
pub fn role_name(snapshot: &CatalogSnapshot, id: u32) -> String {
    snapshot.role_by_id(id).map_or_else(|| format!("unknown (OID={id})"), |r| r.name.clone())
}

/// What stands in pg_class under an OID: the OID of its schema, its name.
pub fn relation(catalog: &SessionCatalog, oid: u32) -> Option<(u32, String)> {
    if let Some(d) = definition::by_oid(catalog.postgres_version(), oid) {
        return Some((virtual_schema_oid(&d.table.schema), d.table.name.to_string()));
    }
    if let Some(ty) = super::user_types::of_relation(catalog, oid) {
        return Some((ty.schema_id, ty.name.clone()));
    }
    let snapshot = &catalog.snapshot;
    match snapshot.entry(oid).map(|e| &e.object) {
        Some(Object::Table(t)) if t.database_id == catalog.database_id => Some((t.schema_id, t.name.clone())),
        Some(Object::Sequence(s)) if s.database_id == catalog.database_id => {
            Some((s.schema_id, s.name.clone()))
        }
        _ => snapshot
            .index_by_oid(oid)
            .filter(|(t, _)| t.descriptor.database_id == catalog.database_id)
            .map(|(t, index)| (t.descriptor.schema_id, index.name.clone())),
    }
}
fn relation_in(catalog: &SessionCatalog, schema: &str, name: &str) -> Option<u32> {
    if virtual_schema_oid(schema) != 0 {
        return definition::find(catalog.postgres_version(), schema, name).map(|d| d.table.oid);
    }
    let (schema, _) = catalog.snapshot.schema(catalog.database_id, schema)?;
    if let Some(ty) = catalog.snapshot.enum_named(schema, name).map(T).filter(|ty| ty.is_composite()) {
        return Some(ty.relation_id());
    }
    let relation = catalog.snapshot.relation(catalog.database_id, schema, name).map(|e| e.id);
    relation.or_else(|| {
        let (t, index) = catalog.snapshot.index(catalog.database_id, schema, name)?;
        let shown = relations::shown_indexes(&t.descriptor).any(|i| i.oid == index.oid);
        shown.then_some(index.oid)
    })
}
/// The relation that a name without a schema stands for.
fn relation_on_path(catalog: &SessionCatalog, name: &str) -> Option<u32> {
    catalog.schemas(true).iter().find_map(|s| relation_in(catalog, s, name))
}
/// Whether the name alone finds the relation; `None`: no such relation.
pub fn is_visible(catalog: &SessionCatalog, oid: u32) -> Option<bool> {
    relation(catalog, oid).map(|(_, name)| relation_on_path(catalog, &name) == Some(oid))
}
/// The relation's name, with its schema unless the name alone finds it.
pub fn relation_name(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let (schema, name) = relation(catalog, oid)?;
    if relation_on_path(catalog, &name) == Some(oid) {
        return Some(quote_ident(&name));
    }
    Some(print::qualified(&catalog.snapshot.schema_name(schema).unwrap_or_default(), &name))
}

/// Identifiers in a piece of SQL, folded; what stands in string literals is left out.
pub fn identifiers(sql: &str) -> Vec<String> {
    let (mut out, mut rest) = (Vec::new(), sql);
    while let Some(c) = rest.chars().next() {
        let length = match c {
            '"' | '\'' => rest[1..].find(c).map_or(rest.len(), |end| end + 2),
            _ if c.is_alphabetic() || c == '_' => {
                rest.find(|c: char| !(c.is_alphanumeric() || c == '_' || c == '$')).unwrap_or(rest.len())
            }
            _ => c.len_utf8(),
        };
        match c {
            '"' => out.push(rest[1..length].trim_end_matches('"').to_owned()),
            _ if c.is_alphabetic() || c == '_' => out.push(rest[..length].to_lowercase()),
            _ => {}
        }
        rest = &rest[length..];
    }
    out
}

/// The relation of a name that may have a schema and a database; also for functions that take names of tables.
///
/// # Errors
/// Malformed names, other databases.
pub fn find_relation(catalog: &SessionCatalog, text: &str) -> Result<Option<u32>, DatumError> {
    let parts = split_name(text)?;
    if let [.., schema, _] = parts.as_slice() {
        catalog.use_schema(schema)?;
    }
    match parts.as_slice() {
        [name] => Ok(relation_on_path(catalog, name)),
        [schema, name] => Ok(relation_in(catalog, schema, name)),
        [database, schema, name] if **database == *catalog.database => Ok(relation_in(catalog, schema, name)),
        [_, _, _] => Err(DatumError::FeatureNotSupported(format!(
            "cross-database references are not implemented: {text}"
        ))),
        _ => Err(DatumError::InvalidParameterValue(format!(
            "improper relation name (too many dotted names): {text}"
        ))),
    }
}

/// The OIDs and inputs of the routines that a name finds, built-in ones too.
fn routines_named(catalog: &SessionCatalog, text: &str) -> Result<Vec<(u32, Vec<T>)>, DatumError> {
    let mut parts = split_name(text)?;
    let (name, schema) = (parts.pop().unwrap_or_default(), parts.pop());
    schema.iter().try_for_each(|schema| catalog.use_schema(schema))?;

    let own = catalog.routines(schema.as_deref(), &name).into_iter();
    let own = own.filter(|routine| {
        routine.descriptor.kind().is_called() && (schema.is_some() || catalog.is_routine_visible(routine))
    });
    let mut found: Vec<_> = own.map(|routine| (routine.id, routine.descriptor.signature())).collect();
    let hidden: Vec<Vec<T>> = found.iter().map(|(_, inputs)| inputs.clone()).collect();
    let is_found = |routine: &&routines::Routine| {
        let Some(home) = super::extensions::schema_of(catalog, routine) else { return false };
        schema
            .as_deref()
            .is_none_or(|schema| schema == "pg_catalog" || schema_oid(catalog, schema) == Some(home))
    };
    let built_in = routines::by_name(catalog.postgres_version(), &name).filter(is_found);
    found.extend(built_in.filter(|r| !hidden.contains(&r.args)).map(|r| (r.oid, r.args.clone())));
    Ok(found)
}

/// What `regproc` or `regprocedure` shows of a routine that a user has defined.
fn own_routine_name(catalog: &SessionCatalog, ty: T, oid: u32) -> Option<String> {
    let routine = catalog.routine_by_id(oid).filter(|own| own.descriptor.kind().is_called())?;
    if ty == T::REGPROCEDURE {
        return Some(catalog.routine_signature(&routine));
    }
    let name = quote_ident(&routine.descriptor.name);
    if matches!(routines_named(catalog, &name).as_deref(), Ok([(only, _)]) if *only == oid) {
        return Some(name);
    }
    Some(print::qualified(
        &catalog.snapshot.schema_name(routine.descriptor.schema_id)?,
        &routine.descriptor.name,
    ))
}
fn find_type(catalog: &SessionCatalog, text: &str) -> Option<T> {
    let text = text.trim();
    let bare = text.strip_prefix("pg_catalog.").unwrap_or(text);
    let by_name = || datum::types::TYPES.iter().find(|t| t.name == bare.trim_matches('"')).map(|t| t.id);
    let builtin = planner::parse::parse_type(bare).ok().map(|t| t.id).or_else(by_name);
    builtin.or_else(|| find_of_extension(catalog, text)).or_else(|| find_enum(catalog, text))
}
fn find_of_extension(catalog: &SessionCatalog, text: &str) -> Option<T> {
    if let Some(element) = text.strip_suffix("[]") {
        return find_of_extension(catalog, element)?.array();
    }
    let without_modifier =
        text.strip_suffix(')').and_then(|rest| rest.rsplit_once('(')).map_or(text, |(name, _)| name);
    match split_name(without_modifier).ok()?.as_slice() {
        [name] => catalog.extension_type_named(None, name),
        [schema, name] => catalog.extension_type_named(Some(schema), name),
        _ => None,
    }
}
fn find_enum(catalog: &SessionCatalog, text: &str) -> Option<T> {
    if let Some(element) = text.strip_suffix("[]") {
        return find_enum(catalog, element)?.array();
    }
    match split_name(text).ok()?.as_slice() {
        [name] => catalog.type_named(None, name),
        [schema, name] => catalog.type_named(Some(schema), name),
        _ => None,
    }
}
/// The name of a type of the catalog or of the type of its arrays, with its schema unless the name alone finds it.
fn enum_name(catalog: &SessionCatalog, ty: T) -> Option<String> {
    if ty.kind().is_none() {
        return Some(enum_name(catalog, ty.element()?)? + "[]");
    }
    let (name, schema_id, _) = super::user_types::identity(catalog, ty)?;
    if catalog.type_named(None, &name) == Some(ty) {
        return Some(quote_ident(&name));
    }
    Some(print::qualified(&catalog.snapshot.schema_name(schema_id).unwrap_or_default(), &name))
}
/// Whether the name alone finds the type; `None`: no such type.
pub fn type_is_visible(catalog: &SessionCatalog, ty: T) -> Option<bool> {
    if ty.is_of_extension() {
        return Some(catalog.extension_type_named(None, ty.info()?.name).is_some());
    }
    if ty.info().is_some() {
        return Some(true);
    }
    let element = ty.element().unwrap_or(ty);
    let name = &super::user_types::identity(catalog, element)?.0;
    Some(catalog.type_named(None, name) == Some(element))
}
/// `name(type, type)` split; types are `None` for NONE.
fn signature<'t>(
    catalog: &SessionCatalog,
    text: &'t str,
) -> Result<Option<(&'t str, Vec<Option<T>>)>, DatumError> {
    let bad = |what: &str| DatumError::InvalidParameterValue(what.to_owned());
    let open = text.find('(').ok_or_else(|| bad("expected a left parenthesis"))?;
    let inner =
        text[open + 1..].trim_end().strip_suffix(')').ok_or_else(|| bad("expected a right parenthesis"))?;
    let mut types = Vec::new();
    for part in inner.split(',').map(str::trim).filter(|p| !p.is_empty()) {
        if part.eq_ignore_ascii_case("none") {
            types.push(None);
            continue;
        }
        match find_type(catalog, part) {
            Some(t) => types.push(Some(t)),
            None => return Ok(None),
        }
    }
    Ok(Some((&text[..open], types)))
}
/// The only one of several, or an error that there are more.
fn only(mut oids: impl Iterator<Item = u32>, what: &str, text: &str) -> Result<Option<u32>, DatumError> {
    let first = oids.next();
    match oids.next() {
        Some(_) => Err(DatumError::UndefinedFunction(format!("more than one {what} named {text}"))),
        None => Ok(first),
    }
}
/// The OIDs and operands of the operators that a symbol finds, which may have a schema.
fn operators_named(catalog: &SessionCatalog, text: &str) -> Result<Vec<(u32, [Option<T>; 2])>, DatumError> {
    let (schema, symbol) = match text.trim().rsplit_once('.') {
        Some((schema, symbol)) => (split_name(schema)?.pop(), symbol),
        None => (None, text.trim()),
    };
    let built_in =
        operators::by_name(symbol).iter().filter(|own| match (extensions::of_operator(own.oid), &schema) {
            (Some(extension), Some(schema)) => {
                catalog.extension_schema(extension.name).as_ref() == Some(schema)
            }
            (None, Some(schema)) => schema == "pg_catalog",
            (extension, None) => super::extensions::is_on_path(catalog, extension),
        });
    let mut found: Vec<_> = built_in.map(|own| (own.oid, [own.left, Some(own.right)])).collect();
    for routine in
        catalog.routines(schema.as_deref(), symbol).iter().filter(|own| own.descriptor.operator.is_some())
    {
        let mut operands = routine.descriptor.signature();
        let right = operands.pop();
        found.push((routine.id, [operands.pop(), right]));
    }
    Ok(found)
}

/// What `regoper` or `regoperator` shows of an operator that a user has defined.
fn own_operator_name(catalog: &SessionCatalog, ty: T, oid: u32) -> Option<String> {
    let routine = catalog.routine_by_id(oid).filter(|own| own.descriptor.operator.is_some())?;
    let symbol = &routine.descriptor.name;
    Some(match operators_named(catalog, symbol).as_deref() {
        _ if ty == T::REGOPERATOR => catalog.routine_signature(&routine),
        Ok([(only, _)]) if *only == oid => symbol.clone(),
        _ => {
            format!("{}.{symbol}", quote_ident(&catalog.snapshot.schema_name(routine.descriptor.schema_id)?))
        }
    })
}

/// `VirtualCatalog::reg_in`.
///
/// # Errors
/// Malformed and ambiguous names.
pub fn reg_in(catalog: &SessionCatalog, type_oid: u32, text: &str) -> Result<Option<u32>, DatumError> {
    if text == "-" {
        return Ok(Some(0));
    }
    if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) {
        return text.parse().map(Some).map_err(|_| DatumError::out_of_range("oid"));
    }
    match T(type_oid) {
        T::REGCLASS => find_relation(catalog, text),
        T::REGTYPE => {
            if let Ok([schema, _]) = split_name(text.trim_end_matches("[]")).as_deref() {
                catalog.use_schema(schema)?;
            }
            Ok(find_type(catalog, text).map(|t| t.0))
        }
        T::REGPROC => {
            let named = routines_named(catalog, text)?;
            only(named.into_iter().map(|(oid, _)| oid), "function", &format!("\"{}\"", text.trim()))
        }
        T::REGPROCEDURE => {
            let Some((name, types)) = signature(catalog, text)? else { return Ok(None) };
            let is_same = |inputs: &[T]| inputs.iter().copied().map(Some).eq(types.iter().copied());
            Ok(routines_named(catalog, name)?
                .into_iter()
                .find(|(_, inputs)| is_same(inputs))
                .map(|(oid, _)| oid))
        }
        T::REGOPER => only(operators_named(catalog, text)?.into_iter().map(|(oid, _)| oid), "operator", text),
        T::REGOPERATOR => {
            let Some((name, types)) = signature(catalog, text)? else { return Ok(None) };
            let [left, right] = types.as_slice() else {
                return Err(DatumError::UndefinedFunction("missing argument".to_owned()));
            };
            let mut all = operators_named(catalog, name)?.into_iter();
            Ok(all.find(|(_, operands)| *operands == [*left, *right]).map(|(oid, _)| oid))
        }
        T::REGROLE => match split_name(text)?.as_slice() {
            [name] => Ok(catalog.snapshot.role(name).map(|(id, _)| id)),
            _ => Err(DatumError::InvalidParameterValue("invalid name syntax".to_owned())),
        },
        kind @ (T::REGCONFIG | T::REGDICTIONARY) => match split_name(text)?.as_slice() {
            [name] => Ok(catalog.search_object_named(kind, None, name)?.map(|own| own.oid)),
            [schema, name] => Ok(catalog.search_object_named(kind, Some(schema), name)?.map(|own| own.oid)),
            _ => Err(DatumError::InvalidParameterValue("invalid name syntax".to_owned())),
        },
        T::REGNAMESPACE => match split_name(text)?.as_slice() {
            [name] => Ok(schema_oid(catalog, name)),
            _ => Err(DatumError::InvalidParameterValue("invalid name syntax".to_owned())),
        },
        _ => Ok(None),
    }
}

/// The schema of a member of this extension, or of a built-in object if there is none.
fn home_of(catalog: &SessionCatalog, extension: Option<&Extension>) -> String {
    extension.and_then(|own| catalog.extension_schema(own.name)).unwrap_or_else(|| "pg_catalog".to_owned())
}

/// The prefix of an extension member's name: its schema and a dot, unless the search path finds it.
fn qualifier_of(catalog: &SessionCatalog, extension: Option<&Extension>) -> String {
    let schema = extension.and_then(|own| catalog.qualifier_of_extension(own.name));
    schema.map(|schema| quote_ident(&schema) + ".").unwrap_or_default()
}

/// `VirtualCatalog::reg_out`.
pub fn reg_out(catalog: &SessionCatalog, type_oid: u32, oid: u32) -> Option<String> {
    if oid == 0 {
        return Some("-".to_owned());
    }
    match T(type_oid) {
        T::REGCLASS => relation_name(catalog, oid),
        T::REGTYPE if T(oid).is_of_extension() => catalog.extension_type_name(T(oid)),
        T::REGTYPE if T(oid).info().is_none() && T(oid).listed_element().is_none() => {
            enum_name(catalog, T(oid))
        }
        T::REGTYPE => Some(T(oid).to_string()),
        ty @ (T::REGPROC | T::REGPROCEDURE) if routines::by_oid(oid).is_none() => {
            own_routine_name(catalog, ty, oid)
        }
        T::REGPROC => routines::by_oid(oid).map(|r| {
            // An ambiguous name is told with its schema, as PostgreSQL does.
            let extension = extensions::of_routine(r.oid);
            let is_alone = routines::by_name(catalog.postgres_version(), r.name).nth(1).is_none()
                && super::extensions::is_on_path(catalog, extension);
            if is_alone {
                quote_ident(r.name)
            } else {
                print::qualified(&home_of(catalog, extension), r.name)
            }
        }),
        T::REGPROCEDURE => {
            let types = |r: &routines::Routine| r.args.iter().map(T::to_string).collect::<Vec<_>>().join(",");
            let qualifier = qualifier_of(catalog, extensions::of_routine(oid));
            routines::by_oid(oid)
                .map(|r| format!("{qualifier}{}({})", quote_ident(r.name), catalog.name_types(&types(r))))
        }
        ty @ (T::REGOPER | T::REGOPERATOR) if operators::by_oid(oid).is_none() => {
            own_operator_name(catalog, ty, oid)
        }
        T::REGOPER => operators::by_oid(oid).map(|o| match operators_named(catalog, o.name).as_deref() {
            Ok([(only, _)]) if *only == oid => o.name.to_owned(),
            _ => format!("{}.{}", quote_ident(&home_of(catalog, extensions::of_operator(oid))), o.name),
        }),
        T::REGOPERATOR => operators::by_oid(oid).map(|o| {
            let left = o.left.map_or_else(|| "NONE".to_owned(), |t| t.to_string());
            let qualifier = qualifier_of(catalog, extensions::of_operator(oid));
            catalog.name_types(&format!("{qualifier}{}({left},{})", o.name, o.right)).into_owned()
        }),
        T::REGROLE => catalog.snapshot.role_by_id(oid).map(|r| quote_ident(&r.name)),
        kind @ (T::REGCONFIG | T::REGDICTIONARY) => catalog
            .search_object(oid)
            .filter(|own| own.reg_type() == kind)
            .map(|own| catalog.shown_search_object(&own)),
        T::REGNAMESPACE => catalog.snapshot.schema_name(oid).map(|s| quote_ident(&s)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_split_at_dots_outside_of_quotes() {
        assert_eq!(split_name("Public.\"A.b\"\"c\"").unwrap(), ["public", "A.b\"c"]);
        assert_eq!(split_name(" t ").unwrap(), ["t"]);
        for bad in ["", "a.", ".a", "\"a", "\"\"", "\"a\"b"] {
            assert!(split_name(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn identifiers_are_not_found_in_literals() {
        assert_eq!(identifiers("a > 'b' AND \"C d\" = lower(e1)"), ["a", "and", "C d", "lower", "e1"]);
        assert_eq!(identifiers("'open"), Vec::<String>::new());
    }
}
