//! Who may do what: [`may`] is the one rule, and everything that needs a right asks it.
//!
//! A role reaches its [`memberships`] in two ways. It can SET ROLE along grants with the option SET. It has the privileges of the
//! [`inherited`] roles, along grants with the option INHERIT. SUPERUSER, CREATEROLE and CREATEDB are never inherited.
//!
//! An owner has all privileges on the object but those that it has revoked from itself, and always all grant options.

mod acl;
pub mod defaults;
mod extension_functions;
mod membership;
pub mod predefined;
pub mod rows;
mod usage;
mod replace;

pub use acl::{Acl, AclError, Dependents};
pub use membership::MembershipOptions;
pub use replace::replace_roles;

use crate::descriptor::{
    DatabaseDescriptor, DescriptorKind, Grant, RoleDescriptor, SchemaDescriptor, SequenceDescriptor,
    TableDescriptor, privilege,
};
use crate::reserved::ROOT_ROLE_ID;
use crate::routine::RoutineDescriptor;
use datum::PostgresVersion;
use std::collections::BTreeSet;

/// The grantee that stands for every role.
pub const PUBLIC: u32 = 0;

/// In place of a column's id: a privilege on any one column is enough.
pub const ANY_COLUMN: u32 = u32::MAX;

/// The roles of a catalog.
pub trait Roles {
    fn find_role(&self, id: u32) -> Option<&RoleDescriptor>;

    /// The owner of the session's database, which is the only member of `pg_database_owner`.
    fn database_owner(&self) -> Option<u32> {
        None
    }
}

/// Something that has an owner, and perhaps grants.
#[derive(Clone, Copy, Debug)]
pub struct Object<'a> {
    /// What messages call it: `table`, `schema`, ...
    pub kind: &'a str,
    pub name: &'a str,
    pub owner: u32,
    /// All privileges that exist for its kind.
    pub privileges: u32,
    grants: &'a [Grant],
    /// The column whose grants count beside those on the whole table; 0: none.
    column_id: u32,
}

impl<'a> Object<'a> {
    /// An object of which only the owner matters.
    pub fn owned(kind: &'a str, name: &'a str, owner: u32) -> Self {
        Object { kind, name, owner, privileges: 0, grants: &[], column_id: 0 }
    }

    /// One column of a table, or `ANY_COLUMN`.
    pub fn column(self, column_id: u32) -> Self {
        Object { column_id, ..self }
    }

    /// The object with all privileges that its kind has in this version.
    pub fn in_version(self, version: PostgresVersion) -> Self {
        Object { privileges: privilege::in_version(self.privileges, version), ..self }
    }

    /// The roles to which MAINTAIN was granted.
    pub fn maintainers(&self) -> impl Iterator<Item = u32> {
        self.grants
            .iter()
            .filter(|grant| grant.privileges & privilege::MAINTAIN != 0)
            .map(|grant| grant.grantee)
    }

    /// Whether any privilege was granted on single columns.
    pub fn has_column_grants(&self) -> bool {
        self.grants.iter().any(|grant| grant.column_id != 0)
    }

    /// The object that a descriptor describes, if it has an owner.
    pub fn of(kind: &'a DescriptorKind) -> Option<Self> {
        Some(match kind {
            DescriptorKind::Database(d) => Self::database(d),
            DescriptorKind::Schema(d) => Self::schema(d),
            DescriptorKind::Table(d) => Self::table(d),
            DescriptorKind::Sequence(d) => Self::sequence(d),
            DescriptorKind::Enum(d) => Self::user_type(d),
            DescriptorKind::PolicyModule(d) => Self::owned("policy module", &d.name, d.owner),
            DescriptorKind::Routine(d) => Self::routine(d),
            DescriptorKind::Role(_) | DescriptorKind::Cluster(_) => return None,
        })
    }

    /// Whether the role itself has been granted something, which keeps it from being dropped.
    pub fn has_grantee(&self, role: u32) -> bool {
        self.grants.iter().any(|grant| grant.grantee == role)
    }

    /// The owner and the grantees.
    pub fn roles(&self) -> impl Iterator<Item = u32> {
        self.grants.iter().map(|grant| grant.grantee).chain([self.owner])
    }

    fn withheld(&self) -> u32 {
        self.grants.iter().fold(0, |all, grant| all | grant.withheld)
    }

    pub fn database(d: &'a DatabaseDescriptor) -> Self {
        Object {
            privileges: privilege::DATABASE_ALL,
            grants: &d.grants,
            ..Self::owned("database", &d.name, d.owner)
        }
    }

    pub fn schema(d: &'a SchemaDescriptor) -> Self {
        Object {
            privileges: privilege::SCHEMA_ALL,
            grants: &d.grants,
            ..Self::owned("schema", &d.name, d.owner)
        }
    }

    pub fn table(d: &'a TableDescriptor) -> Self {
        Object {
            privileges: privilege::TABLE_ALL,
            grants: &d.grants,
            ..Self::owned(d.kind_name(), &d.name, d.owner)
        }
    }

    pub fn routine(d: &'a RoutineDescriptor) -> Self {
        Object {
            privileges: privilege::EXECUTE,
            grants: &d.grants,
            ..Self::owned(d.kind().name(), &d.name, d.owner)
        }
    }

    pub fn sequence(d: &'a SequenceDescriptor) -> Self {
        Object {
            privileges: privilege::SEQUENCE_ALL,
            grants: &d.grants,
            ..Self::owned("sequence", &d.name, d.owner)
        }
    }
}

/// What an action requires of a role. Numbers are [`privilege`] bits behind an object, and otherwise role ids.
#[derive(Clone, Copy, Debug)]
pub enum Need<'a> {
    Own(Object<'a>),
    /// To drop the object from a schema that this role owns.
    Drop(Object<'a>, u32),
    /// Each of these privileges.
    All(Object<'a>, u32),
    /// At least one of these privileges.
    Any(Object<'a>, u32),
    /// The grant option for at least one of these privileges.
    GrantOption(Object<'a>, u32),
    /// To be a member of that role, with any options.
    Member(u32),
    /// To SET ROLE to that role, or to make it the owner of something.
    Become(u32),
    /// To have that role's privileges without SET ROLE.
    Inherit(u32),
    /// To alter, rename or drop that role.
    Manage(u32),
    /// To hold that role WITH ADMIN OPTION.
    AdminOption(u32),
    /// To grant and revoke membership in that role.
    GrantRole(u32),
    /// To cancel or end that role's sessions.
    Signal(u32),
    /// To see what that role's sessions and jobs do.
    Observe(u32),
    /// To see the state of the whole cluster.
    Monitor,
    /// To see what a database holds and which cells hold it.
    Inspect(Object<'a>),
    CreateRole,
    CreateDatabase,
    BypassRowSecurity,
    /// To open replication connections and to use replication slots.
    Replication,
    Superuser,
}

/// Why a role may not, in PostgreSQL's words.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    #[error("must be owner of {kind} {name}")]
    NotOwner { kind: String, name: String },
    #[error("permission denied for {kind} {name}")]
    NoPrivilege { kind: String, name: String },
    #[error("must be member of role \"{0}\"")]
    NotMember(String),
    #[error("must be able to SET ROLE \"{0}\"")]
    NoSetOption(String),
    #[error("must have admin option on role \"{0}\"")]
    NoAdminOption(String),
    #[error("must be superuser to alter superusers")]
    TargetIsSuperuser,
    #[error("must be superuser to alter or grant pg_read_verifiers and its members")]
    TargetReadsVerifiers,
    #[error("permission denied to create {0}")]
    CannotCreate(&'static str),
    #[error("permission denied")]
    NoAttribute,
}

impl From<Denied> for datum::DatumError {
    fn from(denied: Denied) -> Self {
        datum::DatumError::InsufficientPrivilege(denied.to_string())
    }
}

/// Decides whether the role `who` meets a need. A role that has been dropped has the privileges of PUBLIC.
///
/// # Errors
/// It does not; the text is for the client.
pub fn may(roles: &impl Roles, who: u32, need: Need<'_>) -> Result<(), Denied> {
    if is_superuser(roles, who) || meets(roles, who, need) {
        return Ok(());
    }

    let name = |id: u32| roles.find_role(id).map_or_else(|| id.to_string(), |role| role.name.clone());
    Err(match need {
        Need::Own(o) | Need::Drop(o, _) | Need::Inspect(o) => {
            Denied::NotOwner { kind: o.kind.to_owned(), name: o.name.to_owned() }
        }
        Need::All(o, _) | Need::Any(o, _) | Need::GrantOption(o, _) => {
            Denied::NoPrivilege { kind: o.kind.to_owned(), name: o.name.to_owned() }
        }
        Need::Become(role) if meets(roles, who, Need::Member(role)) => Denied::NoSetOption(name(role)),
        Need::Member(role)
        | Need::Become(role)
        | Need::Inherit(role)
        | Need::Signal(role)
        | Need::Observe(role) => Denied::NotMember(name(role)),
        Need::Monitor => Denied::NotMember(name(predefined::MONITOR)),
        Need::Manage(role) | Need::GrantRole(role) if is_superuser(roles, role) => Denied::TargetIsSuperuser,
        Need::Manage(role) | Need::GrantRole(role) if reads_verifiers(roles, role) => {
            Denied::TargetReadsVerifiers
        }
        Need::AdminOption(role) | Need::GrantRole(role) => Denied::NoAdminOption(name(role)),
        Need::CreateRole => Denied::CannotCreate("role"),
        Need::CreateDatabase => Denied::CannotCreate("database"),
        Need::Manage(_) | Need::BypassRowSecurity | Need::Replication | Need::Superuser => {
            Denied::NoAttribute
        }
    })
}

/// The rule for a role that is not a superuser.
fn meets(roles: &impl Roles, who: u32, need: Need<'_>) -> bool {
    let has = |other| meets(roles, who, other);
    match need {
        Need::Own(object) => has(Need::Inherit(object.owner)),
        Need::Drop(object, schema_owner) => has(Need::Own(object)) || has(Need::Inherit(schema_owner)),
        Need::All(object, wanted) => held(roles, who, object).privileges & wanted == wanted,
        Need::Any(object, wanted) => held(roles, who, object).privileges & wanted != 0,
        Need::GrantOption(object, wanted) => held(roles, who, object).grant_options & wanted != 0,
        Need::Member(role) => memberships(roles, who).contains(&role),
        Need::Become(role) => closure(roles, who, RoleDescriptor::may_set_role).contains(&role),
        Need::Inherit(role) => inherited(roles, who).contains(&role),
        Need::Manage(role) => {
            !is_superuser(roles, role) && has(Need::CreateRole) && !reads_verifiers(roles, role)
        }
        Need::AdminOption(role) => {
            let mut reached = memberships(roles, who).into_iter().filter_map(|id| roles.find_role(id));
            reached.any(|member| member.admin_of.contains(&role))
        }
        Need::GrantRole(role) => {
            !is_superuser(roles, role) && (has(Need::Manage(role)) || has(Need::AdminOption(role)))
        }
        Need::Signal(role) => {
            !is_superuser(roles, role)
                && (has(Need::Inherit(role)) || has(Need::Inherit(predefined::SIGNAL_BACKEND)))
        }
        Need::Observe(role) => has(Need::Inherit(role)) || has(Need::Monitor),
        Need::Monitor => has(Need::Inherit(predefined::READ_ALL_STATS)),
        Need::Inspect(database) => has(Need::Own(database)) || has(Need::Monitor),
        Need::CreateRole => roles.find_role(who).is_some_and(|role| role.create_role),
        Need::CreateDatabase => roles.find_role(who).is_some_and(|role| role.create_database),
        Need::BypassRowSecurity => roles.find_role(who).is_some_and(|role| role.bypass_rls),
        Need::Replication => roles.find_role(who).is_some_and(|role| role.replication),
        Need::Superuser => false,
    }
}

/// Whether a descriptor records a membership WITH ADMIN OPTION.
pub(crate) fn has_admin_option(role: &RoleDescriptor) -> bool {
    !role.admin_of.is_empty()
}

/// Gives the memberships of a role from another cluster the ids that `ids` has for them, and ends those in roles that it lacks.
pub fn renumber_memberships(role: &mut RoleDescriptor, ids: &std::collections::BTreeMap<u32, u32>) {
    role.map_memberships(|old| if predefined::contains(old) { Some(old) } else { ids.get(&old).copied() });
}

/// Whether a descriptor has BYPASSRLS, row-level security or privileges on columns.
pub(crate) fn is_fine_grained(kind: &DescriptorKind) -> bool {
    match kind {
        DescriptorKind::Role(role) => role.bypass_rls,
        DescriptorKind::Table(table) => {
            table.row_security.is_some()
                || !table.used_by_row_policies.is_empty()
                || Object::table(table).has_column_grants()
        }
        _ => false,
    }
}

/// CREATEROLE gives no power over such a role: by joining it or setting its password, the holder would get everybody's verifiers.
fn reads_verifiers(roles: &impl Roles, id: u32) -> bool {
    memberships(roles, id).contains(&predefined::READ_VERIFIERS)
}

fn is_superuser(roles: &impl Roles, id: u32) -> bool {
    id == ROOT_ROLE_ID || roles.find_role(id).is_some_and(|role| role.superuser)
}

/// Privileges, and the grant options for them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Held {
    pub privileges: u32,
    pub grant_options: u32,
}

fn held(roles: &impl Roles, who: u32, object: Object<'_>) -> Held {
    let of_owner = Held { privileges: !object.withheld(), grant_options: u32::MAX };
    if who == object.owner && of_owner.privileges == u32::MAX {
        return of_owner;
    }

    let inherited = inherited(roles, who);
    let mut held = if inherited.contains(&object.owner) { of_owner } else { Held::default() };
    for role in &inherited {
        held.privileges |= predefined::privileges(*role, object);
    }
    let counts =
        |grant: &&Grant| object.column_id == ANY_COLUMN || [0, object.column_id].contains(&grant.column_id);
    for grant in object.grants.iter().filter(counts) {
        if grant.grantee == PUBLIC {
            held.privileges |= grant.privileges;
        } else if inherited.contains(&grant.grantee) {
            held.privileges |= grant.privileges;
            held.grant_options |= grant.grant_options;
        }
    }
    held
}

/// The role itself and all roles that it is a member of, directly or not; the nearest first.
pub fn memberships(roles: &impl Roles, who: u32) -> Vec<u32> {
    closure(roles, who, |_, _| true)
}

/// The role itself and all roles whose privileges it has; the nearest first.
pub fn inherited(roles: &impl Roles, who: u32) -> Vec<u32> {
    closure(roles, who, RoleDescriptor::inherits)
}

/// `follows` says whether the walk goes on from a member to one of its roles.
fn closure(roles: &impl Roles, who: u32, follows: impl Fn(&RoleDescriptor, u32) -> bool) -> Vec<u32> {
    let mut reached = vec![who];
    let mut seen = BTreeSet::new();
    let (mut next, database_owner) = (0, roles.database_owner());
    while let Some(&id) = reached.get(next) {
        if let Some(role) = roles.find_role(id) {
            let implied = (database_owner == Some(id) && id != predefined::DATABASE_OWNER)
                .then_some(predefined::DATABASE_OWNER);
            let parents = role.member_of.iter().copied().chain(implied);
            reached.extend(
                parents.filter(|&parent| parent != who && follows(role, parent) && seen.insert(parent)),
            );
        }
        next += 1;
    }
    reached
}
