//! Programs in scans: the cells filter and aggregate, little crosses a border, and the answers are those of the gateway alone.

use super::demo::Demo;
use super::policies::becomes;
use super::sql::{refused, rows, run, table};
use tokio_postgres::Client;
use workload::postgres::connect;

const ROWS: usize = 20_000;

#[tokio::test(flavor = "multi_thread")]
async fn cells_compute_what_the_gateway_would() {
    let demo = Demo::start_with(&["--split-bytes", "400000"]);
    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database shop primary region "eu-west" regions "us-east""#).await;
    let shop = |url: &str| url.replace("/app?", "/shop?");
    let near = connect(&shop(&demo.urls[0])).await.expect("a connection in eu-west");
    let far = connect(&shop(&demo.urls[1])).await.expect("a connection in us-east");

    fill(&near).await;
    answers_agree(&far).await;
    little_crosses_the_border(&near, &far).await;
    errors_are_those_of_the_rows_that_are_reached(&far).await;
    settings_travel_with_the_program(&far).await;
    own_writes_count(&far).await;
    a_limit_interrupts_no_flush(&far).await;
    rows_that_the_filter_dropped_were_read(&near, &far).await;
}

async fn fill(client: &Client) {
    let columns = "(id int primary key, kind int, price numeric(9, 2), code char(4), at timestamptz, mood mood, note text)";
    let values = format!(
        "select i, nullif(i % 17, 3), i % 1000 / 4.0, i % 5, timestamptz '2020-01-01Z' + i * interval '1 hour',
            (array['sad', 'ok', null])[i % 3 + 1]::mood, md5(i::text) from generate_series(1, {ROWS}) i"
    );
    run(client, "create type mood as enum ('sad', 'ok')").await;
    run(client, &format!("create table sales {columns}")).await;
    run(client, &format!("insert into sales {values}")).await;
    run(client, "create table kinds (kind int8 primary key, name text)").await;
    run(client, "insert into kinds select i, 'kind ' || i from generate_series(0, 16) i").await;

    run(client, "create table spread (id int primary key, kind int) locality regional by row").await;
    let region = "(case when i % 3 = 0 then 'eu-west' else 'us-east' end)::meridian_internal_region";
    let spread = format!("select i, i % 7, {region} from generate_series(1, 1000) i");
    run(client, &format!("insert into spread (id, kind, meridian_region) {spread}")).await;

    // Only a range that is in use splits.
    let ranges = "select count(*) from meridian_catalog.table_ranges where table_name = 'sales'";
    becomes(client, &format!("select ({ranges}) > 3, count(*) from sales"), &format!("t|{ROWS}")).await;
}

async fn answers_agree(client: &Client) {
    let queries = [
        "select count(*), count(kind), sum(price), avg(price), min(note), max(mood) from sales where {}",
        "select count(*), sum(kind), max(at) from sales where id < 0 and {}",
        "select code, mood, count(*) filter (where kind > 5), sum(price * kind) from sales where {} group by 1, 2 order by 1, 2",
        "select id, price, mood from sales where note like '%abc%' and {}",
        "select id from sales where {} order by price desc, kind nulls first, id limit 30",
        "select id from sales where id > 100 and kind = 4 and {} union all select 0",
        "select max(id) from (select id from sales where price < 1 and {} order by id desc limit 50) last",
        "select name, sum(price) from kinds k join sales s on s.kind = k.kind and {} where name like '%1' group by 1 order by 1",
        "select k.kind from kinds k where not exists (select from sales s where s.kind = k.kind and {}) order by 1",
        "select k.kind, count(id) from kinds k left join sales s on s.kind = k.kind and {} where k.kind < 5 group by 1 order by 1",
        "select count(*) from sales where price > (select avg(kind) from kinds) and {}",
        "select meridian_region, kind, sum(id) from spread where id > 10 and {} group by 1, 2 order by 1, 2",
        "select id, row_number() over () from (select id from spread where kind = 1 and {} order by id) ordered",
    ];
    for query in queries {
        // Only the gateway evaluates a volatile condition.
        let expected = table(client, &query.replace("{}", "random() + id * 0 >= 0")).await;
        assert!(!expected.is_empty(), "{query}");
        assert_eq!(table(client, &query.replace("{}", "true")).await, expected, "{query}");
    }
}

/// Bytes that a statement exchanges with eu-west.
async fn crossed(client: &Client, sql: &str) -> usize {
    let explained = rows(client, &format!("explain analyze {sql}")).await;
    let (_, abroad) = explained.split_once("eu-west (").unwrap_or_else(|| panic!("{explained}"));
    let bytes =
        |part: &str| part.split_once(" bytes ").map(|(count, _)| count.parse::<usize>().expect("a number"));
    abroad.split(", ").take(3).filter_map(bytes).sum()
}

async fn little_crosses_the_border(near: &Client, far: &Client) {
    let counted = crossed(far, "select count(*) from sales").await;
    let ranges = table(near, "show ranges from table sales").await.len();
    assert!(counted < 2_000 * ranges, "{counted} bytes for {ranges} ranges");

    let all = crossed(far, "select note from sales").await;
    assert!(all > 32 * ROWS, "{all} bytes");
    for sql in [
        "select note from sales where note like 'abc%'",
        "select note from sales order by note limit 3",
        "select kind, max(note) from sales group by kind",
    ] {
        let few = crossed(far, sql).await;
        assert!(few < all / 20, "{few} bytes for {sql}");
    }

    let joined =
        crossed(far, "select note from (values (5), (6)) wanted (kind) join sales using (kind)").await;
    assert!(joined < all / 4, "{joined} bytes, although the scan knows the join's keys");
}

async fn errors_are_those_of_the_rows_that_are_reached(client: &Client) {
    refused(client, "select sum(1 / (id - 15000)) from sales", "22012", "division by zero").await;
    refused(client, "select count(*) from sales where note::int > 0", "22P02", "\"c4ca4238a0b9").await;

    let stops_before = "select count(*) from (select from sales where 1 / (id - 9) < 1 limit 5) first";
    assert_eq!(rows(client, stops_before).await, "5");
    let guarded = "select count(*) from sales where case when id < 0 then 1 / (select 0) = id else true end";
    assert_eq!(rows(client, guarded).await, ROWS.to_string());
}

async fn settings_travel_with_the_program(client: &Client) {
    run(
        client,
        "begin; set local timezone = 'Asia/Tokyo'; set local datestyle = german; set local app.kind = 2",
    )
    .await;
    assert_eq!(
        rows(client, "select min(at::text) from sales where id + 0 = 1").await,
        "01.01.2020 10:00:00 JST"
    );
    assert_eq!(
        rows(
            client,
            "select min(id), count(*) > 1 from sales where kind::text = current_setting('app.kind')"
        )
        .await,
        "2|t"
    );
    run(client, "commit").await;
}

async fn own_writes_count(client: &Client) {
    let count = "select count(*) from sales where kind = 99";
    run(client, "begin; insert into sales (id, kind) values (-1, 99); savepoint one").await;
    run(client, "update sales set kind = 99 where id = 19000").await;
    assert_eq!(rows(client, count).await, "2");
    run(client, "rollback to one").await;
    assert_eq!(rows(client, count).await, "1");
    run(client, "rollback").await;
}

/// The near region has enough rows, and the scan of the far one must first flush, because it has too many writes to merge.
async fn a_limit_interrupts_no_flush(client: &Client) {
    run(client, "begin; update spread set kind = 99 where id % 3 = 0 and id <= 60").await;
    assert_eq!(rows(client, "select count(*) from (select from spread limit 200) first").await, "200");
    assert_eq!(rows(client, "select count(*) from spread where kind = 99").await, "20");
    run(client, "rollback").await;
}

/// Write skew: each sees no row of a kind, and makes one.
async fn rows_that_the_filter_dropped_were_read(one: &Client, other: &Client) {
    for client in [one, other] {
        run(client, "begin").await;
        assert_eq!(rows(client, "select count(*) from sales where kind = 77").await, "0");
    }
    run(one, "update sales set kind = 77 where id = 12000; commit").await;
    refused(other, "update sales set kind = 77 where id = 300; commit", "40001", "").await;
}
