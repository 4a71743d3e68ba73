//! Advances the counters of the catalog and of sequences after a repair that may have lost commits.
//!
//! A lost commit may have allocated an id under which rows survive in another range. If the id were allocated again, a new table or
//! column would show these rows. Ids that are part of keys therefore continue above the highest that any survivor stores. Finding those
//! within values would take a scan of all rows while the cluster is closed, so their counters only skip a fixed number.
//!
//! No router runs meanwhile (`control::repair`), so descriptors are written without leases or fences. Each transaction also writes the
//! epoch's number to a marker row, and a repeated repair thus skips nothing twice.

use crate::jobs::after_loss::pause_jobs_in_doubt;
use crate::lease::PreparedDetails;
use crate::{rows, slots};
use catalog::{Descriptor, DescriptorKind, SequenceDescriptor, reserved};
use datum::{TypeId, TypeKind, catalog_types::OBJECT_IDS_END, range_types::RANGE_IDS_END};
use futures::{StreamExt, future::BoxFuture};
use kv::{DomicileId, Key};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tables::error::SqlResult;
use tables::sequence;
use txn::{Db, Transaction, Verdict};

/// For object ids, the index ids of each table, and the versions of the catalog and of each descriptor. Range types need
/// object ids below 2^23, which leaves room for 31 repairs.
const IDS_SKIPPED: u32 = 1 << 18;
/// PostgreSQL lets a table add so many columns in its whole life. The 15 bits of `attnum` leave room for 20 repairs.
const COLUMNS_SKIPPED: u32 = 1_600;
/// A composite value stores a NULL for each skipped attribute before its last one.
const ATTRIBUTES_SKIPPED: u32 = 100;
const SEQUENCE_VALUES_SKIPPED_MAX: i128 = 1_000_000_000;
/// A sequence skips at most this fraction of its remaining values.
const SEQUENCE_SHARE_DIVISOR: i128 = 16;
const DOMICILES_AT_ONCE: usize = 16;
const DOMICILE_TIMEOUT: Duration = Duration::from_secs(30);

type Sequences = Vec<(u32, SequenceDescriptor)>;

/// The highest ids in the keys of all surviving replicas.
#[derive(Clone, Copy)]
pub struct StoredIds<'a> {
    pub object: u64,
    pub index_by_table: &'a BTreeMap<u32, u32>,
}

/// The cluster's epoch. It is constant for the life of a router.
///
/// # Errors
/// The system domicile cannot be read.
pub fn current(db: &Db) -> BoxFuture<'_, SqlResult<u64>> {
    Box::pin(async move { rows::counter_value(db.get(reserved::epoch_key()).await?.as_deref()) })
}

/// Records `epoch`, and advances the counters that are stored in the domiciles `at_risk`. Returns the domiciles whose sequences
/// are unavailable.
///
/// # Errors
/// The system domicile cannot be written; it is safe to call again.
pub fn advance<'a>(
    db: &'a Db,
    epoch: u64,
    at_risk: &'a BTreeSet<DomicileId>,
    stored: StoredIds<'a>,
) -> BoxFuture<'a, SqlResult<Vec<DomicileId>>> {
    Box::pin(async move {
        if current(db).await? < epoch {
            end_prepared_schema_changes(db).await?;
            pause_jobs_in_doubt(db).await?;
            slots::invalidate_after_repair(db).await?;
        }
        let work = |txn: Transaction| async move { advance_catalog(&txn, epoch, at_risk, stored).await };
        let descriptors = db.transact(Default::default(), work).await?;

        let mut by_domicile = BTreeMap::<DomicileId, Sequences>::new();
        for Descriptor { id, kind, .. } in descriptors {
            if let Some(DescriptorKind::Sequence(sequence)) = kind
                && !sequence.dropped
                && at_risk.contains(&DomicileId(sequence.domicile_id))
            {
                by_domicile.entry(DomicileId(sequence.domicile_id)).or_default().push((id, sequence));
            }
        }

        let calls: Vec<_> = by_domicile
            .into_iter()
            .map(|(domicile, all)| advance_domicile(db, epoch, domicile, all))
            .collect();
        let results: Vec<_> = futures::stream::iter(calls).buffered(DOMICILES_AT_ONCE).collect().await;
        Ok(results.into_iter().filter_map(Result::err).collect())
    })
}

/// Their intents would block the repair while no client can connect to end them, and their descriptors have the old counters.
async fn end_prepared_schema_changes(db: &Db) -> SqlResult<()> {
    db.finish_numbered(reserved::catalog_version_key()).await?;
    for entry in db.prepared_txns().await? {
        if PreparedDetails::of(&entry)?.change.is_some() && db.end_prepared(&entry, Verdict::RollBack).await?
        {
            tracing::warn!(name = entry.name, "a repair has rolled back a prepared schema change");
        }
    }
    Ok(())
}

/// Raises the marker row to `epoch`. Returns false if an earlier transaction has done so.
async fn mark(txn: &Transaction, marker: Key, epoch: u64) -> SqlResult<bool> {
    if rows::counter_value(txn.get(marker.clone()).await?.as_deref())? >= epoch {
        return Ok(false);
    }
    txn.put(marker, epoch.to_be_bytes().to_vec()).await?;
    Ok(true)
}

/// Returns all descriptors, as they were before.
async fn advance_catalog(
    txn: &Transaction,
    epoch: u64,
    at_risk: &BTreeSet<DomicileId>,
    stored: StoredIds<'_>,
) -> SqlResult<Vec<Descriptor>> {
    let descriptors = rows::read_all(txn).await?;
    if !mark(txn, reserved::epoch_key(), epoch).await? || !at_risk.contains(&DomicileId::SYSTEM) {
        return Ok(descriptors);
    }

    // The descriptors may be in another range than their counter, and have lost less.
    let object = descriptors
        .iter()
        .map(|descriptor| u64::from(counted_part(descriptor.id)))
        .fold(stored.object, u64::max);
    for (counter, highest) in [(reserved::id_counter_key(), object), (reserved::catalog_version_key(), 0)] {
        let value = rows::counter_value(txn.get(counter.clone()).await?.as_deref())?.max(highest);
        txn.put(counter, (value + u64::from(IDS_SKIPPED)).to_be_bytes().to_vec()).await?;
    }

    // Names, mentions and placement constraints stay as they are, so the rows that `rows::write` derives from them do too.
    for descriptor in &descriptors {
        let advanced = with_ids_skipped(descriptor.clone(), epoch, stored);
        txn.put(reserved::descriptor_key(descriptor.id), advanced.encode_to_vec()).await?;
    }
    Ok(descriptors)
}

/// The id of a type also encodes its kind, and that of a range type its subtype.
fn counted_part(id: u32) -> u32 {
    match TypeId(id).kind() {
        Some(TypeKind::Range | TypeKind::Multirange) => id % RANGE_IDS_END,
        _ => id % OBJECT_IDS_END,
    }
}

fn with_ids_skipped(mut descriptor: Descriptor, epoch: u64, stored: StoredIds<'_>) -> Descriptor {
    let highest_index = stored.index_by_table.get(&descriptor.id).copied().unwrap_or(0);
    descriptor.version += u64::from(IDS_SKIPPED);
    match &mut descriptor.kind {
        Some(DescriptorKind::Table(table)) if !table.is_plain_view() => {
            table.column_id_min = table.next_column_id.max(table.column_id_min) + COLUMNS_SKIPPED;
            table.next_index_id = table.next_index_id.max(highest_index) + IDS_SKIPPED;
            table.index_id_min = table.next_index_id;
        }
        Some(DescriptorKind::Enum(ty)) => match &mut ty.definition {
            Some(composite) if composite.next_column_id > 0 => composite.next_column_id += ATTRIBUTES_SKIPPED,
            Some(_) => {}
            // Bisection does not arrive at alternating highest and lowest digits, and a suffix keeps a place between its neighbours.
            None => ty.place_suffix = format!("~!~!{epoch}"),
        },
        _ => {}
    }
    descriptor
}

/// # Errors
/// Returns the domicile if its sequences were not advanced.
async fn advance_domicile(
    db: &Db,
    epoch: u64,
    domicile: DomicileId,
    sequences: Sequences,
) -> Result<(), DomicileId> {
    let sequences = &sequences;
    let work = |txn: Transaction| async move { advance_sequences(&txn, epoch, domicile, sequences).await };
    let error = match tokio::time::timeout(DOMICILE_TIMEOUT, db.transact(Default::default(), work)).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => error.to_string(),
        Err(error) => error.to_string(),
    };
    tracing::warn!(%domicile, error, "a repair cannot advance the sequences of a domicile");
    Err(domicile)
}

async fn advance_sequences(
    txn: &Transaction,
    epoch: u64,
    domicile: DomicileId,
    sequences: &Sequences,
) -> SqlResult<()> {
    if !mark(txn, reserved::setting_key(&format!("meridian.epoch.{}", domicile.0)), epoch).await? {
        return Ok(());
    }

    let keys: Vec<Key> = sequences.iter().map(|(id, descriptor)| sequence::key(*id, descriptor)).collect();
    let stored = txn.get_many(&keys).await?;
    for ((id, descriptor), row) in sequences.iter().zip(stored) {
        let (last, _) = sequence::position(descriptor, row.as_deref());
        txn.put(sequence::key(*id, descriptor), last_skipped(descriptor, last).to_be_bytes().to_vec())
            .await?;
    }
    Ok(())
}

/// The last value that a sequence skips if it stands at `last`.
fn last_skipped(sequence: &SequenceDescriptor, last: i64) -> i64 {
    let end = if sequence.increment > 0 { sequence.max } else { sequence.min };
    let increment = i128::from(sequence.increment);
    let remaining = (i128::from(end) - i128::from(last)).checked_div(increment).unwrap_or(0);

    let skipped = (remaining / SEQUENCE_SHARE_DIVISOR).clamp(0, SEQUENCE_VALUES_SKIPPED_MAX);
    i64::try_from(i128::from(last) + skipped * increment).expect("it lies between `last` and `end`")
}
