//! For whom a schema change waits, with its client and the users of its table at different routers.

use crate::backends::{session, until};
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio::time::{Duration, timeout};
use tokio_postgres::{AsyncMessage, Client};

const NOTICE_WAIT_MAX: Duration = Duration::from_secs(120);
const UPDATE: &str = "update t set v = 1";

/// Three sessions in a database of their own with the tables `t` and `other`.
struct Scene {
    changer: Client,
    user: Client,
    watcher: Client,
    changer_pid: String,
    user_pid: String,
}

impl Scene {
    async fn new(demo: &Demo, database: &str) -> Scene {
        run(&session(demo, 0, "app").await.0, &format!("create database {database}")).await;
        let (changer, changer_pid) = session(demo, 0, database).await;
        run(&changer, "create table t (id int primary key, v int); create table other (id int primary key)")
            .await;
        run(&changer, "insert into t values (1, 0)").await;

        let (user, user_pid) = session(demo, 1, database).await;
        Scene { changer, user, watcher: session(demo, 2, database).await.0, changer_pid, user_pid }
    }

    async fn until_blocked(&self, pid: &str, by: &str) {
        until(&self.watcher, &format!("select unnest(pg_blocking_pids({pid}))"), by).await;
    }

    async fn must_wait(&self, change: &str) {
        refused(
            &self.changer,
            &format!("begin; set lock_timeout = 200; {change}; reset lock_timeout; commit"),
            "55P03",
            "lock timeout",
        )
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_schema_change_waits_for_the_users_of_its_objects_only() {
    let demo = Demo::start();
    let short = async {
        a_reader_holds_up_only_what_it_could_notice(Scene::new(&demo, "reader").await).await;
        cursors_cascades_and_truncate_are_uses(Scene::new(&demo, "paths").await).await;
        the_user_is_the_victim_of_a_deadlock(Scene::new(&demo, "deadlock").await).await;
        the_older_of_two_changes_goes_on(Scene::new(&demo, "two").await).await;
        a_change_is_in_force_everywhere_when_it_returns(Scene::new(&demo, "force").await).await;
    };
    tokio::join!(
        short,
        a_notice_names_a_writer_that_outlasts_a_lease(&demo),
        a_notice_names_the_writer_that_truncate_waits_for(&demo),
        a_notice_names_the_holder_of_any_lock(&demo)
    );
}

async fn a_reader_holds_up_only_what_it_could_notice(s: Scene) {
    run(&s.user, "begin; select * from t").await;
    for change in [
        "drop table other",
        "comment on table t is 'x'",
        "grant select on t to public",
        "create index on t (v)",
    ] {
        run(&s.changer, change).await;
    }
    s.must_wait("alter table t drop column v").await;
    run(&s.changer, "set statement_timeout = 500").await;
    refused(&s.changer, "select 1; drop table t", "57014", "statement timeout").await;
    run(&s.changer, "reset statement_timeout").await;

    let cancel = async {
        s.until_blocked(&s.changer_pid, &s.user_pid).await;
        run(&s.watcher, "update t set v = 5").await;
        run(&s.watcher, &format!("select pg_cancel_backend({})", s.changer_pid)).await;
    };
    tokio::join!(refused(&s.changer, "drop table t", "57014", "user request"), cancel);
    assert_eq!(rows(&s.changer, "select * from t").await, "1|5");
}

async fn cursors_cascades_and_truncate_are_uses(s: Scene) {
    run(&s.changer, "alter table t add foreign key (v) references other on delete cascade not valid").await;
    for using in ["declare c cursor for select * from t", "delete from other", "truncate other cascade"] {
        run(&s.user, &format!("begin; {using}")).await;
        s.must_wait("alter table t rename to u").await;
        run(&s.user, "rollback").await;
    }

    refused(&s.user, "begin; select * from t; select 1 / 0", "22012", "division").await;
    run(&s.changer, "alter table t rename to u").await;
}

async fn the_user_is_the_victim_of_a_deadlock(s: Scene) {
    let update = "update t set v = v + 1 where id = 1";
    let change = async |column: &str| {
        s.until_blocked(&s.user_pid, &s.changer_pid).await;
        run(&s.changer, &format!("alter table t add column {column} int default 7; commit")).await;
    };

    run(&s.changer, &format!("begin; {update}")).await;
    tokio::join!(run(&s.user, update), change("a"));

    run(&s.changer, &format!("begin; {update}")).await;
    run(&s.user, "begin; select * from other").await;
    tokio::join!(refused(&s.user, update, "40P01", "deadlock"), change("b"));
    assert_eq!(rows(&s.watcher, "select * from t").await, "1|3|7|7");
}

async fn the_older_of_two_changes_goes_on(s: Scene) {
    run(&s.changer, "begin; select * from other; drop table t").await;
    run(&s.user, "begin; select * from t; drop table other").await;
    let second = async {
        s.until_blocked(&s.changer_pid, &s.user_pid).await;
        refused(&s.user, "commit", "40P01", "deadlock").await;
    };
    tokio::join!(run(&s.changer, "commit"), second);
    assert_eq!(
        rows(&s.watcher, "select tablename from pg_tables where schemaname = 'public'").await,
        "other"
    );
}

async fn a_change_is_in_force_everywhere_when_it_returns(s: Scene) {
    run(&s.changer, "create role guest; grant select on t to guest").await;
    run(&s.user, "set role guest; begin; select * from t").await;
    run(&s.changer, "revoke select on t from guest").await;
    refused(&s.user, "select * from t", "42501", "permission denied").await;

    for columns in 1..10 {
        run(&s.changer, &format!("alter table other add column c{columns} int")).await;
        run(&s.watcher, &format!("insert into other values ({columns}{})", ", 0".repeat(columns))).await;
    }
}

async fn a_notice_names_a_writer_that_outlasts_a_lease(demo: &Demo) {
    let change = "alter table t add column w int default 7";
    let s = until_notice(
        demo,
        "notice",
        [UPDATE, change, "insert into t values (2, 2); commit"],
        r#"uses table "t""#,
    )
    .await;
    assert_eq!(rows(&s.watcher, "select sum(v), sum(w) from t").await, "3|14");
}

async fn a_notice_names_the_writer_that_truncate_waits_for(demo: &Demo) {
    let steps = ["select * from t for update", "truncate t", "commit"];
    let s = until_notice(demo, "emptied", steps, r#"holds a row of table "t""#).await;
    assert_eq!(rows(&s.watcher, "select count(*) from t").await, "0");
}

async fn a_notice_names_the_holder_of_any_lock(demo: &Demo) {
    let behind = async |database, hold, change| {
        until_notice(demo, database, [hold, change, "commit"], "holds a lock that the statement needs").await
    };
    let (locked, copied, promised) = tokio::join!(
        behind("under_lock", "lock table t", "truncate t"),
        behind("copied", UPDATE, "create table twin as select * from t for update"),
        behind("promised", UPDATE, "begin; alter table t add w int default 7; prepare transaction 'p'"),
    );

    assert_eq!(rows(&locked.watcher, "select count(*) from t").await, "0");
    assert_eq!(rows(&copied.watcher, "select * from twin").await, "1|1");
    run(&promised.watcher, "commit prepared 'p'").await;
    assert_eq!(rows(&promised.watcher, "select * from t").await, "1|1|7");
}

/// Runs `change` behind a transaction that has run `hold`, and which comes to its `end` once a notice has named it with this `reason`.
async fn until_notice(demo: &Demo, database: &str, [hold, change, end]: [&str; 3], reason: &str) -> Scene {
    let s = Scene::new(demo, database).await;
    let url =
        demo.url.replace("sslmode=require", "sslmode=disable").replace("/app?", &format!("/{database}?"));
    let (changer, mut connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
    run(&s.user, &format!("set application_name = 'slow'; begin; {hold}")).await;

    let listen = async {
        let message = timeout(NOTICE_WAIT_MAX, std::future::poll_fn(|cx| connection.poll_message(cx))).await;
        let Ok(Some(Ok(AsyncMessage::Notice(notice)))) = message else {
            panic!("{change}: {message:?} is no notice")
        };
        let whom = format!(r#"process {} (user "root", application "slow"), which {reason}"#, s.user_pid);
        assert!(notice.message().ends_with(&whom), "{notice}");

        tokio::spawn(connection);
        run(&s.user, end).await;
    };
    tokio::join!(run(&changer, change), listen);
    s
}
