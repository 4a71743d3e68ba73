//! Latches: the spans that requests read and write now. One request waits for the conflicting ones before it, in order.
//!
//! ```text
//! read  | read    together
//! read  | write   wait, unless the write came first and is known to be above the read
//! write | write   wait
//! ```
//! A set of latches takes its place among all others at once, so there is no deadlock: waiting goes to earlier ones only.
//! It is held from before evaluation until the fate of the proposal is known.

pub use super::latch_set::Access;
use super::{
    latch_index::{LatchIndex, Layout},
    latch_set::{Set, Ticket},
};
use kv::{Span, Timestamp};
use std::sync::{
    Arc, Weak,
    atomic::{AtomicU64, Ordering, fence},
};

/// The latches of one range.
#[derive(Default)]
pub struct Latches {
    index: LatchIndex,
    next_id: AtomicU64,
}

/// A set of latches; dropping it lets the next ones go.
pub struct LatchGuard {
    latches: Arc<Latches>,
    ticket: Arc<Ticket>,
    layout: Layout,
    comparisons: usize,
}

/// A set of latches that waits for earlier ones; dropping it gives its place back.
pub struct Queued {
    guard: LatchGuard,
    /// The conflicting requests before this one, the oldest first.
    blockers: Vec<Weak<Ticket>>,
    /// Writes above this timestamp are not waited for.
    limit: Timestamp,
}

impl Queued {
    /// Stops waiting for the writes that are above `limit`, or that later turn out to be.
    ///
    /// # Errors
    /// Other writes remain: wait.
    ///
    /// # Panics
    /// The set has a write latch, and `limit` is not `Timestamp::MAX`.
    pub fn pass_writes_above(mut self, limit: Timestamp) -> Result<LatchGuard, Queued> {
        assert!(
            limit == Timestamp::MAX || self.guard.ticket.set.spans(Access::Write).is_empty(),
            "only reads pass writes"
        );
        self.limit = limit;
        if self.next_blocker().is_some() { Err(self) } else { Ok(self.guard) }
    }

    pub async fn granted(mut self) -> LatchGuard {
        while let Some(closing) = self.next_blocker().map(|blocker| blocker.subscribe(self.limit)) {
            closing.await.expect_err("the channel is only ever closed");
        }
        self.guard
    }

    /// Returns the newest request that is still in the way. It usually ends last, so a release wakes one writer of a long queue.
    fn next_blocker(&mut self) -> Option<Arc<Ticket>> {
        while let Some(newest) = self.blockers.last() {
            if let Some(blocker) = newest.upgrade().filter(|blocker| blocker.blocks(self.limit)) {
                return Some(blocker);
            }
            self.blockers.pop();
        }

        // A failed upgrade alone does not order this thread after the work of the ticket's holder.
        fence(Ordering::Acquire);
        None
    }
}

impl Latches {
    /// Takes a place for `spans` and waits for the conflicting ones before. Cancelling gives the place back.
    pub async fn acquire(self: &Arc<Self>, spans: impl IntoIterator<Item = (Span, Access)>) -> LatchGuard {
        match self.enter(spans) {
            Ok(guard) => guard,
            Err(queued) => queued.granted().await,
        }
    }

    /// Takes a place for `spans`.
    ///
    /// # Errors
    /// Earlier sets conflict with them: wait.
    pub fn enter(
        self: &Arc<Self>,
        spans: impl IntoIterator<Item = (Span, Access)>,
    ) -> Result<LatchGuard, Queued> {
        let ticket = Arc::new(Ticket::new(self.next_id.fetch_add(1, Ordering::Relaxed), Set::new(spans)));
        let (layout, candidates) = self.index.insert(&ticket);
        let conflicting = candidates.tickets.iter().filter(|earlier| ticket.set.conflicts_with(&earlier.set));
        let blockers: Vec<_> = conflicting.map(Arc::downgrade).collect();

        let guard = LatchGuard { latches: self.clone(), ticket, layout, comparisons: candidates.comparisons };
        if blockers.is_empty() { Ok(guard) } else { Err(Queued { guard, blockers, limit: Timestamp::MAX }) }
    }

    /// Whether no latch is held or waited for.
    pub fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// Frees the spare memory of an idle range.
    pub(super) fn shrink(&self) {
        self.index.shrink();
    }
}

impl LatchGuard {
    /// Promises that the holder changes nothing that a read below `writes_from` could see.
    pub fn let_reads_pass(&self, writes_from: Timestamp) {
        self.ticket.set_writes_from(writes_from);
    }

    /// The number of latches that were examined in the search for conflicts.
    pub fn comparisons(&self) -> usize {
        self.comparisons
    }
}

impl Drop for LatchGuard {
    fn drop(&mut self) {
        self.latches.index.remove(&self.ticket, self.layout);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use proptest::prelude::*;

    fn latches() -> impl Strategy<Value = Vec<(Span, Access)>> {
        let latch = (0u8..40, 0u8..12, any::<bool>()).prop_map(|(start, len, writes)| {
            let end = if (1..6).contains(&len) { vec![start + len] } else { Vec::new() };
            (Span::new(vec![start], end), if writes { Access::Write } else { Access::Read })
        });
        prop::collection::vec(latch, 0..9)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4_000))]
        #[test]
        fn sets_conflict_exactly_if_two_of_their_latches_do(first in latches(), second in latches()) {
            let conflict = |a: &(Span, Access), b: &(Span, Access)| a.1.max(b.1) == Access::Write && a.0.overlaps(&b.0);
            let expected = first.iter().any(|a| second.iter().any(|b| conflict(a, b)));
            prop_assert_eq!(Set::new(first).conflicts_with(&Set::new(second)), expected);
        }
    }

    fn point(k: &'static str, access: Access) -> Vec<(Span, Access)> {
        vec![(Span::point(k), access)]
    }

    #[tokio::test]
    async fn reads_go_together_and_a_write_waits_for_both() {
        let latches = Arc::new(Latches::default());
        let first = latches.acquire(point("k", Access::Read)).await;
        let second = latches.acquire(vec![(Span::new("a", "z"), Access::Read)]).await;
        let mut write = Box::pin(latches.acquire(point("k", Access::Write)));
        assert!((&mut write).now_or_never().is_none());
        drop(first);
        assert!((&mut write).now_or_never().is_none());
        drop(second);
        assert!(write.now_or_never().is_some());
        assert!(latches.is_empty());
    }

    #[tokio::test]
    async fn a_later_read_does_not_overtake_a_waiting_write() {
        let latches = Arc::new(Latches::default());
        let first = latches.acquire(point("k", Access::Read)).await;
        let mut write = Box::pin(latches.acquire(point("k", Access::Write)));
        assert!((&mut write).now_or_never().is_none());
        let mut read = Box::pin(latches.acquire(point("k", Access::Read)));
        assert!((&mut read).now_or_never().is_none());
        drop(first);
        let write = write.now_or_never().expect("first in line");
        assert!((&mut read).now_or_never().is_none());
        drop(write);
        assert!(read.now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_cancelled_waiter_lets_those_behind_it_go() {
        let latches = Arc::new(Latches::default());
        let _first = latches.acquire(point("k", Access::Read)).await;
        let mut write = Box::pin(latches.acquire(point("k", Access::Write)));
        assert!((&mut write).now_or_never().is_none());
        let mut read = Box::pin(latches.acquire(point("k", Access::Read)));
        assert!((&mut read).now_or_never().is_none());
        drop(write);
        assert!(read.now_or_never().is_some());
    }

    #[tokio::test]
    async fn large_sets_of_keys_conflict_only_where_they_share_a_written_one() {
        let latches = Arc::new(Latches::default());
        let keys = |numbers: std::ops::Range<u32>, access| {
            numbers.map(|n| (Span::point(n.to_be_bytes().to_vec()), access)).collect::<Vec<_>>()
        };
        let _held = latches.acquire([keys(0..10, Access::Read), keys(5..6, Access::Write)].concat()).await;
        assert!(latches.acquire(keys(6..20, Access::Read)).now_or_never().is_some());
        assert!(latches.acquire(keys(10..20, Access::Write)).now_or_never().is_some());
        assert!(latches.acquire(keys(5..20, Access::Read)).now_or_never().is_none());
        assert!(latches.acquire(keys(9..20, Access::Write)).now_or_never().is_none());
    }

    #[tokio::test]
    async fn disjoint_sets_do_not_meet() {
        let latches = Arc::new(Latches::default());
        let _a = latches
            .acquire(vec![(Span::point("a"), Access::Write), (Span::new("c", "e"), Access::Write)])
            .await;
        assert!(latches.acquire(point("b", Access::Write)).now_or_never().is_some());
        assert!(latches.acquire(point("e", Access::Write)).now_or_never().is_some());
        assert!(latches.acquire(point("d", Access::Read)).now_or_never().is_none());
    }
}
