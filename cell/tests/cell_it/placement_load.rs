//! The placement driver under load, in a model: every order is carried out at once, and the cells report exactly what they carry.
//!
//! `WORLDS=5000` tries more random clusters. `CELLS` and `RANGES_FOR_CELL` size the large one, as `make bench-placement` does.
//! `CHANGES` stands for `--changes-max`.

mod saturation;
mod sessions;

use crate::wishes::range_on;
use cell::placement::{
    Budget, CHANGES_MAX, CellState, HeldLease, LeaseHistory, Loads, Standing, Steering, Usage, advise_relief,
    advise_within,
};
use kv::{
    CellDescriptor, DomicileDescriptor, RangeDescriptor, RangeId, StoreId,
    load::{CellLoad, Pattern, RangeLoad},
};
use runtime::{Entropy, SeededEntropy};
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    time::{Duration, Instant},
};

const ZONES: u64 = 3;
const FIRST_DOMICILE: u32 = 16;
/// As in a cell: what a heartbeat names.
const HOT_MAX: usize = 32;
const WARM_COST_US: u64 = 500;

#[derive(Clone, Copy)]
struct Work {
    holder: StoreId,
    cost_us: u64,
    follower_cost_us: u64,
    pattern: Pattern,
    /// The share of a core that its apply task uses.
    apply_percent: u32,
}

/// Each region is the home of one domicile.
#[derive(Default)]
struct World {
    cells: Vec<CellState>,
    domiciles: Vec<DomicileDescriptor>,
    /// A range's id is its position here and in `work`.
    ranges: Vec<RangeDescriptor>,
    work: Vec<Work>,
    matching: Vec<Vec<RangeId>>,
    /// What a cell can carry. `None`: the clients wait for their answers, so the busiest cell is always at its limit.
    capacity_us: Option<u64>,
    /// The share of all sessions in each cell's own router. The others use separate routers.
    session_percent: BTreeMap<StoreId, u32>,
    /// The cost of all sessions in their routers.
    sessions_cost_us: u64,
    /// Requests queue in a cell that carries so much, whatever its capacity.
    queues_from_us: Option<u64>,
    /// Changes what each cell reports of its processors.
    report: Option<fn(&mut CellDescriptor)>,
    /// The cells that may get no lease.
    barred: Vec<StoreId>,
    pinned_to: Option<StoreId>,
    history: LeaseHistory,
    copies: usize,
    lease_moves: usize,
    longest_round: Duration,
}

impl World {
    /// The cells of a region have consecutive stores, and take turns among its zones.
    fn new(regions: u32, cells_in_each: u64, capacity_us: Option<u64>) -> World {
        let mut world = World { capacity_us, ..Default::default() };
        for number in 0..regions {
            let region = format!("r{number}");
            for at in 0..cells_in_each {
                world.cells.push(CellState {
                    store: StoreId(world.cells.len() as u64 + 1),
                    region: region.clone(),
                    zone: format!("{region}-{}", at % ZONES),
                    standing: Standing::Live,
                    is_witness: false,
                    class: String::new(),
                });
            }
            let domicile_id = FIRST_DOMICILE + number;
            world.domiciles.push(DomicileDescriptor {
                domicile_id,
                voters: 3,
                home_region: region,
                ..Default::default()
            });
        }
        world
    }

    /// The first voter has the lease.
    fn add(&mut self, region: u32, voters: [u64; 3], cost_us: u64, follower_percent: u64) {
        let (range_id, domicile_id) = (self.ranges.len() as u64, FIRST_DOMICILE + region);
        let mut range = RangeDescriptor { range_id, domicile_id, ..range_on(&voters) };
        range.next_replica_id += self.cells.len() as u64;
        self.ranges.push(range);

        let follower_cost_us = cost_us * follower_percent / 100;
        self.work.push(Work {
            holder: StoreId(voters[0]),
            cost_us,
            follower_cost_us,
            pattern: Pattern::Spread,
            apply_percent: 0,
        });
    }

    /// What each cell carries, in their order.
    fn costs_us(&self) -> Vec<u64> {
        let mut costs = vec![0; self.cells.len()];
        for (range, work) in self.ranges.iter().zip(&self.work) {
            for replica in &range.replicas {
                let cost_us =
                    if replica.store() == work.holder { work.cost_us } else { work.follower_cost_us };
                costs[replica.store_id as usize - 1] += cost_us;
            }
        }
        costs
    }

    /// The busiest cell's cost, as a multiple of the mean.
    fn skew(&self) -> f64 {
        let costs = self.costs_us();
        (costs.iter().max().unwrap() * costs.len() as u64) as f64 / costs.iter().sum::<u64>() as f64
    }

    fn heartbeats(&self) -> Vec<CellDescriptor> {
        let separate = (0, 100 - self.session_percent.values().sum::<u32>());
        let gateways =
            self.session_percent.iter().map(|(cell, percent)| (cell.0, *percent)).chain([separate]);
        let (gateway_store, gateway_percent) = gateways.max_by_key(|(_, percent)| *percent).unwrap();

        let mut warm: Vec<Vec<RangeLoad>> = vec![Vec::new(); self.cells.len()];
        for (range_id, work) in (0..).zip(&self.work).filter(|(_, work)| work.cost_us >= WARM_COST_US) {
            let Work { holder, cost_us, follower_cost_us, pattern, apply_percent } = *work;
            let load = RangeLoad {
                range_id,
                cost_us,
                follower_cost_us,
                pattern: pattern as i32,
                apply_percent,
                gateway_store,
                gateway_percent,
                ..Default::default()
            };
            warm[holder.0 as usize - 1].push(load);
        }

        let mut costs = self.costs_us();
        for (cell, percent) in &self.session_percent {
            costs[cell.0 as usize - 1] += self.sessions_cost_us * u64::from(*percent) / 100;
        }
        let capacity_us = self.capacity_us.unwrap_or_else(|| *costs.iter().max().unwrap());
        let heartbeat = |(at, mut hot): (usize, Vec<RangeLoad>)| {
            let cost_us = hot.iter().map(|load| load.cost_us).sum();
            hot.sort_by_key(|load| Reverse(load.cost_us));
            hot.truncate(HOT_MAX);
            let cpu_queue_percent =
                100 * u32::from(self.queues_from_us.is_some_and(|limit| costs[at] >= limit));
            CellDescriptor {
                store_id: at as u64 + 1,
                cpu_percent: (costs[at] * 100 / capacity_us).min(100) as u32,
                load: Some(Box::new(CellLoad { cost_us, hot, cpu_queue_percent, ..Default::default() })),
                ..Default::default()
            }
        };
        let mut heartbeats: Vec<CellDescriptor> = warm.into_iter().enumerate().map(heartbeat).collect();
        if let Some(report) = self.report {
            heartbeats.iter_mut().for_each(report);
        }
        heartbeats
    }

    fn leases(&self) -> Vec<HeldLease> {
        let lease = |(range, work): (&RangeDescriptor, &Work)| HeldLease {
            range: range.id(),
            domicile: range.domicile(),
            holder: work.holder,
            candidates: range
                .replicas
                .iter()
                .map(|replica| replica.store())
                .filter(|cell| !self.barred.contains(cell))
                .collect(),
            pinned_to: self.pinned_to,
            is_measured: true,
            cost_us: work.cost_us,
            usage: Usage::Idle,
        };
        self.ranges.iter().zip(&self.work).map(lease).collect()
    }

    /// Says whether anything has moved.
    fn round(&mut self) -> bool {
        let (heartbeats, leases) = (self.heartbeats(), self.leases());
        let domiciles = &self.domiciles;
        let domicile = |range: &RangeDescriptor| &domiciles[(range.domicile_id - FIRST_DOMICILE) as usize];

        let began = Instant::now();
        let loads = Loads::new(heartbeats.iter(), &self.ranges, &self.matching);
        let mut relief = advise_relief(&self.cells, &self.ranges, &loads, &leases, |_| true, domicile);
        relief.leases = self.history.advise(heartbeats.iter(), leases, &self.matching, relief.leases);
        let steering = Steering { loads, swaps: relief.swaps, ..Default::default() };
        let budget = Budget::among(self.cells.len(), asked("CHANGES", CHANGES_MAX as u64) as usize);
        let mut advice =
            advise_within(budget, &steering, &self.cells, &self.ranges, &self.matching, domicile);
        self.longest_round = self.longest_round.max(began.elapsed());

        self.lease_moves += relief.leases.len();
        for step in &relief.leases {
            self.work[step.range.0 as usize].holder = step.to;
        }
        advice.retain(|advice| advice.is_change());
        for advice in &advice {
            let (range, work) =
                (&mut self.ranges[advice.range.0 as usize], &mut self.work[advice.range.0 as usize]);
            self.copies +=
                advice.changes.iter().filter(|change| range.replica_on(change.store()).is_none()).count();
            range.order(&advice.changes).unwrap();
            range.complete_change();
            if range.replica_on(work.holder).is_none() {
                work.holder = range.replicas[0].store();
            }
        }
        relief.cuts.iter().for_each(|range| self.cut(range.0 as usize));
        relief.leases.len() + advice.len() + relief.cuts.len() > 0
    }

    fn cut(&mut self, at: usize) {
        self.work[at].cost_us /= 2;
        self.work[at].follower_cost_us /= 2;
        self.work[at].apply_percent /= 2;
        self.work.push(self.work[at]);
        self.ranges.push(RangeDescriptor { range_id: self.ranges.len() as u64, ..self.ranges[at].clone() });
    }

    /// Returns the number of rounds in which something moved.
    fn settle(&mut self, rounds_max: usize, name: &str) -> usize {
        let rounds = (0..=rounds_max).find(|_| !self.round());
        let rounds = rounds.unwrap_or_else(|| panic!("{name} does not rest: {:?}", self.costs_us()));

        for range in &self.ranges {
            let cells = range.replicas.iter().map(|replica| &self.cells[replica.store_id as usize - 1]);
            let zones: BTreeMap<&str, &str> =
                cells.map(|cell| (cell.zone.as_str(), cell.region.as_str())).collect();
            let home = &self.domiciles[(range.domicile_id - FIRST_DOMICILE) as usize].home_region;
            assert!(zones.len() == 3 && zones.values().all(|region| region == home), "{name}: {range:?}");
        }
        rounds
    }
}

fn asked(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

#[test]
fn one_hot_range_spreads_over_all_cells_and_rests() {
    for cells in [3, 6, 9] {
        for follower_percent in [0, 40] {
            let mut world = World::new(1, cells, None);
            world.add(0, [1, 2, 3], 400_000, follower_percent);
            world.settle(30, "one hot range");
            assert!(world.skew() < 1.25, "{cells} cells carry {:?}", world.costs_us());
            assert!(world.ranges.len() as u64 <= 6 * cells, "{} ranges on {cells} cells", world.ranges.len());
        }
    }
}

#[test]
fn a_range_is_not_cut_if_that_would_help_nobody() {
    let mut fits = World::new(1, 6, Some(1_000_000));
    fits.add(0, [1, 2, 3], 700_000, 20);

    let mut one_key = World::new(1, 6, Some(1_000_000));
    one_key.add(0, [1, 2, 3], 1_000_000, 20);
    one_key.work[0].pattern = Pattern::OneKey;

    let mut all_busy = World::new(1, 3, Some(1_000_000));
    for voters in [[1, 2, 3], [2, 3, 1], [3, 1, 2]] {
        all_busy.add(0, voters, 1_000_000, 20);
    }

    for (name, mut world) in [("fits", fits), ("one key", one_key), ("all busy", all_busy)] {
        assert_eq!(world.settle(5, name), 0, "{name}");
    }
}

#[test]
fn a_range_whose_task_fills_a_core_is_split_within_its_calm_cell() {
    for (apply_percent, pattern, pinned_to, ranges) in [
        (75, Pattern::Spread, None, 2),
        (74, Pattern::Spread, None, 1),
        (100, Pattern::OneKey, None, 1),
        (100, Pattern::Spread, Some(StoreId(1)), 1),
    ] {
        let mut world = World { pinned_to, ..World::new(1, 3, Some(32_000_000)) };
        world.add(0, [1, 2, 3], 2_000_000, 20);
        world.work[0] = Work { apply_percent, pattern, ..world.work[0] };
        world.settle(5, "a busy task");
        assert_eq!((world.ranges.len(), world.lease_moves), (ranges, 0));
    }
}

#[test]
fn the_buckets_of_a_hashed_index_spread_over_all_leaseholders() {
    let mut world = World::new(1, 3, Some(1_000_000));
    (0..16).for_each(|_| world.add(0, [1, 2, 3], 100_000, 10));
    // The keys still ascend within each bucket, so no split would help.
    world.work.iter_mut().for_each(|work| work.pattern = Pattern::OneEnd);

    world.settle(20, "sixteen buckets");
    assert!(world.costs_us().iter().all(|cost_us| *cost_us < 750_000), "{:?}", world.costs_us());
    assert!((1..=3).all(|store| world.work.iter().any(|work| work.holder == StoreId(store))));
    assert_eq!(world.ranges.len(), 16);
}

#[test]
fn leases_move_before_replicas_do() {
    let mut world = World::new(1, 3, Some(1_000_000));
    (0..12).for_each(|_| world.add(0, [1, 2, 3], 100_000, 0));
    world.settle(10, "twelve ranges");
    assert!(world.costs_us().iter().all(|cost_us| *cost_us < 750_000), "{:?}", world.costs_us());
    assert_eq!((world.ranges.len(), world.copies), (12, 0));
}

#[test]
fn a_range_that_fills_its_cell_is_cut_before_its_cool_neighbours_are_copied() {
    let mut world = World::new(1, 6, Some(1_000_000));
    world.add(0, [1, 2, 3], 1_000_000, 0);
    (0..20).for_each(|_| world.add(0, [2, 1, 3], 2_000, 50));

    let heartbeats = world.heartbeats();
    let loads = Loads::new(heartbeats.iter(), &world.ranges, &[]);
    let advise = |may_cut: bool| {
        let domicile = |_: &RangeDescriptor| &world.domiciles[0];
        let relief =
            advise_relief(&world.cells, &world.ranges, &loads, &world.leases(), |_| may_cut, domicile);
        (relief.cuts, relief.swaps.len())
    };
    assert_eq!(advise(true), (vec![RangeId(0)], 0));
    assert_eq!(advise(false), (Vec::new(), 4), "what cannot be cut gets room by other means");
}

#[test]
fn matching_ranges_move_as_one() {
    let mut world = World::new(1, 6, None);
    for first in (0..24).step_by(2) {
        world.add(0, [1, 2, 3], 30_000, 20);
        world.add(0, [1, 2, 3], 10_000, 20);
        world.matching.push(vec![RangeId(first), RangeId(first + 1)]);
    }
    world.work.iter_mut().for_each(|work| work.pattern = Pattern::Straddling);

    world.settle(100, "twelve sets");
    assert!(world.skew() < 1.6, "{:?}", world.costs_us());
    for (ranges, work) in world.ranges.chunks(2).zip(world.work.chunks(2)) {
        assert!(ranges[0].lies_as(&ranges[1]) && work[0].holder == work[1].holder, "{ranges:?}");
    }
}

#[test]
fn any_steady_load_comes_to_rest() {
    for seed in 0..asked("WORLDS", 200) {
        let entropy = SeededEntropy::new(seed);
        let below = |bound: u64| entropy.below(bound);
        let in_each_zone = 1 + below(4);
        let capacity_us = [None, None, Some(50_000), Some(100_000), Some(300_000)][below(5) as usize];
        let follower_percent = 20 * below(3);

        let mut world = World::new(1, ZONES * in_each_zone, capacity_us);
        for _ in 0..=below(30) {
            let mut voters = [1, 2, 3].map(|first| first + ZONES * below(in_each_zone));
            voters.rotate_left(below(3) as usize);
            world.add(0, voters, 200_000 / (1 + below(40)), follower_percent);
        }
        world.settle(80, &format!("the cluster of seed {seed}"));
    }
}

/// A tenth of the cells are new and empty, and the costs of each region's ranges fall as 1 / rank. All ranges are equally large, so copies
/// stand for bytes.
#[test]
fn a_large_cluster_with_new_cells_and_skewed_load_comes_to_rest() {
    const CAPACITY_US: u64 = 1_000_000;
    let (cells, ranges_for_cell) = (asked("CELLS", 30), asked("RANGES_FOR_CELL", 20));
    let (regions, in_each) = ((cells / 100).max(1), cells.min(100));
    let (old_in_zone, ranges_in_each) = (in_each * 9 / 10 / ZONES, in_each * ranges_for_cell);

    // The ranks cost about half of what all cells can carry.
    let ranks: f64 = (1..=ranges_in_each).map(|rank| 1.0 / rank as f64).sum();
    let hottest_us = ((in_each * CAPACITY_US) as f64 * 0.35 / ranks) as u64;
    let mut world = World::new(regions as u32, in_each, Some(CAPACITY_US));
    for region in 0..regions {
        for rank in 0..ranges_in_each {
            let mut voters = [1, 2, 3].map(|first| region * in_each + first + ZONES * (rank % old_in_zone));
            voters.rotate_left((rank / old_in_zone % 3) as usize);
            world.add(region as u32, voters, hottest_us / (rank + 1), 20);
        }
    }

    let (ranges, skew) = (world.ranges.len(), world.skew());
    let least = (regions * (in_each - old_in_zone * ZONES) * ranges_for_cell * 3) as usize;
    let rounds = world.settle(1_000, "the large cluster");
    let busiest_percent = world.costs_us().into_iter().max().unwrap() * 100 / CAPACITY_US;

    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    println!(
        "{} cells in {regions} regions, {ranges} ranges: at rest after {rounds} rounds",
        world.cells.len()
    );
    println!("cuts {}, moves of leases {}", world.ranges.len() - ranges, world.lease_moves);
    println!("copies {}, and {least} would just fill the new cells", world.copies);
    println!(
        "busiest cell: {skew:.2} times the mean before, {:.2} after, at {busiest_percent} %",
        world.skew()
    );
    println!(
        "longest round {:?}; {}",
        world.longest_round,
        status.lines().find(|line| line.starts_with("VmHWM")).unwrap_or_default()
    );
    assert!(busiest_percent <= 85, "a cell stays at {busiest_percent} %");
    assert!(world.copies <= least * 3 / 2, "{} copies for {least}", world.copies);
}
