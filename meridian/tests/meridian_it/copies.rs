//! Keys, copies and new tables keep to the borders of a restricted database.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use futures::SinkExt as _;
use tokio_postgres::Client;

const SCHEMA: &str = r#"
    create table accounts (iban text);
    create policy module homes from builtin 'by-country' with ('eu-west' = 'DE', otherwise = 'us-east', stay = 'iban');
    create table people (id uuid primary key default gen_random_uuid(), country text, name text) residency homes(country);
    create table far (id int primary key, v text) locality regional by table in "us-east";
    create table near (id int primary key, v text);
    create table everywhere (v text) locality global;
    create table spread (id uuid, v text) locality regional by row;
    create view shown as select * from far;
    create view passed as select * from near;
    create function keep() returns trigger language plpgsql as 'begin insert into near values (9, old.v); return old; end';
    create trigger keep instead of delete or update on shown for each row execute function keep();
    create function pass() returns trigger language plpgsql as 'begin insert into near values (new.*); return new; end';
    create trigger pass instead of insert on passed for each row execute function pass();
    create function copy_far() returns void language sql as 'insert into near select id + 10, v from far';
    create function of_far() returns text language plpgsql as 'begin return (select v from far); end';
    create function count_far() returns bigint language plpgsql as 'begin return (select count(*) from far); end';
    create table defaulted (id int, v text default of_far());
    create table stamped (v text, id serial primary key) locality regional by table in "us-east";
    create function fill() returns trigger language plpgsql as 'begin select v into new.v from far; return new; end';
    create trigger fill before insert on stamped for each row execute function fill();
    create function set_from_far() returns bool language plpgsql
        as $$ begin perform set_config('a.z', v, true) from far; return true; end $$;
    create table noted (v text);
    create function note() returns trigger language plpgsql as $$ begin new.v := current_setting('a.z'); return new; end $$;
    create trigger note before insert on noted for each row execute function note()"#;
const ROWS: &str = "insert into far values (1, 'abroad'); insert into near values (1, 'home');
    insert into people (country, name) values ('de ', 'Anna'), ('US', 'Uma')";
const ABROAD: &str = "which PLACEMENT RESTRICTED forbids";

pub async fn check(demo: &Demo) {
    let create = r#"create database vault primary region "eu-west" regions "us-east" placement restricted"#;
    run(&session(demo, 0, "app").await.0, create).await;
    let (eu, us) = (session(demo, 0, "vault").await.0, session(demo, 1, "vault").await.0);
    run(&eu, SCHEMA).await;
    run(&eu, ROWS).await;

    every_kind_of_copy_is_refused(&us).await;
    a_handler_cannot_store_an_error_that_quotes_a_row_from_abroad(&eu, &us).await;
    harmless_writes_are_allowed(&eu).await;
    assert_eq!(crossed(&eu).await, "");
    a_before_trigger_cannot_fill_a_row_from_abroad(&eu).await;
    a_foreign_key_action_cannot_fill_a_row_from_abroad(&eu).await;
    only_an_owner_or_a_function_declares_an_export(&eu).await;
    the_report_names_moves_and_exports(&eu).await;
    a_clone_keeps_the_marks_of_exports(demo, &eu).await;
    the_report_names_tables_that_have_moved(&eu, &us).await;
    a_trigger_cannot_store_what_a_moved_row_has_left_behind(&eu).await;
    the_report_names_omissions(&eu).await;
    the_region_type_is_listed_only_if_the_application_uses_it(&eu).await;
    supplied_keys_are_checked_or_refused(&eu, &us).await;
    new_tables_get_the_placement_of_their_model(&eu).await;
    descendants_follow_a_change_of_placement(&eu).await;

    let outside = session(demo, 2, "vault").await.0;
    refused(&outside, "insert into spread (v) values ('x')", "42501", r#"no rows in region "ap-south""#)
        .await;
    run(&outside, "insert into spread (v, meridian_region) values ('x', 'us-east')").await;
    refused(&eu, "insert into people (country) values ('DEU')", "23514", "no country code").await;
    refused(&eu, "alter database vault placement default", "42P16", "needs a border").await;
}

async fn copy_line(client: &Client, target: &str, line: &'static str) -> Result<u64, tokio_postgres::Error> {
    let mut sink = std::pin::pin!(client.copy_in(&format!("copy {target} from stdin")).await?);
    sink.send(line.as_bytes()).await?;
    sink.finish().await
}

fn block(statements: &str) -> String {
    format!("do $$ declare x text; n int; r record; begin {statements}; end $$")
}

async fn every_kind_of_copy_is_refused(us: &Client) {
    let merge = "merge into near n using far f on n.id = f.id";
    for sql in [
        "insert into near select 2, v from far",
        "insert into near select 2, max(upper(v)) from shown",
        "insert into near select 2, lag(v, 0) over () from far",
        "insert into near select 2, 'a' union select 3, v from far",
        "insert into near select 2, x from far, lateral unnest(array[v]) x",
        "insert into near select 2, f::text from far f",
        "insert into near values (2, (select v from far))",
        "insert into near values (1) on conflict (id) do update set v = (select v from far)",
        "insert into near values (1) on conflict (id) do update set v = (select v from far where id = excluded.id)",
        "insert into everywhere select v from near",
        "insert into spread (v) select name from people",
        "insert into passed select 2, v from far",
        "update near set v = far.v from far",
        "update near set v = (select v from far where far.id = near.id)",
        "update shown set id = 2",
        "delete from shown",
        &format!("{merge} when matched then update set v = f.v"),
        &format!("{merge} + 1 when not matched then insert values (2, f.v)"),
        "with gone as (delete from far returning v) insert into everywhere select * from gone",
        "with kept as materialized (table far), w as (insert into near select 2, v from kept) select 1",
        "with recursive r (n, v) as (select 2, '' union select n + 1, far.v from r, far where n < 3) insert into near table r",
        "with w as (update near set v = 'y' from far where far.id = near.id returning far.v) insert into near select 2, v from w",
        "with w as (delete from near using far where far.id = near.id returning far.v) insert into near select 2, v from w",
        "with s as materialized (select set_config('a.z', v, true) from far) insert into near select 2, current_setting('a.z') from s",
        &block("perform set_config('a.z', v, true) from far; insert into noted values (null)"),
        "insert into near select 2, current_setting('a.z') where set_from_far()",
        "insert into near values (2, of_far())",
        "with w as (insert into stamped values (null) returning v) insert into near select 2, v from w",
        &block("insert into stamped values (null) returning v into x; insert into near values (2, x)"),
        "prepare carried (text) as insert into near values (2, $1); execute carried(of_far())",
        "create table made as table far",
        "create temp table made as table near",
        "select copy_far()",
        &block("select v into x from far; insert into near values (2, x)"),
        &block("for r in table far loop update near set v = r.v; end loop"),
        &block(
            "update far set v = v returning v into x; execute format('insert into near values (2, %L)', x)",
        ),
        // The row is still in the transaction's buffer.
        "insert into far values (5, 'new'); insert into near values (5, (select v from far where id = 5))",
    ] {
        refused(us, sql, "42501", ABROAD).await;
    }
    assert_eq!(copy_line(us, "defaulted (id)", "1\n").await.unwrap_err().code().unwrap().code(), "42501");
    assert_eq!(rows(us, "table near").await, "1|home");
}

async fn a_handler_cannot_store_an_error_that_quotes_a_row_from_abroad(eu: &Client, us: &Client) {
    let message = "insert into near values (2, sqlerrm)";
    let detail = "get stacked diagnostics x = pg_exception_detail; insert into near values (2, x)";
    run(eu, "alter table far add check (id < 100)").await;
    for (failing, handler) in [
        ("update far set id = v::int", message),
        ("update far set v = v::int + 1 where id = 1", message),
        ("update far set id = 100 where id = 1", detail),
        ("insert into far values (1) on conflict (id) do update set id = far.v::int", message),
        ("perform from far where v::int = 1", message),
        ("alter table far alter v type int using v::int", message),
        ("select count(*) into n from far, near where far.v::int = near.id", message),
        ("begin delete from far where v::int = 1; exception when others then raise; end", message),
    ] {
        for client in [eu, us] {
            refused(
                client,
                &block(&format!("{failing}; exception when others then {handler}")),
                "42501",
                ABROAD,
            )
            .await;
        }
    }
}

async fn harmless_writes_are_allowed(eu: &Client) {
    let anna = rows(eu, "select id from people where name = 'Anna'").await;
    for sql in [
        "insert into near select id + 1, 'constant' from far where v = 'abroad'",
        "insert into near select 2, count(*) from far",
        "insert into near values (2, count_far())",
        "with w as (insert into stamped values (null) returning id) insert into near select id + 1 from w",
        "update near set v = near.v || '!' from far where far.id = near.id and far.v <> ''",
        "update people set name = upper(name)",
        "merge into near n using far f on n.id = f.id when matched then update set v = n.v || f.id",
        "with gone as (delete from far returning id + 1 n) insert into near select n from gone",
        "insert into near select 2, name from people where name = 'Anna'",
        &format!("insert into near values (2, (select name from people where id = '{anna}'))"),
        "insert into spread (id, v, meridian_region) select id, name, meridian_region from people;
         update spread s set v = p.name || s.v from people p where p.id = s.id",
        &block(&format!(
            "select name into x from people where id = '{anna}'; insert into near values (2, x)"
        )),
        &block("x := 'given'; update far set id = v::int; exception when others then update near set v = x"),
        &block("update near set id = v::int; exception when others then update near set v = sqlerrm"),
        &block("x := 'given'; update far set v = x; update near set v = x"),
        &block("x := 'given'; if exists (select from far where v <> x) then update near set v = x; end if"),
    ] {
        run(eu, &format!("begin; {sql}; rollback")).await;
    }
}

async fn a_before_trigger_cannot_fill_a_row_from_abroad(eu: &Client) {
    let setup = "create table filled (v text);
        create trigger fill before insert on filled for each row execute function fill()";
    run(eu, setup).await;
    refused(eu, "insert into filled values (null)", "42501", ABROAD).await;
    run(eu, "alter function fill set meridian.may_export = on").await;
    assert_eq!(rows(eu, "insert into filled values (null) returning v").await, "abroad");
    run(eu, "alter function fill reset all").await;
}

async fn a_foreign_key_action_cannot_fill_a_row_from_abroad(eu: &Client) {
    let setup = "create table codes (code text primary key); insert into codes values ('abroad'), ('a'), ('b');
        create table coded (code text default of_far() references codes on update cascade on delete set default, v text);
        insert into coded values ('a')";
    run(eu, setup).await;
    refused(eu, "delete from codes where code = 'a'", "42501", ABROAD).await;
    run(eu, "update codes set code = 'c' where code = 'a'").await;
    run(eu, "create trigger fill before update on coded for each row execute function fill()").await;
    refused(eu, "update codes set code = 'd' where code = 'c'", "42501", ABROAD).await;
}

async fn only_an_owner_or_a_function_declares_an_export(eu: &Client) {
    let export = "set local meridian.may_export = on; insert into near select 2, v from far";
    run(eu, "create role exporter; grant all on far, near to exporter").await;
    refused(eu, &format!("set local role exporter; {export}"), "42501", ABROAD).await;
    run(eu, export).await;

    run(eu, "alter function copy_far set meridian.may_export = on").await;
    run(eu, "set local role exporter; select copy_far()").await;
    assert_eq!(rows(eu, "select count(*) from near where v = 'abroad'").await, "2");
}

async fn crossed(client: &Client) -> String {
    let all = "json_array_elements((meridian_residency_report()->'subject'->'crossed')::json) c";
    rows(client, &format!("select distinct c->>'table', c->>'kind' from {all} order by 1")).await
}

async fn the_report_names_moves_and_exports(eu: &Client) {
    let setup =
        "create table movers (country text) residency homes(country); insert into movers values ('US');
        create function tell() returns trigger language plpgsql set meridian.may_export = on
            as 'begin insert into everywhere values (new.country); return null; end';
        create trigger tell after update on movers for each row execute function tell()";
    run(eu, setup).await;
    let cascade =
        "create table lands (code text primary key) locality global; insert into lands values ('US');
        create table followers (country text references lands on update cascade) residency homes(country);
        insert into followers values ('US')";
    run(eu, cascade).await;
    run(eu, "update lands set code = 'DE'").await;
    run(eu, "create table undone (v text)").await;
    run(eu, "begin; set local meridian.may_export = on; insert into undone select v from far; rollback")
        .await;
    run(eu, "update movers set country = 'DE'; alter table near set (exports_acknowledged)").await;
    assert_eq!(
        crossed(eu).await,
        "public.everywhere|exported\npublic.filled|exported\npublic.followers|remains\npublic.movers|remains\npublic.near|acknowledged\npublic.undone|exported"
    );
    assert_eq!(rows(eu, "select meridian_residency_report()->'summary'->>'verdict'").await, "exported");
}

async fn a_clone_keeps_the_marks_of_exports(demo: &Demo, eu: &Client) {
    run(eu, "create database vault_clone template vault").await;
    let exports = "public.everywhere|exported\npublic.filled|exported\npublic.near|acknowledged\npublic.undone|exported";
    assert_eq!(crossed(&session(demo, 0, "vault_clone").await.0).await, exports);
    run(eu, "drop database vault_clone with (force)").await;
}

async fn the_report_names_tables_that_have_moved(eu: &Client, us: &Client) {
    for table in ["left_alone", "left_empty", "left_in_block", "left_undone", "left_unseen", "left_checked"] {
        run(eu, &format!("create table {table} (id int primary key)")).await;
    }
    run(eu, "insert into left_alone values (1); insert into left_in_block values (1); insert into left_undone values (1)").await;
    let leave = |table: &str| format!(r#"alter table {table} set locality regional by table in "us-east""#);
    run(us, &leave("left_alone")).await;
    run(us, &leave("left_empty")).await;
    run(us, &format!("begin; {}; commit", leave("left_in_block"))).await;
    run(us, &format!("begin; {}; commit", leave("left_unseen"))).await;
    run(eu, &format!("begin; {}; rollback", leave("left_undone"))).await;

    run(eu, "insert into left_checked values (1)").await;
    refused(eu, &format!("{}, add check (id > 1)", leave("left_checked")), "23514", "check").await;
    let locality = "select locality from meridian_catalog.tables where table_name = 'left_checked'";
    assert_eq!(rows(eu, locality).await, "REGIONAL BY TABLE IN PRIMARY REGION");

    let failing =
        "create table left_failed (id uuid primary key default gen_random_uuid(), home text not null);
        insert into left_failed (home) values ('us-east'), ('nowhere')";
    run(eu, failing).await;
    assert!(eu.simple_query("alter table left_failed set locality regional by row as home").await.is_err());

    let all = crossed(eu).await;
    let left: Vec<&str> = all.lines().filter(|line| line.contains("left_")).collect();
    assert_eq!(
        left,
        [
            "public.left_alone|remains",
            "public.left_checked|remains",
            "public.left_failed|remains",
            "public.left_in_block|remains",
            "public.left_undone|remains"
        ]
    );
}

async fn a_trigger_cannot_store_what_a_moved_row_has_left_behind(eu: &Client) {
    let setup = "create table patients (id uuid, diagnosis text) locality regional by row;
        create table history (old text, r meridian_internal_region not null default gateway_region()) locality regional by row as r;
        create function log_row() returns trigger language plpgsql as 'begin insert into history values (old::text); return null; end';
        create function log_all() returns trigger language plpgsql as 'begin insert into history select o::text from o; return null; end';
        insert into patients values (null, 'secret')";
    run(eu, setup).await;

    for kind in
        ["for each row execute function log_row()", "referencing old table o execute function log_all()"]
    {
        run(eu, &format!("create trigger log after update on patients {kind}")).await;
        refused(
            eu,
            "update patients set meridian_region = 'us-east', diagnosis = null",
            "42501",
            "several regions",
        )
        .await;
        run(
            eu,
            "begin; update patients set diagnosis = null; update patients set meridian_region = 'us-east'",
        )
        .await;
        let stored = rows(eu, "select r, old like '%secret%' from history order by 1").await;
        assert_eq!(stored, "eu-west|t\nus-east|f");
        run(eu, "rollback; drop trigger log on patients").await;
    }

    run(eu, "create trigger log after update on people for each row execute function log_row()").await;
    run(eu, "insert into people (country) values ('DE')").await;
    refused(eu, "update people set country = 'US' where country = 'DE'", "42501", "several regions").await;
    run(eu, "delete from people where name is null; drop trigger log on people; drop table history").await;
}

/// Release 0.10 has made both kinds without being asked to.
async fn the_report_names_omissions(eu: &Client) {
    let omissions = "select meridian_residency_report()->'subject'->>'omissions'";
    assert_eq!(rows(eu, omissions).await, "NULL");
    let setup = "set local check_function_bodies = off;
        create policy module misspelt from builtin 'by-country' with (otherwise = 'eu-west', stay = 'ibna');
        create table years (year int, country text) partition by list (year);
        create table years_1 partition of years for values in (1) residency misspelt(country);
        create table years_2 partition of years for values in (2)";
    run(eu, setup).await;
    let expected = r#"[{"partition":{"table":"public.years_2"}},{"name":{"module":"misspelt"}}]"#;
    assert_eq!(rows(eu, omissions).await.replace(' ', ""), expected);
    assert_eq!(rows(eu, "select meridian_residency_report()->'summary'->>'verdict'").await, "violated");
    run(eu, "drop table years").await;
}

async fn the_region_type_is_listed_only_if_the_application_uses_it(eu: &Client) {
    let schema = "select typnamespace::regnamespace from pg_type where typname = 'meridian_internal_region'";
    assert_eq!(rows(eu, schema).await, "pg_catalog");
    run(eu, "begin; set local meridian.plain_dump = on").await;
    assert_eq!(rows(eu, schema).await, "public");
    run(eu, "rollback; begin; create table visible (region pg_catalog.meridian_internal_region)").await;
    assert_eq!(rows(eu, schema).await, "public");
    run(eu, "rollback").await;
}

async fn supplied_keys_are_checked_or_refused(eu: &Client, us: &Client) {
    let anna = rows(eu, "select id from people where name = 'Anna'").await;
    let insert = format!("insert into people values ('{anna}', 'US')");
    refused(us, &insert, "23505", "people_pkey").await;
    run(us, &format!("{insert} on conflict (id) do nothing")).await;
    assert_eq!(rows(us, "select count(*) from people").await, "2");

    let tables = "create policy module closed from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US', stay = '*');
        create table secrets (id uuid primary key default gen_random_uuid(), country text) residency closed(country);
        create table numbered (country text, id int, primary key (country, id)) residency closed(country)";
    run(eu, tables).await;
    run(eu, "insert into secrets (country) values ('DE'); insert into numbered values ('DE', 1)").await;
    let parted =
        "create table parted (id uuid default gen_random_uuid(), n int, country text, primary key (id, n))
        partition by list (n) residency closed(country); create table parted_all partition of parted default";
    run(eu, parted).await;
    run(eu, "insert into secrets values (default, 'DE'), (default, 'DE')").await;
    copy_line(eu, "parted (n, country)", "1\tDE\n").await.unwrap();
    refused(
        eu,
        &format!("insert into secrets values (default, 'DE'), ('{anna}', 'DE')"),
        "42501",
        "supplied key",
    )
    .await;
    refused(eu, &format!("insert into secrets values ('{anna}', 'DE')"), "42501", "supplied key").await;
    refused(eu, "insert into numbered values ('DE', 1)", "23505", "numbered_pkey").await;
    let ids =
        "insert into spread (id, meridian_region) select id, 'us-east' from secrets where country = 'DE'";
    refused(eu, ids, "42501", "its residency policy forbids").await;
}

async fn placements(client: &Client, pattern: &str) -> String {
    let tables = format!("meridian_catalog.tables where database = 'vault' and table_name like '{pattern}'");
    rows(client, &format!("select distinct locality, residency from {tables} order by 1")).await
}

const BY_POLICY: &str = r#"REGIONAL BY ROW|"homes"("country")"#;

async fn new_tables_get_the_placement_of_their_model(eu: &Client) {
    for sql in [
        "create table events (year int, country text, iban text) partition by list (year) residency homes(country)",
        "create table events_1 partition of events for values in (1)",
        "create table events_2 partition of events for values in (2) partition by list (country)",
        "create table events_2_all partition of events_2 default",
        "create table events_3 (like events including all); alter table events attach partition events_3 for values in (3)",
        "create table events_of_people (like people including all); insert into events_of_people table people",
        "insert into events select generate_series(1, 3), 'US', 'US12'",
        "create table far_too (like far including all); create table plain (like events including all excluding locality)",
    ] {
        run(eu, sql).await;
    }
    assert_eq!(placements(eu, "events%").await, BY_POLICY);
    assert_eq!(placements(eu, "far%").await, r#"REGIONAL BY TABLE IN "us-east"|NULL"#);
    for year in 1..=3 {
        refused(eu, &format!("select iban from events where year = {year}"), "42501", "iban").await;
    }
    refused(eu, "alter table events attach partition plain default", "42P16", "no residency policy").await;

    let interleaved = "create table firms (country text, id int, primary key (country, id)) residency homes(country);
        create table firms_desks (country text, id int, n int, primary key (country, id, n)) interleave in firms";
    run(eu, interleaved).await;
    assert_eq!(placements(eu, "firms%").await, BY_POLICY);

    let referring = "create table visits (n int, person uuid, region meridian_internal_region not null)
            partition by list (n) locality regional by row as region;
        alter table visits add foreign key (region, person) references people (meridian_region, id);
        create table visits_1 partition of visits for values in (1);
        insert into visits select 1, id, meridian_region from people";
    run(eu, referring).await;
    refused(eu, "create table visits_2 partition of visits default locality global", "42P16", "foreign key")
        .await;
    run(eu, "drop table visits").await;

    run(eu, "alter table events rename country to land").await;
    run(eu, "create table later partition of events default").await;
    assert_eq!(placements(eu, "later").await, BY_POLICY.replace("country", "land"));
    assert!(rows(eu, "show create table events").await.contains("REGIONAL BY ROW RESIDENCY homes(land)"));
}

async fn descendants_follow_a_change_of_placement(eu: &Client) {
    let tables = "create table tree (id int, country text) partition by list (id); create table tree_1 partition of tree default;
        create table own partition of tree for values in (2) locality global;
        create table line (id int, country text); create table line_1 () inherits (line);
        insert into tree values (1, 'DE'); insert into line_1 values (1, 'DE')";
    run(eu, tables).await;

    for parent in ["tree", "line"] {
        let all = format!("{parent}%");
        run(eu, &format!(r#"alter table {parent} set locality regional by table in "us-east""#)).await;
        assert_eq!(placements(eu, &all).await, r#"REGIONAL BY TABLE IN "us-east"|NULL"#);
        run(eu, &format!("alter table {parent} set residency homes(country)")).await;
        assert_eq!(placements(eu, &all).await, BY_POLICY);
        assert_eq!(rows(eu, &format!("select meridian_region from {parent}_1")).await, "eu-west");

        run(eu, &format!("alter table {parent} drop residency")).await;
        run(eu, &format!("alter table only {parent} set locality global")).await;
        assert_eq!(placements(eu, &all).await, "GLOBAL|NULL\nREGIONAL BY ROW|NULL");
    }
    assert_eq!(placements(eu, "own").await, "GLOBAL|NULL");
}
