//! Closed timestamps: up to where a replica can be read without its lease.
//!
//! ```text
//! leaseholder   closes t:  nothing that it is asked from now on writes at or below t
//!    |-- in every command                                holds where the command is applied
//!    '-- in messages, where nobody writes (node::closing)  holds where the command of the message's lease index is applied
//! ```
//! Commands of a later lease write above what this one closed: it ends before its lease does, and a transfer carries it.

use super::Replica;
use crate::execute::Proposal;
use kv::timestamp::{CLOSED_LAG_NS, REPLICATION_NS};
use kv::{KvError, Lease, RangeDescriptor, ReplicaKind, Timestamp};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// In a range with non-voters or six voters, or whose changes are followed, the log closes the past at least up to so long ago.
const IDLE_CLOSED_LAG_NS: u64 = 10_000_000_000;
/// A follower that is further behind concludes that its leader does not know of the reader of changes.
const UNTOLD_CLOSED_LAG_NS: u64 = IDLE_CLOSED_LAG_NS + 1_000_000_000;
/// A replica counts as followed for so long after a read of its changes.
const FOLLOWED_FOR: Duration = Duration::from_secs(60);

/// What the leaseholder has closed beside its commands, as far as this replica has heard.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Announced {
    /// Holds already.
    reached: Timestamp,
    /// Holds as soon as the command of this lease index is applied here.
    next: (u64, Timestamp),
}

impl Announced {
    /// What holds for a replica that has applied the commands up to `lease_index`.
    pub(super) fn at(&self, lease_index: u64) -> Timestamp {
        let (needs, closed) = self.next;
        if needs <= lease_index { self.reached.max(closed) } else { self.reached }
    }
    fn learn(&mut self, applied: u64, lease_index: u64, closed: Timestamp) {
        self.reached = self.at(applied);
        if closed > self.next.1 {
            self.next = (lease_index, closed);
        }
    }
}

fn serves_past_without_majority(range: &RangeDescriptor) -> bool {
    range.outlasts_its_majority() || range.replicas.iter().any(|replica| replica.is(ReplicaKind::NonVoter))
}

impl Replica {
    /// No later command of any lease writes at or below it.
    pub fn closed_up_to(&self) -> Timestamp {
        let shown = self.shown.read();
        if shown.reads_ended {
            return Timestamp::ZERO;
        }
        shown.applied.closed.max(shown.announced.at(shown.applied.lease_index))
    }
    /// The leaseholder says what it has closed; it holds once the command of `lease_index` is applied.
    pub(crate) fn learn_closed(&self, lease_index: u64, closed: Timestamp) {
        let mut shown = self.shown.write();
        let applied = shown.applied.lease_index;
        shown.announced.learn(applied, lease_index, closed);
    }
    /// As leaseholder: closes what can be closed now without a command, and says from which lease index on it holds. `None`: not
    /// the leaseholder, or a command is on its way, which says as much.
    pub(crate) fn close(&self) -> Option<(u64, Timestamp)> {
        // Held before the lease is looked at: one that is given over takes along what was closed until then, and no more.
        let order = self.order.try_lock().ok()?;
        let lease = self.look_at_lease(Timestamp::ZERO).ok()?;
        let closed = self.closed_for(&lease);
        // Commands that have their index already may still write below.
        let last = (*order).max(self.order_floor.load(Ordering::Acquire)) - 1;
        drop(order);
        self.learn_closed(last, closed);
        Some((last, closed))
    }
    /// Whether the command of `lease_index` was lost before it reached the log. It keeps what is closed from holding anywhere, until
    /// it is overtaken.
    pub(crate) fn has_lost(&self, lease_index: u64) -> bool {
        self.applied().lease_index < lease_index && self.proposals.in_flight() == 0
    }

    /// Whether this replica leads an idle range whose non-voters, or readers of changes, have fallen behind. Should the voters die
    /// with their region, non-voters serve only what was closed, and no write closes its own timestamp.
    pub(crate) fn owes_closing(&self) -> bool {
        let now = self.shared.clock.now().to_timestamp();
        self.is_raft_leader()
            && self.applied().closed.add_ns(IDLE_CLOSED_LAG_NS) < now
            && (self.has_changes_reader() || serves_past_without_majority(&self.descriptor()))
    }

    /// Whether closed changes were read here lately. That keeps no range awake: the log closes the past while the range is awake,
    /// and the roll call while it sleeps.
    pub(crate) fn has_changes_reader(&self) -> bool {
        self.changes_read.lock().is_some_and(|at| at.elapsed() < FOLLOWED_FOR)
    }

    /// See `RangeReplica::note_changes_read`.
    pub(super) fn note_changes_read(&self) -> Result<(), KvError> {
        let had_reader = self.has_changes_reader();
        *self.changes_read.lock() = Some(Instant::now());
        if !had_reader {
            self.shared.has_new_sleepers.store(true, Ordering::Release);
        }

        let is_behind =
            self.closed_up_to().add_ns(UNTOLD_CLOSED_LAG_NS) < self.shared.clock.now().to_timestamp();
        if is_behind && !self.is_asleep() && !self.is_raft_leader() {
            return Err(self.not_leaseholder());
        }
        Ok(())
    }

    /// Closes the past by an empty command, which outlasts restarts. Says whether it was applied.
    pub(crate) async fn close_in_log(&self) -> bool {
        let Ok(lease) = self.get_lease(Timestamp::ZERO).await else { return false };
        self.propose_command(&lease, Proposal::default(), None).await.is_ok()
    }

    /// As leader of a group in which nobody asks for anything: gets the lease when nobody has it.
    pub(crate) fn hold_lease(self: Arc<Self>) {
        let now = self.shared.clock.now().to_timestamp();
        if !self.is_raft_leader() || now < self.lease().expiration || self.acquiring.try_lock().is_err() {
            return;
        }
        tokio::spawn(async move { drop(self.get_lease(now).await) });
    }
    /// What the next command may close: some time ago, below every evaluation in flight and below the lease's end. Asked with
    /// `order` held, so that a lease that is being given over closes nothing more than its successor is told.
    pub(super) fn closed_for(&self, lease: &Lease) -> Timestamp {
        if self.giving.load(Ordering::Acquire) == lease.sequence {
            return self.concurrency.closed_target(Timestamp::ZERO);
        }
        let now = self.shared.clock.now().to_timestamp();
        let wanted = match self.closes_future() {
            true => now.add_ns(self.lead_ns()),
            false => now.saturating_sub_ns(CLOSED_LAG_NS),
        };
        self.concurrency.closed_target(wanted.min(self.closes_at_most(lease)))
    }
    fn closes_at_most(&self, lease: &Lease) -> Timestamp {
        lease.expiration.saturating_sub_ns(self.shared.clock.max_offset_ns()).prev()
    }
    /// How far ahead of its clock the leaseholder of a GLOBAL domicile closes: a reader's uncertainty ends by the greatest offset
    /// after its clock, and what it reads is closed here before it has come there.
    fn lead_ns(&self) -> u64 {
        self.shared.clock.max_offset_ns() + REPLICATION_NS
    }
    /// See `RangeReplica::closes_soon`.
    pub(super) fn closes_soon(&self) -> Timestamp {
        if !self.closes_future() {
            return Timestamp::ZERO;
        }
        let now = self.shared.clock.now().to_timestamp();
        now.add_ns(self.lead_ns()).min(self.closes_at_most(&self.lease()))
    }
    pub(crate) fn closes_future(&self) -> bool {
        self.closes_future.load(Ordering::Relaxed)
    }
    /// Told by the cell, for replicas that lead their group.
    pub(crate) fn close_future(&self, yes: bool) {
        self.closes_future.store(yes, Ordering::Relaxed);
        self.network.pace.set_serves_present(yes);
        if yes {
            self.begin_closing();
        }
    }
    /// Somebody reads the past here: `served` without the lease, or sent on to the leaseholder.
    pub(super) fn note_past_read(&self, served: bool) {
        let counters = &self.shared.counters;
        if served {
            counters.follower_reads_served.fetch_add(1, Ordering::Relaxed);
        } else if !self.holds_lease() {
            counters.follower_reads_missed.fetch_add(1, Ordering::Relaxed);
        }
        self.keep_closing();
    }
    /// Timestamps go on being closed for a while, though nobody writes.
    pub(crate) fn keep_closing(&self) {
        *self.past_read.lock() = Some(Instant::now());
        self.begin_closing();
    }
    fn begin_closing(&self) {
        if !self.is_closing.swap(true, Ordering::AcqRel)
            && let Some(host) = self.shared.host()
        {
            host.close(self.range_id);
        }
    }
    /// The cell looks at the range no more.
    pub(crate) fn end_closing(&self) {
        self.is_closing.store(false, Ordering::Release);
    }
    /// Whether somebody has read the past within `time`.
    pub(crate) fn was_past_read_within(&self, time: Duration) -> bool {
        self.past_read.lock().is_some_and(|at| at.elapsed() < time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn t(n: u64) -> Timestamp {
        Timestamp::new(n, 0)
    }

    #[test]
    fn what_is_announced_holds_once_its_command_is_applied() {
        let mut heard = Announced::default();
        heard.learn(3, 5, t(10));
        assert_eq!((heard.at(4), heard.at(5)), (t(0), t(10)));
        heard.learn(5, 7, t(20));
        assert_eq!((heard.at(5), heard.at(6), heard.at(7)), (t(10), t(10), t(20)));
    }

    #[test]
    fn a_late_announcement_takes_nothing_back() {
        let mut heard = Announced::default();
        heard.learn(5, 5, t(20));
        heard.learn(5, 4, t(10));
        assert_eq!(heard.at(5), t(20));
    }
}
