//! Runs a seed on turmoil's simulated TCP with the product's own streams: frames, batches, bounded queues, keep-alive,
//! reconnects. Each cell and each client is a host with a runtime of its own; a crash drops all of it.
//!
//! What is left out is TLS. Slower than function calls; `tests/streams_it` runs some seeds.
//!
//! A crash drops a runtime's tasks in an order that depends on task ids, which count over the whole process: for the same
//! trace nothing else in the process may use tokio meanwhile (DEPENDENCIES 1.5).

use crate::{
    clock::Time,
    cluster::Cluster,
    conductor::Conductor,
    disk::Life,
    story::{CELLS, CLIENTS, Failure, Options, Play, Report},
    trace::Trace,
    wires::{FIRST_CLIENT, Node, Stage, Weather, Wires},
};
use async_trait::async_trait;
use bytes::Bytes;
use cell::{
    node::Cell,
    server::{Accept, AdminHandler, CancellationToken, CellServer, StreamPeers, accept},
    transport::{KvHandler, LocalPeers, PeerTransport, RaftHandler, RaftRequest, TransportError},
};
use futures::future::BoxFuture;
use kv::{BatchReply, BatchRequest, CellDescriptor, KvError, RangeDescriptor, StoreId};
use parking_lot::Mutex;
use prost::Message;
use proto::{AdminClient, Dial, Dialer, Peers, Socket, admin::AdminError, wire};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    io,
    net::Ipv4Addr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use turmoil::net::{TcpListener, TcpStream};
use txn::{CellTransport, Clock, RemoteCells};

const PORT: u16 = 26300;
const CLUSTER_ID: &[u8] = b"simulated";
/// Time between two looks at the network.
const TICK: Duration = Duration::from_millis(1);
/// Longest run, in virtual time.
const RUN_MAX: Duration = Duration::from_secs(600);
const ADMIN_TIMEOUT: Duration = Duration::from_secs(3);
/// Segments that a socket holds.
const SEGMENTS_MAX: usize = 4096;

fn name(node: Node) -> String {
    if node < FIRST_CLIENT { format!("cell-{node}") } else { format!("client-{}", node - FIRST_CLIENT) }
}

/// Simulated TCP for the product's dialer and listener.
struct SimulatedTcp;

impl Dial for SimulatedTcp {
    fn dial(&self, address: &str) -> BoxFuture<'static, io::Result<Socket>> {
        let host = address.to_owned();
        Box::pin(async move { Ok(Box::new(TcpStream::connect((host, PORT)).await?) as Socket) })
    }
}

struct Listener(TcpListener);

impl Accept for Listener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Socket>> {
        Box::pin(async move { Ok(Box::new(self.0.accept().await?.0) as Socket) })
    }
}

/// Where look-ups start, for all nodes.
#[derive(Clone)]
struct Streams {
    cluster: Arc<Cluster>,
    root: Arc<Mutex<Option<RangeDescriptor>>>,
}

impl Streams {
    /// The address book of a new process.
    fn peers(&self, store: StoreId) -> Arc<Peers> {
        let dialer = Dialer::new(Arc::new(SimulatedTcp), None);
        let peers = Peers::new(dialer, store, Bytes::from_static(CLUSTER_ID));
        self.cluster.descriptors().into_iter().for_each(|d| peers.learn(d));
        peers
    }
    fn way(&self, node: Node, cells: RemoteCells, life: &Life) -> Arc<Way> {
        Arc::new(Way { streams: self.clone(), node, cells, life: life.clone() })
    }
    /// A cell's process.
    async fn serve(self, store: StoreId) -> Result<(), String> {
        let Some(life) = self.cluster.life(store) else { return Ok(()) };
        let (peers, clock) = (self.peers(store), self.cluster.clock_of(store));
        let local = LocalPeers::default();
        let remote = RemoteCells::new(peers.clone(), Some(Arc::new(local.clone())), clock.clone());
        let way = self.way(store.0, remote, &life);
        let raft = Arc::new(RaftWay {
            peers: StreamPeers::new(peers.clone(), local.clone()),
            life: life.clone(),
            trace: self.cluster.trace.clone(),
        });
        let Some(cell) = self.cluster.start(store, &life, clock.clone(), raft, way).await else {
            return Ok(());
        };
        let handler = Arc::new(Living { cell, life });
        let me = self.cluster.descriptors().into_iter().find(|d| d.store_id == store.0);
        local.register(me.expect("a store of this cluster"), handler.clone(), handler.clone());
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)).await.map_err(|e| e.to_string())?;
        let server = CellServer {
            kv: handler.clone(),
            raft: handler.clone(),
            admin: handler,
            peers,
            callers: Default::default(),
            clock,
        };
        server.serve(accept(Listener(listener), None), CancellationToken::new()).await
    }
}

#[async_trait]
impl Wires for Streams {
    fn cells(&self, node: Node, life: &Life, clock: &Arc<Clock>) -> Arc<dyn CellTransport> {
        self.way(node, RemoteCells::new(self.peers(StoreId(0)), None, clock.clone()), life)
    }
    async fn create_range(&self, store: StoreId, range: RangeDescriptor) -> Result<(), String> {
        let dialer = Dialer::new(Arc::new(SimulatedTcp), None);
        let request = wire::CreateRangeRequest {
            range: range.encode_to_vec().into(),
            cluster_id: Bytes::from_static(CLUSTER_ID),
            store_id: store.0,
            ..Default::default()
        };
        let made = async {
            let mut client = AdminClient::connect(&dialer, &name(store.0), ADMIN_TIMEOUT).await?;
            client.create_range(request).await
        };
        made.await.map_err(|e| e.to_string())
    }
    fn set_root(&self, root: RangeDescriptor) {
        *self.root.lock() = Some(root);
    }
}

/// A process's way to the cells.
struct Way {
    streams: Streams,
    node: Node,
    cells: RemoteCells,
    life: Life,
}

#[async_trait]
impl CellTransport for Way {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if self.life.is_over() {
            return Err(KvError::unavailable("the sender has crashed"));
        }
        let (trace, node) = (&self.streams.cluster.trace, self.node);
        trace.event(format_args!("{node}>{store} range {}", batch.header.range_id));
        let answer = self.cells.send(store, batch).await;
        let refusal = answer.as_ref().err().map(ToString::to_string).unwrap_or_default();
        trace.event(format_args!("{store}>{node} answer {refusal}"));
        answer
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.cells.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.streams.root.lock().clone()
    }
}

/// A cell's way to the groups on other cells.
struct RaftWay {
    peers: StreamPeers,
    life: Life,
    trace: Trace,
}

impl PeerTransport for RaftWay {
    fn call(&self, to: StoreId, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        if self.life.is_over() {
            let why = "the sender has crashed".to_owned();
            return Box::pin(async move { Err(TransportError::Unreachable { to, why }) });
        }
        let (from, range, kind) = (request.from_store, request.range_id, request.kind);
        self.trace.event(format_args!("{from}>{to} raft {range} kind {kind} {}", request.payload.len()));
        self.peers.call(to, request)
    }
}

/// A cell that says nothing once its life is over.
struct Living {
    cell: Cell,
    life: Life,
}

impl Living {
    fn while_alive<T: Send + 'static>(&self, work: BoxFuture<'static, T>) -> BoxFuture<'static, T> {
        let life = self.life.clone();
        Box::pin(async move {
            tokio::select! {
                biased;
                () = life.over() => {}
                done = work => if !life.is_over() { return done },
            }
            std::future::pending().await
        })
    }
}

impl KvHandler for Living {
    fn handle(&self, batch: BatchRequest) -> BoxFuture<'static, Result<BatchReply, KvError>> {
        self.while_alive(KvHandler::handle(&self.cell, batch))
    }
}
impl RaftHandler for Living {
    fn handle(&self, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        self.while_alive(RaftHandler::handle(&self.cell, request))
    }
}

fn not_simulated<T>() -> Result<T, AdminError> {
    Err(AdminError::Refused("the simulator starts cells by itself".to_owned()))
}

#[async_trait]
impl AdminHandler for Living {
    async fn status(&self) -> Result<wire::StatusReply, AdminError> {
        not_simulated()
    }
    async fn init(&self, _: wire::InitRequest) -> Result<wire::InitReply, AdminError> {
        not_simulated()
    }
    async fn join(&self, _: wire::JoinRequest) -> Result<wire::JoinReply, AdminError> {
        not_simulated()
    }
    async fn peers(&self) -> Result<wire::PeersReply, AdminError> {
        not_simulated()
    }
    async fn create_range(&self, request: wire::CreateRangeRequest) -> Result<(), AdminError> {
        let range = RangeDescriptor::decode(request.range).map_err(|e| AdminError::Refused(e.to_string()))?;
        let cell = self.cell.clone();
        let making = Box::pin(async move { cell.create_range(range).await.map_err(|e| e.to_string()) });
        self.while_alive(making).await.map_err(AdminError::Failed)
    }
}

struct Hosts<'a, 'b> {
    sim: &'a mut turmoil::Sim<'b>,
    cluster: &'a Arc<Cluster>,
}

impl Hosts<'_, '_> {
    fn nodes(&self) -> Vec<Node> {
        let clients = (0..=CLIENTS).map(|n| FIRST_CLIENT + n);
        self.cluster.stores().into_iter().map(|s| s.0).chain(clients).collect()
    }
}

impl Stage for Hosts<'_, '_> {
    fn start(&mut self, store: StoreId) {
        self.cluster.begin(store);
        self.sim.bounce(name(store.0));
    }
    fn bury(&mut self, store: StoreId) {
        self.sim.crash(name(store.0));
        drop(self.cluster.take_dead(store));
    }
    fn part(&mut self, from: Node, to: Node) {
        self.sim.partition_oneway(name(from), name(to));
    }
    fn heal(&mut self) {
        let nodes = self.nodes();
        for (n, a) in nodes.iter().enumerate() {
            for b in &nodes[n + 1..] {
                self.sim.repair(name(*a), name(*b));
            }
        }
        self.set_weather(Weather::FAIR);
    }
    fn set_weather(&mut self, weather: Weather) {
        self.sim.set_max_message_latency(Duration::from_micros(weather.delay_max_us));
        // A lost segment breaks its connection: turmoil sends nothing again.
        self.sim.set_fail_rate(f64::from(weather.lost) / 100_000.0);
    }
}

/// Brings the process's count of tasks to a fixed remainder.
fn align_task_ids() {
    /// A multiple of the number of lists that tokio spreads tasks over.
    const LISTS: u64 = 64;
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime without drivers");
    runtime.block_on(async {
        loop {
            let task = tokio::spawn(async {});
            let id: u64 = task.id().to_string().parse().expect("a task's id is a number");
            task.await.expect("it does nothing");
            if id % LISTS == LISTS - 1 {
                return;
            }
        }
    });
}

/// # Errors
/// What was wrong.
pub fn run(seed: u64, options: &Options) -> Result<Report, Failure> {
    align_task_ids();
    let mut rng = StdRng::seed_from_u64(seed ^ 0x57EA);
    let between = Arc::new(AtomicU64::new(0));
    let time = Time::Hosts(between.clone());
    let trace = Trace::new(time.clone());
    let cluster = Cluster::new(rng.random(), CELLS, Play::is_skewed(seed), time, trace);
    let play = Play::new(cluster.clone(), *options);
    let streams = Streams { cluster: cluster.clone(), root: Arc::default() };
    let mut sim = turmoil::Builder::new()
        .rng_seed(rng.random())
        .simulation_duration(RUN_MAX)
        .tick_duration(TICK)
        .min_message_latency(Duration::from_micros(200))
        .max_message_latency(Duration::from_micros(Weather::FAIR.delay_max_us))
        .tcp_capacity(SEGMENTS_MAX)
        .enable_random_order()
        .build();
    for store in cluster.stores() {
        let (streams, seed) = (streams.clone(), rng.random());
        let host = move || {
            let serving = streams.clone().serve(store);
            async move { Ok(cell::raft::scope(seed, serving).await?) }
        };
        sim.host(name(store.0), host);
    }
    let wires: Arc<dyn Wires> = Arc::new(streams);
    for number in 0..CLIENTS {
        let working = play.clone().work(wires.clone(), number, rng.random());
        sim.client(name(FIRST_CLIENT + number), async move {
            working.await;
            Ok(())
        });
    }
    let told: Arc<Mutex<Option<Result<(), Failure>>>> = Arc::default();
    let (tells, outcome, seed) = (play.clone(), told.clone(), rng.random());
    sim.client(name(FIRST_CLIENT + CLIENTS), async move {
        let end = tells.tell(wires, seed).await;
        *outcome.lock() = Some(end);
        Ok(())
    });

    let mut conductor = Conductor::new(cluster.clone(), CLIENTS, play.act.clone(), rng.random());
    while told.lock().is_none() {
        // Each step: a cell whose life is over must not go on.
        conductor.turn(&mut Hosts { sim: &mut sim, cluster: &cluster });
        sim.step().map_err(|e| Failure::Wrong(format!("a host failed: {e}")))?;
        between.store(u64::try_from(sim.elapsed().as_nanos()).expect("a run is short"), Ordering::Relaxed);
    }
    let end = told.lock().take().expect("just seen");
    end?;
    play.report(conductor.harm)
}
