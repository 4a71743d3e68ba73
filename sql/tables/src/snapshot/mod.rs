//! The catalog at one version, in memory. Its maps are persistent: a clone costs nothing, and a change costs O(log n).
//!
//! ```text
//! entry      one object
//! mention    what descriptors say of other things, and the rows that lead back to them
//! index      ids by name, by what holds them, and by what they depend on
//! lack       notes of look-ups that could not be answered
//! coverage   which parts are loaded: roles and databases always, the rest once it is used
//! find       one object by name or id
//! list       the objects of a database, of a schema, or that depend on another
//! partitions partition trees, and the foreign keys that reach through them
//! routines   by name, and what needs them or is needed by them
//! search     relations by any of their names and parts, and those that use another
//! ```

mod entry;
mod mention;
mod index;
mod lack;
mod coverage;
mod find;
mod list;
mod partitions;
mod publications;
mod routines;
mod search;
mod superseded;

#[cfg(test)]
mod tests;

pub use entry::{Entry, Object};
pub use index::default_oid;
pub use lack::{Lack, Lacks, Wanted};
pub use mention::Mention;
pub use search::Name;
pub(crate) use superseded::Superseded;

use catalog::{ClusterVersion, Descriptor, DescriptorKind, rights};
use coverage::Coverage;
use datum::{EnumTypes, TypeId};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use index::{Index, Key};
use kv::Timestamp;
use std::sync::Arc;

/// The loaded descriptors of one version. Dropped ones are left out.
#[derive(Clone, Default)]
pub struct CatalogSnapshot {
    /// The catalog's version (`catalog::reserved::catalog_version_key`).
    pub version: u64,
    /// This version was in force then, and maybe before.
    pub loaded_at: Timestamp,
    /// It holds changes of a transaction that has not committed: plans made over it are not for other sessions.
    pub uncommitted: bool,
    /// The version of the newer catalog whose roles, owners and grants it has taken over.
    pub privileges_version: Option<u64>,
    /// Empty, except in a catalog of the past.
    pub(crate) superseded: Arc<Superseded>,
    pub(crate) history: Option<Arc<History>>,
    /// Says which features may be used: see `catalog::version`.
    pub cluster_version: ClusterVersion,
    by_id: OrdMap<u32, Entry>,
    index: Index,
    /// By database.
    enums: OrdMap<u32, Enums>,
    coverage: Coverage,
    /// The database in which its user works: ids of other databases mean nothing to that user.
    home: Option<u32>,
    lacks: Option<Lacks>,
}

/// The two catalogs from which one for reading the past is made. A role needs its privileges in both.
pub struct History {
    /// As it was stored, with the roles, grants and policies of its time.
    pub then: CatalogSnapshot,
    /// It has loaded every object of `then` that still exists.
    pub present: CatalogSnapshot,
}

impl History {
    /// Whether a column of `then` is gone from a table that still exists.
    pub fn has_dropped(&self, table_id: u32, column_id: u32) -> bool {
        let table = self.present.table(table_id);
        table.is_some_and(|table| table.descriptor.column(column_id).is_none_or(|column| !column.is_public()))
    }
}

/// The members of a database's enum types, as values are read by them.
#[derive(Clone, Default)]
struct Enums {
    types: EnumTypes,
    /// Replaced when one of the types changes or goes.
    stamp: Arc<()>,
}

impl CatalogSnapshot {
    /// A catalog that consists of these descriptors, and so lacks nothing.
    pub fn new(version: u64, descriptors: impl IntoIterator<Item = Descriptor>) -> CatalogSnapshot {
        let mut out = CatalogSnapshot { version, ..CatalogSnapshot::default() };
        out.add_loaded(rights::predefined::descriptors().chain(descriptors));
        out
    }

    /// `None` unless this is a catalog of the past that has been superseded.
    pub fn history(&self) -> Option<&History> {
        self.history.as_deref()
    }

    /// Adds or replaces a descriptor.
    pub fn put(&mut self, descriptor: Descriptor) {
        let since = self.loaded(descriptor.id).map_or(Timestamp::ZERO, |old| old.since);
        self.put_since(descriptor, since);
    }

    fn put_since(&mut self, descriptor: Descriptor, since: Timestamp) {
        // A new view is no reason to move the readers of its tables.
        let old = self.by_id.get(&descriptor.id).filter(|old| old.only_gains_views(&descriptor));
        let since = old.map_or(since, |old| old.since);
        match descriptor.kind {
            Some(DescriptorKind::Cluster(cluster)) => self.cluster_version = cluster.into(),
            _ => self.replace(descriptor.id, Entry::new(descriptor, since)),
        }
    }

    /// Removes an object.
    pub fn remove(&mut self, id: u32) {
        self.replace(id, None);
    }

    /// Moves a snapshot that was derived from `old` on to `new`, at the cost of their difference. It keeps its own state of the objects
    /// that `keep` names.
    pub fn follow(&mut self, old: &CatalogSnapshot, new: &CatalogSnapshot, keep: impl Fn(u32) -> bool) {
        for difference in old.by_id.diff(&new.by_id) {
            let (id, entry) = match difference {
                DiffItem::Add(id, entry) | DiffItem::Update { new: (id, entry), .. } => (*id, Some(entry)),
                DiffItem::Remove(id, _) => (*id, None),
            };
            if !keep(id) {
                self.replace(id, entry.cloned());
            }
        }

        let CatalogSnapshot { by_id, index, enums, uncommitted, home, lacks, .. } = std::mem::take(self);
        *self = CatalogSnapshot { by_id, index, enums, uncommitted, home, lacks, ..new.clone() };
    }

    fn replace(&mut self, id: u32, new: Option<Entry>) {
        let old = match &new {
            Some(entry) => self.by_id.insert(id, entry.clone()),
            None => self.by_id.remove(&id),
        };
        self.index.replace(id, old.as_ref(), new.as_ref());

        if let Some(Object::Enum(ty)) = old.as_ref().map(|entry| &entry.object)
            && let Some(enums) = self.enums.get_mut(&ty.database_id)
        {
            enums.types.remove(TypeId(id));
            enums.stamp = Arc::default();
            if self.index.ids(Key::EnumsOf(ty.database_id)).next().is_none()
                && !enums.types.has_search_objects()
            {
                self.enums.remove(&ty.database_id);
            }
        }
        if let Some(Object::Enum(ty)) = new.as_ref().map(|entry| &entry.object) {
            let enums = self.enums.entry(ty.database_id).or_default();
            enums.types.define(TypeId(id), ty.catalog_type(id));
        }

        let [old, new] = [&old, &new].map(|entry| match entry.as_ref().map(|entry| &entry.object) {
            Some(Object::Database(database)) => &database.search_objects[..],
            _ => &[],
        });
        if old != new {
            self.enums.entry(id).or_default().types.set_search_objects(catalog::search::ready(new));
        }
    }

    /// The sequence of a column belongs to the table's owner. Release 0.1 left it behind when a table changed hands.
    fn align_sequence_owner(&mut self, id: u32) {
        let Some(Object::Sequence(sequence)) = self.loaded(id).map(|entry| &entry.object) else { return };
        let Some(Object::Table(table)) = self.loaded(sequence.owned_by_table).map(|e| &e.object) else {
            return;
        };

        let owner = table.owner;
        if owner != sequence.owner
            && let Some(Entry { object: Object::Sequence(sequence), .. }) = self.by_id.get_mut(&id)
        {
            Arc::make_mut(sequence).owner = owner;
        }
    }

    /// The object with this id if it is in memory. `None` does not say that it does not exist.
    pub fn loaded(&self, id: u32) -> Option<&Entry> {
        self.by_id.get(&id)
    }

    /// What is in memory.
    pub fn all_loaded(&self) -> impl ExactSizeIterator<Item = &Entry> {
        self.by_id.values()
    }

    fn filed(&self, key: Key) -> impl Iterator<Item = &Entry> {
        self.index.ids(key).filter_map(|id| self.loaded(id))
    }
}
