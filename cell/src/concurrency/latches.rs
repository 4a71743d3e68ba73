//! Latches: the spans that requests read and write now. One request waits for the conflicting ones before it, in order.
//!
//! ```text
//! read  | read    together
//! read  | write   wait
//! write | write   wait
//! ```
//! A set of latches takes its place among all others at once, so there is no deadlock: waiting goes to earlier ones only.
//! It is held from before evaluation until the fate of the proposal is known.

use foldhash::fast::FixedState;
use kv::Span;
use parking_lot::Mutex;
use std::{collections::BTreeMap, hash::BuildHasher, sync::Arc};
use tokio::sync::Notify;

/// What a request does to a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    Read,
    Write,
}

/// The spans that one request reads, or those that it writes.
#[derive(Default)]
struct Spans {
    /// Ascending and disjoint after `merge`.
    spans: Vec<Span>,
    /// A bit for the hash of each key, and all bits for an interval: sets without a common bit do not meet.
    signature: u128,
}

impl Spans {
    fn push(&mut self, span: Span) {
        if span.is_point() {
            self.signature |= 1 << (FixedState::default().hash_one(&span.start) % u64::from(u128::BITS));
        } else if span.start < span.end {
            self.signature = u128::MAX;
        } else {
            return;
        }
        self.spans.push(span);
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
        if self.signature & other.signature == 0 {
            return false;
        }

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
struct Set {
    reads: Spans,
    writes: Spans,
}

impl Set {
    fn new(spans: impl IntoIterator<Item = (Span, Access)>) -> Set {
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

    fn conflicts_with(&self, other: &Set) -> bool {
        self.writes.meets(&other.writes) || self.writes.meets(&other.reads) || self.reads.meets(&other.writes)
    }
}

struct Held {
    set: Set,
    /// Conflicting sets before this one that are still there.
    waits_for: usize,
    /// Later sets that wait for this one.
    dependents: Vec<u64>,
    wake: Option<Arc<Notify>>,
}

#[derive(Default)]
struct State {
    next_id: u64,
    held: BTreeMap<u64, Held>,
}

/// The latches of one range.
#[derive(Default)]
pub struct Latches {
    state: Mutex<State>,
}

/// A set of latches; dropping it lets the next ones go.
pub struct LatchGuard {
    latches: Arc<Latches>,
    id: u64,
}

/// A set of latches that waits for earlier ones; dropping it gives its place back.
pub struct Queued {
    guard: LatchGuard,
    wake: Arc<Notify>,
}

impl Queued {
    pub async fn granted(self) -> LatchGuard {
        // One permit is stored, so a wake-up before this await is not lost.
        self.wake.notified().await;
        self.guard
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
        let set = Set::new(spans);
        let mut state = self.state.lock();
        let id = state.next_id;
        state.next_id += 1;

        let mut waits_for = 0;
        for held in state.held.values_mut().filter(|held| set.conflicts_with(&held.set)) {
            held.dependents.push(id);
            waits_for += 1;
        }
        let wake = (waits_for > 0).then(|| Arc::new(Notify::new()));
        state.held.insert(id, Held { set, waits_for, dependents: Vec::new(), wake: wake.clone() });

        let guard = LatchGuard { latches: self.clone(), id };
        match wake {
            None => Ok(guard),
            Some(wake) => Err(Queued { guard, wake }),
        }
    }

    /// Sets held or waited for.
    pub fn len(&self) -> usize {
        self.state.lock().held.len()
    }
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl Drop for LatchGuard {
    fn drop(&mut self) {
        let mut state = self.latches.state.lock();
        let Some(gone) = state.held.remove(&self.id) else { return };
        for id in gone.dependents {
            if let Some(held) = state.held.get_mut(&id) {
                held.waits_for -= 1;
                if held.waits_for == 0
                    && let Some(wake) = &held.wake
                {
                    wake.notify_one();
                }
            }
        }

        // A large set is freed outside the mutex.
        drop(state);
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
