//! One beat for the chores of a process, so that an idle process wakes a few times a second, and not once for each chore.
//!
//! There is no beat until the process calls [`start`]. The simulator never does.

use std::sync::OnceLock;
use tokio::time::{Duration, Instant, Sleep, sleep_until};

pub const PERIOD: Duration = Duration::from_millis(250);

static FIRST: OnceLock<Instant> = OnceLock::new();

pub fn start() {
    FIRST.get_or_init(Instant::now);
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
}
