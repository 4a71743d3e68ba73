//! A replica's part in `meridian cell repair`: it tells how far its log goes, and the chosen one gets new members.
//!
//! The members are two entries at the end of its log, of a term that no survivor has seen. To Raft they are what a leader of that
//! term has left uncommitted. Only this replica can win the next election, and it then replicates them as any other entries.

use super::{Replica, state};
use crate::{
    raft::{
        self, Data, Entry, EntryPayload, LogId, StoredMembership, WatchReceiver, codec, log::VOTE,
        machine::Apply,
    },
    seam::{LogChange, LogEntry},
};
use kv::{
    Key, RangeDescriptor, ReplicaDescriptor, ReplicaKind,
    command::{COMMAND_VERSION, Change, Command, Repair},
};
use prost::Message;
use proto::wire::{GroupMember, LogPosition, ReplicaReport, Revival, VoterSet};
use std::io;

pub(super) fn position(entry: LogId) -> LogPosition {
    let leader = entry.committed_leader_id();
    LogPosition { term: leader.term, leader: leader.node_id, index: entry.index }
}

impl Replica {
    /// `None`: the replica has stopped, or its log does not read.
    pub(crate) fn report(&self) -> Option<ReplicaReport> {
        if self.fault().is_some() || self.has_ended() {
            return None;
        }
        let (applied, stored) = (self.applied().log_id(), self.last_membership());
        let last = self.log.last().ok()?.map_or(applied, |last| last.max(applied));
        let membership = stored.membership();

        let sets = membership.get_joint_config();
        let member = |(id, node): (&u64, &raft::Member)| GroupMember {
            replica_id: *id,
            store_id: node.store_id,
            votes: sets.iter().any(|set| set.contains(id)),
        };
        Some(ReplicaReport {
            range_id: self.range_id.0,
            domicile_id: self.descriptor().domicile_id,
            replica_id: self.replica_id.0,
            vote_term: self.log.vote().map_or(0, |vote| vote.leader_id.term),
            last: Some(position(last)),
            applied_index: applied.index,
            membership_index: stored.log_id().as_ref().map_or(0, |entry| entry.index),
            voters: sets.iter().map(|set| VoterSet { replica_ids: set.iter().copied().collect() }).collect(),
            members: membership.nodes().map(member).collect(),
            is_witness: self.is_witness,
            purged: self.log.purged().map(position),
        })
    }

    fn last_membership(&self) -> StoredMembership {
        let (_, applied) = Apply::applied(self);
        let Some(raft) = self.raft() else { return applied };
        let metrics = raft.metrics();
        let effective = StoredMembership::clone(&metrics.borrow_watched().membership_config);
        if effective.log_id() > applied.log_id() { effective } else { applied }
    }

    /// Writes the entries and the vote of a revival in one step. The replica must have stopped, and is of no use afterwards.
    ///
    /// # Errors
    /// The log store failed, or the log has lost entries since it was chosen.
    pub(crate) async fn write_revival(&self, revival: &Revival, end_max: Key) -> io::Result<()> {
        let chosen = revival.last.unwrap_or_default();
        let least = raft::log_id(chosen.term, chosen.leader, chosen.index).max(self.applied().log_id());
        let last = self.log.last()?.filter(|last| *last >= least && revival.replica_id == self.replica_id.0);
        let last = last.ok_or_else(|| io::Error::other("the replica has changed since it was chosen"))?;

        let replica = |member: &GroupMember| ReplicaDescriptor {
            replica_id: member.replica_id,
            store_id: member.store_id,
            kind: if member.votes { ReplicaKind::Voter } else { ReplicaKind::NonVoter } as i32,
            // The apply of the command knows better.
            is_witness: false,
        };
        let replicas: Vec<ReplicaDescriptor> = revival.members.iter().map(replica).collect();
        if !replicas.iter().any(|member| member.replica() == self.replica_id && member.votes()) {
            return Err(io::Error::other("the chosen replica is not among the new voters"));
        }
        let membership =
            state::membership(&RangeDescriptor { replicas: replicas.clone(), ..Default::default() });
        let command = Command {
            version: COMMAND_VERSION,
            range_id: self.range_id.0,
            change: Some(Change::Repair(Repair { replicas, end_max })),
            ..Default::default()
        };

        let own_term = self.log.vote().map_or(0, |vote| vote.leader_id.term);
        let (term, own) = (revival.term.max(own_term + 1), self.replica_id.0);
        let payloads = [
            EntryPayload::Membership(membership),
            EntryPayload::Normal(Data(command.encode_to_vec().into())),
        ];
        let mut entries = Vec::new();
        for (index, payload) in (last.index + 1..).zip(payloads) {
            let entry = Entry { log_id: raft::log_id(term, own, index), payload };
            entries.push(LogEntry { index, data: codec::encode_entry(&entry) });
        }
        let vote = LogChange::Put { name: VOTE, value: codec::encode_vote(&raft::vote(term, own)) };
        self.log.write(vec![vote, LogChange::Append(entries)]).await
    }
}
