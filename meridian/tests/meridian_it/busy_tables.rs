//! Statements that copy tables end although other sessions keep using these, and a database in use is neither dropped nor renamed.

use crate::backends::{session, until};
use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{refused, rows, run};
use std::cell::Cell;

const TABLES: &str =
    "create table t (id int primary key, n int); insert into t select g, 0 from generate_series(1, 400) g;
    create table log (n bigint);
    create function mirror() returns trigger language plpgsql as 'begin return null; end';
    create function total() returns bigint language plpgsql as 'begin return (select sum(n) from t); end';
    create materialized view plain as select sum(n) as n from t; create unique index on plain (n);
    create materialized view called as select total() as n;
    create materialized view stacked as select n + (select sum(n) from t) as n from plain";
/// It keeps the sum at zero, and writes two ranges.
const TRANSFER: &str = "update t set n = n + case id when 1 then 1 else -1 end where id in (1, 400)";

/// Statements, and the relation that they fill. `#` stands for a new name.
const COPIES: [(&str, &str); 10] = [
    ("refresh materialized view plain", "plain"),
    ("refresh materialized view concurrently plain", "plain"),
    ("refresh materialized view called", "called"),
    ("refresh materialized view plain; refresh materialized view stacked", "stacked"),
    ("do 'begin refresh materialized view plain; end'", "plain"),
    ("create materialized view # as table t", "#"),
    ("create table # as table t", "#"),
    ("select total() as n into temp #", "#"),
    (
        "set transaction isolation level read committed; create table # as table t; insert into log values (0)",
        "#",
    ),
    (
        "create table # as table t; create index on # (n); alter table # add primary key (id); analyze #; table #",
        "#",
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn statements_on_busy_tables_end() {
    let demo = Demo::with_clock_offset();
    let scene = Scene::new(&demo, "busy", "", TABLES).await;
    run(&scene.one, "alter table t split at values (200)").await;

    let copies = async {
        a_copy_commits_although_its_source_has_changed(&scene).await;
        a_copy_reads_one_snapshot_beside_a_writer_and_a_reader(&scene).await;
        other_writes_stay_serializable(&scene).await;
    };
    // The refusals take five seconds, so they run beside the copies.
    tokio::join!(copies, a_database_in_use_keeps_its_name(&demo));
    a_session_that_slips_in_commits_nothing_after_a_rename(&demo).await;
    a_database_can_refuse_connections(&demo).await;
    a_forced_drop_ends_the_sessions_of_all_routers(&demo, &scene).await;
}

async fn a_copy_commits_although_its_source_has_changed(scene: &Scene) {
    for (number, (sql, _)) in COPIES.iter().enumerate() {
        run(&scene.one, "begin").await;
        for statement in sql.replace('#', &format!("in_block{number}")).split_inclusive("table t;") {
            run(&scene.one, statement).await;
            run(&scene.two, TRANSFER).await;
        }
        run(&scene.one, &format!("commit -- {sql}")).await;
    }
}

async fn a_copy_reads_one_snapshot_beside_a_writer_and_a_reader(scene: &Scene) {
    let is_done = Cell::new(false);
    let copy = async {
        for (number, (sql, filled)) in COPIES.iter().enumerate() {
            let name = format!("alone{number}");
            run(&scene.one, &sql.replace('#', &name)).await;
            let sum = format!("select sum(n) from {}", filled.replace('#', &name));
            assert_eq!(rows(&scene.one, &sum).await, "0", "{sql}");
        }
        is_done.set(true);
    };
    let repeat = async |client, sql| {
        while !is_done.get() {
            run(client, sql).await;
        }
    };
    tokio::join!(copy, repeat(&scene.two, TRANSFER), repeat(&scene.watcher, "table plain"));
}

async fn other_writes_stay_serializable(scene: &Scene) {
    for sql in [
        "create temp table old as table t; insert into log select n from old where id = 1",
        "create table old as with w as (insert into log select n from t where id = 1) table t",
        "create table old as table t; insert into t values (0, 0)",
        "refresh materialized view plain; insert into log table plain",
        "create table old as table t; insert into log values (0)",
        "create table new as table t; create trigger mirror after insert on t execute function mirror()",
        "create table new as table t; drop table t cascade",
        "insert into log select n from t where id = 1; refresh materialized view plain",
        "do 'begin insert into log select n from t where id = 1; refresh materialized view plain; end'",
    ] {
        run(&scene.one, &format!("begin; {sql}")).await;
        run(&scene.two, TRANSFER).await;
        refused(&scene.one, &format!("commit -- {sql}"), "40001", "").await;
    }
}

async fn a_database_in_use_keeps_its_name(demo: &Demo) {
    let (one, two) = (session(demo, 0, "app").await.0, session(demo, 2, "app").await.0);
    run(&one, "create database used").await;
    let user = session(demo, 1, "used").await.0;
    tokio::join!(
        refused(&one, "drop database used", "55006", "being accessed by other users"),
        refused(&two, "alter database used rename to other", "55006", "being accessed by other users"),
    );

    run(&user, "create table t (n int); begin; insert into t values (1); prepare transaction 'used'").await;
    refused(&one, "alter database used rename to other", "55006", "prepared transactions").await;
    run(&user, "rollback prepared 'used'").await;

    let leave = async {
        let waiting =
            "select count(*) from pg_stat_activity where state = 'active' and query = 'drop database used'";
        until(&two, waiting, "1").await;
        drop(user);
    };
    tokio::join!(run(&one, "drop database used"), leave);
}

async fn a_session_that_slips_in_commits_nothing_after_a_rename(demo: &Demo) {
    let (admin, admin_pid) = session(demo, 0, "app").await;
    run(&admin, "create database shop; create database fresh").await;
    run(&session(demo, 0, "shop").await.0, "create table t (n int)").await;
    run(&admin, "begin; alter database shop rename to old; alter database fresh rename to shop").await;

    let (idle, changer) = (session(demo, 2, "shop").await.0, session(demo, 2, "shop").await.0);
    let (writer, writer_pid) = session(demo, 1, "shop").await;
    run(&idle, "insert into t values (1)").await;
    run(&writer, "begin; insert into t values (2)").await;
    run(&changer, "begin; create table pending ()").await;
    let watcher = session(demo, 1, "app").await.0;
    let commit_first = async {
        until(&watcher, &format!("select unnest(pg_blocking_pids({admin_pid}))"), &writer_pid).await;
        run(&writer, "commit").await;
    };
    tokio::join!(run(&admin, "commit"), commit_first);

    refused(&idle, "insert into t values (1)", "3D000", "has been renamed").await;
    refused(&writer, "insert into t values (3)", "3D000", "has been renamed").await;
    refused(&changer, "commit", "3D000", "has been renamed").await;
    let old = session(demo, 1, "old").await.0;
    assert_eq!(rows(&old, "select sum(n), to_regclass('pending') from t").await, "3|NULL");
}

async fn a_database_can_refuse_connections(demo: &Demo) {
    let admin = session(demo, 0, "app").await.0;
    run(&admin, "create database closed allow_connections false").await;
    run(&admin, "create database closed_copy template closed allow_connections = off").await;
    run(&admin, "create database open_copy template closed").await;
    for reserved in [
        "create database template1",
        "create database template0 template closed",
        "alter database closed rename to template1",
    ] {
        refused(&admin, reserved, "42P04", "already exists").await;
    }
    let listed = "select datallowconn from pg_database where datname ~ '^closed|^open_copy' order by datname";
    assert_eq!(rows(&admin, listed).await, "f\nf\nt");

    let url = demo.urls[1].replace("/app?", "/closed?");
    assert!(workload::postgres::connect(&url).await.is_err());
    run(&admin, "alter database closed with allow_connections true connection limit 9").await;
    let inside = session(demo, 1, "closed").await.0;
    refused(&inside, "alter database closed allow_connections false", "22023", "current database").await;
    run(&admin, "alter database closed allow_connections false").await;
    assert!(workload::postgres::connect(&url).await.is_err());
    run(&inside, "create table t ()").await;
}

async fn a_forced_drop_ends_the_sessions_of_all_routers(demo: &Demo, scene: &Scene) {
    let (admin, drop) = (session(demo, 0, "app").await.0, "drop database busy with (force)");
    run(&scene.one, "begin; insert into log values (1); prepare transaction 'p'").await;
    refused(&admin, drop, "55006", "prepared transactions").await;
    run(&scene.one, "rollback prepared 'p'").await;
    refused(&scene.one, drop, "55006", "currently open").await;
    run(&admin, "create role stranger; set role stranger").await;
    refused(&admin, drop, "42501", "must be owner").await;
    run(&admin, "reset role; alter database busy owner to stranger; set role stranger").await;
    refused(&admin, drop, "42501", "to terminate process").await;
    run(&admin, "reset role; alter database busy is_template true").await;
    refused(&admin, drop, "42809", "template").await;
    run(&admin, "alter database busy is_template false").await;

    run(&scene.one, &format!("begin; {TRANSFER}")).await;
    run(&scene.two, "begin; create table pending (i int)").await;
    run(&admin, drop).await;
    for client in [&scene.one, &scene.two, &scene.watcher] {
        assert!(client.simple_query("commit").await.is_err());
    }
    run(&admin, "drop database if exists busy (force)").await;
}
