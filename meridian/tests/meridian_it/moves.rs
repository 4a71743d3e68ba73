//! The plan before a move and what then moves, Citus's rebalancer, and what-if. With `--nocapture` it prints predicted and moved bytes.

use crate::cut_off::{connect, until};
use crate::demo::Demo;
use crate::sql::{confine_to_own_regions, refused, rows, run, table};
use crate::together::becomes;
use serde_json::Value;
use tokio_postgres::Client;

/// Of the bytes that were predicted.
const ERROR_MAX: f64 = 0.15;
const CLASSES: [&str; 3] = ["snapshots", "replication", "statements"];
const PENDING: &str = "select count(*) from get_rebalance_table_shards_plan()";

async fn plan_of(client: &Client, sql: &str) -> Value {
    let document: Value =
        serde_json::from_str(&rows(client, &format!("explain (format json) {sql}")).await).expect("JSON");
    document[0]["Plan"]["Moves"].clone()
}

async fn explained(client: &Client, sql: &str) -> String {
    rows(client, &format!("explain {sql}")).await
}

/// For each of `CLASSES`.
async fn bytes_across_borders(client: &Client) -> Vec<f64> {
    let mut bytes = Vec::new();
    for class in CLASSES {
        let sum = format!(
            "select coalesce(sum(bytes), 0) from meridian_catalog.traffic \
            where from_region <> to_region and class = '{class}'"
        );
        bytes.push(rows(client, &sum).await.parse::<f64>().expect("a number"));
    }
    bytes
}

/// Runs a statement until nothing is left to move. Returns the bytes that have crossed a border, as a share of those in its plan.
async fn moved_by_plan(client: &Client, sql: &str) -> f64 {
    becomes(client, PENDING, "0").await;
    let predicted = plan_of(client, sql).await["Totals"]["Bytes Across Borders"].as_f64().expect("a number");
    let before = bytes_across_borders(client).await;
    run(client, sql).await;
    becomes(client, PENDING, "0").await;

    let after = bytes_across_borders(client).await;
    let by_class: Vec<f64> = after.iter().zip(before).map(|(after, before)| after - before).collect();
    let moved: f64 = by_class.iter().sum();
    println!(
        "{sql}: predicted {predicted} bytes across borders, moved {moved} ({:+.1} %): {by_class:?} of {CLASSES:?}",
        (moved / predicted - 1.0) * 100.0
    );
    moved / predicted
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_says_what_then_moves() {
    let demo = Demo::start();
    run(&connect(&demo.url).await, r#"create database shop primary region "eu-west""#).await;
    let url = demo.url.replace("/app?", "/shop?");
    let client = connect(&url).await;
    run(&client, "create table t (id int primary key, body text)").await;
    // A job compresses the rows that it copies, so these must not repeat themselves.
    let body = "(select string_agg(md5(i || '.' || n), '') from generate_series(1, 64) n)";
    run(&client, &format!("insert into t select i, {body} from generate_series(1, 1500) i")).await;

    explain_changes_nothing(&client).await;
    for sql in [r#"alter database shop add region "us-east""#, r#"alter database shop add region "ap-south""#]
    {
        // The end of the log is as large as the table here, and a new copy must not get it too.
        let share = moved_by_plan(&client, sql).await;
        assert!((share - 1.0).abs() <= ERROR_MAX, "{sql}: {share}");
    }
    refusals_are_part_of_the_plan(&client).await;
    whatif_goes_by_the_replicas(&client, &url).await;

    // The job's own messages are not predicted.
    let relocate = r#"alter table t set locality regional by table in "us-east""#;
    let share = moved_by_plan(&client, relocate).await;
    assert!((share - 1.0).abs() <= ERROR_MAX, "{relocate}: {share}");

    a_rebalance_runs_until_nothing_is_left(&client, &connect(&url).await).await;
    whatif_answers_without_a_region(&client).await;
}

async fn explain_changes_nothing(client: &Client) {
    let add = r#"alter database shop add region "us-east""#;
    let lines = explained(client, add).await;
    for wanted in ["of shop/primary\n", " from eu-west to us-east\n", "\nTakes about ", "\nWaits for nobody"]
    {
        assert!(lines.contains(wanted), "{wanted} in {lines}");
    }
    assert_eq!(plan_of(client, add).await["Digest"], "moves data");

    assert_eq!(
        rows(client, "select count(*) from meridian_catalog.regions where database = 'shop'").await,
        "1"
    );
    assert_eq!(
        rows(client, "select count(*) from meridian_catalog.ranges where domicile = 'shop/us-east'").await,
        "0"
    );
    let same = explained(client, "alter database shop survive zone failure").await;
    assert!(same.starts_with("Changes ") && same.contains("\nMoves nothing\n"), "{same}");
    let spread = explained(client, "select create_distributed_table('t', 'id')").await;
    assert!(
        spread.contains("Copies 1500 rows of \"t\"") && spread.contains("within shop/primary"),
        "{spread}"
    );
    assert_eq!(rows(client, "select count(*) from citus_tables").await, "0");

    run(client, "create sequence shards").await;
    let drawing = "explain select create_distributed_table('t', 'id', shard_count => nextval('shards')::int)";
    refused(client, drawing, "0A000", "volatile").await;
    assert_eq!(rows(client, "select nextval('shards')").await, "1");
    run(client, "drop sequence shards").await;
}

async fn refusals_are_part_of_the_plan(client: &Client) {
    let survive = plan_of(client, "alter database shop survive region failure").await;
    assert_eq!(survive["Risks"][0]["Kind"], "weaker_meanwhile", "{survive}");

    run(
        client,
        "create policy module by_country from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US')",
    )
    .await;
    run(client, "create table people (id int primary key, country text, home text not null)").await;
    run(
        client,
        "insert into people values (1, 'DE', 'eu-west'), (2, 'US', 'us-east'), (3, 'US', 'atlantis')",
    )
    .await;
    let set = "alter table people set residency by_country(country)";
    assert!(explained(client, set).await.contains("needs a border"));
    confine_to_own_regions(client, "shop").await;
    let by_policy = explained(client, set).await;
    run(client, "alter database shop drop super region world").await;
    assert!(
        by_policy.contains("Copies 2 rows of \"people\"") && by_policy.contains("to shop/us-east"),
        "{by_policy}"
    );

    let cell =
        rows(client, "select min(store_id) from meridian_catalog.cells where region = 'eu-west'").await;
    let decommission =
        rows(client, &format!("select report from meridian_decommission_plan(array[{cell}])")).await;
    assert!(
        decommission.starts_with("Refused: range ") && decommission.ends_with("start another cell first"),
        "{decommission}"
    );
    refused(client, "select * from meridian_decommission_plan('{99}')", "22023", "there is no cell").await;

    for (sql, why) in [
        (
            r#"alter database shop drop region "eu-west""#,
            "cannot drop region \"eu-west\": it is the primary one",
        ),
        (
            "alter table people set locality regional by row as home",
            "the database has no region for about 1 row of \"people\"",
        ),
    ] {
        assert!(explained(client, sql).await.starts_with(&format!("Refused: {why}")), "{sql}");
        assert_eq!(plan_of(client, sql).await["Digest"], "moves nothing; refused");
    }
    refused(client, "explain alter database nowhere survive zone failure", "3D000", "").await;
    run(client, "drop table people").await;
}

async fn whatif_goes_by_the_replicas(client: &Client, url: &str) {
    let fate = async |lose: &str| {
        rows(
            client,
            &format!("select outcome, loses_commits from meridian_whatif('{lose}') where database = 'shop'"),
        )
        .await
    };
    assert_eq!(fate("region=us-east").await, "goes on|f");
    assert_eq!(fate("zone=eu-west-a").await, "goes on|f");
    assert_eq!(fate("region=eu-west").await, "read only|t");
    assert_eq!(fate("regions=us-east,ap-south").await, "stops|t", "the catalog has no majority");
    refused(client, "select * from meridian_whatif('region=atlantis')", "22023", "the regions are").await;

    let harmful = "select count(*), string_agg(lose, ',') filter (where outcome <> 'goes on') \
        from meridian_catalog.whatif where database = 'shop'";
    assert_eq!(rows(client, harmful).await, "21|region=eu-west");

    let ask = |lose: &str| {
        let done = crate::binary::command()
            .args(["whatif", "--check", "--url", url, "--lose", lose])
            .output()
            .expect("the binary starts");
        (done.status.success(), String::from_utf8_lossy(&done.stdout).into_owned())
    };
    assert!(ask("zone=eu-west-a").0);
    let (is_harmless, said) = ask("region=eu-west");
    assert!(
        !is_harmless && said.contains("shop/primary can only be read in the past, and may lose commits"),
        "{said}"
    );

    run(client, "create role guest; set role guest").await;
    refused(client, "select * from meridian_whatif('')", "42501", "permission denied").await;
    refused(
        client,
        "select * from meridian_decommission_plan('{1}')",
        "42501",
        "it is for members of pg_monitor",
    )
    .await;
    refused(client, "select citus_rebalance_start()", "42501", "must be superuser").await;
    run(client, "reset role").await;
}

async fn a_rebalance_runs_until_nothing_is_left(client: &Client, writer: &Client) {
    assert_eq!(rows(client, "select citus_rebalance_start()").await, "NULL");
    assert_eq!(rows(client, "select count(*) from citus_rebalance_status()").await, "0");
    refused(client, "select citus_rebalance_stop()", "55000", "no ongoing rebalance").await;
    refused(client, "select citus_rebalance_start('by_luck')", "22023", "rebalance strategy").await;

    // So many ranges that the driver needs many looks for them.
    run(client, "create table small (id int primary key, updates int)").await;
    run(client, "insert into small select generate_series(1, 12), 0").await;
    run(client, "alter table small split at select generate_series(1, 12)").await;
    run(client, r#"alter database shop set primary region "us-east""#).await;
    let first =
        table(client, "select * from get_rebalance_table_shards_plan('small', max_shard_moves => 1)").await;
    assert_eq!((first.len(), first[0].len(), first[0][0].as_str()), (1, 7, "small"));
    assert_eq!(
        rows(client, "select count(*) from get_rebalance_table_shards_plan(drain_only := true)").await,
        "0"
    );

    assert_eq!(rows(client, "select citus_rebalance_start(rebalance_strategy => 'by_disk_size')").await, "1");
    refused(client, "select citus_rebalance_start()", "55006", "already running as job 1").await;
    let status = "select job_id, state, job_type, finished_at is null, details -> 'task_state_counts' ? 'runnable' from citus_rebalance_status()";
    assert_eq!(rows(client, status).await, "1|running|rebalance|t|t");

    // Each update writes to all the ranges that move, and none may fail.
    let writing = async {
        let mut updates = 0;
        while updates == 0 || rows(writer, status).await.contains("running") {
            run(writer, "update small set updates = updates + 1").await;
            updates += 1;
        }
        updates
    };
    let (updates, ()) = tokio::join!(writing, run(client, "select citus_rebalance_wait()"));
    assert!(updates > 1, "no update has committed while the rebalance ran");
    assert_eq!(rows(client, "select updates, count(*) from small group by 1").await, format!("{updates}|12"));
    assert_eq!(rows(client, status).await, "1|finished|rebalance|f|f");
    assert_eq!(rows(client, PENDING).await, "0");
}

async fn whatif_answers_without_a_region(client: &Client) {
    run(client, "select meridian_inject_fault('crash', 'ap-south', '1 hour')").await;
    let detail = |lose: &str| {
        format!(
            "select outcome || ': ' || coalesce(detail, '') from meridian_whatif('{lose}') where database = 'shop'"
        )
    };
    until(client, &detail("region=eu-west"), "stops: the catalog stops").await;
    assert_eq!(rows(client, &detail("")).await, "goes on: ");
}
