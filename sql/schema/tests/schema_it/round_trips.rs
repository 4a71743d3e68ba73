//! Counts the round trips between regions that everyday work takes, on the simulator's clock. `docs/guides/transactions.md` has the same table.

use crate::client::Client;
use crate::world::{ROUTERS, THREE_REGIONS, World, in_peace};
use sim::wires::FIRST_CLIENT;
use std::ops::RangeInclusive;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Far longer than all that a statement does within regions.
pub const ROUND_TRIP: Duration = Duration::from_millis(120);
/// The router in `ap`.
pub const HOME: u64 = 2;
/// The first tries find cold caches, sleeping ranges and replicas that are still on their way.
const TRIES_MAX: u32 = 40;
const BETWEEN_TRIES: Duration = Duration::from_secs(1);

const REGIONS: [&str; 3] = [
    "ALTER DATABASE app SET PRIMARY REGION eu",
    "ALTER DATABASE app ADD REGION ap",
    "ALTER DATABASE app ADD REGION us",
];
const SCHEMA: [&str; 11] = [
    "CREATE TABLE away (id int PRIMARY KEY, v int) LOCALITY REGIONAL BY TABLE IN eu",
    "CREATE TABLE everywhere (id int PRIMARY KEY, v int) LOCALITY GLOBAL",
    "CREATE TABLE by_row (id int PRIMARY KEY, v int) LOCALITY REGIONAL BY ROW",
    "CREATE TABLE child (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), parent int REFERENCES everywhere) \
     LOCALITY REGIONAL BY ROW",
    "CREATE TABLE coded (id int PRIMARY KEY, code int UNIQUE, v int) LOCALITY REGIONAL BY TABLE IN eu",
    "INSERT INTO coded VALUES (1, 5, 0)",
    "INSERT INTO away VALUES (1, 0)",
    "INSERT INTO everywhere VALUES (1, 0)",
    "INSERT INTO by_row (id, v, meridian_region) VALUES (1, 0, 'eu')",
    "INSERT INTO by_row (id, v, meridian_region) VALUES (2, 0, 'ap')",
    "INSERT INTO child (parent) VALUES (1)",
];
const UPDATE_AT_HOME: &str = "UPDATE by_row SET v = v + 1 WHERE id = 2";
const UPDATE_ABROAD: &str = "UPDATE away SET v = v + 1 WHERE id = 1";

/// A statement, what it takes at SERIALIZABLE, and what EXPLAIN says of that. `#` stands for a new key.
const STATEMENTS: [(&str, u32, &str); 13] = [
    ("SELECT v FROM everywhere WHERE id = 1", 0, "0 round trips"),
    ("SELECT v FROM away WHERE id = 1", 1, "1 round trip"),
    ("SELECT v FROM coded WHERE code = 5", 1, "1 to 2 round trips"),
    ("SELECT v FROM by_row WHERE id = 2", 0, "0 to 1 round trips"),
    ("SELECT v FROM by_row WHERE id = 1", 1, "0 to 1 round trips"),
    (UPDATE_AT_HOME, 0, "0 to 2 round trips"),
    ("UPDATE by_row SET v = v + 1 WHERE id = 1", 2, "0 to 2 round trips"),
    ("UPDATE by_row SET v = v + 1 WHERE meridian_region = 'eu' AND id = 1", 2, "2 round trips"),
    (UPDATE_ABROAD, 2, "1 to 2 round trips"),
    ("SELECT v FROM away WHERE id = 1 FOR UPDATE", 2, "1 to 2 round trips"),
    ("INSERT INTO away VALUES (#, 0)", 1, "1 round trip"),
    ("INSERT INTO by_row VALUES (#, 0)", 1, "1 round trip"),
    ("INSERT INTO child (parent) VALUES (1)", 0, "0 round trips"),
];

/// Gives the database three regions and a schema, and returns a client in `ap`.
pub async fn with_regions(world: &World, schema: &[&str]) -> Client {
    let client = world.connect(HOME, "client").await;
    for sql in REGIONS.iter().chain(schema) {
        client.lines(sql).await;
    }
    client
}

async fn far_apart(world: &World) -> Client {
    let client = with_regions(world, &SCHEMA).await;
    world.set_round_trip(ROUND_TRIP);
    client
}

async fn count<T>(work: impl Future<Output = T>) -> u32 {
    let began = Instant::now();
    work.await;
    began.elapsed().div_duration_f64(ROUND_TRIP) as u32
}

/// Tries until one takes no more than `wanted`, and returns the count of the last try.
async fn settled(wanted: u32, mut try_once: impl AsyncFnMut() -> u32) -> u32 {
    let mut trips = try_once().await;
    for _ in 1..TRIES_MAX {
        if trips <= wanted {
            break;
        }
        sleep(BETWEEN_TRIES).await;
        trips = try_once().await;
    }
    trips
}

/// Holds `step` to at most `wanted` round trips.
pub async fn assert_step(client: &Client, [before, step, after]: [&str; 3], wanted: u32) {
    let trips = settled(wanted, async || {
        client.lines(before).await;
        let trips = count(client.lines(step)).await;
        client.lines(after).await;
        trips
    })
    .await;
    assert!(trips <= wanted, "{step} takes {trips} round trips after {before}");
}

/// The round trips in the line of a level.
async fn explained(client: &Client, sql: &str, level: &str) -> String {
    let lines = client.lines(&format!("EXPLAIN (CONSISTENCY) {sql}")).await;
    let line = lines.iter().find_map(|line| line.strip_prefix(level)?.strip_prefix(": "));
    line.unwrap_or_else(|| panic!("{lines:?}")).split([',', ';']).next().unwrap().to_owned()
}

fn bounds(said: &str) -> RangeInclusive<u32> {
    let number = |word: &str| word.parse::<u32>().unwrap();
    match said.split(' ').collect::<Vec<_>>()[..] {
        [least, "to", most, ..] => number(least)..=number(most),
        [least, "or", "more", ..] => number(least)..=u32::MAX,
        [exactly, ..] => number(exactly)..=number(exactly),
        [] => unreachable!("a split has a part"),
    }
}

#[test]
fn statements_take_what_explain_says_at_each_level() {
    in_peace(THREE_REGIONS, async |world| {
        let client = far_apart(world).await;
        world.cluster.clocks.claim_ms(FIRST_CLIENT + HOME, Some(1));
        let mut new_key = 100;

        for (level, setting) in [
            ("Serializable", "RESET meridian.consistency"),
            ("External", "SET meridian.consistency = 'external'"),
            ("Snapshot", "RESET meridian.consistency; SET default_transaction_isolation = 'repeatable read'"),
        ] {
            client.lines(setting).await;
            for (sql, takes, says) in STATEMENTS {
                let said = explained(&client, &sql.replace('#', "0"), level).await;
                let wanted = if level == "Snapshot" { *bounds(&said).end() } else { takes };
                let trips = settled(wanted, async || {
                    new_key += 1;
                    count(client.lines(&sql.replace('#', &new_key.to_string()))).await
                })
                .await;

                assert!(bounds(&said).contains(&trips), "{level}: {sql} takes {trips}, not {said}");
                assert!(
                    level == "Snapshot" || (trips <= takes && said == says),
                    "{level}: {sql}: {trips}, {said}"
                );
            }
        }

        let scan = "SELECT v FROM by_row WHERE v < 0";
        assert_eq!(explained(&client, scan, "Serializable").await, "1 or more round trips");

        let stale = "SELECT v FROM away AS OF SYSTEM TIME with_max_staleness('20s') WHERE id = 1";
        assert_eq!(settled(0, async || count(client.lines(stale)).await).await, 0);
        assert_eq!(explained(&client, stale, "Bounded Staleness").await, "0 round trips");
    });
}

#[test]
fn steps_of_blocks_and_of_sessions_stay_within_their_round_trips() {
    in_peace(THREE_REGIONS, async |world| {
        let client = far_apart(world).await;
        for level in ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED"] {
            let begin = format!("BEGIN ISOLATION LEVEL {level}");
            let block = format!("{UPDATE_AT_HOME}; SELECT v FROM everywhere WHERE id = 1; COMMIT");
            assert_step(&client, [&begin, &block, ""], 0).await;
            assert_step(&client, [&format!("{begin}; {UPDATE_ABROAD}; {UPDATE_AT_HOME}"), "COMMIT", ""], 3)
                .await;
        }

        let under_parent = "BEGIN ISOLATION LEVEL READ COMMITTED; INSERT INTO child (parent) VALUES (1)";
        assert_step(&client, ["", &format!("{under_parent}; COMMIT"), ""], 1).await;

        let abroad = format!("BEGIN; {UPDATE_ABROAD}");
        assert_step(&client, [&abroad, UPDATE_AT_HOME, "ROLLBACK"], 0).await;

        let (lock, unlock) = ("SELECT pg_advisory_lock(7)", "SELECT pg_advisory_unlock(7)");
        assert_step(&client, ["", lock, unlock], 2).await;
        assert_step(&client, [lock, unlock, ""], 2).await;

        // At most one router stands beside the catalog's leaseholder.
        let mut by_name_most = 0;
        for router in 0..ROUTERS {
            assert_eq!(settled(0, async || count(world.connect(router, "new")).await).await, 0, "a log-in");
            let driver = world.connect(router, "driver").await;
            let until_scan = async |question: &str| count(driver.run_until_scan(question)).await;
            for question in [
                "SELECT typname FROM pg_type WHERE oid IN (23, 25)",
                "SELECT attname, atttypid FROM pg_attribute WHERE attrelid = 'away'::regclass AND attnum > 0",
            ] {
                assert_eq!(settled(0, async || until_scan(question).await).await, 0, "{question}");
            }
            by_name_most =
                by_name_most.max(until_scan("SELECT oid FROM pg_class WHERE relname = 'away'").await);
        }
        assert_eq!(by_name_most, 1);
    });
}

#[test]
fn a_primary_key_on_a_new_table_takes_no_more_round_trips_than_an_index() {
    in_peace(THREE_REGIONS, async |world| {
        let client = far_apart(world).await;
        let (create, drop) = ("CREATE TABLE fresh (id int)", "DROP TABLE fresh");

        let mut of_index = u32::MAX;
        for _ in 0..4 {
            client.lines(create).await;
            of_index = of_index.min(count(client.lines("CREATE INDEX ON fresh (id)")).await);
            client.lines(drop).await;
        }
        assert_step(&client, [create, "ALTER TABLE fresh ADD PRIMARY KEY (id)", drop], of_index).await;
    });
}

#[test]
fn a_search_path_costs_no_round_trip_while_other_routers_change_the_schema() {
    in_peace(THREE_REGIONS, async |world| {
        let changer = far_apart(world).await;
        let read = "SELECT v FROM everywhere WHERE id = 1";
        let steady = format!("{read}; EXECUTE kept");

        // At most one of the two routers stands beside the catalog's leaseholder.
        for router in 0..HOME {
            let user = world.connect(router, "user").await;
            user.lines(&format!("SET search_path = tenant{router}, public; PREPARE kept AS {read}")).await;
            assert_eq!(settled(0, async || count(user.lines(&steady)).await).await, 0);

            let changes = async {
                for sql in ["CREATE SCHEMA #", "CREATE TABLE #.t ()", "ALTER TABLE #.t ADD v int"] {
                    changer.lines(&sql.replace('#', &format!("tenant{router}"))).await;
                }
            };
            let reads = async {
                loop {
                    assert_eq!(count(user.lines(&steady)).await, 0);
                    sleep(ROUND_TRIP / 4).await;
                }
            };
            tokio::select! {
                biased;
                () = changes => {}
                () = reads => {}
            }
        }
    });
}

#[test]
fn a_log_in_near_by_takes_no_old_password() {
    in_peace(THREE_REGIONS, async |world| {
        let changer = world.connect(0, "changer").await;
        world.connect(HOME, "early").await;
        world.set_round_trip(ROUND_TRIP);

        changer.lines("ALTER ROLE root PASSWORD 'another'").await;
        let (router, life) = world.router(HOME);
        let log_in = Client::connect(world.cluster.clone(), &router, &life, "late".to_owned()).await;
        assert_eq!(log_in.err().map(|error| error.code).as_deref(), Some("28P01"));
    });
}
