//! Ordered pairs of transactions under skewed clocks. `SEEDS=50` makes 100,000 of them.

use sim::external::{PAIRS, Wait, run};
use sim::seeds;

const SEEDS: u64 = 2;

#[test]
fn timestamps_agree_with_real_time() {
    let mut pairs = 0;
    for seed in seeds::asked(SEEDS) {
        assert_eq!(run(seed, Wait::Kept).unwrap(), [""; 0], "seed {seed}");
        pairs += PAIRS;
    }
    println!("{pairs} pairs without a violation");
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn without_the_wait_they_do_not() {
    let violations = run(1, Wait::TakenOut).unwrap();
    println!("{} violations in {PAIRS} pairs", violations.len());
    assert!(!violations.is_empty());
}
