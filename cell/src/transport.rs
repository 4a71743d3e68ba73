//! How cells reach each other: the traits that a cell's halves implement, and peers that share a process.
//!
//! ```text
//! raft, replica --PeerTransport::call--> [stream | function call] --RaftHandler::handle--> the peer's raft
//! txn ---------kv_client::CellTransport------> [stream | function call] --KvHandler::handle----> the peer's replica
//! ```
//! `server` carries both over streams; [`LocalPeers`] carries them by function call, without serialisation, where
//! several cells share one process (the demo) and in tests. Both pass `proto::traffic`, which counts what goes between regions.
//!
//! Invariant: `handle` is called in the order in which one sender's calls were made on one connection, and does what
//! must keep that order before it returns its future; the futures then run in any order.

use bytes::Bytes;
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, ClockTimestamp, KvError, RangeDescriptor, RangeId, ReplicaId,
    StoreId, error::ErrorReply,
};
use parking_lot::RwLock;
use proto::{CallError, Link, Traffic, TrafficClass, wire::RaftMessage};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Why a call to a peer brought no answer. The difference matters to whoever sends again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The request was certainly not delivered.
    #[error("store {to} is not reachable: {why}")]
    Unreachable { to: StoreId, why: String },
    /// The request was sent and no answer came: it may have been carried out.
    #[error("connection to store {to} was lost before the answer: {why}")]
    Lost { to: StoreId, why: String },
    /// The peer understood and refused (no such replica, shutting down, another cluster).
    #[error("refused: {0}")]
    Refused(String),
}

impl TransportError {
    /// What the failure of a stream's call means.
    pub fn of_call(to: StoreId, e: CallError) -> TransportError {
        match e {
            CallError::NotSent(why) => TransportError::Unreachable { to, why },
            CallError::Lost(why) => TransportError::Lost { to, why },
            CallError::Refused(text) => TransportError::Refused(text),
        }
    }
}

/// One message of a Raft group to a replica on another store. `kind` and `payload` are `cell::raft`'s.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftRequest {
    pub range_id: RangeId,
    pub from_store: StoreId,
    pub from_replica: ReplicaId,
    pub to_replica: ReplicaId,
    pub kind: u8,
    pub payload: Bytes,
    /// What it is for. It does not travel: at the receiver it is what `kind` says.
    pub traffic: TrafficClass,
}

impl RaftRequest {
    /// As it travels.
    pub fn into_message(self) -> RaftMessage {
        RaftMessage {
            range_id: self.range_id.0,
            from_store: self.from_store.0,
            from_replica: self.from_replica.0,
            to_replica: self.to_replica.0,
            kind: self.kind.into(),
            payload: self.payload,
        }
    }
}

/// Receives Raft messages. The future is spawned or awaited by the caller, who may drop it at any await.
pub trait RaftHandler: Send + Sync {
    fn handle(&self, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>>;
}

/// Receives batches. The future may be dropped at any await (the caller timed out or its connection broke): what must
/// go on then is a task of the handler's own.
pub trait KvHandler: Send + Sync {
    fn handle(&self, batch: BatchRequest) -> BoxFuture<'static, Result<BatchReply, KvError>>;
}

/// Sends Raft messages. A request is queued (or refused) when `call` returns, so that calls keep their order; there is
/// no time-out here: the caller puts one around the future.
pub trait PeerTransport: Send + Sync {
    fn call(&self, to: StoreId, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>>;
}

/// What a test's hook does with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Deliver,
    /// Delivered later; messages overtake each other.
    Delay(Duration),
    /// Certainly not delivered: the sender sees `Unreachable`.
    Drop,
    /// Delivered and carried out, but the sender sees `Lost`.
    DropReply,
}

/// Judges each message by sender (0: a client) and receiver.
pub type Hook = Arc<dyn Fn(StoreId, StoreId) -> Verdict + Send + Sync>;

struct LocalCell {
    raft: Arc<dyn RaftHandler>,
    kv: Arc<dyn KvHandler>,
    descriptor: CellDescriptor,
    /// Counts the calls from the cell's own region.
    own_link: Arc<Link>,
}

#[derive(Default)]
struct LocalState {
    cells: BTreeMap<StoreId, Arc<LocalCell>>,
    root_range: Option<RangeDescriptor>,
    hook: Option<Hook>,
}

/// Cells that share this process: a call is a function call. Clones share the cells.
#[derive(Clone, Default)]
pub struct LocalPeers {
    state: Arc<RwLock<LocalState>>,
    traffic: Traffic,
    /// Where the callers stand.
    region: Arc<str>,
}

impl LocalPeers {
    /// Cells whose calls are counted with others of the process.
    pub fn new(region: &str, traffic: Traffic) -> LocalPeers {
        LocalPeers { state: Arc::default(), traffic, region: region.into() }
    }
    /// The same cells for callers in a region.
    #[must_use]
    pub fn within(&self, region: &str) -> LocalPeers {
        LocalPeers { region: region.into(), ..self.clone() }
    }
    /// What goes between the regions: counters, the delay, the tap.
    pub fn traffic(&self) -> &Traffic {
        &self.traffic
    }
    /// Adds or replaces the cell of `descriptor.store_id`.
    pub fn register(&self, descriptor: CellDescriptor, raft: Arc<dyn RaftHandler>, kv: Arc<dyn KvHandler>) {
        let store = StoreId(descriptor.store_id);
        let own_link = self.traffic.link(&descriptor.region, &descriptor.region);
        self.state.write().cells.insert(store, Arc::new(LocalCell { raft, kv, descriptor, own_link }));
    }
    /// Takes a cell out; calls to it become `Unreachable`.
    pub fn remove(&self, store: StoreId) {
        self.state.write().cells.remove(&store);
    }
    pub fn contains(&self, store: StoreId) -> bool {
        self.state.read().cells.contains_key(&store)
    }
    /// Remembers the newest descriptor of the system domicile's first range (an older generation is ignored).
    pub fn set_root_range(&self, range: RangeDescriptor) {
        let known = &mut self.state.write().root_range;
        if known.as_ref().is_none_or(|k| k.generation <= range.generation) {
            *known = Some(range);
        }
    }
    /// Puts a judge over every message, or takes it away. For tests.
    pub fn set_hook(&self, hook: Option<Hook>) {
        self.state.write().hook = hook;
    }

    fn find(
        &self,
        from: StoreId,
        to: StoreId,
    ) -> Result<(Arc<LocalCell>, Arc<Link>, Verdict), TransportError> {
        let state = self.state.read();
        let unreachable = |why: &str| TransportError::Unreachable { to, why: why.to_owned() };
        let cell =
            state.cells.get(&to).cloned().ok_or_else(|| unreachable("no such cell in this process"))?;
        let hook = state.hook.clone();
        drop(state); // a hook may call back
        match hook.map_or(Verdict::Deliver, |h| h(from, to)) {
            Verdict::Drop => Err(unreachable("dropped by the hook")),
            verdict => {
                let link = self.traffic.link(&self.region, &cell.descriptor.region);
                Ok((cell, link, verdict))
            }
        }
    }
}

/// A call to a cell: at once, or after the way to another region.
fn call<T: Send + 'static>(
    link: &Arc<Link>,
    to: StoreId,
    call: impl FnOnce() -> BoxFuture<'static, T> + Send + 'static,
    lost: impl FnOnce(TransportError) -> T + Send + 'static,
) -> BoxFuture<'static, T> {
    match link.takes_time() {
        true => link.carry(call, move |e| lost(TransportError::of_call(to, e))),
        false => call(),
    }
}

impl PeerTransport for LocalPeers {
    fn call(&self, to: StoreId, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let (cell, link, verdict) = match self.find(request.from_store, to) {
            Ok(found) => found,
            Err(e) => return Box::pin(async move { Err(e) }),
        };
        let class = request.traffic;
        let crosses = link.crosses();
        if crosses {
            link.note_request(class, &request.clone().into_message());
            if let Some(border) = link.border().filter(|_| class.is_replicated_data()) {
                border.note_replication(request.range_id.0, request.payload.len());
            }
        } else {
            link.note_local_call(class);
        }
        let answer: BoxFuture<'static, _> = match verdict {
            Verdict::Delay(time) => Box::pin(async move {
                tokio::time::sleep(time).await;
                cell.raft.handle(request).await
            }),
            _ => call(&link, to, move || cell.raft.handle(request), Err),
        };
        if !crosses && verdict != Verdict::DropReply {
            return answer;
        }
        Box::pin(async move {
            let answer = answer.await;
            match &answer {
                Ok(payload) if crosses => link.note_answer(class, payload),
                Err(TransportError::Refused(text)) if crosses => link.note_answer(class, text),
                _ => {}
            }
            match verdict {
                Verdict::DropReply => {
                    answer.and(Err(TransportError::Lost { to, why: "reply dropped by the hook".to_owned() }))
                }
                _ => answer,
            }
        })
    }
}

#[async_trait::async_trait]
impl kv_client::CellTransport for LocalPeers {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let (cell, link, verdict) = self.find(StoreId(0), store).map_err(kv_error)?;
        if let Verdict::Delay(time) = verdict {
            tokio::time::sleep(time).await;
        }
        let class = TrafficClass::of_batch(&batch);
        // As behind a stream, the cell's locks and latches must not depend on whether the caller keeps polling.
        let handle = move |batch| runtime::driven(cell.kv.handle(batch));
        let answer = if link.crosses() {
            link.note_request(class, &batch);
            let noted = link.border().map(|border| border.note_batch(&batch));
            let lost = |e| Err(kv_error(e));
            let answer = call(&link, store, move || Box::pin(handle(batch)), lost).await;
            match &answer {
                Ok(reply) => link.note_answer(class, reply),
                Err(e) => {
                    let reply = ErrorReply { error: Some(e.clone()), now: ClockTimestamp::default() };
                    link.note_answer(class, &reply);
                }
            }
            if let (Some(noted), Ok(reply)) = (noted, &answer) {
                noted.note_reply(reply);
            }
            answer
        } else {
            link.note_local_call(class);
            handle(batch).await
        };
        if verdict == Verdict::DropReply {
            return Err(kv_error(TransportError::Lost {
                to: store,
                why: "reply dropped by the hook".to_owned(),
            }));
        }
        answer
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.state.read().cells.values().map(|c| c.descriptor.clone()).collect()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.state.read().root_range.clone()
    }
}

impl kv_client::LocalCells for LocalPeers {
    fn call(
        &self,
        store: StoreId,
        batch: BatchRequest,
    ) -> Result<BoxFuture<'static, Result<BatchReply, KvError>>, BatchRequest> {
        let state = self.state.read();
        let Some(cell) = state.cells.get(&store) else { return Err(batch) };
        if state.hook.is_none() && cell.descriptor.region == *self.region {
            let handler = cell.kv.clone();
            cell.own_link.note_local_call(TrafficClass::of_batch(&batch));
            drop(state);
            return Ok(Box::pin(runtime::driven(handler.handle(batch))));
        }

        let local = self.clone();
        Ok(Box::pin(async move { kv_client::CellTransport::send(&local, store, batch).await }))
    }
}

/// What a broken connection means to the sender of a batch.
pub fn kv_error(e: TransportError) -> KvError {
    let text = e.to_string();
    match e {
        TransportError::Unreachable { .. } => KvError::Unavailable(kv::error::Message { text }),
        TransportError::Lost { .. } => KvError::Ambiguous(kv::error::Message { text }),
        TransportError::Refused(_) => KvError::NotServing(kv::error::Message { text }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv_client::CellTransport;
    use parking_lot::Mutex;
    use tokio::time::Instant;

    #[derive(Default)]
    struct Echo(Mutex<Vec<u8>>);
    impl RaftHandler for Echo {
        fn handle(&self, r: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
            self.0.lock().push(r.kind);
            Box::pin(async move { Ok(r.payload) })
        }
    }
    impl KvHandler for Echo {
        fn handle(&self, _: BatchRequest) -> BoxFuture<'static, Result<BatchReply, KvError>> {
            Box::pin(async { Ok(BatchReply::default()) })
        }
    }
    fn request(kind: u8) -> RaftRequest {
        RaftRequest {
            range_id: RangeId(1),
            from_store: StoreId(1),
            from_replica: ReplicaId(1),
            to_replica: ReplicaId(2),
            kind,
            payload: Bytes::from_static(b"x"),
            traffic: TrafficClass::Replication,
        }
    }

    #[tokio::test]
    async fn local_calls_arrive_in_call_order_and_the_hook_decides() {
        let peers = LocalPeers::default();
        let echo = Arc::new(Echo::default());
        peers.register(CellDescriptor { store_id: 2, ..Default::default() }, echo.clone(), echo.clone());
        let calls: Vec<_> = (0..5).map(|k| peers.call(StoreId(2), request(k))).collect();
        assert_eq!(*echo.0.lock(), [0, 1, 2, 3, 4]);
        for c in calls {
            assert_eq!(c.await.unwrap(), Bytes::from_static(b"x"));
        }
        assert!(matches!(peers.call(StoreId(3), request(0)).await, Err(TransportError::Unreachable { .. })));
        peers.set_hook(Some(Arc::new(|_, _| Verdict::Drop)));
        assert!(matches!(peers.call(StoreId(2), request(9)).await, Err(TransportError::Unreachable { .. })));
        peers.set_hook(Some(Arc::new(|_, _| Verdict::DropReply)));
        assert!(matches!(peers.call(StoreId(2), request(7)).await, Err(TransportError::Lost { .. })));
        assert_eq!(*echo.0.lock(), [0, 1, 2, 3, 4, 7]);
    }

    #[tokio::test(start_paused = true)]
    async fn calls_to_another_region_take_their_way_in_order_and_all_are_counted() {
        let trip = Duration::from_millis(80);
        let peers = LocalPeers::default();
        let echo = Arc::new(Echo::default());
        for (store_id, region) in [(2, "eu"), (3, "us")] {
            let cell = CellDescriptor { store_id, region: region.to_owned(), ..Default::default() };
            peers.register(cell, echo.clone(), echo.clone());
        }
        peers.traffic().set_round_trip(trip);
        let eu = peers.within("eu");
        let start = Instant::now();
        eu.call(StoreId(2), request(0)).await.unwrap();
        eu.send(StoreId(2), BatchRequest::default()).await.unwrap();
        assert_eq!(start.elapsed(), Duration::ZERO, "within the region");
        let calls: Vec<_> = (1..20).map(|k| eu.call(StoreId(3), request(k))).collect();
        assert_eq!(*echo.0.lock(), [0], "the others are on their way");
        for answer in futures::future::join_all(calls).await {
            assert_eq!(answer.unwrap(), Bytes::from_static(b"x"));
        }
        assert_eq!(start.elapsed(), trip);
        assert!(echo.0.lock().iter().copied().eq(0..20));
        eu.send(StoreId(3), BatchRequest::default()).await.unwrap();
        assert_eq!(start.elapsed(), trip * 2);

        let counted = peers.traffic().counts();
        let counted: Vec<_> =
            counted.iter().map(|c| (&*c.from, &*c.to, c.class, c.messages, c.bytes > 0)).collect();
        let (statements, replication) = (TrafficClass::Statements, TrafficClass::Replication);
        let expected = [
            ("eu", "eu", statements, 2, false),
            ("eu", "eu", replication, 2, false),
            ("eu", "us", statements, 1, true),
            ("eu", "us", replication, 19, true),
            ("us", "eu", statements, 1, true),
            ("us", "eu", replication, 19, true),
        ];
        assert_eq!(counted, expected);
    }
}
