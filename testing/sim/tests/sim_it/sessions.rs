//! Sessions that are cut off at random, and the faults that they must find.

use sim::{
    scenario::{Breakage, Mix, Options, Planted, Strain, run},
    seeds,
};

/// Every mix meets wrong clocks and overload. Hung disks take long, so only the last seed has them.
const SEEDS: u64 = 15;
const STAGED_SEEDS: u64 = 8;
const LOOKUP_SEEDS: u64 = 2;
/// Seeds within which a planted fault must be found. Most seeds find it, so changes that shift the traces do no harm.
const FOUND_WITHIN: u64 = 30;

#[test]
fn seeds_of_sessions_keep_every_promise() {
    let seeds = seeds::asked(SEEDS);
    let is_whole = seeds.contains(&1) && seeds.contains(&SEEDS);
    let coverage = seeds::run_each(seeds, &Options::of_sessions, crate::THREADS).expect("these seeds failed");

    let kinds = [
        "commits",
        "cancelled commits",
        "cancelled statements",
        "time-outs",
        "vanished clients",
        "dead processes",
        "lost answers",
        "rollbacks to savepoints",
        "rollbacks after restart errors",
        "fetches",
        "index lookups",
        "locking reads",
        "reads with SKIP LOCKED",
        "wrong clocks",
        "overloads",
        "hung disks",
    ];
    let never: Vec<_> = kinds.into_iter().filter(|kind| !coverage.counts.contains_key(kind)).collect();
    assert!(!is_whole || never.is_empty(), "never happened: {never:?}");
    assert!(!is_whole || coverage.dead_spans_skipped > 0, "no scan skipped a dead span");
}

#[test]
fn staged_commits_keep_every_promise_wherever_their_coordinators_stop() {
    let options = |seed: u64| {
        let strain = [Strain::None, Strain::WrongClocks, Strain::None, Strain::Overload][(seed % 4) as usize];
        let breakage = if seed.is_multiple_of(3) { Breakage::Random } else { Breakage::None };
        Options::sessions(Mix::Transfers, strain, breakage)
    };
    let seeds = seeds::asked(STAGED_SEEDS);
    let is_whole = seeds.end - seeds.start >= STAGED_SEEDS;
    let coverage = seeds::run_each(seeds, &options, crate::THREADS).expect("these seeds failed");
    println!("{:?}", coverage.counts);

    let kinds = [
        "late parts",
        "dead processes",
        "commits announced by their cell",
        "commits left before asking",
        "commits left before announcing",
        "commits left before resolving",
        "commits left before forgetting",
    ];
    let never: Vec<_> = kinds.into_iter().filter(|kind| !coverage.counts.contains_key(kind)).collect();
    assert!(!is_whole || never.is_empty(), "never happened: {never:?}");
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn prefetched_rows_are_read_serializably() {
    let options = |seed: u64| {
        let breakage = if seed.is_multiple_of(2) { Breakage::Random } else { Breakage::None };
        Options::sessions(Mix::Lookups, Strain::None, breakage)
    };
    seeds::run_each(seeds::asked(LOOKUP_SEEDS), &options, crate::THREADS).expect("these seeds failed");
}

#[test]
fn sessions_repeat_their_trace_under_overload() {
    seeds::assert_repeats(1, &Options::sessions(Mix::Everything, Strain::Overload, Breakage::None)).unwrap();
}

/// Searches for a seed whose failure has one of the `symptoms`. With SEEDS=N it counts all that do.
fn assert_found(planted: Planted, mix: Mix, strain: Strain, symptoms: &[&str]) {
    let options = Options { planted, ..Options::sessions(mix, strain, Breakage::None) };
    let finds = |seed: &u64| {
        let failure = run(*seed, &options).err().map(|failure| failure.to_string()).unwrap_or_default();
        println!("{planted:?}, seed {seed}: {}", failure.lines().next().unwrap_or("not found"));
        symptoms.iter().any(|symptom| failure.contains(symptom))
    };

    let wanted = if std::env::var_os("SEEDS").is_some() { usize::MAX } else { 1 };
    let found: Vec<u64> = seeds::asked(FOUND_WITHIN).filter(finds).take(wanted).collect();
    println!("{planted:?} was found by {found:?}");
    assert!(!found.is_empty());
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_commands_that_grow_with_the_square_of_the_updates() {
    assert_found(Planted::ProposeEveryIntent, Mix::Everything, Strain::None, &["a command of"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_commit_after_its_cancellation() {
    assert_found(Planted::CancelWithoutSettling, Mix::Churn, Strain::None, &["a cancelled transaction"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_write_skew_after_a_rollback_to_a_savepoint() {
    assert_found(Planted::WriteBelowOwnRead, Mix::Conflicts, Strain::None, &["not serializable"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_read_that_passes_a_lower_write() {
    assert_found(Planted::ReadPastLowerWrites, Mix::Conflicts, Strain::None, &["not serializable"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_an_insert_that_a_lost_answer_has_lost() {
    assert_found(Planted::RepeatWithoutTimestamp, Mix::Churn, Strain::None, &["not serializable"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_block_that_inserts_over_a_row() {
    assert_found(Planted::WriteBlocksBlindly, Mix::Churn, Strain::None, &["not serializable"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_the_damage_of_a_wrong_clock() {
    assert_found(
        Planted::UnguardedClocks,
        Mix::Conflicts,
        Strain::WrongClocks,
        &["no recovery", "a stale read"],
    );
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_row_that_is_skipped_for_ever() {
    assert_found(Planted::SkipWithoutAsking, Mix::Queue, Strain::None, &["is still skipped"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_cursor_that_sees_later_writes() {
    assert_found(Planted::CursorWithoutView, Mix::Cursors, Strain::None, &["a cursor shows"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_scan_from_the_cache_that_ignores_a_newer_row() {
    assert_found(
        Planted::ScanCachePastNewer,
        Mix::Cursors,
        Strain::None,
        &["not serializable", "a cursor shows"],
    );
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_row_that_is_skipped_as_dead() {
    assert_found(Planted::KeepDeadSpans, Mix::Cursors, Strain::None, &["not serializable"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_prefetched_row_whose_read_is_not_recorded() {
    assert_found(Planted::ForgetPrefetchedReads, Mix::Lookups, Strain::None, &["not serializable"]);
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_the_faults_of_staged_commits() {
    for planted in
        [Planted::VoteAlone, Planted::TallyFirstPart, Planted::AskWithoutRefusing, Planted::TrustLocks]
    {
        let symptoms = ["not serializable", "transaction committed at", "commit is stored at"];
        assert_found(planted, Mix::Transfers, Strain::None, &symptoms);
    }
}
