//! Clients and cells that stand still until records, markers, votes and old versions have been collected.

use sim::{
    scenario::{Breakage, Failure, Options, Planted, Strain, run},
    seeds,
};
use std::time::Duration;

const SEEDS: u64 = 2;
const FOUND_WITHIN: u64 = 30;

fn options(_seed: u64) -> Options {
    let faults_for = Duration::from_secs(2);
    Options { strain: Strain::LongPauses, breakage: Breakage::None, faults_for, ..Options::default() }
}

#[test]
fn seeds_with_long_pauses_keep_every_promise() {
    let coverage =
        seeds::run_each(seeds::asked(SEEDS), &options, crate::THREADS).expect("these seeds failed");
    assert!(["paused clients", "paused cells"].iter().all(|kind| coverage.counts.contains_key(kind)));
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_an_aborted_transaction_that_comes_back() {
    let finds = |seed: &u64| {
        let failure = run(*seed, &Options { planted: Planted::TrustMissingRecords, ..options(*seed) }).err();
        println!("seed {seed}: {failure:?}");
        matches!(failure, Some(Failure::Wrong(_)))
    };
    // Even seeds collect the versions that such a transaction has read, which mostly stops it.
    assert!(seeds::asked(FOUND_WITHIN).filter(|seed| !seed.is_multiple_of(2)).any(|seed| finds(&seed)));
}
