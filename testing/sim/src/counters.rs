//! Draws from the counters of sequences, and checks that no value comes twice or out of order.
//!
//! A value is out of order if it is not above all that were acknowledged before it was asked for. Some clients increment the
//! stored counter, as routers of 0.8 do.

use crate::{
    client::{SimClient, cell_key},
    tally::Tally,
};
use kv::{Bytes, Key, draw::Series};
use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng};
use std::{collections::BTreeSet, ops::Range, time::Duration};
use txn::{Counter, Db, TxnError};

/// The table and the row of each counter. Two are neighbours, so that a split can part them.
const COUNTERS: [(&str, i64); 3] = [("register", 3), ("register", 4), ("register_hidden", 3)];
/// Draws of one turn at most. So many make a leaseholder store values ahead.
const DRAWS_MAX: u32 = 40;
/// How long a client waits for one answer.
const ANSWER_WAIT: Duration = Duration::from_secs(8);

/// The values that clients have used, by counter.
#[derive(Default)]
pub struct Counters([Mutex<BTreeSet<i64>>; COUNTERS.len()]);

/// The key of any counter.
pub fn draw_key(rng: &mut StdRng) -> Key {
    key_of(rng.random_range(0..COUNTERS.len()))
}

fn key_of(number: usize) -> Key {
    let (table, row) = COUNTERS[number];
    cell_key(table, row)
}

impl Counters {
    /// Draws from one counter several times, and then looks where it stands.
    ///
    /// # Errors
    /// What was wrong.
    pub async fn step(&self, client: &SimClient, rng: &mut StdRng, tally: &Tally) -> Result<(), String> {
        let (db, number) = (&client.process.db, rng.random_range(0..COUNTERS.len()));
        let (key, used) = (key_of(number), &self.0[number]);
        let newest = || used.lock().last().copied().unwrap_or(0);
        db.allow_draws();

        for _ in 0..rng.random_range(1..=DRAWS_MAX) {
            let before = newest();
            let Ok(Ok(values)) = tokio::time::timeout(ANSWER_WAIT, draw(db, &key, rng, tally)).await else {
                return Ok(());
            };
            for value in values {
                if !used.lock().insert(value) {
                    return Err(format!("counter {number} has given {value} twice"));
                }
                if value <= before {
                    return Err(format!("counter {number} has given {value} after {before}"));
                }
            }
        }

        let before = newest();
        let Ok(Ok((stored, exact))) = tokio::time::timeout(ANSWER_WAIT, look(db, &key, rng)).await else {
            return Ok(());
        };
        if stored > exact {
            tally.count("counters that are stored ahead");
        }
        if exact < before {
            return Err(format!("counter {number} has given {before} and stands at {exact}"));
        }
        Ok(())
    }
}

/// Takes values, and returns those that it has not given back.
async fn draw(db: &Db, key: &Key, rng: &mut StdRng, tally: &Tally) -> Result<Range<i64>, TxnError> {
    let count: u32 = if rng.random_ratio(1, 4) { rng.random_range(2..10) } else { 1 };
    if rng.random_ratio(1, 200) {
        let last = db.increment(key.clone(), count.into()).await?;
        tally.count("increments of counters");
        return Ok(last + 1 - i64::from(count)..last + 1);
    }

    let series = Series { first: 1, increment: 1, min: 1, max: i64::MAX, cycles: false };
    let taken = db.draw(Counter { key: key.clone(), series, ahead_max: 256 }, count).await?;
    let (first, unused) = (taken.values.first, rng.random_range(0..count));
    if unused > 0 {
        db.give_back(taken, unused).await?;
        tally.count("values that were given back");
    }
    Ok(first..first + i64::from(count - unused))
}

/// The stored value of a counter, and then its exact one.
async fn look(db: &Db, key: &Key, rng: &mut StdRng) -> Result<(i64, i64), TxnError> {
    let number =
        |row: Option<Bytes>| row.and_then(|row| row[..].try_into().ok()).map_or(0, i64::from_be_bytes);
    let stored = db.get(key.clone()).await?;
    let exact = if rng.random_ratio(1, 8) { db.settle_counter(key.clone()) } else { db.counter(key.clone()) };
    Ok((number(stored), number(exact.await?)))
}
