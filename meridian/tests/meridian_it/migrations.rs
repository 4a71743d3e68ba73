//! At READ COMMITTED, schema changes and TRUNCATE wait or succeed beside other sessions, and get no 40001.

use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{refused, rows, run};

const TABLES: &str = "create table t (id serial primary key, n int); create index on t (n);
    create table child (id int references t); create table log (n int);
    create table tree (id int) partition by list (id); create table leaf partition of tree default";

#[tokio::test(flavor = "multi_thread")]
async fn read_committed_migrations_wait_instead_of_failing() {
    let demo = Demo::with_clock_offset();
    let scene = Scene::new(&demo, "migrated", "with isolation 'read committed'", TABLES).await;

    writers_wait_for_truncate(&scene).await;
    truncate_waits_for_writers(&scene).await;
    undone_changes_do_not_fail_the_commit(&scene).await;
    changes_commit_beside_other_sessions(&scene).await;
    a_new_foreign_key_keeps_its_parents(&scene).await;
    a_row_meets_either_the_trigger_or_the_backfill(&scene).await;
    a_restarted_sequence_repeats_no_value(&scene).await;
    a_validation_waits_for_no_writer(&scene).await;
}

/// Runs `first` in a block, and commits it once `second` waits at another router.
async fn in_turn(scene: &Scene, first: &str, second: &str) {
    run(&scene.one, &format!("begin; {first}")).await;
    tokio::join!(run(&scene.two, second), scene.commit_when_waited_for());
}

async fn writers_wait_for_truncate(scene: &Scene) {
    for (truncate, table, expected) in [
        ("truncate t, child restart identity; insert into t values (1)", "t", "2"),
        ("do 'begin truncate t cascade; end'", "t", "1"),
        ("truncate tree", "leaf", "1"),
        ("truncate leaf", "tree", "1"),
    ] {
        in_turn(scene, truncate, &format!("insert into {table} values (7)")).await;
        assert_eq!(rows(&scene.one, &format!("select count(*) from {table}")).await, expected, "{truncate}");
    }
}

async fn truncate_waits_for_writers(scene: &Scene) {
    for first in ["insert into log values (1)", "truncate log; insert into log values (1)"] {
        in_turn(scene, first, "begin; truncate log; insert into log values (2); commit").await;
        assert_eq!(rows(&scene.one, "table log").await, "2", "{first}");
    }

    in_turn(scene, "insert into log values (3); delete from leaf", "truncate log, leaf").await;
    assert_eq!(rows(&scene.one, "select count(*) from log").await, "0");

    in_turn(scene, "table log", "truncate log").await;
}

async fn undone_changes_do_not_fail_the_commit(scene: &Scene) {
    for (undone, other) in [
        ("savepoint s; truncate log; rollback to s", "insert into log values (1)"),
        (
            "do 'begin truncate log; perform 1 / 0; exception when others then end'",
            "insert into log values (1)",
        ),
        ("savepoint s; alter table log add id serial; rollback to s", "insert into log values (1)"),
        (
            "savepoint s; create table other (id int references t); rollback to s",
            "comment on table t is 'new'",
        ),
    ] {
        run(&scene.one, &format!("begin; {undone}")).await;
        run(&scene.two, other).await;
        run(&scene.one, &format!("comment on table leaf is 'done'; commit -- {undone}")).await;
    }
}

async fn changes_commit_beside_other_sessions(scene: &Scene) {
    for (change, other) in [
        ("table log; alter table log add a int; create index on log (n)", "update log set n = 5"),
        ("grant select on log to public", "delete from log"),
        ("create table x (); alter table log add b int", "create table y (); alter table t add b int"),
    ] {
        run(&scene.one, &format!("begin; {change}")).await;
        run(&scene.two, other).await;
        run(&scene.one, &format!("commit -- {change}")).await;
    }
    in_turn(scene, "alter table log add c int", "begin; table x; alter table log add d int; commit").await;
}

async fn a_new_foreign_key_keeps_its_parents(scene: &Scene) {
    run(
        &scene.one,
        "begin; create table copy as table t; alter table copy add foreign key (id) references t",
    )
    .await;
    tokio::join!(refused(&scene.two, "delete from t", "23503", "copy"), scene.commit_when_waited_for());
}

async fn a_row_meets_either_the_trigger_or_the_backfill(scene: &Scene) {
    const CREATE: &str =
        "create trigger mirror after insert on source for each row execute function mirror()";
    const BACKFILL: &str = "delete from mirrored; insert into mirrored table source";
    const INSERT: &str = "insert into source values (1)";
    const MISSING: &str = "select (select count(*) from source) - count(*) from mirrored";
    let tables = "create table source (n int); create table mirrored (n int);
        create function mirror() returns trigger language plpgsql as
            'begin insert into mirrored values (new.n); return null; end'";
    run(&scene.one, tables).await;

    for (level, change, undo) in [
        ("read committed", CREATE, "alter table source disable trigger mirror"),
        ("repeatable read", "alter table source enable trigger mirror", "drop trigger mirror on source"),
    ] {
        let migration = format!("set transaction isolation level {level}; {change}; {BACKFILL}");
        in_turn(scene, &migration, INSERT).await;
        assert_eq!(rows(&scene.one, MISSING).await, "0", "{level}, a later writer");

        run(&scene.one, "alter table source disable trigger mirror").await;
        let enable = "alter table source enable trigger mirror";
        in_turn(scene, INSERT, &format!("begin isolation level {level}; {enable}; {BACKFILL}; commit")).await;
        assert_eq!(rows(&scene.one, MISSING).await, "0", "{level}, an open writer");
        run(&scene.one, undo).await;
    }
}

async fn a_restarted_sequence_repeats_no_value(scene: &Scene) {
    run(&scene.one, "create sequence numbers").await;
    for call in
        ["('numbers')", "((select 'numbers')::regclass)", "('numbers') from generate_series(1, 1) order by 1"]
    {
        let restart = "alter sequence numbers restart with 2; select nextval('numbers')";
        in_turn(scene, restart, &format!("select nextval{call}")).await;
        assert_eq!(rows(&scene.two, "select currval('numbers')").await, "3", "{call}");
    }

    run(&scene.one, "begin; alter sequence numbers maxvalue 5").await;
    let beyond = "select nextval('numbers') from generate_series(1, 5)";
    tokio::join!(refused(&scene.two, beyond, "2200H", "maximum"), scene.commit_when_waited_for());
}

async fn a_validation_waits_for_no_writer(scene: &Scene) {
    let tables = "create table parent (id int primary key); insert into parent values (1);
        create table small (id int); insert into small values (1);
        create table large as select 1 as id from generate_series(1, 1001)";
    run(&scene.one, tables).await;

    for (table, begin, commit) in [("small", "", ""), ("large", "", ""), ("small", "begin;", "; commit")] {
        let add = "add constraint k foreign key (id) references parent not valid, add constraint c check (id > 0) not valid";
        run(&scene.one, &format!("alter table {table} {add}")).await;
        run(&scene.one, &format!("begin; insert into {table} values (1); delete from parent where id = 2"))
            .await;
        for name in ["k", "c"] {
            run(&scene.two, &format!("{begin} alter table {table} validate constraint {name} {commit}"))
                .await;
        }

        let validated = "select count(*) from pg_constraint where conname in ('k', 'c') and convalidated";
        assert_eq!(rows(&scene.two, validated).await, "2");
        refused(&scene.one, &format!("insert into {table} values (2)"), "23503", "\"k\"").await;
        run(&scene.one, &format!("rollback; alter table {table} drop constraint k, drop constraint c")).await;
    }
}
