//! Seeds of the simulator on the product's streams. One test at a time: see `sim::streams`.

use sim::{
    scenario::{Options, Wiring},
    seeds,
};

/// Seeds of an ordinary run.
const SEEDS: u64 = 5;

#[test]
fn seeds() {
    let options = Options { wiring: Wiring::Streams, ..Options::default() };
    if std::env::var_os("SEED").is_none() {
        seeds::assert_repeats(1, &options).unwrap();
    }
    let options_of = |seed: u64| {
        let drawn = if seed.is_multiple_of(5) { Options::of_sessions(seed) } else { Options::of_mixed(seed) };
        Options { wiring: Wiring::Streams, ..drawn }
    };
    let failed = seeds::run_each(seeds::asked(SEEDS), &options_of, 1).err();
    assert_eq!(failed, None, "failed seeds");
}
