//! Lets an administrator list, read and discard the quarantined replicas of a cell (`replica::quarantine`).

use super::Cell;
use crate::{
    large::read::ValueReader,
    replica::state,
    seam::{StateReader, StoreError},
};
use futures::future::BoxFuture;
use kv::{
    Bytes, Key, RangeId, Span, Timestamp,
    command::Keyspace,
    mvcc::{self, LockRecord},
};
use std::collections::BTreeMap;

/// A page ends with the row that takes its stored size past this.
const PAGE_BYTES_MAX: usize = 64 << 10;
/// The keyspaces that hold rows. A cursor is a position in this list, followed by a stored key.
const EXPORTED: [Keyspace; 2] = [Keyspace::Versions, Keyspace::Locks];

/// A version or an intent of a quarantined replica.
#[derive(Clone, Debug)]
pub struct QuarantinedRow {
    pub key: Key,
    pub written_at: Timestamp,
    /// `None` for a deletion.
    pub value: Option<Bytes>,
    /// The replica does not know whether the transaction has committed.
    pub is_intent: bool,
}

impl Cell {
    /// The reason for each quarantined replica.
    pub fn quarantined(&self) -> BTreeMap<RangeId, String> {
        self.inner.shared.quarantine.reasons()
    }

    /// Reads a page of a quarantined replica, and returns the cursor of the next. The first and the last cursor are empty.
    ///
    /// # Errors
    /// `Refused`: the replica is not quarantined. Otherwise the store failed.
    pub fn quarantined_rows(
        &self,
        range: RangeId,
        cursor: Bytes,
    ) -> BoxFuture<'_, Result<(Vec<QuarantinedRow>, Bytes), StoreError>> {
        let cell = self.clone();
        Box::pin(self.inner.config.blocking.run(move || {
            let snapshot = cell.inner.config.state.snapshot();
            let stored =
                state::descriptor(&*snapshot, range)?.filter(|_| cell.inner.shared.quarantine.holds(range));
            read_page(&*snapshot, &stored.ok_or_else(|| cell.not_quarantined(range))?.span, &cursor)
        }))
    }

    /// Ends a quarantine. The replica stays stopped, and is deleted once its range has removed it.
    ///
    /// # Errors
    /// `Refused`: the replica is not quarantined. Otherwise the store failed.
    pub fn discard_quarantined(&self, range: RangeId) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            if !self.inner.shared.quarantine.discard(range).await? {
                return Err(self.not_quarantined(range));
            }
            tracing::warn!(%range, store = %self.store_id(), "an administrator has discarded a quarantined replica");
            Ok(())
        })
    }

    fn not_quarantined(&self, range: RangeId) -> StoreError {
        StoreError::Refused(format!(
            "{} has no quarantined replica of range {range}; see `meridian cell quarantine list`",
            self.store_id()
        ))
    }
}

fn read_page(
    reader: &dyn StateReader,
    span: &Span,
    cursor: &[u8],
) -> Result<(Vec<QuarantinedRow>, Bytes), StoreError> {
    let (&first, resume) = cursor.split_first().unwrap_or((&0, &[]));
    let (mut rows, mut bytes) = (Vec::new(), 0);
    for (position, keyspace) in (0u8..).zip(EXPORTED).skip(first.into()) {
        let start = if position == first && span.contains(resume) { resume } else { &span.start[..] };
        for pair in reader.range(keyspace, start, &span.end, false) {
            let (stored_key, stored) = pair?;
            if bytes >= PAGE_BYTES_MAX {
                return Ok((rows, [&[position][..], &stored_key[..]].concat().into()));
            }
            bytes += stored_key.len() + stored.len();
            let Some(mut row) = decode(keyspace, stored_key, stored)? else { continue };

            // A row that has lost a large value is exported as it is stored.
            if let Some(value) = &mut row.value
                && let Some(whole) =
                    ValueReader::uncounted(reader).try_fill(&row.key, value.clone(), |_| true)?
            {
                bytes += whole.len().saturating_sub(value.len());
                *value = whole;
            }
            rows.push(row);
        }
    }
    Ok((rows, Bytes::new()))
}

/// Returns `None` for a lock without a value.
fn decode(
    keyspace: Keyspace,
    stored_key: Bytes,
    stored: Bytes,
) -> Result<Option<QuarantinedRow>, StoreError> {
    if keyspace == Keyspace::Locks {
        let LockRecord { timestamp: written_at, mut history, .. } = LockRecord::decode_shared(stored)?;
        let last = history.pop();
        return Ok(last.map(|last| QuarantinedRow {
            key: stored_key,
            written_at,
            value: last.value,
            is_intent: true,
        }));
    }

    let (key, written_at) = mvcc::split_version_key(&stored_key)?;
    let (key, value) = (stored_key.slice(..key.len()), mvcc::into_value(stored)?);
    Ok(Some(QuarantinedRow { key, written_at, value, is_intent: false }))
}
