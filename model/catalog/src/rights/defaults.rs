//! ALTER DEFAULT PRIVILEGES: the grants with which the new objects of a role begin.
//!
//! A set for the whole database replaces what such objects would have. A set for one schema adds to that.

use super::{Acl, Dependents, Held, PUBLIC};
use crate::descriptor::{DatabaseDescriptor, DescriptorKind, Grant, UsageGrants, privilege};
use datum::PostgresVersion;
use prost::{Enumeration, Message};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum DefaultsFor {
    Tables = 0,
    Sequences = 1,
    Functions = 2,
    Schemas = 3,
    Types = 4,
}

impl DefaultsFor {
    /// All that exist for such objects.
    pub fn privileges(self, version: PostgresVersion) -> u32 {
        match self {
            DefaultsFor::Tables => privilege::in_version(privilege::TABLE_ALL, version),
            DefaultsFor::Sequences => privilege::SEQUENCE_ALL,
            DefaultsFor::Functions => privilege::EXECUTE,
            DefaultsFor::Schemas => privilege::SCHEMA_ALL,
            DefaultsFor::Types => privilege::USAGE,
        }
    }

    /// What messages call such an object.
    pub fn noun(self) -> &'static str {
        match self {
            DefaultsFor::Tables => "relation",
            DefaultsFor::Sequences => "sequence",
            DefaultsFor::Functions => "function",
            DefaultsFor::Schemas => "schema",
            DefaultsFor::Types => "type",
        }
    }
}

/// One row of `pg_default_acl`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct DefaultPrivileges {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    /// Whose new objects get them.
    #[prost(uint32, tag = "2")]
    pub role: u32,
    /// 0: in the whole database.
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(enumeration = "DefaultsFor", tag = "4")]
    pub kind: i32,
    /// One for each grantee, by id. The role's own is among them.
    #[prost(message, repeated, tag = "5")]
    entries: Vec<Grant>,
}

impl DefaultPrivileges {
    /// The set that holds where none is stored.
    pub fn implied(
        role: u32,
        schema_id: u32,
        kind: DefaultsFor,
        version: PostgresVersion,
    ) -> DefaultPrivileges {
        let mut set = DefaultPrivileges { role, schema_id, kind: kind.into(), ..Default::default() };
        let all = Held { privileges: kind.privileges(version), grant_options: 0 };
        if schema_id == 0 {
            set.grant(role, all);
            if matches!(kind, DefaultsFor::Functions | DefaultsFor::Types) {
                set.grant(PUBLIC, all);
            }
        }
        set
    }

    pub fn is_implied(&self, version: PostgresVersion) -> bool {
        self.entries == DefaultPrivileges::implied(self.role, self.schema_id, self.kind(), version).entries
    }

    /// Adapts the set to the database's new version. In 15 nobody has MAINTAIN, and in 18 the owner keeps its right to maintain.
    pub fn change_version(&mut self, version: PostgresVersion) {
        let maintain = Held { privileges: privilege::MAINTAIN, grant_options: 0 };
        if !version.is_18() {
            let named: Vec<u32> = self.roles().collect();
            named.into_iter().for_each(|role| self.revoke(role, maintain));
        } else if self.is_about(self.role, 0, DefaultsFor::Tables) {
            self.grant(self.role, maintain);
        }
    }

    pub fn is_about(&self, role: u32, schema_id: u32, kind: DefaultsFor) -> bool {
        (self.role, self.schema_id, self.kind()) == (role, schema_id, kind)
    }

    pub fn listed(&self) -> &[Grant] {
        &self.entries
    }

    /// The role and the grantees.
    pub fn roles(&self) -> impl Iterator<Item = u32> {
        self.entries.iter().map(|entry| entry.grantee).chain([self.role])
    }

    pub(super) fn replace_roles(&mut self, new: &mut dyn FnMut(u32) -> u32) {
        self.role = new(self.role);
        for entry in &mut self.entries {
            (entry.grantee, entry.grantor) = (new(entry.grantee), new(entry.grantor));
        }
        self.entries.sort_by_key(|entry| entry.grantee);
    }

    pub fn grant(&mut self, grantee: u32, given: Held) {
        let at = self.entries.binary_search_by_key(&grantee, |entry| entry.grantee).unwrap_or_else(|at| {
            self.entries.insert(at, Grant { grantee, grantor: self.role, ..Grant::default() });
            at
        });
        self.entries[at].privileges |= given.privileges;
        self.entries[at].grant_options |= given.grant_options;
    }

    pub fn revoke(&mut self, grantee: u32, taken: Held) {
        for entry in self.entries.iter_mut().filter(|entry| entry.grantee == grantee) {
            entry.privileges &= !taken.privileges;
            entry.grant_options &= !(taken.privileges | taken.grant_options);
        }
        self.entries.retain(|entry| entry.privileges != 0);
    }
}

/// Gives a new object of a database the grants that its owner's default privileges say.
pub fn apply(database_id: u32, database: &DatabaseDescriptor, new: &mut DescriptorKind) {
    let (kind, owner, schema_id, grants) = match new {
        DescriptorKind::Table(d) if d.database_id == database_id => {
            (DefaultsFor::Tables, d.owner, d.schema_id, &mut d.grants)
        }
        DescriptorKind::Sequence(d) if d.database_id == database_id => {
            (DefaultsFor::Sequences, d.owner, d.schema_id, &mut d.grants)
        }
        DescriptorKind::Schema(d) if d.database_id == database_id && d.temporary.is_none() => {
            (DefaultsFor::Schemas, d.owner, 0, &mut d.grants)
        }
        DescriptorKind::Routine(d) if d.database_id == database_id => {
            (DefaultsFor::Functions, d.owner, d.schema_id, &mut d.grants)
        }
        DescriptorKind::Enum(d) if d.database_id == database_id => {
            if let Some(grants) = initial_grants(database, DefaultsFor::Types, d.owner, d.schema_id) {
                d.usage_grants = UsageGrants::stored(d.owner, grants);
            }
            return;
        }
        _ => return,
    };
    if let Some(initial) = initial_grants(database, kind, owner, schema_id) {
        *grants = initial;
    }
}

/// `None`: no set concerns the object.
pub(super) fn initial_grants(
    database: &DatabaseDescriptor,
    kind: DefaultsFor,
    owner: u32,
    schema_id: u32,
) -> Option<Vec<Grant>> {
    let stored =
        |schema_id| database.default_privileges.iter().find(|set| set.is_about(owner, schema_id, kind));
    let (everywhere, in_schema) = (stored(0), stored(schema_id));
    if everywhere.is_none() && in_schema.is_none() {
        return None;
    }

    let version = database.postgres_version();
    let (implied, all) = (DefaultPrivileges::implied(owner, 0, kind, version), kind.privileges(version));
    let mut entries =
        everywhere.unwrap_or(&implied).entries.iter().chain(in_schema.iter().flat_map(|set| &set.entries));
    let add = |acl: Acl, entry: &Grant| {
        acl.grant(
            0,
            entry.grantee,
            owner,
            Held { privileges: entry.privileges, grant_options: entry.grant_options },
        )
    };
    let none = Acl::initial(owner, 0).revoke(
        0,
        owner,
        owner,
        Held { privileges: all, grant_options: 0 },
        Dependents::Cascade,
    );
    let acl = none.and_then(|none| entries.try_fold(none, add));
    Some(acl.expect("an owner may grant anything, and PUBLIC has no options").into_parts().1)
}
