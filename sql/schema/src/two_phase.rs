//! Which schema changes a prepared transaction can keep, and what it leaves to whoever ends it.

use crate::change::DescriptorChange;
use crate::cuts::{self, NewCuts};
use crate::lease::PreparedChange;
use crate::rows::locks::{Lock, TABLE_LOCKS};
use crate::transaction::SchemaTransaction;
use catalog::reserved::{self, JobIndex};
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, names};
use futures::future::BoxFuture;
use kv::{DomicileId, Key, Span, key};
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;
use txn::{Db, Transaction};

/// Whether a prepared transaction may keep a lock on these rows of the system: it then stops only changes of the same objects.
pub fn may_stay_locked(span: &Span) -> bool {
    let of_one_object = [
        reserved::descriptor_span(),
        names::all_span(),
        JobIndex::Fence.span(),
        key::table_span(DomicileId::SYSTEM, reserved::TABLE_POLICY_CODE),
    ];
    key::table_span(DomicileId::SYSTEM, TABLE_LOCKS).contains_span(span)
        || span.is_point() && of_one_object.iter().any(|rows| rows.contains_span(span))
}

impl SchemaTransaction {
    /// What the transaction has done that cannot be prepared. `catalog` has its edits.
    pub fn obstacle_to_prepare(&self, catalog: &CatalogSnapshot) -> Option<&'static str> {
        let changes = self.changes();
        let mut sides = changes.iter().flat_map(|change| change.before.iter().chain(&change.after));
        if sides.any(|side| is_temporary(side, catalog)) {
            return Some("has operated on temporary objects");
        }
        if !self.come_home.is_empty() || changes.iter().any(moves_domiciles) {
            return Some("has created or dropped a database, or changed where it lies");
        }
        // Such a job may fail, and COMMIT PREPARED must not.
        (!self.jobs.is_empty()).then_some("has left a job for after its commit")
    }

    /// Reads the names that the transaction has locked. Some of them get no row, and PREPARE keeps only what was read or written.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub fn read_locked_names<'a>(&'a self, txn: &'a Transaction) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let keys: Vec<Key> =
                self.held.iter().filter(|lock| matches!(lock, Lock::Name(_))).map(Lock::key).collect();
            txn.get_many(&keys).await?;
            Ok(())
        })
    }

    /// `None`: its commit leaves the catalog as it is.
    pub fn to_prepared(&self) -> Option<PreparedChange> {
        let changes = self.changes();
        let grouped_ids = NewCuts::of(&changes, &self.cuts, |_| false).grouped_ids();
        let job_ids = self.attached.live.iter().copied().collect();
        (!changes.is_empty()).then_some(PreparedChange { job_ids, grouped_ids })
    }

    /// Cuts the new indexes of a prepared transaction. Boundaries are values of rows, so they cannot wait in its entry.
    ///
    /// # Errors
    /// A range does not answer.
    pub fn cut_ahead<'a>(&'a self, db: &'a Db) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let keys = NewCuts::of(&self.changes(), &self.cuts, |_| false).into_keys();
            cuts::split(db, &keys).await
        })
    }
}

fn is_temporary(descriptor: &Descriptor, catalog: &CatalogSnapshot) -> bool {
    let schema_id = match &descriptor.kind {
        Some(DescriptorKind::Schema(schema)) => return schema.temporary.is_some(),
        Some(DescriptorKind::Table(table)) => table.schema_id,
        Some(DescriptorKind::Sequence(sequence)) => sequence.schema_id,
        Some(DescriptorKind::Enum(ty)) => ty.schema_id,
        Some(DescriptorKind::Routine(routine)) => routine.schema_id,
        _ => return false,
    };
    catalog.is_temporary(schema_id)
}

/// Every request is routed by the rows of domiciles, so no intent may rest on them.
fn moves_domiciles(change: &DescriptorChange) -> bool {
    let wanted = |database: &DatabaseDescriptor| {
        let homes = database.homes().into_iter().map(|home| database.domicile(home, 0));
        (database.dropped, database.stores_advisory_locks, homes.collect::<Vec<_>>())
    };
    let [before, after] = [&change.before, &change.after].map(|side| match side.as_ref()?.kind.as_ref()? {
        DescriptorKind::Database(database) => Some(wanted(database)),
        _ => None,
    });
    before != after
}
