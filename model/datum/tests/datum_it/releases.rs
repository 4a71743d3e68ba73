//! A built-in that a release has added says so, or the gate of an upgrade would let it into the catalog too early.

use datum::{Release, aggregates, functions, operators, table_functions, types::TYPES, window};

fn earlier(rows: impl Iterator<Item = Release>) -> usize {
    rows.filter(|since| *since == Release::Earlier).count()
}

/// These counts never change. If one has grown, a new row lacks its `since`: see `datum::Release`.
#[test]
fn only_what_release_0_8_had_is_undated() {
    let counts = [
        ("functions", earlier(functions::all().map(|row| row.since))),
        ("operators", earlier(operators::all().map(|row| row.since))),
        ("aggregates", earlier(aggregates::all().map(|row| row.since))),
        ("window functions", earlier(window::FUNCTIONS.iter().map(|row| row.since))),
        ("table functions", earlier(table_functions::all().map(|row| row.since))),
        ("types", earlier(TYPES.iter().map(|row| row.since))),
    ];
    let of_0_8 = [
        ("functions", 1315),
        ("operators", 603),
        ("aggregates", 143),
        ("window functions", 15),
        ("table functions", 48),
        ("types", 140),
    ];
    assert_eq!(counts, of_0_8);
}
