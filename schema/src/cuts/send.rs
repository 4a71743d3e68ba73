//! Asks ranges to split, and reads where they begin.

use futures::{StreamExt, TryStreamExt, stream};
use kv::request::AdminSplit;
use kv::{Key, RangeDescriptor, Request, Span, key};
use prost::Message;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult};
use txn::{Db, ScanOptions, TxnError};

/// How long one range may take to split.
const SPLIT_MS: u64 = 30_000;
const SPLITS_AT_ONCE: usize = 8;

/// Makes a range begin at each key. Where one does already, nothing happens.
///
/// # Errors
/// A range does not answer. Some of the cuts may have been made.
pub async fn split(db: &Db, keys: &BTreeSet<Key>) -> SqlResult<()> {
    // Each round halves the pieces of the one before, so its requests go to different ranges.
    for round in (0..usize::BITS - keys.len().leading_zeros()).rev() {
        let due = (1usize..).zip(keys).filter(|(number, _)| number.trailing_zeros() == round);
        let sends: Vec<_> = due.map(|(_, key)| split_at(db, key.clone())).collect();
        stream::iter(sends).buffer_unordered(SPLITS_AT_ONCE).try_collect::<()>().await?;
    }
    Ok(())
}

async fn split_at(db: &Db, key: Key) -> Result<(), TxnError> {
    db.send(vec![Request::AdminSplit(AdminSplit { key })], SPLIT_MS).await?;
    Ok(())
}

/// The keys with this prefix at which ranges begin. The newest may be missing, and a domicile that hides its keys shows none.
///
/// # Errors
/// The domicile does not answer.
pub async fn boundaries(db: &Db, prefix: &[u8]) -> SqlResult<Vec<Key>> {
    let domicile = key::domicile_of(prefix).map_err(|error| SqlError::internal(error.to_string()))?;
    let rows = Span::new(key::meta(domicile, prefix), key::meta(domicile, &key::prefix_end(prefix)));
    let page = db.scan(rows, ScanOptions::default()).await?;

    let ranges = page.rows.into_iter().filter_map(|row| RangeDescriptor::decode(row.value).ok());
    Ok(ranges.map(|range| range.span.end).filter(|end| end.starts_with(prefix)).collect())
}
