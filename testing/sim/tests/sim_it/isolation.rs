//! Seeds in which transactions of several isolation levels meet, while cells die and leases move.

use crate::{FOUND_WITHIN, THREADS};
use sim::{
    scenario::{Failure, Options, Planted, Work, run},
    seeds,
};
use txn::Isolation;

/// Seeds of an ordinary run of each kind.
const SEEDS: u64 = 4;

fn options(work: Work, weakest: Isolation) -> Options {
    Options { work, weakest, ..Options::default() }
}

fn assert_sound(options: &Options) {
    let outcome = seeds::run_all(seeds::asked(SEEDS), options, THREADS);
    assert_eq!(outcome.err(), None, "these seeds failed");
}

fn assert_found(planted: Planted, sound: &Options, signs: &[&str]) {
    let faulty = Options { planted, ..*sound };
    let shows = |seed: &u64| matches!(run(*seed, &faulty), Err(Failure::Wrong(e)) if signs.iter().any(|sign| e.contains(sign)));

    let seed = (1..=FOUND_WITHIN).find(shows).unwrap_or_else(|| panic!("no seed has found {planted:?}"));
    println!("{planted:?}: found by seed {seed}");
    assert_eq!(run(seed, sound).err(), None, "seed {seed} fails without the fault too");
}

#[test]
fn read_committed_loses_no_update() {
    assert_sound(&options(Work::Mixed, Isolation::ReadCommitted));
}

#[test]
fn repeatable_read_is_snapshot_isolation() {
    assert_sound(&options(Work::Mixed, Isolation::RepeatableRead));
}

#[test]
fn no_level_leaves_orphans() {
    assert_sound(&options(Work::Families, Isolation::ReadCommitted));
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_snapshot_for_each_statement() {
    let sound = options(Work::Mixed, Isolation::RepeatableRead);
    assert_found(Planted::SnapshotPerStatement, &sound, &["an audit saw", "not snapshot-isolation"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_search_for_children_in_a_snapshot() {
    assert_found(Planted::SearchInSnapshot, &options(Work::Families, Isolation::ReadCommitted), &["orphans"]);
}
