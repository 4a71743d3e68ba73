//! Starts the group of a sleeping replica, for a request or for a message.
//!
//! ```text
//! request at the former leader   it wakes and asks for votes, which wakes the others
//! request at another replica     WAKE to the former leader, where the sender goes next; without an answer it stands itself
//! ```
//! A new group owes nothing to a leader, and the last lease has ended, so nobody waits for a timeout. The former leader comes
//! first because the lease was placed there, and because two candidates would disturb each other.

use super::{Replica, lease::ELECT_EVERY};
use crate::{
    raft::{
        Metrics, Raft, WatchReceiver,
        codec::{self, kind},
        network,
    },
    transport::{RaftRequest, TransportError},
};
use futures::future::BoxFuture;
use kv::{Bytes, KvError, Lease, error::NotLeaseholder};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// How long the former leader may take to answer: a round trip over an ocean. A refused connection takes no time.
const FORMER_LEADER_WAIT: Duration = Duration::from_millis(300);

/// What a replica wakes as.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Follower,
    Candidate,
}

impl Replica {
    /// Wakes the range if this replica sleeps, and does not wait for that.
    pub fn rouse(self: &Arc<Self>) {
        if self.raft().is_none() {
            let replica = self.clone();
            tokio::spawn(async move {
                if replica.wake_for_request().await.is_err() {
                    // The group may have gone on without this replica, which finds that out only while it is awake.
                    replica.wake().await;
                }
            });
        }
    }

    /// Starts the group unless it runs. Cancelling it is safe.
    pub(crate) async fn wake(&self) {
        self.wake_as(Role::Follower).await;
    }

    async fn wake_as(&self, role: Role) {
        if let Some(replica) = self.this.upgrade().filter(|_| self.raft().is_none()) {
            drop(self.shared.runtime.spawn(replica.revive(role)).await);
        }
    }

    async fn revive(self: Arc<Self>, role: Role) {
        let _turning = self.sleep.turning.lock().await;
        if !self.is_asleep() || self.has_ended() || self.fault().is_some() {
            return;
        }

        self.hear_leader();
        self.note_need();
        *self.sleep.woke.lock() = Some(Instant::now());
        *self.sleep.woke_under.lock() = self.lease().sequence;
        self.end_sleep();
        if let Err(error) = self.start_group().await {
            return self.set_fault(format!("range {} does not wake: {error}", self.range_id));
        }

        self.shared.counters.wakes.fetch_add(1, Ordering::Relaxed);
        if role == Role::Candidate && self.may_stand() {
            self.elect().await;
        }
    }

    pub(super) fn may_stand(&self) -> bool {
        self.votes() && self.could_serve() && !self.is_leaving() && self.shared.clock.check().is_ok()
    }

    /// A leader without rows, or whose apply hangs, takes no lease: the range stands until it has handed over.
    pub(super) fn could_serve(&self) -> bool {
        !self.is_witness && !self.is_stalled() && !self.has_backlog()
    }

    /// Whether the election that has woken this replica may still be under way.
    pub(super) fn has_just_woken(&self) -> bool {
        self.sleep.woke.lock().is_some_and(|at| at.elapsed() < ELECT_EVERY)
    }

    /// The replica id of the group's leader. A late message can name one to a woken replica that has stopped leading.
    pub(super) fn leader(&self) -> Option<u64> {
        let ended = self.sleep.rest.lock().as_ref().map(|rest| *rest.at.committed_leader_id());
        let Metrics { current_leader, vote, .. } = *self.raft()?.metrics().borrow_watched();
        current_leader.filter(|_| ended != Some(vote.leader_id))
    }

    /// Sees to it that a sleeping range gets a leader.
    ///
    /// # Errors
    /// `NotLeaseholder`: another replica is to lead.
    pub(super) async fn wake_for_request(&self) -> Result<(), KvError> {
        if self.raft().is_some() {
            return Ok(());
        }

        let Lease { replica_id, store_id, .. } = *self.lease();
        if replica_id != self.replica_id.0 {
            let hint = Lease { replica_id, store_id, ..Default::default() };
            let asked = self.network.call(hint.store(), kv::ReplicaId(replica_id), kind::WAKE, Bytes::new());
            if let Ok(Ok(_)) = timeout(FORMER_LEADER_WAIT, asked).await {
                let range = Some((*self.descriptor()).clone());
                return Err(KvError::NotLeaseholder(NotLeaseholder { lease: Some(hint), range }));
            }
        }
        if !self.votes() {
            return Err(self.not_leaseholder());
        }

        self.wake_as(Role::Candidate).await;
        Ok(())
    }

    /// Another replica asks this one to lead again.
    pub(crate) async fn told_to_wake(self: Arc<Self>) -> Result<Bytes, TransportError> {
        if !self.may_stand() {
            return Err(TransportError::Refused("the replica cannot lead now".to_owned()));
        }
        self.wake_as(Role::Candidate).await;
        Ok(Bytes::new())
    }

    /// Wakes the group and gives it a message.
    pub(crate) async fn wake_for_message(
        self: Arc<Self>,
        request: RaftRequest,
    ) -> Result<Bytes, TransportError> {
        let (last, payload) = (self.applied().log_id(), request.payload.clone());
        let role = match request.kind {
            kind::APPEND => match codec::decode_append(payload) {
                // A late heartbeat of the leader that has fallen asleep.
                Ok(append) if append.vote.leader_id == *last.committed_leader_id() => None,
                _ => Some(Role::Follower),
            },
            kind::PRE_VOTE | kind::VOTE => match codec::decode_vote_request(payload, None) {
                // That candidate cannot win, and needs a leader to catch up.
                Ok(candidate) if candidate.last_log_id < Some(last) => Some(Role::Candidate),
                _ => Some(Role::Follower),
            },
            _ => None,
        };
        if let Some(role) = role {
            self.wake_as(role).await;
        }

        let raft = self.raft().ok_or_else(|| TransportError::Refused("the replica sleeps".to_owned()))?;
        self.receive(raft, request).await
    }

    /// Gives a message to the running group, unless it contradicts the applied state.
    pub(crate) fn receive(
        self: Arc<Self>,
        raft: Raft,
        request: RaftRequest,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        network::receive(raft, request.kind, request.payload, move |leader, entries| {
            self.check_history(leader, entries)
        })
    }
}
