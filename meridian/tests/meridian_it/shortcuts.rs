//! A statement that a session repeats goes by a shortcut. It answers as the first time, and notices every change that concerns it.

use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use tokio_postgres::{Client, SimpleQueryMessage};
use workload::postgres::connect;

const TABLES: &str = "create table t (id int primary key, v int, name text unique);
    insert into t values (1, 10, 'a'), (2, 0, null);
    create table pair (a text, b int, v int, primary key (a, b));
    insert into pair values ('x', 1, 5), ('x', 2, 6)";
/// A query's locks are freed after its answer. A write waits for them, and its commit frees its own before it answers.
const OUTWAIT_LOCKS: &str = "update t set v = v; update pair set v = v";
const READ: &str = "select v from t where id = 1";

/// Rows and count, or the SQLSTATE.
async fn outcome(client: &Client, sql: &str) -> String {
    let show = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => {
            format!("{:?}", (0..row.len()).map(|at| row.get(at)).collect::<Vec<_>>())
        }
        other => format!("{other:?}"),
    };
    match client.simple_query(sql).await {
        Ok(messages) => messages.iter().map(show).collect(),
        Err(error) => format!("{:?}", error.code()),
    }
}

/// The second execution makes the shortcut, and the third finds it.
async fn repeat(client: &Client, sql: &str, expected: &str) {
    for _ in 0..3 {
        assert_eq!(rows(client, sql).await, expected, "{sql}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_statement_answers_as_the_first_time() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.unwrap();
    run(&client, TABLES).await;

    let long = format!("select id from t where name = '{}'", "n".repeat(10_000));
    let queries = [
        "select 1",
        "select 1 where random() > 2",
        "select name, v + 1, id, v from t where id = 1",
        "select from t where id = 1",
        "select * from t where id = 3",
        "select * from t where id = null",
        "select * from t where id = 5000000000",
        "select id from t where id = 1 and v = 11",
        "select 1 / v from t where id = 2",
        "select id from t where name = 'a'",
        "select v from t where name = 'a'",
        "select id from t where name is null",
        "select v from pair where b = 2 and a = 'x'",
        "select v from pair where a = 'x'",
        &long,
    ];
    for query in queries {
        for end in ["", "limit 1", "limit 0", "limit -1", "limit null", "offset 1", "for update skip locked"]
        {
            let sql = format!("{query} {end}");
            run(&client, OUTWAIT_LOCKS).await;
            let first = outcome(&client, &sql).await;
            run(&client, OUTWAIT_LOCKS).await;
            assert_eq!(outcome(&client, &sql).await, first, "{sql}");

            run(&client, OUTWAIT_LOCKS).await;
            run(&client, "begin").await;
            assert_eq!(outcome(&client, &sql).await, first, "in a block: {sql}");
            run(&client, "commit").await;
        }
    }

    run(&client, "create sequence s").await;
    for n in 1..100 {
        assert_eq!(rows(&client, "select nextval('s') from t where id = 1").await, n.to_string());
        assert_eq!(rows(&client, "update t set v = v + 1 where id = 2 returning v").await, n.to_string());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shortcut_lapses_with_rights_role_settings_and_schema() {
    let demo = Demo::start();
    let (client, other) = (connect(&demo.urls[0]).await.unwrap(), connect(&demo.urls[1]).await.unwrap());
    run(&other, TABLES).await;
    run(&other, "create role pat; create schema near; create table near.t as select 1 as id, 7 as v").await;

    repeat(&client, READ, "10").await;
    run(&client, "select set_config('role', 'pat', false)").await;
    refused(&client, READ, "42501", "table t").await;
    run(&other, "grant select on t to pat").await;
    repeat(&client, READ, "10").await;
    run(&other, "revoke select on t from pat").await;
    refused(&client, READ, "42501", "table t").await;
    run(&client, "reset role").await;

    run(&client, "begin; set local search_path = near").await;
    repeat(&client, READ, "7").await;
    run(&client, "commit").await;
    repeat(&client, READ, "10").await;

    let write = "update t set v = v + 1 where id = 2";
    repeat(&client, write, "").await;
    run(&other, "create index on t (v)").await;
    repeat(&client, write, "").await;
    assert_eq!(rows(&other, "select id from t where v = 6").await, "2");

    // A use that a shortcut registers holds a schema change back like any other.
    repeat(&client, READ, "10").await;
    run(&client, "begin").await;
    repeat(&client, READ, "10").await;
    refused(&other, "set local lock_timeout = 200; drop table t", "55P03", "lock timeout").await;
    run(&client, "alter table t rename v to w").await;
    refused(&client, READ, "42703", "v").await;
    run(&client, "rollback").await;

    run(&client, "set default_transaction_read_only = on").await;
    for _ in 0..3 {
        refused(&client, write, "25006", "read-only").await;
    }
}
