//! Adds to hot counters by updates that the leaseholder computes, and checks that each addition counts exactly once.
//!
//! Some additions are interrupted, some lock the row as a transaction block does, and readers run beside them. Every value that
//! anybody has seen must fit one order of timestamps, and must not be older than a value that was acknowledged before.

use crate::{
    client::{before_commit, cell_key},
    tally::Tally,
};
use futures::future::join_all;
use kv::{Bytes, Key, Timestamp, request::WaitPolicy, update::Update};
use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng};
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::{Duration, sleep, timeout};
use txn::{Db, Returns, Transaction, TxnError, TxnOptions, Updated};
use workload::ClientError;

const TABLES: [&str; 3] = ["register", "register_hidden", "register_global"];
const ROW: i64 = 5;
/// A client runs up to so many operations at once, so that updates share commands.
const BURST_MAX: usize = 6;
/// An operation that takes longer has an unknown outcome.
const ANSWER_WAIT: Duration = Duration::from_secs(30);

pub const IN_CELL: &str = "additions in a cell";
pub const CANCELLED: &str = "additions that were cancelled";

#[derive(Clone, Copy)]
enum Operation {
    Read,
    AddUnderLock,
    AddInCell { interrupted_after: Duration },
}

#[derive(Default)]
struct Counter {
    /// The number of additions that have begun and have not certainly failed.
    possible: i64,
    /// The results of the acknowledged additions.
    sums: BTreeSet<i64>,
    seen: BTreeMap<Timestamp, i64>,
}

impl Counter {
    fn newest_sum(&self) -> i64 {
        self.sums.last().copied().unwrap_or(0)
    }

    fn observe(&mut self, at: Timestamp, value: i64, least: i64) -> Result<(), String> {
        if value > self.possible {
            return Err(format!("a counter is {value} after only {} additions", self.possible));
        }
        if value < least {
            return Err(format!("a counter is {value}, and must be at least {least}"));
        }
        let (before, after) = (self.seen.range(..=at).next_back(), self.seen.range(at..).next());
        if before.is_some_and(|(_, old)| *old > value) || after.is_some_and(|(_, new)| *new < value) {
            return Err(format!("a counter is {value} at {at}, between {before:?} and {after:?}"));
        }
        self.seen.insert(at, value);
        Ok(())
    }
}

#[derive(Default)]
pub struct Additions([Mutex<Counter>; TABLES.len()]);

/// The key of any counter.
pub fn draw_key(rng: &mut StdRng) -> Key {
    cell_key(TABLES[rng.random_range(0..TABLES.len())], ROW)
}

impl Additions {
    /// Runs several operations on one counter at once.
    ///
    /// # Errors
    /// The anomaly.
    pub async fn step(&self, db: &Db, rng: &mut StdRng, tally: &Tally) -> Result<(), String> {
        let (table, burst) = (rng.random_range(0..TABLES.len()), rng.random_range(1..=BURST_MAX));
        let draw = |_| match rng.random_range(0..16) {
            0..3 => Operation::Read,
            3 => Operation::AddUnderLock,
            4 => Operation::AddInCell { interrupted_after: Duration::from_millis(rng.random_range(0..20)) },
            _ => Operation::AddInCell { interrupted_after: 2 * ANSWER_WAIT },
        };
        let runs: Vec<_> =
            (0..burst).map(draw).map(|operation| self.run(db, table, operation, tally)).collect();
        join_all(runs).await.into_iter().collect()
    }

    async fn run(&self, db: &Db, table: usize, operation: Operation, tally: &Tally) -> Result<(), String> {
        let (counter, added) = (&self.0[table], i64::from(!matches!(operation, Operation::Read)));
        let least = counter.lock().newest_sum() + added;
        counter.lock().possible += added;

        let (txn, key) = (db.begin(TxnOptions::default()), cell_key(TABLES[table], ROW));
        let outcome = timeout(ANSWER_WAIT, perform(&txn, key, operation, tally)).await;
        let mut counter = counter.lock();
        match outcome {
            Ok(Ok((_, sum))) if added == 1 && counter.sums.contains(&sum) => {
                return Err(format!("two additions have returned {sum}"));
            }
            Ok(Ok((at, value))) => {
                counter.observe(at, value, least)?;
                counter.sums.extend((added == 1).then_some(value));
            }
            Ok(Err(TxnError::Ambiguous { .. })) | Err(_) => {}
            Ok(Err(error)) => {
                if matches!(error, TxnError::Cancelled) {
                    tally.count(CANCELLED);
                }
                counter.possible -= added;
            }
        }
        Ok(())
    }

    /// Checks the final values. The inner error is the anomaly.
    ///
    /// # Errors
    /// A counter could not be read.
    pub async fn judge(&self, db: &Db) -> Result<Result<(), String>, ClientError> {
        let mut verdict = Ok(());
        for (table, counter) in TABLES.iter().zip(&self.0) {
            let txn = db.begin(TxnOptions::default());
            let value = number(txn.get(cell_key(table, ROW)).await.map_err(|e| before_commit(&e))?);
            let least = counter.lock().newest_sum();
            verdict = verdict.and(counter.lock().observe(txn.read_ts(), value, least));
        }
        Ok(verdict)
    }
}

/// Returns the transaction's timestamp, and the counter's value at that time.
async fn perform(
    txn: &Transaction,
    key: Key,
    operation: Operation,
    tally: &Tally,
) -> Result<(Timestamp, i64), TxnError> {
    if let Operation::AddInCell { interrupted_after } = operation {
        let update = Update {
            key: key.clone(),
            code: Bytes::new(),
            arguments: encoded(1),
            if_absent: Some(encoded(1)),
            ..Default::default()
        };
        if let Updated::Committed(row) =
            txn.commit_update(update, Returns::Row, sleep(interrupted_after)).await?
        {
            tally.count(IN_CELL);
            return Ok((txn.commit_ts().expect("the update has committed"), number(row)));
        }
    }

    let value = if matches!(operation, Operation::Read) {
        number(txn.get(key).await?)
    } else {
        let sum = number(txn.get_for_update(key.clone(), WaitPolicy::Block).await?.value) + 1;
        txn.put(key, encoded(sum)).await?;
        sum
    };
    Ok((txn.commit().await?.commit_ts, value))
}

fn encoded(number: i64) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

fn number(row: Option<Bytes>) -> i64 {
    row.and_then(|row| row[..].try_into().ok()).map_or(0, i64::from_be_bytes)
}
