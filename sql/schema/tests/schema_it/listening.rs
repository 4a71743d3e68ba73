//! LISTEN and NOTIFY, one case at a time. `listening_faults` has the seeds. Times are virtual.

use crate::client::Client;
use crate::seams::slowed;
use crate::world::{ONE_REGION, THREE_REGIONS, World, in_peace};
use catalog::{ClusterVersion, reserved};
use kv::{Request, key};
use prost::Message;
use sim::cluster::OPEN;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Longer than a message between routers takes, and shorter than the time between two looks.
const AT_ONCE: Duration = Duration::from_millis(300);
const SOON: Duration = Duration::from_secs(3);

async fn listener(world: &World, router: u64, channel: &str) -> Client {
    let client = world.connect(router, "listener").await;
    client.lines(&format!("LISTEN {channel}")).await;
    client
}

/// Replaces a router by one whose messages to other routers never leave.
async fn mute_router(world: &World, number: u64) -> Client {
    world.router(number).1.end();
    world.tuning.lock().question_delay = Some(Duration::from_secs(3_600));
    world.start_router(number, 100 + number);
    world.tuning.lock().question_delay = None;
    world.connect(number, "mute").await
}

#[test]
fn a_commit_sends_what_was_not_rolled_back_once_and_in_order() {
    in_peace(ONE_REGION, async |world| {
        let (far, sender) = (listener(world, 1, "a").await, listener(world, 0, "a").await);
        sender.lines("CREATE SEQUENCE s").await;
        for (sql, expected) in [
            ("NOTIFY a", &[""][..]),
            ("NOTIFY b, 'other channel'", &[]),
            ("BEGIN; NOTIFY a, '1'; SELECT pg_notify('a', '2'); NOTIFY a, '1'; COMMIT", &["1", "2"]),
            ("BEGIN; NOTIFY a, 'no'; ROLLBACK", &[]),
            (
                "BEGIN; NOTIFY a, '1'; SAVEPOINT p; NOTIFY a, '2'; NOTIFY a, '3'; ROLLBACK TO p; NOTIFY a, '3'; COMMIT",
                &["1", "3"],
            ),
            ("BEGIN READ ONLY; NOTIFY a, 'reader'; COMMIT", &["reader"]),
            ("SELECT pg_notify('a', 'short')", &["short"]),
            ("SELECT pg_notify('a', 'short')", &["short"]),
            // Each of these runs twice.
            ("SELECT pg_notify('a', 'before'), pg_notify('a', nextval('s')::text)", &["before", "1"]),
        ] {
            sender.lines(sql).await;
            assert_eq!(sender.heard(), expected, "its own, before the answer to {sql}");
            sleep(AT_ONCE).await;
            assert_eq!(far.heard(), expected, "{sql}");
        }

        sender.lines("SELECT pg_notify('a', random()::text), pg_sleep(0.1)").await;
        assert_eq!(sender.heard().len(), 1, "the attempt before the sleep is taken back");
        assert_eq!(sender.refusal("NOTIFY a, 'no'; SELECT 1 / 0").await, "22012");
        assert_eq!(sender.refusal("BEGIN; NOTIFY a, 'no'; PREPARE TRANSACTION 'p'").await, "0A000");
        sleep(SOON).await;
        assert_eq!(far.heard().len(), 1);
    });
}

#[test]
fn channels_begin_and_end_with_a_commit_and_deliver_between_transactions() {
    in_peace(ONE_REGION, async |world| {
        let (sender, client) = (world.connect(0, "sender").await, world.connect(1, "client").await);
        for (sql, is_heard) in [
            ("BEGIN; LISTEN a; ROLLBACK", false),
            ("BEGIN; SAVEPOINT p; LISTEN a; ROLLBACK TO p; LISTEN b; COMMIT", false),
            ("LISTEN a; LISTEN a", true),
            ("BEGIN; UNLISTEN *; ROLLBACK", true),
            ("UNLISTEN a", false),
            ("UNLISTEN *; LISTEN a", true),
            ("DISCARD ALL", false),
            ("LISTEN a", true),
            ("BEGIN", false),
        ] {
            client.lines(sql).await;
            sender.lines("NOTIFY a, 'x'").await;
            sleep(AT_ONCE).await;
            assert_eq!(client.heard().len(), usize::from(is_heard), "{sql}");
        }
        client.lines("ROLLBACK").await;
        assert_eq!(client.heard(), ["x"]);

        client.lines("LISTEN c; NOTIFY c, 'same transaction'").await;
        assert_eq!(client.heard(), ["same transaction"]);
    });
}

#[test]
fn a_notification_outlives_a_router_that_dies_before_it_tells_anybody() {
    in_peace(ONE_REGION, async |world| {
        let (client, sender) = (listener(world, 1, "a").await, mute_router(world, 0).await);
        sleep(Duration::from_secs(60)).await;

        sender.lines("NOTIFY a, 'last words'").await;
        world.router(0).1.end();
        sleep(SOON).await;
        assert_eq!(client.heard(), ["last words"]);
    });
}

#[test]
fn a_commit_that_is_pushed_beyond_its_date_writes_its_rows_anew() {
    in_peace(ONE_REGION, async |world| {
        let (client, quick) = (listener(world, 1, "a").await, world.connect(2, "quick").await);
        quick.lines("CREATE TABLE t (id int PRIMARY KEY)").await;
        world.router(0).1.end();
        world.tuning.lock().wrap_sender = Some(|sender| {
            let notifies = |request: &Request| matches!(request, Request::EndTxn(end) if end.one_phase && key::domicile_of(&end.record_key) == Ok(OPEN));
            slowed(sender, notifies, Duration::from_millis(2_500))
        });
        world.start_router(0, 100);
        let slow = world.connect(0, "slow").await;

        let overtake = async {
            sleep(Duration::from_millis(2_300)).await;
            quick.lines("NOTIFY a, 'quick'").await;
        };
        tokio::join!(slow.lines("BEGIN; INSERT INTO t VALUES (1); NOTIFY a, 'slow'; COMMIT"), overtake);
        sleep(SOON).await;
        assert_eq!(client.heard(), ["quick", "slow"]);
    });
}

#[test]
fn a_listener_that_falls_behind_is_told_and_holds_up_nobody() {
    in_peace(ONE_REGION, async |world| {
        let (stuck, alert) = (listener(world, 1, "a").await, listener(world, 1, "a").await);
        stuck.lines("BEGIN").await;

        let (sender, filler) = (world.connect(0, "sender").await, "x".repeat(7_900));
        for round in 0..12 {
            let sql: String = (0..100).map(|n| format!("NOTIFY a, '{round} {n} {filler}';")).collect();
            sender.lines(&sql).await;
        }
        sleep(3 * SOON).await;

        assert_eq!(alert.heard().len(), 1_200);
        assert_eq!(stuck.last_words().as_deref(), Some("54000"));
    });
}

#[test]
fn listeners_let_ranges_sleep_and_old_rows_are_erased() {
    in_peace(ONE_REGION, async |world| {
        let (client, sender) = (listener(world, 1, "a").await, world.connect(0, "sender").await);
        let rows = key::table_span(OPEN, key::TABLE_NOTIFICATION);
        sender.lines("NOTIFY a, 'first'").await;
        assert_eq!(world.scan(rows.clone()).await.len(), 1);

        // Longer than old versions are kept. Only the collector may wake the range, when it removes what the eraser has deleted.
        sleep(Duration::from_secs(90)).await;
        let mut samples = Vec::new();
        for _ in 0..68 {
            samples.push((world.cluster.is_asleep(&rows.start), world.cluster.collected_below(&rows.start)));
            sleep(Duration::from_secs(10)).await;
        }
        for (n, around) in samples.windows(3).enumerate() {
            assert!(around[1].0 || around[0].1 < around[2].1, "awake at sample {}: {samples:?}", n + 1);
        }
        assert!(samples.iter().filter(|(is_asleep, _)| !is_asleep).count() <= 5, "{samples:?}");

        assert_eq!(world.scan(rows).await.len(), 0);
        sender.lines("NOTIFY a, 'second'").await;
        sleep(SOON).await;
        assert_eq!(client.heard(), ["first", "second"]);
    });
}

#[test]
fn a_silent_region_is_passed_over_and_caught_up() {
    in_peace(THREE_REGIONS, async |world| {
        let near = world.connect(0, "near").await;
        for change in ["SET PRIMARY REGION eu", "ADD REGION us", "ADD REGION ap", "PLACEMENT RESTRICTED"] {
            near.lines(&format!("ALTER DATABASE app {change}")).await;
        }
        sleep(Duration::from_secs(40)).await;
        let (client, far) = (listener(world, 1, "a").await, mute_router(world, 2).await);
        world.router(1).1.pause(SOON);
        far.lines("NOTIFY a, 'far'").await;

        let (cluster, silence) = (&world.cluster, Duration::from_secs(40));
        let cells = cluster.hosts().into_iter().filter(|host| cluster.region(*host) == "ap");
        cells.filter_map(|host| cluster.life(host)).for_each(|life| life.pause(silence));
        let ends = Instant::now() + silence;

        near.lines("NOTIFY a, 'near'").await;
        sleep(silence / 2).await;
        assert_eq!(client.heard(), ["near"]);
        tokio::time::sleep_until(ends + silence / 2).await;
        assert_eq!(client.heard(), ["far"]);
    });
}

#[test]
fn notifications_wait_for_the_end_of_an_upgrade() {
    in_peace(ONE_REGION, async |world| {
        let old = ClusterVersion::V0_8.descriptor().encode_to_vec();
        world.db.put(reserved::descriptor_key(reserved::CLUSTER_ID), old).await.unwrap();
        world.router(0).1.end();
        world.start_router(0, 100);

        let client = world.connect(0, "client").await;
        for sql in ["LISTEN a", "NOTIFY a", "SELECT pg_notify('a', '')"] {
            assert_eq!(client.refusal(sql).await, "55000", "{sql}");
        }
        client.lines("UNLISTEN *").await;
    });
}
