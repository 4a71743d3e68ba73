//! One beat for the chores of a process, so that an idle process wakes a few times a second, and not once for each chore.
//!
//! There is no beat until the process calls [`start`]. The simulator never does.

use crate::clock::{PhysicalClock, SystemClock};
use std::sync::OnceLock;
use tokio::time::{Duration, Instant, Sleep, sleep_until};

pub const PERIOD: Duration = Duration::from_millis(250);
const MINUTE_NS: u64 = 60_000_000_000;

static FIRST: OnceLock<Instant> = OnceLock::new();

/// Counts from the last full minute of the wall clock. Processes then beat together: the messages of one find the others awake, and
/// their heartbeats share a round of replication. Only the cost depends on that.
pub fn start() {
    let (now, into_minute) = (Instant::now(), Duration::from_nanos(SystemClock.wall_ns() % MINUTE_NS));
    FIRST.get_or_init(|| now.checked_sub(into_minute).unwrap_or(now));
}

/// When the beat began, or else now.
pub fn first() -> Instant {
    FIRST.get().copied().unwrap_or_else(Instant::now)
}

/// When a pause ends that begins now: at the nearest beat, so up to half a period early or late. A pause below one period is exact.
pub fn after(pause: Duration) -> Instant {
    let end = Instant::now() + pause;
    FIRST.get().filter(|_| pause >= PERIOD).map_or(end, |first| nearest(*first, end))
}

pub fn pause(pause: Duration) -> Sleep {
    sleep_until(after(pause))
}

/// When a chore is next due that recurs `every` so often, together with all others that do. That is at most half a period later than
/// `every` from now, and may be much sooner.
pub fn next(every: Duration) -> Instant {
    let now = Instant::now();
    FIRST.get().map_or(now + every, |first| next_multiple(*first, every, now))
}

pub fn tick(every: Duration) -> Sleep {
    sleep_until(next(every))
}

fn next_multiple(first: Instant, every: Duration, now: Instant) -> Instant {
    first
        + Duration::from_nanos((now + PERIOD / 2 - first).as_nanos().next_multiple_of(every.as_nanos()) as u64)
}

fn nearest(first: Instant, at: Instant) -> Instant {
    let latest = at + PERIOD / 2;
    latest - Duration::from_nanos(((latest - first).as_nanos() % PERIOD.as_nanos()) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chores_that_begin_a_little_apart_end_together() {
        let first = Instant::now();
        let at = |ms| first + Duration::from_millis(ms);
        assert_eq!(
            [376, 500, 503, 624, 625].map(|ms| nearest(first, at(ms))),
            [500, 500, 500, 500, 750].map(at)
        );
    }

    #[test]
    fn recurring_chores_fall_into_step_and_never_run_twice_in_one_beat() {
        let first = Instant::now();
        let at = |ms| first + Duration::from_millis(ms);
        assert_eq!(
            [0, 40, 2_800, 2_999, 3_000].map(|ms| next_multiple(first, Duration::from_secs(3), at(ms))),
            [3_000, 3_000, 3_000, 6_000, 6_000].map(at)
        );
    }
}
