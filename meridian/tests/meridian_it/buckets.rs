//! Tables and indexes with buckets answer as plain ones do, whatever is read, written or altered.

use super::demo::Demo;
use super::sql::{refused, rows, run, table};
use super::together::{becomes, has_ranges};
use tokio_postgres::Client;
use workload::postgres::connect;

const COLUMNS: &str = "a int not null, b text not null, c int8, d numeric";
/// Each makes a table `$t` of `$c`, which are the columns.
const LAYOUTS: [&str; 7] = [
    "create table $t ($c, primary key (a, b) using hash with (bucket_count = 3), unique (c, a, b) using hash with bucket_count = 2)",
    "create table $t ($c, primary key (a hash, b desc)); create index on $t (c hash, d desc) split into 2 tablets",
    "create table $t ($c, primary key ((b, a) hash)); create index on $t (c desc) using hash with (bucket_count = 2)",
    "create table $t ($c, primary key (a desc, b)) split at values ((20), (10, 'k3'))",
    "create table $t ($c, primary key (b, a)); create index on $t (c); select create_distributed_table('$t', 'a')",
    "create table $t ($c, unique (a, b)); select create_distributed_table('$t', 'b', shard_count => 2)",
    "create table $t ($c, primary key (a, b) using hash with (bucket_count = 2)) locality regional by row",
];
const WRITES: [&str; 7] = [
    "insert into $t select i / 10, 'k' || i % 10, nullif(i % 37, 0), i % 7 * 1.50 from generate_series(0, 2999) i",
    "update $t set a = a + 1000, b = b || 'x' where c = 5",
    "delete from $t where a between 30 and 33 or b = 'k7' and a > 250",
    "insert into $t values (1, 'k1', 1, 1), (1, 'new', 2, 2) on conflict (a, b) do update set d = 99",
    "insert into $t values (2, 'k1', 1, 1) on conflict do nothing",
    "alter table $t alter column a type int8",
    "update $t set c = c + 1 where a = 12",
];
const READS: [&str; 16] = [
    "select * from $t order by a, b",
    "select * from $t order by b desc, a desc limit 25 offset 3",
    "select * from $t order by a, b desc limit 200",
    "select * from $t where a = 1 and b = 'k1'",
    "select * from $t where a = 7::int2 order by b",
    "select * from $t where b = 'k4' and a < 20 order by a desc",
    "select * from $t where a in (3, 200, 9999) and b in ('k1', 'k9') order by 1, 2",
    "select * from $t where a > 295 order by a, b",
    "select * from $t where b like 'k2x%' order by a",
    "select c from $t where c >= 35 order by c",
    "select c from $t order by c desc limit 100",
    "select * from $t where c is null order by 1, 2",
    "select min(a), max(a), min(c), max(c), count(*), sum(d) from $t",
    "select a, count(*), sum(c) from $t where a < 15 group by a order by a",
    "select count(*), sum(r.c) from plain l join $t r using (a, b) where l.c = 3",
    "select a, b from $t where a >= 100 order by a, b limit 5 for update",
];

async fn start() -> (Demo, Client) {
    let demo = Demo::start();
    let app = connect(&demo.url).await.expect("a connection");
    run(&app, "create database spread primary region \"eu-west\" regions \"us-east\"").await;
    let client = connect(&demo.url.replace("/app?", "/spread?")).await.expect("a connection");
    (demo, client)
}

async fn definition(client: &Client, name: &str) -> String {
    table(client, &format!("show create table {name}")).await.remove(0).remove(1)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_layout_answers_as_a_plain_table_and_is_made_again_from_its_definition() {
    let (_demo, client) = start().await;
    let of = |sql: &str, name: &str| sql.replace("$t", name).replace("$c", COLUMNS);
    let names: Vec<String> = (0..LAYOUTS.len()).map(|n| format!("t{n}")).collect();
    let plain = ("create table $t ($c, primary key (a, b))", "plain");
    for (layout, name) in [plain].into_iter().chain(LAYOUTS.into_iter().zip(names.iter().map(String::as_str)))
    {
        for sql in [layout].iter().chain(&WRITES) {
            run(&client, &of(sql, name)).await;
        }
    }

    for name in &names {
        for method in ["reset all", "set enable_hashjoin = off; set enable_mergejoin = off"] {
            run(&client, method).await;
            for sql in READS {
                assert_eq!(
                    rows(&client, &of(sql, name)).await,
                    rows(&client, &of(sql, "plain")).await,
                    "{name}: {sql}"
                );
            }
        }
        refused(&client, &of("insert into $t values (1, 'k1')", name), "23505", "duplicate key").await;
        assert!(table(&client, &of("check table $t", name)).await.iter().all(|row| row[4] == "0"), "{name}");

        let children = "create table child (a int, b text, foreign key (a, b) references $t (a, b) on delete cascade,
            primary key (b hash, a)); insert into child values (1, 'k1'), (2, 'k1'); delete from $t where a = 1";
        run(&client, &of(children, name)).await;
        assert_eq!(rows(&client, "select * from child").await, "2|k1", "{name}");
        refused(&client, "insert into child values (1, 'k2')", "23503", "foreign key").await;

        let shown = definition(&client, name).await;
        run(&client, &format!("drop table child, {name}; {shown}")).await;
        assert_eq!(definition(&client, name).await, shown);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn buckets_show_in_plans_and_ranges_and_not_in_the_catalog_of_postgresql() {
    let (_demo, client) = start().await;
    run(&client, "create table events (id int primary key using hash with (bucket_count = 4), at int)").await;
    run(&client, "insert into events select i, -i from generate_series(1, 500) i").await;
    run(&client, "create unique index by_time on events (at) using hash with (bucket_count = 3)").await;
    has_ranges(&client, "events_pkey", 4).await;
    has_ranges(&client, "by_time", 3).await;
    assert_eq!(table(&client, "show ranges from index by_time").await.len(), 3);

    for (query, expected) in [
        ("select * from events where id = 7", "Buckets: one of 4"),
        ("select * from events where id in (7, 8)", "Buckets: one of 4 for each value"),
        ("select * from events where at > -3", "Buckets: all 3"),
        ("select * from events order by at desc limit 3", "Buckets: all 3, merged"),
    ] {
        let plan = rows(&client, &format!("explain {query}")).await;
        assert!(plan.lines().any(|line| line.trim() == expected) && !plan.contains("Sort"), "{plan}");
    }

    let attributes = "select attname from pg_attribute where attrelid = 'events'::regclass and attnum > 0";
    assert_eq!(rows(&client, attributes).await, "id\nat");
    let index = rows(&client, "select pg_get_indexdef('by_time'::regclass)").await;
    assert_eq!(index, "CREATE UNIQUE INDEX by_time ON public.events USING btree (at)");

    ascending_keys_reach_every_range(&client).await;

    // Another locality builds all indexes anew.
    run(&client, "alter table events set locality regional by table in \"us-east\"").await;
    assert!(definition(&client, "events").await.contains("(at) USING HASH WITH (bucket_count = 3)"));
    refused(&client, "insert into events values (501, -1)", "23505", "by_time").await;

    for (sql, code, text) in [
        ("(at) using hash with (bucket_count = 1)", "22023", "between 2 and 2048, not 1"),
        ("(at) using hash with (bucket_count = 'x')", "22023", "whole number"),
        ("(at) with (bucket_count = 4)", "42P16", "needs USING HASH"),
        ("(at, id hash)", "42P16", "hash column not allowed"),
        ("(at asc) split into 2 tablets", "42P16", "HASH columns must be present"),
        ("(at hash) split into 257 tablets", "22023", "between 1 and 256"),
        ("(at hash) split at values ((1))", "0A000", "hashed key"),
    ] {
        refused(&client, &format!("create index on events {sql}"), code, text).await;
    }
}

/// The leases of these ranges spread only under load, which `cell/tests/cell_it/placement_load.rs` shows.
async fn ascending_keys_reach_every_range(client: &Client) {
    run(client, "create table log (id serial primary key using hash with (bucket_count = 4), line text)")
        .await;
    has_ranges(client, "log_pkey", 4).await;
    run(client, "insert into log (line) select repeat('x', 2000) from generate_series(1, 200)").await;
    let even =
        "select count(*) from meridian_catalog.table_ranges where table_name = 'log' and bytes > 60000";
    becomes(client, even, "4").await;
}
