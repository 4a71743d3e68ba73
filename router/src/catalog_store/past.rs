//! The catalog of a time in the past, for AS OF SYSTEM TIME: what tables looked like then, with the privileges of now.

use super::editor;
use super::store::KvCatalogStore;
use crate::error::SqlResult;
use crate::policy::Reader;
use crate::snapshot::{CatalogSnapshot, Object};
use catalog::{Descriptor, DescriptorKind, reserved};
use kv::Timestamp;
use std::sync::Arc;
use txn::TxnOptions;

/// Catalogs of the past that are kept; the oldest is dropped first.
const KEPT_MAX: usize = 8;

/// Catalogs of the past, by their version and that of the catalog whose privileges they have.
#[derive(Default)]
pub(super) struct Past(Vec<((u64, u64), Arc<CatalogSnapshot>)>);

impl Past {
    fn get(&self, versions: (u64, u64)) -> Option<Arc<CatalogSnapshot>> {
        self.0.iter().find(|(v, _)| *v == versions).map(|(_, s)| s.clone())
    }
    fn keep(&mut self, versions: (u64, u64), snapshot: Arc<CatalogSnapshot>) {
        if self.0.len() >= KEPT_MAX {
            self.0.remove(0);
        }
        self.0.push((versions, snapshot));
    }
}

impl KvCatalogStore {
    /// The catalog that was in force at `at`; `present` if it was that one already.
    ///
    /// # Errors
    /// The system domicile cannot be read, or its versions of that time are gone.
    pub(super) async fn load_past(
        &self,
        present: Arc<CatalogSnapshot>,
        at: Timestamp,
    ) -> SqlResult<Arc<CatalogSnapshot>> {
        if at >= present.loaded_at {
            return Ok(present);
        }
        let txn = self.db.begin(TxnOptions {
            name: "catalog of the past".to_owned(),
            start: Some(at),
            follower_read: true,
            ..Default::default()
        });
        let counter = txn.get(reserved::catalog_version_key()).await?;
        let version = counter.map_or(Ok(0), |b| editor::counter_value(&b))?;
        if version == present.version {
            return Ok(present);
        }
        let versions = (version, present.version);
        if let Some(known) = self.past.lock().get(versions) {
            return Ok(known);
        }
        let (version, descriptors) = editor::load(&txn, false).await?;
        let mut snapshot = CatalogSnapshot::new(version, Timestamp::ZERO, descriptors);
        snapshot.take_privileges(&present);
        // Their code is that of the time too.
        self.policies.provide(&snapshot, Reader::Transaction(&txn)).await?;
        let snapshot = Arc::new(snapshot);
        self.past.lock().keep(versions, snapshot.clone());
        Ok(snapshot)
    }
}

impl CatalogSnapshot {
    /// Who was allowed to read then may not be now: roles, and owners and grants of what is still there, are those of `present`.
    pub(crate) fn take_privileges(&mut self, present: &CatalogSnapshot) {
        self.privileges_version = Some(present.version);
        let is_role = |e: &&crate::snapshot::Entry| matches!(e.object, Object::Role(_));
        let old: Vec<u32> = self.entries().filter(is_role).map(|e| e.id).collect();
        old.into_iter().for_each(|id| self.remove(id));
        let mut changed = Vec::new();
        for entry in present.entries() {
            let kind = match (&entry.object, self.entry(entry.id).map(|e| &e.object)) {
                (Object::Role(now), _) => DescriptorKind::Role((**now).clone()),
                (Object::Table(now), Some(Object::Table(then))) => {
                    let (owner, grants) = (now.owner, now.grants.clone());
                    DescriptorKind::Table(catalog::TableDescriptor { owner, grants, ..(**then).clone() })
                }
                (Object::Sequence(now), Some(Object::Sequence(then))) => {
                    let (owner, grants) = (now.owner, now.grants.clone());
                    DescriptorKind::Sequence(catalog::SequenceDescriptor {
                        owner,
                        grants,
                        ..(**then).clone()
                    })
                }
                (Object::Schema(now), Some(Object::Schema(then))) => {
                    let (owner, grants) = (now.owner, now.grants.clone());
                    DescriptorKind::Schema(catalog::SchemaDescriptor { owner, grants, ..(**then).clone() })
                }
                _ => continue,
            };
            let version = self.entry(entry.id).map_or(entry.version, |e| e.version);
            changed.push(Descriptor { version, ..Descriptor::new(entry.id, kind) });
        }
        changed.into_iter().for_each(|d| self.put(d));
    }
}
