//! Prepared transactions, and row locks that outlive their leaseholders.

use crate::advisory_locks::{outcome, until_blocked};
use crate::backends::{session, until};
use crate::cluster::{Cluster, REGIONS};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio_postgres::Client;

const NAMES: &str = "select gid from pg_prepared_xacts order by 1";
const LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];
/// Each waits for its ranges for half a minute.
const ATTEMPTS_MAX: usize = 10;

pub async fn waits(client: &Client, sql: &str) {
    refused(client, &format!("begin; set local lock_timeout = 300; {sql}; commit"), "55P03", "lock").await;
    run(client, "rollback").await;
}

async fn at_every_level(a: &Client, b: &Client) {
    run(a, "create table t (id int primary key, v int unique); insert into t values (1, 1), (2, 2), (3, 3)")
        .await;
    for level in LEVELS {
        run(a, &format!("begin isolation level {level}; update t set v = 10 where id = 1")).await;
        run(a, "select from t where id = 2 for update; insert into t values (4, 4); savepoint s").await;
        run(a, "insert into t values (5, 5); select count(*) from t where id = 5; rollback to s").await;
        run(a, "prepare transaction 'x'").await;
        let shown = "select gid, owner = current_user, database, prepared <= clock_timestamp() + '1 s' from pg_prepared_xacts";
        assert_eq!(rows(b, shown).await, "x|t|app|t");

        // Readers pass it, also in the session that has prepared it.
        for client in [a, b] {
            assert_eq!(rows(client, "select v from t order by id").await, "1\n2\n3", "{level}");
        }
        assert_eq!(rows(b, "select id from t order by id for share skip locked").await, "3", "{level}");
        for sql in ["delete from t where id = 1", "delete from t where id = 2", "insert into t values (9, 4)"]
        {
            waits(b, sql).await;
        }

        run(b, "commit prepared 'x'").await;
        assert_eq!(rows(a, "select v from t order by id").await, "10\n2\n3\n4", "{level}");
        refused(a, "rollback prepared 'x'", "42704", "does not exist").await;
        run(a, "update t set v = 1 where id = 1; delete from t where id = 4").await;
    }
}

async fn what_it_has_read_stays(a: &Client, b: &Client, b_pid: &str) {
    run(a, "create table sums (n int8); create table parents (id int primary key, v int)").await;
    run(a, "create table children (id int primary key, parent int references parents)").await;
    run(a, "insert into parents values (1), (2)").await;

    run(
        a,
        "begin; insert into sums select count(*) from t where id between 5 and 9; prepare transaction 'sum'",
    )
    .await;
    waits(b, "insert into t values (7, 7)").await;
    run(b, "insert into t values (20, 20)").await;
    run(b, "begin; select count(*) from sums; insert into t values (21, 21)").await;
    refused(b, "prepare transaction 'skew'", "40001", "").await;
    let commit = async {
        until_blocked(a, b_pid, &["0"]).await;
        run(a, "commit prepared 'sum'").await;
    };
    tokio::join!(run(b, "insert into t values (7, 7)"), commit);
    assert_eq!(rows(b, "select n from sums").await, "0");

    for level in LEVELS {
        run(a, &format!("begin isolation level {level}; insert into children values (1, 1)")).await;
        run(a, "delete from parents where id = 2; prepare transaction 'family'").await;
        run(b, "update parents set v = 5 where id = 1").await;
        waits(b, "delete from parents where id = 1").await;
        waits(b, "insert into children values (2, 2)").await;
        run(b, "rollback prepared 'family'").await;
        assert_eq!(rows(a, "select count(*), (select count(*) from children) from parents").await, "2|0");
    }
}

async fn schema_changes_wait(a: &Client, b: &Client) {
    run(a, "begin; insert into t values (30, 30); prepare transaction 'user'").await;
    for sql in ["drop table t", "alter table t add w int", "create index on t (v, id)", "lock table t"] {
        waits(b, sql).await;
    }
    run(b, "set lock_timeout = 100").await;
    refused(b, "create index concurrently on t (v, id)", "55P03", "lock").await;
    run(b, "reset lock_timeout").await;
    run(b, "alter table sums add w int").await;

    let commit = async {
        until(a, "select count(*) from pg_stat_activity where 0 = any (pg_blocking_pids(pid))", "1").await;
        run(a, "commit prepared 'user'").await;
    };
    tokio::join!(run(b, "create index by_both on t (v, id)"), commit);
    assert!(rows(b, "check table t").await.lines().all(|line| line.split('|').nth(4) == Some("0")));
}

async fn refusals(a: &Client, elsewhere: &Client) {
    run(a, "create temp table scratch (n int)").await;
    for (sql, text) in [
        ("insert into scratch values (1)", "temporary objects"),
        ("create temp table more_scratch ()", "temporary objects"),
        ("declare c cursor with hold for select 1", "WITH HOLD"),
        ("select pg_advisory_lock(1), pg_advisory_xact_lock(1)", "both session-level"),
    ] {
        run(a, &format!("begin; insert into t values (40, 40); {sql}")).await;
        refused(a, "prepare transaction 'no'", "0A000", text).await;
        assert_eq!(rows(a, "select count(*) from t where id = 40").await, "0", "{sql}");
    }
    refused(a, &format!("begin; prepare transaction '{}'", "n".repeat(200)), "22023", "too long").await;

    // Neither a failed block nor no block is prepared.
    refused(a, "begin; select 1 / 0", "22012", "").await;
    run(a, "prepare transaction 'failed'").await;
    run(a, "prepare transaction 'none'").await;
    assert_eq!(rows(a, NAMES).await, "");

    run(a, "create role ann; create role bob").await;
    run(a, "begin; set local role ann; prepare transaction 'of ann'").await;
    refused(a, "begin; prepare transaction 'of ann'", "42710", "already in use").await;
    refused(a, "begin; commit prepared 'of ann'", "25001", "transaction block").await;
    run(a, "rollback").await;
    refused(elsewhere, "commit prepared 'of ann'", "0A000", "another database").await;
    run(a, "set role bob").await;
    assert_eq!(rows(a, "select owner from pg_prepared_xacts").await, "ann");
    refused(a, "commit prepared 'of ann'", "42501", "permission denied").await;
    run(a, "set role ann").await;
    run(a, "commit prepared 'of ann'").await;
    run(a, "reset role").await;
    assert_eq!(rows(a, "show max_prepared_transactions").await, txn::PREPARED_MAX.to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn any_router_ends_a_prepared_transaction_that_keeps_its_rows_reads_and_tables() {
    let demo = Demo::start();
    let ((a, _), (b, b_pid)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    at_every_level(&a, &b).await;
    what_it_has_read_stays(&a, &b, &b_pid).await;
    schema_changes_wait(&a, &b).await;
    refusals(&a, &session(&demo, 2, "postgres").await.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_portal_sees_the_holder_of_the_table_lock_for_which_it_has_waited() {
    let demo = Demo::start();
    let ((mut a, a_pid), (b, b_pid)) = (session(&demo, 0, "app").await, session(&demo, 0, "app").await);
    run(&b, "create table t (v int); create table other (); insert into t values (1)").await;
    let txn = a.transaction().await.unwrap();
    txn.batch_execute("set transaction isolation level read committed; select from other").await.unwrap();
    let first = txn.bind("select v from t", &[]).await.unwrap();
    let _second = txn.bind("select from other", &[]).await.unwrap();

    run(&b, "begin; lock table t; update t set v = 2").await;
    let commit = async {
        until_blocked(&b, &a_pid, &[&b_pid]).await;
        run(&b, "commit").await;
    };
    let (found, ()) = tokio::join!(txn.query_portal(&first, 0), commit);
    assert_eq!(found.unwrap()[0].get::<_, i32>(0), 2);
}

/// Repeats a statement until the cluster can answer it, and returns its SQLSTATE.
pub async fn answered(client: &Client, sql: &str) -> String {
    for _ in 0..ATTEMPTS_MAX {
        let code = outcome(client, sql).await;
        if !code.starts_with("57") && !code.starts_with("58") {
            return code;
        }
    }
    panic!("never answered: {sql}");
}

#[tokio::test(flavor = "multi_thread")]
async fn locks_and_prepared_transactions_outlive_killed_cells() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::create(dir.path(), &[]).await;
    let client = cluster.connect(REGIONS[0], "app").await;
    run(&client, "create table t (id int primary key, v int); create table sums (n int8)").await;
    run(&client, "insert into t select i, 0 from generate_series(1, 1000) i").await;

    // More locks than a coordinator would take again, and a span that a split cuts.
    run(&client, "begin isolation level read committed; select from t where id <= 600 for update").await;
    run(&client, "update t set v = 1 where id = 1; prepare transaction 'locks'").await;
    run(
        &client,
        "begin; insert into sums select count(*) from t where id > 2000; prepare transaction 'reads'",
    )
    .await;
    run(&client, "alter table t split at values (300), (3000)").await;
    cluster.restart();

    let client = cluster.connect(REGIONS[1], "app").await;
    assert_eq!(answered(&client, "select from t, sums, pg_prepared_xacts").await, "");
    assert_eq!(rows(&client, NAMES).await, "locks\nreads");
    let free = "select count(*), min(id) from (select id from t for update skip locked) free";
    assert_eq!(rows(&client, free).await, "400|601");
    for sql in ["insert into t values (2500)", "insert into t values (3500)", "drop table sums"] {
        waits(&client, sql).await;
    }

    run(&client, "commit prepared 'locks'").await;
    run(&client, "commit prepared 'reads'").await;
    run(&client, "insert into t values (2500), (3500)").await;
    assert_eq!(rows(&client, "select sum(v), (select n from sums) from t").await, "1|0");
    until(&client, free, "1002|1").await;
}
