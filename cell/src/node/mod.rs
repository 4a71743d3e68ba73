//! The cell: all replicas of one store, and what keeps them going.
//!
//! ```text
//! KvHandler::handle ---> replica's executor              maintain: leases, leadership, splits, signs of life
//! RaftHandler::handle -> replica's group                 persist:  durable index, log truncation
//!                        (held 50 ms for one not born)   publish:  meta rows as hints
//!                                                        closing:  closed timestamps where nobody writes
//!                                                        collect:  old versions, and what dead coordinators have left
//!                                                        reserve:  room on the disk, and its backlog
//!                                                        restart:  replicas that an assertion has stopped
//! range not named       -> outsiders                     arrivals: snapshots that come in
//!                                                        retire:   replicas that are no members any more
//!                                                        stop:     leases given away, then the end
//! reads from elsewhere  -> travel, before the executor
//! scans with a program  -> programs, around the executor
//! a wrong clock         -> fence                         idle, roll_call: ranges that sleep
//! ```

mod arrivals;
mod closing;
pub mod collect;
pub mod counts;
mod fence;
mod idle;
mod split_sizes;
mod large_ranges;
pub mod maintain;
mod outsiders;
pub mod persist;
mod programs;
pub mod publish;
pub mod reserve;
mod restart;
mod retire;
mod roll_call;
mod stop;
mod travel;

pub use crate::blocking::Blocking;
pub use programs::ProgramLimits;
pub use split_sizes::SplitSizes;

use crate::{
    concurrency::{Concurrency, Pusher, SenderPusher},
    execute::{Executor, Faults, RangeReplica, asks_only},
    raft::{
        codec::{self, kind},
        log::write_synced,
        network,
    },
    replica::{
        Counters, Host, Replica, Shared, install,
        state::{self, LeaseState, LocalState},
    },
    seam::{LogChange, LogStore, StateStore, StoreError},
    transport::{KvHandler, PeerTransport, RaftHandler, RaftRequest, TransportError},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, KvError, Lease, RangeDescriptor, RangeId, ReplicaId, Request, StoreId,
    Timestamp,
    command::WriteBatch,
    error::{Message, RangeNotFound},
    program::ProgramRunner,
    request::{AdminSplit, Header, Increment},
    travel::TravelPolicy,
};
use parking_lot::{Mutex, RwLock};
use reserve::{DiskLevel, DiskStatus};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::{Notify, Semaphore},
    task::JoinHandle,
};
use txn::Sender;

/// How long a message waits for its replica to be born by the apply of a split (DEPENDENCIES 1.5).
const UNBORN_WAIT: Duration = Duration::from_millis(50);
/// Range ids that a cell takes at once.
const RANGE_ID_BLOCK: i64 = 16;
/// A cell takes new ones when fewer are left.
const RANGE_ID_RESERVE: u64 = 4;
/// Room for what goes on when writes are refused: memtables that are flushed, compactions, log files.
pub const DISK_RESERVE_BYTES: u64 = 512 << 20;

/// Evaluates batches of one range. `execute::Executor` is the one; tests have simpler ones.
pub trait Evaluate: Send + Sync {
    fn evaluate(&self, batch: BatchRequest) -> BoxFuture<'_, Result<BatchReply, KvError>>;
}

/// Makes the evaluator of a replica that is born.
pub type MakeEvaluator =
    Arc<dyn Fn(Arc<dyn RangeReplica>, Arc<Concurrency>) -> Arc<dyn Evaluate> + Send + Sync>;

impl Evaluate for Executor {
    fn evaluate(&self, batch: BatchRequest) -> BoxFuture<'_, Result<BatchReply, KvError>> {
        Box::pin(self.execute(batch))
    }
}

/// Evaluators that are executors, which reach other ranges through `sender`.
pub fn executors(clock: Arc<txn::Clock>, sender: LateSender, faults: Arc<Faults>) -> MakeEvaluator {
    let pusher: Arc<dyn Pusher> = Arc::new(SenderPusher { sender: Arc::new(sender) });
    Arc::new(move |replica, concurrency| {
        Executor::new(replica, concurrency, clock.clone(), pusher.clone(), faults.clone())
    })
}

/// A sender that is set after its users were made: a cell's way to other ranges needs the cell first.
#[derive(Clone, Default)]
pub struct LateSender {
    sender: Arc<RwLock<Option<Arc<dyn Sender>>>>,
}

impl LateSender {
    pub fn set(&self, sender: Arc<dyn Sender>) {
        *self.sender.write() = Some(sender);
    }
    fn get(&self) -> Option<Arc<dyn Sender>> {
        self.sender.read().clone()
    }
}

#[async_trait::async_trait]
impl Sender for LateSender {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let sender =
            self.get().ok_or_else(|| KvError::NotServing(Message::new("this cell cannot route yet")))?;
        sender.send(batch).await
    }
}

/// What a cell is made of.
#[derive(Clone)]
pub struct CellConfig {
    pub store_id: StoreId,
    pub state: Arc<dyn StateStore>,
    pub log: Arc<dyn LogStore>,
    pub clock: Arc<txn::Clock>,
    pub peers: Arc<dyn PeerTransport>,
    pub evaluator: MakeEvaluator,
    /// The cell's own way to other ranges; set later by `Cell::set_sender`.
    pub sender: LateSender,
    /// Randomness of the groups (election timeouts).
    pub seed: u64,
    pub raft: Arc<crate::raft::Config>,
    pub blocking: Blocking,
    pub split_sizes: SplitSizes,
    /// How often the state is made durable and the log truncated.
    pub persist_every: Duration,
    /// Entries that a purge must free at least, unless they are large or a disk is short of room.
    pub purge_entries_min: u64,
    /// What must be left on the disk: below it writes are refused. 0: no reserve.
    pub disk_reserve_bytes: u64,
    /// Versions that were replaced longer ago are collected. Longer than a commit may be repeated (`collect::AFTER_MIN`).
    pub collect_after: Duration,
    /// Between two looks at what can be collected.
    pub collect_every: Duration,
    /// A range without a request for so long goes to sleep; see `Cell::allow_sleep`.
    pub sleep_after: Duration,
    /// Says which rows may leave their region; `None`: all.
    pub travel: Option<Arc<dyn TravelPolicy>>,
    /// Says where a large range is cut; `None`: in its middle.
    pub splits: Option<Arc<dyn kv::split::SplitPolicy>>,
    /// Runs the programs that ride in scans. Without it, the cell answers with rows.
    pub programs: Option<Arc<dyn ProgramRunner>>,
    pub program_limits: ProgramLimits,
    /// Runs parts of transactions of other regions; `None`: they are refused.
    pub task_host: Option<Arc<txn::TaskHost>>,
}

impl CellConfig {
    /// The product's settings, with executors as evaluators that reach other ranges through the cell's own sender.
    pub fn with_executors(
        store_id: StoreId,
        state: Arc<dyn StateStore>,
        log: Arc<dyn LogStore>,
        clock: Arc<txn::Clock>,
        peers: Arc<dyn PeerTransport>,
    ) -> CellConfig {
        let sender = LateSender::default();
        let evaluator = executors(clock.clone(), sender.clone(), Arc::default());
        CellConfig { sender, ..CellConfig::new(store_id, state, log, clock, peers, evaluator) }
    }
    /// The product's settings.
    pub fn new(
        store_id: StoreId,
        state: Arc<dyn StateStore>,
        log: Arc<dyn LogStore>,
        clock: Arc<txn::Clock>,
        peers: Arc<dyn PeerTransport>,
        evaluator: MakeEvaluator,
    ) -> CellConfig {
        CellConfig {
            sender: LateSender::default(),
            store_id,
            state,
            log,
            clock,
            peers,
            evaluator,
            seed: store_id.0,
            raft: crate::raft::config(),
            blocking: Blocking::Threads,
            split_sizes: SplitSizes::default(),
            persist_every: Duration::from_secs(10),
            purge_entries_min: 2_000,
            disk_reserve_bytes: DISK_RESERVE_BYTES,
            collect_after: collect::AFTER,
            collect_every: collect::EVERY,
            sleep_after: idle::SLEEP_AFTER,
            travel: None,
            splits: None,
            programs: None,
            program_limits: ProgramLimits::default(),
            task_host: None,
        }
    }
}

/// Why a cell or a range was not started or made.
#[derive(Debug, thiserror::Error)]
pub enum CellError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("range {range} could not be started: {why}")]
    Start { range: RangeId, why: String },
    #[error("range {range} has no replica on {store}")]
    NotMember { range: RangeId, store: StoreId },
    #[error("range {range} overlaps {other}, which is here already")]
    Overlap { range: RangeId, other: RangeId },
    #[error("a replica of range {range} was removed here: its next replica id is {next}")]
    Removed { range: RangeId, next: u64 },
    #[error("range {0} exists with another descriptor")]
    Exists(RangeId),
}

#[derive(Clone)]
pub(crate) struct Slot {
    pub replica: Arc<Replica>,
    pub evaluator: Arc<dyn Evaluate>,
}

impl Slot {
    /// Evaluates a batch. A panic stops the replica.
    async fn evaluate(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if !(batch.header.follower_read && asks_only(&batch)) {
            self.replica.note_need();
        }
        if is_bulk(&batch) {
            let evaluator = self.evaluator.clone();
            let work = txn::background::drive(async move { evaluator.evaluate(batch).await });
            return self.replica.guarded(Box::pin(work)).await?;
        }
        self.replica.guarded(self.evaluator.evaluate(batch)).await?
    }

    /// Evaluates a batch that may split the range.
    async fn administer(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if let Some(Request::AdminSplit(split)) = batch.requests.first().and_then(|r| r.request.as_ref()) {
            self.replica.prepare_split(&split.key).await?;
        }
        self.evaluate(batch).await
    }
}

/// Whether a batch computes for so long that it must not hold a thread that serves statements.
fn is_bulk(batch: &BatchRequest) -> bool {
    /// A look-up that misses the caches takes some tens of microseconds. The first blocks of a lookup join stay below this.
    const READS_IN_PLACE_MAX: usize = 160;

    batch.header.is_background
        || batch.iter().any(|r| matches!(r, Request::WriteBlock(_)))
        || batch.requests.len() > READS_IN_PLACE_MAX && batch.iter().all(is_plain_scan)
}

fn is_plain_scan(request: &Request) -> bool {
    matches!(request, Request::Scan(scan) if scan.lock == 0)
}

/// One range as `Cell::ranges` shows it.
#[derive(Clone, Debug)]
pub struct RangeStatus {
    pub descriptor: Arc<RangeDescriptor>,
    pub replica_id: ReplicaId,
    pub lease: Arc<Lease>,
    /// This replica may use the lease now.
    pub leaseholder: bool,
    pub raft_leader_store: Option<StoreId>,
    pub raft_leader: bool,
    pub asleep: bool,
    pub bytes: u64,
    pub applied_index: u64,
    pub durable_index: u64,
    /// Everything at or below it is gone from the log.
    pub purged_index: u64,
    pub closed: Timestamp,
    /// Why the replica has stopped.
    pub fault: Option<String>,
}

pub(crate) struct Inner {
    config: CellConfig,
    shared: Arc<Shared>,
    slots: RwLock<BTreeMap<RangeId, Slot>>,
    /// Ranges whose rows do not load: named, not served.
    broken: Mutex<BTreeMap<RangeId, String>>,
    born: Notify,
    births: tokio::sync::Mutex<()>,
    arrivals: Mutex<BTreeMap<RangeId, arrivals::Arrival>>,
    /// Held while replicas without a leader ask for their ranges.
    asking: tokio::sync::Mutex<()>,
    sender: LateSender,
    range_ids: tokio::sync::Mutex<std::ops::Range<u64>>,
    /// What the last look for old versions found in a range.
    collected: Mutex<BTreeMap<RangeId, collect::Looked>>,
    to_publish: Mutex<BTreeSet<RangeId>>,
    publish_now: Notify,
    closing: closing::Closing,
    homes: travel::Homes,
    program_turns: Arc<Semaphore>,
    disk_level: Mutex<DiskLevel>,
    disk_free_bytes: AtomicU64,
    disk_used_bytes: AtomicU64,
    last_restart_cause: Mutex<Option<String>>,
    may_sleep: AtomicBool,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

/// All replicas of one store.
#[derive(Clone)]
pub struct Cell {
    inner: Arc<Inner>,
}

impl Cell {
    /// Starts the replicas that the store has. A range whose rows are corrupt is named in `ranges` and not served.
    ///
    /// # Errors
    /// The store failed.
    pub fn start(mut config: CellConfig) -> BoxFuture<'static, Result<Cell, CellError>> {
        Box::pin(async move {
            let state = config.state.clone();
            config.state =
                Arc::new(config.blocking.run(move || crate::paged::PagedStore::open(state)).await?);

            let mut shared = Shared::new(
                config.store_id,
                config.state.clone(),
                config.log.clone(),
                config.clock.clone(),
                config.peers.clone(),
                config.seed,
                config.blocking,
            )?;
            shared.raft_config = config.raft.clone();
            let inner = Arc::new(Inner {
                shared: Arc::new(shared),
                slots: RwLock::default(),
                broken: Mutex::default(),
                born: Notify::new(),
                births: tokio::sync::Mutex::default(),
                arrivals: Mutex::default(),
                asking: tokio::sync::Mutex::default(),
                sender: config.sender.clone(),
                range_ids: tokio::sync::Mutex::new(0..0),
                collected: Mutex::default(),
                to_publish: Mutex::default(),
                publish_now: Notify::new(),
                closing: closing::Closing::default(),
                homes: travel::Homes::default(),
                program_turns: Arc::new(Semaphore::new(config.program_limits.turns_max)),
                disk_level: Mutex::default(),
                disk_free_bytes: AtomicU64::new(u64::MAX),
                disk_used_bytes: AtomicU64::new(0),
                last_restart_cause: Mutex::default(),
                may_sleep: AtomicBool::new(false),
                tasks: Mutex::default(),
                config,
            });
            let host: Weak<dyn Host> = Arc::downgrade(&(inner.clone() as Arc<dyn Host>));
            inner.shared.host.set(host).map_err(|_| StoreError::Refused("started twice".to_owned()))?;
            let state = inner.config.state.clone();
            for removed in inner.config.blocking.run(move || install::recover(&*state)).await? {
                write_synced(&inner.config.log, removed, vec![LogChange::Remove]).await?;
            }
            for range in LocalState::list(&*inner.config.state)? {
                if let Err(e) = inner.load(range).await {
                    tracing::error!(%range, store = %inner.config.store_id, "range is not served: {e}");
                    inner.broken.lock().insert(range, e.to_string());
                }
            }
            inner.look_at_clock();
            let tasks = [
                txn::watch::spawn("maintain", maintain::run(Arc::downgrade(&inner))),
                txn::watch::spawn("persist", persist::run(Arc::downgrade(&inner))),
                txn::watch::spawn("publish", publish::run(Arc::downgrade(&inner))),
                txn::watch::spawn("collect", collect::run(Arc::downgrade(&inner))),
                txn::watch::spawn("closing", closing::run(Arc::downgrade(&inner))),
                txn::watch::spawn("roll call", roll_call::run(Arc::downgrade(&inner))),
            ];
            inner.tasks.lock().push(txn::watch::spawn("reserve", reserve::run(Arc::downgrade(&inner))));
            inner.tasks.lock().extend(tasks);
            Ok(Cell { inner })
        })
    }
    pub fn store_id(&self) -> StoreId {
        self.inner.config.store_id
    }

    /// Lets the simulator plant faults in the replicas. The first call counts.
    pub fn plant(&self, faults: Arc<Faults>) {
        self.inner.shared.faults.get_or_init(|| faults);
    }

    /// How this cell reaches other ranges: for range ids, meta rows and requests that it routes itself.
    pub fn set_sender(&self, sender: Arc<dyn Sender>) {
        self.inner.sender.set(sender);
        self.inner.publish_now.notify_one();
    }
    /// Makes this store's replica of a new range, seeded as a split's right half is; the first replica of the descriptor
    /// leads first. To be called on every member. Idempotent by range id.
    ///
    /// # Errors
    /// See [`CellError`].
    pub fn create_range(&self, descriptor: RangeDescriptor) -> BoxFuture<'_, Result<(), CellError>> {
        Box::pin(async move {
            // It goes on without its caller. Rows and a log without a replica would be found by nobody until a restart.
            let (inner, range) = (self.inner.clone(), descriptor.id());
            let created = tokio::spawn(async move { inner.create(descriptor).await }).await;
            created.map_err(|error| CellError::Start { range, why: error.to_string() })?
        })
    }
    pub async fn handle_batch(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        self.inner.clone().handle(batch).await
    }
    /// The state of every replica, in order of range ids.
    pub fn ranges(&self) -> Vec<RangeStatus> {
        self.inner.ranges()
    }
    /// Ranges whose rows do not load, and why.
    pub fn broken_ranges(&self) -> BTreeMap<RangeId, String> {
        self.inner.broken.lock().clone()
    }
    pub fn counters(&self) -> &Counters {
        &self.inner.shared.counters
    }
    pub fn network_counters(&self) -> &network::NetworkCounters {
        &self.inner.shared.network_counters
    }
    /// The replica of a range, if it is here.
    pub fn replica(&self, range: RangeId) -> Option<Arc<Replica>> {
        self.inner.slot(range).map(|s| s.replica)
    }

    /// All replicas, in order of range ids.
    pub fn replicas(&self) -> Vec<Arc<Replica>> {
        self.inner.slots.read().values().map(|slot| slot.replica.clone()).collect()
    }

    /// For how long the past can be read.
    pub fn collect_after(&self) -> Duration {
        self.inner.config.collect_after
    }

    /// Makes the state durable, records it and truncates logs, now.
    ///
    /// # Errors
    /// A store failed; the cell must stop.
    pub async fn persist(&self) -> Result<(), StoreError> {
        persist::once(&self.inner).await
    }
    /// Collects old versions of the ranges that this cell leads, now.
    ///
    /// # Errors
    /// A range does not answer.
    pub async fn collect_versions(&self) -> Result<(), KvError> {
        for slot in self.inner.slots().into_iter().filter(|s| s.replica.is_in_charge()) {
            self.inner.collect_versions(&slot, self.inner.oldest_held().await?).await?;
        }
        Ok(())
    }
    pub fn disk(&self) -> DiskStatus {
        self.inner.disk()
    }
    /// Tells which other stores refuse writes, and why: ranges that lie on one take none here either.
    pub fn note_full_stores(&self, others: BTreeMap<StoreId, String>) {
        self.inner.note_full(others);
    }
    /// Whether every replica that has not stopped knows its leader and has applied what that one says is committed.
    pub fn has_caught_up(&self) -> bool {
        // Nobody counts on those that only read, and the leaders of theirs may be down with a whole region.
        let is_ready = |r: &Arc<Replica>| r.fault().is_some() || !r.votes() || r.has_caught_up();
        // The maker of a range may die after seeding one replica. That one holds no data and never gets a leader.
        let is_orphan =
            |r: &Arc<Replica>| r.lease().sequence == 0 && r.silent_for() >= retire::FORGOTTEN_AFTER;
        self.inner.slots().iter().all(|s| is_ready(&s.replica) || is_orphan(&s.replica))
    }
}

impl Inner {
    pub(crate) fn slot(&self, range: RangeId) -> Option<Slot> {
        self.slots.read().get(&range).cloned()
    }
    pub(crate) fn slots(&self) -> Vec<Slot> {
        self.slots.read().values().cloned().collect()
    }
    pub(crate) fn sender(&self) -> Option<Arc<dyn Sender>> {
        self.sender.get()
    }
    fn is_stopping(&self) -> bool {
        *self.shared.stopping.borrow()
    }
    async fn load(&self, range: RangeId) -> Result<(), CellError> {
        let local = LocalState::load(&*self.config.state, range)?
            .ok_or_else(|| StoreError::Corrupt(format!("range {range} has no descriptor")))?;
        let held_here = local.lease.lease.store_id == self.config.store_id.0;
        let replica = self.begin(local, Concurrency::new(), false).await?;
        if held_here && let Some(raft) = replica.raft() {
            // Who held the last lease asks first, so that a restart does not wait for a timer.
            drop(raft.trigger().elect(true).await);
        }
        Ok(())
    }
    /// Starts the replica of rows that are durable.
    async fn begin(
        &self,
        local: LocalState,
        concurrency: Arc<Concurrency>,
        granted: bool,
    ) -> Result<Arc<Replica>, CellError> {
        let (range, seed) = (local.range_id(), local.seed);
        let replica = Replica::open(self.shared.clone(), local, concurrency.clone())?;
        if granted {
            replica.grant_inherited();
        }
        replica.start(seed).await.map_err(|e| CellError::Start { range, why: e.to_string() })?;
        let evaluator = (self.config.evaluator)(replica.clone(), concurrency);
        self.slots.write().insert(range, Slot { replica: replica.clone(), evaluator });
        self.shared.woken.lock().insert(range);
        self.born.notify_waiters();
        Ok(replica)
    }
    async fn create(&self, descriptor: RangeDescriptor) -> Result<(), CellError> {
        let (range, store) = (descriptor.id(), self.config.store_id);
        let _one = self.births.lock().await;
        if self.is_stopping() {
            return Err(CellError::Start { range, why: "the cell is stopping".to_owned() });
        }
        if let Some(slot) = self.slot(range) {
            let same = slot.replica.descriptor().replicas == descriptor.replicas;
            return if same { Ok(()) } else { Err(CellError::Exists(range)) };
        }
        let me = descriptor.replica_on(store).ok_or(CellError::NotMember { range, store })?;
        if let Some(t) = state::tombstone(&*self.config.state, range)?
            && me.replica_id < t.next_replica_id
        {
            return Err(CellError::Removed { range, next: t.next_replica_id });
        }
        for slot in self.slots() {
            let other = slot.replica.descriptor();
            if other.span.overlaps(&descriptor.span) {
                return Err(CellError::Overlap { range, other: other.id() });
            }
        }
        let leader = descriptor.replicas.first().map_or(ReplicaId(0), |r| r.replica());
        let leads = me.replica() == leader;
        let local = LocalState::new(descriptor, leader, LeaseState::default(), Timestamp::ZERO, 0);
        let mut rows = WriteBatch::default();
        local.put(&mut rows);
        let state = self.config.state.clone();
        self.config.blocking.run(move || state.write(&[&rows])).await?;
        Host::persist(self).await?;
        let replica = self.begin(local, Concurrency::new(), false).await?;
        if leads {
            self.campaign(replica);
        }
        Ok(())
    }
    /// Asks for votes until the group has a leader: its other replicas may be born a little later.
    fn campaign(&self, replica: Arc<Replica>) {
        const TRIES_MAX: u32 = 40;
        const EVERY: Duration = Duration::from_millis(50);
        let mut stopping = self.shared.stopping.subscribe();
        tokio::spawn(async move {
            for attempt in 0..TRIES_MAX {
                let Some(raft) = replica.raft() else { return };
                if raft.current_leader().await.is_some() {
                    return;
                }
                // Once without pre-vote: no other can lead yet.
                if raft.trigger().elect(attempt > 0).await.is_err() {
                    return;
                }
                let stopped = tokio::time::timeout(EVERY, stopping.wait_for(|s| *s)).await.is_ok();
                if stopped {
                    return;
                }
            }
        });
    }

    async fn handle(self: Arc<Self>, mut batch: BatchRequest) -> Result<BatchReply, KvError> {
        if self.is_stopping() {
            return Err(KvError::NotServing(Message::new(format!("{} is stopping", self.config.store_id))));
        }
        if txn::clock::asks_for_time(&batch) {
            return Ok(self.config.clock.tell_time());
        }
        self.check_clock(&batch)?;
        if batch.header.range_id == 0 {
            return self.serve_outsider(batch).await;
        }
        let range = RangeId(batch.header.range_id);
        let Some(slot) = self.slot(range) else {
            if let Some(fault) = self.broken.lock().get(&range) {
                return Err(KvError::NotServing(Message::new(fault.clone())));
            }
            let store_id = self.config.store_id.0;
            return Err(KvError::RangeNotFound(RangeNotFound { range_id: range.0, store_id }));
        };
        if let Some(fault) = slot.replica.fault() {
            return Err(KvError::NotServing(Message::new(fault)));
        }
        let run = self.start_program(&mut batch)?;
        if !batch.iter().any(Request::is_admin) {
            self.check_travel(&batch).await?;
            let columns = batch.header.columns.clone().filter(|_| batch.header.shows_values());
            let reply = match run {
                Some(run) => Box::pin(self.clone().run_program(slot.clone(), batch, run)).await,
                None => slot.evaluate(batch).await,
            };
            return match reply.and_then(|reply| self.trim(reply, columns.as_ref())) {
                Err(KvError::Corrupt(m)) => {
                    // What does not read back here may do so elsewhere: this replica ends, and the others go on.
                    slot.replica.set_fault(format!("range {range}: {}", m.text));
                    Err(KvError::NotServing(m))
                }
                other => other,
            };
        }
        // A task of its own: the latches of a split are held until its fate is known, whatever becomes of the caller.
        let task = tokio::spawn(async move {
            self.fill_range_ids().await?;
            self.cut_meta_first(&slot, &batch).await?;
            slot.administer(batch).await
        });
        let stopped =
            |_| Err(KvError::Ambiguous(Message::new("the cell stopped with the request in flight")));
        task.await.unwrap_or_else(stopped)
    }
    /// Takes range ids ahead of need: a split asks for one under latches that may cover their counter.
    pub(crate) async fn fill_range_ids(&self) -> Result<(), KvError> {
        let mut ids = self.range_ids.lock().await;
        if ids.end - ids.start >= RANGE_ID_RESERVE {
            return Ok(());
        }
        let sender = self.sender.get().ok_or_else(|| KvError::unavailable("the cell cannot route yet"))?;
        let ask = Increment { key: kv::key::range_id_counter(), by: RANGE_ID_BLOCK, sequence: 0 };
        let reply = sender.send(BatchRequest::new(self.header(), [Request::Increment(ask)])).await?;
        let end = match reply.replies.first().and_then(|r| r.reply.as_ref()) {
            Some(kv::Reply::Increment(r)) => u64::try_from(r.value).ok(),
            _ => None,
        };
        let end = end.ok_or_else(|| KvError::bug("the counter of range ids gave no number"))?;
        let end = end + kv::key::RANGE_ID_FIRST;
        *ids = end - RANGE_ID_BLOCK.unsigned_abs()..end;
        Ok(())
    }
    /// A domicile's first range is cut at the end of its meta span before anywhere else.
    async fn cut_meta_first(&self, slot: &Slot, batch: &BatchRequest) -> Result<(), KvError> {
        let wanted = batch.iter().find_map(|r| match r {
            Request::AdminSplit(s) => Some(&s.key),
            _ => None,
        });
        let Some(wanted) = wanted else { return Ok(()) };
        let cut = crate::replica::split::meta_cut(&slot.replica.descriptor());
        match cut {
            Some(cut) if cut != wanted => self.split(slot, cut).await,
            _ => Ok(()),
        }
    }
    /// Cuts a range through its evaluator, which holds the latches.
    pub(crate) async fn split(&self, slot: &Slot, key: kv::Key) -> Result<(), KvError> {
        let range = slot.replica.descriptor();
        let header = Header { range_id: range.range_id, range_generation: range.generation, ..self.header() };
        slot.administer(BatchRequest::new(header, [Request::AdminSplit(AdminSplit { key })])).await.map(drop)
    }
    pub(crate) fn header(&self) -> Header {
        Header {
            version: kv::WIRE_VERSION,
            principal: kv::request::SYSTEM_PRINCIPAL.to_owned(),
            now: self.config.clock.now(),
            ..Default::default()
        }
    }
    fn ranges(&self) -> Vec<RangeStatus> {
        let status = |slot: Slot| {
            let replica = slot.replica;
            let applied = replica.applied();
            RangeStatus {
                descriptor: replica.descriptor(),
                replica_id: replica.replica_id(),
                lease: replica.lease(),
                leaseholder: replica.holds_lease(),
                raft_leader_store: replica.raft_leader_store(),
                raft_leader: replica.is_raft_leader(),
                asleep: replica.is_asleep(),
                bytes: applied.bytes,
                applied_index: applied.log_id().index,
                durable_index: replica.log().durable_index(),
                purged_index: replica.log().purged().map_or(0, |p| p.index),
                closed: replica.closed_up_to(),
                fault: replica.fault(),
            }
        };
        self.slots().into_iter().map(status).collect()
    }
    /// The group of a message, waiting a little for one that is being born.
    async fn group_of(&self, request: &RaftRequest) -> Result<Arc<Replica>, TransportError> {
        let until = tokio::time::Instant::now() + UNBORN_WAIT;
        loop {
            let born = self.born.notified();
            tokio::pin!(born);
            born.as_mut().enable();
            if let Some(found) = self.find_group(request)? {
                return Ok(found);
            }
            if self.is_stopping() || tokio::time::timeout_at(until, born).await.is_err() {
                return Err(TransportError::Refused(format!(
                    "range {} has no replica on {}",
                    request.range_id, self.config.store_id
                )));
            }
        }
    }
    /// Answers a leader whose messages are refused. A replica that is being born is not absent, nor is one that does not load:
    /// it has voted.
    fn says_if_present(&self, request: &RaftRequest) -> Result<Bytes, TransportError> {
        if self.is_stopping() {
            return Err(TransportError::Refused("the cell is stopping".to_owned()));
        }
        let present = match self.slot(request.range_id) {
            Some(slot) => slot.replica.replica_id() >= request.to_replica,
            None => LocalState::exists(&*self.config.state, request.range_id)
                .map_err(|e| TransportError::Refused(e.to_string()))?,
        };
        Ok(Bytes::copy_from_slice(&[u8::from(present)]))
    }
    fn find_group(&self, request: &RaftRequest) -> Result<Option<Arc<Replica>>, TransportError> {
        let Some(slot) = self.slot(request.range_id) else { return Ok(None) };
        if slot.replica.replica_id() != request.to_replica {
            return Err(TransportError::Refused(format!(
                "range {} has {} on {}, not {}",
                request.range_id,
                slot.replica.replica_id(),
                self.config.store_id,
                request.to_replica
            )));
        }
        if let Some(fault) = slot.replica.fault() {
            return Err(TransportError::Refused(fault));
        }
        Ok(Some(slot.replica))
    }
}

fn deliver(
    replica: &Arc<Replica>,
    request: RaftRequest,
) -> BoxFuture<'static, Result<Bytes, TransportError>> {
    if request.kind == kind::APPEND {
        replica.hear_leader();
    }
    match (request.kind, replica.raft()) {
        (kind::PURGE, _) => Box::pin(std::future::ready(replica.control(request.kind, &request.payload))),
        _ if replica.is_group_silent() => {
            Box::pin(async { Err(TransportError::Refused("the replica waits for its disk".to_owned())) })
        }
        (kind::SLEEP, _) => {
            let at =
                codec::decode_log_id(&request.payload).map_err(|e| TransportError::Refused(e.to_string()));
            let followed = at.map(|at| replica.follow_to_sleep(at));
            Box::pin(std::future::ready(followed.map(|()| Bytes::new())))
        }
        (kind::WAKE, _) => Box::pin(replica.clone().told_to_wake()),
        (_, Some(raft)) => network::receive(raft, request.kind, request.payload),
        (_, None) => Box::pin(replica.clone().wake_for_message(request)),
    }
}

impl RaftHandler for Cell {
    fn handle(&self, request: RaftRequest) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let inner = self.inner.clone();
        match request.kind {
            kind::PRESENT => return Box::pin(std::future::ready(inner.says_if_present(&request))),
            kind::SNAPSHOT => return Box::pin(inner.take_part(request)),
            kind::REMOVED => return Box::pin(inner.told_to_retire(request.range_id, request.payload)),
            kind::CLOSED => return Box::pin(std::future::ready(inner.take_closed(request.payload))),
            kind::PAST_READ => return Box::pin(std::future::ready(inner.take_past_reads(request.payload))),
            kind::ROLL_CALL => return Box::pin(std::future::ready(inner.answer_roll_call(request.payload))),
            _ => {}
        }
        // What is known is delivered before this returns, which keeps the order of the connection.
        match self.inner.find_group(&request) {
            Ok(Some(replica)) => deliver(&replica, request),
            Err(e) => Box::pin(async move { Err(e) }),
            Ok(None) => {
                let inner = self.inner.clone();
                Box::pin(async move {
                    let replica = inner.group_of(&request).await?;
                    drop(inner);
                    deliver(&replica, request).await
                })
            }
        }
    }
}

impl KvHandler for Cell {
    fn handle(&self, batch: BatchRequest) -> BoxFuture<'static, Result<BatchReply, KvError>> {
        Box::pin(self.inner.clone().handle(batch))
    }
}

impl Host for Inner {
    fn born(
        &self,
        local: LocalState,
        concurrency: Arc<Concurrency>,
        lead: bool,
        granted: bool,
    ) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            if self.is_stopping() || self.slot(local.range_id()).is_some() {
                return Ok(()); // the rows are durable: the next start makes the replica
            }
            let replica = self.begin(local, concurrency, granted).await.map_err(io::Error::other)?;
            if granted {
                self.publish(replica.range_id());
            }
            if lead {
                self.campaign(replica);
            }
            Ok(())
        })
    }
    fn range_id(&self) -> BoxFuture<'_, Result<RangeId, KvError>> {
        Box::pin(async move {
            let none = || KvError::unavailable("too many splits at once: no range id is left");
            self.range_ids.try_lock().map_err(|_| none())?.next().map(RangeId).ok_or_else(none)
        })
    }
    fn persist(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        let state = self.config.state.clone();
        self.shared.counters.persists.fetch_add(1, Ordering::Relaxed);
        Box::pin(self.config.blocking.run(move || state.persist()))
    }
    fn install(&self, range: RangeId, before: kv::Span) -> BoxFuture<'_, Result<LocalState, StoreError>> {
        Box::pin(self.install_staged(range, Some(before)))
    }
    fn publish(&self, range: RangeId) {
        self.to_publish.lock().insert(range);
        self.publish_now.notify_one();
    }
    fn close(&self, range: RangeId) {
        self.closing.begin(range);
    }
}
