//! Partitioned tables, where one session is not enough to show it: races, savepoints, plans, rights and regions.

use crate::backends::session;
use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{refused, rows, run};

const PLACES: &str = "select tableoid::regclass, id, v from t order by id";

/// A database with the partitioned table `t`.
async fn scene(demo: &Demo, database: &str) -> Scene {
    let tables = "create table t (id int primary key, v int) partition by range (id);
        create table low partition of t for values from (0) to (10);
        create table rest partition of t default;
        insert into t values (1, 0), (100, 0)";
    Scene::new(demo, database, "", tables).await
}

#[tokio::test(flavor = "multi_thread")]
async fn partitions_hold_beside_other_sessions() {
    let demo = Demo::start();
    a_new_bound_waits_for_writers(scene(&demo, "writers").await).await;
    savepoints_undo_changes_of_the_tree(scene(&demo, "savepoints").await).await;
    a_prepared_statement_follows_the_tree(scene(&demo, "plans").await).await;
    a_moved_row_is_not_updated_twice(scene(&demo, "moves").await).await;
    rights_are_those_of_the_named_table(scene(&demo, "rights").await).await;
    keys_that_bytes_cannot_compare_are_refused(&demo).await;
    a_look_up_asks_only_the_region_of_its_partition(&demo).await;
    a_moved_row_keeps_its_region(&demo).await;
    bounds_name_their_objects(&demo).await;
}

async fn a_new_bound_waits_for_writers(s: Scene) {
    run(&s.one, "begin; insert into t values (15, 0)").await;
    let create = "create table mid partition of t for values from (10) to (20)";
    tokio::join!(refused(&s.two, create, "23514", "default partition"), s.commit_when_waited_for());

    run(&s.one, "delete from t where id = 15; create table mid (v int, id int not null)").await;
    run(&s.one, "begin; insert into mid values (0, 25)").await;
    let attach = "alter table t attach partition mid for values from (10) to (20)";
    tokio::join!(refused(&s.two, attach, "23514", "mid"), s.commit_when_waited_for());

    run(&s.one, "update mid set id = 15").await;
    run(&s.two, attach).await;
    run(&s.watcher, "insert into t values (16, 1)").await;
    assert_eq!(rows(&s.one, PLACES).await, "low|1|0\nmid|15|0\nmid|16|1\nrest|100|0");
}

async fn savepoints_undo_changes_of_the_tree(s: Scene) {
    run(&s.one, "begin; savepoint a; create table mid partition of t for values from (10) to (20)").await;
    run(&s.one, "insert into t values (15, 0); alter table t detach partition low").await;
    assert_eq!(rows(&s.one, PLACES).await, "mid|15|0\nrest|100|0");
    run(&s.one, "rollback to a; insert into t values (15, 1); commit").await;
    assert_eq!(rows(&s.two, PLACES).await, "low|1|0\nrest|15|1\nrest|100|0");
}

async fn a_prepared_statement_follows_the_tree(s: Scene) {
    run(&s.two, "prepare put (int) as insert into t values ($1, 0) returning tableoid::regclass").await;
    run(&s.two, "prepare get (int) as select tableoid::regclass from t where id = $1").await;
    assert_eq!(rows(&s.two, "execute put (25)").await, "rest");
    assert_eq!(rows(&s.two, "execute get (1)").await, "low");

    run(&s.one, "create table mid partition of t for values from (10) to (20); drop table low").await;
    assert_eq!(rows(&s.two, "execute put (15)").await, "mid");
    assert_eq!(rows(&s.two, "execute get (15)").await, "mid");
    assert_eq!(rows(&s.two, "execute get (1)").await, "");

    assert!(rows(&s.two, "explain execute get (15)").await.contains("mid"));
    assert!(rows(&s.two, "explain analyze execute put (16)").await.contains("rows: 1"));
    assert_eq!(rows(&s.two, "execute get (16)").await, "mid");
    refused(&s.two, "explain execute lost", "26000", "lost").await;
}

async fn a_moved_row_is_not_updated_twice(s: Scene) {
    run(&s.one, "begin; update t set id = 50 where id = 1").await;
    let add = "begin isolation level read committed; update t set v = v + 1; commit";
    tokio::join!(run(&s.two, add), s.commit_when_waited_for());
    assert_eq!(rows(&s.one, PLACES).await, "rest|50|1\nrest|100|1");
}

async fn rights_are_those_of_the_named_table(s: Scene) {
    run(&s.one, "create role sorter; grant select, insert, update on t to sorter; set role sorter").await;
    run(&s.one, "insert into t values (2, 0); update t set id = 20 where id = 1").await;
    assert_eq!(rows(&s.one, PLACES).await, "low|2|0\nrest|20|0\nrest|100|0");
    for sql in ["table low", "insert into low values (3, 0)", "delete from t", "truncate t"] {
        refused(&s.one, sql, "42501", "permission denied").await;
    }

    run(&s.two, "alter table t enable row level security; create policy small on t using (id < 50)").await;
    assert_eq!(rows(&s.one, PLACES).await, "low|2|0\nrest|20|0");
    for sql in ["insert into t values (60, 0)", "update t set id = 60 where id = 2"] {
        refused(&s.one, sql, "42501", "row-level security").await;
    }
}

async fn keys_that_bytes_cannot_compare_are_refused(demo: &Demo) {
    run(&session(demo, 0, "app").await.0, "create database keys").await;
    let (client, _) = session(demo, 0, "keys").await;
    run(&client, "create type pair as (x int, y text)").await;
    refused(&client, "create table t (a pair) partition by hash (a)", "0A000", "HASH").await;
    refused(&client, "create table t (a int) partition by hash (a no_ops)", "42704", "\"hash\"").await;
    refused(&client, "select satisfies_hash_partition(0, 4, 0, null)", "22023", "OID 0").await;
    run(&client, "create table pairs (a pair) partition by list (a)").await;
    run(&client, "create table some_pairs partition of pairs for values in ('(1,a)')").await;
    refused(&client, "alter type pair drop attribute y, add attribute z text", "0A000", "partitioned by it")
        .await;
    run(&client, r#"create type word as (w text collate "und-x-icu")"#).await;
    refused(&client, "create table t (a word) partition by range (a)", "0A000", "under a collation").await;
    run(&client, "create type late as (n int); create table lates (a late) partition by range (a)").await;
    refused(
        &client,
        r#"alter type late add attribute w text collate "und-x-icu""#,
        "0A000",
        "under a collation",
    )
    .await;

    let folded =
        "create collation folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false)";
    run(&client, folded).await;
    run(&client, "create table t (a text) partition by list (a)").await;
    refused(&client, "create unique index on t (a collate folded)", "0A000", "partitioning columns").await;
}

async fn a_moved_row_keeps_its_region(demo: &Demo) {
    let database = r#"create database homes primary region "eu-west" regions "us-east""#;
    run(&session(demo, 0, "app").await.0, database).await;
    let (client, _) = session(demo, 0, "homes").await;
    let tables = "create table t (k int, id int) partition by list (k);
        create table one partition of t for values in (1) locality regional by row;
        create table two partition of t for values in (2) locality regional by row;
        insert into one (k, id, meridian_region) values (1, 1, 'eu-west'), (1, 2, 'us-east');
        update t set k = 2";
    for sql in tables.split(';') {
        run(&client, sql).await;
    }
    let homes = rows(&client, "select id, meridian_region from two order by id").await;
    assert_eq!(homes, "1|eu-west\n2|us-east");
}

async fn a_look_up_asks_only_the_region_of_its_partition(demo: &Demo) {
    let shop = r#"create database shop primary region "eu-west" regions "us-east""#;
    run(&session(demo, 0, "app").await.0, shop).await;
    let (client, _) = session(demo, 0, "shop").await;
    let tables = r#"create table t (land text, id int, primary key (land, id)) partition by list (land);
        create table eu partition of t for values in ('DE', 'FR');
        create table us partition of t for values in ('US') locality regional by table in "us-east";
        insert into t values ('DE', 1), ('US', 2), ('FR', 3);
        update t set land = 'US' where id = 3"#;
    for sql in tables.split(';') {
        run(&client, sql).await;
    }
    assert_eq!(rows(&client, "select id from us order by id").await, "2\n3");

    let get =
        client.prepare("explain analyze select * from t where land = $1 and id = 1").await.expect("a plan");
    let asks_us = async |land: &str| {
        let plan = client.query(&get, &[&land]).await.expect("its lines");
        let mut lines = plan.iter().map(|row| row.get::<_, &str>(0));
        let line = lines.find(|line| line.starts_with("regions: ")).expect("a line of regions");
        line.contains("us-east")
    };
    assert!(asks_us("US").await);
    assert!(!asks_us("DE").await);

    // The key of a moved partition still belongs to its parent's.
    run(&client, r#"alter table eu set locality regional by table in "us-east""#).await;
    assert_eq!(rows(&client, "select indisvalid from pg_index where indrelid = 't'::regclass").await, "t");
    run(&client, "create table later (land text, id int, foreign key (land, id) references t)").await;
}

/// The second router has not loaded the named objects before.
async fn bounds_name_their_objects(demo: &Demo) {
    let (client, other) = (session(demo, 0, "keys").await.0, session(demo, 1, "keys").await.0);
    run(&client, "create schema far; create table far.named (); create type far.mood as enum ()").await;
    for (ty, name) in [("regclass", "far.named"), ("regtype", "far.mood"), ("regnamespace", "far")] {
        let bound = format!("FOR VALUES IN ('{name}')");
        let parent = format!("create table by_{ty} (r {ty}) partition by list (r)");
        run(&client, &format!("{parent}; create table of_{ty} partition of by_{ty} {bound}")).await;

        for query in [
            format!("select pg_get_expr(relpartbound, oid) from pg_class where relname = 'of_{ty}'"),
            format!("show create table of_{ty}"),
        ] {
            let shown = rows(&other, &query).await;
            assert!(shown.contains(&bound), "{shown}");
        }
        run(&other, &format!("insert into by_{ty} values ('{name}')")).await;
    }
}
