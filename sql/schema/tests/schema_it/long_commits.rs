//! Commits that outlast the catalog lease and the fence with which they began. Times are virtual.

use crate::client::Client;
use crate::seams::{WrapSender, reads_many_rows, slowed};
use crate::world::{ONE_REGION, World, in_peace};
use kv::{DomicileId, Request, key, mvcc::LockStrength, request::WaitPolicy};
use std::time::Duration;

/// Longer than a fence and a lease.
const DELAY: Duration = Duration::from_secs(14);
const TABLES: &str =
    "CREATE TABLE t (); CREATE TABLE log (id int PRIMARY KEY, n int); INSERT INTO log VALUES (1, 0)";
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

async fn slow_and_quick(world: &World, slow_sender: WrapSender) -> (Client, Client) {
    world.tuning.lock().wrap_sender = Some(slow_sender);
    world.router(0).1.end();
    world.start_router(0, 1);
    (world.connect(0, "slow").await, world.connect(1, "quick").await)
}

/// Runs each list of statements in a block at a slow router. Each block must commit the UPDATE.
fn assert_commits(slow_sender: WrapSender, blocks: &'static [&[&str]]) {
    in_peace(ONE_REGION, async move |world| {
        let (slow, quick) = slow_and_quick(world, slow_sender).await;
        for block in blocks {
            quick.lines(TABLES).await;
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

#[test]
fn a_migration_keeps_its_fence_for_as_long_as_its_commit_works() {
    assert_commits(|sender| slowed(sender, writes_row, 3 * DELAY), &[&[ALTER, UPDATE, "COMMIT"]]);
}

#[test]
fn a_fence_ends_if_the_commit_waits_for_a_session_behind_it() {
    in_peace(ONE_REGION, async |world| {
        let (migration, user) = (world.connect(0, "migration").await, world.connect(1, "user").await);
        user.lines(TABLES).await;
        migration.lines(&format!("BEGIN; {ALTER}")).await;

        // The user's lock stands in the way of the commit, but not of its fence.
        let id = user.lines("SELECT 't'::regclass::oid").await[0].parse().unwrap();
        let holder = world.db.begin(Default::default());
        holder.get_for_update(catalog::reserved::descriptor_key(id), WaitPolicy::Block).await.unwrap();
        tokio::join!(migration.lines("COMMIT"), async {
            user.lines("SELECT pg_sleep(1)").await;
            user.lines("INSERT INTO t DEFAULT VALUES").await;
            holder.rollback().await;
        });
    });
}

#[test]
fn a_migration_commits_however_long_its_scans_take_to_refresh() {
    in_peace(ONE_REGION, async |world| {
        let (slow, quick) = slow_and_quick(world, |sender| slowed(sender, reads_many_rows, DELAY / 3)).await;
        quick.lines(TABLES).await;
        let scan = "BEGIN; SELECT n FROM log WHERE id < 9 LIMIT 9";

        for change in [ALTER, "CREATE TABLE other (id int); INSERT INTO other VALUES (1)"] {
            slow.lines(&format!("{scan}; {change}")).await;
            let read_catalog = async {
                loop {
                    quick.lines("SELECT to_regclass('missing'), pg_sleep(0.5)").await;
                }
            };
            tokio::select! {
                biased;
                _ = slow.lines("COMMIT") => {}
                () = read_catalog => {}
            }
            quick.lines(UPDATE).await;
        }

        slow.lines(&format!("{scan}; DROP TABLE t")).await;
        quick.lines(UPDATE).await;
        assert_eq!(slow.refusal("COMMIT").await, "40001");
    });
}
