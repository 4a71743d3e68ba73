//! The locks of foreign keys fail no statement that succeeds in PostgreSQL.

use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{refused, rows, run};
use std::cell::Cell;

const ROUNDS: usize = 15;
const BEGIN: &str = "begin isolation level read committed";
const REGIONS: &str = r#"primary region "us-east" regions "eu-west", "ap-south" placement restricted"#;
const TABLES: &str = r#"create table p (id int primary key); create table c (id int primary key, p int references p);
    create table u (id int primary key, n int);
    create table late (id int primary key, p int references p deferrable initially deferred);
    create table guarded (id int primary key, p int references p on delete restrict);
    create table plans (id int primary key) locality global;
    create table far (id int primary key, p int references plans) locality regional by table in "eu-west";
    insert into p values (1); insert into u values (1, 0)"#;

#[tokio::test(flavor = "multi_thread")]
async fn foreign_keys_cause_no_false_errors() {
    let demo = Demo::with_clock_offset();
    let scene = Scene::new(&demo, "shop", REGIONS, TABLES).await;
    run(&scene.two, "alter table c split at values (0)").await;
    run(&scene.two, "alter table u split at values (0)").await;

    commit_over_two_ranges_beside_a_reader(&scene).await;
    lock_a_parent_right_after_the_commit_of_its_child(&scene).await;
    delete_a_parent_beside_the_deletion_of_its_child(&scene).await;
}

/// The reader makes one range refuse the parallel commit, whose intent in the other range must not pass for a rival's.
async fn commit_over_two_ranges_beside_a_reader(scene: &Scene) {
    let is_done = Cell::new(false);
    let reading = async {
        while !is_done.get() {
            run(&scene.watcher, "select n from u where id = 1").await;
        }
    };
    let writing = async {
        for id in 0..ROUNDS {
            run(&scene.two, &format!("{BEGIN}; insert into c values ({id}, 1)")).await;
            run(&scene.two, "update u set n = n + 1 where id = 1").await;
            run(&scene.two, "commit").await;
        }
        is_done.set(true);
    };
    tokio::join!(reading, writing);
    assert_eq!(
        rows(&scene.two, "select n, (select count(*) from c) from u").await,
        format!("{ROUNDS}|{ROUNDS}")
    );
}

async fn lock_a_parent_right_after_the_commit_of_its_child(scene: &Scene) {
    for id in ROUNDS..2 * ROUNDS {
        let (begin, policy) = ([BEGIN, "begin"][id % 2], ["nowait", "skip locked"][id / 2 % 2]);
        run(&scene.two, &format!("{begin}; insert into c values ({id}, 1)")).await;
        let lock = format!("commit; select id from p where id = 1 for update {policy}");
        assert_eq!(rows(&scene.two, &lock).await, "1", "{begin}: {policy}");
    }
}

async fn delete_a_parent_beside_the_deletion_of_its_child(scene: &Scene) {
    for (parent, child, begin) in
        [("p", "c", "select 1"), ("p", "late", BEGIN), ("p", "guarded", BEGIN), ("plans", "far", BEGIN)]
    {
        let delete = format!("delete from {parent} where id = 2");
        run(&scene.two, &format!("insert into {parent} values (2); insert into {child} values (-1, 2)"))
            .await;
        refused(&scene.two, &delete, "23503", child).await;

        run(&scene.one, &format!("{BEGIN}; delete from {child} where id = -1")).await;
        let deleting = async {
            for statement in [begin, &delete, "commit"] {
                run(&scene.two, statement).await;
            }
        };
        tokio::join!(deleting, scene.commit_when_waited_for());
        assert_eq!(rows(&scene.two, &format!("select count(*) from {parent} where id = 2")).await, "0");
    }
}
