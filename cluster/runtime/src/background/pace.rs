//! Makes bulk work give way by itself: at places where it holds no lock, and only while it still gets its share of the time.
//!
//! It also tells the admission controller what the work has used, and that others have wanted its core.

use super::kernel;
use crate::admission::{Admission, Class};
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
/// other's time for giving way, and then keep statements waiting.
const CEDED_MIN: Duration = Duration::from_micros(500);

thread_local! {
    static STEPS: Cell<u32> = const { Cell::new(0) };
    /// `None`: this thread runs no bulk work.
    static PACE: Cell<Option<Pace>> = const { Cell::new(None) };
}

tokio::task_local!(static DUE: Instant);

/// The bulk work that `future` starts gives way for this `time` only, because a lease would end behind it.
pub fn due_in<F: Future>(time: Duration, future: F) -> impl Future<Output = F::Output> {
    DUE.scope(Instant::now() + time, future)
}

/// That of the scope in which the caller runs.
pub(super) fn due() -> Option<Instant> {
    DUE.try_with(|due| *due).ok()
}

#[derive(Clone, Copy)]
struct Pace {
    due: Option<Instant>,
    began: Instant,
    slice_began: Instant,
    /// The time without a core after offers, and the part of it that went to statements.
    away: Duration,
    ceded: Duration,
}

impl Pace {
    fn new(due: Option<Instant>, began: Instant) -> Pace {
        Pace { due, began, slice_began: began, away: Duration::ZERO, ceded: Duration::ZERO }
    }

    fn worked(&self, now: Instant) -> Duration {
        (now - self.began).saturating_sub(self.away)
    }

    fn offers_at(&self, now: Instant) -> bool {
        now - self.slice_began >= SLICE
            && self.ceded <= self.worked(now) * CEDED_PER_WORKED_MAX + CEDED_AHEAD
            && self.due.is_none_or(|due| now < due)
    }

    /// Says whether statements have had the core.
    fn note_return(&mut self, left: Instant, now: Instant) -> bool {
        let away = now - left;
        self.slice_began = now;
        self.away += away;
        if away > CEDED_MIN {
            self.ceded += away;
        }
        away > CEDED_MIN
    }
}

/// Marks the work of its thread as bulk work, for as long as it lives.
pub struct Paced {
    /// `None`: the work is not charged.
    payer: Option<&'static Admission>,
    /// The processor time of the thread when the piece began, if the system tells it.
    used_before: Option<Duration>,
}

impl Paced {
    /// It waits for no turn.
    pub fn begin(class: Class) -> Paced {
        Paced::until(class, None)
    }

    pub(super) fn until(class: Class, due: Option<Instant>) -> Paced {
        lengthen_time_slice_once();
        let is_charged = matches!(class, Class::Awaited | Class::Background);
        let payer = Admission::installed().filter(|_| is_charged).map(|admission| &**admission);

        let mut paced = Paced { payer, used_before: None };
        paced.begin_piece(due);
        paced
    }

    /// Work that goes on for long calls it every few milliseconds, while it holds no lock. A piece of the class `Background` then waits
    /// for its turn.
    pub fn next_piece(&mut self, class: Class) {
        self.end_piece();
        if let Some(admission) = self.payer.filter(|_| class == Class::Background) {
            admission.block_until_turn();
        }
        self.begin_piece(None);
    }

    fn begin_piece(&mut self, due: Option<Instant>) {
        self.used_before = self.payer.and_then(|_| kernel::time_on_core().ok());
        PACE.set(Some(Pace::new(due, Instant::now())));
    }

    fn end_piece(&self) {
        let (Some(pace), Some(admission)) = (PACE.take(), self.payer) else { return };
        let used = self.used_before.and_then(|before| kernel::time_on_core().ok()?.checked_sub(before));
        admission.charge(used.unwrap_or_else(|| pace.worked(Instant::now())), pace.began.into());
    }
}

impl Drop for Paced {
    fn drop(&mut self) {
        self.end_piece();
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

/// Loops over rows call this for each row, while they hold no lock. Outside bulk work it does nothing.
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
    let Some(mut pace) = PACE.get() else { return };
    let left = Instant::now();
    if !pace.offers_at(left) {
        return;
    }

    std::thread::yield_now();
    if pace.note_return(left, Instant::now())
        && let Some(admission) = Admission::installed()
    {
        admission.note_core_wanted();
    }
    PACE.set(Some(pace));
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_micros(10);
    const WORK: Duration = Duration::from_millis(100);

    /// Does `WORK` on a core that always comes back `late`. Returns how long that took.
    fn run(mut pace: Pace, late: Duration) -> Duration {
        let mut now = pace.began;
        for _ in 0..WORK.as_micros() / STEP.as_micros() {
            now += STEP;
            if pace.offers_at(now) {
                pace.note_return(now, now + late);
                now += late;
            }
        }
        now - pace.began
    }

    #[test]
    fn work_keeps_a_tenth_of_the_time_and_all_of_it_once_it_is_due() {
        let began = Instant::now();
        let took = |due| run(Pace::new(due, began), Duration::from_millis(8));
        assert!((WORK * 9..WORK * 11).contains(&took(None)));
        assert!((WORK * 3..WORK * 4).contains(&took(Some(began + WORK * 3))));
        assert_eq!(took(Some(began)), WORK);
    }
}
