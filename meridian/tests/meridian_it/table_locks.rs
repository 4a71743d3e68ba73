//! LOCK TABLE conflicts as in PostgreSQL: with other locks, and with the statements of all routers.

use crate::advisory_locks::{outcome, until_blocked};
use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};

/// Each mode, and an x for each that it conflicts with, in this order. Source: PostgreSQL's manual, table 13.2.
const MODES: [(&str, &str); 8] = [
    ("access share", ".......x"),
    ("row share", "......xx"),
    ("row exclusive", "....xxxx"),
    ("share update exclusive", "...xxxxx"),
    ("share", "..xx.xxx"),
    ("share row exclusive", "..xxxxxx"),
    ("exclusive", ".xxxxxxx"),
    ("access exclusive", "xxxxxxxx"),
];

#[tokio::test(flavor = "multi_thread")]
async fn modes_conflict_with_each_other_and_with_statements() {
    let demo = Demo::start();
    let ((a, _), (b, _)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    run(&a, "create table t (id int primary key); create table child (id int references t)").await;

    let locks = MODES.map(|(mode, conflicts)| (format!("lock t in {mode} mode"), conflicts));
    let statements = [
        ("table t", 0),
        ("select from t for share", 1),
        ("insert into child values (null)", 1),
        ("delete from t", 2),
    ];
    for (held, conflicts) in
        locks.into_iter().chain(statements.map(|(sql, mode)| (sql.to_owned(), MODES[mode].1)))
    {
        run(&a, &format!("begin; {held}")).await;
        let mut found = String::new();
        for (mode, _) in MODES {
            let code = outcome(&b, &format!("begin; lock t in {mode} mode nowait")).await;
            assert!(code.is_empty() || code == "55P03", "{held}, {mode}: {code}");
            found.push(if code.is_empty() { '.' } else { 'x' });
            run(&b, "rollback").await;
        }
        assert_eq!(found, conflicts, "{held}");
        run(&a, "rollback").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_wait_for_a_lock_also_at_a_router_that_has_just_joined() {
    let demo = Demo::start();
    let (a, a_pid) = session(&demo, 0, "app").await;
    run(&a, "create table t (id int primary key, v int); insert into t values (1, 0)").await;
    run(&a, "begin; lock t in exclusive mode; update t set v = 1").await;

    let (b, b_pid) = session(&demo, 1, "app").await;
    for _ in 0..3 {
        refused(&b, "set local lock_timeout = 20; insert into t values (2, 0)", "55P03", "lock timeout")
            .await;
    }
    let commit = async {
        until_blocked(&a, &b_pid, &[&a_pid]).await;
        let shown = "select mode, granted from pg_locks where relation = 't'::regclass and not (granted and mode ~ 'Row') order by 1";
        assert_eq!(rows(&a, shown).await, "ExclusiveLock|t\nRowExclusiveLock|f");
        run(&a, "commit").await;
    };
    let (updated, ()) = tokio::join!(rows(&b, "begin; update t set v = v + 10 returning v"), commit);
    assert_eq!(updated, "11");

    // The writer goes ahead of the lock that waits for it, and the locker then sees what it has written.
    let finish = async {
        until_blocked(&b, &a_pid, &[&b_pid]).await;
        run(&b, "lock t in share mode; insert into t values (2, 2); commit").await;
    };
    let (seen, ()) = tokio::join!(rows(&a, "begin; savepoint s; lock t; select sum(v) from t"), finish);
    assert_eq!(seen, "13");
    run(&a, "commit").await;

    run(&a, "begin; savepoint s; lock t; rollback to s").await;
    run(&b, "begin; lock t nowait; alter table t add w int; commit").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deadlock_of_two_readers_that_lock_has_one_victim() {
    let demo = Demo::start();
    let ((a, _), (b, _)) = (session(&demo, 0, "app").await, session(&demo, 1, "app").await);
    run(&a, "create table t (id int primary key)").await;
    tokio::join!(run(&a, "begin; table t"), run(&b, "begin; table t"));

    let mut outcomes: [String; 2] = tokio::join!(outcome(&a, "lock t"), outcome(&b, "lock t")).into();
    outcomes.sort();
    assert_eq!(outcomes, ["", "40P01"]);
}
