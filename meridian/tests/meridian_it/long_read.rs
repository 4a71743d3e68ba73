//! A transaction that begins as pg_dump's does reads one snapshot to its end.

use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use workload::postgres::connect;

const BEGIN: &str = "begin; set transaction isolation level repeatable read, read only";

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_outlives_writes_schema_changes_and_its_lease_but_not_a_revoke() {
    let demo = Demo::start();
    let (reader, writer) = (connect(&demo.url).await.unwrap(), connect(&demo.url).await.unwrap());
    run(&writer, "create role backup").await;
    for table in ["first", "second", "dropped", "closed"] {
        run(&writer, &format!("create table {table} as select 1 as a; grant select on {table} to backup"))
            .await;
    }
    run(&reader, "set role backup").await;
    run(&reader, BEGIN).await;
    assert_eq!(rows(&reader, "lock table first in access share mode; select * from first").await, "1");

    // Without the wait of LOCK TABLE, this write could fall into the reader's uncertainty.
    run(&writer, "update first set a = 2; update second set a = 2").await;
    assert_eq!(rows(&reader, "select * from second").await, "1");

    // The first of these returns only when the lease on the reader's catalog has run out.
    run(&writer, "alter table second add b int default 3").await;
    run(&writer, "drop table dropped; revoke select on closed from backup").await;
    assert_eq!(rows(&reader, "select * from first, second, dropped").await, "1|1|1");
    refused(&reader, "savepoint s; select * from closed", "42501", "table closed").await;
    run(&reader, "rollback to s; commit").await;

    assert_eq!(rows(&reader, "select * from second").await, "2|3");
}
