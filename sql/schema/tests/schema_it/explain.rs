//! EXPLAIN of a schema change says what the statement then does.

use crate::world::{ONE_REGION, in_peace};
use kv::{Span, request::Ingest};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use sim::cluster::OPEN;
use std::time::Duration;

const TABLES: &str = "CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1);
    CREATE TABLE t (id int, v int, s varchar(5)); INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b')";

#[test]
fn it_tells_the_work_on_rows_and_does_none() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "owner").await;
        client.lines(TABLES).await;
        let [reads, indexes, rewrites, deletes] =
            ["Reads", "Indexes", "Rewrites", "Deletes"].map(|verb| format!("{verb} 2 rows of \"t\""));
        let catalog_only = "Changes only the catalog";

        let cases = [
            ("ALTER TABLE t ADD w int NOT NULL DEFAULT 7", catalog_only),
            ("ALTER TABLE t ALTER s TYPE text", catalog_only),
            ("ALTER TABLE t ADD CHECK (v < 9) NOT VALID", catalog_only),
            ("ALTER TABLE t ADD CHECK (v > 0)", &reads),
            ("ALTER TABLE t ALTER v SET NOT NULL", &reads),
            ("ALTER TABLE t ALTER v TYPE bigint", &rewrites),
            ("ALTER TABLE t ADD FOREIGN KEY (v) REFERENCES p", &reads),
            ("CREATE INDEX by_v ON t (v)", &indexes),
            ("CREATE INDEX IF NOT EXISTS by_v ON t (v)", "Changes nothing"),
            ("DROP INDEX by_v", catalog_only),
            ("ALTER TABLE t ADD PRIMARY KEY (id)", &rewrites),
            ("ALTER TABLE t ADD n serial", &rewrites),
            ("ALTER TABLE t ADD g int GENERATED ALWAYS AS (id + 1) STORED", &rewrites),
            ("ALTER TABLE t DROP w", catalog_only),
            ("TRUNCATE t RESTART IDENTITY", &deletes),
            ("DROP TABLE t", catalog_only),
        ];
        let stored = async || (world.tables().await, client.lines("SELECT * FROM t LIMIT 9").await);
        for (sql, work) in cases {
            let before = stored().await;
            for explain in [format!("EXPLAIN {sql}"), format!("BEGIN READ ONLY; EXPLAIN {sql}; COMMIT")] {
                let lines = client.lines(&explain).await;
                assert_eq!(
                    [&lines[0], lines.last().unwrap()],
                    [work, "Waits for nobody"],
                    "{explain}: {lines:?}"
                );
            }
            assert_eq!(stored().await, before, "{sql}");
            client.lines(sql).await;
        }

        assert_eq!(client.refusal("EXPLAIN ALTER TABLE p DROP nothing").await, "42703");
        assert_eq!(client.refusal("EXPLAIN ANALYZE DROP TABLE p").await, "0A000");
        client.lines("CREATE ROLE ann; SET ROLE ann").await;
        assert_eq!(client.refusal("EXPLAIN TRUNCATE p").await, "42501");
        assert_eq!(client.refusal("EXPLAIN CREATE INDEX ON p (id)").await, "42501");
    });
}

#[test]
fn it_names_the_sessions_for_which_the_statement_waits() {
    in_peace(ONE_REGION, async |world| {
        let (client, other) = (world.connect(0, "owner").await, world.connect(1, "other").await);
        client.lines(TABLES).await;
        client.lines("SET lock_timeout = '2s'").await;
        let pid = &other.lines("SELECT pg_backend_pid()").await[0];
        let [user, changer] =
            ["transaction", "schema change"].map(|what| format!("the {what} of process {pid}"));

        let cases = [
            ("SELECT * FROM p LIMIT 1", "ALTER TABLE t ADD a int", "nobody"),
            ("SELECT * FROM t LIMIT 1", "ALTER TABLE t DROP v", &user),
            ("SELECT * FROM t LIMIT 1", "CREATE INDEX ON t (v)", "nobody"),
            ("INSERT INTO t VALUES (3)", "CREATE INDEX ON t (s)", &user),
            ("ALTER TABLE t ADD b int", "ALTER TABLE t ADD c int", &changer),
            ("EXPLAIN DROP TABLE t", "DROP TABLE t", "nobody"),
        ];
        for (open, sql, awaited) in cases {
            other.lines(&format!("BEGIN; {open}")).await;
            assert_eq!(
                client.lines(&format!("EXPLAIN {sql}")).await[1],
                format!("Waits for {awaited}"),
                "{sql}"
            );
            let code = client.run(sql).await.err().map(|error| error.code);
            assert_eq!(code.as_deref(), (awaited != "nobody").then_some("55P03"), "{sql}");

            other.lines("ROLLBACK").await;
            while !crate::verdict::unfinished(world).await.is_empty() {}
        }
    });
}

#[test]
fn it_does_not_wait_for_the_explain_before_it() {
    in_peace(ONE_REGION, async |world| {
        world.connect(1, "owner").await.lines(TABLES).await;
        world.tuning.lock().release_delay = Some(Duration::from_millis(500));
        world.router(0).1.end();
        world.start_router(0, 1);

        let client = world.connect(0, "owner").await;
        for _ in 0..3 {
            assert_eq!(client.lines("EXPLAIN ALTER TABLE t ADD w int").await[1], "Waits for nobody");
        }
    });
}

#[test]
fn big_tables_are_estimated_whatever_their_keys() {
    in_peace(ONE_REGION, async |world| {
        let (client, mut rng) = (world.connect(0, "owner").await, StdRng::seed_from_u64(1));
        let kinds: [(&str, &mut dyn FnMut(u64) -> Vec<u8>); 3] = [
            ("serial", &mut |n| n.to_be_bytes().to_vec()),
            ("random", &mut |_| rng.random::<[u8; 16]>().to_vec()),
            ("words", &mut |n| format!("user{n}@example.com").into_bytes()),
        ];

        for (name, key_of) in kinds {
            client.lines(&format!("CREATE TABLE {name} (id bytea PRIMARY KEY)")).await;
            let (id, table) = world.tables().await.into_iter().find(|(_, table)| table.name == name).unwrap();
            let Span { start, .. } = kv::key::index_span(OPEN, id, table.primary.id);
            let mut keys: Vec<kv::Key> =
                (0..25_000).map(|n| [start.to_vec(), key_of(n)].concat().into()).collect();
            keys.sort();
            let at = world.db.clock().now().to_timestamp();
            for keys in keys.chunks(5_000) {
                world
                    .db
                    .ingest(Ingest::new(keys.iter().map(|key| (key, &start)), at).unwrap(), at)
                    .await
                    .unwrap();
            }

            let line = client.lines(&format!("EXPLAIN TRUNCATE {name}")).await.remove(0);
            let rows =
                line.strip_prefix("Discards about ").and_then(|rest| rest.split(' ').next()?.parse().ok());
            assert!(rows.is_some_and(|rows: u64| (12_500..50_000).contains(&rows)), "{line}");
        }
    });
}
