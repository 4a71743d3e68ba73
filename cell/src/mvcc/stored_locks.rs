//! Finds stored locks (`kv::stored_lock`) in the store, and what is in the way of a new one over a span.

use super::{
    Conflict, MvccError,
    versions::{Times, Versions},
};
use crate::seam::StateReader;
use kv::{
    Key, Span, Timestamp, TxnId,
    command::{Keyspace, WriteBatch},
    mvcc::{LockRecord, LockStrength},
    stored_lock::StoredLock,
};

/// The stored locks of a range, cut to its span.
///
/// # Errors
/// The store's.
pub fn of_range(reader: &dyn StateReader, range: &Span) -> Result<Vec<StoredLock>, MvccError> {
    let mut locks = Vec::new();
    for row in reader.range(Keyspace::Markers, &range.start, &range.end, false) {
        if let Some(mut lock) = StoredLock::from_marker(&row?.1)? {
            lock.span.end = lock.span.end.min(range.end.clone());
            locks.push(lock);
        }
    }
    Ok(locks)
}

/// The writes that give the right half of a split its share of the locked spans. `None`: a cut at `at` would part a lock from
/// its marker.
///
/// # Errors
/// The store's.
pub fn copies_for_split(
    reader: &dyn StateReader,
    range: &Span,
    at: &Key,
    now: Timestamp,
) -> Result<Option<WriteBatch>, MvccError> {
    let mut right = std::collections::BTreeMap::<Vec<u8>, StoredLock>::new();
    for mut lock in of_range(reader, range)? {
        if lock.span.start < *at && lock.marker_key()[..] >= at[..] {
            return Ok(None);
        }
        if lock.span.start <= *at && *at < lock.span.end {
            lock.span.start = at.clone();
            let longest = right.entry(lock.marker_key()).or_insert_with(|| lock.clone());
            longest.span.end = lock.span.end.max(longest.span.end.clone());
        }
    }

    let mut writes = WriteBatch::default();
    right.iter().for_each(|(marker, lock)| writes.put(Keyspace::Markers, marker, &lock.to_marker(now)));
    Ok(right.keys().all(|marker| range.contains(marker)).then_some(writes))
}

/// The timestamp of the newest version in `span`. Keys that are dead at `dead_at` need not count.
///
/// # Errors
/// `Conflict`: another transaction than `own` has an intent there that a lock of `strength` forbids. Or the store's.
pub fn newest_write(
    reader: &dyn StateReader,
    span: &Span,
    own: TxnId,
    strength: LockStrength,
    dead_at: Timestamp,
) -> Result<Timestamp, MvccError> {
    let end = span.end_key();
    for row in reader.range(Keyspace::Locks, &span.start, &end, false) {
        let (key, bytes) = row?;
        let intent = LockRecord::decode_shared(bytes)?;
        let conflict = Conflict::with_intent(&key, &intent)?;
        if intent.txn_id()? != own && conflict.forbids(strength) {
            return Err(MvccError::Conflict(vec![conflict]));
        }
    }

    if span.is_point() {
        return Ok(reader.version(&span.start, Timestamp::MAX)?.map(|(at, _)| at).unwrap_or_default());
    }
    let mut newest = Timestamp::ZERO;
    for row in Versions::new(reader, span, false, Times { dead_at, limit: Timestamp::MAX }) {
        newest.forward(row?.at);
    }
    Ok(newest)
}
