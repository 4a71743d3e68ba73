//! The highest reading of a hybrid logical clock, shared by all threads.
//!
//! A timestamp has 96 bits, which no portable atomic holds. But the wall time has usually advanced since the last reading, and the
//! logical part is then zero. So the wall time is an atomic, and only readings with a logical part take a mutex.

use kv::ClockTimestamp;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

#[derive(Default)]
pub(super) struct HybridTime {
    wall_ns: AtomicU64,
    /// The highest reading with a logical part.
    tied: Mutex<ClockTimestamp>,
    /// The wall time of `tied`. It is stored before `wall_ns` reaches it.
    tied_ns: AtomicU64,
}

impl HybridTime {
    pub fn last(&self) -> ClockTimestamp {
        let plain = ClockTimestamp::new(self.wall_ns.load(SeqCst), 0);
        if self.tied_ns.load(SeqCst) < plain.wall_ns { plain } else { plain.max(*self.tied.lock()) }
    }

    /// Returns a unique reading that is above all earlier ones, and not below `wall_ns`.
    pub fn tick(&self, wall_ns: u64) -> ClockTimestamp {
        let before_ns = self.wall_ns.fetch_max(wall_ns, SeqCst);
        if before_ns < wall_ns {
            return ClockTimestamp::new(wall_ns, 0);
        }

        let mut tied = self.tied.lock();
        let next = ClockTimestamp::new(before_ns, 0).max(*tied).to_timestamp().next();
        *tied = ClockTimestamp::new(next.wall_ns, next.logical);
        self.publish(*tied);
        *tied
    }

    pub fn forward(&self, to: ClockTimestamp) {
        if to.logical == 0 {
            self.wall_ns.fetch_max(to.wall_ns, SeqCst);
            return;
        }

        let mut tied = self.tied.lock();
        *tied = to.max(*tied);
        self.publish(*tied);
    }

    /// Sets the time after a correction of the wall clock, which may move it back.
    pub fn reset(&self, wall_ns: u64) {
        let mut tied = self.tied.lock();
        *tied = ClockTimestamp::ZERO;
        self.tied_ns.store(0, SeqCst);
        self.wall_ns.store(wall_ns, SeqCst);
    }

    /// The caller holds the mutex.
    fn publish(&self, tied: ClockTimestamp) {
        if self.tied_ns.load(SeqCst) != tied.wall_ns {
            self.tied_ns.store(tied.wall_ns, SeqCst);
            self.wall_ns.fetch_max(tied.wall_ns, SeqCst);
        }
    }
}
