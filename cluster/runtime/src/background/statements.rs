//! Tells whether the process serves a stream of short requests, which background work could delay, and whether any waits for it.

use parking_lot::Mutex;
use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// A stream is so many requests on one thread within `WINDOW`. The chores of a process stay far below that.
const REQUESTS_MIN: u32 = 32;
const WINDOW: Duration = Duration::from_millis(100);
/// The cores count as crowded for so long after a nap. That outlasts the rest between two commands of a clean-up.
const NAP_COUNTS_FOR: Duration = Duration::from_secs(3);

/// Threads count for themselves, and seldom write here.
static LAST_STREAM: Mutex<Option<Instant>> = Mutex::new(None);
static LAST_NAP: Mutex<Option<Instant>> = Mutex::new(None);
static WAITERS: AtomicUsize = AtomicUsize::new(0);

thread_local!(static COUNT: Cell<Count> = const { Cell::new(Count::NONE) });

/// Whoever sends or evaluates a short request calls it.
pub fn note_short_request() {
    let mut count = COUNT.get();
    if let Some(now) = count.add(Instant::now) {
        *LAST_STREAM.lock() = Some(now);
    }
    COUNT.set(count);
}

pub(super) fn are_streaming() -> bool {
    let last = *LAST_STREAM.lock();
    last.is_some_and(|at| at.elapsed() < WINDOW)
}

pub(super) fn note_nap() {
    *LAST_NAP.lock() = Some(Instant::now());
}

/// Whether statements leave patient work so little room that it has lately taken naps. Never where background work runs in place.
pub fn is_crowded() -> bool {
    let last = *LAST_NAP.lock();
    last.is_some_and(|at| at.elapsed() < NAP_COUNTS_FOR) && are_streaming()
}

/// Whether statements gain if patient work is slow.
pub(super) fn want_patience() -> bool {
    WAITERS.load(Relaxed) == 0 && are_streaming()
}

/// Says that a statement may be waiting for background work. While it lives, no work of the process is patient.
pub struct Awaited(());

impl Awaited {
    pub fn begin() -> Awaited {
        WAITERS.fetch_add(1, Relaxed);
        Awaited(())
    }
}

impl Drop for Awaited {
    fn drop(&mut self) {
        WAITERS.fetch_sub(1, Relaxed);
    }
}

#[derive(Clone, Copy)]
struct Count {
    requests: u32,
    since: Option<Instant>,
}

impl Count {
    const NONE: Count = Count { requests: 0, since: None };

    /// Returns the time if this request completes a stream.
    fn add(&mut self, now: impl FnOnce() -> Instant) -> Option<Instant> {
        self.requests = (self.requests + 1) % REQUESTS_MIN;
        let now = (self.requests == 0).then(now)?;
        (now - self.since.replace(now)? < WINDOW).then_some(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_frequent_requests_are_a_stream() {
        let streams = |every_ms: u64| {
            let (mut count, start) = (Count::NONE, Instant::now());
            (0..320u64).filter_map(|n| count.add(|| start + Duration::from_millis(n * every_ms))).count()
        };
        assert_eq!([1, 3, 4, 1_000].map(streams), [9, 9, 0, 0]);
    }

    #[test]
    fn a_stream_wants_no_patience_while_anybody_waits() {
        let is_wanted = || {
            (0..100_000).any(|_| {
                note_short_request();
                want_patience()
            })
        };
        let [first, second] = [Awaited::begin(), Awaited::begin()];

        drop(first);
        assert!(!is_wanted());
        drop(second);
        assert!(is_wanted());
    }
}
