//! Seeds in which leaseholders update hot counters, while answers are lost, cells die and leases move.

use crate::{FOUND_WITHIN, THREADS};
use sim::{
    additions::{CANCELLED, IN_CELL},
    scenario::{Failure, Options, Planted, Work, run},
    seeds,
};

const SEEDS: u64 = 5;

fn additions() -> Options {
    Options { work: Work::Additions, ..Options::default() }
}

#[test]
fn each_addition_counts_once() {
    let seeds = seeds::asked(SEEDS);
    let is_whole = seeds.end - seeds.start >= SEEDS;
    let coverage = seeds::run_each(seeds, &|_| additions(), THREADS).expect("these seeds failed");

    for kind in [IN_CELL, CANCELLED] {
        assert!(!is_whole || coverage.counts.contains_key(kind), "there were no {kind}");
    }
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_repeated_update_that_adds_twice() {
    let faulty = Options { planted: Planted::RepeatUpdates, ..additions() };
    let shows =
        |seed: &u64| matches!(run(*seed, &faulty), Err(Failure::Wrong(e)) if e.contains("after only"));
    assert!((1..=FOUND_WITHIN).any(|seed| shows(&seed)), "no seed has found the fault");
}
