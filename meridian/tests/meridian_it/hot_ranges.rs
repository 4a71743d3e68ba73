//! SHOW HOT RANGES names the load that no split divides.

use super::demo::Demo;
use super::sql::{refused, rows, run, table};
use std::time::Duration;
use tokio_postgres::Client;
use workload::postgres::connect;

const WAIT_MAX: Duration = Duration::from_secs(90);

/// Repeats a statement until the hottest range of its table is described so.
async fn heat(client: &Client, statement: &str, name: &str, expected: &str) {
    let shown = format!(
        "select index_name, pattern, remedy is not null from meridian_catalog.hot_ranges where table_name = '{name}'
         order by cpu_ms_per_second desc limit 1"
    );
    repeat_until(client, statement, &shown, expected).await;
}

/// Repeats a statement until the query `shown` gives `expected`.
async fn repeat_until(client: &Client, statement: &str, shown: &str, expected: &str) {
    let heating = async {
        while rows(client, shown).await != expected {
            for _ in 0..200 {
                run(client, statement).await;
            }
        }
    };
    if tokio::time::timeout(WAIT_MAX, heating).await.is_err() {
        assert_eq!(rows(client, shown).await, expected, "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hot_key_and_a_hot_end_are_shown_with_their_remedies() {
    let demo = Demo::start();
    run(&connect(&demo.url).await.expect("a connection"), "create database plain").await;
    let client = connect(&demo.url.replace("/app?", "/plain?")).await.expect("a connection");
    run(
        &client,
        "create table counters (name text primary key, n int8); insert into counters values ('secret', 0)",
    )
    .await;
    run(&client, "create table events (at timestamptz primary key)").await;

    heat(
        &client,
        "update counters set n = n + 1 where name = 'secret'",
        "counters",
        "counters_pkey|one key|t",
    )
    .await;
    let shown = format!("{:?}", table(&client, "show hot ranges").await);
    assert!(shown.contains("counters") && !shown.contains("secret"), "{shown}");
    heat(&client, "insert into events values (clock_timestamp())", "events", "events_pkey|one end|t").await;

    run(&client, "create sequence tickets").await;
    let of_sequence = "select pattern from meridian_catalog.hot_ranges where remedy like '%ALTER SEQUENCE%'";
    repeat_until(&client, "select nextval('tickets')", of_sequence, "one key").await;

    run(&client, "create role guest; set role guest").await;
    refused(&client, "show hot ranges", "42501", "hot_ranges").await;
}
