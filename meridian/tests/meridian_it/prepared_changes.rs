//! Prepared transactions keep their schema changes, table locks and advisory locks.

use crate::advisory_locks::{outcome, until_blocked};
use crate::backends::{session, until};
use crate::cluster::{Cluster, REGIONS};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use crate::two_phase::{answered, waits};
use tokio_postgres::Client;

const TABLES: &str = "select tablename from pg_tables where schemaname = 'public' order by 1";

async fn is_sound(client: &Client, table: &str) -> bool {
    rows(client, &format!("check table {table}"))
        .await
        .lines()
        .all(|line| line.split('|').nth(4) == Some("0"))
}

async fn new_objects_come_with_their_rows_or_never(a: &Client, b: &Client) {
    run(a, "create table log (entry text); create schema s").await;
    for (level, verdict) in [("serializable", "rollback"), ("read committed", "commit")] {
        run(a, &format!("begin isolation level {level}; create type s.mood as enum ('calm')")).await;
        run(
            a,
            "create table s.made (id serial primary key, mood s.mood); insert into s.made values (default)",
        )
        .await;
        run(a, "savepoint p; insert into s.made values (default); create table undone (); rollback to p")
            .await;
        run(a, "insert into s.made values (default, 'calm'); create index on s.made (mood)").await;
        run(a, "insert into log values ('made'); prepare transaction 'new'").await;

        for client in [a, b] {
            refused(client, "select from s.made", "42P01", "does not exist").await;
        }
        for sql in [
            "create table s.made ()",
            "create type s.made as enum ()",
            "create table s.mood ()",
            "drop schema s",
        ] {
            waits(b, sql).await;
        }
        run(b, "create table s.other (); drop table s.other").await;
        assert_eq!(rows(b, "select count(*) from log").await, "0");
        run(b, &format!("{verdict} prepared 'new'")).await;
    }
    assert_eq!(
        rows(a, "select id, mood, (select count(*) from log) from s.made where mood = 'calm'").await,
        "3|calm|1"
    );
    assert_eq!(rows(b, "insert into s.made values (default) returning id > 3").await, "t");
    assert_eq!(rows(a, TABLES).await, "log");
    assert!(is_sound(a, "s.made").await);
}

async fn users_of_a_changed_table_wait(a: &Client, b: &Client, b_pid: &str, c: &Client) {
    run(a, "create table t (id int primary key, v int); insert into t values (1, 1); create table gone ()")
        .await;

    // PREPARE waits for those who use the table, and fails as a commit would.
    run(b, "begin; select from t").await;
    run(a, "begin; set local lock_timeout = 300; alter table t add w int default 7").await;
    refused(a, "prepare transaction 'late'", "55P03", "lock").await;
    run(b, "commit").await;

    run(a, "begin; alter table t add w int default 7; drop table gone; prepare transaction 'alter'").await;
    refused(a, "begin; lock gone in access share mode nowait", "55P03", "could not obtain").await;
    run(a, "rollback").await;
    for sql in ["select from t", "insert into gone default values", "comment on table t is 'x'"] {
        waits(b, sql).await;
    }
    run(b, "begin isolation level repeatable read read only").await;
    assert_eq!(rows(b, "select * from t").await, "1|1");
    run(b, "commit").await;

    let commit = async {
        until_blocked(a, b_pid, &["0"]).await;
        run(c, "commit prepared 'alter'").await;
    };
    let (read, ()) = tokio::join!(rows(b, "select * from t"), commit);
    assert_eq!(read, "1|1|7");
    refused(a, "select from gone", "42P01", "does not exist").await;
}

async fn attached_jobs_end_with_the_verdict(a: &Client, b: &Client) {
    run(a, "insert into t select i, i from generate_series(2, 1500) i").await;
    run(a, "begin; create unique index by_v on t (v); prepare transaction 'index'").await;
    assert_eq!(rows(b, "select count(*) from t").await, "1500");
    waits(b, "insert into t values (0, 0)").await;
    run(b, "rollback prepared 'index'").await;
    run(b, "insert into t values (0, 1); delete from t where id = 0").await;

    run(
        a,
        "begin; create unique index by_v on t (v); alter table t add x int; update t set x = v where id < 9",
    )
    .await;
    run(a, "alter table t alter id type int8; prepare transaction 'all'").await;
    run(b, "commit prepared 'all'").await;
    assert_eq!(rows(b, "select sum(x), count(*), min(pg_typeof(id)::text) from t").await, "36|1500|bigint");
    refused(b, "insert into t values (0, 1)", "23505", "by_v").await;
    assert!(is_sound(a, "t").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_schema_change_is_in_force_from_commit_prepared_on() {
    let demo = Demo::start();
    let ((a, _), (b, b_pid)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    let (c, _) = session(&demo, 2, "app").await;
    new_objects_come_with_their_rows_or_never(&a, &b).await;
    users_of_a_changed_table_wait(&a, &b, &b_pid, &c).await;
    attached_jobs_end_with_the_verdict(&a, &b).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn locks_stay_with_a_prepared_transaction_and_truncate_waits_for_it() {
    let demo = Demo::start();
    let ((a, _), (b, b_pid)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    run(&a, "create table t (v int); create table locked ()").await;

    let tries = "select pg_try_advisory_xact_lock(1), pg_try_advisory_xact_lock_shared(2), pg_try_advisory_xact_lock(3)";
    run(&a, "begin; select pg_advisory_xact_lock(1), pg_advisory_xact_lock_shared(2), pg_advisory_lock(3)")
        .await;
    run(&a, "lock locked in share mode; insert into t values (1); prepare transaction 'locks'").await;
    assert_eq!(rows(&a, tries).await, "f|t|t");
    assert_eq!(rows(&b, tries).await, "f|t|f");
    for client in [&a, &b] {
        run(client, "select from locked").await;
        waits(client, "insert into locked default values").await;
        waits(client, "truncate t").await;
    }

    let commit = async {
        until_blocked(&a, &b_pid, &["0"]).await;
        run(&a, "commit prepared 'locks'").await;
    };
    tokio::join!(run(&b, "truncate t"), commit);
    assert_eq!(rows(&a, "select count(*) from t").await, "0");
    assert_eq!(rows(&b, tries).await, "t|t|f");
    run(&b, "insert into locked default values").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn prepared_changes_outlive_their_router_and_all_cells() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::create(dir.path(), &[]).await;
    let client = cluster.connect(REGIONS[0], "app").await;
    run(
        &client,
        "create table t (id int primary key, v int); create table kept (); create table log (n int)",
    )
    .await;
    run(&client, "insert into t select i, i from generate_series(1, 1500) i").await;

    run(&client, "begin; create table made as select 1 as n; insert into log values (1)").await;
    run(&client, "create index on t (v); select pg_advisory_xact_lock(1); prepare transaction 'yes'").await;
    run(&client, "begin; drop table kept; create table never as select 1; prepare transaction 'no'").await;
    cluster.restart();

    let client = cluster.connect(REGIONS[1], "app").await;
    assert_eq!(answered(&client, "select from t, log, pg_prepared_xacts").await, "");
    // This change ends only when the killed router is off the roster, and with it the locks of its sessions.
    assert_eq!(answered(&client, "create role passer; grant select on log to passer").await, "");
    assert_eq!(rows(&client, "select pg_try_advisory_xact_lock(1)").await, "f");
    for sql in
        ["insert into t values (0, 0)", "select from kept", "create table made ()", "create table never ()"]
    {
        waits(&client, sql).await;
    }

    run(&client, "commit prepared 'yes'").await;
    run(&client, "rollback prepared 'no'").await;
    let client = cluster.connect(REGIONS[2], "app").await;
    until(&client, TABLES, "kept\nlog\nmade\nt").await;
    assert_eq!(
        rows(&client, "select made.n, log.n, pg_try_advisory_xact_lock(1) from made, log").await,
        "1|1|t"
    );
    assert_eq!(
        outcome(&client, "insert into t values (0, 0); select from kept; create table never ()").await,
        ""
    );
    assert!(is_sound(&client, "t").await);
}
