//! Asks for majorities, and keeps a range from being handed to voters that are gone.
//!
//! Once a joint configuration is in the log, nothing commits without a majority of the new voters, not even the way back. The
//! placement driver learns of a death only after seconds, so the leader checks for itself just before.

use super::{Replica, lease::is_heard};
use crate::raft::{Group, Metrics, Raft, WatchReceiver};
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use kv::{Bytes, KvError, RangeDescriptor, ReplicaDescriptor, ReplicaId, StoreId};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep};

/// How long the new voters may take to acknowledge the leader's log.
const ACKNOWLEDGE_WAIT: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Whether the group has exactly the voters that the descriptor is heading for.
pub(super) fn has_ordered_voters(raft: &Raft, range: &RangeDescriptor) -> bool {
    let ordered: BTreeSet<u64> =
        range.replicas.iter().filter(|r| r.will_vote()).map(|r| r.replica_id).collect();
    Group::of(raft).voters == [ordered]
}

impl Replica {
    /// Sends a question to the other voters, and returns as soon as a majority of each voter set agrees. This replica counts as agreeing.
    pub(super) async fn ask_voters(
        &self,
        group: &Group,
        kind: u8,
        question: Bytes,
        mut agrees: impl FnMut(Bytes) -> bool,
    ) -> bool {
        let mut answers = FuturesUnordered::new();
        for voter in group.voters() {
            if let Some(store) = group.nodes.get(&voter)
                && voter != self.replica_id.0
            {
                let answer =
                    self.network.call_bundled(StoreId(*store), ReplicaId(voter), kind, question.clone());
                answers.push(answer.map(move |answer| (voter, answer)));
            }
        }

        let mut agreed = BTreeSet::from([self.replica_id.0]);
        while !group.voters.iter().all(|set| set.intersection(&agreed).count() * 2 > set.len()) {
            let Some((voter, answer)) = answers.next().await else { return false };
            if answer.is_ok_and(&mut agrees) {
                agreed.insert(voter);
            }
        }
        !group.voters.is_empty()
    }

    /// Waits until a majority of the ordered voters answers and has the order in its log. A voter that died before the order
    /// never counts.
    pub(super) async fn await_ordered_quorum(
        &self,
        raft: &Raft,
        range: &RangeDescriptor,
    ) -> Result<(), KvError> {
        if has_ordered_voters(raft, range) || self.shared.faults.get().is_some_and(|f| f.trust_new_voters()) {
            return Ok(());
        }

        let last_index = raft.metrics().borrow_watched().last_log_index;
        let until = Instant::now() + ACKNOWLEDGE_WAIT;
        while !self.has_quorum_at(&raft.metrics().borrow_watched(), range, last_index) {
            if Instant::now() >= until {
                return Err(KvError::unavailable("no majority of the new voters answers"));
            }
            sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    fn has_quorum_at(&self, metrics: &Metrics, range: &RangeDescriptor, index: Option<u64>) -> bool {
        let acknowledges = |voter: &&ReplicaDescriptor| {
            let matched = metrics.replication.as_ref().and_then(|all| *all.get(&voter.replica_id)?);
            voter.replica() == self.replica_id
                || is_heard(metrics, voter) && matched.map(|entry| entry.index) >= index
        };
        let voters = || range.replicas.iter().filter(|r| r.will_vote());
        voters().filter(acknowledges).count() * 2 > voters().count()
    }
}
