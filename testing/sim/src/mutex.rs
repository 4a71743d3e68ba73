//! Rows that never have a value, as mutexes under READ COMMITTED. Some holders have their locks stored later, and some delete the row.
//!
//! The holder reads the last ticket of its mutex, and adds the next under a key of its own. The tickets lie in another domicile, and
//! no commit proves that read, so only the lock keeps two transactions from drawing the same number.

use crate::{
    client::{SimClient, before_commit},
    cluster::{GLOBAL, HIDDEN, OPEN},
    tally::Tally,
    two_phase,
};
use kv::{DomicileId, Key, Span, Timestamp, key, request::WaitPolicy};
use rand::{RngExt, rngs::StdRng};
use std::time::Duration;
use tokio::time::sleep;
use txn::{Db, Isolation, ScanOptions, Transaction, TxnError, TxnOptions};
use workload::ClientError;

const ROWS: key::TableId = 160;
const TICKETS: key::TableId = 161;
const STATEMENT_TIMEOUT_MS: u64 = 8_000;
/// How long a holder thinks: mostly a moment, and sometimes longer than a new leaseholder waits for former locks.
const THINK_MS_MAX: [u64; 2] = [50, 2_500];

#[derive(Clone, Copy, Debug)]
pub struct Mutex {
    number: key::IndexId,
    row_in: DomicileId,
    tickets_in: DomicileId,
}

const MUTEXES: [Mutex; 3] = [
    Mutex { number: 1, row_in: OPEN, tickets_in: HIDDEN },
    Mutex { number: 2, row_in: HIDDEN, tickets_in: GLOBAL },
    Mutex { number: 3, row_in: OPEN, tickets_in: OPEN },
];

impl Mutex {
    pub fn draw(rng: &mut StdRng) -> Mutex {
        MUTEXES[rng.random_range(0..MUTEXES.len())]
    }

    pub fn row(self) -> Key {
        [&key::index_prefix(self.row_in, ROWS, self.number)[..], &[1]].concat().into()
    }

    fn tickets(self) -> Span {
        key::index_span(self.tickets_in, TICKETS, self.number)
    }

    /// Draws one ticket, unless something fails. `unique` is the transaction's alone.
    ///
    /// # Errors
    /// A broken promise that shows at once.
    pub async fn step(
        self,
        client: &mut SimClient,
        rng: &mut StdRng,
        unique: u64,
        tally: &Tally,
    ) -> Result<(), String> {
        let options = TxnOptions { statement_timeout_ms: STATEMENT_TIMEOUT_MS, ..Default::default() };
        let txn = client.process.db.begin(options).with_isolation(Isolation::ReadCommitted);
        txn.store_locks();
        if rng.random_ratio(1, 2) {
            txn.store_locks_later();
            txn.keep_short_locks_in_memory();
        }

        let drawn = self.add_ticket(&txn, rng, unique).await;
        let has_committed = match drawn {
            Err(error) => Err(error),
            Ok(()) if rng.random_ratio(1, 4) => Ok(two_phase::end(client, &txn, rng, tally).await?),
            Ok(()) if rng.random_ratio(1, 40) => {
                client.die();
                Ok(false)
            }
            Ok(()) => txn.commit().await.map(|_| true),
        };
        match has_committed.map_err(|error| before_commit(&error)) {
            Ok(true) => tally.count("tickets"),
            Err(ClientError::Fatal(text)) => return Err(text),
            Ok(false) | Err(_) => {}
        }
        Ok(())
    }

    async fn add_ticket(self, txn: &Transaction, rng: &mut StdRng, unique: u64) -> Result<(), TxnError> {
        // The release that follows the rollback must not take the second lock away.
        if rng.random_ratio(1, 4) {
            let savepoint = txn.savepoint();
            self.lock(txn).await?;
            txn.rollback_to(savepoint)?;
        }
        self.lock(txn).await?;

        txn.begin_statement();
        let last = ScanOptions { reverse: true, keys_max: 1, ..Default::default() };
        let page = txn.clone().at_snapshot(Timestamp::ZERO).scan(self.tickets(), last).await?;
        txn.fix_snapshot();
        let next = page.rows.first().map_or(0, |row| number_of(&row.key)) + 1;

        let think_ms_max = THINK_MS_MAX[usize::from(rng.random_ratio(1, 4))];
        sleep(Duration::from_millis(rng.random_range(0..think_ms_max))).await;
        txn.begin_statement();
        let ticket = [&self.tickets().start[..], &next.to_be_bytes(), &unique.to_be_bytes()].concat();
        if rng.random_ratio(1, 4) {
            txn.delete(self.row()).await?;
        }
        txn.put(ticket, Vec::new()).await
    }

    async fn lock(self, txn: &Transaction) -> Result<(), TxnError> {
        txn.begin_statement();
        txn.clone().at_snapshot(Timestamp::ZERO).get_for_update(self.row(), WaitPolicy::Block).await?;
        txn.fix_snapshot();
        Ok(())
    }
}

fn number_of(ticket: &[u8]) -> u64 {
    ticket[key::INDEX_PREFIX_LEN..][..8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Reads all tickets, and takes each mutex once more.
///
/// # Errors
/// `Fatal` names the broken promise; after another error, try again.
pub async fn judge(db: &Db) -> Result<(), ClientError> {
    for mutex in MUTEXES {
        let txn = db.begin(TxnOptions::default());
        txn.get_for_update(mutex.row(), WaitPolicy::Block).await.map_err(|e| before_commit(&e))?;
        let page = txn.scan(mutex.tickets(), ScanOptions::default()).await.map_err(|e| before_commit(&e))?;

        let numbers: Vec<u64> = page.rows.iter().map(|row| number_of(&row.key)).collect();
        if numbers.iter().zip(1..).any(|(number, wanted)| *number != wanted) {
            return Err(ClientError::Fatal(format!(
                "{mutex:?} had two holders at once: tickets {numbers:?}"
            )));
        }
    }
    Ok(())
}
