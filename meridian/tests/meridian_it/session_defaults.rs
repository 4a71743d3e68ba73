//! What a session begins with: the settings of its role and database, and a password that has not expired. And READ ONLY.

use crate::cut_off::{answer, connect, run};
use crate::demo::Demo;
use crate::sql::refused;

fn with_options(url: &str, options: &str) -> String {
    format!("{url}{}{options}", if url.contains('?') { '&' } else { '?' })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_begins_with_the_nearest_stored_setting() {
    let demo = Demo::start();
    let root = connect(&demo.url).await;
    run(&root, "create role web login password 'web'; create role site; grant site to web").await;
    let web = with_options(&demo.urls[1], "user=web&password=web");
    let shown = async |url: &str, name: &str| answer(&connect(url).await, &format!("show {name}")).await;

    for (holder, value) in [("database app", "1s"), ("role web", "2s"), ("role web in database app", "3s")] {
        run(&root, &format!("alter {holder} set lock_timeout = '{value}'")).await;
        assert_eq!(shown(&web, "lock_timeout").await, value);
    }
    assert_eq!(shown(&with_options(&web, "options=-clock_timeout%3D4s"), "lock_timeout").await, "4s");

    // The role could not have set the first itself.
    run(&root, "alter role web set log_statement = 'ddl'; alter role web set role = site").await;
    assert_eq!(shown(&web, "log_statement").await, "ddl");
    assert_eq!(answer(&connect(&web).await, "select current_user").await, "site");
    run(&root, "revoke site from web").await;
    assert_eq!(answer(&connect(&web).await, "select current_user").await, "web");

    run(&root, "alter database app owner to web; alter role web set role = pg_database_owner").await;
    assert_eq!(answer(&connect(&web).await, "select current_user").await, "pg_database_owner");

    run(&root, "alter role web valid until '2001-01-01'").await;
    assert!(workload::postgres::connect(&web).await.is_err());
    run(&root, "alter role web valid until 'infinity'").await;
    assert_eq!(shown(&web, "lock_timeout").await, "3s");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_transaction_writes_only_temporary_tables() {
    let demo = Demo::start();
    let client = connect(&demo.url).await;
    run(&client, "create table t (x int primary key); create temp table scratch (x int)").await;
    run(
        &client,
        "begin read only; insert into scratch values (1), (2); delete from scratch where x = 1; commit",
    )
    .await;
    assert_eq!(answer(&client, "select x from scratch").await, "2");

    for (sql, code, text) in [
        ("begin read only; insert into t select x from scratch", "25006", "INSERT"),
        ("begin read only; with w as (delete from t) insert into scratch values (3)", "25006", "read-only"),
        ("begin read only; drop table t", "25006", "DROP TABLE"),
        ("begin; select 1; set transaction read only; select * from t for update", "25006", "FOR UPDATE"),
        ("begin; select set_config('transaction_read_only', 'on', true); delete from t", "25006", "DELETE"),
        ("begin read only; select * from t; set transaction_read_only = off", "25001", "before any query"),
        ("begin read only; savepoint s; set transaction read write", "25001", "inside a read-only"),
    ] {
        refused(&client, sql, code, text).await;
        run(&client, "rollback").await;
    }

    run(&client, "begin deferrable; commit and chain").await;
    assert_eq!(answer(&client, "show transaction_deferrable").await, "on");
}
