//! Finds old markers: refusals that no request can meet any more, and votes and locks that a dead coordinator has left.

use super::MvccError;
use crate::seam::StateReader;
use kv::{
    Key, Span, Timestamp, TxnId,
    command::{Keyspace, WriteBatch},
    staged::Vote,
    stored_lock::StoredLock,
};

#[derive(Default)]
pub struct OldMarkers {
    /// Removes the refusals.
    pub deletes: WriteBatch,
    /// The staged id and the first key of each part that has voted.
    pub votes: Vec<(TxnId, Key)>,
    /// The start of each transaction that has a stored lock.
    pub holders: std::collections::BTreeMap<TxnId, Timestamp>,
}

/// The markers in `span` that were written before `before`; at most `rows_max`.
///
/// Each call begins at the start of the span. Votes that cannot be decided can fill `rows_max` and hide later ones.
///
/// # Errors
/// The store's.
pub fn old_markers(
    reader: &dyn StateReader,
    span: &Span,
    before: Timestamp,
    rows_max: usize,
) -> Result<OldMarkers, MvccError> {
    let mut old = OldMarkers::default();
    for row in reader.range(Keyspace::Markers, &span.start, &span.end_key(), false) {
        if old.deletes.len() + old.votes.len() + old.holders.len() >= rows_max {
            break;
        }

        let (mut marker, value) = row?;
        if let Some(lock) = StoredLock::from_marker(&value)? {
            if lock.txn_start < before {
                old.holders.insert(lock.holder()?, lock.txn_start);
            }
            continue;
        }
        match Vote::from_marker(&value)? {
            (written, _) if written >= before => {}
            (_, Vote { at: None, .. }) => old.deletes.delete(Keyspace::Markers, &marker),
            _ => {
                let id = marker.split_off(marker.len().saturating_sub(size_of::<TxnId>()));
                old.votes.push((TxnId::from_slice(&id)?, marker));
            }
        }
    }
    Ok(old)
}
