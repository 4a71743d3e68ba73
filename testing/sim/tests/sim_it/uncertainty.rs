//! Reads whose uncertainty the leaseholders narrow, under skewed clocks.

use sim::{planted::Planted, seeds, uncertainty::run};

const SEEDS: u64 = 2;

#[test]
fn no_read_misses_an_acknowledged_commit() {
    for seed in seeds::asked(SEEDS) {
        assert_eq!(run(seed, Planted::Nothing).unwrap(), [0_u64; 0], "stale rounds of seed {seed}");
    }
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn stale_reads_of_planted_faults_are_found() {
    for planted in [Planted::IgnoreFutureWrites, Planted::IgnoreInheritedWrites, Planted::IgnoreMovedIntents]
    {
        let stale: usize = (1..=SEEDS).map(|seed| run(seed, planted).unwrap().len()).sum();
        println!("{planted:?}: {stale} stale reads");
        assert!(stale > 0, "{planted:?} was not found");
    }
}
