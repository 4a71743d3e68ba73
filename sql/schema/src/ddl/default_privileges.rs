//! ALTER DEFAULT PRIVILEGES. The database's descriptor lists the sets, and the editor applies them to new objects.

use super::extension::edit_database;
use super::grant;
use crate::editor::Editor;
use catalog::rights::defaults::{DefaultPrivileges, DefaultsFor};
use catalog::rights::{AclError, Held, PUBLIC};
use planner::parse::ddl::AlterDefaultPrivileges;
use tables::error::{SqlError, SqlResult, SqlState};

/// Of one database. Every router keeps its descriptor in memory.
const SETS_MAX: usize = 10_000;

pub async fn alter(edit: &mut Editor<'_>, alter: &AlterDefaultPrivileges) -> SqlResult<()> {
    let refusal = |text: &str| Err(SqlError::new(SqlState::INVALID_GRANT_OPERATION, text));
    if alter.privileges.iter().any(|privilege| !privilege.columns.is_empty()) {
        return refusal("default privileges cannot be set for columns");
    }
    if alter.kind == DefaultsFor::Schemas && !alter.schemas.is_empty() {
        return refusal("cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS");
    }
    let (version, privileges) = (edit.catalog.postgres_version(), grant::existing(edit, &alter.privileges));
    let (bits, grantees) = (
        grant::bits(&privileges, alter.kind.privileges(version), alter.kind.noun())?,
        grant::grantees(edit, &alter.grantees)?,
    );
    if alter.is_grant && alter.grant_option && grantees.contains(&PUBLIC) {
        return refusal(&AclError::OptionToPublic.to_string());
    }

    let mut roles: Vec<u32> =
        alter.roles.iter().map(|name| Ok(edit.role(name)?.0)).collect::<SqlResult<_>>()?;
    let mut schemas: Vec<u32> =
        alter.schemas.iter().map(|name| Ok(edit.schema(name)?.0)).collect::<SqlResult<_>>()?;
    roles.extend(roles.is_empty().then_some(edit.session.role_id));
    schemas.extend(schemas.is_empty().then_some(0));
    if schemas.iter().any(|id| *id != 0 && edit.snapshot().is_temporary(*id)) {
        return Err(SqlError::unsupported("default privileges in a temporary schema are not supported"));
    }

    let mut sets = edit.database()?.default_privileges.clone();
    let grant_options = if alter.grant_option { bits } else { 0 };
    for &role in &roles {
        for &schema_id in &schemas {
            let at =
                sets.iter().position(|set| set.is_about(role, schema_id, alter.kind)).unwrap_or(sets.len());
            if at == SETS_MAX {
                let text = format!("a database can have at most {SETS_MAX} sets of default privileges");
                return Err(
                    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint("Leave IN SCHEMA out.")
                );
            } else if at == sets.len() {
                sets.push(DefaultPrivileges::implied(role, schema_id, alter.kind, version));
                sets[at].oid = edit.new_id().await?;
            }

            for &grantee in &grantees {
                match alter.is_grant {
                    true => sets[at].grant(grantee, Held { privileges: bits, grant_options }),
                    false => {
                        sets[at].revoke(grantee, Held { privileges: bits & !grant_options, grant_options })
                    }
                }
            }
        }
    }

    sets.retain(|set| !set.is_implied(version));
    edit_database(edit, |database| database.default_privileges = sets).await
}

/// DROP OWNED: the sets of these roles go, and what other sets give to them.
pub async fn drop_roles(edit: &mut Editor<'_>, roles: &[u32]) -> SqlResult<()> {
    let all = Held { privileges: u32::MAX, grant_options: u32::MAX };
    let version = edit.catalog.postgres_version();
    edit_database(edit, |database| {
        database.default_privileges.retain_mut(|set| {
            roles.iter().for_each(|role| set.revoke(*role, all));
            !roles.contains(&set.role) && !set.is_implied(version)
        });
    })
    .await
}
