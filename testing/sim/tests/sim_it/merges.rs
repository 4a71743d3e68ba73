//! Seeds in which ranges are cut and merged all the time, beside transactions, follower reads and moving replicas.

use crate::{FOUND_WITHIN, THREADS};
use sim::{
    merges,
    scenario::{Breakage, Failure, Mix, Options, Planted, Strain, Work, run},
    seeds,
};

const SEEDS: u64 = 6;

/// Of six seeds one has stored locks, one prepared transactions, and one sequences.
fn options(seed: u64) -> Options {
    let options = match seed % 6 {
        3 => Options { work: Work::Mutexes, ..Options::default() },
        5 => Options::sessions(Mix::Prepared, Strain::None, Breakage::Random),
        0 => Options { work: Work::Counters, ..Options::default() },
        _ => Options::of_mixed(seed),
    };
    Options { merges: true, ..options }
}

#[test]
fn seeds_with_merges_keep_every_promise() {
    let seeds = seeds::asked(SEEDS);
    let is_whole = seeds.end - seeds.start >= SEEDS;
    let coverage = seeds::run_each(seeds, &options, THREADS).expect("these seeds failed");
    for kind in [merges::MERGES, merges::CRASHES] {
        assert!(!is_whole || coverage.counts.contains_key(kind), "there were no {kind}");
    }
}

#[test]
fn a_seed_with_merges_repeats() {
    seeds::assert_repeats(1, &options(1)).unwrap();
}

fn assert_found(planted: Planted) {
    let sound = Options { merges: true, ..Options::default() };
    let shows = |seed: &u64| matches!(run(*seed, &Options { planted, ..sound }), Err(Failure::Wrong(_)));
    let seed = (1..=FOUND_WITHIN).find(shows).expect("no seed has found the fault");
    println!("found by seed {seed}");
    assert!(
        !matches!(run(seed, &sound), Err(Failure::Wrong(_))),
        "seed {seed} is wrong without the fault too"
    );
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_merge_that_waits_for_no_other_store() {
    assert_found(Planted::MergeWithoutAsking);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_thaw_beside_a_merge() {
    assert_found(Planted::ThawWithoutAsking);
}
