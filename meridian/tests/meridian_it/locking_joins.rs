//! UPDATE, DELETE and MERGE lock the rows that a lookup join finds in batches, with the results of one scan for each row.

use crate::demo::Demo;
use crate::monitoring::total;
use crate::scene::Scene;
use crate::sql::{refused, requests, rows, run};
use tokio_postgres::Client;

const BY_LOOKUPS: &str = "set enable_hashjoin = off; set enable_mergejoin = off; set enable_seqscan = off";
const REGIONS: &str = r#"primary region "eu-west" regions "us-east", "ap-south""#;
const COLUMNS: &str = "id int, part int default 0, code int, v int default 0, body text";
/// The odd numbers up to 1,200, of which half have a row.
const SOURCE: &str = "generate_series(1, 1200, 2) s (n)";
const DIGEST: &str = "select count(*), sum(v), sum(id::int8 * v), sum(length(body)) from t";

/// Each has the keys of `t`, and the column by which the join finds its rows.
const ACCESSES: [(&str, &str, &str); 4] = [
    ("by_key", "primary key (id)", "id"),
    ("by_prefix", "primary key (id, part)", "id"),
    ("by_unique", "primary key (id), unique (code)", "code"),
    ("by_index", "primary key (id)", "code"),
];

/// `#` stands for the join's key.
const WRITES: [&str; 6] = [
    "update t set v = v + n from SOURCE where # = n",
    "update t set v = v + 1 from SOURCE where # = n and t.id % 3 = 0",
    "update t set v = 1 from SOURCE, (values (1), (2)) twice (m) where # = n + 0 * m",
    "update t set v = n from SOURCE where # = n and t.v <> n % 2",
    "delete from t using SOURCE where # = n and t.v = 0",
    "merge into t using SOURCE on # = n when matched and n % 5 = 0 then delete when matched then update set v = n
        when not matched then insert (id, code, v) values (n, n, 1)",
];

#[tokio::test(flavor = "multi_thread")]
async fn writes_in_one_region_lock_in_batches() {
    check_all_accesses("", "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_in_several_regions_lock_in_batches() {
    check_all_accesses(REGIONS, "locality regional by row").await;
}

async fn check_all_accesses(options: &str, locality: &str) {
    let demo = Demo::start();
    let scene = Scene::new(&demo, "shop", options, "select").await;
    for (schema, keys, column) in ACCESSES {
        run(&scene.one, &format!("create schema {schema}")).await;
        for client in [&scene.one, &scene.two, &scene.watcher] {
            run(client, &format!("set search_path = {schema}")).await;
        }
        run(&scene.one, &format!("create table t ({COLUMNS}, {keys}) {locality}")).await;
        if schema == "by_index" {
            run(&scene.one, "create index on t (code)").await;
        }
        // Each router inserts into its own region. Some values are large enough to be stored apart.
        for (rest, client) in [&scene.one, &scene.two, &scene.watcher].into_iter().enumerate() {
            let body = "case when i % 50 = 1 then repeat(md5(i::text), 300) end";
            let own = format!("select i, i, {body} from generate_series(1, 600) i where i % 3 = {rest}");
            run(client, &format!("insert into t (id, code, body) {own}")).await;
        }

        results_are_those_of_a_hash_join(&scene.one, column).await;
        run(&scene.two, BY_LOOKUPS).await;
        only_changed_rows_are_locked(&scene, column).await;
        a_waiting_write_sees_the_newest_rows(&scene, column).await;
        if column == "id" {
            a_newer_version_does_not_restart_the_statement(&demo, &scene).await;
        }
        conditions_may_call_routines(&scene.two, column).await;
    }
}

async fn conditions_may_call_routines(client: &Client, column: &str) {
    run(client, "create function is_low(n int) returns bool stable language plpgsql as 'begin return exists (select where n < 200); end'").await;
    let condition = format!("t.{column} = n and is_low(t.id)");
    let update = format!(
        "with new as (update t set v = 0 from {SOURCE} where {condition} returning 1) select count(*) from new"
    );
    assert_eq!(rows(client, &update).await, "100");
    assert_eq!(rows(client, &format!("select count(*) from {SOURCE}, t where {condition}")).await, "100");
}

async fn results_are_those_of_a_hash_join(client: &Client, column: &str) {
    for write in WRITES {
        let by = |key: &str| write.replace("SOURCE", SOURCE).replace('#', key);
        run(client, &format!("begin; {}", by(&format!("t.{column} + 0")))).await;
        let expected = rows(client, DIGEST).await;
        run(client, &format!("rollback; begin; {BY_LOOKUPS}")).await;

        let sql = by(&format!("t.{column}"));
        let plan = rows(client, &format!("explain analyze {sql}")).await;
        assert_eq!(rows(client, DIGEST).await, expected, "{sql}");
        run(client, "rollback").await;

        // Conditions on pairs take a scan for each row, unless the key is unique.
        assert!(plan.contains("Lookup"), "{plan}");
        let is_unique = plan.contains("t_code_key") || rows(client, "show search_path").await == "by_key";
        assert!(requests(&plan) < 200 || write.contains("<>") && !is_unique, "{sql}\n{plan}");
    }
}

async fn only_changed_rows_are_locked(scene: &Scene, column: &str) {
    let lock = |id: u32| format!("select from t where id = {id} for share nowait");
    run(
        &scene.two,
        &format!("begin; merge into t using {SOURCE} on t.{column} = n when matched and n = 401 then delete"),
    )
    .await;
    refused(&scene.one, &lock(401), "55P03", "lock").await;
    run(&scene.one, &lock(402)).await;
    run(&scene.one, &lock(403)).await;
    run(&scene.two, "rollback").await;

    // A locking clause is not batched, because its LIMIT must keep it from the later rows.
    let first = format!("select from {SOURCE} join t on t.{column} = n limit 20 for update of t");
    run(&scene.two, &format!("begin; {first}")).await;
    run(&scene.one, &lock(101)).await;
    run(&scene.two, "rollback").await;
}

async fn a_waiting_write_sees_the_newest_rows(scene: &Scene, column: &str) {
    for filter in ["", "and t.v < 1000"] {
        run(&scene.one, "update t set v = 0").await;
        let (changed, moved, deleted) = if filter.is_empty() { (301, 303, 305) } else { (311, 313, 315) };
        let changes = format!(
            "begin; update t set v = 100 where id = {changed}; update t set v = 1000 where id = 501;
             update t set {column} = -{column} where id = {moved}; delete from t where id = {deleted}"
        );
        run(&scene.one, &changes).await;
        let write = format!(
            "begin isolation level read committed; update t set v = v + 1 from {SOURCE} where t.{column} = n {filter}; commit"
        );
        tokio::join!(run(&scene.two, &write), scene.commit_when_waited_for());

        let values = format!(
            "select v from t where abs(id) in ({changed}, {moved}, {deleted}, 501, 599) order by abs(id)"
        );
        let expected = if filter.is_empty() { "101\n0\n1001\n1" } else { "101\n0\n1000\n1" };
        assert_eq!(rows(&scene.watcher, &values).await, expected, "{column} {filter}");
    }
}

async fn a_newer_version_does_not_restart_the_statement(demo: &Demo, scene: &Scene) {
    run(&scene.one, "begin; update t set v = 100 where id = 501").await;
    let retries_before = retries(demo);
    let write = format!(
        "begin isolation level read committed; update t set v = v + 1 from {SOURCE} where t.id = n; commit"
    );
    tokio::join!(run(&scene.two, &write), scene.commit_when_waited_for());
    assert_eq!(retries(demo), retries_before);
    assert_eq!(rows(&scene.watcher, "select v from t where id = 501").await, "101");
}

fn retries(demo: &Demo) -> u64 {
    total(demo, "meridian_sql_retries_total")
}
