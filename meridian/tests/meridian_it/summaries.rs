//! An aggregate leaves a region where its column may not, if the policy says so and its groups are large enough.

use super::backends::session;
use super::cut_off::until;
use super::demo::Demo;
use super::monitoring::get;
use super::sql::{confine_to_own_regions, refused, rows, run};
use tokio_postgres::Client;

const REGIONS: &str =
    "'eu-west' = 'DE FR', 'us-east' = 'US', 'ap-south' = 'IN', stay = 'amount quantity iban'";
const AGGREGATES: &str = "aggregate = 'amount quantity', group_size = '5'";
const COLUMNS: &str = "id int, country text, year int, amount numeric(12, 2), quantity int, iban text";
/// Each country has 30 rows, 15 in each year. Only the rows up to 40 have a quantity.
const ROWS: &str = "select i, (array['DE', 'FR', 'US', 'IN'])[1 + i % 4], 2020 + i / 4 % 2, i * 1.25,
    case when i <= 40 then i % 7 end, 'iban' || i from generate_series(1, 120) i";
const REVENUE: &str = "select country, sum(amount), count(*) from sales group by 1 order by 1";
const SMALL: &str = "fewer than 5 rows or values";
const STAYS: &str = "does not let rows travel";

#[tokio::test(flavor = "multi_thread")]
async fn aggregates_leave_and_their_rows_stay() {
    let demo = Demo::start();
    let create = r#"create database shop primary region "eu-west" regions "us-east", "ap-south""#;
    run(&session(&demo, 0, "app").await.0, create).await;
    confine_to_own_regions(&session(&demo, 0, "app").await.0, "shop").await;
    let open = async |n: usize| session(&demo, n, "shop").await.0;
    let (eu, us) = (open(0).await, open(1).await);
    run(&us, &format!("create policy module m from builtin 'by-country' with ({REGIONS}, {AGGREGATES})"))
        .await;
    run(&us, &format!("create table sales ({COLUMNS}) residency m(country)")).await;
    run(&us, &format!("create table plain ({COLUMNS})")).await;
    run(&us, &format!("insert into sales {ROWS}; insert into plain {ROWS}")).await;
    run(&us, "alter table sales set columnar replica 1").await;

    read_from(&[&eu, &us], "rows").await;
    answers_are_those_of_the_rows(&us).await;
    answers_are_those_of_the_rows(&eu).await;
    nothing_picks_out_a_row(&us).await;
    own_writes_count(&us).await;

    until(&us, "select progress = 1 from meridian_catalog.columnar_replicas", "t").await;
    read_from(&[&eu, &us], "columns").await;
    agrees(&eu, REVENUE).await;
    assert!(has_read_columns(&demo));
    answers_are_those_of_the_rows(&us).await;
    nothing_picks_out_a_row(&us).await;
    own_writes_count(&us).await;
    row_security_holds(&us).await;
    the_policy_decides(&us).await;
}

async fn read_from(clients: &[&Client], store: &str) {
    for client in clients {
        run(client, &format!("set meridian.read_from = '{store}'")).await;
    }
}

fn has_read_columns(demo: &Demo) -> bool {
    let metrics = get(demo, "/metrics");
    metrics
        .lines()
        .any(|line| line.starts_with("meridian_cell_columnar_rows_read_total") && !line.ends_with(" 0"))
}

async fn agrees(client: &Client, sql: &str) {
    assert_eq!(rows(client, sql).await, rows(client, &sql.replace("sales", "plain")).await, "{sql}");
}

async fn answers_are_those_of_the_rows(client: &Client) {
    for sql in [
        REVENUE,
        "select sum(amount), avg(amount), count(quantity), max(id) from sales",
        "select year, sum(amount * (1 + quantity) / 100.0) from sales group by 1 having count(*) > 1 order by 1 limit 5",
        "select sum(amount), count(*) filter (where id = 4) from sales where country = 'DE' and year = 2020",
        "select sum(amount), count(*) from sales where year = 1999",
        "select sum(quantity) from sales where id > 40",
        "select c, total from (values ('DE'), ('IN')) v (c)
         join (select country, sum(amount) total from sales group by 1) s on c = country order by 1",
        "select total from (select country, sum(amount) total from sales group by 1) s
         where country = (select country from plain where id = 4)",
        "select c, total from (values ('DE'), ('IN')) v (c),
         lateral (select country, sum(amount) total from sales group by 1 having country = c) s order by 1",
    ] {
        agrees(client, sql).await;
    }

    let plan = rows(client, &format!("explain (distsql) {REVENUE}")).await;
    assert!(plan.contains("Summary: from ap-south, in groups of at least 5 rows"), "{plan}");
}

async fn nothing_picks_out_a_row(us: &Client) {
    for (sql, text) in [
        ("select amount from sales where id = 4", STAYS),
        ("select max(amount) from sales", STAYS),
        ("select array_agg(amount) from sales", STAYS),
        ("select sum(distinct amount) from sales", STAYS),
        ("select count(iban) from sales", STAYS),
        ("select count(*) from sales where amount > 100", STAYS),
        ("select count(*) from sales group by amount > 100", STAYS),
        ("select sum(amount) filter (where id = 4) from sales", STAYS),
        ("select sum(case when id = 4 then amount else 0 end) from sales", STAYS),
        ("select sum(amount * id) from sales", STAYS),
        ("select sum(amount * amount) from sales", STAYS),
        ("select sum(a * b) from (select amount a, amount + 1 b from sales offset 0) s", STAYS),
        ("select sum(amount) from sales, generate_series(1, 10) where id = 4", STAYS),
        ("select sum(amount) from sales where id = 4", SMALL),
        ("select id, sum(amount) from sales group by id", SMALL),
        ("select sum(quantity) from sales where id >= 40", SMALL),
        (
            "select sum(amount) from (select * from sales union all select * from sales) s where id <= 8",
            STAYS,
        ),
        // The value of this row would overflow, and that of the next would not.
        ("select sum(quantity * 1000000000) from sales where id = 4", SMALL),
        ("select sum(quantity * 1000000000) from sales where id = 8", SMALL),
    ] {
        refused(us, sql, "42501", text).await;
    }

    // The rows of the gateway's own region need no summary.
    agrees(us, "select sum(amount) from sales where id = 2 and country = 'US'").await;
}

async fn own_writes_count(us: &Client) {
    run(
        us,
        "begin; insert into sales values (200, 'DE', 2020, 7); insert into plain values (200, 'DE', 2020, 7)",
    )
    .await;
    agrees(us, REVENUE).await;
    run(us, "rollback").await;
    agrees(us, REVENUE).await;
}

async fn row_security_holds(us: &Client) {
    run(us, "create role analyst; grant select on sales, plain to analyst").await;
    for table in ["sales", "plain"] {
        run(us, &format!("alter table {table} enable row level security")).await;
        run(us, &format!("create policy recent on {table} using (year = 2021)")).await;
    }

    run(us, "set role analyst").await;
    agrees(us, REVENUE).await;
    assert_eq!(rows(us, "select count(amount) from sales").await, "60");
    run(us, "reset role").await;
}

async fn the_policy_decides(us: &Client) {
    let replace = async |settings: &str| {
        run(us, &format!("alter policy module m replace from builtin 'by-country' with ({settings})")).await;
    };

    replace(&format!("{REGIONS}, aggregate = 'amount', group_size = '31'")).await;
    refused(us, REVENUE, "42501", "fewer than 31 rows").await;
    agrees(us, "select sum(amount) from sales where country in ('DE', 'FR')").await;

    replace(REGIONS).await;
    refused(us, REVENUE, "42501", STAYS).await;
}
