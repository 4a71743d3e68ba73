//! When the transactions of one router have last written each table. No I/O.
//!
//! If no router has written a table since a switch has read it, the switch need not read it again under its fence.

use kv::Timestamp;
use std::collections::BTreeSet;

/// Tables share these by their id, so a time may be later than the table's own.
const SLOTS: usize = 1_024;
/// New tables that are remembered. A dump creates all its tables before the first key or index.
const UNWRITTEN_MAX: usize = 16_384;

pub struct LastWrites {
    ends: Vec<Timestamp>,
    /// Tables that this router has made and not written. Other routers may have.
    unwritten: BTreeSet<u32>,
}

impl Default for LastWrites {
    fn default() -> LastWrites {
        LastWrites { ends: vec![Timestamp::ZERO; SLOTS], unwritten: BTreeSet::new() }
    }
}

impl LastWrites {
    /// A writer of the table has ended, and has committed at `at` or below, if at all.
    pub fn note(&mut self, id: u32, at: Timestamp) {
        self.ends[id as usize % SLOTS].forward(at);
        self.unwritten.remove(&id);
    }

    /// No writer of the table that has ended has committed above this.
    pub fn of(&self, id: u32) -> Timestamp {
        self.ends[id as usize % SLOTS]
    }

    pub fn note_made(&mut self, id: u32) {
        self.unwritten.insert(id);
        if self.unwritten.len() > UNWRITTEN_MAX {
            self.unwritten.pop_first();
        }
    }

    pub fn note_filled(&mut self, id: u32) {
        self.unwritten.remove(&id);
    }

    /// A guess: rows may have come through another router.
    pub fn is_likely_empty(&self, id: u32) -> bool {
        self.unwritten.contains(&id)
    }
}
