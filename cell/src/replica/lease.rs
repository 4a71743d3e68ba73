//! Gets, extends and gives leases. Only a Raft leader asks; leadership follows the lease.
//!
//! ```text
//! none or expired --acquire--> held --half used, in use--> extended ...        idle: lapses, at no cost
//!                                \--transfer(target, read summary)--> held by the target, which then leads
//! ```
//! An extension is a command. A lease in frequent use is renewed without one (`renewal`).

use super::{
    LEASE, Replica,
    propose::{Refused, Taken},
    tenure::{GAIN_MIN, Term},
};
use crate::raft::{self, Group, Instant as _, WatchReceiver};
use kv::{
    DomicileId, KvError, Lease, ReplicaDescriptor, StoreId, Timestamp,
    command::{COMMAND_VERSION, Change, Command, LeaseChange},
    error::Message,
    lease::LeaseKind,
    lock_handover::LockHandover,
};
use runtime::clock::ClockFault;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// How long a request waits for a lease: an old one may have to expire, a leader may have to be elected.
const ACQUIRE_WAIT: Duration = Duration::from_millis(5_000);
/// How long it waits for a leader, or as leader for a quorum, before the sender is sent elsewhere.
const LEADER_WAIT: Duration = Duration::from_millis(1_000);
/// A replica without a leader asks for votes at most this often.
pub(super) const ELECT_EVERY: Duration = Duration::from_millis(600);
/// After so long without a leader's message the other followers have not heard it either, and may vote: what openraft has
/// them wait, and a heartbeat's way.
pub(super) const LEADER_SILENT: Duration = Duration::from_millis(raft::ELECTION_MAX_MS + 50);
/// How long a follower lets another one be first.
const ELECTION_TURN: Duration = Duration::from_millis(300);
/// How long one lease command may take.
const COMMAND_WAIT: Duration = Duration::from_millis(1_000);
const RETRY: Duration = Duration::from_millis(10);
/// The same while a range wakes.
const RETRY_WAKING: Duration = Duration::from_millis(1);
/// A follower that answered within this time is alive: three heartbeats, or more than one of a quiet cell.
const HEARD_LATELY: Duration = Duration::from_millis(3 * raft::HEARTBEAT_MS);

/// Without renewals, a cell that leads more active groups keeps long leases. A short one then costs four commands a second, which is
/// more than the writes of a range cost once a load spreads over many.
const SHORT_LEASES_GROUPS_MAX: u32 = 12;

/// The greatest bound between clocks. A lease stops serving one offset before its end, and must cover a read's uncertainty, which is another.
pub const CLOCK_OFFSET_MS_MAX: u64 = LEASE.as_millis() as u64 / 2;

fn lease_ns() -> u64 {
    u64::try_from(LEASE.as_nanos()).expect("three seconds")
}

/// What a try to get a lease came to.
enum Step {
    Held(Arc<Lease>),
    /// Look again after a while.
    Wait(Duration),
    /// Ask for votes, then look again.
    Elect,
    /// This leader is heard by no quorum: look again.
    NoQuorum,
}

impl Step {
    fn wait_until(end: Timestamp, now: Timestamp) -> Step {
        let left = Duration::from_nanos(end.wall_ns.saturating_sub(now.wall_ns));
        Step::Wait(left.clamp(Duration::from_millis(1), Duration::from_millis(100)))
    }
}

/// Whether a follower has answered this leader lately.
pub(super) fn is_heard(metrics: &raft::Metrics, replica: &ReplicaDescriptor) -> bool {
    let heard = metrics.heartbeat.as_ref().and_then(|h| h.get(&replica.replica_id).copied().flatten());
    heard.is_some_and(|at| at.elapsed() < HEARD_LATELY)
}

impl Replica {
    /// Whether it leads, and a majority of the voters has answered lately. A leader whose followers have all left is never deposed.
    pub(crate) fn is_followed(&self) -> bool {
        let Some(raft) = self.raft().filter(|raft| raft.is_leader()) else { return false };
        let (range, metrics) = (self.descriptor(), raft.metrics());
        let metrics = metrics.borrow_watched();
        let voters = || range.replicas.iter().filter(|replica| replica.votes());
        let following =
            voters().filter(|voter| voter.replica() == self.replica_id || is_heard(&metrics, voter));
        following.count() * 2 > voters().count()
    }

    /// Whether it holds the lease, or has only let it lapse for want of requests.
    pub fn keeps_lease(&self) -> bool {
        self.holds_lease()
            || self.granted.load(Ordering::Acquire) > 0
                && self.shared.clock.check().is_ok()
                && self.is_followed()
    }

    /// See `RangeReplica::check_lease`.
    pub(super) fn look_at_lease(&self, at: Timestamp) -> Result<Arc<Lease>, KvError> {
        let granted = self.granted.load(Ordering::Acquire);
        let now = self.shared.clock.checked_now()?;
        if granted > 0 && self.giving.load(Ordering::Acquire) != granted {
            let lease = self.lease();
            let at = at.max(now.to_timestamp());
            if lease.sequence == granted && lease.covers(at, self.shared.clock.max_offset_ns()) {
                self.used.store(true, Ordering::Relaxed);
                return Ok(lease);
            }
        }
        match self.fault() {
            Some(fault) => Err(self.stopped(fault)),
            None => Err(self.not_leaseholder()),
        }
    }
    /// See `RangeReplica::acquire_lease`.
    pub(super) async fn get_lease(&self, at: Timestamp) -> Result<Arc<Lease>, KvError> {
        self.used.store(true, Ordering::Relaxed);
        let _wait = runtime::watch::begin(runtime::watch::Kind::Lease, self.range_id);
        let _span = runtime::trace::span("lease wait");
        let until = Instant::now() + ACQUIRE_WAIT;
        let mut elected: Option<Instant> = None;
        let mut leaderless: Option<Instant> = None;
        loop {
            if let Some(fault) = self.fault() {
                return Err(self.stopped(fault));
            }
            if self.is_frozen() {
                return Err(self.refusal_while_frozen());
            }
            if self.is_leaving() || self.is_witness {
                return self.look_at_lease(at);
            }
            self.wake_for_request().await?;

            let _one = self.acquiring.lock().await;
            let step = self.lease_step(at).await?;
            if matches!(step, Step::Wait(_)) {
                leaderless = None;
            } else if leaderless.get_or_insert_with(Instant::now).elapsed() > LEADER_WAIT {
                return match step {
                    Step::Held(lease) => Ok(lease),
                    _ => Err(KvError::unavailable(format!(
                        "range {} has no leader that {} knows of",
                        self.range_id, self.shared.store_id
                    ))),
                };
            }
            let wait = match step {
                Step::Held(lease) => return Ok(lease),
                Step::Wait(time) => time,
                Step::NoQuorum | Step::Elect if self.has_just_woken() => RETRY_WAKING,
                Step::NoQuorum => RETRY,
                Step::Elect => {
                    if elected.is_none_or(|t| t.elapsed() >= ELECT_EVERY) && self.could_serve() {
                        elected = Some(Instant::now());
                        self.elect().await;
                    }
                    RETRY
                }
            };
            if Instant::now() + wait > until {
                return Err(KvError::unavailable(format!(
                    "no lease of range {} on {} within {} ms",
                    self.range_id,
                    self.shared.store_id,
                    ACQUIRE_WAIT.as_millis()
                )));
            }
            drop(_one);
            tokio::time::sleep(wait).await;
        }
    }
    async fn lease_step(&self, at: Timestamp) -> Result<Step, KvError> {
        self.shared.clock.check()?;
        if let Ok(lease) = self.look_at_lease(at) {
            return Ok(Step::Held(lease));
        }
        let (lease, now) = (self.lease(), self.shared.clock.now().to_timestamp());
        let offset = self.shared.clock.max_offset_ns();
        if at >= now.add_ns(lease_ns()).saturating_sub_ns(offset) {
            return Err(KvError::invalid(format!(
                "timestamp {at} lies too far in the future for a lease at {now}"
            )));
        }
        let running = lease.sequence > 0 && now < lease.expiration;
        if running && lease.replica_id != self.replica_id.0 && !self.is_succeeding(&lease) {
            return Err(self.not_leaseholder());
        }
        let Some(raft) = self.raft() else { return Ok(Step::Wait(RETRY)) };
        if !raft.is_leader() {
            let leader = self.leader();
            return match leader {
                Some(l) if l != self.replica_id.0 => Err(self.not_leaseholder()),
                _ if !Group::of(&raft).may_lead(self.replica_id.0) => Err(self.not_leaseholder()),
                _ => Ok(Step::Elect),
            };
        }
        let granted = self.granted.load(Ordering::Acquire);
        let giving = self.giving.load(Ordering::Acquire) == lease.sequence && lease.sequence > 0;
        let change = if granted == lease.sequence && granted > 0 && !giving {
            let expiration = now.add_ns(lease_ns()).max(lease.expiration);
            LeaseChange { lease: Lease { expiration, ..(*lease).clone() }, ..Default::default() }
        } else {
            // The lease is of another replica or a former process, or is being given over: wait until it has ended.
            let Some(inquiry) = self.inquire(&raft, &lease).await else { return Ok(Step::NoQuorum) };
            let (end, start) = (
                lease.expiration.max(inquiry.renewed_until),
                self.shared.clock.checked_now()?.to_timestamp(),
            );
            if start < end {
                return Ok(Step::wait_until(end, start));
            }

            // The grace period for locks depends on when the former lease has ended.
            self.note_renewed(lease.sequence, end);
            let next = Lease {
                sequence: lease.sequence + 1,
                replica_id: self.replica_id.0,
                store_id: self.shared.store_id.0,
                start,
                expiration: start.add_ns(lease_ns()),
                kind: 0,
            };
            LeaseChange { lease: next, inquiry_term: inquiry.term, ..Default::default() }
        };
        let heard = self.ask(&lease, change).await?;
        match self.look_at_lease(at) {
            Ok(lease) => Ok(Step::Held(lease)),
            Err(_) if heard => Ok(Step::Wait(RETRY)),
            Err(_) => Ok(Step::NoQuorum),
        }
    }
    /// Proposes a lease that follows `before` and waits until it is decided (or for a while). Says whether a quorum
    /// took part.
    async fn ask(&self, before: &Lease, change: LeaseChange) -> Result<bool, KvError> {
        if (self.is_stalled() || self.has_backlog()) && !change.transfer {
            return Ok(false);
        }

        let new = change.lease.sequence != before.sequence;
        if new && !change.transfer {
            self.asked.lock().push(change.lease.start);
        }
        let is_applied = self.ask_for(before, Change::Lease(change)).await?;
        if is_applied && !new {
            self.shared.counters.leases_extended.fetch_add(1, Ordering::Relaxed);
        }
        Ok(is_applied)
    }

    /// As `ask`, for any command that has no lease index.
    pub(super) async fn ask_for(&self, before: &Lease, change: Change) -> Result<bool, KvError> {
        let command = Command {
            version: COMMAND_VERSION,
            range_id: self.range_id.0,
            lease_sequence: before.sequence,
            change: Some(change),
            ..Default::default()
        };
        let taken = match self.hand_over(&command).await {
            Ok(taken) => taken,
            Err(Refused::NotLeader) => return Ok(false),
            Err(Refused::Broken(error)) => return Err(error),
            Err(Refused::Stopped) => {
                let text = format!("range {} has stopped on {}", self.range_id, self.shared.store_id);
                return Err(KvError::NotServing(Message::new(text)));
            }
        };
        Ok(matches!(tokio::time::timeout(COMMAND_WAIT, taken).await, Ok(Taken::Applied)))
    }
    pub(super) async fn elect(&self) {
        if let Some(raft) = self.raft().filter(|r| Group::of(r).may_lead(self.replica_id.0)) {
            drop(raft.trigger().elect(true).await);
        }
    }
    /// Asks for votes as soon as the others may grant them. openraft's own timer comes up to two seconds later, and until
    /// there is a leader nobody can follow a leaseholder that was killed. For the maintenance of the cell.
    pub(crate) async fn elect_if_silent(&self) {
        if self.heard.lock().elapsed() < LEADER_SILENT {
            return;
        }
        let Some(raft) = self.raft() else { return };
        let leader = self.leader();
        // One after the other: two that ask at once take the votes from each other, again and again.
        let is_last = !self.could_serve();
        let before_me = |id: &&u64| (is_last || **id < self.replica_id.0) && Some(**id) != leader;
        let turn = Group::of(&raft).voters().iter().filter(before_me).count() as u32;
        let patience = LEADER_SILENT + ELECTION_TURN * turn + self.campaign_delay();
        {
            let mut heard = self.heard.lock();
            if heard.elapsed() < patience || self.is_raft_leader() || self.is_leaving() {
                return;
            }
            // The next try comes a while later.
            *heard = Instant::now() - patience + ELECT_EVERY;
        }
        self.elect().await;
        if let Some(replica) = self.this.upgrade() {
            tokio::spawn(replica.create_absent_voter());
        }
    }
    /// Extends the lease of a range in use before it ends. For the maintenance of the cell.
    pub(crate) async fn extend_if_due(&self) {
        let lease = self.lease();
        if self.granted.load(Ordering::Acquire) != lease.sequence || lease.sequence == 0 {
            return;
        }
        if self.giving.load(Ordering::Acquire) == lease.sequence
            || !self.is_raft_leader()
            || self.is_leaving()
            || self.shared.clock.check().is_err()
        {
            return;
        }
        let now = self.shared.clock.now().to_timestamp();
        let left = Duration::from_nanos(lease.expiration.wall_ns.saturating_sub(now.wall_ns));
        let (was_used, term) = (self.used.swap(false, Ordering::Relaxed), self.term());
        let extension = self.tenure.lock().look(was_used, left, term);
        let renewal = self.renewal_length().filter(|_| !left.is_zero());
        let Ok(_one) = self.acquiring.try_lock() else { return };

        let began = Instant::now();
        match (renewal, extension) {
            (Some(length), _) if left + GAIN_MIN > length => return,
            (Some(length), _) if !lease.is_renewable() => {
                self.extend(&Lease { kind: LeaseKind::Renewable as i32, ..(*lease).clone() }, length).await;
            }
            (Some(length), _) => {
                if !self.renew(length).await {
                    self.extend(&lease, LEASE).await;
                }
            }
            (None, Some(length)) => self.extend(&lease, length).await,
            (None, None) => return,
        }
        self.tenure.lock().note_extension(began.elapsed());
    }

    /// Tries to extend the held lease to `length` from now, by a command.
    pub(super) async fn extend(&self, lease: &Lease, length: Duration) {
        let Ok(now) = self.shared.clock.checked_now() else { return };
        let expiration = now.to_timestamp().add_ns(length.as_nanos() as u64).max(lease.expiration);
        let longer = Lease { expiration, ..lease.clone() };
        drop(self.ask(lease, LeaseChange { lease: longer, ..Default::default() }).await);
    }

    /// Returns `None` if commands extend the lease. A sole voter has no failover to shorten, and would only wait longer after a crash.
    fn renewal_length(&self) -> Option<Duration> {
        let range = self.descriptor();
        let may_renew = self.shared.may_share_heartbeats.load(Ordering::Relaxed)
            && range.domicile() != DomicileId::SYSTEM
            && !self.closes_future()
            && range.replicas.iter().filter(|replica| replica.votes()).count() > 1;
        let max_offset = Duration::from_nanos(self.shared.clock.max_offset_ns());
        self.tenure.lock().renewal_length(max_offset).filter(|_| may_renew)
    }

    fn term(&self) -> Term {
        if self.closes_future() {
            return Term::Ahead;
        }
        // The system's ranges are in use in an idle cluster too.
        let is_system = self.descriptor().domicile() == DomicileId::SYSTEM;
        if is_system || self.shared.pace.active_groups() > SHORT_LEASES_GROUPS_MAX {
            return Term::Long;
        }
        Term::MayBeShort { max_offset: Duration::from_nanos(self.shared.clock.max_offset_ns()) }
    }

    /// See `RangeReplica::transfer_lease`.
    pub(super) async fn give_lease(&self, target: StoreId) -> Result<(), KvError> {
        if target == self.shared.store_id {
            return self.get_lease(Timestamp::ZERO).await.map(drop);
        }
        self.get_lease(Timestamp::ZERO).await?;
        let to =
            self.descriptor().replica_on(target).cloned().ok_or_else(|| {
                KvError::invalid(format!("range {} has no replica on {target}", self.range_id))
            })?;
        if !to.votes() {
            let text = format!("the replica on {target} does not vote in range {}", self.range_id);
            return Err(KvError::invalid(text));
        }
        if to.is_witness {
            return Err(KvError::invalid(format!(
                "{target} is a witness of range {}, and has no rows",
                self.range_id
            )));
        }
        // One that cannot use it would hold up the range until it expires.
        if !self.raft().is_some_and(|raft| is_heard(&raft.metrics().borrow_watched(), &to)) {
            return Err(KvError::unavailable(format!("{target} does not answer range {}", self.range_id)));
        }
        if !self.has_sound_clock(&to) {
            return Err(KvError::unavailable(format!("the clock of {target} is out of bounds")));
        }
        if self.is_backlogged(&to) {
            return Err(KvError::unavailable(format!("{target} has yet to apply its backlog of log")));
        }
        self.check_locks_fit_handover()?;
        self.pass_lease(Some(&to)).await?;
        if let Some(raft) = self.raft() {
            drop(raft.trigger().transfer_leader(to.replica_id).await);
        }
        Ok(())
    }
    /// Replaces the lease that is held here by one of `to`, or by one that has ended.
    async fn pass_lease(&self, to: Option<&ReplicaDescriptor>) -> Result<(), KvError> {
        self.replace_lease(|lease: &Lease, summary: Timestamp, locks: Option<LockHandover>| {
            Change::Lease(LeaseChange { locks, ..self.passed(lease, summary, to) })
        })
        .await?;
        self.shared.counters.leases_transferred.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Ends the use of the lease that is held here, and proposes what `command` makes of it, its read summary and its locks.
    pub(super) async fn replace_lease(
        &self,
        command: impl FnOnce(&Lease, Timestamp, Option<LockHandover>) -> Change,
    ) -> Result<(), KvError> {
        let _settling = self.settle_sequences().await;
        let _one = self.acquiring.lock().await;
        let lease = self.look_at_lease(Timestamp::ZERO)?;
        let summary = {
            // From here on nothing is served or closed under the lease, so the summary is final.
            let _order = self.order.lock().await;
            self.giving.store(lease.sequence, Ordering::Release);
            self.concurrency.read_summary()
        };

        let locks = self.locks_to_hand_over(&lease).await;
        let change = command(&lease, summary, locks);

        // A new leader refuses commands until a quorum has answered it. Apply drops a duplicate by its lease sequence.
        let until = Instant::now() + COMMAND_WAIT;
        let is_current = || self.lease().sequence <= lease.sequence;
        while is_current() && !self.ask_for(&lease, change.clone()).await? && Instant::now() < until {
            tokio::time::sleep(RETRY).await;
        }
        if is_current() {
            // Undecided: the lease stays blocked until it has expired, for the transfer may still be applied.
            return Err(KvError::unavailable(format!(
                "the lease of range {} was not given over in time",
                self.range_id
            )));
        }
        Ok(())
    }

    /// What follows `lease`: one of `to`, or one that has ended.
    pub(super) fn passed(
        &self,
        lease: &Lease,
        summary: Timestamp,
        to: Option<&ReplicaDescriptor>,
    ) -> LeaseChange {
        let start = self.shared.clock.now().to_timestamp().max(lease.start.next());
        let given = Lease {
            sequence: lease.sequence + 1,
            replica_id: to.map_or(self.replica_id.0, |r| r.replica_id),
            store_id: to.map_or(self.shared.store_id.0, |r| r.store_id),
            start,
            expiration: match to {
                Some(_) => start.add_ns(lease_ns()).max(lease.expiration),
                // The next lease starts above everything that was read.
                None => start.max(summary).next(),
            },
            kind: 0,
        };
        LeaseChange { lease: given, read_summary: Some(summary), transfer: true, ..Default::default() }
    }

    /// Whether a lease has certainly begun after this process did.
    pub(super) fn is_of_this_process(&self, lease: &Lease) -> bool {
        let clock = &self.shared.clock;
        clock
            .time_of(self.shared.process_start)
            .is_some_and(|at| lease.start > at.add_ns(clock.max_offset_ns()))
    }

    fn has_sound_clock(&self, replica: &ReplicaDescriptor) -> bool {
        !self.shared.clock.is_wrong_at(replica.store())
    }

    fn could_use_lease(&self, follower: &ReplicaDescriptor) -> bool {
        self.has_sound_clock(follower) && !self.is_backlogged(follower)
    }

    /// Lets another voter lead while this cell's clock is suspected, because only a leader can take a lease.
    pub(crate) async fn yield_if_fenced(&self) {
        // All cells start unchecked.
        if !self.is_raft_leader() || matches!(self.shared.clock.check(), Ok(()) | Err(ClockFault::Unchecked))
        {
            return;
        }

        // Leadership would come back to a lease that runs.
        let is_running = self.shared.clock.now().to_timestamp() < self.lease().expiration;
        if is_running && self.granted.load(Ordering::Acquire) > 0 {
            return;
        }
        if let (Some(raft), Some(successor)) = (self.raft(), self.successor()) {
            drop(raft.trigger().transfer_leader(successor.replica_id).await);
        }
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.shared.leaving.load(Ordering::Acquire)
    }
    /// The cell stops. Gives lease and leadership to the best follower, or only ends the lease; returns when that is done.
    pub(crate) async fn leave(&self, to_others: bool) -> Result<(), KvError> {
        let Some(raft) = self.raft().filter(|r| r.is_leader()) else { return Ok(()) };
        let successor = if to_others { self.successor() } else { None };
        if self.holds_lease() {
            self.pass_lease(successor.as_ref()).await?;
        }
        let Some(successor) = successor else { return Ok(()) };
        drop(raft.trigger().transfer_leader(successor.replica_id).await);
        while raft.is_leader() {
            tokio::time::sleep(RETRY).await;
        }
        Ok(())
    }
    /// One of these stores whose replica answers and lacks little of the log, to take the lease over.
    pub fn heir(&self, among: &[StoreId]) -> Option<StoreId> {
        let metrics = self.raft()?.metrics();
        let metrics = metrics.borrow_watched();
        let range = self.descriptor();
        let voters = range.replicas.iter().filter(|r| r.is_heir() && among.contains(&r.store()));
        let ready = voters.filter(|r| is_heard(&metrics, r) && self.is_close(&metrics, r));
        let ready = ready.filter(|r| self.could_use_lease(r));
        ready.map(|r| r.store()).find(|heir| self.has_stand_in(&metrics, *heir))
    }
    /// The voter that was heard lately and has most of the log.
    pub(super) fn successor(&self) -> Option<ReplicaDescriptor> {
        let metrics = self.raft()?.metrics();
        let metrics = metrics.borrow_watched();
        let matched = metrics.replication.as_ref()?;
        let range = self.descriptor();
        let heirs = range.replicas.iter().filter(|r| r.is_heir() && is_heard(&metrics, r));
        let heirs = heirs.filter(|r| r.replica_id != self.replica_id.0 && self.could_use_lease(r));
        heirs.max_by_key(|r| matched.get(&r.replica_id).copied().flatten().map(|l| l.index)).cloned()
    }
    /// Gives the group's leadership to the holder of a lease that runs, if that one answers: a group that waits for a dead
    /// heir takes no command until its next election. For the maintenance of the cell.
    pub(crate) async fn follow_lease(&self) {
        let lease = self.lease();
        let now = self.shared.clock.now().to_timestamp();
        let elsewhere = lease.sequence > 0 && lease.replica_id != self.replica_id.0 && now < lease.expiration;
        let Some(raft) = self.raft().filter(|r| elsewhere && r.is_leader()) else { return };
        let range = self.descriptor();
        let holder = range.replicas.iter().find(|r| r.replica_id == lease.replica_id);
        if holder.is_some_and(|r| self.could_use_lease(r) && is_heard(&raft.metrics().borrow_watched(), r)) {
            drop(raft.trigger().transfer_leader(lease.replica_id).await);
        }
    }
}
