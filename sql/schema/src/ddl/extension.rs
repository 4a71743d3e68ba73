//! Extensions. The database's descriptor lists them; their functions come with the program.

use super::views::{self, Going};
use crate::editor::Editor;
use catalog::extension::InstalledExtension;
use catalog::reserved::PG_CATALOG_OID;
use catalog::rights::Dependents;
use catalog::{DatabaseDescriptor, DescriptorKind, TableDescriptor};
use datum::extensions::{self, Extension, Home, citext, unaccent};
use planner::parse::calls::calls_extension;
use planner::parse::ddl::ObjectName;
use planner::parse::extension::{AlterExtension, CreateExtension};
use std::sync::Arc;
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
        return Err(SqlError::unsupported(format!("extension \"{name}\" is not supported"))
            .with_hint("pg_available_extensions lists those that are."));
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
    let installed = InstalledExtension {
        schema_id: schema_for(edit, extension, create.schema.as_deref())?,
        oid: edit.new_id().await?,
        name: name.clone(),
        version: extension.version.to_owned(),
        owner: edit.session.role_id,
        comment: extension.comment.to_owned(),
    };
    edit_database(edit, |database| database.extensions.push(installed)).await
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
fn check_names_free(edit: &Editor<'_>, extension: &Extension, schema_id: u32) -> SqlResult<()> {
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
    for name in names {
        match find(edit, name) {
            // pg_dump --clean of PostgreSQL 10 and before drops it, and creates it again.
            _ if name == "plpgsql" => edit.notice(format!("the built-in extension \"{name}\" stays")),
            Ok(_) => drop_one(edit, name, dependents).await?,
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
    for extension in &edit.database()?.extensions {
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
    views::release(edit, Going::Extension(name), dependents).await?;

    if name == citext::NAME {
        Box::pin(release_citext(edit, dependents)).await?;
    }

    if name == unaccent::NAME {
        Box::pin(super::users::search::release_unaccent(edit, dependents)).await?;
    }
    Box::pin(release_inverted(edit, name, dependents)).await?;

    let database_id = edit.session.database_id;
    let tables: Vec<(u32, Arc<TableDescriptor>)> =
        edit.snapshot().tables_and_views(database_id).map(|(id, table)| (id, table.clone())).collect();
    for (id, old) in tables {
        let mut table = (*old).clone();
        let dropped = drop_calls(&mut table, name);
        let kept = kept_call(&table, name);
        if let Some(user) = dropped.first().or(kept.as_ref()).filter(|_| dependents == Dependents::Restrict) {
            return Err(is_needed(
                &format!("extension {name}"),
                format!("{user} depends on extension {name}"),
            ));
        }
        if let Some(user) = kept {
            let text = format!("DROP ... CASCADE is not supported while {user} uses extension {name}");
            return Err(SqlError::unsupported(text).with_hint("Drop that first."));
        }

        if !dropped.is_empty() {
            dropped.iter().for_each(|user| edit.notice(format!("drop cascades to {user}")));
            edit.put_table(id, table).await?;
        }
    }
    edit_database(edit, |database| database.extensions.retain(|extension| extension.name != name)).await
}

/// Drops the inverted indexes that have a class of an extension.
async fn release_inverted(edit: &mut Editor<'_>, name: &str, dependents: Dependents) -> SqlResult<()> {
    let ids: Vec<u32> =
        edit.snapshot().tables_and_views(edit.session.database_id).map(|(id, _)| id).collect();
    for id in ids {
        let Some(table) = edit.snapshot().table(id).map(|table| table.descriptor) else { continue };
        let inverted = table.indexes.iter().filter(|index| index.is_named() && index.is_inverted());
        let needing = inverted.filter(|index| super::gist::needs_extension(&table, index, name));
        let parts = needing
            .map(|index| (super::users::Part::Index(index.id), format!("index {}", index.name)))
            .collect();
        super::users::release(edit, id, parts, &format!("extension {name}"), dependents).await?;
    }
    Ok(())
}

async fn release_citext(edit: &mut Editor<'_>, dependents: Dependents) -> SqlResult<()> {
    for (_, ty) in edit.snapshot().enum_descriptors(edit.session.database_id) {
        let Some(own) = &ty.definition else { continue };
        let mut texts = own
            .columns
            .iter()
            .flat_map(|column| &column.default_sql)
            .chain(own.checks.iter().map(|check| &check.check_sql));
        if own.columns.iter().any(|column| column.sql_type().id.is_of_citext())
            || texts.any(|sql| sql.contains(citext::MARK))
        {
            let error =
                is_needed("extension citext", format!("type {} depends on extension citext", ty.name));
            return Err(error.with_hint("Drop that type first."));
        }
    }

    let uses = super::users::Uses {
        text: &|sql| sql.contains(citext::MARK),
        column: &|column| column.sql_type().id.is_of_citext(),
        key: &|_| false,
    };
    let ids: Vec<u32> =
        edit.snapshot().tables_and_views(edit.session.database_id).map(|(id, _)| id).collect();
    for id in ids {
        // A view goes with the column that it reads.
        let Some(table) = edit.snapshot().table(id).filter(|table| table.descriptor.view.is_none()) else {
            continue;
        };
        super::users::release(edit, id, uses.in_table(&table.descriptor), "extension citext", dependents)
            .await?;
    }
    Ok(())
}

/// Takes the defaults and checks out of a table that call an extension, and names them.
fn drop_calls(table: &mut TableDescriptor, extension: &str) -> Vec<String> {
    let mut dropped = Vec::new();
    for column in &mut table.columns {
        if column.default_sql.take_if(|sql| calls_extension(sql, extension)).is_some() {
            dropped.push(format!("default value for column {} of table {}", column.name, table.name));
        }
    }
    for check in table.checks.extract_if(.., |check| calls_extension(&check.check_sql, extension)) {
        dropped.push(format!("constraint {} on table {}", check.name, table.name));
    }
    dropped
}

/// Names a user of an extension that CASCADE does not drop, because it has stored rows.
fn kept_call(table: &TableDescriptor, extension: &str) -> Option<String> {
    let calls = |sql: &String| calls_extension(sql, extension);
    let column = table
        .columns
        .iter()
        .find(|column| !column.is_leaving() && column.generated_sql.as_ref().is_some_and(calls));
    let index = table.all_indexes().filter(|index| index.is_named()).find(|index| {
        index.expressions().any(|e| calls(&e.sql)) || super::gist::needs_extension(table, index, extension)
    });
    let column = column.map(|column| format!("column {} of table {}", column.name, table.name));
    column.or_else(|| index.map(|index| format!("index {}", index.name)))
}
