//! How much of the processors background work may take, and when its next piece may begin. Pure.
//!
//! Pieces are charged the processor time that they have used. At a share of one tenth, a millisecond on one core is paid off after ten,
//! and a new piece waits until nearly all that was charged before it is paid off.

use tokio::time::{Duration, Instant};

/// All background work together always gets this part of the process's share of the processors.
pub const BACKGROUND_SHARE_MIN: f64 = 0.1;
/// No piece waits longer, whatever the others have used.
pub const TURN_WAIT_MAX: Duration = Duration::from_millis(300);
/// The share falls by half and rises by this, so statements suffer in few windows.
const SHARE_STEP: f64 = 0.05;
/// What would take longer to pay off is forgiven.
const OWED_MAX: Duration = Duration::from_secs(2);
/// So much may be owed before a piece waits. A job over a small table thus never does.
const CREDIT: Duration = Duration::from_millis(200);

pub(super) struct Allowance {
    /// 1: no limit.
    share: f64,
    paid_at: Option<Instant>,
}

impl Allowance {
    pub const FULL: Allowance = Allowance { share: 1.0, paid_at: None };

    pub fn share(&self) -> f64 {
        self.share
    }

    /// After a window in which statements have lacked a core.
    pub fn lower(&mut self) {
        self.share = (self.share / 2.0).max(BACKGROUND_SHARE_MIN);
    }

    /// After any other window.
    pub fn raise(&mut self) {
        self.share += SHARE_STEP;
        if self.share >= 1.0 {
            *self = Allowance::FULL;
        }
    }

    /// A piece that `began` then has `worked` so long, in a process of so many `cores`. Its own waits count towards paying it off.
    pub fn charge(&mut self, worked: Duration, began: Instant, now: Instant, cores: f64) {
        if self.share < 1.0 {
            let from = self.paid_at.map_or(began, |at| at.max(began));
            self.paid_at = Some((from + worked.div_f64(self.share * cores)).min(now + OWED_MAX));
        }
    }

    /// How long a piece waits that comes now.
    pub fn wait(&self, now: Instant) -> Duration {
        let owed = self.paid_at.map_or(Duration::ZERO, |at| at.saturating_duration_since(now));
        owed.saturating_sub(CREDIT).min(TURN_WAIT_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn least() -> Allowance {
        let mut allowance = Allowance::FULL;
        (0..100).for_each(|_| allowance.lower());
        allowance
    }

    /// The percentage of one core that a worker gets whose pieces work for `work_ms`, and take `took_ms` with their yields.
    fn percent(mut allowance: Allowance, cores: f64, work_ms: u64, took_ms: u64) -> u32 {
        let (first, [work, took]) = (Instant::now(), [work_ms, took_ms].map(Duration::from_millis));
        let mut now = first;
        for _ in 0..10_000 {
            allowance.charge(work, now, now + took, cores);
            now += took + allowance.wait(now + took);
        }
        (work.div_duration_f64(now - first) * 1_000_000.0).round() as u32
    }

    #[test]
    fn background_work_keeps_a_tenth_of_the_process_also_if_it_yields() {
        assert_eq!([0.5, 1.0, 4.0].map(|cores| percent(least(), cores, 2, 2)), [5, 10, 40]);
        assert_eq!(percent(least(), 1.0, 2, 15), 10);
        assert_eq!(percent(Allowance::FULL, 0.5, 2, 2), 100);
    }

    #[test]
    fn a_little_work_waits_for_no_turn() {
        let (mut allowance, now) = (least(), Instant::now());
        let waits = [(); 3].map(|()| {
            allowance.charge(Duration::from_millis(9), now, now, 1.0);
            !allowance.wait(now).is_zero()
        });
        assert_eq!(waits, [false, false, true]);
    }

    #[test]
    fn a_large_piece_holds_the_others_up_for_a_bounded_time() {
        let (mut allowance, now) = (least(), Instant::now());
        allowance.charge(Duration::from_secs(60), now, now, 1.0);
        assert_eq!([allowance.wait(now), allowance.wait(now + OWED_MAX)], [TURN_WAIT_MAX, Duration::ZERO]);

        (0..20).for_each(|_| allowance.raise());
        assert_eq!((allowance.share(), allowance.wait(now)), (1.0, Duration::ZERO));
    }
}
