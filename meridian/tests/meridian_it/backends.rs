//! Sessions of different routers see each other's waits, and cancel and end each other.

use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use std::time::Duration;
use tokio_postgres::Client;

/// Only a test that fails waits this long.
const PATIENCE: Duration = Duration::from_secs(120);

/// A session at the router of one region, and its process id.
pub async fn session(demo: &Demo, region: usize, database: &str) -> (Client, String) {
    let url = demo.urls[region].replace("/app?", &format!("/{database}?"));
    let client = workload::postgres::connect(&url).await.unwrap();
    let pid = rows(&client, "select pg_backend_pid()").await;
    (client, pid)
}

pub async fn until(client: &Client, sql: &str, wanted: &str) {
    let mut last = None;
    let ask = async {
        while last.as_deref() != Some(wanted) {
            last = Some(rows(client, sql).await);
        }
    };
    let came = tokio::time::timeout(PATIENCE, ask).await;
    assert!(came.is_ok(), "{sql}: wanted {wanted:?}, got {last:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_wait_is_seen_and_ended_from_a_third_router() {
    let demo = Demo::start();
    let (holder, holder_pid) = session(&demo, 0, "app").await;
    let (waiter, waiter_pid) = session(&demo, 1, "app").await;
    let (watcher, _) = session(&demo, 2, "app").await;
    run(&holder, "create table t (id int primary key, v int); insert into t values (1, 0)").await;
    run(&watcher, "create role stranger; select * from t").await;
    run(&holder, "begin; update t set v = 1 where id = 1").await;

    let update = "update t set v = v + 10 where id = 1";
    let blockers = format!("select unnest(pg_blocking_pids({waiter_pid}))");
    let look_and_cancel = async {
        until(&watcher, &blockers, &holder_pid).await;
        let pairs = "select w.pid, h.pid, a.wait_event_type, a.query from pg_locks w
            join pg_locks h on h.transactionid = w.transactionid and h.granted
            join pg_stat_activity a on a.pid = w.pid where not w.granted";
        until(&watcher, pairs, &format!("{waiter_pid}|{holder_pid}|Lock|{update}")).await;
        let held = format!("select mode from pg_locks where relation = 't'::regclass and pid = {holder_pid}");
        until(&watcher, &held, "RowExclusiveLock").await;

        let cancel = format!("select pg_cancel_backend({waiter_pid})");
        refused(&watcher, &format!("set local role stranger; {cancel}"), "42501", "must be a").await;
        until(&watcher, &cancel, "t").await;
    };
    tokio::join!(refused(&waiter, update, "57014", "user request"), look_and_cancel);
    until(&watcher, &blockers, "").await;

    let terminate = format!("select pg_terminate_backend(p) from unnest(pg_blocking_pids({waiter_pid})) p");
    tokio::join!(run(&waiter, update), until(&watcher, &terminate, "t"));
    assert!(holder.batch_execute("commit").await.is_err());
    assert_eq!(rows(&watcher, "select v from t").await, "10");
    until(&watcher, "select count(*) from pg_locks where pid <> pg_backend_pid()", "0").await;

    // With a timeout, the session is gone when the statement has ended.
    refused(&watcher, &format!("select pg_terminate_backend({waiter_pid}, -1)"), "22003", "negative").await;
    assert_eq!(rows(&watcher, &format!("select pg_terminate_backend({waiter_pid}, 60000)")).await, "t");
    assert_eq!(
        rows(&watcher, &format!("select count(*) from pg_stat_activity where pid = {waiter_pid}")).await,
        "0"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancel_request_reaches_its_session_through_another_router() {
    let demo = Demo::start();
    let plain = demo.url.replace("sslmode=require", "sslmode=disable");
    let (sleeper, connection) = tokio_postgres::connect(&plain, tokio_postgres::NoTls).await.unwrap();
    tokio::spawn(connection);
    let (watcher, _) = session(&demo, 1, "app").await;
    let other_port = demo.urls[1].parse::<tokio_postgres::Config>().unwrap().get_ports()[0];

    let cancel = async {
        let asleep = "select state from pg_stat_activity where query = 'select pg_sleep(120)'";
        until(&watcher, asleep, "active").await;
        let socket = tokio::net::TcpStream::connect(("127.0.0.1", other_port)).await.unwrap();
        sleeper.cancel_token().cancel_query_raw(socket, tokio_postgres::NoTls).await.unwrap();
    };
    tokio::join!(refused(&sleeper, "select pg_sleep(120)", "57014", "user request"), cancel);
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_and_keys_of_a_restricted_database_stay_in_their_region() {
    let tap = tempfile::NamedTempFile::new().unwrap();
    let demo = Demo::start_with(&["--tap-file", tap.path().to_str().unwrap()]);
    let (abroad, _) = session(&demo, 1, "app").await;
    let create =
        r#"create database vault primary region "eu-west" regions "eu-west", "us-east" placement restricted"#;
    run(&abroad, create).await;
    let (holder, holder_pid) = session(&demo, 0, "vault").await;
    let (waiter, waiter_pid) = session(&demo, 0, "vault").await;
    run(&holder, "create table t (name text primary key)").await;
    run(&holder, "insert into t values ('confidential')").await;

    let delete = "delete from t where name = 'confidential'";
    run(&holder, &format!("set application_name = 'may-travel'; begin; {delete}")).await;
    let look = async {
        let seen =
            format!("select pg_blocking_pids(pid), query from pg_stat_activity where pid = {waiter_pid}");
        until(&abroad, &seen, &format!("{{{holder_pid}}}|<kept in its region>")).await;
        until(&holder, &seen, &format!("{{{holder_pid}}}|{delete}")).await;
        run(&holder, "rollback").await;
    };
    tokio::join!(run(&waiter, delete), look);

    let crossed = String::from_utf8_lossy(&std::fs::read(tap.path()).unwrap()).into_owned();
    assert!(crossed.contains("may-travel") && !crossed.contains("confidential"));
}
