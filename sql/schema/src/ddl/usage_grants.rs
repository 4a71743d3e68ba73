//! What GRANT and REVOKE need to know of types and languages.

use super::extension::edit_database;
use super::{enums, grant};
use crate::editor::Editor;
use catalog::descriptor::UsageGrants;
use catalog::rights::{Acl, Object};
use catalog::routine::Language;
use datum::TypeId;
use planner::CatalogView;
use planner::parse::ddl::{ObjectName, Privilege};
use tables::error::{SqlError, SqlResult, SqlState};

/// The id of the type that GRANT ON TYPE names.
pub fn type_named(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<u32> {
    if let Ok((id, _)) = enums::named(edit, name) {
        return Ok(id);
    }

    let element =
        name.name.strip_prefix('_').map(|rest| ObjectName { name: rest.to_owned(), ..name.clone() });
    if element.is_some_and(|element| exists(edit, &element)) {
        return Err(SqlError::new(SqlState::INVALID_GRANT_OPERATION, "cannot set privileges of array types")
            .with_hint("Set the privileges of the element type instead."));
    }
    if exists(edit, name) {
        return Err(SqlError::unsupported(
            "GRANT ON TYPE is not supported for built-in types, those of extensions, and the row types of tables",
        ));
    }
    Err(enums::undefined(name))
}

/// As `enums::exists`, with the types of extensions.
fn exists(edit: &Editor<'_>, name: &ObjectName) -> bool {
    enums::exists(edit, name)
        || edit.catalog.extension_type_named(name.schema.as_deref(), &name.name).is_some()
}

/// The id of the type that GRANT ON DOMAIN names.
pub fn domain_named(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<u32> {
    let id = type_named(edit, name)?;
    if !TypeId(id).is_domain() {
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not a domain", name.name)));
    }
    Ok(id)
}

fn trusted_language(name: &str) -> SqlResult<Language> {
    match Language::named(name).filter(|language| Language::TRUSTED.contains(language)) {
        Some(language) => Ok(language),
        None if matches!(name, "c" | "internal") => {
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("language \"{name}\" is not trusted")))
        }
        None => Err(SqlError::new(SqlState::UNDEFINED_OBJECT, format!("language \"{name}\" does not exist"))),
    }
}

/// Grants or revokes on a language.
pub async fn change_language(
    edit: &mut Editor<'_>,
    name: &str,
    privileges: &[Privilege],
    grantees: &[u32],
    change: grant::Change,
) -> SqlResult<()> {
    let (database, language) = (edit.database()?, trusted_language(name)?);
    let object = (edit.session.database_id, Object::language(&database, language));
    let (acl, warnings) = grant::changed(edit, object, privileges, grantees, change)?;
    edit.outcome.notices.extend(warnings);
    put_language(edit, language, acl).await
}

/// DROP OWNED: takes away what a role was granted on the languages.
pub async fn forget_role(edit: &mut Editor<'_>, role: u32) -> SqlResult<()> {
    let database = edit.database()?;
    for language in Language::TRUSTED {
        put_language(edit, language, Acl::of(Object::language(&database, language)).without(role)).await?;
    }
    Ok(())
}

async fn put_language(edit: &mut Editor<'_>, language: Language, acl: Acl) -> SqlResult<()> {
    let (owner, grants) = acl.into_parts();
    let list = UsageGrants::stored(owner, grants);
    edit_database(edit, |database| database.set_grants_on_language(language, list)).await
}
