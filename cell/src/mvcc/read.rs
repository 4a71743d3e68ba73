//! Reads of one key.

use super::{Conflict, Holder, MvccError, ReadAt, TxnView};
use crate::seam::StateReader;
use bytes::Bytes;
use kv::{
    Key, Timestamp,
    command::Keyspace,
    mvcc::{self, LockRecord},
};

pub(crate) use kv::mvcc::after_versions;

/// Behind all versions of the keys before `end`. Keys are self-delimiting, so only an `end` made by `key::next` cuts a key from its
/// own versions.
pub fn versions_end(end: &Bytes) -> Bytes {
    match end.split_last() {
        Some((0, key)) => Bytes::from(after_versions(key)),
        _ => end.clone(),
    }
}

/// A committed version: its timestamp, and its value unless it is a tombstone.
pub type Version = (Timestamp, Option<Bytes>);

/// The newest version of `key` at or below `at`.
///
/// # Errors
/// The store failed or is corrupt.
pub fn version_at(reader: &dyn StateReader, key: &[u8], at: Timestamp) -> Result<Option<Version>, MvccError> {
    let Some((ts, version)) = reader.version(key, at)? else { return Ok(None) };
    Ok(Some((ts, mvcc::into_value(version)?)))
}

/// Where `txn` has committed in one phase, if it has; `key`: the first that it wrote.
///
/// # Errors
/// The store failed or is corrupt.
pub fn one_phase_commit(
    reader: &dyn StateReader,
    key: &[u8],
    txn: &TxnView,
) -> Result<Option<Timestamp>, MvccError> {
    // Almost always the newest version is older than the transaction.
    if reader.version(key, Timestamp::MAX)?.is_none_or(|(ts, _)| ts < txn.start_ts) {
        return Ok(None);
    }

    let newest = mvcc::version_key(key, Timestamp::MAX);
    for row in reader.range(Keyspace::Versions, &newest, &after_versions(key), false) {
        let (found, value) = row?;
        let (found, ts) = mvcc::split_version_key(&found)?;
        if found != key {
            continue;
        }
        if ts < txn.start_ts {
            break;
        }
        if mvcc::one_phase_txn(&value) == Some(txn.id) {
            return Ok(Some(ts));
        }
    }
    Ok(None)
}

/// The lock of `key`, whoever holds it.
///
/// # Errors
/// The store failed or is corrupt.
pub fn lock_of(reader: &dyn StateReader, key: &[u8]) -> Result<Option<LockRecord>, MvccError> {
    match reader.get(Keyspace::Locks, key)? {
        None => Ok(None),
        Some(bytes) => Ok(Some(LockRecord::decode_from(&bytes)?)),
    }
}

/// What a transaction's own lock says to its read: `Some` is the answer, `None` leaves it to the versions.
pub(super) fn own_value(lock: &LockRecord, txn: &TxnView) -> Result<Option<Option<Bytes>>, MvccError> {
    if lock.epoch > txn.epoch {
        return Err(MvccError::StaleEpoch { got: txn.epoch, seen: lock.epoch });
    }
    if lock.epoch < txn.epoch {
        return Ok(None);
    }
    Ok(lock.value_at(txn.sequence, &txn.ignored).map(|v| v.value.clone()))
}

/// The value of `key` as `at` sees it; `None` if there is none.
///
/// # Errors
/// `Conflict`, `Uncertain`, `TooOld` (only if `at.newest`), or the store's.
pub fn get(reader: &dyn StateReader, key: &Key, at: &ReadAt<'_>) -> Result<Option<Bytes>, MvccError> {
    if let Some(lock) = lock_of(reader, key)? {
        match at.txn.filter(|t| t.id.0[..] == lock.txn_id[..]) {
            Some(txn) => {
                if let Some(value) = own_value(&lock, txn)? {
                    return Ok(value);
                }
            }
            None if at.conflicts(&lock) => {
                let holder = Some(Holder::of_record(&lock)?);
                return Err(MvccError::Conflict(vec![Conflict { key: key.clone(), holder }]));
            }
            None => {}
        }
    }
    match version_at(reader, key, at.limit())? {
        None => Ok(None),
        Some((ts, value)) => {
            check_version(key, ts, at)?;
            Ok(value)
        }
    }
}

/// The version that a staged intent becomes by the outcome in `record`.
pub(super) fn concluded_version(lock: &LockRecord, record: &kv::reply::TxnReply) -> Option<Version> {
    let last = lock.history.last().filter(|_| record.txn_status() == kv::TxnStatus::Committed)?;
    Some((record.write_ts, last.value.clone()))
}

/// As `get`, of a key with a staged intent whose outcome is `record`.
///
/// # Errors
/// `Uncertain`, `TooOld` (only if `at.newest`), or the store's.
pub fn get_concluded(
    reader: &dyn StateReader,
    key: &Key,
    record: &kv::reply::TxnReply,
    at: &ReadAt<'_>,
) -> Result<Option<Bytes>, MvccError> {
    let concluded = lock_of(reader, key)?.and_then(|lock| concluded_version(&lock, record));
    let concluded = concluded.filter(|(ts, _)| at.considers_commit(*ts));

    // An index fill writes past intents, so a stored version may be the newer one.
    let versions = version_at(reader, key, at.limit())?.into_iter().chain(concluded);
    let Some((ts, value)) = versions.max_by_key(|(ts, _)| *ts) else { return Ok(None) };
    check_version(key, ts, at)?;
    Ok(value)
}

/// Whether a version at `ts`, the newest at or below the read's limit, may be the answer.
pub(super) fn check_version(key: &Key, ts: Timestamp, at: &ReadAt<'_>) -> Result<(), MvccError> {
    if ts <= at.read_ts {
        Ok(())
    } else if at.newest {
        Err(MvccError::TooOld { key: key.clone(), actual: ts })
    } else {
        Err(MvccError::Uncertain(ts))
    }
}
