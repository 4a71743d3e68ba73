//! Sets of positions in a text.

use std::cell::Cell;
use std::rc::Rc;

/// A set of positions, kept as bits by their distance from where a run began.
pub(super) struct Positions {
    origin: usize,
    bits: Vec<u64>,
    /// The bytes of all sets of its scanner, among which its own count once it is complete.
    all_bytes: Option<Rc<Cell<usize>>>,
}

impl Drop for Positions {
    fn drop(&mut self) {
        if let Some(all_bytes) = &self.all_bytes {
            all_bytes.set(all_bytes.get() - size_of_val(self.bits.as_slice()));
        }
    }
}

impl Positions {
    /// An empty set, for a run that begins at `origin`.
    pub fn new(origin: usize) -> Positions {
        Positions { origin, bits: Vec::new(), all_bytes: None }
    }

    /// Adds its bytes to those of all sets, until it is dropped. It must not grow after that.
    pub fn count_in(&mut self, all_bytes: &Rc<Cell<usize>>) {
        self.bits.shrink_to_fit();
        all_bytes.set(all_bytes.get() + size_of_val(self.bits.as_slice()));
        self.all_bytes = Some(all_bytes.clone());
    }

    pub fn is_empty(&self) -> bool {
        self.bits.is_empty()
    }

    pub fn insert(&mut self, at: usize) {
        let distance = at.abs_diff(self.origin);
        self.bits.resize(self.bits.len().max(distance / 64 + 1), 0);
        self.bits[distance / 64] |= 1 << (distance % 64);
    }

    /// `at` must lie on the side of the origin that the run went to.
    pub fn contains(&self, at: usize) -> bool {
        let distance = at.abs_diff(self.origin);
        self.bits.get(distance / 64).is_some_and(|word| (word >> (distance % 64)) & 1 == 1)
    }
}
