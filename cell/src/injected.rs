//! Faults on request: what `meridian_inject_fault` has ordered for one cell, and the log, network and clock that obey it.
//!
//! Each is a fault that machines have, and ends by itself. None breaks a guarantee; those that do are the simulator's (`faults`).
//! A cell that allows no faults has none of these wrappers. `node::injection` takes the orders.

use crate::{
    seam::{LogChange, LogDone, LogEntry, LogStore, StoreError},
    transport::{PeerTransport, RaftRequest, TransportError},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use kv::{RangeId, StoreId};
use parking_lot::Mutex;
pub use proto::wire::FaultKind;
use runtime::{ClockError, PhysicalClock};
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{sync::mpsc, time::Instant};

/// Between two looks whether a fault has ended.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The faults of one cell. The default is for a cell that shares its process and its clock with others.
#[derive(Default)]
pub struct InjectedFaults {
    /// Spares a cell that has had no fault the lock.
    has_had_any: AtomicBool,
    ordered: Mutex<BTreeMap<FaultKind, Ordered>>,
    /// Outlasts its fault until all replicas have stopped: a write that follows a failed one would leave a hole in a log.
    is_disk_broken: AtomicBool,
    pub(crate) crash_process: Option<fn(Duration)>,
}

#[derive(Clone, Copy)]
struct Ordered {
    since: Instant,
    until: Instant,
    amount_ms: i64,
}

impl InjectedFaults {
    /// For a cell with a process of its own. `crash` ends that at once, and starts it again after the time.
    pub fn of_process(crash: fn(Duration)) -> InjectedFaults {
        InjectedFaults { crash_process: Some(crash), ..Default::default() }
    }

    /// Begins a fault, or changes the one of its kind that lasts.
    pub(crate) fn order(&self, kind: FaultKind, duration: Duration, amount_ms: i64) {
        let now = Instant::now();
        let since = self.lasting(kind).map_or(now, |earlier| earlier.since);
        self.ordered.lock().insert(kind, Ordered { since, until: now + duration, amount_ms });
        self.has_had_any.store(true, Ordering::Release);
    }

    fn lasting(&self, kind: FaultKind) -> Option<Ordered> {
        if !self.has_had_any.load(Ordering::Acquire) {
            return None;
        }
        self.ordered.lock().get(&kind).copied().filter(|fault| Instant::now() < fault.until)
    }

    pub fn has(&self, kind: FaultKind) -> bool {
        self.lasting(kind).is_some()
    }

    /// For how long nobody has been able to reach the cell; `None`: all can.
    pub fn unreachable_for(&self) -> Option<Duration> {
        let faults = [FaultKind::Crash, FaultKind::CutOff].into_iter().filter_map(|kind| self.lasting(kind));
        faults.map(|fault| fault.since.elapsed()).max()
    }

    pub fn is_disk_broken(&self) -> bool {
        self.is_disk_broken.load(Ordering::Acquire)
    }

    pub(crate) fn break_disk(&self) {
        self.is_disk_broken.store(true, Ordering::Release);
    }

    /// Lets the log be written again, unless the fault lasts. No replica may run.
    pub(crate) fn mend_disk(&self) {
        self.is_disk_broken.store(self.has(FaultKind::FailingDisk), Ordering::Release);
    }
}

/// A clock whose wall time steps while a skew lasts.
pub struct SkewedClock {
    pub clock: Arc<dyn PhysicalClock>,
    pub faults: Arc<InjectedFaults>,
}

impl SkewedClock {
    fn skew_ns(&self) -> i64 {
        self.faults.lasting(FaultKind::ClockSkew).map_or(0, |skew| skew.amount_ms.saturating_mul(1_000_000))
    }
}

impl PhysicalClock for SkewedClock {
    fn wall_ns(&self) -> u64 {
        self.clock.wall_ns().saturating_add_signed(self.skew_ns())
    }

    /// The error grows by the skew, as a time service would report it.
    fn error(&self) -> Option<ClockError> {
        let error = self.clock.error()?;
        Some(ClockError { bound_ns: error.bound_ns.saturating_add(self.skew_ns().unsigned_abs()), ..error })
    }

    fn steady_ns(&self) -> u64 {
        self.clock.steady_ns()
    }
}

/// Sends nothing while the cell cannot be reached.
pub(crate) struct CutPeers {
    pub peers: Arc<dyn PeerTransport>,
    pub faults: Arc<InjectedFaults>,
}

impl PeerTransport for CutPeers {
    fn call(&self, to: StoreId, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        if self.faults.unreachable_for().is_none() {
            return self.peers.call(to, request);
        }
        let why = "this cell is cut off on request".to_owned();
        Box::pin(std::future::ready(Err(TransportError::Unreachable { to, why })))
    }
}

/// The end of a write, and when its writer hears of it.
struct Late {
    at: Instant,
    done: LogDone,
    result: Result<(), StoreError>,
}

/// A log whose syncs end late, or whose writes fail.
pub(crate) struct FaultyLog {
    log: Arc<dyn LogStore>,
    faults: Arc<InjectedFaults>,
    /// Holds no more than the groups have under way.
    late: mpsc::UnboundedSender<Late>,
    /// While any write is reported late, all go that way, so that none overtakes another.
    late_count: Arc<AtomicUsize>,
}

impl FaultyLog {
    /// Starts a task, which ends with the log.
    pub fn new(log: Arc<dyn LogStore>, faults: Arc<InjectedFaults>) -> FaultyLog {
        let (late, mut queue) = mpsc::unbounded_channel::<Late>();
        let late_count = Arc::new(AtomicUsize::new(0));
        let count = late_count.clone();
        tokio::spawn(async move {
            while let Some(Late { at, done, result }) = queue.recv().await {
                if Instant::now() < at {
                    tokio::time::sleep_until(at).await;
                }
                done(result);
                count.fetch_sub(1, Ordering::AcqRel);
            }
        });
        FaultyLog { log, faults, late, late_count }
    }
}

impl LogStore for FaultyLog {
    fn submit(&self, group: RangeId, changes: Vec<LogChange>, done: LogDone) {
        let (slow, is_broken) = (self.faults.lasting(FaultKind::SlowDisk), self.faults.is_disk_broken());
        if slow.is_none() && !is_broken && self.late_count.load(Ordering::Acquire) == 0 {
            return self.log.submit(group, changes, done);
        }

        self.late_count.fetch_add(1, Ordering::AcqRel);
        let delay = Duration::from_millis(slow.map_or(0, |slow| slow.amount_ms.unsigned_abs()));
        let late = self.late.clone();
        let report = move |result| drop(late.send(Late { at: Instant::now() + delay, done, result }));
        if is_broken {
            report(Err(StoreError::Io("the disk fails on request".to_owned())));
        } else {
            self.log.submit(group, changes, Box::new(report));
        }
    }

    fn is_queueing(&self) -> bool {
        self.log.is_queueing()
    }

    fn queued_bytes(&self) -> usize {
        self.log.queued_bytes()
    }

    fn read(
        &self,
        group: RangeId,
        start: u64,
        end: u64,
        bytes_max: usize,
    ) -> Result<Vec<LogEntry>, StoreError> {
        self.log.read(group, start, end, bytes_max)
    }

    fn first_index(&self, group: RangeId) -> Option<u64> {
        self.log.first_index(group)
    }

    fn last_index(&self, group: RangeId) -> Option<u64> {
        self.log.last_index(group)
    }

    fn get(&self, group: RangeId, name: &'static str) -> Result<Option<Bytes>, StoreError> {
        self.log.get(group, name)
    }

    fn groups(&self) -> Vec<RangeId> {
        self.log.groups()
    }

    fn rewrite_files(&self) -> Result<(), StoreError> {
        self.log.rewrite_files()
    }

    fn used_bytes(&self) -> u64 {
        self.log.used_bytes()
    }
}
