//! `meridian_inject_fault` in the demo: who may call it, what it refuses, and that rows outlast a crashed zone.

use crate::cut_off::{answer, connect, run, until};
use crate::demo::Demo;
use tokio_postgres::Client;

/// Only the policy of `sales` lets other members stand in for Frankfurt.
const SALES: [&str; 3] = [
    "create policy module sums from builtin 'by-country' with (frankfurt = 'DE', virginia = 'US',
        stay = 'amount kind', aggregate = 'amount', aggregate_by = 'kind', group_size = '3')",
    "create table sales (country text, kind int, amount int) residency sums(country) within super region;
     create table home_sales (country text, kind int, amount int) residency sums(country)",
    "insert into sales values ('DE', 1, 1), ('DE', 1, 2), ('DE', 1, 4), ('DE', 2, 8), ('US', 3, 10), ('US', 3, 20), ('US', 3, 30);
     insert into home_sales values ('DE', 1, 1), ('DE', 1, 2), ('DE', 1, 4)",
];

#[tokio::test(flavor = "multi_thread")]
async fn only_superusers_inject_faults_and_no_row_is_lost() {
    let demo = Demo::start();
    let root = connect(&demo.url).await;
    for (arguments, state) in [
        ("'flood', 1, '1 s'", "22023"),
        ("'crash', 1, '-1 s'", "22023"),
        ("'crash', 1, '2 hours'", "22023"),
        ("'crash', 1, '1 s', '1 s'", "22023"),
        ("'slow_disk', 1, '1 s'", "22023"),
        ("'crash', 10, '1 s'", "42704"),
        ("'crash', 'atlantis', '1 s'", "42704"),
    ] {
        assert_eq!(
            answer(&root, &format!("select meridian_inject_fault({arguments})")).await,
            state,
            "{arguments}"
        );
    }
    run(&root, "create role guest; set role guest").await;
    assert_eq!(answer(&root, "select meridian_inject_fault('crash', 1, '1 s')").await, "42501");
    run(&root, "reset role; create table t (id int primary key); insert into t values (1)").await;

    assert_eq!(answer(&root, "select meridian_inject_fault('crash', 'ap-south', '1 hour')").await, "3");
    until(&root, "insert into t values (2) on conflict do nothing; select count(*) from t", "2").await;
    let silent = "select count(*) from meridian_catalog.cells where state = 'silent'";
    until(&root, silent, "3").await;

    assert_eq!(answer(&root, "select meridian_inject_fault('crash', 'ap-south', '0')").await, "3");
    until(&root, silent, "0").await;
    // No majority is left without the cells that have just come back.
    assert_eq!(answer(&root, "select meridian_inject_fault('cut_off', 'us-east', '1 hour')").await, "3");
    until(&root, "insert into t values (3) on conflict do nothing; select count(*) from t", "3").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sample_with_a_super_region_outlasts_frankfurt() {
    let data = tempfile::tempdir().unwrap();
    let demo = Demo::with_sample(data.path(), &["--super-region"], std::process::Stdio::inherit());
    let (paris, virginia) = (connect(&demo.urls[1]).await, connect(&demo.urls[3]).await);
    let sites = "select coalesce(super_region, region) from meridian_catalog.backup_locations order by 1";
    assert_eq!(answer(&paris, sites).await, "eu virginia");
    for statement in SALES {
        run(&paris, statement).await;
    }
    until(&virginia, "select sum(amount) from home_sales", "7").await;

    assert_eq!(answer(&paris, "select meridian_inject_fault('crash', 'frankfurt', '1 hour')").await, "3");
    let insert = "insert into customers (name, country) values ('Clara', 'DE') returning meridian_region";
    until(&paris, insert, "frankfurt").await;

    let card = "select number from cards where meridian_region = 'frankfurt'";
    until(&paris, card, "4000 0027 6000 0016").await;
    until(&virginia, card, "42501").await;
    another_member_computes_aggregates(&paris, &virginia).await;
}

async fn another_member_computes_aggregates(paris: &Client, virginia: &Client) {
    // Paris needs a summary too, because it may not read the rows of Virginia.
    for client in [virginia, paris] {
        until(client, "select sum(amount) from sales", "75").await;
        until(client, "select sum(amount) from sales where kind = 1", "7").await;
    }

    // The minimum group size applies only beyond the border.
    let one_row = "select sum(amount) from sales where kind = 2";
    until(paris, one_row, "8").await;
    until(virginia, one_row, "42501").await;

    for client in [virginia, paris] {
        until(client, "select sum(amount) from home_sales", "55000").await;
    }
}
