//! The change logs of published tables have every change of a transaction in order, under every commit protocol.

use crate::client::Client;
use crate::world::{World, in_peace};
use catalog::change_log::{Step, Steps, decode_descriptor};
use catalog::row::IndexCodec;
use datum::Datum;
use futures::future::{join, join_all};
use kv::change_log::ChangeLog;
use kv::{DomicileId, Timestamp, key};
use std::collections::BTreeMap;
use tokio::time::{Duration, sleep};
use txn::{ChangesReader, ReaderOptions};

const CELLS: &[&str] = &["eu"; 3];
const CLOCK_OFFSET_MAX: Duration = Duration::from_millis(250);
const SCHEMA: &str = "
    CREATE TABLE t (id int PRIMARY KEY, n int);
    CREATE TABLE child (id int PRIMARY KEY, n int REFERENCES t ON DELETE CASCADE);
    CREATE TABLE unpublished (id int PRIMARY KEY, n int);
    CREATE PUBLICATION p FOR TABLE t, child";

/// Each transaction with its steps: kind, table, `id`, `n`.
const TRANSACTIONS: &[(&str, &str)] = &[
    ("INSERT INTO t VALUES (9, 0), (2, 0)", "Insert t 9 0, Insert t 2 0"),
    ("INSERT INTO t VALUES (5, 1); DELETE FROM t WHERE id = 5", "Insert t 5 1, Delete t 5 -"),
    ("UPDATE t SET n = 1 WHERE id = 9; UPDATE t SET n = n WHERE id = 2", "Update t 9 1, Update t 2 0"),
    ("UPDATE t SET id = 3 WHERE id = 2", "Before t 2 -, Update t 3 0"),
    (
        "BEGIN; UPDATE t SET n = 2 WHERE id = 9; SAVEPOINT s; DELETE FROM t WHERE id = 9; ROLLBACK TO s;
         UPDATE t SET n = 3 WHERE id = 9; COMMIT",
        "Update t 9 2, Update t 9 3",
    ),
    (
        "INSERT INTO child VALUES (1, 3); INSERT INTO unpublished VALUES (1, 1); DELETE FROM t WHERE id = 3",
        "Insert child 1 3, Delete t 3 -, Delete child 1 -",
    ),
    (
        "INSERT INTO t VALUES (4, 0); ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (6, 0); ALTER TABLE u RENAME TO t",
        "Insert t 4 0, Insert u 6 0",
    ),
    ("ALTER TABLE t REPLICA IDENTITY FULL; UPDATE t SET n = 7 WHERE id = 4", "Before t 4 0, Update t 4 7"),
    ("ALTER TABLE t ALTER n TYPE bigint", ""),
];

fn now(world: &World) -> Timestamp {
    world.store(0).1.clock().now().to_timestamp()
}

/// The steps of all transactions since `from`, in the order of a change stream.
async fn logged_since(world: &World, from: Timestamp) -> Vec<String> {
    sleep(CLOCK_OFFSET_MAX).await;
    let tables = BTreeMap::from_iter(world.tables().await);
    let spans = tables.iter().map(|(id, table)| key::table_span(DomicileId(table.domicile_id), *id));
    let options = ReaderOptions { logs_only: true, stream: Some(Default::default()), ..Default::default() };
    let mut reader = ChangesReader::new(world.store(0).1, spans.collect(), from, now(world), options);

    let mut steps: Vec<(Timestamp, u32, Step)> = Vec::new();
    while let Some(page) = reader.next_page().await.unwrap() {
        for version in page {
            let (id, log) = (key::split_prefix(&version.key).unwrap().1, version.value.unwrap());
            steps.extend(
                Steps::of(id, &ChangeLog::parse(&log).unwrap()).map(|step| (version.at, id, step.unwrap())),
            );
        }
    }
    steps.sort_by_key(|(at, _, step)| (*at, step.number, step.kind));

    let show = |(_, id, step): (Timestamp, u32, Step)| {
        let seen = step.descriptor.map(|bytes| decode_descriptor(id, &bytes).unwrap());
        let (table, mut row) = (seen.as_ref().unwrap_or(&tables[&id]), vec![Datum::Null; 2]);
        if !step.row.is_empty() {
            let codec = IndexCodec::new(id, table, &table.primary).unwrap();
            codec.decode(&step.key, &step.row, &[true; 2], &mut row).unwrap();
        }
        let [id, n] = [0, 1].map(|at| row[at].as_i64().map_or("-".to_owned(), |value| value.to_string()));
        format!("{:?} {} {id} {n}", step.kind, table.name)
    };
    steps.into_iter().map(show).collect()
}

async fn logged_by(world: &World, client: &Client, sql: &str) -> Vec<String> {
    let from = now(world);
    sleep(CLOCK_OFFSET_MAX).await;
    client.lines(sql).await;
    logged_since(world, from).await
}

fn commits(world: &World, wanted: &str) -> u64 {
    let counts = world.store(0).1.counts().commits().into_iter();
    counts.filter(|(protocol, _)| *protocol == wanted).map(|(_, count)| count).sum()
}

#[test]
fn a_log_has_the_changes_of_a_transaction_in_the_order_of_its_statements() {
    in_peace(CELLS, async |world| {
        let client = world.connect(0, "client").await;
        client.lines(SCHEMA).await;
        for (sql, expected) in TRANSACTIONS {
            assert_eq!(logged_by(world, &client, sql).await.join(", "), *expected, "{sql}");
        }

        let truncated = logged_by(world, &client, "TRUNCATE t CASCADE").await;
        let kind = "Truncate { cascades: true, restarts_identity: false }";
        assert_eq!(truncated, [format!("{kind} t - -"), format!("{kind} child - -")]);

        client.lines("DROP PUBLICATION p").await;
        assert!(world.tables().await.iter().all(|(_, table)| !table.logs_changes));
    });
}

#[test]
fn a_log_adds_no_range_to_a_commit() {
    in_peace(CELLS, async |world| {
        let client = world.connect(0, "client").await;
        client.lines(SCHEMA).await;
        client.lines("ALTER TABLE t SPLIT AT VALUES (10), (20)").await;
        client.lines("INSERT INTO t VALUES (1, 0), (2, 0), (11, 0), (21, 0)").await;

        let both =
            |other: u32| format!("UPDATE t SET n = 1 WHERE id = 1; UPDATE t SET n = 1 WHERE id = {other}");
        for (other, protocol) in [(2, "one_phase"), (11, "parallel")] {
            let before = commits(world, protocol);
            let logged = logged_by(world, &client, &both(other)).await;
            assert_eq!(logged, ["Update t 1 1".to_owned(), format!("Update t {other} 1")]);
            assert!(commits(world, protocol) > before, "{protocol}");
        }

        // The updates of a hot row share commands.
        let clients = join_all((0..4).map(|_| world.connect(0, "hot"))).await;
        let (from, before) = (now(world), commits(world, "in_cell"));
        let upsert = "INSERT INTO t VALUES (3, 1) ON CONFLICT (id) DO UPDATE SET n = t.n + 1";
        for _ in 0..3 {
            join_all(clients.iter().map(|client| client.lines(upsert))).await;
        }
        let expected = (1..=12).map(|n| format!("{} t 3 {n}", if n == 1 { "Insert" } else { "Update" }));
        assert_eq!(logged_since(world, from).await, Vec::from_iter(expected));
        assert!(commits(world, "in_cell") > before);
    });
}

#[test]
fn a_rollback_takes_back_the_flushed_parts_of_a_log() {
    in_peace(CELLS, async |world| {
        let client = world.connect(0, "client").await;
        client.lines(SCHEMA).await;

        // So many new keys in a block are checked by a flush.
        let insert = |first: u32| {
            let rows: Vec<String> = (first..first + 300).map(|id| format!("({id}, 0)")).collect();
            format!("INSERT INTO t VALUES {}", rows.join(", "))
        };
        let (kept, undone) = (insert(0), insert(300));
        let sql = format!(
            "BEGIN; {kept}; SAVEPOINT s; {undone}; ROLLBACK TO s; UPDATE t SET n = 1 WHERE id = 0; COMMIT"
        );
        let expected = (0..300).map(|id| format!("Insert t {id} 0")).chain(["Update t 0 1".to_owned()]);
        assert_eq!(logged_by(world, &client, &sql).await, Vec::from_iter(expected));
    });
}

#[test]
fn a_publication_waits_for_open_writers_and_covers_a_table_that_is_created_beside_it() {
    in_peace(CELLS, async |world| {
        let (publisher, other) = (world.connect(0, "publisher").await, world.connect(1, "other").await);
        publisher.lines("CREATE TABLE t (id int PRIMARY KEY, n int)").await;
        other
            .lines("BEGIN; INSERT INTO t VALUES (1, 0); CREATE TABLE late (id int PRIMARY KEY, n int)")
            .await;

        let commit_later = async {
            sleep(Duration::from_secs(2)).await;
            assert!(!world.tables().await[0].1.logs_changes);
            other.lines("COMMIT").await;
        };
        join(publisher.lines("CREATE PUBLICATION p FOR ALL TABLES"), commit_later).await;

        let logged =
            logged_by(world, &other, "INSERT INTO late VALUES (2, 0); INSERT INTO t VALUES (2, 0)").await;
        assert_eq!(logged, ["Insert late 2 0", "Insert t 2 0"]);
    });
}
