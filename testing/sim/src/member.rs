//! One life of a cell's process: the product's `control::Node` with its heartbeats and its placement driver, on a simulated disk.

use crate::{
    clock::MAX_OFFSET_NS,
    cluster::{Cluster, FIRST_UNCLAIMED, WITNESS_REGION},
    disk::{Access, Life, LogOfLife, StateOfLife},
    programs::{self, Lister},
    steps::Crash,
    wires::Host,
};
use async_trait::async_trait;
use cell::{
    dead::DeadLimits,
    faults::Faults,
    node::{Blocking, Cell, CellConfig, executors},
    seam::Strides,
    server::CancellationToken,
};
use control::{
    ControlResult, Node, NodeOptions, NodeParts, driver,
    identity::Stores,
    network::Network,
    registry,
    seam::{Catalog, CellPolicies, DomicileUsers, NamedDomiciles},
    view::View,
};
use kv::{DomicileId, Key, key};
use proto::{admin::AdminError, wire};
use rand::RngExt;
use runtime::{
    Clock, SeededEntropy,
    admission::{Admission, Pacing},
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use txn::Db;

/// How often a cell makes its state durable.
const PERSIST_EVERY: Duration = Duration::from_secs(2);
/// Entries that a purge of a log must free.
const PURGE_ENTRIES_MIN: u64 = 50;
const COLLECT_EVERY: Duration = Duration::from_secs(3);
const SLEEP_AFTER: Duration = Duration::from_secs(2);
/// An unused domicile is removed after this time, while the faults still go on.
const REMOVE_AFTER: Duration = Duration::from_secs(4);
/// How often clients learn from a cell where look-ups start.
const TELL_EVERY: Duration = Duration::from_secs(1);
/// A process that restarts itself has this long to answer its open calls.
const SHUTDOWN: Duration = Duration::from_millis(200);
/// A table that no workload has.
const CATALOG_TABLE: key::TableId = 202;

/// Some cells cache everything, and others evict all the time.
const CACHE_BYTES: [u64; 2] = [4 << 10, 1 << 20];
/// Some cells buffer their writes. On the others each write is a step at which they can crash.
const BUFFER_BYTES: [usize; 3] = [0, 32 << 10, 0];
/// Tables have few rows here, so a single deleted one makes a dead span, and every bound is met.
const DEAD_LIMITS: DeadLimits = DeadLimits {
    strides: Strides { versions_min: 1, versions_max: 8 },
    ages_max: 3,
    spans_bytes_max: 16 << 10,
    writes_bytes_max: 2 << 10,
};
/// Work takes no time here, so tasks run late only under strain. Some cells therefore queue all the time, and start one batch in a round.
const ALWAYS_PACED: Pacing = Pacing { lateness_min: Duration::ZERO, starts_min: 1, starts_max: 1 };

impl Cluster {
    /// Makes the node of a life from its disk; `None`: it cannot start.
    pub async fn open(
        &self,
        host: Host,
        life: &Life,
        clock: Arc<Clock>,
        network: Arc<dyn Network>,
    ) -> Option<Arc<Node>> {
        let access = Access { disk: self.disk(host), life: life.clone() };
        let cache_bytes = CACHE_BYTES[host.0 as usize % CACHE_BYTES.len()];
        let buffer_bytes = BUFFER_BYTES[host.0 as usize % BUFFER_BYTES.len()];
        let state = cell::buffer::BufferedStore::new(StateOfLife(access.clone()), buffer_bytes);
        let state = cell::cache::CachedStore::new(state, cache_bytes);
        let (state, log) = (Arc::new(state), Arc::new(LogOfLife(access)));
        let stores = Stores::load(state, log, clock.now().to_timestamp().wall_ns / 1_000_000);

        let options = NodeOptions {
            address: host.to_string(),
            sql_address: String::new(),
            region: self.region(host).to_owned(),
            zone: format!("zone-{}", host.0),
            join: self.hosts().iter().map(Host::to_string).collect(),
            max_offset_ms: MAX_OFFSET_NS / 1_000_000,
            is_witness: self.region(host) == WITNESS_REGION,
            class: String::new(),
        };
        let settings = Settings {
            faults: self.faults.clone(),
            seed: self.draw(|r| r.random()),
            collect_after: self.layout.collect_after,
            pacing: if host.0.is_multiple_of(2) { ALWAYS_PACED } else { Pacing::default() },
            of_story: self.cell_policies.get().cloned(),
            lister: (!(host.0 as usize).is_multiple_of(programs::WITHOUT_RUNNER_ONE_IN))
                .then(|| Lister(self.tally.clone())),
        };
        let parts = NodeParts {
            clock,
            entropy: Arc::new(SeededEntropy::new(self.draw(|r| r.random()))),
            network,
            stores: self.unless_failed(host, life, stores)?,
            blocking: Blocking::Inline,
            catalog: Arc::new(RowCatalog),
            policies: Arc::new(settings),
            stop: CancellationToken::new(),
        };

        let node = Node::new(options, parts);
        self.unless_failed(host, life, node.remember().await)?;
        Some(node)
    }

    /// Runs a node that others can reach, until its life is over.
    pub async fn live(&self, host: Host, life: &Life, node: &Node) {
        // A start is never cut off, so that every replica which has begun is stopped below.
        let is_member = !node.peers.cluster_id().is_empty();
        if is_member && self.unless_failed(host, life, node.resume().await).is_none() {
            return;
        }

        tokio::select! {
            biased;
            () = life.over() => {}
            () = until_superseded(node) => self.crash(host, Crash::Process),
            ended = self.serve(host, life, node) => drop(self.unless_failed(host, life, ended)),
        }
        if let Some(cell) = node.cell() {
            if cell.admission().report().classes.iter().any(|class| class.waits > 0) {
                self.tally.count("cells in which batches queued");
            }
            cell.stop().await;
        }
    }

    async fn serve(&self, host: Host, life: &Life, node: &Node) -> ControlResult<()> {
        let cell = node.wait_for_cluster().await?;
        if !life.is_over() && !cell.broken_ranges().is_empty() {
            self.fail(format!("{host} has broken ranges: {:?}", cell.broken_ranges()));
        }
        cell.plant(self.faults.clone());
        life.started();
        self.note_cell(host, cell);

        let cpu_percent = || self.cpu_percent(cell).unwrap_or(0);
        tokio::select! {
            biased;
            error = node.keep_registered(cell, &cpu_percent, &|| ()) => Err(error),
            () = driver::run(cell, &node.db, self.layout.lost_after, &|_| ()) => Ok(()),
            () = node.tend_idle_ranges(cell, REMOVE_AFTER) => Ok(()),
            () = self.tell_clients(node, cell) => Ok(()),
        }
    }

    /// Work takes no virtual time, so a cell's processor use is derived from the estimated cost of its requests.
    fn cpu_percent(&self, cell: &Cell) -> Option<u32> {
        let capacity_us = self.capacity_us.get()?;
        Some((cell.load()?.cost_us * 100 / capacity_us).min(100) as u32)
    }

    async fn tell_clients(&self, node: &Node, cell: &Cell) {
        self.book.set_identity(self.book.store(), node.peers.cluster_id());
        self.book.learn(node.descriptor(cell));
        loop {
            node.note_root_range();
            if let Some(root) = node.peers.root_range() {
                self.book.set_root_range(root);
            }
            tokio::time::sleep(TELL_EVERY).await;
        }
    }

    /// An error fails the run, unless a crash has caused it.
    fn unless_failed<T>(&self, host: Host, life: &Life, outcome: ControlResult<T>) -> Option<T> {
        if let Err(error) = &outcome
            && !life.is_over()
        {
            self.fail(format!("{host} has stopped: {error}"));
        }
        outcome.ok()
    }
}

/// Waits until a repair has begun a new epoch, in which the product's process restarts itself.
async fn until_superseded(node: &Node) {
    node.peers.superseded().cancelled().await;
    tokio::time::sleep(SHUTDOWN).await;
}

/// Cells persist, purge, collect and merge often, and obey planted faults.
struct Settings {
    faults: Arc<Faults>,
    seed: u64,
    collect_after: Duration,
    pacing: Pacing,
    of_story: Option<Arc<dyn CellPolicies>>,
    lister: Option<Lister>,
}

impl CellPolicies for Settings {
    fn apply(&self, config: CellConfig, db: &Db) -> CellConfig {
        let config = match &self.of_story {
            Some(policies) => policies.apply(config, db),
            None => config,
        };
        CellConfig {
            evaluator: executors(config.clock.clone(), config.sender.clone(), self.faults.clone()),
            seed: self.seed,
            admission: Admission::new(self.pacing),
            // Cells apply all, some or few runs in a separate task.
            apply_task_entries_min: [1, 2, config.apply_task_entries_min][(self.seed % 3) as usize],
            persist_every: PERSIST_EVERY,
            purge_entries_min: PURGE_ENTRIES_MIN,
            collect_after: self.collect_after,
            collect_every: COLLECT_EVERY,
            sleep_after: SLEEP_AFTER,
            merge_after: Duration::ZERO,
            programs: config
                .programs
                .clone()
                .or_else(|| self.lister.clone().map(|lister| Arc::new(lister) as _)),
            program_limits: programs::LIMITS,
            row_keys: config
                .row_keys
                .or(self.lister.is_some().then_some(crate::prefetch::row_keys as kv::prefetch::RowKeys)),
            dead_limits: DEAD_LIMITS,
            ..config
        }
    }
}

/// A catalog without SQL: one row says that it exists, and one for each domicile that it was dropped.
struct RowCatalog;

fn catalog_key() -> Key {
    key::system_row(CATALOG_TABLE, u64::MAX)
}

/// A row at this key says that nothing uses the domicile any more.
pub fn dropped_key(domicile: DomicileId) -> Key {
    key::system_row(CATALOG_TABLE, domicile.0.into())
}

#[async_trait]
impl Catalog for RowCatalog {
    async fn exists(&self, db: &Db) -> ControlResult<bool> {
        Ok(db.get(catalog_key()).await?.is_some())
    }

    async fn seed(&self, db: &Db, request: &wire::InitRequest, _: DomicileId) -> ControlResult<bool> {
        db.cput(catalog_key(), request.database.clone(), None).await?;
        Ok(true)
    }

    fn domicile_users(&self) -> &dyn DomicileUsers {
        self
    }

    async fn set_password(&self, _: &Db, _: &str, _: &str) -> ControlResult<bool> {
        Ok(false)
    }

    async fn upgrade_status(&self, _: &Db, _: &View) -> Result<wire::UpgradeStatus, AdminError> {
        Ok(wire::UpgradeStatus::default())
    }

    async fn finish_upgrade(&self, _: &Db) -> Result<(), AdminError> {
        Ok(())
    }
}

#[async_trait]
impl DomicileUsers for RowCatalog {
    async fn named_domiciles(&self, db: &Db) -> ControlResult<Option<NamedDomiciles>> {
        let mut named = NamedDomiciles::default();
        for domicile in registry::domiciles(db).await? {
            match domicile.id() {
                id if id >= FIRST_UNCLAIMED => continue,
                id if db.get(dropped_key(id)).await?.is_some() => named.former.insert(id),
                id => named.present.insert(id),
            };
        }
        Ok(Some(named))
    }

    async fn used_domiciles(&self, db: &Db) -> ControlResult<BTreeSet<DomicileId>> {
        Ok(self.named_domiciles(db).await?.unwrap_or_default().present)
    }
}
