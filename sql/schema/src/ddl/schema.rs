//! Schemas.

use super::defaults::{self, Dropped};
use super::references;
use super::{table, views};
use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::{DescriptorKind, SchemaDescriptor, reserved};
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn create(
    edit: &mut Editor<'_>,
    name: &str,
    if_not_exists: bool,
    owner: Option<&str>,
) -> SqlResult<()> {
    let name = &edit.catalog.new_schema_name(name, owner)?;
    check_name(name)?;
    if planner::CatalogView::schema_exists(&edit.catalog, name) {
        if if_not_exists {
            edit.notice_exists(SqlState::DUPLICATE_SCHEMA, &format!("schema \"{name}\""));
            return Ok(());
        }
        return Err(SqlError::new(SqlState::DUPLICATE_SCHEMA, format!("schema \"{name}\" already exists")));
    }
    let owner = match owner {
        Some(o) => edit.role(o)?.0,
        None => edit.session.role_id,
    };
    let id = edit.new_id().await?;
    let database_id = edit.session.database_id;
    let schema = SchemaDescriptor { name: name.to_owned(), database_id, owner, ..Default::default() };
    edit.put(id, DescriptorKind::Schema(schema)).await
}

fn check_name(name: &str) -> SqlResult<()> {
    if name.starts_with("pg_") {
        return Err(SqlError::new(SqlState::RESERVED_NAME, format!("unacceptable schema name \"{name}\""))
            .with_detail("The prefix \"pg_\" is reserved for system schemas."));
    }
    Ok(())
}

pub async fn drop_all(
    edit: &mut Editor<'_>,
    names: &[String],
    if_exists: bool,
    cascade: bool,
) -> SqlResult<()> {
    for name in names {
        let (id, _) = match edit.schema(name) {
            Ok(found) => found,
            Err(_) if if_exists => {
                edit.notice(format!("schema \"{name}\" does not exist, skipping"));
                continue;
            }
            Err(e) => return Err(e),
        };
        let ids: Vec<u32> = edit.snapshot().in_schema(id).map(|e| e.id).collect();
        let inside = named_contents(edit, &ids);
        if !inside.is_empty() && !cascade {
            let detail: Vec<String> =
                inside.iter().map(|what| format!("{what} depends on schema {name}")).collect();
            return Err(SqlError::new(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!("cannot drop schema {name} because other objects depend on it"),
            )
            .with_detail(detail.join("\n"))
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
        }
        views::release(edit, views::Going::Objects(&ids), Dependents::Cascade).await?;
        references::release_tables(edit, &ids, Dependents::Cascade).await?;
        defaults::release(edit, Dropped::Relations(&ids), Dependents::Cascade).await?;
        edit.notice_cascade(&inside);
        for object in ids {
            table::forget(edit, object).await?;
        }
        super::extension::release_schema(edit, id, name, Dependents::of(cascade)).await?;
        edit.remove(id).await?;
    }
    Ok(())
}

/// What messages call the objects of a schema. Partitions and the sequences of columns go with their tables, and are not named.
fn named_contents(edit: &Editor<'_>, ids: &[u32]) -> Vec<String> {
    let is_part = |id: u32| {
        let parent_id = edit.snapshot().table(id).and_then(|table| table.descriptor.parent_id());
        let owner_id = edit.snapshot().sequence(id).map(|(_, sequence)| sequence.owned_by_table);
        parent_id.or(owner_id).is_some_and(|id| ids.contains(&id))
    };
    ids.iter().filter(|id| !is_part(**id)).map(|id| views::described(edit, *id)).collect()
}

pub async fn rename(edit: &mut Editor<'_>, name: &str, to: &str) -> SqlResult<()> {
    let (id, schema) = edit.schema(name)?;
    check_name(to)?;
    if edit.snapshot().is_temporary(id) {
        return Err(SqlError::unsupported("cannot rename a temporary schema"));
    }
    if planner::CatalogView::schema_exists(&edit.catalog, to) {
        return Err(SqlError::new(SqlState::DUPLICATE_SCHEMA, format!("schema \"{to}\" already exists")));
    }

    let before = edit.catalog.clone();
    edit.put(id, DescriptorKind::Schema(SchemaDescriptor { name: to.to_owned(), ..(*schema).clone() }))
        .await?;
    super::moving::follow_sequences(edit, &before).await
}

/// The schema of the session's temporary tables, unless it is there.
pub async fn create_temporary(edit: &mut Editor<'_>) -> SqlResult<()> {
    let Some(name) = edit.catalog.temporary_schema.clone() else {
        return Err(SqlError::internal("a session without a temporary schema makes a temporary table"));
    };
    let database_id = edit.session.database_id;
    if edit.snapshot().schema(database_id, &name).is_some() {
        return Ok(());
    }
    let id = edit.new_id().await?;
    let schema = SchemaDescriptor {
        name: name.to_string(),
        database_id,
        // It serves whichever role the session takes on, and keeps none of them from being dropped.
        owner: reserved::ROOT_ROLE_ID,
        grants: Vec::new(),
        temporary: catalog::descriptor::TemporarySession::named(&name),
        comment: None,
    };
    edit.put(id, DescriptorKind::Schema(schema)).await
}

/// DISCARD TEMP: the schema goes with all that is in it, whoever owns that.
pub async fn drop_temporary(edit: &mut Editor<'_>) -> SqlResult<()> {
    let Some(name) = edit.catalog.temporary_schema.clone() else { return Ok(()) };
    match edit.snapshot().schema(edit.session.database_id, &name).map(|(id, _)| id) {
        Some(id) => drop_with_contents(edit, id).await,
        None => Ok(()),
    }
}
async fn drop_with_contents(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    let objects: Vec<u32> = edit.snapshot().in_schema(id).map(|e| e.id).collect();
    for object in objects {
        // A routine of another schema may have a temporary type in its signature.
        for routine in edit.snapshot().routines_needing(object) {
            edit.cascade_to(routine.id);
            table::forget(edit, routine.id).await?;
        }
        table::forget(edit, object).await?;
    }
    edit.remove(id).await
}
