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
    story::{CLIENTS, Failure, LAYOUT, Options, Play, Report},
    trace::Trace,
    wires::{ADMIN_TIMEOUT, FIRST_CLIENT, Host, Node, Stage, Weather, Wires},
};
use async_trait::async_trait;
use bytes::Bytes;
use cell::{
    node::Cell,
    server::{Accept, CancellationToken, CellServer, accept},
    transport::{KvHandler, PeerTransport, RaftHandler, RaftRequest, TransportError},
};
use control::network::{Network, StreamNetwork};
use futures::future::BoxFuture;
use kv::{BatchReply, BatchRequest, CellDescriptor, KvError, RangeDescriptor, StoreId};
use kv_client::CellTransport;
use parking_lot::Mutex;
use proto::{AdminClient, Dial, Dialer, Peers, Socket, admin::AdminError, wire};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use runtime::Clock;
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

const PORT: u16 = 26300;
/// Time between two looks at the network.
const TICK: Duration = Duration::from_millis(1);
/// Longest run, in virtual time.
const RUN_MAX: Duration = Duration::from_secs(600);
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

fn dialer() -> Dialer {
    Dialer::new(Arc::new(SimulatedTcp), None)
}

#[derive(Clone)]
struct Streams {
    cluster: Arc<Cluster>,
}

impl Streams {
    /// The way of a new process. A cell has no `book` but that of its own connections.
    fn way(&self, node: Node, life: &Life, clock: &Arc<Clock>, book: Option<Arc<Peers>>) -> Arc<Way> {
        let peers = Peers::new(dialer(), StoreId(0), Bytes::new());
        let streams = StreamNetwork::new(peers.clone(), "", clock.clone(), |names| {
            Box::pin(async move { names.to_vec() })
        });
        Arc::new(Way {
            streams,
            book: book.unwrap_or(peers),
            trace: self.cluster.trace.clone(),
            node,
            life: life.clone(),
        })
    }

    /// A cell's process.
    async fn serve(self, host: Host) -> Result<(), String> {
        let Some(life) = self.cluster.life(host) else { return Ok(()) };
        let clock = self.cluster.clock_of(host);
        let way = self.way(host.0, &life, &clock, None);
        let Some(node) = self.cluster.open(host, &life, clock.clone(), way).await else { return Ok(()) };

        let handler = Arc::new(Living { node: node.clone(), life: life.clone() });
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT)).await.map_err(|e| e.to_string())?;
        let server = CellServer {
            kv: handler.clone(),
            raft: handler,
            admin: node.clone(),
            peers: node.peers.clone(),
            callers: node.callers.clone(),
            clock,
            relay: Default::default(),
        };
        let serving = server.serve(accept(Listener(listener), None), CancellationToken::new());
        futures::future::join(serving, self.cluster.live(host, &life, &node)).await.0
    }
}

#[async_trait]
impl Wires for Streams {
    fn network(&self, node: Node, life: &Life, clock: &Arc<Clock>, book: Arc<Peers>) -> Arc<dyn Network> {
        self.way(node, life, clock, Some(book))
    }

    async fn init(&self, host: Host, request: wire::InitRequest) -> Result<wire::InitReply, AdminError> {
        AdminClient::connect(&dialer(), &host.to_string(), ADMIN_TIMEOUT).await?.init(request).await
    }
}

/// The product's network of one process, traced, and silent once the process's life is over.
struct Way {
    streams: Arc<StreamNetwork>,
    book: Arc<Peers>,
    trace: Trace,
    node: Node,
    life: Life,
}

#[async_trait]
impl Network for Way {
    fn book(&self) -> &Arc<Peers> {
        &self.book
    }

    fn kv_transport(self: Arc<Self>) -> Arc<dyn CellTransport> {
        self
    }

    fn raft_transport(self: Arc<Self>) -> Arc<dyn PeerTransport> {
        self
    }

    fn attach(&self, descriptor: CellDescriptor, cell: &Cell) {
        self.streams.attach(descriptor, cell);
    }

    fn detach(&self, store: StoreId) {
        self.streams.detach(store);
    }

    async fn resolve(&self, names: &[String]) -> Vec<String> {
        self.streams.resolve(names).await
    }

    async fn status(&self, address: &str) -> Result<wire::StatusReply, AdminError> {
        self.streams.status(address).await
    }

    async fn peers(&self, address: &str) -> Result<wire::PeersReply, AdminError> {
        self.streams.peers(address).await
    }

    async fn join(&self, address: &str, request: wire::JoinRequest) -> Result<wire::JoinReply, AdminError> {
        self.streams.join(address, request).await
    }

    async fn create_range(&self, address: &str, request: wire::CreateRangeRequest) -> Result<(), AdminError> {
        self.streams.create_range(address, request).await
    }
}

#[async_trait]
impl CellTransport for Way {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if self.life.is_over() {
            return Err(KvError::unavailable("the sender has crashed"));
        }
        if let Some(cell) = self.book.cell(store) {
            self.streams.book().set_identity(self.book.store(), self.book.cluster_id());
            self.streams.book().learn(cell);
        }

        let (trace, node) = (&self.trace, self.node);
        trace.event(format_args!("{node}>{store} range {}", batch.header.range_id));
        let answer = self.streams.clone().kv_transport().send(store, batch).await;
        let refusal = answer.as_ref().err().map(ToString::to_string).unwrap_or_default();
        trace.event(format_args!("{store}>{node} answer {refusal}"));
        answer
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.book.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.book.root_range()
    }
}

impl PeerTransport for Way {
    fn call(&self, to: StoreId, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        if self.life.is_over() {
            let why = "the sender has crashed".to_owned();
            return Box::pin(async move { Err(TransportError::Unreachable { to, why }) });
        }
        let (from, range, kind) = (request.from_store, request.range_id, request.kind);
        self.trace.event(format_args!("{from}>{to} raft {range} kind {kind} {}", request.payload.len()));
        self.streams.clone().raft_transport().call(to, request)
    }
}

/// A cell that says nothing once its life is over.
struct Living {
    node: Arc<control::Node>,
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
        self.while_alive(KvHandler::handle(&*self.node, batch))
    }
}
impl RaftHandler for Living {
    fn handle(&self, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        self.while_alive(RaftHandler::handle(&*self.node, request))
    }
}

struct Hosts<'a, 'b> {
    sim: &'a mut turmoil::Sim<'b>,
    cluster: &'a Arc<Cluster>,
}

impl Hosts<'_, '_> {
    fn nodes(&self) -> Vec<Node> {
        let clients = (0..=CLIENTS).map(|n| FIRST_CLIENT + n);
        self.cluster.hosts().into_iter().map(|s| s.0).chain(clients).collect()
    }
}

impl Stage for Hosts<'_, '_> {
    fn start(&mut self, host: Host) {
        self.cluster.begin(host);
        self.sim.bounce(name(host.0));
    }
    fn bury(&mut self, host: Host) {
        self.sim.crash(name(host.0));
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
    let cluster = Cluster::new(rng.random(), LAYOUT, Play::is_skewed(seed), time, trace);
    let play = Play::new(cluster.clone(), *options);
    let streams = Streams { cluster: cluster.clone() };
    let mut sim = turmoil::Builder::new()
        .rng_seed(rng.random())
        .simulation_duration(RUN_MAX)
        .tick_duration(TICK)
        .min_message_latency(Duration::from_micros(200))
        .max_message_latency(Duration::from_micros(Weather::FAIR.delay_max_us))
        .tcp_capacity(SEGMENTS_MAX)
        .enable_random_order()
        .build();
    for host in cluster.hosts() {
        let (streams, seed) = (streams.clone(), rng.random());
        let process = move || {
            let serving = streams.clone().serve(host);
            async move { Ok(cell::raft::scope(seed, serving).await?) }
        };
        sim.host(name(host.0), process);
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
