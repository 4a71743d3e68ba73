//! Bounds the memory that log entries take in a cell, whatever the length of the logs and the number of ranges.
//!
//! ```text
//! the newest entries of all groups      evicted, and read from the log store again
//! entries that are being applied        a large run waits for its turn (`replica::next_run`)
//! entries on their way to one cell      a large append waits for its turn (`window`)
//! ```
//! Each use has a budget of the same size. Small amounts are exempt, so that leases and short transactions never wait for a bulk load.

use super::{Entry, RaftEntry, codec::entry_bytes};
use kv::StoreId;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The size of each budget in a cell without a memory limit.
pub const BUDGET_BYTES_DEFAULT: u32 = 64 << 20;
/// Entries that one group keeps for replication and apply.
const RECENT_ENTRIES_MAX: usize = 512;
/// Their size, unless there is only one.
const RECENT_BYTES_MAX: usize = 2 << 20;
/// A group may keep so many bytes even if the cell's budget is used up.
const RECENT_BYTES_EXEMPT: usize = 32 << 10;

/// Returns its bytes to the budget when it is dropped.
pub(crate) type Reservation = OwnedSemaphorePermit;

/// Grants bytes in the order of the requests. A request that exceeds the budget gets all of it.
#[derive(Clone)]
pub(crate) struct Budget {
    free: Arc<Semaphore>,
    bytes: u32,
}

impl Budget {
    fn new(bytes: u32) -> Budget {
        assert!(bytes > 0, "an empty budget would bound nothing");
        Budget { free: Arc::new(Semaphore::new(bytes as usize)), bytes }
    }

    fn share(&self, bytes: usize) -> u32 {
        bytes.min(self.bytes as usize) as u32
    }

    pub(crate) fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        self.free.clone().try_acquire_many_owned(self.share(bytes)).ok()
    }

    pub(crate) async fn reserve(&self, bytes: usize) -> Reservation {
        self.free.clone().acquire_many_owned(self.share(bytes)).await.expect("a budget is never closed")
    }
}

/// The budgets of one cell.
pub struct LogMemory {
    budget_bytes: u32,
    recent_bytes: AtomicUsize,
    /// Held from the read of a run, whose size is unknown before, until the run has its reservation.
    pub(crate) reading: tokio::sync::Mutex<()>,
    pub(crate) applying: Budget,
    /// Each receiver has its own, so that a cell that hangs does not delay the others.
    sending: Mutex<BTreeMap<StoreId, Budget>>,
}

impl Default for LogMemory {
    fn default() -> LogMemory {
        LogMemory::new(BUDGET_BYTES_DEFAULT)
    }
}

impl LogMemory {
    pub(crate) fn new(budget_bytes: u32) -> LogMemory {
        LogMemory {
            budget_bytes,
            recent_bytes: AtomicUsize::new(0),
            reading: tokio::sync::Mutex::default(),
            applying: Budget::new(budget_bytes),
            sending: Mutex::default(),
        }
    }

    pub(super) fn sending_to(&self, store: StoreId) -> Budget {
        self.sending.lock().entry(store).or_insert_with(|| Budget::new(self.budget_bytes)).clone()
    }
}

/// The newest entries of a group, without a gap. It is empty, or ends where the log does.
pub(super) struct Recent {
    entries: VecDeque<Entry>,
    bytes: usize,
    cell: Arc<LogMemory>,
}

impl Recent {
    pub(super) fn new(cell: Arc<LogMemory>) -> Recent {
        Recent { entries: VecDeque::new(), bytes: 0, cell }
    }

    pub(super) fn last(&self) -> Option<&Entry> {
        self.entries.back()
    }

    fn release(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.cell.recent_bytes.fetch_sub(bytes, Relaxed);
    }

    pub(super) fn clear(&mut self) {
        self.entries = VecDeque::new();
        self.release(self.bytes);
    }

    /// Forgets entries above `last`.
    pub(super) fn truncate_after(&mut self, last: u64) {
        while self.last().is_some_and(|entry| entry.index() > last) {
            let gone = self.entries.pop_back().expect("just seen");
            self.release(entry_bytes(&gone));
        }
    }

    pub(super) fn push(&mut self, entry: Entry) {
        self.truncate_after(entry.index().saturating_sub(1));
        if self.last().is_some_and(|last| last.index() + 1 != entry.index()) {
            self.clear();
        }

        self.bytes += entry_bytes(&entry);
        self.cell.recent_bytes.fetch_add(entry_bytes(&entry), Relaxed);
        self.entries.push_back(entry);
        while self.is_too_large() {
            let gone = self.entries.pop_front().expect("an empty list is not too large");
            self.release(entry_bytes(&gone));
        }
    }

    /// Evicts applied entries while the budget is more than half used, so that groups whose writes have ended do not keep it.
    pub(super) fn trim(&mut self, applied: u64) {
        while self.bytes > RECENT_BYTES_EXEMPT
            && self.cell.recent_bytes.load(Relaxed) > self.cell.budget_bytes as usize / 2
            && self.entries.front().is_some_and(|entry| entry.index() <= applied)
        {
            let gone = self.entries.pop_front().expect("just seen");
            self.release(entry_bytes(&gone));
        }
    }

    fn is_too_large(&self) -> bool {
        let is_cell_full = self.cell.recent_bytes.load(Relaxed) > self.cell.budget_bytes as usize;
        self.entries.len() > RECENT_ENTRIES_MAX
            || self.bytes > RECENT_BYTES_MAX && self.entries.len() > 1
            || self.bytes > RECENT_BYTES_EXEMPT && is_cell_full
    }

    /// The entries of `[start, end)`, unless the first one has been evicted.
    pub(super) fn get(&self, start: u64, end: u64, bytes_max: usize) -> Option<Vec<Entry>> {
        let skip = usize::try_from(start.checked_sub(self.entries.front()?.index())?).ok()?;
        let (mut found, mut bytes) = (Vec::new(), 0);
        for entry in self.entries.iter().skip(skip).take_while(|entry| entry.index() < end) {
            bytes += entry_bytes(entry);
            if bytes > bytes_max && !found.is_empty() {
                break;
            }
            found.push(entry.clone());
        }
        Some(found)
    }
}

impl Drop for Recent {
    fn drop(&mut self) {
        self.clear();
    }
}
