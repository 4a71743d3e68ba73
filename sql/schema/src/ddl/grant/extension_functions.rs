//! GRANT and REVOKE on the functions of extensions, and the privileges with which these begin.

use super::{Change, changed};
use crate::ddl::extension::edit_database;
use crate::editor::Editor;
use catalog::Feature;
use catalog::descriptor::privilege::EXECUTE;
use catalog::reserved::ROOT_ROLE_ID;
use catalog::rights::{Acl, Need, PUBLIC};
use catalog::routine::RoutineKind;
use datum::extensions;
use planner::parse::ddl::{GrantObject, Privilege};
use tables::error::SqlResult;

/// The OIDs of the functions of extensions that a statement means.
fn targets(edit: &Editor<'_>, on: &GrantObject) -> SqlResult<Vec<u32>> {
    let mut oids = Vec::new();
    match on {
        GrantObject::Routines(names) => {
            for name in names {
                oids.extend(edit.catalog.find_extension_function(name)?);
            }
        }
        GrantObject::AllRoutinesInSchemas(word, schemas) if word.admits(RoutineKind::Function) => {
            for schema in schemas {
                let (schema_id, _) = edit.schema(schema)?;
                let inside = edit.catalog.extensions().iter().filter(|own| own.schema_id == schema_id);
                let inside = inside.filter_map(|own| extensions::by_name(&own.name));
                oids.extend(inside.flat_map(|own| own.routines()).map(|(oid, _)| oid));
            }
        }
        _ => {}
    }
    Ok(oids)
}

/// Grants or revokes on those of the statement's objects that are functions of extensions.
pub async fn change(
    edit: &mut Editor<'_>,
    on: &GrantObject,
    privileges: &[Privilege],
    grantees: &[u32],
    change: Change,
) -> SqlResult<()> {
    let mut lists = Vec::new();
    for oid in targets(edit, on)? {
        let Some(function) = edit.catalog.extension_function(oid) else { continue };
        let (acl, warnings) = changed(edit, (oid, function), privileges, grantees, change)?;
        edit.outcome.notices.extend(warnings);
        lists.push((oid, acl));
    }
    store(edit, lists).await
}

/// Gives the functions of a new extension the default privileges of its creator. As in PostgreSQL, those of the root role count if
/// the creator is no superuser.
pub async fn apply_defaults(
    edit: &mut Editor<'_>,
    extension: &extensions::Extension,
    schema_id: u32,
) -> SqlResult<()> {
    let creator = if edit.catalog.may(Need::Superuser).is_ok() { edit.session.role_id } else { ROOT_ROLE_ID };
    let acl = Acl::of_new_extension(&*edit.database()?, creator, schema_id);
    let lists = extension.routines().map(|(oid, _)| (oid, acl.clone())).collect();
    store(edit, lists).await
}

/// DROP OWNED: takes away what a role was granted on these functions.
pub async fn forget_role(edit: &mut Editor<'_>, role: u32) -> SqlResult<()> {
    let oids = edit.catalog.extensions().iter().flat_map(|own| own.function_grants.keys().copied());
    let without_role = |oid| Some((oid, Acl::of(edit.catalog.extension_function(oid)?).without(role)));
    let lists = oids.filter_map(without_role).collect();
    store(edit, lists).await
}

async fn store(edit: &mut Editor<'_>, mut lists: Vec<(u32, Acl)>) -> SqlResult<()> {
    // Until the upgrade is finished every role may call them. So a grant is not needed, and the gate refuses only a restriction.
    if !edit.snapshot().cluster_version.allows(Feature::ExtensionPrivileges) {
        lists.retain(|(_, acl)| acl.granted_to(&[PUBLIC]).all(|grant| grant.privileges & EXECUTE == 0));
    }
    if lists.is_empty() {
        return Ok(());
    }

    edit_database(edit, |database| {
        for (oid, acl) in lists {
            let name = extensions::of_routine(oid).map(|extension| extension.name);
            if let Some(installed) =
                database.extensions.iter_mut().find(|own| Some(own.name.as_str()) == name)
            {
                installed.set_function_acl(oid, acl);
            }
        }
    })
    .await
}
