//! CREATE, ALTER, DROP and COMMENT ON PUBLICATION.

use super::{edit_all, objects, options};
use crate::editor::Editor;
use catalog::descriptor::privilege::CREATE;
use catalog::publication::Publication;
use catalog::rights::Need;
use planner::parse::ddl::publication::{AlterPublication, PublicationStatement};
use tables::error::{SqlError, SqlResult, SqlState};

/// Returns the command's tag.
pub async fn execute(edit: &mut Editor<'_>, statement: &PublicationStatement) -> SqlResult<&'static str> {
    match statement {
        PublicationStatement::Create { name, is_for_all_tables, objects, options } => {
            check_free(edit, name)?;
            let mut new = Publication {
                oid: edit.new_id().await?,
                name: name.clone(),
                owner: edit.session.role_id,
                operations: Publication::ALL_OPERATIONS,
                is_for_all_tables: *is_for_all_tables,
                ..Default::default()
            };
            options::apply(&mut new, options, &*edit.database()?)?;
            objects::add(edit, &mut new, objects).await?;
            put(edit, new).await.map(|()| "CREATE PUBLICATION")
        }
        PublicationStatement::Alter { name, action } => {
            alter(edit, name, action).await?;
            Ok(if matches!(action, AlterPublication::Comment(_)) { "COMMENT" } else { "ALTER PUBLICATION" })
        }
        PublicationStatement::Drop { names, if_exists } => {
            for name in names {
                match find(edit, name) {
                    Ok(_) => {}
                    Err(missing) if *if_exists => edit.notice(format!("{}, skipping", missing.0.message)),
                    Err(missing) => return Err(missing),
                }
            }
            edit_all(edit, |all| all.retain(|own| !names.contains(&own.name)))
                .await
                .map(|()| "DROP PUBLICATION")
        }
    }
}

async fn alter(edit: &mut Editor<'_>, name: &str, action: &AlterPublication) -> SqlResult<()> {
    let mut publication = find(edit, name)?;
    match action {
        AlterPublication::Objects(change, named) => {
            objects::change(edit, &mut publication, *change, named).await?
        }
        AlterPublication::Options(written) => options::apply(&mut publication, written, &*edit.database()?)?,
        AlterPublication::Rename(to) => {
            check_free(edit, to)?;
            publication.name.clone_from(to);
        }
        AlterPublication::Owner(role) => {
            let (heir, _) = edit.role(role)?;
            check_heir(edit, &publication, heir)?;
            publication.owner = heir;
        }
        AlterPublication::Comment(text) => publication.comment = text.clone().filter(|text| !text.is_empty()),
    }
    put(edit, publication).await
}

async fn put(edit: &mut Editor<'_>, publication: Publication) -> SqlResult<()> {
    // An owner could otherwise add tables to a publication that a superuser has exempted.
    if publication.may_export && edit.catalog.may(Need::Superuser).is_err() {
        let text = "must be superuser to create or alter a publication with may_export";
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text));
    }
    objects::check(edit, &publication)?;

    edit_all(edit, |all| match all.iter().position(|old| old.oid == publication.oid) {
        Some(position) => all[position] = publication,
        None => all.push(publication),
    })
    .await
}

fn find(edit: &Editor<'_>, name: &str) -> SqlResult<Publication> {
    let missing =
        || SqlError::new(SqlState::UNDEFINED_OBJECT, format!("publication \"{name}\" does not exist"));
    edit.database()?.publication(name).cloned().ok_or_else(missing)
}

fn check_free(edit: &Editor<'_>, name: &str) -> SqlResult<()> {
    if edit.database()?.publication(name).is_none() {
        return Ok(());
    }
    Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("publication \"{name}\" already exists")))
}

/// Unless a superuser hands a publication over, the new owner must be able to create it.
pub(super) fn check_heir(edit: &Editor<'_>, publication: &Publication, heir: u32) -> SqlResult<()> {
    let catalog = &edit.catalog;
    if publication.owner == heir || catalog.may(Need::Superuser).is_ok() {
        return Ok(());
    }
    catalog.may(Need::Become(heir))?;
    catalog.need_as(heir, catalog.database_id, CREATE)?;

    let needs_superuser =
        publication.is_for_all_tables || !publication.schemas.is_empty() || publication.may_export;
    if needs_superuser && catalog.snapshot.may(heir, Need::Superuser).is_err() {
        let text = format!("permission denied to change owner of publication \"{}\"", publication.name);
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).with_hint(
            "With ALL TABLES, TABLES IN SCHEMA or may_export, the new owner must be a superuser.",
        ));
    }
    Ok(())
}
