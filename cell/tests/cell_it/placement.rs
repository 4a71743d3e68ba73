//! The placement driver: golden scripts in `cell/tests/scripts/placement/*`, and what holds from any start. Blocks of commands,
//! `---`, what they print; `REWRITE=1` writes it anew.
//!
//! ```text
//! cells eu a1 b2 c3                        cells of a region: zone and store
//! domicile voters=3 home=eu regions=eu,us survive=region reads      what is wanted, from now on
//! range 1 on 1 2 3 [reads 4]               lost|silent|leaving|full|live 1 2 ...
//! match 1 2 ...                            these ranges match
//! run                                      follows the advice until nothing moves: each change, then where voters (and readers) lie
//! begin                                    orders what is advised, and does not complete it
//! place                                    where a new range would lie, the first to lead first
//! lead                                     who should lead each range
//! ```
//! `placement_leases` has the commands about leases.

use super::placement_leases::Leases;
use cell::placement::{Advice, CHANGES_MAX, CellState, Standing, Survival, advise, leaders, place, survives};
use kv::{
    DomicileDescriptor, RangeDescriptor, RangeId, ReplicaDescriptor, ReplicaKind, StoreId, SurvivalGoal,
};
use proptest::prelude::*;
use std::{collections::BTreeMap, fmt::Write as _};

/// Rounds after which it must rest.
const ROUNDS_MAX: usize = 200;

#[derive(Clone, Debug, Default)]
struct World {
    cells: Vec<CellState>,
    ranges: Vec<RangeDescriptor>,
    domicile: DomicileDescriptor,
    leases: Leases,
    matching: Vec<Vec<RangeId>>,
}

pub fn range(id: u64, voters: &[u64], readers: &[u64]) -> RangeDescriptor {
    let replica = |(store, kind): (u64, ReplicaKind)| (store, kind as i32);
    let voters = voters.iter().map(|s| replica((*s, ReplicaKind::Voter)));
    let all = voters.chain(readers.iter().map(|s| replica((*s, ReplicaKind::NonVoter))));
    let replicas: Vec<ReplicaDescriptor> = (1..)
        .zip(all)
        .map(|(replica_id, (store_id, kind))| ReplicaDescriptor {
            replica_id,
            store_id,
            kind,
            is_witness: false,
        })
        .collect();
    let next_replica_id = replicas.len() as u64 + 1;
    RangeDescriptor { range_id: id, generation: 1, next_replica_id, replicas, ..Default::default() }
}

impl World {
    fn advice(&self) -> Vec<Advice> {
        advise(&self.cells, &self.ranges, &self.matching, |_| &self.domicile)
    }
    fn cell(&self, store: StoreId) -> &CellState {
        self.cells.iter().find(|c| c.store == store).unwrap()
    }

    /// Whether a majority of the voters answers.
    fn serves(&self, range: &RangeDescriptor) -> bool {
        advise(&self.cells, std::slice::from_ref(range), &[], |_| &self.domicile)[0].has_majority
    }

    /// Writes what is advised into the descriptors.
    fn order(&mut self, advice: &[Advice]) {
        for (range, advice) in self.ranges.iter_mut().zip(advice).filter(|(_, a)| a.is_change()) {
            assert_eq!((range.id(), range.generation), (advice.range, advice.generation));
            range.order(&advice.changes).unwrap_or_else(|e| panic!("{e}: {advice:?} of {range:?}"));
            range.generation += 1;
        }
    }
    /// What a leaseholder does for each range whose new replicas answer.
    fn complete(&mut self) {
        let is = |s: StoreId, any: &[Standing]| {
            self.cells.iter().any(|c| c.store == s && any.contains(&c.standing))
        };
        let takes = |r: &ReplicaDescriptor| is(r.store(), &[Standing::Live, Standing::Leaving]);
        let answers = |r: &ReplicaDescriptor| takes(r) || is(r.store(), &[Standing::Full]);
        for range in &mut self.ranges {
            let comes = range.replicas.iter().filter(|r| r.is_coming()).all(takes);
            let goes = range.replicas.iter().any(|r| r.votes() && !r.is(ReplicaKind::Voter));
            let heir = range.replicas.iter().any(|r| r.is(ReplicaKind::Voter) && answers(r));
            if range.is_changing() && comes && (heir || !goes) {
                range.complete_change();
                range.generation += 1;
            }
        }
    }
    /// Where the replicas of a range lie: `eu 1 2  us 4  reads ap 7`.
    fn layout(&self, range: &RangeDescriptor) -> String {
        let mut out = String::new();
        for (kind, name) in [(ReplicaKind::Voter, ""), (ReplicaKind::NonVoter, " reads")] {
            let mut regions: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
            for replica in range.replicas.iter().filter(|r| r.is(kind)) {
                regions.entry(&self.cell(replica.store()).region).or_default().push(replica.store_id);
            }
            if !regions.is_empty() {
                out += name;
            }
            for (region, mut stores) in regions {
                stores.sort_unstable();
                let stores: Vec<String> = stores.iter().map(u64::to_string).collect();
                write!(out, " {region} {}", stores.join(" ")).unwrap();
            }
        }
        out
    }
    fn changes(&self, advice: &[Advice]) -> String {
        let mut out = String::new();
        for a in advice.iter().filter(|a| a.is_change()) {
            let changes: Vec<String> = a.changes.iter().map(ToString::to_string).collect();
            writeln!(out, "{} {}: {}", a.range, changes.join(", "), a.why).unwrap();
        }
        out
    }
    fn run(&mut self) -> String {
        let mut out = String::new();
        for _ in 0..ROUNDS_MAX {
            let advice = self.advice();
            if !advice.iter().any(Advice::is_change) {
                for (a, range) in advice.iter().zip(&self.ranges) {
                    let state = match () {
                        () if range.is_changing() => "waits",
                        () if a.has_no_place => "lacks a place",
                        () => "rests",
                    };
                    writeln!(out, "{} {state}:{}: {}", a.range, self.layout(range), a.why).unwrap();
                }
                return out;
            }
            out += &self.changes(&advice);
            self.order(&advice);
            self.complete();
        }
        panic!("it moves for ever:\n{out}");
    }
    fn command(&mut self, line: &str) -> String {
        let words: Vec<&str> = line.split_whitespace().collect();
        let numbers =
            |from: usize| -> Vec<u64> { words[from..].iter().map_while(|w| w.parse().ok()).collect() };
        match words[0] {
            "cells" => {
                for cell in &words[2..] {
                    let (zone, store) = cell.split_at(1);
                    self.cells.push(CellState {
                        store: StoreId(store.parse().unwrap()),
                        region: words[1].into(),
                        zone: format!("{}-{zone}", words[1]),
                        standing: Standing::Live,
                        is_witness: false,
                        class: String::new(),
                    });
                }
            }
            "domicile" => {
                let value = |name: &str| words.iter().find_map(|w| w.strip_prefix(name)?.strip_prefix('='));
                let regions = value("regions").map(|r| r.split(',').map(str::to_owned).collect());
                let survival = match value("survive") {
                    Some("region") => SurvivalGoal::Region,
                    _ => SurvivalGoal::Zone,
                };
                self.domicile = DomicileDescriptor {
                    voters: value("voters").unwrap().parse().unwrap(),
                    home_region: value("home").unwrap_or_default().to_owned(),
                    regions: regions.unwrap_or_default(),
                    survival: survival as i32,
                    non_voters: words.contains(&"reads"),
                    ..Default::default()
                };
            }
            "range" => {
                let voters = numbers(3);
                let readers = words.iter().position(|w| *w == "reads").map(|at| numbers(at + 1));
                let id = words[1].parse().unwrap();
                self.ranges.retain(|r| r.range_id != id);
                self.ranges.push(range(id, &voters, &readers.unwrap_or_default()));
            }
            standing @ ("lost" | "silent" | "leaving" | "full" | "live") => {
                let stores = numbers(1);
                for cell in self.cells.iter_mut().filter(|c| stores.contains(&c.store.0)) {
                    cell.standing = match standing {
                        "lost" => Standing::Lost,
                        "silent" => Standing::Waiting,
                        "leaving" => Standing::Leaving,
                        "full" => Standing::Full,
                        _ => Standing::Live,
                    };
                }
            }
            "match" => self.matching.push(numbers(1).into_iter().map(RangeId).collect()),
            "run" => return self.run(),
            "begin" => {
                let advice = self.advice();
                self.order(&advice);
                return self.changes(&advice);
            }
            "place" => {
                let stores = |s: Vec<StoreId>| s.iter().map(|s| format!(" {s}")).collect::<String>();
                return match place(&self.cells, BTreeMap::new(), &self.domicile) {
                    Ok(on) => format!("on{}\n", stores(on)),
                    Err(why) => format!("refused: {why}\n"),
                };
            }
            "lead" => {
                let line = |r: &RangeDescriptor| {
                    let heirs = leaders(&self.cells, r, &self.domicile);
                    let heirs: Vec<String> = heirs.iter().map(ToString::to_string).collect();
                    format!("{} by {}\n", r.id(), heirs.join(" "))
                };
                return self.ranges.iter().map(line).collect();
            }
            _ => return self.leases.command(&words),
        }
        String::new()
    }
}

#[test]
fn scripts_print_what_they_printed() {
    let mut paths: Vec<_> =
        std::fs::read_dir("tests/scripts/placement").unwrap().map(|e| e.unwrap().path()).collect();
    paths.sort();
    assert!(!paths.is_empty());
    for path in paths {
        let text = std::fs::read_to_string(&path).unwrap();
        let (mut world, mut blocks) = (World::default(), Vec::new());
        for block in text.split("\n\n").map(str::trim).filter(|b| !b.is_empty()) {
            let commands: Vec<&str> = block.lines().take_while(|l| *l != "---").collect();
            let run = commands.iter().filter(|l| !l.starts_with('#'));
            let printed: String = run.map(|l| world.command(l)).collect();
            let answer =
                if printed.is_empty() { String::new() } else { format!("\n---\n{}", printed.trim_end()) };
            blocks.push(commands.join("\n") + &answer);
        }
        let printed = blocks.join("\n\n") + "\n";
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(&path, printed).unwrap();
        } else {
            assert_eq!(printed, text, "{}", path.display());
        }
    }
}

fn no_less(a: Survival, b: Survival) -> bool {
    a.a_region >= b.a_region && a.a_zone >= b.a_zone && a.cells >= b.cells
}
fn least(a: Survival, b: Survival) -> Survival {
    Survival { a_region: a.a_region && b.a_region, a_zone: a.a_zone && b.a_zone, cells: a.cells.min(b.cells) }
}
fn voters(range: &RangeDescriptor) -> usize {
    range.replicas.iter().filter(|r| r.votes()).count()
}

const REGIONS: [&str; 4] = ["eu", "us", "ap", "sa"];

/// Most cells are well.
fn standing(draw: u8) -> Standing {
    match draw {
        0 => Standing::Lost,
        1 => Standing::Leaving,
        2 => Standing::Waiting,
        3 => Standing::Full,
        _ => Standing::Live,
    }
}

prop_compose! {
    /// Cells of up to four regions; ranges that lie anywhere; a domicile that wants anything.
    fn worlds()(
        places in prop::collection::vec((0..4usize, 0..3u8, 0..12u8), 3..16),
        stores in prop::collection::vec(prop::collection::vec(0..64usize, 1..8), 1..8),
        (wanted, home, permitted, goal) in (prop::sample::select(vec![1u32, 3, 5]), 0..5usize, 0..16usize, 0..2i32),
        reads in prop::bool::ANY,
    ) -> World {
        let cells: Vec<CellState> = (1..).zip(&places).map(|(store, (region, zone, standing))| CellState {
            store: StoreId(store),
            region: REGIONS[*region].into(),
            zone: format!("{}-{zone}", REGIONS[*region]),
            standing: self::standing(*standing),
            is_witness: false,
            class: String::new(),
        }).collect();
        let on = |picks: &Vec<usize>| {
            let mut on: Vec<u64> = picks.iter().map(|p| cells[p % cells.len()].store.0).collect();
            on.sort_unstable();
            on.dedup();
            on
        };
        let ranges = (1..).zip(&stores).map(|(id, picks)| {
            let (on, votes) = (on(picks), picks[0] % 5 + 1);
            range(id, &on[..on.len().min(votes)], &on[on.len().min(votes)..])
        }).collect();
        let regions: Vec<String> =
            (0..4).filter(|r| permitted & (1 << r) != 0).map(|r| REGIONS[r].to_owned()).collect();
        // A home that is not permitted would be no home.
        let home = REGIONS.get(home).filter(|h| regions.is_empty() || regions.iter().any(|r| r == *h));
        let domicile = DomicileDescriptor {
            voters: wanted,
            home_region: home.map(|h| (*h).to_owned()).unwrap_or_default(),
            regions,
            survival: goal,
            non_voters: reads,
            ..Default::default()
        };
        World { cells, ranges, domicile, ..Default::default() }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..Default::default() })]

    #[test]
    fn matching_ranges_come_to_rest_from_any_start(mut world in worlds(), set_len in 2..5usize) {
        let ids: Vec<RangeId> = world.ranges.iter().map(RangeDescriptor::id).collect();
        world.matching = ids.chunks(set_len).map(<[_]>::to_vec).collect();
        prop_assert!(!world.run().is_empty());
    }

    /// Following the advice ends, and no state on the way has fewer voters or survives less than both the first and the last.
    /// In half of the runs cells fail and come back, and something else is wanted, while the first changes go on.
    #[test]
    fn from_any_start_it_comes_to_rest_and_keeps_its_promises(
        mut world in worlds(),
        later in prop::option::of((prop::collection::vec(0..12u8, 16), worlds())),
    ) {
        if let Some((later, other)) = later {
            let advice = world.advice();
            world.order(&advice);
            world.domicile = other.domicile;
            world.cells.iter_mut().zip(later).for_each(|(cell, draw)| cell.standing = standing(draw));
            world.complete();
        }
        let mut states = vec![world.ranges.clone()];
        loop {
            prop_assert!(states.len() < ROUNDS_MAX, "it moves for ever: {}", world.changes(&world.advice()));
            let advice = world.advice();
            if !advice.iter().any(Advice::is_change) {
                break;
            }
            let copies = advice.iter().zip(&world.ranges).flat_map(|(a, range)| {
                a.changes.iter().filter(|c| range.replica_on(c.store()).is_none())
            });
            prop_assert!(copies.count() <= CHANGES_MAX);
            world.order(&advice);
            for replica in world.ranges.iter().flat_map(|r| &r.replicas).filter(|r| r.is_coming()) {
                let region = &world.cell(replica.store()).region;
                let permitted = &world.domicile.regions;
                let may_come = permitted.is_empty() || permitted.contains(region);
                prop_assert!(may_come, "a copy for {} in {region}", replica.store());
            }
            world.complete();
            states.push(world.ranges.clone());
        }
        let last = states.last().unwrap().clone();
        for (before, after) in states.iter().zip(&states[1..]) {
            for ((before, after), last) in before.iter().zip(after).zip(&last) {
                let survive = |r: &RangeDescriptor| survives(&world.cells, r);
                let promised = least(survive(before), survive(last));
                prop_assert!(
                    no_less(survive(after), promised),
                    "{} -> {} -> ... -> {}", world.layout(before), world.layout(after), world.layout(last)
                );
                prop_assert!(before.is_changing() || world.serves(after) >= world.serves(before), "{}", world.layout(after));
                prop_assert!(voters(after) >= voters(before).min(world.domicile.voters as usize));
            }
        }
        for (advice, range) in world.advice().iter().zip(&world.ranges) {
            if advice.has_no_place || range.is_changing() {
                continue; // it waits for a cell
            }
            let home = &world.domicile.home_region;
            let mut regions: BTreeMap<&str, usize> = BTreeMap::new();
            for replica in range.replicas.iter().filter(|r| r.votes()) {
                *regions.entry(&world.cell(replica.store()).region).or_default() += 1;
            }
            let all = voters(range);
            prop_assert_eq!(all, world.domicile.voters as usize);
            match world.domicile.survival() {
                SurvivalGoal::Region => prop_assert!(all == 1 || regions.values().all(|n| n * 2 < all)),
                SurvivalGoal::Zone | SurvivalGoal::ZoneAndNode => prop_assert!(home.is_empty() || regions.get(home.as_str()) == Some(&all)),
            }
        }
    }
}
