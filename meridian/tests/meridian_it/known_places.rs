//! What a policy goes by tells where to look for a row, and none is missed while policies, their modules and the regions change.

use super::demo::Demo;
use super::sql::{confine_to_own_regions, refused, rows, run};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::task::JoinSet;
use tokio_postgres::Client;
use workload::postgres::connect;

const BY_NUMBER: &str = include_str!("by_number.wat");
const NUMBERS: u32 = 300;
const SPREAD: &str = "select meridian_region, count(*) from numbers group by 1 order by 1";

async fn open(demo: &Demo, region: usize) -> Client {
    connect(&demo.urls[region].replace("/app?", "/shop?")).await.expect("a connection")
}

/// Writes rows in one region and looks for them from the next one at once, and for those that were there before.
async fn write_and_find(writer: Client, reader: Client, stop: Arc<AtomicBool>) -> u32 {
    let mut round = 0;
    while !stop.load(Ordering::Relaxed) {
        round += 1;
        let land = ["DE", "US"][round as usize % 2];
        let id = rows(&writer, &format!("insert into people (land) values ('{land}') returning id")).await;
        let person = format!("select count(*) from people where land = '{land}' and id = '{id}'");
        assert_eq!(rows(&reader, &person).await, "1", "{land}, round {round}");
        let n = round * 7 % NUMBERS;
        assert_eq!(rows(&reader, &format!("select count(*) from numbers where n = {n}")).await, "1", "{n}");
    }
    round
}

/// Where EXPLAIN says that a statement looks.
async fn regions(client: &Client, sql: &str) -> String {
    let plan = rows(client, &format!("explain {sql}")).await;
    let line = plan.lines().find_map(|line| line.trim().strip_prefix("Regions: "));
    line.unwrap_or_else(|| panic!("no regions in {plan}")).replace("::meridian_internal_region", "")
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_are_found_where_their_policy_puts_them() {
    let demo = Demo::start();
    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database shop primary region "eu-west" regions "us-east""#).await;
    confine_to_own_regions(&root, "shop").await;
    let (here, there) = (open(&demo, 0).await, open(&demo, 1).await);
    let module = "policy module by_land";
    let with = |eu, us| format!("from builtin 'by-country' with ('eu-west' = '{eu}', 'us-east' = '{us}')");
    run(&here, &format!("create {module} {}", with("DE FR", "US"))).await;
    run(&here, "create table people (id uuid primary key default gen_random_uuid(), land text) residency by_land(land)").await;
    let code = wat::parse_str(BY_NUMBER).expect("a module");
    let code: String = code.iter().map(|byte| format!("{byte:02x}")).collect();
    run(&here, &format!("create policy module by_number from '\\x{code}'")).await;
    run(&here, "create table numbers (n int primary key) residency by_number(n)").await;
    run(&here, &format!("insert into numbers select generate_series(0, {})", NUMBERS - 1)).await;
    conditions_tell_the_region(&here, &there).await;

    let stop = Arc::new(AtomicBool::new(false));
    let mut watchers = JoinSet::new();
    for region in 0..3 {
        let (writer, reader) = (open(&demo, region).await, open(&demo, (region + 1) % 3).await);
        watchers.spawn(write_and_find(writer, reader, stop.clone()));
    }
    regions_come_and_go(&here).await;
    let de = "select id from people where land = 'DE'";
    run(&here, &format!("alter {module} replace {}", with("US", "DE FR"))).await;
    assert_eq!(regions(&here, de).await, "meridian_region = 'us-east'");
    refused(&here, &format!("alter {module} replace {}", with("US", "FR")), "23514", "refuses").await;
    assert_eq!(regions(&here, de).await, "meridian_region = 'us-east'", "nothing has changed");
    run(&here, "alter table people drop residency").await;
    assert_eq!(regions(&here, de).await, "eu-west, us-east, ap-south (at once)");
    run(&here, "alter table people set residency by_land(land)").await;
    assert_eq!(regions(&here, de).await, "meridian_region = 'us-east'");
    stop.store(true, Ordering::Relaxed);
    while let Some(rounds) = watchers.join_next().await {
        assert!(rounds.expect("no row is missed") > 0);
    }
}

async fn conditions_tell_the_region(here: &Client, there: &Client) {
    run(here, "insert into people (land) values ('DE'), ('FR'), ('US')").await;
    let at = async |condition: &str| regions(here, &format!("select id from people where {condition}")).await;
    assert_eq!(at("land = 'US'").await, "meridian_region = 'us-east'");
    assert_eq!(at("land in ('DE', 'FR')").await, "meridian_region = 'eu-west'");
    assert_eq!(
        at("land in ('DE', 'US')").await,
        "meridian_region = 'eu-west' OR meridian_region = 'us-east'"
    );
    assert_eq!(at("land = 'JP'").await, "none", "the policy refuses such rows");
    assert_eq!(at("land > 'A'").await, "eu-west, us-east (at once)");
    let cost = rows(there, "explain analyze select id from people where land = 'US'").await;
    assert!(cost.contains("regions: us-east (") && !cost.contains("eu-west ("), "{cost}");
    assert_eq!(rows(there, "select count(*) from people where land in ('DE', 'US', 'JP', null)").await, "2");
    let found = there.query_one("select count(*) from people where land = $1", &[&"FR"]).await.expect("rows");
    assert_eq!(found.get::<_, i64>(0), 1);

    // An expression of the table's own does as well.
    let region = "home crdb_internal_region not null as (case when city = 'Rome' then 'eu-west' else 'us-east' end) stored";
    let table = format!("create table rides (id int primary key, city text, {region})");
    run(here, &format!("{table} locality regional by row as home")).await;
    run(here, "insert into rides values (1, 'Rome'), (2, 'Boston')").await;
    assert_eq!(regions(here, "select id from rides where city = 'Boston'").await, "home = 'us-east'");
    assert_eq!(rows(here, "select id from rides where city = 'Boston'").await, "2");
    let free = "alter table rides alter column home drop expression";
    refused(here, free, "55000", "says where rows of table \"rides\" live").await;
    // They still lie by it while a job makes the table something else.
    let both = "alter table rides set locality global, alter column home drop expression";
    refused(here, both, "55000", "says where rows of table \"rides\" live").await;

    // A label that gets another name says another region, and the row stays.
    run(here, "create type state as enum ('DE', 'US')").await;
    let region = "home crdb_internal_region not null as (case when land::text = 'DE' then 'eu-west' else 'us-east' end) stored";
    let table = format!("create table towns (id int primary key, land state, {region})");
    run(here, &format!("{table} locality regional by row as home")).await;
    run(here, "insert into towns values (1, 'DE')").await;
    run(here, "alter type state rename value 'DE' to 'GER'").await;
    assert_eq!(rows(here, "select id from towns where land = 'GER'").await, "1");
}

async fn regions_come_and_go(here: &Client) {
    let each = NUMBERS / 2;
    assert_eq!(rows(here, SPREAD).await, format!("eu-west|{each}\nus-east|{each}"));
    let seven = "select n from numbers where n = 5";
    assert_eq!(regions(here, seven).await, "meridian_region = 'us-east'");
    run(here, r#"alter database shop alter super region world values "eu-west", "us-east", "ap-south""#)
        .await;
    let each = NUMBERS / 3;
    assert_eq!(rows(here, SPREAD).await, format!("eu-west|{each}\nus-east|{each}\nap-south|{each}"));
    assert_eq!(regions(here, seven).await, "meridian_region = 'ap-south'");
    // Without the super region, and with keys that a border allows, only its rows keep the region.
    run(here, "drop table rides, towns").await;
    run(here, r#"alter database shop alter super region world values "eu-west", "us-east""#).await;
    let drop = r#"alter database shop drop region "ap-south""#;
    refused(here, drop, "2BP01", "rows of table \"numbers\" live there").await;
    assert_eq!(regions(here, seven).await, "meridian_region = 'ap-south'", "it is as before");
}
