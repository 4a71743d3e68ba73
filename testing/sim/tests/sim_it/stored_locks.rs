//! Seeds in which rows serve as mutexes and transactions are prepared, while cells die, leases move and ranges split.

use crate::{FOUND_WITHIN, THREADS};
use sim::{
    scenario::{Breakage, Failure, Mix, Options, Planted, Strain, Work, run},
    seeds,
};

const SEEDS: u64 = 6;

fn mutexes() -> Options {
    Options { work: Work::Mutexes, ..Options::default() }
}

fn prepared(seed: u64) -> Options {
    let strain = [Strain::None, Strain::None, Strain::WrongClocks, Strain::Overload][(seed % 4) as usize];
    Options::sessions(
        Mix::Prepared,
        strain,
        if seed.is_multiple_of(3) { Breakage::None } else { Breakage::Random },
    )
}

fn assert_sound(options: &(dyn Fn(u64) -> Options + Sync), kinds: &[&str]) {
    let seeds = seeds::asked(SEEDS);
    let is_whole = seeds.end - seeds.start >= SEEDS;
    let coverage = seeds::run_each(seeds, options, THREADS).expect("these seeds failed");
    let never: Vec<_> = kinds.iter().filter(|kind| !coverage.counts.contains_key(**kind)).collect();
    assert!(!is_whole || never.is_empty(), "never happened: {never:?}");
}

fn assert_found(planted: Planted, options: impl Fn(u64) -> Options, sign: &str) {
    let shows = |seed: &u64| {
        let faulty = Options { planted, ..options(*seed) };
        matches!(run(*seed, &faulty), Err(Failure::Wrong(e)) if e.contains(sign))
    };
    let seed = (1..=FOUND_WITHIN).find(shows).expect("no seed has found the fault");
    println!("found by seed {seed}");
}

#[test]
fn a_locked_row_has_one_holder_at_a_time() {
    assert_sound(&|_| mutexes(), &["tickets", "prepared transactions"]);
}

#[test]
fn prepared_transactions_commit_and_stay_serializable() {
    assert_sound(&prepared, &["commits", "commits of prepared transactions", "deaths after preparing"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_two_holders_of_a_forgotten_lock() {
    assert_found(Planted::ForgetStoredLocks, |_| mutexes(), "two holders at once");
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_write_into_the_unlocked_reads_of_a_prepared_transaction() {
    assert_found(Planted::HoldNoReads, prepared, "not serializable");
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_the_orphan_of_a_release_that_notes_no_read() {
    let families = |_| Options { work: Work::Families, ..Options::default() };
    assert_found(Planted::ReleaseWithoutRead, families, "orphans");
}
