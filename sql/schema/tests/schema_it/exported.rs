//! `pg_export_snapshot` and SET TRANSACTION SNAPSHOT, through different routers.

use crate::world::{ONE_REGION, in_peace};

const TABLES: &str = "CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (id int PRIMARY KEY, v int);
    INSERT INTO a VALUES (1, 0); INSERT INTO b VALUES (1, 0)";
const BOTH: &str = "SELECT v FROM a WHERE id = 1; SELECT v FROM b WHERE id = 1";

#[test]
fn an_importer_sees_what_the_exporter_does() {
    in_peace(ONE_REGION, async |world| {
        let (exporter, importer) = (world.connect(0, "exporter").await, world.connect(1, "importer").await);
        let writer = world.connect(2, "writer").await;
        writer.lines(TABLES).await;
        exporter.lines(BOTH).await;

        let levels =
            ["REPEATABLE READ, READ ONLY", "SERIALIZABLE, READ ONLY", "REPEATABLE READ", "SERIALIZABLE"];
        for (round, level) in (1..).zip(levels) {
            writer
                .lines(&format!(
                    "UPDATE a SET v = {round} WHERE id = 1; UPDATE b SET v = {round} WHERE id = 1"
                ))
                .await;
            exporter.lines(&format!("BEGIN ISOLATION LEVEL {level}")).await;
            let name = exporter.lines("SELECT pg_export_snapshot()").await.concat();

            // Without the export these writes would fall into the exporter's uncertainty.
            writer.lines("UPDATE a SET v = -1 WHERE id = 1; UPDATE b SET v = -1 WHERE id = 1").await;
            importer.lines("BEGIN ISOLATION LEVEL REPEATABLE READ").await;
            importer.lines(&format!("SET TRANSACTION SNAPSHOT '{name}'")).await;
            for reader in [&exporter, &importer] {
                assert_eq!(reader.lines(BOTH).await, [round.to_string(), round.to_string()], "{level}");
                assert_eq!(reader.lines("SELECT pg_export_snapshot()").await.concat(), name, "{level}");
            }

            exporter.lines("COMMIT").await;
            importer.lines("COMMIT AND CHAIN").await;
            assert_eq!(importer.lines("UPDATE a SET v = v - 1 WHERE id = 1 RETURNING v").await, ["-2"]);
            importer.lines("COMMIT").await;
        }
    });
}

#[test]
fn a_snapshot_has_the_schema_of_its_time_and_none_of_the_exporters_writes() {
    in_peace(ONE_REGION, async |world| {
        let (exporter, importer) = (world.connect(0, "exporter").await, world.connect(1, "importer").await);
        importer.lines(TABLES).await;
        exporter.lines("BEGIN ISOLATION LEVEL READ COMMITTED; INSERT INTO a VALUES (2, 1)").await;
        let name = exporter.lines("SELECT pg_export_snapshot()").await.concat();
        exporter.lines("COMMIT").await;
        exporter.lines("ALTER TABLE a ADD w int; DROP TABLE b").await;

        importer.lines(&format!("BEGIN; SET TRANSACTION SNAPSHOT '{name}'")).await;
        assert_eq!(
            importer.lines("SELECT * FROM a WHERE id = 1; SELECT * FROM b WHERE id = 1").await,
            ["1|0", "1|0"]
        );
        assert!(importer.lines("SELECT * FROM a WHERE id = 2").await.is_empty());
        assert_eq!(importer.refusal("DELETE FROM a").await, "25006");
    });
}

#[test]
fn an_import_is_refused_as_in_postgres() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "client").await;
        client.lines(TABLES).await;
        let name = client.lines("SELECT pg_export_snapshot()").await.concat();
        let (database, time) = name.split_once('-').unwrap();

        let refusals = [
            ("BEGIN ISOLATION LEVEL READ COMMITTED", name.clone(), "0A000"),
            ("BEGIN; SELECT * FROM a WHERE id = 1", name.clone(), "25001"),
            ("BEGIN", "00000003-0000001B-1".to_owned(), "22023"),
            ("BEGIN", format!("{database}-7FFFFFFFFFFFFFFF-0"), "22023"),
            ("BEGIN", format!("00000001-{time}"), "0A000"),
        ];
        for (begin, name, code) in refusals {
            client.lines(begin).await;
            assert_eq!(client.refusal(&format!("SET TRANSACTION SNAPSHOT '{name}'")).await, code, "{name}");
            client.lines("ROLLBACK").await;
        }
    });
}
