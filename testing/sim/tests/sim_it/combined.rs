//! The combined scenario. `STAGES=Damage,LossyRepair` runs only these stages, and `SIM_LOG=cell=info` prints the product's log.

use crate::regions::assert_seeds_pass;
use sim::{
    planted::Planted,
    regions::combined::{Stage, run},
    seeds,
};
use tracing_subscriber::EnvFilter;

/// One seed has a spare cell, and the other has none.
const SEEDS: u64 = 2;
/// Seeds within which a planted fault must be found.
const FOUND_WITHIN: u64 = 20;

fn stages(seed: u64) -> Vec<Stage> {
    let Ok(names) = std::env::var("STAGES") else { return Stage::shuffled(seed) };
    let named = |name: &str| {
        let stage = Stage::ALL.into_iter().find(|stage| format!("{stage:?}") == name);
        stage.unwrap_or_else(|| panic!("STAGES names {name}; choose from {:?}", Stage::ALL))
    };
    names.split(',').map(named).collect()
}

#[test]
fn transactions_stay_serializable_through_every_recovery() {
    if let Ok(filter) = EnvFilter::try_from_env("SIM_LOG") {
        tracing_subscriber::fmt().with_env_filter(filter).without_time().with_ansi(false).init();
    }
    assert_seeds_pass(SEEDS, |seed| run(seed, &stages(seed), Planted::Nothing));
}

#[test]
fn a_seed_repeats() {
    for seed in seeds::asked(1) {
        let [first, second] = [(); 2].map(|()| run(seed, &stages(seed), Planted::Nothing).unwrap().trace);
        first.assert_repeated_by(&second, seed);
    }
}

/// Some seed must fail with one of the symptoms, and pass without the fault.
fn assert_found(planted: Planted, stage: Stage, symptoms: &[&str]) {
    let finds = |seed: &u64| {
        let failure =
            run(*seed, &[stage], planted).err().map(|failure| failure.to_string()).unwrap_or_default();
        println!("{planted:?}, seed {seed}: {}", failure.lines().next().unwrap_or("not found"));
        symptoms.iter().any(|symptom| failure.contains(symptom))
    };
    let seed = seeds::asked(FOUND_WITHIN).find(finds).expect("no seed has found the fault");
    if let Err(failure) = run(seed, &[stage], Planted::Nothing) {
        panic!("seed {seed} fails without the fault too: {failure}");
    }
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_merge_that_drops_a_read_summary() {
    assert_found(Planted::MergeDropsReadSummary, Stage::Turmoil, &["not serializable"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_witness_that_purges_too_early() {
    assert_found(Planted::WitnessPurgesEarly, Stage::WitnessHandover, &["from the log of the witness"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_repair_from_the_shortest_log() {
    let symptoms = ["an acknowledged commit", "not serializable", "quarantined"];
    assert_found(Planted::RepairFromShortestLog, Stage::LosslessRepair, &symptoms);
}
