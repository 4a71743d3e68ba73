//! How a process reaches the cells: a seam, and its implementation over the product's streams.

use async_trait::async_trait;
use cell::{
    node::Cell,
    server::StreamPeers,
    transport::{LocalPeers, PeerTransport},
};
use futures::future::BoxFuture;
use kv::{CellDescriptor, StoreId};
use kv_client::{CellTransport, RemoteCells};
use proto::{AdminClient, Peers, Traffic, admin::AdminError, wire};
use runtime::Clock;
use std::sync::Arc;
use std::time::Duration;

/// For one admin call that does no long work.
pub const ASK: Duration = Duration::from_secs(3);
/// For a cell to make its stores and seed a replica.
pub const SEED: Duration = Duration::from_secs(15);

/// The network as one process sees it. Admin calls end within [`ASK`], `create_range` within [`SEED`].
#[async_trait]
pub trait Network: Send + Sync {
    /// The address book by which both transports find a store.
    fn book(&self) -> &Arc<Peers>;
    fn kv_transport(self: Arc<Self>) -> Arc<dyn CellTransport>;
    fn raft_transport(self: Arc<Self>) -> Arc<dyn PeerTransport>;

    /// Tells the transports that a cell runs in this process.
    fn attach(&self, descriptor: CellDescriptor, cell: &Cell);
    fn detach(&self, store: StoreId);

    /// The addresses that these names stand for now.
    async fn resolve(&self, names: &[String]) -> Vec<String>;

    async fn status(&self, address: &str) -> Result<wire::StatusReply, AdminError>;
    async fn peers(&self, address: &str) -> Result<wire::PeersReply, AdminError>;
    async fn join(&self, address: &str, request: wire::JoinRequest) -> Result<wire::JoinReply, AdminError>;
    async fn create_range(&self, address: &str, request: wire::CreateRangeRequest) -> Result<(), AdminError>;
}

/// See [`Network::resolve`].
pub type Resolve = fn(&[String]) -> BoxFuture<'_, Vec<String>>;

/// Streams to other processes, and function calls to the cell of this one.
pub struct StreamNetwork {
    peers: Arc<Peers>,
    local: LocalPeers,
    clock: Arc<Clock>,
    resolve: Resolve,
}

impl StreamNetwork {
    pub fn new(peers: Arc<Peers>, region: &str, clock: Arc<Clock>, resolve: Resolve) -> Arc<StreamNetwork> {
        let local = LocalPeers::new(region, peers.dialer().traffic().clone());
        Arc::new(StreamNetwork { peers, local, clock, resolve })
    }
}

#[async_trait]
impl Network for StreamNetwork {
    fn book(&self) -> &Arc<Peers> {
        &self.peers
    }

    fn kv_transport(self: Arc<Self>) -> Arc<dyn CellTransport> {
        Arc::new(RemoteCells::new(self.peers.clone(), Some(Arc::new(self.local.clone())), self.clock.clone()))
    }

    fn raft_transport(self: Arc<Self>) -> Arc<dyn PeerTransport> {
        Arc::new(StreamPeers::new(self.peers.clone(), self.local.clone()))
    }

    fn attach(&self, descriptor: CellDescriptor, cell: &Cell) {
        self.local.register(descriptor, Arc::new(cell.clone()), Arc::new(cell.clone()));
    }

    fn detach(&self, store: StoreId) {
        self.local.remove(store);
    }

    async fn resolve(&self, names: &[String]) -> Vec<String> {
        (self.resolve)(names).await
    }

    async fn status(&self, address: &str) -> Result<wire::StatusReply, AdminError> {
        AdminClient::connect(self.peers.dialer(), address, ASK).await?.status().await
    }

    async fn peers(&self, address: &str) -> Result<wire::PeersReply, AdminError> {
        AdminClient::connect(self.peers.dialer(), address, ASK).await?.peers().await
    }

    async fn join(&self, address: &str, request: wire::JoinRequest) -> Result<wire::JoinReply, AdminError> {
        AdminClient::connect(self.peers.dialer(), address, ASK).await?.join(request).await
    }

    async fn create_range(&self, address: &str, request: wire::CreateRangeRequest) -> Result<(), AdminError> {
        AdminClient::connect(self.peers.dialer(), address, SEED).await?.create_range(request).await
    }
}

/// The traffic counters of this process, as they travel.
pub fn traffic_counts(traffic: &Traffic) -> Vec<wire::TrafficCount> {
    let count = |c: proto::traffic::TrafficCount| wire::TrafficCount {
        from_region: c.from.to_string(),
        to_region: c.to.to_string(),
        class: c.class.name().to_owned(),
        messages: c.messages,
        bytes: c.bytes,
    };
    traffic.counts().into_iter().map(count).collect()
}
