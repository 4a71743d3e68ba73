//! Cells and client processes, whatever the network between them is: made, looked at, crashed and started again.

use crate::{
    clock::{Clocks, SKEW_MAX_MS, Skew, Time},
    disk::{Access, Disk, Life, LogOfLife, StateOfLife},
    lossy::Losses,
    steps::{Coverage, Crash},
    tally::Tally,
    trace::Trace,
    wires::{FIRST_CLIENT, Wires},
};
use cell::{
    execute::Faults,
    node::{Blocking, Cell, CellConfig, LateSender, executors},
    transport::PeerTransport,
};
use kv::{
    CellDescriptor, DomicileDescriptor, DomicileId, RangeDescriptor, RangeId, ReplicaDescriptor, ReplicaKind,
    StoreId, key,
};
use parking_lot::Mutex;
use prost::Message;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    sync::atomic::Ordering,
    time::Duration,
};
use txn::{CellTransport, Clock, Db, DbOptions, Distributor, RouteOptions, SeededEntropy};

/// Region of all cells.
pub const HOME: &str = "home";
/// Region of clients that may not learn the keys of [`HIDDEN`].
pub const AWAY: &str = "away";
/// A domicile whose keys anybody may learn.
pub const OPEN: DomicileId = DomicileId(16);
/// A domicile that shows its keys to nobody outside of [`HOME`].
pub const HIDDEN: DomicileId = DomicileId(17);
/// A domicile whose transactions commit in the future, so that every replica serves reads of the present.
pub const GLOBAL: DomicileId = DomicileId(18);

/// How often a cell makes its state durable.
const PERSIST_EVERY: Duration = Duration::from_secs(2);
/// Entries that a purge of a log must free.
const PURGE_ENTRIES_MIN: u64 = 50;
/// Old versions go early, while others still read and write. Longer than any commit is repeated here.
const COLLECT_AFTER: Duration = Duration::from_secs(12);
const COLLECT_EVERY: Duration = Duration::from_secs(3);
/// Replicas of a range.
pub const VOTERS: usize = 3;
/// Before what failed is tried again.
const RETRY: Duration = Duration::from_millis(100);

/// What a cell is, over all its lives.
struct Machine {
    disk: Disk,
    skew: Skew,
    /// The present life, and the cell once it has started.
    life: Option<Life>,
    cell: Option<Cell>,
}

/// The cluster of one run.
pub struct Cluster {
    pub trace: Trace,
    pub faults: Arc<Faults>,
    pub clocks: Clocks,
    pub losses: Losses,
    pub tally: Tally,
    /// Clocks are off, and jump.
    pub skewed: bool,
    time: Time,
    machines: Mutex<BTreeMap<StoreId, Machine>>,
    rng: Mutex<StdRng>,
    failure: Mutex<Option<String>>,
    /// Cells that do not start.
    lost: Mutex<BTreeSet<StoreId>>,
}

/// A client process.
#[derive(Clone)]
pub struct Process {
    pub db: Db,
    pub distributor: Arc<Distributor>,
    pub life: Life,
    pub region: &'static str,
}

impl Cluster {
    /// Cells with empty disks, none of which runs.
    pub fn new(seed: u64, cells: u64, skewed: bool, time: Time, trace: Trace) -> Arc<Cluster> {
        let mut rng = StdRng::seed_from_u64(seed);
        let machine = |store| {
            let (disk, skew) = (Disk::new(rng.random()), Skew::default());
            (StoreId(store), Machine { disk, skew, life: None, cell: None })
        };
        let machines = Mutex::new((1..=cells).map(machine).collect());
        let cluster = Cluster {
            trace,
            faults: Arc::default(),
            clocks: Clocks::default(),
            losses: Losses::default(),
            tally: Tally::default(),
            skewed,
            time,
            machines,
            rng: Mutex::new(rng),
            failure: Mutex::default(),
            lost: Mutex::default(),
        };
        for store in cluster.stores() {
            cluster.skew(store);
        }
        Arc::new(cluster)
    }
    fn draw<T>(&self, draw: impl FnOnce(&mut StdRng) -> T) -> T {
        draw(&mut self.rng.lock())
    }
    fn draw_skew(&self, skew: &Skew) -> i64 {
        let ms = if self.skewed { self.draw(|r| r.random_range(-SKEW_MAX_MS..=SKEW_MAX_MS)) } else { 0 };
        skew.set_ms(ms);
        ms
    }
    pub fn time(&self) -> &Time {
        &self.time
    }
    pub fn stores(&self) -> Vec<StoreId> {
        self.machines.lock().keys().copied().collect()
    }
    pub fn disk(&self, store: StoreId) -> Disk {
        self.machines.lock()[&store].disk.clone()
    }
    /// How cells are described to everybody.
    pub fn descriptors(&self) -> Vec<CellDescriptor> {
        let descriptor = |store: StoreId| CellDescriptor {
            store_id: store.0,
            address: format!("cell-{}", store.0),
            region: HOME.to_owned(),
            zone: format!("{HOME}-{}", store.0),
            ..Default::default()
        };
        self.stores().into_iter().map(descriptor).collect()
    }
    /// Moves the clock of a cell, within the bound.
    pub fn skew(&self, store: StoreId) {
        let skew = self.machines.lock()[&store].skew.clone();
        let ms = self.draw_skew(&skew);
        self.trace.event(format_args!("clock of {store} is off by {ms} ms"));
    }
    /// Whether a life of the cell lasts, be it starting or serving.
    pub fn is_up(&self, store: StoreId) -> bool {
        self.life(store).is_some()
    }
    /// The present life of a cell, if it is up.
    pub fn life(&self, store: StoreId) -> Option<Life> {
        self.machines.lock()[&store].life.clone().filter(|l| !l.is_over())
    }
    /// Whether all cells serve.
    pub fn all_serve(&self) -> bool {
        let serves = |m: &Machine| m.life.as_ref().is_some_and(|l| !l.is_over() && !l.is_starting());
        self.machines.lock().iter().all(|(s, m)| self.is_lost(*s) || serves(m))
    }
    /// Whether every voter is there. One whose birth by a split was passed over by a snapshot gets its own later: until then the range
    /// bears no loss.
    pub fn is_whole(&self) -> bool {
        let there: BTreeSet<(StoreId, RangeId)> = self
            .serving()
            .into_iter()
            .flat_map(|(s, cell)| cell.ranges().into_iter().map(move |r| (s, r.descriptor.id())))
            .collect();
        let is_there = |range: &RangeDescriptor, r: &ReplicaDescriptor| {
            !r.votes() || there.contains(&(r.store(), range.id()))
        };
        self.newest_ranges().values().all(|range| range.replicas.iter().all(|r| is_there(range, r)))
    }
    pub fn is_lost(&self, store: StoreId) -> bool {
        self.lost.lock().contains(&store)
    }
    /// A cell ends, and does not start any more.
    pub fn lose(&self, store: StoreId) {
        self.trace.event(format_args!("{store} is lost"));
        self.lost.lock().insert(store);
        self.crash(store, Crash::Process);
    }
    /// Cells that were lost start again, with their disks.
    pub fn bring_back(&self) {
        self.trace.event(format_args!("what was lost is back"));
        self.lost.lock().clear();
    }
    /// Begins a life of a cell that is down.
    pub fn begin(&self, store: StoreId) -> Life {
        let life = Life::default();
        let mut machines = self.machines.lock();
        let machine = machines.get_mut(&store).expect("a store of this cluster");
        assert!(machine.life.as_ref().is_none_or(Life::is_over), "{store} runs already");
        (machine.life, machine.cell) = (Some(life.clone()), None);
        life
    }
    /// Starts the cell of a life on its disk; `None`: it crashed meanwhile.
    pub async fn start(
        &self,
        store: StoreId,
        life: &Life,
        clock: Arc<Clock>,
        peers: Arc<dyn PeerTransport>,
        cells: Arc<dyn CellTransport>,
    ) -> Option<Cell> {
        let access = Access { disk: self.disk(store), life: life.clone() };
        let entropy = Arc::new(SeededEntropy::new(self.draw(|r| r.random())));
        let late = LateSender::default();
        late.set(Distributor::new(cells, clock.clone(), entropy, route_options(HOME)));
        let evaluator = executors(clock.clone(), late.clone(), self.faults.clone());
        let (state, log) = (Arc::new(StateOfLife(access.clone())), Arc::new(LogOfLife(access)));
        let config = CellConfig {
            sender: late,
            seed: self.draw(|r| r.random()),
            blocking: Blocking::Inline,
            persist_every: PERSIST_EVERY,
            raft: crate::planted::raft_config(&self.faults),
            purge_entries_min: PURGE_ENTRIES_MIN,
            collect_after: COLLECT_AFTER,
            collect_every: COLLECT_EVERY,
            ..CellConfig::new(store, state, log, clock, peers, evaluator)
        };
        let started = Cell::start(config).await;
        if life.is_over() {
            self.trace.event(format_args!("{store} crashed while it started"));
            if let Ok(cell) = started {
                tokio::spawn(async move { cell.stop().await });
            }
            return None;
        }
        let cell = match started {
            Ok(cell) if cell.broken_ranges().is_empty() => cell,
            Ok(cell) => {
                self.fail(format!("{store} has broken ranges: {:?}", cell.broken_ranges()));
                return None;
            }
            Err(e) => {
                self.fail(format!("{store} does not start: {e}"));
                return None;
            }
        };
        life.started();
        self.trace.event(format_args!("{store} serves"));
        self.machines.lock().get_mut(&store).expect("a store of this cluster").cell = Some(cell.clone());
        Some(cell)
    }
    /// The clock of a cell.
    pub fn clock_of(&self, store: StoreId) -> Arc<Clock> {
        self.clocks.make(store.0, self.time.clone(), self.machines.lock()[&store].skew.clone())
    }
    /// Ends a cell's life, if one lasts, and does to its disk what the crash does.
    pub fn crash(&self, store: StoreId, how: Crash) {
        let (life, disk) = {
            let machines = self.machines.lock();
            (machines[&store].life.clone(), machines[&store].disk.clone())
        };
        if let Some(life) = life.filter(|l| !l.is_over()) {
            self.trace.event(format_args!("{store} crashes: {how:?}"));
            life.end();
            disk.crash(how);
        }
    }
    /// The cell of a life that is over, for whoever ends its tasks.
    pub fn take_dead(&self, store: StoreId) -> Option<Cell> {
        let mut machines = self.machines.lock();
        let machine = machines.get_mut(&store).expect("a store of this cluster");
        machine.life.as_ref().filter(|l| l.is_over())?;
        machine.cell.take()
    }
    /// Remembers the first thing that must not happen and that nobody waits for.
    pub fn fail(&self, what: String) {
        self.trace.event(format_args!("FAILED: {what}"));
        self.failure.lock().get_or_insert(what);
    }
    /// What must not have happened: a cell that did not start, a replica that stopped for good.
    pub fn failure(&self) -> Option<String> {
        if let Some(failure) = self.failure.lock().clone() {
            return Some(failure);
        }
        if let Some(cause) = self.serving().iter().find_map(|(_, cell)| cell.last_restart_cause()) {
            return Some(format!("a replica stopped and was started again: {cause}"));
        }
        let ranges =
            self.serving().into_iter().flat_map(|(s, cell)| cell.ranges().into_iter().map(move |r| (s, r)));
        ranges
            .filter_map(|(s, r)| r.fault.map(|f| format!("range {} on {s} stopped: {f}", r.descriptor.id())))
            .next()
    }
    fn serving(&self) -> Vec<(StoreId, Cell)> {
        let machines = self.machines.lock();
        let serves = |m: &Machine| m.cell.clone().filter(|_| m.life.as_ref().is_some_and(|l| !l.is_over()));
        machines.iter().filter_map(|(s, m)| Some((*s, serves(m)?))).collect()
    }
    /// What every replica of the cells that serve says of itself, a line each.
    pub fn describe(&self) -> String {
        let ranges =
            self.serving().into_iter().flat_map(|(s, cell)| cell.ranges().into_iter().map(move |r| (s, r)));
        ranges
            .map(|(s, r)| {
                format!(
                    "\n  {s} {} generation {} {} on {}: lease {} of {} (mine now: {}), leader {:?}, applied {}, durable {}, purged {}",
                    r.descriptor.id(),
                    r.descriptor.generation,
                    r.descriptor.span,
                    replicas(&r.descriptor),
                    r.lease.sequence,
                    r.lease.store(),
                    r.leaseholder,
                    r.raft_leader_store,
                    r.applied_index,
                    r.durable_index,
                    r.purged_index
                )
            })
            .collect()
    }
    pub fn range_count(&self) -> usize {
        self.newest_ranges().len()
    }
    /// Old versions that the cells which run now have collected.
    pub fn collected(&self) -> u64 {
        let count = |cell: &Cell| cell.counters().versions_collected.load(Ordering::Relaxed);
        self.serving().iter().map(|(_, cell)| count(cell)).sum()
    }
    /// Reads that replicas of the cells which run now have served by their closed timestamps.
    pub fn follower_reads(&self) -> u64 {
        let count = |cell: &Cell| cell.counters().follower_reads_served.load(Ordering::Relaxed);
        self.serving().iter().map(|(_, cell)| count(cell)).sum()
    }
    /// Replicas that have come to ranges since these were made.
    pub fn replicas_added(&self) -> u64 {
        let added = |r: &Arc<RangeDescriptor>| r.next_replica_id - 1 - VOTERS as u64;
        self.newest_ranges().values().map(added).sum()
    }
    /// By id, as the cells know them that serve.
    pub fn newest_ranges(&self) -> BTreeMap<u64, Arc<RangeDescriptor>> {
        let mut newest: BTreeMap<u64, Arc<RangeDescriptor>> = BTreeMap::new();
        for range in self.serving().into_iter().flat_map(|(_, cell)| cell.ranges()) {
            let known = newest.entry(range.descriptor.range_id).or_insert_with(|| range.descriptor.clone());
            if known.generation < range.descriptor.generation {
                *known = range.descriptor;
            }
        }
        newest
    }
    /// Crashes at traps of all disks.
    pub fn coverage(&self) -> Coverage {
        let mut all = Coverage::default();
        self.machines.lock().values().for_each(|m| all.add(&m.disk.traps.coverage()));
        all
    }

    /// A new client process in `region`; `number` tells clients apart.
    pub fn process(&self, wires: &dyn Wires, number: u64, region: &'static str) -> Process {
        let (life, skew) = (Life::default(), Skew::default());
        self.draw_skew(&skew);
        let clock = self.clocks.make(FIRST_CLIENT + number, self.time.clone(), skew);
        let transport = wires.cells(FIRST_CLIENT + number, &life, &clock);
        let transport = self.losses.wrap(transport, &self.tally, self.draw(|r| r.random()));
        let entropy = Arc::new(SeededEntropy::new(self.draw(|r| r.random())));
        let distributor = Distributor::new(transport, clock.clone(), entropy.clone(), route_options(region));
        let options = DbOptions { gateway_region: region.to_owned() };
        let db = Db::new(distributor.clone(), clock, entropy, options);
        Process { db, distributor, life, region }
    }
    /// Makes the system domicile and the others, over crashes.
    pub async fn boot(&self, wires: &dyn Wires, admin: &Db) {
        wires.set_root(self.seed(wires, 1, DomicileId::SYSTEM).await);
        for (range, domicile) in [(2, OPEN), (3, HIDDEN), (4, GLOBAL)] {
            let first = self.seed(wires, range, domicile).await;
            put(admin, key::root(domicile), first.encode_to_vec()).await;
        }
        for domicile in [DomicileId::SYSTEM, OPEN, HIDDEN, GLOBAL] {
            let hides_keys = domicile == HIDDEN;
            let row = DomicileDescriptor {
                domicile_id: domicile.0,
                name: format!("domicile {domicile}"),
                regions: if hides_keys { vec![HOME.to_owned()] } else { Vec::new() },
                home_region: if hides_keys { HOME.to_owned() } else { String::new() },
                voters: 3,
                hides_keys,
                version: 1,
                global: domicile == GLOBAL,
                ..Default::default()
            };
            put(admin, key::domicile_row(domicile), row.encode_to_vec()).await;
        }
    }
    async fn seed(&self, wires: &dyn Wires, range_id: u64, domicile: DomicileId) -> RangeDescriptor {
        let mut stores = self.stores();
        let first = usize::try_from(range_id).expect("a small number") % stores.len();
        stores.rotate_left(first);
        stores.truncate(VOTERS);
        let replicas = (1u64..)
            .zip(&stores)
            .map(|(replica_id, s)| ReplicaDescriptor { replica_id, store_id: s.0, kind: 0 })
            .collect();
        let range = RangeDescriptor {
            range_id,
            generation: 1,
            span: key::domicile_span(domicile),
            replicas,
            next_replica_id: stores.len() as u64 + 1,
            domicile_id: domicile.0,
        };
        for store in stores {
            while let Err(e) = wires.create_range(store, range.clone()).await {
                self.trace.event(format_args!("range {range_id} is not made on {store}: {e}"));
                tokio::time::sleep(RETRY).await;
            }
        }
        range
    }
}

/// Writes a row that nobody else writes, until it is there.
pub async fn put(admin: &Db, key: kv::Key, value: Vec<u8>) {
    while admin.put(key.clone(), value.clone()).await.is_err() {
        tokio::time::sleep(RETRY).await;
    }
}

fn route_options(region: &str) -> RouteOptions {
    RouteOptions { region: region.to_owned(), ..Default::default() }
}

/// `s1 Voter, s2 Learner`.
fn replicas(range: &RangeDescriptor) -> String {
    let kind =
        |r: &ReplicaDescriptor| ReplicaKind::try_from(r.kind).map_or("?".to_owned(), |k| format!("{k:?}"));
    range.replicas.iter().map(|r| format!("{} {}", r.store(), kind(r))).collect::<Vec<_>>().join(", ")
}
