//! The hybrid logical clock, over a physical clock that the simulator can replace.
//!
//! A process of a cluster has a *guarded* clock: it serves nothing unless the cells agree with its wall clock.

mod physical;
mod hybrid;
mod leads;
mod guard;
mod compare;
mod interval;

pub use compare::{FindWitnesses, Reading, Witnesses};
pub use guard::ClockFault;
use guard::SharedGuard;
use hybrid::HybridTime;
pub use interval::MAX_OFFSET_SOURCE;
use kv::{BatchReply, ClockTimestamp, Header, Reply, StoreId, Timestamp, report::CellReport};
use leads::Leads;
use parking_lot::Mutex;
pub use physical::{ClockError, PhysicalClock, SystemClock};
use std::{
    collections::BTreeSet,
    sync::{
        Arc, Once,
        atomic::{AtomicBool, AtomicU64},
    },
};
use tokio::{
    sync::Notify,
    time::{Duration, Instant, sleep},
};

/// No timestamp lies further in the future than a lease is long.
const FUTURE_MAX: Duration = Duration::from_secs(5);

/// A hybrid logical clock: never goes back behind a trusted reading, and goes past every clock reading it has seen.
///
/// Source: Kulkarni et al., "Logical Physical Clocks", 2014.
pub struct Clock {
    physical: Arc<dyn PhysicalClock>,
    time: HybridTime,
    leads: Leads,
    guard: Option<SharedGuard>,
    max_offset_ns: u64,
    role: Mutex<Role>,
    /// The minority whose clocks disagreed with this one at the last comparison.
    wrong_cells: Mutex<BTreeSet<StoreId>>,
    /// Brings the next comparison forward.
    suspicion: Notify,
    comparing: Once,
    /// Most cells that measure their errors have clocks that this one's claimed error excludes.
    is_contradicted: AtomicBool,
    outwaited_ns: AtomicU64,
}

/// What a process is among the cells that it compares its clock with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Client,
    Cell(StoreId),
    /// A cell that is the only voter of a range. It must be able to serve although no other cell answers.
    SoleVoter(StoreId),
}

impl Role {
    fn store(self) -> Option<StoreId> {
        match self {
            Role::Client => None,
            Role::Cell(store) | Role::SoleVoter(store) => Some(store),
        }
    }
}

/// A moment whose time can be asked for later, when the clock may have been corrected.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    reading: Timestamp,
    steady_ns: u64,
}

/// A reading that would move this clock further ahead of the wall than the cluster's bound allows.
#[derive(Debug, thiserror::Error)]
#[error(
    "clock reading {remote} is {ahead_ns} ns ahead of this node's, more than the cluster's bound of {bound_ns} ns"
)]
pub struct ClockOffsetExceeded {
    pub remote: ClockTimestamp,
    pub ahead_ns: u64,
    pub bound_ns: u64,
}

impl Clock {
    /// A clock that believes the wall: for a cluster within one process.
    ///
    /// `max_offset_ns`: the cluster-wide bound between any two clocks (250 ms unless set; 0 where one kernel clock serves all).
    pub fn new(physical: Arc<dyn PhysicalClock>, max_offset_ns: u64) -> Arc<Clock> {
        Clock::with_guard(physical, max_offset_ns, None)
    }

    fn with_guard(
        physical: Arc<dyn PhysicalClock>,
        max_offset_ns: u64,
        guard: Option<SharedGuard>,
    ) -> Arc<Clock> {
        Arc::new(Clock {
            physical,
            time: HybridTime::default(),
            leads: Leads::default(),
            guard,
            max_offset_ns,
            role: Mutex::new(Role::Client),
            wrong_cells: Mutex::default(),
            suspicion: Notify::new(),
            comparing: Once::new(),
            is_contradicted: AtomicBool::new(false),
            outwaited_ns: AtomicU64::new(0),
        })
    }

    /// A clock that is trusted only while the cells agree with it. The first `Distributor` that gets it starts the comparisons.
    pub fn guarded(physical: Arc<dyn PhysicalClock>, max_offset_ns: u64) -> Arc<Clock> {
        let guard = SharedGuard::new(&*physical, max_offset_ns);
        Clock::with_guard(physical, max_offset_ns, Some(guard))
    }

    pub fn max_offset_ns(&self) -> u64 {
        self.max_offset_ns
    }
    /// A reading above every earlier one.
    pub fn now(&self) -> ClockTimestamp {
        self.read_wall(|wall_ns, _| self.time.tick(wall_ns))
    }

    /// Does `check` and `now` with one reading.
    ///
    /// # Errors
    /// Why this node may not serve.
    pub fn checked_now(&self) -> Result<ClockTimestamp, ClockFault> {
        self.read_wall(|wall_ns, fault| self.refuse_on(fault).map(|()| self.time.tick(wall_ns)))
    }

    /// A reading at or above every earlier one, for a caller that has just taken one. It is not unique: a guarded clock, whose
    /// readings cost twice as much, repeats its highest.
    pub fn recent(&self) -> ClockTimestamp {
        if self.guard.is_some() { self.time.last() } else { self.now() }
    }

    /// Moves the clock past a reading of another node's.
    ///
    /// # Errors
    /// The reading is too far ahead: refuse the message and log it; this clock has not moved.
    pub fn update(&self, remote: ClockTimestamp) -> Result<(), ClockOffsetExceeded> {
        if remote <= self.time.last() {
            return Ok(());
        }

        self.read_wall(|wall_ns, _| {
            let ahead_ns = remote.wall_ns.saturating_sub(wall_ns);
            // With a configured offset of 0 (one kernel clock) readings can still race by scheduling; allow a little.
            let bound_ns = self.max_offset_ns.max(1_000_000);
            if ahead_ns > bound_ns {
                self.suspicion.notify_one();
                return Err(ClockOffsetExceeded { remote, ahead_ns, bound_ns });
            }
            self.leads.note(remote.wall_ns, wall_ns);
            self.time.forward(remote);
            Ok(())
        })
    }

    /// A timestamp above all readings that are older than `age_ns`, unless the wall clock has been set back since.
    pub fn bound_before(&self, age_ns: u64) -> Timestamp {
        let then_ns = self.read_wall(|wall_ns, _| wall_ns).saturating_sub(age_ns);
        Timestamp::new(then_ns + self.leads.bound_since(then_ns) + 1, 0).min(self.now().to_timestamp())
    }

    /// Waits until this clock has reached `at`, which lies in the near future.
    pub async fn reach(&self, at: Timestamp) {
        if self.time.last().to_timestamp() >= at {
            return;
        }

        let until = Instant::now() + FUTURE_MAX;
        loop {
            let now = self.now().to_timestamp();
            if now >= at || Instant::now() >= until {
                return;
            }
            sleep(Duration::from_nanos((at.wall_ns - now.wall_ns).max(1)).min(FUTURE_MAX)).await;
        }
    }

    /// Whether this clock can vouch that at most `ns` have passed since it read `since`.
    pub fn is_within(&self, since: Timestamp, ns: u64) -> bool {
        self.checked_now().is_ok_and(|now| now.to_timestamp() <= since.add_ns(ns))
    }

    /// Where the uncertainty of a transaction that begins at `start` ends.
    pub fn uncertainty_limit(&self, start: ClockTimestamp) -> Timestamp {
        start.to_timestamp().add_ns(self.max_offset_ns)
    }

    /// Whether this node may serve. Ask before taking a reading that is to be stored: later readings are sound even if the wall
    /// clock steps in between.
    ///
    /// # Errors
    /// Why it may not.
    pub fn check(&self) -> Result<(), ClockFault> {
        if self.guard.is_some() { self.read_wall(|_, fault| self.refuse_on(fault)) } else { Ok(()) }
    }

    fn refuse_on(&self, fault: Option<ClockFault>) -> Result<(), ClockFault> {
        let Some(fault) = fault else { return Ok(()) };
        self.suspicion.notify_one();
        Err(fault)
    }

    /// As `check`, for a batch. A cell that has started while all others are down still reads its own copies of the past.
    ///
    /// # Errors
    /// Why the batch may be neither sent nor served.
    pub fn check_for(&self, header: &Header) -> Result<(), ClockFault> {
        match self.check() {
            Err(ClockFault::Unchecked) if header.follower_read => Ok(()),
            checked => checked,
        }
    }

    /// Whether a correction has shown that an earlier reading may have been wrong.
    pub fn has_revoked(&self, reading: Timestamp) -> bool {
        let Some(guard) = self.guard.as_ref().filter(|guard| guard.was_corrected()) else { return false };
        guard.with(|guard| !(guard.corrected_ns..=self.time.last().wall_ns).contains(&reading.wall_ns))
    }

    pub fn moment(&self) -> Moment {
        Moment { reading: self.now().to_timestamp(), steady_ns: self.physical.steady_ns() }
    }

    /// When `moment` was; `None` while the clock is not trusted. A suspension of the machine makes it later, never earlier.
    pub fn time_of(&self, moment: Moment) -> Option<Timestamp> {
        let Some(guard) = &self.guard else { return Some(moment.reading) };
        guard.with(|guard| {
            guard.fault.is_none().then(|| Timestamp::new(guard.setting.wall_at(moment.steady_ns), 0))
        })
    }

    /// Whether the clock of another cell was out of bounds when it last answered: that cell could not use a lease.
    pub fn is_wrong_at(&self, store: StoreId) -> bool {
        self.wrong_cells.lock().contains(&store)
    }

    /// The store whose cell uses this clock, if the process has a cell.
    pub fn store(&self) -> Option<StoreId> {
        self.role.lock().store()
    }

    pub fn set_role(&self, role: Role) {
        *self.role.lock() = role;
    }

    /// The answer to a batch that asks for the time. It gives the wall clock, trusted or not, so that cells can confirm a step
    /// that all of them have made.
    pub fn tell_time(&self, report: CellReport) -> BatchReply {
        let report = CellReport { clock: self.report(), ..report };
        let replies = vec![Reply::Report(report).into()];
        BatchReply { replies, now: ClockTimestamp::new(self.physical.wall_ns(), 0), ..Default::default() }
    }

    /// Starts the task that compares a guarded clock with those of the cells. Only the first call counts.
    pub fn start_comparing(self: &Arc<Self>, find: FindWitnesses) {
        if self.guard.is_some() {
            let comparisons = compare::run(self.clone(), find);
            self.comparing.call_once(|| drop(crate::watch::spawn("clock comparison", comparisons)));
        }
    }

    /// Calls `then` with the wall time, and with the fault if the clock is not trusted.
    ///
    /// An untrusted time is used under the guard's mutex, so it cannot undo a correction. A trusted time needs no mutex, because no
    /// correction goes below it.
    fn read_wall<R>(&self, then: impl FnOnce(u64, Option<ClockFault>) -> R) -> R {
        let Some(guard) = &self.guard else { return then(self.physical.wall_ns(), None) };
        match guard.read_trusted(&*self.physical) {
            Some(wall_ns) => then(wall_ns, None),
            None => guard.with(|guard| then(guard.read(&*self.physical), guard.fault)),
        }
    }
}
