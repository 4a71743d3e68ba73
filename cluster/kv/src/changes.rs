//! The read of what has been committed between two timestamps.
//!
//! ```text
//!          from                resolved       to (the header's timestamp)
//! ----------(=====================]-----------]------------>
//!             versions in the reply  an intent, or what is not closed yet
//! ```
//! The store is the queue: nothing is registered or buffered for a reader, so a slow one costs no memory. The request never waits
//! for an intent and never moves one. It says instead how far its answer is final, and the reader asks again from there.
//!
//! | header          | who answers     | final up to             | cost                                                   |
//! |-----------------|-----------------|-------------------------|--------------------------------------------------------|
//! | `follower_read` | any replica     | its closed timestamp    | none for writers; a sleeping range stays asleep        |
//! | otherwise       | the leaseholder | `to`, as for every read | wakes the range; later writes to the span go above `to` |
//!
//! `Ingest` writes below what is final, but only into indexes that nobody reads yet. A reader must not follow those.

use crate::{Bytes, Key, Span, Timestamp};

/// Older writers do not count for `ChangesReply::writer_age_ns`.
pub const WRITER_AGE_MAX_NS: u64 = 1_000_000_000;

/// Asks for the versions of a span above `from`, up to the header's timestamp. It goes alone, without a transaction, and one range
/// answers. The header's limits count versions. Since release 0.9.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Changes {
    /// No point.
    #[prost(message, required, tag = "1")]
    pub span: Span,
    /// Exclusive. The request fails with `BelowCollection` if versions above it may be gone.
    #[prost(message, required, tag = "2")]
    pub from: Timestamp,
    /// Only the newest version of each key. From timestamp zero this is a copy of the span: it has no deletions, and needs no history.
    #[prost(bool, tag = "3")]
    pub newest_only: bool,
    /// Fills in `Version::previous`.
    #[prost(bool, tag = "4")]
    pub with_previous: bool,
    /// Ids of transactions whose records say that they commit above the header's timestamp, if at all.
    #[prost(bytes = "bytes", repeated, tag = "5")]
    pub passed: Vec<Bytes>,
    /// A version keeps its references (`large`) to the values that the key's previous version has too, even if that version is not
    /// above `from`. It is ignored with `newest_only` or `with_previous`. Since release 0.11.
    #[prost(bool, tag = "6")]
    pub keeps_references: bool,
    /// Returns change logs (`change_log`) as the values, and no version that has none. It excludes the three options above. Since
    /// release 0.11.
    #[prost(bool, tag = "7")]
    pub logs_only: bool,
    /// The reader will soon go on from where this answer ends. The replica then notes for a while which keys it writes, and so spares
    /// those requests the scan.
    #[prost(bool, tag = "600")]
    pub is_followed: bool,
}

impl Changes {
    /// Whether it asks for the rows as they are, and not for their history.
    pub fn is_copy(&self) -> bool {
        self.newest_only && self.from.is_zero()
    }
}

/// What one commit has left at one key.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Version {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(message, required, tag = "2")]
    pub at: Timestamp,
    /// Absent: a deletion.
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub value: Option<Bytes>,
    /// The value that it replaces; with `newest_only`, the value at `from`.
    #[prost(bytes = "bytes", optional, tag = "4")]
    pub previous: Option<Bytes>,
}

/// A transaction of unknown fate whose intents hold `resolved` back.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Undecided {
    #[prost(bytes = "bytes", tag = "1")]
    pub txn_id: Bytes,
    #[prost(message, required, tag = "2")]
    pub txn_start: Timestamp,
    /// Of its oldest intent.
    #[prost(message, required, tag = "3")]
    pub at: Timestamp,
    /// Holds those of its intents that were met.
    #[prost(message, required, tag = "4")]
    pub span: Span,
    /// See `LockRecord::vote_key`.
    #[prost(bytes = "bytes", optional, tag = "5")]
    pub vote_key: Option<Key>,
}

/// One page of changes. It covers the request's span up to `resume`.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ChangesReply {
    /// All that the covered span has, or will ever have, in `(from, resolved]`: by key, and for each key the oldest first.
    #[prost(message, repeated, tag = "1")]
    pub versions: Vec<Version>,
    /// What was not looked at, because a limit was met or the range ends.
    #[prost(message, optional, tag = "2")]
    pub resume: Option<Span>,
    /// At least `from`, and at most the header's timestamp. A key with more versions than fit into a page lowers it too.
    #[prost(message, required, tag = "3")]
    pub resolved: Timestamp,
    /// The oldest first; there may be more.
    #[prost(message, repeated, tag = "4")]
    pub undecided: Vec<Undecided>,
    /// As far as the answering replica has applied its log, the covered span has no intent and no version above `from`. This is a
    /// hint: it holds beyond `resolved`, but a follower may be behind.
    #[prost(bool, tag = "5")]
    pub is_quiet: bool,
    /// The range that has answered.
    #[prost(uint64, tag = "600")]
    pub range_id: u64,
    /// The greatest age at which a transaction with reads has lately written the range, up to `WRITER_AGE_MAX_NS`. A read that follows
    /// the present more closely would move such writers. Only for `is_followed`. Since release 0.11.
    #[prost(uint64, tag = "601")]
    pub writer_age_ns: u64,
}

impl ChangesReply {
    /// The requests that are left of `asked` for a reader who wants all up to `to`.
    pub fn rest(&self, asked: &Changes, to: Timestamp) -> Vec<Changes> {
        let end = self.resume.as_ref().map_or(&asked.span.end, |resume| &resume.start);
        let covered = Span::new(asked.span.start.clone(), end.clone());

        let later = (self.resolved < to).then_some((covered, self.resolved));
        let further = self.resume.clone().map(|span| (span, asked.from));
        later.into_iter().chain(further).map(|(span, from)| Changes { span, from, ..asked.clone() }).collect()
    }
}
