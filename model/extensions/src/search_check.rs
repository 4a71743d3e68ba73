//! A model of an inverted index, for tests of operator classes.

use datum::terms::{Group, Groups, Term};
use std::collections::BTreeSet;

/// Whether a search for these groups finds a value with these terms.
pub fn finds(groups: &Groups, terms: &[Term]) -> bool {
    let terms: BTreeSet<&Term> = terms.iter().collect();
    let has = |group: &Group, term: &Term| {
        let mut ranges = group.ranges.iter();
        group.terms.contains(term)
            || ranges.any(|range| {
                *term >= range.first && (*term <= range.through || term.starts_with(&range.through))
            })
    };
    groups.iter().all(|group| terms.iter().filter(|term| has(group, term)).count() >= group.needed)
}

/// The same cases in every run.
pub fn seeded() -> proptest::test_runner::Config {
    let rng_seed = proptest::test_runner::RngSeed::Fixed(1);
    proptest::test_runner::Config { cases: 1000, rng_seed, failure_persistence: None, ..Default::default() }
}
