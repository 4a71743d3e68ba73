//! The address book, and the connections for each peer and class of traffic.

use crate::{
    admin::{AdminClient, AdminError},
    borders::Border,
    dial::Dialer,
    stream::{Class, MakeHello, Reply, StreamClient},
    traffic::{CallError, TrafficClass},
    wire::{Hello, PeersReply},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use kv::{CellDescriptor, RangeDescriptor, StoreId};
use parking_lot::RwLock;
use prost::Message;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

/// For one cell to say who is there.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// One task serves each end of a connection, so a large process spreads its short batches over several. Fewer would share more writes.
const WORKERS_PER_CONNECTION: usize = 8;

/// The peer, the class, and the number of the connection within the class.
type StreamKey = (StoreId, Class, usize);

/// Cells that this process knows, and the connections to them.
pub struct Peers {
    dialer: Dialer,
    me: Arc<RwLock<Hello>>,
    cells: Arc<RwLock<BTreeMap<StoreId, CellDescriptor>>>,
    /// Given up by a repair, and never in `cells`, whose lock comes first.
    lost: RwLock<BTreeSet<StoreId>>,
    root_range: RwLock<Option<RangeDescriptor>>,
    streams: RwLock<BTreeMap<StreamKey, Arc<StreamClient>>>,
    /// The connections of `Class::Kv` to each peer. Other classes have one.
    kv_connections: usize,
    /// Runs the connections. Their first caller may be on the threads for long queries.
    runtime: Option<Handle>,
    superseded: CancellationToken,
}

impl Peers {
    /// `store`: this process's own, 0 if it has none (a router, or a cell before it has joined).
    pub fn new(dialer: Dialer, store: StoreId, cluster_id: Bytes) -> Arc<Peers> {
        let me = Hello {
            wire_version: kv::WIRE_VERSION,
            cluster_id,
            store_id: store.0,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            ..Hello::default()
        };
        let runtime = Handle::try_current().ok();
        let workers = runtime.as_ref().map_or(1, |runtime| runtime.metrics().num_workers());
        Arc::new(Peers {
            dialer,
            me: Arc::new(RwLock::new(me)),
            cells: Arc::default(),
            lost: RwLock::default(),
            root_range: RwLock::default(),
            streams: RwLock::default(),
            kv_connections: workers.div_ceil(WORKERS_PER_CONNECTION),
            runtime,
            superseded: CancellationToken::new(),
        })
    }
    /// What the next connections say of this process.
    pub fn set_identity(&self, store: StoreId, cluster_id: Bytes) {
        let mut me = self.me.write();
        me.store_id = store.0;
        me.cluster_id = cluster_id;
    }

    /// The epoch in which this process started. Cells refuse the streams of earlier epochs.
    pub fn epoch(&self) -> u64 {
        self.me.read().epoch
    }

    /// The process must have cached nothing from an earlier epoch.
    pub fn set_epoch(&self, number: u64) {
        self.me.write().epoch = number;
    }

    /// The newest checkpoint of this process's store.
    pub fn checkpoint_ms(&self) -> u64 {
        self.me.read().checkpoint_ms
    }

    /// The checkpoint must be durable. `start_ms` identifies this process among those on its store.
    pub fn set_checkpoint(&self, start_ms: u64, checkpoint_ms: u64) {
        let mut me = self.me.write();
        (me.start_ms, me.checkpoint_ms) = (start_ms, checkpoint_ms);
    }

    /// The store at either end of a new stream that is behind a checkpoint which the other end has seen.
    pub fn find_old_copy(&self, caller: &Hello) -> Option<StoreId> {
        let own = self.store();
        if caller.callee_store_id == own.0 && caller.callee_checkpoint_ms > self.checkpoint_ms() {
            return Some(own);
        }

        // A process's later checkpoint can overtake its `Hello`.
        let known = self.cell(StoreId(caller.store_id)).filter(|known| known.epoch != caller.start_ms)?;
        is_behind(caller.checkpoint_ms, &known).then_some(StoreId(known.store_id))
    }

    /// Is cancelled once the cluster is in a later epoch than this process, which must then restart.
    pub fn superseded(&self) -> &CancellationToken {
        &self.superseded
    }

    pub fn cluster_id(&self) -> Bytes {
        self.me.read().cluster_id.clone()
    }
    /// The store of this process; 0: it has none.
    pub fn store(&self) -> StoreId {
        StoreId(self.me.read().store_id)
    }
    pub fn dialer(&self) -> &Dialer {
        &self.dialer
    }
    /// Remembers a cell; an older heartbeat does not replace a newer, and its checkpoint never goes back. A changed address makes new
    /// connections.
    pub fn learn(&self, cell: CellDescriptor) {
        let store = StoreId(cell.store_id);
        self.dialer.learn(&cell.address, &cell.region);
        let mut cells = self.cells.write();
        match cells.get(&store) {
            Some(known) if is_behind(cell.checkpoint_ms, known) => {}
            Some(known) if known.heartbeat > cell.heartbeat && known.checkpoint_ms >= cell.checkpoint_ms => {}
            None if self.is_lost(store) => {}
            known => {
                let checkpoint_ms = known.map_or(0, |known| known.checkpoint_ms).max(cell.checkpoint_ms);
                // Only the placement driver needs the load, and routing copies these rows.
                cells.insert(store, CellDescriptor { load: None, checkpoint_ms, ..cell });
            }
        }
    }
    /// Forgets stores for good, and sends them nothing more.
    pub fn give_up(&self, stores: &[u64]) {
        for store in stores.iter().copied().map(StoreId) {
            let mut cells = self.cells.write();
            self.lost.write().insert(store);
            cells.remove(&store);
            self.streams.write().retain(|(to, ..), _| *to != store);
        }
    }

    pub fn is_lost(&self, store: StoreId) -> bool {
        self.lost.read().contains(&store)
    }

    pub fn lost_stores(&self) -> Vec<u64> {
        self.lost.read().iter().map(|store| store.0).collect()
    }

    pub fn cells(&self) -> Vec<CellDescriptor> {
        self.cells.read().values().cloned().collect()
    }
    pub fn cell(&self, store: StoreId) -> Option<CellDescriptor> {
        self.cells.read().get(&store).cloned()
    }
    /// Whether the store is known to be in another region than `region`.
    pub fn is_outside(&self, store: StoreId, region: &str) -> bool {
        self.cells.read().get(&store).is_some_and(|cell| cell.region != region)
    }
    /// The border on the way to a store, if there is one.
    pub fn border_to(&self, store: StoreId) -> Option<Arc<Border>> {
        self.dialer.border_to(&self.cells.read().get(&store)?.region)
    }
    /// Remembers where look-ups start; an older generation is ignored.
    pub fn set_root_range(&self, range: RangeDescriptor) {
        let mut known = self.root_range.write();
        if known.as_ref().is_none_or(|k| k.generation <= range.generation) {
            *known = Some(range);
        }
    }
    pub fn root_range(&self) -> Option<RangeDescriptor> {
        self.root_range.read().clone()
    }
    /// Asks the given addresses and then the known cells, until one answers, who is there. A process without a cluster id
    /// takes over the one it finds.
    ///
    /// # Errors
    /// Nobody answered (the last reason), or the one who did is of another cluster.
    pub async fn refresh(&self, addresses: &[String]) -> Result<(), AdminError> {
        let known = self.cells();
        let mut ask: Vec<&String> = addresses.iter().chain(known.iter().map(|c| &c.address)).collect();
        ask.dedup();
        let mut last = AdminError::Unreachable("no address is known".into());
        for address in ask {
            let asked = async {
                let mut client = AdminClient::connect(&self.dialer, address, ASK_TIMEOUT).await?;
                client.peers().await
            };
            match asked.await {
                Ok(reply) => return self.take_over(reply, address),
                Err(e) => last = e,
            }
        }
        Err(last)
    }

    /// Keeps the book fresh until it is dropped. `join` is asked while no cell is known or none answers.
    pub fn keep_fresh(self: Arc<Self>, join: Vec<String>, every: Duration) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut turn = 0;
            loop {
                let known = self.cells();
                // One cell after the other, so that no single one is asked by all.
                let first = known.get(turn % known.len().max(1)).map(|c| c.address.clone());
                turn += 1;
                let ask: Vec<String> = first.into_iter().chain(join.iter().cloned()).collect();
                if let Err(e) = self.refresh(&ask).await {
                    tracing::warn!(error = %e, "cannot learn who the cells are");
                }
                tokio::time::sleep(every).await;
            }
        })
    }

    fn take_over(&self, reply: PeersReply, address: &str) -> Result<(), AdminError> {
        let mine = self.cluster_id();
        if mine.is_empty() {
            self.me.write().cluster_id = reply.cluster_id;
        } else if !reply.cluster_id.is_empty() && mine != reply.cluster_id {
            return Err(AdminError::Refused(format!("the cell at {address} is of another cluster")));
        }
        let bad =
            |e: prost::DecodeError| AdminError::Failed(format!("answer of {address} does not decode: {e}"));

        // A process that knows no cell cannot have read anything yet.
        let epoch = reply.epoch.map_or(0, |epoch| epoch.number);
        if self.cells.read().is_empty() && self.root_range().is_none() {
            self.set_epoch(epoch);
        } else if epoch > self.epoch() {
            self.superseded.cancel();
        }

        self.give_up(&reply.lost_stores);
        for cell in reply.cells {
            self.learn(CellDescriptor::decode(cell).map_err(bad)?);
        }
        if !reply.root_range.is_empty() {
            self.set_root_range(RangeDescriptor::decode(reply.root_range).map_err(bad)?);
        }
        Ok(())
    }

    /// Queues a call to `store`. It keeps its order with the others of its class; in `Class::Kv`, only with those of its thread.
    pub fn call(
        &self,
        store: StoreId,
        class: Class,
        traffic: TrafficClass,
        payload: Bytes,
    ) -> BoxFuture<'static, Result<Reply, CallError>> {
        match self.stream(store, class) {
            Some(stream) => stream.call(traffic, payload),
            None => {
                Box::pin(
                    async move { Err(CallError::NotSent(format!("no address of store {store} is known"))) },
                )
            }
        }
    }

    fn stream(&self, store: StoreId, class: Class) -> Option<Arc<StreamClient>> {
        let cells = self.cells.read();
        let address = &cells.get(&store)?.address;
        let key = (store, class, if class == Class::Kv { thread_number() % self.kv_connections } else { 0 });
        let usable = |streams: &BTreeMap<StreamKey, Arc<StreamClient>>| {
            streams.get(&key).filter(|stream| stream.address() == address && !stream.is_dead()).cloned()
        };
        if let Some(stream) = usable(&self.streams.read()) {
            return Some(stream);
        }

        let mut streams = self.streams.write();
        if let Some(stream) = usable(&streams) {
            return Some(stream);
        }
        let (me, known) = (self.me.clone(), self.cells.clone());
        let hello: MakeHello = Arc::new(move || {
            let callee_checkpoint_ms = known.read().get(&store).map_or(0, |cell| cell.checkpoint_ms);
            Hello { callee_store_id: store.0, callee_checkpoint_ms, ..me.read().clone() }
        });
        let runtime = self.runtime.clone().unwrap_or_else(Handle::current);
        let stream = StreamClient::new(self.dialer.clone(), address, class, hello, &runtime);
        streams.insert(key, stream.clone());
        Some(stream)
    }
}

/// Releases before 0.11 have no checkpoint, and drop it from the descriptors that they pass on.
fn is_behind(checkpoint_ms: u64, known: &CellDescriptor) -> bool {
    (1..known.checkpoint_ms).contains(&checkpoint_ms)
}

/// Numbers the threads in the order of their first calls.
fn thread_number() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    thread_local! {
        static NUMBER: usize = NEXT.fetch_add(1, Relaxed);
    }
    NUMBER.with(|number| *number)
}
