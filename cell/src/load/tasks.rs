//! Measures how much of a core a range's replication and its apply use.
//!
//! Each is sequential, so a range can be at its limit in a cell whose other cores are idle. The measure is the processor time of the
//! thread, which other processes do not inflate. Reading it takes a system call, so only a sample of the polls is timed.

use parking_lot::Mutex;
use runtime::background::time_on_core;
use std::{
    future::poll_fn,
    pin::pin,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    time::Duration,
};
use tokio::time::Instant;

const POLLS_PER_SAMPLE: u64 = 32;
/// 2^64 divided by the golden ratio. Its multiples spread evenly, and do not fall in step with a task's cycle of polls.
const SAMPLE_STEP: u64 = 0x9e37_79b9_7f4a_7c15;
/// The reported load is the median of so many looks, so a burst does not show.
const LOOKS: usize = 5;
/// A range is busy when its two tasks together use this share of a core.
const BUSY_RANGE_PERCENT: u32 = 50;

/// The estimated processor time of one task.
#[derive(Default)]
pub(crate) struct TaskTime {
    sampler: AtomicU64,
    used_ns: AtomicU64,
}

impl TaskTime {
    /// Runs `work`, and counts the time of its polls.
    pub(crate) async fn measure<F: Future>(&self, work: F) -> F::Output {
        let mut work = pin!(work);
        poll_fn(|cx| {
            if self.sampler.fetch_add(SAMPLE_STEP, Relaxed) < u64::MAX - u64::MAX / POLLS_PER_SAMPLE {
                return work.as_mut().poll(cx);
            }

            let (used_before, began) = (time_on_core().ok(), Instant::now());
            let polled = work.as_mut().poll(cx);
            let elapsed = began.elapsed();
            let used = used_before.and_then(|before| time_on_core().ok()?.checked_sub(before));

            // No time elapses during a poll in the simulator, which therefore stays deterministic.
            self.add(used.map_or(elapsed, |used| used.min(elapsed)) * POLLS_PER_SAMPLE as u32);
            polled
        })
        .await
    }

    fn add(&self, used: Duration) {
        self.used_ns.fetch_add(used.as_nanos() as u64, Relaxed);
    }

    fn take_percent_of(&self, elapsed: Duration) -> u32 {
        (u128::from(self.used_ns.swap(0, Relaxed)) * 100 / elapsed.as_nanos().max(1)).min(100) as u32
    }
}

#[derive(Default)]
struct History {
    looked_at: Option<Instant>,
    /// The loads of replication and apply, the newest first.
    percents: [[u32; 2]; LOOKS],
}

/// The load of one replica's tasks.
#[derive(Default)]
pub(crate) struct TaskLoads {
    /// The group's task, including the small runs that it applies itself.
    pub(crate) replication: TaskTime,
    pub(crate) apply: TaskTime,
    is_busy: AtomicBool,
    history: Mutex<History>,
}

impl TaskLoads {
    /// Called by the maintenance of the cell, every few seconds.
    pub(crate) fn look(&self) {
        let (now, mut history) = (Instant::now(), self.history.lock());
        let elapsed = history.looked_at.replace(now).map_or(Duration::MAX, |before| now - before);
        let percents = [&self.replication, &self.apply].map(|task| task.take_percent_of(elapsed));

        history.percents.rotate_right(1);
        history.percents[0] = percents;
        self.is_busy.store(percents.iter().sum::<u32>() >= BUSY_RANGE_PERCENT, Relaxed);
    }

    /// Forgets the past, after a split or a move of the lease.
    pub(crate) fn restart(&self) {
        *self.history.lock() = History::default();
    }

    /// Whether the range would gain from a second core.
    pub(crate) fn is_busy(&self) -> bool {
        self.is_busy.load(Relaxed)
    }

    /// The sustained loads of replication and apply, in percent of one core.
    pub(crate) fn percents(&self) -> [u32; 2] {
        let looks = self.history.lock().percents;
        [0, 1].map(|task| *looks.map(|look| look[task]).select_nth_unstable(LOOKS / 2).1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_burst_gets_a_second_core_but_only_a_sustained_load_is_reported() {
        let loads = TaskLoads::default();
        loads.look();
        for expected in [[0, 0], [0, 0], [20, 90]] {
            loads.replication.add(Duration::from_millis(200));
            loads.apply.add(Duration::from_millis(900));
            tokio::time::advance(Duration::from_secs(1)).await;
            loads.look();
            assert_eq!((loads.percents(), loads.is_busy()), (expected, true));
        }

        loads.restart();
        loads.look();
        assert_eq!((loads.percents(), loads.is_busy()), ([0, 0], false));
    }
}
