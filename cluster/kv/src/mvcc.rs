//! How versions and locks lie in the store.
//!
//! ```text
//! keyspace versions   key ++ !timestamp (12 bytes, complemented)  ->  tag u8, [txn id (16 bytes)], [length u32, change log], value
//! keyspace locks      key                                        ->  LockRecord
//! keyspace markers    key ++ txn id (16 bytes)                   ->  Timestamp at which one phase was forbidden, or a vote (`staged`)
//! ```
//! A transaction that commits in one phase has no record. The version of the first key that it wrote names it instead, so
//! that a repeated request is known again.
//! The complement puts the newest version of a key first, so a read at `t` is one seek to `key ++ !t`.

use crate::{Bytes, DecodeError, Timestamp, TxnId, transaction::SequenceRange};
use prost::Message;
use std::ops::Range;

pub(crate) const TAG_TOMBSTONE: u8 = 0;
pub(crate) const TAG_VALUE: u8 = 1;
const TAG_ONE_PHASE_TOMBSTONE: u8 = 2;
const TAG_ONE_PHASE_VALUE: u8 = 3;
/// Added to one of the tags above in the carrier of a change log (`change_log`).
const HAS_LOG: u8 = 4;
const TXN_ID_LEN: usize = 16;

/// `key ++ !timestamp`.
pub fn version_key(key: &[u8], at: Timestamp) -> Vec<u8> {
    let mut out = Vec::with_capacity(key.len() + Timestamp::ENCODED_LEN);
    out.extend_from_slice(key);
    out.extend(at.encode().iter().map(|b| !b));
    out
}
/// The first key of the versions keyspace after all versions of `key`: the complement of timestamp zero, and one byte more.
pub fn after_versions(key: &[u8]) -> Vec<u8> {
    [key, &[0xFF; Timestamp::ENCODED_LEN], &[0]].concat()
}
/// Whether a version says that the key was deleted.
///
/// # Errors
/// `DecodeError`: the store is corrupt.
#[inline]
pub fn is_tombstone(version: &[u8]) -> Result<bool, DecodeError> {
    match version.first().map(|tag| tag & !HAS_LOG) {
        Some(TAG_TOMBSTONE | TAG_ONE_PHASE_TOMBSTONE) => Ok(true),
        Some(TAG_VALUE | TAG_ONE_PHASE_VALUE) => Ok(false),
        _ => Err(DecodeError::Form { what: "version" }),
    }
}
/// The key and the timestamp of a version key.
///
/// # Errors
/// `DecodeError` if it is shorter than a timestamp: the store is corrupt.
#[inline]
pub fn split_version_key(bytes: &[u8]) -> Result<(&[u8], Timestamp), DecodeError> {
    let at = bytes.len().checked_sub(Timestamp::ENCODED_LEN).ok_or(DecodeError::Length {
        what: "version key",
        want: Timestamp::ENCODED_LEN,
        got: bytes.len(),
    })?;
    let (key, suffix) = bytes.split_at(at);
    let mut ts = [0; Timestamp::ENCODED_LEN];
    ts.iter_mut().zip(suffix).for_each(|(to, from)| *to = !from);
    Ok((key, Timestamp::decode(&ts)?))
}
/// `None` is a tombstone.
pub fn encode_version(value: Option<&[u8]>) -> Vec<u8> {
    match value {
        None => vec![TAG_TOMBSTONE],
        Some(v) => {
            let mut out = Vec::with_capacity(1 + v.len());
            out.push(TAG_VALUE);
            out.extend_from_slice(v);
            out
        }
    }
}
/// A version that names the transaction which committed with it in one phase.
pub fn encode_one_phase_version(value: Option<&[u8]>, id: TxnId) -> Vec<u8> {
    let mut out = Vec::with_capacity(1 + TXN_ID_LEN + value.map_or(0, <[u8]>::len));
    out.push(if value.is_some() { TAG_ONE_PHASE_VALUE } else { TAG_ONE_PHASE_TOMBSTONE });
    out.extend_from_slice(&id.0);
    out.extend_from_slice(value.unwrap_or_default());
    out
}
/// Makes an encoded version the carrier of `log`, unless that is empty.
pub fn with_log(mut version: Vec<u8>, log: &[u8]) -> Vec<u8> {
    if log.is_empty() {
        return version;
    }
    let value = version.split_off(head_len(version[0]));
    version[0] |= HAS_LOG;
    [&version[..], &(log.len() as u32).to_be_bytes()[..], log, &value[..]].concat()
}
/// The position of the change log that a version carries.
pub fn log_position(version: &[u8]) -> Option<Range<usize>> {
    let head = head_len(*version.first().filter(|tag| **tag & !TAG_ONE_PHASE_VALUE == HAS_LOG)?);
    let len = u32::from_be_bytes(*version.get(head..)?.first_chunk::<4>()?) as usize;
    Some(head + 4..head + 4 + len).filter(|log| log.end <= version.len())
}
/// A carrier without its change log; `None`: the version has none.
pub fn without_log(version: &[u8]) -> Option<Vec<u8>> {
    let log = log_position(version)?;
    let mut out = [&version[..head_len(version[0])], &version[log.end..]].concat();
    out[0] &= !HAS_LOG;
    Some(out)
}
/// The bytes of a tag and of the transaction id that it announces.
fn head_len(tag: u8) -> usize {
    if tag & TAG_ONE_PHASE_TOMBSTONE == 0 { 1 } else { 1 + TXN_ID_LEN }
}
/// # Errors
/// `DecodeError` if the tag is unknown: the store is corrupt or newer than this build.
pub fn decode_version(bytes: &Bytes) -> Result<Option<Bytes>, DecodeError> {
    into_value(bytes.clone())
}
/// As `decode_version`, without a second reference to the bytes.
///
/// # Errors
/// As `decode_version`.
#[inline]
pub fn into_value(mut version: Bytes) -> Result<Option<Bytes>, DecodeError> {
    let Some(start) = value_start(&version)? else { return Ok(None) };
    bytes::Buf::advance(&mut version, start);
    Ok(Some(version))
}
/// The offset of the value in a version; `None` for a tombstone.
///
/// # Errors
/// As `decode_version`.
#[inline]
pub fn value_start(version: &[u8]) -> Result<Option<usize>, DecodeError> {
    match version.first() {
        Some(&TAG_TOMBSTONE) if version.len() == 1 => Ok(None),
        Some(&TAG_VALUE) => Ok(Some(1)),
        Some(&TAG_ONE_PHASE_TOMBSTONE) if version.len() == 1 + TXN_ID_LEN => Ok(None),
        Some(&TAG_ONE_PHASE_VALUE) if version.len() > TXN_ID_LEN => Ok(Some(1 + TXN_ID_LEN)),
        _ => value_start_behind_log(version),
    }
}
fn value_start_behind_log(version: &[u8]) -> Result<Option<usize>, DecodeError> {
    match log_position(version) {
        Some(log) if version[0] & TAG_VALUE != 0 => Ok(Some(log.end)),
        Some(log) if log.end == version.len() => Ok(None),
        _ => Err(DecodeError::Form { what: "version value" }),
    }
}
/// The transaction that committed with this version in one phase, if it names one.
pub fn one_phase_txn(version: &[u8]) -> Option<TxnId> {
    let (tag, rest) = version.split_first()?;
    match tag & !HAS_LOG {
        TAG_ONE_PHASE_TOMBSTONE | TAG_ONE_PHASE_VALUE => TxnId::from_slice(rest.get(..TXN_ID_LEN)?).ok(),
        _ => None,
    }
}
pub fn marker_key(key: &[u8], id: TxnId) -> Vec<u8> {
    let mut out = Vec::with_capacity(key.len() + 16);
    out.extend_from_slice(key);
    out.extend_from_slice(&id.0);
    out
}

/// What a lock forbids to others. The numbers say nothing about which is stronger: see [`LockStrength::strongest`].
///
/// ```text
///               KeyShare  Share  NoKeyUpdate  Exclusive
/// KeyShare                                        x
/// Share                               x           x
/// NoKeyUpdate               x         x           x        a write of a value
/// Exclusive        x        x         x           x        a deletion
/// ```
/// Source: PostgreSQL's manual, "Row-Level Locks".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum LockStrength {
    /// No lock: a plain read.
    None = 0,
    /// FOR UPDATE: forbids all writes and locks of others; plain reads go on.
    Exclusive = 1,
    /// A stored lock with a provisional value: reads above its timestamp wait too. No request asks for it.
    Intent = 2,
    /// FOR KEY SHARE: the key stays, but its value may change.
    KeyShare = 3,
    /// FOR SHARE: the value stays.
    Share = 4,
    /// FOR NO KEY UPDATE: the holder may change the value, and leaves the key.
    NoKeyUpdate = 5,
}

impl LockStrength {
    /// The strength that writing `value` needs; `None` is a deletion.
    pub fn of_write(value: Option<&Bytes>) -> LockStrength {
        if value.is_some() { LockStrength::NoKeyUpdate } else { LockStrength::Exclusive }
    }

    /// Whether two transactions cannot hold these on one key at once.
    pub fn conflicts_with(self, other: LockStrength) -> bool {
        self.rank() + other.rank() > LockStrength::Exclusive.rank()
    }

    /// Whether this forbids everything that `other` forbids.
    pub fn covers(self, other: LockStrength) -> bool {
        self.rank() >= other.rank()
    }

    /// What a transaction holds that has asked for both.
    pub fn strongest(self, other: LockStrength) -> LockStrength {
        if self.covers(other) { self } else { other }
    }

    /// The line in the table of conflicts, which is a triangle.
    fn rank(self) -> u8 {
        match self {
            LockStrength::None => 0,
            LockStrength::KeyShare => 1,
            LockStrength::Share => 2,
            LockStrength::NoKeyUpdate => 3,
            LockStrength::Exclusive | LockStrength::Intent => 4,
        }
    }
}

/// One provisional value of an intent, kept so that a savepoint can bring it back.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct IntentValue {
    #[prost(uint32, tag = "1")]
    pub sequence: u32,
    /// Absent: a tombstone.
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub value: Option<Bytes>,
    /// See `Put::log`.
    #[prost(bytes = "bytes", tag = "3")]
    pub log: Bytes,
}

impl IntentValue {
    /// The version that it becomes when its transaction commits.
    pub fn to_version(&self) -> Vec<u8> {
        with_log(encode_version(self.value.as_deref()), &self.log)
    }
}

/// The durable lock of one transaction on one key. It names only the transaction's id; the record decides its fate.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct LockRecord {
    #[prost(bytes = "bytes", tag = "1")]
    pub txn_id: Bytes,
    #[prost(uint32, tag = "2")]
    pub epoch: u32,
    /// Timestamp at which the value would become a version.
    #[prost(message, required, tag = "3")]
    pub timestamp: Timestamp,
    #[prost(enumeration = "LockStrength", tag = "4")]
    pub strength: i32,
    /// Provisional values by ascending sequence; empty for a lock that is not an intent.
    #[prost(message, repeated, tag = "5")]
    pub history: Vec<IntentValue>,
    /// The coordinator's start, by its clock: how old a transaction without a record is.
    #[prost(message, required, tag = "6")]
    pub txn_start: Timestamp,
    /// Of a staged intent, which votes decide instead of a record: the first key of its part.
    #[prost(bytes = "bytes", optional, tag = "240")]
    pub vote_key: Option<Bytes>,
}

impl LockRecord {
    /// # Errors
    /// `DecodeError`: the store is corrupt.
    pub fn txn_id(&self) -> Result<TxnId, DecodeError> {
        TxnId::from_slice(&self.txn_id)
    }
    /// The provisional value that a read of the same transaction at `sequence` sees, if any: the newest that is not
    /// after `sequence` and not rolled back.
    pub fn value_at(&self, sequence: u32, ignored: &[SequenceRange]) -> Option<&IntentValue> {
        self.history
            .iter()
            .rev()
            .find(|v| v.sequence <= sequence && !ignored.iter().any(|r| r.contains(v.sequence)))
    }

    /// Whether the intent may end as a deletion. Its whole history counts: a rollback to a savepoint brings an earlier value
    /// back without telling the range.
    pub fn may_delete(&self) -> bool {
        self.history.iter().any(|v| v.value.is_none())
    }

    /// Whether the intent may end as a value.
    pub fn may_put(&self) -> bool {
        self.history.iter().any(|v| v.value.is_some())
    }

    pub fn encode_to_bytes(&self) -> Vec<u8> {
        self.encode_to_vec()
    }
    /// # Errors
    /// `DecodeError`: the store is corrupt or newer than this build.
    pub fn decode_from(bytes: &[u8]) -> Result<LockRecord, DecodeError> {
        LockRecord::decode(bytes).map_err(|_| DecodeError::Form { what: "lock record" })
    }
    /// As `decode_from`, without copying the values.
    ///
    /// # Errors
    /// As `decode_from`.
    pub fn decode_shared(bytes: Bytes) -> Result<LockRecord, DecodeError> {
        LockRecord::decode(bytes).map_err(|_| DecodeError::Form { what: "lock record" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_version_comes_first_and_round_trips() {
        let (old, new) = (version_key(b"k", Timestamp::new(1, 0)), version_key(b"k", Timestamp::new(2, 3)));
        assert!(new < old);
        assert_eq!(split_version_key(&new).unwrap(), (&b"k"[..], Timestamp::new(2, 3)));
        assert!(split_version_key(b"short").is_err());
    }

    #[test]
    fn tombstone_and_empty_value_differ() {
        let tomb = Bytes::from(encode_version(None));
        let empty = Bytes::from(encode_version(Some(b"")));
        assert_eq!(decode_version(&tomb).unwrap(), None);
        assert_eq!(decode_version(&empty).unwrap(), Some(Bytes::new()));
        assert!(decode_version(&Bytes::from_static(b"\x07x")).is_err());
    }

    #[test]
    fn a_version_of_a_one_phase_commit_names_its_transaction() {
        let id = TxnId([7; 16]);
        for value in [None, Some(&b""[..]), Some(&b"v"[..])] {
            let bytes = Bytes::from(encode_one_phase_version(value, id));
            assert_eq!(decode_version(&bytes).unwrap().as_deref(), value);
            assert_eq!(one_phase_txn(&bytes), Some(id));
            assert_eq!(one_phase_txn(&encode_version(value)), None);
        }
        assert_eq!(encode_one_phase_version(Some(b"v"), id)[..2], [3, 7], "golden bytes");
        assert!(decode_version(&Bytes::from_static(b"\x03short")).is_err());
    }

    #[test]
    fn the_carrier_of_a_log_reads_like_the_version_without_it() {
        for value in [None, Some(&b""[..]), Some(&b"v"[..])] {
            for plain in [encode_version(value), encode_one_phase_version(value, TxnId([7; 16]))] {
                let carrier = Bytes::from(with_log(plain.clone(), b"log"));
                assert_eq!(decode_version(&carrier).unwrap().as_deref(), value);
                assert_eq!(is_tombstone(&carrier).unwrap(), value.is_none());
                assert_eq!(one_phase_txn(&carrier), one_phase_txn(&plain));
                assert_eq!(&carrier[log_position(&carrier).unwrap()], b"log");
                assert_eq!(without_log(&plain), None);
                assert_eq!(without_log(&carrier), Some(plain));
            }
        }
        assert_eq!(with_log(encode_version(Some(b"v")), b"l"), b"\x05\0\0\0\x01lv", "golden bytes");
        assert!(decode_version(&Bytes::from_static(b"\x05\0\0\0\x02l")).is_err());
    }

    #[test]
    fn a_rolled_back_sequence_is_not_seen() {
        let v = |sequence| IntentValue { sequence, value: None, ..Default::default() };
        let lock = LockRecord { history: vec![v(1), v(4), v(6)], ..Default::default() };
        let ignored = [SequenceRange { first: 4, last: 5 }];
        assert_eq!(lock.value_at(5, &ignored).unwrap().sequence, 1);
        assert_eq!(lock.value_at(6, &ignored).unwrap().sequence, 6);
        assert!(lock.value_at(0, &[]).is_none());
    }
}
