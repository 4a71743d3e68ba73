//! A summary of a group's log, which spares a starting replica the reading of its backlog.
//!
//! openraft scans all unapplied entries for membership changes when a group starts. The outline knows the log id of each entry that it
//! covers, and which entries are memberships, so only those are read. It is stored together with an append from time to time.
//!
//! ```text
//! index     11  12  13  14  15  16  17
//! leader     A   A   A   B   B   B   B
//! marks      ^           ^       ^         the first entry, a new leader, a membership
//! ```
//! Release 0.9 and a repair change a log without updating its outline. A stored outline is therefore valid only if the log still has its
//! last entry, which implies that the earlier entries are unchanged too. Source: the Log Matching Property, section 5.3 of the Raft paper.

use super::{
    Entry, EntryPayload, LogId,
    codec::{self, entry_bytes},
    log_id,
};
use bytes::Bytes;
use prost::Message;

/// A smaller backlog takes only one turn among the ranges of the cell.
pub(super) const BACKLOG_BYTES_MIN: usize = 1 << 20;
/// Entries before the oldest mark are not covered.
const MARKS_MAX: usize = 64;
/// The outline is stored again after so many bytes of entries. A starting replica reads the entries that follow the stored outline.
const UNSTORED_BYTES_MAX: u64 = 128 << 10;

/// The entries up to the next mark have the same leader, and none of them is a membership except perhaps the first.
#[derive(Clone, Copy, PartialEq, Message)]
struct Mark {
    #[prost(uint64, tag = "1")]
    index: u64,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    leader: u64,
    #[prost(bool, tag = "4")]
    is_membership: bool,
}

/// Covers the entries from the first mark through `last_index`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Outline {
    #[prost(message, repeated, tag = "1")]
    marks: Vec<Mark>,
    #[prost(uint64, tag = "2")]
    last_index: u64,
    /// At least `BACKLOG_BYTES_MIN` follow this entry, unless the index is 0.
    #[prost(uint64, tag = "3")]
    backlog_index: u64,
    /// The next `backlog_index`, which at least `bytes_after_candidate` follow.
    #[prost(uint64, tag = "4")]
    candidate_index: u64,
    #[prost(uint64, tag = "5")]
    bytes_after_candidate: u64,
    #[prost(uint64, tag = "6")]
    unstored_bytes: u64,
}

impl Outline {
    /// Returns `None` for a damaged value.
    pub fn from_stored(value: &[u8]) -> Option<Outline> {
        Outline::decode(codec::unseal("outline", value).ok()?).ok()
    }

    pub fn is_due(&self) -> bool {
        self.unstored_bytes >= UNSTORED_BYTES_MAX
    }

    /// Returns the value that the caller stores.
    pub fn checkpoint(&mut self) -> Bytes {
        self.unstored_bytes = 0;
        codec::seal(&self.encode_to_vec())
    }

    /// The entry replaces those from its index on. After a gap, the outline begins anew.
    pub fn push(&mut self, entry: &Entry) {
        let (index, leader) = (entry.log_id.index, entry.log_id.committed_leader_id());
        self.truncate_after(index.saturating_sub(1));
        if self.last_index + 1 != index {
            *self = Outline::default();
        }

        let is_membership = matches!(entry.payload, EntryPayload::Membership(_));
        let mark = Mark { index, term: leader.term, leader: leader.node_id, is_membership };
        let has_other_leader = |last: &Mark| (last.term, last.leader) != (mark.term, mark.leader);
        if is_membership || self.marks.last().is_none_or(has_other_leader) {
            assert!(self.marks.last().is_none_or(|last| last.index < index), "marks ascend");
            self.marks.drain(..self.marks.len().saturating_sub(MARKS_MAX - 1));
            self.marks.push(mark);
        }
        self.last_index = index;

        let bytes = entry_bytes(entry) as u64;
        self.unstored_bytes += bytes;
        self.bytes_after_candidate += bytes;
        if self.bytes_after_candidate >= BACKLOG_BYTES_MIN as u64 {
            self.backlog_index = std::mem::replace(&mut self.candidate_index, index);
            self.bytes_after_candidate = 0;
        }
    }

    pub fn truncate_after(&mut self, last_index: u64) {
        if last_index < self.last_index {
            self.marks.retain(|mark| mark.index <= last_index);
            self.last_index = last_index;
            (self.backlog_index, self.candidate_index, self.bytes_after_candidate) = (0, last_index, 0);
        }
    }

    /// Drops the marks that only purged entries need.
    pub fn purge_through(&mut self, index: u64) {
        self.marks.drain(..self.mark_of(index).unwrap_or(0));
    }

    fn mark_of(&self, index: u64) -> Option<usize> {
        self.marks.partition_point(|mark| mark.index <= index).checked_sub(1)
    }

    fn log_id(&self, index: u64) -> Option<LogId> {
        let mark = self.marks[self.mark_of(index)?];
        (index <= self.last_index).then(|| log_id(mark.term, mark.leader, index))
    }

    pub fn last(&self) -> Option<LogId> {
        self.log_id(self.last_index)
    }

    /// A blank in place of an entry that is known to be no membership.
    pub fn blank(&self, index: u64) -> Option<Entry> {
        let (mark, log_id) = (self.marks[self.mark_of(index)?], self.log_id(index)?);
        (mark.index < index || !mark.is_membership).then_some(Entry { log_id, payload: EntryPayload::Blank })
    }

    /// Whether several entries with more than `BACKLOG_BYTES_MIN` certainly follow `applied`.
    pub fn shows_backlog(&self, applied: u64) -> bool {
        applied < self.backlog_index
    }
}
