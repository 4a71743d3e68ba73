//! TRUNCATE beside other transactions, both where it deletes rows and where it replaces indexes.

use crate::client::Client;
use crate::jobs::until;
use crate::world::{ONE_REGION, THREE_REGIONS, World, in_peace_with, simulate};
use async_trait::async_trait;
use catalog::reserved;
use kv::{BatchReply, BatchRequest, DomicileId, KvError, Request, key};
use kv_client::Sender;
use schema::CatalogOptions;
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, v int UNIQUE)";
const SMALL: &str = "DELETE FROM t; INSERT INTO t VALUES (1, 1)";
const LARGE: &str = "DELETE FROM t; INSERT INTO t VALUES (1, 1), (2, 2), (3, 3), (4, 4)";
const IDS: &str = "SELECT id FROM t ORDER BY id LIMIT 9";
const PAUSE: Duration = Duration::from_secs(2);

fn three_rows_are_small(_: u64, options: &mut CatalogOptions) {
    options.small_table_rows_max = 3;
}

fn erases_soon(router: u64, options: &mut CatalogOptions) {
    three_rows_are_small(router, options);
    options.erase_after = PAUSE;
}

async fn two_clients(world: &World) -> (Client, Client) {
    let clients = (world.connect(0, "emptier").await, world.connect(1, "other").await);
    clients.0.lines(TABLE).await;
    clients
}

async fn truncations(world: &World) -> u32 {
    world.tables().await[0].1.truncations
}

async fn after_pause(client: &Client, sql: &str) {
    sleep(PAUSE).await;
    client.lines(sql).await;
}

#[test]
fn only_a_large_table_gets_new_indexes_and_its_old_rows_are_erased_later() {
    in_peace_with(ONE_REGION, three_rows_are_small, async |world| {
        let (emptier, other) = two_clients(world).await;
        let before = world.tables().await;
        other.lines(SMALL).await;
        emptier.lines("TRUNCATE t").await;
        assert_eq!(world.tables().await, before);

        other.lines(LARGE).await;
        emptier.lines("TRUNCATE t").await;
        other.lines("INSERT INTO t VALUES (2, 1)").await;
        let (id, old) = &before[0];
        let old_rows = key::index_span(DomicileId(old.domicile_id), *id, old.primary.id);
        assert_eq!(world.scan(old_rows.clone()).await.len(), 4);

        while !world.scan(old_rows.clone()).await.is_empty() {
            sleep(PAUSE).await;
        }
        assert_eq!(emptier.lines(IDS).await, ["2"]);
        assert_eq!(emptier.problems("t").await.unwrap(), [""; 0]);
    });
}

#[test]
fn no_row_of_an_earlier_writer_survives() {
    in_peace_with(ONE_REGION, three_rows_are_small, async |world| {
        let (emptier, writer) = two_clients(world).await;
        for fill in [SMALL, LARGE] {
            for truncate in ["TRUNCATE t", "BEGIN; TRUNCATE t; COMMIT"] {
                writer.lines(fill).await;
                writer.lines("BEGIN; INSERT INTO t VALUES (8, 8)").await;
                tokio::join!(
                    emptier.lines(truncate),
                    after_pause(&writer, "INSERT INTO t VALUES (9, 9); COMMIT")
                );
                assert_eq!(writer.lines(IDS).await, [""; 0], "{fill}; {truncate}");
            }

            // This row is newer than the snapshot of the block.
            writer.lines(fill).await;
            emptier.lines("BEGIN; SELECT v FROM t WHERE id = 1").await;
            after_pause(&writer, "INSERT INTO t VALUES (8, 8)").await;
            emptier.lines("TRUNCATE t; COMMIT").await;
            assert_eq!(writer.lines(IDS).await, [""; 0], "{fill}");
            assert_eq!(writer.problems("t").await.unwrap(), [""; 0], "{fill}");
        }
        assert_eq!(truncations(world).await, 3);
    });
}

/// A paused router looks like a dead one, but can commit until its lease ends.
#[test]
fn no_row_of_a_writer_at_a_silent_router_survives() {
    in_peace_with(ONE_REGION, three_rows_are_small, async |world| {
        let (emptier, writer) = two_clients(world).await;
        writer.lines("BEGIN; INSERT INTO t VALUES (8, 8)").await;
        world.router(1).1.pause(PAUSE / 2);

        tokio::join!(emptier.lines("TRUNCATE t"), after_pause(&writer, "COMMIT"));
        assert_eq!(writer.lines(IDS).await, [""; 0]);
    });
}

#[test]
fn a_later_writer_keeps_its_row_however_the_truncate_ends() {
    in_peace_with(ONE_REGION, three_rows_are_small, async |world| {
        let (emptier, writer) = two_clients(world).await;
        for (end, expected) in
            [("COMMIT", "7 8"), ("ROLLBACK", "1 2 3 4 8"), ("ROLLBACK TO s; COMMIT", "1 2 3 4 6 8")]
        {
            writer.lines(LARGE).await;
            emptier.lines("BEGIN; INSERT INTO t VALUES (6, 6); SAVEPOINT s; TRUNCATE t; INSERT INTO t VALUES (7, 1)").await;
            assert_eq!(writer.lines("SELECT v FROM t WHERE id = 2").await, ["2"]);

            tokio::join!(writer.lines("INSERT INTO t VALUES (8, 8)"), after_pause(&emptier, end));
            assert_eq!(writer.lines(IDS).await.join(" "), expected, "{end}");
            assert_eq!(writer.problems("t").await.unwrap(), [""; 0], "{end}");
        }
    });
}

#[test]
fn a_router_that_dies_before_the_commit_leaves_the_rows() {
    in_peace_with(ONE_REGION, three_rows_are_small, async |world| {
        let (emptier, writer) = two_clients(world).await;
        writer.lines(LARGE).await;
        emptier.lines("BEGIN; TRUNCATE t; INSERT INTO t VALUES (7, 7)").await;
        world.router(0).1.end();

        writer.lines("INSERT INTO t VALUES (8, 8)").await;
        assert_eq!(writer.lines(IDS).await.join(" "), "1 2 3 4 8");
    });
}

#[test]
fn it_races_with_other_changes_of_its_table() {
    in_peace_with(ONE_REGION, three_rows_are_small, async |world| {
        let (emptier, other) = two_clients(world).await;
        for change in
            ["TRUNCATE t", "CREATE INDEX ON t (v, id)", "ALTER TABLE t ALTER v TYPE int USING v + 9"]
        {
            for delay_ms in [0, 5, 20, 80] {
                other.lines(LARGE).await;
                tokio::join!(other.lines(change), async {
                    sleep(Duration::from_millis(delay_ms)).await;
                    emptier.lines("TRUNCATE t").await;
                });
                assert_eq!(other.lines(IDS).await, [""; 0], "{change}, {delay_ms}");
                assert_eq!(other.problems("t").await.unwrap(), [""; 0], "{change}, {delay_ms}");
            }
        }
    });
}

#[test]
fn the_rows_of_all_regions_count_together() {
    in_peace_with(THREE_REGIONS, three_rows_are_small, async |world| {
        let (eu, us) = (world.connect(0, "eu").await, world.connect(1, "us").await);
        for change in ["SET PRIMARY REGION eu", "ADD REGION us", "PLACEMENT RESTRICTED"] {
            eu.lines(&format!("ALTER DATABASE app {change}")).await;
        }
        eu.lines("CREATE TABLE t (id int, PRIMARY KEY (meridian_region, id)) LOCALITY REGIONAL BY ROW").await;

        for count in 1..=2 {
            for client in [&eu, &us] {
                client.lines("INSERT INTO t (id) VALUES (1), (2)").await;
            }
            eu.lines("TRUNCATE t").await;
            assert_eq!(us.lines("SELECT id FROM t LIMIT 9").await, [""; 0]);
            assert_eq!(truncations(world).await, count);
        }
    });
}

/// Holding the writers reserves the new index ids, which queues them for erasure in case of a rollback.
#[test]
fn the_eraser_spares_the_new_indexes_and_an_undone_attempt_leaves_nothing_in_them() {
    in_peace_with(ONE_REGION, erases_soon, async |world| {
        let (emptier, other) = two_clients(world).await;
        emptier.lines(LARGE).await;
        emptier.lines("BEGIN; SAVEPOINT s; TRUNCATE t; INSERT INTO t VALUES (6, 6)").await;
        emptier.lines("ALTER TABLE t ALTER v TYPE bigint; ROLLBACK TO s").await;
        emptier.lines("TRUNCATE t; INSERT INTO t VALUES (7, 7)").await;
        sleep(3 * PAUSE).await;
        emptier.lines("COMMIT").await;
        sleep(3 * PAUSE).await;

        assert_eq!(other.lines(IDS).await, ["7"]);
        assert_eq!(other.problems("t").await.unwrap(), [""; 0]);
        assert_eq!(truncations(world).await, 1);
    });
}

thread_local! {
    /// The next read of this table's descriptor gets its answer late.
    static DELAYED_TABLE_ID: Cell<Option<u32>> = const { Cell::new(None) };
}

struct DelayedDescriptor(Arc<dyn Sender>);

#[async_trait]
impl Sender for DelayedDescriptor {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let delayed = DELAYED_TABLE_ID.get().map(reserved::descriptor_key);
        let is_delayed = batch
            .iter()
            .any(|request| matches!(request, Request::Get(get) if delayed.as_ref() == Some(&get.key)));
        let reply = self.0.send(batch).await;
        if is_delayed && DELAYED_TABLE_ID.take().is_some() {
            sleep(2 * PAUSE).await;
        }
        reply
    }
}

#[test]
fn an_eraser_that_has_read_the_descriptor_before_the_commit_spares_the_new_split_points() {
    let ran = simulate(1, ONE_REGION, |world| {
        Box::pin(async move {
            world.tuning.lock().options = Some(erases_soon);
            world.tuning.lock().wrap_sender = Some(|sender| Arc::new(DelayedDescriptor(sender)));
            world.start_routers();
            let (emptier, _) = two_clients(world).await;
            for sql in [LARGE, "ALTER TABLE t SPLIT AT VALUES (3)", "BEGIN; TRUNCATE t"] {
                emptier.lines(sql).await;
            }

            sleep(2 * PAUSE).await;
            let id = world.tables().await[0].0;
            DELAYED_TABLE_ID.set(Some(id));
            until(async || DELAYED_TABLE_ID.get().is_none()).await;
            emptier.lines("COMMIT").await;
            let queue = key::index_span(DomicileId::SYSTEM, reserved::TABLE_GARBAGE, 1);
            until(async || world.scan(queue.clone()).await.is_empty()).await;

            let (_, table) = world.tables().await.remove(0);
            let prefix = key::index_prefix(DomicileId(table.domicile_id), id, table.primary.id);
            let replicas = world.cluster.serving().into_iter().flat_map(|(_, cell)| cell.replicas());
            let mut ranges = replicas.map(|replica| replica.descriptor());
            assert!(
                ranges.any(|range| range.span.start.starts_with(&prefix) && range.kept_until().is_none())
            );
            Ok(())
        })
    });
    ran.unwrap();
}
