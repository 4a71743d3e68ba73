//! A transaction that begins as pg_dump's does reads one snapshot to its end.

use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use std::process::Command;
use workload::postgres::connect;

const BEGIN: &str = "begin; set transaction isolation level repeatable read, read only";

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_outlives_writes_schema_changes_and_its_lease_but_not_a_revoke() {
    let demo = Demo::with_clock_offset();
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

#[tokio::test(flavor = "multi_thread")]
async fn pg_dump_shares_one_snapshot_among_its_jobs() {
    let (demo, dir) = (Demo::start(), tempfile::tempdir().unwrap());
    let client = connect(&demo.url).await.unwrap();
    run(&client, "create table one as select 'early' as a; create table two as select 'early' as a").await;
    let name = rows(&client, "select pg_export_snapshot()").await;
    run(&client, "update one set a = 'late'; update two set a = 'late'").await;

    let dump = r#"pg_dump "$0" -t one -t two --format=directory --jobs=2 -f "$1" $2 && pg_restore -f - "$1""#;
    for (option, value) in [(String::new(), "late"), (format!("--snapshot={name}"), "early")] {
        let mut command = Command::new("sh");
        command.args(["-c", dump, &demo.url]).arg(dir.path().join(value)).arg(option);
        let done = command.env("PGOPTIONS", "-c meridian.plain_dump=on").output().expect("a shell starts");
        assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        assert_eq!(String::from_utf8_lossy(&done.stdout).lines().filter(|line| *line == value).count(), 2);
    }
}
