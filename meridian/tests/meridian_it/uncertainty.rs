//! Read uncertainty under the clock offset of production: whom it may fail, and how that is counted.

use crate::demo::Demo;
use crate::monitoring::get;
use crate::sql::{refused, rows, run};
use futures::TryStreamExt;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio_postgres::Client;
use workload::postgres::connect;

const TABLE: &str =
    "create table s (k int primary key, v int); insert into s select g, 0 from generate_series(1, 3) g";
const FIRST: &str = "select v from s where k = 1";
const SECOND: &str = "select v from s where k = 2";
const UPDATE: &str = "update s set v = v + 1 where k in (1, 2)";
/// Such a session writes ahead of the cells' clocks, so that no leaseholder can narrow the uncertainty for a while.
const WRITE_AHEAD: &str = "set meridian.consistency = 'external'";
/// A schedule is uncertain only if it fits into the clock offset, which it may not on a busy machine.
const TRIES_MAX: usize = 200;

/// Sums the series with this prefix over all routers.
fn metric(demo: &Demo, series: &str) -> u64 {
    let scraped = get(demo, "/metrics");
    scraped
        .lines()
        .filter_map(|line| line.strip_prefix(series)?.rsplit(' ').next()?.parse::<u64>().ok())
        .sum()
}

fn failures(demo: &Demo, cause: &str) -> u64 {
    metric(demo, &format!("meridian_sql_serialization_failures_total{{cause=\"{cause}\""))
}

async fn start() -> (Demo, Client, Client) {
    let demo = Demo::with_clock_offset();
    let (reader, writer) = (connect(&demo.url).await.unwrap(), connect(&demo.urls[1]).await.unwrap());
    run(&reader, TABLE).await;
    run(&reader, "set enable_seqscan = off").await;
    (demo, reader, writer)
}

/// Runs `work` while `client` repeats a statement.
async fn beside(client: &Client, sql: &str, work: impl Future<Output = ()>) {
    let is_done = AtomicBool::new(false);
    let repeating = async {
        while !is_done.load(Ordering::Relaxed) {
            run(client, sql).await;
        }
    };
    tokio::join!(repeating, async {
        work.await;
        is_done.store(true, Ordering::Relaxed);
    });
}

/// Runs `work` while the range of the table keeps getting writes in the future.
async fn with_full_uncertainty(demo: &Demo, work: impl Future<Output = ()>) {
    let ahead = connect(&demo.url).await.unwrap();
    run(&ahead, WRITE_AHEAD).await;
    beside(&ahead, "insert into s values (0, 0) on conflict (k) do update set v = 0", work).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_after_the_first_visit_of_a_cell_is_not_uncertain() {
    let (demo, reader, writer) = start().await;
    run(&reader, &format!("create function second() returns int language sql as '{SECOND}'")).await;
    for read in [SECOND, "select second()", "select max(v) from s where k < 3"] {
        let before = rows(&reader, &format!("begin; {FIRST}")).await;
        run(&writer, UPDATE).await;
        assert_eq!(rows(&reader, read).await, before, "{read}");
        run(&reader, "commit").await;
    }

    // This writer has an older timestamp than the reader, whose first read pushes it.
    run(&writer, &format!("begin; {UPDATE}")).await;
    let before = rows(&reader, &format!("begin; {FIRST}")).await;
    run(&writer, "commit").await;
    assert_eq!(rows(&reader, SECOND).await, before);
    assert_eq!(failures(&demo, "uncertainty"), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn failures_are_counted_by_cause() {
    let (demo, reader, writer) = start().await;
    run(&reader, &format!("begin isolation level repeatable read; {FIRST}")).await;
    run(&writer, UPDATE).await;
    refused(&reader, UPDATE, "40001", "concurrent update").await;
    run(&reader, "rollback").await;
    assert_eq!(failures(&demo, "conflict"), 1);

    run(&reader, &format!("begin; {FIRST}")).await;
    run(&writer, &format!("{UPDATE}; create table later (a int)")).await;
    refused(&reader, "select * from later", "40001", "").await;
    run(&reader, "rollback").await;
    assert_eq!(failures(&demo, "schema_change"), 1);

    run(&reader, &format!("begin isolation level repeatable read; {FIRST}")).await;
    run(&writer, &format!("{UPDATE}; alter table later add b int")).await;
    refused(&reader, "select * from later", "40001", "").await;
    run(&reader, "rollback").await;
    assert_eq!(failures(&demo, "schema_change"), 2);

    refused(&reader, "do $$ begin raise 'schema' using errcode = '40001'; end $$", "40001", "schema").await;
    assert_eq!(failures(&demo, "other"), 1);

    let restarts = metric(&demo, "meridian_sql_uncertainty_restarts_total");
    let until_one_fails = async {
        for _ in 0..TRIES_MAX {
            run(&reader, &format!("begin; {FIRST}")).await;
            run(&writer, UPDATE).await;
            if reader.batch_execute(&format!("{SECOND}; commit")).await.is_err() {
                break;
            }
        }
    };
    with_full_uncertainty(&demo, until_one_fails).await;
    assert_eq!(failures(&demo, "uncertainty"), 1);
    assert!(metric(&demo, "meridian_sql_uncertainty_restarts_total") > restarts);
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_deferrable_outlasts_writes_and_schema_changes() {
    const SPELLINGS: [&[&str]; 8] = [
        &["begin read only deferrable"],
        &["start transaction isolation level serializable, read only, deferrable"],
        &["begin", "set transaction deferrable", "set transaction read only", "savepoint s"],
        &["begin", "set transaction_read_only = on", "set transaction_deferrable = on"],
        &["begin read only deferrable", "commit and chain"],
        &["set default_transaction_deferrable = on", "begin read only"],
        &["set session characteristics as transaction read only, deferrable", "begin"],
        &["set default_transaction_isolation = 'repeatable read'", "begin read only deferrable"],
    ];
    let (demo, reader, writer) = start().await;
    run(&writer, "create table altered as select 1 as a").await;

    let spellings = async {
        for (number, spelling) in SPELLINGS.into_iter().enumerate() {
            let (value, altered) = (rows(&writer, FIRST).await, rows(&writer, "table altered").await);
            for statement in spelling {
                run(&reader, statement).await;
            }
            assert_eq!(rows(&reader, "show transaction_deferrable").await, "on", "{spelling:?}");
            assert_eq!(rows(&reader, FIRST).await, value, "{spelling:?}");
            run(&writer, UPDATE).await;
            assert_eq!(rows(&reader, SECOND).await, value, "{spelling:?}");
            run(&writer, &format!("alter table altered add c{number} int default 1")).await;
            assert_eq!(rows(&reader, "table altered").await, altered, "{spelling:?}");
            run(&reader, "commit").await;
            run(&reader, "reset all").await;
            assert_eq!(rows(&reader, "show transaction_deferrable").await, "off", "{spelling:?}");
        }
    };
    with_full_uncertainty(&demo, spellings).await;

    cascades_to_temporary_tables_wait_for_deferrable(&demo, &reader, &writer).await;
    deferrable_beside_temporary_tables(&reader, &writer).await;
}

async fn cascades_to_temporary_tables_wait_for_deferrable(demo: &Demo, reader: &Client, writer: &Client) {
    let shared = "create type mood as enum ('calm'); create domain amount as int; create sequence numbers;
        create function one() returns int language sql return 1";
    run(writer, shared).await;
    run(
        reader,
        "create temp table typed (m mood, a amount, o int default one(), n int default nextval('numbers'))",
    )
    .await;
    let watcher = crate::backends::session(demo, 0, "app").await.0;
    let waits =
        format!("select cardinality(pg_blocking_pids({}))", rows(writer, "select pg_backend_pid()").await);

    for cascade in [
        "drop type mood cascade",
        "drop function one cascade",
        "drop sequence numbers cascade",
        "drop domain amount cascade",
    ] {
        run(reader, &format!("begin read only deferrable; {FIRST}")).await;
        run(writer, UPDATE).await;
        tokio::join!(run(writer, cascade), async {
            crate::backends::until(&watcher, &waits, "1").await;
            run(reader, &format!("insert into typed (a, n) values (1, 1); commit -- {cascade}")).await;
        });
    }
    assert_eq!(rows(reader, "select count(*), count(o) from typed").await, "4|2");
}

async fn deferrable_beside_temporary_tables(reader: &Client, writer: &Client) {
    run(reader, "create temp table own (v int); create temp table emptied (v int) on commit delete rows")
        .await;
    run(reader, &format!("begin read only deferrable; insert into own {FIRST}; commit")).await;
    for (number, write) in [
        "select",
        "update own set v = (select v from s where k = 2)",
        "do 'begin insert into own select v from s where k = 2; end'; notify done",
        "insert into emptied select v from s",
    ]
    .into_iter()
    .enumerate()
    {
        let (value, altered) = (rows(writer, FIRST).await, rows(writer, "table altered").await);
        assert_eq!(rows(reader, &format!("begin read only deferrable; {FIRST}")).await, value, "{write}");
        run(writer, UPDATE).await;
        run(writer, &format!("alter table altered add t{number} int default 1")).await;
        run(writer, &format!("alter database app set app.round = {number}")).await;

        run(reader, write).await;
        assert_eq!(rows(reader, "table altered").await, altered, "{write}");
        assert_eq!(rows(reader, SECOND).await, value, "{write}");
        assert_eq!(rows(reader, "show transaction_isolation").await, "serializable");
        run(reader, &format!("commit -- {write}")).await;
    }
    let behind = format!("select ({FIRST}) - v from own order by 1; table emptied");
    assert_eq!(rows(reader, &behind).await, "2\n3");
    refused(reader, &format!("begin read only deferrable; {UPDATE}"), "25006", "read-only").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_committed_hides_uncertainty_even_after_rows_were_sent() {
    // One statement reads both rows, and gives the writer time in between.
    const FUNCTIONS: &str = "
        create function later(first int) returns int stable language plpgsql as
            'begin perform pg_sleep(0.02); return (select v from s where k = 2) - first; end';
        create function gap() returns int language plpgsql as 'begin return (select later(v) from s where k = 1); end'";
    const WIDE: &str = "select 1 / (gap() = 0)::int, repeat('x', 300000) from generate_series(1, 16)";

    let (demo, mut reader, writer) = start().await;
    run(&reader, FUNCTIONS).await;
    run(&reader, "set default_transaction_isolation = 'read committed'").await;
    let reads = async {
        run(&reader, WIDE).await;
        run(&reader, &format!("begin; declare c cursor for {WIDE}; fetch c; fetch all c; commit")).await;
        run(&reader, &format!("begin; declare held cursor with hold for {WIDE}; commit")).await;
        run(&reader, &format!("do $$ begin execute 'close held'; perform count(*) from ({WIDE}) w; end $$"))
            .await;
        assert_eq!(rows(&reader, "select sum(abs(gap())) from generate_series(1, 40)").await, "0");

        let copied = reader.copy_out(&format!("copy ({WIDE}) to stdout")).await.unwrap();
        assert_eq!(copied.try_collect::<Vec<_>>().await.unwrap().len(), 16);

        let block = reader.transaction().await.unwrap();
        let portal = block.bind(WIDE, &[]).await.unwrap();
        while !block.query_portal(&portal, 1).await.unwrap().is_empty() {}
        block.commit().await.unwrap();
    };
    with_full_uncertainty(&demo, beside(&writer, UPDATE, reads)).await;
}
