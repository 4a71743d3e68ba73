//! Commits that outlast the catalog lease and the fence with which they began. Times are virtual.

use crate::client::Client;
use crate::seams::{WrapSender, reads_many_rows, slowed};
use crate::world::{ONE_REGION, THREE_REGIONS, World, in_peace};
use kv::task::TaskOrder;
use kv::{DomicileId, Request, key, mvcc::LockStrength, request::WaitPolicy};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::sleep;

/// Longer than a fence and a lease.
const DELAY: Duration = Duration::from_secs(14);
const TABLES: &str =
    "CREATE TABLE t (); CREATE TABLE log (id int PRIMARY KEY, n int); INSERT INTO log VALUES (1, 0)";
const UPDATE: &str = "UPDATE log SET n = n + 1 WHERE id = 1";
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
fn a_fenced_commit_waits_for_a_lock_however_long_that_takes() {
    in_peace(ONE_REGION, async |world| {
        let migration = world.connect(0, "migration").await;
        migration.lines(&format!("{TABLES}; CREATE INDEX ON log (n)")).await;
        let (id, log) = world.tables().await.into_iter().find(|(_, table)| table.name == "log").unwrap();
        let index = key::index_span(DomicileId(log.domicile_id), id, log.indexes[0].id);

        migration.lines(&format!("BEGIN; {ALTER}; {UPDATE}")).await;
        let holder = world.db.begin(Default::default());
        holder.get_for_update(world.scan(index).await.remove(0).key, WaitPolicy::Block).await.unwrap();
        let mut committing = std::pin::pin!(migration.lines("COMMIT"));
        assert!(tokio::time::timeout(3 * DELAY, &mut committing).await.is_err());
        tokio::join!(committing, holder.rollback());
    });
}

#[test]
fn a_single_write_commits_after_its_record_could_no_longer_be_created() {
    let ran = crate::world::simulate(1, ONE_REGION, |world| {
        Box::pin(async move {
            let row = key::index_span(DomicileId::SYSTEM, key::TABLE_FIRST_USER, 1).start;
            let (holder, writer) = (world.db.begin(Default::default()), world.db.begin(Default::default()));
            holder.put(row.clone(), kv::Bytes::from_static(b"first")).await.unwrap();
            holder.flush().await.unwrap();
            writer.put(row, kv::Bytes::from_static(b"second")).await.unwrap();
            writer.add_commit_deadline(txn::Deadline::new(kv::Timestamp::MAX));

            let holding = async {
                sleep(Duration::from_nanos(kv::transaction::MISSING_PROVES_NS) + DELAY).await;
                holder.commit().await.unwrap();
            };
            tokio::join!(writer.commit(), holding).0.unwrap();
            Ok(())
        })
    });
    ran.unwrap();
}

#[test]
fn a_deadlock_with_a_fenced_commit_fails_the_session_behind_the_fence() {
    in_peace(ONE_REGION, async |world| {
        let (migration, user) = (world.connect(0, "migration").await, world.connect(1, "user").await);
        user.lines(&format!("{TABLES}; CREATE INDEX ON log (n); INSERT INTO log VALUES (2, 2)")).await;
        let (id, log) = world.tables().await.into_iter().find(|(_, table)| table.name == "log").unwrap();
        let entries = |index| world.scan(key::index_span(DomicileId(log.domicile_id), id, index));
        let first_entry = entries(log.indexes[0].id).await.remove(0).key;
        let second_row = entries(log.primary.id).await.remove(1).key;

        // The commit waits for an index entry, whose holder waits for the user's row.
        migration.lines(&format!("BEGIN; {ALTER}; {UPDATE}")).await;
        user.lines("BEGIN; SELECT n FROM log WHERE id = 2 FOR UPDATE").await;
        let holder = world.db.begin(Default::default());
        holder.get_for_update(first_entry, WaitPolicy::Block).await.unwrap();
        let holding = async {
            holder.get_for_update(second_row, WaitPolicy::Block).await.unwrap();
            holder.rollback().await;
        };
        let using = async {
            sleep(DELAY / 2).await;
            assert_eq!(user.refusal("INSERT INTO t DEFAULT VALUES").await, "40P01");
        };
        tokio::join!(migration.lines("COMMIT"), holding, using);
    });
}

/// Each read of the catalog pushes the commit of a migration.
async fn commit_beside_catalog_reads(migration: &Client, reader: &Client) {
    let read_catalog = async {
        loop {
            reader.lines("SELECT to_regclass('missing'), pg_sleep(0.2)").await;
        }
    };
    tokio::select! {
        biased;
        _ = migration.lines("COMMIT") => {}
        () = read_catalog => {}
    }
}

fn refreshes_rows(request: &Request) -> bool {
    matches!(request, Request::Refresh(_))
        && key::domicile_of(&request.span().start).is_ok_and(|home| home != DomicileId::SYSTEM)
}

#[test]
fn a_migration_commits_if_its_first_refresh_is_quick_but_overtaken() {
    in_peace(ONE_REGION, async |world| {
        let delayed: WrapSender = |sender| slowed(sender, refreshes_rows, Duration::from_millis(700));
        let (slow, quick) = slow_and_quick(world, delayed).await;
        quick.lines(TABLES).await;

        for (name, condition) in [("scanned", "id < 9"), ("by_key", "id = 1")] {
            slow.lines(&format!("BEGIN; SELECT n FROM log WHERE {condition} LIMIT 9")).await;
            slow.lines(&format!("CREATE TABLE {name} (id int); INSERT INTO {name} VALUES (1)")).await;
            commit_beside_catalog_reads(&slow, &quick).await;
            quick.lines(UPDATE).await;
        }
    });
}

#[test]
fn a_migration_commits_however_long_its_remote_tasks_take_to_refresh() {
    static REFRESHES: AtomicUsize = AtomicUsize::new(0);
    fn refreshes_task(request: &Request) -> bool {
        let is_refresh =
            matches!(request, Request::Task(task) if matches!(task.order, Some(TaskOrder::Refresh(_))));
        REFRESHES.fetch_add(usize::from(is_refresh), Ordering::Relaxed);
        is_refresh
    }

    in_peace(THREE_REGIONS, async |world| {
        let (slow, quick) = slow_and_quick(world, |sender| slowed(sender, refreshes_task, DELAY / 5)).await;
        for sql in [
            "ALTER DATABASE app SET PRIMARY REGION eu",
            "ALTER DATABASE app ADD REGION us",
            "ALTER DATABASE app PLACEMENT RESTRICTED",
            "CREATE TABLE parent (id int PRIMARY KEY) LOCALITY GLOBAL",
            "CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE) LOCALITY REGIONAL BY ROW",
            "INSERT INTO parent VALUES (1), (2)",
            "INSERT INTO child VALUES (1)",
        ] {
            quick.lines(sql).await;
        }

        slow.lines("BEGIN; DELETE FROM parent WHERE id = 1; CREATE TABLE other ()").await;
        slow.lines("SELECT pg_sleep(2)").await;
        commit_beside_catalog_reads(&slow, &world.connect(0, "reader").await).await;
        assert!(REFRESHES.load(Ordering::Relaxed) > 1, "the commit was not overtaken: {REFRESHES:?}");
        assert_eq!(quick.lines("INSERT INTO child VALUES (2); SELECT id FROM child LIMIT 9").await, ["2"]);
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
            commit_beside_catalog_reads(&slow, &quick).await;
            quick.lines(UPDATE).await;
        }

        slow.lines(&format!("{scan}; DROP TABLE t")).await;
        quick.lines(UPDATE).await;
        assert_eq!(slow.refusal("COMMIT").await, "40001");
    });
}
