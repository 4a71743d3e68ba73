//! Tells whether the machine has enough spare time for a low priority.
//!
//! Without it such work would crawl, while it holds latches or the apply of a range. So each piece reports how long it has waited for a
//! core. Pieces go on reporting at the usual priority, so none tries the low one again until the machine is less busy.
//! A piece that has begun ends at its priority.

use super::{kernel, low_pool};
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// Work of low priority may wait so many times its processor time. Beside one busy thread on its core it waits nine times.
const LOW_WAIT_PER_WORK_MAX: u32 = 12;
/// At the usual priority work waits because it yields. On a machine without spare time that comes to nine times (`pace`).
const USUAL_WAIT_PER_WORK_MAX: u32 = 7;
/// Work starves when it has waited this much longer than it may.
const DELAY_MAX: Duration = Duration::from_millis(500);
const STARVED_FOR: Duration = Duration::from_secs(5);

static LAG: Mutex<Lag> = Mutex::new(Lag::NONE);

pub(super) fn has_spare_time() -> bool {
    !LAG.lock().is_starved(Instant::now())
}

/// Wraps a piece of work that is about to be handed to a thread. Its waits for disks and locks do not count.
pub(super) fn watched<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let queued = Instant::now();
    move || {
        let times = || kernel::time_on_core().ok().zip(kernel::time_without_core().ok());
        let (until_begin, before) = (queued.elapsed(), times());
        let value = work();

        if let Some(((ran_before, waited_before), (ran, waited))) = before.zip(times()) {
            let factor =
                if low_pool::owns_this_thread() { LOW_WAIT_PER_WORK_MAX } else { USUAL_WAIT_PER_WORK_MAX };
            let allowed = ran.saturating_sub(ran_before) * factor;
            LAG.lock().note(Instant::now(), until_begin + waited.saturating_sub(waited_before), allowed);
        }
        value
    }
}

/// How far the work has fallen behind. Quick work makes up for slow work, but earns no credit.
struct Lag {
    delay: Duration,
    starved_at: Option<Instant>,
}

impl Lag {
    const NONE: Lag = Lag { delay: Duration::ZERO, starved_at: None };

    fn note(&mut self, now: Instant, waited: Duration, allowed: Duration) {
        self.delay = (self.delay + waited).saturating_sub(allowed);
        if self.delay > DELAY_MAX {
            tracing::debug!(delay = ?self.delay, "jobs and chores keep the usual priority for a while");
            *self = Lag { delay: Duration::ZERO, starved_at: Some(now) };
        }
    }

    fn is_starved(&self, now: Instant) -> bool {
        self.starved_at.is_some_and(|at| now < at + STARVED_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_starves_for_as_long_as_it_waits_more_than_it_may() {
        let (mut lag, mut now) = (Lag::NONE, Instant::now());
        let mut is_starved_after = |waited_ms, allowed_ms| {
            let [waited, allowed] = [waited_ms, allowed_ms].map(Duration::from_millis);
            now += waited;
            lag.note(now, waited, allowed);
            lag.is_starved(now)
        };

        assert!(!(0..1_000).any(|_| is_starved_after(200, 0) || is_starved_after(0, 300)));
        assert_eq!([(); 3].map(|()| is_starved_after(200, 1)), [false, false, true]);
        assert!((0..1_000).all(|_| is_starved_after(100, 50)));
        assert_eq!([(); 2].map(|()| is_starved_after(3_000, 3_000)), [true, false]);
    }
}
