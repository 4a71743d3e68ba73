//! Residency holds for values that pass through functions, cursors, triggers and errors, and across changes of placement.

use crate::demo::Demo;
use crate::reports::{report_that, residency};
use crate::residency::Hearing;
use crate::sql::{refused, rows, run};
use evidence::{Finding, Verdict};
use std::path::Path;
use std::process::{Command, Stdio};
use tokio_postgres::Client;

/// Only rows of us-east hold this value, and no definition does.
const MARKER: &str = "Qz7Kx9Wv3";
const FAR: &str = r#"rows of table "far" in region "eu-west", which PLACEMENT RESTRICTED forbids"#;

const SCHEMA: &str = r#"
    create table far (id int primary key, v text) locality regional by table in "us-east";
    create table near (id int primary key, v text); insert into near values (1, 'near');
    create table people (id int, v text, primary key (meridian_region, id)) locality regional by row;
    create function inlined() returns setof far language sql stable as 'select * from far';
    create function changing() returns setof far language sql volatile as 'select * from far';
    create function parsed() returns setof far language sql begin atomic select * from far; end;
    create function by_key(k int) returns text language plpgsql stable as $$ begin return (select v from far where id = k); end $$;
    create function point(k int) returns text language plpgsql as $$ declare x text;
        begin select v into x from far where id = k; return x; end $$;
    create function dynamic(q text) returns text language plpgsql as $$ declare x text; begin execute q into x; return x; end $$;
    create function caught() returns text language plpgsql as $$
        begin raise exception '%', point(1); exception when others then return sqlerrm; end $$;
    create function caught_upsert() returns text language plpgsql as $$ begin
        insert into far values (1) on conflict (id) do update set id = far.v::int; exception when others then return sqlerrm; end $$;
    create function fetched(c refcursor) returns text language plpgsql as $$ declare x text; begin fetch c into x; return x; end $$;
    create function opened(c refcursor) returns void language plpgsql as $$ declare x text := point(1);
        begin open c for select x from generate_series(1, 9); end $$;
    create view wrapped as select by_key(1)"#;

/// Each of these reads `far`. They need the cursors of `CURSORS`.
const QUERIES: [&str; 14] = [
    "select * from inlined()",
    "select * from changing()",
    "select * from parsed()",
    "select * from wrapped",
    "select point(1)",
    "select caught()",
    "select caught_upsert()",
    "select dynamic('select by_key(1)')",
    "select dynamic('update far set v = v returning v')",
    "select dynamic('insert into far values (1) on conflict (id) do update set v = far.v returning v')",
    "select dynamic('with w as (update far set v = v returning v) select * from w')",
    "select fetched('held')",
    "select fetched('computed')",
    "select fetched('of_variable')",
];
const CURSORS: &str = "close all; declare held cursor with hold for select v from far;
    declare computed cursor with hold for select point(1)";

#[tokio::test(flavor = "multi_thread")]
async fn no_guard_stops_at_a_function() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::open(dir.path(), &[], Stdio::inherit());
    let shop = r#"create database shop primary region "eu-west" regions "us-east" placement restricted"#;
    run(&Hearing::at(&demo, 0, "app").await.0, shop).await;
    let (eu, us) = (Hearing::at(&demo, 0, "shop").await, Hearing::at(&demo, 1, "shop").await);
    run(&us.0, SCHEMA).await;
    run(&us.0, &format!("insert into far values (1, '{MARKER} & &')")).await;

    views_refuse_the_read(&us.0).await;
    views_remember_their_sources(&eu.0, &us.0).await;
    results_do_not_spill_abroad(&eu.0, &us.0).await;
    earlier_reads_count_where_they_reach_rows(&eu.0, &us.0).await;
    fragments_do_not_spill_variables_abroad(&us.0).await;
    triggers_split_only_at_home(&us.0).await;
    routines_store_earlier_reads_only_at_home(&us.0).await;
    job_errors_quote_no_row(&eu.0, &us.0).await;
    assert!(holds_marker(&dir.path().join("us-east")));
    assert!(!holds_marker(&dir.path().join("eu-west")) && !holds_marker(&dir.path().join("ap-south")));
    assert!(report_that(&eu.0, |_| true).await.subject.unverified.is_none());

    create_table_as_is_refused(&us.0).await;
    columns_stay_and_placement_changes_are_checked(&demo).await;
}

fn holds_marker(directory: &Path) -> bool {
    Command::new("grep").args(["-rqsF", MARKER]).arg(directory).status().unwrap().success()
}

async fn views_refuse_the_read(client: &Client) {
    for query in QUERIES {
        run(client, CURSORS).await;
        run(client, "begin; select opened('of_variable')").await;
        refused(client, &format!("create materialized view m as {query}"), "42P16", FAR).await;
        run(client, "rollback").await;
    }
    let statistics =
        "create materialized view m as select dynamic('select histogram_bounds::text from pg_stats')";
    refused(client, statistics, "42P16", "values of pg_stats").await;
    run(client, "close all").await;
}

async fn views_remember_their_sources(eu: &Client, us: &Client) {
    let source = |table| {
        format!("create or replace function source() returns text language sql as 'select v from {table}'")
    };
    run(eu, &source("near")).await;
    run(eu, "create materialized view m as select source()").await;
    run(us, "do $$ begin perform point(1); refresh materialized view m; perform point(1); end $$").await;

    run(eu, &source("far")).await;
    refused(us, "refresh materialized view m", "42P16", FAR).await;
    refused(eu, "do $$ begin refresh materialized view m; end $$", "42P16", FAR).await;
    assert_eq!(rows(eu, "table m").await, "near");

    let away = r#"alter table near set locality regional by table in "us-east""#;
    refused(eu, away, "42P16", r#"view "m" would store rows of table "near""#).await;
    run(eu, "drop table near").await;
    run(us, "comment on materialized view m is 'its source is no dependency'").await;
    assert_eq!(rows(us, "select count(*) from meridian_catalog.misplaced_views").await, "0");
}

async fn results_do_not_spill_abroad(eu: &Client, us: &Client) {
    let sort = |value: &str| {
        format!(
            "select count(x) from (select repeat('x', 100) || g || {value} x from generate_series(1, 20000) g order by 1 offset 1) s"
        )
    };
    let (local, late) =
        (sort("(select dynamic('select 1'))"), sort("case when g = 20000 then point(g / g) else '' end"));
    let of_variable = format!("do $$ declare y text := point(1); begin perform ({}); end $$", sort("y"));

    for client in [eu, us] {
        run(client, "set meridian.query_memory = '1MB'").await;
    }
    run(eu, CURSORS).await;
    for query in [&sort("(select point(1))"), &sort("(select fetched('computed'))"), &late, &of_variable] {
        refused(eu, query, "53200", NO_SPILL).await;
    }
    assert_eq!(rows(eu, &local).await, "19999");
    assert_eq!(rows(us, &late).await, "19999");
    for client in [eu, us] {
        run(client, "close all; reset meridian.query_memory").await;
    }
}

/// A block whose variable `x` holds a value of `far`.
fn after_read(statements: &str) -> String {
    format!("do $do$ declare x text := point(1); r record; c refcursor := 'c'; begin {statements}; end $do$")
}

/// A query that sorts 3 MB of `wide`, which is stored in eu-west.
fn wide_sort(value: &str, condition: &str) -> String {
    format!("select count(s) from (select {value} s from wide where {condition} order by 1 offset 1) sorted")
}

const NO_SPILL: &str = r#""far" must not be written to a disk in region "eu-west""#;

async fn earlier_reads_count_where_they_reach_rows(eu: &Client, us: &Client) {
    run(eu, "create table wide as select g id, repeat('x', 1000) || g pad from generate_series(1, 3000) g")
        .await;
    run(eu, "analyze wide; set meridian.query_memory = '1MB'").await;

    let (of_text, of_variable) = (wide_sort("pad || %L", "true"), wide_sort("pad || x", "pad <> x"));
    let of_setting = wide_sort("pad || current_setting('test.value')", "true");
    for statements in [
        format!("execute format('{of_text}', x)"),
        format!("for r in execute format('{of_text}', x) loop end loop"),
        format!("execute format('declare c cursor for {of_text}', x); fetch c into r"),
        format!("execute format('do $$ begin perform ({of_text}); end $$', x)"),
        format!("x := set_config('test.value', x, true); perform ({of_setting})"),
        format!("execute format('set local test.value = %L', x); perform ({of_setting})"),
        format!("set local plan_cache_mode = force_custom_plan; perform ({of_variable})"),
    ] {
        refused(eu, &after_read(&statements), "53200", NO_SPILL).await;
    }
    for statements in [
        format!("perform ({})", wide_sort("pad || 1", "pad <> x")),
        format!("execute format('{}', x)", wide_sort("pad", "pad <> %L")),
        format!("execute '{}'", wide_sort("pad || ''a''", "true")),
        format!("set local test.value = 'a'; perform ({of_setting})"),
    ] {
        run(eu, &after_read(&statements)).await;
    }

    let deferred = format!(
        "create function sorts() returns trigger language plpgsql as $$ begin perform ({}); return null; end $$;
         create constraint trigger sorts after update on far initially deferred for each row execute function sorts()",
        wide_sort("pad || new.v", "true")
    );
    run(us, &deferred).await;
    run(eu, "begin; update far set v = v").await;
    refused(eu, "commit", "53200", NO_SPILL).await;
    run(eu, "drop trigger sorts on far; reset meridian.query_memory").await;
}

async fn fragments_do_not_spill_variables_abroad(us: &Client) {
    let join = |value: &str| {
        after_read(&format!(
            "perform count(*) from wide a join wide b on a.pad || {value} = b.pad || {value} where a.pad <> x"
        ))
    };
    run(us, "set meridian.query_memory = '1MB'; set meridian.exchanges = shuffle").await;
    run(us, &join("'a'")).await;
    // The gateway takes over from the fragment, and may not spill either.
    refused(us, &join("x"), "53200", r#""wide" must not be written to a disk in region "us-east""#).await;
    run(us, "reset meridian.query_memory; reset meridian.exchanges").await;
}

async fn routines_store_earlier_reads_only_at_home(us: &Client) {
    let through_setting = "perform set_config('test.value', x, true)";
    for statements in [
        "execute format('alter table plain split at values (%L)', x)",
        "perform isolate_tenant_to_new_shard('central', x)",
        &format!("{through_setting}; alter table plain split at values (current_setting('test.value'))"),
    ] {
        refused(us, &after_read(statements), "42501", r#"could take values of table "far""#).await;
    }
    run(us, &after_read("execute format('alter table beside split at values (%L)', x)")).await;
    run(us, &after_read("execute 'alter table plain split at values (''c'')'")).await;

    for value in ["current_setting('test.value')", "dynamic('show test.value')"] {
        let create = format!("{through_setting}; create materialized view copied as select {value}");
        refused(us, &after_read(&create), "42P16", FAR).await;
    }
    for query in [
        "setting from pg_settings",
        "setting from pg_show_all_settings()",
        "application_name from pg_stat_activity",
    ] {
        let create = format!(
            "perform set_config('application_name', x, true); create materialized view copied as select {query}"
        );
        refused(us, &after_read(&create), "42P16", FAR).await;
    }
    for write in ["insert into plain values (-1)", "update plain set v = v", "delete from plain"] {
        run(us, &format!("begin; {}", after_read(&format!("open c for {write} returning x")))).await;
        refused(us, "create materialized view copied as select fetched('c')", "42P16", FAR).await;
        run(us, "rollback").await;
    }
    run(us, "create materialized view copied as select 1").await;
    run(
        us,
        &after_read(&format!("{through_setting}; execute format('refresh materialized view %I', 'copied')")),
    )
    .await;
}

async fn triggers_split_only_at_home(us: &Client) {
    let setup = r#"create table central (v text primary key); create table plain (v text primary key); create sequence counter;
        create table beside (v text primary key) locality regional by table in "us-east";
        create function act() returns trigger language plpgsql as $$
            begin execute format(current_setting('test.command'), new.v); return null; end $$;
        create trigger act after update on far for each row execute function act()"#;
    run(us, setup).await;
    run(us, "select create_distributed_table('central', 'v', shard_count => 2)").await;

    let fire = |command: &str| format!("set test.command = $${command}$$; update far set v = v");
    for command in [
        "alter table plain split at values (%L)",
        "alter table plain unsplit at values (%L)",
        "alter table beside split at values (%L) with expiration now() + interval '1 day'",
        "select isolate_tenant_to_new_shard('central', %L)",
        "select meridian_release_tenant('central', %L)",
        "select create_reference_table('plain')",
        "select setval('counter', length(%L))",
    ] {
        refused(us, &fire(command), "42501", r#"a trigger on table "far" may not"#).await;
    }
    run(us, &fire("alter table beside split at values (%L)")).await;
    run(us, &fire("select nextval('counter')")).await;
    run(us, "alter function act set meridian.may_export = on").await;
    run(us, &fire("select setval('counter', 7); alter table plain split at values ('e')")).await;
    run(us, "drop trigger act on far").await;

    refused(us, "alter table plain split at select v from inlined()", "42501", "far").await;
    refused(us, "alter table plain split at values (point(1))", "0A000", "").await;
}

async fn job_errors_quote_no_row(eu: &Client, us: &Client) {
    let function = "create function validate(v text, code text) returns text language plpgsql immutable as $$
        begin raise exception 'not valid: %', v using errcode = code; end $$";
    run(us, function).await;
    refused(us, "create index concurrently on far (validate(v, 'P0001'))", "P0001", MARKER).await;

    for (change, code) in [
        ("alter table far add w text generated always as (validate(v, 'P0001')) stored", "P0001"),
        ("alter table far add check (validate(v, '23514') <> '')", "23514"),
        ("create index on far (validate(v, '53200'))", "53200"),
        ("alter table far add check (v::tsquery is not null)", "42601"),
    ] {
        refused(eu, change, code, "run the statement in the region of the rows").await;
    }
    refused(eu, "alter table far add constraint low check (id < 0)", "23514", r#"constraint "low""#).await;

    let errors = rows(eu, "select error from meridian_catalog.jobs").await;
    assert!(errors.contains("SQLSTATE P0001") && !errors.contains(MARKER), "{errors}");
}

async fn create_table_as_is_refused(us: &Client) {
    for query in QUERIES {
        run(us, CURSORS).await;
        run(us, "begin; select opened('of_variable')").await;
        refused(us, &format!("create table made as {query}"), "42501", FAR).await;
        run(us, "rollback").await;
    }

    for create in [
        "create table made as select x v",
        "execute format('create table made as select %L v', x)",
        "perform set_config('test.value', x, true); create table made as select current_setting('test.value')",
    ] {
        refused(us, &after_read(create), "42501", FAR).await;
    }
    let at_home = "dynamic($q$select v from people where meridian_region = 'eu-west'$q$)";
    run(us, &format!("create table made as select {at_home}")).await;
}

async fn columns_stay_and_placement_changes_are_checked(demo: &Demo) {
    let bank = r#"create database bank primary region "eu-west" regions "us-east""#;
    run(&Hearing::at(demo, 0, "app").await.0, bank).await;
    let (eu, us) = (Hearing::at(demo, 0, "bank").await, Hearing::at(demo, 1, "bank").await);
    for sql in [
        r#"create table notes (v text); create table far (v text primary key) locality regional by table in "us-east""#,
        "alter table far split at values ('boundary')",
    ] {
        run(&us.0, sql).await;
    }

    // The view shows the length of a boundary that its router knows.
    let boundaries = "select count(*) from meridian_catalog.table_ranges where start_key like '%(11 bytes)'";
    assert_eq!(rows(&eu.0, boundaries).await, "1");
    run(&us.0, "alter database bank placement restricted").await;
    assert_eq!(rows(&eu.0, boundaries).await, "0");

    let move_primary = r#"alter database bank set primary region "us-east""#;
    refused(&eu.0, move_primary, "42501", r#"would move tables "notes" from region "eu-west""#).await;
    run(&eu.0, &format!("begin; set local meridian.may_export = on; {move_primary}; rollback")).await;

    for sql in [
        r#"alter database bank add super region world values "eu-west", "us-east""#,
        "create policy module banking from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US', stay = 'iban')",
        "create table accounts (country text, iban text) residency banking (country)",
        "create function ibans() returns setof text language sql as $$ select iban from accounts where country = 'US' $$",
        "insert into accounts values ('US', 'US12'); insert into notes select country from accounts where country = 'US'",
    ] {
        run(&us.0, sql).await;
    }
    let by_policy = "its residency policy forbids";
    refused(&us.0, "create materialized view m as select ibans()", "42P16", by_policy).await;
    refused(&us.0, "insert into notes select iban from accounts where country = 'US'", "42501", by_policy)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_names_copies_that_release_0_9_did_not_check() {
    let (stored, dir) = (Path::new("tests/releases/unverified-copies"), tempfile::tempdir().unwrap());
    let (is_clean, said) = residency(stored, &["verify", "report.json", "--ca", "ca.crt"]);
    assert!(is_clean, "{said}");

    let unpacked =
        Command::new("tar").arg("xf").arg(stored.join("data.tar.zst")).arg("-C").arg(dir.path()).status();
    assert!(unpacked.unwrap().success());
    let demo = Demo::open(&dir.path().join("data"), &[], Stdio::inherit());
    let eu = Hearing::at(&demo, 0, "shop").await.0;

    let report = report_that(&eu, |_| true).await;
    let unverified = report.subject.unverified.clone().unwrap();
    assert_eq!((report.format, report.summary.verdict), (2, Verdict::Incomplete));
    assert_eq!(unverified.views, ["public.harmless", "public.leaking"]);
    // The job's row is deleted seven days after the archive was made.
    if let Ok(job) =
        rows(&eu, "select id from meridian_catalog.jobs where error like '%marker'").await.parse::<u64>()
    {
        assert_eq!(unverified.job_errors, [job]);
        assert!(report.summary.findings.contains(&Finding::UnverifiedJobError { job }));
    }

    std::fs::write(dir.path().join("report.json"), report.to_json()).unwrap();
    let (is_clean, said) = residency(dir.path(), &["verify", "report.json", "--ca", "data/certs/ca.crt"]);
    assert!(!is_clean && said.contains("public.leaking was filled through functions"), "{said}");

    refused(&eu, "refresh materialized view leaking", "42P16", FAR).await;
    run(&eu, "refresh materialized view leaking with no data; refresh materialized view harmless").await;
    assert!(report_that(&eu, |_| true).await.subject.unverified.is_none_or(|left| left.views.is_empty()));
}
