//! ALTER COLUMN TYPE converts a table while sessions of other routers use it, and does all of that or nothing.

use super::demo::Demo;
use super::policies::becomes;
use super::sql::{refused, rows, run};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio_postgres::{Client, error::SqlState};
use workload::postgres::connect;

/// More rows than a statement converts itself, and than the job converts at once.
const MANY_ROWS: u32 = 5_100;

#[tokio::test(flavor = "multi_thread")]
async fn types_change_online_and_whole() {
    let demo = Demo::start();
    let here = connect(&demo.urls[0]).await.expect("a connection");
    let there = connect(&demo.urls[1]).await.expect("a connection to another router");

    no_write_is_lost_at_the_switch(&demo, &here).await;
    a_late_row_takes_the_whole_statement_back(&here).await;
    a_cancelled_job_leaves_the_table_as_it_was(&here, &there).await;
    writers_keep_every_shape_of_an_open_transaction_right(&here, &there).await;
    children_keep_their_parents(&here, &there).await;
    rows_stay_in_their_regions(&demo, &here).await;
    a_new_generated_column_is_computed_in_the_time_zone_of_the_session(&here).await;
}

async fn a_new_generated_column_is_computed_in_the_time_zone_of_the_session(client: &Client) {
    run(client, "set timezone = 'Asia/Tokyo'").await;
    run(client, "create table stays (arrival timestamptz, departure timestamptz)").await;
    run(client, "insert into stays values ('2020-02-01', '2020-03-01')").await;
    run(client, "alter table stays add span interval generated always as (age(departure, arrival)) stored")
        .await;
    assert_eq!(rows(client, "select span::text from stays").await, "1 mon");
    run(client, "alter table stays add same interval generated always as (age(stays.departure, stays.arrival)) stored").await;
    assert_eq!(rows(client, "select same::text from stays").await, "1 mon");

    // The row would violate the check in UTC.
    run(client, "alter table stays add constraint monthly check (age(departure, arrival) = '1 mon')").await;
    let findings = rows(client, "check table stays").await;
    assert!(findings.contains("time zone") && !findings.contains("violating"), "{findings}");
}

/// Increments one counter, and adds and removes rows, until told to stop. Returns how often it has.
async fn count_up(url: &str, first_id: u32, stop: &AtomicBool) -> u32 {
    let client = connect(url).await.expect("a writer's connection");
    let mut done = 0;
    while !stop.load(Ordering::Relaxed) {
        let id = first_id + 2 * done;
        let statements = [
            "update hits set n = n + 1 where id = 1".to_owned(),
            format!("insert into hits values ({id}, 0, {id}), ({id} + 1, 0, {id} + 1)"),
            format!("update hits set code = -code where id = {id}"),
            format!("delete from hits where code = {id} + 1"),
        ];
        for sql in statements {
            run(&client, &sql).await;
        }
        done += 1;
    }
    done
}

async fn no_write_is_lost_at_the_switch(demo: &Demo, here: &Client) {
    run(here, "create table hits (id int primary key, n int, code int unique); create index on hits (n)")
        .await;
    run(here, "insert into hits select g, 0, g from generate_series(1, 100) g").await;
    // Rows that come during a change are younger than its `now()`.
    run(here, "alter table hits add seen timestamptz default now(), add check (n > 0 or seen <= now())")
        .await;

    let stop = AtomicBool::new(false);
    let change = async {
        for ty in ["bigint", "numeric", "int"] {
            let keys = format!("alter table hits alter id type {ty}, alter code type {ty}");
            run(
                here,
                &format!("begin; {keys}; alter table hits alter n type {ty} using n + 1000000; commit"),
            )
            .await;
        }
        stop.store(true, Ordering::Relaxed);
    };
    let (near, far, ()) = tokio::join!(
        count_up(&demo.urls[0], 1_000_000, &stop),
        count_up(&demo.urls[2], 2_000_000, &stop),
        change
    );

    let done = near + far;
    assert_eq!(rows(here, "select n from hits where id = 1").await, (3_000_000 + done).to_string());
    for (by_index, count) in
        [("id > 0", 100 + done), ("n >= 0", 100 + done), ("code < 0", done), ("code > 0", 100)]
    {
        assert_eq!(
            rows(here, &format!("select count(*) from hits where {by_index}")).await,
            count.to_string()
        );
    }
}

async fn a_late_row_takes_the_whole_statement_back(here: &Client) {
    run(here, "create table late (id int primary key, v text, extra serial)").await;
    run(here, &format!("insert into late select g, g, 0 from generate_series(1, {MANY_ROWS}) g")).await;
    run(here, &format!("update late set v = 'x' where id = {MANY_ROWS}")).await;
    let before = rows(here, "show create table late").await;

    refused(here, "alter table late drop extra, alter v type int using v::int", "22P02", "\"x\"").await;
    let folded = format!("alter table late alter id type bigint using id % ({MANY_ROWS} - 1)");
    refused(here, &folded, "23505", "late_pkey").await;
    refused(
        here,
        "delete from late where id = 1; alter table late alter v type int using v::int",
        "22P02",
        "\"x\"",
    )
    .await;

    assert_eq!(rows(here, "show create table late").await, before);
    assert_eq!(rows(here, "select count(*) from late").await, MANY_ROWS.to_string());
    assert_eq!(rows(here, "insert into late values (0, 'y') returning extra").await, "1");
}

/// Runs a statement whose job is paused before its switch, and returns the job's id.
async fn paused(here: &Client, there: &Client, sql: &str) -> String {
    // An open transaction holds the job up.
    run(there, "begin; delete from kept where id = 0").await;
    let pause = async {
        let running = "from meridian_catalog.jobs where state = 'running'";
        becomes(there, &format!("select count(*) {running}"), "1").await;
        let id = rows(there, &format!("select id {running}")).await;
        run(there, &format!("pause job {id}")).await;
        run(there, "rollback").await;
        id
    };
    tokio::join!(refused(here, sql, "55000", "is paused"), pause).1
}

async fn a_cancelled_job_leaves_the_table_as_it_was(here: &Client, there: &Client) {
    run(here, "create table kept (id int primary key, v text); insert into kept values (1, '01')").await;
    run(here, &format!("insert into kept select g, g from generate_series(3, {MANY_ROWS}) g")).await;
    let job = paused(here, there, "alter table kept alter v type int using v::int").await;
    refused(here, "create index on kept (v)", "55006", "paused").await;

    run(here, &format!("cancel job {job}")).await;
    becomes(here, &format!("select state from meridian_catalog.jobs where id = {job}"), "cancelled").await;
    run(there, "insert into kept values (2, 'two')").await;
    assert_eq!(rows(here, "select v from kept where id < 3 order by id").await, "01\ntwo");
}

async fn writers_keep_every_shape_of_an_open_transaction_right(here: &Client, there: &Client) {
    run(
        here,
        "create table shapes (id int primary key, v text); insert into shapes values (1, '1'), (2, '2')",
    )
    .await;
    run(here, "begin; alter table shapes add step int default 10").await;
    run(here, "alter table shapes alter v type int using v::int + step; create unique index on shapes (v)")
        .await;
    run(here, "savepoint wide; alter table shapes alter v type smallint").await;

    run(there, "insert into shapes values (3, '3'); delete from shapes where id = 1").await;
    refused(there, "insert into shapes values (4, '03')", "23505", "shapes_v_idx").await;
    refused(there, "insert into shapes values (4, '40000')", "22003", "smallint").await;

    run(here, "rollback to wide; alter table shapes alter id type bigint").await;
    run(there, "insert into shapes values (4, '40000'); update shapes set v = '1' where id = 2").await;
    run(here, "insert into shapes values (5000000000, 12); commit").await;
    let by_index = "select id, v from shapes where v > 0 order by v";
    assert_eq!(rows(there, by_index).await, "2|11\n5000000000|12\n3|13\n4|40010");
}

async fn children_keep_their_parents(here: &Client, there: &Client) {
    run(here, "create table parent (id int primary key); create table child (p int references parent on delete cascade)").await;

    let stop = AtomicBool::new(false);
    let write = async {
        let mut id = 0;
        while !stop.load(Ordering::Relaxed) {
            id += 1;
            run(there, &format!("insert into parent values ({id}), (-{id})")).await;
            run(there, &format!("insert into child values ({id}), (-{id})")).await;
            run(there, &format!("delete from parent where id = -{id}")).await;
        }
        id
    };
    let change = async {
        run(here, "alter table child alter p type bigint").await;
        run(here, "alter table parent alter id type bigint using id + 0").await;
        stop.store(true, Ordering::Relaxed);
    };
    let (kept, ()) = tokio::join!(write, change);

    let counts = "select count(*), count(id) from child left join parent on id = p";
    assert_eq!(rows(here, counts).await, format!("{kept}|{kept}"));
}

async fn rows_stay_in_their_regions(demo: &Demo, root: &Client) {
    for (name, placement, key) in [("open", "default", "id"), ("shut", "restricted", "meridian_region, id")] {
        let regions = r#"primary region "eu-west" regions "eu-west", "us-east""#;
        run(root, &format!("create database {name} {regions} placement {placement}")).await;
        let url = |at: usize| demo.urls[at].replace("/app?", &format!("/{name}?"));
        let (here, there) =
            (connect(&url(0)).await.expect("eu-west"), connect(&url(1)).await.expect("us-east"));
        run(&here, &format!("create table t (id int, v text, primary key ({key})) locality regional by row"))
            .await;
        run(&here, "insert into t values (1, '10')").await;
        run(&there, "insert into t values (2, 'secret')").await;

        let change = "alter table t alter id type bigint, alter v type int using v::int";
        let error = here.batch_execute(change).await.expect_err("a row of us-east is no number");
        assert_eq!(error.code(), Some(&SqlState::INVALID_TEXT_REPRESENTATION));
        assert_eq!(format!("{error:?}").contains("secret"), placement == "default", "{error:?}");
        if placement == "default" {
            refused(&here, "alter table t alter id type int using 0", "23505", "t_pkey").await;
        }
        refused(&here, "alter table t alter meridian_region type text", "0A000", "where rows").await;
        for row in ["to_jsonb(t)", "row(t.*)", "current_user || t::text"] {
            refused(&here, &format!("alter table t alter v type text using {row}"), "0A000", "whole row")
                .await;
        }

        run(&there, "update t set v = '20' where id = 2").await;
        run(&here, change).await;
        assert_eq!(
            rows(&here, "select meridian_region, id + v from t order by id").await,
            "eu-west|11\nus-east|22"
        );

        // Rows move with their transaction, or not at all.
        let before = rows(&here, "show create table t").await;
        let moved = "alter table t alter v type bigint; alter table t set locality regional by table";
        refused(&here, &format!("{moved}; alter table t add check (v < 20)"), "23514", "t_v_check").await;
        assert_eq!(rows(&here, "show create table t").await, before);
        run(&here, &format!("{moved}; update t set v = v + 1; alter table t set locality regional by row"))
            .await;
        assert_eq!(rows(&there, "select v from t where meridian_region = 'us-east'").await, "21");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_type_change_outlives_its_router() {
    let data = tempfile::tempdir().expect("a temporary directory");
    let demo = Demo::open(data.path(), &[], Stdio::inherit());
    let here = connect(&demo.urls[0]).await.expect("a connection");
    let there = connect(&demo.urls[1]).await.expect("a connection to another router");
    run(&here, "create table t (id int primary key, v int unique)").await;
    run(&here, &format!("insert into t select g, g from generate_series(1, {MANY_ROWS}) g")).await;

    // A value that only the old type holds is refused from the stage on in which the job converts the rows.
    let converts = async {
        while there.batch_execute("begin; insert into t values (0, 40000); rollback").await.is_ok() {}
        drop(demo);
    };
    drop(tokio::join!(here.batch_execute("alter table t alter v type smallint using v + 1"), converts));

    let demo = Demo::open(data.path(), &[], Stdio::inherit());
    let client = connect(&demo.url).await.expect("a connection after the restart");
    becomes(&client, "select state from meridian_catalog.jobs", "succeeded").await;
    let converted = "select pg_typeof(v), count(*) from t where v = id + 1 group by 1";
    assert_eq!(rows(&client, converted).await, format!("smallint|{MANY_ROWS}"));
}
