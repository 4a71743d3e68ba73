//! The life of jobs: adoption, fencing, waiting, the archive and the eraser.

use crate::client::Client;
use crate::verdict;
use crate::world::{ONE_REGION, ROUTERS, THREE_REGIONS, World, in_peace};
use catalog::descriptor::ElementState;
use catalog::job::{BuildIndex, Errand, Job, JobDetails, JobState};
use catalog::reserved::{self, JobIndex};
use catalog::{Descriptor, DescriptorKind, TableDescriptor};
use kv::{DomicileId, Span, Timestamp, key};
use prost::Message;
use std::collections::BTreeSet;
use std::time::Duration;

const BUILD: &str = "CREATE INDEX CONCURRENTLY by_v ON t (v)";
const DEAD_ROUTER: u64 = 99;

/// The simulation bounds the wait.
pub async fn until(holds: impl AsyncFn() -> bool) {
    while !holds().await {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// A client at each router, and a table `t` with three rows.
async fn clients(world: &World) -> [Client; 3] {
    let first = world.connect(0, "changer").await;
    first
        .lines("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
        .await;
    [first, world.connect(1, "writer").await, world.connect(2, "admin").await]
}

pub async fn newest(client: &Client, column: &str) -> String {
    let jobs = client.run("SHOW JOBS").await.unwrap();
    jobs.first().and_then(|job| job.get(column)).unwrap_or_default().to_owned()
}

pub async fn becomes(client: &Client, column: &str, start: &str) {
    until(async || newest(client, column).await.starts_with(start)).await;
}

pub async fn tell(client: &Client, wish: &str) {
    client.lines(&format!("{wish} JOB {}", newest(client, "job_id").await)).await;
}

pub async fn table(world: &World, name: &str) -> (u32, TableDescriptor) {
    world.tables().await.into_iter().find(|(_, table)| table.name == name).unwrap()
}

/// Waits until no job is left, and checks the table.
pub async fn assert_indexes(world: &World, client: &Client, name: &str, count: usize) {
    until(async || verdict::unfinished(world).await.is_empty()).await;
    assert_eq!(table(world, name).await.1.indexes.len(), count, "{name}");
    assert_eq!(client.problems(name).await.unwrap(), [""; 0]);
}

#[test]
fn a_later_change_waits_for_a_job_unless_that_is_paused() {
    in_peace(ONE_REGION, async |world| {
        let [changer, writer, admin] = clients(world).await;
        writer.lines("BEGIN; INSERT INTO t VALUES (4, 4)").await;
        let pause = async {
            becomes(&admin, "waiting_for", "transactions").await;
            let pid = &writer.lines("SELECT pg_backend_pid()").await[0];
            assert!(newest(&admin, "waiting_for").await.ends_with(&format!("(process {pid})")));
            tell(&admin, "PAUSE").await;
        };
        assert_eq!(tokio::join!(changer.refusal(BUILD), pause).0, "55000");
        assert_eq!(changer.refusal("ALTER TABLE t DROP v").await, "55006");

        tell(&admin, "RESUME").await;
        let commit = async {
            becomes(&admin, "waiting_for", "transactions").await;
            writer.lines("COMMIT").await;
        };
        tokio::join!(changer.lines("ALTER TABLE t DROP v"), commit);
        assert_eq!([newest(&admin, "status").await, newest(&admin, "rows_done").await], ["succeeded", "4"]);
        assert_indexes(world, &admin, "t", 0).await;
    });
}

#[test]
fn a_transaction_that_holds_up_a_job_cannot_wait_for_it() {
    in_peace(ONE_REGION, async |world| {
        let [changer, writer, admin] = clients(world).await;
        writer.lines("BEGIN; INSERT INTO t VALUES (4, 4)").await;
        let alter = async {
            becomes(&admin, "waiting_for", "transactions").await;
            assert_eq!(writer.refusal("ALTER TABLE t ADD w int").await, "40P01");
            writer.lines("ROLLBACK").await;
        };
        tokio::join!(changer.lines(BUILD), alter);
        assert_indexes(world, &admin, "t", 1).await;
    });
}

#[test]
fn lock_timeout_takes_a_job_back_while_its_obstacle_stays() {
    in_peace(ONE_REGION, async |world| {
        let [changer, writer, _] = clients(world).await;
        writer.lines("BEGIN; INSERT INTO t VALUES (4, 4)").await;
        changer.lines("SET lock_timeout = 300").await;
        for change in [BUILD, "BEGIN; CREATE INDEX by_v ON t (v)"] {
            assert_eq!(changer.refusal(change).await, "55P03");
            assert_eq!(verdict::unfinished(world).await, [""; 0]);
        }

        writer.lines("COMMIT").await;
        assert_indexes(world, &writer, "t", 0).await;
    });
}

#[test]
fn lock_timeout_ends_the_wait_of_a_job_only_if_that_is_longer() {
    in_peace(ONE_REGION, async |world| {
        let [changer, writer, _] = clients(world).await;
        changer.lines("SET lock_timeout = 160").await;
        let commit_after = async |ms| {
            tokio::time::sleep(Duration::from_millis(ms)).await;
            writer.lines("COMMIT").await;
        };

        writer.lines("BEGIN; INSERT INTO t VALUES (4, 4)").await;
        let begun = tokio::time::Instant::now();
        assert_eq!(changer.refusal(BUILD).await, "55P03");
        assert!((160..700).contains(&begun.elapsed().as_millis()), "{:?} of simulated time", begun.elapsed());

        tokio::join!(changer.lines(BUILD), commit_after(150));
        assert_indexes(world, &writer, "t", 1).await;
    });
}

#[test]
fn a_rewrite_draws_from_a_sequence_once_for_each_row() {
    in_peace(ONE_REGION, async |world| {
        let [changer, ..] = clients(world).await;
        changer.lines("CREATE SEQUENCE numbers START 10").await;
        changer.lines("ALTER TABLE t ALTER v TYPE bigint USING nextval('numbers')").await;
        assert_eq!(changer.lines("SELECT v FROM t ORDER BY v").await, ["10", "11", "12"]);
    });
}

#[test]
fn an_attached_job_ends_with_its_transaction() {
    in_peace(ONE_REGION, async |world| {
        let [changer, _, admin] = clients(world).await;
        let begin = "BEGIN; CREATE INDEX ON t (v)";
        changer.lines(begin).await;
        becomes(&admin, "waiting_for", "the end of its transaction").await;
        tell(&admin, "PAUSE").await;
        becomes(&admin, "status", "paused").await;
        changer.lines("COMMIT").await;
        assert_eq!(newest(&admin, "status").await, "succeeded");

        changer.lines(begin).await;
        tell(&admin, "CANCEL").await;
        assert_eq!(changer.refusal("COMMIT").await, "57014");
        assert_indexes(world, &admin, "t", 1).await;

        changer.lines(begin).await;
        world.router(0).1.pause(Duration::from_secs(30));
        becomes(&admin, "status", "failed").await;
        assert_eq!(changer.refusal("COMMIT").await, "40001");
        assert_indexes(world, &admin, "t", 1).await;
    });
}

#[test]
fn a_worker_that_wakes_after_its_job_was_taken_back_changes_nothing() {
    in_peace(ONE_REGION, async |world| {
        let [changer, writer, admin] = clients(world).await;
        writer.lines("BEGIN; INSERT INTO t VALUES (4, 4)").await;
        let take_back = async {
            becomes(&admin, "waiting_for", "transactions").await;
            world.router(0).1.pause(Duration::from_secs(30));
            tell(&admin, "CANCEL").await;
            writer.lines("COMMIT").await;
            becomes(&admin, "status", "cancelled").await;
        };
        assert_eq!(tokio::join!(changer.refusal(BUILD), take_back).0, "57014");
        assert_indexes(world, &admin, "t", 0).await;
    });
}

#[test]
fn what_is_dropped_is_erased_and_old_jobs_are_collected() {
    in_peace(ONE_REGION, async |world| {
        let [client, ..] = clients(world).await;
        client.lines(BUILD).await;
        let (id, kept) = table(world, "t").await;
        let entries = key::index_span(DomicileId(kept.domicile_id), id, kept.indexes[0].id);
        assert_eq!(world.scan(entries.clone()).await.len(), 3);

        let old = Job {
            id: 7,
            state: JobState::Failed as i32,
            finished: Timestamp::new(1, 0),
            ..Default::default()
        };
        world.db.put(reserved::job_key(old.id), old.encode_to_vec()).await.unwrap();
        until(async || world.scan(reserved::jobs_span()).await.is_empty()).await;

        // Earlier releases have dropped tables without queueing them.
        let descriptors = world.descriptors().await.len();
        let queue = key::table_span(DomicileId::SYSTEM, reserved::TABLE_GARBAGE);
        client.lines("CREATE TABLE unqueued (v int)").await;
        client.lines("DROP TABLE unqueued").await;
        clear(world, queue.clone()).await;
        clear(world, JobIndex::Eraser.span()).await;
        until(async || !world.scan(queue.clone()).await.is_empty()).await;

        client.lines("CREATE TABLE gone (id serial PRIMARY KEY); INSERT INTO gone DEFAULT VALUES").await;
        let rows = key::table_span(DomicileId(kept.domicile_id), table(world, "gone").await.0);
        client.lines("DROP TABLE gone; DROP INDEX by_v").await;
        for span in [entries, rows, queue] {
            until(async || world.scan(span.clone()).await.is_empty()).await;
        }

        assert_eq!(world.descriptors().await.len(), descriptors);
        assert_eq!(client.lines("SELECT v FROM t WHERE id = 3").await, ["3"]);
        assert_eq!(client.lines("SHOW JOBS").await.len(), 1);
        assert_eq!(newest(&client, "description").await, BUILD);
    });
}

#[test]
fn a_large_table_and_its_dropped_index_stay_untouched_until_they_are_cleared() {
    const ROWS: usize = 4_200;
    in_peace(ONE_REGION, async |world| {
        let [client, ..] = clients(world).await;
        let values: Vec<String> = (0..ROWS).map(|n| format!("({n}, {n})")).collect();
        client
            .lines("CREATE TABLE large (id int PRIMARY KEY, v int); CREATE INDEX of_large ON large (v)")
            .await;
        client.lines(&format!("INSERT INTO large VALUES {}", values.join(","))).await;
        let (id, large) = table(world, "large").await;
        let rows = key::table_span(DomicileId(large.domicile_id), id);
        let queued = async |queue: u32| {
            world.scan(key::index_span(DomicileId::SYSTEM, reserved::TABLE_GARBAGE, queue)).await.len()
        };

        // A repair may leave an entry for a table that exists.
        let span = key::table_span(DomicileId(large.domicile_id), table(world, "t").await.0);
        let stale = kv::clear::Clear { span, unused_since: Timestamp::new(1, 0) };
        let entry = [key::index_prefix(DomicileId::SYSTEM, reserved::TABLE_GARBAGE, 2), vec![0; 9]].concat();
        world.db.put(entry, stale.encode_to_vec()).await.unwrap();

        for statement in ["DROP INDEX of_large", "DROP TABLE large"] {
            client.lines(statement).await;
            until(async || queued(1).await == 0).await;
        }
        // The eraser's first survey of the descriptors may queue the index a second time.
        let entries = world.scan(key::index_span(DomicileId::SYSTEM, reserved::TABLE_GARBAGE, 2)).await;
        let spans = entries.into_iter().map(|row| kv::clear::Clear::decode(row.value).unwrap().span);
        let index = key::index_span(DomicileId(large.domicile_id), id, large.indexes[0].id);
        assert_eq!(spans.collect::<BTreeSet<_>>(), BTreeSet::from([rows.clone(), index]));
        assert_eq!(world.scan(rows.clone()).await.len(), 2 * ROWS);

        while queued(2).await > 0 || !world.scan(rows.clone()).await.is_empty() {
            tokio::time::sleep(Duration::from_secs(20)).await;
        }
        assert_eq!(client.lines("SELECT v FROM t WHERE id = 3").await, ["3"]);
    });
}

async fn clear(world: &World, span: Span) {
    let txn = world.db.begin(Default::default());
    for row in world.scan(span).await {
        txn.delete(row.key).await.unwrap();
    }
    txn.commit().await.unwrap();
}

/// Stores a table's index as unfinished, with a job and an errand that have only the fields of release 0.1. Returns the job's id.
async fn leave_unfinished(world: &World, name: &str, reached: ElementState, state: JobState) -> u64 {
    let (table_id, mut table) = table(world, name).await;
    let (id, now) = (u64::from(table_id), world.db.clock().now().to_timestamp());
    if reached != ElementState::Public {
        // A new id has no entries.
        (table.indexes[0].id, table.indexes[0].state) = (table.next_index_id, reached as i32);
        (table.next_index_id, table.job_ids) = (table.next_index_id + 1, vec![id]);
    }

    let build = BuildIndex { table_id, index_id: table.indexes[0].id, ..Default::default() };
    let details = Some(JobDetails::BuildIndex(build));
    let mut job = Job { format: 1, id, state: state as i32, created: now, details, ..Default::default() };
    if ![JobState::Pending, JobState::Paused].contains(&state) {
        (job.claimed_by, job.claim_expiration) = (DEAD_ROUTER, now);
    }
    if reached == ElementState::WriteOnly {
        let (domicile_id, claimed_by) = (table.domicile_id, DEAD_ROUTER);
        let errand = Errand { job_id: id, domicile_id, read_at: now, claimed_by, ..Default::default() };
        world
            .db
            .put(reserved::errand_key("us", id, DomicileId(domicile_id)), errand.encode_to_vec())
            .await
            .unwrap();
        job.read_at = now;
    }

    let descriptor = Descriptor { version: 10, ..Descriptor::new(table_id, DescriptorKind::Table(table)) };
    world.db.put(reserved::descriptor_key(table_id), descriptor.encode_to_vec()).await.unwrap();
    world.db.put(reserved::job_key(id), job.encode_to_vec()).await.unwrap();
    id
}

#[test]
fn what_earlier_releases_left_in_any_state_is_finished_or_taken_back() {
    use JobState::{CancelRequested, PauseRequested, Paused, Pending, Reverting, Running};
    in_peace(THREE_REGIONS, async |world| {
        let client = world.connect(1, "before").await;
        client.lines("ALTER DATABASE app SET PRIMARY REGION us").await;
        client.lines("ALTER DATABASE app PLACEMENT RESTRICTED").await;
        let mut cases = Vec::new();
        for reached in [ElementState::DeleteOnly, ElementState::WriteOnly, ElementState::Public] {
            for state in [Pending, Running, PauseRequested, Paused, CancelRequested, Reverting] {
                let name = format!("{reached:?}_{state:?}").to_lowercase();
                client
                    .lines(&format!("CREATE TABLE {name} (v int UNIQUE); INSERT INTO {name} VALUES (1), (2)"))
                    .await;
                cases.push((name, reached, state));
            }
        }

        (0..ROUTERS).for_each(|number| world.router(number).1.end());
        let mut paused = Vec::new();
        for (name, reached, state) in &cases {
            let id = leave_unfinished(world, name, *reached, *state).await;
            paused.extend([PauseRequested, Paused].contains(state).then_some(id));
        }

        world.start_routers();
        let (abroad, client) = (world.connect(0, "abroad").await, world.connect(1, "after").await);
        let is_paused = |job: &&String| job.contains("|paused|");
        until(async || client.lines("SHOW JOBS").await.iter().filter(is_paused).count() == paused.len())
            .await;
        for id in paused {
            abroad.lines(&format!("RESUME JOB {id}")).await;
        }

        for (name, reached, state) in &cases {
            let stays = *reached == ElementState::Public || ![CancelRequested, Reverting].contains(state);
            assert_indexes(world, &client, name, usize::from(stays)).await;
        }
        assert_eq!(world.scan(reserved::all_errands_span()).await, []);
    });
}
