//! Two schema changes at once, through two routers.

use super::serve;
use crate::{demo, local};
use kv::{DomicileId, Span, TxnStatus, key, request::ResolveIntent};
use std::sync::Arc;
use std::time::Duration;
use tokio_postgres::Client;

const WAIT_MAX: Duration = Duration::from_secs(60);

struct Sessions {
    cluster: Arc<local::LocalCluster>,
    first: Client,
    second: Client,
    observer: Client,
    _dir: tempfile::TempDir,
}

impl Sessions {
    async fn start() -> Sessions {
        let (dir, places) = (tempfile::tempdir().unwrap(), local::tests::places());
        let cluster = Arc::new(local::LocalCluster::start(dir.path(), &places[..3], None).await.unwrap());
        demo::make_database(&cluster, "secret").await.unwrap();

        let (one, other) = (serve(&cluster, "eu-west", 1).await.0, serve(&cluster, "eu-west", 2).await.0);
        let connect = async |address| {
            let url = format!("postgresql://root:secret@{address}/app?sslmode=require");
            workload::postgres::connect(&url).await.unwrap()
        };
        Sessions {
            cluster,
            first: connect(one).await,
            second: connect(other).await,
            observer: connect(other).await,
            _dir: dir,
        }
    }

    async fn until_second_waits(&self) {
        let waiting = "select from pg_stat_activity where wait_event_type = 'Lock'";
        while self.observer.query(waiting, &[]).await.unwrap().is_empty() {
            tokio::task::yield_now().await;
        }
    }

    /// Takes from the first session the locks that it holds in memory, as the death of a leaseholder would.
    async fn lose_locks_of_first(&self) {
        let db = self.cluster.home();
        let (probe, held) = (db.begin(Default::default()), catalog::names::Name::role("filler_0").key());
        let Err(txn::TxnError::LockNotAvailable { holder, .. }) =
            probe.get_for_update(held, kv::request::WaitPolicy::Error).await
        else {
            panic!("the first session holds no lock")
        };

        let span = Span::new(catalog::names::all_span().start, key::table_span(DomicileId::SYSTEM, 66).end);
        let release = ResolveIntent {
            span,
            txn_id: holder.0.to_vec().into(),
            status: TxnStatus::Pending as i32,
            ..Default::default()
        };
        txn::resolve_intents(&**db.sender(), vec![release]).await.unwrap();
    }

    async fn end(self) {
        assert_eq!(schema::check_catalog(&self.cluster.home()).await.unwrap(), [""; 0]);
        self.cluster.shutdown().await;
    }
}

/// The SQLSTATE, or "ok".
async fn outcome(client: &Client, sql: &str) -> String {
    let done = tokio::time::timeout(WAIT_MAX, client.batch_execute(sql)).await.expect(sql);
    done.map_or_else(|error| error.code().expect(sql).code().to_owned(), |()| "ok".to_owned())
}

async fn run(client: &Client, sql: &str) {
    tokio::time::timeout(WAIT_MAX, client.batch_execute(sql)).await.expect(sql).expect(sql);
}

/// What exists, the first change, the second one, and its outcome once the first has committed. `#` numbers the names.
const RACES: &[[&str; 4]] = &[
    ["", "create table t# ()", "create table t# ()", "42P07"],
    ["", "create table if not exists t# ()", "create table if not exists t# ()", "ok"],
    ["", "create role r#", "create role r#", "42710"],
    ["", "create table t#_a (b serial unique)", "create table t# (a_b serial unique)", "ok"],
    ["create schema s#", "create table s#.t ()", "drop schema s#", "2BP01"],
    ["create schema s#", "create table s#.t ()", "drop schema s# cascade", "ok"],
    ["create schema s#", "drop schema s#", "create table s#.t ()", "3F000"],
    ["create type e# as enum ()", "create table t# (e e#)", "drop type e#", "2BP01"],
    ["create type e# as enum ()", "drop type e#", "create table t# (e e#)", "42704"],
    ["create type e# as enum ()", "create table t# (e e#)", "alter type e# add value 'a'", "ok"],
    ["create type e# as enum ()", "alter type e# add value 'a'", "create table t# (e e#)", "ok"],
    ["create role r#; create table t# ()", "grant select on t# to r#", "drop role r#", "2BP01"],
    ["create role r#; create table t# ()", "drop role r#", "grant select on t# to r#", "42704"],
    ["create role r#; create role m#", "grant r# to m#", "drop role r#", "ok"],
    [
        "create role a#; create role b# role a#; create role c#; create role d# role c#",
        "grant c# to b#",
        "grant a# to d#",
        "0LP01",
    ],
    ["create sequence q#", "create table t# (a int default nextval('q#'))", "drop sequence q#", "2BP01"],
    ["create sequence q#", "drop sequence q#", "create table t# (a int default nextval('q#'))", "42P01"],
    ["create table t# (a int)", "alter table t# rename a to b", "alter table t# add check (a > 0)", "42703"],
    ["create table t# ()", "comment on table t# is 'x'", "alter table t# add b int", "ok"],
    ["create table t# ()", "drop table t#", "drop table if exists t#", "ok"],
];

fn races() -> impl Iterator<Item = [String; 4]> {
    RACES.iter().enumerate().map(|(n, race)| race.map(|sql| sql.replace('#', &n.to_string())))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_waits_for_a_related_one_and_goes_on_with_its_result() {
    let sessions = Sessions::start().await;
    for [setup, first, second, expected] in races() {
        run(&sessions.first, &setup).await;
        run(&sessions.first, &format!("begin; {first}")).await;
        // After a first statement the router cannot hide a conflict by beginning anew.
        run(&sessions.second, "begin; create temp table earlier () on commit drop").await;

        let commit = async {
            tokio::time::timeout(WAIT_MAX, sessions.until_second_waits()).await.expect(&second);
            run(&sessions.first, "commit").await;
        };
        let (found, ()) = tokio::join!(outcome(&sessions.second, &second), commit);
        assert_eq!(found, expected, "{second} after {first}");
        run(&sessions.second, "commit").await;
    }
    sessions.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_that_has_lost_its_locks_to_a_related_one_does_not_commit() {
    let sessions = Sessions::start().await;
    // A transaction takes only its first 256 locks again.
    let filler: String = (0..256).map(|n| format!("create role filler_{n};")).collect();
    for [setup, first, second, _] in races() {
        run(&sessions.first, &setup).await;
        run(&sessions.first, &format!("begin; {filler} {first}")).await;
        sessions.lose_locks_of_first().await;

        run(&sessions.second, &second).await;
        assert_eq!(outcome(&sessions.first, "commit").await, "40001", "{first} after {second}");
    }
    sessions.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unrelated_changes_do_not_meet() {
    let sessions = Sessions::start().await;
    let Sessions { first, second, .. } = &sessions;
    run(first, "create role r; create type e as enum ('a'); create sequence q; create table old1 (); create table old2 ()").await;

    let changes = "begin; create table t# (id serial primary key, e e, n int default nextval('q')); grant select on t# to r;
        create temp table mine (id serial); create schema s#; create role r# in role r; drop table old#";
    run(first, &changes.replace('#', "1")).await;
    run(second, &changes.replace('#', "2")).await;
    run(second, "commit; alter role r login; grant create on schema public to r; discard temp").await;
    run(second, "create database other").await;

    run(first, "insert into t2 default values; create table s2.t (); commit").await;
    sessions.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wait_ends_by_lock_timeout_by_a_savepoint_or_as_a_deadlock() {
    let sessions = Sessions::start().await;
    let Sessions { first, second, .. } = &sessions;

    run(first, "begin; create table a (); savepoint s; create table b ()").await;
    assert_eq!(outcome(second, "set local lock_timeout = 50; create table b ()").await, "55P03");
    run(first, "rollback to s; release s").await;
    run(second, "begin; create table b ()").await;

    let mut outcomes: [String; 2] =
        tokio::join!(outcome(first, "create table b ()"), outcome(second, "create table a ()")).into();
    outcomes.sort();
    assert_eq!(outcomes, ["40P01", "ok"]);
    sessions.end().await;
}
