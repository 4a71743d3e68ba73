//! Prepared schema changes while routers die, and while several end the same one. Times are virtual.

use crate::client::Client;
use crate::world::{ONE_REGION, World, in_peace};
use catalog::reserved;
use std::ops::Range;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Longer than a lease, and than a record lives without heartbeats.
const SETTLE: Duration = Duration::from_secs(15);
/// Deaths and rivals come this much later from one turn to the next.
const STEP: Duration = Duration::from_micros(700);
/// The turns in which COMMIT PREPARED has the counter, and in which PREPARE hands over. Each death costs a lease of the story's time.
const DURING_COMMIT: Range<u32> = 12..48;
const LATE_IN_PREPARE: Range<u32> = 200..296;

async fn with_log(world: &World) -> Client {
    let client = world.connect(1, "other").await;
    client.lines("CREATE TABLE log (turn int PRIMARY KEY)").await;
    client
}

async fn change(client: &Client, turn: u32) {
    client
        .lines(&format!("BEGIN; CREATE TABLE t{turn} (id int PRIMARY KEY); INSERT INTO t{turn} VALUES (1)"))
        .await;
    client.lines(&format!("ALTER TABLE log ADD c{turn} int; INSERT INTO log VALUES ({turn})")).await;
}

/// Whether the change has committed. It must have done so as a whole.
async fn has_committed(client: &Client, turn: u32) -> bool {
    let found = [
        !client.lines(&format!("SELECT turn FROM log WHERE turn = {turn}")).await.is_empty(),
        client.run(&format!("SELECT c{turn} FROM log WHERE turn = {turn}")).await.is_ok(),
        client.run(&format!("SELECT id FROM t{turn} WHERE id = 1")).await.is_ok_and(|rows| rows.len() == 1),
    ];
    assert!(found.iter().all(|part| *part == found[0]), "turn {turn}: {found:?}");
    found[0]
}

async fn version(world: &World) -> u64 {
    let counter = world.db.get(reserved::catalog_version_key()).await.unwrap().unwrap();
    u64::from_be_bytes(counter[..].try_into().unwrap())
}

/// Kills router 0 during a statement, and starts another. Says whether the statement had succeeded by then.
async fn die_during(world: &World, client: &Client, sql: &str, turn: u32) -> bool {
    let answer = timeout(STEP * turn, client.run(sql)).await;
    world.router(0).1.end();
    world.start_router(0, 100 + u64::from(turn));
    answer.map(|answer| answer.unwrap()).is_ok()
}

#[test]
fn a_router_that_dies_in_commit_prepared_stops_no_other_change() {
    in_peace(ONE_REGION, async |world| {
        let other = with_log(world).await;
        for turn in DURING_COMMIT.step_by(3) {
            let doomed = world.connect(0, "doomed").await;
            change(&doomed, turn).await;
            doomed.lines("PREPARE TRANSACTION 'x'").await;
            let before = version(world).await;

            die_during(world, &doomed, "COMMIT PREPARED 'x'", turn).await;
            timeout(SETTLE, other.lines(&format!("CREATE TABLE passer{turn} ()"))).await.unwrap();
            if let Err(error) = other.run("COMMIT PREPARED 'x'").await {
                assert_eq!(error.code, "42704");
            }
            assert!(has_committed(&other, turn).await);
            assert_eq!(version(world).await, before + 2, "turn {turn}");
        }
    });
}

#[test]
fn a_router_that_dies_in_prepare_leaves_a_prepared_change_or_nothing() {
    in_peace(ONE_REGION, async |world| {
        let other = with_log(world).await;
        for turn in LATE_IN_PREPARE.step_by(8) {
            let doomed = world.connect(0, "doomed").await;
            change(&doomed, turn).await;
            let is_over = die_during(world, &doomed, "PREPARE TRANSACTION 'x'", turn).await;
            sleep(SETTLE).await;

            let is_prepared = other.run("COMMIT PREPARED 'x'").await.is_ok();
            assert!(is_prepared || !is_over);
            assert_eq!(has_committed(&other, turn).await, is_prepared);
        }
    });
}

#[test]
fn of_several_verdicts_one_stands_and_the_version_moves_at_most_once() {
    in_peace(ONE_REGION, async |world| {
        let other = with_log(world).await;
        let (first, third) = (world.connect(0, "first").await, world.connect(2, "third").await);
        for turn in 0..16 {
            change(&first, turn).await;
            first.lines("PREPARE TRANSACTION 'x'").await;
            let before = version(world).await;

            let late = async |client: &Client, sql: &str| {
                sleep(STEP * turn).await;
                client.run(sql).await
            };
            let (one, two, back) = tokio::join!(
                first.run("COMMIT PREPARED 'x'"),
                late(&other, "COMMIT PREPARED 'x'"),
                late(&third, "ROLLBACK PREPARED 'x'"),
            );
            let is_committed = one.is_ok() || two.is_ok();
            assert_ne!(is_committed, back.is_ok(), "turn {turn}");
            assert_eq!(has_committed(&other, turn).await, is_committed);
            assert_eq!(version(world).await, before + u64::from(is_committed), "turn {turn}");
        }
    });
}
