//! The memory that the timestamp caches of a cell share. Ranges with many reads borrow from it, and idle ranges take nothing.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// The budget of a cell without a bound on its memory.
const DEFAULT_BYTES: usize = 32 << 20;
/// The budget is one of this many parts of a cell's memory.
const MEMORY_PARTS: u64 = 64;
/// A loan takes at most one of this many parts of the free bytes, so large caches stop growing before small ones do.
const FREE_PARTS: usize = 8;

/// The shared memory of a cell's timestamp caches.
pub struct ReadBudget {
    bytes_max: AtomicUsize,
    lent_bytes: AtomicUsize,
}

impl Default for ReadBudget {
    fn default() -> Self {
        ReadBudget { bytes_max: AtomicUsize::new(DEFAULT_BYTES), lent_bytes: AtomicUsize::new(0) }
    }
}

impl ReadBudget {
    /// Sizes the budget for a cell with `memory_bytes`, or without a bound if that is 0. Existing loans end within seconds.
    pub fn fit_to(&self, memory_bytes: u64) {
        let share = usize::try_from(memory_bytes / MEMORY_PARTS).unwrap_or(usize::MAX);
        self.bytes_max.store(if memory_bytes == 0 { DEFAULT_BYTES } else { share }, Relaxed);
    }

    pub fn lent_bytes(&self) -> usize {
        self.lent_bytes.load(Relaxed)
    }
}

/// Borrowed bytes, which return to the budget when this is dropped.
#[derive(Default)]
pub(super) struct Loan {
    budget: Option<Arc<ReadBudget>>,
    bytes: usize,
}

impl Loan {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Borrows `bytes` more, and returns whether the budget had them.
    pub fn extend(&mut self, budget: &Arc<ReadBudget>, bytes: usize) -> bool {
        let budget = self.budget.get_or_insert_with(|| budget.clone());
        let free = budget.bytes_max.load(Relaxed).saturating_sub(budget.lent_bytes.fetch_add(bytes, Relaxed));
        if bytes > free / FREE_PARTS {
            budget.lent_bytes.fetch_sub(bytes, Relaxed);
            return false;
        }

        self.bytes += bytes;
        true
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        if let Some(budget) = &self.budget {
            budget.lent_bytes.fetch_sub(self.bytes, Relaxed);
        }
    }
}
