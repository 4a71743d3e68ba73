//! Parents and children, where one session is not enough to show it: waits, plans, temporary children and regions.

use crate::backends::session;
use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{refused, rows, run};

const PLACES: &str = "select tableoid::regclass, id from t order by id";

/// A database with the parent `t` and its child `low`.
async fn scene(demo: &Demo, database: &str) -> Scene {
    let tables = "create table t (id int);
        create table low (constraint small check (id < 10)) inherits (t);
        insert into low values (1)";
    Scene::new(demo, database, "", tables).await
}

#[tokio::test(flavor = "multi_thread")]
async fn children_hold_beside_other_sessions() {
    let demo = Demo::start();
    a_new_child_waits_only_for_readers_of_the_parent(scene(&demo, "waits").await).await;
    a_prepared_statement_follows_the_children(scene(&demo, "plans").await).await;
    a_temporary_child_is_private(scene(&demo, "temporary").await).await;
    a_child_is_placed_like_its_parent(&demo).await;
}

async fn a_new_child_waits_only_for_readers_of_the_parent(s: Scene) {
    run(&s.one, "begin; insert into t values (0); insert into low values (2)").await;
    run(&s.two, "create table mid () inherits (t); insert into mid values (15)").await;
    run(&s.one, "commit").await;

    run(&s.one, "begin; select from t").await;
    let create = "create table high () inherits (t); insert into high values (25)";
    tokio::join!(run(&s.two, create), s.commit_when_waited_for());
    assert_eq!(rows(&s.watcher, PLACES).await, "t|0\nlow|1\nlow|2\nmid|15\nhigh|25");

    for client in [&s.one, &s.two] {
        run(client, "begin isolation level read committed; select from t").await;
    }
    run(&s.one, "create table first () inherits (t); insert into first values (35); commit").await;
    run(&s.two, "create table second () inherits (t)").await;
    assert_eq!(rows(&s.two, "select max(id) from t; commit").await, "35");
}

async fn a_prepared_statement_follows_the_children(s: Scene) {
    run(&s.two, "prepare get (int) as select tableoid::regclass from t where id = $1").await;
    assert_eq!(rows(&s.two, "execute get (15)").await, "");
    assert!(!rows(&s.two, "explain select from t where id = 15").await.contains("low"));

    run(&s.one, "create table mid () inherits (t); insert into mid values (15)").await;
    assert_eq!(rows(&s.two, "execute get (15)").await, "mid");
    run(&s.one, "alter table low drop constraint small; insert into low values (16)").await;
    assert_eq!(rows(&s.two, "execute get (16)").await, "low");
    run(&s.one, "alter table low no inherit t").await;
    assert_eq!(rows(&s.two, "execute get (16)").await, "");
}

async fn a_temporary_child_is_private(s: Scene) {
    run(&s.one, "create temp table mine () inherits (t); insert into mine values (5)").await;
    run(&s.two, "update t set id = id + 1").await;
    assert_eq!(rows(&s.one, PLACES).await, "low|2\nmine|5");
    assert_eq!(rows(&s.two, PLACES).await, "low|2");
    refused(&s.two, "alter table t add v int", "0A000", "other sessions").await;

    run(&s.one, "discard temp").await;
    run(&s.two, "alter table t add v int").await;
}

async fn a_child_is_placed_like_its_parent(demo: &Demo) {
    let database = r#"create database homes primary region "eu-west" regions "us-east""#;
    run(&session(demo, 0, "app").await.0, database).await;
    let (client, _) = session(demo, 0, "homes").await;
    let tables = r#"create table t (id int) locality regional by row;
        create table spread () inherits (t);
        create table far () inherits (t) locality regional by table in "us-east";
        insert into spread (id, meridian_region) values (1, 'eu-west'), (2, 'us-east');
        insert into far values (3);
        update t set id = id * 10"#;
    for sql in tables.split(';') {
        run(&client, sql).await;
    }

    let homes = "select id, coalesce(meridian_region::text, 'none') from t order by id";
    assert_eq!(rows(&client, homes).await, "10|eu-west\n20|us-east\n30|none");
    refused(&client, "create table unsure () inherits (spread, far)", "42P16", "locality").await;
}
