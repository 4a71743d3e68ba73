//! Rows that are written one after the other into each domicile, and the check that the acknowledged ones are there.

use super::text;
use kv::{
    DomicileId, Key, Timestamp,
    key::{TableId, index_prefix, index_span},
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use txn::{Db, ScanOptions, TxnOptions};

const TABLE: TableId = 200;
const WRITE_EVERY: Duration = Duration::from_millis(400);

#[derive(Default)]
pub struct Rows {
    /// The acknowledged rows of each domicile, each with a time after its commit.
    written: Mutex<BTreeMap<DomicileId, Vec<(Key, Timestamp)>>>,
    refusal: Mutex<Option<String>>,
}

pub fn key(domicile: DomicileId, number: u64) -> Key {
    let mut key = index_prefix(domicile, TABLE, 1);
    key.extend(number.to_be_bytes());
    key.into()
}

impl Rows {
    /// Keys grow, so the range with the first rows becomes idle after a split.
    pub async fn keep_writing(self: Arc<Self>, db: Db, domicile: DomicileId) {
        for number in 0.. {
            let write = |txn: txn::Transaction| async move { txn.put(key(domicile, number), vec![1]).await };
            match db.run(TxnOptions::default(), write).await.map_err(text) {
                Ok(()) => {
                    let row = (key(domicile, number), db.clock().now().to_timestamp());
                    self.written.lock().entry(domicile).or_default().push(row);
                }
                Err(why) if kv_client::route::names_missing_region(&why) => *self.refusal.lock() = Some(why),
                Err(_) => {}
            }
            tokio::time::sleep(WRITE_EVERY).await;
        }
    }

    /// Takes the last error of a writer that called a region missing.
    pub fn take_refusal(&self) -> Option<String> {
        self.refusal.lock().take()
    }

    pub fn acknowledged(&self, domicile: DomicileId) -> usize {
        self.written.lock().get(&domicile).map_or(0, Vec::len)
    }

    pub async fn check_present(&self, db: &Db, domicile: DomicileId) -> Result<(), String> {
        self.check(db, domicile, None).await
    }

    pub async fn check_past(&self, db: &Db, domicile: DomicileId, at: Timestamp) -> Result<(), String> {
        self.check(db, domicile, Some(at)).await
    }

    async fn check(&self, db: &Db, domicile: DomicileId, as_of: Option<Timestamp>) -> Result<(), String> {
        let mut expected = self.written.lock().get(&domicile).cloned().unwrap_or_default();
        expected.retain(|(_, written)| as_of.is_none_or(|at| *written <= at));

        let txn = db.begin(TxnOptions { start: as_of, follower_read: as_of.is_some(), ..Default::default() });
        let page = txn.scan(index_span(domicile, TABLE, 1), ScanOptions::default()).await.map_err(text)?;
        let found: BTreeSet<Key> = page.rows.into_iter().map(|row| row.key).collect();

        let missing = expected.iter().filter(|(key, _)| !found.contains(key)).count();
        if missing > 0 || expected.is_empty() {
            return Err(format!(
                "{missing} of {} acknowledged rows of {domicile} are missing",
                expected.len()
            ));
        }
        Ok(())
    }
}
