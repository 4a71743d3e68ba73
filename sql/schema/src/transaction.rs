//! What an open transaction has done to the catalog. Nothing of it is stored before the commit.
//!
//! All parts are persistent collections, so a savepoint is a clone and a statement costs what it changes.

use crate::attachments::Attachments;
use crate::change::DescriptorChange;
use crate::publish::{DeferredLocks, Manner};
use crate::rows::locks::{self, Lock};
use catalog::job::Job;
use catalog::trigger::Trigger;
use catalog::view::FillSources;
use catalog::{Descriptor, DescriptorKind, Feature, TableDescriptor, reserved};
use futures::future::BoxFuture;
use imbl::{OrdMap, OrdSet};
use kv::request::WaitPolicy;
use prost::Message;
use std::sync::Arc;
use tables::error::SqlResult;
use tables::sequence::{self, alter::move_counter};
use tables::snapshot::CatalogSnapshot;
use txn::{Db, Transaction};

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
    /// Its edits are all the first step of a detached job, which waits for the users of the old descriptors itself.
    pub(crate) only_begins_job: bool,
    /// The objects that it has made: nobody else can see them yet.
    pub(crate) created: OrdSet<u32>,
    pub(crate) held: OrdSet<Lock>,
    pub(crate) deferred: Option<DeferredLocks>,
    pub(crate) attached: Attachments,
    /// Databases whose rows must not have copies in other regions any more when the client hears that it is done.
    pub come_home: OrdSet<u32>,
    /// The domiciles to which the commit moves edited sequences, by id. Until then the transaction shares their counters with others.
    pub(crate) sequence_moves: OrdMap<u32, u32>,
    /// Where ranges of the changed tables are to begin after the commit.
    pub cuts: OrdSet<kv::Key>,
    /// `Transaction::logged_count` when it last changed the publications.
    pub(crate) logged_before_publications: u64,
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

    pub fn deferred_locks(&self) -> Option<&DeferredLocks> {
        self.deferred.as_ref()
    }

    pub fn has_made(&self, id: u32) -> bool {
        self.created.contains(&id)
    }

    pub fn has_changed(&self, id: u32) -> bool {
        self.edits.contains_key(&id)
    }

    /// Whether the transaction has dropped the object, or changed it in a way that its writers would notice.
    pub fn stops_writers_of(&self, id: u32) -> bool {
        self.change(id).is_some_and(|change| crate::publish::stops_writers(&change))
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
        self.only_begins_job = false;
    }

    /// Records the sources of a materialized view that the transaction has just filled, and therefore has edited and locked.
    pub fn record_fill(&mut self, id: u32, sources: FillSources) {
        let (Some(view), Some(Some(own))) = (&mut self.view, self.edits.get_mut(&id)) else { return };
        if view.edited.cluster_version.allows(tables::residency::CHECKED_COPIES)
            && let Some(DescriptorKind::Table(table)) = &mut Arc::make_mut(own).kind
            && let Some(definition) = &mut table.view
        {
            definition.filled_from = Some(Box::new(sources));
            Arc::make_mut(&mut view.edited).put((**own).clone());
        }
    }

    /// How the commit publishes the edits.
    pub fn manner(&self) -> Manner {
        if self.only_begins_job && self.sequence_moves.is_empty() { Manner::Announce } else { Manner::Switch }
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

    pub(crate) fn awaited_job_ids(&self) -> Vec<u64> {
        self.jobs.values().filter(|job| job.is_awaited()).map(|job| job.id).collect()
    }

    /// Buffers the rows of the jobs and the marks of the locks, and returns what is left to publish.
    ///
    /// # Errors
    /// As writes of the transaction.
    pub fn prepare_commit<'a>(
        &'a mut self,
        txn: &'a Transaction,
    ) -> BoxFuture<'a, SqlResult<Vec<DescriptorChange>>> {
        Box::pin(async move {
            txn.forget_reads(self.exclusive_spans());
            self.commit_attached(txn).await?;
            for job in self.jobs() {
                txn.put(reserved::job_key(job.id), job.encode_to_vec()).await?;
            }
            for lock in self.held.iter().cloned().collect::<Vec<_>>() {
                locks::mark(txn, &lock).await?;
            }

            let mut changes = self.changes();
            for change in &mut changes {
                if let Some(domicile_id) = self.sequence_moves.get(&change.id).copied() {
                    Box::pin(move_sequence(txn, change, domicile_id)).await?;
                }
            }
            Ok(changes)
        })
    }

    /// The tables that the transaction has made or holds. Proving them unchanged would be needless, and could outlast the fence.
    /// A hold begins with a refresh, and the commit fails if its job has been taken back.
    fn exclusive_spans(&self) -> Vec<kv::Span> {
        let mut spans = Vec::new();
        for DescriptorChange { id, before, after } in self.changes() {
            if before.is_none() || self.attached.held.contains(&id) {
                let tables = before.iter().chain(&after).filter_map(Descriptor::table);
                spans.extend(
                    tables.flat_map(TableDescriptor::domiciles).map(|home| kv::key::table_span(home, id)),
                );
            }
        }
        spans
    }
}

/// Attached jobs change the stored descriptors while the transaction is open.
impl SchemaTransaction {
    pub(crate) fn stored_table(&self, id: u32) -> Option<&TableDescriptor> {
        self.stored(id)?.table()
    }

    /// Whether the transaction has altered a table that others may still write.
    pub fn must_hold(&self, id: u32, view: &CatalogSnapshot) -> bool {
        let (Some(stored), Some(own)) = (self.stored_table(id), view.table(id)) else { return false };
        let own = &*own.descriptor;
        view.cluster_version.allows(Feature::IndependentChanges)
            && !self.attached.held.contains(&id)
            && !view.is_temporary(own.schema_id)
            && !own.is_plain_view()
            && (stored.name != own.name
                || stored.foreign_keys != own.foreign_keys
                || triggers(stored).ne(triggers(own))
                || stored.shape() != own.shape())
    }

    /// Goes back to a savepoint. `take_back_abandoned` then removes the scaffolds of later statements.
    pub fn roll_back_to(&mut self, savepoint: &SchemaTransaction) {
        let attached = self.attached.rolled_back_to(&savepoint.attached);
        *self = SchemaTransaction { attached, ..savepoint.clone() };
    }

    /// Forgets all changes, and waits until their scaffolds are gone.
    pub fn roll_back(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let attached = std::mem::take(self).attached.rolled_back_to(&Attachments::default());
            attached.take_back_abandoned().await;
        })
    }

    /// Waits until the scaffolds of failed and undone statements are gone.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn take_back_abandoned(&mut self, db: &Db) -> SqlResult<()> {
        if !self.attached.take_back_abandoned().await {
            return Ok(());
        }
        self.follow_stored(db, &self.scaffolded()).await
    }

    /// The changed tables on which jobs have worked.
    fn scaffolded(&self) -> Vec<u32> {
        self.attached.tables().into_iter().filter(|id| self.has_changed(*id)).collect()
    }

    pub(crate) async fn follow_stored(&mut self, db: &Db, ids: &[u32]) -> SqlResult<()> {
        let stored = crate::rows::read(&db.begin(Default::default()), ids).await?;
        stored.into_iter().flatten().for_each(|stored| self.follow(stored));
        Ok(())
    }

    /// Takes a newer base. Rows and entries may carry the ids that it has given out, so the private table skips them.
    fn follow(&mut self, stored: Descriptor) {
        // After a lost lock another transaction may have changed more. The old base then makes the commit fail.
        if self.stored_table(stored.id).map(without_scaffolding) != stored.table().map(without_scaffolding) {
            return;
        }

        let known = self.stored_table(stored.id).map(|known| known.referenced_by.clone()).unwrap_or_default();
        if let Some(base) = stored.table()
            && let Some(Some(own)) = self.edits.get_mut(&stored.id)
            && let Some(DescriptorKind::Table(own)) = &mut Arc::make_mut(own).kind
        {
            own.next_column_id = own.next_column_id.max(base.next_column_id);
            own.next_index_id = own.next_index_id.max(base.next_index_id);
            own.referenced_by.extend(
                base.referenced_by
                    .iter()
                    .filter(|id| !known.contains(id) && !own.referenced_by.contains(id))
                    .collect::<Vec<_>>(),
            );
        }
        if let (Some(view), Some(Some(own))) = (&mut self.view, self.edits.get(&stored.id)) {
            Arc::make_mut(&mut view.edited).put((**own).clone());
        }
        self.move_base(stored);
    }

    async fn commit_attached(&mut self, txn: &Transaction) -> SqlResult<()> {
        // A job that is still being taken back must not move these descriptors any more.
        let ids = self.scaffolded();
        let keys: Vec<_> = ids.iter().map(|id| reserved::descriptor_key(*id)).collect();
        for (id, row) in ids.into_iter().zip(txn.get_many_for_update(&keys, WaitPolicy::Block).await?) {
            if let Some(bytes) = row.value {
                self.follow(Descriptor::decode_checked(id, &bytes)?);
            }
        }
        self.attached.succeed_in(txn).await
    }
}

/// Sets the domicile of a sequence. The publisher moves the counter of a stored one, after it has waited for its users.
async fn move_sequence(txn: &Transaction, change: &mut DescriptorChange, domicile_id: u32) -> SqlResult<()> {
    let Some(Descriptor { kind: Some(DescriptorKind::Sequence(new)), .. }) = &mut change.after else {
        return Ok(());
    };
    if new.dropped || new.domicile_id == domicile_id {
        return Ok(());
    }

    let old = new.clone();
    new.domicile_id = domicile_id;
    if change.before.is_none() {
        move_counter(txn, change.id, &old, sequence::key(change.id, new)).await?;
    }
    Ok(())
}

/// The triggers of a table as its writers see them.
fn triggers(table: &TableDescriptor) -> impl Iterator<Item = Trigger> {
    table.triggers.iter().map(|trigger| Trigger { comment: None, ..trigger.clone() })
}

pub(crate) fn without_scaffolding(table: &TableDescriptor) -> TableDescriptor {
    let mut bare = TableDescriptor { next_column_id: 0, next_index_id: 0, ..table.clone() };
    bare.remove_scaffolds(|_| true);
    (bare.referenced_by, bare.job_ids, bare.unproven_not_null) = Default::default();
    bare
}
