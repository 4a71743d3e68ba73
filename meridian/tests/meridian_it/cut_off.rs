//! What a client is told when its statement is cut off stays true; savepoints and cursors keep their promises.

use crate::demo::Demo;
use std::time::Duration;
use tokio_postgres::{Client, SimpleQueryMessage};

pub async fn connect(url: &str) -> Client {
    workload::postgres::connect(url).await.unwrap()
}

/// The first column of all rows, or the SQLSTATE.
pub async fn answer(client: &Client, sql: &str) -> String {
    let first = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
        _ => None,
    };
    match tokio::time::timeout(Duration::from_secs(120), client.simple_query(sql)).await.expect(sql) {
        Ok(messages) => messages.iter().filter_map(first).collect::<Vec<_>>().join(" "),
        Err(error) => error.code().map_or("closed", |code| code.code()).to_owned(),
    }
}

pub async fn run(client: &Client, sql: &str) {
    client.batch_execute(sql).await.expect(sql);
}

pub async fn until(client: &Client, sql: &str, wanted: &str) {
    let mut looks = tokio::time::interval(Duration::from_millis(20));
    for _ in 0..6_000 {
        if answer(client, sql).await == wanted {
            return;
        }
        looks.tick().await;
    }
    panic!("{sql} never gave {wanted}");
}

#[tokio::test(flavor = "multi_thread")]
async fn transactions_keep_their_promises_when_they_are_cut_off() {
    let demo = Demo::start();
    let (a, b) = (connect(&demo.url).await, connect(&demo.url).await);
    run(&a, "create table t (id int primary key, v int)").await;
    run(&a, "insert into t select i, 0 from generate_series(1, 600) i").await;

    an_interrupted_commit_has_not_happened(&demo.url, &a, &b).await;
    a_rollback_to_a_savepoint_frees_its_rows(&a, &b).await;
    cursors_and_portals_do_not_see_later_writes(connect(&demo.url).await).await;
    a_new_catalog_is_not_used_at_an_old_time(&a, &b).await;
    an_interrupted_schema_change_goes_on(&demo.url, &a, &b).await;
}

async fn an_interrupted_commit_has_not_happened(url: &str, holder: &Client, admin: &Client) {
    const INSERT: &str = "insert into t values (-1, 1)";
    run(holder, "begin; insert into t values (-1, 0)").await;

    for (function, told) in [("pg_cancel_backend", "57014"), ("pg_terminate_backend", "57P01")] {
        let waiter = connect(url).await;
        let pid = answer(&waiter, "select pg_backend_pid()").await;
        let interrupt = async {
            until(admin, &format!("select cardinality(pg_blocking_pids({pid}))"), "1").await;
            run(admin, &format!("select {function}({pid})")).await;
        };
        assert_eq!(tokio::join!(answer(&waiter, INSERT), interrupt).0, told);
    }
    let waiter = connect(url).await;
    run(&waiter, "set statement_timeout = 200").await;
    assert_eq!(answer(&waiter, INSERT).await, "57014");

    let mut psql = std::process::Command::new("psql");
    psql.args([url, "-Xq", "-c", "set client_connection_check_interval = 10", "-c", INSERT]);
    let mut vanishing = psql.spawn().unwrap();
    let of_psql = "from pg_stat_activity where application_name = 'psql'";
    until(admin, &format!("select cardinality(pg_blocking_pids(pid)) {of_psql}"), "1").await;
    vanishing.kill().unwrap();
    vanishing.wait().unwrap();
    until(admin, &format!("select count(*) {of_psql}"), "0").await;

    run(holder, "rollback").await;
    assert_eq!(answer(holder, "select id from t where id = -1 for update").await, "");
}

async fn a_rollback_to_a_savepoint_frees_its_rows(a: &Client, b: &Client) {
    run(a, "begin; update t set v = 1 where id = 1; savepoint s; update t set v = 2 where id < 4").await;
    // EXPLAIN ANALYZE turns the buffered writes into intents.
    run(a, "explain analyze select 1; rollback to s").await;
    assert_eq!(answer(b, "select v from t where id in (2, 3) for update").await, "0 0");
    assert_eq!(answer(b, "select v from t where id = 1 for update nowait").await, "55P03");
    run(a, "rollback").await;
}

async fn cursors_and_portals_do_not_see_later_writes(mut client: Client) {
    let txn = client.transaction().await.unwrap();
    let before_all = txn.bind("select v from t where id > 0", &[]).await.unwrap();
    run(txn.client(), "update t set v = 1; declare c cursor for select sum(v) from t").await;
    let suspended = txn.bind("select v from t where id > 0", &[]).await.unwrap();
    txn.query_portal(&suspended, 1).await.unwrap();
    run(txn.client(), "update t set v = 2; update t set v = 3; delete from t where id > 300").await;

    assert_eq!(answer(txn.client(), "fetch all from c").await, "600");
    for (portal, values) in [(before_all, vec![0; 600]), (suspended, vec![1; 599])] {
        let rows = txn.query_portal(&portal, 0).await.unwrap();
        assert_eq!(rows.iter().map(|row| row.get(0)).collect::<Vec<i32>>(), values);
    }
    txn.rollback().await.unwrap();
}

async fn a_new_catalog_is_not_used_at_an_old_time(a: &Client, b: &Client) {
    run(a, "begin; select * from t where id = 1; savepoint s").await;
    run(b, "update t set v = 5 where id = 1").await;
    run(b, "create table newer as select 1 as one").await;
    for _ in 0..2 {
        assert_eq!(answer(a, "select one from newer").await, "40001");
        run(a, "rollback to s").await;
    }
    run(a, "rollback").await;
}

async fn an_interrupted_schema_change_goes_on(url: &str, old: &Client, admin: &Client) {
    let changer = connect(url).await;
    let pid = answer(&changer, "select pg_backend_pid()").await;
    run(old, "begin; select * from newer; delete from t where id = -1").await;
    let interrupt = async || {
        until(admin, &format!("select cardinality(pg_blocking_pids({pid}))"), "1").await;
        run(admin, &format!("select pg_cancel_backend({pid})")).await;
    };

    // A drop waits before its commit, and a job after it.
    assert_eq!(tokio::join!(answer(&changer, "drop table newer"), interrupt()).0, "57014");
    assert_eq!(answer(admin, "select one from newer").await, "1");
    let build = "create index concurrently by_v on t (v)";
    assert_eq!(tokio::join!(answer(&changer, build), interrupt()).0, "40003");
    run(old, "rollback").await;
    until(admin, "select indisvalid from pg_index where indexrelid = to_regclass('by_v')", "t").await;
}
