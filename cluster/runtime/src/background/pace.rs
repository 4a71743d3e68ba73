//! Makes background work give way by itself: at places where it holds no lock, and only while it still gets its share of the time.
//!
//! Most work yields. On a crowded core that takes it away for milliseconds, which it then makes up for in one go, and statements
//! wait for that. *Patient* work takes short naps there instead. It ends later, but never holds the core for long.
//! Work that holds up nobody may also [rest](Paced::rest), which lowers its share.

use super::{kernel, statements};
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
/// Patient work alternates between these two. Shorter times cost more in wake-ups than they save.
const BETWEEN_NAPS: Duration = Duration::from_micros(100);
const NAP: Duration = Duration::from_micros(600);
/// Work that rests takes one part in so many of the time.
const TIME_PER_WORKED_WITH_RESTS: u32 = 30;
const REST_MAX: Duration = Duration::from_millis(250);
/// A core that comes back so late counts as crowded for a while.
const CROWDED_DELAY_MIN: Duration = Duration::from_micros(300);
const CROWDED_FOR: Duration = Duration::from_millis(30);

thread_local! {
    static STEPS: Cell<u32> = const { Cell::new(0) };
    /// `None`: this thread runs no background work.
    static PACE: Cell<Option<Pace>> = const { Cell::new(None) };
}

tokio::task_local!(static URGENCY: Urgency);

/// How soon background work is needed. By default it yields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Urgency {
    is_patient: bool,
    due: Option<Instant>,
}

impl Urgency {
    /// For what is left to do after a client has had its answer.
    pub const PATIENT: Urgency = Urgency { is_patient: true, due: None };

    /// After this time statements would wait for the work, so it no longer gives way to them.
    pub fn due_in(self, time: Duration) -> Urgency {
        Urgency { due: Some(Instant::now() + time), ..self }
    }

    /// Holds for all background work that `future` starts.
    pub fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        URGENCY.scope(self, future)
    }

    pub fn is_patient(self) -> bool {
        self.is_patient
    }

    /// That of the scope in which the caller runs.
    pub fn current() -> Urgency {
        URGENCY.try_with(|urgency| *urgency).unwrap_or_default()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Offer {
    Yield,
    Nap,
}

#[derive(Clone, Copy)]
struct Pace {
    urgency: Urgency,
    began: Instant,
    slice_began: Instant,
    /// The time without a core after offers, and the part of it that went to statements.
    away: Duration,
    ceded: Duration,
    naps_until: Instant,
}

impl Pace {
    fn new(urgency: Urgency, began: Instant) -> Pace {
        let (away, ceded) = (Duration::ZERO, Duration::ZERO);
        Pace { urgency, began, slice_began: began, away, ceded, naps_until: began }
    }

    fn offer_at(&self, now: Instant) -> Option<Offer> {
        let (offer, slice) =
            if now < self.naps_until { (Offer::Nap, BETWEEN_NAPS) } else { (Offer::Yield, SLICE) };
        let worked = (now - self.began).saturating_sub(self.away);
        let has_time = self.ceded <= worked * CEDED_PER_WORKED_MAX + CEDED_AHEAD
            && self.urgency.due.is_none_or(|due| now < due);
        (now - self.slice_began >= slice && has_time).then_some(offer)
    }

    /// How long to rest. It is zero unless statements have had the core.
    fn rest_at(&self, now: Instant) -> Duration {
        let took = now - self.began;
        let worked = took.saturating_sub(self.away);
        let rest = (worked * TIME_PER_WORKED_WITH_RESTS).saturating_sub(took).min(REST_MAX);
        if self.ceded.is_zero() { Duration::ZERO } else { rest }
    }

    /// A crowd of other background work is no reason for naps, so it asks `wants_patience`.
    fn note_return(
        &mut self,
        offer: Offer,
        left: Instant,
        now: Instant,
        wants_patience: impl FnOnce() -> bool,
    ) {
        let away = now - left;
        self.slice_began = now;
        self.away += away;
        if away > CEDED_MIN {
            self.ceded += away;
        }

        let delay = if offer == Offer::Nap { away.saturating_sub(NAP) } else { away };
        let is_crowded = self.urgency.is_patient && delay > CROWDED_DELAY_MIN;
        if (is_crowded || offer == Offer::Nap) && !wants_patience() {
            self.naps_until = now;
        } else if is_crowded {
            self.naps_until = now + CROWDED_FOR;
        }
    }
}

/// Marks the work of its thread as background work, for as long as it lives.
pub struct Paced(());

impl Paced {
    pub fn begin() -> Paced {
        Paced::with(Urgency::default())
    }

    pub(super) fn with(urgency: Urgency) -> Paced {
        lengthen_time_slice_once();
        PACE.set(Some(Pace::new(urgency, Instant::now())));
        Paced(())
    }

    /// Sleeps if statements have crowded the core since the last call. Work that nobody waits for calls it every few milliseconds.
    pub fn rest(&self) {
        let Some(pace) = PACE.get() else { return };
        if statements::are_streaming() {
            std::thread::sleep(pace.rest_at(Instant::now()));
        }
        PACE.set(Some(Pace::new(pace.urgency, Instant::now())));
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
    let Some(mut pace) = PACE.get() else { return };
    let left = Instant::now();
    let Some(offer) = pace.offer_at(left) else { return };

    match offer {
        Offer::Yield => std::thread::yield_now(),
        Offer::Nap => {
            statements::note_nap();
            std::thread::sleep(NAP);
        }
    }
    pace.note_return(offer, left, Instant::now(), statements::want_patience);
    PACE.set(Some(pace));
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_micros(10);
    const WORK: Duration = Duration::from_millis(100);
    const CROWDED: Duration = Duration::from_micros(400);

    /// Does `WORK` on a core that always comes back `late`. Returns how long that took, and the number of naps.
    fn run(mut pace: Pace, late: Duration, wants_patience: fn() -> bool) -> (Duration, u32) {
        let (mut now, mut naps) = (pace.began, 0);
        for _ in 0..WORK.as_micros() / STEP.as_micros() {
            now += STEP;
            let (left, Some(offer)) = (now, pace.offer_at(now)) else { continue };

            let nap = u32::from(offer == Offer::Nap);
            (now, naps) = (now + NAP * nap + late, naps + nap);
            pace.note_return(offer, left, now, wants_patience);
        }
        (now - pace.began, naps)
    }

    #[test]
    fn only_patient_work_naps_and_only_on_a_core_that_statements_crowd() {
        let [patient, usual] =
            [Urgency::PATIENT, Urgency::default()].map(|urgency| Pace::new(urgency, Instant::now()));
        assert!(run(patient, CROWDED, || true).1 > 800);
        assert_eq!(run(patient, CROWDED, || false).1, 0);
        assert_eq!(run(patient, STEP, || true).1, 0);
        assert_eq!(run(usual, CROWDED, || true).1, 0);
    }

    #[test]
    fn naps_end_when_the_core_is_free_again_or_somebody_waits() {
        let began = Instant::now();
        let napping = Pace { naps_until: began + CROWDED_FOR, ..Pace::new(Urgency::PATIENT, began) };
        assert!(run(napping, Duration::ZERO, || true).0 < WORK + CROWDED_FOR);
        assert_eq!(run(napping, CROWDED, || false).1, 1);
    }

    #[test]
    fn work_rests_only_if_statements_have_had_its_core_and_for_a_bounded_time() {
        let rest_ms = |worked_ms, away_ms, ceded_ms| {
            let [worked, away, ceded] = [worked_ms, away_ms, ceded_ms].map(Duration::from_millis);
            let pace = Pace { away, ceded, ..Pace::new(Urgency::default(), Instant::now()) };
            pace.rest_at(pace.began + worked + away).as_millis()
        };
        assert_eq!([rest_ms(2, 18, 18), rest_ms(2, 90, 90), rest_ms(50, 60, 60)], [40, 0, 250]);
        assert_eq!([rest_ms(2, 0, 0), rest_ms(2, 18, 0), rest_ms(2, 1, 1)], [0, 0, 57]);
    }

    #[test]
    fn work_keeps_a_tenth_of_the_time_and_all_of_it_once_it_is_due() {
        let (began, late) = (Instant::now(), Duration::from_millis(8));
        for urgency in [Urgency::PATIENT, Urgency::default()] {
            let took = |due| run(Pace::new(Urgency { due, ..urgency }, began), late, || true).0;
            assert!((WORK * 9..WORK * 11).contains(&took(None)));
            assert!((WORK * 3..WORK * 4).contains(&took(Some(began + WORK * 3))));
            assert_eq!(took(Some(began)), WORK);
        }
    }
}
