//! The placement driver rebuilds damaged replicas. A model of the cells drops a damaged file once all its replicas have left.

use crate::placement::range;
use cell::placement::{Advice, Budget, CellState, Damage, Standing, Steering, advise_within};
use kv::{
    CellDescriptor, DomicileDescriptor, RangeDescriptor, RangeId, StoreId,
    damage::{CellDamage, Condition, DamagedReplica},
};
use std::collections::BTreeMap;

const ROUNDS_MAX: usize = 100;

struct World {
    cell_count: u64,
    silent: Vec<u64>,
    ranges: Vec<RangeDescriptor>,
    domicile: DomicileDescriptor,
    damaged: BTreeMap<u64, Vec<DamagedReplica>>,
    merging: Vec<RangeId>,
    /// The fewest voters that any range has had.
    voters_min: usize,
}

impl World {
    /// Three ranges on the first cells.
    fn new(cell_count: u64, voters: u32) -> World {
        let stores: Vec<u64> = (1..=u64::from(voters)).collect();
        World {
            cell_count,
            silent: Vec::new(),
            ranges: (1..=3).map(|id| range(id, &stores, &[])).collect(),
            domicile: DomicileDescriptor { voters, ..Default::default() },
            damaged: BTreeMap::new(),
            merging: Vec::new(),
            voters_min: stores.len(),
        }
    }

    /// `mask` has a bit for each range.
    fn damage(&mut self, store: u64, mask: u8, condition: Condition) {
        for range in self.ranges.iter().filter(|range| mask >> (range.range_id - 1) & 1 == 1) {
            let replica_id = range.replica_on(StoreId(store)).unwrap().replica_id;
            let replica =
                DamagedReplica { range_id: range.range_id, replica_id, condition: condition as i32 };
            self.damaged.entry(store).or_default().push(replica);
        }
    }

    fn advice(&self) -> Vec<Advice> {
        let cell = |store: u64| CellState {
            store: StoreId(store),
            region: "eu".to_owned(),
            zone: store.to_string(),
            standing: match () {
                () if self.silent.contains(&store) => Standing::Waiting,
                () if self.damaged.contains_key(&store) => Standing::Damaged,
                () => Standing::Live,
            },
            is_witness: false,
            class: String::new(),
        };
        let heartbeat = |(store, replicas): (&u64, &Vec<DamagedReplica>)| CellDescriptor {
            store_id: *store,
            damage: Some(Box::new(CellDamage { replicas: replicas.clone(), has_damaged_files: true })),
            ..Default::default()
        };

        let cells: Vec<CellState> = (1..=self.cell_count).map(cell).collect();
        let heartbeats: Vec<CellDescriptor> = self.damaged.iter().map(heartbeat).collect();
        let (damage, merging) = (Damage::new(heartbeats.iter()), self.merging.iter().copied().collect());
        let steering = Steering { damage, merging, ..Default::default() };
        // With one change at a time, a cell's turn lasts several rounds.
        let budget = Budget { changes_max: 1, rebuilds_max: 1 };
        advise_within(budget, &steering, &cells, &self.ranges, &[], |_| &self.domicile)
    }

    /// Follows the advice once, and says whether anything has changed.
    fn round(&mut self) -> bool {
        let advice = self.advice();
        for (range, advice) in self.ranges.iter_mut().zip(&advice) {
            range.order(&advice.changes).unwrap();
            range.complete_change();
            self.voters_min = self.voters_min.min(range.replicas.len());
        }

        let stays = |damaged: &DamagedReplica| {
            let members = &self.ranges[damaged.range_id as usize - 1].replicas;
            damaged.condition() == Condition::Quarantined
                || members.iter().any(|r| r.replica_id == damaged.replica_id)
        };
        self.damaged.retain(|_, replicas| replicas.iter().any(stays));
        advice.iter().any(Advice::is_change)
    }

    fn settle(&mut self) {
        assert!((0..ROUNDS_MAX).any(|_| !self.round()), "replicas move for ever");
    }

    fn is_whole(&self) -> bool {
        self.damaged.is_empty()
            && self.ranges.iter().all(|r| r.replicas.len() == self.domicile.voters as usize)
    }
}

#[test]
fn with_a_spare_cell_no_range_loses_a_voter() {
    for condition in [Condition::InDamagedFile, Condition::Unreadable, Condition::Stopped] {
        let mut world = World::new(4, 3);
        world.damage(2, 0b111, condition);
        world.settle();
        assert!(world.is_whole() && world.voters_min == 3, "{condition:?}");
    }
}

#[test]
fn two_cells_take_turns_whatever_their_files_span_and_whenever_the_second_is_found() {
    let masks = || (1..8).flat_map(|first| (1..8).map(move |second| (first, second)));
    for (voters, head_start) in [(3, 0), (3, 1), (3, 2), (3, 4), (5, 0), (5, 1)] {
        for (first, second) in masks() {
            let mut world = World::new(voters.into(), voters);
            world.damage(2, first, Condition::Unreadable);
            for _ in 0..head_start {
                world.round();
            }
            world.damage(1, second, Condition::InDamagedFile);
            world.settle();

            assert!(world.is_whole(), "{first:b}, {second:b} after {head_start}: {:#?}", world.advice());
            assert_eq!(world.voters_min, voters as usize - 1);
        }
    }
}

#[test]
fn nothing_is_removed_without_a_sound_replica_until_a_cell_joins() {
    let mut world = World::new(3, 3);
    (1..=3).for_each(|store| world.damage(store, 0b111, Condition::InDamagedFile));
    assert!(!world.round());

    world.cell_count = 4;
    world.settle();
    assert!(world.is_whole());
}

#[test]
fn a_running_replica_stays_while_another_voter_is_down() {
    let mut world = World::new(5, 5);
    world.damage(1, 0b111, Condition::Unreadable);
    world.silent = vec![2];
    assert!(!world.round());
}

#[test]
fn a_cell_with_a_quarantined_replica_keeps_its_other_replicas_and_gets_no_new_one() {
    let mut world = World::new(3, 3);
    world.damage(1, 0b001, Condition::Quarantined);
    world.damage(1, 0b010, Condition::InDamagedFile);
    world.settle();
    assert_eq!(world.ranges.iter().map(|range| range.replicas.len()).collect::<Vec<_>>(), [2, 3, 3]);
}

#[test]
fn a_move_is_taken_back_when_no_voter_can_send_a_snapshot() {
    let mut world = World::new(4, 3);
    world.damage(1, 0b001, Condition::Unreadable);
    let changes = world.advice().remove(0).changes;
    world.ranges[0].order(&changes).unwrap();

    (2..=3).for_each(|store| world.damage(store, 0b001, Condition::Unreadable));
    world.settle();
    assert_eq!(world.ranges[0].replicas, range(1, &[1, 2, 3], &[]).replicas);
}

#[test]
fn nothing_moves_for_balance_or_a_merge_while_a_replica_is_down() {
    let mut world = World::new(5, 3);
    world.ranges[1] = range(2, &[1, 4, 5], &[]);
    (world.merging, world.silent) = (vec![RangeId(2)], vec![3]);
    assert!(!world.round());

    world.silent.clear();
    assert!(world.round());
}
