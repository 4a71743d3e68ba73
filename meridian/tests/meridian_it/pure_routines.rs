//! What `pure_routines.slt` and `stored_routines.slt` cannot show: plans, the copies that tables keep, rights, and WebAssembly.

use super::demo::Demo;
use super::sql::{refused, rows, run};
use base64::Engine as _;
use tokio_postgres::Client;
use workload::postgres::connect;

const TEMPLATE: &[u8] = include_bytes!("../../../wasm-policies/host/tests/fixtures/template.wasm");

#[tokio::test(flavor = "multi_thread")]
async fn pure_routines_need_no_session() {
    let demo = Demo::start();
    let (here, there) = (connect(&demo.urls[0]).await.unwrap(), connect(&demo.urls[1]).await.unwrap());

    inlined_bodies_reach_indexes(&here).await;
    an_index_keeps_its_body_until_it_is_built_again(&here, &there).await;
    only_what_is_immutable_is_stored(&here).await;
    refusals_name_the_function_at_fault(&here, &there).await;
    keys_do_not_depend_on_their_writer(&here).await;
    every_form_needs_execute(&here).await;
    modules_compute_values(&here).await;
}

async fn assert_plan(client: &Client, query: &str, has: &str, lacks: &str) {
    let plan = rows(client, &format!("explain {query}")).await;
    assert!(plan.contains(has) && !plan.contains(lacks), "{query}\n{plan}");
}

async fn inlined_bodies_reach_indexes(client: &Client) {
    run(
        client,
        "create table bills (id int primary key, payer int, email text);
         insert into bills select n, n % 500, 'A' || n from generate_series(1, 2000) n;
         create index by_payer on bills (payer); create index by_email on bills (lower(email));
         create function pays(a int, b int) returns boolean language sql immutable return a = b;
         create function alike(text, text) returns boolean language sql immutable return lower($1) = lower($2);
         create operator === (leftarg = text, rightarg = text, function = alike);
         create function all_bills() returns setof bills language sql stable as 'select * from bills'",
    )
    .await;
    assert_plan(client, "select * from bills where pays(payer, 7)", "by_payer", "pays").await;
    assert_plan(client, "select * from bills where email === 'a7'", "by_email", "alike").await;
    assert_plan(client, "select * from all_bills() where payer = 7", "by_payer", "all_bills").await;

    let prepared = client.prepare("select count(*) from bills where pays(payer, 7)").await.unwrap();
    assert_eq!(client.query_one(&prepared, &[]).await.unwrap().get::<_, i64>(0), 4);
    run(
        client,
        "create or replace function pays(a int, b int) returns boolean language sql immutable return a < b",
    )
    .await;
    assert_eq!(client.query_one(&prepared, &[]).await.unwrap().get::<_, i64>(0), 28);
}

fn folded(value: &str) -> String {
    format!(
        "create or replace function folded(t text) returns text language plpgsql immutable as $$ begin return {value}; end $$"
    )
}

async fn an_index_keeps_its_body_until_it_is_built_again(here: &Client, there: &Client) {
    run(here, &folded("lower(t)")).await;
    run(
        here,
        "create function key_of(text) returns text language sql immutable as 'select folded($1)';
         create table words (word text); create unique index by_key on words (key_of(word)); insert into words values ('Ab')",
    )
    .await;
    let search = "select word from words where key_of(word) = key_of('Ab')";
    assert_plan(here, search, "by_key", "Filter").await;

    run(here, &folded("upper(left(t, 1))")).await;
    refused(there, "insert into words values ('aB')", "23505", "by_key").await;
    run(there, "insert into words values ('ac')").await;
    assert_eq!(rows(there, &format!("{search} order by 1")).await, "Ab\nac");
    refused(here, "reindex index by_key", "23505", "by_key").await;

    run(here, "delete from words where word = 'ac'").await;
    run(here, "reindex index by_key").await;
    refused(there, "insert into words values ('ac')", "23505", "by_key").await;
    assert_plan(there, search, "by_key", "Filter").await;

    run(here, "create table parts (word text) partition by list (folded(word))").await;
    refused(here, &folded("t"), "0A000", "partitioned by it").await;
}

async fn only_what_is_immutable_is_stored(client: &Client) {
    run(
        client,
        "create function counted(int) returns bigint language sql immutable as 'select count(*) from bills where payer = $1';
         create function aged(date) returns int language plpgsql immutable as 'begin return current_date - $1; end';
         create type mood as enum ('sad', 'glad'); create table days (n int, day date, m mood);
         create function is_sad(mood) returns boolean language sql immutable as $$ select $1 = 'sad' $$;
         create index on days (n) where is_sad(m)",
    )
    .await;
    refused(client, "create unique index on days (counted(n))", "42P17", "IMMUTABLE").await;
    refused(client, "create unique index on days (aged(day))", "42P17", "IMMUTABLE").await;
    refused(
        client,
        "alter table days add c bigint generated always as (counted(n)) stored",
        "42P17",
        "immutable",
    )
    .await;
    refused(client, "alter type mood rename value 'sad' to 'blue'", "0A000", "would break a function").await;
    run(client, "alter type mood add value 'merry'").await;

    run(
        client,
        "create function noisy(int, int) returns int language plpgsql as $$ begin raise notice 'row'; return $2; end $$;
         create aggregate noisily(int) (sfunc = noisy, stype = int)",
    )
    .await;
    refused(client, "select noisily(n) over () from days", "0A000", "aggregate noisily").await;
}

async fn refusals_name_the_function_at_fault(here: &Client, there: &Client) {
    let assert_detail = async |sql: &str, expected: &str| {
        let error = here.batch_execute(sql).await.expect_err(sql);
        let detail = error.as_db_error().and_then(|error| error.detail()).unwrap_or_default();
        assert!(detail.contains(expected), "{sql}: {error:?}");
    };
    let blamed =
        "create table blamed (n int default noisy(1, 2), c bigint generated always as (counted(n)) stored)";
    assert_detail(blamed, "Function counted").await;

    // A missing callee must turn out to be pure, whichever router creates it.
    run(
        here,
        "create function early(int) returns int language plpgsql immutable as 'begin return late($1); end';
         create table waiting (n int, k int generated always as (early(n)) stored)",
    )
    .await;
    let insert = "insert into waiting values (1) returning k";
    assert_detail(insert, "function late(integer) does not exist").await;
    run(there, "create function late(int) returns int language sql immutable as 'select max(id) from bills'")
        .await;
    assert_detail(insert, "can only run in a session").await;
    run(there, "create or replace function late(int) returns int language sql immutable return $1 + 1").await;
    assert_eq!(rows(here, insert).await, "2");

    // An error that only quotes such a message names no missing object.
    run(
        here,
        "create function quoting() returns int language plpgsql immutable
         as $$ begin return ': type x does not exist'::int; end $$",
    )
    .await;
    refused(here, "create table quoted (k int generated always as (quoting()) stored)", "42P17", "immutable")
        .await;
}

async fn keys_do_not_depend_on_their_writer(client: &Client) {
    run(
        client,
        "create function day_of(timestamptz) returns date language sql immutable as 'select $1::date';
         create table visits (at timestamptz); create unique index daily on visits (day_of(at));
         insert into visits values ('2027-01-01 01:00+00')",
    )
    .await;
    run(client, "set timezone = 'Asia/Tokyo'").await;
    refused(client, "insert into visits values ('2027-01-01 23:00+00')", "23505", "daily").await;
    run(client, "reset timezone").await;
}

async fn every_form_needs_execute(client: &Client) {
    run(
        client,
        "create role clerk; grant all on bills, words to clerk; revoke execute on function pays, folded, all_bills from public;
         set role clerk",
    )
    .await;
    for (query, function) in
        [("pays(1, 2)", "pays"), ("key_of('a')", "folded"), ("* from all_bills()", "all_bills")]
    {
        refused(client, &format!("select {query}"), "42501", function).await;
    }
    run(client, "insert into words values ('b'); reset role").await;
}

async fn modules_compute_values(client: &Client) {
    let code = base64::engine::general_purpose::STANDARD.encode(TEMPLATE);
    let define = |head: &str, name: &str| {
        format!("create function {head} language wasm immutable as '{code}', '{name}'")
    };
    run(client, &define("slug(text) returns text", "slug")).await;
    run(client, &define("percent(int, bigint) returns real", "share")).await;
    refused(client, &define("f(int) returns text", "slug"), "42P13", "slug").await;
    refused(client, &define("f(text) returns setof text", "slug"), "0A000", "set").await;
    refused(client, "create function f() returns int language wasm as 'AAAA'", "42P13", "cannot be used")
        .await;

    let values =
        rows(client, "select slug('Hello, World!'), slug(null), percent(1, 4), percent(7, null)").await;
    assert_eq!(values, "hello-world|NULL|25|7");
    refused(client, "select percent(id, id - 1500) from bills", "22012", "the whole is zero").await;
    assert_eq!(rows(client, "select count(distinct slug(email || ' X')) from bills").await, "2000");

    refused(client, "create index on bills (slug(email))", "42P17", "WebAssembly").await;
    run(client, "alter table bills add slug text generated always as (slug(email)) stored").await;
    run(client, "insert into bills values (0, 0, 'New One')").await;
    assert_eq!(rows(client, "select slug from bills where id < 2 order by id").await, "new-one\na1");

    let definition = rows(client, "select pg_get_functiondef('slug'::regproc)").await;
    run(client, &definition).await;
}
