//! One object of the catalog in memory.

use crate::policy::PolicyModule;
use catalog::{
    DatabaseDescriptor, Descriptor, DescriptorKind, EnumDescriptor, RoleDescriptor, RoutineDescriptor,
    SchemaDescriptor, SequenceDescriptor, TableDescriptor, reserved, rights,
};
use kv::Timestamp;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Where a name is filed: relations and indexes under (database, schema), schemas under (database, 0), databases under (0, 0), roles
/// under (0, 1), types under (schema, 2), policy modules under (database, 3), routines under (database, 4).
pub(super) type Place = (u32, u32);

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
    Routine(Arc<RoutineDescriptor>),
}

/// An object with its descriptor's version.
#[derive(Clone)]
pub struct Entry {
    pub id: u32,
    pub version: u64,
    /// This version was committed then, or before. Zero for an edit that has not committed.
    pub since: Timestamp,
    pub object: Object,
    is_used: Arc<AtomicBool>,
}

/// Entries are equal if they stem from the same load or edit.
impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        Arc::ptr_eq(&self.is_used, &other.is_used)
    }
}

impl Entry {
    /// `None`: the object is dropped, or the descriptor is that of the cluster.
    pub(super) fn new(descriptor: Descriptor, since: Timestamp) -> Option<Entry> {
        let object = match descriptor.kind? {
            DescriptorKind::Database(d) if !d.dropped => Object::Database(Arc::new(d)),
            DescriptorKind::Schema(d) => Object::Schema(Arc::new(d)),
            DescriptorKind::Table(d) if !d.dropped => Object::Table(Arc::new(d)),
            DescriptorKind::Sequence(d) if !d.dropped => Object::Sequence(Arc::new(d)),
            DescriptorKind::Role(d) => Object::Role(Arc::new(d)),
            DescriptorKind::Enum(d) => Object::Enum(Arc::new(d)),
            DescriptorKind::PolicyModule(d) => Object::PolicyModule(Arc::new(PolicyModule::new(d))),
            DescriptorKind::Routine(d) => Object::Routine(Arc::new(d)),
            _ => return None,
        };
        Some(Entry { id: descriptor.id, version: descriptor.version, since, object, is_used: Arc::default() })
    }

    /// Whether this is its next version, and differs only in the views that name it. A refresh does not show in a descriptor.
    pub(super) fn only_gains_views(&self, next: &Descriptor) -> bool {
        let (Object::Table(old), Some(DescriptorKind::Table(new))) = (&self.object, &next.kind) else {
            return false;
        };
        next.version == self.version + 1
            && old.used_by_views != new.used_by_views
            && (old.view.is_none() || old.is_plain_view())
            && **old == TableDescriptor { used_by_views: old.used_by_views.clone(), ..new.clone() }
    }

    pub fn is_relation(&self) -> bool {
        matches!(self.object, Object::Table(_) | Object::Sequence(_))
    }

    /// Notes a use. Most calls only read, so sessions do not contend for the flag.
    pub(super) fn touch(&self) -> &Entry {
        if !self.is_used.load(Ordering::Relaxed) {
            self.is_used.store(true, Ordering::Relaxed);
        }
        self
    }

    /// Whether it was used since the last call.
    pub(super) fn take_use(&self) -> bool {
        self.is_used.swap(false, Ordering::Relaxed)
    }

    /// Its own name and those of its indexes, which lie in the same place.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        let table = match &self.object {
            Object::Table(table) => Some(table),
            _ => None,
        };
        let indexes = table.into_iter().flat_map(|t| t.all_indexes()).filter(|index| index.is_named());
        std::iter::once(self.place().1).chain(indexes.map(|index| index.name.as_str()))
    }

    /// The database that holds it; none for databases and roles, which all databases share.
    pub fn database_id(&self) -> Option<u32> {
        match &self.object {
            Object::Schema(d) => Some(d.database_id),
            Object::Table(d) => Some(d.database_id),
            Object::Sequence(d) => Some(d.database_id),
            Object::Enum(d) => Some(d.database_id),
            Object::PolicyModule(m) => Some(m.descriptor.database_id),
            Object::Routine(d) => Some(d.database_id),
            Object::Database(_) | Object::Role(_) => None,
        }
    }

    /// The schema that holds it.
    pub fn schema_id(&self) -> Option<u32> {
        match &self.object {
            Object::Table(d) => Some(d.schema_id),
            Object::Sequence(d) => Some(d.schema_id),
            Object::Enum(d) => Some(d.schema_id),
            Object::Routine(d) => Some(d.schema_id),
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
            Object::Enum(d) => {
                let usage_grants = catalog::descriptor::UsageGrants::stored(owner, grants);
                Kind::Enum(EnumDescriptor { owner, usage_grants, ..(**d).clone() })
            }
            Object::PolicyModule(m) => {
                Kind::PolicyModule(catalog::PolicyModuleDescriptor { owner, ..m.descriptor.clone() })
            }
            Object::Routine(d) => Kind::Routine(RoutineDescriptor { owner, grants, ..(**d).clone() }),
            Object::Role(_) => return None,
        })
    }

    /// Where it is named, and the name.
    pub(super) fn place(&self) -> (Place, &str) {
        match &self.object {
            Object::Database(d) => ((0, 0), &d.name),
            Object::Schema(d) => ((d.database_id, 0), &d.name),
            Object::Table(d) => ((d.database_id, d.schema_id), &d.name),
            Object::Sequence(d) => ((d.database_id, d.schema_id), &d.name),
            Object::Role(d) => ((0, reserved::NAMESPACE_ROLES), &d.name),
            Object::Enum(d) => ((d.schema_id, reserved::NAMESPACE_TYPES), &d.name),
            Object::Routine(d) => ((d.database_id, reserved::NAMESPACE_ROUTINES), &d.name),
            Object::PolicyModule(m) => {
                let d = &m.descriptor;
                ((d.database_id, reserved::NAMESPACE_POLICIES), &d.name)
            }
        }
    }
}
