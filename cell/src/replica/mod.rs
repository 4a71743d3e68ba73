//! One replica of one range: its applied state, its lease, its proposals, and its Raft group.
//!
//! ```text
//! executor --check_lease, propose--> Replica --raft.write--> group --apply--> Replica::apply --write--> StateStore
//!                                       |                                        |
//!                                       '---- waits for its (sequence, index) <--'
//! ```
//! A lease is usable only if this process asked for it or was given it after its start (`granted`); a restarted process
//! never uses one from before.

pub mod apply;
mod backlog;
mod blocks;
mod clear;
mod closed;
pub mod control;
pub(crate) mod digest;
mod fault;
mod handover;
mod sequences;
pub(crate) mod history;
pub mod install;
pub mod invariants;
mod large_runs;
mod missed;
mod next_run;
pub mod lease;
mod quorum;
pub mod members;
mod merge;
pub mod proposals;
pub mod propose;
mod quarantine;
pub mod range_replica;
mod renewal;
mod repair;
pub(crate) mod skip;
mod runs;
mod sleep;
pub mod snapshot;
pub mod split;
mod stall;
pub mod state;
mod tenure;
mod unreadable;
mod wake;
mod witness;

use crate::{
    blocking::{Blocking, StateWriter},
    concurrency::Concurrency,
    injected::InjectedFaults,
    load::{Meter, TaskLoads},
    raft::{
        self, Raft, WatchReceiver,
        bundles::Outbox,
        log::GroupLog,
        machine::Alive,
        memory::LogMemory,
        network::{Network, NetworkCounters, SnapshotSource},
        pace::{CellPace, Pace},
    },
    seam::{LogStore, StateStore, StoreError},
    trail::{Trail, Trails},
    transport::PeerTransport,
};
use apply::Applying;
use closed::Announced;
use fault::Fault;
use futures::future::BoxFuture;
use kv::{
    KvError, Lease, RangeDescriptor, RangeId, ReplicaId, Span, StoreId, Timestamp,
    error::{Message, NotLeaseholder},
};
use parking_lot::{Mutex, RwLock};
use proposals::Proposals;
use state::{AppliedState, LocalState};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::sync::watch;

/// Length of an expiration lease. That of a range in constant use is shorter (`tenure`).
pub const LEASE: Duration = Duration::from_secs(3);

/// What all replicas of a cell share.
pub struct Shared {
    pub store_id: StoreId,
    pub state: Arc<dyn StateStore>,
    pub log: Arc<dyn LogStore>,
    pub clock: Arc<runtime::Clock>,
    pub network_counters: Arc<NetworkCounters>,
    pub(crate) outbox: Arc<Outbox>,
    pub counters: Counters,
    /// Leases that start up to the greatest clock offset after it may be from before this process: they are not used.
    pub process_start: runtime::clock::Moment,
    /// Stores whose disk reserve is met, with what to say: ranges that lie on them take no data.
    pub full: RwLock<BTreeMap<StoreId, String>>,
    /// What the state store is behind with, as of the last look: leaseholders here take no new rows meanwhile.
    pub backlog: RwLock<Option<String>>,
    /// The cell gives its leases away and takes none.
    pub leaving: AtomicBool,
    /// See `Cell::allow_lock_handover`.
    pub(crate) may_hand_over_locks: AtomicBool,
    /// Whether all cells can compare the data and the histories of replicas.
    pub(crate) may_verify_replicas: AtomicBool,
    /// See `Cell::allow_shared_heartbeats`.
    pub(crate) may_share_heartbeats: AtomicBool,
    /// Set when the cell stops.
    pub stopping: watch::Sender<bool>,
    /// Snapshots are sent one at a time.
    pub sending: tokio::sync::Mutex<()>,
    pub(crate) snapshot_bytes_per_second: u64,
    pub(crate) apply_task_entries_min: u64,
    pub host: OnceLock<std::sync::Weak<dyn Host>>,
    /// Set by the simulator only.
    pub faults: OnceLock<Arc<crate::faults::Faults>>,
    /// See `RangeReplica::row_format`.
    pub(crate) row_format: Option<Arc<dyn kv::travel::TravelPolicy>>,
    pub(crate) large_values: crate::large::LargeValues,
    pub(crate) injected: Option<Arc<InjectedFaults>>,
    pub(crate) skipped: skip::SkippedCommands,
    /// A replica has fallen asleep since the last roll call.
    pub(crate) has_new_sleepers: AtomicBool,
    /// All replicas that are awake, and those that have fallen asleep or gone since the last maintenance.
    /// Nothing derives it: code that sleeps or wakes a replica must keep it and `has_new_sleepers` in step.
    pub(crate) woken: Mutex<BTreeSet<RangeId>>,
    pub(crate) activity: watch::Sender<Activity>,
    /// The spans of ranges that have rows here and no running replica: right halves until they start, and ranges that failed to start.
    /// No other range may come there, because their logs may still write or split anywhere in them.
    pub(crate) unstarted: Mutex<BTreeMap<RangeId, Span>>,
    /// Spans in which a read has failed, and whose files the scrub has yet to check. Only the first of a series of failures adds one.
    pub(crate) unchecked_spans: Mutex<Vec<Span>>,
    pub(crate) quarantine: quarantine::Quarantine,
    pub(crate) trails: Arc<Trails>,
    pub(crate) log_memory: Arc<LogMemory>,
    hash_turns: Arc<tokio::sync::Semaphore>,
    probes: Arc<missed::Probes>,
    seeds: AtomicU64,
    /// Runs the Raft groups. A request may come from another runtime, whose threads compute for long.
    runtime: tokio::runtime::Handle,
    pace: Arc<CellPace>,
    blocking: Blocking,
    /// Writes runs of entries that change rows.
    row_writer: StateWriter,
    /// Writes the other runs, so that a range that is only read keeps its lease while the store holds rows back.
    lease_writer: StateWriter,
}

/// When a cell last had something to do; see `node::quiet`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Activity {
    LastAt(tokio::time::Instant),
    Quiet,
}

/// Counts for metrics, all since the process began.
#[derive(Debug, Default)]
pub struct Counters {
    pub proposals: AtomicU64,
    pub proposals_dropped: AtomicU64,
    pub proposals_retried: AtomicU64,
    pub proposals_overtaken: AtomicU64,
    pub entries_applied: AtomicU64,
    pub runs_applied: AtomicU64,
    pub leases_acquired: AtomicU64,
    pub leases_taken_over: AtomicU64,
    pub leases_extended: AtomicU64,
    pub leases_renewed: AtomicU64,
    pub leases_transferred: AtomicU64,
    pub early_elections: AtomicU64,
    pub splits: AtomicU64,
    pub splits_by_load: AtomicU64,
    pub merges: AtomicU64,
    pub merges_given_up: AtomicU64,
    pub snapshots_installed: AtomicU64,
    pub versions_collected: AtomicU64,
    /// Reads that a replica served by its closed timestamp.
    pub follower_reads_served: AtomicU64,
    /// Reads that were sent on to the leaseholder, because not enough was closed or an intent lay in the way.
    pub follower_reads_missed: AtomicU64,
    pub batches_forwarded: AtomicU64,
    pub persists: AtomicU64,
    /// Writes that were sent back because the disk was behind.
    pub writes_shed: AtomicU64,
    /// Failed assertions and panics in evaluation and apply.
    pub assertions_failed: AtomicU64,
    /// Stopped replicas that were started again from their stores.
    pub replicas_restarted: AtomicU64,
    /// Damaged replicas that were deleted after their ranges had removed them.
    pub replicas_given_up: AtomicU64,
    pub bytes_scrubbed: AtomicU64,
    pub files_damaged: AtomicU64,
    pub ranges_compared: AtomicU64,
    pub comparisons_incomplete: AtomicU64,
    pub replica_differences: AtomicU64,
    pub sleeps: AtomicU64,
    pub wakes: AtomicU64,
    pub columnar_rows_read: AtomicU64,
    /// Scans that a keeper of a copy has left to the rows.
    pub columnar_reads_declined: AtomicU64,
    pub columnar_segments_built: AtomicU64,
    /// Those whose files were missing or damaged.
    pub columnar_segments_lost: AtomicU64,
}

/// A frozen replica that was stopped to be absorbed. Nobody starts or removes it while this lives.
pub struct Absorbed {
    pub(crate) range: RangeDescriptor,
    pub(crate) _claim: tokio::sync::OwnedMutexGuard<()>,
}

/// The cell, as its replicas see it.
pub trait Host: Send + Sync {
    /// A right half was written by the apply of a split (rows synced): start its replica. Idempotent.
    fn born(
        &self,
        local: LocalState,
        concurrency: Arc<Concurrency>,
        lead: bool,
        granted: bool,
    ) -> BoxFuture<'_, io::Result<()>>;
    /// Evaluates a request that a replica sends to itself, and only logs a failure. The request does not count as use of the range.
    fn evaluate_own(&self, range: RangeId, request: kv::Request) -> BoxFuture<'_, ()>;
    /// A new range id.
    fn range_id(&self) -> BoxFuture<'_, Result<RangeId, KvError>>;
    /// Makes the state durable, off the runtime's threads where there are others.
    fn persist(&self) -> BoxFuture<'_, Result<(), StoreError>>;
    /// The range's descriptor has changed here under this replica's lease: publish it.
    fn publish(&self, range: RangeId);
    /// The past of the range is read, or its leaseholder closes ahead of time: see `node::closing`.
    fn close(&self, range: RangeId);
    /// Puts the range's staged snapshot in the place of what the replica held before, off the runtime's threads.
    fn install(
        &self,
        range: RangeId,
        before: Span,
        absorbed: Option<RangeId>,
    ) -> BoxFuture<'_, Result<LocalState, StoreError>>;
    /// Stops the replica that a merge absorbs. It fails unless that one has sound rows, and is frozen as `right` says.
    fn stop_frozen(&self, right: RangeDescriptor) -> BoxFuture<'_, Result<Absorbed, StoreError>>;
    /// Stops the frozen neighbour over which the range's staged snapshot reaches, if there is one.
    fn stop_overlapped(&self, range: RangeId) -> BoxFuture<'_, Result<Option<Absorbed>, StoreError>>;
    /// Removes what is left of a replica whose tombstone is written, and whose span `left` shows.
    fn forget(&self, left: RangeId, right: Absorbed) -> BoxFuture<'_, Result<(), StoreError>>;
}

impl Shared {
    /// # Errors
    /// The threads that write cannot be started.
    pub fn new(
        store_id: StoreId,
        state: Arc<dyn StateStore>,
        log: Arc<dyn LogStore>,
        clock: Arc<runtime::Clock>,
        transport: Arc<dyn PeerTransport>,
        seed: u64,
        blocking: Blocking,
    ) -> Result<Shared, StoreError> {
        let process_start = clock.moment();
        let network_counters = Arc::<NetworkCounters>::default();
        Ok(Shared {
            blocking,
            quarantine: quarantine::Quarantine::new(state.clone(), blocking),
            row_writer: StateWriter::start("row-writer", state.clone(), blocking)?,
            lease_writer: StateWriter::start("lease-writer", state.clone(), blocking)?,
            store_id,
            state,
            log,
            clock,
            outbox: Arc::new(Outbox::new(transport, network_counters.clone())),
            network_counters,
            counters: Counters::default(),
            process_start,
            full: RwLock::default(),
            backlog: RwLock::default(),
            leaving: AtomicBool::new(false),
            may_hand_over_locks: AtomicBool::new(false),
            may_verify_replicas: AtomicBool::new(false),
            may_share_heartbeats: AtomicBool::new(false),
            stopping: watch::Sender::new(false),
            sending: tokio::sync::Mutex::default(),
            snapshot_bytes_per_second: snapshot::BYTES_PER_SECOND,
            apply_task_entries_min: raft::machine::TASK_ENTRIES_MIN,
            host: OnceLock::new(),
            faults: OnceLock::new(),
            row_format: None,
            large_values: Default::default(),
            injected: None,
            skipped: skip::SkippedCommands::default(),
            has_new_sleepers: AtomicBool::new(false),
            woken: Mutex::default(),
            activity: watch::Sender::new(Activity::LastAt(tokio::time::Instant::now())),
            unstarted: Mutex::default(),
            unchecked_spans: Mutex::default(),
            trails: Arc::default(),
            log_memory: Arc::default(),
            hash_turns: Arc::new(tokio::sync::Semaphore::new(digest::HASHES_MAX)),
            probes: Arc::default(),
            seeds: AtomicU64::new(seed),
            runtime: tokio::runtime::Handle::current(),
            pace: Arc::default(),
        })
    }
    /// The next number of the cell's seed: randomness for one group.
    pub fn next_seed(&self) -> u64 {
        /// An odd step visits all numbers; the runtime mixes it.
        const STEP: u64 = 0x9e37_79b9_7f4a_7c15;
        self.seeds.fetch_add(STEP, Ordering::Relaxed)
    }

    /// Whether writes wait for the disk now, or are turned away because the store is behind.
    pub(crate) fn is_disk_queueing(&self) -> bool {
        self.log.is_queueing() || self.row_writer.is_queueing() || self.backlog.read().is_some()
    }

    /// Hands a replica to the maintenance of the cell.
    pub(crate) fn note_awake(&self, range: RangeId) {
        self.woken.lock().insert(range);
        self.note_activity();
    }

    /// Ends the quiet of the cell, or puts it off.
    pub(crate) fn note_activity(&self) {
        let now = Activity::LastAt(tokio::time::Instant::now());
        self.activity.send_if_modified(|activity| std::mem::replace(activity, now) == Activity::Quiet);
    }

    fn host(&self) -> Option<Arc<dyn Host>> {
        self.host.get().and_then(std::sync::Weak::upgrade)
    }
}

/// What readers look at without waiting for apply.
struct Shown {
    descriptor: Arc<RangeDescriptor>,
    lease: Arc<Lease>,
    applied: AppliedState,
    announced: Announced,
    /// The rows are being replaced or removed: nothing is read here without the lease.
    reads_ended: bool,
}

pub struct Replica {
    this: Weak<Replica>,
    pub(crate) shared: Arc<Shared>,
    range_id: RangeId,
    replica_id: ReplicaId,
    is_witness: bool,
    shown: RwLock<Shown>,
    /// Touched only by apply.
    applying: Mutex<Applying>,
    in_progress: Mutex<Option<stall::RunInProgress>>,
    backlog: backlog::Backlog,
    pub(crate) hashing: digest::Hashing,
    /// Sequence of the lease that this process may use; 0: none.
    granted: AtomicU64,
    /// Sequence of the lease that is being given over; 0: none.
    giving: AtomicU64,
    /// Starts of leases that this process asked for.
    asked: Mutex<Vec<Timestamp>>,
    acquiring: tokio::sync::Mutex<()>,
    /// Held while a new descriptor is proposed, so that it is made from the newest.
    describing: tokio::sync::Mutex<()>,
    /// Held while a span is cleared or old versions are collected. A collection may write a version again, and in a span that has
    /// just been cleared only some replicas would keep it.
    pub(crate) removing: tokio::sync::Mutex<()>,
    /// Held while the group is brought to what the descriptor says, with when absent replicas were last looked for.
    settling: tokio::sync::Mutex<Option<tokio::time::Instant>>,
    /// The next lease index; held while a proposal is handed to the group, so that indexes and log order agree.
    order: tokio::sync::Mutex<u64>,
    /// The next lease index is at least this: set by apply, which never waits for `order`.
    order_floor: AtomicU64,
    proposals: Proposals,
    /// Held while an empty command is under way to decide earlier ones.
    overtaking: Arc<tokio::sync::Mutex<()>>,
    /// Held during `create_absent_voter`.
    creating_voter: tokio::sync::Mutex<()>,
    /// The lease was asked for since the maintenance last looked.
    used: AtomicBool,
    tenure: Mutex<tenure::Tenure>,
    renewals: Mutex<renewal::Renewals>,
    /// When somebody last read the past here, without a lease or in vain.
    past_read: Mutex<Option<tokio::time::Instant>>,
    /// When closed changes were last read here.
    changes_read: Mutex<Option<tokio::time::Instant>>,
    pub(crate) trail: Trail,
    /// `node::closing` looks at the range.
    is_closing: AtomicBool,
    /// The range's domicile is GLOBAL: as leaseholder this replica closes the future.
    closes_future: AtomicBool,
    /// When the group's leader was last heard, or votes were last asked for.
    heard: Mutex<tokio::time::Instant>,
    /// When a leader's message last came.
    spoken_to: Mutex<tokio::time::Instant>,
    /// The leader says that all replicas have the log up to here.
    pub(crate) matched_everywhere: AtomicU64,
    /// The same of the voters that keep rows, silent ones included. Only a witness is told.
    matched_by_full: AtomicU64,
    concurrency: Arc<Concurrency>,
    log: GroupLog,
    network: Network,
    raft: RwLock<Option<Raft>>,
    proposer: RwLock<Option<raft::Proposer>>,
    alive: Alive,
    sleep: sleep::Sleep,
    /// The addressing rows are known to have this generation of the descriptor.
    published: Mutex<Option<u64>>,
    /// `stop` was called: its group ends, which is no fault.
    ended: AtomicBool,
    fault: RwLock<Option<Fault>>,
    read_failures: unreadable::ReadFailures,
    /// Since when the group's task owes a sign of life.
    probed: Mutex<Option<tokio::time::Instant>>,
    /// Held while the maintenance looks after election and lease.
    pub(crate) tending: tokio::sync::Mutex<()>,
    /// The size of the right half of a split that is about to take its latches.
    measured: Mutex<Option<split::Measured>>,
    pub(crate) load: Meter,
    pub(crate) task_loads: Arc<TaskLoads>,
    /// The generation of the last freeze that the maintenance has seen, and when it first did.
    frozen_since: Mutex<Option<(u64, tokio::time::Instant)>>,
    frozen_locks: Mutex<Option<handover::FrozenLocks>>,
}

impl Replica {
    /// A replica over its rows; its group is started by [`Replica::start`].
    ///
    /// # Errors
    /// The log store is corrupt, or this store has no replica by the descriptor.
    pub fn open(
        shared: Arc<Shared>,
        local: LocalState,
        concurrency: Arc<Concurrency>,
    ) -> Result<Arc<Replica>, StoreError> {
        let range_id = local.range_id();
        let replica_id = local.replica_on(shared.store_id).ok_or_else(|| {
            StoreError::Corrupt(format!("range {range_id} names no replica on {}", shared.store_id))
        })?;
        let (state, memory) = (shared.state.clone(), shared.log_memory.clone());
        let log = GroupLog::open(range_id, shared.log.clone(), state, shared.blocking, memory)?;
        let (applied, durable) = (local.applied.log_id().index, log.durable_index());
        if applied < durable {
            // The log may be purged up to there: it cannot bring this back.
            return Err(StoreError::Corrupt(format!(
                "range {range_id}: the state ends at {applied}, and was durable up to {durable}"
            )));
        }
        let network = Network {
            range_id,
            from_store: shared.store_id,
            from_replica: replica_id,
            outbox: shared.outbox.clone(),
            counters: shared.network_counters.clone(),
            pace: Arc::new(Pace::new(shared.pace.clone())),
            log: log.clone(),
            backlogged: Arc::default(),
            snapshots: Arc::default(),
        };
        let is_witness = local.descriptor.replica_on(shared.store_id).is_some_and(|own| own.is_witness);
        let applying = Applying::of(&local);
        let shown = Shown {
            descriptor: applying.descriptor.clone(),
            lease: Arc::new(local.lease.lease.clone()),
            applied: local.applied,
            announced: Announced::default(),
            reads_ended: false,
        };
        Ok(Arc::new_cyclic(|this| Replica {
            this: this.clone(),
            range_id,
            replica_id,
            is_witness,
            shown: RwLock::new(shown),
            order: tokio::sync::Mutex::new(local.applied.lease_index + 1),
            order_floor: AtomicU64::new(0),
            applying: Mutex::new(applying),
            in_progress: Mutex::default(),
            backlog: backlog::Backlog::default(),
            hashing: digest::Hashing::default(),
            granted: AtomicU64::new(0),
            giving: AtomicU64::new(0),
            asked: Mutex::default(),
            acquiring: tokio::sync::Mutex::default(),
            describing: tokio::sync::Mutex::default(),
            removing: tokio::sync::Mutex::default(),
            settling: tokio::sync::Mutex::default(),
            proposals: Proposals::default(),
            overtaking: Arc::default(),
            creating_voter: tokio::sync::Mutex::default(),
            used: AtomicBool::new(false),
            tenure: Mutex::default(),
            renewals: Mutex::new(renewal::Renewals::new(*local.membership.log_id())),
            past_read: Mutex::default(),
            changes_read: Mutex::default(),
            trail: Trail::new(shared.trails.clone(), local.applied.newest_under(&local.lease.lease)),
            is_closing: AtomicBool::new(false),
            closes_future: AtomicBool::new(false),
            heard: Mutex::new(tokio::time::Instant::now()),
            spoken_to: Mutex::new(tokio::time::Instant::now()),
            matched_everywhere: AtomicU64::new(0),
            matched_by_full: AtomicU64::new(0),
            concurrency,
            log,
            network,
            raft: RwLock::default(),
            proposer: RwLock::default(),
            alive: Alive::default(),
            sleep: sleep::Sleep::default(),
            published: Mutex::default(),
            ended: AtomicBool::new(false),
            fault: RwLock::new(None),
            read_failures: unreadable::ReadFailures::default(),
            probed: Mutex::default(),
            tending: tokio::sync::Mutex::default(),
            measured: Mutex::default(),
            load: Meter::default(),
            task_loads: Arc::default(),
            frozen_since: Mutex::default(),
            frozen_locks: Mutex::default(),
            shared,
        }))
    }
    /// Seeds the log if the rows are new, and starts the group unless it was asleep.
    ///
    /// # Errors
    /// A store failed or does not fit the other; the replica must not run.
    pub async fn start(self: &Arc<Self>, seed: state::Seed) -> io::Result<()> {
        self.log.seed(seed.vote(), seed.log_id()).await?;
        self.recall_sleep()?;
        if !self.is_asleep() {
            self.log.discard_if_superseded(self.applied().log_id()).await?;
            self.measure_backlog().await?;
            self.start_group().await?;
        }
        if let Some(raft) = self.raft() {
            // The maintenance starts the timer when the cell serves and the replica has no backlog.
            raft::set_election_timer(&raft, raft::Timers::Stopped);
        }
        Ok(())
    }

    fn start_group(self: &Arc<Self>) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            let machine = raft::machine::Machine::new(
                self.clone(),
                self.alive.clone(),
                self.task_loads.clone(),
                self.shared.apply_task_entries_min,
            );
            let source: Weak<dyn SnapshotSource> = Arc::downgrade(&(self.clone() as Arc<dyn SnapshotSource>));
            drop(self.network.snapshots.set(source));

            let new = raft::start(self.network.clone(), self.log.clone(), machine);
            let (raft, proposer) =
                raft::scope(self.shared.next_seed(), new).await.map_err(io::Error::other)?;
            *self.proposer.write() = Some(proposer);
            *self.raft.write() = Some(raft);
            Ok(())
        })
    }

    /// Stops the group and waits until nothing of it can write any more.
    pub async fn stop(&self) {
        self.ended.store(true, Ordering::Release);
        self.granted.store(0, Ordering::Release);
        self.concurrency.on_lease_end();
        self.shut_group_down().await;
        self.proposals.abandon();
        raft::machine::wait_until_gone(&self.alive).await;
    }

    /// Whether `stop` was called.
    pub fn has_ended(&self) -> bool {
        self.ended.load(Ordering::Acquire)
    }

    async fn shut_group_down(&self) {
        let _turning = self.sleep.turning.lock().await;
        *self.proposer.write() = None;
        if let Some(raft) = self.raft() {
            drop(raft.shutdown().await);
        }
    }

    pub fn range_id(&self) -> RangeId {
        self.range_id
    }
    pub fn replica_id(&self) -> ReplicaId {
        self.replica_id
    }
    pub fn descriptor(&self) -> Arc<RangeDescriptor> {
        self.shown.read().descriptor.clone()
    }
    /// The current lease by the applied state, whoever holds it and whether or not it has expired. Sequence 0: none yet.
    /// Its expiration includes the renewals that this replica knows of.
    pub fn lease(&self) -> Arc<Lease> {
        self.shown.read().lease.clone()
    }
    pub fn applied(&self) -> AppliedState {
        self.shown.read().applied
    }
    pub fn concurrency(&self) -> &Arc<Concurrency> {
        &self.concurrency
    }
    pub(crate) fn log(&self) -> &GroupLog {
        &self.log
    }
    pub(crate) fn network(&self) -> &Network {
        &self.network
    }
    /// The group, unless the replica sleeps.
    pub fn raft(&self) -> Option<Raft> {
        self.raft.read().clone()
    }
    pub fn is_raft_leader(&self) -> bool {
        self.raft.read().as_ref().is_some_and(Raft::is_leader)
    }
    /// The store of the group's leader, as far as this replica knows.
    pub fn raft_leader_store(&self) -> Option<StoreId> {
        let leader = self.leader()?;
        self.descriptor().replicas.iter().find(|r| r.replica_id == leader).map(|r| r.store())
    }
    /// A message of the group's leader has come.
    pub(crate) fn hear_leader(&self) {
        let now = tokio::time::Instant::now();
        *self.heard.lock() = now;
        *self.spoken_to.lock() = now;
    }
    /// How long no leader has spoken to this replica.
    pub(crate) fn silent_for(&self) -> Duration {
        self.spoken_to.lock().elapsed()
    }
    pub(crate) fn proposals(&self) -> &Proposals {
        &self.proposals
    }
    /// Where else to ask: the holder if its lease still runs, else the leader (as a lease of sequence 0, which is only a
    /// hint).
    pub(crate) fn not_leaseholder(&self) -> KvError {
        let (lease, descriptor) = {
            let shown = self.shown.read();
            (shown.lease.clone(), shown.descriptor.clone())
        };
        let now = self.shared.clock.now().to_timestamp();
        let lease = if lease.sequence > 0 && now < lease.expiration && lease.replica_id != self.replica_id.0 {
            Some((*lease).clone())
        } else {
            self.raft_leader_store().filter(|s| *s != self.shared.store_id).and_then(|store| {
                let replica = descriptor.replica_on(store)?;
                Some(Lease { replica_id: replica.replica_id, store_id: store.0, ..Default::default() })
            })
        };
        KvError::NotLeaseholder(NotLeaseholder { lease, range: Some((*descriptor).clone()) })
    }
    /// The answer of a replica that has stopped: the others may serve.
    pub(crate) fn stopped(&self, fault: String) -> KvError {
        KvError::NotServing(Message::new(fault))
    }
    /// Whether it counts for the majority, by its own descriptor.
    pub(crate) fn votes(&self) -> bool {
        self.descriptor().replicas.iter().any(|r| r.replica() == self.replica_id && r.votes())
    }
    /// Whether it knows its leader and has applied what that one says is committed, or sleeps where a majority does.
    pub(crate) fn has_caught_up(&self) -> bool {
        if self.is_asleep() {
            return self.is_majority(|store| self.is_confirmed_by(store));
        }

        let Some(raft) = self.raft().filter(|_| self.leader().is_some()) else { return false };
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.last_applied >= metrics.cluster_committed
    }

    pub(crate) fn note_published(&self, generation: u64) {
        *self.published.lock() = Some(generation);
    }

    pub(crate) fn forget_published(&self) {
        *self.published.lock() = None;
    }

    /// Whether the addressing rows are known to have the present descriptor.
    pub(crate) fn is_published(&self) -> bool {
        Some(self.descriptor().generation) == *self.published.lock()
    }

    fn host(&self) -> io::Result<Arc<dyn Host>> {
        self.shared.host().ok_or_else(|| io::Error::other("the cell is gone"))
    }

    /// Whether this replica may use the lease now.
    pub fn holds_lease(&self) -> bool {
        let granted = self.granted.load(Ordering::Acquire);
        if granted == 0 {
            return false;
        }

        let (lease, now) = (self.lease(), self.shared.clock.now().to_timestamp());
        granted == lease.sequence
            && self.shared.clock.check().is_ok()
            && lease.covers(now, self.shared.clock.max_offset_ns())
    }
    /// The inherited lease of a right half may be used here: the left half's was.
    pub(crate) fn grant_inherited(&self) {
        let lease = self.lease();
        if lease.replica_id == self.replica_id.0 && lease.sequence > 0 {
            self.granted.store(lease.sequence, Ordering::Release);
        }
    }
}
