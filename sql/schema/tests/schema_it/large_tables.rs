//! Changes of tables that take long to read.

use crate::client::Client;
use crate::world::{ONE_REGION, World, in_peace};
use catalog::descriptor::ElementState;
use kv::{DomicileId, key};
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Longer than a fence stands, and than a lease on the catalog.
const SCAN_TIME: Duration = Duration::from_secs(15);
const PATIENCE: Duration = Duration::from_secs(2);
const PAGE_TIME: Duration = Duration::from_millis(200);
const PAGES: u32 = 100;

/// A session at a router for which table `t` is large, and one at another router.
async fn slow_and_quick(world: &World) -> (Client, Client) {
    world.tuning.lock().span_delay = Some(SCAN_TIME);
    world.tuning.lock().options = Some(|_, options| (options.page_rows, options.cell_page_rows) = (1, 1));
    world.router(0).1.end();
    world.start_router(0, 1);

    let (slow, quick) = (world.connect(0, "slow").await, world.connect(1, "quick").await);
    quick.lines("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)").await;
    (slow, quick)
}

#[test]
fn a_migration_that_has_updated_a_large_table_keeps_its_fence_and_holds_up_no_other_change() {
    in_peace(ONE_REGION, async |world| {
        let (slow, quick) = slow_and_quick(world).await;
        slow.lines("BEGIN; UPDATE t SET v = v * 10; ALTER TABLE t ADD w int DEFAULT 7").await;

        tokio::join!(slow.lines("COMMIT"), async {
            sleep(PATIENCE).await;
            timeout(PATIENCE, quick.lines("CREATE TABLE other ()")).await.expect("the counter is free");
            assert_eq!(quick.lines("INSERT INTO t VALUES (3, 3) RETURNING *").await, ["3|3|7"]);
        });
        assert_eq!(quick.lines("SELECT v FROM t ORDER BY id LIMIT 9").await, ["10", "20", "3"]);
    });
}

#[test]
fn a_migration_that_has_lost_its_fence_finds_the_row_that_slipped_in() {
    in_peace(ONE_REGION, async |world| {
        let (slow, quick) = slow_and_quick(world).await;
        slow.lines("BEGIN; SELECT v FROM t LIMIT 9; ALTER TABLE t DROP v").await;

        let slip_in = async {
            sleep(PATIENCE).await;
            world.router(0).1.pause(SCAN_TIME / 2);
            quick.lines("INSERT INTO t VALUES (3, 3)").await;
        };
        assert_eq!(tokio::join!(slow.refusal("COMMIT"), slip_in).0, "40001");
    });
}

#[test]
fn truncate_at_read_committed_commits_beside_a_job_that_fills_its_table() {
    in_peace(ONE_REGION, async |world| {
        let (_, quick) = slow_and_quick(world).await;
        world.tuning.lock().span_delay = Some(PAGE_TIME);
        world.router(2).1.end();
        world.start_router(2, 3);
        let slow = world.connect(2, "changer").await;
        let rows: Vec<String> = (3..9).map(|id| format!("({id}, {id})")).collect();
        let insert = format!("INSERT INTO t VALUES {}", rows.join(", "));
        quick.lines(&insert).await;

        let change = "CREATE INDEX CONCURRENTLY ON t (v)";
        let truncating = async {
            let is_filled = async || {
                let table = world.tables().await.remove(0).1;
                table.written_indexes().any(|index| index.element_state() == ElementState::WriteOnly)
            };
            let filling = async {
                while !is_filled().await {
                    sleep(PAGE_TIME / 10).await;
                }
            };
            timeout(SCAN_TIME, filling).await.expect(change);

            // The job reads and writes pages while the block is open.
            quick.lines("BEGIN ISOLATION LEVEL READ COMMITTED; TRUNCATE t").await;
            sleep(PATIENCE).await;
            quick.lines("COMMIT").await;
        };
        tokio::join!(slow.lines(change), truncating);
        assert_eq!(quick.lines("SELECT id FROM t LIMIT 9").await, [""; 0], "{change}");
        assert_eq!(quick.problems("t").await.unwrap(), [""; 0], "{change}");
    });
}

#[test]
fn a_cancelled_pass_leaves_no_position() {
    in_peace(ONE_REGION, async |world| {
        let (slow, quick) = slow_and_quick(world).await;
        for id in 3..20 {
            quick.lines(&format!("INSERT INTO t VALUES ({id}, 1)")).await;
        }
        let positions = key::table_span(DomicileId(world.tables().await[0].1.domicile_id), key::TABLE_JOB);
        let until_positions = async |count| {
            while world.scan(positions.clone()).await.len() != count {
                sleep(PATIENCE).await;
            }
        };

        let cancel = async {
            until_positions(1).await;
            let jobs = quick.run("SHOW JOBS").await.unwrap();
            quick.lines(&format!("CANCEL JOB {}", jobs[0].get("job_id").unwrap())).await;
        };
        assert_eq!(tokio::join!(slow.refusal("BEGIN; ALTER TABLE t ADD CHECK (v > 0)"), cancel).0, "57014");
        until_positions(0).await;
    });
}

#[test]
fn each_page_of_a_build_waits_for_its_turn_in_a_busy_cell_but_not_for_long() {
    in_peace(ONE_REGION, async |world| {
        let [alone, beside] = times_in_calm_and_in_busy_cells(world, "CREATE INDEX ON t (v)").await;
        let turns = runtime::admission::TURN_WAIT_MAX * PAGES;
        assert!(
            (alone + turns * 9 / 10..alone + turns * 12 / 10).contains(&beside),
            "{beside:?} after {alone:?}"
        );
    });
}

#[test]
fn a_pass_that_keeps_writers_waiting_waits_for_no_turn() {
    in_peace(ONE_REGION, async |world| {
        let holding =
            "BEGIN; ALTER TABLE t ADD w int DEFAULT 1; ALTER TABLE t ADD CHECK (v < v + w); ROLLBACK";
        let [alone, beside] = times_in_calm_and_in_busy_cells(world, holding).await;
        assert!(alone > PAGE_TIME * PAGES && beside < alone * 11 / 10, "{beside:?} after {alone:?}");
    });
}

/// Runs a change of table `t` twice, in simulated time.
async fn times_in_calm_and_in_busy_cells(world: &World, change: &str) -> [Duration; 2] {
    world.tuning.lock().span_delay = Some(PAGE_TIME);
    world.tuning.lock().options = Some(|_, options| {
        (options.page_rows, options.cell_page_rows, options.small_table_rows_max) = (1, 1, 0);
    });
    world.router(0).1.end();
    world.start_router(0, 1);

    let changer = world.connect(0, "changer").await;
    let rows: Vec<String> = (0..PAGES).map(|id| format!("({id}, {id})")).collect();
    changer.lines("CREATE TABLE t (id int PRIMARY KEY, v int)").await;
    changer.lines(&format!("INSERT INTO t VALUES {}", rows.join(", "))).await;
    let timed = async || {
        let begun = Instant::now();
        changer.lines(change).await;
        begun.elapsed()
    };

    let alone = timed().await;
    tokio::select! {
        biased;
        beside = timed() => [alone, beside],
        never = keep_cells_busy(world) => match never {},
    }
}

/// Makes each cell a throttled one that serves a stream of statements, and in which other background work has used up the share.
pub async fn keep_cells_busy(world: &World) -> Infallible {
    loop {
        for (_, cell) in world.cluster.serving() {
            let admission = cell.admission();
            admission.note_share(1.0, 0.5);
            admission.charge(Duration::from_secs(1), Instant::now());
            for _ in 0..32 {
                admission.passes();
            }
        }
        sleep(Duration::from_millis(50)).await;
    }
}
