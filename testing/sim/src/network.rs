//! The network: links between nodes that delay, lose and part, by a seed. A node is a cell (its host) or a client.
//!
//! ```text
//! call -> link from -> to: a queue in order of the calls, each message at its time -> handler -> answer, delayed
//! ```
//! A link keeps the order of its messages, as a stream does; a message that is lost takes its answer with it. What was
//! sent on a connection that the sender has given up may still arrive, seconds later and behind what was sent again: the
//! kernel goes on sending what a closed socket has left.

use crate::{
    disk::Life,
    pauses::{Held, Pauses},
    trace::Trace,
    wires::{ADMIN_TIMEOUT, FIRST_CLIENT, Host, Node, Weather, Wires, address_book},
};
use async_trait::async_trait;
use bytes::Bytes;
use cell::{
    node::Cell,
    server::{AdminHandler, Relay},
    transport::{KvHandler, PeerTransport, RaftHandler, RaftRequest, TransportError, kv_error},
};
use control::network::{ASK, SEED};
use futures::future::BoxFuture;
use kv::{BatchReply, BatchRequest, CellDescriptor, KvError, RangeDescriptor, StoreId};
use parking_lot::Mutex;
use proto::{Peers, admin::AdminError, wire};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hasher},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

/// Longest time after which a message that was given up arrives all the same, milliseconds: past a heartbeat's expiry.
pub const LATE_MS_MAX: u64 = 9_000;

#[derive(Clone)]
struct Running {
    node: Arc<control::Node>,
    relay: Relay,
    life: Life,
}

type Job = (Instant, BoxFuture<'static, ()>);

struct State {
    rng: StdRng,
    weather: Weather,
    hosts: BTreeMap<Node, Running>,
    /// Messages from the first to the second are lost.
    parted: BTreeSet<(Node, Node)>,
    links: BTreeMap<(Node, Node), mpsc::UnboundedSender<Job>>,
    /// A message between two of these that differ takes `ocean` longer.
    regions: BTreeMap<Node, &'static str>,
    ocean: Duration,
}

/// Clones share the network.
#[derive(Clone)]
pub struct Network {
    state: Arc<Mutex<State>>,
    pauses: Arc<Pauses>,
    trace: Trace,
}

enum Fate {
    Delivered {
        after: Duration,
        answer_after: Duration,
        answer_lost: bool,
    },
    /// The sender notices after this time: at once (it could not connect), or when a keep-alive is missing.
    Lost {
        noticed: Duration,
        /// If it was sent, when it arrives all the same.
        sent: Option<Option<Duration>>,
    },
}

impl Network {
    pub fn new(seed: u64, trace: Trace) -> Network {
        let state = State {
            rng: StdRng::seed_from_u64(seed),
            weather: Weather::FAIR,
            hosts: BTreeMap::new(),
            parted: BTreeSet::new(),
            links: BTreeMap::new(),
            regions: BTreeMap::new(),
            ocean: Duration::ZERO,
        };
        Network { state: Arc::new(Mutex::new(state)), pauses: Arc::default(), trace }
    }

    /// A network that holds the messages of these paused cells.
    pub fn with_pauses(self, pauses: Arc<Pauses>) -> Network {
        Network { pauses, ..self }
    }

    pub fn set_weather(&self, weather: Weather) {
        self.state.lock().weather = weather;
    }
    /// From now on a message takes so much longer between these nodes, if their regions differ.
    pub fn set_ocean(&self, one_way: Duration, regions: BTreeMap<Node, &'static str>) {
        let mut state = self.state.lock();
        (state.ocean, state.regions) = (one_way, regions);
    }
    /// Messages from the first to the second are lost from now on.
    pub fn part(&self, from: Node, to: Node) {
        self.state.lock().parted.insert((from, to));
    }
    pub fn heal(&self) {
        let mut state = self.state.lock();
        state.parted.clear();
        state.weather = Weather::FAIR;
    }
    pub fn join(&self, host: Host, node: Arc<control::Node>, life: Life) {
        self.state.lock().hosts.insert(host.0, Running { node, relay: Relay::default(), life });
    }
    pub fn leave(&self, host: Host) {
        self.state.lock().hosts.remove(&host.0);
    }
    /// What `node` sees of the network while `life` lasts.
    pub fn seen_from(&self, node: Node, life: Life, book: Arc<Peers>) -> Arc<Port> {
        Arc::new(Port { network: self.clone(), node, life, book })
    }

    fn fate(&self, from: Node, to: Node) -> Fate {
        let state = &mut *self.state.lock();
        let (rng, weather) = (&mut state.rng, state.weather);
        if from == to {
            let zero = Duration::ZERO;
            return Fate::Delivered { after: zero, answer_after: zero, answer_lost: false };
        }
        let is_far = state.regions.get(&from).zip(state.regions.get(&to)).is_some_and(|(a, b)| a != b);
        let ocean = if is_far { state.ocean } else { Duration::ZERO };
        let mut delay = || ocean + Duration::from_micros(rng.random_range(200..=weather.delay_max_us));
        let (after, answer_after) = (delay(), delay());
        let lost = rng.random_range(0..10_000) < weather.lost;
        let answer_lost = rng.random_range(0..10_000) < weather.lost || state.parted.contains(&(to, from));
        let quick = rng.random_range(0..2) == 0;
        let slow = Duration::from_millis(rng.random_range(300..2_000));
        let late = rng.random_range(0..3) == 0;
        let late = late.then(|| Duration::from_millis(rng.random_range(1..=LATE_MS_MAX)));
        if state.hosts.get(&to).is_none_or(|h| h.life.is_over()) {
            return Fate::Lost { noticed: after, sent: None };
        }
        match self.pauses.hold([from, to]) {
            Some(Held::Until(end)) => {
                // Its replicas elect and take leases again only some time after it has woken.
                let after = end - Instant::now() + late.unwrap_or_default();
                return Fate::Lost { noticed: slow, sent: Some(Some(after)) };
            }
            Some(Held::Refused) => return Fate::Lost { noticed: slow, sent: None },
            None => {}
        }
        match lost || state.parted.contains(&(from, to)) {
            true if quick => Fate::Lost { noticed: after, sent: None },
            true => Fate::Lost { noticed: slow, sent: Some(late) },
            false => Fate::Delivered { after, answer_after, answer_lost },
        }
    }
    /// Runs `job` at `at`, after all jobs that were given to this link before.
    fn enqueue(&self, link: (Node, Node), at: Instant, job: BoxFuture<'static, ()>) {
        let mut state = self.state.lock();
        let queue = state.links.entry(link).or_insert_with(|| {
            // Not bounded by itself: openraft and the clients bound what they have under way.
            let (send, mut jobs) = mpsc::unbounded_channel::<Job>();
            tokio::spawn(async move {
                while let Some((at, job)) = jobs.recv().await {
                    tokio::time::sleep_until(at).await;
                    job.await;
                }
            });
            send
        });
        drop(queue.send((at, job)));
    }
    /// The cell at `to`, if it runs.
    fn host(&self, to: Node) -> Option<Running> {
        self.state.lock().hosts.get(&to).filter(|h| !h.life.is_over()).cloned()
    }
    /// Brings a message to a cell and its answer back.
    fn carry<T: Send + 'static>(
        &self,
        from: Node,
        (Host(to), store): (Host, StoreId),
        what: String,
        outcome: fn(&T) -> Option<String>,
        handle: impl FnOnce(Arc<control::Node>) -> BoxFuture<'static, T> + Send + 'static,
    ) -> BoxFuture<'static, Result<T, TransportError>> {
        let lost = move |why: &str| TransportError::Lost { to: store, why: why.to_owned() };
        let gone = move |why: &str| TransportError::Unreachable { to: store, why: why.to_owned() };
        let network = self.clone();
        match self.fate(from, to) {
            Fate::Lost { noticed, sent } => {
                self.trace.event(format_args!("{from}>{to} lost {what}"));
                if let Some(Some(late)) = sent {
                    tokio::spawn(async move {
                        tokio::time::sleep(late).await;
                        let Some(host) = network.host(to) else { return };
                        network.trace.event(format_args!("{from}>{to} late {what}"));
                        let work = handle(host.node.clone());
                        tokio::select! {
                            biased;
                            () = host.life.over() => {}
                            _ = work => {} // nobody waits for the answer
                        }
                    });
                }
                Box::pin(async move {
                    tokio::time::sleep(noticed).await;
                    Err(if sent.is_some() { lost("keep-alive missing") } else { gone("cannot connect") })
                })
            }
            Fate::Delivered { after, answer_after, answer_lost } => {
                let (answer, answered) = oneshot::channel();
                let job = async move {
                    let Some(host) = network.host(to) else { return };
                    network.trace.event(format_args!("{from}>{to} {what}"));
                    // The handler is called in the order of the link; what it does then takes its own time.
                    let work = handle(host.node.clone());
                    tokio::spawn(async move {
                        let mut answer = answer;
                        let done = tokio::select! {
                            biased;
                            () = host.life.over() => return,
                            () = answer.closed() => return,
                            done = work => done,
                        };
                        tokio::time::sleep(answer_after).await;
                        if answer_lost || host.life.is_over() {
                            return;
                        }
                        let refusal = outcome(&done).unwrap_or_default();
                        network.trace.event(format_args!("{to}>{from} answer to {what} {refusal}"));
                        drop(answer.send(done));
                    });
                };
                self.enqueue((from, to), Instant::now() + after, Box::pin(job));
                Box::pin(async move { answered.await.map_err(|_| lost("the connection broke")) })
            }
        }
    }
}

#[async_trait]
impl Wires for Network {
    fn network(
        &self,
        node: Node,
        life: &Life,
        _: &Arc<runtime::Clock>,
        book: Arc<Peers>,
    ) -> Arc<dyn control::network::Network> {
        self.seen_from(node, life.clone(), book)
    }

    async fn init(&self, host: Host, request: wire::InitRequest) -> Result<wire::InitReply, AdminError> {
        let port = self.seen_from(FIRST_CLIENT, Life::default(), address_book());
        port.admin(host, "init", ADMIN_TIMEOUT, |node| async move { node.init(request).await }).await
    }
}

/// A node's way into the network.
pub struct Port {
    network: Network,
    node: Node,
    life: Life,
    book: Arc<Peers>,
}

impl Port {
    /// Finds a store by this process's address book.
    fn locate(&self, to: StoreId) -> Result<(Host, StoreId), TransportError> {
        let unreachable = |why: &str| TransportError::Unreachable { to, why: why.to_owned() };
        if self.life.is_over() {
            return Err(unreachable("the sender has crashed"));
        }
        let cell = self.book.cell(to).ok_or_else(|| unreachable("its address is not known"))?;
        let host = Host::at(&cell.address);
        // The product's handshake refuses a connection to a host whose disk was replaced.
        let serving = self.network.host(host.0).and_then(|running| running.node.cell().map(Cell::store_id));
        if serving.is_some_and(|store| store != to) {
            return Err(unreachable("another store has its address"));
        }
        Ok((host, to))
    }

    /// Calls the relay between routers at a cell.
    pub async fn relay(
        &self,
        store: StoreId,
        request: wire::RelayRequest,
    ) -> Result<wire::RelayReply, TransportError> {
        let call = async {
            let (host, _) = self.locate(store)?;
            let network = self.network.clone();
            let handle = move |_| -> BoxFuture<'static, _> {
                let relay = network.host(host.0).expect("only a running cell handles a call").relay;
                Box::pin(async move { relay.call(request).await })
            };
            self.network.carry(self.node, (host, store), "relay".to_owned(), |_| None, handle).await
        };
        self.life.pausable(call).await
    }

    /// Makes a call of the Admin service, which is delayed and lost like any message.
    pub async fn admin<T: Send + 'static, F: Future<Output = Result<T, AdminError>> + Send + 'static>(
        &self,
        host: Host,
        what: &str,
        limit: Duration,
        call: impl FnOnce(Arc<control::Node>) -> F + Send + 'static,
    ) -> Result<T, AdminError> {
        if self.life.is_over() {
            return Err(AdminError::Unreachable("the sender has crashed".to_owned()));
        }

        let sent = self
            .network
            .carry(self.node, (host, StoreId(0)), what.to_owned(), refusal, |node| Box::pin(call(node)));
        match tokio::time::timeout(limit, sent).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) | Err(_) => Err(AdminError::Failed(format!("no answer from {host}"))),
        }
    }
}

#[async_trait]
impl control::network::Network for Port {
    fn book(&self) -> &Arc<Peers> {
        &self.book
    }

    fn kv_transport(self: Arc<Self>) -> Arc<dyn kv_client::CellTransport> {
        self
    }

    fn raft_transport(self: Arc<Self>) -> Arc<dyn PeerTransport> {
        self
    }

    // The link of a host to itself takes no time and loses nothing, so it needs no shortcut.
    fn attach(&self, _: CellDescriptor, _: &Cell) {}

    fn detach(&self, _: StoreId) {}

    async fn resolve(&self, names: &[String]) -> Vec<String> {
        names.to_vec()
    }

    async fn status(&self, address: &str) -> Result<wire::StatusReply, AdminError> {
        self.admin(Host::at(address), "status", ASK, |node| async move { node.status().await }).await
    }

    async fn peers(&self, address: &str) -> Result<wire::PeersReply, AdminError> {
        self.admin(Host::at(address), "peers", ASK, |node| async move { node.peers().await }).await
    }

    async fn join(&self, address: &str, request: wire::JoinRequest) -> Result<wire::JoinReply, AdminError> {
        self.admin(Host::at(address), "join", ASK, |node| async move { node.join(request).await }).await
    }

    async fn create_range(&self, address: &str, request: wire::CreateRangeRequest) -> Result<(), AdminError> {
        self.admin(
            Host::at(address),
            "create_range",
            SEED,
            |node| async move { node.create_range(request).await },
        )
        .await
    }
}

fn refusal<T, E: std::fmt::Display>(answer: &Result<T, E>) -> Option<String> {
    answer.as_ref().err().map(E::to_string)
}

fn name(request: &kv::Request) -> &'static str {
    use kv::Request as R;
    match request {
        R::Get(_) => "get",
        R::Scan(_) => "scan",
        R::Put(_) => "put",
        R::EndTxn(_) => "end",
        R::Stage(_) => "stage",
        R::Conclude(_) => "conclude",
        R::AdminSplit(_) => "split",
        R::LookupRange(_) => "lookup",
        R::Refresh(_) => "refresh",
        _ => "other",
    }
}

fn hash(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish()
}

impl PeerTransport for Port {
    fn call(&self, to: StoreId, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let to = match self.locate(to) {
            Ok(to) => to,
            Err(e) => return Box::pin(async move { Err(e) }),
        };
        let what = format!("raft {} kind {} {:016x}", request.range_id, request.kind, hash(&request.payload));
        let sent =
            self.network.carry(self.node, to, what, refusal, |node| RaftHandler::handle(&*node, request));
        Box::pin(async move { sent.await? })
    }
}

#[async_trait]
impl kv_client::CellTransport for Port {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let call = async {
            let to = self.locate(store).map_err(kv_error)?;
            let encoded = prost::Message::encode_to_vec(&batch);
            let names: Vec<&str> = batch.iter().map(name).collect();
            let what = format!("kv r{} {} {:016x}", batch.header.range_id, names.join(","), hash(&encoded));
            let sent =
                self.network.carry(self.node, to, what, refusal, |node| KvHandler::handle(&*node, batch));
            sent.await.map_err(kv_error)?
        };
        self.life.pausable(call).await
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.book.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.book.root_range()
    }
}
