//! Makes background work yield by itself: at places where it holds no lock, and only while it still gets its share of the time.

use super::kernel;
use std::cell::Cell;
use std::time::{Duration, Instant};

/// Work offers its core after this long.
const SLICE: Duration = Duration::from_micros(30);
/// Steps between two looks at the clock.
const STEPS_PER_LOOK: u32 = 32;
/// Work gives way to statements for at most so many times as long as it has run, plus `CEDED_AHEAD`.
const CEDED_PER_WORKED_MAX: u32 = 9;
const CEDED_AHEAD: Duration = Duration::from_millis(5);
/// A core that comes back sooner has probably gone to other background work. If that counted, such threads would use up each
/// other's patience, and then keep statements waiting.
const CEDED_MIN: Duration = Duration::from_micros(500);

thread_local! {
    static STEPS: Cell<u32> = const { Cell::new(0) };
    /// `None`: this thread runs no background work.
    static PACE: Cell<Option<Pace>> = const { Cell::new(None) };
}

#[derive(Clone, Copy)]
struct Pace {
    began: Instant,
    slice_began: Instant,
    /// The time without a core after offers, and the part of it that went to statements.
    yielded: Duration,
    ceded: Duration,
}

/// Marks the work of its thread as background work, for as long as it lives.
pub struct Paced(());

impl Paced {
    pub fn begin() -> Paced {
        lengthen_time_slice_once();

        let began = Instant::now();
        PACE.set(Some(Pace { began, slice_began: began, yielded: Duration::ZERO, ceded: Duration::ZERO }));
        Paced(())
    }
}

impl Drop for Paced {
    fn drop(&mut self) {
        PACE.set(None);
    }
}

fn lengthen_time_slice_once() {
    thread_local!(static HAS_ASKED: Cell<bool> = const { Cell::new(false) });
    if !HAS_ASKED.replace(true)
        && let Err(error) = kernel::lengthen_time_slice()
    {
        tracing::debug!(%error, "background work keeps the usual time slice");
    }
}

/// Loops over rows call this for each row, while they hold no lock. Outside background work it does nothing.
#[inline]
pub fn step() {
    let steps = STEPS.get().wrapping_add(1);
    STEPS.set(steps);
    if steps.is_multiple_of(STEPS_PER_LOOK) {
        offer_core();
    }
}

/// As `step`, after work that took as long as many rows.
pub fn offer_core() {
    let Some(pace) = PACE.get() else { return };
    let now = Instant::now();
    let worked = (now - pace.began).saturating_sub(pace.yielded);
    if now - pace.slice_began < SLICE || pace.ceded > worked * CEDED_PER_WORKED_MAX + CEDED_AHEAD {
        return;
    }

    std::thread::yield_now();
    let slice_began = Instant::now();
    let away = slice_began - now;
    let ceded = if away > CEDED_MIN { pace.ceded + away } else { pace.ceded };
    PACE.set(Some(Pace { slice_began, yielded: pace.yielded + away, ceded, ..pace }));
}
