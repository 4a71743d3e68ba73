//! Combines the periodic messages of all groups into one message for each other cell.
//!
//! All groups of a cell tick together, so their heartbeats and lease renewals arise within milliseconds. The first opens a *bundle*,
//! and the others join it. The receiver hands each part to its replica and answers for each, so a stopped replica in a live cell
//! confirms nothing. A part that is not answered in time is sent again alone, so one stuck group cannot silence the others.
//!
//! Parts may thus be delayed, reordered and repeated, as on any network.

use super::codec::{self, kind};
use crate::transport::{PeerTransport, RaftHandler, RaftRequest, TransportError};
use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use kv::{RangeId, ReplicaId, StoreId};
use parking_lot::Mutex;
use prost::Message;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, timeout, timeout_at},
};

/// How long a bundle stays open.
const GATHER: Duration = Duration::from_millis(4);
/// Further parts travel alone.
const PARTS_MAX: usize = 10_000;
/// How long the receiver waits for its slowest replica.
const PART_WAIT: Duration = Duration::from_millis(250);
/// No sender of a part waits longer.
const ANSWER_WAIT: Duration = Duration::from_secs(2);

type Answer = Result<Bytes, TransportError>;
/// A part, and the channel for its answer. Dropping the channel has the part sent alone.
type Waiting = (Part, oneshot::Sender<Answer>);

/// Parts of one kind, so that renewals do not wait for heartbeats, which may wait for the disk.
#[derive(Clone, PartialEq, Message)]
struct Bundle {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(message, repeated, tag = "2")]
    parts: Vec<Part>,
}

#[derive(Clone, PartialEq, Message)]
struct Part {
    #[prost(uint64, tag = "1")]
    range_id: u64,
    #[prost(uint64, tag = "2")]
    from_replica: u64,
    #[prost(uint64, tag = "3")]
    to_replica: u64,
    #[prost(bytes = "bytes", tag = "4")]
    payload: Bytes,
}

#[derive(Clone, PartialEq, Message)]
struct BundleReply {
    /// In the order of the request.
    #[prost(message, repeated, tag = "1")]
    parts: Vec<PartReply>,
}

/// Neither field is set if the replica has not answered in time.
#[derive(Clone, PartialEq, Message)]
struct PartReply {
    #[prost(bytes = "bytes", optional, tag = "1")]
    payload: Option<Bytes>,
    #[prost(string, optional, tag = "2")]
    refusal: Option<String>,
}

/// Counts what the simulator and the metrics want to see.
#[derive(Debug, Default)]
pub struct NetworkCounters {
    pub messages_sent: AtomicU64,
    pub messages_bundled: AtomicU64,
    pub snapshots_sent: AtomicU64,
}

/// The outgoing Raft messages of one cell.
pub struct Outbox {
    transport: Arc<dyn PeerTransport>,
    counters: Arc<NetworkCounters>,
    /// Whether `send_bundled` bundles. The maintenance sets it once the version gate is open, and clears it while the cell is quiet.
    pub(crate) is_bundling: AtomicBool,
    /// The open bundles, by receiver and kind.
    open: Mutex<BTreeMap<(StoreId, u8), Vec<Waiting>>>,
}

impl Outbox {
    pub(crate) fn new(transport: Arc<dyn PeerTransport>, counters: Arc<NetworkCounters>) -> Outbox {
        Outbox { transport, counters, is_bundling: AtomicBool::new(false), open: Mutex::default() }
    }

    /// Queues a message at once, and returns the wait for its answer.
    pub(super) fn send(&self, to: StoreId, request: RaftRequest) -> BoxFuture<'static, Answer> {
        self.counters.messages_sent.fetch_add(1, Relaxed);
        self.transport.call(to, request)
    }

    /// As `send`, for a small message that may be overtaken and repeated.
    pub(super) fn send_bundled(
        self: &Arc<Self>,
        to: StoreId,
        request: RaftRequest,
    ) -> BoxFuture<'static, Answer> {
        if !self.is_bundling.load(Relaxed) {
            return self.send(to, request);
        }

        let (outbox, answer) = (self.clone(), self.join(to, &request));
        Box::pin(async move {
            match answer.await {
                Ok(answer) => answer,
                Err(_) => outbox.send(to, request).await,
            }
        })
    }

    fn join(self: &Arc<Self>, to: StoreId, request: &RaftRequest) -> oneshot::Receiver<Answer> {
        let (waiter, answer) = oneshot::channel();
        let part = Part {
            range_id: request.range_id.0,
            from_replica: request.from_replica.0,
            to_replica: request.to_replica.0,
            payload: request.payload.clone(),
        };

        let mut open = self.open.lock();
        let parts = open.entry((to, request.kind)).or_default();
        if parts.is_empty() {
            tokio::spawn(self.clone().flush(request.from_store, to, request.kind));
        }
        if parts.len() < PARTS_MAX {
            parts.push((part, waiter));
        }
        answer
    }

    async fn flush(self: Arc<Self>, from_store: StoreId, to: StoreId, part_kind: u8) {
        sleep(GATHER).await;
        let waiting = self.open.lock().remove(&(to, part_kind)).unwrap_or_default();
        let (parts, waiters): (Vec<_>, Vec<_>) = waiting.into_iter().unzip();
        self.counters.messages_bundled.fetch_add(parts.len() as u64, Relaxed);

        let request = RaftRequest {
            range_id: RangeId(0),
            from_store,
            from_replica: ReplicaId(0),
            to_replica: ReplicaId(0),
            kind: kind::BUNDLE,
            payload: Bundle { kind: part_kind.into(), parts }.encode_to_vec().into(),
            traffic: codec::traffic_of(kind::BUNDLE),
        };
        let answer = self.send(to, request);
        // The transport may keep a stopped cell's stores open.
        drop(self);
        let answer = timeout(ANSWER_WAIT, answer).await.unwrap_or_else(|_| {
            Err(TransportError::Lost { to, why: format!("no answer within {} ms", ANSWER_WAIT.as_millis()) })
        });

        match answer.and_then(|bytes| BundleReply::decode(bytes).map_err(refused)) {
            Ok(reply) => {
                for (waiter, PartReply { payload, refusal }) in waiters.into_iter().zip(reply.parts) {
                    if let Some(answer) = payload.map(Ok).or(refusal.map(|text| Err(refused(text)))) {
                        drop(waiter.send(answer));
                    }
                }
            }
            Err(error) => waiters.into_iter().for_each(|waiter| drop(waiter.send(Err(error.clone())))),
        }
    }
}

pub(crate) fn refused(why: impl std::fmt::Display) -> TransportError {
    TransportError::Refused(why.to_string())
}

/// Answers `kind::BUNDLE`. All parts are delivered when this returns.
pub(crate) fn receive(cell: &dyn RaftHandler, request: RaftRequest) -> BoxFuture<'static, Answer> {
    let (kind, parts) = match decode(request.payload) {
        Ok(bundle) => bundle,
        Err(error) => return Box::pin(std::future::ready(Err(error))),
    };
    let deliver = |part: Part| {
        cell.handle(RaftRequest {
            range_id: RangeId(part.range_id),
            from_store: request.from_store,
            from_replica: ReplicaId(part.from_replica),
            to_replica: ReplicaId(part.to_replica),
            kind,
            payload: part.payload,
            traffic: request.traffic,
        })
    };
    let answers: Vec<_> = parts.into_iter().map(deliver).collect();

    let deadline = Instant::now() + PART_WAIT;
    let replies = join_all(answers.into_iter().map(|answer| await_part(answer, deadline)));
    Box::pin(async move { Ok(BundleReply { parts: replies.await }.encode_to_vec().into()) })
}

fn decode(payload: Bytes) -> Result<(u8, Vec<Part>), TransportError> {
    let bundle = Bundle::decode(payload).map_err(refused)?;
    match u8::try_from(bundle.kind) {
        Ok(kind @ (kind::APPEND | kind::MISSED | kind::RENEW)) => Ok((kind, bundle.parts)),
        _ => Err(refused(format_args!("messages of kind {} are not bundled", bundle.kind))),
    }
}

async fn await_part(answer: BoxFuture<'static, Answer>, deadline: Instant) -> PartReply {
    match timeout_at(deadline, answer).await {
        Ok(Ok(payload)) => PartReply { payload: Some(payload), refusal: None },
        Ok(Err(error)) => PartReply { payload: None, refusal: Some(error.to_string()) },
        Err(_) => PartReply::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STOPPED: u64 = 2;
    const SLOW: u64 = 3;

    /// A cell whose replicas answer with their range id.
    struct Echo;

    impl RaftHandler for Echo {
        fn handle(&self, request: RaftRequest) -> BoxFuture<'static, Answer> {
            if request.kind == kind::BUNDLE {
                return receive(self, request);
            }
            Box::pin(async move {
                match request.range_id.0 {
                    STOPPED => return Err(refused("stopped")),
                    SLOW => sleep(2 * ANSWER_WAIT).await,
                    _ => {}
                }
                Ok(Bytes::from(request.range_id.0.to_string()))
            })
        }
    }

    impl PeerTransport for Echo {
        fn call(&self, _: StoreId, request: RaftRequest) -> BoxFuture<'static, Answer> {
            self.handle(request)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stopped_or_slow_replica_does_not_affect_the_answers_of_the_others() {
        let outbox = Arc::new(Outbox::new(Arc::new(Echo), Arc::default()));
        outbox.is_bundling.store(true, Relaxed);
        let send = |range: u64, kind: u8| {
            let request = RaftRequest {
                range_id: RangeId(range),
                from_store: StoreId(1),
                from_replica: ReplicaId(1),
                to_replica: ReplicaId(2),
                kind,
                payload: Bytes::new(),
                traffic: codec::traffic_of(kind),
            };
            outbox.send_bundled(StoreId(2), request)
        };

        let answers = join_all((1..=1_000).map(|range| send(range, kind::APPEND))).await;
        for (range, answer) in (1_u64..).zip(answers) {
            assert_eq!(answer.ok(), (range != STOPPED).then(|| Bytes::from(range.to_string())));
        }
        assert_eq!(outbox.counters.messages_sent.load(Relaxed), 2, "the bundle, and the slow part alone");
        assert!(send(1, kind::SNAPSHOT).await.is_err());
    }
}
