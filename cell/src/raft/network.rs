//! A group's messages over the cell's peer transport, and their way into a group at the other end.
//!
//! Appends are pipelined: each is queued in call order and answers are awaited in order. The receiver polls its group
//! once before it returns, so that the order of the connection is the order of the group.

use super::{
    Appended, Member, Raft, Types, Vote, WatchReceiver,
    appends::{Answer, Appends, last_of},
    bundles::{Outbox, refused},
    codec,
    codec::kind,
    log::GroupLog,
    pace::Pace,
    unreachable,
    window::Window,
};
use crate::transport::{RaftRequest, TransportError};
use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt, future::BoxFuture};
use kv::{RangeId, ReplicaId, StoreId};
use openraft::{
    AnyError, OptionalSend, RaftNetworkFactory, RaftNetworkV2,
    alias::{SnapshotOf, VoteOf},
    base::BoxStream,
    error::{RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
        VoteResponse,
    },
};
use parking_lot::Mutex;
use proto::TrafficClass;
use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock, Weak, atomic::AtomicBool},
    time::Duration,
};

pub use super::bundles::NetworkCounters;

/// Sends a range's state to a replica that the log does not reach.
pub trait SnapshotSource: Send + Sync {
    /// Returns the receiver's vote when the snapshot is installed there. Cancelling it is safe.
    fn send_snapshot(
        &self,
        store: StoreId,
        replica: ReplicaId,
        vote: Vote,
    ) -> BoxFuture<'_, Result<Vote, TransportError>>;
}

/// Makes a group's connections to its members.
#[derive(Clone)]
pub struct Network {
    pub range_id: RangeId,
    pub from_store: StoreId,
    pub from_replica: ReplicaId,
    pub outbox: Arc<Outbox>,
    pub counters: Arc<NetworkCounters>,
    pub pace: Arc<Pace>,
    pub log: GroupLog,
    /// The followers whose last answer has reported a backlog; see `replica::backlog`.
    pub backlogged: Arc<Mutex<BTreeSet<ReplicaId>>>,
    /// The replica, once it has started.
    pub snapshots: Arc<OnceLock<Weak<dyn SnapshotSource>>>,
}

/// A group's connection to one member.
pub struct Peer {
    network: Network,
    to_store: StoreId,
    to_replica: ReplicaId,
    /// Kept from one stream of appends to the next.
    is_in_step: Arc<AtomicBool>,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;
    async fn new_client(&mut self, target: u64, node: &Member) -> Peer {
        let (to_store, to_replica) = (StoreId(node.store_id), ReplicaId(target));
        Peer { network: self.clone(), to_store, to_replica, is_in_step: Arc::default() }
    }
}

impl Network {
    /// Queues a message and returns the wait for its answer.
    pub fn call(
        &self,
        to_store: StoreId,
        to_replica: ReplicaId,
        kind: u8,
        payload: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        self.outbox.send(to_store, self.request(codec::traffic_of(kind), to_replica, kind, payload))
    }

    /// As `call`, for a message that many groups send at the same time; see `bundles`.
    pub(crate) fn call_bundled(
        &self,
        to_store: StoreId,
        to_replica: ReplicaId,
        kind: u8,
        payload: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        self.outbox.send_bundled(to_store, self.request(TrafficClass::Leases, to_replica, kind, payload))
    }

    fn request(&self, traffic: TrafficClass, to_replica: ReplicaId, kind: u8, payload: Bytes) -> RaftRequest {
        let Network { range_id, from_store, from_replica, .. } = *self;
        RaftRequest { range_id, from_store, from_replica, to_replica, kind, payload, traffic }
    }
}

/// Why openraft sends an append.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Replication,
    Heartbeat,
}

impl Peer {
    fn call(
        &self,
        kind: u8,
        payload: Bytes,
        ttl: Duration,
    ) -> impl Future<Output = Result<Bytes, RPCError<Types>>> + Send + use<> {
        within(ttl, self.network.call(self.to_store, self.to_replica, kind, payload))
    }

    fn append(
        &self,
        r: &AppendEntriesRequest<Types>,
        purpose: Purpose,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let (traffic, payload) = (codec::traffic_of_append(r), codec::encode_append(r));
        let request = self.network.request(traffic, self.to_replica, kind::APPEND, payload);
        let reply = if purpose == Purpose::Heartbeat && r.entries.is_empty() {
            self.network.outbox.send_bundled(self.to_store, request)
        } else {
            self.network.outbox.send(self.to_store, request)
        };

        let (backlogged, follower) = (self.network.backlogged.clone(), self.to_replica);
        Box::pin(async move {
            let reply = reply.await?;
            if codec::reports_backlog(&reply) {
                backlogged.lock().insert(follower);
            } else {
                backlogged.lock().remove(&follower);
            }
            Ok(reply)
        })
    }
}

async fn within(
    ttl: Duration,
    answer: BoxFuture<'static, Result<Bytes, TransportError>>,
) -> Result<Bytes, RPCError<Types>> {
    match tokio::time::timeout(ttl, answer).await {
        Ok(answer) => answer.map_err(unreachable),
        Err(_) => Err(unreachable(format_args!("no answer within {} ms", ttl.as_millis()))),
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        r: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<Appended, RPCError<Types>> {
        let answer = within(option.hard_ttl(), self.append(&r, Purpose::Replication)).await?;
        codec::decode_append_reply(answer, r.prev_log_id, last_of(&r)).map_err(unreachable)
    }
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Answer>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        // Errors are items of the stream, never of this call: openraft backs off only in the request stream, so an
        // `Err` from here would be retried in a hot loop (DEPENDENCIES 1.5).
        let me = &*self;
        // A heartbeat is a stream of one request, so it has no order to keep.
        let purpose = if input.size_hint().1 == Some(1) { Purpose::Heartbeat } else { Purpose::Replication };
        let call = move |request: &AppendEntriesRequest<Types>| me.append(request, purpose);
        let window = Window::new(me.network.log.clone(), me.network.log.memory.sending_to(me.to_store));
        let input = window.clone().admit(input);
        let answers = Appends::new(input, me.to_store, me.network.pace.clone(), me.is_in_step.clone(), call);
        let answers = window.release(answers).boxed();
        async move { Ok(answers) }.boxed()
    }
    async fn vote(
        &mut self,
        r: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let answer = self.call(kind::VOTE, codec::encode_vote_request(&r), option.hard_ttl()).await?;
        codec::decode_vote_reply(answer).map_err(unreachable)
    }
    async fn pre_vote(
        &mut self,
        r: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let answer = self.call(kind::PRE_VOTE, codec::encode_vote_request(&r), option.hard_ttl()).await?;
        codec::decode_vote_reply(answer).map_err(unreachable)
    }
    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        _: SnapshotOf<Types, ()>,
        closed: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        // What is sent is newer than what openraft has in mind: the state as it is now.
        let source = self.network.snapshots.get().and_then(Weak::upgrade);
        let (store, replica) = (self.to_store, self.to_replica);
        let send = async move {
            source.ok_or_else(|| refused("the replica stops"))?.send_snapshot(store, replica, vote).await
        };

        // Reading the whole range must not hold up the group's task. Dropping the handle cancels it.
        let (send, sent) = send.remote_handle();
        tokio::spawn(send);
        tokio::select! {
            biased;
            closed = closed => Err(StreamingError::Closed(closed)),
            sent = sent => match sent {
                Ok(vote) => Ok(SnapshotResponse::new(vote)),
                Err(e) => Err(StreamingError::Unreachable(Unreachable::new(&AnyError::error(e)))),
            },
        }
    }
    async fn transfer_leader(
        &mut self,
        r: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let answer = self.call(kind::TRANSFER, codec::encode_transfer(&r), option.hard_ttl()).await?;
        codec::decode_transfer_reply(answer, &r).map_err(unreachable)
    }
}

/// Refuses what a replication stream can send after its leader was deposed or its log was purged. openraft would take it, and
/// then apply an entry that was overwritten, or keep a log with a gap.
pub(super) fn check_append(append: &AppendEntriesRequest<Types>) -> Result<(), TransportError> {
    let sender = &append.vote.leader_id;
    let mut named = append.leader_commit.iter().chain(append.entries.last().map(|entry| &entry.log_id));
    if let Some(later) = named.find(|id| id.committed_leader_id() > sender) {
        return Err(refused(format_args!("leader {sender} names entry {later} of a later leader")));
    }

    let first = append.prev_log_id.map_or(0, |previous| previous.index + 1);
    match append.entries.iter().zip(first..).find(|(entry, index)| entry.log_id.index != *index) {
        Some((_, index)) => Err(refused(format_args!("an append leaves out entry {index}"))),
        None => Ok(()),
    }
}

fn named_entries(append: &AppendEntriesRequest<Types>) -> impl Iterator<Item = super::LogId> {
    append.prev_log_id.into_iter().chain(append.entries.iter().map(|entry| entry.log_id))
}

/// Gives a message to its group. Queued in the group when this returns. `check_history` sees the sender of an append and the entries
/// that it names, and may refuse it.
pub fn receive(
    raft: Raft,
    kind: u8,
    payload: Bytes,
    check_history: impl FnOnce(&Vote, &mut dyn Iterator<Item = super::LogId>) -> Result<(), String>
    + Send
    + 'static,
) -> BoxFuture<'static, Result<Bytes, TransportError>> {
    let answer = tokio::task::unconstrained(async move {
        match kind {
            kind::APPEND => {
                let r = codec::decode_append(payload).map_err(refused)?;
                check_append(&r)?;
                check_history(&r.vote, &mut named_entries(&r)).map_err(refused)?;
                let last = last_of(&r);
                raft.append_entries(r).await.map(|a| codec::encode_append_reply(&a, last)).map_err(refused)
            }
            kind::VOTE => {
                let own = raft.metrics().borrow_watched().vote;
                let r = codec::decode_vote_request(payload, Some(own)).map_err(refused)?;
                raft.vote(r).await.map(|a| codec::encode_vote_reply(&a)).map_err(refused)
            }
            kind::PRE_VOTE => {
                let r = codec::decode_vote_request(payload, None).map_err(refused)?;
                raft.pre_vote(r).await.map(|a| codec::encode_vote_reply(&a)).map_err(refused)
            }
            kind::TRANSFER => {
                let r = codec::decode_transfer(payload).map_err(refused)?;
                raft.handle_transfer_leader(r)
                    .await
                    .map(|a| codec::encode_transfer_reply(&a))
                    .map_err(refused)
            }
            other => Err(refused(format_args!("unknown kind {other} of a Raft message"))),
        }
    });
    let mut answer = Box::pin(answer);
    // The first poll queues the message; the answer comes later.
    match (&mut answer).now_or_never() {
        Some(done) => Box::pin(std::future::ready(done)),
        None => answer,
    }
}
