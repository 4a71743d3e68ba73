//! Reads that prefetch a row, as an index lookup does.
//!
//! The workloads have no indexes. Any row of the same table serves as the entry, and the key mapping is simply the key of the row.

use kv::{Bytes, Key, reply::Row};
use txn::{Transaction, TxnError, Values};

/// The `kv::prefetch::RowKeys` of the simulated cells.
pub fn row_keys(key_mapping: &[u8], entries: &[Row]) -> Option<Vec<Key>> {
    entries.first().map(|_| vec![Key::copy_from_slice(key_mapping)])
}

/// Reads `entry`, and prefetches `row` if the entry exists.
///
/// # Errors
/// As `Transaction::get`.
pub async fn get_entry(txn: &Transaction, entry: Key, row: Key) -> Result<Option<Bytes>, TxnError> {
    let mut replies = txn.read_many(&[entry], Values::All.prefetching(row, Values::All), None).await?;
    Ok(replies.pop().and_then(|reply| reply.value))
}
