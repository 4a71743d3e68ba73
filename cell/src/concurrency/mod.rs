//! What keeps the requests of one range apart: latches (one request), locks (outlive it), and the timestamp cache.

mod shards;
mod interval_tree;
mod latch_set;
mod latch_index;
pub mod latches;
mod finished;
mod former_leases;
mod grace;
mod lock_entry;
pub mod lock_runs;
pub mod stored_locks;
pub mod lock_table;
pub mod pusher;
pub mod reserves;
mod read_budget;
pub mod timestamp_cache;
pub mod tracker;
pub mod waits;

use former_leases::FormerLeases;
use grace::Claims;
pub(crate) use grace::FORMER_LOCKS;
use kv::{
    Lease, Span, Timestamp,
    command::Split,
    lock_handover::{FormerLease, LockHandover},
};
use latches::Latches;
use lock_table::LockTable;
use parking_lot::Mutex;
pub use pusher::{Push, Pusher, SenderPusher};
pub use read_budget::ReadBudget;
use reserves::Reserves;
use std::{sync::Arc, time::Duration};
use timestamp_cache::TimestampCache;
use tokio::time::Instant;
use tracker::Tracker;
use waits::Waits;

/// The concurrency state of one range on one store. Shared by the range's executor and its replica, which tells it what
/// becomes of the lease.
pub struct Concurrency {
    latches: Arc<Latches>,
    locks: Arc<LockTable>,
    waits: Waits,
    reserves: Reserves,
    timestamps: TimestampCache,
    /// Up to when keys were found to have a value. Only deletions are moved above these reads.
    presences: TimestampCache,
    read_budget: Arc<ReadBudget>,
    tracker: Arc<Tracker>,
    /// Before, locks are granted only to who had them from a former leaseholder.
    locks_from: Mutex<Option<Instant>>,
    claims: Mutex<Claims>,
    former_leases: Mutex<FormerLeases>,
}

impl Concurrency {
    /// State of a replica that holds no lease yet.
    pub fn new() -> Arc<Concurrency> {
        Concurrency::within(Arc::default())
    }

    /// As `new`, with timestamp caches that share the memory of a cell.
    pub fn within(read_budget: Arc<ReadBudget>) -> Arc<Concurrency> {
        Arc::new(Concurrency {
            latches: Arc::new(Latches::default()),
            locks: Arc::new(LockTable::default()),
            waits: Waits::default(),
            reserves: Reserves::default(),
            timestamps: TimestampCache::new(read_budget.clone()),
            presences: TimestampCache::new(read_budget.clone()),
            read_budget,
            tracker: Arc::new(Tracker::default()),
            locks_from: Mutex::default(),
            claims: Mutex::default(),
            former_leases: Mutex::default(),
        })
    }
    /// A lease of this replica begins (a new one, not an extension): before `check_lease` first grants it. No write will go
    /// at or below `start`, nor `read_summary`, which came with a transfer or split: what the former holder has closed is below.
    pub fn on_lease_start(&self, start: Timestamp, read_summary: Option<Timestamp>) {
        let closed = start.max(read_summary.unwrap_or(Timestamp::ZERO));
        self.timestamps.reset(closed);
        self.presences.reset(closed);
        self.tracker.restore(closed);
        *self.former_leases.lock() = FormerLeases::default();
    }
    /// Another replica held the lease until just now: its transactions may still hold locks that are known nowhere.
    pub fn on_locks_lost(&self) {
        *self.locks_from.lock() = Some(Instant::now() + FORMER_LOCKS);
    }

    /// As `on_locks_lost`, for a lease that has waited for the end of `expired`. Part of the grace period may have passed meanwhile.
    pub(crate) fn on_takeover(&self, expired: &Lease) {
        let end = self.claims.lock().end_of_grace(expired, Instant::now());
        *self.locks_from.lock() = Some(end);
    }

    /// A majority misses the holder of `lease`, and connections to its cell have failed `since`.
    pub(crate) fn on_holder_unreachable(&self, lease: Arc<Lease>, since: Instant) {
        self.claims.lock().abandoned = Some((lease, since));
    }

    /// A transaction asks this replica for locks that it already holds.
    pub(crate) fn on_claim(&self) {
        self.claims.lock().last_at = Some(Instant::now());
    }

    /// Copies the in-memory locks for the successor of a lease that serves no more requests. Returns `None` if they are too many.
    pub fn hand_over_locks(&self, ending: &FormerLease) -> Option<LockHandover> {
        let grace = self.locks_from().map_or(Duration::ZERO, |at| at - Instant::now());
        let locks = self.locks.export()?;
        let leases = self.former_leases.lock().followed_by(ending);
        Some(LockHandover { locks, leases, grace_ns: grace.as_nanos() as u64 })
    }

    /// Replaces the in-memory locks by those of the former leaseholder. Call it after `on_lease_start`, before the lease is used.
    pub fn take_over_locks(&self, handover: LockHandover, range: &Span) {
        self.locks.clear();
        if let Err(error) = self.locks.import(handover.locks, range) {
            tracing::warn!(%error, "the locks of the former leaseholder are malformed");
            return self.on_locks_lost();
        }

        let grace = Duration::from_nanos(handover.grace_ns).min(FORMER_LOCKS);
        *self.locks_from.lock() = Some(Instant::now() + grace);
        *self.former_leases.lock() = FormerLeases::within(handover.leases, range);
    }

    /// Whether the locks that an earlier lease has granted in `span` were handed over at every change of the lease since.
    pub fn has_locks_of(&self, lease_sequence: u64, span: &Span) -> bool {
        self.former_leases.lock().covers(lease_sequence, span)
    }

    /// Until when nobody gets a lock that it did not have before.
    pub fn locks_from(&self) -> Option<Instant> {
        let mut from = self.locks_from.lock();
        *from = from.filter(|at| *at > Instant::now());
        *from
    }
    /// This replica's lease is over (expired, given over, taken by another): waiters go elsewhere.
    pub fn on_lease_end(&self) {
        self.locks.clear();
        self.waits.clear();
    }

    /// The replica sleeps and has given its lease up. Of its reads only the highest timestamp stays in memory.
    pub(crate) fn on_sleep(&self) {
        self.on_lease_end();
        self.reserves.clear();
        let summary = self.read_summary();
        self.timestamps.reset(summary);
        self.presences.reset(summary);
        self.latches.shrink();
    }

    /// Returns the memory of old reads to the cell's budget. Call it every few seconds.
    pub(crate) fn expire_reads(&self, now: Timestamp) {
        self.timestamps.expire(now);
        self.presences.expire(now);
    }

    /// The range was cut by an applied command: returns the state of the right half on this store. Its reads start at the
    /// split's summary; it holds the locks of its keys, and writes nothing at or below what the split's command has `closed`.
    pub fn on_split(&self, split: &Split, closed: Timestamp) -> Arc<Concurrency> {
        let right = Concurrency::within(self.read_budget.clone());
        right.tracker.restore(closed);
        right.timestamps.reset(split.read_summary);
        self.locks.split_off(&split.right.span.start, &right.locks);
        self.reserves.split_off(&split.right.span.start, &right.reserves);
        *right.locks_from.lock() = self.locks_from();
        *right.former_leases.lock() = self.former_leases.lock().clone();
        right
    }
    /// What a lease transfer or a split carries: at least as high as every read that was or may still be served under
    /// this lease, and as what was closed. Ask after `check_lease` has stopped granting the lease (transfer), or under a
    /// latch over the span (split).
    pub fn read_summary(&self) -> Timestamp {
        let present = self.presences.max();
        self.timestamps.max().max(present).max(self.tracker.closed())
    }
    /// The closed timestamp for the next command (see `Tracker::closed_target`): ask while giving the command its lease
    /// index, under the same lock, and put it in the command.
    pub fn closed_target(&self, wanted: Timestamp) -> Timestamp {
        self.tracker.closed_target(wanted)
    }
    /// Requests that wait for locks or keep a place in a queue.
    pub fn waiting(&self) -> usize {
        self.locks.waiters()
    }
    pub(crate) fn latches(&self) -> &Arc<Latches> {
        &self.latches
    }
    pub(crate) fn locks(&self) -> &Arc<LockTable> {
        &self.locks
    }
    pub(crate) fn waits(&self) -> &Waits {
        &self.waits
    }
    pub(crate) fn reserves(&self) -> &Reserves {
        &self.reserves
    }
    pub(crate) fn timestamps(&self) -> &TimestampCache {
        &self.timestamps
    }
    pub(crate) fn presences(&self) -> &TimestampCache {
        &self.presences
    }
    pub(crate) fn tracker(&self) -> &Arc<Tracker> {
        &self.tracker
    }
}
