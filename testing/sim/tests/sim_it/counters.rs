//! Seeds in which clients draw from the counters of sequences, while cells die, leases move and ranges split.

use crate::{FOUND_WITHIN, THREADS};
use sim::{
    scenario::{Failure, Options, Planted, Work, run},
    seeds,
};

const SEEDS: u64 = 3;

fn counters() -> Options {
    Options { work: Work::Counters, ..Options::default() }
}

#[test]
fn values_come_once_and_in_order() {
    let seeds = seeds::asked(SEEDS);
    let is_whole = seeds.end - seeds.start >= SEEDS;
    let coverage = seeds::run_each(seeds, &|_| counters(), THREADS).expect("these seeds failed");

    for kind in ["counters that are stored ahead", "values that were given back", "increments of counters"] {
        assert!(!is_whole || coverage.counts.contains_key(kind), "there were no {kind}");
    }
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_values_from_an_outdated_reserve() {
    let faulty = Options { planted: Planted::KeepOutdatedReserves, ..counters() };
    let shows = |seed: &u64| matches!(run(*seed, &faulty), Err(Failure::Wrong(e)) if e.contains("has given"));
    assert!((1..=FOUND_WITHIN).any(|seed| shows(&seed)), "no seed has found the fault");
}
