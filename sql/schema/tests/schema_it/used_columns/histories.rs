//! Runs random transactions on single columns of a few rows, and searches for a serial order that explains their results.
//!
//! Every write increments a field and returns it, so a value is also the number of its version.

use super::EditRefreshes;
use crate::client::{Client, Error};
use crate::seams::WrapSender;
use crate::world::{ROUTERS, World, simulate, think};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::collections::BTreeMap;
use std::sync::Arc;

const ROWS: u32 = 4;
const COLUMNS: [&str; 4] = ["a", "b", "c", "d"];
const CLIENTS: u64 = 4;
const TRANSACTIONS: usize = 20;
const SCHEMA: &str = "CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE,
        a int DEFAULT 0, b int DEFAULT 0, c int DEFAULT 0, d int DEFAULT 0);
    INSERT INTO t VALUES (0, 0), (1, 1), (2, 2), (3, 3)";

type Field = (u32, &'static str);

#[derive(Debug)]
struct Access {
    field: Field,
    /// The value before the access.
    found: u32,
    is_write: bool,
}

async fn run_statement(client: &Client, rng: &mut StdRng) -> Result<Vec<Access>, Error> {
    let (id, column) = (rng.random_range(0..ROWS), COLUMNS[rng.random_range(0..COLUMNS.len())]);
    let sql = match rng.random_range(0..6) {
        0 => format!("SELECT id, {column} FROM t WHERE code = {id}"),
        1 => format!("SELECT id, {column} FROM t WHERE id >= {id} LIMIT 3"),
        2 | 3 => format!("SELECT id, {column} FROM t WHERE id = {id}"),
        _ => format!("UPDATE t SET {column} = {column} + 1 WHERE id = {id} RETURNING id, {column} - 1"),
    };
    let (rows, is_write) = (client.run(&sql).await?, sql.starts_with("UPDATE"));
    if is_write && rng.random_ratio(1, 3) {
        // This turns the write into an intent.
        client.run(&format!("EXPLAIN ANALYZE SELECT id FROM t WHERE id >= {id} LIMIT 1")).await?;
    }

    let number = |text: Option<&str>| text.unwrap().parse::<u32>().unwrap();
    let numbers = rows.iter().map(|row| (number(row.get(0)), number(row.get(1))));
    Ok(numbers.map(|(id, found)| Access { field: (id, column), found, is_write }).collect())
}

async fn run_transaction(client: &Client, rng: &mut StdRng) -> Result<Vec<Access>, Error> {
    let mut accesses = Vec::new();
    client.run("BEGIN").await?;
    for _ in 0..rng.random_range(2..6) {
        accesses.extend(run_statement(client, rng).await?);
        think(rng, 10).await;
    }
    client.run("COMMIT").await.map(|_| accesses)
}

/// Returns the transactions that have committed.
async fn run_client(world: &World, seed: u64, number: u64) -> Vec<Vec<Access>> {
    let client = world.connect(number % ROUTERS, "client").await;
    let (mut rng, mut committed) = (StdRng::seed_from_u64(seed.wrapping_mul(CLIENTS) + number), Vec::new());
    for round in 0..TRANSACTIONS {
        if number == 0 && round == TRANSACTIONS / 2 {
            client.lines("ALTER TABLE t SPLIT AT VALUES (1), (3)").await;
        }
        match run_transaction(&client, &mut rng).await {
            Ok(accesses) => committed.push(accesses),
            Err(error) => {
                assert!(["40001", "40P01"].contains(&error.code.as_str()), "{error:?}");
                client.lines("ROLLBACK").await;
            }
        }
    }
    committed
}

/// Replays one transaction. Returns `None` if it would find other values than it did, or overwrite a value that another still needs.
fn replay(
    open: &[Vec<Access>],
    position: usize,
    values: &BTreeMap<Field, u32>,
) -> Option<BTreeMap<Field, u32>> {
    let mut values = values.clone();
    for access in &open[position] {
        let mut others = open[..position].iter().chain(&open[position + 1..]).flatten();
        let needs_value = |other: &Access| (other.field, other.found) == (access.field, access.found);
        let value = values.entry(access.field).or_default();
        if *value != access.found || access.is_write && others.any(needs_value) {
            return None;
        }
        *value += u32::from(access.is_write);
    }
    Some(values)
}

fn is_serializable(seed: u64, planted: Option<WrapSender>) -> bool {
    let ran = simulate(seed, &["eu"; 3], move |world| {
        Box::pin(async move {
            world.tuning.lock().wrap_sender = planted;
            world.start_routers();
            world.connect(0, "owner").await.lines(SCHEMA).await;
            Ok(futures::future::join_all((0..CLIENTS).map(|number| run_client(world, seed, number))).await)
        })
    });
    let mut open: Vec<Vec<Access>> = ran.unwrap().into_iter().flatten().collect();
    let committed = open.len();
    assert!(committed >= TRANSACTIONS, "seed {seed}: only {committed} transactions have committed");

    let mut values = BTreeMap::new();
    while let Some((position, after)) = (0..open.len()).find_map(|at| Some((at, replay(&open, at, &values)?)))
    {
        open.remove(position);
        values = after;
    }
    println!("seed {seed}: {committed} commits, {} without a place in a serial order", open.len());
    open.is_empty()
}

#[test]
fn transactions_on_single_columns_are_serializable() {
    for seed in sim::seeds::asked(1) {
        assert!(is_serializable(seed, None), "seed {seed}");
    }
}

#[test]
#[ignore = "make test-all ONLY=planted-faults"]
fn finds_a_refresh_that_omits_a_used_column() {
    fn omit_column(refresh: &mut kv::request::Refresh) {
        if let Some(columns) = &mut refresh.columns {
            columns.ids.pop();
        }
    }
    let planted: WrapSender = |sender| Arc::new(EditRefreshes(sender, omit_column));
    assert!((1..=5).any(|seed| !is_serializable(seed, Some(planted))));
}
