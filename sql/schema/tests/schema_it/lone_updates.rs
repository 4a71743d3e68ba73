//! An UPDATE or upsert by key that is a transaction by itself, which the leaseholder computes and commits.

use crate::client::{Client, line};
use crate::world::{ROUTERS, World, in_peace};
use futures::future::{join, join_all};
use sim::cluster::OPEN;
use tokio::time::{Duration, sleep};

const CELLS: &[&str] = &["eu"; 3];
const SCHEMA: &str = "
    CREATE TYPE mood AS ENUM ('sad', 'glad');
    CREATE DOMAIN small AS int CHECK (VALUE < 3);
    CREATE TABLE pairs (k numeric PRIMARY KEY, v int NOT NULL CHECK (v < 1000));
    CREATE TABLE t (
        gone int, id int PRIMARY KEY, n int NOT NULL CHECK (n >= 0), note varchar(6), m mood, s small, doc jsonb, list int[],
        at timestamptz, indexed int UNIQUE, partial int, parent numeric REFERENCES pairs);
    CREATE INDEX ON t (indexed) WHERE partial > 0;
    CREATE TABLE doubled (id int PRIMARY KEY, n int, twice int GENERATED ALWAYS AS (2 * n) STORED);
    CREATE TABLE fired (id int PRIMARY KEY, n int);
    CREATE TRIGGER spare BEFORE UPDATE ON fired FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
    INSERT INTO pairs VALUES (1.0, 0);
    INSERT INTO t VALUES (0, 1, 0, '', 'sad', 0, '{}', '{}', '2020-03-28 12:00Z', 0, 0, 1);
    INSERT INTO doubled VALUES (1, 0);
    INSERT INTO fired VALUES (1, 0)";
/// The limits keep these queries in the compiled executor.
const ALL_ROWS: &str = "TABLE pairs LIMIT 20; TABLE t LIMIT 20; TABLE doubled LIMIT 20; TABLE fired LIMIT 20";

/// Each statement runs with 1, 2 and 3 in place of `#`. These commit in the cell, at the latest when their plan is cached.
const IN_CELL: &[&str] = &[
    "UPDATE t SET n = n + # WHERE id = 1",
    "UPDATE t SET n = added, added = n + # WHERE id = 1 AND n > 0 RETURNING *, n * #, current_user",
    "UPDATE t SET added = NULL, m = 'glad' WHERE id = 1 RETURNING added, m",
    "UPDATE t SET m = CASE m WHEN 'sad' THEN 'glad'::mood ELSE 'sad' END WHERE id = 1 RETURNING m::text",
    "UPDATE t SET doc = doc || jsonb_build_object('k#', n), list = list || # WHERE id = 1",
    "UPDATE t SET at = at + interval '1 day' WHERE id = 1 RETURNING at::text",
    "UPDATE t SET note = note || 'abc' WHERE id = 1",
    "UPDATE pairs SET v = v + 1 WHERE k = 1.000 RETURNING k",
    "INSERT INTO pairs VALUES (1.00, #) ON CONFLICT (k) DO UPDATE SET v = pairs.v + excluded.v RETURNING *",
    "INSERT INTO pairs VALUES (1#.50, #) ON CONFLICT (k) DO UPDATE SET v = 0 RETURNING k, v + 1",
];
/// These write nothing, fail, or need more than their row.
const NOT_IN_CELL: &[&str] = &[
    "UPDATE t SET n = n + 1 WHERE id = 1# RETURNING n",
    "UPDATE t SET n = n + 1 WHERE id = 1 AND n < -# RETURNING n",
    "UPDATE t SET n = n - 100# WHERE id = 1",
    "UPDATE t SET n = n + added WHERE id = 1",
    "UPDATE t SET n = n + 2147483647 WHERE id = 1",
    "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING # / (n - n)",
    "UPDATE t SET n = current_setting('no.such')::int WHERE id = 2",
    "UPDATE t SET s = s + 1 WHERE id = 1",
    "UPDATE t SET indexed = indexed + 1 WHERE id = 1",
    "UPDATE t SET partial = 1 - partial WHERE id = 1",
    "UPDATE t SET parent = # WHERE id = 1",
    "UPDATE t SET n = n + (random() * 0)::int WHERE id = 1",
    "UPDATE pairs SET k = k + 100 WHERE k = 1#.5",
    "UPDATE doubled SET n = n + 1 WHERE id = 1",
    "UPDATE fired SET n = # / 2 WHERE id = 1 RETURNING n",
    "INSERT INTO t (id, n, indexed) VALUES (#, 0, 7) ON CONFLICT (id) DO UPDATE SET n = 1",
    "INSERT INTO pairs VALUES (1, 100#) ON CONFLICT (k) DO UPDATE SET v = 0",
    "INSERT INTO pairs VALUES (1, #) ON CONFLICT (k) DO UPDATE SET v = 0 WHERE pairs.v < excluded.v RETURNING v",
    "INSERT INTO pairs VALUES (2#, 0) ON CONFLICT (k) DO UPDATE SET v = 1 RETURNING 1 / v",
    "INSERT INTO pairs VALUES (#, 0) ON CONFLICT (k) DO UPDATE SET v = 1 RETURNING xmax = 0",
];

fn commits_in_cell(world: &World) -> u64 {
    let commits = (0..ROUTERS).flat_map(|router| world.store(router).1.counts().commits());
    commits.filter(|(protocol, _)| *protocol == "in_cell").map(|(_, count)| count).sum()
}

fn commands(world: &World) -> u64 {
    let replicas = world.cluster.serving().into_iter().flat_map(|(_, cell)| cell.replicas());
    let of_database = replicas.filter(|replica| replica.descriptor().domicile() == OPEN);
    of_database.map(|replica| replica.applied().lease_index).max().unwrap()
}

async fn answer(client: &Client, sql: &str) -> Result<Vec<String>, String> {
    client.run(sql).await.map(|rows| rows.iter().map(line).collect()).map_err(|error| format!("{error:?}"))
}

/// Runs a statement in a block that is rolled back, and then alone. The answers and the rows must agree.
async fn compare_with_block(client: &Client, sql: &str) {
    let before = client.lines(ALL_ROWS).await;
    client.lines("BEGIN").await;
    let expected = answer(client, sql).await;
    let after = if expected.is_ok() { client.lines(ALL_ROWS).await } else { before };
    client.lines("ROLLBACK").await;

    assert_eq!(answer(client, sql).await, expected, "{sql}");
    assert_eq!(client.lines(ALL_ROWS).await, after, "{sql}");
}

#[test]
fn a_lone_update_has_the_results_and_errors_of_one_in_a_block() {
    in_peace(CELLS, async |world| {
        let client = world.connect(0, "client").await;
        client.lines(SCHEMA).await;
        client.lines("ALTER TABLE t DROP gone, ADD added int DEFAULT 5").await;
        client.lines("SET timezone = 'Europe/Berlin'").await;

        let mut on_wrong_path = Vec::new();
        for sql in IN_CELL.iter().chain(NOT_IN_CELL) {
            let before = commits_in_cell(world);
            for number in ["1", "2", "3"] {
                compare_with_block(&client, &sql.replace('#', number)).await;
            }
            if (commits_in_cell(world) > before) != IN_CELL.contains(sql) {
                on_wrong_path.push(sql);
            }
        }
        assert!(on_wrong_path.is_empty(), "{on_wrong_path:#?}");
        assert_eq!(client.problems("t, pairs").await.unwrap(), Vec::<String>::new());
    });
}

#[test]
fn the_updates_of_a_hot_row_share_commands_and_respect_its_lock() {
    const CLIENTS: u64 = 32;
    const ROUNDS: u64 = 30;
    const TAKE: &str = "UPDATE stock SET n = n - 1 WHERE id = 1 RETURNING n";

    in_peace(CELLS, async |world| {
        let clients = join_all((0..CLIENTS).map(|number| world.connect(number % 2, "taker"))).await;
        let holder = world.connect(0, "holder").await;
        holder.lines("CREATE TABLE stock (id int PRIMARY KEY, n int CHECK (n >= 0))").await;
        holder.lines("INSERT INTO stock VALUES (1, 1000)").await;
        join_all(clients.iter().map(|client| client.lines(TAKE))).await;

        // All begin behind a slow holder, so they also have to find their way back from the lock's queue.
        let stock = CLIENTS * ROUNDS - 5;
        holder.lines(&format!("BEGIN; UPDATE stock SET n = {stock} WHERE id = 1")).await;
        let take = async |client: &Client| {
            let mut left = Vec::new();
            for _ in 0..ROUNDS {
                match client.run(TAKE).await {
                    Ok(rows) => left.push(line(&rows[0]).parse::<u64>().unwrap()),
                    Err(error) => assert_eq!(error.code, "23514"),
                }
            }
            left
        };
        let release = async {
            sleep(Duration::from_secs(1)).await; // The time is virtual.
            holder.lines("COMMIT").await;
            commands(world)
        };
        let (left, before) = join(join_all(clients.iter().map(take)), release).await;

        let (mut left, used) = (left.concat(), commands(world) - before);
        left.sort_unstable();
        assert_eq!(left, Vec::from_iter(0..stock));
        println!(
            "{stock} updates have taken {used} commands, and {} ran in the cell",
            commits_in_cell(world)
        );
        assert!(used < stock / 5);

        // An update that is cut off behind the lock never takes effect, whether it still waits in the cell or not.
        for (setting, code) in [("lock_timeout", "55P03"), ("statement_timeout", "57014")] {
            for ms in [40, 300] {
                clients[0].lines(&format!("RESET ALL; SET {setting} = {ms}")).await;
                holder.lines("BEGIN; UPDATE stock SET n = 7 WHERE id = 1").await;
                for _ in 0..2 {
                    assert_eq!(clients[0].refusal(TAKE).await, code, "{setting} = {ms}");
                }
                holder.lines("COMMIT").await;
                assert_eq!(holder.lines(TAKE).await, ["6"]);
            }
        }
    });
}
