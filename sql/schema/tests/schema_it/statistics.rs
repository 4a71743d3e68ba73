//! Statistics over time: when they are renewed without being asked for, and when they are erased.

use crate::client::Client;
use crate::jobs::{becomes, tell};
use crate::world::{ONE_REGION, ROUTERS, THREE_REGIONS, World, in_peace};
use catalog::reserved::{self, TABLE_STATISTICS};
use catalog::statistics::TableCounts;
use kv::{DomicileId, key};
use std::time::Duration;
use tokio::time::sleep;

/// Virtual time in which routers would have analysed a quiet table.
const AMPLE: Duration = Duration::from_secs(12);

/// The simulation bounds the wait.
async fn until(holds: impl AsyncFn() -> bool) {
    while !holds().await {
        sleep(Duration::from_millis(500)).await;
    }
}

async fn insert(client: &Client, table: &str, rows: usize) {
    client.lines(&format!("INSERT INTO {table} VALUES {}", vec!["(1)"; rows].join(", "))).await;
}

/// The id of a table, and the domicile of its rows.
async fn place(world: &World, name: &str) -> (u32, DomicileId) {
    let (id, table) = world.tables().await.into_iter().find(|(_, table)| table.name == name).unwrap();
    (id, DomicileId(table.primary.domicile_id))
}

/// The rows that were counted, and the automatic runs so far.
async fn counted(world: &World, name: &str) -> Option<(u64, u64)> {
    let stored = world.db.get(reserved::counts_key(place(world, name).await.0)).await.unwrap();
    stored.and_then(TableCounts::from_stored).map(|counts| (counts.rows(), counts.automatic.count))
}

#[test]
fn routers_analyse_a_table_once_when_enough_has_changed() {
    in_peace(ONE_REGION, async |world| {
        for number in 0..ROUTERS {
            let (router, life) = world.router(number);
            life.run(router::statistics::upkeep(router.services().clone()));
        }
        let (first, second) = (world.connect(0, "first").await, world.connect(1, "second").await);
        first.lines("CREATE TABLE t (v int); CREATE TABLE few (v int); CREATE TABLE undone (v int)").await;
        insert(&first, "t", 100).await;
        insert(&second, "t", 100).await;
        insert(&first, "few", 50).await;
        first.lines("BEGIN").await;
        insert(&first, "undone", 100).await;
        first.lines("ROLLBACK").await;

        sleep(AMPLE).await;
        assert_eq!(counted(world, "t").await, Some((200, 1)));
        assert_eq!((counted(world, "few").await, counted(world, "undone").await), (None, None));

        insert(&first, "t", 70).await;
        sleep(AMPLE).await;
        assert_eq!(counted(world, "t").await, Some((200, 1)));
        insert(&first, "t", 1).await;
        until(async || counted(world, "t").await == Some((271, 2))).await;

        second.lines("ALTER SYSTEM SET autovacuum = off").await;
        insert(&first, "few", 100).await;
        sleep(AMPLE).await;
        assert_eq!(counted(world, "few").await, None);

        // No change is left to count, but a query misses the statistics.
        second.lines("ALTER SYSTEM RESET autovacuum").await;
        second.lines("EXPLAIN SELECT count(*) FROM few").await;
        until(async || counted(world, "few").await == Some((150, 1))).await;
    });
}

/// Such a change may have moved rows out of a region, whose statistics would get their values back.
#[test]
fn a_table_is_not_analysed_as_it_was_before_its_last_schema_change() {
    const CLOCKS_APART_NS: u64 = 750_000_000;
    in_peace(ONE_REGION, async |world| {
        let (router, life) = world.router(0);
        life.run(router::statistics::upkeep(router.services().clone()));
        let client = world.connect(0, "owner").await;
        client.lines("CREATE TABLE t (v int)").await;
        insert(&client, "t", 100).await;

        sleep(Duration::from_millis(2_500)).await;
        let before = world.db.clock().now().to_timestamp();
        client.lines("ALTER TABLE t RENAME COLUMN v TO w").await;
        until(async || counted(world, "t").await.is_some()).await;

        let stored = world.db.get(reserved::counts_key(place(world, "t").await.0)).await.unwrap();
        let counts = stored.and_then(TableCounts::from_stored).unwrap();
        assert!(counts.at.add_ns(CLOCKS_APART_NS) > before);
    });
}

#[test]
fn values_leave_a_domicile_with_their_rows() {
    in_peace(THREE_REGIONS, async |world| {
        let client = world.connect(0, "owner").await;
        for sql in [
            "ALTER DATABASE app SET PRIMARY REGION eu",
            "ALTER DATABASE app ADD REGION us",
            "CREATE TABLE dropped (v int); CREATE TABLE moved (v int); CREATE TABLE emptied (v int)",
            "CREATE TABLE kept (v int); CREATE INDEX by_v ON kept (v)",
        ] {
            client.lines(sql).await;
        }
        for table in ["dropped", "moved", "emptied", "kept"] {
            insert(&client, table, 2).await;
        }
        world.connect(1, "abroad").await.lines("ANALYZE").await;
        let ((dropped, domicile), (kept, _)) = (place(world, "dropped").await, place(world, "kept").await);
        let values = async || world.scan(key::table_span(domicile, TABLE_STATISTICS)).await;
        assert_eq!(values().await.len(), 4);

        for sql in [
            "DROP INDEX by_v",
            "DROP TABLE dropped",
            "TRUNCATE emptied",
            "ALTER TABLE moved SET LOCALITY REGIONAL BY TABLE IN us",
        ] {
            client.lines(sql).await;
        }
        until(async || {
            world.scan(key::table_span(DomicileId::SYSTEM, reserved::TABLE_GARBAGE)).await.is_empty()
        })
        .await;
        let left: Vec<_> = values().await.into_iter().map(|row| row.key).collect();
        assert_eq!(left, [reserved::values_key(domicile, kept, 1)]);
        assert_eq!(world.db.get(reserved::counts_key(dropped)).await.unwrap(), None);
        assert_eq!((counted(world, "emptied").await, counted(world, "kept").await), (None, Some((2, 0))));
    });
}

const SCAN_TIME: Duration = Duration::from_secs(15);

/// Returns a client when another router is in the midst of analysing a table `t` of 2 MB.
async fn amid_analysis(world: &World) -> Client {
    world.tuning.lock().span_delay = Some(SCAN_TIME);
    world.router(0).1.end();
    world.start_router(0, 1);
    let (router, life) = world.router(0);
    life.run(router::statistics::upkeep(router.services().clone()));

    let (loader, changer) = (world.connect(0, "loader").await, world.connect(1, "changer").await);
    changer.lines("CREATE TABLE t (v int, id serial, filler text DEFAULT repeat('x', 20000))").await;
    insert(&loader, "t", 100).await;
    sleep(SCAN_TIME / 2).await;
    changer
}

#[test]
fn an_automatic_analysis_gives_way_to_a_change_of_type() {
    in_peace(ONE_REGION, async |world| {
        let changer = amid_analysis(world).await;
        changer.lines("BEGIN; ALTER TABLE t ALTER v TYPE bigint").await;
        sleep(8 * SCAN_TIME).await;
        assert_eq!(counted(world, "t").await, None);

        changer.lines("COMMIT").await;
        until(async || counted(world, "t").await == Some((100, 1))).await;
    });
}

#[test]
fn an_automatic_analysis_gives_way_to_a_new_primary_key() {
    in_peace(ONE_REGION, async |world| {
        let (admin, slow) = (amid_analysis(world).await, world.connect(0, "slow").await);
        let pause = async {
            becomes(&admin, "status", "running").await;
            tell(&admin, "PAUSE").await;
        };
        assert_eq!(tokio::join!(slow.refusal("ALTER TABLE t ADD PRIMARY KEY (id)"), pause).0, "55000");
        sleep(8 * SCAN_TIME).await;
        assert_eq!(counted(world, "t").await, None);

        tell(&admin, "RESUME").await;
        until(async || counted(world, "t").await == Some((100, 1))).await;
    });
}
