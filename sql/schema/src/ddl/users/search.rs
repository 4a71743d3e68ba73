//! What follows an object of text search: the copies in tables when it changes, and its users when it goes.

use super::Uses;
use crate::ddl::extension::{cascade_from_schema, edit_database, is_needed};
use crate::ddl::views::{self, Going};
use crate::editor::{Editor, rewrite_must_rest};
use catalog::TableDescriptor;
use catalog::index::IndexExpression;
use catalog::rights::Dependents;
use catalog::search::SearchObject;
use datum::search::{Template, UNACCENT_DICTIONARY};
use planner::parse::literals::search_objects_in;
use tables::error::{SqlError, SqlResult, SqlState};

pub fn partition_expressions(table: &TableDescriptor) -> impl Iterator<Item = &IndexExpression> {
    table.partition_keys().iter().filter_map(|key| key.expression.as_ref())
}

/// Changes the database's list, and the copies in its tables.
pub async fn edit_objects(
    edit: &mut Editor<'_>,
    change: impl FnOnce(&mut Vec<SearchObject>),
) -> SqlResult<()> {
    edit_database(edit, |database| change(&mut database.search_objects)).await?;

    let tables = edit.snapshot().tables_and_views(edit.session.database_id);
    let outdated = tables.filter(|(_, table)| edit.used_search_objects(table) != table.search_objects);
    for id in outdated.map(|(id, _)| id).collect::<Vec<_>>() {
        let table = edit.table_to_edit(id)?;
        rewrite_must_rest(&table)?;
        edit.put_table(id, table).await?;
    }
    Ok(())
}

pub async fn drop_one(edit: &mut Editor<'_>, object: &SearchObject, dependents: Dependents) -> SqlResult<()> {
    let what = edit.catalog.describe_search_object(object);
    if object.is_predefined() {
        let reason = match object.oid {
            UNACCENT_DICTIONARY => "extension unaccent requires it",
            _ => "it is required by the database system",
        };
        return Err(SqlError::new(
            SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
            format!("cannot drop {what} because {reason}"),
        ));
    }
    release(edit, object.oid, &what, dependents).await?;
    edit_objects(edit, |objects| objects.retain(|own| own.oid != object.oid)).await
}

/// Drops what uses an object, because `what` goes.
async fn release(edit: &mut Editor<'_>, oid: u32, what: &str, dependents: Dependents) -> SqlResult<()> {
    drop_users(edit, |own| own.asks(oid), what, dependents).await?;
    views::release(edit, Going::SearchObject(oid), dependents).await?;

    let names_it = |sql: &str| search_objects_in(sql).contains(&oid);
    for (_, ty) in edit.snapshot().enum_descriptors(edit.session.database_id) {
        if catalog::DescriptorKind::Enum((**ty).clone())
            .stored_expressions()
            .into_iter()
            .any(|sql| names_it(sql))
        {
            return Err(is_needed(what, format!("type {} depends on {what}", ty.name))
                .with_hint("Drop that type first."));
        }
    }

    let uses = Uses { text: &names_it, column: &|_| false, key: &|_| false };
    let ids: Vec<u32> =
        edit.snapshot().tables_and_views(edit.session.database_id).map(|(id, _)| id).collect();
    for id in ids {
        let Some(table) = edit.snapshot().table(id).map(|table| table.descriptor) else { continue };
        if partition_expressions(&table).any(|key| names_it(&key.sql)) {
            return Err(is_needed(what, format!("table {} depends on {what}", table.name))
                .with_hint("Drop that table first."));
        }
        super::release(edit, id, uses.in_table(&table), what, dependents).await?;
    }
    Ok(())
}

/// Drops the database's own objects that need `what`.
async fn drop_users(
    edit: &mut Editor<'_>,
    needs: impl Fn(&SearchObject) -> bool,
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    while let Some(user) = edit.catalog.own_search_objects().iter().find(|own| needs(own)).cloned() {
        let named = edit.catalog.describe_search_object(&user);
        if dependents == Dependents::Restrict {
            return Err(is_needed(what, format!("{named} depends on {what}")));
        }
        edit.notice(format!("drop cascades to {named}"));
        Box::pin(drop_one(edit, &user, dependents)).await?;
    }
    Ok(())
}

/// Drops what needs the dictionary or the template of the extension unaccent.
pub async fn release_unaccent(edit: &mut Editor<'_>, dependents: Dependents) -> SqlResult<()> {
    let what = "extension unaccent";
    drop_users(edit, |own| own.template == Template::Unaccent as u32, what, dependents).await?;
    release(edit, UNACCENT_DICTIONARY, what, dependents).await
}

/// Drops the objects for which `goes` holds, because their schema or owner does. Configurations go before their dictionaries.
pub async fn drop_where(
    edit: &mut Editor<'_>,
    goes: impl Fn(&SearchObject) -> bool,
    dependents: Dependents,
) -> SqlResult<()> {
    let mut going: Vec<SearchObject> =
        edit.catalog.own_search_objects().iter().filter(|own| goes(own)).cloned().collect();
    going.sort_by_key(|own| own.template);
    for object in going {
        drop_one(edit, &object, dependents).await?;
    }
    Ok(())
}

/// Drops the objects of a schema that is about to go.
///
/// # Errors
/// 2BP01: it has one, and the statement does not say CASCADE.
pub async fn release_schema(
    edit: &mut Editor<'_>,
    id: u32,
    name: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    for own in edit.database()?.search_objects.iter().filter(|own| own.schema_id == id) {
        let what = edit.catalog.describe_search_object(own);
        cascade_from_schema(edit, name, &what, dependents)?;
    }
    drop_where(edit, |own| own.schema_id == id, dependents).await
}
