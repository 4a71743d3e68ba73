//! The cell: all replicas of one store, and what keeps them going.
//!
//! ```text
//! KvHandler::handle ---> replica's executor              maintain: leases, leadership, splits, signs of life
//! RaftHandler::handle -> replica's group                 persist:  durable index, log truncation
//!                        (held 50 ms for one not born)   publish:  meta rows as hints
//!                                                        closing:  closed timestamps where nobody writes
//!                                                        collect:  old versions, and what dead coordinators have left
//!                                                        remains:  where they have left nothing
//!                                                        reserve:  room on the disk, and its backlog
//!                                                        restart:  replicas that an assertion has stopped
//! range not named       -> outsiders                     arrivals: snapshots that come in
//!                                                        retire:   replicas that are no members any more
//!                                                        stop:     leases given away, then the end
//! a busy process        -> admit, before all else
//! reads from elsewhere  -> travel, before the executor
//! scans with a program  -> programs, around the executor
//! reads of an index     -> prefetch, behind the executor
//! blocks for ANALYZE    -> boundaries, behind the executor
//! scans of columns      -> column_reads                  columnar: builds the copies
//! staged commits        -> tallies, behind the executor
//! faults on request     -> injection                     rebuild, scrub, quarantine: damaged replicas
//! meridian cell repair  -> repair, surviving_ids         forward:  for who cannot reach the leaseholder
//! meridian cell compare -> comparison                    lost_commits: the check before a replica is retired
//! a wrong clock         -> fence                         idle, roll_call: ranges that sleep
//! orders to reshape     -> orders: loads, merges         absorbed: replicas that a merge has ended
//! a dropped table       -> orders: clear                 reclaim:  frees the space of cleared spans
//! a residency report    -> audit                         quiet:    fewer looks while nothing happens
//! PURGE DATABASE        -> purge
//! ```

mod absorbed;
mod admit;
mod arrivals;
mod audit;
mod tallies;
mod prefetch;
mod boundaries;
mod batches;
mod births;
mod closing;
mod remains;
pub mod collect;
mod column_reads;
mod columnar;
mod comparison;
mod config;
pub mod counts;
mod fence;
mod forward;
mod idle;
mod injection;
mod quiet;
mod split_sizes;
mod large_ranges;
mod loads;
mod lost_commits;
mod merges;
mod clear;
mod reclaim;
mod orders;
pub mod maintain;
mod messages;
mod outsiders;
pub mod persist;
mod programs;
pub mod publish;
mod purge;
mod quarantine;
mod rebuild;
mod repair;
pub mod reserve;
mod restart;
mod retire;
mod roll_call;
pub mod scrub;
mod slot;
mod stop;
mod surviving_ids;
mod travel;

pub use crate::blocking::Blocking;
pub use comparison::{COMPARISON_TIME_MAX, describe_comparison};
pub use config::{CellConfig, DISK_RESERVE_BYTES, Evaluate, LateSender, MakeEvaluator, executors};
pub use injection::FAULT_MAX;
pub use loads::MergeLimits;
pub use merges::MERGE_AFTER;
pub use programs::ProgramLimits;
pub use purge::PurgeStep;
pub use quarantine::QuarantinedRow;
pub use slot::RangeStatus;
pub(crate) use slot::Slot;
pub use split_sizes::SplitSizes;
pub use surviving_ids::SurvivingIds;

use crate::{
    concurrency::Concurrency,
    dead::{self, ScanCounters, WatchedStore},
    execute::Faults,
    injected::{CutPeers, FaultyLog},
    raft::{log::write_synced, memory::LogMemory, network},
    replica::{
        Absorbed, Counters, Host, Replica, Shared, install,
        state::{self, LocalState},
    },
    seam::{LogChange, StoreError},
};
use futures::future::BoxFuture;
use kv::{BatchReply, BatchRequest, KvError, RangeDescriptor, RangeId, StoreId, request::Header};
use kv_client::Sender;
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
use tokio::{sync::Notify, task::JoinHandle};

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

pub(crate) struct Inner {
    config: CellConfig,
    shared: Arc<Shared>,
    dead_spans: Arc<dead::Registry>,
    slots: RwLock<BTreeMap<RangeId, Slot>>,
    range_starts: prefetch::RangeStarts,
    /// Ranges whose rows do not load: named, not served.
    broken: Mutex<BTreeMap<RangeId, String>>,
    damage: rebuild::Damage,
    born: Notify,
    births: tokio::sync::Mutex<()>,
    claims: absorbed::Claims,
    /// Frozen ranges whose merges are being looked into.
    thawing: Mutex<BTreeSet<RangeId>>,
    arrivals: Mutex<BTreeMap<RangeId, arrivals::Arrival>>,
    /// Held while replicas without a leader ask for their ranges.
    asking: tokio::sync::Mutex<()>,
    sender: LateSender,
    range_ids: tokio::sync::Mutex<std::ops::Range<u64>>,
    /// What the last look for old versions found in a range.
    collected: Mutex<BTreeMap<RangeId, collect::Looked>>,
    purges: purge::Purges,
    /// Held while the rows of cleared spans are removed.
    reclaiming: tokio::sync::Mutex<()>,
    to_publish: Mutex<BTreeSet<RangeId>>,
    publish_now: Notify,
    closing: closing::Closing,
    homes: travel::Homes,
    program_turns: runtime::Turns,
    columnar: Option<columnar::Columnar>,
    tallies: tallies::Tallies,
    queueing: Mutex<crate::load::Queueing>,
    figures: std::sync::OnceLock<kv::figures::FigureSource>,
    disk_level: Mutex<DiskLevel>,
    disk_level_changed: tokio::sync::Notify,
    disk_free_bytes: AtomicU64,
    disk_used_bytes: AtomicU64,
    last_restart_cause: Mutex<Option<String>>,
    may_sleep: AtomicBool,
    may_reshape: AtomicBool,
    /// See `Cell::follow_epoch`.
    is_epoch_pending: AtomicBool,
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
            let paged = config.blocking.run(move || crate::paged::PagedStore::open(state)).await?;
            let dead_spans = dead::Registry::new(config.dead_limits);
            config.state = Arc::new(WatchedStore::new(Arc::new(paged), dead_spans.clone()));

            if let Some(faults) = config.injected.clone() {
                config.log = Arc::new(FaultyLog::new(config.log.clone(), faults.clone()));
                config.peers = Arc::new(CutPeers { peers: config.peers.clone(), faults });
            }
            let mut shared = Shared::new(
                config.store_id,
                config.state.clone(),
                config.log.clone(),
                config.clock.clone(),
                config.peers.clone(),
                config.seed,
                config.blocking,
            )?;
            shared.row_format = config.travel.clone();
            shared.injected = config.injected.clone();
            shared.log_memory = Arc::new(LogMemory::new(config.log_memory_bytes));
            shared.skipped.0.clone_from(&config.skipped_commands);
            shared.apply_task_entries_min = config.apply_task_entries_min;
            shared.snapshot_bytes_per_second = config.snapshot_bytes_per_second;
            let inner = Arc::new(Inner {
                shared: Arc::new(shared),
                dead_spans,
                slots: RwLock::default(),
                range_starts: prefetch::RangeStarts::default(),
                broken: Mutex::default(),
                damage: rebuild::Damage::default(),
                born: Notify::new(),
                births: tokio::sync::Mutex::default(),
                claims: absorbed::Claims::default(),
                thawing: Mutex::default(),
                arrivals: Mutex::default(),
                asking: tokio::sync::Mutex::default(),
                sender: config.sender.clone(),
                range_ids: tokio::sync::Mutex::new(0..0),
                collected: Mutex::default(),
                purges: purge::Purges::default(),
                reclaiming: tokio::sync::Mutex::default(),
                to_publish: Mutex::default(),
                publish_now: Notify::new(),
                closing: closing::Closing::default(),
                homes: travel::Homes::default(),
                program_turns: runtime::Turns::default(),
                columnar: config.columnar.clone().map(columnar::Columnar::new),
                tallies: tallies::Tallies::default(),
                queueing: Mutex::default(),
                figures: Default::default(),
                disk_level: Mutex::default(),
                disk_level_changed: tokio::sync::Notify::new(),
                disk_free_bytes: AtomicU64::new(u64::MAX),
                disk_used_bytes: AtomicU64::new(0),
                last_restart_cause: Mutex::default(),
                may_sleep: AtomicBool::new(false),
                may_reshape: AtomicBool::new(false),
                is_epoch_pending: AtomicBool::new(false),
                tasks: Mutex::default(),
                config,
            });
            let host: Weak<dyn Host> = Arc::downgrade(&(inner.clone() as Arc<dyn Host>));
            inner.shared.host.set(host).map_err(|_| StoreError::Refused("started twice".to_owned()))?;
            let state = inner.config.state.clone();
            for removed in inner.config.blocking.run(move || install::recover(&*state)).await? {
                write_synced(&inner.config.log, removed, vec![LogChange::Remove]).await?;
                if let Some(span) = install::uncleared(&*inner.config.state, removed)? {
                    inner.note_uncleared(removed, span, "they did not read back at the start");
                }
            }
            inner.remove_logs_of_absorbed().await?;
            for range in LocalState::list(&*inner.config.state)? {
                if let Err(e) = inner.load(range).await {
                    tracing::error!(%range, store = %inner.config.store_id, "range is not served: {e}");
                    inner.broken.lock().insert(range, e.to_string());
                    if let Ok(Some(stored)) = state::descriptor(&*inner.config.state, range) {
                        inner.shared.unstarted.lock().insert(range, stored.span);
                    }
                }
            }
            inner.report_unloaded();

            // A range that had elected this cell earlier would have waited until all others were loaded.
            for slot in inner.slots() {
                slot.replica.elect_if_last_holder().await;
            }
            inner.look_at_clock();
            let tasks = [
                runtime::watch::spawn("maintain", maintain::run(Arc::downgrade(&inner))),
                runtime::watch::spawn("persist", persist::run(Arc::downgrade(&inner))),
                runtime::watch::spawn("publish", publish::run(Arc::downgrade(&inner))),
                runtime::watch::spawn("collect", collect::run(Arc::downgrade(&inner))),
                runtime::watch::spawn("reclaim", reclaim::run(Arc::downgrade(&inner))),
                runtime::watch::spawn("closing", closing::run(Arc::downgrade(&inner))),
                runtime::watch::spawn("roll call", roll_call::run(Arc::downgrade(&inner))),
                runtime::watch::spawn("scrub", scrub::run(Arc::downgrade(&inner))),
            ];
            inner.tasks.lock().push(runtime::watch::spawn("reserve", reserve::run(Arc::downgrade(&inner))));
            inner.tasks.lock().extend(tasks);
            if inner.columnar.is_some() {
                inner
                    .tasks
                    .lock()
                    .push(runtime::watch::spawn("columnar", columnar::run(Arc::downgrade(&inner))));
            }
            Ok(Cell { inner })
        })
    }
    pub fn store_id(&self) -> StoreId {
        self.inner.config.store_id
    }

    /// Lets the simulator plant faults in the replicas. The first call counts.
    pub fn plant(&self, faults: Arc<Faults>) {
        self.inner.dead_spans.plant(faults.clone());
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
    pub fn scan_counters(&self) -> &ScanCounters {
        self.inner.dead_spans.counters()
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

    /// The replicas that do not sleep, which includes those that have stopped.
    pub fn awake_replicas(&self) -> Vec<Arc<Replica>> {
        self.inner.awake_slots().into_iter().map(|slot| slot.replica).collect()
    }

    pub fn replica_count(&self) -> usize {
        self.inner.slots.read().len()
    }

    /// The estimated size of all replicas.
    pub fn replica_bytes(&self) -> u64 {
        let slots = self.inner.slots.read();
        slots
            .values()
            .filter(|slot| !slot.replica.is_witness())
            .map(|slot| slot.replica.applied().bytes)
            .sum()
    }

    pub fn changes_max(&self) -> usize {
        self.inner.config.changes_max
    }

    pub fn snapshot_bytes_per_second(&self) -> u64 {
        self.inner.config.snapshot_bytes_per_second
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
            self.inner.collect_versions(&slot, &self.inner.held().await?).await?;
        }
        Ok(())
    }

    /// Ends when the level of the disk has changed since the last call ended. For one caller.
    pub async fn disk_level_changed(&self) {
        self.inner.disk_level_changed.notified().await;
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
            self.inherit_last_look(&replica.descriptor());
            if granted {
                self.publish(replica.range_id());
            }
            if lead {
                self.campaign(replica);
            }
            Ok(())
        })
    }
    fn evaluate_own(&self, range: RangeId, request: kv::Request) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let batch = BatchRequest::new(Header { range_id: range.0, ..self.header() }, [request]);
            if let Some(slot) = self.slot(range)
                && let Err(error) | Ok(Err(error)) =
                    slot.replica.guarded(slot.evaluator.evaluate(batch)).await
            {
                tracing::debug!(%range, %error, "a replica's own request has failed");
            }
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
    fn install(
        &self,
        range: RangeId,
        before: kv::Span,
        absorbed: Option<RangeId>,
    ) -> BoxFuture<'_, Result<LocalState, StoreError>> {
        Box::pin(self.install_staged(range, Some(before), absorbed))
    }
    fn stop_frozen(&self, right: RangeDescriptor) -> BoxFuture<'_, Result<Absorbed, StoreError>> {
        Box::pin(self.stop_for_merge(right))
    }
    fn stop_overlapped(&self, range: RangeId) -> BoxFuture<'_, Result<Option<Absorbed>, StoreError>> {
        Box::pin(self.stop_for_snapshot(range))
    }
    fn forget(&self, left: RangeId, right: Absorbed) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(self.forget_absorbed(left, right))
    }
    fn publish(&self, range: RangeId) {
        self.to_publish.lock().insert(range);
        self.publish_now.notify_one();
    }
    fn close(&self, range: RangeId) {
        self.closing.begin(range);
    }
}
