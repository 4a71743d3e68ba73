//! The rows that this router's transactions have changed in each table since it was analysed, and when that is worth an ANALYZE.

use kv::{Timestamp, timestamp::CLOSED_LAG_NS};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// PostgreSQL's threshold: so many rows, and one in so many of the table.
pub const THRESHOLD_ROWS: u64 = 50;
const THRESHOLD_ONE_IN: u64 = 10;
/// An automatic ANALYZE reads at a timestamp that is closed, where it moves no writer. The last change must lie before that.
const QUIET_NS: u64 = CLOSED_LAG_NS + 500_000_000;
/// A table that is never quiet is analysed when its first unseen change has this age. A failure is tried again after as long.
const STALE_NS: u64 = 60_000_000_000;
/// Beyond this, a new table takes the place of the one with the lowest id.
const TABLES_MAX: usize = 20_000;

#[derive(Clone, Copy, Default)]
struct Tally {
    rows: u64,
    first: Timestamp,
    last: Timestamp,
    /// Of the table at its last ANALYZE; 0 until somebody has looked.
    analysed_rows: u64,
    /// A query has found no statistics.
    is_missed: bool,
    not_before: Timestamp,
}

impl Tally {
    fn is_due(&self, now: Timestamp) -> bool {
        let is_worth = self.is_missed || self.rows > THRESHOLD_ROWS + self.analysed_rows / THRESHOLD_ONE_IN;
        let is_time = self.last.add_ns(QUIET_NS) <= now || self.first.add_ns(STALE_NS) <= now;
        is_worth && is_time && self.not_before <= now
    }
}

#[derive(Default)]
pub struct Changes(Mutex<BTreeMap<u32, Tally>>);

fn tally(tables: &mut BTreeMap<u32, Tally>, id: u32, now: Timestamp) -> &mut Tally {
    if tables.len() >= TABLES_MAX && !tables.contains_key(&id) {
        tables.pop_first();
    }
    tables.entry(id).or_insert(Tally { first: now, last: now, ..Default::default() })
}

impl Changes {
    /// Counts rows by table that were committed just now.
    pub fn add(&self, changed: &[(u32, u64)], now: Timestamp) {
        let mut tables = self.0.lock();
        for (id, rows) in changed {
            let tally = tally(&mut tables, *id, now);
            tally.rows += rows;
            tally.last.forward(now);
        }
    }

    pub fn note_missed(&self, id: u32, now: Timestamp) {
        tally(&mut self.0.lock(), id, now).is_missed = true;
    }

    /// Takes off the changes that an ANALYZE as of `at` has seen. They are taken to have come evenly.
    pub fn note_analysis(&self, id: u32, at: Timestamp, analysed_rows: u64) {
        let mut tables = self.0.lock();
        let Some(tally) = tables.get_mut(&id) else { return };
        if tally.last <= at {
            tables.remove(&id);
            return;
        }

        if tally.first < at {
            let before_last = |time: Timestamp| (tally.last.wall_ns - time.wall_ns + 1) as f64;
            tally.rows = (tally.rows as f64 * before_last(at) / before_last(tally.first)) as u64;
            tally.first = at;
        }
        (tally.analysed_rows, tally.is_missed) = (analysed_rows, false);
    }

    /// A table's rows may be moving. However long it has been due, it lets the others go first.
    pub fn note_unrest(&self, id: u32, now: Timestamp) {
        if let Some(tally) = self.0.lock().get_mut(&id) {
            tally.last.forward(now);
            tally.not_before = now.add_ns(QUIET_NS);
        }
    }

    pub fn postpone(&self, id: u32, now: Timestamp) {
        if let Some(tally) = self.0.lock().get_mut(&id) {
            tally.not_before = now.add_ns(STALE_NS);
        }
    }

    pub fn is_due(&self, id: u32, now: Timestamp) -> bool {
        self.0.lock().get(&id).is_some_and(|tally| tally.is_due(now))
    }

    /// The due table that has waited longest.
    pub fn next_due(&self, now: Timestamp) -> Option<u32> {
        let tables = self.0.lock();
        tables
            .iter()
            .filter(|(_, tally)| tally.is_due(now))
            .min_by_key(|(_, tally)| tally.first)
            .map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn second(number: u64) -> Timestamp {
        Timestamp::new(number * 1_000_000_000, 0)
    }

    #[test]
    fn a_table_is_due_when_enough_has_changed_and_it_is_quiet() {
        let changes = Changes::default();
        changes.add(&[(1, 50), (2, 151)], second(10));
        assert_eq!((changes.next_due(second(12)), changes.next_due(second(14))), (None, Some(2)));

        changes.note_analysis(2, second(5), 1_000);
        assert!(changes.is_due(2, second(14)));
        changes.note_analysis(2, second(5), 1_010);
        assert_eq!(changes.next_due(second(100)), None);
    }

    #[test]
    fn a_table_under_a_long_rewrite_holds_up_no_other() {
        let changes = Changes::default();
        changes.add(&[(1, 100)], second(0));
        changes.add(&[(2, 100)], second(90));
        changes.note_unrest(1, second(100));
        assert_eq!((changes.next_due(second(101)), changes.next_due(second(104))), (Some(2), Some(1)));
    }

    #[test]
    fn a_busy_table_is_due_after_a_minute_unless_another_router_has_analysed_it() {
        let changes = Changes::default();
        (0..=60).for_each(|at| changes.add(&[(1, 10)], second(at)));
        assert!(!changes.is_due(1, second(59)) && changes.is_due(1, second(60)));

        changes.note_analysis(1, second(57), 0);
        assert!(!changes.is_due(1, second(200)));
    }
}
