//! External consistency on real processes whose clocks differ, commit timestamps as tokens, and the views about time.

use crate::cluster::{Cluster, REGIONS};
use crate::cut_off::{connect, until};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use futures::future::join_all;
use std::cell::Cell;
use tokio_postgres::Client;

/// Chains of transactions that run side by side, each through all three routers in turn.
const LANES: usize = 16;
const TURNS: usize = 125;

/// Nanoseconds and the logical part.
async fn commit_timestamp(client: &Client) -> (u64, u64) {
    let token = rows(client, "select meridian_commit_timestamp()").await;
    let (wall_ns, logical) = token.split_once('.').expect(&token);
    (wall_ns.parse().unwrap(), logical.parse().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn commits_at_routers_with_skewed_clocks_are_in_the_order_of_real_time() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::create(dir.path(), &["--clock-source", "fixed=2", "--allow-faults"]).await;
    let root = cluster.connect(REGIONS[0], "app").await;
    run(&root, "create table events (id int primary key)").await;
    run(&root, "alter database app set meridian.consistency = 'external'").await;
    let cells = "select count(*) from meridian_catalog.clocks where kind = 'cell' and source = 'fixed'";
    until(&root, cells, "9").await;

    // The routers run in these cells, and their reported errors grow by the skew.
    run(&root, "select meridian_inject_fault('clock_skew', 'eu-west-a', '1 hour', '15 ms')").await;
    run(&root, "select meridian_inject_fault('clock_skew', 'ap-south-a', '1 hour', '-15 ms')").await;
    until(&root, &format!("{cells} and error_ms >= 17"), "2").await;

    let (cluster, acknowledged) = (&cluster, &Cell::new((0, 0)));
    let chain = |lane: usize| async move {
        let clients = join_all(REGIONS.map(|region| cluster.connect(region, "app"))).await;
        for (turn, client) in (0..TURNS).zip(clients.iter().cycle().skip(lane)) {
            let before = acknowledged.get();
            run(client, &format!("insert into events values ({})", lane * TURNS + turn)).await;
            let at = commit_timestamp(client).await;
            assert!(at > before, "{at:?} follows {before:?}");
            acknowledged.set(at.max(acknowledged.get()));
        }
    };
    join_all((0..LANES).map(chain)).await;
    assert_eq!(rows(&root, "select count(*) from events").await, (LANES * TURNS).to_string());

    // Without external consistency, too, a snapshot includes the commits of a faster clock, whatever it has read first.
    run(&root, "alter database app reset meridian.consistency; create table other (id int primary key)")
        .await;
    let (fast, slow) = (cluster.connect("eu-west", "app").await, cluster.connect("ap-south", "app").await);
    let firsts = ["select 1", "select id from other where id = 1", "select count(*) from other"];
    for (id, first) in (1..=12).zip(firsts.iter().cycle()) {
        run(&fast, &format!("insert into events values (-{id})")).await;
        run(&slow, &format!("begin isolation level repeatable read; {first}")).await;
        assert_eq!(rows(&slow, &format!("select count(*) from events where id = -{id}")).await, "1");
        run(&slow, "commit").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_shows_its_commit_at_every_router_and_the_views_tell_of_time() {
    let demo = Demo::start();
    let clients = join_all(demo.urls.iter().map(|url| connect(url))).await;
    let writer = &clients[0];
    assert_eq!(rows(writer, "select meridian_commit_timestamp()").await, "NULL");
    run(writer, "create table t (id int primary key, v int)").await;
    run(writer, "insert into t values (1, 0)").await;

    for (v, reader) in (1..=9).zip(clients.iter().cycle()) {
        run(writer, &format!("update t set v = {v} where id = 1")).await;
        let token = rows(writer, "select meridian_commit_timestamp()").await;
        for time in [format!("with_min_timestamp({token})"), token] {
            assert_eq!(
                rows(reader, &format!("select v from t as of system time {time}")).await,
                v.to_string()
            );
        }
    }

    let session = crate::sql::WarnedClient::connect(&demo.url).await;
    for (sql, warns) in [
        ("update t set v = 0; select meridian_commit_timestamp()", true),
        ("update t set v = 0 returning meridian_commit_timestamp()", true),
        ("do 'begin update t set v = 0; perform meridian_commit_timestamp(); end'", true),
        ("begin; update t set v = 0; commit; select meridian_commit_timestamp()", false),
        ("select meridian_commit_timestamp()", false),
        ("update t set v = 0", false),
    ] {
        assert_eq!(session.warnings_of(sql).await.contains("its own transaction"), warns, "{sql}");
    }

    run(writer, "begin; select * from t").await;
    refused(writer, "set meridian.consistency = 'external'", "25001", "before any query").await;
    run(writer, "rollback").await;
    run(writer, "begin; select set_config('meridian.consistency', 'external', true); update t set v = 0")
        .await;
    refused(writer, "commit", "25001", "before any query").await;

    // The jobs of a schema change commit after its transaction.
    run(writer, "create index concurrently by_v on t (v)").await;
    let token = rows(writer, "select meridian_commit_timestamp()").await;
    let is_valid =
        "select indisvalid from pg_index as of system time TOKEN where indexrelid = 'by_v'::regclass";
    assert_eq!(rows(writer, &is_valid.replace("TOKEN", &token)).await, "t");

    assert_eq!(rows(writer, "show clock").await.lines().filter(|line| line.starts_with("cell|")).count(), 9);
    until(writer, "select count(*) from meridian_catalog.round_trips", "6").await;
    let lag = "select bool_or(is_leaseholder and lag_ms is not null) and min(entries_behind) = 0 from meridian_catalog.replica_lag";
    until(writer, lag, "t").await;

    let explained = rows(writer, "explain (consistency, costs off) update t set v = 0").await;
    assert!(explained.ends_with("Bounded Staleness: only for queries that lock nothing"), "{explained}");
}

#[tokio::test(flavor = "multi_thread")]
async fn columns_that_a_router_tells_by_itself_are_not_stale() {
    let demo = Demo::start();
    let (changer, client) = (connect(&demo.urls[0]).await, connect(&demo.urls[2]).await);
    run(&changer, "create table t (id int primary key)").await;

    let columns = "select count(*) from pg_attribute where attrelid = 't'::regclass and attnum > 0";
    for added in 1..=3 {
        assert_eq!(rows(&client, columns).await, added.to_string());
        run(&changer, &format!("alter table t add column c{added} int")).await;
    }
    run(&changer, "drop table t; create table t (id int primary key, v int)").await;
    assert_eq!(rows(&client, columns).await, "2");
}
