//! Schema changes in a transaction block, while other sessions go on.

use crate::client::Client;
use crate::world::{ONE_REGION, THREE_REGIONS, World, in_peace};
use std::cell::Cell;

/// Two sessions at different routers, and a table with three rows.
async fn two_sessions(world: &World) -> (Client, Client) {
    let (changer, other) = (world.connect(0, "changer").await, world.connect(1, "other").await);
    changer.lines("CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1), (2)").await;
    changer.lines("CREATE TABLE t (id int PRIMARY KEY, a int, p int DEFAULT 1)").await;
    changer.lines("INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)").await;
    (changer, other)
}

async fn assert_settled(world: &World, client: &Client, tables: &str) {
    assert_eq!(client.problems(tables).await.unwrap(), [""; 0]);
    for (_, table) in world.tables().await {
        assert!(
            table.scaffolds.is_empty() && table.columns.iter().all(|column| column.is_public()),
            "{table:?}"
        );
    }
}

#[test]
fn other_writers_follow_a_change_that_they_cannot_see() {
    in_peace(ONE_REGION, async |world| {
        let (changer, other) = two_sessions(world).await;
        let violations = [
            ("INSERT INTO t VALUES (5, 1) ON CONFLICT DO NOTHING", "23505"),
            ("INSERT INTO t VALUES (6, -1)", "23514"),
            ("INSERT INTO t VALUES (7, NULL)", "23502"),
            ("INSERT INTO t VALUES (8, 8, 8)", "23503"),
            ("DELETE FROM p WHERE id = 1", "23503"),
        ];

        for end in ["ROLLBACK", "COMMIT"] {
            changer.lines("BEGIN; ALTER TABLE t RENAME a TO b; ALTER TABLE t ADD c int DEFAULT 7").await;
            changer.lines("ALTER TABLE t ALTER c DROP DEFAULT; CREATE INDEX by_c ON t (c)").await;
            changer.lines("ALTER TABLE t ADD UNIQUE (b), ADD CHECK (b > 0), ALTER b SET NOT NULL, ADD FOREIGN KEY (p) REFERENCES p").await;

            other.lines("DELETE FROM t WHERE id > 2; INSERT INTO t VALUES (4, 4); UPDATE t SET a = 20 WHERE id = 2").await;
            assert_eq!(other.lines("SELECT * FROM t WHERE id > 0").await, ["1|1|1", "2|20|1", "4|4|1"]);
            for (sql, code) in violations {
                assert_eq!(other.refusal(sql).await, code, "{sql}");
            }

            changer.lines(end).await;
            assert_settled(world, &other, "t").await;
            if end == "ROLLBACK" {
                other.lines(&format!("BEGIN; {}; ROLLBACK", violations.map(|(sql, _)| sql).join(";"))).await;
            }
        }
        assert_eq!(other.lines("SELECT id FROM t WHERE c = 7").await, ["1", "2", "4"]);
    });
}

#[test]
fn writers_wait_while_a_transaction_fills_its_new_column() {
    in_peace(ONE_REGION, async |world| {
        let (changer, other) = two_sessions(world).await;
        other.lines("SET lock_timeout = 500").await;
        changer.lines("BEGIN; ALTER TABLE t ADD b int; SAVEPOINT s; UPDATE t SET b = a").await;
        assert_eq!(other.refusal("INSERT INTO t VALUES (4, 4)").await, "55P03");
        assert_eq!(other.lines("SELECT * FROM t WHERE id = 1").await, ["1|1|1"]);

        changer.lines("ROLLBACK TO s").await;
        other.lines("INSERT INTO t VALUES (4, 4)").await;
        changer.lines("ROLLBACK").await;
        assert_settled(world, &other, "t").await;
    });
}

#[test]
fn migrations_commit_at_the_first_attempt_beside_a_busy_writer() {
    in_peace(ONE_REGION, async |world| {
        let (changer, other) = two_sessions(world).await;
        let (is_done, rows) = (Cell::new(false), Cell::new(3));
        let write = async {
            while !is_done.get() {
                let id = rows.get() + 1;
                other.lines(&format!("INSERT INTO t (id, a) VALUES ({id}, {id})")).await;
                other.lines(&format!("UPDATE t SET a = -a WHERE id = {}", id / 2)).await;
                rows.set(id);
            }
        };
        let change = async {
            let script = "CREATE INDEX ON t (a, p); ALTER TABLE t ADD CHECK (a <> 0), ADD UNIQUE (p, a);
                BEGIN; INSERT INTO t VALUES (-1, 1000000); CREATE UNIQUE INDEX ON t (a); COMMIT;
                BEGIN; ALTER TABLE t ADD b int; UPDATE t SET b = id; ALTER TABLE t ALTER b SET NOT NULL, ALTER b SET DEFAULT 0;
                CREATE INDEX ON t (b); COMMIT;
                BEGIN; ALTER TABLE t ADD FOREIGN KEY (p) REFERENCES p ON DELETE CASCADE; COMMIT;
                ALTER TABLE t ADD n serial UNIQUE";
            for sql in script.split(';') {
                changer.lines(sql).await;
            }
            is_done.set(true);
        };
        tokio::join!(biased; write, change);

        assert_settled(world, &other, "t").await;
        assert_eq!(other.lines("SELECT n FROM t WHERE n > 0").await.len(), rows.get() + 1);
    });
}

#[test]
fn a_lock_timeout_leaves_nothing_of_the_statement() {
    in_peace(ONE_REGION, async |world| {
        let (changer, other) = two_sessions(world).await;
        other.lines("BEGIN; INSERT INTO t VALUES (4, 4)").await;
        changer.lines("BEGIN; SET LOCAL lock_timeout = 500; ALTER TABLE t ADD b int; SAVEPOINT s").await;
        assert_eq!(changer.refusal("CREATE UNIQUE INDEX ON t (a)").await, "55P03");
        other.lines("INSERT INTO t VALUES (5, 4); COMMIT; BEGIN; SELECT * FROM t WHERE id > 0").await;

        // A reader holds up only the commit.
        changer.lines("ROLLBACK TO s; CREATE INDEX ON t (b)").await;
        assert_eq!(changer.refusal("COMMIT").await, "55P03");
        other.lines("COMMIT").await;
        assert_settled(world, &other, "t").await;
        assert_eq!(changer.refusal("SELECT b FROM t").await, "42703");
    });
}

#[test]
fn a_second_foreign_key_waits_for_the_writers_of_its_parent() {
    in_peace(ONE_REGION, async |world| {
        let (changer, other) = two_sessions(world).await;
        changer.lines("DELETE FROM t WHERE id = 3; ALTER TABLE t ADD FOREIGN KEY (p) REFERENCES p").await;
        changer.lines("SET lock_timeout = 500").await;

        let add = "ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES p";
        other.lines("BEGIN; DELETE FROM p WHERE id = 2").await;
        assert_eq!(changer.refusal(add).await, "55P03");
        other.lines("COMMIT").await;
        assert_eq!(changer.refusal(add).await, "23503");
    });
}

#[test]
fn own_rows_count_in_every_region() {
    in_peace(THREE_REGIONS, async |world| {
        let client = world.connect(0, "changer").await;
        client.lines("ALTER DATABASE app SET PRIMARY REGION eu").await;
        client.lines("ALTER DATABASE app ADD REGION us").await;

        for (placement, locality, key) in [
            ("DEFAULT", "GLOBAL", "a"),
            ("DEFAULT", "REGIONAL BY ROW AS r", "a"),
            ("RESTRICTED", "REGIONAL BY ROW AS r", "r, a"),
        ] {
            client.lines(&format!("ALTER DATABASE app PLACEMENT {placement}")).await;
            let columns = "r meridian_internal_region NOT NULL, id int, a int, PRIMARY KEY (r, id)";
            client.lines(&format!("CREATE TABLE t ({columns}) LOCALITY {locality}")).await;
            client.lines("INSERT INTO t VALUES ('eu', 1, 1), ('us', 2, 2), ('us', 3, 2)").await;

            let create = format!("CREATE UNIQUE INDEX ON t ({key})");
            let twin = if key == "a" { "eu" } else { "us" };
            client.lines("BEGIN; DELETE FROM t WHERE id = 3; SAVEPOINT s").await;
            client.lines(&format!("INSERT INTO t VALUES ('{twin}', 4, 2)")).await;
            assert_eq!(client.refusal(&create).await, "23505");

            client.lines(&format!("ROLLBACK TO s; INSERT INTO t VALUES ('us', 5, 5); {create}")).await;
            client
                .lines(
                    "ALTER TABLE t ADD b int; UPDATE t SET b = a; ALTER TABLE t ALTER b SET NOT NULL; COMMIT",
                )
                .await;
            assert_eq!(client.lines("SELECT id, b FROM t WHERE r = 'us' AND a > 1").await, ["2|2", "5|5"]);
            assert_settled(world, &client, "t").await;
            client.lines("DROP TABLE t").await;
        }
    });
}

#[test]
fn a_leading_set_belongs_to_the_transaction_of_its_query() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "client").await;
        assert_eq!(client.lines("SET LOCAL lock_timeout = '5s'; SHOW lock_timeout").await, ["5s"]);
        assert_eq!(client.refusal("SET lock_timeout = '5s'; DROP TABLE missing").await, "42P01");
        assert_eq!(client.lines("SHOW lock_timeout").await, ["0"]);
    });
}

#[test]
fn objects_and_defaults_of_the_wrong_kind_are_refused_as_such() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "client").await;
        client.lines("CREATE TABLE t (id int PRIMARY KEY)").await;
        assert_eq!(client.refusal("ALTER TABLE t ALTER id SET DEFAULT true").await, "42804");
        assert_eq!(client.refusal("CHECK TABLE t_pkey").await, "42809");
        assert_eq!(client.refusal("CHECK TABLE missing").await, "42P01");
    });
}
