//! Collects one range up to the horizon of a purge, at its leaseholder.
//!
//! Transactions come first. An intent may turn out to be a deletion from before the horizon, and markers and records hold keys.

use super::step::{PurgeStep, Task};
use crate::{
    evaluate::record,
    execute::RangeReplica,
    mvcc::{MvccError, markers::old_markers},
    node::{Inner, Slot, remains::records_of},
    replica::state::LocalState,
    seam::{StateReader, StoreError},
};
use kv::{Key, KvError, RangeDescriptor, Span, Timestamp, TxnId, command::Keyspace, mvcc::LockRecord};
use kv_client::holds::Held;
use proto::wire::CollectedReplica;
use runtime::background::Class;
use std::collections::BTreeMap;

/// Transactions whose intents one attempt resolves, and records that are read at a time.
const HOLDERS_MAX: usize = 1_000;
const RECORDS_MAX: usize = 10_000;

/// The intents, markers and records that transactions from before the horizon have left in a range.
#[derive(Default)]
struct Remains {
    exist: bool,
    /// The start of each transaction with an intent that its record decides.
    holders: BTreeMap<TxnId, Timestamp>,
}

/// Returns the log position from which the range is clean, or `None` while an old transaction is in the way.
/// The caller has checked that neither `--collect-after` nor a hold protects the time before the horizon.
///
/// # Errors
/// The replica is not the leaseholder, or its range has changed meanwhile. The call can be repeated.
pub(super) async fn collect_range(
    cell: &Inner,
    slot: &Slot,
    task: &Task,
    held: &Held,
) -> Result<Option<CollectedReplica>, KvError> {
    // Only the leaseholder is sure to have applied every write.
    let replica: &dyn RangeReplica = &*slot.replica;
    replica.acquire_lease(cell.config.clock.now().to_timestamp()).await?;
    let range = replica.descriptor();

    if task.runs(PurgeStep::Records) && !finish_transactions(cell, slot, task.horizon).await? {
        return Ok(None);
    }
    if task.runs(PurgeStep::Collect) {
        cell.collect_versions(slot, held).await?;
    }

    // The stored index is written together with the deletions, and the one in memory after them.
    let (state, range_id) = (cell.config.state.clone(), range.id());
    let stored = cell.config.blocking.run(move || LocalState::load(&*state.snapshot(), range_id)).await;
    let stored = stored.map_err(|error| KvError::unavailable(error.to_string()))?;
    match stored.filter(|stored| stored.descriptor.generation == range.generation) {
        Some(stored) => Ok(Some(CollectedReplica {
            range_id: range.range_id,
            store_id: cell.config.store_id.0,
            generation: range.generation,
            index: stored.applied.log_id().index,
        })),
        None => Err(KvError::unavailable(format!("range {range_id} has changed meanwhile"))),
    }
}

/// Cleans up after the old transactions that have ended, and returns whether nothing is left of any.
async fn finish_transactions(cell: &Inner, slot: &Slot, horizon: Timestamp) -> Result<bool, KvError> {
    let remains = find_remains(cell, slot, horizon).await?;
    if !remains.exist {
        return Ok(true);
    }

    cell.collect_locks(slot, remains.holders).await?;
    cell.collect(slot, &mut Key::new()).await?;
    Ok(!find_remains(cell, slot, horizon).await?.exist)
}

async fn find_remains(cell: &Inner, slot: &Slot, horizon: Timestamp) -> Result<Remains, KvError> {
    let (state, range) = (cell.config.state.clone(), slot.replica.descriptor());
    let look = move || remains_in(&*state.snapshot(), &range, horizon);
    let found = cell.config.blocking.run_in_background(Class::Background, look).await;
    found.map_err(|error| KvError::unavailable(error.to_string()))
}

fn remains_in(
    reader: &dyn StateReader,
    range: &RangeDescriptor,
    horizon: Timestamp,
) -> Result<Remains, MvccError> {
    let mut remains = Remains::default();
    for row in reader.range(Keyspace::Locks, &range.span.start, &range.span.end, false) {
        let lock = LockRecord::decode_shared(row?.1).map_err(StoreError::from)?;
        if lock.txn_start > horizon {
            continue;
        }

        remains.exist = true;
        // A staged intent is resolved through its vote, which is a marker.
        if lock.vote_key.is_none() {
            remains.holders.insert(lock.txn_id().map_err(StoreError::from)?, lock.txn_start);
        }
        if remains.holders.len() >= HOLDERS_MAX {
            break;
        }
    }

    let markers = old_markers(reader, &range.span, horizon, 1)?;
    remains.exist |= !markers.deletes.is_empty() || !markers.votes.is_empty() || !markers.holders.is_empty();

    let mut rest = records_of(range);
    while let Some(span) = rest.filter(|_| !remains.exist) {
        let page = record::old_records(reader, &span, Timestamp::MAX, RECORDS_MAX)?;
        remains.exist = page
            .records
            .iter()
            .any(|(_, record)| record.start_ts <= horizon && !record.lock_spans.is_empty());
        rest = page.resume.map(|start| Span::new(start, span.end));
    }
    Ok(remains)
}
