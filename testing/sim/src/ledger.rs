//! Entries that are written once in both domiciles by one transaction: an acknowledged one must be there whole at the end,
//! a refused one must not be there, and one of unknown fate must be there whole or not at all.

use crate::client::SimClient;
use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng};
use std::collections::BTreeMap;
use workload::ClientError;

/// The tables that each entry has rows in.
pub const TABLES: [&str; 2] = ["ledger", "ledger_hidden"];
/// Rows of one entry in one table.
const ROWS_MAX: i64 = 1 << 12;
/// Rows of a large entry in one table: more lock spans than a transaction remembers one by one.
const LARGE_ROWS: i64 = 800;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Written,
    Refused,
    Unknown,
}

/// What the writers were told.
#[derive(Default)]
pub struct Ledger {
    /// Number -> rows in each table, fate.
    entries: Mutex<BTreeMap<i64, (i64, Fate)>>,
}

impl Ledger {
    /// Writes entry `number`, which nobody else writes: mostly of one row in each table, now and then of many.
    ///
    /// # Errors
    /// A fatal error of the client, as text.
    pub async fn write(&self, client: &mut SimClient, rng: &mut StdRng, number: i64) -> Result<(), String> {
        let rows = match rng.random_range(0..60) {
            0 => LARGE_ROWS,
            1..8 => rng.random_range(2..40),
            _ => 1,
        };
        let fate = match Ledger::all(client, number, rows).await {
            Ok(()) => Fate::Written,
            Err(ClientError::Retry(_)) => Fate::Refused,
            Err(ClientError::Unknown(_)) => Fate::Unknown,
            Err(ClientError::Fatal(m)) => return Err(m),
        };
        self.entries.lock().insert(number, (rows, fate));
        Ok(())
    }
    async fn all(client: &mut SimClient, number: i64, rows: i64) -> Result<(), ClientError> {
        let mut txn = client.begin_bulk(rows > 40);
        for row in 0..rows {
            for table in TABLES {
                // Every other key: neighbours do not join to one span.
                txn.write(table, number * ROWS_MAX + 2 * row, number).await?;
            }
        }
        txn.commit().await
    }
    /// Entries acknowledged, refused, and of unknown fate.
    pub fn counts(&self) -> (usize, usize, usize) {
        let entries = self.entries.lock();
        let count = |fate| entries.values().filter(|(_, f)| *f == fate).count();
        (count(Fate::Written), count(Fate::Refused), count(Fate::Unknown))
    }
    /// Judges what is in the tables at the end.
    ///
    /// # Errors
    /// The first entry that is not as it was acknowledged.
    pub fn check(&self, found: &[Vec<(i64, i64)>; 2]) -> Result<(), String> {
        let counts = found.each_ref().map(|rows| {
            let mut counts: BTreeMap<i64, i64> = BTreeMap::new();
            for (key, number) in rows {
                // A row of another entry's key counts for none.
                *counts.entry(if key / ROWS_MAX == *number { *number } else { -1 }).or_default() += 1;
            }
            counts
        });
        for (number, (rows, fate)) in &*self.entries.lock() {
            let there = counts.each_ref().map(|c| c.get(number).copied().unwrap_or(0));
            let (whole, none) = (there == [*rows; 2], there == [0; 2]);
            let right = match fate {
                Fate::Written => whole,
                Fate::Refused => none,
                Fate::Unknown => whole || none,
            };
            if !right {
                return Err(format!(
                    "ledger entry {number} of {rows} rows was {fate:?}, and there are {there:?}"
                ));
            }
        }
        Ok(())
    }
}
