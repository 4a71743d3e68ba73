//! Seeds of the simulator on the fast network. See `sim::seeds` for how to run others.

mod additions;
mod combined;
mod counters;
mod external;
mod isolation;
mod merges;
mod no_aborts;
mod pauses;
mod regions;
mod stored_locks;
mod sessions;
mod uncertainty;

use sim::{
    programs::{self, Scans},
    scenario::{Failure, Options, Planted, Work, run},
    seeds,
    steps::points,
};

/// Seeds of an ordinary run.
const SEEDS: u64 = 32;
/// Seeds of an ordinary run with foreign keys.
const FAMILY_SEEDS: u64 = 8;
/// Seeds of an ordinary run with programs in the scans: one for each turn of `Options::of_mixed`.
const PROGRAM_SEEDS: u64 = 5;
/// Seeds within which a planted fault must be found.
const FOUND_WITHIN: u64 = 30;
/// Runs of seeds at once.
const THREADS: usize = 2;

#[test]
fn seeds() {
    let seeds = seeds::asked(SEEDS);
    let count = seeds.end - seeds.start;
    let coverage = seeds::run_each(seeds, &Options::of_mixed, THREADS);
    let coverage = coverage.unwrap_or_else(|failed| panic!("failed seeds: {failed:?}"));
    println!("crashes between steps: {} while starting, {:?}", coverage.while_starting, coverage.points);
    if count >= SEEDS {
        assert!(coverage.collected > 0, "no old version was collected");
        assert!(coverage.follower_reads > 0, "no follower served a read");
        assert!(coverage.dead_spans_skipped > 0, "no scan skipped a dead span");
        assert!(coverage.counts.contains_key("lost disks"), "no disk was lost");
        assert!(
            coverage.counts.contains_key("cells in which batches queued"),
            "nothing waited for admission"
        );
        for kind in ["wakes", "wakes while a cell is down", "unclaimed domiciles", "half-made domiciles"] {
            assert!(coverage.counts.contains_key(kind), "there were no {kind}");
        }
        let hit = |step| coverage.points.keys().any(|(at, _)| *at == step);
        let never: Vec<_> = points().into_iter().map(|(step, _)| step).filter(|s| !hit(*s)).collect();
        assert!(never.is_empty(), "no crash has hit these steps: {never:?}");
    }
}

#[test]
fn same_seed_same_trace() {
    let [a, b] = [1, 2].map(|seed| seeds::assert_repeats(seed, &Options::default()).unwrap());
    assert_ne!(a.trace, b.trace, "another seed gives another trace");
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn planted_faults_are_found() {
    for planted in [
        Planted::SkippedSync,
        Planted::ReadWithoutLease,
        Planted::WriteBelowTimestampCache,
        Planted::WriteBelowClosed,
    ] {
        let options = Options { planted, ..Options::default() };
        let found = (1..=FOUND_WITHIN).find_map(|seed| match run(seed, &options) {
            Err(Failure::Wrong(e)) => Some((seed, e)),
            _ => None,
        });
        let Some((seed, error)) = found else {
            panic!("{planted:?} was not found within {FOUND_WITHIN} seeds")
        };
        println!("{planted:?}: found by seed {seed}: {error}");
        assert!(
            !matches!(run(seed, &Options::default()), Err(Failure::Wrong(_))),
            "seed {seed} is wrong without the fault too"
        );
    }
}

#[test]
fn seeds_with_foreign_keys_leave_no_orphans() {
    let options = Options { work: Work::Families, ..Options::default() };
    let outcome = seeds::run_all(seeds::asked(FAMILY_SEEDS), &options, THREADS);
    assert_eq!(outcome.err(), None, "these seeds failed");
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn orphans_of_a_planted_fault_are_found() {
    let sound = Options { work: Work::Families, ..Options::default() };
    let faulty = Options { planted: Planted::DeleteBelowPresence, ..sound };
    let has_orphans =
        |seed: &u64| matches!(run(*seed, &faulty), Err(Failure::Wrong(e)) if e.contains("orphans"));

    let seed = (1..=FOUND_WITHIN).find(has_orphans).expect("no seed has counted an orphan");
    println!("found by seed {seed}");
    assert!(run(seed, &sound).unwrap().families.references > 0);
}

#[test]
fn seeds_with_programs_count_every_row_once() {
    let options = |seed| Options { scans: Scans::Programs, ..Options::of_mixed(seed) };
    let coverage = seeds::run_each(seeds::asked(PROGRAM_SEEDS), &options, THREADS);
    let coverage = coverage.unwrap_or_else(|failed| panic!("failed seeds: {failed:?}"));
    assert!(coverage.counts.contains_key(programs::LONG_ANSWERS), "no answer had several pages");
}

#[test]
fn a_seed_with_programs_repeats() {
    seeds::assert_repeats(3, &Options { scans: Scans::Programs, ..Options::default() }).unwrap();
}
