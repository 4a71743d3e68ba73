//! Presence reads: whether a key has a value, whatever the value is.
//!
//! An intent or a version matters only if it changes the answer. A transaction whose intent was passed may still delete the key,
//! but that is a new write, which the timestamp cache moves above the read.

use super::{
    Conflict, MvccError, ReadAt, read,
    refresh::intrusion,
    versions::{Stored, Times, Versions},
};
use crate::seam::StateReader;
use kv::{
    Key, Span, Timestamp, TxnId,
    command::Keyspace,
    mvcc::{self, LockRecord},
};

/// Whether `key` has a value as `at` sees it. With `at.newest` the newest version must give the same answer.
///
/// # Errors
/// `Conflict`, `Uncertain` or `TooOld` if an intent or a version may change the answer; or the store's.
pub fn is_present(reader: &dyn StateReader, key: &Key, at: &ReadAt<'_>) -> Result<bool, MvccError> {
    let mut intent = read::lock_of(reader, key)?;
    if let Some(txn) = at.txn
        && let Some(own) = intent.take_if(|lock| is_of(lock, txn.id))
        && let Some(value) = read::own_value(&own, txn)?
    {
        return Ok(value.is_some());
    }

    let newest = read::version_at(reader, key, at.limit())?;
    let present = matches!(newest, Some((_, Some(_))));
    let plain = ReadAt { newest: false, ..*at };
    let may_change = |lock: &LockRecord| if present { lock.may_delete() } else { lock.may_put() };
    if let Some(lock) = intent.filter(|lock| plain.conflicts(lock) && may_change(lock)) {
        return Err(MvccError::Conflict(vec![Conflict::with_intent(key, &lock)?]));
    }

    if let Some((ts, _)) = newest
        && ts > at.read_ts
        && has_value(reader, key, at.read_ts)? != present
    {
        read::check_version(key, ts, at)?;
    }
    Ok(present)
}

/// The intent of another transaction than `own` that may delete `key`, at whatever timestamp.
///
/// # Errors
/// The store's.
pub fn deleting_intent(
    reader: &dyn StateReader,
    key: &Key,
    own: TxnId,
) -> Result<Option<LockRecord>, MvccError> {
    Ok(read::lock_of(reader, key)?.filter(|lock| !is_of(lock, own) && lock.may_delete()))
}

/// A key of `span` that had a value at `from` and may have none at `to`, and the timestamp of its deletion.
///
/// # Errors
/// The store's.
pub fn gone_between(
    reader: &dyn StateReader,
    span: &Span,
    from: Timestamp,
    to: Timestamp,
    own: TxnId,
    ended: super::Ended<'_>,
) -> Result<Option<(Key, Timestamp)>, MvccError> {
    let gone = |key: Key| deletion(reader, &key, own, (from, to), ended).map(|at| Some((key, at?)));
    if span.is_point() {
        return gone(span.start.clone());
    }
    if span.start >= span.end {
        return Ok(None);
    }

    for row in reader.range(Keyspace::Locks, &span.start, &span.end, false) {
        let (key, bytes) = row?;
        if LockRecord::decode_shared(bytes)?.may_delete()
            && let Some(found) = gone(key)?
        {
            return Ok(Some(found));
        }
    }

    for row in Versions::new(reader, span, false, Times { dead_at: from, limit: to }) {
        let Stored { key, at, version } = row?;
        let is_between = from < at && at <= to && span.contains(&key);
        if is_between
            && mvcc::is_tombstone(&version)?
            && let Some(found) = gone(key)?
        {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// The timestamp of the tombstone or of the foreign intent by which `key` may lose by `to` the value that it had at `from`.
/// An open deletion above `to` gives `from`, so that the caller asks whether its transaction has ended.
fn deletion(
    reader: &dyn StateReader,
    key: &Key,
    own: TxnId,
    (from, to): (Timestamp, Timestamp),
    ended: super::Ended<'_>,
) -> Result<Option<Timestamp>, MvccError> {
    if let Some(lock) = deleting_intent(reader, key, own)?
        && has_value(reader, key, from)?
    {
        // An open deleter may have searched for references already, and readers may have pushed its intent since. A reference that
        // committed below the intent would fail the deleter's commit, even at READ COMMITTED.
        if lock.timestamp > to && lock.vote_key.is_none() && ended(lock.txn_id()?).is_none() {
            return Ok(Some(from));
        }
        if let Some(at) = intrusion(key, &lock, own, (from, to), ended)? {
            return Ok(Some(at));
        }
    }

    match read::version_at(reader, key, to)? {
        Some((at, None)) if has_value(reader, key, from)? => Ok(Some(at)),
        _ => Ok(None),
    }
}

fn has_value(reader: &dyn StateReader, key: &Key, at: Timestamp) -> Result<bool, MvccError> {
    Ok(matches!(read::version_at(reader, key, at)?, Some((_, Some(_)))))
}

fn is_of(lock: &LockRecord, txn: TxnId) -> bool {
    lock.txn_id[..] == txn.0[..]
}
