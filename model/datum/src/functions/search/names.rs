//! Finds configurations and dictionaries by their names.

use crate::catalog_types::search_objects::{Definition, UNACCENT_DICTIONARY, predefined};
use crate::functions::args::session;
use crate::{DatumError, EvalContext, TypeId as T};

const DEFAULT_CONFIGURATION: &str = "default_text_search_config";

/// What messages call the objects of `regconfig` or of `regdictionary`.
pub fn kind_name(ty: T) -> &'static str {
    if ty == T::REGCONFIG { "text search configuration" } else { "text search dictionary" }
}

pub fn undefined(ty: T, name: &str) -> DatumError {
    DatumError::UndefinedObject(format!("{} \"{name}\" does not exist", kind_name(ty)))
}

/// The OID of a predefined object, for whoever has no catalog. The dictionary `unaccent` can be in any schema.
pub fn predefined_named(ty: T, name: &str) -> Option<u32> {
    let (schema, name) = name.split_once('.').unwrap_or(("pg_catalog", name));
    let is_of_kind = |definition: &Definition| match definition {
        Definition::Configuration(_) => ty == T::REGCONFIG,
        Definition::Dictionary(..) => ty == T::REGDICTIONARY,
    };
    let found =
        predefined().iter().find(|own| own.name.eq_ignore_ascii_case(name) && is_of_kind(&own.definition))?;
    (schema == "pg_catalog" || found.oid == UNACCENT_DICTIONARY).then_some(found.oid)
}

pub(super) fn configuration_named(ctx: &EvalContext, name: &str) -> Result<u32, DatumError> {
    match predefined_named(T::REGCONFIG, name).filter(|_| name.contains('.')) {
        Some(oid) => Ok(oid),
        None => session(ctx)?.reg_in(T::REGCONFIG.0, name)?.ok_or_else(|| undefined(T::REGCONFIG, name)),
    }
}

/// # Errors
/// The setting names none, or there is no session.
pub fn default_configuration(ctx: &EvalContext) -> Result<u32, DatumError> {
    if let Some(oid) = ctx.search_configuration {
        return Ok(oid);
    }
    configuration_named(ctx, &session(ctx)?.setting(DEFAULT_CONFIGURATION).unwrap_or_default())
}
