//! A statement reads and writes only the large values that it uses, as the cells' counters show.

use crate::client::Client;
use crate::world::{World, in_peace, in_peace_with};
use cell::seam::StateReader;
use futures::future::join_all;
use kv::command::Keyspace;
use sim::cluster::OPEN;
use tokio::time::{Duration, sleep};

const CELLS: &[&str] = &["eu"; 3];
const ROWS: u64 = 20;
const SCHEMA: &str = "
    CREATE TABLE docs (id int PRIMARY KEY, title text UNIQUE, views int CHECK (views >= 0), body text NOT NULL);
    CREATE INDEX ON docs (length(body))";
/// 96 kB.
const BODY: &str = "repeat(md5(id::text), 3000)";

async fn with_documents(world: &World) -> Client {
    world.cluster.serving().iter().for_each(|(_, cell)| cell.allow_large_values());
    let client = world.connect(0, "author").await;
    client.lines(SCHEMA).await;
    let insert =
        format!("INSERT INTO docs SELECT id, 't' || id, 0, {BODY} FROM generate_series(1, {ROWS}) id");
    client.lines(&insert).await;
    client
}

/// The large values that the statements read, and those that they add to commands.
async fn cost(world: &World, client: &Client, statements: &str) -> [u64; 2] {
    let totals = || ["large_values_read", "large_values_written"].map(|name| world.cluster.total(name));
    let before = totals();
    for sql in statements.split(';') {
        client.lines(sql).await;
    }
    [totals()[0] - before[0], totals()[1] - before[1]]
}

fn stored_bytes(world: &World) -> u64 {
    let replicas = world.cluster.serving().into_iter().flat_map(|(_, cell)| cell.replicas());
    replicas
        .filter(|replica| replica.descriptor().domicile() == OPEN)
        .map(|replica| replica.applied().bytes)
        .sum()
}

async fn assert_intact(client: &Client, rows: u64) {
    let compared = client.lines(&format!("SELECT body = {BODY} FROM docs LIMIT 50")).await;
    assert_eq!(compared, vec!["t"; rows as usize]);
}

#[test]
fn titles_and_counters_touch_no_document() {
    in_peace(CELLS, async |world| {
        let client = with_documents(world).await;
        for sql in [
            "SELECT id, title FROM docs LIMIT 50",
            "SELECT title FROM docs WHERE id = 1",
            "SELECT views FROM docs WHERE title = 't2'",
            "UPDATE docs SET views = views + 1 WHERE id = 1 RETURNING title",
            "UPDATE docs SET views = views + 1",
            "UPDATE docs SET views = views + 1 WHERE title = 't2' AND views > 0",
            "UPDATE docs SET title = title || '!' WHERE id = 3",
            "INSERT INTO docs VALUES (6, '', 1, ''), (7, '', 1, '') ON CONFLICT (id) DO UPDATE SET views = docs.views + 1",
            "INSERT INTO docs VALUES (0, 't8', 1, 'new') ON CONFLICT (title) DO UPDATE SET views = length(excluded.body)",
            "BEGIN; UPDATE docs SET views = views + 1 WHERE id = 4; UPDATE docs SET views = views + 1; COMMIT",
            "BEGIN; SELECT views FROM docs WHERE id = 5 FOR UPDATE; UPDATE docs SET views = 7 WHERE id = 5; COMMIT",
            "BEGIN ISOLATION LEVEL READ COMMITTED; UPDATE docs SET views = views + 1 WHERE id < 4; COMMIT",
        ] {
            // A cached plan takes other paths.
            for _ in 0..3 {
                let bytes = stored_bytes(world);
                assert_eq!(cost(world, &client, sql).await, [0, 0], "{sql}");
                assert!(stored_bytes(world) < bytes + 96_000, "{sql}");
            }
        }
        let commits = world.store(0).1.counts().commits();
        assert!(commits.iter().any(|(protocol, count)| *protocol == "in_cell" && *count > 0));

        assert_eq!(cost(world, &client, "SELECT length(body) FROM docs WHERE id = 1").await, [1, 0]);
        assert_eq!(cost(world, &client, "UPDATE docs SET body = body || '' WHERE id = 1").await[1], 0);
        assert_intact(&client, ROWS).await;
        assert!(client.problems("docs").await.unwrap().is_empty());
    });
}

#[test]
fn an_index_build_reads_documents_only_if_the_index_uses_them() {
    let always_by_job = |_: u64, options: &mut schema::CatalogOptions| options.small_table_rows_max = 0;
    in_peace_with(CELLS, always_by_job, async |world| {
        let client = with_documents(world).await;
        assert!(cost(world, &client, "CREATE INDEX ON docs (views)").await[0] < ROWS);
        let partial = "CREATE INDEX ON docs (title) WHERE length(body) > 0";
        assert!(cost(world, &client, partial).await[0] >= ROWS);
        assert!(client.problems("docs").await.unwrap().is_empty());
    });
}

#[test]
fn blocks_of_versions_and_pages_of_intents_separate_and_keep_documents() {
    in_peace(CELLS, async |world| {
        let client = with_documents(world).await;
        let body = format!("CASE WHEN id > 1200 THEN {BODY} ELSE '' END");
        for (table, flush) in [("at_once", ""), ("flushed", "; SELECT id FROM flushed LIMIT 1")] {
            client.lines(&format!("CREATE TABLE {table} (id int PRIMARY KEY, views int, body text)")).await;
            let insert = format!("INSERT INTO {table} SELECT id, 0, {body} FROM generate_series(1, 1203) id");
            let before = world.cluster.total("large_values_written");
            client.lines(&format!("{insert}{flush}")).await;
            assert!(world.cluster.total("large_values_written") >= before + 3);

            let update = format!("UPDATE {table} SET views = views + 1");
            let updates = format!("{update}; BEGIN; {update}; {update}; COMMIT");
            assert_eq!(cost(world, &client, &updates).await, [0, 0]);
            let read = format!("SELECT views, body = {BODY} FROM {table} WHERE id > 1200 LIMIT 5");
            assert_eq!(client.lines(&read).await, ["3|t"; 3]);
        }
    });
}

#[test]
fn a_scan_of_documents_steps_over_few_rows_beyond_each_page() {
    in_peace(CELLS, async |world| {
        let client = with_documents(world).await;
        client.lines("INSERT INTO docs SELECT id, NULL, 0, '' FROM generate_series(100, 2100) id").await;
        let (id, docs) = crate::jobs::table(world, "docs").await;
        let rows = kv::key::index_span(OPEN, id, docs.primary.id);
        assert_eq!(world.scan(rows.clone()).await.len(), 2_021);

        let before = world.cluster.total("versions_scanned");
        let options = txn::ScanOptions { bytes_max: 1_000_000, ..Default::default() };
        assert_eq!(world.db.scan(rows, options).await.unwrap().rows.len(), 10);
        assert!(world.cluster.total("versions_scanned") < before + 1_000);
    });
}

#[test]
fn updates_that_share_a_command_keep_the_document() {
    in_peace(CELLS, async |world| {
        let client = with_documents(world).await;
        let raise = async |step: &str| {
            let client = world.connect(0, "reader").await;
            for _ in 0..10 {
                client.lines(&format!("UPDATE docs SET views = views + {step} WHERE id = 1")).await;
            }
        };
        join_all([raise("1"), raise("1"), raise("1"), raise("length(body)")]).await;
        assert_eq!(client.lines("SELECT views FROM docs WHERE id = 1").await, ["960030"]);
        assert_intact(&client, ROWS).await;
    });
}

#[test]
fn a_transaction_reads_the_documents_of_rows_that_it_has_updated_or_locked() {
    in_peace(CELLS, async |world| {
        let client = with_documents(world).await;
        client.lines("ALTER TABLE docs SPLIT AT VALUES (10)").await;
        for level in ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED"] {
            client.lines(&format!("BEGIN ISOLATION LEVEL {level}")).await;
            client.lines("SELECT title FROM docs WHERE id = 1 FOR UPDATE").await;
            let measure = "UPDATE docs SET views = length(body) WHERE id = 1 RETURNING views";
            assert_eq!(client.lines(measure).await, ["96000"]);

            client.lines("UPDATE docs SET views = views + 1").await;
            client.lines("SAVEPOINT a; UPDATE docs SET body = body || body; UPDATE docs SET views = 1").await;
            assert_eq!(client.lines("SELECT length(body) FROM docs WHERE id = 2").await, ["192000"]);
            client.lines("ROLLBACK TO a; UPDATE docs SET views = 2").await;
            assert_intact(&client, ROWS).await;

            let upsert = "INSERT INTO docs VALUES (3, '', 0, '') ON CONFLICT (id) DO UPDATE SET views = 3 RETURNING length(body)";
            assert_eq!(client.lines(upsert).await, ["96000"]);
            client.lines("UPDATE docs SET id = 104 WHERE id = 4; COMMIT").await;
            client.lines("UPDATE docs SET id = 4 WHERE id = 104").await;
            assert_intact(&client, ROWS).await;
        }
    });
}

#[test]
fn garbage_collection_removes_just_the_documents_that_nobody_can_read() {
    in_peace(CELLS, async |world| {
        let client = with_documents(world).await;
        // These writes exceed the buffer, so they become intents.
        let [_, aborted] = cost(world, &client, "BEGIN; UPDATE docs SET body = body || body; ROLLBACK").await;
        client.lines("UPDATE docs SET views = 1; DELETE FROM docs WHERE id > 15").await;
        assert!(aborted > 0);

        // Versions are kept for 600 s, and a range is searched every 75 s.
        sleep(Duration::from_secs(750)).await;
        for host in world.cluster.hosts() {
            let state = world.cluster.disk(host).state;
            let span = kv::key::domicile_span(OPEN);
            assert_eq!(state.range(Keyspace::Values, &span.start, &span.end, false).count(), 15);
        }
        assert_intact(&client, 15).await;
    });
}
