//! The values of counters that are stored as drawn and not yet handed out (`kv::draw`).
//!
//! Invariant: a reserve counts only while the version that it came with is the newest of its key. Only the replica that proposed
//! that version knows the reserve, and any other must write before it hands out a value. So a reserve may outlast a lease, and
//! every other write to the key ends it.

use kv::{Key, Timestamp};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicUsize, Ordering},
};

/// Counters that one range remembers. Beyond that it forgets the oldest one, and prefers one without unused values.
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

impl Reserve {
    pub fn has_unused_values(&self) -> bool {
        self.last != self.bound
    }
}

/// Keeps a range from storing values ahead until it is dropped.
pub struct Settling<'a>(&'a Reserves);

impl Drop for Settling<'_> {
    fn drop(&mut self) {
        self.0.settling.fetch_sub(1, Ordering::SeqCst);
    }
}

/// The reserves of one range. Only the holder of a key's write latch uses its reserve.
#[derive(Default)]
pub struct Reserves {
    all: Mutex<BTreeMap<Key, Reserve>>,
    /// The number of `Settling` guards.
    settling: AtomicUsize,
}

impl Reserves {
    /// The caller must compare its version with the newest one.
    pub fn get(&self, key: &[u8]) -> Option<Reserve> {
        self.all.lock().get(key).copied()
    }

    /// The reserve's version must have been applied.
    pub fn set(&self, key: &[u8], reserve: Reserve) {
        let mut all = self.all.lock();
        if let Some(known) = all.get_mut(key) {
            *known = reserve;
            return;
        }

        if all.len() >= RESERVES_MAX
            && let Some(oldest) = all
                .iter()
                .min_by_key(|(_, known)| (known.has_unused_values(), known.version))
                .map(|(key, _)| key.clone())
        {
            all.remove(&oldest);
        }
        all.insert(Key::copy_from_slice(key), reserve);
    }

    /// Whether so many counters are in use that one with unused values might have to be forgotten.
    pub fn is_crowded(&self) -> bool {
        self.all.lock().len() > RESERVES_MAX / 2
    }

    /// Outdated reserves count too.
    pub fn has_unused_values(&self) -> bool {
        self.all.lock().values().any(Reserve::has_unused_values)
    }

    /// Also returns the keys to settle. They include the exact counters, because a write in flight may store values ahead of those.
    /// A counter without a reserve never stores any.
    pub fn begin_settling(&self) -> (Settling<'_>, Vec<Key>) {
        self.settling.fetch_add(1, Ordering::SeqCst);
        (Settling(self), self.all.lock().keys().cloned().collect())
    }

    pub fn is_settling(&self) -> bool {
        self.settling.load(Ordering::SeqCst) > 0
    }

    pub fn forget_unused_values(&self) {
        self.all.lock().retain(|_, reserve| !reserve.has_unused_values());
    }

    pub fn clear(&self) {
        self.all.lock().clear();
    }

    /// Moves the reserves from `start` on to the right half of a split.
    pub fn split_off(&self, start: &[u8], right: &Reserves) {
        let moved = self.all.lock().split_off(start);
        *right.all.lock() = moved;
    }
}
