//! What `tests/sql/ctid.slt` cannot show: the forms of `ctid`, its plans, and tables that PostgreSQL does not have.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio_postgres::Client;

#[tokio::test(flavor = "multi_thread")]
async fn ctid_names_one_row_and_finds_it_by_its_key() {
    let demo = Demo::start();
    let (client, _) = session(&demo, 0, "app").await;
    run(&client, "create database places primary region \"eu-west\" regions \"us-east\"").await;
    let (client, _) = session(&demo, 0, "places").await;

    for definition in [
        "(n int)",
        "(n int primary key)",
        "(n int primary key using hash with (bucket_count = 2))",
        "(n int, id uuid default gen_random_uuid(), primary key (id, n))",
        "(n int) locality regional by row",
        "(n int) partition by list (n); create table rest partition of t default",
        "(n int) partition by list (n); create table one partition of t for values in (1); create table rest partition of t default; \
         alter table rest set locality regional by row",
    ] {
        run(&client, &format!("create table t {definition}")).await;
        a_client_edits_the_row_that_it_has_read(&client, definition).await;
        run(&client, "drop table t").await;
    }
    rows_of_partitions_differ(&client).await;
    a_cursor_refuses_a_row_that_may_be_another(&demo, &client).await;
    a_cursor_keeps_a_replaced_view(&client).await;
    a_locking_cursor_does_not_end_before_its_limit(&client).await;
    a_statement_of_the_protocol_keeps_its_literals(&client).await;
    xmin_has_no_order(&client).await;
    a_regional_partition_agrees_with_its_parent(&client).await;
    a_column_of_that_name_keeps_its_meaning(&client).await;
    a_view_reads_a_later_key_with_its_owners_rights(&client).await;
    rows_with_one_key_in_two_regions_differ(&demo, &client).await;
}

async fn a_client_edits_the_row_that_it_has_read(client: &Client, definition: &str) {
    run(client, "insert into t (n) values (1), (2)").await;
    let ctid = rows(client, "insert into t (n) values (3) returning ctid").await;
    assert_eq!(rows(client, "select ctid from t where n = 3").await, ctid, "{definition}");

    for test in [
        format!("= '{ctid}'"),
        format!("in ('{ctid}', '(0,0)')"),
        format!("= any (array(select '{ctid}'::tid))"),
        format!("in (select '{ctid}'::tid limit 1)"),
    ] {
        let plan = rows(client, &format!("explain delete from t where ctid {test}")).await;
        assert!(!plan.contains("Seq Scan"), "{definition}\n{plan}");
        assert_eq!(rows(client, &format!("select n from t where ctid {test}")).await, "3", "{definition}");
    }
    assert_eq!(rows(client, &format!("delete from t where ctid = '{ctid}' returning n")).await, "3");
}

async fn a_cursor_refuses_a_row_that_may_be_another(demo: &Demo, client: &Client) {
    let (other, _) = session(demo, 1, "places").await;
    run(
        client,
        "create table cards (id int primary key, v text); insert into cards values (1, 'old'), (2, 'old')",
    )
    .await;
    let begin =
        "begin isolation level read committed; declare c cursor for select * from cards order by id; fetch c";

    run(client, begin).await;
    run(&other, "delete from cards where id = 2").await;
    run(&other, "insert into cards values (2, 'new')").await;
    assert_eq!(rows(client, "update cards set v = 'seen' where current of c returning id").await, "1");
    run(client, "fetch c").await;
    refused(client, "delete from cards where current of c", "40001", "row of a cursor").await;
    run(client, "rollback").await;

    run(
        client,
        &format!("{begin}; update cards set id = 9 where id = 1; insert into cards values (1, 'new')"),
    )
    .await;
    refused(client, "delete from cards where current of c", "0A000", "key has changed").await;
    run(client, "rollback").await;
}

async fn a_cursor_keeps_a_replaced_view(client: &Client) {
    run(client, "create view one as select 1 as x").await;
    run(client, "begin; declare c cursor for table one; create or replace view one as select 2 as x").await;
    assert_eq!(rows(client, "fetch c").await, "1");
    run(client, "rollback").await;
}

async fn a_locking_cursor_does_not_end_before_its_limit(client: &Client) {
    run(client, "begin isolation level read committed; insert into cards values (3, 'third')").await;
    run(client, "declare c cursor for select id from cards order by id limit 2 for update; fetch c").await;
    run(client, "update cards set v = 'changed' where id = 2").await;
    refused(client, "fetch c", "0A000", "LIMIT").await;
    run(client, "rollback").await;
}

async fn a_statement_of_the_protocol_keeps_its_literals(client: &Client) {
    const QUERY: &str = "select 'low'::mood::text || extract(month from date '04/03/2024')";
    run(client, "create type mood as enum ('low'); set datestyle = 'ISO, DMY'").await;
    let first = client.prepare(QUERY).await.unwrap();
    run(client, "reset datestyle").await;
    let second = client.prepare(QUERY).await.unwrap();

    run(client, "alter type mood rename value 'low' to 'calm'").await;
    for (statement, expected) in [(first, "calm3"), (second, "calm4")] {
        assert_eq!(client.query_one(&statement, &[]).await.unwrap().get::<_, String>(0), expected);
    }
    refused(client, QUERY, "22P02", "low").await;
}

async fn xmin_has_no_order(client: &Client) {
    for query in [
        "select from cards where xmin::text::bigint > 7",
        "select from (select xmin::text::bigint as n from cards) numbers where 7 <= n",
        "select from cards where xmin::text::bigint - 7 > 0",
        "select from cards where xmin::text::bigint + 1 between 7 and 9",
        "select from cards where (xmin::text::bigint, id) > (7, 1)",
        "select from cards where 7 < (select xmin::text::bigint)",
        "select 0 union all select xmin::text::bigint from cards order by 1",
        "with c as materialized (select xmin::text::bigint n from cards) select from c where n > 7",
        "with c as (delete from cards returning xmin::text::bigint n) select from c where n > 7",
        "with recursive r (m, n) as (select 0::int8, xmin::text::bigint from cards union select n, m from r) select max(m) from r",
        "select rank() over (order by xmin::text::bigint) from cards",
        "select age(xmin) from cards",
        "select max(xmin::text::bigint) from cards",
        "select id from cards order by xmin::text::bigint",
        "select from cards where xmin::text = (txid_current() % 4294967296)::text",
    ] {
        refused(client, query, "0A000", "number of a transaction").await;
    }
}

/// The dropped keys become row ids, which are equal in both partitions.
async fn rows_of_partitions_differ(client: &Client) {
    run(client, "create table whole (id int, part int) partition by list (part)").await;
    for part in [1, 2] {
        run(
            client,
            &format!(
                "create table p{part} (id int primary key, part int); insert into p{part} values (7, {part})"
            ),
        )
        .await;
        run(client, &format!("alter table whole attach partition p{part} for values in ({part})")).await;
        refused(client, "select ctid from whole", "0A000", "keys of their own").await;
        run(client, &format!("alter table p{part} drop constraint p{part}_pkey")).await;
    }

    assert_eq!(rows(client, "select count(distinct ctid) from whole").await, "2");

    let moved = rows(client, "update whole set part = 2 where part = 1 returning ctid").await;
    assert_eq!(rows(client, &format!("select count(*) from whole where ctid = '{moved}'")).await, "1");
}

async fn a_regional_partition_agrees_with_its_parent(client: &Client) {
    run(client, "create table t (n int) partition by list (n); create table rest partition of t default")
        .await;
    run(client, "alter table rest set locality regional by row").await;
    let ctid = rows(client, "insert into t values (1) returning ctid").await;
    assert_eq!(rows(client, "select ctid from rest").await, ctid);

    // Release 0.8 could give rows of two regions one row id, so the same id in another region must give another ctid.
    let moved = rows(client, "update rest set meridian_region = 'us-east' returning ctid").await;
    assert_ne!(moved, ctid);
    assert_eq!(rows(client, &format!("update t set n = 2 where ctid = '{moved}' returning n")).await, "2");

    run(
        client,
        "create table plain partition of t for values in (3); create view ids as select ctid as id from t",
    )
    .await;
    let ctid = rows(client, "update t set n = 3 returning ctid").await;
    assert_eq!(rows(client, "select ctid from plain union select id from ids").await, ctid);
}

async fn a_column_of_that_name_keeps_its_meaning(client: &Client) {
    run(client, "create table own (ctid tid); create table other (n int)").await;
    run(client, "insert into own values ('(5,5)'); insert into other values (1)").await;
    assert_eq!(rows(client, "select ctid, (select ctid from other) from own, other o").await, "(5,5)|(5,5)");
}

async fn a_view_reads_a_later_key_with_its_owners_rights(client: &Client) {
    for sql in [
        "create table badges (secret int, n int); create view placed as select ctid, n from badges",
        "create role placer; alter view placed owner to placer; grant select (n), insert on badges to placer",
        "alter table badges add primary key (secret); alter table badges alter secret set default 7",
    ] {
        run(client, sql).await;
    }
    let insert = "insert into placed (n) values (1) returning ctid";
    refused(client, insert, "42501", "badges").await;

    run(client, "grant select (secret) on badges to placer").await;
    assert_eq!(rows(client, insert).await, rows(client, "select ctid from badges").await);
}

/// Without its key, a table may have equal rows in two regions.
async fn rows_with_one_key_in_two_regions_differ(demo: &Demo, client: &Client) {
    run(client, "create database apart primary region \"eu-west\" regions \"us-east\"").await;
    run(client, "alter database apart placement restricted").await;
    let (home, _) = session(demo, 0, "apart").await;
    let (abroad, _) = session(demo, 1, "apart").await;
    for sql in [
        "create table whole (id bigint not null) partition by list (id)",
        "create table rest (id bigint primary key default unique_rowid()) locality regional by row",
        "alter table whole attach partition rest default",
        "insert into rest (id, meridian_region) values (7, 'eu-west')",
    ] {
        run(&home, sql).await;
    }
    let twin = "insert into rest (id, meridian_region) values (7, 'us-east')";
    refused(&abroad, twin, "23505", "rest_pkey").await;

    run(&home, "alter table rest drop constraint rest_pkey").await;
    run(&abroad, twin).await;
    assert_eq!(rows(&home, "select count(*), count(distinct ctid) from rest").await, "2|2");
}
