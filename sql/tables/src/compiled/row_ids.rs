//! Ids for rows of tables without a primary key: unique over the cluster, and rising at each router.
//!
//! ```text
//! 0 | 48 bits: ticks of 10 microseconds since 1970 | 15 bits: tag of the router
//! ```
//! A load takes more than one id a tick, and so runs ahead of the clock. A router that restarts keeps its tag and would come
//! by those ticks again. So ids that lead the clock carry a random tag, which is new in each process.

use runtime::Clock;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

const TICK_NS: u64 = 10_000;
const TAG_BITS: u32 = 15;
/// How far ids with the router's own tag may lead the clock. A restart takes longer.
const LEAD_TICKS_MAX: u64 = 10_000;
/// Routers in cells have their store's id as their tag, so random tags leave the low ones out.
const RANDOM_TAG_MIN: u64 = 2_048;

/// See the module.
pub struct RowIds {
    own_tag: u64,
    random_tag: u64,
    /// The tick of the last id, and that of the last look at the clock.
    last: AtomicU64,
    seen: AtomicU64,
    clock: Arc<Clock>,
}

impl RowIds {
    pub fn new(router_id: u64, random: u64, clock: Arc<Clock>) -> RowIds {
        RowIds {
            own_tag: router_id % (1 << TAG_BITS),
            random_tag: RANDOM_TAG_MIN + random % ((1 << TAG_BITS) - RANDOM_TAG_MIN),
            last: AtomicU64::new(0),
            seen: AtomicU64::new(clock.now().wall_ns / TICK_NS),
            clock,
        }
    }

    pub fn next(&self) -> i64 {
        self.seen.store(self.clock.now().wall_ns / TICK_NS, Relaxed);
        self.following()
    }

    /// As `next`, without a look at the clock: for the further rows of a statement.
    pub fn following(&self) -> i64 {
        let now = self.seen.load(Relaxed);
        let after = |last: u64| now.max(last + 1);
        let last = self.last.fetch_update(Relaxed, Relaxed, |last| Some(after(last)));
        let tick = after(last.unwrap_or_else(|last| last));

        let tag = if tick - now <= LEAD_TICKS_MAX { self.own_tag } else { self.random_tag };
        ((tick << TAG_BITS | tag) & i64::MAX as u64) as i64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Stopped(u64);

    impl runtime::PhysicalClock for Stopped {
        fn wall_ns(&self) -> u64 {
            1_800_000_000_000_000_000 + self.0 * 1_000_000
        }
    }

    #[test]
    fn a_restarted_router_repeats_no_id_of_a_load_that_ran_ahead() {
        let load = |random, at_ms| {
            let ids = RowIds::new(1, random, Clock::new(Arc::new(Stopped(at_ms)), 0));
            (0..100_000).map(|_| ids.following()).collect::<Vec<_>>()
        };
        let (before, after) = (load(7, 0), load(8, 200));

        assert!(before.is_sorted_by(|a, b| a < b) && before[0] >= 1 << 62);
        assert!(after.iter().all(|id| before.binary_search(id).is_err()));
    }
}
