//! Columnar copies from SQL: the statement, its view and its job, changes of the table, and cells of a class.

use super::backends::session;
use super::cluster::{Cluster, REGIONS};
use super::cut_off::until;
use super::demo::Demo;
use super::monitoring::get;
use super::sql::{refused, rows, run};
use tokio_postgres::Client;

const COPIES: &str = "from meridian_catalog.columnar_replicas";
const COLUMNS: &str = "id int primary key, note text, amount numeric(10, 2)";
const ROWS: &str = "select i, nullif('note ' || i % 5, 'note 0'), i * 1.25 from generate_series(1, 600) i";
const LAST_JOB: &str = "from meridian_catalog.jobs order by id desc limit 1";

async fn until_built(client: &Client) {
    until(client, &format!("select bool_and(progress = 1 and available) {COPIES}"), "t").await;
}

/// All rows of a table, which both stores must give alike.
async fn both_ways(client: &Client, table: &str) -> String {
    let from = async |store: &str| {
        run(client, &format!("set meridian.read_from = '{store}'")).await;
        rows(client, &format!("select * from {table} order by id + 0")).await
    };
    let by_rows = from("rows").await;
    assert_eq!(from("columns").await, by_rows, "{table}");
    by_rows
}

fn rows_from_copies(demo: &Demo) -> u64 {
    let metrics = get(demo, "/metrics");
    let counts = metrics.lines().filter(|line| line.starts_with("meridian_cell_columnar_rows_read_total"));
    counts.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

/// Reads a table until all its rows have come from copies. A router learns of a new copy from the first answer of each range.
async fn assert_read_from_copies(demo: &Demo, client: &Client, table: &str) {
    for _ in 0..3 {
        let before = rows_from_copies(demo);
        let count = both_ways(client, table).await.lines().count() as u64;
        if rows_from_copies(demo) - before >= count {
            return;
        }
    }
    panic!("the copies of {table} do not give all its rows");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_follows_its_table_through_regions_partitions_and_changes() {
    let demo = Demo::start();
    let create = r#"create database shop primary region "eu-west" regions "us-east", "ap-south""#;
    run(&session(&demo, 0, "app").await.0, create).await;
    let client = &session(&demo, 0, "shop").await.0;
    run(
        client,
        &format!("create table plain ({COLUMNS}); create table spread ({COLUMNS}) locality regional by row"),
    )
    .await;
    run(client, &format!("create table parts ({COLUMNS}) partition by range (id)")).await;
    run(client, "create table low partition of parts for values from (0) to (300)").await;
    what_cannot_have_a_copy_is_refused(client).await;

    run(client, "alter table plain set columnar replica 2").await;
    run(client, "alter table spread set tiflash replica 1").await;
    run(client, "alter table parts set columnar replica 1").await;
    run(client, "create table high partition of parts default").await;
    for table in ["plain", "spread", "parts"] {
        run(client, &format!("insert into {table} {ROWS}")).await;
    }
    run(client, "update spread set meridian_region = 'us-east' where id % 3 = 0").await;
    assert!(rows(client, "show create table plain").await.contains("SET COLUMNAR REPLICA 2"));

    until_built(client).await;
    until(client, "select count(*) from meridian_catalog.jobs where description like '%replica%' and state = 'succeeded'", "3")
        .await;
    let wished = rows(client, &format!("select table_name, replicas {COPIES} order by 1")).await;
    assert_eq!(wished, "high|1\nlow|1\nparts|1\nplain|2\nspread|1");
    let keepers = format!(
        "select cardinality(stores) {COPIES} where table_name in ('plain', 'spread') order by table_name"
    );
    assert_eq!(rows(client, &keepers).await, "2\n3");
    for table in ["plain", "spread", "parts"] {
        assert_read_from_copies(&demo, client, table).await;
    }

    for (store, read) in
        [("rows", "600 rows of plain"), ("columns", "600 rows of the columnar copy of plain")]
    {
        run(client, &format!("set meridian.read_from = '{store}'")).await;
        let plan = rows(client, "explain analyze select sum(amount) from plain").await;
        assert!(plan.contains(read), "{plan}");
    }

    changes_of_the_table_reach_its_copy(&demo, client).await;
    a_job_ends_with_the_copies_that_cells_can_keep(client).await;

    run(client, "alter table parts set columnar replica 0; drop table plain").await;
    assert_eq!(rows(client, &format!("select table_name {COPIES}")).await, "spread");
}

async fn what_cannot_have_a_copy_is_refused(client: &Client) {
    run(client, "create temporary table brief (a int); create view seen as select 1; create role other")
        .await;
    for (sql, code, text) in [
        ("plain set columnar replica 9", "22023", "between 0 and 8"),
        ("plain set columnar replica -1", "22023", "between 0 and 8"),
        ("brief set columnar replica 1", "0A000", "temporary table"),
        ("seen set columnar replica 1", "42809", "cannot be performed"),
        ("plain set cell class 'columnar'", "22023", "only columnar copies"),
        ("plain set cell class 'No Name'", "22023", "invalid class"),
    ] {
        refused(client, &format!("alter table {sql}"), code, text).await;
    }

    run(client, "set role other").await;
    refused(client, "alter table plain set columnar replica 1", "42501", "must be owner").await;
    run(client, "reset role; alter table low owner to other; set role other").await;
    refused(client, "alter table low set cell class 'gold'", "42501", "must be superuser").await;
    run(client, "reset role").await;

    run(client, "begin; alter table plain set columnar replica 1; rollback").await;
    assert_eq!(rows(client, &format!("select count(*) {COPIES}")).await, "0");
}

async fn changes_of_the_table_reach_its_copy(demo: &Demo, client: &Client) {
    run(client, "alter table plain add extra text default 'missing', drop note").await;
    run(client, "begin; update plain set extra = null where id % 7 = 0; delete from plain where id % 11 = 0")
        .await;
    assert_read_from_copies(demo, client, "plain").await;
    run(client, "commit").await;

    // The rows move to a new index, which gets a copy of its own.
    run(client, "alter table plain alter id type bigint").await;
    both_ways(client, "plain").await;
    until_built(client).await;
    assert_read_from_copies(demo, client, "plain").await;

    run(client, "truncate plain").await;
    assert_eq!(both_ways(client, "plain").await, "");

    // A large table gets a new index instead.
    run(client, "insert into plain (id) select generate_series(1, 1001)").await;
    run(client, "truncate plain; insert into plain values (7, 1, 'new')").await;
    assert_eq!(both_ways(client, "plain").await, "7|1.00|new");
    until_built(client).await;
    assert_read_from_copies(demo, client, "plain").await;
}

/// The rows lie in three voters and in a replica of each other region.
async fn a_job_ends_with_the_copies_that_cells_can_keep(client: &Client) {
    run(client, "alter table low set columnar replica 8").await;
    until(client, &format!("select state {LAST_JOB}"), "succeeded").await;
    let lacking =
        rows(client, &format!("select progress, waiting_for {COPIES} where table_name = 'low'")).await;
    assert!(lacking.starts_with("1|more cells"), "{lacking}");
}

#[tokio::test(flavor = "multi_thread")]
async fn cells_of_a_class_take_only_what_asks_for_them_and_no_statement_needs_a_columnar_one() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::create(dir.path(), &[]).await;
    let root = cluster.connect(REGIONS[0], "app").await;
    assert_eq!(rows(&root, "select count(*) from meridian_catalog.cells").await, "9", "init waits for all");
    cluster.add_cell(REGIONS[0], "columns", &["--class", "columnar"]);
    cluster.add_cell(REGIONS[0], "gold", &["--class", "gold"]);
    let live = "select count(*) = 11 and count(class) = 2 from meridian_catalog.cells where state = 'live'";
    until(&root, live, "t").await;
    run(&root, &format!(r#"create database shop primary region "{}""#, REGIONS[0])).await;

    let client = &cluster.connect(REGIONS[0], "shop").await;
    let store_of = async |class: &str| {
        rows(client, &format!("select 's' || store_id from meridian_catalog.cells where class = '{class}'"))
            .await
    };
    let (columnar, gold) = (store_of("columnar").await, store_of("gold").await);
    run(
        client,
        &format!("create table facts ({COLUMNS}); create table prized ({COLUMNS}); insert into facts {ROWS}"),
    )
    .await;
    run(client, "alter table facts set columnar replica 1; alter table prized set cell class 'gold'").await;

    let tables_on = |store: &str| {
        format!(
            "select distinct table_name from meridian_catalog.table_ranges where '{store}' = any (replicas)"
        )
    };
    until(client, &format!("select stores {COPIES} where available"), &format!("{{{columnar}}}")).await;
    until(client, &tables_on(&columnar), "facts").await;
    until(client, &tables_on(&gold), "prized").await;
    let voting = format!("'{columnar}' = any (replicas) and '{columnar}' <> all (non_voters)");
    assert_eq!(
        rows(client, &format!("select count(*) from meridian_catalog.ranges where {voting}")).await,
        "0"
    );
    both_ways(client, "facts").await;

    cluster.kill_cell("columns");
    run(client, "update facts set amount = 0 where id % 2 = 0").await;
    both_ways(client, "facts").await;

    // Its only cell is silent, so this job cannot end.
    run(client, "alter table prized set columnar replica 1").await;
    until(client, &format!("select waiting_for is not null {LAST_JOB}"), "t").await;
    run(client, &format!("cancel job {}", rows(client, &format!("select id {LAST_JOB}")).await)).await;
    until(client, &format!("select state {LAST_JOB}"), "cancelled").await;
    assert_eq!(rows(client, &format!("select table_name, available {COPIES}")).await, "facts|f");

    cluster.start_cell("columns");
    until_built(client).await;
    both_ways(client, "facts").await;
    run(client, "alter table facts set columnar replica 0").await;
    until(client, &tables_on(&columnar), "").await;
}
