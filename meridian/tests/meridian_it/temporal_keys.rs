//! Temporal keys under concurrent writers and between regions. `tests/sql/temporal_keys.pg18.slt` covers a single session.

use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{refused, rows, run};
use tokio_postgres::Client;

const LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];
const BEGIN: &str = "begin isolation level read committed";
const DATABASE: &str = r#"primary region "us-east" regions "eu-west", "ap-south" postgres_version 18"#;
const TABLES: &str = r#"create extension btree_gist;
    create table prices (id int, r int4range, n int, primary key (id, r without overlaps));
    create table offers (id int, r int4range, foreign key (id, period r) references prices)
        locality regional by table in "eu-west";
    insert into prices select id, int4range(at, at + 10) from generate_series(1, 9) id, generate_series(0, 20, 10) at"#;
const ORPHANS: &str = "select count(*) from offers o
    where not coalesce(r <@ (select range_agg(r) from prices where id = o.id), false)";

#[tokio::test(flavor = "multi_thread")]
async fn every_period_keeps_its_parents() {
    let demo = Demo::start();
    let scene = Scene::new(&demo, "shop", DATABASE, TABLES).await;

    a_parent_waits_for_an_open_child(&scene).await;
    a_child_waits_for_an_open_change_of_its_parent(&scene).await;
    other_periods_neither_wait_nor_fail_a_commit(&scene).await;
    for (id, level) in (5..).zip(LEVELS) {
        at_most_one_of_a_child_and_a_removal_commits(&scene, id, level).await;
    }

    assert_eq!(rows(&scene.one, ORPHANS).await, "0");
}

async fn a_parent_waits_for_an_open_child(scene: &Scene) {
    run(&scene.one, &format!("{BEGIN}; insert into offers values (1, '[5,15)')")).await;
    run(&scene.two, BEGIN).await;
    let shrink = "update prices set r = '[12,20)' where id = 1 and r @> 10";
    tokio::join!(refused(&scene.two, shrink, "23503", "offers"), scene.commit_when_waited_for());
    run(&scene.two, "rollback").await;
}

async fn a_child_waits_for_an_open_change_of_its_parent(scene: &Scene) {
    run(&scene.one, &format!("{BEGIN}; update prices set r = '[10,18)' where id = 2 and r @> 10")).await;
    let still_covered = format!("{BEGIN}; insert into offers values (2, '[5,15)'); commit");
    tokio::join!(run(&scene.two, &still_covered), scene.commit_when_waited_for());

    run(&scene.one, &format!("{BEGIN}; delete from prices where id = 3 and r @> 10")).await;
    run(&scene.two, BEGIN).await;
    let uncovered = "insert into offers values (3, '[5,15)')";
    tokio::join!(refused(&scene.two, uncovered, "23503", "offers"), scene.commit_when_waited_for());
    run(&scene.two, "rollback").await;
}

async fn other_periods_neither_wait_nor_fail_a_commit(scene: &Scene) {
    run(&scene.one, &format!("{BEGIN}; insert into offers values (4, '[5,15)')")).await;
    let others = "delete from prices where id = 4 and r @> 20; insert into prices values (4, '[40,50)');
        update prices set n = 1 where id = 4";
    run(&scene.two, &format!("{BEGIN}; {others}; commit")).await;
    run(&scene.one, "commit").await;
}

async fn at_most_one_of_a_child_and_a_removal_commits(scene: &Scene, id: u32, level: &str) {
    for at in [0, 10, 20] {
        let block = |sql: String| format!("begin isolation level {level}; {sql}; commit");
        let child = block(format!("insert into offers values ({id}, int4range({at} + 2, {at} + 4))"));
        let removal = block(format!("delete from prices where id = {id} and r @> {at}"));
        let committed = tokio::join!(attempt(&scene.one, &child), attempt(&scene.two, &removal));
        assert_ne!(committed, (true, true), "{level}");
    }
}

/// Says whether the statements have succeeded. They may lose against another writer.
async fn attempt(client: &Client, sql: &str) -> bool {
    let Err(error) = client.batch_execute(sql).await else { return true };
    let is_loss = error.code().is_some_and(|code| ["23503", "40001", "40P01"].contains(&code.code()));
    assert!(is_loss, "{sql}: {error:?}");
    run(client, "rollback").await;
    false
}
