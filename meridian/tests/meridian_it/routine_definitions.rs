//! What the files of statements cannot show of the definitions of routines: other routers, refusals, and dumps.

use super::demo::Demo;
use super::sql::{refused, rows, run};
use std::process::Command;
use tokio_postgres::Client;
use workload::postgres::connect;

#[tokio::test(flavor = "multi_thread")]
async fn routines_are_the_same_for_all_routers_and_in_dumps() {
    let demo = Demo::start();
    let here = connect(&demo.urls[0]).await.expect("a connection");
    let there = connect(&demo.urls[1]).await.expect("a connection");

    prepared_calls_follow_the_catalog(&here, &there).await;
    a_change_waits_for_open_callers(&here, &there).await;
    what_is_not_built_is_refused(&here).await;
    a_dump_restores_to_itself(&demo, &here).await;
}

async fn prepared_calls_follow_the_catalog(here: &Client, there: &Client) {
    run(here, "create function kind(numeric) returns text return 'numeric'").await;
    let call = there.prepare("select kind(1)").await.expect("the function exists");
    let answer = async || there.query_one(&call, &[]).await.map(|row| row.get::<_, String>(0));
    assert_eq!(answer().await.expect("an answer"), "numeric");

    for (change, expected) in [
        ("create or replace function kind(numeric) returns text return 'replaced'", "replaced"),
        ("create function kind(int) returns text language plpgsql as $$ begin return 'int'; end $$", "int"),
        ("alter function kind(int) rename to other_kind", "replaced"),
    ] {
        run(here, change).await;
        // A new routine waits for no router. A look at the catalog makes one catch up.
        run(there, "select from pg_proc where proname = 'kind'").await;
        assert_eq!(answer().await.expect("an answer"), expected, "{change}");
    }

    run(here, "drop function kind, other_kind").await;
    assert_eq!(answer().await.expect_err("it is gone").code().map(|code| code.code()), Some("42883"));
}

async fn a_change_waits_for_open_callers(here: &Client, there: &Client) {
    let define = |value: u32| format!("create or replace function version_of() returns int return {value}");
    run(here, &define(1)).await;
    assert_eq!(rows(there, "begin; select version_of()").await, "1");

    run(here, "set lock_timeout = '300ms'").await;
    run(here, &define(1)).await;
    refused(here, &define(2), "55P03", "lock timeout").await;
    refused(here, "drop function version_of", "55P03", "lock timeout").await;
    assert_eq!(rows(there, "select version_of()").await, "1");

    run(there, "commit").await;
    run(here, &format!("reset lock_timeout; {}", define(2))).await;
    assert_eq!(rows(there, "select version_of()").await, "2");
}

async fn what_is_not_built_is_refused(client: &Client) {
    run(client, "create table marks (id int primary key, mark text)").await;
    run(client, "create procedure mark() begin atomic insert into marks (id, mark) values (1, 'a'); end")
        .await;
    run(client, "create function pg_temp.passing() returns int return 1").await;

    let merge = "merge into marks using (values (1)) v (n) on id = n when matched then delete";
    for (sql, text) in [
        ("create function f() returns int language internal as 'int4in'", "LANGUAGE internal"),
        ("create function f() returns int window language sql as 'select 1'", "WINDOW"),
        ("create function f() returns int support g language sql as 'select 1'", "SUPPORT"),
        ("create function f() returns event_trigger language plpgsql as 'begin end'", "event triggers"),
        ("alter procedure mark depends on extension plpgsql", "DEPENDS ON EXTENSION"),
        ("alter function lower(text) stable", "built in"),
        ("revoke execute on function lower(text) from public", "built in"),
        (&format!("create procedure p() begin atomic {merge}; end"), "MERGE"),
        ("alter table marks rename mark to grade", "function mark()"),
        ("create view lasting as select pg_temp.passing()", "goes with the session"),
        ("create function f() returns int return pg_temp.passing()", "goes with the session"),
    ] {
        refused(client, sql, "0A000", text).await;
    }

    let long = format!("create function f() returns int language sql as '{} select 1'", " ".repeat(4 << 20));
    refused(client, &long, "54000", "body").await;
}

fn url_of(demo: &Demo, database: &str) -> String {
    demo.url.replace("/app?", &format!("/{database}?"))
}

/// What a shell's command prints. It finds the databases at `$original` and `$restored`.
fn shell(demo: &Demo, command: &str) -> String {
    let urls = ["original", "restored"].map(|database| (database, url_of(demo, database)));
    let done = Command::new("sh").args(["-c", command]).envs(urls).output().expect("a shell starts");
    assert!(done.status.success(), "{command}: {}", String::from_utf8_lossy(&done.stderr));
    String::from_utf8_lossy(&done.stdout).into_owned()
}

async fn a_dump_restores_to_itself(demo: &Demo, client: &Client) {
    for sql in ["create database original", "create database restored", "create role caller"] {
        run(client, sql).await;
    }
    let original = connect(&url_of(demo, "original")).await.expect("a connection");

    // By their names alone, each would be restored before what it needs.
    let definitions = "create schema z; create type z.mood as enum ('sad', 'glad');
        create table z.days (id int primary key, mood z.mood);
        create function z.best() returns z.mood immutable return 'glad'::z.mood;
        create function counted(wanted z.mood = z.best()) returns bigint stable
            begin atomic select count(*) from z.days where mood = wanted; end;
        create function all_days(variadic ids int[]) returns setof z.days language plpgsql security definer
            set search_path = z, pg_temp as $$ begin return query select * from days where id = any (ids); end $$;
        create procedure add_day(n int, out total bigint)
            begin atomic insert into z.days values (n, z.best()); select counted(); end;
        create view a_view as select counted(), d.* from all_days(1, 2) d;
        comment on procedure add_day is 'one more';
        revoke all on function counted from public; grant execute on function counted to caller";
    run(&original, definitions).await;

    let dump = |database: &str| format!(r#"pg_dump "${database}" | grep -v 'restrict '"#);
    shell(demo, &format!(r#"{} | psql "$restored" -Xq -v ON_ERROR_STOP=1"#, dump("original")));
    assert_eq!(shell(demo, &dump("restored")), shell(demo, &dump("original")));

    let asked = r#"psql "$restored" -XAt -c 'call add_day(2, null)' -c 'table a_view' -c '\df add_day' -c '\sf z.best'"#;
    let expected = "1\n1|2|glad\npublic|add_day||IN n integer, OUT total bigint|proc\n\
        CREATE OR REPLACE FUNCTION z.best()\n RETURNS z.mood\n LANGUAGE sql\n IMMUTABLE\nRETURN 'glad'::z.mood\n";
    assert_eq!(shell(demo, asked), expected);
}
