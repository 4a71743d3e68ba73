//! `pg_describe_object`: the words for an object that `pg_depend` names by its catalog and its OID.

use super::selection::Selection;
use super::{
    definition, extensions, gist, key_oids, names, publications, row_security, usage_grants, user_types,
};
use datum::operator_class::{CLASSES, FAMILIES};
use datum::{DatumError, TypeId};
use tables::SessionCatalog;
use tables::snapshot::default_oid;

/// `None`: there is no such object.
///
/// # Errors
/// `FeatureNotSupported` for the objects of other catalogs.
pub fn object(
    catalog: &SessionCatalog,
    class: u32,
    oid: u32,
    column: u32,
) -> Result<Option<String>, DatumError> {
    let named = |kind: &str, ty: TypeId| Some(format!("{kind} {}", names::reg_out(catalog, ty.0, oid)?));
    if oid == 0 {
        return Ok(None);
    }

    Ok(match definition::by_oid(catalog.postgres_version(), class).map_or("", |listed| &*listed.table.name) {
        "pg_class" if column == 0 => relation(catalog, oid),
        "pg_class" => column_of(catalog, oid, column),
        "pg_type" => named("type", TypeId::REGTYPE),
        "pg_proc" => named("function", TypeId::REGPROCEDURE),
        "pg_operator" => named("operator", TypeId::REGOPERATOR),
        "pg_cast" => catalog.snapshot.routine(oid).map(|cast| catalog.routine_description(&cast)),
        "pg_namespace" => catalog.snapshot.schema_name(oid).map(|name| format!("schema {name}")),
        "pg_authid" => catalog.snapshot.role_by_id(oid).map(|role| format!("role {}", role.name)),
        "pg_database" => catalog.snapshot.database_by_id(oid).map(|own| format!("database {}", own.name)),
        "pg_collation" => catalog.collation_by_oid(oid).map(|own| format!("collation {}", own.name)),
        own @ ("pg_ts_config" | "pg_ts_dict" | "pg_ts_parser" | "pg_ts_template") => {
            super::text_search::describe(catalog, own, oid)
        }
        "pg_extension" => extensions::name(catalog, oid).map(|name| format!("extension {name}")),
        "pg_language" => usage_grants::language_name(oid).map(|name| format!("language {name}")),
        "pg_opclass" => gist::describe_class(catalog, oid).or_else(|| operator_class(oid)),
        "pg_opfamily" => gist::describe_family(catalog, oid).or_else(|| operator_family(oid)),
        "pg_publication" => publications::by_oid(catalog, oid).map(|own| format!("publication {}", own.name)),
        "pg_publication_rel" => publications::all(catalog).iter().find_map(|own| {
            let (id, _) = own.tables.iter().find(|(_, listed)| listed.oid == oid)?;
            Some(format!("publication of {} in publication {}", relation(catalog, *id)?, own.name))
        }),
        "pg_publication_namespace" => publications::all(catalog).iter().find_map(|own| {
            let (id, _) = own.schemas.iter().find(|(_, listed)| **listed == oid)?;
            let schema = catalog.snapshot.schema_name(*id)?;
            Some(format!("publication of schema {schema} in publication {}", own.name))
        }),
        "pg_constraint" => constraint(catalog, oid),
        "pg_attrdef" => default(catalog, oid),
        "pg_rewrite" => Selection::of_part(catalog, oid)
            .tables_and_views(catalog)
            .find(|(_, table)| table.view.as_ref().is_some_and(|view| view.rule_oid == oid))
            .and_then(|(id, _)| Some(format!("rule _RETURN on {}", relation(catalog, id)?))),
        "pg_trigger" => super::triggers::by_oid(catalog, oid)
            .and_then(|(id, _, own)| Some(format!("trigger {} on {}", own.name, relation(catalog, id)?))),
        "pg_policy" => row_security::all(&Selection::of_part(catalog, oid), catalog)
            .find(|(.., policy)| policy.oid == oid)
            .and_then(|(id, _, policy)| {
                Some(format!("policy {} on {}", policy.name, relation(catalog, id)?))
            }),
        _ => {
            let text = format!("pg_describe_object is not supported for the catalog with OID {class}");
            return Err(DatumError::FeatureNotSupported(text));
        }
    })
}

fn operator_class(oid: u32) -> Option<String> {
    let class = CLASSES.iter().find(|class| class.oid == oid)?;
    Some(format!("operator class {} for access method btree", class.name))
}

fn operator_family(oid: u32) -> Option<String> {
    let (_, name) = FAMILIES.iter().find(|(family, _)| *family == oid)?;
    Some(format!("operator family {name} for access method btree"))
}

fn relation(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let name = names::relation_name(catalog, oid)?;
    let kind = match (definition::by_oid(catalog.postgres_version(), oid), catalog.snapshot.table(oid)) {
        (Some(computed), _) if computed.kind == b'v' => "view",
        (Some(_), _) => "table",
        (_, Some(table)) => table.descriptor.kind_name(),
        _ if catalog.snapshot.sequence(oid).is_some() => "sequence",
        _ if user_types::of_relation(catalog, oid).is_some() => "composite type",
        _ => "index",
    };
    Some(format!("{kind} {name}"))
}

fn column_of(catalog: &SessionCatalog, oid: u32, number: u32) -> Option<String> {
    let name =
        match (definition::by_oid(catalog.postgres_version(), oid), user_types::of_relation(catalog, oid)) {
            (Some(computed), _) => computed.table.columns.get(number as usize - 1)?.0.to_string(),
            (_, Some(ty)) => {
                ty.definition.as_ref()?.columns.iter().find(|column| column.id == number)?.name.clone()
            }
            _ => catalog.snapshot.table(oid)?.descriptor.column(number)?.name.clone(),
        };
    Some(format!("column {name} of {}", relation(catalog, oid)?))
}

fn constraint(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    let of_not_null = super::not_null::with(catalog, oid, |id, own| {
        Some(format!("constraint {} on {}", own.name, relation(catalog, id)?))
    });
    if of_not_null.is_some() {
        return of_not_null;
    }

    let holders = Selection::of_part(catalog, key_oids::index_of(oid).unwrap_or(oid));
    let of_table = holders.tables(catalog).find_map(|(id, table)| {
        let (name, _) = table.constraints().find(|(_, own)| key_oids::shown(table, *own) == oid)?;
        Some(format!("constraint {name} on {}", relation(catalog, id)?))
    });
    of_table.or_else(|| {
        catalog.snapshot.enum_descriptors(catalog.database_id).find_map(|(_, ty)| {
            let check = ty.definition.as_ref()?.checks.iter().find(|check| check.oid == oid)?;
            Some(format!("constraint {}", check.name))
        })
    })
}

fn default(catalog: &SessionCatalog, oid: u32) -> Option<String> {
    Selection::of_part(catalog, oid).tables_and_views(catalog).find_map(|(id, table)| {
        let column = table.visible_columns().find(|column| default_oid(id, column.id) == oid)?;
        Some(format!("default value for {}", column_of(catalog, id, column.id)?))
    })
}
