//! A process with more statements than it can run lets them wait in sight, and refuses at once those that would be late.

use crate::backends::until;
use crate::demo::Demo;
use crate::monitoring::get;
use crate::sql::{rows, run};
use futures::future::join_all;
use std::time::Duration;
use tokio_postgres::{Client, error::SqlState};
use workload::postgres::connect;

/// Four times what starts in a round.
const CROWD: usize = 64;
/// Computes on the thread for requests.
const COSTLY: &str = "select length(md5(repeat(random()::text, 10000)))";
/// Only a test that fails waits this long.
const PATIENCE: Duration = Duration::from_secs(240);

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_that_would_be_late_is_refused_before_it_has_begun() {
    let demo = Demo::with_one_worker();
    let (hasty, watcher) = (connect(&demo.url).await.unwrap(), connect(&demo.url).await.unwrap());
    run(&hasty, "create table t (id int primary key); insert into t values (0)").await;
    let mut crowd = Vec::new();
    for _ in 0..CROWD {
        crowd.push(connect(&demo.url).await.unwrap());
    }

    let observe = async {
        let waits = "select count(*) > 0 from pg_stat_activity where wait_event_type = 'Admission' and wait_event = 'short'";
        until(&watcher, waits, "t").await;
        tokio::time::timeout(PATIENCE, first_refused_id(&hasty)).await.expect("a statement is refused")
    };
    let refused_id = tokio::select! {
        _ = join_all(crowd.iter().map(keep_busy)) => unreachable!("the crowd goes on"),
        id = observe => id,
    };

    assert_eq!(rows(&watcher, &format!("select count(*) from t where id = {refused_id}")).await, "0");
    let (scraped, series) = (get(&demo, "/metrics"), "meridian_admission_refused_total{class=\"short\"} ");
    let refusals = scraped.lines().find_map(|line| line.strip_prefix(series));
    assert!(refusals.is_some_and(|count| count != "0"), "{refusals:?}");
}

/// A client without a timeout is never refused.
async fn keep_busy(client: &Client) {
    loop {
        run(client, COSTLY).await;
    }
}

/// Inserts one row after the other. Until the router knows the speed of its queue, these may also be served or time out.
async fn first_refused_id(client: &Client) -> u32 {
    run(client, "set statement_timeout = 15").await;
    let mut id = 0;
    loop {
        id += 1;
        let Err(error) = client.batch_execute(&format!("insert into t values ({id})")).await else {
            continue;
        };
        let said = error.as_db_error().unwrap_or_else(|| panic!("{error:?}"));
        if said.detail().is_some_and(|detail| detail.starts_with("The router is overloaded")) {
            assert_eq!(*said.code(), SqlState::QUERY_CANCELED);
            return id;
        }
    }
}
