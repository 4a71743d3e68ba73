//! Types and languages. Their only privilege is USAGE, which PUBLIC has until somebody revokes it.

use super::{Acl, Object, PUBLIC};
use crate::descriptor::privilege::USAGE;
use crate::descriptor::{DatabaseDescriptor, EnumDescriptor, Grant, UsageGrants};
use crate::reserved::ROOT_ROLE_ID;

/// It names no grantor, so `Acl::of` takes it for the owner's.
static FOR_EVERYBODY: [Grant; 1] = [Grant {
    grantee: PUBLIC,
    grantor: PUBLIC,
    privileges: USAGE,
    grant_options: 0,
    withheld: 0,
    column_id: 0,
}];

impl<'a> Object<'a> {
    /// An object of such a kind; `list` is absent until its grants change.
    pub fn usable(kind: &'a str, name: &'a str, owner: u32, list: Option<&'a UsageGrants>) -> Self {
        let grants = list.map_or(&FOR_EVERYBODY[..], |list| &list.grants[..]);
        Object { privileges: USAGE, grants, ..Self::owned(kind, name, owner) }
    }

    pub fn user_type(d: &'a EnumDescriptor) -> Self {
        Self::usable("type", &d.name, d.owner, d.usage_grants.as_ref())
    }

    /// The language `sql` in a database.
    pub fn language(d: &'a DatabaseDescriptor) -> Self {
        Self::usable("language", "sql", ROOT_ROLE_ID, d.language_grants.as_ref())
    }
}

impl UsageGrants {
    pub fn grantees(&self) -> impl Iterator<Item = u32> {
        self.grants.iter().map(|grant| grant.grantee)
    }

    /// The list that a descriptor stores for these entries; none if a new object has the same.
    pub fn stored(owner: u32, grants: Vec<Grant>) -> Option<UsageGrants> {
        (grants != Acl::initial(owner, USAGE).into_parts().1).then_some(UsageGrants { grants })
    }
}
