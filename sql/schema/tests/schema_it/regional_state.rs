//! Sequences, locks and cascades keep their guarantees on the paths that save round trips between regions.

use crate::round_trips::with_regions;
use crate::world::{ONE_REGION, THREE_REGIONS, World, in_peace};
use catalog::DescriptorKind;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::sleep;

const SERIAL: &str = "CREATE TABLE t (id serial PRIMARY KEY, n int) LOCALITY REGIONAL BY TABLE IN ap";
const INSERT: &str = "INSERT INTO t (n) VALUES (0) RETURNING id";

/// The region that stores the only sequence.
async fn region_of_counter(world: &World) -> String {
    let (mut database, mut domicile) = (None, None);
    for descriptor in world.descriptors().await {
        match descriptor.kind {
            Some(DescriptorKind::Database(own)) if own.name == "app" => database = Some(own),
            Some(DescriptorKind::Sequence(own)) => domicile = Some(kv::DomicileId(own.domicile_id)),
            _ => {}
        }
    }
    database.unwrap().region_of(domicile.unwrap()).unwrap().to_owned()
}

#[test]
fn a_sequence_follows_its_table_and_continues_without_a_gap() {
    in_peace(THREE_REGIONS, async |world| {
        let client = with_regions(world, &[SERIAL]).await;
        for (change, region, next) in [
            // Nothing of a short sequence is stored ahead, so a moving lease leaves no gap.
            ("ALTER SEQUENCE t_id_seq MAXVALUE 1000", "ap", "1"),
            ("BEGIN; ALTER SEQUENCE t_id_seq OWNED BY NONE; SELECT nextval('t_id_seq'); ROLLBACK", "ap", "3"),
            ("BEGIN; ALTER SEQUENCE t_id_seq OWNED BY NONE; SELECT nextval('t_id_seq'); COMMIT", "eu", "5"),
            ("ALTER SEQUENCE t_id_seq RESTART WITH 50 OWNED BY t.id", "ap", "50"),
            ("ALTER TABLE t SET LOCALITY REGIONAL BY TABLE IN us", "us", "51"),
            ("ALTER DATABASE app DROP REGION ap", "us", "52"),
            ("ALTER TABLE t SET LOCALITY REGIONAL BY ROW", "eu", "53"),
        ] {
            client.lines(change).await;
            assert_eq!(region_of_counter(world).await, region, "{change}");
            assert_eq!(client.lines(INSERT).await, [next], "{change}");
        }
    });
}

#[test]
fn a_moving_sequence_repeats_no_value() {
    in_peace(THREE_REGIONS, async |world| {
        let (changer, is_over) = (with_regions(world, &[SERIAL]).await, Cell::new(false));
        let moves = async {
            for owner in ["NONE", "t.id", "NONE", "t.id"] {
                changer.lines(&format!("ALTER SEQUENCE t_id_seq OWNED BY {owner}")).await;
                sleep(Duration::from_millis(200)).await;
            }
            is_over.set(true);
        };
        let allocate = async |router: u64, sql: &str| {
            let (client, mut values) = (world.connect(router, "user").await, Vec::new());
            while !is_over.get() {
                match client.run(sql).await {
                    Ok(rows) => values.extend(rows.iter().map(crate::client::line)),
                    Err(error) => assert_eq!(error.code, "40001", "{sql}: {error:?}"),
                }
                sleep(Duration::from_millis(20)).await;
            }
            values
        };

        // The plan of this statement does not name its sequence.
        let computed = "SELECT nextval(('t_id_seq' || left(random()::text, 0))::regclass)";
        let ((), mut values, more) = tokio::join!(moves, allocate(0, INSERT), allocate(1, computed));
        values.extend(more);
        values.sort();
        assert!(values.len() > 4 && values.is_sorted_by(|a, b| a < b), "{values:?}");
    });
}

#[test]
fn advisory_locks_move_only_while_nobody_has_one() {
    in_peace(THREE_REGIONS, async |world| {
        let changer = with_regions(world, &[]).await;
        let (holder, rival) = (world.connect(0, "holder").await, world.connect(1, "rival").await);
        let (lock, unlock) = ("SELECT pg_try_advisory_lock(7)", "SELECT pg_advisory_unlock(7)");
        assert_eq!(changer.refusal("ALTER DATABASE app SET meridian.advisory_locks = 'moon'").await, "22023");

        for (level, change) in [
            ("READ COMMITTED", "SET meridian.advisory_locks = 'primary_region'"),
            ("SERIALIZABLE", "RESET ALL"),
        ] {
            let change = format!("ALTER DATABASE app {change}");
            changer.lines(&format!("BEGIN ISOLATION LEVEL {level}; {change}")).await;
            assert_eq!(holder.lines(lock).await, ["t"]);
            assert_eq!(changer.refusal("COMMIT").await, "40001");
            assert_eq!(changer.refusal(&change).await, "55006");
            assert_eq!(rival.lines(lock).await, ["f"]);
            assert_eq!(holder.lines(unlock).await, ["t"]);

            changer.lines(&change).await;
            assert_eq!(holder.lines(lock).await, ["t"]);
            assert_eq!(world.connect(1, "new").await.lines(lock).await, ["f"]);
            assert_eq!(holder.lines(unlock).await, ["t"]);
        }
    });
}

#[test]
fn every_session_shows_where_its_database_stores_advisory_locks() {
    in_peace(ONE_REGION, async |world| {
        let (changer, other) = (world.connect(0, "changer").await, world.connect(1, "other").await);
        for scope in ["", "ALTER ROLE root"] {
            let change = format!("{scope} SET meridian.advisory_locks = 'primary_region'");
            assert_eq!(changer.refusal(&change).await, "55P02");
        }
        for (change, shown) in [
            ("RESET meridian.advisory_locks", "cluster"),
            ("ALTER DATABASE app SET meridian.advisory_locks = 'Primary_Region'", "primary_region"),
            ("ALTER DATABASE app SET meridian.advisory_locks FROM CURRENT", "primary_region"),
            ("ALTER DATABASE app RESET meridian.advisory_locks", "cluster"),
        ] {
            changer.lines(change).await;
            for client in [&changer, &other, &world.connect(2, "new").await] {
                assert_eq!(client.lines("SHOW meridian.advisory_locks").await, [shown], "{change}");
                assert_eq!(client.lines("SELECT current_setting('meridian.advisory_locks')").await, [shown]);
                let row = format!("meridian.advisory_locks|{shown}|");
                assert!(client.lines("SHOW ALL").await.iter().any(|line| line.starts_with(&row)), "{change}");
            }
        }
    });
}

#[test]
fn a_cascade_orphans_no_remote_child_that_is_newer_than_its_snapshot() {
    in_peace(THREE_REGIONS, async |world| {
        let schema = [
            "CREATE TABLE t (id int PRIMARY KEY) LOCALITY REGIONAL BY ROW",
            "CREATE TABLE child (id bigint PRIMARY KEY REFERENCES t ON DELETE CASCADE) LOCALITY REGIONAL BY ROW",
            "INSERT INTO t VALUES (1), (2), (3)",
        ];
        let (deleter, other) = (with_regions(world, &schema).await, world.connect(0, "other").await);
        for (id, level) in [(1, "SERIALIZABLE"), (2, "REPEATABLE READ"), (3, "READ COMMITTED")] {
            let read = |table: &str| format!("SELECT id FROM {table} WHERE id = {id}");
            deleter.lines(&format!("BEGIN ISOLATION LEVEL {level}; {}", read("t"))).await;
            other.lines(&format!("INSERT INTO child VALUES ({id})")).await;

            if let Err(error) = deleter.run(&format!("DELETE FROM t WHERE id = {id}; COMMIT")).await {
                assert!(error.code == "40001" && level != "READ COMMITTED", "{level}: {error:?}");
                deleter.lines("ROLLBACK").await;
            }
            assert_eq!(other.lines(&read("child")).await, other.lines(&read("t")).await, "{level}");
        }
    });
}

#[test]
fn a_search_locks_the_remote_row_and_no_absent_key() {
    in_peace(THREE_REGIONS, async |world| {
        let schema = [
            "CREATE TABLE t (id int PRIMARY KEY) LOCALITY REGIONAL BY ROW",
            "INSERT INTO t (id, meridian_region) VALUES (1, 'eu')",
        ];
        let (holder, rival) = (with_regions(world, &schema).await, world.connect(0, "rival").await);
        let lock = |id: u32| format!("SELECT id FROM t WHERE id = {id} FOR UPDATE");

        assert_eq!(holder.lines(&format!("BEGIN; {}; {}", lock(1), lock(2))).await, ["1"]);
        assert_eq!(rival.refusal(&format!("{} NOWAIT", lock(1))).await, "55P03");
        rival.lines("INSERT INTO t VALUES (2)").await;
        holder.lines("ROLLBACK").await;
        assert_eq!(rival.lines(&format!("{} NOWAIT", lock(1))).await, ["1"]);
    });
}
