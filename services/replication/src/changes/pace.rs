//! Decides when the next window of a stream is due.
//!
//! Reading a window moves the commits of all open writers above its end. A serializable transaction must then prove its reads again, and
//! fails if one has changed. A stream therefore stays further behind than the age at which such transactions have lately written its
//! ranges. It spares none that is older than `WRITER_AGE_MAX_NS`, so a consumer never lags for long.

use super::tick::Tick;
use kv::changes::WRITER_AGE_MAX_NS;
use std::time::Duration;

const DELAY_MIN: Duration = Duration::from_millis(100);
/// The delay shrinks by one part in so many of the time that passes.
const DELAY_DECAY: u32 = 40;
/// The shortest window after one with changes, and after one without.
const BUSY_WINDOW: Duration = Duration::from_millis(80);
const QUIET_WINDOW: Duration = Duration::from_millis(200);
pub const QUIET_WINDOW_MAX: Duration = Duration::from_secs(2);

pub struct Pace {
    /// How far the stream stays behind the present.
    pub delay: Duration,
    window_min: Duration,
}

/// The outcome of reading one window.
#[derive(Clone, Copy)]
pub struct Reading {
    pub has_changes: bool,
    pub took: Duration,
    pub writer_age: Duration,
}

impl Default for Pace {
    fn default() -> Pace {
        Pace { delay: DELAY_MIN, window_min: BUSY_WINDOW }
    }
}

impl Pace {
    /// Returns the earliest end of the window that follows a tick.
    pub fn shortest_end(&self, after: Tick) -> Tick {
        after.later_by(self.window_min)
    }

    pub fn learn(&mut self, Reading { has_changes, took, writer_age }: Reading) {
        let decayed = self.delay.saturating_sub(self.window_min.max(took) / DELAY_DECAY);
        self.delay =
            decayed.max(writer_age * 9 / 8).clamp(DELAY_MIN, Duration::from_nanos(WRITER_AGE_MAX_NS));

        // An empty window is expensive too if it covers many ranges, or the intents of a large transaction.
        self.window_min =
            if has_changes { BUSY_WINDOW } else { (took * 2).clamp(QUIET_WINDOW, QUIET_WINDOW_MAX) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_makes_room_for_slow_writers_and_catches_up_after_them() {
        let reading = |age_ms| Reading {
            has_changes: true,
            took: Duration::ZERO,
            writer_age: Duration::from_millis(age_ms),
        };
        let mut pace = Pace::default();
        pace.learn(reading(400));
        pace.learn(reading(5));
        assert!(pace.delay > Duration::from_millis(400));

        (0..1_000).for_each(|_| pace.learn(reading(5)));
        assert_eq!(pace.delay, DELAY_MIN);
    }
}
