//! Cells and client processes, whatever the network between them is: made, looked at, crashed and started again.

use crate::{
    bad_files::BAD_BLOCK,
    clock::{Clocks, SKEW_MAX_MS, Skew, Time},
    disk::{Disk, Life},
    lossy::Losses,
    pauses::Pauses,
    steps::{Coverage, Crash},
    tally::{Counts, Tally},
    trace::Trace,
    wires::{FIRST_CLIENT, Host, Wires, address_book},
};
use cell::{faults::Faults, node::Cell};
use control::{domiciles::VOTERS, network::Network};
use kv::{DomicileId, RangeDescriptor, RangeId, ReplicaDescriptor, ReplicaKind, StoreId};
use kv_client::{Distributor, RouteOptions};
use parking_lot::Mutex;
use proto::Peers;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use runtime::{Clock, SeededEntropy};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    sync::atomic::Ordering,
    time::Duration,
};
use txn::{Db, DbOptions};

/// Region of all cells in the story of the workloads.
pub const HOME: &str = "home";
/// Region of clients that may not learn the keys of [`HIDDEN`].
pub const AWAY: &str = "away";
/// Cells of this region are started with `--witness`.
pub const WITNESS_REGION: &str = "small";
/// A domicile whose keys anybody may learn. Lower ids are left to the attempts of `init`.
pub const OPEN: DomicileId = DomicileId(116);
/// A domicile that shows its keys to nobody outside of [`HOME`].
pub const HIDDEN: DomicileId = DomicileId(117);
/// A domicile whose transactions commit in the future, so that every replica serves reads of the present.
pub const GLOBAL: DomicileId = DomicileId(118);
/// A domicile whose ranges sleep most of the time.
pub const SELDOM: DomicileId = DomicileId(119);
/// No database names the domiciles from here on, so they are removed.
pub const FIRST_UNCLAIMED: DomicileId = DomicileId(1_000);

/// The cells of a run, and their settings.
#[derive(Clone, Copy)]
pub struct Layout {
    /// The region of each host.
    pub regions: &'static [&'static str],
    pub lost_after: Duration,
    pub collect_after: Duration,
}

/// What a cell is, over all its lives.
struct Machine {
    disk: Disk,
    skew: Skew,
    region: &'static str,
    store: Option<StoreId>,
    /// The present life, and the cell once it has started.
    life: Option<Life>,
    cell: Option<Cell>,
    /// The sums of the counters of all earlier lives.
    past_counts: Counts,
}

/// The cluster of one run.
pub struct Cluster {
    pub trace: Trace,
    pub layout: Layout,
    /// What clients know of the cells, as routers learn it by asking them.
    pub book: Arc<Peers>,
    pub faults: Arc<Faults>,
    pub clocks: Clocks,
    pub losses: Losses,
    pub pauses: Arc<Pauses>,
    pub tally: Tally,
    /// What a story with SQL adds to each cell.
    pub cell_policies: std::sync::OnceLock<Arc<dyn control::seam::CellPolicies>>,
    /// The load, in microseconds of cost per second, at which a cell reports full processor use. If it is unset, cells report none.
    pub capacity_us: std::sync::OnceLock<u64>,
    /// Clocks are off, and jump.
    pub skewed: bool,
    /// Otherwise most clients have not heard yet that they may use the requests of this release.
    is_upgraded: bool,
    time: Time,
    machines: Mutex<BTreeMap<Host, Machine>>,
    rng: Mutex<StdRng>,
    failure: Mutex<Option<String>>,
    /// Cells that do not start.
    lost: Mutex<BTreeSet<Host>>,
}

/// A client process.
#[derive(Clone)]
pub struct Process {
    pub db: Db,
    pub distributor: Arc<Distributor>,
    pub network: Arc<dyn Network>,
    pub life: Life,
    pub region: &'static str,
}

impl Cluster {
    /// Cells with empty disks, none of which runs.
    pub fn new(seed: u64, layout: Layout, skewed: bool, time: Time, trace: Trace) -> Arc<Cluster> {
        let mut rng = StdRng::seed_from_u64(seed);
        let machine = |(host, region)| {
            let (disk, skew) = (Disk::new(rng.random()), Skew::default());
            (
                Host(host),
                Machine {
                    disk,
                    skew,
                    region,
                    store: None,
                    life: None,
                    cell: None,
                    past_counts: Counts::new(),
                },
            )
        };
        let machines = Mutex::new((1..).zip(layout.regions.iter().copied()).map(machine).collect());
        let cluster = Cluster {
            trace,
            layout,
            book: address_book(),
            faults: Arc::default(),
            clocks: Clocks::default(),
            losses: Losses::default(),
            pauses: Arc::default(),
            tally: Tally::default(),
            cell_policies: Default::default(),
            capacity_us: Default::default(),
            skewed,
            is_upgraded: !seed.is_multiple_of(7),
            time,
            machines,
            rng: Mutex::new(rng),
            failure: Mutex::default(),
            lost: Mutex::default(),
        };
        for host in cluster.hosts() {
            cluster.skew(host);
        }
        Arc::new(cluster)
    }
    pub(crate) fn draw<T>(&self, draw: impl FnOnce(&mut StdRng) -> T) -> T {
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
    pub fn hosts(&self) -> Vec<Host> {
        self.machines.lock().keys().copied().collect()
    }
    pub fn disk(&self, host: Host) -> Disk {
        self.machines.lock()[&host].disk.clone()
    }

    pub fn region(&self, host: Host) -> &'static str {
        self.machines.lock()[&host].region
    }

    /// The store that a host has served last.
    pub fn store(&self, host: Host) -> Option<StoreId> {
        self.machines.lock()[&host].store
    }

    /// The host that has served this store last.
    pub fn host(&self, store: StoreId) -> Option<Host> {
        self.hosts().into_iter().find(|host| self.store(*host) == Some(store))
    }

    /// The sum of a counter of `Cell::counts` over all lives of all cells.
    pub fn total(&self, name: &str) -> u64 {
        let of_machine = |machine: &Machine| {
            let present = machine.cell.iter().flat_map(Cell::counts).find(|count| count.name == name);
            present.map_or(0, |count| count.value) + machine.past_counts.get(name).unwrap_or(&0)
        };
        self.machines.lock().values().map(of_machine).sum()
    }

    /// The stores of the hosts that are not lost.
    pub fn stores(&self) -> Vec<StoreId> {
        self.hosts()
            .into_iter()
            .filter(|host| !self.is_lost(*host))
            .filter_map(|host| self.store(host))
            .collect()
    }

    /// Gives a host that is down an empty disk.
    pub fn replace_disk(&self, host: Host) {
        let disk = Disk::new(self.draw(|r| r.random()));
        self.machines.lock().get_mut(&host).expect("a host of this cluster").disk = disk;
    }

    /// Moves the clock of a cell, within the bound.
    pub fn skew(&self, host: Host) {
        let skew = self.machines.lock()[&host].skew.clone();
        let ms = self.draw_skew(&skew);
        self.trace.event(format_args!("clock of {host} is off by {ms} ms"));
    }
    /// Whether a life of the cell lasts, be it starting or serving.
    pub fn is_up(&self, host: Host) -> bool {
        self.life(host).is_some()
    }

    /// Whether a replica of the key's range sleeps.
    pub fn is_asleep(&self, key: &[u8]) -> bool {
        let mut replicas = self.serving().into_iter().flat_map(|(_, cell)| cell.replicas());
        replicas.any(|replica| replica.is_asleep() && replica.descriptor().contains(key))
    }

    /// Up to when the old versions of the key's range have been removed.
    pub fn collected_below(&self, key: &[u8]) -> Option<kv::Timestamp> {
        let replicas = self.serving().into_iter().flat_map(|(_, cell)| cell.replicas());
        replicas
            .filter(|replica| replica.descriptor().contains(key))
            .map(|replica| replica.applied().collected_below)
            .max()
    }

    /// The present life of a cell, if it is up.
    pub fn life(&self, host: Host) -> Option<Life> {
        self.machines.lock()[&host].life.clone().filter(|l| !l.is_over())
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
    pub fn is_lost(&self, host: Host) -> bool {
        self.lost.lock().contains(&host)
    }
    /// A cell ends, and does not start any more.
    pub fn lose(&self, host: Host) {
        self.trace.event(format_args!("{host} is lost"));
        self.lost.lock().insert(host);
        self.crash(host, Crash::Process);
    }
    /// Cells that were lost start again, with their disks.
    pub fn bring_back(&self) {
        self.trace.event(format_args!("what was lost is back"));
        self.lost.lock().clear();
    }
    /// Begins a life of a cell that is down.
    pub fn begin(&self, host: Host) -> Life {
        let life = Life::default();
        let mut machines = self.machines.lock();
        let machine = machines.get_mut(&host).expect("a host of this cluster");
        assert!(machine.life.as_ref().is_none_or(Life::is_over), "{host} runs already");
        for count in machine.cell.iter().flat_map(Cell::counts) {
            *machine.past_counts.entry(count.name).or_default() += count.value;
        }
        (machine.life, machine.cell) = (Some(life.clone()), None);
        life
    }

    /// Notes that the cell of a host's present life has started.
    pub(crate) fn note_cell(&self, host: Host, cell: &Cell) {
        self.trace.event(format_args!("{host} serves as {}", cell.store_id()));
        let mut machines = self.machines.lock();
        let machine = machines.get_mut(&host).expect("a host of this cluster");
        (machine.store, machine.cell) = (Some(cell.store_id()), Some(cell.clone()));
    }

    /// Takes the remembered failure, for a story that has provoked it.
    pub fn take_failure(&self) -> Option<String> {
        self.failure.lock().take()
    }

    /// The clock of a cell.
    pub fn clock_of(&self, host: Host) -> Arc<Clock> {
        self.clocks.make(host.0, self.time.clone(), self.machines.lock()[&host].skew.clone())
    }
    /// Ends a cell's life, if one lasts, and does to its disk what the crash does.
    pub fn crash(&self, host: Host, how: Crash) {
        let (life, disk) = {
            let machines = self.machines.lock();
            (machines[&host].life.clone(), machines[&host].disk.clone())
        };
        if let Some(life) = life.filter(|l| !l.is_over()) {
            self.trace.event(format_args!("{host} crashes: {how:?}"));
            life.end();
            disk.crash(how);
        }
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
        let is_unprovoked = |cause: &String| !cause.contains(BAD_BLOCK);
        if let Some(cause) =
            self.serving().iter().find_map(|(_, cell)| cell.last_restart_cause().filter(is_unprovoked))
        {
            return Some(format!("a replica stopped and was started again: {cause}"));
        }
        let ranges =
            self.serving().into_iter().flat_map(|(s, cell)| cell.ranges().into_iter().map(move |r| (s, r)));
        ranges
            .filter_map(|(s, r)| {
                r.fault
                    .filter(is_unprovoked)
                    .map(|f| format!("range {} on {s} stopped: {f}", r.descriptor.id()))
            })
            .next()
    }
    pub fn serving(&self) -> Vec<(StoreId, Cell)> {
        let machines = self.machines.lock();
        let serves = |m: &Machine| m.cell.clone().filter(|_| m.life.as_ref().is_some_and(|l| !l.is_over()));
        machines.values().filter_map(|m| Some((m.store?, serves(m)?))).collect()
    }
    /// What every replica of the cells that serve says of itself, a line each.
    pub fn describe(&self) -> String {
        let ranges =
            self.serving().into_iter().flat_map(|(s, cell)| cell.ranges().into_iter().map(move |r| (s, r)));
        ranges
            .map(|(s, r)| {
                format!(
                    "\n  {s} {} generation {} {} on {}: lease {} of {} (mine now: {}), leader {:?}, asleep: {}, applied {}, durable {}, purged {}{}{}",
                    r.descriptor.id(),
                    r.descriptor.generation,
                    r.descriptor.span,
                    replicas(&r.descriptor),
                    r.lease.sequence,
                    r.lease.store(),
                    r.leaseholder,
                    r.raft_leader_store,
                    r.asleep,
                    r.applied_index,
                    r.durable_index,
                    r.purged_index,
                    if r.descriptor.frozen.is_some() { ", frozen" } else { "" },
                    r.fault.map(|fault| format!(", stopped: {fault}")).unwrap_or_default()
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
    /// Pages of changes that the cells which run now have found by their trails.
    pub fn changes_from_trails(&self) -> u64 {
        let counts = |cell: &Cell| cell.counts().find(|count| count.name == "changes_from_trail");
        self.serving().iter().filter_map(|(_, cell)| counts(cell)).map(|count| count.value).sum()
    }
    /// Dead spans that scans in the cells which run now have skipped.
    pub fn dead_spans_skipped(&self) -> u64 {
        let count = |cell: &Cell| cell.scan_counters().dead_spans_skipped.load(Ordering::Relaxed);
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
            // An interrupted `init` leaves domiciles that nobody can find.
            let domicile = range.descriptor.domicile();
            if (DomicileId::FIRST_USER..OPEN).contains(&domicile) || domicile >= FIRST_UNCLAIMED {
                continue;
            }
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
        self.pauses.of_client(number).note_process(&life);
        let clock = self.clocks.make(FIRST_CLIENT + number, self.time.clone(), skew);
        let network = wires.network(FIRST_CLIENT + number, &life, &clock, self.book.clone());
        let transport =
            self.losses.wrap(network.clone().kv_transport(), &self.tally, self.draw(|r| r.random()));
        let entropy = Arc::new(SeededEntropy::new(self.draw(|r| r.random())));
        let routing = RouteOptions { region: region.to_owned(), ..Default::default() };
        let distributor = Distributor::new(transport, clock.clone(), entropy.clone(), routing);
        let options = DbOptions { gateway_region: region.to_owned() };
        let db = Db::new(distributor.clone(), clock, entropy, options);
        if self.is_upgraded || number.is_multiple_of(3) {
            db.allow_fast_writes();
            db.allow_unanimous_commits();
        }
        if number % 2 == 1 {
            // Half of the processes send all their writes as blocks, and some flush beside their statements.
            let flush_bytes = if number % 4 == 1 { 150 } else { 1 << 20 };
            db.set_block_limits(txn::BlockLimits { writes_min: 1, flush_bytes, held_bytes: 2 * flush_bytes });
        }
        Process { db, distributor, network, life, region }
    }
}

/// `s1 Voter, s2 Learner`.
fn replicas(range: &RangeDescriptor) -> String {
    let kind =
        |r: &ReplicaDescriptor| ReplicaKind::try_from(r.kind).map_or("?".to_owned(), |k| format!("{k:?}"));
    range.replicas.iter().map(|r| format!("{} {}", r.store(), kind(r))).collect::<Vec<_>>().join(", ")
}
