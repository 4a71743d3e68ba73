//! Stored locks: locks without a value that are replicated, so they outlive their leaseholder.
//!
//! ```text
//! keyspace markers   key ++ txn id ++ 0                      the lock of a row
//!                    start ++ 32 zeros ++ txn id ++ strength the lock of a span, which also covers keys without a row
//! value              time of writing (12 bytes) ++ StoredLock
//! ```
//! The zeros keep the marker of a span in the range of its start, which may be a mere prefix of keys. The fields have tags that no
//! vote has. Since release 0.6; see docs/adr/2026-12-26-locks-are-stored-and-prepared-transactions-hold-their-reads.md.

use crate::{Bytes, DecodeError, Span, Timestamp, TxnId, mvcc::LockStrength};
use prost::Message;

const SPAN_PADDING: [u8; 32] = [0; 32];

/// What a leaseholder promises of a lock that it keeps in memory for now (`Header::may_defer_locks`). Since release 0.9.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Message)]
pub struct Deferral {
    /// For `Header::deferred_under`, when the lock is to be stored.
    #[prost(uint64, tag = "1")]
    pub lease_sequence: u64,
    /// A rival that gets the lock from a later leaseholder reads at or above it from then on.
    #[prost(message, required, tag = "2")]
    pub safe_below: Timestamp,
    /// The range closes no future timestamps, so it will probably accept `Header::commits_at_present`. Since release 0.10.
    #[prost(bool, tag = "1030")]
    pub writes_at_present: bool,
}

/// The promise for the rows that one range has locked for a scan. Since release 0.10.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct ScanDeferral {
    /// The part of the scan that the range has received.
    #[prost(message, required, tag = "1")]
    pub span: Span,
    #[prost(message, required, tag = "2")]
    pub deferral: Deferral,
}

/// The lock of one transaction. It ends when its transaction is resolved there, as an intent does.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct StoredLock {
    /// It counts only within the range that holds the marker.
    #[prost(message, required, tag = "460")]
    pub span: Span,
    #[prost(bytes = "bytes", tag = "461")]
    pub txn_id: Bytes,
    #[prost(message, required, tag = "462")]
    pub txn_start: Timestamp,
    #[prost(enumeration = "LockStrength", tag = "463")]
    pub strength: i32,
    /// `Header::lock_generation` of the newest request that has asked for it.
    #[prost(uint32, tag = "464")]
    pub generation: u32,
}

impl StoredLock {
    /// # Errors
    /// The store is corrupt.
    pub fn holder(&self) -> Result<TxnId, DecodeError> {
        TxnId::from_slice(&self.txn_id)
    }

    /// A row has one for each transaction, and a span one for each strength too.
    pub fn marker_key(&self) -> Vec<u8> {
        if self.span.is_point() {
            [&self.span.start[..], &self.txn_id[..], &[0]].concat()
        } else {
            [&self.span.start[..], &SPAN_PADDING[..], &self.txn_id[..], &[self.strength as u8]].concat()
        }
    }

    pub fn to_marker(&self, now: Timestamp) -> Vec<u8> {
        [&now.encode()[..], &self.encode_to_vec()[..]].concat()
    }

    /// The length of `to_marker`.
    pub fn marker_len(&self) -> usize {
        Timestamp::ENCODED_LEN + self.encoded_len()
    }

    /// `None` for a marker of another kind.
    ///
    /// # Errors
    /// The store is corrupt.
    pub fn from_marker(marker: &[u8]) -> Result<Option<StoredLock>, DecodeError> {
        let malformed = || DecodeError::Form { what: "marker" };
        let lock = StoredLock::decode(marker.get(Timestamp::ENCODED_LEN..).ok_or_else(malformed)?);
        Ok(Some(lock.map_err(|_| malformed())?).filter(|lock| !lock.txn_id.is_empty()))
    }
}
