//! GRANT and REVOKE of privileges, over all kinds of objects.

use crate::editor::{Editor, undefined_table};
use catalog::rights::{Acl, AclError, Dependents, Held, PUBLIC};
use catalog::{Feature, descriptor::privilege};
use planner::parse::ddl::{GrantObject, Privilege};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Object;

/// The objects meant, with all privileges of their kind.
fn targets(edit: &Editor<'_>, on: &GrantObject) -> SqlResult<Vec<(u32, u32)>> {
    let mut out = Vec::new();
    match on {
        GrantObject::Tables(names) => {
            for name in names {
                match edit.find_sequence(name) {
                    Ok(Some((id, _))) => out.push((id, privilege::SEQUENCE_ALL)),
                    _ => {
                        let (id, _) = edit.find_relation(name)?.ok_or_else(|| undefined_table(name))?;
                        out.push((id, privilege::TABLE_ALL));
                    }
                }
            }
        }
        GrantObject::Sequences(names) => {
            for name in names {
                let (id, _) = edit.find_sequence(name)?.ok_or_else(|| undefined_table(name))?;
                out.push((id, privilege::SEQUENCE_ALL));
            }
        }
        GrantObject::AllTablesInSchemas(schemas) | GrantObject::AllSequencesInSchemas(schemas) => {
            let want_tables = matches!(on, GrantObject::AllTablesInSchemas(_));
            for schema in schemas {
                let (schema_id, _) = edit.schema(schema)?;
                out.extend(edit.snapshot().in_schema(schema_id).filter_map(|e| match &e.object {
                    Object::Table(_) if want_tables => Some((e.id, privilege::TABLE_ALL)),
                    Object::Sequence(_) if !want_tables => Some((e.id, privilege::SEQUENCE_ALL)),
                    _ => None,
                }));
            }
        }
        GrantObject::Schemas(names) => {
            for name in names {
                out.push((edit.schema(name)?.0, privilege::SCHEMA_ALL));
            }
        }
        GrantObject::Databases(names) => {
            for name in names {
                let found = edit.snapshot().database(name).map(|(id, _)| id);
                out.push((found.ok_or_else(|| super::database::undefined(name))?, privilege::DATABASE_ALL));
            }
        }
    }
    Ok(out)
}

pub fn grantees(edit: &Editor<'_>, names: &[String]) -> SqlResult<Vec<u32>> {
    names.iter().map(|n| if n == "public" { Ok(PUBLIC) } else { Ok(edit.role(n)?.0) }).collect()
}

pub fn bits(privileges: &[Privilege], all: u32) -> SqlResult<u32> {
    if privileges.iter().any(|p| !p.columns.is_empty()) {
        return Err(SqlError::unsupported("privileges on columns are not supported"));
    }
    let bits = privileges.iter().fold(0, |bits, p| bits | if p.bits == u32::MAX { all } else { p.bits });
    if bits & !all != 0 {
        return Err(SqlError::new(
            SqlState::INVALID_GRANT_OPERATION,
            "invalid privilege type for this kind of object",
        ));
    }
    Ok(bits)
}

#[derive(Clone, Copy)]
pub enum Change {
    Grant,
    GrantWithOption,
    Revoke(Dependents),
    RevokeOption(Dependents),
}

/// Grants or revokes as many of `privileges` as the current role has grant options for.
pub async fn change(
    edit: &mut Editor<'_>,
    privileges: &[Privilege],
    on: &GrantObject,
    roles: &[String],
    change: Change,
) -> SqlResult<()> {
    let targets = targets(edit, on)?;
    let grantees = grantees(edit, roles)?;
    for (id, all) in targets {
        let wanted = bits(privileges, all)?;
        let named = privileges.iter().all(|p| p.bits != u32::MAX).then_some(wanted);
        change_one(edit, id, named, &grantees, change).await?;
    }
    Ok(())
}

/// As `change`, for one object. `named`: the privileges; none for ALL.
pub async fn change_one(
    edit: &mut Editor<'_>,
    id: u32,
    named: Option<u32>,
    grantees: &[u32],
    change: Change,
) -> SqlResult<()> {
    let Some(object) = edit.catalog.snapshot.guarded(id) else { return Ok(()) };
    let wanted = named.unwrap_or(object.privileges);
    let (grantor, allowed) = Acl::grantor(edit.snapshot(), edit.session.role_id, object, wanted)?;
    if allowed == 0 || named.is_some_and(|named| named != allowed) {
        edit.outcome.notices.push(shortfall(change, allowed, object.name));
    }

    let old = Acl::of(object);
    let apply = |acl, grantee: &u32| apply(acl, change, *grantee, grantor, allowed);
    let mut new = grantees.iter().try_fold(old.clone(), apply).map_err(refusal)?;
    if !edit.snapshot().cluster_version.allows(Feature::RevokeFromOwner) {
        new = new.withholding_nothing();
    }
    if new == old { Ok(()) } else { put_acl(edit, id, new).await }
}

fn apply(acl: Acl, change: Change, grantee: u32, grantor: u32, bits: u32) -> Result<Acl, AclError> {
    let both = Held { privileges: bits, grant_options: bits };
    match change {
        Change::Grant => acl.grant(grantee, grantor, Held { grant_options: 0, ..both }),
        Change::GrantWithOption => acl.grant(grantee, grantor, both),
        Change::Revoke(dependents) => acl.revoke(grantee, grantor, both, dependents),
        Change::RevokeOption(dependents) => {
            acl.revoke(grantee, grantor, Held { privileges: 0, ..both }, dependents)
        }
    }
}

/// The warning that the statement did less than it named.
fn shortfall(change: Change, allowed: u32, name: &str) -> SqlError {
    let amount = if allowed == 0 { "no" } else { "not all" };
    let (code, verb) = match change {
        Change::Grant | Change::GrantWithOption => (SqlState::PRIVILEGE_NOT_GRANTED, "were granted"),
        Change::Revoke(_) | Change::RevokeOption(_) => (SqlState::PRIVILEGE_NOT_REVOKED, "could be revoked"),
    };
    SqlError::warning(code, format!("{amount} privileges {verb} for \"{name}\""))
}

fn refusal(error: AclError) -> SqlError {
    match error {
        AclError::OptionToPublic | AclError::CircularOption => {
            SqlError::new(SqlState::INVALID_GRANT_OPERATION, error.to_string())
        }
        AclError::DependentPrivileges => {
            SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, error.to_string())
                .with_hint("Use CASCADE to revoke them too.")
        }
    }
}

/// Writes an object's owner and grants.
pub async fn put_acl(edit: &mut Editor<'_>, id: u32, acl: Acl) -> SqlResult<()> {
    let kind = edit.snapshot().entry(id).and_then(|entry| entry.with_acl(acl));
    edit.put(id, kind.ok_or_else(|| SqlError::internal(format!("object {id} has no owner")))?).await
}
