//! Extensions. The database's descriptor lists them; their functions come with the program.

use super::views::{self, Going};
use crate::editor::Editor;
use catalog::extension::InstalledExtension;
use catalog::reserved::PG_CATALOG_OID;
use catalog::rights::Dependents;
use catalog::{DatabaseDescriptor, DescriptorKind};
use datum::extensions::{self, Extension, Home, unaccent};
use planner::parse::ddl::ObjectName;
use planner::parse::extension::{AlterExtension, CreateExtension};
use tables::error::{SqlError, SqlResult, SqlState};

/// Changes what the session's database lists.
pub async fn edit_database(
    edit: &mut Editor<'_>,
    change: impl FnOnce(&mut DatabaseDescriptor),
) -> SqlResult<()> {
    let old = edit.database()?;
    let mut new = (*old).clone();
    change(&mut new);
    if new == *old { Ok(()) } else { edit.put(edit.session.database_id, DescriptorKind::Database(new)).await }
}

pub async fn create(edit: &mut Editor<'_>, create: &CreateExtension) -> SqlResult<()> {
    let name = &create.name;
    let Some(extension) = extensions::by_name(name) else {
        let hint = match name.as_str() {
            name if name.starts_with("postgis") => {
                "For places and distances, use the type point, or cube with earthdistance."
            }
            "postgres_fdw" | "dblink" => {
                "To read another PostgreSQL server's tables, copy them with CREATE SUBSCRIPTION."
            }
            "pgvector" => "Its name in SQL is vector. Run CREATE EXTENSION vector.",
            "file_fdw" => "Load the file into a table with COPY.",
            _ => "Meridian loads no C libraries. pg_available_extensions lists the built-in extensions.",
        };
        return Err(SqlError::unsupported(format!("extension \"{name}\" is not supported")).with_hint(hint));
    };
    // Scripts that were written for PostgreSQL create it without asking.
    if matches!(extension.home, Home::BuiltIn(_)) {
        return Ok(());
    }
    if extension.home == Home::Nowhere {
        edit.notice(format!("extension \"{name}\" is not needed, skipping"));
        return Ok(());
    }
    if edit.database()?.extension(name).is_some() {
        let text = format!("extension \"{name}\" already exists");
        if !create.if_not_exists {
            return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
        }
        edit.notice(format!("{text}, skipping"));
        return Ok(());
    }

    check_version(extension, create.version.as_deref())?;
    create_required(edit, extension, create).await?;
    add(edit, extension, create.schema.as_deref()).await
}

/// Creates, under CASCADE, the extensions that a new one requires. These require no others.
async fn create_required(
    edit: &mut Editor<'_>,
    extension: &Extension,
    statement: &CreateExtension,
) -> SqlResult<()> {
    for name in extension.requires.iter().copied() {
        let is_missing = edit.database()?.extension(name).is_none();
        let Some(required) = extensions::by_name(name).filter(|_| is_missing) else { continue };
        if !statement.cascade {
            let text = format!("required extension \"{name}\" is not installed");
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text)
                .with_hint("Use CREATE EXTENSION ... CASCADE to install required extensions too."));
        }

        edit.notice(format!("installing required extension \"{name}\""));
        add(edit, required, statement.schema.as_deref()).await?;
    }
    Ok(())
}

/// Lists an extension in the database.
async fn add(edit: &mut Editor<'_>, extension: &Extension, schema: Option<&str>) -> SqlResult<()> {
    let schema_id = schema_for(edit, extension, schema)?;
    let installed = InstalledExtension {
        schema_id,
        oid: edit.new_id().await?,
        name: extension.name.to_owned(),
        version: extension.version.to_owned(),
        owner: edit.session.role_id,
        comment: extension.comment.to_owned(),
        function_grants: Default::default(),
    };
    edit_database(edit, |database| database.extensions.push(installed)).await?;
    super::grant::extension_functions::apply_defaults(edit, extension, schema_id).await
}

fn check_version(extension: &Extension, wanted: Option<&str>) -> SqlResult<()> {
    let Extension { name, version, .. } = extension;
    let Some(wanted) = wanted.filter(|wanted| wanted != version) else { return Ok(()) };
    let text = format!("extension \"{name}\" has no version \"{wanted}\"");
    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
        .with_hint(format!("Its only version is {version}.")))
}

fn schema_for(edit: &Editor<'_>, extension: &Extension, named: Option<&str>) -> SqlResult<u32> {
    let name = extension.name;
    match (extension.home, named) {
        (_, Some("pg_catalog")) | (Home::Catalog | Home::BuiltIn(_) | Home::Nowhere, None) => {
            Ok(PG_CATALOG_OID)
        }
        (Home::Catalog | Home::BuiltIn(_) | Home::Nowhere, Some(_)) => Err(SqlError::unsupported(format!(
            "extension \"{name}\" must be installed in schema \"pg_catalog\""
        ))),
        (Home::AnySchema, _) => {
            let name = ObjectName {
                database: None,
                schema: named.map(str::to_owned),
                name: name.to_owned(),
                at: 1,
                only: false,
            };
            let (id, schema) = edit.catalog.creation_schema(&name).map_err(|mut error| {
                error.0.position = None;
                error
            })?;
            match schema.temporary {
                Some(_) => Err(SqlError::unsupported("an extension in a temporary schema is not supported")),
                None => check_names_free(edit, extension, id).map(|()| id),
            }
        }
    }
}

/// A routine with the signature of one of the extension's functions would make every call of that function ambiguous.
/// A type would be hidden.
fn check_names_free(edit: &Editor<'_>, extension: &Extension, schema_id: u32) -> SqlResult<()> {
    if edit.catalog.extension(extension.name).is_some_and(|installed| installed.schema_id == schema_id) {
        return Ok(());
    }
    // Earlier releases let other types have the name of citext.
    for ty in extension.types.iter().filter(|ty| ty.codec.is_some()) {
        super::enums::check_free(edit, edit.session.database_id, schema_id, ty.info.name)?;
    }

    let taken = extension
        .signatures()
        .find(|(name, types)| edit.catalog.routine_in(schema_id, name, types).is_some());
    let Some((name, _)) = taken else { return Ok(()) };
    let text = format!("function \"{name}\" already exists with same argument types");
    Err(SqlError::new(SqlState::DUPLICATE_FUNCTION, text))
}

/// The extension of this name, and its place in the database's list.
fn find(edit: &Editor<'_>, name: &str) -> SqlResult<(&'static Extension, usize)> {
    let extension = extensions::by_name(name);
    if name == "meridian" || extension.is_some_and(|extension| matches!(extension.home, Home::BuiltIn(_))) {
        return Err(SqlError::unsupported(format!(
            "changing or dropping the built-in extension \"{name}\" is not supported"
        )));
    }

    let at = edit.database()?.extensions.iter().position(|installed| installed.name == name);
    extension.zip(at).ok_or_else(|| {
        SqlError::new(SqlState::UNDEFINED_OBJECT, format!("extension \"{name}\" does not exist"))
    })
}

pub async fn alter(edit: &mut Editor<'_>, name: &str, action: &AlterExtension) -> SqlResult<()> {
    let (extension, at) = find(edit, name)?;
    match action {
        AlterExtension::SetSchema(to) => {
            let schema_id = schema_for(edit, extension, Some(to))?;
            edit_database(edit, |database| database.extensions[at].schema_id = schema_id).await
        }
        AlterExtension::Update(version) => {
            check_version(extension, version.as_deref())?;
            edit.notice(format!(
                "version \"{}\" of extension \"{name}\" is already installed",
                extension.version
            ));
            Ok(())
        }
    }
}

pub async fn comment(edit: &mut Editor<'_>, name: &str, text: Option<&str>) -> SqlResult<()> {
    // A dump of PostgreSQL comments on each extension that it creates.
    if extensions::by_name(name)
        .is_some_and(|extension| matches!(extension.home, Home::BuiltIn(_) | Home::Nowhere))
    {
        edit.notice(format!("the built-in extension \"{name}\" keeps its comment"));
        return Ok(());
    }

    let (_, at) = find(edit, name)?;
    edit_database(edit, |database| database.extensions[at].comment = text.unwrap_or_default().to_owned())
        .await
}

pub async fn drop_all(
    edit: &mut Editor<'_>,
    names: &[String],
    if_exists: bool,
    dependents: Dependents,
) -> SqlResult<()> {
    // One of them may require another, so it goes first or has gone with that.
    let (before, mut names) = (edit.database()?, Vec::from_iter(names));
    names.sort_by_key(|name| extensions::by_name(name).is_none_or(|extension| extension.requires.is_empty()));

    for name in names {
        match find(edit, name) {
            // pg_dump --clean of PostgreSQL 10 and before drops it, and creates it again.
            _ if name == "plpgsql" => edit.notice(format!("the built-in extension \"{name}\" stays")),
            Ok(_) => drop_one(edit, name, dependents).await?,
            Err(_) if before.extension(name).is_some() => {}
            Err(error) if if_exists && error.is_undefined() => {
                edit.notice(format!("{}, skipping", error.0.message))
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Drops the extensions for which `goes` holds, because their schema or owner does.
pub async fn drop_where(
    edit: &mut Editor<'_>,
    goes: impl Fn(&InstalledExtension) -> bool,
    dependents: Dependents,
) -> SqlResult<()> {
    // An extension is listed after those that it requires.
    for extension in edit.database()?.extensions.iter().rev() {
        if goes(extension) {
            drop_one(edit, &extension.name, dependents).await?;
        }
    }
    Ok(())
}

/// Drops what the database lists for a schema that is about to go.
///
/// # Errors
/// 2BP01: it has an extension, and the statement does not say CASCADE.
pub async fn release_schema(
    edit: &mut Editor<'_>,
    id: u32,
    name: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    for extension in edit.database()?.extensions.iter().filter(|extension| extension.schema_id == id) {
        cascade_from_schema(edit, name, &format!("extension {}", extension.name), dependents)?;
    }

    Box::pin(super::users::search::release_schema(edit, id, name, dependents)).await?;
    Box::pin(super::collation::release_schema(edit, id, name, dependents)).await?;
    drop_where(edit, |extension| extension.schema_id == id, dependents).await?;
    edit_database(edit, |database| database.default_privileges.retain(|set| set.schema_id != id)).await
}

/// Tells the client that `object` goes with its schema.
///
/// # Errors
/// 2BP01: the statement does not say CASCADE.
pub fn cascade_from_schema(
    edit: &mut Editor<'_>,
    schema: &str,
    object: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    if dependents == Dependents::Restrict {
        return Err(is_needed(&format!("schema {schema}"), format!("{object} depends on schema {schema}")));
    }
    edit.notice(format!("drop cascades to {object}"));
    Ok(())
}

pub fn is_needed(what: &str, detail: String) -> SqlError {
    SqlError::new(
        SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
        format!("cannot drop {what} because other objects depend on it"),
    )
    .with_detail(detail)
    .with_hint("Use DROP ... CASCADE to drop the dependent objects too.")
}

async fn drop_one(edit: &mut Editor<'_>, name: &str, dependents: Dependents) -> SqlResult<()> {
    let requiring: Vec<&'static str> =
        extensions::all().filter(|other| other.requires.contains(&name)).map(|other| other.name).collect();
    for other in requiring {
        if edit.database()?.extension(other).is_none() {
            continue;
        }
        if dependents == Dependents::Restrict {
            return Err(is_needed(
                &format!("extension {name}"),
                format!("extension {other} depends on extension {name}"),
            ));
        }
        edit.notice(format!("drop cascades to extension {other}"));
        remove(edit, other, dependents).await?;
    }
    remove(edit, name, dependents).await
}

/// Drops an extension that no other requires.
async fn remove(edit: &mut Editor<'_>, name: &str, dependents: Dependents) -> SqlResult<()> {
    Box::pin(views::release(edit, Going::Extension(name), dependents)).await?;
    if name == unaccent::NAME {
        Box::pin(super::users::search::release_unaccent(edit, dependents)).await?;
    }
    Box::pin(super::types::release_extension(edit, name, dependents)).await?;
    edit_database(edit, |database| database.extensions.retain(|extension| extension.name != name)).await
}
