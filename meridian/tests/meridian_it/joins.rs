//! Joins over stored rows: look-ups in batches, the memory of a query, and what EXPLAIN ANALYZE says of each operator.

use super::demo::Demo;
use super::sql::{refused, requests, rows, run};
use std::process::Stdio;
use tokio_postgres::Client;
use workload::postgres::connect;

const LOOK_UP: &str = "set enable_hashjoin = off; set enable_mergejoin = off";
const AS_PLANNED: &str = "reset enable_hashjoin; reset enable_mergejoin";
/// Small joins would otherwise run in the compiled executor.
const IN_DATAFUSION: &str = "set meridian_test.operator_rows = 0";

async fn connect_to(url: &str, database: &str) -> Client {
    connect(&url.replace("/app?", &format!("/{database}?"))).await.expect("a connection")
}

/// The line of a plan that has `text`.
fn line<'a>(plan: &'a str, text: &str) -> &'a str {
    plan.lines().find(|line| line.contains(text)).unwrap_or_else(|| panic!("no {text:?} in\n{plan}"))
}

/// Joins of all kinds of `probes l` with `table r` give the same by look-ups of `column` as by a key that no index has.
async fn look_ups_agree(client: &Client, table: &str, column: &str, more: &str) {
    let queries = |key: &str| {
        let (on, sums) = (format!("{key} = l.k {more}"), "count(*), sum(l.id)");
        let pairs = format!("select {sums}, count(r.v), sum(l.id::int8 * r.v) from probes l");
        [
            format!("{pairs} join {table} r on {on} where l.tag = 1"),
            format!("{pairs} left join {table} r on {on} where l.tag = 1"),
            format!(
                "select {sums} from probes l where l.tag = 1 and exists (select from {table} r where {on})"
            ),
            format!(
                "select {sums} from probes l where l.tag = 1 and not exists (select from {table} r where {on})"
            ),
        ]
    };
    for (by_index, plain) in queries(&format!("r.{column}")).iter().zip(queries(&format!("r.{column} + 0"))) {
        let expected = rows(client, &plain).await;
        run(client, LOOK_UP).await;
        line(&rows(client, &format!("explain {by_index}")).await, "Lookup");
        assert_eq!(rows(client, by_index).await, expected, "{by_index}");
        run(client, AS_PLANNED).await;
    }
}

/// Keys repeat, are NULL or have no match.
const PROBES: &str = "create table probes (id int primary key, k int, tag int);
    insert into probes select i, case when i % 11 > 0 then i * 7 % 500 end, 1 from generate_series(1, 1300) i";

#[tokio::test(flavor = "multi_thread")]
async fn lots_of_look_ups_keep_their_order_when_one_is_cut_short() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(
        &client,
        "create table lines (k int, n int, filler text, primary key (k, n)); begin;
         insert into lines select i, 0, '' from generate_series(1, 12000, 2) i;
         insert into lines select i, 1, repeat('x', 4000) from generate_series(9500, 9800) i",
    )
    .await;

    // The long rows lie in one lot, and exceed its share of the memory.
    let query = "select i, n, length(filler) from generate_series(1, 12000) i left join lines on k = i";
    let expected = rows(&client, &format!("{} order by 1, 2", query.replace("on k", "on k + 0"))).await;
    run(&client, &format!("{LOOK_UP}; set meridian.query_memory = '32MB'")).await;
    line(&rows(&client, &format!("explain {query}")).await, "Lookup");
    assert!(rows(&client, query).await == expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn look_ups_in_batches_find_what_single_ones_find() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, PROBES).await;
    run(&client, IN_DATAFUSION).await;
    run(
        &client,
        "create table items (id int primary key, k int, v int); create index on items (k);
         insert into items select i, nullif(i % 400, 3), i % 97 from generate_series(1, 900) i where i % 5 > 0;
         create table lines (k int, n int, v int, primary key (k, n));
         insert into lines select i % 300, i, i % 89 from generate_series(1, 900) i;
         insert into lines select 7, i, i % 83 from generate_series(1001, 5200) i",
    )
    .await;

    for (table, column) in [("items", "id"), ("items", "k"), ("lines", "k")] {
        for more in ["", "and r.v > 40", "and r.v = l.id % 80", "and r.v < l.id % 9"] {
            look_ups_agree(&client, table, column, more).await;
        }
    }

    // Blocks that do not fit are cut short, and own writes are seen.
    run(&client, "begin; set local meridian.query_memory = '1MB'").await;
    run(&client, "insert into lines select 14, i, 1 from generate_series(6000, 6900) i; delete from items where id < 50").await;
    look_ups_agree(&client, "lines", "k", "").await;
    look_ups_agree(&client, "items", "id", "").await;
    run(&client, "rollback").await;

    a_block_is_one_request(&client).await;
    locked_rows_stay_locked(&client, &connect(&demo.url).await.expect("a connection")).await;
}

async fn a_block_is_one_request(client: &Client) {
    run(client, LOOK_UP).await;
    let join = "select l.id, r.v from probes l left join items r on r.id = l.k where l.tag = 1";
    let plan = rows(client, &format!("explain (analyze, timing off) {join}")).await;
    assert!(line(&plan, "Lookup").ends_with("(actual rows=1300 loops=1)"), "{plan}");
    assert!(line(&plan, " on items").ends_with("loops=1300)"), "{plan}");
    assert!(requests(&plan) < 20, "{plan}");

    let plan = rows(client, &format!("explain analyze {join} limit 3")).await;
    assert!(line(&plan, " on items").ends_with("loops=16)") && plan.contains("(actual time="), "{plan}");
}

async fn locked_rows_stay_locked(client: &Client, other: &Client) {
    let join = "select r.id from probes l join items r on r.id = l.k where l.id = 2 for update of r";
    run(client, "begin").await;
    assert_eq!(rows(client, join).await, "14");
    refused(other, "select from items where id = 14 for update nowait", "55P03", "lock").await;
    run(client, "rollback").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn look_ups_ask_the_nearest_region_first() {
    let demo = Demo::start();
    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database shop primary region "eu-west" regions "us-east", "ap-south""#).await;
    let client = connect_to(&demo.url, "shop").await;
    run(&client, PROBES).await;
    run(&client, "create table items (id int primary key, k int, v int) locality regional by row").await;
    run(&client, "create index on items (k)").await;
    for (region, rest) in [("eu-west", 0), ("us-east", 1), ("ap-south", 2)] {
        let items = format!(
            "select i, i % 50, i % 97, '{region}' from generate_series(0, 399) i where i % 3 = {rest}"
        );
        run(&client, &format!("insert into items (id, k, v, meridian_region) {items}")).await;
    }
    look_ups_agree(&client, "items", "id", "").await;
    look_ups_agree(&client, "items", "k", "and r.v > 40").await;

    run(&client, LOOK_UP).await;
    let join = "explain analyze select r.v from probes l left join items r on r.id = l.k where l.tag = 1 and l.k < 400";
    let near = rows(&client, &format!("{join} and l.k % 3 = 0")).await;
    assert!(near.contains("Lookup") && !line(&near, "regions: ").contains("us-east"), "{near}");
    assert!(line(&rows(&client, join).await, "regions: ").contains("us-east"));
}

/// Rows of 1 kB, which the join has to carry on both sides.
fn wide_join(table: &str, condition: &str) -> String {
    format!(
        "select count(*) from {table} a join {table} b on a.n + 0 = b.n + 0 and a.pad <= b.pad where {condition}"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_spills_where_its_rows_may_be_stored() {
    let data = tempfile::tempdir().expect("a directory");
    let spill = |region: &str| data.path().join(region).join("spill");
    drop(Demo::open(data.path(), &[], Stdio::inherit()));
    let left_over = spill("eu-west").join("datafusion-left-over");
    std::fs::create_dir_all(&left_over).expect("a directory");
    let demo = Demo::open(data.path(), &[], Stdio::inherit());
    assert!(!left_over.exists());

    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let (here, there) = (connect_to(&demo.urls[0], "vault").await, connect_to(&demo.urls[1], "vault").await);
    run(&here, "create table wide (id uuid primary key default gen_random_uuid(), n int, pad text) locality regional by row").await;
    run(&here, "insert into wide (n, pad) select i, repeat('x', 1000) from generate_series(1, 2500) i").await;
    assert_eq!(rows(&there, "show meridian.query_memory").await, "256MB");
    assert_eq!(rows(&there, &wide_join("wide", "true")).await, "2500");

    for client in [&here, &there] {
        run(client, "set meridian.query_memory = '1MB'").await;
    }
    let at_home = wide_join("wide", "a.meridian_region = 'eu-west' and b.meridian_region = 'eu-west'");
    assert_eq!(rows(&here, &at_home).await, "2500");
    line(&rows(&here, &format!("explain analyze {at_home}")).await, "Disk Usage: ");

    assert_eq!(rows(&there, &at_home).await, "2500", "a fragment joins them in their region");
    run(&there, "set meridian.fragments = off").await;
    let abroad = r#"rows of table "wide" must not be written to a disk in region "us-east""#;
    refused(&there, &at_home, "53200", abroad).await;
    refused(&there, "select n, pad from wide order by pad, n", "53200", abroad).await;
    assert!(!spill("us-east").exists());

    let held =
        "with w as materialized (select pad from wide) select count(*) from w a, w b where a.pad < b.pad";
    refused(&here, held, "53200", "1048576 bytes of memory (meridian.query_memory)").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_million_rows_join_a_million_in_64_megabytes() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, "set meridian.query_memory = '64MB'; set enable_mergejoin = off").await;
    let side = "(select n, repeat('x', 64) as pad from generate_series(1, 1000000) n limit 1000000)";
    let join = format!("select max(a.pad), max(b.pad) from {side} a join {side} b on a.n = b.n");
    let plan = rows(&client, &format!("explain (analyze, timing off) {join}")).await;

    assert!(line(&plan, "Hash Join").ends_with("(actual rows=1000000 loops=1)"), "{plan}");
    let kilobytes = |name: &str| {
        let values = plan.lines().filter_map(|line| line.trim().strip_prefix(name)?.strip_suffix(" kB"));
        values.map(|value| value.parse::<u64>().expect("a number")).sum::<u64>()
    };
    assert!(kilobytes("Peak Memory Usage: ") <= 64 << 10 && kilobytes("Disk Usage: ") > 128 << 10, "{plan}");
}

#[tokio::test(flavor = "multi_thread")]
async fn merges_and_searches_find_what_a_nested_loop_finds() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(&client, IN_DATAFUSION).await;
    run(
        &client,
        "create table spans (id int primary key, n int8, d date, a timestamp, b timestamp, t char(4));
         insert into spans select i, nullif(i * 7 % 60, 3), date '2020-01-01' + nullif(i % 50, 4),
             timestamp '2020-01-01' + nullif(i * 13 % 97, 5) * interval '12 hours',
             timestamp '2020-01-01' + nullif(i * 13 % 97 + i % 7 - 2, 6) * interval '12 hours', (i % 23)::text
         from generate_series(1, 120) i;
         insert into spans values (0, 0, 'infinity', '-infinity', 'infinity', '1 ');
         set enable_hashjoin = off; set enable_nestloop = off",
    )
    .await;

    for (strategy, on) in [
        ("Merge", "l.id = r.id and l.n < r.id"),
        ("Merge", "l.n = r.id"),
        ("Merge", "l.t = r.t and l.d = r.d"),
        ("Interval", "l.id between r.n - 1 and r.n + 1"),
        ("Interval", "l.d >= r.a and l.d < r.b"),
        ("Interval", "l.a < r.b and r.a < l.b and l.id <> r.id"),
        ("Interval", "(l.a, l.b) overlaps (r.a, r.b)"),
    ] {
        let queries = |on: &str| {
            let (left, pairs) =
                ("select count(*), sum(l.id) from spans l", "select count(*), sum(l.id * r.id) from spans l");
            [
                format!("{pairs} join spans r on {on}"),
                format!("{pairs} left join spans r on {on}"),
                format!("{left} where not exists (select from spans r where {on})"),
            ]
        };
        for (query, nested) in queries(on).iter().zip(queries(&format!("coalesce({on}, false)"))) {
            line(&rows(&client, &format!("explain {query}")).await, strategy);
            assert_eq!(rows(&client, query).await, rows(&client, &nested).await, "{query}");
        }
    }
}
