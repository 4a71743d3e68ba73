//! Compares this node's wall clock with those of the cells, and tells the guard what the majority says.
//!
//! A cell reads its clock at some moment between question and answer, so an answer gives an interval for the offset. A cell
//! disagrees only if the whole interval lies outside of the bound: a slow answer cannot fence a node, nor can a missing one.
//! The same answers test the error that this node's source claims: two clocks that are both right lie within the sum of their errors.
//!
//! Source: Cristian, "Probabilistic clock synchronization", 1989.

use super::{
    Clock, ClockFault, Role,
    guard::NS_PER_MS,
    physical::{PRECISION_NS, Setting, difference},
};
use futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use kv::StoreId;
use std::{
    collections::BTreeMap,
    mem::discriminant,
    sync::{Arc, atomic::Ordering},
};
use tokio::time::{Duration, Instant, sleep_until, timeout, timeout_at};

/// The pause between two rounds while the clock is trusted.
const TRUSTED_PAUSE: Duration = Duration::from_secs(2);
/// The least pause between two rounds.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const ANSWER_WAIT: Duration = Duration::from_secs(2);
/// Cells that a round asks while all agree.
const SAMPLE_CELLS: usize = 3;
/// An answer clears a suspected clock only if it excludes an offset of more than the bound and this: a way over an ocean.
const CLEARS_WITHIN_NS: u64 = 250_000_000;

/// The cells that a clock is compared with.
pub trait Witnesses: Send + Sync {
    /// All cells that are known now, this process among them if it is one.
    fn stores(&self) -> Vec<StoreId>;
    /// Asks a cell for its wall clock. `None` if it does not answer.
    fn read(&self, store: StoreId) -> BoxFuture<'_, Option<Reading>>;
}

/// The wall clock of a cell.
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    pub wall_ns: u64,
    /// The error that its source claims, if it has one.
    pub claimed_ns: Option<u64>,
}

/// Gives the cells for one round, or `None` when the comparisons are to end.
pub type FindWitnesses = Box<dyn Fn() -> Option<Box<dyn Witnesses>> + Send>;

/// How far this clock is ahead of a cell's.
#[derive(Clone, Copy)]
struct Offset {
    min_ns: i64,
    max_ns: i64,
    /// The sum of the errors that both clocks claim, if both do.
    claimed_ns: Option<u64>,
}

impl Offset {
    fn closest_ns(self) -> i64 {
        0.clamp(self.min_ns, self.max_ns.max(self.min_ns))
    }

    fn furthest_ns(self) -> u64 {
        self.min_ns.unsigned_abs().max(self.max_ns.unsigned_abs())
    }
}

/// The answers of other cells.
#[derive(Default)]
struct Votes {
    agreeing: usize,
    /// With how far this clock is ahead at least.
    disagreeing: BTreeMap<StoreId, i64>,
    /// Of the cells that claim an error: those whose intervals meet this clock's, and the others.
    overlapping: usize,
    apart: usize,
}

pub(super) async fn run(clock: Arc<Clock>, find: FindWitnesses) {
    let mut logged = Some(ClockFault::Unchecked);
    for turn in 0.. {
        let Some(witnesses) = find() else { return };
        log_change(&mut logged, clock.check().err());
        if let Some(setting) = Setting::measure(&*clock.physical) {
            Round { clock: &clock, witnesses: &*witnesses, setting, fault: logged }.run(turn).await;
        }
        log_change(&mut logged, clock.check().err());
        drop(witnesses);

        let earliest = Instant::now() + PAUSE_MIN;
        if clock.check().is_ok() {
            // Whichever comes first.
            let _ = timeout_at(crate::beat::after(TRUSTED_PAUSE), clock.suspicion.notified()).await;
        }
        sleep_until(earliest).await;
    }
}

fn log_change(logged: &mut Option<ClockFault>, fault: Option<ClockFault>) {
    match (std::mem::replace(logged, fault), fault) {
        (Some(before), Some(now)) if discriminant(&before) == discriminant(&now) => {}
        (_, Some(fault)) => tracing::error!("this node serves nothing: {fault}"),
        (None | Some(ClockFault::Unchecked), None) => {}
        (Some(_), None) => tracing::info!("the clock is within bounds: this node serves again"),
    }
}

/// One vote on one setting of the wall clock.
struct Round<'a> {
    clock: &'a Clock,
    witnesses: &'a dyn Witnesses,
    setting: Setting,
    fault: Option<ClockFault>,
}

impl Round<'_> {
    async fn run(&self, turn: usize) {
        let role = *self.clock.role.lock();
        let cells = self.witnesses.stores().into_iter();
        let mut others: Vec<StoreId> = cells.filter(|store| Some(*store) != role.store()).collect();

        let is_calm = self.fault.is_none() && self.clock.wrong_cells.lock().is_empty();
        if is_calm && others.len() > SAMPLE_CELLS {
            let first = turn * SAMPLE_CELLS % others.len();
            others.rotate_left(first);
            if self.collect(&others[..SAMPLE_CELLS]).await.disagreeing.is_empty() {
                return;
            }
        }
        self.decide(&self.collect(&others).await, role);
    }

    async fn collect(&self, cells: &[StoreId]) -> Votes {
        let bound_ns = self.clock.max_offset_ns.saturating_add(2 * PRECISION_NS);
        let is_suspected = self.fault.is_some_and(|fault| fault != ClockFault::Unchecked);
        let mut answers: FuturesUnordered<_> = cells.iter().map(|store| self.ask(*store)).collect();

        let mut votes = Votes::default();
        while let Some(answer) = answers.next().await {
            let Some((store, offset)) = answer else { continue };
            match offset.claimed_ns.map(|claimed_ns| claimed_ns.saturating_add(PRECISION_NS)) {
                Some(claimed_ns) if offset.closest_ns().unsigned_abs() > claimed_ns => votes.apart += 1,
                Some(_) => votes.overlapping += 1,
                None => {}
            }
            if offset.closest_ns().unsigned_abs() > bound_ns {
                votes.disagreeing.insert(store, offset.closest_ns());
            } else if !is_suspected || offset.furthest_ns() <= bound_ns.saturating_add(CLEARS_WITHIN_NS) {
                votes.agreeing += 1;
            }

            // Clients wait, and the other answers cannot change the outcome.
            if self.fault.is_some() && 2 * votes.agreeing >= cells.len() {
                break;
            }
        }

        self.judge_claim(&votes);
        votes
    }

    /// A source can be wrong without knowing, as the kernel is after a live migration. One wrong cell among right ones slows only itself.
    fn judge_claim(&self, votes: &Votes) {
        if votes.overlapping + votes.apart == 0 {
            return;
        }

        let is_contradicted = votes.apart > votes.overlapping;
        match (self.clock.is_contradicted.swap(is_contradicted, Ordering::Relaxed), is_contradicted) {
            (false, true) => tracing::warn!(
                "most cells contradict the error of this node's clock: it goes by the maximum offset"
            ),
            (true, false) => tracing::info!("the cells agree with the error of this node's clock again"),
            _ => {}
        }
    }

    async fn ask(&self, store: StoreId) -> Option<(StoreId, Offset)> {
        let wall = || self.setting.wall_at(self.clock.physical.steady_ns());

        let asked = wall();
        let answer = timeout(ANSWER_WAIT, self.witnesses.read(store));
        let theirs = answer.await.ok()??;
        let (min_ns, max_ns) = (difference(asked, theirs.wall_ns), difference(wall(), theirs.wall_ns));

        let claims = self.clock.physical.error().zip(theirs.claimed_ns);
        let claimed_ns = claims.map(|(own, theirs_ns)| own.bound_ns.saturating_add(theirs_ns));
        Some((store, Offset { min_ns, max_ns, claimed_ns }))
    }

    /// This node's own clock has a vote, too. A tie changes nothing, so one wrong clock cannot fence a right one.
    fn decide(&self, votes: &Votes, role: Role) {
        let (pro, contra) = (votes.agreeing + 1, votes.disagreeing.len());
        let wrong_cells = votes.disagreeing.keys().copied().filter(|_| pro >= contra && self.fault.is_none());
        *self.clock.wrong_cells.lock() = wrong_cells.collect();

        let Some(guard) = &self.clock.guard else { return };
        guard.with(|guard| {
            let steady_ns = self.clock.physical.steady_ns();
            if contra > pro {
                let mut offsets: Vec<i64> = votes.disagreeing.values().copied().collect();
                offsets.sort_unstable();
                let by_ms = offsets[contra / 2] / NS_PER_MS;
                let bound_ms = self.clock.max_offset_ns / NS_PER_MS.unsigned_abs();
                guard.distrust(ClockFault::OutOfBounds { by_ms, bound_ms }, guard.setting.wall_at(steady_ns));
            } else if pro > contra && (votes.agreeing > 0 || matches!(role, Role::SoleVoter(_))) {
                guard.confirm(self.setting, steady_ns, &self.clock.time);
            }
        });
    }
}
