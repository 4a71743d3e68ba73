//! Runs seeds: `SEEDS=N`, `FIRST=N` and `SEED=N` choose others, as in `sim`.

use crate::story::{Plot, Victims};
use crate::verdict::JOB_KINDS;
use sim::tally::Counts;

const USUAL_SEEDS: u64 = 5;
const FURTHER_SEEDS_MAX: usize = 30;
const EVENTS: [&str; 7] =
    ["blocks", "failed blocks", "killed routers", "paused routers", "PAUSE", "RESUME", "CANCEL"];

fn run_all(seeds: impl Iterator<Item = u64>) -> Counts {
    let (mut counts, mut failed) = (Counts::new(), Vec::new());
    for seed in seeds {
        let (began, plot) = (std::time::Instant::now(), Plot::of(seed));
        let name = format!("seed {seed} ({}, {:?})", plot.theme, plot.victims);
        match plot.run() {
            Ok(report) => {
                println!("{name}: {:.1?} {:?}", began.elapsed(), report.counts);
                report.counts.into_iter().for_each(|(kind, count)| *counts.entry(kind).or_default() += count);
            }
            Err(failure) => {
                println!("{name} FAILED: {failure}");
                failed.push(seed);
            }
        }
    }
    assert!(failed.is_empty(), "seeds {failed:?} have failed; again: SIM_TRACE=1 make sim-schema SEED=N");
    counts
}

#[test]
fn schema_changes_are_whole_under_faults() {
    let seeds = sim::seeds::asked(USUAL_SEEDS);
    let mut counts = run_all(seeds.clone());
    if seeds.end - seeds.start < USUAL_SEEDS {
        return;
    }

    // Any change of the product changes what a seed does, so further seeds run until everything has occurred.
    let mut further = (seeds.end..).take(FURTHER_SEEDS_MAX);
    while let Some(unseen) = JOB_KINDS.iter().chain(&EVENTS).find(|kind| !counts.contains_key(**kind)) {
        let seed = further.next().unwrap_or_else(|| panic!("no seed had {unseen}"));
        counts.extend(run_all(seed..=seed));
    }
}

#[test]
fn a_seed_repeats() {
    for seed in sim::seeds::asked(1) {
        let [first, second] = [(); 2].map(|()| Plot::of(seed).run().unwrap().trace);
        first.assert_repeated_by(&second, seed);
    }
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_changes_that_do_not_wait_for_old_users() {
    let is_found = |seed| {
        let mut plot =
            Plot { seed, victims: Victims::Nobody, planted: Some(crate::planted::hide_users), ..Plot::of(1) };
        plot.script.block.clear();
        plot.script.lone.retain(|line| line.starts_with("CREATE INDEX"));
        plot.run().is_err_and(|failure| {
            ["CHECK TABLE: ", "by its stamp"].iter().any(|sign| failure.to_string().contains(sign))
        })
    };
    assert!((1..=5).any(is_found));
}

#[test]
fn seeds_that_have_found_a_fault() {
    run_all([12, 18].into_iter());
}
