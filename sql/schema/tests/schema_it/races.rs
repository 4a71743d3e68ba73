//! Races that seeds have found, played step by step, because a seed takes another course when the product changes.

use crate::world::{ONE_REGION, in_peace, in_peace_with};
use kv::{Request, request::AdminTransferLease};
use sim::cluster::OPEN;
use std::time::Duration;
use tokio::time::sleep;

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 5), (2, 6)";
/// Virtual time in which a statement gets as far as it can.
const SETTLE: Duration = Duration::from_secs(1);

#[test]
fn an_index_does_not_inherit_the_entries_of_one_that_was_rolled_back() {
    in_peace(ONE_REGION, async |world| {
        world.connect(0, "setup").await.lines(TABLE).await;
        let (first, second) = (world.connect(0, "first").await, world.connect(1, "second").await);

        for sql in [
            "BEGIN; CREATE INDEX ON t (v); COMMIT",
            "CREATE INDEX ON t (v)",
            "ALTER TABLE t ADD UNIQUE (v), ADD x int",
        ] {
            first.lines("BEGIN; ALTER TABLE t ADD w int").await;
            tokio::join!(second.lines(sql), async {
                sleep(SETTLE).await;
                first.lines("CREATE INDEX ON t (id, v); ROLLBACK").await;
            });
            assert_eq!(second.problems("t").await.unwrap(), [""; 0], "{sql}");
        }
    });
}

#[test]
fn a_change_gives_its_lock_back_to_a_job_that_was_declared_while_it_waited() {
    in_peace(ONE_REGION, async |world| {
        world.connect(0, "setup").await.lines(TABLE).await;
        let (first, second) = (world.connect(0, "first").await, world.connect(1, "second").await);

        for ms in 0..16 {
            tokio::join!(first.lines("CREATE INDEX CONCURRENTLY ON t (v)"), async {
                sleep(Duration::from_millis(ms)).await;
                second.lines(&format!("ALTER TABLE t ADD c{ms} int")).await;
            });
        }
        assert_eq!(second.problems("t").await.unwrap(), [""; 0]);
    });
}

#[test]
fn an_index_on_a_small_table_has_the_row_that_was_written_beside_it() {
    in_peace(ONE_REGION, async |world| {
        let writer = world.connect(1, "writer").await;
        for ms in 0..24 {
            let changer = world.connect(0, "changer").await;
            changer.lines("DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, v int)").await;
            writer.lines("BEGIN; INSERT INTO t VALUES (1, 1)").await;

            tokio::join!(changer.lines("CREATE INDEX ON t (v)"), async {
                sleep(Duration::from_millis(ms)).await;
                writer.lines("COMMIT; INSERT INTO t VALUES (2, 2)").await;
            });
            assert_eq!(writer.problems("t").await.unwrap(), [""; 0], "after {ms} ms");
        }
    });
}

#[test]
fn an_index_on_an_empty_table_has_the_row_that_came_before_its_fence() {
    change_empty_table_beside_insert("id int PRIMARY KEY, v int", "CREATE INDEX ON # (v)");
}

#[test]
fn a_rewrite_of_an_empty_table_keeps_the_row_that_came_before_its_fence() {
    change_empty_table_beside_insert("id int, v int", "ALTER TABLE # ADD PRIMARY KEY (id)");
}

/// In `change`, `#` stands for the table.
fn change_empty_table_beside_insert(columns: &'static str, change: &'static str) {
    in_peace(ONE_REGION, async move |world| {
        world.tuning.lock().question_delay = Some(Duration::from_millis(100));
        world.router(0).1.end();
        world.start_router(0, 1);
        let writer = world.connect(1, "writer").await;

        // Only the router that has made the table takes it for empty. The row comes before the look at the table, between that and
        // the fence, and behind the fence.
        for (maker, ms) in [0, 2].into_iter().flat_map(|maker| [0, 80, 200].map(|ms| (maker, ms))) {
            let (table, changer) = (format!("t{maker}_{ms}"), world.connect(0, "changer").await);
            let create = format!("CREATE TABLE {table} ({columns})");
            world.connect(maker, "maker").await.lines(&create).await;
            sleep(SETTLE * 12).await;

            let index = async {
                sleep(Duration::from_millis(50)).await;
                changer.lines(&change.replace('#', &table)).await;
            };
            tokio::join!(index, async {
                sleep(Duration::from_millis(ms)).await;
                writer.lines(&format!("INSERT INTO {table} VALUES (1, 1)")).await;
            });
            assert_eq!(writer.problems(&table).await.unwrap(), [""; 0], "{table}");
            assert_eq!(writer.lines(&format!("SELECT v FROM {table} WHERE id = 1")).await, ["1"], "{table}");
        }
    });
}

#[test]
fn a_switch_fails_if_rows_that_it_has_read_changed_before_its_fence() {
    in_peace(ONE_REGION, async |world| {
        let (changer, writer) = (world.connect(0, "changer").await, world.connect(1, "writer").await);
        changer.lines(TABLE).await;

        changer.lines("BEGIN; SELECT v FROM t WHERE id = 1; ALTER TABLE t DROP v").await;
        writer.lines("UPDATE t SET v = 7 WHERE id = 1").await;
        assert_eq!(changer.refusal("COMMIT").await, "40001");
    });
}

#[test]
fn a_new_key_and_a_writer_of_a_duplicate_never_both_succeed() {
    let by_job = |_, options: &mut schema::CatalogOptions| {
        (options.page_rows, options.cell_page_rows, options.small_table_rows_max) = (1, 1, 0);
    };
    in_peace_with(ONE_REGION, by_job, async |world| {
        let (changer, writer) = (world.connect(0, "changer").await, world.connect(1, "writer").await);

        // The writer comes later and later, until the change has ended before it.
        for (name, key) in [("p", "PRIMARY KEY"), ("u", "UNIQUE")] {
            for ms in (0..).step_by(3) {
                let table = format!("{name}{ms}");
                changer
                    .lines(&format!("CREATE TABLE {table} (v int); INSERT INTO {table} VALUES (1), (2)"))
                    .await;
                let has_ended = std::cell::Cell::new(false);
                let change = async {
                    let changed = changer.run(&format!("ALTER TABLE {table} ADD {key} (v)")).await;
                    has_ended.set(true);
                    changed.is_ok()
                };
                let write = async {
                    sleep(Duration::from_millis(ms)).await;
                    (has_ended.get(), writer.run(&format!("INSERT INTO {table} VALUES (2)")).await.is_ok())
                };

                let (is_changed, (is_late, is_written)) = tokio::join!(change, write);
                assert_ne!(is_changed, is_written, "{table}");
                assert_eq!(writer.problems(&table).await.unwrap(), [""; 0], "{table}");
                if is_late {
                    break;
                }
            }
        }
    });
}

#[test]
fn a_table_that_was_not_announced_is_bound_before_it_is_altered() {
    in_peace(ONE_REGION, async |world| {
        let (first, second) = (world.connect(0, "first").await, world.connect(1, "second").await);
        for n in 0..8 {
            // A router that has just joined the roster does not know whom to tell.
            world.router(0).0.services().catalog.lease().unwrap().release().await.unwrap();
            first.lines(&format!("CREATE TABLE t{n} (a int)")).await;
            assert_eq!(second.refusal(&format!("ALTER TABLE t{n} ADD CHECK (b > 0)")).await, "42703");
        }
    });
}

#[test]
fn a_reader_that_holds_up_the_switch_of_a_job_cannot_wait_for_that_job() {
    in_peace(ONE_REGION, async |world| {
        world.tuning.lock().options = Some(|_, options| options.small_table_rows_max = 0);
        world.router(0).1.end();
        world.start_router(0, 1);
        let (changer, reader) = (world.connect(0, "changer").await, world.connect(1, "reader").await);

        // The reader begins before each step of the job in turn, and at last after its end.
        for ms in (0..).step_by(8) {
            changer.lines(&format!("DROP TABLE IF EXISTS t; {TABLE}")).await;
            let read_and_alter = async {
                sleep(Duration::from_millis(ms)).await;
                reader.lines("BEGIN; SELECT v FROM t WHERE id = 1").await;
                sleep(SETTLE).await;
                let altered = reader.run("ALTER TABLE t ADD w int").await;
                reader.lines("ROLLBACK").await;
                altered
            };
            match tokio::join!(changer.lines("ALTER TABLE t ALTER v TYPE bigint"), read_and_alter).1 {
                Ok(_) => return assert_ne!(ms, 0),
                Err(error) => assert_eq!(error.code, "40P01", "after {ms} ms"),
            }
        }
    });
}

#[test]
fn truncate_goes_on_waiting_for_a_locked_row_when_its_lease_moves() {
    in_peace(ONE_REGION, async |world| {
        world.connect(0, "setup").await.lines(TABLE).await;
        let (holder, emptier) = (world.connect(0, "holder").await, world.connect(1, "emptier").await);
        let (id, table) = world.tables().await.remove(0);
        let key = kv::key::index_span(OPEN, id, table.primary.id).start;

        holder.lines("BEGIN; SELECT v FROM t WHERE id = 2 FOR UPDATE").await;
        let move_leases_and_commit = async {
            let mut moves = 0;
            for store in world.cluster.stores() {
                sleep(2 * SETTLE).await;
                let transfer = AdminTransferLease { key: key.clone(), target_store: store.0 };
                let sent = world.db.send(vec![Request::AdminTransferLease(transfer)], 5_000).await;
                moves += u32::from(sent.is_ok());
            }
            // One cell has no replica, and one may hold the lease already.
            assert!(moves >= 2, "{moves}");

            sleep(2 * SETTLE).await;
            holder.lines("UPDATE t SET v = 7 WHERE id = 2; COMMIT").await;
        };
        tokio::join!(emptier.lines("TRUNCATE t"), move_leases_and_commit);
        assert_eq!(holder.lines("SELECT v FROM t WHERE id = 2").await, [""; 0]);
    });
}

#[test]
fn truncate_finds_a_table_that_another_router_has_just_created() {
    in_peace(ONE_REGION, async |world| {
        let (maker, emptier) = (world.connect(0, "maker").await, world.connect(1, "emptier").await);
        maker.lines(TABLE).await;
        emptier.lines("TRUNCATE t").await;
        assert_eq!(maker.lines("SELECT v FROM t WHERE id = 2").await, [""; 0]);
        assert_eq!(emptier.refusal("TRUNCATE nothing").await, "42P01");
    });
}
