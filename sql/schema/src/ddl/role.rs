//! Roles, their passwords (kept as SCRAM verifiers only) and their memberships.

use super::membership::{self, Change};
use crate::editor::Editor;
use catalog::rights::{MembershipOptions, Object, predefined};
use catalog::{DescriptorKind, RoleDescriptor, reserved};
use datum::{Datum, TypeId};
use planner::parse::ddl::RoleOptions;
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};

/// Every router keeps all roles in memory.
const DECLARATION_BYTES_MAX: usize = 256 << 10;

fn apply(edit: &Editor<'_>, role: &mut RoleDescriptor, options: &RoleOptions) -> SqlResult<()> {
    if let Some(v) = options.replication {
        role.replication = v;
    }
    if let Some(text) = &options.valid_until {
        let until = datum::text_format::input(TypeId::TIMESTAMPTZ.plain(), text, &edit.session.eval)?;
        role.valid_until_micros = match until {
            Datum::Timestamptz(micros) => Some(micros),
            _ => None,
        };
    }
    if let Some(v) = options.superuser {
        role.superuser = v;
    }
    if let Some(v) = options.bypass_rls {
        role.bypass_rls = v;
    }
    if let Some(v) = options.login {
        role.login = v;
    }
    if let Some(v) = options.create_role {
        role.create_role = v;
    }
    if let Some(v) = options.create_database {
        role.create_database = v;
    }
    if let Some(v) = options.inherit {
        role.no_inherit = !v;
    }
    if let Some(v) = options.connection_limit {
        super::database::checked_limit(v.into())?;
        role.connection_limit = v;
    }
    match &options.password {
        Some(Some(password)) if password.is_empty() => role.scram_verifier.clear(),
        Some(Some(password)) if is_md5_hash(password) => {
            return Err(SqlError::unsupported("MD5 password hashes are not supported").with_hint(
                "Give the password itself or a SCRAM-SHA-256 verifier; psql's \\password sends one.",
            ));
        }
        Some(Some(password)) => role.scram_verifier = (edit.session.verifier_of)(password),
        Some(None) => role.scram_verifier.clear(),
        None => {}
    }
    Ok(())
}

fn is_md5_hash(password: &str) -> bool {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    password.strip_prefix("md5").is_some_and(|hash| hash.len() == 32 && hash.bytes().all(is_digit))
}

fn reserved_name(name: &str) -> SqlError {
    SqlError::new(SqlState::RESERVED_NAME, format!("role name \"{name}\" is reserved"))
}

fn check_name(name: &str) -> SqlResult<()> {
    if name.starts_with("pg_") {
        return Err(reserved_name(name).with_detail("Role names starting with \"pg_\" are reserved."));
    }
    Ok(())
}

pub(super) fn must_not_be_predefined(id: u32, name: &str) -> SqlResult<()> {
    if predefined::contains(id) {
        return Err(reserved_name(name).with_detail("Cannot alter reserved roles."));
    }
    Ok(())
}

/// What the role is to this session, if anything.
fn acting_as(edit: &Editor<'_>, name: &str) -> Option<&'static str> {
    let current = (*edit.catalog.user == *name).then_some("current user");
    current.or((*edit.catalog.session_user == *name).then_some("session user"))
}

pub async fn create(
    edit: &mut Editor<'_>,
    name: &str,
    if_not_exists: bool,
    options: &RoleOptions,
) -> SqlResult<()> {
    check_name(name)?;
    if edit.snapshot().role(name).is_some() {
        if if_not_exists {
            edit.notice_exists(SqlState::DUPLICATE_OBJECT, &format!("role \"{name}\""));
            return Ok(());
        }
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("role \"{name}\" already exists")));
    }
    let mut role = RoleDescriptor { name: name.to_owned(), connection_limit: -1, ..Default::default() };
    apply(edit, &mut role, options)?;
    let id = edit.new_id().await?;
    edit.put(id, DescriptorKind::Role(role)).await?;

    let (new, plain) = ([name.to_owned()], MembershipOptions::default());
    membership::change(edit, &options.in_roles, &new, Change::Grant(plain)).await?;
    membership::change(
        edit,
        &new,
        &options.admins,
        Change::Grant(MembershipOptions { admin: Some(true), ..plain }),
    )
    .await?;
    membership::change(edit, &new, &options.members, Change::Grant(plain)).await
}

pub async fn alter(edit: &mut Editor<'_>, name: &str, options: &RoleOptions) -> SqlResult<()> {
    let (id, old) = edit.role(name)?;
    must_not_be_predefined(id, name)?;

    let mut role = (*old).clone();
    apply(edit, &mut role, options)?;
    edit.put(id, DescriptorKind::Role(role)).await?;

    let group = [old.name.clone()];
    membership::change(edit, &group, &options.members, Change::Grant(MembershipOptions::default())).await?;
    membership::change(edit, &group, &options.former_members, Change::Revoke(None)).await
}

pub async fn record_declaration(edit: &mut Editor<'_>, name: &str, text: Option<&str>) -> SqlResult<()> {
    let (id, old) = edit.role(name)?;
    must_not_be_predefined(id, name)?;
    if let Some(bytes) = text.map(str::len).filter(|bytes| *bytes > DECLARATION_BYTES_MAX) {
        let text = format!("a declaration of {bytes} bytes exceeds {DECLARATION_BYTES_MAX}");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
    }
    let role = RoleDescriptor { declaration: text.map(str::to_owned), ..(*old).clone() };
    edit.put(id, DescriptorKind::Role(role)).await
}

pub async fn rename(edit: &mut Editor<'_>, name: &str, to: &str) -> SqlResult<()> {
    let (id, old) = edit.role(name)?;
    must_not_be_predefined(id, name)?;
    check_name(to)?;
    if edit.snapshot().role(to).is_some() {
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("role \"{to}\" already exists")));
    }
    if let Some(who) = acting_as(edit, &old.name) {
        return Err(SqlError::unsupported(format!("{who} cannot be renamed")));
    }
    edit.put(id, DescriptorKind::Role(RoleDescriptor { name: to.to_owned(), ..(*old).clone() })).await
}

pub async fn drop_all(edit: &mut Editor<'_>, names: &[String], if_exists: bool) -> SqlResult<()> {
    for name in names {
        let (id, role) = match edit.role(name) {
            Ok(found) => found,
            Err(_) if if_exists => {
                edit.notice(format!("role \"{name}\" does not exist, skipping"));
                continue;
            }
            Err(e) => return Err(e),
        };
        if let Some(who) = acting_as(edit, &role.name) {
            return Err(SqlError::new(SqlState::OBJECT_IN_USE, format!("{who} cannot be dropped")));
        }
        if id == reserved::ROOT_ROLE_ID || predefined::contains(id) {
            return Err(SqlError::new(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!("cannot drop role {name} because it is required by the database system"),
            ));
        }
        let owns = dependents(edit, id);
        if !owns.is_empty() {
            return Err(SqlError::new(
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                format!("role \"{name}\" cannot be dropped because some objects depend on it"),
            )
            .with_detail(owns.join("\n")));
        }
        let members: Vec<(u32, RoleDescriptor)> = edit
            .snapshot()
            .roles()
            .filter(|(_, r)| r.member_of.contains(&id))
            .map(|(id, r)| (id, (**r).clone()))
            .collect();
        for (member, mut role) in members {
            role.end_membership(id);
            edit.put(member, DescriptorKind::Role(role)).await?;
        }
        edit.remove(id).await?;
    }
    Ok(())
}

/// What keeps a role from being dropped. The objects of other databases are counted and not named.
fn dependents(edit: &Editor<'_>, role: u32) -> Vec<String> {
    let snapshot = edit.snapshot();
    let mut lines = Vec::new();
    let mut elsewhere: BTreeMap<u32, usize> = BTreeMap::new();
    for entry in snapshot.entries() {
        if let tables::snapshot::Object::Table(table) = &entry.object {
            for policy in table.row_policies().iter().filter(|policy| policy.roles.contains(&role)) {
                match table.database_id == edit.session.database_id {
                    true => lines.push(format!("target of policy {} on table {}", policy.name, table.name)),
                    false => *elsewhere.entry(table.database_id).or_default() += 1,
                }
            }
        }
        let Some(object) = snapshot.guarded(entry.id).filter(|o| o.owner == role || o.has_grantee(role))
        else {
            continue;
        };
        let what = || match snapshot.routine(entry.id) {
            Some(routine) => format!("function {}", edit.catalog.routine_signature(&routine)),
            None => format!("{} {}", object.kind, object.name),
        };
        match entry.database_id() {
            Some(id)
                if super::owner::parts_of_database(snapshot, id).contains(&entry.id)
                    && object.owner == role => {}
            Some(id) if id != edit.session.database_id => *elsewhere.entry(id).or_default() += 1,
            _ if object.owner == role => lines.push(format!("owner of {}", what())),
            _ => lines.push(format!("privileges for {}", what())),
        }
    }

    for (id, database) in snapshot.databases() {
        let extensions = database.extensions.iter().filter(|extension| extension.owner == role);
        let sets = database.default_privileges.iter().filter(|set| set.roles().any(|named| named == role));
        let listed = extensions.map(|extension| format!("owner of extension {}", extension.name));
        let granted = database.extensions.iter().filter(|own| own.grantees().any(|grantee| grantee == role));
        let listed =
            listed.chain(granted.map(|own| format!("privileges for functions of extension {}", own.name)));
        let collations = database.collations.iter().filter(|collation| collation.owner == role);
        let listed =
            listed.chain(collations.map(|collation| format!("owner of collation {}", collation.name)));
        let subscriptions = database.subscriptions.iter().filter(|own| own.owner == role);
        let listed = listed.chain(subscriptions.map(|own| format!("owner of subscription {}", own.name)));
        let publications = database.publications.iter().filter(|own| own.owner == role);
        let listed = listed.chain(publications.map(|own| format!("owner of publication {}", own.name)));
        let of_search = database.search_objects.iter().filter(|own| own.owner == role);
        let listed =
            listed
                .chain(of_search.map(|own| {
                    format!("owner of {} {}", datum::search::kind_name(own.reg_type()), own.name)
                }));
        let languages =
            catalog::routine::Language::TRUSTED.map(|language| Object::language(database, language));
        let languages = languages.into_iter().filter(|language| language.has_grantee(role));
        let languages = languages.map(|language| format!("privileges for language {}", language.name));
        for line in listed.chain(languages).chain(sets.map(|_| "named in default privileges".to_owned())) {
            match id == edit.session.database_id {
                true => lines.push(line),
                false => *elsewhere.entry(id).or_default() += 1,
            }
        }
    }

    for (id, count) in elsewhere {
        let database = snapshot.database_by_id(id).map_or("", |database| &database.name);
        lines.push(format!("{count} object{} in database {database}", if count == 1 { "" } else { "s" }));
    }
    lines
}
