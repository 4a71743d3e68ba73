//! GRANT and REVOKE of privileges, over all kinds of objects.

pub mod extension_functions;

use super::usage_grants;
use crate::editor::{Editor, undefined_table};
use catalog::rights::{self, Acl, AclError, Dependents, Held, PUBLIC};
use catalog::{Feature, descriptor::privilege};
use planner::parse::ddl::{GrantObject, ObjectName, Privilege};
use planner::{CatalogView, Relation};
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Object;
use tables::{SessionCatalog, VIRTUAL_SCHEMAS};

/// The objects meant.
fn targets(edit: &Editor<'_>, on: &GrantObject) -> SqlResult<Vec<u32>> {
    let mut out = Vec::new();
    match on {
        GrantObject::Tables(names) => {
            for name in names {
                match edit.find_sequence(name) {
                    Ok(Some((id, _))) => out.push(id),
                    _ => {
                        let (id, _) = edit.find_relation(name)?.ok_or_else(|| undefined_table(name))?;
                        out.push(id);
                    }
                }
            }
        }
        GrantObject::Sequences(names) => {
            for name in names {
                let (id, _) = edit.find_sequence(name)?.ok_or_else(|| undefined_table(name))?;
                out.push(id);
            }
        }
        GrantObject::AllTablesInSchemas(schemas) | GrantObject::AllSequencesInSchemas(schemas) => {
            let want_tables = matches!(on, GrantObject::AllTablesInSchemas(_));
            for schema in schemas {
                let (schema_id, _) = edit.schema(schema)?;
                out.extend(edit.snapshot().in_schema(schema_id).filter_map(|e| match &e.object {
                    Object::Table(_) if want_tables => Some(e.id),
                    Object::Sequence(_) if !want_tables => Some(e.id),
                    _ => None,
                }));
            }
        }
        GrantObject::Schemas(names) => {
            for name in names {
                out.push(edit.schema(name)?.0);
            }
        }
        GrantObject::Databases(names) => {
            for name in names {
                let found = edit.snapshot().database(name).map(|(id, _)| id);
                out.push(found.ok_or_else(|| super::database::undefined(name))?);
            }
        }
        GrantObject::Types(names) => {
            for name in names {
                out.push(usage_grants::type_named(edit, name)?);
            }
        }
        GrantObject::Domains(names) => {
            for name in names {
                out.push(usage_grants::domain_named(edit, name)?);
            }
        }
        GrantObject::Routines(names) => {
            for name in names {
                if edit.catalog.find_extension_function(name)?.is_none() {
                    out.push(edit.catalog.find_routine(name)?.id);
                }
            }
        }
        GrantObject::AllRoutinesInSchemas(word, schemas) => {
            for schema in schemas {
                let (schema_id, _) = edit.schema(schema)?;
                let all = edit.snapshot().routines(edit.session.database_id);
                let inside = all.filter(|own| own.descriptor.schema_id == schema_id);
                out.extend(inside.filter(|own| word.admits(own.descriptor.kind())).map(|own| own.id));
            }
        }
        // These have no descriptors.
        GrantObject::Languages(_) => {}
    }
    Ok(out)
}

pub fn grantees(edit: &Editor<'_>, names: &[String]) -> SqlResult<Vec<u32>> {
    names.iter().map(|n| if n == "public" { Ok(PUBLIC) } else { Ok(edit.role(n)?.0) }).collect()
}

/// Leaves out MAINTAIN in a database of 15, so that dumps of later versions load there.
pub fn existing(edit: &mut Editor<'_>, privileges: &[Privilege]) -> Vec<Privilege> {
    let is_18 = edit.catalog.postgres_version().is_18();
    let kept: Vec<Privilege> =
        privileges.iter().filter(|p| is_18 || p.bits != privilege::MAINTAIN).cloned().collect();
    if kept.len() < privileges.len() {
        let text = "privilege MAINTAIN is ignored: only a table's owner may maintain it";
        edit.warn(text.to_owned(), "It exists in a database with POSTGRES_VERSION 18.");
    }
    kept
}

/// The privileges of a list, for a `kind` of object that has `all`.
pub fn bits(privileges: &[Privilege], all: u32, kind: &str) -> SqlResult<u32> {
    if privileges.iter().any(|p| !p.columns.is_empty()) {
        let text = "column privileges are only valid for relations";
        return Err(SqlError::new(SqlState::INVALID_GRANT_OPERATION, text));
    }
    let bits = privileges.iter().fold(0, |bits, p| bits | if p.bits == u32::MAX { all } else { p.bits });
    if bits & !all != 0 {
        return Err(invalid_privilege(bits & !all, kind));
    }
    Ok(bits)
}

/// Names the first of `bits`.
fn invalid_privilege(bits: u32, kind: &str) -> SqlError {
    let name =
        datum::system_types::PRIVILEGES.get(bits.trailing_zeros() as usize).map_or("", |(_, name)| *name);
    SqlError::new(SqlState::INVALID_GRANT_OPERATION, format!("invalid privilege type {name} for {kind}"))
}

#[derive(Clone, Copy)]
pub enum Change {
    Grant,
    GrantWithOption,
    Revoke(Dependents),
    RevokeOption(Dependents),
}

/// A system catalog, a system view or one of their schemas. Their privileges are fixed.
struct SystemObject {
    name: String,
    /// The privileges of PUBLIC.
    public_bits: u32,
}

impl SystemObject {
    /// Accepts a statement after which every role may do what it could before. Monitoring tools ask for such grants.
    fn check_unchanged(&self, privileges: &[Privilege], grantees: &[u32], change: Change) -> SqlResult<()> {
        let is_unchanged = match change {
            Change::Grant => privileges.iter().all(|own| own.bits & !self.public_bits == 0),
            Change::GrantWithOption => false,
            Change::Revoke(_) | Change::RevokeOption(_) => {
                self.public_bits == 0 || !grantees.contains(&PUBLIC)
            }
        };
        if is_unchanged {
            return Ok(());
        }
        Err(SqlError::unsupported(format!("cannot change the privileges on system object \"{}\"", self.name))
            .with_hint("Grant pg_monitor or pg_read_all_data, or privileges on a view of your own."))
    }
}

/// Separates the system objects that a statement names from the others.
fn split_off_system_objects(catalog: &SessionCatalog, on: &GrantObject) -> (GrantObject, Vec<SystemObject>) {
    let mut stored = on.clone();
    let mut system = Vec::new();
    match &mut stored {
        GrantObject::Tables(names) => names.retain(|name: &ObjectName| {
            let Some(Relation::Virtual(table)) = catalog.relation(name.schema.as_deref(), &name.name) else {
                return true;
            };
            let is_public = catalog.virtuals.is_public(catalog.postgres_version(), &table);
            let public_bits = if is_public { privilege::SELECT } else { 0 };
            system.push(SystemObject { name: name.name.clone(), public_bits });
            false
        }),
        GrantObject::Schemas(names) => {
            let found = names.extract_if(.., |name| VIRTUAL_SCHEMAS.contains(&name.as_str()));
            system.extend(found.map(|name| SystemObject { name, public_bits: privilege::USAGE }));
        }
        _ => {}
    }
    (stored, system)
}

/// Grants or revokes as many of `privileges` as the current role has grant options for.
pub async fn change(
    edit: &mut Editor<'_>,
    privileges: &[Privilege],
    on: &GrantObject,
    roles: &[String],
    change: Change,
) -> SqlResult<()> {
    let kept = existing(edit, privileges);
    let privileges = kept.as_slice();
    let (stored, system_objects) = split_off_system_objects(&edit.catalog, on);
    let targets = targets(edit, &stored)?;
    let grantees = grantees(edit, roles)?;
    for object in system_objects {
        object.check_unchanged(privileges, &grantees, change)?;
    }
    for id in targets {
        change_one(edit, id, privileges, &grantees, change).await?;
    }

    match on {
        GrantObject::Languages(names) => {
            for name in names {
                usage_grants::change_language(edit, name, privileges, &grantees, change).await?;
            }
            Ok(())
        }
        GrantObject::AllRoutinesInSchemas(word, _) => {
            bits(privileges, privilege::EXECUTE, word.noun())?;
            extension_functions::change(edit, on, privileges, &grantees, change).await
        }
        GrantObject::Routines(_) => {
            extension_functions::change(edit, on, privileges, &grantees, change).await
        }
        _ => Ok(()),
    }
}

/// Privileges on the whole object (column 0) or on one column.
struct Part {
    column_id: u32,
    bits: u32,
    /// It says ALL, which means as many as the role may grant.
    is_all: bool,
    /// What a warning calls it. `None`: it only follows from a REVOKE on the table.
    shown: Option<String>,
}

fn parts(
    edit: &Editor<'_>,
    id: u32,
    object: rights::Object<'_>,
    privileges: &[Privilege],
    change: Change,
) -> SqlResult<Vec<Part>> {
    let (whole, by_column): (Vec<Privilege>, Vec<Privilege>) =
        privileges.iter().cloned().partition(|p| p.columns.is_empty());
    let mut parts = Vec::new();
    if !whole.is_empty() {
        let (bits, is_all) =
            (bits(&whole, object.privileges, object.kind)?, whole.iter().any(|p| p.bits == u32::MAX));
        parts.push(Part { column_id: 0, bits, is_all, shown: Some(format!("\"{}\"", object.name)) });

        // What is revoked on a table is revoked on each of its columns.
        if matches!(change, Change::Revoke(_) | Change::RevokeOption(_)) {
            let columns: BTreeSet<u32> = Acl::of(object).on_columns().map(|grant| grant.column_id).collect();
            let bits = bits & privilege::COLUMN_ALL;
            parts.extend(columns.into_iter().map(|column_id| Part { column_id, bits, is_all, shown: None }));
        }
    }

    let invalid = |text: &str| SqlError::new(SqlState::INVALID_GRANT_OPERATION, text);
    for Privilege { bits, columns } in by_column {
        let table = edit
            .snapshot()
            .table(id)
            .ok_or_else(|| invalid("column privileges are only valid for relations"))?
            .descriptor;
        let is_all = bits == u32::MAX;
        if !is_all && bits & !privilege::COLUMN_ALL != 0 {
            return Err(invalid_privilege(bits, "column")
                .with_hint("Columns have the privileges SELECT, INSERT, UPDATE and REFERENCES."));
        }
        for name in columns {
            let column_id = match super::alter::position(&table, &name) {
                Err(_) if name == "tableoid" && !table.is_plain_view() => planner::partitions::TABLEOID_ID,
                position => table.columns[position?].id,
            };
            let shown = Some(format!("column \"{name}\" of relation \"{}\"", table.name));
            parts.push(Part { column_id, bits: bits & privilege::COLUMN_ALL, is_all, shown });
        }
    }
    Ok(parts)
}

/// As `change`, for one object.
pub async fn change_one(
    edit: &mut Editor<'_>,
    id: u32,
    privileges: &[Privilege],
    grantees: &[u32],
    change: Change,
) -> SqlResult<()> {
    let Some(object) = edit.catalog.snapshot.guarded(id) else { return Ok(()) };
    let (new, warnings) = changed(edit, (id, object), privileges, grantees, change)?;
    let old = Acl::of(object);
    let names_whole = privileges.iter().any(|own| own.columns.is_empty());
    let new = if names_whole { new.named() } else { new.replacing(&old) };
    let is_same = new == old;
    edit.outcome.notices.extend(warnings);
    if is_same { Ok(()) } else { put_acl(edit, id, new).await }
}

/// The list of an object after a change, and the warnings for the client.
pub fn changed(
    edit: &Editor<'_>,
    (id, object): (u32, rights::Object<'_>),
    privileges: &[Privilege],
    grantees: &[u32],
    change: Change,
) -> SqlResult<(Acl, Vec<SqlError>)> {
    let object = object.in_version(edit.catalog.postgres_version());
    let (mut new, mut warnings) = (Acl::of(object), Vec::new());

    // The columns come first: their grants may rest on a grant option for the table.
    for part in parts(edit, id, object, privileges, change)?.into_iter().rev() {
        let chosen =
            Acl::grantor(edit.snapshot(), edit.session.role_id, object.column(part.column_id), part.bits);
        if chosen.is_err() && part.shown.is_none() {
            continue;
        }
        let (grantor, allowed) = chosen?;
        if let Some(shown) =
            part.shown.as_ref().filter(|_| allowed == 0 || !part.is_all && allowed != part.bits)
        {
            warnings.push(shortfall(change, allowed, shown));
        }
        let apply = |acl, grantee: &u32| apply(acl, change, part.column_id, *grantee, grantor, allowed);
        new = grantees.iter().try_fold(new, apply).map_err(refusal)?;
    }

    if !edit.snapshot().cluster_version.allows(Feature::RevokeFromOwner) {
        new = new.withholding_nothing();
    }
    Ok((new, warnings))
}

/// Takes away the grants on a column that is being dropped.
pub async fn forget_column(edit: &mut Editor<'_>, id: u32, column_id: u32) -> SqlResult<()> {
    let Some(acl) = edit.snapshot().guarded(id).filter(rights::Object::has_column_grants).map(Acl::of) else {
        return Ok(());
    };
    put_acl(edit, id, acl.without_columns(|column| column == column_id)).await
}

fn apply(
    acl: Acl,
    change: Change,
    column_id: u32,
    grantee: u32,
    grantor: u32,
    bits: u32,
) -> Result<Acl, AclError> {
    let both = Held { privileges: bits, grant_options: bits };
    match change {
        Change::Grant => acl.grant(column_id, grantee, grantor, Held { grant_options: 0, ..both }),
        Change::GrantWithOption => acl.grant(column_id, grantee, grantor, both),
        Change::Revoke(dependents) => acl.revoke(column_id, grantee, grantor, both, dependents),
        Change::RevokeOption(dependents) => {
            acl.revoke(column_id, grantee, grantor, Held { privileges: 0, ..both }, dependents)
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
    SqlError::warning(code, format!("{amount} privileges {verb} for {name}"))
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
