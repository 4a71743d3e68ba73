//! Resharding as a user sees it: groups, Citus's function, the view, rights, regions and the past.

use super::demo::Demo;
use super::sql::{WarnedClient, refused, rows, run, table};
use tokio_postgres::Client;
use workload::postgres::connect;

async fn connect_to(url: &str, database: &str) -> Client {
    connect(&url.replace("/app?", &format!("/{database}?"))).await.expect("a connection")
}

/// Some columns of the view, for one table.
async fn shown(client: &Client, columns: &str, table: &str) -> String {
    let place = format!("database = current_database() and table_name = '{table}'");
    rows(client, &format!("select {columns} from meridian_catalog.reshards where {place}")).await
}

async fn standing(client: &Client, table: &str) -> String {
    shown(client, "in_force, stage, state, old_rows, old_checksum = new_checksum", table).await
}

/// Each table with a column of `meridian_catalog.tables`.
async fn of_tables(client: &Client, column: &str, tables: &str) -> String {
    let place = format!("database = current_database() and table_name = any ('{{{tables}}}')");
    rows(
        client,
        &format!("select table_name, {column} from meridian_catalog.tables where {place} order by 1"),
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn live_tables_get_other_shard_keys() {
    let demo = Demo::start();
    let root = connect_to(&demo.url, "app").await;
    run(&root, "create database shop").await;
    let client = connect_to(&demo.url, "shop").await;
    run(&client, "create policy module spread from builtin 'hash-buckets' with (buckets = 4)").await;

    an_interleaved_group_switches_together(&client).await;
    a_wrong_row_stops_the_switch(&client).await;
    distributed_tables_are_altered(&client).await;
    what_cannot_be_resharded_is_refused(&client).await;
    unusable_keys_are_refused_with_their_reason(&client).await;
    migrations_run_while_a_reshard_is_paused(&client, &connect_to(&demo.urls[1], "shop").await).await;
    split_points_get_their_shard_key(&WarnedClient::connect(&demo.url.replace("/app?", "/shop?")).await)
        .await;

    run(&root, r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#)
        .await;
    rows_are_resharded_in_their_regions(
        &connect_to(&demo.urls[0], "vault").await,
        &connect_to(&demo.urls[1], "vault").await,
    )
    .await;
}

async fn an_interleaved_group_switches_together(client: &Client) {
    for sql in [
        "create table orders (tenant int, id int, tags text[], primary key (tenant, id))",
        "create index on orders using gin (tags)",
        "create table lines (shop int, id int, n int, price int, primary key (shop, id, n))
         interleave in parent orders (shop, id) on delete cascade",
        "insert into orders select g % 5, g, array['t' || g % 3] from generate_series(1, 200) g",
        "insert into lines select tenant, id, n, 10 from orders, generate_series(1, 2) n",
        "create view totals as select tenant, sum(price) from orders join lines on (shop, lines.id) = (tenant, orders.id) group by 1",
    ] {
        run(client, sql).await;
    }
    let before = rows(client, "select now()").await;

    let statement = "alter table orders set shard by spread(tenant)";
    let plan = rows(client, &format!("explain {statement}")).await;
    assert!(
        plan.contains("Rewrites 200 rows of \"orders\"") && plan.contains("400 rows of \"lines\""),
        "{plan}"
    );
    assert!(plan.contains("Copies 400 rows of \"lines\" (") && plan.contains("\nSends "), "{plan}");
    refused(client, "alter table lines set shard by spread(n)", "42P16", "shares with table \"orders\"")
        .await;

    run(client, &format!("{statement} rest before switch")).await;
    assert_eq!(standing(client, "lines").await, "old|switch|resting|400|t");
    assert_eq!(shown(client, "old_key, new_key, switched_at", "lines").await, "NULL|spread(shop)|NULL");

    run(client, "alter table lines reshard switch").await;
    assert_eq!(standing(client, "orders").await, "new|reversible|resting|200|t");
    assert_eq!(shown(client, "switched_at >= compared_at", "orders").await, "t");
    assert_eq!(
        of_tables(client, "shard_by", "orders,lines").await,
        "lines|\"spread\"(\"shop\")\norders|\"spread\"(\"tenant\")"
    );
    let plan = rows(client, "explain select * from lines where shop = 1").await;
    assert!(plan.contains("Shards: one"), "{plan}");

    // The way back keeps what a cascade and an upsert have done since the switch.
    run(client, "delete from orders where tenant = 0").await;
    run(client, "insert into orders values (1, 1, '{new}') on conflict (tenant, id) do update set tags = excluded.tags").await;
    run(client, "alter table orders reshard reverse").await;
    assert_eq!(rows(client, "select count(*), sum(sum) from totals").await, "4|3200");
    assert_eq!(rows(client, "select id from orders where tags @> '{new}'").await, "1");

    run(client, statement).await;
    assert_eq!(standing(client, "lines").await, "new|complete|succeeded|320|t");
    assert_eq!(
        rows(client, &format!("select count(*) from lines as of system time '{before}'")).await,
        "400"
    );

    // A later child takes the key from its parent.
    run(client, "create table notes (tenant int, id int, primary key (tenant, id)) interleave in orders")
        .await;
    let definition = rows(client, "show create table notes").await;
    assert!(definition.contains("INTERLEAVE IN") && !definition.contains("SHARD BY"), "{definition}");
    let groups =
        of_tables(client, "group_id = 'orders'::regclass::oid, shard_by is not null", "notes,lines").await;
    assert_eq!(groups, "lines|t|t\nnotes|t|t");

    run(client, "alter table notes drop shard by").await;
    assert_eq!(of_tables(client, "group_columns, shard_by", "orders").await, "orders|{tenant,id}|NULL");
    assert_eq!(rows(client, "select count(*), sum(sum) from totals").await, "4|3200");
}

async fn a_wrong_row_stops_the_switch(client: &Client) {
    run(client, "create table events (id int primary key, what text)").await;
    run(client, "insert into events select g, 'event ' || g from generate_series(1, 50) g").await;
    run(client, "begin; alter table events set shard by spread(id) rest before switch; delete from events where id = 50; commit")
        .await;

    run(client, "alter table events reshard inject wrong row").await;
    refused(client, "alter table events reshard complete", "XX001", "differ in its rows").await;
    assert_eq!(standing(client, "events").await, "old|switch|resting|49|f");
    assert_eq!(shown(client, "error_code", "events").await, "XX001");

    run(client, "alter table events reshard cancel").await;
    assert_eq!(shown(client, "in_force, stage, state", "events").await, "old|abandoned|cancelled");
    assert_eq!(rows(client, "select count(distinct what) from events").await, "49");
}

async fn distributed_tables_are_altered(client: &Client) {
    for sql in [
        "create table companies (id int primary key)",
        "create table ads (id int, company int references companies, title text, primary key (id, company))",
        "create index on ads (title)",
        "select create_distributed_table('companies', 'id', colocate_with => 'none')",
        "select create_distributed_table('ads', 'company', colocate_with => 'companies')",
        "insert into companies select generate_series(1, 5)",
        "insert into ads select g, 1 + g % 5, 'ad ' || g from generate_series(1, 100) g",
    ] {
        run(client, sql).await;
    }
    let groups = async || {
        of_tables(client, "buckets, group_columns, group_id = 'companies'::regclass::oid", "companies,ads")
            .await
    };

    run(client, "select alter_distributed_table('ads', shard_count => 3, rest_before => 'complete')").await;
    assert_eq!(groups().await, "ads|3|{company}|t\ncompanies|3|{id}|t");
    assert_eq!(shown(client, "old_key, new_key", "companies").await, "32 shards by id|3 shards by id");
    run(client, "update ads set title = 'changed' where id = 7").await;
    run(client, "select alter_distributed_table('ads', shard_count => 32)").await;
    assert_eq!(groups().await, "ads|32|{company}|t\ncompanies|32|{id}|t");
    assert_eq!(rows(client, "select id from ads where title = 'changed'").await, "7");

    run(
        client,
        "select alter_distributed_table('ads', distribution_column := 'id', colocate_with := 'none')",
    )
    .await;
    assert_eq!(groups().await, "ads|32|{id}|f\ncompanies|32|{id}|t");
    refused(client, "insert into ads values (1000, 9, '')", "23503", "foreign key").await;

    for (arguments, code, text) in [
        ("'ads'", "22023", "at least one"),
        ("'ads', 'company', cascade_to_colocated => true", "22023", "cannot be cascaded"),
        ("'ads', 'title'", "0A000", "cannot create constraint"),
        ("'ads', shard_count => 0", "22023", "valid range"),
        ("'ads', shard_count => 2, rest_before => 'noon'", "22023", "rest_before"),
        ("'events', shard_count => 2", "55000", "not distributed"),
    ] {
        refused(client, &format!("select alter_distributed_table({arguments})"), code, text).await;
    }
}

async fn what_cannot_be_resharded_is_refused(client: &Client) {
    for sql in [
        "create table parts (id int primary key) partition by range (id)",
        "create table part partition of parts for values from (0) to (100)",
        "insert into parts select generate_series(1, 20)",
        "alter table part set shard by spread(id)",
        "insert into parts values (21)",
        "create temporary table scratch (id int primary key)",
        "create role resharder",
        "alter table notes owner to resharder",
    ] {
        run(client, sql).await;
    }
    assert_eq!(rows(client, "select count(*) from parts where id in (20, 21)").await, "2");

    for (sql, code, text) in [
        ("parts set shard by spread(id)", "0A000", "partitioned table"),
        ("scratch set shard by spread(id)", "0A000", "temporary table"),
        ("totals set shard by spread(tenant)", "42809", "totals"),
        ("events set shard by spread(what)", "42P16", "in the primary key"),
        ("events set shard by nothing_here(id)", "42704", "nothing_here"),
        ("events set shard by spread(id), add x int", "0A000", "beside other actions"),
        ("events set shard by spread(id) rest before noon", "42601", "noon"),
        ("events reshard switch", "55000", "not being resharded"),
        ("events reshard inject wrong row", "55000", "does not rest"),
    ] {
        refused(client, &format!("alter table {sql}"), code, text).await;
    }

    run(client, "set role resharder").await;
    refused(client, "alter table events set shard by spread(id)", "42501", "events").await;
    refused(client, "alter table notes set shard by spread(tenant)", "42501", "orders").await;
    assert_eq!(rows(client, "select table_name from meridian_catalog.reshards").await, "notes");
    run(client, "reset role").await;
}

async fn rows_are_resharded_in_their_regions(here: &Client, there: &Client) {
    run(here, "create policy module spread from builtin 'hash-buckets' with (buckets = 4)").await;
    run(
        here,
        "create table people (name text, primary key (name, meridian_region)) locality regional by row",
    )
    .await;
    for client in [here, there] {
        run(client, "insert into people select 'p' || g from generate_series(1, 30) g").await;
    }

    run(here, "alter table people set shard by spread(name) rest before complete").await;
    assert_eq!(
        shown(here, "stage, old_rows, new_rows, old_checksum", "people").await,
        "reversible|60|60|NULL"
    );
    refused(here, r#"alter database vault add region "ap-south""#, "55000", "being resharded").await;
    run(there, "delete from people where name = 'p1' and meridian_region = 'us-east'").await;

    run(there, "alter table people reshard verify").await;
    run(there, "alter table people drop shard by").await;
    let by_region = "select meridian_region::text, count(*) from people group by 1 order by 1";
    assert_eq!(rows(here, by_region).await, "eu-west|30\nus-east|29");
}

async fn unusable_keys_are_refused_with_their_reason(client: &Client) {
    run(client, "create extension citext; create table mails (id citext primary key)").await;
    run(
        client,
        "create collation caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
    )
    .await;
    for (column, reason) in [
        ("int primary key deferrable", "a deferrable primary key"),
        ("text collate caseless primary key", "nondeterministic collation"),
        ("int, mail citext, primary key (id, mail)", "citext"),
    ] {
        refused(client, &format!("create table odd (id {column}) shard by spread(id)"), "42P16", reason)
            .await;
    }
    refused(client, "alter table mails set shard by spread(id)", "42804", "citext").await;

    let error =
        client.batch_execute("select create_distributed_table('mails', 'id')").await.expect_err("a refusal");
    assert!(
        error.as_db_error().and_then(|error| error.detail()).is_some_and(|detail| detail.contains("citext")),
        "{error:?}"
    );
}

async fn migrations_run_while_a_reshard_is_paused(client: &Client, writer: &Client) {
    let create = "create schema early;
        create table early.m (id serial primary key, a int not null constraint small check (a < 9) constraint positive check (a > 0),
            b int constraint once unique, twice int generated always as (a * 2) stored);
        create index by_a on early.m (a); create index by_sum on early.m ((a + b)) where a > 0; insert into early.m (a, b) values (1, 1)";
    run(client, create).await;
    run(client, "alter table early.m set shard by spread(id) rest before switch").await;
    for sql in [
        "alter schema early rename to late",
        "alter table late.m alter b set default 1, alter a drop not null, drop constraint small",
        "alter table late.m rename id to key",
        "begin; alter table late.m drop constraint once; insert into late.m (a) values (20); commit",
        "begin; drop index late.by_sum; delete from late.m; rollback",
        "alter index late.by_sum set copies 3",
        "alter table late.m reshard switch",
        "alter table late.m rename a to amount",
        "alter table late.m rename constraint positive to above_zero",
        "alter index late.by_sum rename to by_total",
        "drop index late.by_a",
    ] {
        run(client, sql).await;
        run(writer, "update late.m set b = b + 10").await;
    }
    assert_eq!(shown(client, "new_key", "m").await, "spread(key)");
    for action in ["alter b set not null", "add check (b > 0)", "add unique (b)", "drop b"] {
        refused(client, &format!("alter table late.m {action}"), "55000", "being resharded").await;
    }

    // Each switch verifies that both shapes have the same rows and index entries.
    for step in ["reverse", "complete"] {
        run(client, &format!("alter table late.m reshard {step}")).await;
        let insert = "insert into late.m (amount) values (30), (null) returning b, twice";
        assert_eq!(rows(writer, insert).await, "1|60\n1|NULL", "{step}");
        refused(writer, "update late.m set amount = 0 where key = 1", "23514", "above_zero").await;
        let indexes = "select indexname from pg_indexes where schemaname = 'late' order by 1";
        assert_eq!(rows(writer, indexes).await, "by_total\nm_pkey", "{step}");
        assert!(rows(writer, "show create table late.m").await.contains("by_total SET COPIES 3"), "{step}");
    }
}

async fn split_points_get_their_shard_key(session: &WarnedClient) {
    let client = &session.client;
    let create = "create table rides (city text, id int, primary key (city, id)) shard by spread(id)";
    run(client, &format!("{create}; insert into rides values ('paris', 50)")).await;

    let shard_key = rows(client, "select meridian_shard from rides").await;
    let points = table(client, "alter table rides split at values ('paris', 50)").await;
    for literal in [format!("'{shard_key}'"), format!("'{shard_key}'::bytea")] {
        assert_eq!(
            table(client, &format!("alter table rides split at values ({literal}, 'paris', 50)")).await,
            points
        );
    }
    let warnings = session.warnings_of("alter table rides unsplit at values ('paris'), ('rome')").await;
    assert_eq!(warnings.matches("the bytes of its shard key").count(), 1, "{warnings}");
}
