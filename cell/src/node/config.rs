//! What a cell is made of, and the product's settings.

use super::{Blocking, MERGE_AFTER, ProgramLimits, SplitSizes, collect, idle, scrub};
use crate::{
    columnar::ColumnarConfig,
    concurrency::{Concurrency, Pusher, ReadBudget, SenderPusher},
    dead::DeadLimits,
    execute::{Executor, Faults, RangeReplica},
    injected::InjectedFaults,
    seam::{LogStore, StateStore},
    transport::PeerTransport,
};
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, KvError, StoreId, error::Message, program::ProgramRunner, travel::TravelPolicy,
};
use kv_client::Sender;
use parking_lot::RwLock;
use runtime::admission::Admission;
use std::{sync::Arc, time::Duration};

/// Room for what goes on when writes are refused: memtables that are flushed, compactions, log files.
pub const DISK_RESERVE_BYTES: u64 = 512 << 20;

/// Evaluates batches of one range. `execute::Executor` is the one; tests have simpler ones.
pub trait Evaluate: Send + Sync {
    fn evaluate(&self, batch: BatchRequest) -> BoxFuture<'_, Result<BatchReply, KvError>>;

    /// Provides the cell's runner of programs, before the first batch.
    fn use_programs(&self, _runner: Arc<dyn ProgramRunner>) {}
}

/// Makes the evaluator of a replica that is born.
pub type MakeEvaluator =
    Arc<dyn Fn(Arc<dyn RangeReplica>, Arc<Concurrency>) -> Arc<dyn Evaluate> + Send + Sync>;

impl Evaluate for Executor {
    fn evaluate(&self, batch: BatchRequest) -> BoxFuture<'_, Result<BatchReply, KvError>> {
        runtime::boxed(|| self.execute(batch))
    }

    fn use_programs(&self, runner: Arc<dyn ProgramRunner>) {
        self.set_programs(runner);
    }
}

/// Evaluators that are executors, which reach other ranges through `sender`.
pub fn executors(clock: Arc<runtime::Clock>, sender: LateSender, faults: Arc<Faults>) -> MakeEvaluator {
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
    pub(super) fn get(&self) -> Option<Arc<dyn Sender>> {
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
    pub clock: Arc<runtime::Clock>,
    pub peers: Arc<dyn PeerTransport>,
    pub evaluator: MakeEvaluator,
    /// The cell's own way to other ranges; set later by `Cell::set_sender`.
    pub sender: LateSender,
    /// Randomness of the groups (election timeouts).
    pub seed: u64,
    pub blocking: Blocking,
    pub admission: Arc<Admission>,
    pub split_sizes: SplitSizes,
    /// How often the state is made durable and the log truncated.
    pub persist_every: Duration,
    /// Entries that a purge must free at least, unless they are large or a disk is short of room.
    pub purge_entries_min: u64,
    /// The size of each budget in `raft::memory`. Not 0.
    pub log_memory_bytes: u32,
    /// So many committed entries are applied in a task of their own, even if their range is not busy.
    pub apply_task_entries_min: u64,
    /// What must be left on the disk: below it writes are refused. 0: no reserve.
    pub disk_reserve_bytes: u64,
    /// Versions that were replaced longer ago are collected. Longer than a commit may be repeated (`collect::AFTER_MIN`).
    pub collect_after: Duration,
    /// Between two looks at what can be collected.
    pub collect_every: Duration,
    /// A range without a request for so long goes to sleep; see `Cell::allow_sleep`.
    pub sleep_after: Duration,
    /// Small neighbours that have been cold for so long may be merged; see `Cell::allow_reshaping`.
    pub merge_after: Duration,
    /// Between two passes that check all files of versions.
    pub scrub_every: Duration,
    /// What all snapshots that the cell sends take together of the network and of the receivers' disks, at most. Not 0.
    pub snapshot_bytes_per_second: u64,
    /// See `placement::Budget::among`. It counts while the cell drives the placement.
    pub changes_max: usize,
    /// Says which rows may leave their region; `None`: all.
    pub travel: Option<Arc<dyn TravelPolicy>>,
    /// Says where a large range is cut; `None`: in its middle.
    pub splits: Option<Arc<dyn kv::split::SplitPolicy>>,
    /// Runs the programs that ride in scans. Without it, the cell answers with rows.
    pub programs: Option<Arc<dyn ProgramRunner>>,
    pub program_limits: ProgramLimits,
    /// Finds the rows of index entries. Without it, the cell prefetches no rows.
    pub row_keys: Option<kv::prefetch::RowKeys>,
    /// `None`: the cell keeps no columnar copies.
    pub columnar: Option<ColumnarConfig>,
    pub dead_limits: DeadLimits,
    /// The memory that the timestamp caches of all ranges share.
    pub read_budget: Arc<ReadBudget>,
    /// Runs parts of transactions of other regions; `None`: they are refused.
    pub task_host: Option<Arc<dyn kv_client::TaskServer>>,
    /// `None`: faults on request are refused.
    pub injected: Option<Arc<InjectedFaults>>,
    /// The commands that an administrator has told every replica to skip.
    pub skipped_commands: Vec<proto::wire::FailedCommand>,
}

impl CellConfig {
    /// The product's settings, with executors as evaluators that reach other ranges through the cell's own sender.
    pub fn with_executors(
        store_id: StoreId,
        state: Arc<dyn StateStore>,
        log: Arc<dyn LogStore>,
        clock: Arc<runtime::Clock>,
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
        clock: Arc<runtime::Clock>,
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
            blocking: Blocking::Threads,
            admission: Admission::of_process(),
            split_sizes: SplitSizes::default(),
            persist_every: Duration::from_secs(10),
            purge_entries_min: 2_000,
            log_memory_bytes: crate::raft::memory::BUDGET_BYTES_DEFAULT,
            apply_task_entries_min: crate::raft::machine::TASK_ENTRIES_MIN,
            disk_reserve_bytes: DISK_RESERVE_BYTES,
            collect_after: collect::AFTER,
            collect_every: collect::EVERY,
            sleep_after: idle::SLEEP_AFTER,
            merge_after: MERGE_AFTER,
            scrub_every: scrub::EVERY,
            snapshot_bytes_per_second: crate::replica::snapshot::BYTES_PER_SECOND,
            changes_max: crate::placement::CHANGES_MAX,
            travel: None,
            splits: None,
            programs: None,
            row_keys: None,
            program_limits: ProgramLimits::default(),
            columnar: None,
            dead_limits: DeadLimits::default(),
            read_budget: Arc::default(),
            task_host: None,
            injected: None,
            skipped_commands: Vec::new(),
        }
    }
}
