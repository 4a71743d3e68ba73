//! Virtual time, and a node's wall clock: virtual time with the node's own skew, which may jump.

use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::time::Instant;

/// The bound that the cluster is told.
pub const MAX_OFFSET_NS: u64 = 250_000_000;
/// A node is off by at most this, either way: two nodes stay within the bound.
pub const SKEW_MAX_MS: i64 = 120;
/// Virtual time begins here: some time in 2027.
const EPOCH_NS: u64 = 1_800_000_000_000_000_000;

/// Virtual time since the run began. Clones agree.
#[derive(Clone)]
pub enum Time {
    /// One runtime runs all nodes.
    OneRuntime(Instant),
    /// Each host of turmoil has a runtime; between its steps the conductor says what time it is, nanoseconds.
    Hosts(Arc<AtomicU64>),
}

impl Time {
    pub fn elapsed(&self) -> Duration {
        match self {
            Time::OneRuntime(started) => started.elapsed(),
            Time::Hosts(between) => turmoil::sim_elapsed()
                .unwrap_or_else(|| Duration::from_nanos(between.load(Ordering::Relaxed))),
        }
    }
    pub fn elapsed_ns(&self) -> u64 {
        u64::try_from(self.elapsed().as_nanos()).expect("a run is short")
    }
}

/// How far a node's clock is off, milliseconds. Outlives the node's crashes.
#[derive(Clone, Default)]
pub struct Skew(Arc<AtomicI64>);

impl Skew {
    pub fn set_ms(&self, ms: i64) {
        debug_assert!(ms.abs() <= SKEW_MAX_MS, "the cluster's bound would be broken");
        self.0.store(ms, Ordering::Relaxed);
    }
}

struct SkewedClock {
    time: Time,
    skew: Skew,
    error_ms: Arc<AtomicI64>,
    claimed_ms: Claim,
}

/// The error that a node's source of time reports, if it has one.
type Claim = Arc<Mutex<Option<u64>>>;

impl runtime::PhysicalClock for SkewedClock {
    fn wall_ns(&self) -> u64 {
        let skew_ns =
            (self.skew.0.load(Ordering::Relaxed) + self.error_ms.load(Ordering::Relaxed)) * 1_000_000;
        (EPOCH_NS + self.time.elapsed_ns()).saturating_add_signed(skew_ns)
    }

    fn steady_ns(&self) -> u64 {
        self.time.elapsed_ns()
    }

    fn error(&self) -> Option<runtime::ClockError> {
        let claimed_ms = *self.claimed_ms.lock();
        claimed_ms.map(|ms| runtime::ClockError { bound_ns: ms * 1_000_000, source: "simulated" })
    }
}

/// Makes the clocks of processes, and sets those of a node wrong beyond the bound.
#[derive(Default)]
pub struct Clocks {
    errors_ms: Mutex<BTreeMap<u64, Arc<AtomicI64>>>,
    claims: Mutex<BTreeMap<u64, Claim>>,
    is_unguarded: AtomicBool,
}

impl Clocks {
    /// The clock of a new process on `node`, off by `skew`.
    pub fn make(&self, node: u64, time: Time, skew: Skew) -> Arc<runtime::Clock> {
        let error_ms = self.errors_ms.lock().entry(node).or_default().clone();
        let claimed_ms = self.claims.lock().entry(node).or_default().clone();
        let physical = Arc::new(SkewedClock { time, skew, error_ms, claimed_ms });
        match self.is_unguarded.load(Ordering::Relaxed) {
            true => runtime::Clock::new(physical, MAX_OFFSET_NS),
            false => runtime::Clock::guarded(physical, MAX_OFFSET_NS),
        }
    }

    pub fn set_error_ms(&self, node: u64, ms: i64) {
        self.errors_ms.lock().entry(node).or_default().store(ms, Ordering::Relaxed);
    }

    /// What the node's source of time says of its error from now on. `None`: it is silent.
    pub fn claim_ms(&self, node: u64, ms: Option<u64>) {
        *self.claims.lock().entry(node).or_default().lock() = ms;
    }

    /// Planted fault: processes believe their wall clocks.
    pub fn leave_unguarded(&self) {
        self.is_unguarded.store(true, Ordering::Relaxed);
    }
}
