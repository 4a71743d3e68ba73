//! Which parts of the catalog a snapshot holds.
//!
//! ```text
//! closed    only the database's own descriptor
//! partial   its outline (schemas, types, routines, policy modules), and some of its relations
//! whole     everything
//! ```
//! Only the gaps are recorded, so a database or schema that is put into a snapshot as a new one is whole.

use super::CatalogSnapshot;
use super::entry::{Entry, Object};
use super::index::Key;
use super::lack::{Lack, Lacks};
use super::mention::Mention;
use crate::error::SqlResult;
use catalog::{Descriptor, DescriptorKind, reserved};
use imbl::{OrdMap, OrdSet};
use kv::Timestamp;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Names and ids that are remembered as absent, and mentions as loaded. All are forgotten when there are more.
const ABSENT_MAX: usize = 50_000;

#[derive(Clone, Default)]
pub(super) struct Coverage {
    closed: OrdSet<u32>,
    partial: OrdMap<u32, Partial>,
    /// Loaded names and ids. They stay answered when a transaction drops or renames their object in its own snapshot.
    present: OrdSet<Lack>,
    absent: OrdSet<Lack>,
    /// All objects with these mentions are loaded. Changes keep that true, and evictions do not.
    mentions: OrdSet<Mention>,
    /// The databases whose objects were listed since the last eviction.
    listed: Arc<Mutex<BTreeSet<u32>>>,
}

#[derive(Clone, Default)]
struct Partial {
    /// The schemas that may have more relations than are loaded.
    schemas: OrdSet<u32>,
    /// None of these relations has changed since.
    since: Timestamp,
}

/// What the users of a snapshot call.
impl CatalogSnapshot {
    /// The same catalog for somebody who works in one database.
    pub fn within(&self, database: u32) -> CatalogSnapshot {
        CatalogSnapshot { home: Some(database), ..self.clone() }
    }

    /// The same catalog, which notes in `lacks` what it cannot answer.
    pub fn noting(&self, lacks: &Lacks) -> CatalogSnapshot {
        CatalogSnapshot { lacks: Some(lacks.clone()), ..self.clone() }
    }

    /// Where it notes them.
    pub fn lacks(&self) -> Lacks {
        self.lacks.clone().unwrap_or_default()
    }

    /// # Errors
    /// As [`Lacks::check`].
    pub fn check_answered(&self) -> SqlResult<()> {
        self.lacks.as_ref().map_or(Ok(()), Lacks::check)
    }

    pub fn covers(&self, part: &Lack) -> bool {
        let Coverage { closed, partial, present, absent, mentions, .. } = &self.coverage;
        let is_known = || present.contains(part) || absent.contains(part);
        match part {
            Lack::Outline(database) => !closed.contains(database),
            Lack::Database(database) => !closed.contains(database) && !partial.contains_key(database),
            Lack::Relation { database, schema, .. } => {
                self.covers_schema(*database, *schema) || !closed.contains(database) && is_known()
            }
            Lack::Object(id) => {
                *id < reserved::FIRST_USER_ID
                    || self.by_id.contains_key(id)
                    || closed.is_empty() && partial.is_empty()
                    || self.home.is_some_and(|home| self.covers(&Lack::Database(home)))
                    || is_known()
            }
            Lack::Mention(mention) => {
                self.covers(&Lack::Database(mention.database)) || mentions.contains(mention)
            }
        }
    }

    pub(super) fn covers_schema(&self, database: u32, schema: u32) -> bool {
        !self.coverage.closed.contains(&database)
            && self.coverage.partial.get(&database).is_none_or(|partial| !partial.schemas.contains(&schema))
    }

    /// Says that an answer depends on this part, and notes the lack if it is not loaded.
    pub fn need(&self, part: Lack) {
        if let Lack::Database(database) = part {
            self.coverage.listed.lock().insert(database);
        }
        if self.covers(&part) {
            return;
        }

        match &self.lacks {
            Some(lacks) => lacks.note(part, self.home),
            None => tracing::error!(?part, "a part of the catalog was used without being loaded"),
        }
    }
}

/// What the cache calls.
impl CatalogSnapshot {
    /// Forgets what a database holds.
    pub fn close(&mut self, database: u32) {
        for id in self.index.ids(Key::InDatabase(database)).collect::<Vec<_>>() {
            self.unload(id);
        }
        self.coverage.mentions.clear();
        self.coverage.partial.remove(&database);
        self.coverage.closed.insert(database);
    }

    /// Records that the outline of a database is being added. It was read at `loaded_at` or before.
    pub fn open(&mut self, database: u32, schemas: &[u32]) {
        if self.coverage.closed.remove(&database).is_some() {
            let partial = Partial { schemas: schemas.iter().copied().collect(), since: self.loaded_at };
            self.coverage.partial.insert(database, partial);
        }
    }

    /// Adds stored descriptors of this version, except those that are there and those of closed databases.
    pub fn add_loaded(&mut self, descriptors: impl IntoIterator<Item = Descriptor>) {
        let mut added = Vec::new();
        for descriptor in descriptors {
            if self.loaded(descriptor.id).is_none() {
                let partial = Self::database_of(&descriptor).and_then(|id| self.coverage.partial.get(&id));
                let since = partial.map_or(self.loaded_at, |partial| partial.since);
                added.push(descriptor.id);
                self.admit(descriptor, since);
            }
        }
        added.into_iter().for_each(|id| self.align_sequence_owner(id));
    }

    /// Records that all there is of a part has been added.
    pub fn mark_loaded(&mut self, part: Lack) {
        match part {
            Lack::Database(database) => drop(self.coverage.partial.remove(&database)),
            Lack::Outline(_) => {}
            Lack::Relation { database, .. } | Lack::Mention(Mention { database, .. })
                if self.coverage.closed.contains(&database) => {}
            Lack::Mention(mention) => {
                if self.coverage.mentions.len() >= ABSENT_MAX {
                    self.coverage.mentions.clear();
                }
                self.coverage.mentions.insert(mention);
            }
            Lack::Relation { .. } | Lack::Object(_) => {
                if self.coverage.absent.len() >= ABSENT_MAX {
                    self.coverage.absent.clear();
                }
                if !self.covers(&part) {
                    self.coverage.absent.insert(part);
                }
            }
        }
    }

    /// Takes in a change that has committed at `since` or before. `None`: the descriptor is gone.
    pub fn apply(&mut self, id: u32, descriptor: Option<Descriptor>, since: Timestamp) {
        let known = self.loaded(id).map(parts_of).unwrap_or_default();
        known.iter().for_each(|part| drop(self.coverage.present.remove(part)));
        match descriptor {
            Some(descriptor) => self.admit(descriptor, since),
            None => self.remove(id),
        }

        if self.loaded(id).is_none() {
            self.coverage.closed.remove(&id);
            self.coverage.partial.remove(&id);
        }
    }

    /// The database that holds the object of a descriptor.
    pub fn database_of(descriptor: &Descriptor) -> Option<u32> {
        match descriptor.kind.as_ref()? {
            DescriptorKind::Schema(d) => Some(d.database_id),
            DescriptorKind::Table(d) => Some(d.database_id),
            DescriptorKind::Sequence(d) => Some(d.database_id),
            DescriptorKind::Enum(d) => Some(d.database_id),
            DescriptorKind::PolicyModule(d) => Some(d.database_id),
            DescriptorKind::Routine(d) => Some(d.database_id),
            DescriptorKind::Database(_) | DescriptorKind::Role(_) | DescriptorKind::Cluster(_) => None,
        }
    }

    fn admit(&mut self, descriptor: Descriptor, since: Timestamp) {
        let (id, database) = (descriptor.id, Self::database_of(&descriptor));
        let is_closed = database.is_some_and(|database| self.coverage.closed.contains(&database));
        if is_closed {
            // What was absent may exist now.
            let parts = Entry::new(descriptor, since).as_ref().map(parts_of).unwrap_or_default();
            parts.iter().for_each(|part| drop(self.coverage.absent.remove(part)));
            return;
        }

        self.put_since(descriptor, since);
        if database.is_some_and(|database| self.coverage.partial.contains_key(&database)) {
            self.mark_present(id);
        }
    }

    fn mark_present(&mut self, id: u32) {
        let parts = self.loaded(id).map(parts_of).unwrap_or_default();
        self.coverage.present.extend(parts);
    }

    fn unload(&mut self, id: u32) {
        for part in self.loaded(id).map(parts_of).unwrap_or_default() {
            self.coverage.present.remove(&part);
            self.coverage.absent.remove(&part);
        }
        self.remove(id);
    }

    /// Forgets what nobody has used since the last call. A database in use with at most `small` objects stays as it is.
    pub fn evict(&mut self, small: usize) {
        let listed = std::mem::take(&mut *self.coverage.listed.lock());
        for database in self.index.ids(Key::Databases).collect::<Vec<_>>() {
            let (used, unused): (Vec<Entry>, Vec<Entry>) =
                self.filed(Key::InDatabase(database)).cloned().partition(Entry::take_use);
            if listed.contains(&database) {
                continue;
            }

            if used.is_empty() {
                self.close(database);
            } else if used.len() + unused.len() > small {
                unused
                    .iter()
                    .filter(|entry| entry.is_relation())
                    .for_each(|entry| self.evict_relation(entry));
                used.iter().for_each(|entry| self.mark_present(entry.id));
            }
        }
    }

    fn evict_relation(&mut self, entry: &Entry) {
        let ((database, schema), _) = entry.place();
        let partial = self.coverage.partial.entry(database).or_default();
        partial.schemas.insert(schema);
        partial.since.forward(entry.since);
        self.coverage.mentions.clear();
        self.unload(entry.id);
    }
}

/// The look-ups that an entry answers.
fn parts_of(entry: &Entry) -> Vec<Lack> {
    let mut parts = vec![Lack::Object(entry.id)];
    if let Object::Table(_) | Object::Sequence(_) = entry.object {
        let ((database, schema), _) = entry.place();
        parts.extend(entry.names().map(|name| Lack::Relation { database, schema, name: name.into() }));
    }
    parts
}
