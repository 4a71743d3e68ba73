//! The tables that one router knows to be locked by LOCK TABLE. No I/O.
//!
//! Statements only register their uses, unless a table is *marked*: then they queue in the lock's row first. A locker writes the row,
//! and then marks the table at all routers and waits for the users that they have. A router that joins later reads the rows.
//! Nobody takes a mark back: it ends when its router finds the row without that mode.
//!
//! Source: PostgreSQL's fast path for weak locks (src/backend/storage/lmgr/README).

use super::message::{Mark, Use};
use catalog::locks::Modes;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Marks {
    /// The modes, and the number of the last mark that has come.
    by_table: BTreeMap<u32, (Modes, u64)>,
    count: u64,
}

impl Marks {
    pub fn add(&mut self, mark: Mark) {
        self.count += 1;
        let (modes, number) = self.by_table.entry(mark.table_id).or_default();
        (*modes, *number) = (*modes | mark.modes, self.count);
    }

    /// How many marks have come so far.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Keeps only the modes that a read of the row has found, unless a mark has come since the read began at `count`.
    pub fn narrow(&mut self, found: Mark, count: u64) {
        let Some((modes, number)) = self.by_table.get_mut(&found.table_id) else { return };
        if *number <= count {
            *modes &= found.modes;
        }
        if *modes == 0 {
            self.by_table.remove(&found.table_id);
        }
    }

    /// Whether a lock may stand in the way of a use.
    pub fn stop(&self, used: &Use) -> bool {
        self.by_table
            .get(&used.id)
            .is_some_and(|(modes, _)| used.mode().is_some_and(|mode| mode.conflicts() & modes != 0))
    }

    pub fn table_ids(&self) -> Vec<u32> {
        self.by_table.keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::locks::LockMode;

    #[test]
    fn a_mark_stops_conflicting_uses_until_a_read_that_began_after_it_finds_no_lock() {
        let mut marks = Marks::default();
        let before = marks.count();
        marks.add(Mark { table_id: 7, modes: LockMode::Exclusive.bit() });
        assert!(!marks.stop(&Use::read(7)) && !marks.stop(&Use::write(8)));

        let unlocked = Mark { table_id: 7, modes: 0 };
        marks.narrow(unlocked, before);
        assert!(marks.stop(&Use::write(7)) && marks.stop(&Use::lock_rows(7)));
        marks.narrow(unlocked, marks.count());
        assert!(marks.table_ids().is_empty());
    }
}
