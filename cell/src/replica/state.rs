//! A range's rows in the local keyspace: what apply has made of the log so far, and what a replica is born from.
//!
//! ```text
//! range id u64 BE ++ tag u8      1 descriptor   2 lease        3 applied state   4 membership
//!                                5 seed         6 tombstone
//!                                7 install: a snapshot takes the place of the rows (see `install`)
//!                                8 clearing: the rows of a removed replica go
//!                                9 quarantine: the replica never starts again (see `quarantine`)
//!                               10 term starts: absent in stores before format 10
//! ```
//! Applied state and data are written in one batch. The rows of a right half are written by the apply of the split in
//! the same batch as the left half's, then synced, and only then the log is seeded (DESIGN 4); a start that finds the
//! rows without the log's seed writes it.

use crate::{
    raft::{self, LogId, Member, Membership, StoredMembership, codec},
    seam::{StateReader, StoreError},
};
use bytes::Bytes;
use kv::{
    Lease, RangeDescriptor, RangeId, ReplicaId, StoreId, Timestamp,
    command::{Keyspace, WriteBatch},
};
use prost::Message;
use std::collections::BTreeMap;

const TAG_DESCRIPTOR: u8 = 1;
const TAG_LEASE: u8 = 2;
const TAG_APPLIED: u8 = 3;
const TAG_MEMBERSHIP: u8 = 4;
const TAG_SEED: u8 = 5;
const TAG_TOMBSTONE: u8 = 6;
pub(super) const TAG_INSTALL: u8 = 7;
pub(super) const TAG_CLEARING: u8 = 8;
pub(super) const TAG_QUARANTINE: u8 = 9;
const TAG_TERM_STARTS: u8 = 10;

/// A replica remembers where so many terms began.
const TERM_STARTS_MAX: usize = 64;

pub(super) fn row(range: RangeId, tag: u8) -> [u8; 9] {
    let mut key = [tag; 9];
    key[..8].copy_from_slice(&range.0.to_be_bytes());
    key
}

/// How far the log has been applied.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct AppliedState {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    leader: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    /// Of the last command that was not dropped.
    #[prost(uint64, tag = "4")]
    pub lease_index: u64,
    #[prost(message, required, tag = "5")]
    pub closed: Timestamp,
    /// Of keys and values, an estimate.
    #[prost(uint64, tag = "6")]
    pub bytes: u64,
    /// Reads below it are refused: versions that only they could see may be gone. Zero: none are.
    #[prost(message, required, tag = "7")]
    pub collected_below: Timestamp,
    /// No version of the range lies above it. It may be absent until the first command that a release from 0.9 on applies.
    #[prost(message, optional, tag = "900")]
    pub newest: Option<Timestamp>,
}

impl AppliedState {
    /// `newest`, or else what the range's lease says of it. A range that never had one may have been made with any rows.
    pub fn newest_under(&self, lease: &Lease) -> Option<Timestamp> {
        self.newest.or((lease.sequence > 0).then(|| lease.writes_below()))
    }

    pub fn log_id(&self) -> LogId {
        raft::log_id(self.term, self.leader, self.index)
    }
    pub fn set_log_id(&mut self, at: &LogId) {
        let leader = at.committed_leader_id();
        (self.term, self.leader, self.index) = (leader.term, leader.node_id, at.index);
    }
}

/// The current lease and what came with it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct LeaseState {
    #[prost(message, required, tag = "1")]
    pub lease: Lease,
    /// Of the transfer or split by which it was got; zero: none.
    #[prost(message, required, tag = "2")]
    pub read_summary: Timestamp,
}

/// Where a replica's log begins. All replicas of a new range are seeded alike, with the one that leads first; a replica that
/// came as a snapshot begins behind it.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Seed {
    #[prost(uint64, tag = "1")]
    pub leader: u64,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
}

impl Seed {
    pub fn new(leader: ReplicaId) -> Seed {
        Seed { leader: leader.0, term: raft::SEED_TERM, index: raft::SEED_INDEX }
    }
    /// Behind an applied entry.
    pub fn at(applied: &LogId) -> Seed {
        let leader = applied.committed_leader_id();
        Seed { leader: leader.node_id, term: leader.term, index: applied.index }
    }
    /// Applied and purged log id that the replica starts from.
    pub fn log_id(&self) -> LogId {
        raft::log_id(self.term, self.leader, self.index)
    }
    /// Not below the leader of that entry, or openraft refuses the log.
    pub fn vote(&self) -> raft::Vote {
        raft::vote(self.term, self.leader)
    }
}

/// The first applied entry of each recent leader. They outlast the log, so that the receiver of a snapshot can tell whether its own
/// applied entries belong to the sender's history. The list may have gaps, because earlier releases do not keep it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct TermStarts {
    #[prost(message, repeated, tag = "1")]
    entries: Vec<Seed>,
}

impl TermStarts {
    pub(super) fn load(reader: &dyn StateReader, range: RangeId) -> Result<TermStarts, StoreError> {
        let bytes = reader.get(Keyspace::Local, &row(range, TAG_TERM_STARTS))?;
        TermStarts::decode(bytes.unwrap_or_default()).map_err(|e| {
            StoreError::Corrupt(format!("term starts of range {range} in the local keyspace: {e}"))
        })
    }

    pub(super) fn push(&mut self, first: &LogId) {
        if self.entries.len() >= TERM_STARTS_MAX {
            self.entries.remove(0);
        }
        self.entries.push(Seed::at(first));
    }

    pub(crate) fn log_ids(&self) -> impl Iterator<Item = LogId> + '_ {
        self.entries.iter().map(Seed::log_id)
    }

    pub(super) fn put(&self, batch: &mut WriteBatch, range: RangeId) {
        batch.put(Keyspace::Local, &row(range, TAG_TERM_STARTS), &self.encode_to_vec());
    }
}

/// What a snapshot says of its range besides the rows.
#[derive(Clone, PartialEq, prost::Message)]
struct SnapshotHead {
    #[prost(message, required, tag = "1")]
    descriptor: RangeDescriptor,
    #[prost(message, required, tag = "2")]
    lease: LeaseState,
    #[prost(message, required, tag = "3")]
    applied: AppliedState,
    #[prost(bytes = "bytes", tag = "4")]
    membership: Bytes,
    #[prost(message, required, tag = "1010")]
    term_starts: TermStarts,
}

/// Left by a removed replica: the range may come back only with a higher replica id.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Tombstone {
    #[prost(uint64, tag = "1")]
    pub next_replica_id: u64,
}

/// In the tombstone of a range that was merged into its neighbour.
pub const NEVER_AGAIN: u64 = u64::MAX;

/// Whether a range has ended for good.
///
/// # Errors
/// The store is corrupt.
pub fn is_gone(reader: &dyn StateReader, range: RangeId) -> Result<bool, StoreError> {
    Ok(tombstone(reader, range)?.is_some_and(|tombstone| tombstone.next_replica_id == NEVER_AGAIN))
}

/// How a range comes to a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Birth {
    /// By hand: its rows are written alone.
    Created,
    /// As a right half: its rows are written with those of the left.
    Split,
}

/// Whether a write of the state store brings a range, for the simulator, which crashes cells between the steps of it.
pub fn birth(batches: &[&WriteBatch]) -> Option<Birth> {
    let local = || {
        let rows = batches.iter().flat_map(|b| b.iter()).filter_map(Result::ok);
        rows.filter(|w| w.keyspace == Keyspace::Local && w.key.len() == 9).map(|w| w.key.split_at(8))
    };
    let (born, _) = local().find(|(_, tag)| *tag == [TAG_SEED])?;
    Some(if local().any(|(range, _)| range != born) { Birth::Split } else { Birth::Created })
}

/// All of a range's local rows.
#[derive(Clone, Debug, PartialEq)]
pub struct LocalState {
    pub descriptor: RangeDescriptor,
    pub lease: LeaseState,
    pub applied: AppliedState,
    pub membership: StoredMembership,
    pub seed: Seed,
    pub term_starts: TermStarts,
}

/// The group's members by a descriptor whose replicas are not changing.
pub fn membership(descriptor: &RangeDescriptor) -> Membership {
    let members: BTreeMap<u64, Member> =
        descriptor.replicas.iter().map(|r| (r.replica_id, Member { store_id: r.store_id })).collect();
    let voters = descriptor.replicas.iter().filter(|r| r.votes()).map(|r| r.replica_id).collect();
    // Without voters nobody ever leads; who makes ranges sees to it that there are some.
    Membership::new(vec![voters], members).unwrap_or_default()
}

impl LocalState {
    /// A range that begins: by hand, or as the right half of a split (which inherits lease, summary and closed timestamp).
    pub fn new(
        descriptor: RangeDescriptor,
        leader: ReplicaId,
        lease: LeaseState,
        closed: Timestamp,
        bytes: u64,
    ) -> Self {
        let seed = Seed::new(leader);
        let mut applied = AppliedState { closed, bytes, ..Default::default() };
        applied.set_log_id(&seed.log_id());
        let membership = StoredMembership::new(Some(seed.log_id()), membership(&descriptor));
        LocalState { descriptor, lease, applied, membership, seed, term_starts: TermStarts::default() }
    }
    pub fn range_id(&self) -> RangeId {
        self.descriptor.id()
    }
    /// This store's replica.
    pub fn replica_on(&self, store: StoreId) -> Option<ReplicaId> {
        self.descriptor.replica_on(store).map(|r| r.replica())
    }
    /// As the head of a snapshot.
    pub fn encode_head(&self) -> Bytes {
        let head = SnapshotHead {
            descriptor: self.descriptor.clone(),
            lease: self.lease.clone(),
            applied: self.applied,
            membership: codec::encode_membership(&self.membership),
            term_starts: self.term_starts.clone(),
        };
        head.encode_to_vec().into()
    }
    /// Back from [`LocalState::encode_head`]; the log begins behind the snapshot.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn decode_head(bytes: Bytes) -> Result<LocalState, StoreError> {
        let bad = |e: &dyn std::fmt::Display| StoreError::Corrupt(format!("head of a snapshot: {e}"));
        let head = SnapshotHead::decode(bytes).map_err(|e| bad(&e))?;
        Ok(LocalState {
            seed: Seed::at(&head.applied.log_id()),
            membership: codec::decode_membership(&head.membership).map_err(|e| bad(&e))?,
            descriptor: head.descriptor,
            lease: head.lease,
            applied: head.applied,
            term_starts: head.term_starts,
        })
    }
    /// All rows.
    pub fn put(&self, batch: &mut WriteBatch) {
        let range = self.range_id();
        put_descriptor(batch, &self.descriptor);
        put_lease(batch, range, &self.lease);
        put_applied(batch, range, &self.applied);
        put_membership(batch, range, &self.membership);
        self.term_starts.put(batch, range);
        batch.put(Keyspace::Local, &row(range, TAG_SEED), &self.seed.encode_to_vec());
    }
    /// The rows of a range, if it has any.
    ///
    /// # Errors
    /// `Corrupt` if some are missing or do not decode.
    pub fn load(reader: &dyn StateReader, range: RangeId) -> Result<Option<LocalState>, StoreError> {
        let get = |tag: u8| reader.get(Keyspace::Local, &row(range, tag));
        let Some(descriptor) = get(TAG_DESCRIPTOR)? else { return Ok(None) };
        let want = |tag: u8, what: &str| {
            get(tag)?.ok_or_else(|| {
                StoreError::Corrupt(format!("range {range} has no {what} in the local keyspace"))
            })
        };
        let bad = |what: &str, e: &dyn std::fmt::Display| {
            StoreError::Corrupt(format!("{what} of range {range} in the local keyspace: {e}"))
        };
        fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, prost::DecodeError> {
            M::decode(bytes)
        }
        let membership = want(TAG_MEMBERSHIP, "membership")?;
        Ok(Some(LocalState {
            descriptor: decode(descriptor).map_err(|e| bad("descriptor", &e))?,
            lease: decode(want(TAG_LEASE, "lease")?).map_err(|e| bad("lease", &e))?,
            applied: decode(want(TAG_APPLIED, "applied state")?).map_err(|e| bad("applied state", &e))?,
            membership: codec::decode_membership(&membership).map_err(|e| bad("membership", &e))?,
            seed: decode(want(TAG_SEED, "seed")?).map_err(|e| bad("seed", &e))?,
            term_starts: TermStarts::load(reader, range)?,
        }))
    }
    /// Whether the range has rows here, though no replica may run on them: it is being born, or does not load.
    ///
    /// # Errors
    /// The store failed.
    pub fn exists(reader: &dyn StateReader, range: RangeId) -> Result<bool, StoreError> {
        Ok(reader.get(Keyspace::Local, &row(range, TAG_DESCRIPTOR))?.is_some())
    }
    /// The ranges that have rows here, in order of their ids.
    ///
    /// # Errors
    /// The store failed.
    pub fn list(reader: &dyn StateReader) -> Result<Vec<RangeId>, StoreError> {
        let mut out = Vec::new();
        for pair in reader.range(Keyspace::Local, &[], &[], false) {
            let (key, _) = pair?;
            if key.len() == 9 && key[8] == TAG_DESCRIPTOR {
                out.push(RangeId(u64::from_be_bytes(key[..8].try_into().expect("8 of 9 bytes"))));
            }
        }
        Ok(out)
    }
}

/// No version of a range lies above it in `reader`. The applied state is written together with the deletion of an intent, so a
/// snapshot shows either the intent or a bound for its version. `None`: it is not known.
pub fn newest_version(reader: &dyn StateReader, range: RangeId) -> Option<Timestamp> {
    let get = |tag| reader.get(Keyspace::Local, &row(range, tag)).ok().flatten();
    let applied = AppliedState::decode(get(TAG_APPLIED)?).ok()?;
    applied.newest.or_else(|| applied.newest_under(&LeaseState::decode(get(TAG_LEASE)?).ok()?.lease))
}

/// The descriptor of a range whose other rows may not load.
///
/// # Errors
/// The store failed, or the descriptor is corrupt too.
pub fn descriptor(reader: &dyn StateReader, range: RangeId) -> Result<Option<RangeDescriptor>, StoreError> {
    let bytes = reader.get(Keyspace::Local, &row(range, TAG_DESCRIPTOR))?;
    let corrupt = |e| StoreError::Corrupt(format!("descriptor of range {range} in the local keyspace: {e}"));
    bytes.map(RangeDescriptor::decode).transpose().map_err(corrupt)
}

pub fn put_descriptor(batch: &mut WriteBatch, descriptor: &RangeDescriptor) {
    batch.put(Keyspace::Local, &row(descriptor.id(), TAG_DESCRIPTOR), &descriptor.encode_to_vec());
}
pub fn put_lease(batch: &mut WriteBatch, range: RangeId, lease: &LeaseState) {
    batch.put(Keyspace::Local, &row(range, TAG_LEASE), &lease.encode_to_vec());
}
pub fn put_applied(batch: &mut WriteBatch, range: RangeId, applied: &AppliedState) {
    batch.put(Keyspace::Local, &row(range, TAG_APPLIED), &applied.encode_to_vec());
}
pub fn put_membership(batch: &mut WriteBatch, range: RangeId, membership: &StoredMembership) {
    batch.put(Keyspace::Local, &row(range, TAG_MEMBERSHIP), &codec::encode_membership(membership));
}
/// A removed replica's rows go, but for its tombstone.
pub(super) fn remove_rows(batch: &mut WriteBatch, range: RangeId, next_replica_id: u64) {
    for tag in [TAG_DESCRIPTOR, TAG_LEASE, TAG_APPLIED, TAG_MEMBERSHIP, TAG_SEED, TAG_QUARANTINE] {
        batch.delete(Keyspace::Local, &row(range, tag));
    }
    // A replica that was away during a merge is checked against the term starts of the absorbed range.
    if next_replica_id != NEVER_AGAIN {
        batch.delete(Keyspace::Local, &row(range, TAG_TERM_STARTS));
    }
    let tombstone = Tombstone { next_replica_id };
    batch.put(Keyspace::Local, &row(range, TAG_TOMBSTONE), &tombstone.encode_to_vec());
}
/// All tombstones of a store.
///
/// # Errors
/// The store failed or is corrupt.
pub fn tombstones(reader: &dyn StateReader) -> Result<Vec<(RangeId, Tombstone)>, StoreError> {
    let mut all = Vec::new();
    for pair in reader.range(Keyspace::Local, &[], &[], false) {
        let (key, _) = pair?;
        if let Some((range, [TAG_TOMBSTONE])) = key.split_first_chunk::<8>() {
            let range = RangeId(u64::from_be_bytes(*range));
            all.extend(tombstone(reader, range)?.map(|tombstone| (range, tombstone)));
        }
    }
    Ok(all)
}

/// The tombstone of a range, if a replica of it was removed here.
///
/// # Errors
/// The store is corrupt.
pub fn tombstone(reader: &dyn StateReader, range: RangeId) -> Result<Option<Tombstone>, StoreError> {
    let bytes = reader.get(Keyspace::Local, &row(range, TAG_TOMBSTONE))?;
    bytes
        .map(Tombstone::decode)
        .transpose()
        .map_err(|e| StoreError::Corrupt(format!("tombstone of range {range} in the local keyspace: {e}")))
}
