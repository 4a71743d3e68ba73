//! Commits that outlast the catalog lease and the fence with which they began. Times are virtual.

use crate::seams::{WrapSender, slowed};
use crate::world::{ONE_REGION, in_peace};
use kv::{DomicileId, Request, key, mvcc::LockStrength};
use std::time::Duration;

/// Longer than a fence and a lease.
const DELAY: Duration = Duration::from_secs(14);
const UPDATE: &str = "UPDATE log SET n = 1 WHERE id = 1";
const ALTER: &str = "ALTER TABLE t ADD v int";

fn writes_row(request: &Request) -> bool {
    matches!(request, Request::Put(_))
        && key::domicile_of(&request.span().start).is_ok_and(|home| home != DomicileId::SYSTEM)
}

fn locks_descriptor(request: &Request) -> bool {
    matches!(request, Request::Get(get) if get.lock() == LockStrength::Share)
        && catalog::reserved::descriptor_span().overlaps(&request.span())
}

/// Runs each list of statements in a block at a slow router. Each block must commit the UPDATE.
fn assert_commits(slow_sender: WrapSender, blocks: &'static [&[&str]]) {
    in_peace(ONE_REGION, async move |world| {
        world.tuning.lock().wrap_sender = Some(slow_sender);
        world.router(0).1.end();
        world.start_router(0, 1);
        let (slow, quick) = (world.connect(0, "slow").await, world.connect(1, "quick").await);

        for block in blocks {
            quick.lines("CREATE TABLE t (); CREATE TABLE log (id int PRIMARY KEY, n int); INSERT INTO log VALUES (1, 0)").await;
            slow.lines("BEGIN").await;
            for sql in *block {
                slow.lines(sql).await;
            }
            assert_eq!(
                quick.lines("SELECT n FROM log WHERE id = 1; DROP TABLE t, log").await,
                ["1"],
                "{block:?}"
            );
        }
    });
}

#[test]
fn a_transaction_commits_however_long_its_writes_take() {
    assert_commits(
        |sender| slowed(sender, writes_row, DELAY),
        &[
            &[UPDATE, "COMMIT"],
            &["SELECT pg_advisory_xact_lock(1)", UPDATE, "COMMIT"],
            &[ALTER, UPDATE, "COMMIT"],
            &[ALTER, UPDATE, "PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'"],
        ],
    );
}

#[test]
fn a_migration_keeps_its_fence_while_it_locks_its_descriptors() {
    assert_commits(|sender| slowed(sender, locks_descriptor, DELAY), &[&[ALTER, UPDATE, "COMMIT"]]);
}
