//! What holds for statements within routines: each effect once, rights and regions, and an end to every recursion and loop.

use crate::backends::{session, until};
use crate::demo::Demo;
use crate::scene::Scene;
use crate::sql::{refused, rows, run};
use futures::future::join_all;
use std::sync::mpsc::channel;
use tokio_postgres::error::DbError;

const COUNTER: &str = "create table counter (id int primary key, n int); insert into counter values (1, 0);
    create table done (id serial primary key, n int unique);
    create function bump() returns int language plpgsql as $$ declare seen int; begin
        select n into seen from counter where id = 1;
        insert into done (n) values (seen + 1);
        update counter set n = seen + 1 where id = 1;
        return seen + 1;
    end $$";

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_has_each_effect_once() {
    let demo = Demo::start();
    a_conflict_takes_back_what_routines_have_done(&demo).await;
    a_procedure_goes_on_from_its_last_commit(&demo).await;
    read_committed_gives_each_statement_a_snapshot(&demo).await;
}

async fn a_conflict_takes_back_what_routines_have_done(demo: &Demo) {
    let s = Scene::new(demo, "once", "", COUNTER).await;
    let (sender, heard) = channel();
    let hear = move |notice: DbError| drop(sender.send(notice.message().to_owned()));
    let url = demo.urls[0].replace("/app?", "/once?");
    let client = workload::postgres::connect_and_hear(&url, hear).await.unwrap();
    run(&client, "set test.rounds = ''").await;

    // The block reads the counter, and then waits for a row whose holder changes the counter.
    run(&s.one, "insert into counter values (2, 0)").await;
    run(&s.one, "begin; select from counter where id = 2 for update").await;
    let block = "do $$ declare c cursor for select 1; seen int := (select n from counter where id = 1); begin
        open c;
        perform set_config('test.rounds', current_setting('test.rounds') || '+', false), pg_advisory_lock(5);
        create table made as select seen;
        perform from counter where id = 2 for update;
        raise notice 'saw %', seen;
        update counter set n = seen + 1 where id = 1;
    end $$";
    let meddle = async {
        until(&s.watcher, "select count(*) from pg_stat_activity where wait_event_type = 'Lock'", "1").await;
        run(&s.one, "update counter set n = 10 where id = 1; commit").await;
    };
    tokio::join!(run(&client, block), meddle);

    assert_eq!(heard.try_iter().filter(|said| said.starts_with("saw")).last().unwrap(), "saw 10");
    let effects =
        "select n, seen, current_setting('test.rounds'), pg_advisory_unlock(5), pg_advisory_unlock(5)
        from counter, made where id = 1";
    assert_eq!(rows(&client, effects).await, "11|10|+|t|f");
}

async fn a_procedure_goes_on_from_its_last_commit(demo: &Demo) {
    let s = Scene::new(demo, "rounds", "", COUNTER).await;
    let procedures = "create procedure step(inout steps int) language plpgsql as $$ begin
            steps := steps + 1; perform bump(); commit; steps := steps + 1; perform bump();
        end $$;
        create procedure work(inout steps int) language plpgsql as $$ begin
            for i in 1..10 loop call step(steps); end loop;
        end $$";
    run(&s.one, procedures).await;
    let other = session(demo, 0, "rounds").await.0;
    until(&other, "select count(*) from pg_proc where proname = 'work'", "1").await;

    let steps = join_all([&s.one, &other].map(|client| rows(client, "call work(0)"))).await;
    assert_eq!(steps, ["20", "20"]);
    assert_eq!(rows(&s.one, "select count(*), max(n), (select n from counter) from done").await, "40|40|40");
}

async fn read_committed_gives_each_statement_a_snapshot(demo: &Demo) {
    let s = Scene::new(demo, "weak", "", COUNTER).await;
    let wait = "begin isolation level read committed;
        do $$ begin while (select n from counter) = 0 loop perform pg_sleep(0.01); end loop; end $$; commit";
    let set = async {
        until(&s.watcher, "select count(*) from pg_stat_activity where query like 'do $$%'", "1").await;
        run(&s.one, "select bump()").await;
    };
    tokio::join!(run(&s.two, wait), set);
}

#[tokio::test(flavor = "multi_thread")]
async fn rights_and_regions_hold_within_routines() {
    let demo = Demo::start();
    run(&session(&demo, 0, "app").await.0, "create role clerk").await;
    an_identity_ends_with_its_routine(&demo).await;
    a_handler_learns_no_row_from_abroad(&demo).await;
}

/// `tried` gives the code and the DETAIL of a statement's error.
const TRIED: &str =
    "create function tried(statement text) returns text language plpgsql as $$ declare detail text; begin
        execute statement; return 'done';
    exception when others then
        get stacked diagnostics detail = pg_exception_detail; return sqlstate || ':' || detail;
    end $$";

async fn an_identity_ends_with_its_routine(demo: &Demo) {
    let objects = "create table notes (id int primary key, owner name, secret text unique);
        insert into notes select i, case when i % 2 = 0 then 'clerk' else current_user end, i from generate_series(1, 6000) i;
        alter table notes enable row level security;
        create policy own on notes using (owner = current_user);
        grant select, insert on notes to clerk;
        create table vault (n int);
        create function counted() returns bigint language plpgsql as $$ begin return (select count(*) from notes); end $$;
        create function lent(statement text) returns name security definer language plpgsql as
            $$ begin execute statement; return current_user; end $$";
    let s = Scene::new(demo, "identity", "", &format!("{objects}; {TRIED}")).await;
    let clerk = &s.one;
    run(clerk, "set role clerk").await;

    assert_eq!(
        rows(
            clerk,
            "select counted(), tried('select from vault'), lent('select from vault') <> current_user"
        )
        .await,
        "3000|42501:|t"
    );
    assert_eq!(rows(clerk, "select tried($$insert into notes values (0, 'clerk', '1')$$)").await, "23505:");

    // The query reads ahead while the function runs as its owner.
    let looped = "do $$ declare r record; begin for r in select owner from notes where id + 0 > 0 loop
        assert r.owner = 'clerk'; perform lent('select');
    end loop; end $$";
    run(clerk, looped).await;

    run(clerk, "set statement_timeout = '200ms'").await;
    refused(clerk, "select lent('select pg_sleep(60)')", "57014", "timeout").await;
    run(clerk, "begin; savepoint before").await;
    refused(clerk, "select lent('do $$ begin loop end loop; end $$')", "57014", "timeout").await;
    run(clerk, "rollback to before; set statement_timeout = 0").await;
    assert_eq!(rows(clerk, "select current_user, counted()").await, "clerk|3000");
}

async fn a_handler_learns_no_row_from_abroad(demo: &Demo) {
    let options = r#"primary region "eu-west" regions "us-east" placement restricted"#;
    let objects =
        "create table people (id int, name text, age int check (age > 0), primary key (meridian_region, id))
            locality regional by row;
        insert into people values (1, 'Erika', 30)";
    let s = Scene::new(demo, "abroad", options, &format!("{objects}; {TRIED}")).await;
    until(&s.two, "select count(*) from pg_proc where proname = 'tried'", "1").await;

    let duplicate = "select tried($$insert into people (id, meridian_region) values (1, 'eu-west')$$)";
    assert!(rows(&s.one, duplicate).await.starts_with("23505:Key"));
    assert_eq!(rows(&s.two, duplicate).await, "23505:");
}

#[tokio::test(flavor = "multi_thread")]
async fn recursions_and_loops_end() {
    let demo = Demo::start();
    let deep = "create table t (n int); create function deep() returns int language plpgsql as
        $$ begin return (select count(*) + deep() from t); end $$";
    let s = Scene::new(&demo, "ends", "", deep).await;

    let clients = join_all((0..8).map(|_| session(&demo, 0, "ends"))).await;
    let recursions =
        join_all(clients.iter().map(|(client, _)| refused(client, "select deep()", "54001", "stack depth")));
    let (_, answer) = tokio::join!(recursions, rows(&s.one, "select count(*) from t"));
    assert_eq!(answer, "0");

    let (client, pid) = &clients[0];
    let endless =
        "do $$ begin loop begin insert into t values (1); exception when others then end; end loop; end $$";
    let cancel = async {
        until(&s.one, &format!("select query like 'do%' from pg_stat_activity where pid = {pid}"), "t").await;
        run(&s.one, &format!("select pg_cancel_backend({pid})")).await;
    };
    tokio::join!(refused(client, endless, "57014", "user request"), cancel);
    assert_eq!(rows(client, "select count(*) from t").await, "0");
}
