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
/// The referencing columns have no index, so a search for children reads the whole table.
const REMOTE_TABLES: &str = r#"create table kinds (id int primary key) locality global;
    create table items (id int primary key, n int, plain int references kinds,
        late int references kinds deferrable initially deferred,
        follows int unique references kinds on delete cascade on update cascade,
        cleared int references kinds on delete set null on update cascade) locality regional by table in "eu-west";
    create table parts (id int primary key, n int, item int references items (follows) on delete cascade on update cascade)
        locality regional by table in "eu-west";
    insert into kinds select generate_series(1, 6);
    insert into items values (0, 0, null, null, null, null), (1, 0, null, null, 1, null), (2, 0, null, null, 2, 1),
        (3, 0, null, 3, null, 2);
    insert into parts values (0, 0, null), (1, 0, 1), (2, 0, 2)"#;
const CASCADE_TABLES: &str = r#"create extension if not exists btree_gist;
    create table rooms (id int primary key) locality global;
    create table seats (id text primary key, n int, room int references rooms on delete cascade on update cascade)
        locality regional by table in "eu-west";
    create table stays (id int primary key, during int4range, exclude using gist (room with =, during with &&),
        room int default 0 references rooms on delete set default) locality regional by table in "eu-west";
    create table lamps (id int primary key, room int default 9 references rooms on delete set default)
        locality regional by table in "eu-west";
    insert into rooms select generate_series(0, 9); insert into lamps values (1, 8);
    insert into seats select lpad(i::text, 100, '0'), 0, sign(i % 20) from generate_series(1, 2000) i"#;
const UNRELATED_WRITES: &str =
    "update items set n = n + 1 where id = 0; update parts set n = n + 1 where id = 0";

#[tokio::test(flavor = "multi_thread")]
async fn foreign_keys_cause_no_false_errors() {
    let demo = Demo::with_clock_offset();
    let scene = Scene::new(&demo, "shop", REGIONS, TABLES).await;
    run(&scene.two, "alter table c split at values (0)").await;
    run(&scene.two, "alter table u split at values (0)").await;

    commit_over_two_ranges_beside_a_reader(&scene).await;
    lock_a_parent_right_after_the_commit_of_its_child(&scene).await;
    delete_a_parent_beside_the_deletion_of_its_child(&scene).await;
    refer_to_a_parent_whose_deletion_is_open(&scene).await;

    run(&scene.one, REMOTE_TABLES).await;
    remove_parents_beside_unrelated_writes_in_another_region(&scene).await;
    delete_a_global_parent_of_a_busy_table(&scene).await;

    run(&scene.one, CASCADE_TABLES).await;
    cascade_to_thousands_of_rows_beside_their_neighbours(&scene).await;
    cascade_under_an_exclusion_constraint_beside_new_neighbours(&scene).await;
    delete_the_default_parent_of_an_open_cascade(&scene).await;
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

/// A serializable transaction takes no lock for these references, so it must be the one that fails.
async fn refer_to_a_parent_whose_deletion_is_open(scene: &Scene) {
    for (parent, child, is_child_first) in
        [("p", "late", false), ("plans", "far", false), ("plans", "far", true)]
    {
        let insert = format!("begin isolation level serializable; insert into {child} values (-1, 2)");
        run(&scene.two, &format!("insert into {parent} values (2)")).await;
        if is_child_first {
            run(&scene.two, &insert).await;
        }
        run(&scene.one, &format!("{BEGIN}; delete from {parent} where id = 2")).await;
        push_writers_of(scene, parent).await;

        if is_child_first {
            refused(&scene.two, "commit", "40001", "").await;
            run(&scene.one, "commit").await;
        } else {
            let all = format!("{insert}; commit");
            let (inserted, ()) = tokio::join!(scene.two.batch_execute(&all), scene.commit_when_waited_for());
            let error = inserted.unwrap_err();
            assert!(["23503", "40001"].contains(&error.code().unwrap().code()), "{error:?}");
            run(&scene.two, "rollback").await;
        }
        assert_eq!(rows(&scene.two, &format!("select count(*) from {child}")).await, "0");
    }
}

/// Reads a table at a future timestamp, which a write of a GLOBAL table provides. Open writers must then commit above it.
async fn push_writers_of(scene: &Scene, table: &str) {
    let read = format!(
        "{BEGIN}; insert into plans values (-1); delete from plans where id = -1; select count(*) from {table}; rollback"
    );
    run(&scene.watcher, &read).await;
}

async fn remove_parents_beside_unrelated_writes_in_another_region(scene: &Scene) {
    run(
        &scene.two,
        &format!("{BEGIN}; delete from kinds where id = 1; update kinds set id = 20 where id = 2"),
    )
    .await;
    run(&scene.one, &format!("{BEGIN}; {UNRELATED_WRITES}; commit")).await;
    push_writers_of(scene, "kinds").await;
    run(&scene.two, "commit").await;
    let left = "select i.id, follows, cleared is null from items i join parts on item = follows";
    assert_eq!(rows(&scene.one, left).await, "2|20|t");

    // The deferred check waits for the deletion of the last child.
    run(&scene.two, &format!("{BEGIN}; delete from kinds where id = 3")).await;
    run(&scene.one, &format!("{BEGIN}; delete from items where id = 3")).await;
    tokio::join!(run(&scene.two, "commit"), scene.commit_when_waited_for());
}

async fn delete_a_global_parent_of_a_busy_table(scene: &Scene) {
    let is_done = Cell::new(false);
    let writing = async {
        while !is_done.get() {
            run(&scene.one, &format!("{BEGIN}; {UNRELATED_WRITES}; commit")).await;
        }
    };
    let deleting = async {
        run(&scene.two, "set default_transaction_isolation = 'read committed'").await;
        run(&scene.two, "delete from kinds where id = 4").await;
        is_done.set(true);
    };
    tokio::join!(writing, deleting);
}

/// The keys of the changed rows are too many to be tracked one by one, and the spans around them include their neighbours.
async fn cascade_to_thousands_of_rows_beside_their_neighbours(scene: &Scene) {
    for change in ["update rooms set id = 10 where id = 1", "delete from rooms where id = 10"] {
        run(&scene.two, &format!("{BEGIN}; {change}")).await;
        run(&scene.one, &format!("{BEGIN}; update seats set n = n + 1 where room = 0; commit")).await;
        push_writers_of(scene, "rooms").await;
        run(&scene.two, "commit").await;
    }
    assert_eq!(rows(&scene.one, "select room, n, count(*) from seats group by 1, 2").await, "0|2|100");
}

/// The first session cascades in its own region, and the second one in another.
async fn cascade_under_an_exclusion_constraint_beside_new_neighbours(scene: &Scene) {
    let undone = "do $$ begin delete from rooms where id = 4; raise 'undo'; exception when raise_exception then null; end $$";
    for (room, deleter, neighbour) in [(2, &scene.one, &scene.two), (3, &scene.two, &scene.one)] {
        let stays = format!("(1, '[10,20)', {room}), (2, '[30,40)', 4), (3, '[15,25)', 5)");
        run(&scene.one, &format!("delete from stays; insert into stays values {stays}")).await;
        run(deleter, &format!("{BEGIN}; delete from rooms where id = {room}; {undone}")).await;
        run(neighbour, &format!("{BEGIN}; insert into stays values (4, '[5,10)', 0); commit")).await;
        push_writers_of(scene, "rooms").await;
        run(deleter, "commit").await;
        assert_eq!(rows(&scene.one, "select array_agg(room order by id) from stays").await, "{0,4,5,0}");

        refused(deleter, &format!("{BEGIN}; delete from rooms where id = 5"), "23P01", "stays").await;
        run(deleter, "rollback").await;
    }
}

async fn delete_the_default_parent_of_an_open_cascade(scene: &Scene) {
    run(&scene.two, &format!("{BEGIN}; delete from rooms where id = 8")).await;
    refused(&scene.one, "select from rooms where id = 9 for update nowait", "55P03", "").await;
    run(&scene.two, "commit").await;
    refused(&scene.one, "delete from rooms where id = 9", "23503", "lamps").await;
}
