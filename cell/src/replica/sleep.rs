//! An idle range stops its Raft group. `wake` starts it again.
//!
//! ```text
//! leader     idle, its lease has ended, all who answer have its log
//!            -> stops its group, gives the lease up -> SLEEP(last entry) to the others -> marks its log
//! follower   has applied that entry, and has no later one -> stops its group -> marks its log
//! ```
//! For Raft this is a clean stop of a node, so votes and logs are safe whatever the others do. A follower that misses the message
//! calls an election, and the group falls asleep again later. `node::roll_call` finds the replicas that have missed more.
//!
//! Invariant: a sleeping replica has applied its whole log, and nobody may use the lease with which that log ends.

use super::{Replica, lease::is_heard, quorum::has_ordered_voters};
use crate::{
    raft::{
        LogId, Raft, WatchReceiver,
        codec::{self, LogIdProto, kind},
        machine,
    },
    seam::{LogChange, StoreError},
};
use kv::{ReplicaDescriptor, StoreId, Timestamp};
use parking_lot::Mutex;
use prost::Message;
use std::{
    collections::BTreeSet,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// The name of the [`Mark`] among a group's values in the log store.
const ASLEEP: &str = "asleep";
/// How long the leader waits for its followers to take the message.
const TELL_WAIT: Duration = Duration::from_secs(1);

/// Lets a replica go on sleeping after a restart, if its log and its state still end at `at`.
#[derive(Clone, PartialEq, Message)]
struct Mark {
    #[prost(message, required, tag = "1")]
    at: LogIdProto,
    /// No later entry writes at or below it.
    #[prost(message, required, tag = "2")]
    closed: Timestamp,
}

/// The present or the last sleep of a replica.
pub(super) struct Rest {
    /// The last entry of the log.
    pub at: LogId,
    since: Instant,
    /// Other stores that were heard to sleep at the same entry.
    confirmed: BTreeSet<StoreId>,
}

pub(super) struct Sleep {
    /// Held while the group starts or stops, and while the log is changed without it.
    pub turning: Arc<tokio::sync::Mutex<()>>,
    is_asleep: AtomicBool,
    pub rest: Mutex<Option<Rest>>,
    pub woke: Mutex<Option<Instant>>,
    /// The sequence of the lease with which it has slept.
    pub woke_under: Mutex<u64>,
    /// Requests set the flag, and the maintenance turns it into a time.
    is_needed: AtomicBool,
    needed: Mutex<Instant>,
}

impl Default for Sleep {
    fn default() -> Sleep {
        Sleep {
            turning: Arc::default(),
            is_asleep: AtomicBool::new(false),
            rest: Mutex::default(),
            woke: Mutex::default(),
            woke_under: Mutex::default(),
            is_needed: AtomicBool::new(false),
            needed: Mutex::new(Instant::now()),
        }
    }
}

impl Replica {
    pub fn is_asleep(&self) -> bool {
        self.sleep.is_asleep.load(Ordering::Acquire)
    }

    /// Hands the replica back to the maintenance of the cell.
    pub(super) fn end_sleep(&self) {
        self.sleep.is_asleep.store(false, Ordering::Release);
        self.shared.note_awake(self.range_id);
    }

    /// The entry at which the replica sleeps, if it does.
    pub(crate) fn asleep_at(&self) -> Option<LogId> {
        self.sleep.rest.lock().as_ref().filter(|_| self.is_asleep()).map(|rest| rest.at)
    }

    /// Whether the replica leads its group, or did so when it fell asleep.
    pub fn is_in_charge(&self) -> bool {
        match self.asleep_at() {
            Some(at) => at.committed_leader_id().node_id == self.replica_id.0,
            None => self.is_raft_leader(),
        }
    }

    /// Starts the idle time anew.
    pub(crate) fn note_need(&self) {
        self.sleep.is_needed.store(true, Ordering::Relaxed);
    }

    /// For the maintenance of the cell, which must ask at every look.
    pub(crate) fn idle_for(&self) -> Duration {
        let mut needed = self.sleep.needed.lock();
        if self.sleep.is_needed.swap(false, Ordering::Relaxed) {
            *needed = Instant::now();
        }
        needed.elapsed()
    }

    /// As leader of an idle range: puts the group to sleep, unless it has work left.
    pub(crate) async fn put_group_to_sleep(self: Arc<Self>) {
        // Only the holder of the last lease can promise that it is not used again.
        let lease = self.lease();
        if lease.sequence == 0 || self.granted.load(Ordering::Acquire) != lease.sequence {
            return self.hold_lease();
        }
        if self.concurrency.reserves().has_unused_values() {
            return Box::pin(self.settle_sequences_for_sleep()).await;
        }

        let (Ok(turning), Ok(acquiring), Ok(settling)) =
            (self.sleep.turning.try_lock(), self.acquiring.try_lock(), self.settling.try_lock())
        else {
            return;
        };
        let at = self.applied().log_id();
        let Some(raft) = self.raft().filter(|raft| self.is_settled(raft, at)) else { return };
        self.granted.store(0, Ordering::Release);
        *self.raft.write() = None;
        drop((acquiring, settling));
        if !self.fall_asleep(raft, at).await {
            return;
        }

        // The messages are queued before the group can wake and ask for votes.
        let range = self.descriptor();
        let others = range.replicas.iter().filter(|r| r.replica() != self.replica_id);
        let told: Vec<_> = others
            .map(|r| self.network.call(r.store(), r.replica(), kind::SLEEP, codec::encode_log_id(&at)))
            .collect();
        drop(turning);
        drop(timeout(TELL_WAIT, futures::future::join_all(told)).await);
    }

    /// Whether this leader has nothing left to do after the entry `at`.
    fn is_settled(&self, raft: &Raft, at: LogId) -> bool {
        let (range, clock) = (self.descriptor(), &self.shared.clock);
        // The next holder does not ask about renewals, so they must have expired on its clock too.
        let lease = self.lease();
        let margin_ns = if lease.is_renewable() { clock.max_offset_ns() } else { 0 };
        let is_unused = clock.check().is_ok()
            && lease.expiration.add_ns(margin_ns) < clock.now().to_timestamp()
            && self.proposals.in_flight() == 0
            && self.concurrency.waiting() == 0;
        let is_placed = !range.is_changing() && has_ordered_voters(raft, &range) && self.is_published();
        if !is_unused || !is_placed || !raft.is_leader() || !ends_at(raft, at) {
            return false;
        }

        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        let has_log = |r: &ReplicaDescriptor| {
            metrics.replication.as_ref().and_then(|all| *all.get(&r.replica_id)?) == Some(at)
        };
        // A member that receives a snapshot may look silent.
        let is_sending = self.shared.sending.try_lock().is_err();
        range.replicas.iter().all(|r| has_log(r) || !is_heard(&metrics, r) && !is_sending)
    }

    /// The leader has fallen asleep at an entry. Messages that come after this call wake the replica again.
    pub(crate) fn follow_to_sleep(self: &Arc<Self>, at: LogId) {
        let Ok(turning) = self.sleep.turning.clone().try_lock_owned() else { return };
        let Some(raft) = self.raft.write().take_if(|raft| ends_at(raft, at)) else { return };

        let replica = self.clone();
        tokio::spawn(async move {
            replica.fall_asleep(raft, at).await;
            drop(turning);
        });
    }

    /// Stops a group that nobody can find any more, and says whether the replica sleeps. The caller holds `turning`.
    async fn fall_asleep(self: &Arc<Self>, raft: Raft, at: LogId) -> bool {
        *self.proposer.write() = None;
        drop(raft.shutdown().await);
        drop(raft);
        machine::wait_until_gone(&self.alive).await;
        self.concurrency.on_sleep();

        let rested = async {
            if self.log.last()? != Some(at) {
                // An entry has slipped in. A new group takes every entry that it can read for durable.
                self.log.write(Vec::new()).await?;
                return self.start_group().await;
            }
            self.write_mark(at, self.closed_up_to()).await?;
            self.log.forget_recent();
            self.rest_at(at);
            self.shared.counters.sleeps.fetch_add(1, Ordering::Relaxed);
            Ok(())
        };
        if let Err(error) = rested.await {
            self.set_fault(format!("range {}: {error}", self.range_id));
        }
        self.is_asleep()
    }

    fn rest_at(&self, at: LogId) {
        // The leader has waited for that.
        self.note_published(self.descriptor().generation);
        *self.sleep.rest.lock() = Some(Rest { at, since: Instant::now(), confirmed: BTreeSet::new() });
        let fault = self.fault.read();
        self.sleep.is_asleep.store(fault.is_none(), Ordering::Release);
        self.shared.has_new_sleepers.store(true, Ordering::Release);
    }

    async fn write_mark(&self, at: LogId, closed: Timestamp) -> io::Result<()> {
        let mark = Mark { at: (&at).into(), closed };
        self.log.write(vec![LogChange::Put { name: ASLEEP, value: mark.encode_to_vec().into() }]).await
    }

    /// Takes up what the last sleep has left in the log store. For a replica that has not started.
    pub(super) fn recall_sleep(&self) -> io::Result<()> {
        let stored = self.shared.log.get(self.range_id, ASLEEP).map_err(io::Error::other)?;
        let Some(mark) = stored.map(Mark::decode).transpose()? else { return Ok(()) };

        let (at, applied) = (LogId::from(&mark.at), self.applied());
        if applied.log_id() >= at {
            self.learn_closed(applied.lease_index, mark.closed);
        }
        if applied.log_id() == at && self.log.last()? == Some(at) {
            self.rest_at(at);
        }
        Ok(())
    }

    /// Notes that the replica on another store sleeps at `at`.
    pub(crate) fn confirm(&self, store: StoreId, at: LogId) {
        if let Some(rest) = self.sleep.rest.lock().as_mut().filter(|rest| rest.at == at) {
            rest.confirmed.insert(store);
        }
    }

    /// Has the next roll call ask all other replicas.
    pub(crate) fn call_again(&self) {
        if let Some(rest) = self.sleep.rest.lock().as_mut() {
            rest.confirmed.clear();
        }
        self.shared.has_new_sleepers.store(true, Ordering::Release);
    }

    /// Whether a store is known to have slept at the same entry as this one.
    pub(crate) fn is_confirmed_by(&self, store: StoreId) -> bool {
        store == self.shared.store_id
            || self.sleep.rest.lock().as_ref().is_some_and(|rest| rest.confirmed.contains(&store))
    }

    /// Whether the stores that `agrees` names hold a majority of the voters.
    pub(crate) fn is_majority(&self, agrees: impl Fn(StoreId) -> bool) -> bool {
        let range = self.descriptor();
        let voters = || range.replicas.iter().filter(|r| r.votes());
        voters().filter(|r| agrees(r.store())).count() * 2 > voters().count()
    }

    /// Keeps the replica asleep at `at` while the guard lives; `None`: it is not.
    fn hold_asleep(&self, at: LogId) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        let turning = self.sleep.turning.try_lock().ok()?;
        (self.asleep_at() == Some(at) && !self.has_ended()).then_some(turning)
    }

    /// Learns for good that no entry after `at` writes at or below `closed`.
    pub(crate) async fn close_asleep(&self, at: LogId, closed: Timestamp) {
        let Some(_asleep) = self.hold_asleep(at) else { return };
        self.learn_closed(self.applied().lease_index, closed);
        if let Err(error) = self.write_mark(at, self.closed_up_to()).await {
            self.set_fault(format!("range {}: {error}", self.range_id));
        }
    }

    /// Purges the whole log of a sleeping replica once all replicas have it. For a silent one, a short log stays, and one of
    /// `entries_min` entries or many bytes stays for the time `kept`.
    pub(crate) async fn purge_asleep(&self, entries_min: u64, kept: Duration) -> Result<(), StoreError> {
        let Some((at, since)) = self.sleep.rest.lock().as_ref().map(|rest| (rest.at, rest.since)) else {
            return Ok(());
        };
        let purged = self.log.purged().map_or(0, |entry| entry.index);
        let is_long = purged + entries_min <= at.index || purged < self.log.heavy_through();
        let is_everywhere = self.descriptor().replicas.iter().all(|r| self.is_confirmed_by(r.store()));
        let is_due = is_everywhere || is_long && since.elapsed() >= kept;

        if is_due
            && self.log.durable_index() >= at.index
            && let Some(_asleep) = self.hold_asleep(at)
        {
            self.log.purge_durable(at).await.map_err(|error| StoreError::Io(error.to_string()))?;
        }
        Ok(())
    }
}

/// Whether a group has applied the entry `at`, has no later one, and knows of no later leader.
fn ends_at(raft: &Raft, at: LogId) -> bool {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    metrics.running_state.is_ok()
        && metrics.last_applied == Some(at)
        && metrics.last_log_index == Some(at.index)
        && metrics.vote.leader_id == *at.committed_leader_id()
}
