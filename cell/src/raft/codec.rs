//! Bytes of log entries, votes, memberships and Raft messages.
//!
//! ```text
//! entry   crc32 u32 LE over the rest | version u8 | kind u8 | term u64 | replica u64 | index u64 (all LE) | payload
//!         kind 0 blank (no payload), 1 command, 2 membership
//! others  prost messages, see below; a value in the log store has a crc32 in front
//! ```
//! The same bytes of an entry lie in the log and travel on the wire.

use super::{Appended, Data, Entry, LogId, Member, Membership, StoredMembership, Types, Vote, log_id};
use bytes::{BufMut, Bytes, BytesMut};
use kv::command::{Change, Command};
use openraft::{
    EntryPayload,
    raft::{
        AppendEntriesRequest, AppendError, ConflictHint, TransferLeaderError, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use prost::{
    Message,
    encoding::{WireType, encode_key, encode_varint},
};
use proto::TrafficClass;
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

/// Version of an entry's form that this build writes.
const ENTRY_VERSION: u8 = 1;
const ENTRY_HEAD: usize = 4 + 1 + 1 + 8 + 8 + 8;
const BLANK: u8 = 0;
const COMMAND: u8 = 1;
const MEMBERSHIP: u8 = 2;

/// Bytes that do not read back as what they should be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    #[error("{0} is cut short")]
    Short(&'static str),
    #[error("checksum of {what} is {got:08x}, want {want:08x}")]
    Checksum { what: &'static str, got: u32, want: u32 },
    #[error("{what} has form {form}, which this build does not know")]
    Form { what: &'static str, form: u8 },
    #[error("{what} does not decode: {why}")]
    Message { what: &'static str, why: String },
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct LogIdProto {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    replica: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
}
impl From<&LogId> for LogIdProto {
    fn from(l: &LogId) -> Self {
        let leader = l.committed_leader_id();
        LogIdProto { term: leader.term, replica: leader.node_id, index: l.index }
    }
}
impl From<&LogIdProto> for LogId {
    fn from(l: &LogIdProto) -> Self {
        log_id(l.term, l.replica, l.index)
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct VoteProto {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    replica: u64,
    #[prost(bool, tag = "3")]
    committed: bool,
}
impl From<&Vote> for VoteProto {
    fn from(v: &Vote) -> Self {
        VoteProto { term: v.leader_id.term, replica: v.leader_id.node_id, committed: v.committed }
    }
}
impl From<&VoteProto> for Vote {
    fn from(v: &VoteProto) -> Self {
        if v.committed { Vote::new_committed(v.term, v.replica) } else { Vote::new(v.term, v.replica) }
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct VotersProto {
    #[prost(uint64, repeated, tag = "1")]
    replicas: Vec<u64>,
}
#[derive(Clone, PartialEq, prost::Message)]
struct MemberProto {
    #[prost(uint64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    store: u64,
}
/// A membership and the entry that set it.
#[derive(Clone, PartialEq, prost::Message)]
struct MembershipProto {
    #[prost(message, optional, tag = "1")]
    log_id: Option<LogIdProto>,
    /// One set; two in a joint configuration.
    #[prost(message, repeated, tag = "2")]
    voters: Vec<VotersProto>,
    #[prost(message, repeated, tag = "3")]
    members: Vec<MemberProto>,
}

fn membership_proto(at: Option<&LogId>, m: &Membership) -> MembershipProto {
    MembershipProto {
        log_id: at.map(LogIdProto::from),
        voters: m
            .get_joint_config()
            .iter()
            .map(|c| VotersProto { replicas: c.iter().copied().collect() })
            .collect(),
        members: m.nodes().map(|(r, n)| MemberProto { replica: *r, store: n.store_id }).collect(),
    }
}
fn membership_of(p: &MembershipProto) -> Result<Membership, CodecError> {
    let voters: Vec<BTreeSet<u64>> = p.voters.iter().map(|v| v.replicas.iter().copied().collect()).collect();
    let nodes: BTreeMap<u64, Member> =
        p.members.iter().map(|m| (m.replica, Member { store_id: m.store })).collect();
    Membership::new(voters, nodes).map_err(|e| CodecError::Message { what: "membership", why: e.to_string() })
}
/// A membership as the state store keeps it.
pub fn encode_membership(m: &StoredMembership) -> Bytes {
    membership_proto(m.log_id().as_ref(), m.membership()).encode_to_vec().into()
}
/// # Errors
/// `CodecError`: the store is corrupt.
pub fn decode_membership(bytes: &[u8]) -> Result<StoredMembership, CodecError> {
    let p = decode::<MembershipProto>("membership", bytes)?;
    Ok(StoredMembership::new(p.log_id.as_ref().map(LogId::from), membership_of(&p)?))
}

fn decode<M: Message + Default>(what: &'static str, bytes: &[u8]) -> Result<M, CodecError> {
    M::decode(bytes).map_err(|e| CodecError::Message { what, why: e.to_string() })
}
fn decode_shared<M: Message + Default>(what: &'static str, bytes: Bytes) -> Result<M, CodecError> {
    M::decode(bytes).map_err(|e| CodecError::Message { what, why: e.to_string() })
}

/// About what an entry takes in memory, and no less than a command takes in a message.
pub(super) fn entry_bytes(e: &Entry) -> usize {
    64 + match &e.payload {
        EntryPayload::Normal(d) => d.0.len(),
        _ => 0,
    }
}

/// The bytes of an entry, in the log and on the wire.
pub fn encode_entry(entry: &Entry) -> Bytes {
    let (kind, payload) = payload_of(entry);
    let mut out = Vec::with_capacity(ENTRY_HEAD + payload.len());
    put_entry(&mut out, &entry.log_id, kind, &payload);
    out.into()
}

fn payload_of(entry: &Entry) -> (u8, Cow<'_, [u8]>) {
    match &entry.payload {
        EntryPayload::Blank => (BLANK, Cow::default()),
        EntryPayload::Normal(data) => (COMMAND, Cow::Borrowed(&data.0[..])),
        EntryPayload::Membership(m) => (MEMBERSHIP, membership_proto(None, m).encode_to_vec().into()),
    }
}

fn put_entry(out: &mut Vec<u8>, log_id: &LogId, kind: u8, payload: &[u8]) {
    let (start, leader) = (out.len(), log_id.committed_leader_id());
    out.put_u32_le(0);
    out.put_u8(ENTRY_VERSION);
    out.put_u8(kind);
    out.put_u64_le(leader.term);
    out.put_u64_le(leader.node_id);
    out.put_u64_le(log_id.index);
    out.put_slice(payload);

    let (crc, rest) = out[start..].split_at_mut(4);
    crc.copy_from_slice(&crc32fast::hash(rest).to_le_bytes());
}

/// # Errors
/// `CodecError`: the log or the wire is corrupt.
pub fn decode_entry(bytes: &Bytes) -> Result<Entry, CodecError> {
    if bytes.len() < ENTRY_HEAD {
        return Err(CodecError::Short("log entry"));
    }
    let u32_at = |at: usize| u32::from_le_bytes(bytes[at..at + 4].try_into().expect("within the head"));
    let u64_at = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("within the head"));
    let (want, got) = (u32_at(0), crc32fast::hash(&bytes[4..]));
    if want != got {
        return Err(CodecError::Checksum { what: "log entry", got, want });
    }
    if bytes[4] != ENTRY_VERSION {
        return Err(CodecError::Form { what: "log entry", form: bytes[4] });
    }
    let payload = match bytes[5] {
        BLANK => EntryPayload::Blank,
        COMMAND => EntryPayload::Normal(Data(bytes.slice(ENTRY_HEAD..))),
        MEMBERSHIP => {
            let p = decode::<MembershipProto>("membership", &bytes[ENTRY_HEAD..])?;
            EntryPayload::Membership(membership_of(&p)?)
        }
        form => return Err(CodecError::Form { what: "log entry's payload", form }),
    };
    Ok(Entry { log_id: log_id(u64_at(6), u64_at(14), u64_at(22)), payload })
}

/// The encoded command in the bytes of an entry, which the caller has checked.
pub(crate) fn command_in(entry: &Bytes) -> Option<Bytes> {
    (entry.len() >= ENTRY_HEAD && entry[5] == COMMAND).then(|| entry.slice(ENTRY_HEAD..))
}

/// The bytes of an entry that holds a command.
pub fn encode_command(log_id: LogId, command: Bytes) -> Bytes {
    encode_entry(&Entry { log_id, payload: EntryPayload::Normal(Data(command)) })
}

/// The bytes of the first entry of a log.
#[cfg(test)]
pub(crate) fn entry_with(command: Bytes) -> Bytes {
    encode_command(log_id(1, 1, 1), command)
}

pub(super) fn seal(body: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(4 + body.len());
    out.put_u32_le(crc32fast::hash(body));
    out.put_slice(body);
    out.freeze()
}
pub(super) fn unseal<'a>(what: &'static str, bytes: &'a [u8]) -> Result<&'a [u8], CodecError> {
    let (crc, body) = bytes.split_at_checked(4).ok_or(CodecError::Short(what))?;
    let want = u32::from_le_bytes(crc.try_into().expect("4 bytes by the split"));
    let got = crc32fast::hash(body);
    if want == got { Ok(body) } else { Err(CodecError::Checksum { what, got, want }) }
}
/// A vote as the log store keeps it.
pub fn encode_vote(v: &Vote) -> Bytes {
    seal(&VoteProto::from(v).encode_to_vec())
}
/// # Errors
/// `CodecError`: the log store is corrupt.
pub fn decode_vote(bytes: &[u8]) -> Result<Vote, CodecError> {
    Ok(Vote::from(&decode::<VoteProto>("vote", unseal("vote", bytes)?)?))
}
/// A log id as the stores keep it.
pub fn encode_log_id(l: &LogId) -> Bytes {
    seal(&LogIdProto::from(l).encode_to_vec())
}
/// # Errors
/// `CodecError`: the store is corrupt.
pub fn decode_log_id(bytes: &[u8]) -> Result<LogId, CodecError> {
    Ok(LogId::from(&decode::<LogIdProto>("log id", unseal("log id", bytes)?)?))
}

// ---- messages ----

/// What a Raft message is: `RaftRequest::kind`.
pub mod kind {
    pub const APPEND: u8 = 1;
    pub const VOTE: u8 = 2;
    pub const PRE_VOTE: u8 = 3;
    pub const TRANSFER: u8 = 4;
    /// The leader says up to which index all replicas have the log: u64 BE. A witness gets a second one, of all full voters.
    pub const PURGE: u8 = 5;
    /// Whether the store has the replica: one byte, 0 or 1. For the cell, not the group, as those below.
    pub const PRESENT: u8 = 6;
    /// A part of a snapshot, answered when it is kept; the last one when the snapshot is installed.
    pub const SNAPSHOT: u8 = 7;
    /// The range has no replica on this store below a replica id any more: u64 BE. Since release 0.10, its `History` follows.
    pub const REMOVED: u8 = 8;
    /// What the sender's leaseholders have closed without a command: `node::closing::Closed`.
    pub const CLOSED: u8 = 9;
    /// Ranges whose past is read at the sender: `node::closing::PastReads`.
    pub const PAST_READ: u8 = 10;
    /// The leader has stopped its group after an entry: its log id.
    pub const SLEEP: u8 = 11;
    /// A sleeping replica asks the former leader to lead again.
    pub const WAKE: u8 = 12;
    /// Where the sender's sleeping replicas have stopped: `node::roll_call::Call`.
    pub const ROLL_CALL: u8 = 13;
    /// For a repair: the spans of the receiver's ranges in some domiciles (`node::repair::SpansWanted`).
    pub const SPANS: u8 = 14;
    /// Whether a voter misses the leader too, and would vote for the sender: `encode_standing`. One byte, 0 or 1.
    pub const MISSED: u8 = 15;
    /// Whether the store has two ranges durably as a merge needs them: `node::merges::Pair`. One byte, 0 or 1.
    pub const READY: u8 = 20;
    /// A step in the comparison of replicas: `node::comparison::Call`. Since release 0.10.
    pub const COMPARE: u8 = 30;
    /// Asks for the `History` of a range, by its id. Since release 0.10.
    pub const HISTORY: u8 = 31;
    /// For a repair: asks for the receiver's `SurvivingIds`. Since release 0.10.
    pub const IDS: u8 = 32;
    /// Messages of many groups: `raft::bundles::Bundle`. Since release 0.10.
    pub const BUNDLE: u8 = 40;
    /// Renews a lease, or asks how far it was renewed: `replica::renewal::Renewal`. Since release 0.10.
    pub const RENEW: u8 = 41;
}

/// What a message of that kind is for. Of appends [`traffic_of_append`] knows more.
pub fn traffic_of(kind: u8) -> TrafficClass {
    match kind {
        kind::SNAPSHOT => TrafficClass::Snapshots,
        kind::VOTE | kind::PRE_VOTE | kind::TRANSFER | kind::CLOSED | kind::PAST_READ => TrafficClass::Leases,
        kind::SLEEP | kind::WAKE | kind::ROLL_CALL | kind::MISSED => TrafficClass::Leases,
        kind::BUNDLE | kind::RENEW => TrafficClass::Leases,
        _ => TrafficClass::Replication,
    }
}
/// Heartbeats and commands that change nothing but the lease keep a range usable; all others carry its data.
pub fn traffic_of_append(r: &AppendEntriesRequest<Types>) -> TrafficClass {
    let is_lease = |entry: &Entry| match &entry.payload {
        EntryPayload::Normal(data) => {
            Command::decode(data.0.clone()).is_ok_and(|c| matches!(c.change, Some(Change::Lease(_))))
        }
        _ => false,
    };
    match r.entries.iter().all(is_lease) {
        true => TrafficClass::Leases,
        false => TrafficClass::Replication,
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct AppendProto {
    #[prost(message, required, tag = "1")]
    vote: VoteProto,
    #[prost(message, optional, tag = "2")]
    prev: Option<LogIdProto>,
    #[prost(message, optional, tag = "3")]
    commit: Option<LogIdProto>,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    entries: Vec<Bytes>,
}
/// A part of a snapshot on the wire.
#[derive(Clone, PartialEq, prost::Message)]
pub struct SnapshotPart {
    /// The same for all parts of one snapshot, and for no other of the range.
    #[prost(uint64, tag = "1")]
    pub snapshot: u64,
    /// 0: the head.
    #[prost(uint32, tag = "2")]
    pub number: u32,
    #[prost(bytes = "bytes", tag = "3")]
    pub body: Bytes,
    /// With the last part, which has no body: the vote of the leader that sends it.
    #[prost(message, optional, tag = "4")]
    vote: Option<VoteProto>,
}
impl SnapshotPart {
    /// A part with rows, or the head.
    pub fn new(snapshot: u64, number: u32, body: Bytes) -> SnapshotPart {
        SnapshotPart { snapshot, number, body, vote: None }
    }
    /// The end of a snapshot.
    pub fn last(snapshot: u64, number: u32, vote: &Vote) -> SnapshotPart {
        SnapshotPart { snapshot, number, body: Bytes::new(), vote: Some(vote.into()) }
    }
    pub fn vote(&self) -> Option<Vote> {
        self.vote.as_ref().map(Vote::from)
    }
    /// # Errors
    /// `CodecError`: the wire is corrupt.
    pub fn read(bytes: Bytes) -> Result<SnapshotPart, CodecError> {
        decode_shared("part of a snapshot", bytes)
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct AppendReplyProto {
    #[prost(oneof = "AppendResult", tags = "1,2,3,4")]
    result: Option<AppendResult>,
    /// With a conflict: some entries of the follower's log, from which the leader finds the last one that they share.
    #[prost(message, optional, tag = "5")]
    hint: Option<HintProto>,
}
#[derive(Clone, PartialEq, prost::Message)]
struct HintProto {
    #[prost(message, repeated, tag = "1")]
    log_ids: Vec<LogIdProto>,
}
#[derive(Clone, PartialEq, prost::Oneof)]
enum AppendResult {
    #[prost(bool, tag = "1")]
    Success(bool),
    #[prost(message, tag = "2")]
    Partial(PartialProto),
    #[prost(bool, tag = "3")]
    Conflict(bool),
    #[prost(message, tag = "4")]
    Higher(VoteProto),
}
#[derive(Clone, PartialEq, prost::Message)]
struct PartialProto {
    #[prost(message, optional, tag = "1")]
    log_id: Option<LogIdProto>,
}
#[derive(Clone, PartialEq, prost::Message)]
struct AskVoteProto {
    #[prost(message, required, tag = "1")]
    vote: VoteProto,
    #[prost(message, optional, tag = "2")]
    last: Option<LogIdProto>,
    /// Whether a leader has asked for this election. Release 0.8 sends and reads only this.
    #[prost(bool, tag = "3")]
    transfer: bool,
    /// The vote of that leader.
    #[prost(message, optional, tag = "4")]
    transfer_from: Option<VoteProto>,
}
#[derive(Clone, PartialEq, prost::Message)]
struct VoteReplyProto {
    #[prost(message, required, tag = "1")]
    vote: VoteProto,
    #[prost(message, optional, tag = "2")]
    last: Option<LogIdProto>,
    #[prost(bool, tag = "3")]
    granted: bool,
}
#[derive(Clone, PartialEq, prost::Message)]
struct TransferProto {
    #[prost(message, required, tag = "1")]
    vote: VoteProto,
    #[prost(uint64, tag = "2")]
    to: u64,
    #[prost(message, optional, tag = "3")]
    last: Option<LogIdProto>,
}
#[derive(Clone, PartialEq, prost::Message)]
struct TransferReplyProto {
    #[prost(oneof = "TransferResult", tags = "1,2,3")]
    result: Option<TransferResult>,
}
#[derive(Clone, PartialEq, prost::Oneof)]
enum TransferResult {
    #[prost(bool, tag = "1")]
    Done(bool),
    /// The vote that is there now.
    #[prost(message, tag = "2")]
    VoteChanged(VoteProto),
    /// What has been flushed.
    #[prost(message, tag = "3")]
    NotFlushed(PartialProto),
}
fn id(l: &Option<LogIdProto>) -> Option<LogId> {
    l.as_ref().map(LogId::from)
}
fn proto(l: &Option<LogId>) -> Option<LogIdProto> {
    l.as_ref().map(LogIdProto::from)
}

/// Writes an `AppendProto`, and copies each command only once.
pub fn encode_append(r: &AppendEntriesRequest<Types>) -> Bytes {
    const ENTRIES_TAG: u32 = 4;

    let (prev, commit) = (proto(&r.prev_log_id), proto(&r.leader_commit));
    let head = AppendProto { vote: (&r.vote).into(), prev, commit, entries: Vec::new() };
    let mut out = Vec::with_capacity(head.encoded_len() + r.entries.iter().map(entry_bytes).sum::<usize>());
    head.encode(&mut out).expect("a vector grows");

    for entry in &r.entries {
        let (kind, payload) = payload_of(entry);
        encode_key(ENTRIES_TAG, WireType::LengthDelimited, &mut out);
        encode_varint((ENTRY_HEAD + payload.len()) as u64, &mut out);
        put_entry(&mut out, &entry.log_id, kind, &payload);
    }
    out.into()
}

/// # Errors
/// `CodecError`: refuse the message.
pub fn decode_append(bytes: Bytes) -> Result<AppendEntriesRequest<Types>, CodecError> {
    let p: AppendProto = decode_shared("append message", bytes)?;
    Ok(AppendEntriesRequest {
        vote: (&p.vote).into(),
        prev_log_id: id(&p.prev),
        leader_commit: id(&p.commit),
        entries: p.entries.iter().map(decode_entry).collect::<Result<_, _>>()?,
    })
}

/// The answer to an append that ends at `last`.
pub fn encode_append_reply(reply: &Appended, last: Option<LogId>) -> Bytes {
    let (result, hint) = match reply {
        Ok(accepted) if *accepted == last => (AppendResult::Success(true), None),
        Ok(accepted) => (AppendResult::Partial(PartialProto { log_id: proto(accepted) }), None),
        Err(AppendError::Conflict { log_id: _, hint }) => (AppendResult::Conflict(true), hint.as_ref()),
        Err(AppendError::HigherVote(vote)) => (AppendResult::Higher(vote.into()), None),
    };
    let hint = hint.map(|hint| HintProto { log_ids: hint.log_ids.iter().map(LogIdProto::from).collect() });
    AppendReplyProto { result: Some(result), hint }.encode_to_vec().into()
}

/// A further field of `AppendReplyProto`, which releases before 0.10 ignore.
#[derive(Clone, PartialEq, prost::Message)]
struct BacklogProto {
    #[prost(bool, tag = "1010")]
    has_backlog: bool,
}

/// Adds to the answer to an append that the follower has a backlog to apply.
pub(crate) fn with_backlog(reply: Bytes) -> Bytes {
    [&reply[..], &BacklogProto { has_backlog: true }.encode_to_vec()].concat().into()
}

pub(super) fn reports_backlog(reply: &[u8]) -> bool {
    BacklogProto::decode(reply).is_ok_and(|reply| reply.has_backlog)
}

/// The answer to an append of the entries after `prev` up to `last`.
///
/// # Errors
/// `CodecError`: treat the peer as unreachable.
pub fn decode_append_reply(
    bytes: Bytes,
    prev: Option<LogId>,
    last: Option<LogId>,
) -> Result<Appended, CodecError> {
    const WHAT: &str = "append reply";

    let p: AppendReplyProto = decode_shared(WHAT, bytes)?;
    Ok(match p.result.ok_or(CodecError::Short(WHAT))? {
        AppendResult::Success(_) => Ok(last),
        AppendResult::Partial(accepted) => Ok(id(&accepted.log_id)),
        AppendResult::Higher(vote) => Err(AppendError::HigherVote((&vote).into())),
        AppendResult::Conflict(_) => {
            let impossible =
                || CodecError::Message { what: WHAT, why: "a conflict with the empty log".into() };
            let hint = p.hint.map(|hint| ConflictHint::new(hint.log_ids.iter().map(LogId::from).collect()));
            Err(AppendError::Conflict { log_id: prev.ok_or_else(impossible)?, hint })
        }
    })
}

pub fn encode_vote_request(r: &VoteRequest<Types>) -> Bytes {
    let transfer_from = r.leadership_transfer_from.as_ref().map(VoteProto::from);
    let (vote, last) = ((&r.vote).into(), proto(&r.last_log_id));
    AskVoteProto { vote, last, transfer: transfer_from.is_some(), transfer_from }.encode_to_vec().into()
}

/// A request for the vote of a replica whose vote is `own` now. A candidate of release 0.8 does not say which leader has asked it to
/// stand, so that is taken to be the voter's. No read depends on openraft's leader lease, which this overrides.
///
/// # Errors
/// `CodecError`: refuse the message.
pub fn decode_vote_request(bytes: Bytes, own: Option<Vote>) -> Result<VoteRequest<Types>, CodecError> {
    let p: AskVoteProto = decode_shared("vote message", bytes)?;
    let leadership_transfer_from = p.transfer_from.as_ref().map(Vote::from).or(own.filter(|_| p.transfer));
    Ok(VoteRequest { vote: (&p.vote).into(), last_log_id: id(&p.last), leadership_transfer_from })
}

/// Whom a follower follows, and where its log ends.
pub fn encode_standing(vote: Vote, last: Option<LogId>) -> Bytes {
    encode_vote_request(&VoteRequest { vote, last_log_id: last, leadership_transfer_from: None })
}
/// # Errors
/// `CodecError`: refuse the message.
pub fn decode_standing(bytes: Bytes) -> Result<(Vote, Option<LogId>), CodecError> {
    decode_vote_request(bytes, None).map(|request| (request.vote, request.last_log_id))
}

pub fn encode_vote_reply(r: &VoteResponse<Types>) -> Bytes {
    VoteReplyProto { vote: (&r.vote).into(), last: proto(&r.last_log_id), granted: r.vote_granted }
        .encode_to_vec()
        .into()
}
/// # Errors
/// `CodecError`: treat the peer as unreachable.
pub fn decode_vote_reply(bytes: Bytes) -> Result<VoteResponse<Types>, CodecError> {
    let p: VoteReplyProto = decode_shared("vote reply", bytes)?;
    Ok(VoteResponse { vote: (&p.vote).into(), vote_granted: p.granted, last_log_id: id(&p.last) })
}
pub fn encode_transfer(r: &TransferLeaderRequest<Types>) -> Bytes {
    let last = r.last_log_id().map(LogIdProto::from);
    TransferProto { vote: r.from_leader().into(), to: *r.to_node_id(), last }.encode_to_vec().into()
}
/// # Errors
/// `CodecError`: refuse the message.
pub fn decode_transfer(bytes: Bytes) -> Result<TransferLeaderRequest<Types>, CodecError> {
    let p: TransferProto = decode_shared("transfer message", bytes)?;
    Ok(TransferLeaderRequest::new((&p.vote).into(), p.to, id(&p.last)))
}
pub fn encode_transfer_reply(r: &TransferLeaderResponse<Types>) -> Bytes {
    let result = match r {
        Ok(()) => TransferResult::Done(true),
        Err(TransferLeaderError::VoteChanged { actual, .. }) => TransferResult::VoteChanged(actual.into()),
        Err(TransferLeaderError::LogNotFlushed { actual, .. }) => {
            TransferResult::NotFlushed(PartialProto { log_id: proto(actual) })
        }
    };
    TransferReplyProto { result: Some(result) }.encode_to_vec().into()
}
/// # Errors
/// `CodecError`: treat the peer as unreachable.
pub fn decode_transfer_reply(
    bytes: Bytes,
    asked: &TransferLeaderRequest<Types>,
) -> Result<TransferLeaderResponse<Types>, CodecError> {
    let p: TransferReplyProto = decode_shared("transfer reply", bytes)?;
    Ok(match p.result.ok_or(CodecError::Short("transfer reply"))? {
        TransferResult::Done(_) => Ok(()),
        TransferResult::VoteChanged(v) => {
            Err(TransferLeaderError::VoteChanged { expected: *asked.from_leader(), actual: (&v).into() })
        }
        TransferResult::NotFlushed(l) => Err(TransferLeaderError::LogNotFlushed {
            expected: asked.last_log_id().copied(),
            actual: id(&l.log_id),
        }),
    })
}
#[cfg(test)]
mod tests {
    use super::*;
    use kv::command::LeaseChange;

    fn entry(payload: EntryPayload<Data, Membership>) -> Entry {
        Entry { log_id: log_id(3, 11, 42), payload }
    }
    fn members() -> Membership {
        Membership::from(BTreeMap::from([(11, Member { store_id: 1 }), (12, Member { store_id: 2 })]))
    }

    #[test]
    fn entries_of_every_kind_come_back() {
        for payload in [
            EntryPayload::Blank,
            EntryPayload::Normal(Data(Bytes::from_static(b"command"))),
            EntryPayload::Membership(members()),
        ] {
            let e = entry(payload);
            assert_eq!(decode_entry(&encode_entry(&e)).unwrap(), e);
        }
    }

    #[test]
    fn an_entry_has_golden_bytes() {
        let bytes = encode_entry(&entry(EntryPayload::Normal(Data(Bytes::from_static(b"x")))));
        let tail =
            [&[1u8, 1][..], &3u64.to_le_bytes(), &11u64.to_le_bytes(), &42u64.to_le_bytes(), b"x"].concat();
        assert_eq!(bytes[4..], tail);
    }

    #[test]
    fn every_flipped_bit_of_an_entry_is_noticed() {
        let good = encode_entry(&entry(EntryPayload::Normal(Data(Bytes::from_static(b"value")))));
        for at in 0..good.len() * 8 {
            let mut bad = good.to_vec();
            bad[at / 8] ^= 1 << (at % 8);
            assert!(decode_entry(&bad.into()).is_err(), "bit {at}");
        }
        assert!(decode_entry(&good.slice(..ENTRY_HEAD - 1)).is_err());
    }

    #[test]
    fn votes_and_memberships_come_back() {
        for v in [Vote::new(4, 12), Vote::new_committed(4, 12)] {
            assert_eq!(decode_vote(&encode_vote(&v)).unwrap(), v);
        }
        let m = StoredMembership::new(Some(log_id(1, 11, 10)), members());
        assert_eq!(decode_membership(&encode_membership(&m)).unwrap(), m);
        assert!(decode_vote(b"abcdefgh").is_err());
    }

    #[test]
    fn what_only_keeps_a_lease_is_told_from_data() {
        let traffic = |changes: &[Option<Change>]| {
            let command = |change: &Option<Change>| {
                let command = Command { change: change.clone(), ..Default::default() };
                entry(EntryPayload::Normal(Data(command.encode_to_vec().into())))
            };
            traffic_of_append(&AppendEntriesRequest::<Types> {
                vote: Vote::new_committed(3, 11),
                prev_log_id: None,
                entries: changes.iter().map(command).collect(),
                leader_commit: None,
            })
        };
        let lease = Some(Change::Lease(LeaseChange::default()));
        assert_eq!(traffic(&[]), TrafficClass::Leases, "a heartbeat");
        assert_eq!(traffic(&[lease.clone(), lease.clone()]), TrafficClass::Leases);
        assert_eq!(traffic(&[lease, None]), TrafficClass::Replication);
    }

    #[test]
    fn messages_come_back() {
        let r = AppendEntriesRequest::<Types> {
            vote: Vote::new_committed(3, 11),
            prev_log_id: Some(log_id(3, 11, 41)),
            entries: vec![entry(EntryPayload::Blank), entry(EntryPayload::Normal(Data(vec![7; 300].into())))],
            leader_commit: None,
        };
        let back = decode_append(encode_append(&r)).unwrap();
        assert_eq!((back.vote, back.prev_log_id, back.entries), (r.vote, r.prev_log_id, r.entries));

        let (prev, last) = (log_id(1, 2, 2), Some(log_id(1, 2, 9)));
        let conflict = |hint: Option<Vec<LogId>>| {
            Err(AppendError::Conflict { log_id: prev, hint: hint.map(ConflictHint::new) })
        };
        for r in [
            Ok(last),
            Ok(Some(log_id(1, 2, 3))),
            Ok(None),
            conflict(None),
            conflict(Some(vec![])),
            conflict(Some(vec![log_id(1, 1, 1)])),
            Err(AppendError::HigherVote(Vote::new(9, 9))),
        ] {
            assert_eq!(decode_append_reply(encode_append_reply(&r, last), Some(prev), last).unwrap(), r);
        }
        assert!(decode_append_reply(encode_append_reply(&conflict(None), last), None, last).is_err());

        let mut v = VoteRequest::<Types>::new(Vote::new(2, 2), Some(log_id(1, 1, 1)));
        for from in [None, Some(Vote::new_committed(1, 1))] {
            v.leadership_transfer_from = from;
            assert_eq!(decode_vote_request(encode_vote_request(&v), Some(Vote::new(1, 3))).unwrap(), v);
        }
    }

    #[test]
    fn leadership_is_handed_to_and_from_a_cell_of_the_last_release() {
        // Term 2, replica 2, no log, and the flag of a transfer.
        const OLD: &[u8] = &[0x0a, 4, 0x08, 2, 0x10, 2, 0x18, 1];
        let leader = Some(Vote::new_committed(1, 1));

        let request = decode_vote_request(Bytes::from_static(OLD), leader).unwrap();
        assert_eq!((request.vote, request.leadership_transfer_from), (Vote::new(2, 2), leader));
        assert!(encode_vote_request(&request).starts_with(OLD));
    }
}
