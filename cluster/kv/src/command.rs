//! The replicated command: the effect of an evaluated batch. Apply is deterministic; it runs no user code and reads no clock.
//!
//! ```text
//! WriteBatch bytes:  op*   op = keyspace u8 | delete bit 0x80, key length u32 LE, key, [value length u32 LE, value]
//! ```

use crate::{Bytes, DecodeError, Lease, RangeDescriptor, ReplicaDescriptor, Timestamp, descriptor::Frozen};

/// Version of the command's format that this build proposes.
pub const COMMAND_VERSION: u32 = 1;

/// The parts of a cell's state store. Write batches are atomic across them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Keyspace {
    /// `key ++ !timestamp` -> version.
    Versions = 0,
    /// `key` -> LockRecord.
    Locks = 1,
    /// `key ++ txn id`: this transaction must not commit in one phase any more, or a vote of a staged commit.
    Markers = 2,
    /// By range id: descriptor, lease, applied state (written by apply itself, never by a command's batch).
    Local = 3,
    /// Identity of the store.
    Store = 4,
    /// `key ++ reference` -> a large column value (`large`). Since release 0.10.
    Values = 5,
}

impl Keyspace {
    pub const ALL: [Keyspace; 6] = [
        Keyspace::Versions,
        Keyspace::Locks,
        Keyspace::Markers,
        Keyspace::Local,
        Keyspace::Store,
        Keyspace::Values,
    ];

    pub fn from_u8(v: u8) -> Option<Keyspace> {
        Keyspace::ALL.get(usize::from(v)).copied()
    }
}

const DELETE_BIT: u8 = 0x80;

/// Writes to the state store, in order, in one flat buffer: the same bytes in the log and on the wire.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteBatch {
    bytes: Vec<u8>,
    len: usize,
}

/// One write; `value: None` deletes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Write<'a> {
    pub keyspace: Keyspace,
    pub key: &'a [u8],
    pub value: Option<&'a [u8]>,
}

impl WriteBatch {
    pub fn put(&mut self, keyspace: Keyspace, key: &[u8], value: &[u8]) {
        self.bytes.push(keyspace as u8);
        self.push_part(key);
        self.push_part(value);
        self.len += 1;
    }
    pub fn delete(&mut self, keyspace: Keyspace, key: &[u8]) {
        self.bytes.push(keyspace as u8 | DELETE_BIT);
        self.push_part(key);
        self.len += 1;
    }

    /// Makes room for so many more bytes.
    pub fn reserve(&mut self, bytes: usize) {
        self.bytes.reserve(bytes);
    }

    fn push_part(&mut self, part: &[u8]) {
        let len =
            u32::try_from(part.len()).expect("keys and values are bounded far below 4 GiB at the request");
        self.bytes.extend_from_slice(&len.to_le_bytes());
        self.bytes.extend_from_slice(part);
    }
    /// Reads the flat form.
    ///
    /// # Errors
    /// `DecodeError`: the bytes are corrupt.
    pub fn decode(bytes: &[u8]) -> Result<WriteBatch, DecodeError> {
        let mut len = 0;
        for write in WriteIter::new(bytes) {
            write?;
            len += 1;
        }
        Ok(WriteBatch { bytes: bytes.to_vec(), len })
    }
    /// Writes in it.
    pub fn len(&self) -> usize {
        self.len
    }
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }
    pub fn into_bytes(self) -> Bytes {
        self.bytes.into()
    }
    pub fn append(&mut self, other: &WriteBatch) {
        self.append_flat(&other.bytes, other.len);
    }
    /// Adds `len` writes in their flat form, which the caller has checked.
    pub fn append_flat(&mut self, bytes: &[u8], len: usize) {
        self.bytes.extend_from_slice(bytes);
        self.len += len;
    }
    pub fn iter(&self) -> WriteIter<'_> {
        WriteIter { rest: &self.bytes }
    }
}

/// Reads the flat form; ends after the first error.
pub struct WriteIter<'a> {
    rest: &'a [u8],
}

impl<'a> WriteIter<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        WriteIter { rest: bytes }
    }
    /// Bytes that have not been read yet.
    pub fn rest_len(&self) -> usize {
        self.rest.len()
    }
    fn part(&mut self) -> Option<&'a [u8]> {
        let (len, rest) = self.rest.split_at_checked(4)?;
        let len = u32::from_le_bytes(len.try_into().ok()?) as usize;
        let (part, rest) = rest.split_at_checked(len)?;
        self.rest = rest;
        Some(part)
    }
    fn read(&mut self) -> Option<Write<'a>> {
        let (&tag, rest) = self.rest.split_first()?;
        self.rest = rest;
        let keyspace = Keyspace::from_u8(tag & !DELETE_BIT)?;
        let key = self.part()?;
        let value = if tag & DELETE_BIT == 0 { Some(self.part()?) } else { None };
        Some(Write { keyspace, key, value })
    }
}

impl<'a> Iterator for WriteIter<'a> {
    type Item = Result<Write<'a>, DecodeError>;
    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let write = self.read().ok_or(DecodeError::Form { what: "write batch" });
        if write.is_err() {
            self.rest = &[];
        }
        Some(write)
    }
}

/// What the leaseholder proposes and every replica applies.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Command {
    #[prost(uint32, tag = "1")]
    pub version: u32,
    #[prost(uint64, tag = "2")]
    pub range_id: u64,
    /// Apply drops the command if this is not the current lease's sequence (a lease command names the previous one's).
    #[prost(uint64, tag = "3")]
    pub lease_sequence: u64,
    /// Apply drops the command if this is not above the range's last: a repeated or reordered proposal.
    #[prost(uint64, tag = "4")]
    pub lease_index: u64,
    /// No later command of this lease writes at or below it.
    #[prost(message, required, tag = "5")]
    pub closed: Timestamp,
    /// Flat form of [`WriteBatch`].
    #[prost(bytes = "bytes", tag = "6")]
    pub writes: Bytes,
    #[prost(oneof = "Change", tags = "7,8,9,720,840,841,842,1010,1150")]
    pub change: Option<Change>,
    /// Bytes that the range gained (negative: lost), an estimate for splits.
    #[prost(sint64, tag = "10")]
    pub bytes_delta: i64,
    /// Reads below it are refused from here on: versions that only they could see are gone.
    #[prost(message, optional, tag = "11")]
    pub collect_below: Option<Timestamp>,
    /// `writes` and the entries of each block are compressed (`cell::compress`). Since release 0.5.
    #[prost(bool, tag = "250")]
    pub is_compressed: bool,
    /// Stored before `writes`, and not atomically with them. Since 0.5.
    #[prost(message, repeated, tag = "260")]
    pub blocks: Vec<crate::block::Block>,
    /// A job has ingested it. Releases that lack the field ignore it.
    #[prost(bool, tag = "261")]
    pub is_ingested: bool,
    /// It resolves the intents of a large write. Releases that lack the field ignore it.
    #[prost(bool, tag = "262")]
    pub is_clean_up: bool,
}

/// What a command changes besides keys.
#[derive(Clone, PartialEq, Eq, Hash, prost::Oneof)]
pub enum Change {
    #[prost(message, tag = "7")]
    Lease(LeaseChange),
    #[prost(message, tag = "8")]
    Split(Split),
    #[prost(message, tag = "9")]
    Descriptor(RangeDescriptor),
    /// Since release 0.9.
    #[prost(message, tag = "720")]
    Repair(Repair),
    /// Since release 0.9, as the next two.
    #[prost(message, tag = "840")]
    Freeze(Box<Freeze>),
    /// Ends the freeze of the descriptor of this generation. The leader of the group proposes it, without a lease.
    #[prost(uint64, tag = "841")]
    Thaw(u64),
    #[prost(message, tag = "842")]
    Merge(Box<Merge>),
    /// Has each replica hash its data for the comparison with this id. It changes nothing and needs no lease. Since release 0.10.
    #[prost(uint64, tag = "1010")]
    Compare(u64),
    /// Removes all versions of a span that is never written again (`crate::clear`). Since release 0.10.
    #[prost(message, tag = "1150")]
    Clear(crate::Span),
}

/// Stops a range for its merge. Until it thaws, apply drops every command but a repair, so its rows and its lease stay as they are.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Freeze {
    /// Apply drops the command at any other.
    #[prost(uint64, tag = "1")]
    pub generation: u64,
    #[prost(message, required, tag = "2")]
    pub frozen: Frozen,
    /// To a lease that has ended, above all that the range has served or closed.
    #[prost(message, required, tag = "3")]
    pub lease: LeaseChange,
}

/// Widens a range over its frozen right neighbour, whose replicas end by the same apply. No row moves.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Merge {
    #[prost(message, required, tag = "1")]
    pub merged: RangeDescriptor,
    /// Apply drops the command unless this is frozen for the range as it is.
    #[prost(message, required, tag = "2")]
    pub right: RangeDescriptor,
    /// The holder's next lease. Its summary is above all that either range has served or closed.
    #[prost(message, required, tag = "3")]
    pub lease: LeaseChange,
    #[prost(uint64, tag = "4")]
    pub right_bytes: u64,
    #[prost(message, required, tag = "5")]
    pub right_collected_below: Timestamp,
    /// No version of the right range lies above it.
    #[prost(message, required, tag = "6")]
    pub right_newest: Timestamp,
}

/// Gives a range that has lost its majority other replicas. No leaseholder proposes it, and it is applied under any lease.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Repair {
    #[prost(message, repeated, tag = "1")]
    pub replicas: Vec<ReplicaDescriptor>,
    /// Another range begins here, by a split that this log may have lost. Empty: none does.
    #[prost(bytes = "bytes", tag = "2")]
    pub end_max: Bytes,
}

impl Repair {
    /// Generation and replica ids leap by so much, past all that the lost replicas may have given out.
    pub const LEAP: u64 = 1 << 20;

    /// What it makes of a range's descriptor.
    pub fn applied_to(&self, range: &RangeDescriptor) -> RangeDescriptor {
        let mut repaired = range.clone();
        repaired.replicas.clone_from(&self.replicas);
        for replica in &mut repaired.replicas {
            replica.is_witness =
                range.replicas.iter().any(|old| old.replica_id == replica.replica_id && old.is_witness);
        }
        repaired.generation += Repair::LEAP;
        repaired.next_replica_id += Repair::LEAP;
        if range.span.start < self.end_max && self.end_max < range.span.end {
            repaired.span.end = self.end_max.clone();
        }
        repaired
    }
}

/// A new, extended or transferred lease.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct LeaseChange {
    #[prost(message, required, tag = "1")]
    pub lease: Lease,
    /// Set by a holder that gives its lease over: nothing was or will be served above it by the old holder.
    #[prost(message, optional, tag = "2")]
    pub read_summary: Option<Timestamp>,
    /// The holder gave it over by itself (otherwise the previous one must have expired).
    #[prost(bool, tag = "3")]
    pub transfer: bool,
    /// The former holder's in-memory locks. Without them, the new lease starts with a grace period. Since release 0.10.
    #[prost(message, optional, tag = "4")]
    pub locks: Option<crate::lock_handover::LockHandover>,
    /// The Raft term in which the proposer has asked how far the previous lease was renewed, or 0. Since release 0.10.
    #[prost(uint64, tag = "5")]
    pub inquiry_term: u64,
}

/// Cuts a range in two. The right half's replicas are born on the same stores, by apply.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Split {
    #[prost(message, required, tag = "1")]
    pub left: RangeDescriptor,
    #[prost(message, required, tag = "2")]
    pub right: RangeDescriptor,
    /// At least as high as the timestamp cache and the closed timestamp of the range when it was cut.
    #[prost(message, required, tag = "3")]
    pub read_summary: Timestamp,
    /// The replica id of the right half that should lead first, on the leaseholder's store.
    #[prost(uint64, tag = "4")]
    pub right_leader: u64,
    /// How many of the range's bytes go to the right half, an estimate.
    #[prost(uint64, tag = "5")]
    pub right_bytes: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_come_back_in_order() {
        let mut batch = WriteBatch::default();
        batch.put(Keyspace::Versions, b"a", b"1");
        batch.delete(Keyspace::Locks, b"a");
        let got: Vec<_> = batch.iter().collect::<Result<_, _>>().unwrap();
        assert_eq!(got[0], Write { keyspace: Keyspace::Versions, key: b"a", value: Some(b"1") });
        assert_eq!(got[1], Write { keyspace: Keyspace::Locks, key: b"a", value: None });
        assert_eq!(batch.len(), 2);
        assert_eq!(WriteBatch::decode(batch.as_bytes()).unwrap(), batch);
    }

    #[test]
    fn a_torn_batch_is_an_error_once() {
        let mut batch = WriteBatch::default();
        batch.put(Keyspace::Versions, b"abc", b"def");
        let torn = &batch.as_bytes()[..batch.as_bytes().len() - 1];
        let mut iter = WriteIter::new(torn);
        assert!(iter.next().unwrap().is_err());
        assert!(iter.next().is_none());
    }
}
