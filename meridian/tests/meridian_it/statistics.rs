//! ANALYZE: what it finds, who sees that, and when plans go by it.

use super::demo::Demo;
use super::monitoring::get;
use super::sql::{confine_to_own_regions, refused, rows, run};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio_postgres::Client;
use workload::postgres::{connect, connect_and_hear};

const WAIT: Duration = Duration::from_secs(90);

async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let asked = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(WAIT, asked).await.unwrap_or_else(|_| panic!("never true: {what}"));
}

async fn tuples(client: &Client, table: &str) -> String {
    rows(client, &format!("select reltuples from pg_class where relname = '{table}'")).await
}

async fn stats(client: &Client, table: &str, columns: &str) -> String {
    rows(client, &format!("select {columns} from pg_stats where tablename = '{table}' order by attname"))
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn analyze_finds_what_postgresql_finds_and_forgets_it_with_the_rows() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    let fill = "create type mood as enum ('sad', 'glad');
        create table t (id int primary key, kind text, m mood, n int, j json);
        insert into t select i, case when i <= 30 then 'a' when i <= 50 then 'b' end,
            (case when i <= 40 then 'glad' else 'sad' end)::mood, least(i, 4), null from generate_series(1, 60) i";
    run(&client, fill).await;
    assert_eq!(tuples(&client, "t").await, "-1");

    run(&client, "analyze t (kind)").await;
    assert_eq!(stats(&client, "t", "attname").await, "kind");
    run(&client, "analyze t (n), t (m)").await;
    let all = "attname, null_frac, n_distinct, most_common_vals, most_common_freqs, histogram_bounds";
    let expected = [
        "kind|0.16666667|2|{a,b}|{0.5,0.33333334}|NULL",
        "m|0|2|{glad,sad}|{0.6666667,0.33333334}|NULL",
        "n|0|4|{4}|{0.95}|{1,2,3}",
    ];
    assert_eq!(stats(&client, "t", all).await, expected.join("\n"));

    run(&client, "vacuum (full, analyze) t").await;
    assert_eq!(stats(&client, "t", "attname, n_distinct").await, "id|-1\nj|0\nkind|2\nm|2\nn|4");
    let counted =
        "select n_live_tup, analyze_count, last_analyze > now() - interval '1 hour', last_autoanalyze,
        (select relpages from pg_class where oid = relid) from pg_stat_user_tables";
    assert_eq!(rows(&client, counted).await, "60|3|t|NULL|1");

    run(&client, "alter table t drop column kind; alter table t add column kind int").await;
    assert_eq!(stats(&client, "t", "attname").await, "id\nj\nm\nn");
    run(&client, "alter table t alter n type text").await;
    assert_eq!(stats(&client, "t", "attname, most_common_vals").await, "id|NULL\nj|NULL\nm|{glad,sad}");
    run(&client, "begin; alter table t alter m type text; rollback").await;
    run(
        &client,
        "begin; alter table t alter id type int using -id; alter table t alter j type jsonb; commit",
    )
    .await;
    assert_eq!(stats(&client, "t", "attname, most_common_vals").await, "m|{glad,sad}");
    assert_eq!(rows(&client, counted).await, "60|3|t|NULL|1");

    run(&client, "analyze; begin; truncate t; rollback; vacuum (analyze false) t").await;
    assert_eq!(tuples(&client, "t").await, "60");
    run(&client, "truncate t").await;
    assert_eq!((&*tuples(&client, "t").await, &*stats(&client, "t", "attname").await), ("-1", ""));
}

#[tokio::test(flavor = "multi_thread")]
async fn analyze_sees_its_own_transaction_and_waits_for_no_other() {
    let demo = Demo::start();
    let (own, other) = (connect(&demo.url).await.unwrap(), connect(&demo.urls[1]).await.unwrap());
    run(&own, "begin; create table t (v text); insert into t values ('a'), ('a'); analyze t").await;
    assert_eq!(stats(&own, "t", "most_common_vals").await, "{a}");
    run(&own, "savepoint s; insert into t values ('b'); analyze; rollback to s; commit").await;
    assert_eq!(tuples(&other, "t").await, "2");

    run(&own, "begin; insert into t values ('secret'), ('secret'), ('secret'); analyze t").await;
    assert_eq!(stats(&own, "t", "most_common_vals").await, "{secret,a}");
    assert_eq!(stats(&other, "t", "most_common_vals").await, "{a}");
    run(&other, "begin read only; analyze t; commit").await;
    assert_eq!(tuples(&other, "t").await, "2");
    run(&own, "commit").await;
    assert_eq!(tuples(&other, "t").await, "5");

    run(&own, "begin; delete from t; analyze t; rollback").await;
    assert_eq!(tuples(&own, "t").await, "5");
    run(&own, "create temp table scratch as select generate_series(1, 35000) as n").await;
    run(&other, "analyze").await;
    assert_eq!(tuples(&own, "scratch").await, "-1");
    run(&own, "analyze scratch").await;
    assert_eq!(tuples(&own, "scratch").await, "35000");
    assert_eq!(stats(&own, "scratch", "n_distinct, cardinality(histogram_bounds)").await, "-1|101");
}

#[tokio::test(flavor = "multi_thread")]
async fn analyze_is_for_owners_and_its_values_are_for_readers() {
    let demo = Demo::start();
    let heard = Arc::new(Mutex::new(Vec::new()));
    let notices = heard.clone();
    let client = connect_and_hear(&demo.url, move |notice| {
        notices.lock().unwrap().push(format!("{}: {}", notice.severity(), notice.message()));
    });
    let client = client.await.unwrap();
    let said = async |sql: &str| {
        run(&client, sql).await;
        std::mem::take(&mut *heard.lock().unwrap())
    };
    run(&client, "create role guest; create table t (id serial primary key); insert into t values (1)").await;

    let verbose = said("analyze (verbose, skip_locked off) t, t_pkey, t_id_seq, pg_class").await;
    let no_table = |name| {
        format!(r#"WARNING: skipping "{name}" --- cannot analyze non-tables or special system tables"#)
    };
    assert_eq!(
        verbose[..3],
        [no_table("t_pkey"), no_table("t_id_seq"), r#"INFO: analyzing "public.t""#.into()]
    );
    refused(&client, "analyze (full) t", "42601", r#"unrecognized ANALYZE option "full""#).await;
    refused(&client, "analyze (verbose 7) t", "42601", "verbose requires a Boolean value").await;
    refused(&client, "analyze nothing", "42P01", "nothing").await;
    refused(&client, "analyze t (nothing)", "42703", "nothing").await;
    refused(&client, "begin as of system time '-1us'; analyze t", "25006", "earlier time").await;
    run(&client, "rollback").await;
    refused(&client, "alter system set autovacuum = maybe", "22023", "Boolean").await;

    let warning = r#"WARNING: skipping "t" --- only table or database owner can analyze it"#;
    assert_eq!(said("insert into t values (2); set role guest; analyze t").await, [warning]);
    assert_eq!((&*tuples(&client, "t").await, &*stats(&client, "t", "attname").await), ("1", ""));
    refused(&client, "alter system set autovacuum = off", "42501", "").await;
    run(&client, "reset role; grant select on t to guest; set role guest").await;
    assert_eq!(stats(&client, "t", "attname").await, "id");
}

#[tokio::test(flavor = "multi_thread")]
async fn prepared_statements_of_all_routers_follow_the_statistics() {
    const JOIN: &str = "explain select count(*) from a join b on a.v = b.v";
    let demo = Demo::start();
    let (own, other) = (connect(&demo.url).await.unwrap(), connect(&demo.urls[1]).await.unwrap());
    let grow = |table: &str, rows: u32| format!("insert into {table} select generate_series(1, {rows})");
    run(
        &own,
        &format!("create table a (v int); create table b (v int); {}; {}", grow("a", 300), grow("b", 3)),
    )
    .await;
    run(&own, "analyze").await;

    let statements = [own.prepare(JOIN).await.unwrap(), other.prepare(JOIN).await.unwrap()];
    let plan = async |at: usize| -> Vec<String> {
        let lines = [&own, &other][at].query(&statements[at], &[]).await.unwrap();
        lines.iter().map(|line| line.get(0)).collect()
    };
    let before = plan(0).await;
    until("the other router has the statistics", async || plan(1).await == before).await;

    run(&own, &grow("b", 20_000)).await;
    assert_eq!(plan(0).await, before);
    run(&own, "analyze b").await;
    let after = plan(0).await;
    assert_ne!(after, before);
    until("the other router has heard", async || plan(1).await == after).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn values_are_shown_only_where_their_rows_may_go() {
    let demo = Demo::start();
    let root = connect(&demo.url).await.unwrap();
    run(&root, r#"create database shop primary region "eu-west" regions "us-east""#).await;
    let at = async |region: usize| connect(&demo.urls[region].replace("/app?", "/shop?")).await.unwrap();
    let (eu, us) = (at(0).await, at(1).await);
    confine_to_own_regions(&eu, "shop").await;
    for sql in [
        "create policy module lands from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US')",
        "create table guarded (land text) residency lands(land)",
        "create table spread (land text) locality regional by row",
        "create table home (land text)",
        "insert into guarded values ('DE'), ('DE'); insert into home values ('DE'), ('DE')",
        "insert into spread values ('DE'), ('DE'), ('DE')",
    ] {
        run(&eu, sql).await;
    }
    run(&us, "insert into spread values ('US'), ('US')").await;
    run(&us, "analyze").await;

    let shown = "select tablename, most_common_vals from pg_stats where attname = 'land' order by 1";
    assert_eq!(rows(&eu, shown).await, "guarded|{DE}\nhome|{DE}\nspread|{DE,US}");
    assert_eq!(rows(&us, shown).await, "guarded|NULL\nhome|{DE}\nspread|{DE,US}");

    run(&eu, "alter database shop placement restricted").await;
    run(&eu, "alter database shop drop super region world").await;
    assert_eq!(rows(&eu, shown).await, "guarded|{DE}\nhome|{DE}\nspread|NULL");
    assert_eq!(rows(&us, shown).await, "guarded|NULL\nhome|NULL\nspread|NULL");
    assert_eq!(tuples(&us, "spread").await, "5");

    run(&us, "begin; truncate home; insert into home values ('FR'); analyze home; commit").await;
    assert_eq!(rows(&eu, shown).await, "guarded|{DE}\nhome|NULL\nspread|NULL");
}

fn versions_scanned(demo: &Demo) -> u64 {
    let metrics = get(demo, "/metrics");
    let counts = metrics.lines().filter(|line| line.starts_with("meridian_cell_versions_scanned_total"));
    counts.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_table_is_estimated_from_a_sample_in_its_own_region() {
    let demo = Demo::start();
    let root = connect(&demo.url).await.unwrap();
    run(&root, r#"create database shop primary region "eu-west" regions "us-east""#).await;
    let at = async |region: usize| connect(&demo.urls[region].replace("/app?", "/shop?")).await.unwrap();
    let (eu, us) = (at(0).await, at(1).await);
    // Among 5,000 small tenants with sparse ids, one has a third of the rows under sequential names, and one under random names.
    for sql in [
        "alter database shop placement restricted",
        "create table t (tenant bigint, name text, kind int, pad text, primary key (tenant, name))",
        "alter table t split at values (100), (1000000)",
        "insert into t select (g / 10) * (g / 10), g, g % 7, repeat('x', 150) from generate_series(1, 50000) g",
        "insert into t select 5000, 100000 + g, g % 7, repeat('x', 100) from generate_series(1, 50000) g",
        "insert into t select 7000000, md5(g::text), null, repeat('x', 250) from generate_series(1, 50000) g",
    ] {
        run(&eu, sql).await;
    }
    let assert_near = |found: String, expected: f64, error: f64| {
        assert!((found.parse::<f64>().unwrap() / expected - 1.0).abs() < error, "{found} for {expected}");
    };
    let of = async |column: &str, figure: &str| {
        rows(&eu, &format!("select {figure} from pg_stats where tablename = 't' and attname = '{column}'"))
            .await
    };

    let scanned_by = async |client: &Client, sql: &str| {
        let before = versions_scanned(&demo);
        run(client, sql).await;
        versions_scanned(&demo) - before
    };
    until("the intents are resolved", async || scanned_by(&eu, "select count(*) from t").await >= 150_000)
        .await;
    let scanned = scanned_by(&us, "analyze t").await;
    assert!((10_000..75_000).contains(&scanned), "{scanned} versions");

    assert_near(tuples(&us, "t").await, 150_000.0, 0.1);
    assert_near(of("tenant", "n_distinct").await, 5_003.0, 0.25);
    assert_near(of("tenant", "most_common_freqs[2]").await, 0.333, 0.2);
    assert_near(of("kind", "null_frac").await, 0.333, 0.2);
    assert_eq!((&*of("kind", "n_distinct").await, &*of("name", "n_distinct").await), ("7", "-1"));
    assert_eq!(stats(&us, "t", "histogram_bounds").await, ["NULL"; 4].join("\n"));

    run(&eu, "update t set kind = 7 where tenant < 1000000 and tenant <> 5000").await;
    run(&eu, "begin; delete from t where tenant = 5000; analyze t").await;
    assert_near(tuples(&eu, "t").await, 100_000.0, 0.15);
    run(&eu, "commit").await;
    run(&eu, "analyze t").await;
    assert_near(tuples(&eu, "t").await, 100_000.0, 0.15);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_loaded_table_is_analysed_without_being_asked() {
    let demo = Demo::start_with(&["--auto-analyze", "on"]);
    let client = connect(&demo.url).await.unwrap();
    run(&client, "create table t as select generate_series(1, 500) as n").await;

    let analysed = "select n_live_tup, last_autoanalyze is not null, last_analyze from pg_stat_user_tables";
    until(analysed, async || rows(&client, analysed).await == "500|t|NULL").await;
}
