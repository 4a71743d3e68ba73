//! Runs many seeds and says how each went: for the tests and `make sim`.
//!
//! ```text
//! SEEDS=N  so many seeds      FIRST=N  from this one on      SEED=N  this one alone      SIM_TRACE=1  prints its events
//! ```

use crate::{
    load::Work,
    scenario::run,
    steps::Coverage,
    story::{Options, Report, Wiring},
};
use parking_lot::Mutex;
use std::{
    ops::Range,
    sync::atomic::{AtomicU64, Ordering},
    time::Instant,
};

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().unwrap_or_else(|e| panic!("{name}={text}: {e}")))
}

/// The seeds that the environment asks for, else the first `count`.
pub fn asked(count: u64) -> Range<u64> {
    if let Some(seed) = number("SEED") {
        return seed..seed + 1;
    }
    let first = number("FIRST").unwrap_or(1);
    first..first + number("SEEDS").unwrap_or(count)
}

/// Runs all of `seeds` on `threads` threads.
///
/// # Errors
/// The seeds that failed; what was wrong has been printed.
pub fn run_all(seeds: Range<u64>, options: &Options, threads: usize) -> Result<Coverage, Vec<u64>> {
    run_each(seeds, &|_| *options, threads)
}

/// As [`run_all`], with options that depend on the seed.
///
/// # Errors
/// The seeds that failed.
pub fn run_each(
    seeds: Range<u64>,
    options_of: &(dyn Fn(u64) -> Options + Sync),
    threads: usize,
) -> Result<Coverage, Vec<u64>> {
    let (next, outcome) = (AtomicU64::new(seeds.start), Mutex::new((Coverage::default(), Vec::new())));
    let work = || loop {
        let seed = next.fetch_add(1, Ordering::Relaxed);
        if seed >= seeds.end {
            return;
        }
        let (began, options) = (Instant::now(), &options_of(seed));
        let result = run(seed, options);
        let (coverage, failed) = &mut *outcome.lock();
        match result {
            Ok(report) => {
                coverage.add(&report.coverage);
                println!("seed {seed}: {:.1?} {}", began.elapsed(), line(&report, options));
            }
            Err(e) => {
                let test = match options.wiring {
                    Wiring::Calls => "sim_it",
                    Wiring::Streams => "streams_it",
                };
                println!(
                    "seed {seed} FAILED after {:.1?} (again: SEED={seed} cargo test -p sim --test {test} seeds): {e}",
                    began.elapsed()
                );
                failed.push(seed);
            }
        }
    };
    std::thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(work))));
    let (coverage, failed) = outcome.into_inner();
    let Coverage { recovery_ms_max, dead_spans_skipped, counts, .. } = &coverage;
    println!("slowest recovery: {recovery_ms_max} ms; {dead_spans_skipped} dead spans skipped; {counts:?}");
    if failed.is_empty() { Ok(coverage) } else { Err(failed) }
}

fn line(r: &Report, options: &Options) -> String {
    let done = match options.work {
        Work::Sessions(mix) => {
            format!(
                "{} events, {} ms virtual, {mix:?}, {:?}",
                r.trace.count(),
                r.virtual_ms,
                r.coverage.counts
            )
        }
        Work::Mixed | Work::Families | Work::Mutexes | Work::Counters | Work::Additions => workloads(r),
    };
    format!("strain {:?}, recovered in {} ms, {done}", options.strain, r.coverage.recovery_ms_max)
}

fn workloads(r: &Report) -> String {
    format!(
        "{} events, {} ms virtual, {:?}, {} at traps; {} splits, {} lease transfers, {} replicas moved ({} ranges), {} versions collected, {} follower reads; {} transfers, {} audits, {} retries, {} unknown; {} moves, {} register operations, {} list transactions; ledger {:?}; families {:?}",
        r.trace.count(),
        r.virtual_ms,
        r.harm,
        r.coverage.hits(),
        r.splits,
        r.lease_transfers,
        r.replicas_added,
        r.ranges,
        r.coverage.collected,
        r.coverage.follower_reads,
        r.transfers,
        r.audits,
        r.retries,
        r.unknown,
        r.moves,
        r.registers,
        r.lists,
        r.ledger,
        r.families
    )
}

/// Runs `seed` twice; both must have done the same.
///
/// # Panics
/// They have not.
pub fn assert_repeats(seed: u64, options: &Options) -> Result<Report, String> {
    let mut runs = (0..2).map(|_| run(seed, options).map_err(|e| e.to_string()));
    let (a, b) = (runs.next().expect("two"), runs.next().expect("two"));
    if let (Ok(a), Ok(b)) = (&a, &b) {
        a.trace.assert_repeated_by(&b.trace, seed);
    }
    assert!(a == b, "seed {seed}: two runs differ: {a:?} {b:?}");
    a
}
