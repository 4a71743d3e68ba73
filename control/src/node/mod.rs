//! A cell's process: from an empty directory to a member of a cluster, and what it answers to admin calls.
//!
//! ```text
//! no identity --init (this cell, or create_range from the one that runs it)--> identity, cell started
//!             --join (from a cluster that is finished)----------------------->
//! identity ----restart: asks all it knows whether it may go on (lineage), cell started, says that it is back
//! ```
//! Invariant: the identity is durable before the store holds anything, and the cluster's row is written last by `init`, so
//! that an interrupted one is taken up by calling it again.

mod epoch;
mod book;
mod founding;
mod joining;
mod heartbeat;
mod repair;
mod admin;

use crate::domiciles::{Domiciles, RemoteSeeder};
use crate::error::{ControlError, ControlResult};
use crate::identity::{Identity, STORE_VERSION_PREVIOUS, Starts, Stores};
use crate::lineage::Claim;
use crate::network::Network;
use crate::registry::{self, ClusterRow};
use crate::removal::Remover;
use crate::seam::{Attester, Catalog, CellPolicies};
use bytes::Bytes;
use catalog::{ClusterVersion, Feature};
use cell::{
    node::{Blocking, Cell, CellConfig, reserve::DiskLevel},
    server::Callers,
    transport::{KvHandler, RaftHandler, RaftRequest, TransportError},
};
use futures::future::BoxFuture;
use kv::{BatchReply, BatchRequest, CellDescriptor, KvError, StoreId, error::Message as Text};
use kv_client::{Distributor, RouteOptions, Sender};
use parking_lot::RwLock;
use proto::{Peers, wire};
use runtime::{Clock, Entropy};
use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicBool, Ordering},
};
use std::time::Duration;
use tokio::sync::{Mutex, Notify};
use tokio_util::sync::CancellationToken;
use txn::{Db, DbOptions};

/// Between two questions whether there is a cluster to join, and two calls to others until one answers.
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// What the command line says of a cell.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// host:port at which others reach it.
    pub address: String,
    /// The same for SQL clients; empty: it carries no router.
    pub sql_address: String,
    pub region: String,
    pub zone: String,
    pub join: Vec<String>,
    pub max_offset_ms: u64,
    pub is_witness: bool,
    /// Empty: it has none.
    pub class: String,
}

/// Everything through which a node touches the world.
pub struct NodeParts {
    pub clock: Arc<Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub network: Arc<dyn Network>,
    pub stores: Stores,
    pub blocking: Blocking,
    pub catalog: Arc<dyn Catalog>,
    pub policies: Arc<dyn CellPolicies>,
    /// The node cancels it to end the process.
    pub stop: CancellationToken,
}

/// A cell and its way to the others.
pub struct Node {
    pub options: NodeOptions,
    pub clock: Arc<Clock>,
    pub peers: Arc<Peers>,
    pub callers: Callers,
    pub db: Db,
    sender: Arc<dyn Sender>,
    entropy: Arc<dyn Entropy>,
    network: Arc<dyn Network>,
    blocking: Blocking,
    catalog: Arc<dyn Catalog>,
    policies: Arc<dyn CellPolicies>,
    stop: CancellationToken,
    starts: Starts,
    stores: Arc<Mutex<Stores>>,
    /// Held from the decision to start the cell until it runs.
    starting: Mutex<()>,
    cell: OnceLock<Cell>,
    attester: OnceLock<Arc<dyn Attester>>,
    started: Notify,
    cluster: RwLock<Option<ClusterRow>>,
    init: Mutex<()>,
    caught_up: AtomicBool,
    epoch: RwLock<wire::Epoch>,
}

impl Node {
    /// Starts nothing yet: see [`Node::remember`], [`Node::resume`] and [`Node::wait_for_cluster`].
    pub fn new(options: NodeOptions, parts: NodeParts) -> Arc<Node> {
        let NodeParts { clock, entropy, network, stores, blocking, catalog, policies, stop } = parts;
        let route_options = RouteOptions { region: options.region.clone(), ..Default::default() };
        let sender: Arc<dyn Sender> =
            Distributor::new(network.clone().kv_transport(), clock.clone(), entropy.clone(), route_options);
        let db_options = DbOptions { gateway_region: options.region.clone() };
        let db = Db::new(sender.clone(), clock.clone(), entropy.clone(), db_options);

        network.book().set_checkpoint(stores.starts.this, stores.checkpoints.own_ms);

        Arc::new(Node {
            options,
            clock,
            peers: network.book().clone(),
            callers: Callers::default(),
            db,
            sender,
            entropy,
            network,
            blocking,
            catalog,
            policies,
            stop,
            starts: stores.starts,
            stores: Arc::new(Mutex::new(stores)),
            starting: Mutex::new(()),
            cell: OnceLock::new(),
            attester: OnceLock::new(),
            started: Notify::new(),
            cluster: RwLock::new(None),
            init: Mutex::new(()),
            caught_up: AtomicBool::new(false),
            epoch: RwLock::default(),
        })
    }

    /// Until then the node refuses to attest. The first call counts.
    pub fn attest_by(&self, attester: Arc<dyn Attester>) {
        self.attester.get_or_init(|| attester);
    }

    /// The running cell, once this store is part of a cluster.
    pub fn cell(&self) -> Option<&Cell> {
        self.cell.get()
    }

    /// Starts the cell of a store with an identity, if nobody who answers knows anything against it.
    ///
    /// # Errors
    /// The store failed, or is an old copy, a copy of one that runs, or of another cluster.
    pub fn resume(&self) -> BoxFuture<'_, ControlResult<()>> {
        Box::pin(async move {
            let _one = self.starting.lock().await;
            let known = self.peers.cells().into_iter().map(|c| c.address).collect();
            let join = self.network.resolve(&self.options.join).await;
            self.claim(self.peers.store()).ask(&*self.network, &join, known).await?;

            self.write_stores(|stores| stores.set_last_start(stores.starts.this)).await?;
            self.start().await.map(drop)
        })
    }

    fn claim(&self, store: StoreId) -> Claim<'_> {
        Claim {
            cluster_id: self.peers.cluster_id(),
            store,
            starts: self.starts,
            checkpoint_ms: self.peers.checkpoint_ms(),
            epoch: self.epoch.read().number,
            address: &self.options.address,
        }
    }

    /// Runs a write that syncs, off the runtime's threads. It completes even if the caller goes away.
    async fn write_stores(
        &self,
        write: impl FnOnce(&mut Stores) -> ControlResult<()> + Send + 'static,
    ) -> ControlResult<()> {
        let mut stores = self.stores.clone().lock_owned().await;
        self.blocking.run(move || write(&mut stores)).await
    }

    /// Gives the store an identity in the cluster of `book`, unless it has the same already, and starts the cell.
    async fn become_member(&self, store: StoreId, book: wire::PeersReply) -> ControlResult<Cell> {
        let _one = self.starting.lock().await;
        let identity = Identity {
            store_version: STORE_VERSION_PREVIOUS,
            cluster_id: registry::hex(&book.cluster_id),
            store_id: store.0,
            region: self.options.region.clone(),
            zone: self.options.zone.clone(),
        };
        let first_book = book.clone();
        let take = move |stores: &mut Stores| match &stores.identity {
            Some(old) if old.cluster_id == identity.cluster_id && old.store_id == store.0 => Ok(()),
            _ => stores.set_identity(identity, &first_book),
        };
        self.write_stores(take).await?;

        self.learn(&book.cells, &book.root_range)?;
        self.give_up(&book.lost_stores);
        self.follow_epoch(book.epoch.unwrap_or_default());
        self.start().await
    }

    /// Starts the cell unless it runs. The caller holds `starting`.
    async fn start(&self) -> ControlResult<Cell> {
        if let Some(cell) = self.cell.get() {
            return Ok(cell.clone());
        }
        let stores = self.stores.lock().await;
        let identity = stores.identity.as_ref().ok_or(ControlError::NotMember)?;
        let store = StoreId(identity.store_id);
        self.peers.set_identity(store, registry::unhex(&identity.cluster_id)?);

        let (state, log) = (stores.state.clone(), stores.log.clone());
        let raft = self.network.clone().raft_transport();
        let config = CellConfig {
            blocking: self.blocking,
            skipped_commands: self.epoch().skipped,
            ..CellConfig::with_executors(store, state, log, self.clock.clone(), raft)
        };
        let cell = Cell::start(self.policies.apply(config, &self.db)).await?;

        cell.follow_epoch(&self.epoch());
        let descriptor = self.descriptor(&cell);
        self.peers.learn(descriptor.clone());
        self.network.attach(descriptor, &cell);
        cell.set_sender(self.sender.clone());
        let cell = self.cell.get_or_init(|| cell).clone();
        self.note_root_range();
        self.started.notify_waiters();
        tracing::info!(%store, cluster = identity.cluster_id, "the cell runs");
        Ok(cell)
    }

    /// Whether its replicas have had, once since the start, all that was committed. Under load they lag a moment now and then.
    pub fn has_caught_up(&self) -> bool {
        if !self.caught_up.load(Ordering::Relaxed) && self.cell().is_some_and(Cell::has_caught_up) {
            self.caught_up.store(true, Ordering::Relaxed);
        }
        self.caught_up.load(Ordering::Relaxed)
    }

    /// What this cell says of itself now.
    pub fn descriptor(&self, cell: &Cell) -> CellDescriptor {
        CellDescriptor {
            store_id: cell.store_id().0,
            disk_full: cell.disk().level == DiskLevel::Full,
            catching_up: !self.has_caught_up(),
            ..registry::with_counts(self.newcomer(), cell)
        }
    }

    fn newcomer(&self) -> CellDescriptor {
        // The previous release would drop the mark from a descriptor, and give the lease to a replica without rows.
        let version = self.cluster().and_then(|row| ClusterVersion::parse(&row.version));
        let has_witnesses = version.is_some_and(|version| version.allows(Feature::Of0_9("witnesses")));
        CellDescriptor {
            address: self.options.address.clone(),
            region: self.options.region.clone(),
            zone: self.options.zone.clone(),
            version: registry::binary_version().to_owned(),
            heartbeat: self.clock.now().to_timestamp(),
            sql_address: self.options.sql_address.clone(),
            epoch: self.starts.this,
            checkpoint_ms: self.peers.checkpoint_ms(),
            is_witness: self.options.is_witness && has_witnesses,
            class: self.options.class.clone(),
            ..Default::default()
        }
    }

    /// Makes domiciles over all cells that are known.
    pub fn domiciles(&self) -> Arc<Domiciles> {
        Arc::new(Domiciles {
            db: self.db.clone(),
            transport: self.network.clone().kv_transport(),
            seeder: Arc::new(RemoteSeeder(self.network.clone())),
        })
    }

    /// Once the cluster's version allows it, lets idle ranges sleep and merge, and removes those that no database has used for `grace`.
    /// Also enables the handover of locks in merges and lease transfers. Never ends.
    pub fn tend_idle_ranges<'a>(&'a self, cell: &'a Cell, grace: Duration) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.until_allowed(Feature::IdleRanges).await;
            cell.allow_sleep();

            let reshape = async {
                self.until_allowed(Feature::Of0_9("merges and cuts by load")).await;
                cell.allow_reshaping();
                self.until_allowed(Feature::Of0_10("the handover of locks")).await;
                cell.allow_lock_handover();
                cell.allow_comparison();
                cell.allow_large_values();
                cell.allow_shared_heartbeats();
                self.until_allowed(Feature::LargestRows).await;
                cell.allow_largest_rows();
            };
            let users = self.catalog.domicile_users();
            let remover = Remover { cells: std::slice::from_ref(cell), db: &self.db, users, grace };
            futures::join!(reshape, remover.run());
        })
    }

    async fn until_allowed(&self, feature: Feature) {
        let version = || self.cluster().and_then(|row| ClusterVersion::parse(&row.version));
        while !version().is_some_and(|version| version.allows(feature)) {
            tokio::time::sleep(ASK_AGAIN).await;
        }
    }

    /// Gives the cell's leases away, stops it and makes its state durable.
    ///
    /// # Errors
    /// The store failed.
    pub async fn shutdown(&self) -> ControlResult<()> {
        if let Some(cell) = self.cell.get() {
            cell.leave().await;
            let stopped = cell.shutdown().await;
            // Stores close when the last handle goes.
            self.network.detach(cell.store_id());
            stopped?;
        }
        Ok(())
    }
}

impl KvHandler for Node {
    fn handle(&self, batch: BatchRequest) -> BoxFuture<'static, Result<BatchReply, KvError>> {
        match self.cell.get() {
            Some(cell) => KvHandler::handle(cell, batch),
            None => Box::pin(async {
                Err(KvError::NotServing(Text { text: "this cell is not part of a cluster yet".into() }))
            }),
        }
    }
}

impl RaftHandler for Node {
    fn handle(&self, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        match self.cell.get() {
            Some(_) if self.peers.is_lost(request.from_store) => {
                let refusal = TransportError::Refused(ControlError::GivenUp(request.from_store).to_string());
                Box::pin(std::future::ready(Err(refusal)))
            }
            Some(cell) => RaftHandler::handle(cell, request),
            None => Box::pin(async {
                Err(TransportError::Refused("this cell is not part of a cluster yet".into()))
            }),
        }
    }
}
