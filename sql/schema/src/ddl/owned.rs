//! REASSIGN OWNED and DROP OWNED, which clear the way for DROP ROLE. They reach the objects in the current database, and the
//! databases themselves.

use super::defaults::{self, Dropped};
use super::{
    default_privileges, enums, extension, grant, owner, policy, references, schema, sequence, table, views,
};
use crate::editor::Editor;
use catalog::reserved::ROOT_ROLE_ID;
use catalog::rights::{Acl, Dependents, Need, predefined};
use planner::parse::ddl::Privilege;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Object;

pub async fn reassign(edit: &mut Editor<'_>, names: &[String], to: &str) -> SqlResult<()> {
    let roles = roles(edit, names, "reassign ownership of")?;
    let owned = owned_by(edit, &roles);
    let parts = owned.iter().flat_map(|id| owner::parts_of_database(edit.snapshot(), *id)).collect();

    let (heir, _) = edit.role(to)?;
    super::publication::reassign(edit, &roles, heir).await?;
    super::subscription::check_heir(edit, &roles, heir)?;
    extension::edit_database(edit, |database| {
        database.collations.iter_mut().filter(|c| roles.contains(&c.owner)).for_each(|c| c.owner = heir);
        database
            .search_objects
            .iter_mut()
            .filter(|own| roles.contains(&own.owner))
            .for_each(|own| own.owner = heir);
        database.subscriptions.iter_mut().filter(|s| roles.contains(&s.owner)).for_each(|s| s.owner = heir);
        database.extensions.iter_mut().filter(|e| roles.contains(&e.owner)).for_each(|e| e.owner = heir);
    })
    .await?;
    owner::hand_over(edit, &[owned, parts].concat(), heir).await
}

/// Drops what the roles own, except databases and their parts, and revokes what was granted to them.
pub async fn drop_all(edit: &mut Editor<'_>, names: &[String], dependents: Dependents) -> SqlResult<()> {
    let roles = roles(edit, names, "drop")?;
    super::publication::drop_owned(edit, &roles).await?;
    super::subscription::refuse_implicit_drop(&*edit.database()?, |own| roles.contains(&own.owner))?;
    let kept = owner::parts_of_database(edit.snapshot(), edit.session.database_id);
    let mut owned = owned_by(edit, &roles);
    owned.retain(|id| !kept.contains(id));

    // Tables use the other objects, domains use sequences, and schemas hold them all.
    owned.sort_by_key(|id| {
        let snapshot = edit.snapshot();
        (
            snapshot.table(*id).is_none(),
            snapshot.schema_by_id(*id).is_some(),
            snapshot.sequence(*id).is_some(),
        )
    });
    let tables = owned.partition_point(|id| edit.snapshot().table(*id).is_some());
    // Types, routines and tables may need each other.
    let is_mutual =
        |id: &&u32| edit.snapshot().enum_by_id(**id).is_some() || edit.snapshot().routine(**id).is_some();
    let going: Vec<u32> =
        owned[..tables].iter().chain(owned[tables..].iter().filter(is_mutual)).copied().collect();
    views::release(edit, views::Going::Objects(&going), dependents).await?;
    references::release_tables(edit, &owned[..tables], dependents).await?;
    defaults::release(edit, Dropped::Relations(&going), dependents).await?;
    let routines: Vec<u32> =
        going.iter().copied().filter(|id| edit.snapshot().routine(*id).is_some()).collect();
    for &id in routines.iter().chain(&owned[..tables]) {
        drop_one(edit, id, dependents).await?;
    }
    Box::pin(super::users::search::drop_where(edit, |own| roles.contains(&own.owner), dependents)).await?;
    extension::drop_where(edit, |extension| roles.contains(&extension.owner), dependents).await?;
    Box::pin(super::collation::drop_where(edit, |collation| roles.contains(&collation.owner), dependents))
        .await?;
    default_privileges::drop_roles(edit, &roles).await?;
    for &id in &owned[tables..] {
        drop_one(edit, id, dependents).await?;
    }

    for role in roles {
        revoke_all(edit, role).await?;
        super::usage_grants::forget_role(edit, role).await?;
        grant::extension_functions::forget_role(edit, role).await?;
        super::row_security::forget_role(edit, role).await?;
    }
    Ok(())
}

fn roles(edit: &Editor<'_>, names: &[String], verb: &str) -> SqlResult<Vec<u32>> {
    let find = |name: &String| {
        let (id, role) = edit.role(name)?;
        if id == ROOT_ROLE_ID || predefined::contains(id) {
            let text = format!(
                "cannot {verb} objects owned by role {} because they are required by the database system",
                role.name
            );
            return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text));
        }
        Ok(id)
    };
    names.iter().map(find).collect()
}

fn owned_by(edit: &Editor<'_>, roles: &[u32]) -> Vec<u32> {
    let objects = edit.snapshot().guarded_from(edit.session.database_id);
    objects.filter(|(_, object)| roles.contains(&object.owner)).map(|(id, _)| id).collect()
}

async fn drop_one(edit: &mut Editor<'_>, id: u32, dependents: Dependents) -> SqlResult<()> {
    // The sequence of a column has gone with its table.
    let Some(entry) = edit.snapshot().entry(id).cloned() else { return Ok(()) };
    match entry.object {
        Object::Table(_) | Object::Routine(_) => table::forget(edit, id).await,
        Object::Sequence(found) => {
            sequence::detach(edit, id, &found.name, dependents).await?;
            table::forget(edit, id).await
        }
        // All that needs it is about to go as well.
        Object::Enum(_) => enums::drop_one(edit, id, Dependents::Cascade).await,
        Object::PolicyModule(found) => {
            policy::drop_all(edit, std::slice::from_ref(&found.descriptor.name), false).await
        }
        Object::Schema(found) => {
            let cascade = dependents == Dependents::Cascade;
            schema::drop_all(edit, std::slice::from_ref(&found.name), false, cascade).await
        }
        Object::Database(_) | Object::Role(_) => Ok(()),
    }
}

/// An object's owner takes back what anybody has granted on it. Others take back only their own grants, as with REVOKE.
async fn revoke_all(edit: &mut Editor<'_>, role: u32) -> SqlResult<()> {
    let before = edit.catalog.clone();
    let objects = before.snapshot.guarded_from(before.database_id);
    let granted: Vec<_> = objects.filter(|(_, o)| o.owner != role && o.has_grantee(role)).collect();

    for (id, object) in granted {
        if before.may(Need::Own(object)).is_ok() {
            let old = Acl::of(object);
            grant::put_acl(edit, id, old.clone().without(role).replacing(&old)).await?;
        } else {
            let all = [Privilege { bits: u32::MAX, columns: Vec::new() }];
            grant::change_one(edit, id, &all, &[role], grant::Change::Revoke(Dependents::Cascade)).await?;
        }
    }
    Ok(())
}
