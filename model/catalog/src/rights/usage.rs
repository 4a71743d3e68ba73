//! Types and languages. Their only privilege is USAGE, which PUBLIC has until somebody revokes it.

use super::{Acl, Object, PUBLIC};
use crate::descriptor::privilege::USAGE;
use crate::descriptor::{DatabaseDescriptor, EnumDescriptor, Grant, UsageGrants};
use crate::reserved::ROOT_ROLE_ID;
use crate::routine::Language;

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

    /// A trusted language in a database.
    pub fn language(d: &'a DatabaseDescriptor, language: Language) -> Self {
        Self::usable("language", language.name(), ROOT_ROLE_ID, d.grants_on_language(language))
    }
}

impl DatabaseDescriptor {
    pub fn grants_on_language(&self, language: Language) -> Option<&UsageGrants> {
        match language {
            Language::Sql => self.language_grants.as_ref(),
            other => self.other_language_grants.get(other.name()),
        }
    }

    pub fn set_grants_on_language(&mut self, language: Language, list: Option<UsageGrants>) {
        match (language, list) {
            (Language::Sql, list) => self.language_grants = list,
            (other, Some(list)) => drop(self.other_language_grants.insert(other.name().to_owned(), list)),
            (other, None) => drop(self.other_language_grants.remove(other.name())),
        }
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
