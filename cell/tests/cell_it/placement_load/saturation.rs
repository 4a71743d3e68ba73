//! Every cell has sessions that use whatever processor time is left, so all cells look equally busy.

use super::World;
use kv::{CellDescriptor, load::CellLoad};
use runtime::{Entropy, SeededEntropy};

type Report = fn(&mut CellDescriptor);

/// The driver's rounds in two minutes.
const ROUNDS_MAX: usize = 10;

fn queueing_at(cell: &mut CellDescriptor, cpu_percent: u32) -> &mut CellLoad {
    cell.cpu_percent = cpu_percent;
    let load = cell.load.as_deref_mut().unwrap();
    load.cpu_queue_percent = 100;
    load
}

fn own_limits(cell: &mut CellDescriptor) {
    let load = queueing_at(cell, 97);
    (load.has_own_cpu, load.is_machine_full) = (true, true);
}

fn hidden_limits(cell: &mut CellDescriptor) {
    queueing_at(cell, 7);
}

fn one_hot_range(cells: u64, follower_percent: u64, report: Report) -> World {
    let mut world = World { report: Some(report), ..World::new(1, cells, None) };
    world.add(0, [1, 2, 3], 400_000, follower_percent);
    world
}

#[test]
fn saturated_cells_with_separate_processors_all_get_leases_soon() {
    for report in [own_limits as Report, hidden_limits] {
        for (cells, follower_percent) in [(3, 0), (3, 40), (6, 20), (9, 0), (9, 20), (9, 40)] {
            let mut world = one_hot_range(cells, follower_percent, report);
            for _ in 0..ROUNDS_MAX {
                world.round();
            }
            let holders: Vec<u64> = world.work.iter().map(|work| work.holder.0).collect();
            assert!((1..=cells).all(|cell| holders.contains(&cell)), "{follower_percent} %: {holders:?}");

            world.settle(20, "saturated cells");
            assert!(world.ranges.len() as u64 <= 3 * cells, "{} ranges on {cells} cells", world.ranges.len());
        }
    }
}

#[test]
fn cells_that_share_their_bottleneck_keep_a_database_together() {
    let reports: [(&str, Report); 4] = [
        ("one machine", |cell| queueing_at(cell, 30).is_machine_full = true),
        ("one limit", |cell| {
            let load = queueing_at(cell, 95);
            (load.has_own_cpu, load.is_machine_full) = (load.cost_us > 0, true);
        }),
        ("one process", |cell| queueing_at(cell, 0).has_own_cpu = true),
        ("one disk", |cell| {
            let load = queueing_at(cell, 10);
            (load.cpu_queue_percent, load.disk_queue_percent) = (0, 100);
        }),
    ];
    for (name, report) in reports {
        let mut world = one_hot_range(3, 20, report);
        world.add(0, [1, 2, 3], 100_000, 20);
        assert_eq!(world.settle(5, name), 0, "{name}");
    }
}

#[test]
fn fluctuating_costs_do_not_keep_the_leases_of_saturated_cells_moving() {
    let entropy = SeededEntropy::new(1);
    for cells in [3, 6, 9] {
        let (mut world, mut late_changes) = (one_hot_range(cells, 20, own_limits), 0);
        for round in 0..150 {
            // A split halves the followers' cost too, so that gives the steady cost.
            for work in &mut world.work {
                work.cost_us = 5 * work.follower_cost_us * (85 + entropy.below(31)) / 100;
            }
            late_changes += usize::from(world.round() && round >= 50);
        }
        assert!(late_changes <= 5, "{late_changes} of 100 rounds change {cells} cells");
    }
}

#[test]
fn cells_near_their_hidden_limits_do_not_gather_leases() {
    let mut world = one_hot_range(3, 20, |cell| queueing_at(cell, 7).cpu_queue_percent = 50);
    world.add(0, [2, 1, 3], 400_000, 20);
    assert_eq!(world.settle(5, "two leaseholders"), 0);
}
