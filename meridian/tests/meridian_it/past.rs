//! Reads near the client: rows and shapes of a moment ago (AS OF SYSTEM TIME), and GLOBAL tables, from every region.

use super::demo::Demo;
use super::sql::{rows, run};
use std::time::Duration;
use tokio_postgres::Client;
use workload::postgres::connect;

async fn error(client: &Client, sql: &str) -> String {
    let error = client.batch_execute(sql).await.expect_err(sql);
    error.code().unwrap_or_else(|| panic!("{sql}: {error:?}")).code().to_owned()
}
async fn now(client: &Client) -> String {
    let at = rows(client, "select clock_timestamp()").await;
    tokio::time::sleep(Duration::from_millis(50)).await;
    at
}

#[tokio::test(flavor = "multi_thread")]
async fn the_past_is_read_as_it_was() {
    let demo = Demo::start();
    let here = connect(&demo.urls[0]).await.expect("a connection");
    let there = connect(&demo.urls[2]).await.expect("a connection to another region");
    run(&here, "create table t (id int primary key, v text); insert into t values (1, 'old'), (2, 'gone')")
        .await;
    let before = now(&here).await;
    run(&here, "update t set v = 'new' where id = 1; delete from t where id = 2").await;
    run(&here, "alter table t add column w int default 7; create index on t (v)").await;

    let past = format!("select * from t as of system time '{before}' order by id");
    for client in [&here, &there] {
        assert_eq!(rows(client, &past).await, "1|old\n2|gone");
        assert_eq!(rows(client, "select * from t order by id").await, "1|new|7");
        // By the index of now nothing of then would be found.
        assert_eq!(
            rows(client, &format!("select id from t as of system time '{before}' where v = 'old'")).await,
            "1"
        );
        let joined = format!("select count(*) from t a join t b on a.id = b.id as of system time '{before}'");
        assert_eq!(rows(client, &joined).await, "2");
        let analyzed = rows(client, &format!("explain analyze {past}")).await;
        assert!(analyzed.contains("rows: 2\n"), "{analyzed}");
    }
    let prepared = there.prepare(&past).await.expect("the extended protocol reads the past too");
    assert_eq!(there.query(&prepared, &[]).await.expect("rows").len(), 2);

    run(&there, &format!("begin as of system time '{before}'")).await;
    assert_eq!(rows(&there, "select count(*) from t").await, "2");
    assert_eq!(error(&there, "insert into t values (3, 'x')").await, "25006");
    run(&there, "rollback; begin").await;
    run(&there, &format!("set transaction as of system time '{before}'")).await;
    assert_eq!(rows(&there, "select v from t where id = 2").await, "gone");
    assert_eq!(error(&there, "set transaction as of system time '-1s'").await, "25001");
    run(&there, "rollback").await;
    assert_eq!(rows(&there, "select v from t where id = 1").await, "new", "the next one reads the present");

    let both =
        format!("select v from t as of system time '{before}' where id = 1; select v from t where id = 1");
    assert_eq!(rows(&there, &both).await, "old\nnew", "a statement's time is its own");

    reads_of_the_past_take_no_lock(&here, &there, &before).await;
    run(&here, "drop table t").await;
    assert_eq!(rows(&there, &past).await, "1|old\n2|gone", "what was dropped since");

    let privileges = super::past_privileges::Scene::new(&demo).await;
    bounds(&here, &there).await;
    privileges.check().await;
}

/// Neither session ends its transaction before the other's statement, so any wait for a lock would reach the timeout.
async fn reads_of_the_past_take_no_lock(writer: &Client, reader: &Client, time: &str) {
    const LIMIT: &str = "set local lock_timeout = '60 s'";
    let (begin, read) =
        (format!("begin as of system time '{time}'; {LIMIT}"), "select v from t where id = 1");
    let lock =
        format!("begin; {LIMIT}; select from t for update nowait; lock table t; update t set v = 'newer'");

    run(reader, &begin).await;
    assert_eq!(rows(reader, read).await, "old");
    run(writer, &lock).await;
    run(reader, "commit").await;

    run(reader, &begin).await;
    assert_eq!(rows(reader, read).await, "old");
    run(writer, "alter table t drop w; commit").await;
    assert_eq!(error(reader, &format!("{read} for share")).await, "25006");
    run(reader, "rollback").await;
}

/// The time is one that the replicas near by serve.
async fn bounds(here: &Client, there: &Client) {
    run(here, "create table b (id int primary key); insert into b values (1)").await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    for time in [
        "follower_read_timestamp()",
        "with_max_staleness('1h')",
        "with_min_timestamp(now() - interval '1 s')",
    ] {
        for client in [here, there] {
            let sql = format!("select count(*) from b as of system time {time}");
            assert_eq!(rows(client, &sql).await, "1", "{sql}");
        }
    }
    run(here, "insert into b values (2)").await;
    let sql = "select count(*) from b as of system time with_min_timestamp(now())";
    assert_eq!(rows(there, sql).await, "2", "not older than it may be");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_region_reads_global_tables_at_home_and_as_they_are_now() {
    const QUIET: usize = 20;
    let demo = Demo::start();
    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database g primary region "eu-west" regions "us-east", "ap-south""#).await;
    let url = |i: usize| demo.urls[i].replace("/app?", "/g?");
    let here = connect(&url(0)).await.expect("a connection");
    run(
        &here,
        "create table rates (id int primary key, v int) locality global; insert into rates values (1, 0)",
    )
    .await;
    for (i, region) in [(1, "us-east"), (2, "ap-south")] {
        let there = connect(&url(i)).await.expect("a connection to another region");
        for n in 1..=10 {
            run(&here, &format!("update rates set v = {n}")).await;
            assert_eq!(
                rows(&there, "select v from rates").await,
                n.to_string(),
                "what was acknowledged is seen"
            );
        }
        // The replica of the region, and what it has closed, come by and by.
        let (local, mut quiet) = (format!("regions: {region} (1 request, local)"), 0);
        let at_home = async {
            while quiet < QUIET {
                let read = rows(&there, "explain analyze select * from rates").await;
                quiet = if read.contains(&local) { quiet + 1 } else { 0 };
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), at_home).await.expect("reads that stay in the region");
    }
}
