//! The latches of one request, and the requests that wait for them.

use kv::{Span, Timestamp};
use parking_lot::Mutex;
use smallvec::SmallVec;
use tokio::sync::oneshot;

/// The kind of latch that a request takes on a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    Read,
    Write,
}

impl Access {
    pub(super) fn conflicting(self) -> &'static [Access] {
        match self {
            Access::Read => &[Access::Write],
            Access::Write => &[Access::Read, Access::Write],
        }
    }
}

/// The spans that one request reads, or those that it writes.
#[derive(Default)]
struct Spans {
    /// Ascending and disjoint after `merge`.
    spans: SmallVec<[Span; 1]>,
}

impl Spans {
    fn push(&mut self, span: Span) {
        if span.is_point() || span.start < span.end {
            self.spans.push(span);
        }
    }

    fn merge(&mut self) {
        self.spans.sort_unstable();
        self.spans.dedup_by(|next, kept| {
            let overlaps = kept.contains(&next.start);
            if overlaps && next.end > kept.end {
                kept.end = std::mem::take(&mut next.end);
            }
            overlaps
        });
    }

    /// Each side in turn skips what ends before the other begins, so sets that lie apart cost one search.
    fn meets(&self, other: &Spans) -> bool {
        let (mut ahead, mut behind) = (&self.spans[..], &other.spans[..]);
        while let Some(next) = ahead.first() {
            let is_before = |span: &Span| span.start < next.start && span.end <= next.start;
            behind = &behind[behind.partition_point(is_before)..];
            if behind.first().is_some_and(|span| span.overlaps(next)) {
                return true;
            }
            (ahead, behind) = (behind, &ahead[1..]);
        }
        false
    }
}

/// The latches of one request.
#[derive(Default)]
pub(super) struct Set {
    reads: Spans,
    writes: Spans,
}

impl Set {
    pub fn new(spans: impl IntoIterator<Item = (Span, Access)>) -> Set {
        let mut set = Set::default();
        for (span, access) in spans {
            match access {
                Access::Read => set.reads.push(span),
                Access::Write => set.writes.push(span),
            }
        }

        set.reads.merge();
        set.writes.merge();
        set
    }

    /// The spans are ascending and disjoint.
    pub fn spans(&self, access: Access) -> &[Span] {
        match access {
            Access::Read => &self.reads.spans,
            Access::Write => &self.writes.spans,
        }
    }

    pub fn span_count(&self) -> usize {
        self.reads.spans.len() + self.writes.spans.len()
    }

    pub fn conflicts_with(&self, other: &Set) -> bool {
        self.writes.meets(&other.writes) || self.writes.meets(&other.reads) || self.reads.meets(&other.writes)
    }
}

/// A request's place among the latches. Waiters hold only weak references, and dropping the ticket wakes them.
pub(super) struct Ticket {
    /// Unique in the range, and roughly in the order of arrival.
    pub id: u64,
    pub set: Set,
    waiters: Mutex<Waiters>,
}

#[derive(Default)]
struct Waiters {
    /// The request changes nothing below this timestamp. It is zero until that is known.
    writes_from: Timestamp,
    /// Each waiter ignores writes above its timestamp, and wakes when its sender is dropped.
    waiting: Vec<(Timestamp, oneshot::Sender<()>)>,
}

impl Ticket {
    pub fn new(id: u64, set: Set) -> Ticket {
        Ticket { id, set, waiters: Mutex::default() }
    }

    /// Whether a request that ignores writes above `limit` must wait for this one.
    pub fn blocks(&self, limit: Timestamp) -> bool {
        self.waiters.lock().writes_from <= limit
    }

    /// Returns a channel that closes when `blocks` no longer holds, or the ticket is dropped.
    pub fn subscribe(&self, limit: Timestamp) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        let mut waiters = self.waiters.lock();
        if waiters.waiting.len() == waiters.waiting.capacity() {
            // Cancelled requests must not pile up behind a write that hangs.
            waiters.waiting.retain(|(_, sender)| !sender.is_closed());
        }
        if waiters.writes_from <= limit {
            waiters.waiting.push((limit, sender));
        }
        receiver
    }

    pub fn set_writes_from(&self, at: Timestamp) {
        let mut waiters = self.waiters.lock();
        assert!(waiters.writes_from <= at, "a write moves below reads that may have passed it");
        waiters.writes_from = at;
        waiters.waiting.retain(|(limit, _)| at <= *limit);
    }
}
