//! When a follower misses its leader, and the early election that follows.
//!
//! ```text
//! a heartbeat is late -> the leader's cell is asked     it answers: the leader is only slow
//!                        this cell wakes late itself    the machine is busy
//!                     -> the voters are asked           a majority misses the leader too, and has no better log: elect
//! ```
//! A failed connection shows that the leader's cell is gone, but silence may come from a cell that is starved. Silence therefore counts
//! only when a lease in use is about to end, before which no successor could serve, and not if the cell has lately answered late.
//!
//! In every other case the usual election comes after its time (`lease`). Nothing here bears on safety: it only decides when
//! votes are asked for.

use super::{Replica, lease::LEADER_SILENT};
use crate::{
    raft::{
        self, Group, HEARTBEAT_MS, LogId, Raft, Vote, WatchReceiver,
        codec::{self, kind},
    },
    transport::{RaftRequest, TransportError},
};
use futures::{FutureExt, future::BoxFuture};
use kv::{Bytes, DomicileId, ReplicaId, StoreId};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, timeout},
};

const HEARTBEAT: Duration = Duration::from_millis(HEARTBEAT_MS);
/// A renewal is expected within this time. With `MISSED` it exceeds a heartbeat, so a leader that only stops renewing is not missed.
const RENEWAL: Duration = Duration::from_millis(300);
/// A leader is missed when its heartbeat is so late.
const MISSED: Duration = Duration::from_millis(250);
/// Its cell is asked when the heartbeat is so late, and gets `LEADER_WAIT` to answer. Together they outlast `MISSED` at all voters.
const DOUBTED: Duration = Duration::from_millis(100);
const LEADER_WAIT: Duration = Duration::from_millis(200);
/// A cell whose own timer is later than this does not judge another's.
const OWN_DELAY_MAX: Duration = Duration::from_millis(40);
/// A round trip over an ocean.
const VOTERS_WAIT: Duration = Duration::from_millis(300);
/// A lease with less time left ends before the next look of the maintenance could elect a successor.
const LEASE_ENDING_NS: u64 = 400_000_000;
/// A cell counts as slow for so long after a late answer.
const SLOW_FOR: Duration = Duration::from_secs(60);

/// The result of probing a leader's cell.
#[derive(Clone, Copy)]
enum Finding {
    /// It has answered, or its silence proves nothing.
    MayBeAlive,
    /// No connection could be made at that time.
    Unreachable(Instant),
    /// It has refused the probe, or the connection has broken.
    Gone,
    Silent,
}

type Probe = BoxFuture<'static, Result<Bytes, TransportError>>;
type PendingFinding = futures::future::Shared<oneshot::Receiver<Finding>>;

/// Probes other cells. All ranges that miss the same cell share one probe, so the elections of the first cannot make the others take
/// this cell for overloaded.
#[derive(Default)]
pub(super) struct Probes {
    running: Mutex<BTreeMap<StoreId, PendingFinding>>,
    answered_late: Mutex<BTreeMap<StoreId, Instant>>,
}

impl Probes {
    /// Joins the running probe of a cell, or starts one with `send`.
    fn join(self: &Arc<Self>, store: StoreId, send: impl FnOnce() -> Probe) -> PendingFinding {
        let start = || {
            let (report, finding) = oneshot::channel();
            tokio::spawn(self.clone().run(store, send(), report));
            finding.shared()
        };
        self.running.lock().entry(store).or_insert_with(start).clone()
    }

    async fn run(self: Arc<Self>, store: StoreId, mut probe: Probe, report: oneshot::Sender<Finding>) {
        let asked = Instant::now();
        let (answer, ()) = tokio::join!(timeout(LEADER_WAIT, &mut probe), sleep(LEADER_WAIT));
        let is_punctual = asked.elapsed() <= LEADER_WAIT + OWN_DELAY_MAX;
        let is_slow = self.answered_late.lock().get(&store).is_some_and(|at| at.elapsed() < SLOW_FOR);

        let finding = match &answer {
            Ok(Err(TransportError::Unreachable { .. })) => Finding::Unreachable(asked),
            Ok(Err(_)) if is_punctual => Finding::Gone,
            Err(_) if is_punctual && !is_slow => Finding::Silent,
            _ => Finding::MayBeAlive,
        };
        self.running.lock().remove(&store);
        let _ = report.send(finding);

        if answer.is_err() && matches!(timeout(LEADER_SILENT, probe).await, Ok(Ok(_))) {
            self.answered_late.lock().insert(store, Instant::now());
        }
    }
}

impl Replica {
    /// How late the leader's heartbeat or renewal is. A leader of the system may be in a quiet cell, which leaves out every other one.
    fn overdue(&self) -> Duration {
        let interval = if self.descriptor().domicile() == DomicileId::SYSTEM {
            2 * HEARTBEAT
        } else if self.expects_renewals() {
            RENEWAL
        } else {
            HEARTBEAT
        };
        self.silent_for().saturating_sub(interval)
    }

    /// Whether the group's leader is on that store, and is not missed.
    pub(crate) fn hears(&self, store: StoreId) -> bool {
        self.raft_leader_store() == Some(store) && self.overdue() < MISSED
    }

    /// For the maintenance of the cell.
    pub(crate) async fn elect_if_missed(&self) {
        if self.silent_for() >= LEADER_SILENT || self.overdue() < DOUBTED || !self.may_stand() {
            return;
        }
        let Some(raft) = self.raft() else { return };
        let Some((vote, last)) = self.standing(&raft) else { return };
        let mut group = Group::of(&raft);
        let leader = vote.leader_id.node_id;
        let finding = self.probe_leader(&group, leader).await;
        if !self.is_leader_gone(finding) {
            return;
        }

        // The leader counts as a voter, but is not asked.
        group.nodes.remove(&leader);
        let agrees = |answer: Bytes| answer.first() == Some(&1);
        let asking = self.ask_voters(&group, kind::MISSED, codec::encode_standing(vote, last), agrees);
        if timeout(VOTERS_WAIT, asking).await == Ok(true) && self.overdue() >= MISSED {
            let lease = self.lease();
            if let Finding::Unreachable(since) = finding
                && lease.is_renewable()
                && lease.replica_id == leader
            {
                self.concurrency.on_holder_unreachable(lease, since);
            }
            self.shared.counters.early_elections.fetch_add(1, Ordering::Relaxed);
            raft::take_over(&raft, vote, self.replica_id.0).await;
        }
    }

    /// The vote for another replica that leads, and the end of the log. `None`: this replica follows nobody.
    fn standing(&self, raft: &Raft) -> Option<(Vote, Option<LogId>)> {
        let vote = raft.metrics().borrow_watched().vote;
        self.leader().filter(|leader| *leader == vote.leader_id.node_id && *leader != self.replica_id.0)?;
        Some((vote, self.log.last().ok()?))
    }

    async fn probe_leader(&self, group: &Group, leader: u64) -> Finding {
        let Some(store) = group.nodes.get(&leader).copied().map(StoreId) else { return Finding::MayBeAlive };
        let send = || self.network.call(store, ReplicaId(leader), kind::PRESENT, Bytes::new());
        self.shared.probes.join(store, send).await.unwrap_or(Finding::MayBeAlive)
    }

    fn is_leader_gone(&self, finding: Finding) -> bool {
        let is_gone = match finding {
            Finding::Unreachable(_) | Finding::Gone => true,
            Finding::Silent => self.is_lease_ending(),
            Finding::MayBeAlive => false,
        };
        is_gone && self.overdue() >= MISSED
    }

    /// Whether the lease has ended during the leader's silence, or is about to.
    fn is_lease_ending(&self) -> bool {
        let now = self.shared.clock.now().to_timestamp();
        let last_heard = now.saturating_sub_ns(self.silent_for().as_nanos() as u64);
        (last_heard..now.add_ns(LEASE_ENDING_NS)).contains(&self.lease().expiration)
    }

    /// Answers `kind::MISSED`. Of two that ask each other only one is agreed with, because they would take each other's votes.
    pub(crate) fn says_if_missed(&self, request: RaftRequest) -> Result<Bytes, TransportError> {
        let (vote, last) = codec::decode_standing(request.payload)
            .map_err(|error| TransportError::Refused(error.to_string()))?;
        let is_first = request.from_replica < self.replica_id || !self.may_stand();
        let own = self.raft().and_then(|raft| self.standing(&raft));
        let agrees = self.overdue() >= MISSED
            && own.is_some_and(|(own_vote, own_last)| {
                own_vote == vote && (last > own_last || last == own_last && is_first)
            });
        Ok(Bytes::copy_from_slice(&[u8::from(agrees)]))
    }
}
