//! Renews leases without commands in the log. The messages of all ranges share one bundle for each pair of cells.
//!
//! ```text
//! renewal   holder and leader --RENEW(term, until)--> voters in that term note the promise   a majority: it serves up to `until`
//! inquiry   a later leader    --RENEW(term, zero)---> voters in that term tell their promise  a majority: its lease starts after all
//! ```
//! The two majorities share a voter. That voter has made its promise before it answers the inquiry, because terms are durable and
//! only rise. Promises are kept in memory, so a voter also tells since when its record is complete. The inquirer assumes that the longest
//! possible renewal came just before then. docs/internals/replication.md has the whole argument.

use super::{LEASE, Replica, members::has_applied_own_entry, tenure::SHORT_MAX};
use crate::{
    raft::{Group, LogId, Metrics, Raft, WatchReceiver, bundles::refused, codec::kind},
    transport::{RaftRequest, TransportError},
};
use kv::{Bytes, Lease, ReplicaId, Timestamp};
use prost::Message;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// How long a renewal or an inquiry waits for a majority.
const VOTERS_WAIT: Duration = Duration::from_secs(1);
/// A leader that cannot commit and apply an entry within this time renews nothing.
const ENTRY_WAIT_MAX: Duration = Duration::from_secs(2);
/// A new leader starts to wait for its predecessor's lease so long before the end: two looks of the maintenance.
const SUCCESSION_AHEAD_NS: u64 = 500_000_000;

#[derive(Clone, PartialEq, Message)]
struct Renewal {
    /// The sender leads in this term.
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    generation: u64,
    #[prost(uint64, tag = "3")]
    lease_sequence: u64,
    /// The new expiration, or zero in an inquiry.
    #[prost(message, required, tag = "4")]
    until: Timestamp,
}

#[derive(Clone, PartialEq, Message)]
struct Promised {
    /// The highest expiration that the voter remembers.
    #[prost(message, required, tag = "1")]
    until: Timestamp,
    /// The age of its record. It is a duration, so that a voter with a wrong clock can answer.
    #[prost(uint64, tag = "2")]
    complete_for_ms: u64,
}

impl Promised {
    /// A bound for all renewals that this voter may have supported. `now` is read after the answer has come.
    fn bound(&self, now: Timestamp, max_offset_ns: u64) -> Timestamp {
        let longest = now.add_ns(SHORT_MAX.as_nanos() as u64 + max_offset_ns);
        self.until.max(longest.saturating_sub_ns(self.complete_for_ms.saturating_mul(1_000_000)))
    }
}

/// The result of an inquiry. It holds for the whole term.
#[derive(Clone, Copy, Default)]
pub(super) struct Inquiry {
    pub term: u64,
    lease_sequence: u64,
    /// No renewal of that lease reaches further.
    pub renewed_until: Timestamp,
}

/// A replica's state as supporter, holder and successor of renewable leases.
pub(super) struct Renewals {
    promised: Timestamp,
    /// When the replica was opened, or first saw `membership`. Earlier promises were made by another process, to the range from which
    /// this one was split, or by other voters.
    complete_since: Instant,
    membership: Option<LogId>,
    /// The index that the leader is watching, and since when.
    awaited: (u64, Instant),
    inquiry: Inquiry,
}

impl Renewals {
    pub(super) fn new(membership: Option<LogId>) -> Renewals {
        let now = Instant::now();
        Renewals {
            promised: Timestamp::ZERO,
            complete_since: now,
            membership,
            awaited: (0, now),
            inquiry: Inquiry::default(),
        }
    }

    fn note_membership(&mut self, metrics: &Metrics) {
        let membership = *metrics.membership_config.log_id();
        if membership.is_some() && membership != self.membership {
            (self.membership, self.complete_since) = (membership, Instant::now());
        }
    }

    fn is_log_advancing(&mut self, metrics: &Metrics) -> bool {
        // Another leader may have truncated the awaited entry.
        let awaited = self.awaited.0.min(metrics.last_log_index.unwrap_or(0));
        if metrics.last_applied.is_some_and(|entry| entry.index >= awaited) {
            self.awaited = (metrics.last_log_index.unwrap_or(0), Instant::now());
        }
        self.awaited.1.elapsed() < ENTRY_WAIT_MAX
    }
}

impl Replica {
    /// Renews the held lease for `length` from now, and says whether that has succeeded.
    pub(super) async fn renew(&self, length: Duration) -> bool {
        assert!(length <= SHORT_MAX, "a successor waits only so long for a forgotten renewal");

        // The clock is read before the voters and the descriptor, and the lease after the term's first entry is known to be applied.
        let (Ok(now), Some(raft)) = (self.shared.clock.checked_now(), self.raft()) else { return false };
        let Some(term) = self.term_for_renewal(&raft) else { return false };
        let lease = self.lease();
        if !lease.is_renewable() || self.granted.load(Ordering::Acquire) != lease.sequence {
            return false;
        }

        let until = now.to_timestamp().add_ns(length.as_nanos() as u64);
        let renewal =
            Renewal { term, generation: self.descriptor().generation, lease_sequence: lease.sequence, until };
        self.collect_promises(&raft, &renewal).await.is_some() && self.use_renewal(&renewal)
    }

    /// The term in which this replica leads, if it has applied all earlier terms and could commit a command now.
    fn term_for_renewal(&self, raft: &Raft) -> Option<u64> {
        if !self.is_followed() || !self.could_serve() {
            return None;
        }

        let (mut renewals, metrics) = (self.renewals.lock(), raft.metrics());
        let metrics = metrics.borrow_watched();
        (has_applied_own_entry(&metrics) && renewals.is_log_advancing(&metrics))
            .then_some(metrics.vote.leader_id.term)
    }

    /// Only a command revives an expired lease: proposals may have been given up meanwhile, and the command decides them.
    fn use_renewal(&self, renewal: &Renewal) -> bool {
        let mut shown = self.shown.write();
        let is_running = shown.lease.sequence == renewal.lease_sequence
            && self.shared.clock.now().to_timestamp() < shown.lease.expiration;
        if is_running {
            Arc::make_mut(&mut shown.lease).expiration.forward(renewal.until);
            self.shared.counters.leases_renewed.fetch_add(1, Ordering::Relaxed);
        }
        is_running
    }

    /// Finds out how far `lease` may have been renewed. Returns `None` unless a majority follows this replica.
    pub(super) async fn inquire(&self, raft: &Raft, lease: &Lease) -> Option<Inquiry> {
        if !lease.is_renewable() {
            return Some(Inquiry::default());
        }
        let term = raft.metrics().borrow_watched().vote.leader_id.term;
        let known = self.renewals.lock().inquiry;
        if (known.term, known.lease_sequence) == (term, lease.sequence) {
            return Some(known);
        }

        let mut inquiry = Inquiry { term, lease_sequence: lease.sequence, renewed_until: Timestamp::ZERO };
        // A range falls asleep only after its lease has expired on all clocks, and its holder has given it up.
        let has_slept = *self.sleep.woke_under.lock() == lease.sequence;
        if !has_slept {
            let question = Renewal { term, generation: self.descriptor().generation, ..Default::default() };
            let promises = self.collect_promises(raft, &question).await?;
            let now = self.shared.clock.checked_now().ok()?.to_timestamp();
            let bounds =
                promises.iter().map(|promised| promised.bound(now, self.shared.clock.max_offset_ns()));
            inquiry.renewed_until = bounds.max()?;
        }
        self.renewals.lock().inquiry = inquiry;
        Some(inquiry)
    }

    /// The answers of a majority that includes this replica.
    async fn collect_promises(&self, raft: &Raft, renewal: &Renewal) -> Option<Vec<Promised>> {
        let group = Group::of(raft);
        let mut promises = vec![self.promise(self.replica_id, renewal)?];
        let agrees = |answer: Bytes| Promised::decode(answer).map(|promised| promises.push(promised)).is_ok();
        let asking = self.ask_voters(&group, kind::RENEW, renewal.encode_to_vec().into(), agrees);
        let has_majority = timeout(VOTERS_WAIT, asking).await == Ok(true);
        has_majority.then_some(promises)
    }

    /// Answers `kind::RENEW`.
    pub(crate) fn answer_renewal(&self, request: RaftRequest) -> Result<Bytes, TransportError> {
        let renewal = Renewal::decode(request.payload).map_err(refused)?;
        let promised = self.promise(request.from_replica, &renewal);
        let promised =
            promised.ok_or_else(|| refused("the replica has another leader or a newer descriptor"))?;

        self.hear_leader();
        self.note_renewed(renewal.lease_sequence, renewal.until);
        Ok(promised.encode_to_vec().into())
    }

    fn promise(&self, leader: ReplicaId, renewal: &Renewal) -> Option<Promised> {
        // The right half of a split may already have a replica here, which knows nothing of this promise.
        if self.has_ended() || self.descriptor().generation > renewal.generation {
            return None;
        }

        // The vote is read under the lock, so no promise of an earlier term can follow the answer to an inquiry.
        let metrics = self.raft()?.metrics();
        let mut renewals = self.renewals.lock();
        let metrics = metrics.borrow_watched();
        let durable = &metrics.vote.leader_id;
        if (durable.term, durable.node_id) != (renewal.term, leader.0) {
            return None;
        }

        renewals.note_membership(&metrics);
        renewals.promised.forward(renewal.until);
        let complete_for_ms = renewals.complete_since.elapsed().as_millis() as u64;
        Some(Promised { until: renewals.promised, complete_for_ms })
    }

    /// Whether a renewal that this replica has supported is still running.
    pub(super) fn expects_renewals(&self) -> bool {
        let promised = self.renewals.lock().promised;
        !promised.is_zero() && self.shared.clock.now().to_timestamp() < promised
    }

    /// Notes that a lease which this process does not serve may have been renewed.
    pub(super) fn note_renewed(&self, lease_sequence: u64, until: Timestamp) {
        let mut shown = self.shown.write();
        if shown.lease.sequence == lease_sequence {
            Arc::make_mut(&mut shown.lease).expiration.forward(until);
        }
    }

    /// Whether this replica has replaced the holder of a renewable lease as leader, and that lease ends about now.
    pub(super) fn is_succeeding(&self, lease: &Lease) -> bool {
        if !lease.is_renewable() || lease.replica() == self.replica_id || !self.is_raft_leader() {
            return false;
        }
        let now = self.shared.clock.now().to_timestamp();
        (now.saturating_sub_ns(LEASE.as_nanos() as u64)..now.add_ns(SUCCESSION_AHEAD_NS))
            .contains(&lease.expiration)
    }

    /// Takes over a lost holder's lease without waiting for a request, so that the grace periods for the locks of all its ranges run
    /// at the same time. For the maintenance of the cell.
    pub(crate) fn succeed_if_due(&self) {
        if let Some(raft) = self.raft() {
            let mut renewals = self.renewals.lock();
            renewals.note_membership(&raft.metrics().borrow_watched());
        }

        if self.is_succeeding(&self.lease())
            && let Some(replica) = self.this.upgrade()
        {
            tokio::spawn(async move { drop(replica.get_lease(Timestamp::ZERO).await) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::{StoredMembership, log_id};

    #[test]
    fn a_young_record_stands_for_the_longest_renewal_on_the_fastest_clock() {
        let at = |ms: u64| Timestamp::new(ms * 1_000_000, 0);
        let bound =
            |complete_for_ms| Promised { until: at(10_500), complete_for_ms }.bound(at(10_000), 250_000_000);
        assert_eq!([0, 1_000, 2_000, u64::MAX].map(bound), [12_250, 11_250, 10_500, 10_500].map(at));
    }

    #[tokio::test(start_paused = true)]
    async fn the_record_starts_anew_with_each_membership() {
        let mut renewals = Renewals::new(Some(log_id(1, 1, 10)));
        tokio::time::sleep(LEASE).await;
        let age_after = |index| {
            let membership = StoredMembership::new(Some(log_id(1, 1, index)), Default::default());
            renewals.note_membership(&Metrics {
                membership_config: Arc::new(membership),
                ..Metrics::new_initial(1)
            });
            renewals.complete_since.elapsed()
        };
        assert_eq!([10, 20].map(age_after), [LEASE, Duration::ZERO]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_log_is_stuck_only_while_one_entry_stays_unapplied() {
        let mut renewals = Renewals::new(None);
        for (applied, last, is_advancing) in
            [(5, 5, true), (5, 6, true), (6, 7, true), (6, 8, false), (7, 20, true), (9, 9, true)]
        {
            tokio::time::sleep(ENTRY_WAIT_MAX).await;
            let (last_applied, last_log_index) = (Some(log_id(1, 1, applied)), Some(last));
            let metrics = Metrics { last_applied, last_log_index, ..Metrics::new_initial(1) };
            assert_eq!(renewals.is_log_advancing(&metrics), is_advancing);
        }
    }
}
