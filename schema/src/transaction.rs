//! What an open transaction has done to the catalog. Nothing of it is stored before the commit.
//!
//! All parts are persistent collections, so a savepoint is a clone and a statement costs what it changes.

use crate::change::DescriptorChange;
use crate::rows::locks::{self, Lock};
use catalog::job::Job;
use catalog::{Descriptor, reserved};
use imbl::{OrdMap, OrdSet};
use prost::Message;
use std::sync::Arc;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;
use txn::Transaction;

/// See the module. The session owns it.
#[derive(Clone, Default)]
pub struct SchemaTransaction {
    /// The private descriptors; `None`: the row is to be removed.
    edits: OrdMap<u32, Option<Arc<Descriptor>>>,
    /// The stored descriptors that they replace.
    bases: OrdMap<u32, Arc<Descriptor>>,
    view: Option<View>,
    /// The jobs that begin after the commit, by id, which is their order.
    pub(crate) jobs: OrdMap<u64, Arc<Job>>,
    /// The objects that it has made: nobody else can see them yet.
    pub(crate) created: OrdSet<u32>,
    pub(crate) held: OrdSet<Lock>,
    /// Databases whose rows must not have copies in other regions any more when the client hears that it is done.
    pub come_home: OrdSet<u32>,
}

/// A committed catalog, and the same with the edits.
#[derive(Clone)]
struct View {
    committed: Arc<CatalogSnapshot>,
    edited: Arc<CatalogSnapshot>,
}

impl SchemaTransaction {
    pub fn has_changes(&self) -> bool {
        !self.edits.is_empty() || !self.jobs.is_empty()
    }

    pub fn has_made(&self, id: u32) -> bool {
        self.created.contains(&id)
    }

    pub fn has_changed(&self, id: u32) -> bool {
        self.edits.contains_key(&id)
    }

    /// The catalog as the transaction sees it: its own descriptors, and all others as in `committed`.
    pub fn view(&mut self, committed: &Arc<CatalogSnapshot>) -> Arc<CatalogSnapshot> {
        let Some(view) = self.view.as_mut().filter(|_| !self.edits.is_empty()) else {
            return committed.clone();
        };
        if !Arc::ptr_eq(&view.committed, committed) {
            Arc::make_mut(&mut view.edited)
                .follow(&view.committed, committed, |id| self.edits.contains_key(&id));
            view.committed = committed.clone();
        }
        view.edited.clone()
    }

    pub(crate) fn set_view(&mut self, committed: Arc<CatalogSnapshot>, edited: Arc<CatalogSnapshot>) {
        self.view = Some(View { committed, edited });
    }

    /// The committed catalog below one that `view` has returned last.
    pub(crate) fn committed_below(&self, seen: &Arc<CatalogSnapshot>) -> Arc<CatalogSnapshot> {
        self.view.as_ref().filter(|_| seen.uncommitted).map_or(seen, |view| &view.committed).clone()
    }

    /// The stored descriptor that the commit will replace.
    pub fn stored(&self, id: u32) -> Option<&Descriptor> {
        self.bases.get(&id).map(Arc::as_ref)
    }

    /// Notes what is stored of a locked object, unless a newer version is known.
    pub fn move_base(&mut self, stored: Descriptor) {
        if self.stored(stored.id).is_none_or(|known| known.version < stored.version) {
            self.bases.insert(stored.id, Arc::new(stored));
        }
    }

    pub(crate) fn edit(&mut self, id: u32, descriptor: Option<Descriptor>) {
        self.edits.insert(id, descriptor.map(Arc::new));
    }

    /// What the commit would write of one object.
    pub fn change(&self, id: u32) -> Option<DescriptorChange> {
        let mut after = self.edits.get(&id)?.as_deref().cloned().map(Descriptor::into_stored);
        let before = self.stored(id).cloned();
        if let (Some(before), Some(after)) = (&before, &mut after) {
            after.version = after.version.max(before.version + 1);
        }
        (before.is_some() || after.is_some()).then_some(DescriptorChange { id, before, after })
    }

    pub fn changes(&self) -> Vec<DescriptorChange> {
        self.edits.keys().filter_map(|id| self.change(*id)).collect()
    }

    pub fn jobs(&self) -> Vec<Job> {
        self.jobs.values().map(|job| (**job).clone()).collect()
    }

    /// Buffers the rows of the jobs and the marks of the locks, and returns what is left to publish.
    ///
    /// # Errors
    /// As writes of the transaction.
    pub async fn prepare_commit(&self, txn: &Transaction) -> SqlResult<Vec<DescriptorChange>> {
        for job in self.jobs() {
            txn.put(reserved::job_key(job.id), job.encode_to_vec()).await?;
        }
        for lock in self.held.iter().cloned().collect::<Vec<_>>() {
            locks::mark(txn, &lock).await?;
        }
        Ok(self.changes())
    }
}
