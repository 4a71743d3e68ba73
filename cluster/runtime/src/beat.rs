//! One beat for the chores of a process, so that an idle process wakes once a second, and not once for each chore.
//!
//! There is no beat until the process calls [`start`]. The simulator never does.

use std::sync::OnceLock;
use tokio::time::{Duration, Instant, Sleep, sleep_until};

pub const PERIOD: Duration = Duration::from_millis(250);
const MINUTE_NS: u64 = 60_000_000_000;

static FIRST: OnceLock<Instant> = OnceLock::new();

/// Counts from the last full minute of the wall clock. Processes then beat together: the messages of one find the others awake, and
/// their heartbeats share a round of replication. Only the cost depends on that.
pub fn start(wall_ns: u64) {
    let (now, into_minute) = (Instant::now(), Duration::from_nanos(wall_ns % MINUTE_NS));
    FIRST.get_or_init(|| now.checked_sub(into_minute).unwrap_or(now));
}

/// When the beat began, or else now.
pub fn first() -> Instant {
    FIRST.get().copied().unwrap_or_else(Instant::now)
}

/// When a pause ends that begins now: at the nearest beat, so up to half a period early or late. A pause below one period is exact.
/// A pause of whole seconds that would not end at a full second ends one beat sooner, so such chores fall into step.
pub fn after(pause: Duration) -> Instant {
    let now = Instant::now();
    FIRST.get().filter(|_| pause >= PERIOD).map_or(now + pause, |first| end_of_pause(*first, pause, now))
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

/// The last full second up to `at`.
pub fn second_of(at: Instant) -> Instant {
    FIRST.get().map_or(at, |first| *first + Duration::from_secs((at - *first).as_secs()))
}

fn end_of_pause(first: Instant, pause: Duration, now: Instant) -> Instant {
    let end = nearest(first, now + pause);
    let is_out_of_step = pause.subsec_nanos() == 0 && (end - first).subsec_nanos() != 0;
    if is_out_of_step { end - PERIOD } else { end }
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
    fn pauses_of_whole_seconds_move_to_full_seconds() {
        let first = Instant::now();
        let at = |ms| first + Duration::from_millis(ms);
        let end = |pause_ms, now_ms| end_of_pause(first, Duration::from_millis(pause_ms), at(now_ms));
        assert_eq!([760, 2_503, 4_251, 6_002].map(|ms| end(2_000, ms)), [2_500, 4_250, 6_000, 8_000].map(at));
        assert_eq!(end(500, 760), at(1_250));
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
