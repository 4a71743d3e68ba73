//! Joins and aggregates over the rows of another region run there, and the client notices nothing but what crosses.

use super::demo::Demo;
use super::sql::{refused, rows, run};
use std::time::Duration;
use tokio_postgres::Client;
use workload::postgres::connect;

const TABLES: &str = r#"
    create type tier as enum ('low', 'high');
    create table customers (id int primary key, name text, tier tier, nation int) locality regional by table in "us-east";
    create table orders (id int primary key, customer int, price numeric(10, 2), day date) locality regional by table in "us-east";
    create index on orders (customer);
    create table nations (id int primary key, name text) locality global;
    create table visits (id int, customer int) locality regional by row;
    create table totals (n bigint);
    insert into nations values (0, 'a'), (1, 'b'), (2, 'c');
    insert into customers select i, 'name ' || i, (array['low', 'high'])[1 + i % 2]::tier, i % 3 from generate_series(1, 100) i;
    insert into orders select i, nullif(i % 90, 0), i * 1.25, date '2020-01-01' + i % 50 from generate_series(1, 2000) i;
    insert into visits (meridian_region, id, customer)
        select (array['eu-west', 'us-east'])[1 + i % 2]::meridian_internal_region, i, i % 7 from generate_series(1, 40) i"#;
const JOIN: &str = "from orders o join customers c on c.id = o.customer";
const COUNT: &str = "select count(*) from orders o join customers c on c.id = o.customer";
/// More than the cells of a region run at once, and than the process has threads for queries.
const CANCELLED: usize = 17;
/// A look-up whose cache has run out may go to the same region as a fragment.
const MEASUREMENTS_MAX: usize = 3;
const ASK_AGAIN: Duration = Duration::from_millis(20);
const WAIT_MAX: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
async fn fragments_run_in_the_region_of_their_rows() {
    let demo = Demo::start();
    let regions = r#"primary region "eu-west" regions "us-east", "ap-south" placement restricted"#;
    run(&connect(&demo.url).await.unwrap(), &format!("create database shop {regions}")).await;
    let open = async |n: usize| connect(&demo.urls[n].replace("/app?", "/shop?")).await.unwrap();
    let (eu, us, ap) = (open(0).await, open(1).await, open(2).await);
    run(&us, TABLES).await;

    results_are_those_of_the_gateway(&eu).await;
    only_the_result_crosses(&eu, &us).await;
    what_a_fragment_reads_is_counted(&eu).await;
    a_fragment_sees_what_its_statement_sees(&eu).await;
    a_write_skew_aborts(&eu, &ap).await;
    the_gateway_takes_over(&eu).await;
    a_cancelled_query_frees_its_place(&eu, &us).await;
    a_policy_is_obeyed(&eu, &us).await;
}

/// Requests to us-east, and the bytes and rows that came back.
async fn crossed(client: &Client, sql: &str) -> (usize, usize, usize) {
    let plan = rows(client, &format!("explain analyze {sql}")).await;
    let line = plan.lines().find(|line| line.starts_with("regions: ")).expect("a line of regions");
    let (_, told) = line.split_once("us-east (").unwrap_or_else(|| panic!("{sql}: {line}"));
    let numbers: Vec<usize> = told.split(' ').filter_map(|word| word.parse().ok()).collect();
    (numbers[0], numbers[2], numbers[3])
}

async fn what_a_fragment_reads_is_counted(eu: &Client) {
    let join = "select count(*) from orders o join customers c on c.nation + 1 = o.price";
    let plan = rows(eu, &format!("explain analyze {join}")).await;
    assert!(plan.contains("In Cells: "), "{plan}");
    assert!(plan.contains("read: 2000 rows of orders, 100 rows of customers\n"), "{plan}");
}

async fn planned_fragments(client: &Client, sql: &str) -> usize {
    rows(client, &format!("explain (distsql) {sql}")).await.matches("Crosses: from us-east").count()
}

/// The query has so many fragments, and asks us-east for nothing else.
async fn runs_in_fragments(client: &Client, sql: &str, fragments: usize) {
    assert_eq!(planned_fragments(client, sql).await, fragments, "{sql}");
    let mut requests = 0;
    for _ in 0..MEASUREMENTS_MAX {
        requests = crossed(client, sql).await.0;
        if requests == fragments {
            return;
        }
    }
    panic!("{sql} makes {requests} requests");
}

async fn without_fragments(client: &Client, sql: &str) -> String {
    rows(client, &format!("begin; set local meridian.fragments = off; {sql}; commit")).await
}

async fn results_are_those_of_the_gateway(eu: &Client) {
    run(eu, "set datestyle = german").await;
    for (fragments, sql) in [
        (1, format!("select c.tier, sum(price), avg(price), max(day::text) {JOIN} group by 1 order by 1")),
        (1, format!("select n.name, count(*) {JOIN} join nations n on n.id = c.nation group by rollup (1) order by 1")),
        (1, format!("select o.id, c.name, current_user {JOIN} where day < now() order by price desc limit 5 offset 2")),
        (1, format!("select c.name, o.day {JOIN} where o.id = 7")),
        (2, format!("{COUNT} where price > (select avg(price) {JOIN} where tier = 'high')")),
        (1, "select count(*), count(o.id) from customers c left join orders o on o.customer = c.id".into()),
        (1, "select count(*) from customers where id not in (select customer from orders where id < 80)".into()),
        (1, "select array_agg(distinct customer order by customer) from orders where id % 100 = 0".into()),
        (1, "select sum(r), sum(s) from (select rank() over w r, sum(price) over (w rows 2 preceding) s from orders
            window w as (partition by customer order by day, id)) x".into()),
        (1, "select sum((select price from orders where customer = c.id order by day, id limit 1)) from customers c".into()),
        (1, "with t as (select customer, sum(price) s from orders group by 1) select count(*) from t a join t b on a.s < b.s".into()),
        (1, "select count(*) from (select id from customers except select customer from orders) x".into()),
        (1, "select count(*) from visits v join customers c on c.id = v.customer where v.meridian_region = 'us-east'".into()),
    ] {
        let found = rows(eu, &sql).await;
        assert!(!found.is_empty(), "{sql}");
        assert_eq!(found, without_fragments(eu, &sql).await, "{sql}");
        runs_in_fragments(eu, &sql, fragments).await;
    }

    let prepared = eu.prepare(&format!("{COUNT} where o.id <= $1")).await.unwrap();
    for (last, count) in [(10, 10), (100, 99)] {
        assert_eq!(eu.query_one(&prepared, &[&last]).await.unwrap().get::<_, i64>(0), count);
    }
}

async fn only_the_result_crosses(eu: &Client, us: &Client) {
    let sql = format!("select tier, sum(price) {JOIN} where name <> day::text group by 1");
    let (_, bytes, count) = crossed(eu, &sql).await;
    assert!(bytes < 10_000 && count == 2, "{bytes} bytes, {count} rows");

    run(eu, "set meridian.fragments = off").await;
    assert!(crossed(eu, &sql).await.1 > 5 * bytes);
    assert_eq!(planned_fragments(eu, &sql).await, 0);
    run(eu, "reset meridian.fragments").await;
    assert_eq!(planned_fragments(us, &sql).await, 0);
}

async fn a_fragment_sees_what_its_statement_sees(eu: &Client) {
    run(
        eu,
        &format!(
            "begin; insert into orders values (3001, 1); declare earlier cursor for {COUNT}; savepoint s"
        ),
    )
    .await;
    run(eu, "insert into orders values (3002, 1)").await;
    assert_eq!(rows(eu, COUNT).await, "1980");
    runs_in_fragments(eu, COUNT, 1).await;
    assert_eq!(rows(eu, "fetch earlier").await, "1979");
    run(eu, "rollback to s").await;
    assert_eq!(rows(eu, COUNT).await, "1979");

    // It goes by the catalog of its transaction.
    run(eu, r#"create table fresh (id int) locality regional by table in "us-east"; insert into fresh values (1), (2)"#).await;
    let fresh = "select max(name) from fresh join customers using (id)";
    assert_eq!(rows(eu, fresh).await, "name 2");
    runs_in_fragments(eu, fresh, 1).await;
    run(eu, "rollback").await;

    run(eu, "begin isolation level serializable read only").await;
    assert_eq!(rows(eu, COUNT).await, "1978");
    runs_in_fragments(eu, COUNT, 1).await;
    run(eu, "commit").await;

    let before = rows(eu, "select now()").await;
    assert_eq!(rows(eu, &format!("insert into totals {COUNT} returning n")).await, "1978");
    run(eu, "delete from orders where id = 1").await;
    run(eu, &format!("begin as of system time '{before}'")).await;
    assert_eq!((rows(eu, COUNT).await.as_str(), planned_fragments(eu, COUNT).await), ("1978", 0));
    run(eu, "commit").await;
}

async fn a_write_skew_aborts(eu: &Client, ap: &Client) {
    let count = format!("{COUNT} where c.name = 'name 95'");
    for client in [eu, ap] {
        runs_in_fragments(client, &count, 1).await;
        run(client, "begin").await;
        assert_eq!(rows(client, &count).await, "0");
    }

    run(eu, "insert into orders values (4001, 95); commit").await;
    refused(ap, "insert into orders values (4002, 95); commit", "40001", "").await;
    run(ap, "rollback").await;
    assert_eq!(rows(ap, &count).await, "1");
}

async fn the_gateway_takes_over(eu: &Client) {
    let failing = format!("select sum(o.id / (c.id - 5)) {JOIN}");
    assert_eq!(planned_fragments(eu, &failing).await, 1);
    refused(eu, &failing, "22012", "division by zero").await;

    // The join yields twenty copies of a mebibyte, which come in pages, and `random` keeps the sum at the gateway.
    run(eu, r#"create table texts (id int primary key, body text) locality regional by table in "us-east""#)
        .await;
    run(eu, "insert into texts values (1, repeat('x', 1 << 20))").await;
    let large = |last: u32| {
        format!(
            "select sum(length(body) + (random() * 0)::int) from texts t join customers c on t.id = sign(c.id)::int where c.id <= {last}"
        )
    };
    runs_in_fragments(eu, &large(2), 1).await;
    assert_eq!(planned_fragments(eu, &large(20)).await, 1);
    assert_eq!(rows(eu, &large(20)).await, (20 << 20).to_string());
    assert!(crossed(eu, &large(20)).await.0 > 1);
}

async fn a_cancelled_query_frees_its_place(eu: &Client, us: &Client) {
    // Its outer loop never has a row to yield.
    let endless = "select count(*) from orders a, orders b, orders c where a.id + b.id = -c.id * a.id";
    assert_eq!(planned_fragments(eu, endless).await, 1);
    let pid = rows(eu, "select pg_backend_pid()").await;

    for _ in 0..CANCELLED {
        // A cancel that goes by the look of the round before could come between two statements.
        let since = rows(eu, "select extract(epoch from clock_timestamp())").await;
        let cancel = format!(
            "select pg_cancel_backend(pid) from pg_stat_activity
             where pid = {pid} and extract(epoch from query_start) > {since} and query_start < now() - interval '200 ms'"
        );
        let cancel_once_sent = tokio::time::timeout(WAIT_MAX, async {
            while rows(us, &cancel).await != "t" {
                tokio::time::sleep(ASK_AGAIN).await;
            }
        });
        let ((), cancelled) = tokio::join!(refused(eu, endless, "57014", "user request"), cancel_once_sent);
        cancelled.expect("the query runs");
    }
    runs_in_fragments(eu, "select count(distinct nation) from customers", 1).await;
}

async fn a_policy_is_obeyed(eu: &Client, us: &Client) {
    let module = "builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US', stay = 'iban')";
    run(us, &format!("create policy module by_country from {module}")).await;
    run(us, "create table people (id int, land text, iban text) residency by_country(land)").await;
    run(us, "insert into people values (1, 'US', 'i1')").await;

    let join = "from people p join customers c using (id) where p.meridian_region = 'us-east'";
    assert_eq!(rows(eu, &format!("select max(land) {join}")).await, "US");
    refused(eu, &format!("select count(*) {join} and iban < name"), "42501", "iban").await;
    runs_in_fragments(eu, &format!("select count(*) {join}"), 1).await;
}
