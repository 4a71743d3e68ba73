//! Holds the everyday work of an application to its round trips between regions. The client is in `ap`, and `eu` is the primary region.
//!
//! `round_trips` covers log-ins and catalog queries. Local queries that need DataFusion are in `meridian_it::foreign_key_regions`.

use crate::round_trips::{ROUND_TRIP, assert_step, with_regions};
use crate::world::{THREE_REGIONS, simulate};
use async_trait::async_trait;
use futures::TryStreamExt;
use planner::program::{Demand, Order};
use planner::{Plan, Rel, RelKind};
use std::sync::Arc;
use tables::compiled::{eval::Env, program};
use tables::query::{QueryContext, QueryError, QueryRunner, RowStream};
use txn::Transaction;

const SCHEMA: [&str; 8] = [
    "CREATE TABLE plans (id int PRIMARY KEY, name text) LOCALITY GLOBAL",
    "CREATE TABLE people (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), plan int REFERENCES plans, n int DEFAULT 0) \
     LOCALITY REGIONAL BY ROW",
    "CREATE TABLE logins (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), email text UNIQUE, n int DEFAULT 0) \
     LOCALITY REGIONAL BY ROW",
    "CREATE TABLE rides (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), person uuid REFERENCES people ON DELETE CASCADE, \
     at timestamptz DEFAULT now()) LOCALITY REGIONAL BY ROW",
    "CREATE INDEX ON rides (person)",
    "CREATE TABLE counted (id bigserial PRIMARY KEY, n int) LOCALITY REGIONAL BY ROW",
    "CREATE TABLE near (id bigserial PRIMARY KEY, n int) LOCALITY REGIONAL BY TABLE IN ap",
    "CREATE TABLE far (id int PRIMARY KEY, n int) LOCALITY REGIONAL BY TABLE IN eu",
];

/// `#1` to `#4` stand for uuids.
const ROWS: [&str; 6] = [
    "INSERT INTO plans VALUES (1, 'a')",
    "INSERT INTO far VALUES (1, 0), (2, 0)",
    "INSERT INTO logins (email) VALUES ('ann')",
    "INSERT INTO people (id, plan) VALUES (#1, 1), (#2, 1)",
    "INSERT INTO people (id, meridian_region) VALUES (#3, 'eu')",
    "INSERT INTO rides (person) VALUES (#1), (#2)",
];

const STATEMENTS: [(u32, &str); 26] = [
    (0, "SELECT * FROM people WHERE id = #1"),
    (0, "SELECT * FROM logins WHERE email = 'ann'"),
    (0, "SELECT * FROM people WHERE id IN (#1, #2)"),
    (0, "SELECT * FROM plans"),
    (0, "SELECT * FROM people WHERE id = #1 FOR UPDATE"),
    (0, "UPDATE people SET n = n + 1 WHERE id = #1"),
    (0, "UPDATE logins SET n = n + 1 WHERE email = 'ann'"),
    (0, "INSERT INTO logins (email) VALUES ('ann') ON CONFLICT (email) DO UPDATE SET n = logins.n + 1"),
    (0, "INSERT INTO people (n) VALUES (0)"),
    (0, "INSERT INTO people (plan) VALUES (1)"),
    (0, "INSERT INTO rides (person) VALUES (#1)"),
    (0, "BEGIN; UPDATE people SET n = n + 1 WHERE id = #1; INSERT INTO rides (person) VALUES (#1); COMMIT"),
    (
        0,
        "BEGIN ISOLATION LEVEL READ COMMITTED; UPDATE people SET n = n + 1 WHERE id = #2; SELECT 1 FROM plans; COMMIT",
    ),
    (0, "INSERT INTO near (n) VALUES (0)"),
    (0, "SELECT * FROM rides WHERE meridian_region = 'ap' AND person = #1"),
    (2, "INSERT INTO counted (n) VALUES (0)"),
    (1, "INSERT INTO logins (email) VALUES (gen_random_uuid()::text)"),
    (1, "SELECT * FROM people WHERE id = #3"),
    (1, "SELECT * FROM logins WHERE email = 'nobody'"),
    (1, "SELECT * FROM rides WHERE person = #2"),
    (1, "SELECT count(*) FROM people"),
    (1, "SELECT * FROM rides ORDER BY at DESC LIMIT 5"),
    (1, "UPDATE far SET n = n + 1 WHERE id = 1"),
    (2, "UPDATE people SET n = n + 1 WHERE id = #3"),
    // Whichever scan begins first, it is a remote one.
    (1, "SELECT count(*) FROM people WHERE meridian_region IN ('eu', 'us')"),
    // The search leaves no lock to release.
    (1, "SELECT * FROM people WHERE id = #4 FOR UPDATE"),
];

const ADD_RIDER: &str = "INSERT INTO people (id) VALUES (#4); INSERT INTO rides (person) VALUES (#4)";
const DELETE_RIDER: &str = "DELETE FROM people WHERE id = #4";
const TRANSFER: &str =
    "BEGIN; UPDATE people SET n = n - 1 WHERE id = #1; UPDATE far SET n = n + 1 WHERE id = 2";
const LOCK: &str = "BEGIN; SELECT pg_advisory_xact_lock(7)";
const LOCKS_IN_PRIMARY: &str = "ALTER DATABASE app SET meridian.advisory_locks = 'primary_region'";

/// Only the middle one of the three texts is counted.
const STEPS: [(u32, [&str; 3]); 8] = [
    (1, ["", "INSERT INTO people (id) VALUES (#4)", DELETE_RIDER]),
    (2, [ADD_RIDER, DELETE_RIDER, ""]),
    (1, ["", TRANSFER, "COMMIT"]),
    (2, [TRANSFER, "COMMIT", ""]),
    (2, ["", LOCK, "COMMIT"]),
    (2, [LOCK, "COMMIT", ""]),
    (1, [LOCKS_IN_PRIMARY, LOCK, "COMMIT"]),
    (1, [LOCK, "COMMIT", ""]),
];

fn with_uuids(sql: &str) -> String {
    (1..=4).fold(sql.to_owned(), |sql, n| sql.replace(&format!("#{n}"), &format!("'{n:032}'")))
}

/// Stands in for DataFusion: it sends a program for the only scan of a query, and returns no rows.
struct ScanOnly;

#[async_trait]
impl QueryRunner for ScanOnly {
    async fn run(
        &self,
        plan: &Arc<Plan>,
        rel: &Rel,
        query: QueryContext,
        txn: &Transaction,
    ) -> Result<RowStream, QueryError> {
        assert!(plan.read_only, "a write would lose its rows");
        let mut leaf = rel;
        while let [input] = leaf.inputs()[..] {
            leaf = input;
        }
        let RelKind::Scan(scan) = &leaf.kind else { panic!("the query must have a single scan") };

        let env = Env { ctx: &query.eval, params: &query.params, slots: &[] };
        let order = Order { code: Some(kv::Bytes::from_static(b"unknown")), demand: Demand::All };
        let mut pieces = program::read(scan, env, order, txn).map_err(QueryError::Sql)?;
        while pieces.try_next().await.map_err(QueryError::Sql)?.is_some() {}
        Ok(Box::pin(futures::stream::empty()))
    }
}

#[test]
fn everyday_work_stays_within_its_round_trips() {
    let ran = simulate(1, THREE_REGIONS, |world| {
        Box::pin(async move {
            world.tuning.lock().query_runner = Some(|| Arc::new(ScanOnly));
            world.start_routers();
            let client = with_regions(world, &SCHEMA).await;
            for sql in ROWS {
                client.lines(&with_uuids(sql)).await;
            }
            world.set_round_trip(ROUND_TRIP);

            for (trips, texts) in
                STATEMENTS.map(|(trips, sql)| (trips, ["", sql, ""])).into_iter().chain(STEPS)
            {
                let [before, step, after] = texts.map(with_uuids);
                assert_step(&client, [&before, &step, &after], trips).await;
            }
            Ok(())
        })
    });
    ran.unwrap();
}
