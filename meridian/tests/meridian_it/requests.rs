//! Counts the batches of short statements. None goes to what all statements share: transaction records, range addressing, the catalog
//! or the registry of cells. So these do not work more as the load grows.

use crate::collector::{Collector, Trace};
use crate::demo::Demo;
use crate::sql::{run, table};
use std::collections::BTreeSet;
use workload::postgres::connect;

/// A lease that moves or a cache that is cold adds batches, so one quiet run of so many is enough.
const RUNS: u128 = 8;
/// The column of SHOW RANGES.
const RANGE_ID: usize = 3;
const SCHEMA: &str = "
    create table accounts (id int primary key, v int);
    alter table accounts split at values (0), (100), (200);
    insert into accounts values (1, 0), (2, 0), (101, 0)";
/// The name of each one's trace, and its batches.
const STATEMENTS: [(&str, &str, usize); 5] = [
    ("select v from accounts where id = 1", "SELECT accounts", 1),
    ("update accounts set v = v + 1 where id = 1", "UPDATE accounts", 1),
    ("update accounts set v = v + 1 where id in (1, 2)", "UPDATE accounts", 2),
    ("update accounts set v = v + 1 where id in (1, 101)", "UPDATE accounts", 4),
    (
        "begin; update accounts set v = 0 where id = 1; update accounts set v = 0 where id = 101; commit",
        "BATCH",
        4,
    ),
];

/// The range of each batch.
fn ranges_asked(trace: &Trace) -> Vec<String> {
    let sent = trace.0.iter().filter(|span| span.otlp.name.starts_with("send "));
    sent.map(|span| span.attribute("meridian.range.id")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_statement_asks_only_the_ranges_of_its_rows() {
    let collector = Collector::default();
    let demo = Demo::start_with(&["--otlp-endpoint", &collector.listen(None), "--otlp-sample", "0"]);
    let client = connect(&demo.url).await.unwrap();
    for sql in SCHEMA.split(';') {
        run(&client, sql).await;
    }

    let trace_ids = |number: u128| number * RUNS..(number + 1) * RUNS;
    for (number, (sql, ..)) in (1..).zip(STATEMENTS) {
        for id in trace_ids(number) {
            run(&client, &format!("{sql} /*traceparent='00-{id:032x}-00f067aa0ba902b7-01'*/")).await;
        }
    }

    // The first range of the table may begin with the addressing and the records of its domicile.
    let ranges = table(&client, "show ranges from table accounts").await;
    let own: BTreeSet<_> = ranges[1..].iter().map(|range| range[RANGE_ID].clone()).collect();
    for (number, (sql, name, batches)) in (1..).zip(STATEMENTS) {
        let mut runs = Vec::new();
        for id in trace_ids(number) {
            runs.push(ranges_asked(&collector.wait_for(id, &[name]).await));
        }
        let is_quiet =
            |asked: &Vec<String>| asked.len() == batches && asked.iter().all(|id| own.contains(id));
        assert!(runs.iter().any(is_quiet), "{sql} has asked {runs:?}, and the table has {own:?}");
    }
}
