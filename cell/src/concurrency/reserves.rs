//! The values of counters that are stored as drawn and not yet handed out (`kv::draw`).
//!
//! Invariant: a reserve counts only while the version that it came with is the newest of its key. Only the replica that proposed
//! that version knows the reserve, and any other must write before it hands out a value. So a reserve may outlast a lease, and
//! every other write to the key ends it.

use kv::{Key, Timestamp};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Counters that one range remembers. Beyond that it forgets the one that was written longest ago.
const RESERVES_MAX: usize = 4_096;

/// What a leaseholder knows of one counter.
#[derive(Clone, Copy, Debug)]
pub struct Reserve {
    /// The timestamp of the version that holds `bound`.
    pub version: Timestamp,
    pub bound: i64,
    /// The last value that was handed out.
    pub last: i64,
    /// The id of the draw that got `last`, while it may give values back.
    pub taker: Option<u64>,
    /// How many writes in a row have come soon after the one before.
    pub quick_writes: u32,
}

/// The reserves of one range. Only the holder of a key's write latch uses its reserve.
#[derive(Default)]
pub struct Reserves(Mutex<BTreeMap<Key, Reserve>>);

impl Reserves {
    /// The caller must compare its version with the newest one.
    pub fn get(&self, key: &[u8]) -> Option<Reserve> {
        self.0.lock().get(key).copied()
    }

    /// The reserve's version must have been applied.
    pub fn set(&self, key: &[u8], reserve: Reserve) {
        let mut all = self.0.lock();
        if let Some(known) = all.get_mut(key) {
            *known = reserve;
            return;
        }

        if all.len() >= RESERVES_MAX
            && let Some(oldest) =
                all.iter().min_by_key(|(_, known)| known.version).map(|(key, _)| key.clone())
        {
            all.remove(&oldest);
        }
        all.insert(Key::copy_from_slice(key), reserve);
    }

    /// Moves the reserves from `start` on to the right half of a split.
    pub fn split_off(&self, start: &[u8], right: &Reserves) {
        let moved = self.0.lock().split_off(start);
        *right.0.lock() = moved;
    }
}
