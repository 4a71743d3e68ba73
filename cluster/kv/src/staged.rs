//! Staged commits: a short transaction commits over several ranges in one round, without a record.
//!
//! ```text
//! part      the writes for one range; its first key names it
//! vote      stored with the part's intents, under `marker_key(first key, staged id)`; it lists all parts
//! refusal   stored in the same place by whoever asks for a vote that is not there; the part can never vote afterwards
//! ```
//! The transaction has committed if and only if every part has voted, at the greatest of their timestamps. A vote is removed
//! only after the intents of all parts are resolved. See docs/adr/2026-12-25-commits-in-one-round.md.

use crate::{Bytes, DecodeError, Key, Timestamp, TxnId, TxnStatus, reply::TxnReply};
use prost::Message;

/// A part votes only so long after it was sent.
pub const STAGE_WITHIN_NS: u64 = 60_000_000_000;
const _: () = assert!(STAGE_WITHIN_NS < crate::transaction::MISSING_PROVES_NS);

impl TxnId {
    /// The id of a transaction's staged intents, and back. They have their own, because the transaction's record does not
    /// decide them, and because the transaction goes on if they are aborted.
    pub fn twin(mut self) -> TxnId {
        self.0[15] ^= 0x80;
        self
    }
}

/// Ends a batch of puts and deletions in key order. The range lays all of them as intents and votes, or does nothing.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct Stage {
    /// The first key of the batch.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    /// The first keys of all parts.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub parts: Vec<Key>,
    /// For each write: its key must have no version above this.
    #[prost(message, repeated, tag = "3")]
    pub read_at: Vec<Timestamp>,
    /// The intents must lie below it.
    #[prost(message, required, tag = "4")]
    pub commit_below: Timestamp,
    #[prost(message, required, tag = "5")]
    pub sent_at: Timestamp,
}

/// What follows the staging.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum Step {
    /// At the first key of a part: returns its vote, or stores a refusal.
    Ask = 0,
    /// At any key: tells the leaseholder's memory the outcome, so that others go on.
    Announce = 1,
    /// At any key: turns the intent into a version, or removes it.
    Resolve = 2,
    /// At the first key of a part: removes its vote.
    Forget = 3,
}

/// One step at one key. A sender puts only this step into the batch, and no transaction.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct Conclude {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(bytes = "bytes", tag = "2")]
    pub staged_id: Bytes,
    #[prost(enumeration = "Step", tag = "3")]
    pub step: i32,
    /// For `Announce` and `Resolve`; absent if the intents are aborted.
    #[prost(message, optional, tag = "4")]
    pub commit_ts: Option<Timestamp>,
}

/// The answer of a part. The default is a refusal. Only `Step::Ask` returns the keys.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct Vote {
    /// Where its intents lie.
    #[prost(message, optional, tag = "1")]
    pub at: Option<Timestamp>,
    /// The first keys of the other parts.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub other_parts: Vec<Key>,
    /// The keys of this part behind its first.
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub other_keys: Vec<Key>,
    /// All parts have voted in the cell that answers, and it has told its own replicas. No `Step::Announce` follows. It is never stored.
    #[prost(bool, tag = "4")]
    pub is_announced: bool,
}

impl Vote {
    /// The value of its marker: the time of writing, then the vote. A refusal adds no bytes, and so expires as other markers do.
    pub fn to_marker(&self, now: Timestamp) -> Vec<u8> {
        [&now.encode()[..], &self.encode_to_vec()].concat()
    }

    /// # Errors
    /// The store is corrupt.
    pub fn from_marker(marker: &Bytes) -> Result<(Timestamp, Vote), DecodeError> {
        let malformed = || DecodeError::Form { what: "marker" };
        let written = Timestamp::decode(marker.get(..Timestamp::ENCODED_LEN).ok_or_else(malformed)?)?;
        let vote = Vote::decode(marker.slice(Timestamp::ENCODED_LEN..)).map_err(|_| malformed())?;
        Ok((written, vote))
    }
}

/// The commit timestamp, if all of these have voted.
pub fn tally<'a>(votes: impl IntoIterator<Item = &'a Vote>) -> Option<Timestamp> {
    votes.into_iter().try_fold(Timestamp::ZERO, |at, vote| Some(at.max(vote.at?)))
}

/// The outcome as a record would tell it.
pub fn as_record(commit_ts: Option<Timestamp>) -> TxnReply {
    let status = if commit_ts.is_some() { TxnStatus::Committed } else { TxnStatus::Aborted };
    TxnReply { status: status as i32, write_ts: commit_ts.unwrap_or_default(), ..Default::default() }
}
