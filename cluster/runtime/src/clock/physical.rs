//! The two clocks of a machine: the wall clock, which can be set, and a steady one, which shows when that has happened.

use std::{
    sync::LazyLock,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

/// Two readings count as simultaneous within this time.
pub(super) const PRECISION_NS: u64 = 1_000_000;
/// Tries to read both clocks without being preempted in between.
const TRIES_MAX: usize = 8;

/// The time of this node. The product reads the kernel; the simulator skews it.
pub trait PhysicalClock: Send + Sync {
    /// Nanoseconds since the Unix epoch.
    fn wall_ns(&self) -> u64;

    /// Nanoseconds since some origin, by a clock that nobody sets. It may stand still while the machine is suspended.
    fn steady_ns(&self) -> u64 {
        self.wall_ns()
    }

    /// How far the wall clock may be from true time now. `None`: no source says.
    fn error(&self) -> Option<ClockError> {
        None
    }
}

/// A bound on the distance of a wall clock from true time, either way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockError {
    pub bound_ns: u64,
    /// As `SHOW CLOCK` names it.
    pub source: &'static str,
}

/// The kernel's real-time and monotonic clocks.
pub struct SystemClock;

#[allow(clippy::disallowed_methods)] // the one place that reads the wall clock
impl PhysicalClock for SystemClock {
    fn wall_ns(&self) -> u64 {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        now.map_or(0, |d| u64::try_from(d.as_nanos()).unwrap_or(u64::MAX))
    }

    fn steady_ns(&self) -> u64 {
        static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
        u64::try_from(ORIGIN.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}

/// Wall time less steady time. Only a step of the wall clock changes it: the kernel slews both clocks alike.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Setting(pub i64);

impl Setting {
    /// `None`: the thread was preempted at every try, which must not be taken for a step.
    pub fn measure(physical: &dyn PhysicalClock) -> Option<Setting> {
        (0..TRIES_MAX).find_map(|_| {
            let (before, wall, after) = (physical.steady_ns(), physical.wall_ns(), physical.steady_ns());
            (after.abs_diff(before) < PRECISION_NS / 2).then_some(Setting(difference(wall, before)))
        })
    }

    pub fn wall_at(self, steady_ns: u64) -> u64 {
        steady_ns.saturating_add_signed(self.0)
    }

    pub fn step_from(self, earlier: Setting) -> i64 {
        self.0.saturating_sub(earlier.0)
    }
}

pub(super) fn difference(a_ns: u64, b_ns: u64) -> i64 {
    a_ns.wrapping_sub(b_ns).cast_signed()
}
