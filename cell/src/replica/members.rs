//! Moves a range from store to store, and between voting and only reading. The descriptor says what is wanted; the leaseholder
//! brings the group there, step by step, and whoever holds the lease next goes on where it stopped.
//!
//! ```text
//! descriptor: + Learner, Leaving -> group: learner -> snapshot (snapshot.rs), log -> group: all voters, by joint consensus
//!                                -> descriptor: voters and non-voters only -> replicas that went are told
//! ```
//! A non-voter is a learner of the group for good. One that becomes a voter, or was one, is not copied.
//! Replica ids are never used again, so an old replica that comes back is known as one.

use super::{Replica, history::History, quorum::has_ordered_voters};
use crate::{
    execute::Proposal,
    raft::{
        ChangeMembers, Group, Instant as _, Member, Metrics, Raft, WatchReceiver, codec::kind,
        network::SnapshotSource,
    },
    seam::StoreError,
};
use kv::{
    Bytes, KvError, Lease, RangeDescriptor, ReplicaDescriptor, ReplicaKind, StoreId, Timestamp,
    command::Change,
    request::{AdminChangeReplicas, AdminWish},
};
use prost::Message;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// How long one step of the group may take before it is looked at again.
const STEP_WAIT: Duration = Duration::from_secs(5);
/// A member that has answered nothing for so long may have no replica at all.
const SILENT: Duration = Duration::from_millis(1_500);
/// Between two questions to silent members.
const ASK_EVERY: Duration = Duration::from_secs(1);
const ANSWER_WAIT: Duration = Duration::from_millis(500);
/// How long a range waits for the cell's other snapshots before it looks at its members again. Sending all of them can take minutes.
/// Meanwhile its change could not finish, and another leader might send the same snapshot.
const SNAPSHOT_TURN_WAIT: Duration = Duration::from_secs(1);
/// A learner that lacks no more of the log than this may vote.
const BEHIND_ENTRIES: u64 = 64;

pub(super) fn has_applied_own_entry(metrics: &Metrics) -> bool {
    let leader = &metrics.vote.leader_id;
    leader.node_id == metrics.id
        && metrics.last_applied.is_some_and(|entry| entry.committed_leader_id() == leader)
}

impl Replica {
    /// See `RangeReplica::change_replicas`.
    pub(super) async fn begin_change(
        &self,
        lease: &Lease,
        order: &AdminChangeReplicas,
    ) -> Result<(), KvError> {
        let range = self.descriptor();
        if order.generation != 0 && order.generation != range.generation {
            return Err(KvError::unavailable(format!(
                "range {} is at generation {}, and the change was decided at {}",
                range.id(),
                range.generation,
                order.generation
            )));
        }
        // Only who has seen what goes on may change or take it back.
        if range.is_changing() && order.generation == 0 {
            return Err(KvError::unavailable(format!("the replicas of range {} are changing", range.id())));
        }
        let mut next = (*range).clone();
        next.order(&order.changes).map_err(KvError::invalid)?;
        self.describe(lease, &range, |descriptor| *descriptor = next).await
    }

    /// See `RangeReplica::wish`.
    pub(super) async fn note_wish(&self, lease: &Lease, wish: &AdminWish) -> Result<(), KvError> {
        let range = self.descriptor();
        if wish.generation != range.generation {
            return Err(KvError::invalid(format!(
                "range {} is at generation {}, and the wish was made at {}",
                range.id(),
                range.generation,
                wish.generation
            )));
        }

        let change = |next: &mut RangeDescriptor| {
            next.edit_wishes(|wishes| {
                wishes.class.clone_from(&wish.class);
                wishes.columnar.clone_from(&wish.columnar);
                wishes.voters = wish.voters;
                wishes.tenant.clone_from(&wish.tenant);
            });
        };
        self.describe(lease, &range, change).await
    }

    /// Proposes what follows the descriptor `from`.
    ///
    /// # Errors
    /// `Unavailable` if it has changed since: what was decided by it holds no more.
    pub(super) async fn describe(
        &self,
        lease: &Lease,
        from: &RangeDescriptor,
        change: impl FnOnce(&mut RangeDescriptor),
    ) -> Result<(), KvError> {
        let _one = self.describing.lock().await;
        let mut next = (*self.descriptor()).clone();
        if next.generation != from.generation {
            return Err(KvError::unavailable(format!("range {} has changed meanwhile", from.id())));
        }
        change(&mut next);
        next.generation += 1;
        self.propose_command(lease, Proposal::default(), Some(Change::Descriptor(next))).await?;
        Ok(())
    }

    /// Brings the group one step closer to the descriptor, if this replica may. For the maintenance of the cell.
    pub(crate) async fn settle_members(&self) {
        if !self.is_raft_leader() || self.is_leaving() {
            return;
        }
        let (Some(raft), Ok(mut asked)) = (&self.raft(), self.settling.try_lock()) else { return };
        if asked.is_none_or(|at| at.elapsed() >= ASK_EVERY) {
            *asked = Some(Instant::now());
            self.find_absent(raft).await;
        }

        // An order that is taken back late leaves a descriptor at rest over a group that has moved on.
        let is_unsettled = |range: &RangeDescriptor| range.is_changing() || !has_ordered_voters(raft, range);
        if !is_unsettled(&self.descriptor()) || self.get_lease(Timestamp::ZERO).await.is_err() {
            return; // whoever holds the lease leads soon, or there is none for now
        }

        // The order may have changed during the wait for the lease.
        let range = self.descriptor();
        if is_unsettled(&range)
            && let Err(e) = self.settle(raft, &range).await
        {
            tracing::info!(range = %self.range_id, "the change of replicas goes on: {e}");
        }
    }
    async fn settle(&self, raft: &Raft, range: &Arc<RangeDescriptor>) -> Result<(), KvError> {
        let late = |_| KvError::unavailable("a step took too long");
        let refused = |e: &dyn std::fmt::Display| KvError::unavailable(e.to_string());
        let group = Group::of(raft);
        let stay = || range.replicas.iter().filter(|r| !r.goes());
        for new in stay().filter(|r| !group.nodes.contains_key(&r.replica_id)) {
            self.may_change_group(raft, range)?;
            let added = raft.add_learner(new.replica_id, Member { store_id: new.store_id }, false);
            timeout(STEP_WAIT, added).await.map_err(late)?.map_err(|e| refused(&e))?;
        }
        if !stay().filter(|r| r.will_vote()).all(|r| self.is_up_to_date(raft, &group, r)) {
            return Ok(());
        }
        self.await_ordered_quorum(raft, range).await?;
        if range.replicas.iter().any(|r| r.replica_id == self.replica_id.0 && !r.will_vote()) {
            let heir = self.successor();
            let heir =
                heir.ok_or_else(|| refused(&"the leaseholder goes, and nobody answers who could follow it"))?;
            return self.give_lease(heir.store()).await;
        }
        let wanted: BTreeSet<u64> = stay().filter(|r| r.will_vote()).map(|r| r.replica_id).collect();
        if group.voters != [wanted.clone()] {
            self.may_change_group(raft, range)?;
            // Who votes no more goes on as a learner: it may be a non-voter from now on.
            let changed = raft.change_membership(wanted.clone(), true);
            timeout(STEP_WAIT, changed).await.map_err(late)?.map_err(|e| refused(&e))?;
        }
        let group = Group::of(raft);
        if group.voters != [wanted.clone()] || !stay().all(|r| self.is_up_to_date(raft, &group, r)) {
            return Ok(()); // half way
        }
        let members: BTreeSet<u64> = stay().map(|r| r.replica_id).collect();
        let others: BTreeSet<u64> = group.nodes.into_keys().filter(|id| !members.contains(id)).collect();
        if !others.is_empty() {
            self.may_change_group(raft, range)?;
            let removed = raft.change_membership(ChangeMembers::RemoveNodes(others), false);
            timeout(STEP_WAIT, removed).await.map_err(late)?.map_err(|e| refused(&e))?;
        }
        let lease = self.look_at_lease(self.shared.clock.now().to_timestamp())?;
        self.describe(&lease, range, RangeDescriptor::complete_change).await?;
        for gone in range.replicas.iter().filter(|r| r.goes()) {
            // One that does not hear it finds out by itself (node::retire).
            let notice = self.removal_notice(gone.replica_id).map_err(|e| refused(&e))?;
            let told = self.network().call(gone.store(), gone.replica(), kind::REMOVED, notice);
            drop(timeout(ANSWER_WAIT, told).await);
        }
        tracing::info!(range = %self.range_id, voters = ?wanted, ?members, "the change of replicas is complete");
        Ok(())
    }

    /// The payload of `kind::REMOVED`.
    fn removal_notice(&self, replica_id: u64) -> Result<Bytes, StoreError> {
        let mut notice = (replica_id + 1).to_be_bytes().to_vec();
        if self.shared.may_verify_replicas.load(Ordering::Relaxed) {
            notice.extend(History::load(&*self.shared.state.snapshot(), self.range_id)?.encode_to_vec());
        }
        Ok(notice.into())
    }

    /// Checks that `range` is still what is wanted, and that this leader has committed an entry of its own. Before that, a former
    /// leader may hold other voters in its log and win with them.
    fn may_change_group(&self, raft: &Raft, range: &RangeDescriptor) -> Result<(), KvError> {
        if !has_applied_own_entry(&raft.metrics().borrow_watched()) {
            return Err(KvError::unavailable("the leader has committed nothing yet"));
        }
        if self.descriptor().generation != range.generation {
            return Err(KvError::unavailable(format!("range {} has changed meanwhile", range.id())));
        }
        self.look_at_lease(Timestamp::ZERO).map(drop)
    }

    /// Whether a third voter could win an election at once, should `heir` die during a handover. The old leader of a handover
    /// stands again only after a timeout. A group without a third voter has nothing to wait for.
    pub(super) fn has_stand_in(&self, metrics: &Metrics, heir: StoreId) -> bool {
        let range = self.descriptor();
        let is_third =
            |r: &&ReplicaDescriptor| r.votes() && r.store() != heir && r.replica() != self.replica_id;
        let mut thirds = range.replicas.iter().filter(is_third).peekable();
        thirds.peek().is_none() || thirds.any(|r| self.is_close(metrics, r))
    }

    /// Refuses a handover that can wait while it has no stand-in. A replica that goes or a cell that stops does not ask.
    pub(super) fn check_stand_in(&self, heir: StoreId) -> Result<(), KvError> {
        let Some(raft) = self.raft().filter(|raft| raft.is_leader()) else { return Ok(()) };
        if heir == self.shared.store_id || self.has_stand_in(&raft.metrics().borrow_watched(), heir) {
            return Ok(());
        }
        let text =
            format!("the lease of range {} stays until a voter besides {heir} has caught up", self.range_id);
        Err(KvError::unavailable(text))
    }

    fn is_up_to_date(&self, raft: &Raft, group: &Group, replica: &ReplicaDescriptor) -> bool {
        let counts = replica.is(ReplicaKind::Voter) || group.voters().contains(&replica.replica_id);
        if counts || replica.is(ReplicaKind::NonVoter) || replica.is(ReplicaKind::Demoted) {
            return true; // it has been before, and may be slow or down now
        }
        self.is_close(&raft.metrics().borrow_watched(), replica)
    }
    /// Whether a member lacks little of the log.
    pub(super) fn is_close(&self, metrics: &Metrics, replica: &ReplicaDescriptor) -> bool {
        let matched =
            metrics.replication.as_ref().and_then(|r| r.get(&replica.replica_id).copied().flatten());
        let is_close =
            matched.is_some_and(|m| m.index + BEHIND_ENTRIES >= metrics.last_log_index.unwrap_or(0));
        if !is_close {
            // It may lag only because it is spare. The next look tells.
            self.network.pace.hurry();
        }
        is_close
    }
    /// Sends a snapshot to members that answer nothing because their store has no replica: one that is new, or whose birth by
    /// a split was passed over by a snapshot of the left half.
    async fn find_absent(&self, raft: &Raft) {
        let range = self.descriptor();
        for member in range.replicas.iter().filter(|r| r.replica_id != self.replica_id.0) {
            let heard = {
                let metrics = raft.metrics();
                let metrics = metrics.borrow_watched();
                metrics.heartbeat.as_ref().and_then(|h| h.get(&member.replica_id).copied().flatten())
            };
            if heard.is_some_and(|at| at.elapsed() < SILENT)
                || !Group::of(raft).nodes.contains_key(&member.replica_id)
            {
                continue;
            }
            if self.is_present(member).await != Some(false) {
                continue;
            }

            let Ok(turn) = timeout(SNAPSHOT_TURN_WAIT, self.shared.sending.lock()).await else { continue };
            let vote = raft.metrics().borrow_watched().vote;
            if self.send_in_turn(turn, member.store(), member.replica(), vote).await.is_ok() {
                drop(raft.trigger().reset_backoff([member.replica_id]).await);
            }
        }
    }

    /// Sends a snapshot to an absent voter if the range cannot elect a leader without it.
    ///
    /// A cell that was down during a split may learn of it from a snapshot of the left half, and then has no replica of the right half
    /// with which to vote. Any replica can create that one: applied state is committed, and a replica that never existed has promised nothing.
    pub(super) async fn create_absent_voter(self: Arc<Self>) {
        let range = self.descriptor();
        // The first replicas of a domicile are seeded.
        if self.is_witness() || range.generation <= 1 {
            return;
        }
        let Ok(_one) = self.creating_voter.try_lock() else { return };

        let (mut present, mut absent) = (Vec::new(), Vec::new());
        let voters: Vec<&ReplicaDescriptor> = range.replicas.iter().filter(|r| r.votes()).collect();
        for &voter in &voters {
            match if voter.replica() == self.replica_id { Some(true) } else { self.is_present(voter).await } {
                Some(true) => present.push(voter),
                Some(false) => absent.push(voter),
                None => {}
            }
        }

        // Only the first full voter sends, because two snapshots of one range would keep interrupting each other.
        let is_sender =
            present.iter().find(|r| !r.is_witness).is_some_and(|r| r.replica() == self.replica_id);
        let lacks_majority = present.len() * 2 <= voters.len();
        if !is_sender || !lacks_majority || self.fault().is_some() || self.has_ended() {
            return;
        }

        for voter in absent {
            // A new replica ignores the sender's vote. If the replica exists by now, Raft rejects a snapshot of term 0.
            if self.send_snapshot(voter.store(), voter.replica(), crate::raft::vote(0, 0)).await.is_ok() {
                return;
            }
        }
    }

    /// Asks whether a member's store has the replica. Returns `None` if the store does not answer.
    async fn is_present(&self, member: &ReplicaDescriptor) -> Option<bool> {
        let asked = self.network().call(member.store(), member.replica(), kind::PRESENT, Bytes::new());
        let answer = timeout(ANSWER_WAIT, asked).await.ok()?.ok()?;
        Some(answer.first() != Some(&0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::{log_id, vote};

    #[test]
    fn a_leader_changes_voters_only_after_it_has_applied_an_entry_of_its_own() {
        let may = |vote, applied| {
            has_applied_own_entry(&Metrics { vote, last_applied: Some(applied), ..Metrics::new_initial(2) })
        };
        assert!(may(vote(5, 2), log_id(5, 2, 40)));
        assert!(!may(vote(5, 2), log_id(5, 1, 40)), "another leader of the same term");
        assert!(!may(vote(5, 2), log_id(3, 2, 40)), "an earlier term of its own");
        assert!(!may(vote(6, 1), log_id(6, 1, 40)), "it was deposed");
    }
}
