//! Keeps publications consistent when the tables, columns, schemas, regions and roles that they name change.

use super::statement::check_heir;
use super::{all, edit_all};
use crate::editor::Editor;
use catalog::publication::Publication;
use catalog::rights::Dependents;
use catalog::{ColumnDescriptor, DatabaseDescriptor};
use datum::TypeId;
use tables::error::{SqlError, SqlResult, SqlState};

/// Removes the tables and schemas that the statement has dropped.
pub async fn forget_dropped(edit: &mut Editor<'_>) -> SqlResult<()> {
    let is_listed =
        |id: &u32| all(edit).iter().any(|own| own.tables.contains_key(id) || own.schemas.contains_key(id));
    let listed = edit.touched.iter().copied().filter(is_listed);
    let dropped: Vec<u32> = listed.filter(|id| edit.snapshot().loaded(*id).is_none()).collect();
    if dropped.is_empty() {
        return Ok(());
    }

    edit_all(edit, |all| {
        for publication in all {
            for id in &dropped {
                publication.tables.remove(id);
                publication.schemas.remove(id);
            }
        }
    })
    .await
}

fn uses_column(publication: &Publication, table_id: u32, column_id: u32) -> bool {
    publication.tables.get(&table_id).is_some_and(|listed| listed.used_column_ids().any(|id| id == column_id))
}

/// Prepares the drop of a column. Under CASCADE, its table leaves the publications that name the column.
///
/// # Errors
/// 2BP01.
pub async fn release_column(
    edit: &mut Editor<'_>,
    table_id: u32,
    column: &ColumnDescriptor,
    dependents: Dependents,
) -> SqlResult<()> {
    let table =
        || edit.catalog.virtuals.reg_out(&edit.catalog, TypeId::REGCLASS.0, table_id).unwrap_or_default();
    let users = all(edit).iter().filter(|own| uses_column(own, table_id, column.id));
    let users: Vec<String> =
        users.map(|own| format!("publication of table {} in publication {}", table(), own.name)).collect();

    if dependents == Dependents::Restrict && !users.is_empty() {
        let object = format!("column {} of table {}", column.name, table());
        let lines: Vec<String> = users.iter().map(|user| format!("{user} depends on {object}")).collect();
        let text = format!("cannot drop {object} because other objects depend on it");
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_detail(lines.join("\n"))
            .with_hint("Change the publication first. CASCADE removes the whole table from it."));
    }

    edit.notice_cascade(&users);
    edit_all(edit, |all| {
        for publication in all.iter_mut().filter(|own| uses_column(own, table_id, column.id)) {
            publication.tables.remove(&table_id);
        }
    })
    .await
}

/// # Errors
/// 0A000: a column list or a row filter names the column.
pub fn check_retyped_column(edit: &Editor<'_>, table_id: u32, column: &ColumnDescriptor) -> SqlResult<()> {
    let Some(user) = all(edit).iter().find(|own| uses_column(own, table_id, column.id)) else {
        return Ok(());
    };
    let text = format!(
        "cannot alter type of column \"{}\" because publication \"{}\" uses it",
        column.name, user.name
    );
    Err(SqlError::unsupported(text).with_hint(
        "In one transaction, drop the table from the publication, alter the column, and add the table again.",
    ))
}

/// # Errors
/// 2BP01: a publication takes the rows of the region.
pub fn check_dropped_region(database: &DatabaseDescriptor, region: &str) -> SqlResult<()> {
    let Some(user) = database.publications.iter().find(|own| own.region == region) else { return Ok(()) };
    let text = format!("cannot drop region \"{region}\" because publication \"{}\" depends on it", user.name);
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text).with_hint("Drop the publication first."))
}

/// Checks a change of a database's regions against the publications that name a super region.
///
/// # Errors
/// 2BP01: the name would lose its meaning, or a member would leave. A stream tells its consumer to delete that member's rows, and so takes
/// their keys across the new border.
pub fn check_super_regions(old: &DatabaseDescriptor, new: &DatabaseDescriptor) -> SqlResult<()> {
    for publication in &old.publications {
        let Some(before) = old.super_region_named(&publication.region) else { continue };
        let refusal = |action: String, hint: &str| {
            let text = format!("cannot {action} because publication \"{}\" depends on it", publication.name);
            Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text).with_hint(hint.to_owned()))
        };

        let stays = |member: &String| new.region(member).is_some_and(|region| !region.leaving);
        let after = new.super_region_named(&before.name).filter(|after| after.regions.iter().any(stays));
        let Some(after) = after else {
            let action = format!("drop or hide super region \"{}\"", before.name);
            return refusal(action, "Drop the publication first.");
        };
        if !publication.may_export
            && let Some(member) =
                before.regions.iter().find(|member| stays(member) && !after.contains(member))
        {
            return refusal(
                format!("remove region \"{member}\" from super region \"{}\"", before.name),
                "Set may_export on the publication until its consumers have deleted that region's rows, or drop it.",
            );
        }
    }
    Ok(())
}

/// REASSIGN OWNED.
pub async fn reassign(edit: &mut Editor<'_>, roles: &[u32], heir: u32) -> SqlResult<()> {
    for publication in all(edit).iter().filter(|own| roles.contains(&own.owner)) {
        check_heir(edit, publication, heir)?;
    }
    edit_all(edit, |all| {
        all.iter_mut().filter(|own| roles.contains(&own.owner)).for_each(|own| own.owner = heir)
    })
    .await
}

/// DROP OWNED.
pub async fn drop_owned(edit: &mut Editor<'_>, roles: &[u32]) -> SqlResult<()> {
    edit_all(edit, |all| all.retain(|own| !roles.contains(&own.owner))).await
}
