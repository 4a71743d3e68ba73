//! The extensions of a database, as its descriptor lists them. `datum::extensions` says what they bring.

use crate::descriptor::{DatabaseDescriptor, UsageGrants};
use prost::Message;
use std::collections::BTreeMap;

#[derive(Clone, PartialEq, Eq, Message)]
pub struct InstalledExtension {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(string, tag = "3")]
    pub version: String,
    /// That of a stored schema, or `reserved::PG_CATALOG_OID`.
    #[prost(uint32, tag = "4")]
    pub schema_id: u32,
    #[prost(uint32, tag = "5")]
    pub owner: u32,
    /// Empty: none.
    #[prost(string, tag = "6")]
    pub comment: String,
    /// By OID, the grants on those of its functions whose privileges have been changed.
    #[prost(btree_map = "uint32, message", tag = "7")]
    pub function_grants: BTreeMap<u32, UsageGrants>,
}

impl InstalledExtension {
    /// The roles that have been granted something on its functions.
    pub fn grantees(&self) -> impl Iterator<Item = u32> {
        self.function_grants.values().flat_map(UsageGrants::grantees)
    }
}

impl DatabaseDescriptor {
    pub fn extension(&self, name: &str) -> Option<&InstalledExtension> {
        self.extensions.iter().find(|extension| extension.name == name)
    }

    /// The descriptor without the objects that it only lists. Each of those has rights of its own, and no stored row depends on one.
    pub fn without_listed(&self) -> DatabaseDescriptor {
        DatabaseDescriptor {
            extensions: Vec::new(),
            collations: Vec::new(),
            search_objects: Vec::new(),
            publications: Vec::new(),
            earlier_publications: Vec::new(),
            logs_all_changes: false,
            subscriptions: Vec::new(),
            default_privileges: Vec::new(),
            language_grants: None,
            other_language_grants: Default::default(),
            ..self.clone()
        }
    }

    /// The roles and schemas that these objects name.
    pub fn named_by_listed(&self) -> impl Iterator<Item = u32> {
        let of_extensions =
            self.extensions.iter().flat_map(|extension| [extension.owner, extension.schema_id]);
        let of_privileges = self.default_privileges.iter().flat_map(|set| set.roles().chain([set.schema_id]));
        let of_collations =
            self.collations.iter().flat_map(|collation| [collation.owner, collation.schema_id]);
        let of_languages = self.language_grants.iter().chain(self.other_language_grants.values());
        of_extensions
            .chain(of_collations)
            .chain(self.search_objects.iter().flat_map(|own| [own.owner, own.schema_id]))
            .chain(self.subscriptions.iter().map(|own| own.owner))
            .chain(self.publications.iter().flat_map(|own| own.schemas.keys().copied().chain([own.owner])))
            .chain(of_privileges)
            .chain(self.extensions.iter().flat_map(InstalledExtension::grantees))
            .chain(of_languages.flat_map(crate::descriptor::UsageGrants::grantees))
            .filter(|id| *id != crate::reserved::PG_CATALOG_OID)
    }
}
