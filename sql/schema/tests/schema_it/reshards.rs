//! A reshard at each of its stages: what writers keep right, what stops it, and what takes it back.

use crate::check_table::plant;
use crate::client::Client;
use crate::jobs::{becomes, newest, table, tell, until};
use crate::story::scale_down;
use crate::verdict;
use crate::world::{ONE_REGION, World, in_peace_with};
use catalog::row::IndexCodec;
use catalog::{ClusterVersion, DescriptorKind, reserved};
use cell::node::DISK_RESERVE_BYTES;
use kv::{Key, key};
use prost::Message;

const SPREAD: &str = "ALTER TABLE t SET SHARD BY spread(id)";
const ALL_ROWS: &str = "SELECT id, u, d FROM t WHERE id > 0";

/// A table `t` with ten rows and indexes of several kinds, and a client at each of two routers.
async fn clients(world: &World) -> [Client; 2] {
    let first = world.connect(0, "changer").await;
    let rows: Vec<String> = (1..=10).map(|n| format!("({n}, {n}, {n}, 'x')")).collect();
    for sql in [
        "CREATE POLICY MODULE spread FROM BUILTIN 'hash-buckets' WITH (buckets = 4)",
        "CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, d int UNIQUE DEFERRABLE INITIALLY DEFERRED, gone text)",
        "CREATE INDEX ON t ((u + d)) WHERE u > 3",
        &format!("INSERT INTO t VALUES {}", rows.join(", ")),
        // Stored rows then differ from those that are written now.
        "ALTER TABLE t DROP gone, ADD seven int DEFAULT 7",
    ] {
        first.lines(sql).await;
    }
    [first, world.connect(1, "writer").await]
}

async fn sorted_rows(client: &Client) -> Vec<String> {
    let mut rows = client.lines(ALL_ROWS).await;
    rows.sort();
    rows
}

/// Whether the shape in force has a shard key, and whether there is another shape.
async fn shapes(world: &World) -> (bool, bool) {
    let (_, table) = table(world, "t").await;
    (table.primary.policy_column_id() != 0, table.rewrite.is_some())
}

async fn assert_whole(world: &World, client: &Client) {
    until(async || verdict::unfinished(world).await.is_empty()).await;
    assert_eq!(client.problems("t").await.unwrap(), [""; 0]);
    assert_eq!(schema::check_catalog(&world.db).await.unwrap(), [""; 0]);
}

/// Moves keys of every index, in ways that are right only in the order in which the statements do it.
async fn shuffle(client: &Client, round: i32) {
    let new = 100 * round;
    client.lines("UPDATE t SET u = u + 1 WHERE id > 0").await;
    client.lines("UPDATE t SET id = id + 1 WHERE id >= 9").await;
    for sql in [
        "BEGIN".to_owned(),
        "UPDATE t SET d = 3 - d WHERE id = 1".to_owned(),
        "UPDATE t SET d = 3 - d WHERE id = 2".to_owned(),
        format!("INSERT INTO t VALUES ({new}, -{new}, 4)"),
        format!("DELETE FROM t WHERE id = {new}"),
        "SAVEPOINT s; DELETE FROM t WHERE id = 5; ROLLBACK TO s".to_owned(),
        format!("INSERT INTO t VALUES ({new}, {new}, {new})"),
        "COMMIT".to_owned(),
    ] {
        client.lines(&sql).await;
    }
    assert_eq!(client.refusal("INSERT INTO t VALUES (1, -1, -1)").await, "23505");
    assert_eq!(client.refusal("INSERT INTO t VALUES (9999, -1, 4)").await, "23505");
}

#[test]
fn every_write_is_in_both_shapes_until_the_reshard_is_complete() {
    in_peace_with(ONE_REGION, scale_down, async |world| {
        let [changer, writer] = clients(world).await;
        let (id, before) = table(world, "t").await;

        let stages = [
            (format!("{SPREAD} REST BEFORE SWITCH"), false),
            ("ALTER TABLE t RESHARD SWITCH".to_owned(), true),
            ("ALTER TABLE t RESHARD REVERSE".to_owned(), false),
            (format!("{SPREAD} REST BEFORE COMPLETE"), true),
        ];
        for (round, (sql, is_switched)) in (1..).zip(stages) {
            let rows = sorted_rows(&writer).await;
            changer.lines(&sql).await;
            assert_eq!(
                (shapes(world).await, sorted_rows(&writer).await),
                ((is_switched, true), rows),
                "{sql}"
            );

            let job = newest(&changer, "job_id").await;
            changer.lines(&sql).await;
            assert_eq!(newest(&changer, "job_id").await, job, "a repetition files no job");

            shuffle(&writer, round).await;
            changer.lines("ALTER TABLE t RESHARD VERIFY").await;
            assert_eq!(changer.problems("t").await.unwrap(), [""; 0]);
        }

        for sql in ["ALTER TABLE t ADD w int", "CREATE INDEX ON t (d)", "ALTER TABLE t ALTER u TYPE bigint"] {
            assert_eq!(changer.refusal(sql).await, "55000", "{sql}");
        }
        assert_eq!(changer.refusal("ALTER TABLE t SET SHARD BY spread(id, id)").await, "55006");
        assert_eq!(changer.refusal("DROP POLICY MODULE spread").await, "2BP01");
        changer.lines("COMMENT ON TABLE t IS 'goes on'").await;

        writer.lines("TRUNCATE t").await;
        writer.lines("INSERT INTO t VALUES (1, 2, 3)").await;
        changer.lines("ALTER TABLE t RESHARD VERIFY").await;
        changer.lines("ALTER TABLE t RESHARD COMPLETE").await;
        assert_eq!(
            (shapes(world).await, sorted_rows(&writer).await),
            ((true, false), vec!["1|2|3".to_owned()])
        );
        assert_eq!(changer.refusal("ALTER TABLE t RESHARD REVERSE").await, "55000");
        assert_whole(world, &changer).await;

        let old_rows = key::index_span(before.primary.domiciles()[0], id, before.primary.id);
        until(async || world.scan(old_rows.clone()).await.is_empty()).await;
    });
}

#[test]
fn any_difference_stops_the_switch() {
    in_peace_with(ONE_REGION, scale_down, async |world| {
        let [changer, _] = clients(world).await;
        changer.lines(&format!("{SPREAD} REST BEFORE SWITCH")).await;

        let (id, stored) = table(world, "t").await;
        let new = stored.in_other_shape().unwrap();
        for index in new.all_indexes() {
            let entries = world.scan(IndexCodec::new(id, &new, index).unwrap().spans().next().unwrap()).await;
            // It has the same length, since no key of an index may be a prefix of another.
            let (last, head) = entries[0].key.split_last().unwrap();
            let surplus = Key::from([head, &[last ^ 0x40]].concat());
            let mut damages =
                vec![vec![(entries[0].key.clone(), None)], vec![(surplus, Some(entries[0].value.clone()))]];
            if index.unique {
                damages.push(vec![(entries[0].key.clone(), Some(entries[1].value.clone()))]);
            }

            for damage in damages {
                let undo = plant(world, damage).await;
                let error = changer.run("ALTER TABLE t RESHARD SWITCH").await.unwrap_err();
                // The client takes every error of this class for a fault of the product.
                world.cluster.take_failure();
                let place = if index.id == new.primary.id { "its rows" } else { &index.name };
                assert!(error.code == "XX001" && error.message.contains(place), "{error:?}");
                assert_eq!(shapes(world).await, (false, true));
                plant(world, undo).await;
            }
        }

        changer.lines("ALTER TABLE t RESHARD COMPLETE").await;
        assert_eq!(shapes(world).await, (true, false));
        assert_whole(world, &changer).await;
    });
}

#[test]
fn a_running_reshard_is_taken_back_by_its_job_by_a_statement_or_by_the_old_key() {
    in_peace_with(ONE_REGION, scale_down, async |world| {
        let [changer, writer] = clients(world).await;
        let detached = format!("{SPREAD} DETACHED");
        for way_back in ["", "ALTER TABLE t RESHARD CANCEL", "ALTER TABLE t DROP SHARD BY DETACHED"] {
            writer.lines("BEGIN; UPDATE t SET u = -u WHERE id = 1").await;
            changer.lines(&detached).await;
            becomes(&changer, "waiting_for", "transactions").await;
            changer.lines(&detached).await;

            match way_back {
                "" => tell(&changer, "CANCEL").await,
                sql => drop(changer.lines(sql).await),
            }
            becomes(&changer, "status", "cancelled").await;
            writer.lines("COMMIT").await;
            assert_eq!(shapes(world).await, (false, false), "{way_back}");
        }

        // A later job is taken back only as far as it has come itself.
        changer.lines(&format!("{SPREAD} REST BEFORE COMPLETE")).await;
        writer.lines("BEGIN; DELETE FROM t WHERE id = 2").await;
        changer.lines("ALTER TABLE t RESHARD COMPLETE DETACHED").await;
        becomes(&changer, "waiting_for", "transactions").await;
        tell(&changer, "CANCEL").await;
        becomes(&changer, "status", "cancelled").await;
        writer.lines("COMMIT").await;
        assert_eq!(shapes(world).await, (true, true));

        changer.lines("ALTER TABLE t DROP SHARD BY").await;
        assert_eq!((shapes(world).await, sorted_rows(&writer).await.len()), ((false, false), 9));
        assert_whole(world, &changer).await;
    });
}

#[test]
fn a_module_switches_with_its_tables_and_outlives_them() {
    in_peace_with(ONE_REGION, scale_down, async |world| {
        let [changer, writer] = clients(world).await;
        changer.lines(SPREAD).await;
        changer.lines("CREATE TABLE u (id int PRIMARY KEY) SHARD BY spread(id)").await;
        let replace = |buckets, pace| {
            format!(
                "ALTER POLICY MODULE spread REPLACE FROM BUILTIN 'hash-buckets' WITH (buckets = {buckets}) {pace}"
            )
        };
        let module = async || {
            let mut all = world.descriptors().await.into_iter();
            let found = all.find_map(|own| match own.kind {
                Some(DescriptorKind::PolicyModule(module)) => Some(module),
                _ => None,
            });
            found.map(|module| (module.settings[0].value.clone(), module.other.is_some())).unwrap()
        };

        changer.lines(&replace(7, "REST BEFORE COMPLETE")).await;
        assert_eq!(
            (module().await, table(world, "u").await.1.primary.shard_buckets),
            (("7".to_owned(), true), 7)
        );
        assert_eq!(changer.refusal("CREATE TABLE v (id int PRIMARY KEY) SHARD BY spread(id)").await, "55006");
        shuffle(&writer, 1).await;
        let rows = sorted_rows(&writer).await;

        changer.lines("ALTER POLICY MODULE spread RESHARD VERIFY").await;
        changer.lines("ALTER POLICY MODULE spread RESHARD CANCEL").await;
        assert_eq!((module().await, sorted_rows(&writer).await), (("4".to_owned(), false), rows));
        assert_eq!(writer.lines("SELECT u FROM t WHERE id = 100").await, ["100"]);
        assert_whole(world, &changer).await;

        changer.lines(&replace(9, "REST BEFORE SWITCH")).await;
        changer.lines("DROP TABLE u").await;
        changer.lines("ALTER TABLE t RESHARD SWITCH").await;
        changer.lines("DROP TABLE t").await;
        assert_eq!(module().await, ("9".to_owned(), false));
    });
}

#[test]
fn a_fill_needs_room_and_gives_way_to_replicas_that_lag() {
    in_peace_with(ONE_REGION, scale_down, async |world| {
        let ([changer, writer], cluster) = (clients(world).await, &world.cluster);
        let (id, stored) = table(world, "t").await;
        let rows = key::index_span(stored.primary.domiciles()[0], id, stored.primary.id);

        let follows = |cell: &cell::node::Cell| {
            cell.ranges().iter().any(|range| range.descriptor.contains(&rows.start) && !range.leaseholder)
        };
        let (store, cell) = cluster.serving().into_iter().find(|(_, cell)| follows(cell)).unwrap();
        let host = cluster.hosts().into_iter().find(|host| cluster.store(*host) == Some(store)).unwrap();
        let set_free_bytes = async |bytes| {
            cluster.disk(host).state.set_free_bytes(bytes);
            until(async || cell.disk().free_bytes == bytes).await;
        };
        let nearly_full = DISK_RESERVE_BYTES + (1 << 20);

        set_free_bytes(nearly_full).await;
        assert_eq!(changer.refusal(SPREAD).await, "53100");
        assert_eq!(shapes(world).await, (false, false));

        // A job that does not check for room names the error after which it is tried again.
        set_free_bytes(DISK_RESERVE_BYTES / 2).await;
        until(async || writer.run("UPDATE t SET seven = seven + 1 WHERE id = 3").await.is_err()).await;
        let build = changer.lines("CREATE INDEX CONCURRENTLY later ON t (id)");
        tokio::join!(build, async {
            becomes(&writer, "waiting_for", "another attempt after an error: store full").await;
            set_free_bytes(u64::MAX).await;
        });
        changer.lines("DROP INDEX later").await;

        // The disk fills after the start.
        writer.lines("BEGIN; DELETE FROM t WHERE id = 1").await;
        changer.lines(&format!("{SPREAD} DETACHED")).await;
        set_free_bytes(nearly_full).await;
        writer.lines("COMMIT").await;
        becomes(&changer, "waiting_for", &format!("room on the disk of cell {}", store.0)).await;
        set_free_bytes(u64::MAX).await;
        becomes(&changer, "status", "succeeded").await;

        world.isolate_cell(host);
        until(async || writer.run("DELETE FROM t WHERE id = 2").await.is_ok()).await;
        until(async || changer.run("ALTER TABLE t DROP SHARD BY DETACHED").await.is_ok()).await;
        becomes(&changer, "waiting_for", &format!("replicas on cell {}", store.0)).await;
        becomes(&changer, "status", "succeeded").await;
        assert_eq!((shapes(world).await, sorted_rows(&writer).await.len()), ((false, false), 8));
    });
}

#[test]
fn a_reshard_waits_at_the_gate() {
    let ran = crate::world::simulate(1, ONE_REGION, |world| {
        Box::pin(async move {
            let old = ClusterVersion::V0_8.descriptor().encode_to_vec();
            world.db.put(reserved::descriptor_key(reserved::CLUSTER_ID), old).await.unwrap();
            world.start_routers();

            let client = world.connect(0, "changer").await;
            client.lines("CREATE POLICY MODULE spread FROM BUILTIN 'hash-buckets' WITH (buckets = 4)").await;
            client.lines("CREATE TABLE t (id int PRIMARY KEY) SHARD BY spread(id)").await;
            let replace = "ALTER POLICY MODULE spread REPLACE FROM BUILTIN 'hash-buckets' WITH (buckets = 8)";
            for sql in ["ALTER TABLE t DROP SHARD BY", replace] {
                assert_eq!(client.refusal(sql).await, "55000", "{sql}");
            }
            Ok(())
        })
    });
    ran.unwrap();
}
