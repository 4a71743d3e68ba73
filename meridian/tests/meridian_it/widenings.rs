//! EXPLAIN lists the borders that a statement widens, and a widening that is a side effect is refused.

use crate::cut_off::connect;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use serde_json::{Value, json};
use tokio_postgres::Client;

const SETTINGS: &str = "'eu-west' = 'DE FR', otherwise = 'us-east', stay = 'iban name'";
const SCHEMA: &str = r#"
    create table people (id uuid primary key default gen_random_uuid(), country text, iban text, name text)
        residency homes(country);
    create table notes (id uuid primary key default gen_random_uuid(), home text not null);
    create table far (id uuid primary key default gen_random_uuid()) locality regional by table in "us-east";
    create table books (id int primary key) locality global;
    create table guests (region text, country text) residency denied(region, country);
    create table events (day int, country text, iban text, name text) partition by range (day) residency homes(country);
    create table early partition of events for values from (0) to (9)"#;

async fn top_node(client: &Client, sql: &str) -> Value {
    let document: Value =
        serde_json::from_str(&rows(client, &format!("explain (format json) {sql}")).await).unwrap();
    document[0]["Plan"].clone()
}

/// Each widening as its access, home, regions, columns and tables.
async fn widened(client: &Client, sql: &str) -> String {
    let node = top_node(client, sql).await;
    let brief = |widening: &Value| {
        let parts = ["Access", "Home", "Regions", "Columns", "Tables"].map(|key| widening[key].to_string());
        parts.join(" ").replace(" []", "").replace('"', "")
    };
    let widenings = node["Widenings"].as_array().unwrap_or_else(|| panic!("{sql}: {node}"));
    widenings.iter().map(brief).collect::<Vec<_>>().join("; ")
}

async fn check_tables(client: &Client) {
    let freed = "place eu-west [us-east] [people]; place us-east [eu-west] [people]; \
        read eu-west null [iban,name] [people]; read us-east null [iban,name] [people]";
    for (change, expected) in [
        ("notes set locality global", "store eu-west null [notes]"),
        (r#"notes set locality regional by table in "us-east""#, "store eu-west [us-east] [notes]"),
        (r#"notes set locality regional by table in "eu-west""#, ""),
        ("notes set locality regional by row", ""),
        ("notes set locality regional by row as home", "place eu-west [us-east] [notes]"),
        ("notes set residency homes(home)", ""),
        ("far set locality regional by row", "place us-east [eu-west] [far]"),
        (r#"books set locality regional by table in "us-east""#, ""),
        ("people drop residency", freed),
        ("people drop residency, set residency homes(country) mode monitor", freed),
        ("people set residency homes(name) mode monitor", ""),
        (
            "people set residency homes(name)",
            "place eu-west [us-east] [people]; place us-east [eu-west] [people]",
        ),
        ("people rename country to land", ""),
        ("events drop residency", &freed.replace("people", "early,events")),
    ] {
        assert_eq!(widened(client, &format!("alter table {change}")).await, expected, "{change}");
    }
}

async fn check_modules(client: &Client) {
    let of_both = |access: &str, columns: &str| {
        ["eu-west", "us-east"]
            .map(|home| format!("{access} {home} null [{columns}] [early,events,people]"))
            .join("; ")
    };
    for (from, to, expected) in [
        ("DE FR", "FR DE", String::new()),
        ("DE FR", "FR", "place eu-west [us-east] [early,events,people]".to_owned()),
        ("DE FR", "DE FR IT", "place us-east [eu-west] [early,events,people]".to_owned()),
        ("= 'us-east'", "= 'eu-west'", "place us-east [eu-west] [early,events,people]".to_owned()),
        ("iban name", "iban name country", String::new()),
        ("iban name", "iban", of_both("read", "name")),
        ("iban name'", "iban name', aggregate = 'iban'", of_both("aggregate", "iban")),
    ] {
        let sql = format!(
            "alter policy module homes replace from builtin 'by-country' with ({})",
            SETTINGS.replace(from, to)
        );
        assert_eq!(widened(client, &sql).await, expected, "{sql}");
    }

    let replace =
        |rest: &str| format!("alter policy module denied replace from builtin 'deny-list' with ({rest})");
    assert_eq!(widened(client, &replace("'us-east' = 'DE FR'")).await, "");
    assert_eq!(widened(client, &replace("")).await, "place eu-west [us-east] [guests]");
    let other_code = "alter policy module homes replace from builtin 'by-column' with (stay = 'iban name')";
    run(client, "begin read only").await;
    assert_eq!(widened(client, other_code).await.matches("place").count(), 2);
    run(client, "commit").await;
}

async fn check_database(client: &Client) {
    let join = r#"add super region west values "eu-west", "us-east""#;
    for (change, expected) in [
        (r#"set primary region "us-east""#, "store eu-west [us-east] [notes]"),
        (r#"add region "ap-south""#, "place eu-west [ap-south] [guests]; place us-east [ap-south] [guests]"),
        (r#"add super region west values "eu-west""#, ""),
        (
            join,
            "store eu-west [us-east] [early,events,guests,notes,people]; \
             store us-east [eu-west] [early,events,far,guests,people]",
        ),
    ] {
        assert_eq!(widened(client, &format!("alter database bank {change}")).await, expected, "{change}");
    }

    let lifted = top_node(client, "alter database bank placement default").await;
    assert_eq!(
        [&lifted["Outcome"], &lifted["Error"]["Code"], &lifted["Widenings"]],
        [&json!("refused"), &json!("42P16"), &Value::Null]
    );

    // The statements of a transaction count together.
    run(client, &format!("begin; alter database bank {join}")).await;
    let within = widened(client, "alter table people set residency homes(country) within super region").await;
    assert!(
        within.contains("store eu-west [us-east]")
            && within.contains("read eu-west [us-east] [iban,name] [people]"),
        "{within}"
    );
    run(client, "rollback").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_lists_what_other_regions_gain() {
    let demo = Demo::start();
    let admin = connect(&demo.url).await;
    run(&admin, r#"create database bank primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    let client = &connect(&demo.url.replace("/app?", "/bank?")).await;
    run(client, &format!("create policy module homes from builtin 'by-country' with ({SETTINGS})")).await;
    run(client, "create policy module denied from builtin 'deny-list' with ('us-east' = 'DE')").await;
    run(client, SCHEMA).await;

    check_tables(client).await;
    check_modules(client).await;
    check_database(client).await;
    let lines = rows(client, "explain alter table notes set locality global").await;
    assert!(
        lines.starts_with("Widens a border: every region may store rows of eu-west (tables \"notes\")\n"),
        "{lines}"
    );

    // Without its last region, a database has no border.
    run(&admin, r#"create database lone primary region "eu-west" placement restricted"#).await;
    let lone = &connect(&demo.url.replace("/app?", "/lone?")).await;
    run(lone, "create table t (id int primary key)").await;
    let drop_last = r#"alter database lone drop region "eu-west""#;
    refused(
        lone,
        drop_last,
        "42501",
        r#"tables "t" from region "eu-west" across its border to every region"#,
    )
    .await;
    run(lone, &format!("set local meridian.may_export = on; {drop_last}")).await;
}
