//! Faults that the simulator plants, to see that it finds them. Set at run time, and out of reach of any command line.

use std::sync::atomic::{AtomicBool, Ordering};

/// What to do wrongly.
#[derive(Debug, Default)]
pub struct Faults {
    read_without_lease: AtomicBool,
    write_below_timestamp_cache: AtomicBool,
    write_below_closed: AtomicBool,
    delete_below_presence: AtomicBool,
}

impl Faults {
    /// Reads are served whoever holds the lease.
    pub fn set_read_without_lease(&self, on: bool) {
        self.read_without_lease.store(on, Ordering::Relaxed);
    }
    /// Writes do not look at what has been read.
    pub fn set_write_below_timestamp_cache(&self, on: bool) {
        self.write_below_timestamp_cache.store(on, Ordering::Relaxed);
    }
    /// Writes do not look at what is closed, where followers serve reads already.
    pub fn set_write_below_closed(&self, on: bool) {
        self.write_below_closed.store(on, Ordering::Relaxed);
    }
    /// Deletions do not look at when their key was found present.
    pub fn set_delete_below_presence(&self, on: bool) {
        self.delete_below_presence.store(on, Ordering::Relaxed);
    }
    pub(super) fn delete_below_presence(&self) -> bool {
        self.delete_below_presence.load(Ordering::Relaxed)
    }
    pub(super) fn write_below_closed(&self) -> bool {
        self.write_below_closed.load(Ordering::Relaxed)
    }
    pub(super) fn read_without_lease(&self) -> bool {
        self.read_without_lease.load(Ordering::Relaxed)
    }
    pub(super) fn write_below_timestamp_cache(&self) -> bool {
        self.write_below_timestamp_cache.load(Ordering::Relaxed)
    }
}
