//! SKIP LOCKED over rows that the router has to choose first: by a filter, by a secondary index, or from several regions.
//!
//! ```text
//! search   a read without locks that passes intents, and that the commit need not prove
//! lock     the ranges get many candidates, and lock the first ones that are free and unchanged
//! ```
//! A row that has changed since the search was locked while the statement ran. A worker that asked for one row after the other
//! would only ever meet rows that nearer workers have finished.

use super::entries::Entry;
use crate::error::SqlResult;
use kv::{Key, Span, Timestamp, mvcc::LockStrength, request::WaitPolicy};
use planner::plan::RowLock;
use txn::{ScanOptions, Transaction, TxnError, Values};

/// Candidates of the first request beyond those that are wanted. Each further request names four times as many.
const SPARE_FIRST: usize = 16;
const SPARE_MAX: usize = 1_024;

/// One scan with SKIP LOCKED.
pub struct Search {
    strength: LockStrength,
    begun_at: Timestamp,
    spare: usize,
}

impl Search {
    /// Moves the transaction to the present. `None`: the scan must lock row by row, because it does not skip every writer's rows
    /// or because its transaction cannot move.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub async fn begin(txn: &Transaction, lock: RowLock) -> SqlResult<Option<Search>> {
        if !lock.skips_writers() {
            return Ok(None);
        }
        match txn.refresh("SKIP LOCKED reads the present").await {
            Ok(()) => {
                Ok(Some(Search { strength: lock.strength, begun_at: txn.read_ts(), spare: SPARE_FIRST }))
            }
            Err(TxnError::Restart { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Whether a row may have changed between the search and its lock. At one timestamp it cannot: the search has pushed its writers.
    pub fn may_be_stale(&self, txn: &Transaction) -> bool {
        txn.read_ts() != self.begun_at
    }

    /// Locks and reads up to `wanted` rows from the front of `candidates`, and takes those off that were looked at.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub async fn lock_next(
        &mut self,
        txn: &Transaction,
        candidates: &mut Vec<Key>,
        wanted: u64,
        values: &Values,
    ) -> SqlResult<Vec<Entry>> {
        let count = usize::try_from(wanted).unwrap_or(usize::MAX).saturating_add(self.spare);
        self.spare = (self.spare * 4).min(SPARE_MAX);
        let spans: Vec<Span> = candidates.iter().take(count).cloned().map(Span::point).collect();
        let options = ScanOptions {
            lock: self.strength,
            wait: WaitPolicy::Skip,
            skips_newer: true,
            keys_max: if wanted < spans.len() as u64 { wanted } else { 0 },
            values: values.clone(),
            ..ScanOptions::default()
        };

        let pages = txn.scan_many(&spans, options).await?;
        candidates.drain(..pages.iter().take_while(|page| page.resume.is_none()).count());
        Ok(pages.into_iter().flat_map(|page| page.rows).map(|row| (row.key, row.value)).collect())
    }
}
