//! The catalog at one version, in memory: immutable, shared by all sessions of a router.

use crate::policy::PolicyModule;
use catalog::rights::{self, Denied, Need};
use catalog::{
    ClusterVersion, DatabaseDescriptor, Descriptor, DescriptorKind, EnumDescriptor, ForeignKey,
    IndexDescriptor, RoleDescriptor, SchemaDescriptor, SequenceDescriptor, TableDescriptor, reserved,
};
use datum::{EnumTypes, TypeId};
use kv::Timestamp;
use planner::TableRef;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// One object of the catalog, by kind.
#[derive(Clone)]
pub enum Object {
    Database(Arc<DatabaseDescriptor>),
    Schema(Arc<SchemaDescriptor>),
    Table(Arc<TableDescriptor>),
    Sequence(Arc<SequenceDescriptor>),
    Role(Arc<RoleDescriptor>),
    Enum(Arc<EnumDescriptor>),
    PolicyModule(Arc<PolicyModule>),
}

/// An object with its descriptor's version.
#[derive(Clone)]
pub struct Entry {
    pub id: u32,
    pub version: u64,
    pub object: Object,
}

/// All descriptors at one version. Dropped ones are left out.
#[derive(Clone, Default)]
pub struct CatalogSnapshot {
    /// The catalog's version (`catalog::reserved::catalog_version_key`).
    pub version: u64,
    /// A transaction that uses it commits below this (`Transaction::set_commit_below`).
    pub expiration: Timestamp,
    /// This version was in force then, and maybe before.
    pub loaded_at: Timestamp,
    /// It holds changes of a transaction that has not committed: plans made over it are not for other sessions.
    pub uncommitted: bool,
    /// The version of the newer catalog whose roles, owners and grants it has taken over.
    pub privileges_version: Option<u64>,
    /// Says which features may be used: see `catalog::version`.
    pub cluster_version: ClusterVersion,
    by_id: BTreeMap<u32, Entry>,
    /// (database, schema, name) -> id; schemas under schema 0, databases under (0, 0), roles under (0, 1),
    /// types under (schema, 2), policy modules under (database, 3).
    by_name: HashMap<(u32, u32), HashMap<String, u32>>,
    /// Indexes share the names of their schema's relations: name -> table.
    indexes: HashMap<(u32, u32), HashMap<String, u32>>,
    /// OID of an index -> its table.
    index_oids: HashMap<u32, u32>,
    /// Tables that are being rewritten: every statement asks for them.
    rewritten: Vec<u32>,
    /// Members of enum types, as values are read by them.
    enums: EnumTypes,
    /// The same by database.
    enums_by_database: HashMap<u32, EnumTypes>,
}

impl CatalogSnapshot {
    pub fn new(
        version: u64,
        expiration: Timestamp,
        descriptors: impl IntoIterator<Item = Descriptor>,
    ) -> CatalogSnapshot {
        let mut out = CatalogSnapshot { version, expiration, ..CatalogSnapshot::default() };
        for d in rights::predefined::descriptors().chain(descriptors) {
            out.put(d);
        }
        out.align_sequence_owners();
        out
    }

    /// The sequence of a column belongs to the table's owner. Release 0.1 left it behind when a table changed hands.
    fn align_sequence_owners(&mut self) {
        let left_behind = |entry: &Entry| {
            let Object::Sequence(sequence) = &entry.object else { return None };
            let owner = self.table(sequence.owned_by_table)?.descriptor.owner;
            (owner != sequence.owner).then_some((entry.id, owner))
        };
        for (id, owner) in self.entries().filter_map(left_behind).collect::<Vec<_>>() {
            if let Some(Entry { object: Object::Sequence(sequence), .. }) = self.by_id.get_mut(&id) {
                Arc::make_mut(sequence).owner = owner;
            }
        }
    }

    /// Whether a schema holds the temporary tables of some session.
    pub fn is_temporary(&self, schema: u32) -> bool {
        self.schema_by_id(schema).is_some_and(|s| s.temporary.is_some())
    }

    /// Adds or replaces a descriptor.
    pub fn put(&mut self, descriptor: Descriptor) {
        self.remove(descriptor.id);
        let (id, version) = (descriptor.id, descriptor.version);
        let object = match descriptor.kind {
            Some(DescriptorKind::Database(d)) if !d.dropped => Object::Database(Arc::new(d)),
            Some(DescriptorKind::Schema(d)) => Object::Schema(Arc::new(d)),
            Some(DescriptorKind::Table(d)) if !d.dropped => Object::Table(Arc::new(d)),
            Some(DescriptorKind::Sequence(d)) if !d.dropped => Object::Sequence(Arc::new(d)),
            Some(DescriptorKind::Role(d)) => Object::Role(Arc::new(d)),
            Some(DescriptorKind::Enum(d)) => {
                self.enums.insert(catalog::descriptor::enum_type(id, &d.members));
                let of_database = self.enums_by_database.entry(d.database_id).or_default();
                of_database.insert(catalog::descriptor::enum_type(id, &d.members));
                Object::Enum(Arc::new(d))
            }
            Some(DescriptorKind::PolicyModule(d)) => Object::PolicyModule(Arc::new(PolicyModule::new(d))),
            Some(DescriptorKind::Cluster(d)) => {
                self.cluster_version = d.into();
                return;
            }
            _ => return,
        };
        let entry = Entry { id, version, object };
        let (place, name) = entry.place();
        self.by_name.entry(place).or_default().insert(name, id);
        if let Object::Table(t) = &entry.object {
            for index in t.all_indexes() {
                if index.is_named() {
                    self.indexes.entry(place).or_default().insert(index.name.clone(), id);
                }
                self.index_oids.insert(index.oid, id);
            }
            self.rewritten.extend(t.rewrite.as_ref().map(|_| id));
        }
        self.by_id.insert(id, entry);
    }
    /// Forgets a descriptor.
    pub fn remove(&mut self, id: u32) {
        let Some(entry) = self.by_id.remove(&id) else { return };
        if let Object::Enum(d) = &entry.object {
            self.enums.remove(TypeId(id));
            self.enums_by_database.entry(d.database_id).or_default().remove(TypeId(id));
        }
        self.rewritten.retain(|table| *table != id);
        let (place, name) = entry.place();
        if let Some(names) = self.by_name.get_mut(&place) {
            names.remove(&name);
        }
        if let Object::Table(t) = &entry.object {
            for index in t.all_indexes() {
                self.index_oids.remove(&index.oid);
                if let Some(names) = self.indexes.get_mut(&place) {
                    names.remove(&index.name);
                }
            }
        }
    }
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.by_id.values()
    }
    pub fn entry(&self, id: u32) -> Option<&Entry> {
        self.by_id.get(&id)
    }
    fn named(&self, place: (u32, u32), name: &str) -> Option<&Entry> {
        self.by_id.get(self.by_name.get(&place)?.get(name)?)
    }
    pub fn database(&self, name: &str) -> Option<(u32, &Arc<DatabaseDescriptor>)> {
        self.named((0, 0), name).and_then(|e| match &e.object {
            Object::Database(d) => Some((e.id, d)),
            _ => None,
        })
    }
    pub fn database_by_id(&self, id: u32) -> Option<&Arc<DatabaseDescriptor>> {
        match &self.by_id.get(&id)?.object {
            Object::Database(d) => Some(d),
            _ => None,
        }
    }
    pub fn databases(&self) -> impl Iterator<Item = (u32, &Arc<DatabaseDescriptor>)> {
        self.by_id.values().filter_map(|e| match &e.object {
            Object::Database(d) => Some((e.id, d)),
            _ => None,
        })
    }
    pub fn schema(&self, database: u32, name: &str) -> Option<(u32, &Arc<SchemaDescriptor>)> {
        self.named((database, 0), name).and_then(|e| match &e.object {
            Object::Schema(d) => Some((e.id, d)),
            _ => None,
        })
    }
    pub fn schema_by_id(&self, id: u32) -> Option<&Arc<SchemaDescriptor>> {
        match &self.by_id.get(&id)?.object {
            Object::Schema(d) => Some(d),
            _ => None,
        }
    }
    /// Name of a schema, also of those that every database has.
    pub fn schema_name(&self, id: u32) -> Option<String> {
        match id {
            reserved::PG_CATALOG_OID => Some("pg_catalog".to_owned()),
            reserved::INFORMATION_SCHEMA_OID => Some("information_schema".to_owned()),
            reserved::MERIDIAN_CATALOG_OID => Some("meridian_catalog".to_owned()),
            _ => self.schema_by_id(id).map(|s| s.name.clone()),
        }
    }
    /// The table or sequence of that name in a schema.
    pub fn relation(&self, database: u32, schema: u32, name: &str) -> Option<&Entry> {
        self.named((database, schema), name)
    }
    /// The table and index of that index name in a schema.
    pub fn index(&self, database: u32, schema: u32, name: &str) -> Option<(TableRef, &IndexDescriptor)> {
        let table = *self.indexes.get(&(database, schema))?.get(name)?;
        let Object::Table(t) = &self.by_id.get(&table)?.object else { return None };
        let index = t.all_indexes().find(|i| i.name == name)?;
        Some((self.table(table)?, index))
    }
    /// The table and index with that OID of the index.
    pub fn index_by_oid(&self, oid: u32) -> Option<(TableRef, &IndexDescriptor)> {
        let table = *self.index_oids.get(&oid)?;
        let Object::Table(t) = &self.by_id.get(&table)?.object else { return None };
        let index = t.all_indexes().find(|i| i.oid == oid)?;
        Some((self.table(table)?, index))
    }
    pub fn table(&self, id: u32) -> Option<TableRef> {
        let e = self.by_id.get(&id)?;
        match &e.object {
            Object::Table(d) => Some(TableRef { id, version: e.version, descriptor: d.clone() }),
            _ => None,
        }
    }
    pub fn tables(&self, database: u32) -> impl Iterator<Item = (u32, &Arc<TableDescriptor>)> {
        self.by_id.values().filter_map(move |e| match &e.object {
            Object::Table(d) if d.database_id == database => Some((e.id, d)),
            _ => None,
        })
    }
    pub fn rewritten_tables(&self) -> Vec<TableRef> {
        self.rewritten.iter().filter_map(|id| self.table(*id)).collect()
    }

    /// The foreign keys that refer to a table, each with its own table, in the order of their OIDs.
    pub fn references_to(&self, parent_id: u32) -> Vec<(TableRef, ForeignKey)> {
        let Some(parent) = self.table(parent_id) else { return Vec::new() };
        let mut found = Vec::new();
        for child in parent.descriptor.referenced_by.iter().filter_map(|id| self.table(*id)) {
            let keys = child.descriptor.foreign_keys.iter().filter(|key| key.parent_id == parent_id);
            found.extend(keys.map(|key| (child.clone(), key.clone())));
        }
        found.sort_by_key(|(_, key)| key.oid);
        found
    }
    pub fn sequence(&self, id: u32) -> Option<(u64, &Arc<SequenceDescriptor>)> {
        let e = self.by_id.get(&id)?;
        match &e.object {
            Object::Sequence(d) => Some((e.version, d)),
            _ => None,
        }
    }

    /// The sequences that columns of a table own.
    pub fn sequences_of(&self, table: u32) -> Vec<u32> {
        let is_owned = |e: &&Entry| matches!(&e.object, Object::Sequence(s) if s.owned_by_table == table);
        self.entries().filter(is_owned).map(|e| e.id).collect()
    }

    /// The enum type of that name in a schema.
    pub fn enum_named(&self, schema: u32, name: &str) -> Option<u32> {
        self.named((schema, reserved::NAMESPACE_TYPES), name).map(|e| e.id)
    }
    pub fn enum_by_id(&self, id: u32) -> Option<&Arc<EnumDescriptor>> {
        match &self.by_id.get(&id)?.object {
            Object::Enum(d) => Some(d),
            _ => None,
        }
    }
    pub fn enums(&self) -> &EnumTypes {
        &self.enums
    }

    /// The enum types that a session in this database knows. A client can name any type by its OID.
    pub fn enums_of(&self, database: u32) -> EnumTypes {
        self.enums_by_database.get(&database).cloned().unwrap_or_default()
    }

    pub fn policy_module(&self, id: u32) -> Option<&Arc<PolicyModule>> {
        match &self.by_id.get(&id)?.object {
            Object::PolicyModule(m) => Some(m),
            _ => None,
        }
    }
    /// The policy module of that name in a database.
    pub fn policy_module_named(&self, database: u32, name: &str) -> Option<(u32, &Arc<PolicyModule>)> {
        let entry = self.named((database, reserved::NAMESPACE_POLICIES), name)?;
        Some((entry.id, self.policy_module(entry.id)?))
    }
    pub fn policy_modules(&self) -> impl Iterator<Item = (u32, &Arc<PolicyModule>)> {
        self.by_id.iter().filter_map(|(id, e)| match &e.object {
            Object::PolicyModule(m) => Some((*id, m)),
            _ => None,
        })
    }
    pub fn role(&self, name: &str) -> Option<(u32, &Arc<RoleDescriptor>)> {
        self.named((0, reserved::NAMESPACE_ROLES), name).and_then(|e| match &e.object {
            Object::Role(d) => Some((e.id, d)),
            _ => None,
        })
    }
    pub fn role_by_id(&self, id: u32) -> Option<&Arc<RoleDescriptor>> {
        match &self.by_id.get(&id)?.object {
            Object::Role(d) => Some(d),
            _ => None,
        }
    }
    pub fn roles(&self) -> impl Iterator<Item = (u32, &Arc<RoleDescriptor>)> {
        self.by_id.values().filter_map(|e| match &e.object {
            Object::Role(d) => Some((e.id, d)),
            _ => None,
        })
    }

    /// Asks [`rights::may`] by the roles of this catalog.
    ///
    /// # Errors
    /// The role does not meet the need.
    pub fn may(&self, who: u32, need: Need<'_>) -> Result<(), Denied> {
        rights::may(self, who, need)
    }

    /// All databases, and the objects in one of them, with their ids.
    pub fn guarded_from(&self, database: u32) -> impl Iterator<Item = (u32, rights::Object<'_>)> {
        let seen = self.entries().filter(move |e| e.database_id().is_none_or(|id| id == database));
        seen.filter_map(|e| Some((e.id, self.guarded(e.id)?)))
    }

    /// The owner and grants of the object with this id.
    pub fn guarded(&self, id: u32) -> Option<rights::Object<'_>> {
        Some(match &self.entry(id)?.object {
            Object::Database(d) => rights::Object::database(d),
            Object::Schema(d) => rights::Object::schema(d),
            Object::Table(d) => rights::Object::table(d),
            Object::Sequence(d) => rights::Object::sequence(d),
            Object::Enum(d) => rights::Object::owned("type", &d.name, d.owner),
            Object::PolicyModule(m) => {
                rights::Object::owned("policy module", &m.descriptor.name, m.descriptor.owner)
            }
            Object::Role(_) => return None,
        })
    }
}

impl rights::Roles for CatalogSnapshot {
    fn find_role(&self, id: u32) -> Option<&RoleDescriptor> {
        self.role_by_id(id).map(Arc::as_ref)
    }
}

impl Entry {
    /// The database that holds it; none for databases and roles, which all databases share.
    pub fn database_id(&self) -> Option<u32> {
        match &self.object {
            Object::Schema(d) => Some(d.database_id),
            Object::Table(d) => Some(d.database_id),
            Object::Sequence(d) => Some(d.database_id),
            Object::Enum(d) => Some(d.database_id),
            Object::PolicyModule(m) => Some(m.descriptor.database_id),
            Object::Database(_) | Object::Role(_) => None,
        }
    }

    /// The schema that holds it.
    pub fn schema_id(&self) -> Option<u32> {
        match &self.object {
            Object::Table(d) => Some(d.schema_id),
            Object::Sequence(d) => Some(d.schema_id),
            Object::Enum(d) => Some(d.schema_id),
            Object::Database(_) | Object::Schema(_) | Object::Role(_) | Object::PolicyModule(_) => None,
        }
    }

    /// Its descriptor with another owner and other grants; none for a role.
    pub fn with_acl(&self, acl: rights::Acl) -> Option<DescriptorKind> {
        use DescriptorKind as Kind;
        let (owner, grants) = acl.into_parts();
        Some(match &self.object {
            Object::Database(d) => Kind::Database(DatabaseDescriptor { owner, grants, ..(**d).clone() }),
            Object::Schema(d) => Kind::Schema(SchemaDescriptor { owner, grants, ..(**d).clone() }),
            Object::Table(d) => Kind::Table(TableDescriptor { owner, grants, ..(**d).clone() }),
            Object::Sequence(d) => Kind::Sequence(SequenceDescriptor { owner, grants, ..(**d).clone() }),
            Object::Enum(d) => Kind::Enum(EnumDescriptor { owner, ..(**d).clone() }),
            Object::PolicyModule(m) => {
                Kind::PolicyModule(catalog::PolicyModuleDescriptor { owner, ..m.descriptor.clone() })
            }
            Object::Role(_) => return None,
        })
    }

    /// Where it is named, and the name.
    fn place(&self) -> ((u32, u32), String) {
        match &self.object {
            Object::Database(d) => ((0, 0), d.name.clone()),
            Object::Schema(d) => ((d.database_id, 0), d.name.clone()),
            Object::Table(d) => ((d.database_id, d.schema_id), d.name.clone()),
            Object::Sequence(d) => ((d.database_id, d.schema_id), d.name.clone()),
            Object::Role(d) => ((0, reserved::NAMESPACE_ROLES), d.name.clone()),
            Object::Enum(d) => ((d.schema_id, reserved::NAMESPACE_TYPES), d.name.clone()),
            Object::PolicyModule(m) => {
                let d = &m.descriptor;
                ((d.database_id, reserved::NAMESPACE_POLICIES), d.name.clone())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn role(id: u32, name: &str, member_of: Vec<u32>) -> Descriptor {
        Descriptor::new(
            id,
            DescriptorKind::Role(RoleDescriptor { name: name.into(), member_of, ..Default::default() }),
        )
    }

    #[test]
    fn a_renamed_object_is_found_by_its_new_name_only() {
        let mut s = CatalogSnapshot::new(1, Timestamp::ZERO, [role(10, "root", vec![])]);
        s.put(role(10, "admin", vec![]));
        assert!(s.role("root").is_none());
        assert_eq!(s.role("admin").unwrap().0, 10);
        s.remove(10);
        assert!(s.role("admin").is_none());
    }

    #[test]
    fn membership_is_followed_through_circles() {
        let s = CatalogSnapshot::new(
            1,
            Timestamp::ZERO,
            [role(1, "a", vec![2]), role(2, "b", vec![3]), role(3, "c", vec![1])],
        );
        assert_eq!(rights::memberships(&s, 1), [1, 2, 3]);
    }
}
