//! A statement that the router retries leaves the same session as one that succeeds at once.

use crate::advisory_locks::until_blocked;
use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use futures::SinkExt;
use std::process::Stdio;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio_postgres::{AsyncMessage, Client};

/// The router holds a routine's notice back for so long. A slower attempt sends it, even if it is retried.
const NOTICE_DELAY: Duration = Duration::from_secs(1);

/// Reads and changes each kind of session state. A first attempt would notify with another payload than a second.
const EFFECTS: &str = "concat_ws(' ', currval('s'), lastval(), nextval('s'), nextval('s'), random(),
    set_config('app.log', current_setting('app.log') || '+', false),
    set_config('app.local', current_setting('app.local') || '+', true),
    pg_advisory_lock(2), pg_advisory_unlock(3), pg_notify('c', (select v::text from watched)), pg_sleep(0.001))";

/// `conflict` reads a row, waits for lock 1, and fails if the lock's holder has changed the row.
const OBJECTS: &str = "create table watched (id int primary key, v int); insert into watched values (1, 0);
    create table t (id int primary key, v text); create sequence s;
    create function conflict() returns text language plpgsql as $$ declare seen int := (select v from watched); begin
        perform pg_advisory_xact_lock(1);
        raise notice 'saw %', seen;
        perform from watched for update;
        return ' saw ' || seen;
    end $$;
    create function work() returns text language plpgsql as $$ begin return WORK; end $$;
    create procedure twice() language plpgsql as $$ begin
        perform nextval('s'), pg_advisory_lock(2); commit; update t set v = WORK;
    end $$;
    create function fired() returns trigger language plpgsql as $$ begin update t set v = WORK; return null; end $$;
    create table late (id int);
    create constraint trigger a after insert on late initially deferred for each row execute function fired();
    create table copied (id int, v text default work())";

const STATEMENTS: [&str; 17] = [
    "select WORK",
    "begin; select EFFECTS, 'saw ' || v, pg_advisory_xact_lock(1) from watched; commit",
    "begin isolation level repeatable read; select EFFECTS, 'saw ' || v, pg_advisory_xact_lock(1) from watched; commit",
    "insert into t values (2, WORK)",
    "insert into t select count(*) + 1, WORK from t",
    "insert into t values (1) on conflict (id) do update set v = WORK",
    "update t set v = WORK",
    "delete from t returning WORK",
    "with w as (update t set v = WORK returning v) select v from w",
    "merge into t using (select 1) one on true when matched then update set v = WORK",
    "prepare p as select WORK; execute p; deallocate p",
    "begin; select nextval('s'), pg_notify('c', 'earlier'); declare c cursor for select WORK; fetch c; commit",
    "do $$ begin update t set v = WORK; end $$",
    "call twice()",
    "begin; insert into late values (1); commit",
    // All three run again. The values of a statement that has ended are not used twice, so `setval` removes the gap.
    // Releasing lock 3 for good would forbid the retry.
    "select currval('s'), setval('s', 20), pg_advisory_lock(3); select EFFECTS; select conflict()",
    "copy copied (id) from stdin",
];

/// Each schema change is followed by statements that show its result and remove it.
const SCHEMA_CHANGES: [(&str, &str); 5] = [
    ("create table made as select WORK", "table made; drop table made"),
    ("create materialized view made as select WORK", "table made; drop materialized view made"),
    ("alter table t add made text default work()", "table t; alter table t drop made"),
    ("alter table t add constraint made check (work() <> '')", "alter table t drop constraint made"),
    (
        "do $$ begin create table made (v text); insert into made values (WORK); end $$",
        "table made; drop table made",
    ),
];

const RESET: &str =
    "select pg_advisory_unlock_all(); select pg_advisory_lock(3), setseed(0), setval('s', 9), nextval('s');
    set app.log = ''; set app.local = '';
    update watched set v = 0; delete from copied; delete from t; insert into t values (1)";

const STATE: &str = "select * from t union all select * from copied order by 1;
    select currval('s'), nextval('s'), random(), current_setting('app.log'), current_setting('app.local');
    select pg_advisory_unlock(key) from unnest('{2,2,2,3}'::int[]) key;
    notify c, 'end'";

fn expand(sql: &str) -> String {
    sql.replace("WORK", "EFFECTS || conflict()").replace("EFFECTS", EFFECTS)
}

/// A session, with the notices and notifications that it receives.
pub async fn listener(demo: &Demo) -> (Client, UnboundedReceiver<String>) {
    let (sender, received) = unbounded_channel();
    let forward = move |message| {
        let _ = match message {
            AsyncMessage::Notice(notice) => sender.send(notice.message().to_owned()),
            AsyncMessage::Notification(sent) => sender.send(sent.payload().to_owned()),
            _ => Ok(()),
        };
    };
    let config = pg_client::Config::parse(&demo.urls[0]).unwrap();
    let client = pg_client::typed::connect(&config, Box::new(forward)).await.unwrap();
    run(&client, "listen c").await;
    (client, received)
}

async fn execute(client: &Client, sql: &str) -> String {
    if !sql.starts_with("copy") {
        return rows(client, sql).await;
    }
    let mut copy = std::pin::pin!(client.copy_in(sql).await.unwrap());
    copy.send(&b"7\n8\n"[..]).await.unwrap();
    copy.finish().await.unwrap().to_string()
}

async fn state(client: &Client, received: &mut UnboundedReceiver<String>) -> String {
    let (state, mut messages) = (rows(client, STATE).await, Vec::new());
    while let Some(message) = received.recv().await.filter(|message| message != "end") {
        messages.push(message);
    }
    messages.sort();
    format!("{state}\n{messages:?}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_leaves_no_trace_in_the_session() {
    let demo = Demo::start();
    let ((client, mut received), (holder, holder_pid)) =
        (listener(&demo).await, session(&demo, 0, "app").await);
    let pid = rows(&client, "select pg_backend_pid()").await;
    run(&client, &expand(OBJECTS)).await;

    for (statement, afterwards) in STATEMENTS.map(|sql| (sql, "")).into_iter().chain(SCHEMA_CHANGES) {
        let sql = expand(statement);
        let outcome = async || execute(&client, &sql).await + &rows(&client, afterwards).await;
        run(&client, RESET).await;
        run(&holder, "update watched set v = 1").await;
        let undisturbed = outcome().await + &state(&client, &mut received).await;
        assert!(undisturbed.contains("saw 1"), "{statement}: {undisturbed}");

        // The first attempt reads 0, so only a retry can give the same result.
        run(&client, RESET).await;
        run(&holder, "select pg_advisory_lock(1)").await;
        let (mut retried, released) = tokio::join!(outcome(), async {
            until_blocked(&holder, &pid, &[&holder_pid]).await;
            run(&holder, "update watched set v = 1").await;
            let released = Instant::now();
            run(&holder, "select pg_advisory_unlock(1)").await;
            released
        });
        let is_schema_change = !afterwards.is_empty();
        let may_have_sent_notice = is_schema_change && released.elapsed() >= NOTICE_DELAY;
        retried += &state(&client, &mut received).await;
        if may_have_sent_notice {
            retried = retried.replace(r#""saw 0", "#, "");
        }
        assert_eq!(retried, undisturbed, "{statement}");
    }

    // A repeated `setval` would hand out the holder's value again.
    run(&client, RESET).await;
    run(&holder, "select pg_advisory_lock(1)").await;
    let (retried, ()) =
        tokio::join!(rows(&client, "select setval('s', nextval('s') + 9) || conflict()"), async {
            until_blocked(&holder, &pid, &[&holder_pid]).await;
            run(&holder, "update watched set v = nextval('s')").await;
            run(&holder, "select pg_advisory_unlock(1)").await;
        });
    assert_eq!(retried, "20 saw 21");
    assert_eq!(rows(&client, "select nextval('s')").await, "22");
}

/// The router learns that it needs the table `unseen` only when the statement has had its effects.
#[tokio::test(flavor = "multi_thread")]
async fn a_nested_catalog_miss_leaves_no_trace() {
    let data = tempfile::tempdir().expect("a temporary directory");
    let demo = Demo::open(data.path(), &[], Stdio::inherit());
    let (creator, _) = session(&demo, 0, "app").await;
    run(&creator, &expand(OBJECTS)).await;
    run(&creator, "alter system set autovacuum = off").await;

    // A new router loads tables on demand if their database has more than 200 names.
    let columns: Vec<String> = (0..200).map(|n| format!("c{n} serial")).collect();
    run(&creator, &format!("create table unseen ({}); create sequence tries", columns.join(", "))).await;
    drop(demo);
    let demo = Demo::open(data.path(), &[], Stdio::inherit());
    let (client, mut received) = listener(&demo).await;

    // A nested retry skips the sequence values of its first attempt, so they count the attempts.
    let effects = EFFECTS.replace("nextval('s'), nextval('s')", "nextval('tries') > 0");
    let sql = format!("do $$ begin update t set v = {effects} || to_regtype(coalesce(v, 'unseen')); end $$");
    let mut states = Vec::new();
    for tries in ["2", "3"] {
        run(&client, RESET).await;
        run(&client, &sql).await;
        assert_eq!(rows(&client, "select currval('tries')").await, tries);
        states.push(state(&client, &mut received).await);
    }
    assert!(states[0].contains("unseen"), "{}", states[0]);
    assert_eq!(states[0], states[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_waits_without_running_again() {
    let demo = Demo::start();
    let (mut client, _) = session(&demo, 0, "app").await;

    run(&client, "set app.t = 'old'").await;
    let report = "select current_setting('app.t'), set_config('app.t', 'new', false), meridian_residency_report() is null";
    assert_eq!(rows(&client, report).await, "old|new|f");

    run(&client, "create table t (id int check (pg_try_advisory_xact_lock(id)), n serial, v text default pg_sleep(0.001))").await;
    assert_eq!(execute(&client, "copy t (id) from stdin").await, "2");

    run(&client, "create table cut (id serial primary key)").await;
    run(&client, "alter table cut split at values (nextval('cut_id_seq'))").await;
    run(&client, "create index on cut (id) split at values ((nextval('cut_id_seq')))").await;

    // A schema change waits for a lock that another session holds, and can give up.
    let ((holder, holder_pid), pid) =
        (session(&demo, 1, "app").await, rows(&client, "select pg_backend_pid()").await);
    run(&client, "create domain d as int; create table of_d as select 1::d").await;
    run(&holder, "select pg_advisory_lock(1)").await;
    let alter = "alter domain d add check (pg_advisory_xact_lock(value)::text = '')";
    run(&client, "set lock_timeout = 100").await;
    refused(&client, alter, "55P03", "lock timeout").await;
    run(&client, "reset lock_timeout").await;
    tokio::join!(run(&client, alter), async {
        until_blocked(&holder, &pid, &[&holder_pid]).await;
        run(&holder, "select pg_advisory_unlock(1)").await;
    });

    // A failed statement keeps the last value that it has got.
    for source in ["generate_series(1, 9)", "generate_series(1, 9) i group by i"] {
        run(&client, "drop sequence if exists short; create sequence short maxvalue 4").await;
        refused(&client, &format!("select nextval('short') from {source}"), "2200H", "maximum").await;
        assert_eq!(rows(&client, "select currval('short')").await, "4");
    }
    run(&client, "drop sequence short").await;
    refused(&client, "select lastval()", "55000", "not yet defined").await;

    // A portal waits after it has sent rows, and keeps no values between its fetches.
    let txn = client.transaction().await.unwrap();
    let query =
        "select nextval('t_n_seq'), pg_try_advisory_xact_lock(i) from generate_series(1, 9) i group by i";
    let portal = txn.bind(query, &[]).await.unwrap();
    for last in [4i64, 7] {
        assert_eq!(txn.query_portal(&portal, 2).await.unwrap()[1].get::<_, i64>(0), last);
        assert_eq!(txn.query_one("select nextval('t_n_seq')", &[]).await.unwrap().get::<_, i64>(0), last + 1);
    }
}
