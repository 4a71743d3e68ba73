//! The control plane over three regions, one of which dies.

use sim::{
    planted::Planted,
    regions::{Report, run, six, super_region, whatif, witness},
    seeds,
    story::Failure,
};

/// Enough for each fate of a cell and each fate of the region.
const SEEDS: u64 = 3;
/// Seeds within which the planted fault must be found.
const FOUND_WITHIN: u64 = 20;

pub fn assert_seeds_pass(count: u64, run: impl Fn(u64) -> Result<Report, Failure>) {
    let fails = |seed: &u64| {
        let outcome = run(*seed);
        match &outcome {
            Ok(report) => println!("seed {seed}: {report:?}"),
            Err(failure) => println!("seed {seed} FAILED (again: run this test with SEED={seed}): {failure}"),
        }
        outcome.is_err()
    };
    let failed: Vec<u64> = seeds::asked(count).filter(fails).collect();
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
}

#[test]
fn seeds_of_the_control_plane_lose_no_row() {
    assert_seeds_pass(SEEDS, |seed| run(seed, Planted::Nothing));
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_range_that_is_handed_to_dead_voters() {
    let symptom = |seed| {
        run(seed, Planted::TrustNewVoters)
            .err()
            .filter(|failure| failure.to_string().contains("had a majority"))
    };
    let found = seeds::asked(FOUND_WITHIN).find_map(|seed| Some((seed, symptom(seed)?)));

    let (seed, failure) = found.expect("no seed has found it");
    println!("found by seed {seed}");
    assert_eq!(symptom(seed), Some(failure), "a seed repeats");
}

/// Three seeds cut each step of a repair at each moment. Thirteen cover every loss, as `make sim` does.
#[test]
fn seeds_of_six_voters_lose_no_row_with_a_zone_and_a_cell() {
    assert_seeds_pass(3, six::run);
}

#[test]
fn seeds_of_a_witness_lose_no_row_with_a_region() {
    assert_seeds_pass(2, witness::run);
}

/// One seed loses a region and two pairs of cells. `SEEDS=16` loses every region, zone and pair.
#[test]
fn seeds_of_whatif_say_what_then_happens() {
    assert_seeds_pass(1, whatif::run);
}

#[test]
fn seeds_of_a_super_region_go_on_without_the_home() {
    assert_seeds_pass(1, |seed| super_region::run(seed, super_region::THREE_MEMBERS));
}

#[test]
fn seeds_of_a_super_region_with_a_witness_go_on_without_the_home() {
    assert_seeds_pass(1, |seed| super_region::run(seed, super_region::TWO_MEMBERS_AND_WITNESS));
}
