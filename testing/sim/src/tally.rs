//! Counts what happened in runs, by kind: tests make sure that each kind occurs.

use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};

pub type Counts = BTreeMap<&'static str, u64>;

/// Clones share the counts.
#[derive(Clone, Default)]
pub struct Tally(Arc<Mutex<Counts>>);

impl Tally {
    pub fn count(&self, kind: &'static str) {
        *self.0.lock().entry(kind).or_default() += 1;
    }

    /// Raises a count to at least `value`, and returns the count.
    pub fn raise_to(&self, kind: &'static str, value: u64) -> u64 {
        *self.0.lock().entry(kind).and_modify(|count| *count = value.max(*count)).or_insert(value)
    }

    pub fn counts(&self) -> Counts {
        self.0.lock().clone()
    }
}
