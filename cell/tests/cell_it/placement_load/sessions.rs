//! Leases follow sessions and then rest, also beside load relief and a Service that sends the sessions after the leases.

use super::{World, ZONES, asked};
use kv::{RangeId, StoreId};
use runtime::{Entropy, SeededEntropy};
use std::collections::{BTreeMap, VecDeque};

const CAPACITY_US: u64 = 1_000_000;

/// Two ranges in use and an idle one, all led by the first of three cells.
fn database(cost_us: u64) -> World {
    let mut world = World::new(1, 3, Some(CAPACITY_US));
    for cost_us in [cost_us / 2, cost_us / 2, 0] {
        world.add(0, [1, 2, 3], cost_us, 0);
    }
    world
}

impl World {
    fn connect(&mut self, cell: u64, percent: u32) {
        self.session_percent = BTreeMap::from([(StoreId(cell), percent)]);
    }

    fn holders_after(&mut self, rounds: usize) -> Vec<u64> {
        for _ in 0..rounds {
            self.round();
        }
        self.work.iter().map(|work| work.holder.0).collect()
    }

    /// The operator's rule: the Service leaves its cell for one with more than three quarters of the load.
    fn service_after(&self, chosen: StoreId) -> StoreId {
        let load = |cell: StoreId| -> u64 {
            self.work.iter().filter(|work| work.holder == cell).map(|work| work.cost_us).sum()
        };
        let busiest = self.cells.iter().map(|cell| cell.store).max_by_key(|cell| load(*cell)).unwrap();
        let total_us: u64 = self.work.iter().map(|work| work.cost_us).sum();
        if 4 * load(busiest) > 3 * total_us { busiest } else { chosen }
    }
}

#[test]
fn a_database_follows_steady_sessions_once_and_as_a_whole() {
    for matching in [vec![], vec![vec![RangeId(2), RangeId(0)]]] {
        let mut world = World { matching, ..database(100_000) };
        world.connect(2, 79);
        assert_eq!(world.holders_after(10), [1; 3]);

        world.connect(2, 80);
        assert_eq!(world.holders_after(2), [1; 3], "a short burst moves nothing");
        assert_eq!(world.holders_after(1), [2; 3]);

        for cell in [1, 3, 1, 2, 3] {
            world.connect(cell, 100);
            assert_eq!(world.holders_after(5), [2; 3], "the next gateway needs twice as long");
        }
        assert_eq!((world.holders_after(50), world.lease_moves), (vec![3; 3], 6));
    }
}

#[test]
fn a_lease_follows_only_to_a_permitted_cell_with_room() {
    let calm = || database(100_000);
    for (name, mut world) in [
        ("barred", World { barred: vec![StoreId(2)], ..calm() }),
        ("pinned", World { pinned_to: Some(StoreId(1)), ..calm() }),
        ("no room", World { sessions_cost_us: 550_000, ..calm() }),
        ("queueing", World { sessions_cost_us: 200_000, queues_from_us: Some(200_000), ..calm() }),
    ] {
        world.connect(2, 100);
        assert_eq!((world.holders_after(20), world.lease_moves), (vec![1; 3], 0), "{name}");
    }
}

#[test]
fn a_pause_of_the_clients_does_not_move_their_lease_for_the_count() {
    let mut world = World::new(1, 3, Some(CAPACITY_US));
    world.domiciles.push(world.domiciles[0].clone());
    world.domiciles[1].domicile_id += 1;
    (0..2).for_each(|domicile| world.add(domicile, [1, 2, 3], 1_000, 0));
    assert_eq!(world.holders_after(5), [1, 1]);

    world.work[0].cost_us = 0;
    assert_eq!(world.holders_after(25), [1, 1]);
    assert_eq!(world.holders_after(10), [2, 1]);
}

#[test]
fn the_count_of_replicas_moves_only_the_followers_of_a_range_in_use() {
    let mut world = World::new(1, 6, Some(CAPACITY_US));
    (0..4).for_each(|_| world.add(0, [1, 2, 3], 1_000, 0));
    assert_eq!((world.holders_after(10), world.lease_moves, world.copies), (vec![1; 4], 0, 4));
}

#[test]
fn a_cell_that_queues_at_low_cpu_is_relieved_and_seldom_tried_again() {
    let mut world = World { queues_from_us: Some(150_000), ..database(200_000) };
    world.connect(1, 100);
    assert_eq!((world.holders_after(25), world.lease_moves), (vec![2, 1, 1], 1));

    // The attempts come after 30, 120 and 480 rounds.
    assert_eq!((world.holders_after(1_000), world.lease_moves), (vec![2, 1, 1], 7));

    world.work.iter_mut().for_each(|work| work.cost_us /= 2);
    assert_eq!(world.holders_after(1), [1; 3]);
}

#[test]
fn leases_sessions_and_the_service_come_to_rest() {
    // In world 611 the sessions overload whichever cell the Service selects.
    for seed in (0..asked("WORLDS", 40)).chain([611]) {
        let entropy = SeededEntropy::new(seed);
        let below = |bound: u64| entropy.below(bound);
        let in_each_zone = 1 + below(2);
        let any_cell = || StoreId(1 + below(ZONES * in_each_zone));

        let mut world = World::new(1, ZONES * in_each_zone, Some(CAPACITY_US));
        let (scale_us, follower_percent) = (30_000 << below(5), 20 * below(3));
        for _ in 0..=below(6) {
            let mut voters = [1, 2, 3].map(|first| first + ZONES * below(in_each_zone));
            voters.rotate_left(below(3) as usize);
            world.add(0, voters, scale_us / (1 + below(4)), follower_percent);
        }
        world.sessions_cost_us = scale_us * below(4);

        // The operator's choices take effect some rounds late, and the pool replaces one connection in each round.
        let mut choices = VecDeque::from(vec![any_cell(); 1 + below(4) as usize]);
        let mut pool = VecDeque::from(vec![any_cell(); [1, 2, 5, 20][below(4) as usize]]);
        let mut trace = String::new();
        for round in 0..200 {
            world.session_percent.clear();
            for cell in &pool {
                *world.session_percent.entry(*cell).or_default() += 100 / pool.len() as u32;
            }

            let chosen = choices[choices.len() - 1];
            let next = world.service_after(chosen);
            if world.round() || next != chosen {
                let (holders, costs_us, sessions) =
                    (world.holders_after(0), world.costs_us(), &world.session_percent);
                trace += &format!(
                    "{round}: Service {next}, sessions {sessions:?}, leases {holders:?}, costs {costs_us:?}\n"
                );
                assert!(round < 100, "seed {seed} does not rest:\n{trace}");
            }

            choices.push_back(next);
            pool.pop_front();
            pool.extend(choices.pop_front());
        }
    }
}
