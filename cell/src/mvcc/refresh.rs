//! Finds out whether others have written to a span between two timestamps.

use super::{
    MvccError, read,
    used_columns::UsedColumns,
    versions::{Stored, Times, Versions},
};
use crate::seam::StateReader;
use kv::{
    Key, Span, Timestamp, TxnId, TxnStatus,
    command::Keyspace,
    mvcc::{self, LockRecord},
};

/// Versions and locks that one evaluation looks at to refresh spans, about.
pub const REFRESHED_MAX: usize = 10_000;

/// The rest of `span` behind its first `left` versions or locks, if there is any; lowers `left`. It never cuts within a key.
/// Versions that a reader of `times` seeks past do not count.
///
/// # Errors
/// The store's.
pub fn rest_after(
    reader: &dyn StateReader,
    span: &Span,
    times: Times,
    left: &mut usize,
) -> Result<Option<Span>, MvccError> {
    if span.is_point() || span.start >= span.end {
        return Ok(None);
    }
    if *left == 0 {
        return Ok(Some(span.clone()));
    }

    let allowed = *left;
    let mut cut =
        |keys: &mut dyn Iterator<Item = Result<Key, MvccError>>, end: Key| -> Result<Key, MvccError> {
            for (seen, key) in keys.enumerate() {
                let key = key?;
                *left = left.saturating_sub(1);
                if seen >= allowed && key > span.start {
                    return Ok(key.min(end));
                }
            }
            Ok(end)
        };

    let end = cut(&mut Versions::new(reader, span, false, times).map(|row| Ok(row?.key)), span.end.clone())?;
    let locks = reader.range(Keyspace::Locks, &span.start, &end, false);
    let end = cut(&mut locks.map(|row| Ok(row?.0)), end)?;
    Ok((end < span.end).then(|| Span::new(end, span.end.clone())))
}

/// Finds a version or a rival's intent in `span` in `(from, to]`, and returns its key and timestamp. With `columns`, it passes the
/// rows in which those are unchanged.
///
/// # Errors
/// `Conflict` with a staged intent, or the store's.
pub fn changed_between(
    reader: &dyn StateReader,
    span: &Span,
    (from, to): (Timestamp, Timestamp),
    own: TxnId,
    ended: super::Ended<'_>,
    columns: Option<UsedColumns<'_>>,
) -> Result<Option<(Key, Timestamp)>, MvccError> {
    let is_harmless =
        |key: &Key| columns.map_or(Ok(false), |columns| columns.are_unchanged(reader, key, own, (from, to)));
    let change_by_intent = |key: &Key, lock: &LockRecord| match intrusion(key, lock, own, (from, to), ended) {
        Ok(Some(_)) | Err(MvccError::Conflict(_)) if is_harmless(key)? => Ok(None),
        found => found,
    };

    if span.is_point() {
        let key = &span.start;
        if let Some(lock) = read::lock_of(reader, key)?
            && let Some(at) = change_by_intent(key, &lock)?
        {
            return Ok(Some((key.clone(), at)));
        }
        return Ok(match read::version_at(reader, key, to)? {
            Some((at, _)) if at > from && !is_harmless(key)? => Some((key.clone(), at)),
            _ => None,
        });
    }
    if span.start >= span.end {
        return Ok(None);
    }

    for row in reader.range(Keyspace::Locks, &span.start, &span.end, false) {
        let (key, bytes) = row?;
        if let Some(at) = change_by_intent(&key, &LockRecord::decode_from(&bytes)?)? {
            return Ok(Some((key, at)));
        }
    }

    let mut passed = None;
    for row in Versions::new(reader, span, false, Times { dead_at: from, limit: to }) {
        let Stored { key, at, .. } = row?;
        if from < at && at <= to && span.contains(&key) && passed.as_ref() != Some(&key) {
            if !is_harmless(&key)? {
                return Ok(Some((key, at)));
            }
            passed = Some(key);
        }
    }
    Ok(None)
}

/// Where another's intent may become a version in `(from, to]`. A staged intent is decided soon, and the reader may have seen its
/// value: it is a conflict until its outcome is known. Any other intent without a known outcome gives its own timestamp, which may
/// lie at or below `from`.
pub(super) fn intrusion(
    key: &Key,
    lock: &LockRecord,
    own: TxnId,
    (from, to): (Timestamp, Timestamp),
    ended: super::Ended<'_>,
) -> Result<Option<Timestamp>, MvccError> {
    if lock.txn_id[..] == own.0[..]
        || lock.strength != mvcc::LockStrength::Intent as i32
        || lock.timestamp > to
    {
        return Ok(None);
    }

    let committed_at = match (ended(lock.txn_id()?), &lock.vote_key) {
        (None, None) => return Ok(Some(lock.timestamp)),
        (None, Some(_)) => return Err(MvccError::Conflict(vec![super::Conflict::with_intent(key, lock)?])),
        (Some(record), None) => (record.txn_status() == TxnStatus::Committed).then_some(record.write_ts),
        (Some(record), Some(_)) => read::concluded_version(lock, &record).map(|(at, _)| at),
    };
    Ok(committed_at.filter(|at| from < *at && *at <= to))
}
