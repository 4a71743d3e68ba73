//! Privileges around routines where PostgreSQL has no answer. `scripts/programs/rights` has the cases that it shares.

use super::backends::session;
use super::demo::Demo;
use super::sql::{refused, rows, run};
use tokio_postgres::Client;
use workload::postgres::connect;

#[tokio::test(flavor = "multi_thread")]
async fn routines_bypass_no_privilege() {
    let demo = Demo::start();
    let (admin, reader) = (connect(&demo.urls[0]).await.unwrap(), connect(&demo.urls[1]).await.unwrap());
    run(&admin, "create role reader in role pg_monitor").await;
    run(&reader, "set session authorization reader").await;

    the_past_is_read_with_present_routines(&admin, &reader).await;
    a_refresh_leaves_no_type_and_fires_no_pending_trigger(&admin).await;
    tenants_are_shown_to_readers_of_their_table(&admin, &reader).await;
    a_refresh_leaves_no_view_that_is_temporary_by_its_source(&admin).await;

    run(&admin, "create database maintained postgres_version 18").await;
    a_maintainer_does_not_choose_the_owners_functions(&session(&demo, 0, "maintained").await.0).await;
}

async fn a_maintainer_does_not_choose_the_owners_functions(admin: &Client) {
    run(
        admin,
        "create schema own authorization reader;
         create function shout() returns text language plpgsql as $$ begin return upper('a'::varchar); end $$;
         create materialized view m as select shout(); grant maintain on m to reader; set role reader;
         create function own.upper(varchar) returns text language sql return current_user::text;
         set search_path = own, public; refresh materialized view m; reset role",
    )
    .await;
    assert_eq!(rows(admin, "table m").await, "A");
}

async fn a_refresh_leaves_no_view_that_is_temporary_by_its_source(admin: &Client) {
    run(
        admin,
        "create temp table scratch (a int);
         create function shadow() returns int language plpgsql as $$ begin
             create view report as select 1 where 'scratch'::regclass is not null; return 1; end $$;
         create materialized view shadowing as select shadow() with no data",
    )
    .await;
    refused(admin, "refresh materialized view shadowing", "42501", "security-restricted").await;
}

async fn the_past_is_read_with_present_routines(admin: &Client, reader: &Client) {
    run(
        admin,
        "create table secrets (v text); insert into secrets values ('plain');
         create table guarded (id int); insert into guarded values (1), (2);
         create function visible(int) returns boolean language sql return true;
         alter table guarded enable row level security; create policy own on guarded using (visible(id));
         create function mask(text) returns text language plpgsql as 'begin return $1; end';
         create view masked as select mask(v) from secrets;
         create view below as table secrets; create view above as table below;
         create function replaced() returns text language sql security definer as 'table secrets';
         create function demoted() returns text language sql security definer as 'table secrets';
         create function given() returns text language sql security definer as 'table secrets';
         create function recreated() returns text language sql as 'table secrets';
         create function renamed() returns text language sql as 'table secrets';
         create function dropped() returns text language sql as 'table secrets';
         create function lent(query text, out v text) language plpgsql security definer as 'begin execute query into v; end';
         grant select on guarded, masked, above to reader",
    )
    .await;
    run(admin, "insert into guarded values (3)").await;
    let then = rows(admin, "select clock_timestamp()").await;
    let past = |source: &str| format!("select * from {source} as of system time '{then}'");
    assert_eq!(rows(reader, &past("masked, replaced()")).await, "plain|plain");

    run(
        admin,
        "create or replace function visible(int) returns boolean language sql return $1 = 1;
         create or replace function mask(text) returns text language plpgsql as $$ begin return '***'; end $$;
         create or replace view below as select '***' v;
         create or replace function replaced() returns text language sql security definer return '***';
         alter function demoted security invoker; alter function given owner to reader;
         drop function recreated, dropped; alter function renamed rename to retired;
         create function recreated() returns text language sql return '***';
         create function renamed() returns text language sql return '***';
         create function is_current() returns boolean language sql return true",
    )
    .await;
    run(reader, "select is_current()").await;

    // Neither definition is safe for other roles: the old one may be more generous, and so may the new one.
    assert_eq!(rows(admin, &past("masked, replaced()")).await, "***|***");
    assert_eq!(rows(admin, &past("lent('select recreated()')")).await, "***");
    let changed = ["guarded", "masked", "replaced()", "lent('select recreated()')", "demoted()", "given()"];
    for source in changed.into_iter().chain(["above", "lent('table below')"]) {
        refused(reader, &past(source), "42501", "permission denied").await;
    }
    for source in ["dropped()", "lent('select dropped()')", "lent('select renamed()')"] {
        refused(reader, &past(source), "42883", "does not exist").await;
    }

    // The owner still reads the old view, and can look up the old definitions.
    assert_eq!(rows(admin, &past("above")).await, "plain");
    let definition = past("(select pg_get_functiondef(oid) from pg_proc where proname = 'replaced') old");
    assert!(rows(admin, &definition).await.contains("table secrets"));
}

async fn a_refresh_leaves_no_type_and_fires_no_pending_trigger(admin: &Client) {
    run(
        admin,
        "create function runs(statement text) returns int language plpgsql as 'begin execute statement; return 1; end';
         create function nothing() returns trigger language plpgsql as 'begin return null; end';
         create constraint trigger late after insert on secrets initially deferred for each row execute function nothing()",
    )
    .await;
    for statement in ["create domain pg_temp.text as int", "set constraints all immediate"] {
        let sql = format!(
            "insert into secrets values (''); create materialized view m as select runs('{statement}')"
        );
        refused(admin, &sql, "42501", "security-restricted").await;
    }
}

async fn tenants_are_shown_to_readers_of_their_table(admin: &Client, monitor: &Client) {
    run(admin, "create table files (tenant text primary key)").await;
    run(admin, "select create_distributed_table('files', 'tenant', shard_count => 1)").await;
    run(admin, "insert into files values ('acme')").await;

    let shown = "select count(*), count(tenant), count(tenant_attribute) from meridian_catalog.hot_tenants, citus_stat_tenants";
    run(monitor, "select 'files'::regclass").await;
    assert_eq!(rows(monitor, shown).await, "1|0|0");
    run(admin, "grant select on files to reader").await;
    run(monitor, "table files").await;
    assert_eq!(rows(monitor, shown).await, "1|1|1");
}
