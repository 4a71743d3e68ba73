//! Switches while routers pause, die, join and leave. Times are virtual.

use crate::client::Client;
use crate::world::{ONE_REGION, World, in_peace};
use sim::wires::FIRST_CLIENT;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Longer than a lease, and than a router stays on the roster unused.
const LONG: Duration = Duration::from_secs(40);
/// Shorter than what is left of any lease.
const SHORT: Duration = Duration::from_secs(3);

async fn changer_and_user(world: &World) -> (Client, Client) {
    let changer = world.connect(0, "changer").await;
    changer
        .lines("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE other (id int); INSERT INTO t VALUES (1)")
        .await;
    (changer, world.connect(1, "user").await)
}

#[test]
fn a_transaction_outlasts_leases_and_changes_of_other_tables() {
    in_peace(ONE_REGION, async |world| {
        let (changer, user) = changer_and_user(world).await;
        user.lines("BEGIN; INSERT INTO t VALUES (2)").await;
        timeout(SHORT, changer.lines("DROP TABLE other")).await.unwrap();

        sleep(LONG).await;
        user.lines("INSERT INTO t VALUES (3); COMMIT").await;
        assert_eq!(changer.lines("SELECT id FROM t WHERE id = 3").await, ["3"]);
    });
}

#[test]
fn a_paused_router_is_waited_out_and_its_transaction_cannot_commit() {
    in_peace(ONE_REGION, async |world| {
        let (changer, user) = changer_and_user(world).await;
        user.lines("BEGIN; SELECT id FROM t WHERE id = 1").await;
        world.router(1).1.pause(LONG / 2);
        changer.lines("ALTER TABLE t ADD COLUMN v int DEFAULT 7").await;

        // The router joins again for the INSERT, which must not prolong the transaction.
        user.lines("INSERT INTO other VALUES (1)").await;
        assert_eq!(user.refusal("COMMIT").await, "40001");
        assert_eq!(user.lines("SELECT * FROM t WHERE id = 1").await, ["1|7"]);
    });
}

#[test]
fn a_router_that_is_paused_until_all_about_it_is_collected_takes_nothing_for_unchanged() {
    in_peace(ONE_REGION, async |world| {
        let (changer, writer) = changer_and_user(world).await;
        let (reader, keeper) = (world.connect(1, "reader").await, world.connect(1, "keeper").await);
        changer.lines("INSERT INTO other VALUES (1)").await;
        reader.lines("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT id FROM t WHERE id = 1").await;
        // EXPLAIN ANALYZE turns the buffered writes into intents.
        writer
            .lines(
                "BEGIN; INSERT INTO t VALUES (2), (3); EXPLAIN ANALYZE SELECT id FROM t ORDER BY id LIMIT 9",
            )
            .await;
        keeper.lines("CREATE TEMP TABLE mine (id int); INSERT INTO mine VALUES (1)").await;

        // Longer than records, the change log, dropped tables, temporary ones and old versions are kept.
        world.router(1).1.pause(Duration::from_secs(750));
        changer.lines("INSERT INTO t VALUES (2)").await;
        changer.lines("DROP TABLE other; CREATE TABLE other (v text); CREATE INDEX ON t ((id + 1))").await;

        assert_eq!(writer.refusal("COMMIT").await, "40001");
        let read = reader.run("SELECT id FROM other LIMIT 9").await;
        assert!(read.as_ref().map_or(true, |rows| rows.len() == 1), "erased rows were taken for none");
        assert_eq!(keeper.refusal("SELECT id FROM mine LIMIT 9").await, "42P01");

        writer.lines("INSERT INTO other VALUES ('new'); INSERT INTO t VALUES (4)").await;
        assert_eq!(changer.lines("SELECT id FROM t ORDER BY id LIMIT 9").await, ["1", "2", "4"]);
        assert_eq!(changer.problems("t, other").await.unwrap(), [""; 0]);
    });
}

#[test]
fn a_router_that_has_left_is_not_waited_for() {
    in_peace(ONE_REGION, async |world| {
        let (changer, _user) = changer_and_user(world).await;
        changer.lines("DROP TABLE other").await;

        let (router, life) = world.router(1);
        router.services().catalog.lease().unwrap().release().await.unwrap();
        life.end();
        timeout(SHORT, changer.lines("DROP TABLE t")).await.unwrap();
    });
}

#[test]
fn a_router_that_joins_at_any_moment_of_a_switch_sees_one_version_in_a_transaction() {
    in_peace(ONE_REGION, async |world| {
        let (changer, user) = changer_and_user(world).await;
        for ms in 0..60 {
            world.router(1).0.services().catalog.lease().unwrap().release().await.unwrap();
            sleep(Duration::from_secs(1)).await;

            let change = async {
                sleep(Duration::from_millis(30)).await;
                changer.lines(&format!("ALTER TABLE t ADD COLUMN c{ms} int")).await;
            };
            let read_twice = async {
                sleep(Duration::from_millis(ms)).await;
                let first = user.lines("BEGIN; SELECT * FROM t WHERE id = 1").await;
                sleep(Duration::from_secs(1)).await;
                assert_eq!(user.lines("SELECT * FROM t WHERE id = 1; COMMIT").await, first);
            };
            tokio::join!(change, read_twice);
        }
    });
}

#[test]
fn a_publisher_that_dies_at_any_moment_leaves_no_fence_and_no_stale_router() {
    in_peace(ONE_REGION, async |world| {
        let (_, user) = changer_and_user(world).await;
        let (mut ms, mut columns) = (0, 1);
        while columns < 3 {
            let changer = world.connect(0, "changer").await;
            changer.lines(&format!("COMMENT ON TABLE t IS 'the router before {ms} is off the roster'")).await;
            changer.lines(&format!("BEGIN; ALTER TABLE t ADD COLUMN c{ms} int")).await;
            let _ = timeout(Duration::from_millis(ms), changer.run("COMMIT")).await;
            world.router(0).1.end();

            let seen = user.run("BEGIN; SELECT * FROM t WHERE id = 1").await.unwrap()[0].len();
            sleep(SHORT).await;
            columns =
                world.tables().await.iter().find(|(_, table)| table.name == "t").unwrap().1.columns.len();
            assert_eq!(seen, columns);

            user.lines("COMMIT").await;
            world.start_router(0, 1);
            ms += 2;
        }
    });
}

#[test]
fn a_deadlock_with_a_statement_that_holds_its_altered_table_is_broken() {
    in_peace(ONE_REGION, async |world| {
        let (changer, user) = changer_and_user(world).await;
        user.lines("BEGIN; INSERT INTO t VALUES (2); DROP TABLE other").await;
        changer.lines("BEGIN; INSERT INTO other VALUES (1); ALTER TABLE t ADD COLUMN v int").await;

        let second = async {
            sleep(SHORT).await;
            assert_eq!(user.refusal("COMMIT").await, "40P01");
        };
        tokio::join!(changer.lines("UPDATE t SET v = 1 WHERE id = 1; COMMIT"), second);
    });
}

#[test]
fn the_timestamp_of_a_clone_covers_the_commits_of_a_router_whose_clock_is_ahead() {
    in_peace(ONE_REGION, async |world| {
        let (_changer, user) = changer_and_user(world).await;
        let ((store, db), (_, fast_db)) = (world.store(0), world.store(1));
        world.cluster.clocks.set_error_ms(FIRST_CLIENT + 1, 100);

        for (id, is_paused) in [(2, false), (3, true)] {
            user.lines(&format!("INSERT INTO t VALUES ({id})")).await;
            let acknowledged = fast_db.clock().now().to_timestamp();
            if is_paused {
                world.router(1).1.pause(LONG);
            }

            let limit = db.clock().now().to_timestamp().add_ns(db.clock().max_offset_ns());
            let at = timeout(SHORT, store.publisher().after_acknowledged_commits()).await.unwrap();
            assert!(at >= acknowledged);
            assert_eq!(at >= limit, is_paused, "only a silent router costs the maximum clock offset");
        }
    });
}
