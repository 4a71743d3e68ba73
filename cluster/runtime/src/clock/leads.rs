//! Remembers how far other clocks have pushed the hybrid clock ahead of the wall clock, so that its past readings can be bounded.
//!
//! Leads are rounded up to a power of two. One time for each power then covers any period.

use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

/// The bound of the smallest leads, about a microsecond.
const SMALLEST_NS: u64 = 1 << 10;

/// For the leads below `SMALLEST_NS << n`, the wall time at which the last of them has ended.
#[derive(Default)]
pub(super) struct Leads([AtomicU64; 32]);

impl Leads {
    /// Notes that the hybrid clock has moved to `reading_ns` at the wall time `wall_ns`.
    pub fn note(&self, reading_ns: u64, wall_ns: u64) {
        if reading_ns > wall_ns {
            let power =
                ((reading_ns - wall_ns) / SMALLEST_NS).checked_ilog2().map_or(0, |log| log as usize + 1);
            self.0[power.min(self.0.len() - 1)].fetch_max(reading_ns, SeqCst);
        }
    }

    /// A bound of all leads from the wall time `wall_ns` on.
    pub fn bound_since(&self, wall_ns: u64) -> u64 {
        let greatest = self.0.iter().rposition(|ended_ns| ended_ns.load(SeqCst) > wall_ns);
        greatest.map_or(0, |power| SMALLEST_NS << power)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lead_counts_until_the_wall_clock_has_caught_up() {
        let leads = Leads::default();
        leads.note(100_000, 10_000);
        leads.note(203_000, 200_000);
        let bounds = [0, 99_999, 100_000, 203_000].map(|wall_ns| leads.bound_since(wall_ns));
        assert_eq!(bounds, [131_072, 131_072, 4_096, 0]);
    }
}
