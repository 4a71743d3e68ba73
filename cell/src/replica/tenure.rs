//! Decides when the maintenance extends a lease, and by how much. Pure.
//!
//! Nobody takes over from a lost leaseholder before its lease has ended, so a range in constant use keeps a short one. That costs a
//! renewal at each look (`renewal`), or a command beside cells of release 0.9. A request that finds the lease lapsed extends it by the
//! full length, so a wrong choice costs it one round.

use super::LEASE;
use std::time::Duration;
use tokio::time::Instant;

/// What a short lease serves for, beyond two offsets of clocks: one that it must leave unused, and a read's uncertainty.
const SHORT_SERVES: Duration = Duration::from_millis(750);
/// The longest short lease, and so the longest renewal. All releases in a cluster must agree on it.
pub(super) const SHORT_MAX: Duration = Duration::from_secs(2);
/// Renewals are cheap, so they go on for so many looks after the last request.
const RENEWED_IDLE_LOOKS: u32 = 12;
/// A range that was used before so many looks in a row is in constant use.
const STEADY_LOOKS: u32 = 4;
/// A short lease grows by so many times what its last extension took: the quorum is far, or the machine is busy.
const ROUNDS_SPARE: u32 = 4;
/// A short lease is not extended by less.
pub(super) const GAIN_MIN: Duration = Duration::from_millis(100);
/// Extensions are applied behind large commands, so a lease stays long for this time after one.
const LONG_AFTER_LARGE: Duration = Duration::from_secs(10);

/// What lease a range can have.
#[derive(Clone, Copy)]
pub(super) enum Term {
    /// What closes the future must know that it will still hold the lease then.
    Ahead,
    Long,
    MayBeShort {
        max_offset: Duration,
    },
}

#[derive(Default)]
pub(super) struct Tenure {
    used_looks: u32,
    idle_looks: u32,
    /// The looks that have found the range used since it was last idle for `RENEWED_IDLE_LOOKS`.
    recent_uses: u32,
    is_used_since_extension: bool,
    extension_took: Duration,
    large_at: Option<Instant>,
}

impl Tenure {
    /// The length from now on that a lease with so much `left` should get. For each look.
    pub fn look(&mut self, was_used: bool, left: Duration, term: Term) -> Option<Duration> {
        self.used_looks = if was_used { self.used_looks.saturating_add(1) } else { 0 };
        self.is_used_since_extension |= was_used;
        self.idle_looks = if was_used { 0 } else { self.idle_looks.saturating_add(1) };
        let is_idle = self.idle_looks >= RENEWED_IDLE_LOOKS;
        self.recent_uses = if is_idle { 0 } else { self.recent_uses.saturating_add(was_used.into()) };

        let is_steady = self.used_looks >= STEADY_LOOKS && !self.has_large_commands();
        let short = |max_offset: Duration| 2 * max_offset + SHORT_SERVES + ROUNDS_SPARE * self.extension_took;
        let (length, left_min) = match term {
            Term::Ahead => (LEASE, LEASE / 3 * 2),
            Term::MayBeShort { max_offset } if is_steady && short(max_offset) < SHORT_MAX => {
                (short(max_offset), short(max_offset) - GAIN_MIN)
            }
            _ => (LEASE, LEASE / 2),
        };
        (left <= left_min && std::mem::take(&mut self.is_used_since_extension)).then_some(length)
    }

    /// The length to which the lease should be renewed after this look, instead of what `look` says. Slow renewals go on at the greatest
    /// length, because commands would only add to the load.
    pub fn renewal_length(&self, max_offset: Duration) -> Option<Duration> {
        let fits = 2 * max_offset + SHORT_SERVES < SHORT_MAX;
        // The shortest lease already leaves room for the rounds of a cell that renews many.
        let serves = SHORT_SERVES.max(runtime::beat::PERIOD + ROUNDS_SPARE * self.extension_took);
        (fits && self.recent_uses >= STEADY_LOOKS && !self.has_large_commands())
            .then(|| (2 * max_offset + serves).min(SHORT_MAX))
    }

    fn has_large_commands(&self) -> bool {
        self.large_at.is_some_and(|at| at.elapsed() < LONG_AFTER_LARGE)
    }

    pub fn note_extension(&mut self, took: Duration) {
        self.extension_took = took;
    }

    pub fn note_large_command(&mut self) {
        self.large_at = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOOK: Duration = Duration::from_millis(250);
    const SHORT: Term = Term::MayBeShort { max_offset: LOOK };

    /// Looks at a new lease forty times. Returns how often it was extended, and the most and the least that it had left later on, in ms.
    fn run(mut tenure: Tenure, term: Term, used_every: u32) -> (u32, u128, u128) {
        let (mut left, mut extensions, mut seen) = (LEASE, 0, Vec::new());
        for look in 0..40_u32 {
            left = left.saturating_sub(LOOK);
            seen.push(left.as_millis());
            if let Some(length) = tenure.look(look.is_multiple_of(used_every), left, term) {
                (left, extensions) = (left.max(length), extensions + 1);
            }
            seen.push(left.as_millis());
        }
        let later = || seen[40..].iter().copied();
        (extensions, later().max().unwrap(), later().min().unwrap())
    }

    #[test]
    fn only_a_range_in_constant_use_has_a_short_lease() {
        assert_eq!(run(Tenure::default(), SHORT, 1), (33, 1_250, 1_000));
        assert_eq!(run(Tenure::default(), SHORT, 2), (6, 3_000, 1_500));
        assert_eq!(run(Tenure::default(), Term::Long, 1), (6, 3_000, 1_500));
        assert_eq!(run(Tenure::default(), Term::Ahead, 1), (10, 3_000, 2_000));
        assert_eq!(run(Tenure::default(), SHORT, 100), (1, 0, 0));
    }

    #[test]
    fn only_slow_renewals_lengthen_a_renewed_lease() {
        let length_ms = |took_ms: u64| {
            let extension_took = Duration::from_millis(took_ms);
            let tenure = Tenure { recent_uses: STEADY_LOOKS, extension_took, ..Default::default() };
            tenure.renewal_length(LOOK).unwrap().as_millis()
        };
        assert_eq!([0, 125, 200, 900].map(length_ms), [1_250, 1_250, 1_550, 2_000]);
    }

    #[test]
    fn slow_extensions_and_large_commands_keep_a_lease_long() {
        let slow = |ms| Tenure { extension_took: Duration::from_millis(ms), ..Default::default() };
        assert_eq!(run(slow(50), SHORT, 1).1, 1_450);
        assert_eq!(run(slow(200), SHORT, 1).1, 3_000);

        let mut loaded = Tenure::default();
        loaded.note_large_command();
        assert_eq!(run(loaded, SHORT, 1).1, 3_000);
    }
}
