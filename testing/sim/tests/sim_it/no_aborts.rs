//! READ COMMITTED in runs without faults.

use crate::FOUND_WITHIN;
use sim::{
    merges::MERGES,
    no_aborts::{TRANSFERS, run},
    scenario::{Failure, Planted},
    seeds,
};

const SEEDS: u64 = 2;

#[test]
fn read_committed_never_fails_while_ranges_move_split_and_merge() {
    for seed in seeds::asked(SEEDS) {
        let counts = run(seed, Planted::Nothing).unwrap_or_else(|failure| panic!("seed {seed}: {failure}"));
        println!("seed {seed}: {counts:?}");
        assert!(counts.contains_key(MERGES) && counts.contains_key(TRANSFERS), "seed {seed}");
    }
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_leaseholder_that_forgets_locks() {
    let shows = |seed: &u64| matches!(run(*seed, Planted::ForgetStoredLocks), Err(Failure::Wrong(_)));
    let seed = (1..=FOUND_WITHIN).find(shows).expect("no seed has found the fault");
    println!("found by seed {seed}");
}
