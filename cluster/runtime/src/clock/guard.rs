//! Decides whether a node may trust its wall clock, and keeps the time while it may not.
//!
//! ```text
//! start: Unchecked ---.                       .-- the wall clock steps: Stepped
//!                     +-- most cells agree --> trusted
//! any other fault ----'                       '-- most cells disagree: OutOfBounds
//! ```
//! A step never reaches a reading before the cells have confirmed it: until then the time advances by the steady clock. So
//! no lease, closed timestamp or version carries the wrong time, and nothing remains when the wall clock is right again.

use super::hybrid::HybridTime;
use super::physical::{PRECISION_NS, PhysicalClock, Setting};
use kv::{KvError, error::Message};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::SeqCst};

/// Smaller steps are followed at once even where the cluster's bound is zero.
const STEP_MIN_NS: u64 = 100_000_000;
/// Requests that were under way when a fault began may use readings for so long after it.
const IN_FLIGHT_NS: u64 = 3_000_000_000;
pub(super) const NS_PER_MS: i64 = 1_000_000;

/// Why a node serves nothing. It comes back by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClockFault {
    #[error("no other cell has confirmed this node's clock since its start")]
    Unchecked,
    #[error("this node's clock has stepped by {by_ms} ms, and the cells have not confirmed the new time")]
    Stepped { by_ms: i64 },
    #[error(
        "this node's clock differs by {by_ms} ms from that of most cells, more than the bound of {bound_ms} ms; \
         the node serves again when its clock is set right"
    )]
    OutOfBounds { by_ms: i64, bound_ms: u64 },
    #[error(
        "this node's clock was set back behind timestamps that it has used; the node serves again in {left_ms} ms"
    )]
    SetBack { left_ms: u64 },
}

impl From<ClockFault> for KvError {
    fn from(fault: ClockFault) -> KvError {
        KvError::NotServing(Message::new(fault.to_string()))
    }
}

/// A guard whose mutex is needed only while the clock is not trusted, or when it has stepped.
pub(super) struct SharedGuard {
    guard: Mutex<Guard>,
    /// The guard's setting, or `UNTRUSTED`.
    trusted: AtomicI64,
    was_corrected: AtomicBool,
}

impl SharedGuard {
    const UNTRUSTED: i64 = i64::MIN;

    pub fn new(physical: &dyn PhysicalClock, max_offset_ns: u64) -> SharedGuard {
        SharedGuard {
            guard: Mutex::new(Guard::new(physical, max_offset_ns)),
            trusted: AtomicI64::new(Self::UNTRUSTED),
            was_corrected: AtomicBool::new(false),
        }
    }

    /// Returns the wall time if it is trusted and has not stepped. Both clocks must be read each time: the wall clock alone would
    /// hide a step back, and the steady clock alone a suspension.
    pub fn read_trusted(&self, physical: &dyn PhysicalClock) -> Option<u64> {
        let (steady_ns, wall_ns) = (physical.steady_ns(), physical.wall_ns());
        // The setting is loaded last, so the reading is older than any fault that this thread misses.
        let setting = self.trusted.load(SeqCst);
        let is_sound = setting != Self::UNTRUSTED
            && wall_ns.abs_diff(Setting(setting).wall_at(steady_ns)) < PRECISION_NS;
        is_sound.then_some(wall_ns)
    }

    pub fn was_corrected(&self) -> bool {
        self.was_corrected.load(SeqCst)
    }

    /// Runs `change` under the mutex, and publishes the resulting state.
    pub fn with<R>(&self, change: impl FnOnce(&mut Guard) -> R) -> R {
        let mut guard = self.guard.lock();
        let result = change(&mut guard);
        self.was_corrected.store(guard.corrected_ns > 0, SeqCst);
        self.trusted.store(if guard.fault.is_none() { guard.setting.0 } else { Self::UNTRUSTED }, SeqCst);
        result
    }
}

pub(super) struct Guard {
    pub fault: Option<ClockFault>,
    /// The setting by which the node keeps its time.
    pub setting: Setting,
    /// Readings below it were taken before the last correction.
    pub corrected_ns: u64,
    /// Readings up to it may have been used, so no correction goes below it.
    used_ns: u64,
    step_max_ns: u64,
}

impl Guard {
    pub fn new(physical: &dyn PhysicalClock, max_offset_ns: u64) -> Guard {
        Guard {
            fault: Some(ClockFault::Unchecked),
            setting: Setting::measure(physical).unwrap_or_default(),
            corrected_ns: 0,
            used_ns: 0,
            step_max_ns: max_offset_ns.max(STEP_MIN_NS),
        }
    }

    /// The wall time, without steps that are not confirmed.
    pub fn read(&mut self, physical: &dyn PhysicalClock) -> u64 {
        let (expected, wall) = (self.setting.wall_at(physical.steady_ns()), physical.wall_ns());
        if wall.abs_diff(expected) < PRECISION_NS {
            return wall;
        }

        if let Some(setting) = Setting::measure(physical) {
            let step = setting.step_from(self.setting);
            if step.unsigned_abs() <= self.step_max_ns {
                self.setting = setting;
            } else if self.fault.is_none() {
                self.distrust(ClockFault::Stepped { by_ms: step / NS_PER_MS }, expected);
            }
        }
        self.setting.wall_at(physical.steady_ns())
    }

    pub fn distrust(&mut self, fault: ClockFault, now_ns: u64) {
        if self.fault.replace(fault).is_none() {
            self.used_ns = now_ns.saturating_add(IN_FLIGHT_NS);
        }
    }

    /// The cells agree with `setting`. If it differs from the time that was kept, the hybrid `time` moves with it.
    pub fn confirm(&mut self, setting: Setting, steady_ns: u64, time: &HybridTime) {
        if self.fault.is_none() {
            return;
        }

        let (step, wall) = (setting.step_from(self.setting), setting.wall_at(steady_ns));
        if step.unsigned_abs() > self.step_max_ns {
            if step < 0 && wall < self.used_ns {
                let left_ms = (self.used_ns - wall) / NS_PER_MS.unsigned_abs();
                self.fault = Some(ClockFault::SetBack { left_ms });
                return;
            }
            (self.setting, self.corrected_ns) = (setting, wall);
            time.reset(wall);
        }
        self.fault = None;
    }
}
