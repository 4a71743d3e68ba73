//! Advisory locks hold over all routers, and through the loss of a cell or a router.

use crate::backends::{session, until};
use crate::cluster::{Cluster, REGIONS};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use std::cell::Cell;
use tokio_postgres::{Client, Error};

const HELD: &str = "select objid, mode from pg_locks where locktype = 'advisory' and granted order by 1, 2";
/// The zone of the cell that serves the system domicile.
const LEASEHOLDER: &str = "select zone from meridian_catalog.ranges r
    join meridian_catalog.cells on store_id = regexp_replace(r.leaseholder, '[^0-9]', '', 'g')::int8
    where domicile = 'system' order by range_id desc limit 1";

/// Waits until the session `pid` waits for exactly these.
pub async fn until_blocked(watcher: &Client, pid: &str, by: &[&str]) {
    let mut by: Vec<i32> = by.iter().map(|pid| pid.parse().unwrap()).collect();
    by.sort_unstable();
    let by: Vec<String> = by.iter().map(i32::to_string).collect();
    until(watcher, &format!("select unnest(pg_blocking_pids({pid}))"), &by.join("\n")).await;
}

/// The SQLSTATE of a statement; empty if it succeeds.
pub async fn outcome(client: &Client, sql: &str) -> String {
    let error = client.batch_execute(sql).await.err();
    error.map_or_else(String::new, |e| e.code().unwrap_or_else(|| panic!("{sql}: {e:?}")).code().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn locks_are_counted_and_end_with_their_scope() {
    let demo = Demo::start();
    let ((a, _), (b, _)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    let (elsewhere, _) = session(&demo, 2, "postgres").await;

    run(&a, "select pg_advisory_lock(1), pg_advisory_lock(1), pg_advisory_lock_shared(2)").await;
    let tries =
        "select pg_try_advisory_xact_lock(1), pg_try_advisory_xact_lock(0, 1), pg_try_advisory_xact_lock(2),
        pg_try_advisory_xact_lock_shared(2)";
    assert_eq!(rows(&b, tries).await, "f|t|f|t");
    assert_eq!(rows(&elsewhere, tries).await, "t|t|t|t");
    run(&a, "begin; select pg_advisory_unlock(1), pg_advisory_lock(3); rollback").await;
    assert_eq!(rows(&b, HELD).await, "1|ExclusiveLock\n2|ShareLock\n3|ExclusiveLock");
    assert_eq!(rows(&a, "select pg_advisory_unlock(1), pg_advisory_unlock(1)").await, "t|f");
    run(&a, "discard all").await;
    assert_eq!(rows(&b, tries).await, "t|t|t|t");

    run(&a, "begin; select pg_advisory_xact_lock(1); savepoint s; select pg_advisory_xact_lock(2)").await;
    assert_eq!(rows(&b, tries).await, "f|t|f|f");
    run(&a, "rollback to s").await;
    assert_eq!(rows(&b, tries).await, "f|t|t|t");
    refused(&a, "release s; select 1 / 0", "22012", "division").await;
    assert_eq!(rows(&b, tries).await, "t|t|t|t");
    run(&a, "rollback").await;

    // Each of these is suspended several times.
    run(&a, "create sequence numbers").await;
    run(&a, "select pg_advisory_lock(1), pg_sleep(0.001), pg_advisory_lock(2), nextval('numbers')").await;
    assert_eq!(
        rows(&a, "select pg_advisory_unlock(i) from unnest('{1,1,2,2}'::int[]) i").await,
        "t\nf\nt\nf"
    );
    run(&a, "select pg_advisory_lock((random() * 1e18)::bigint) from generate_series(1, 3)").await;
    assert_eq!(rows(&b, HELD).await.lines().count(), 3);

    let key = a.query_one("select pg_try_advisory_lock($1::bigint), $1", &[&-1i64]).await.unwrap();
    assert_eq!((key.get(0), key.get(1)), (true, -1i64));
    drop(a);
    run(&b, "select pg_advisory_xact_lock(-1)").await;
    until(&b, HELD, "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_locks_only_the_rows_that_it_returns() {
    let demo = Demo::start();
    let ((a, _), (b, _)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    run(&a, "create table jobs (id int primary key, rank int)").await;
    run(&a, "insert into jobs select i, -i from generate_series(1, 9) i").await;
    run(&b, "select pg_advisory_lock_shared(9)").await;

    let sorted = "(select id from jobs order by rank) j";
    for (query, locked) in [
        ("select pg_try_advisory_lock(id) from jobs limit 1".to_owned(), "1"),
        ("select pg_advisory_lock(id) from jobs order by rank % 7 limit 1".to_owned(), "6"),
        (
            "select id from jobs where pg_try_advisory_lock(id) and rank < -2 order by id limit 2".to_owned(),
            "3,4",
        ),
        ("select id from jobs where pg_try_advisory_lock(id) and rank = -5 for update".to_owned(), "5"),
        (format!("select id from {sorted} where pg_try_advisory_lock(id) limit 1"), "8"),
        (
            format!(
                "with m as materialized (select * from {sorted}) select id from m where pg_try_advisory_lock(id) limit 2"
            ),
            "7,8",
        ),
    ] {
        run(&a, &query).await;
        let held = "select string_agg(objid::text, ',' order by objid) from pg_locks
            where locktype = 'advisory' and pid = pg_backend_pid()";
        assert_eq!(rows(&a, held).await, locked, "{query}");
        run(&a, &format!("select pg_advisory_unlock(i) from unnest(array[{locked}]) i")).await;
        assert_eq!(rows(&a, held).await, "NULL", "{query}");
    }

    run(&b, "select pg_advisory_lock(i) from generate_series(1, 6) i").await;
    run(&b, "select pg_advisory_lock_shared(7)").await;
    let first_free = |call: &str| format!("select id from jobs where {call}(id) order by id limit 1");
    assert_eq!(rows(&a, &first_free("pg_try_advisory_xact_lock")).await, "8");
    assert_eq!(rows(&a, &first_free("pg_try_advisory_xact_lock_shared")).await, "7");
    run(&b, "select pg_advisory_unlock(5)").await;
    assert_eq!(rows(&a, &first_free("pg_try_advisory_xact_lock")).await, "5");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspended_portal_that_takes_a_lock_lets_its_transaction_see_the_last_holder() {
    let demo = Demo::start();
    let ((mut a, _), (b, _)) = (session(&demo, 0, "app").await, session(&demo, 0, "app").await);
    run(&a, "create table t (v int); create table other (); insert into t values (1)").await;

    let txn = a.transaction().await.unwrap();
    txn.batch_execute("select from other").await.unwrap();
    run(&b, "select pg_advisory_xact_lock(1); update t set v = 2").await;
    let portal = txn.bind("select pg_advisory_xact_lock(1)::text", &[]).await.unwrap();
    assert_eq!(txn.query_portal(&portal, 1).await.unwrap().len(), 1);
    assert_eq!(txn.query_one("select v from t", &[]).await.unwrap().get::<_, i32>(0), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn waiters_are_served_in_order_and_can_leave_the_queue() {
    let demo = Demo::start();
    let (a, a_pid) = session(&demo, 0, "app").await;
    let (b, b_pid) = session(&demo, 1, "app").await;
    let (c, c_pid) = session(&demo, 2, "app").await;
    run(&a, "select pg_advisory_lock_shared(1)").await;
    refused(&b, "set local lock_timeout = 20; select pg_advisory_lock(1)", "55P03", "lock timeout").await;

    let behind = async {
        until_blocked(&a, &b_pid, &[&a_pid]).await;
        assert_eq!(rows(&c, "select pg_try_advisory_lock_shared(1)").await, "f");
        run(&c, "select pg_advisory_lock_shared(1)").await;
    };
    let cancel = async {
        until_blocked(&a, &c_pid, &[&b_pid]).await;
        let shown = format!(
            "select mode, objsubid, wait_event from pg_locks join pg_stat_activity using (pid) where not granted and pid = {b_pid}"
        );
        assert_eq!(rows(&a, &shown).await, "ExclusiveLock|1|advisory");
        run(&a, &format!("select pg_cancel_backend({b_pid})")).await;
    };
    tokio::join!(refused(&b, "select pg_advisory_lock(1)", "57014", "user request"), behind, cancel);
    assert_eq!(rows(&a, HELD).await, "1|ShareLock\n1|ShareLock");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deadlock_has_one_victim_also_through_a_row_lock() {
    let demo = Demo::start();
    let ((a, _), (b, _)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    run(&a, "create table t (id int primary key); insert into t values (1)").await;

    let by_key = |key: i32| format!("select pg_advisory_xact_lock({key})");
    for other in [by_key(2), "select from t for update".to_owned()] {
        run(&a, &format!("begin; {}", by_key(1))).await;
        run(&b, &format!("begin; {other}")).await;
        let first = by_key(1);
        let mut outcomes: [String; 2] = tokio::join!(outcome(&a, &other), outcome(&b, &first)).into();
        outcomes.sort();
        assert_eq!(outcomes, ["", "40P01"], "{other}");
        tokio::join!(run(&a, "rollback"), run(&b, "rollback"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_does_not_wait_for_the_next_one_which_then_sees_its_work() {
    let demo = Demo::start();
    let ((a, a_pid), (b, b_pid)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    run(&a, "create table t (id int primary key); insert into t values (1)").await;
    run(&a, "select pg_advisory_lock(1)").await;

    let migrate = async {
        until_blocked(&a, &b_pid, &[&a_pid]).await;
        for sql in ["create index concurrently on t (id)", "alter table t add v int", "update t set v = 5"] {
            run(&a, sql).await;
        }

        // The first change has interrupted the waiter, which has not taken the table again.
        until_blocked(&a, &b_pid, &[&a_pid]).await;
        run(&a, "begin; lock table t nowait; commit").await;
        run(&a, "select pg_advisory_unlock(1)").await;
    };
    tokio::join!(run(&b, "begin; select pg_advisory_xact_lock(id) from t"), migrate);
    assert_eq!(rows(&b, "update t set v = v + 1 returning v; commit").await, "6");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_statement_sees_the_holder_that_commits_between_its_read_and_its_lock() {
    // A row lock in `gate` pauses this query after it has read `t`.
    const LOCK: &str =
        "select pg_advisory_xact_lock(id) from gate where id = (select min(id) from t) for update";
    let demo = Demo::start();
    let ((a, a_pid), (b, b_pid)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    let (gate, gate_pid) = session(&demo, 0, "app").await;
    run(&a, "create table t (id int primary key, v int); insert into t values (1, 0)").await;
    run(&a, "create table gate (id int primary key); insert into gate values (1)").await;
    run(&a, &format!("create function take() returns void language sql as '{LOCK}'")).await;

    let (tried, block) = (LOCK.replace("pg_", "pg_try_"), "do 'begin perform take(); end'");
    for (level, statement, waits) in [
        ("serializable", LOCK, false),
        ("serializable", tried.as_str(), false),
        ("serializable", "select take()", false),
        ("serializable", "select take()", true),
        ("serializable", block, false),
        ("repeatable read", block, true),
        ("read committed", LOCK, false),
    ] {
        run(&a, "select pg_advisory_lock(1); update t set v = 0").await;
        run(&gate, "begin; select from gate for update").await;
        let holder = async {
            until_blocked(&a, &b_pid, &[&gate_pid]).await;
            run(&a, "update t set v = 5").await;
            if waits {
                run(&gate, "rollback").await;
                until_blocked(&a, &b_pid, &[&a_pid]).await;
            }
            run(&a, "select pg_advisory_unlock(1)").await;
            run(&gate, "rollback").await;
        };

        let begin = format!("begin isolation level {level}; {statement}");
        tokio::join!(run(&b, &begin), holder);
        assert_eq!(rows(&b, &format!("update t set v = v + 1 returning v; commit -- {begin}")).await, "6");
    }
}

/// Reads and writes in separate transactions, so that only the lock keeps two sessions from writing the same number.
async fn count_once(client: &Client) -> Result<(), Error> {
    client.batch_execute("select pg_advisory_lock(1)").await?;
    let last: i32 = client.query_one("select coalesce(max(n), 0) from counted", &[]).await?.get(0);
    client.execute("insert into counted values ($1)", &[&(last + 1)]).await?;
    client.batch_execute("select pg_advisory_unlock(1)").await
}

/// Counts until `counted` has reached `goal`. After an error it begins a new session.
async fn count_to(cluster: &Cluster, region: &str, counted: &Cell<u32>, goal: u32) {
    while counted.get() < goal {
        let client = cluster.connect(region, "app").await;
        while counted.get() < goal && count_once(&client).await.is_ok() {
            counted.set(counted.get() + 1);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_counter_stays_right_when_its_holder_is_paused_or_killed_with_its_cell() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::create(dir.path(), &[]).await;
    run(&cluster.connect(REGIONS[0], "app").await, "create table counted (n int)").await;
    let counted = Cell::new(0);
    let count_more = async || {
        let (count, goal) = (|region, goal| count_to(&cluster, region, &counted, goal), counted.get() + 12);
        tokio::join!(count(REGIONS[0], goal), count(REGIONS[0], goal), count(REGIONS[1], goal));
    };

    // The first number reaches the holder's router, which wakes up when others have taken the lock and that number.
    let paused = cluster.connect(REGIONS[2], "app").await;
    run(&paused, "select pg_advisory_lock(1)").await;
    cluster.signal("ap-south-a", "STOP");
    let (late, ()) = tokio::join!(paused.batch_execute("insert into counted values (1)"), async {
        count_more().await;
        cluster.signal("ap-south-a", "CONT");
    });
    late.expect_err("the lock is lost");
    paused.batch_execute("select").await.expect_err("the session has ended");

    let killed = cluster.connect(REGIONS[2], "app").await;
    run(&killed, "select pg_advisory_lock(1)").await;
    cluster.signal("ap-south-a", "KILL");
    count_more().await;

    let judge = cluster.connect(REGIONS[0], "app").await;
    let is_right = format!(
        "select count(*) = count(distinct n), count(*) = max(n), max(n) >= {} from counted",
        counted.get()
    );
    assert_eq!(rows(&judge, &is_right).await, "t|t|t");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_outlives_the_cell_that_holds_the_lease_of_its_range() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::create(dir.path(), &[]).await;
    let watcher = cluster.connect(REGIONS[0], "app").await;
    let leaseholder = rows(&watcher, LEASEHOLDER).await;

    let mut living = REGIONS.into_iter().filter(|region| !leaseholder.starts_with(region));
    let holder = cluster.connect(living.next().unwrap(), "app").await;
    let other = cluster.connect(living.next().unwrap(), "app").await;
    run(&holder, "select pg_advisory_lock(1)").await;
    cluster.signal(&leaseholder, "KILL");

    assert_eq!(rows(&other, "select pg_try_advisory_lock(1)").await, "f");
    assert_eq!(rows(&holder, "select pg_advisory_unlock(1)").await, "t");
    assert_eq!(rows(&other, "select pg_try_advisory_lock(1)").await, "t");
}
