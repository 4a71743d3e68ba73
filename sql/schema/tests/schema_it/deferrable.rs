//! Deferrable keys in the form of 0.8 and in today's, and the job that turns the one into the other.

use crate::check_table::{codecs, plant};
use crate::client::Client;
use crate::verdict;
use crate::world::{ONE_REGION, THREE_REGIONS, World, simulate};
use catalog::index::KeyForm;
use catalog::{ClusterVersion, reserved};
use datum::Datum;
use prost::Message;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(100);
const LOOKS_MAX: usize = 600;

/// Runs a test in a cluster of this version, with a session.
pub fn at_version(
    version: ClusterVersion,
    regions: &'static [&'static str],
    test: impl AsyncFnOnce(&World, &Client) + Send + 'static,
) {
    let ran = simulate(1, regions, move |world| {
        Box::pin(async move {
            let stored = version.descriptor().encode_to_vec();
            world.db.put(reserved::descriptor_key(reserved::CLUSTER_ID), stored).await.unwrap();
            world.start_routers();
            test(world, &world.connect(0, "owner").await).await;
            Ok(())
        })
    });
    ran.unwrap();
}

async fn forms(world: &World, name: &str) -> Vec<KeyForm> {
    let (_, table) = world.tables().await.into_iter().find(|(_, table)| table.name == name).unwrap();
    table.indexes.iter().map(|index| index.key_form()).collect()
}

/// Finishes the upgrade, and runs `meanwhile` again and again until the jobs have ended.
async fn upgrade(world: &World, meanwhile: impl AsyncFn()) {
    schema::raise_cluster_version(&world.db).await.unwrap();
    for _ in 0..LOOKS_MAX {
        if verdict::unfinished(world).await.is_empty() {
            return;
        }
        meanwhile().await;
    }
    panic!("{:?}", verdict::unfinished(world).await);
}

async fn pause() {
    tokio::time::sleep(LOOK_EVERY).await;
}

/// Stores a row without its entries, as 0.8 has left one of two rows with the same key.
async fn plant_row(world: &World, table: &str, row: &[Datum]) {
    let primary = codecs(world, table).await.remove(0);
    plant(world, vec![(primary.encode_key(row).unwrap(), Some(primary.encode_value(row)))]).await;
}

#[test]
fn both_forms_keep_rows_apart_and_show_a_transaction_its_changes() {
    for (version, form) in [(ClusterVersion::V0_8, KeyForm::Plain), (ClusterVersion::V0_9, KeyForm::Marked)] {
        at_version(version, ONE_REGION, async move |world, client| {
            client.lines("CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE DEFERRABLE)").await;
            assert_eq!(forms(world, "t").await, [form]);
            client.lines("INSERT INTO t VALUES (1001, 1), (1002, 2)").await;

            let many: Vec<String> = (1..=400).map(|n| format!("({n}, {})", n + 1)).collect();
            assert_eq!(client.refusal(&format!("INSERT INTO t VALUES {}", many.join(", "))).await, "23505");

            client.lines("BEGIN; DELETE FROM t WHERE id = 1001").await;
            assert_eq!(client.lines("SELECT id FROM t WHERE u = 1").await, [""; 0]);
            client.lines("ROLLBACK").await;

            // So many deletions lie before each unique key that a cache gives up the load of its page.
            for _ in 0..8 {
                client.lines("UPDATE t SET u = 3 - u WHERE id > 0").await;
            }
            assert_eq!(client.refusal("INSERT INTO t VALUES (3, 1)").await, "23505");
            assert_eq!(client.problems("t").await.unwrap(), [""; 0]);
        });
    }
}

#[test]
fn checks_stay_deferred_while_keys_are_rebuilt() {
    at_version(ClusterVersion::V0_8, THREE_REGIONS, async |world, client| {
        for sql in [
            "ALTER DATABASE app SET PRIMARY REGION eu",
            "ALTER DATABASE app ADD REGION us",
            "CREATE TABLE t (id int PRIMARY KEY DEFERRABLE, u int UNIQUE DEFERRABLE INITIALLY DEFERRED, n int) \
             LOCALITY REGIONAL BY ROW",
            "INSERT INTO t (id, u, n, meridian_region) VALUES (1, 1, 0, 'eu'), (2, 2, 0, 'us')",
        ] {
            client.lines(sql).await;
        }
        assert!(client.lines("CHECK TABLE t").await[1].contains("in the form of release 0.8"));

        upgrade(world, async || {
            client.lines("UPDATE t SET id = 3 - id WHERE id > 0").await;
            let swap = "BEGIN; UPDATE t SET u = 3 - u WHERE id = 1; UPDATE t SET n = n + 1 WHERE id > 0; \
                        UPDATE t SET u = 3 - u WHERE id = 2; COMMIT";
            if let Err(error) = client.run(swap).await {
                assert_eq!(error.code, "40001");
                client.lines("ROLLBACK").await;
            }
        })
        .await;

        assert_eq!(forms(world, "t").await, [KeyForm::Marked; 2]);
        assert_eq!(client.refusal("INSERT INTO t VALUES (3, 2, 0)").await, "23505");
        assert_eq!(client.problems("t").await.unwrap(), [""; 0]);
    });
}

#[test]
fn duplicates_are_named_and_kept_until_their_owner_removes_them() {
    at_version(ClusterVersion::V0_8, ONE_REGION, async |world, client| {
        client.lines("CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE NULLS NOT DISTINCT DEFERRABLE)").await;
        client.lines("INSERT INTO t VALUES (1, 1), (2, 2), (3, NULL)").await;
        plant_row(world, "t", &[Datum::Int4(9), Datum::Int4(1)]).await;
        assert!(client.problems("t").await.unwrap()[0].starts_with("t|t_u_key|unique index|4|1|1 duplicate"));

        upgrade(world, pause).await;
        let jobs = client.lines("SHOW JOBS").await;
        assert!(jobs[0].contains("app.public.t; \"t_u_key\" has duplicates|succeeded"), "{jobs:?}");
        assert_eq!(client.problems("t").await.unwrap(), ["t|t_u_key|unique index|4|1|1 duplicate"]);
        assert_eq!(client.lines("SELECT id FROM t WHERE u = 1").await, ["1", "9"]);

        for values in ["(4, 1)", "(4, 2)", "(4, NULL)", "(4, 4), (5, 4)"] {
            assert_eq!(client.refusal(&format!("INSERT INTO t VALUES {values}")).await, "23505");
        }
        assert_eq!(client.refusal("REINDEX INDEX t_u_key").await, "23505");

        client.lines("DELETE FROM t WHERE id = 1").await;
        assert_eq!(client.refusal("INSERT INTO t VALUES (4, 1)").await, "23505");
        client.lines("UPDATE t SET u = 3 - u WHERE id > 0").await;
        client.lines("REINDEX INDEX t_u_key").await;
        assert_eq!(forms(world, "t").await, [KeyForm::Marked]);
        assert_eq!(client.problems("t").await.unwrap(), [""; 0]);
    });
}

#[test]
fn duplicates_in_two_regions_are_kept_and_get_no_third() {
    at_version(ClusterVersion::V0_8, THREE_REGIONS, async |world, client| {
        for sql in [
            "ALTER DATABASE app SET PRIMARY REGION eu",
            "ALTER DATABASE app ADD REGION us",
            "CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE DEFERRABLE) LOCALITY REGIONAL BY ROW",
            "INSERT INTO t (id, u, meridian_region) VALUES (1, 1, 'eu'), (2, 2, 'us')",
        ] {
            client.lines(sql).await;
        }
        plant_row(world, "t", &[Datum::Int4(9), Datum::Int4(1), Datum::text("us")]).await;

        upgrade(world, pause).await;
        assert_eq!(forms(world, "t").await, [KeyForm::Searched]);
        assert_eq!(client.problems("t").await.unwrap(), ["t|t_u_key|unique index|3|1|1 duplicate"]);
        for values in ["(4, 1, 'eu')", "(4, 1, 'us')", "(4, 2, 'eu')"] {
            let insert = format!("INSERT INTO t (id, u, meridian_region) VALUES {values}");
            assert_eq!(client.refusal(&insert).await, "23505");
        }
    });
}

#[test]
fn restricted_tables_are_rebuilt_in_their_regions() {
    at_version(ClusterVersion::V0_8, THREE_REGIONS, async |world, client| {
        for sql in [
            "ALTER DATABASE app SET PRIMARY REGION eu",
            "ALTER DATABASE app ADD REGION us",
            "ALTER DATABASE app PLACEMENT RESTRICTED",
            "CREATE TABLE by_row (u int) LOCALITY REGIONAL BY ROW",
            "ALTER TABLE by_row ADD UNIQUE (meridian_region, u) DEFERRABLE",
            "INSERT INTO by_row (u, meridian_region) VALUES (1, 'eu'), (1, 'us')",
            "CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE NULLS NOT DISTINCT DEFERRABLE) \
             LOCALITY REGIONAL BY TABLE IN us",
            "INSERT INTO t VALUES (1, 1), (2, NULL)",
        ] {
            client.lines(sql).await;
        }
        plant_row(world, "t", &[Datum::Int4(9), Datum::Null]).await;

        upgrade(world, pause).await;
        assert_eq!(forms(world, "by_row").await, [KeyForm::Marked]);
        assert_eq!(client.refusal("INSERT INTO by_row (u, meridian_region) VALUES (1, 'us')").await, "23505");
        assert_eq!(client.problems("by_row, t").await.unwrap(), ["t|t_u_key|unique index|3|1|1 duplicate"]);
        assert_eq!(client.lines("SELECT id FROM t WHERE u IS NULL").await, ["2", "9"]);
        assert_eq!(client.refusal("INSERT INTO t VALUES (4, NULL)").await, "23505");
    });
}

#[test]
fn an_entry_that_a_border_hides_is_missing_until_the_rebuild() {
    at_version(ClusterVersion::V0_8, ONE_REGION, async |world, client| {
        client.lines("CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE DEFERRABLE)").await;
        client.lines("INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)").await;

        let (index, row) = (codecs(world, "t").await.remove(1), [Datum::Int4(2), Datum::Int4(2)]);
        let key = index.distinct_key(&index.encode_key(&row).unwrap(), &row).unwrap();
        world.db.send(vec![kv::Request::AdminSplit(kv::request::AdminSplit { key })], 0).await.unwrap();
        assert!(client.problems("t").await.unwrap()[0].starts_with("t|t_u_key|unique index|3|1|1 missing"));

        upgrade(world, pause).await;
        assert_eq!(client.lines("SELECT u FROM t WHERE u > 0").await, ["1", "2", "3"]);
        assert_eq!(client.problems("t").await.unwrap(), [""; 0]);
    });
}

#[test]
fn every_way_to_a_deferrable_key_gives_the_marked_form() {
    at_version(ClusterVersion::V0_9, ONE_REGION, async |world, client| {
        for sql in [
            "CREATE TABLE t (id int, a int, b int, c int)",
            "INSERT INTO t VALUES (1, 1, 1, 1), (2, 2, 2, 2)",
            "ALTER TABLE t ADD PRIMARY KEY (id) DEFERRABLE",
            "ALTER TABLE t ADD UNIQUE (a) DEFERRABLE",
            "ALTER TABLE t ADD EXCLUDE (b WITH =) DEFERRABLE",
            "CREATE UNIQUE INDEX by_c ON t (c)",
            "ALTER TABLE t ADD UNIQUE USING INDEX by_c DEFERRABLE",
            "UPDATE t SET id = 3 - id, a = 3 - a, b = 3 - b, c = 3 - c WHERE id > 0",
            "CREATE TABLE alike (LIKE t INCLUDING ALL)",
        ] {
            client.lines(sql).await;
        }
        assert_eq!([forms(world, "t").await, forms(world, "alike").await], [[KeyForm::Marked; 4]; 2]);
        assert_eq!(client.problems("t").await.unwrap(), [""; 0]);
    });
}
