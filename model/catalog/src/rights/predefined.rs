//! The roles that every cluster has, with PostgreSQL's OIDs. They are not stored, so clusters of earlier releases have them too.

use super::Object;
use crate::descriptor::privilege::{self, DELETE, INSERT, SELECT, UPDATE, USAGE};
use crate::descriptor::{Descriptor, DescriptorKind, RoleDescriptor};

pub const MONITOR: u32 = 3373;
pub const READ_ALL_SETTINGS: u32 = 3374;
pub const READ_ALL_STATS: u32 = 3375;
pub const SIGNAL_BACKEND: u32 = 4200;
pub const READ_ALL_DATA: u32 = 6181;
pub const WRITE_ALL_DATA: u32 = 6182;
pub const DATABASE_OWNER: u32 = 6171;
pub const MAINTAIN: u32 = 6337;
/// Its members may call `meridian_auth_query`. PostgreSQL has no such role, and keeps this OID free.
pub const READ_VERIFIERS: u32 = 9984;
const STAT_SCAN_TABLES: u32 = 3377;

/// The id and name of each, and the roles that it is a member of.
const ROLES: [(u32, &str, &[u32]); 6] = [
    (MONITOR, "pg_monitor", &[READ_ALL_SETTINGS, READ_ALL_STATS, STAT_SCAN_TABLES]),
    (READ_ALL_SETTINGS, "pg_read_all_settings", &[]),
    (READ_ALL_STATS, "pg_read_all_stats", &[]),
    (SIGNAL_BACKEND, "pg_signal_backend", &[]),
    (READ_ALL_DATA, "pg_read_all_data", &[]),
    (WRITE_ALL_DATA, "pg_write_all_data", &[]),
];

/// The same of those that release 0.7 has added.
const ROLES_OF_0_7: [(u32, &str, &[u32]); 6] = [
    (STAT_SCAN_TABLES, "pg_stat_scan_tables", &[]),
    (4544, "pg_checkpoint", &[]),
    (4569, "pg_read_server_files", &[]),
    (4570, "pg_write_server_files", &[]),
    (4571, "pg_execute_server_program", &[]),
    (DATABASE_OWNER, "pg_database_owner", &[]),
];

/// The same of those that later releases have added, each behind a feature of its own.
const NEWER_ROLES: [(u32, &str, &[u32]); 2] =
    [(MAINTAIN, "pg_maintain", &[]), (READ_VERIFIERS, "pg_read_verifiers", &[])];

pub fn contains(role: u32) -> bool {
    ROLES.iter().chain(&ROLES_OF_0_7).chain(&NEWER_ROLES).any(|(id, ..)| *id == role)
}

pub fn descriptors() -> impl Iterator<Item = Descriptor> {
    ROLES.into_iter().chain(ROLES_OF_0_7).chain(NEWER_ROLES).map(|(id, name, member_of)| {
        let (name, member_of) = (name.to_owned(), member_of.to_vec());
        let role = RoleDescriptor { name, member_of, connection_limit: -1, ..Default::default() };
        Descriptor::new(id, DescriptorKind::Role(role))
    })
}

/// Whether a descriptor refers to one of these roles.
pub fn are_named_in(kind: &DescriptorKind) -> bool {
    match kind {
        DescriptorKind::Role(role) => role.member_of.iter().copied().any(contains),
        other => Object::of(other)
            .is_some_and(|o| contains(o.owner) || o.grants.iter().any(|grant| contains(grant.grantee))),
    }
}

/// Whether a descriptor refers to one that release 0.6 does not have.
pub fn are_newer_named_in(kind: &DescriptorKind) -> bool {
    let named = roles_named_in(kind);
    ROLES_OF_0_7.iter().any(|(id, ..)| named.contains(id))
}

pub(crate) fn roles_named_in(kind: &DescriptorKind) -> Vec<u32> {
    let mut named: Vec<u32> = match kind {
        DescriptorKind::Role(role) => role.member_of.clone(),
        DescriptorKind::Database(database) => database.named_by_listed().collect(),
        DescriptorKind::Table(table) => {
            table.row_policies().iter().flat_map(|policy| policy.roles.iter().copied()).collect()
        }
        _ => Vec::new(),
    };
    named.extend(Object::of(kind).iter().flat_map(|object| object.roles()));
    named
}

/// The privileges that a role has on an object without any grant.
pub(super) fn privileges(role: u32, object: Object<'_>) -> u32 {
    match (role, object.kind) {
        (READ_ALL_DATA | WRITE_ALL_DATA, "schema") => USAGE,
        (READ_ALL_DATA, _) => SELECT & object.privileges,
        (WRITE_ALL_DATA, _) => (INSERT | UPDATE | DELETE) & object.privileges,
        (MAINTAIN, _) => privilege::MAINTAIN & object.privileges,
        _ => 0,
    }
}
