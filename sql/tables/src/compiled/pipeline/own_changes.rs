//! Leaves out of a locking query the rows that its own transaction has changed since the query began, as PostgreSQL does.
//!
//! Routines, writes in WITH and the statements between two FETCHes change rows of which the query still reads the old versions.
//! Every update stores a stamp, so such a row has another stamp, or is absent, once the later writes are included.

use crate::compiled::entries::{Entry, get};
use crate::compiled::row_versions::row_stamp;
use crate::error::SqlResult;
use catalog::row::{IndexCodec, XMIN_STAMP_ID};
use datum::functions::xmin::are_of_one_transaction;
use kv::Key;
use kv::request::ColumnIds;
use planner::plan::RowLock;
use std::collections::{HashMap, HashSet};
use txn::{Transaction, Values};

/// Takes entries of the index `primary` that `txn` has just locked with `lock`.
pub(super) async fn without_own_changes(
    txn: &Transaction,
    primary: &IndexCodec,
    lock: RowLock,
    mut rows: Vec<Entry>,
) -> SqlResult<Vec<Entry>> {
    // A write has its own rules for a row that it meets again.
    if !lock.is_of_write && lock != RowLock::SEARCH && !rows.is_empty() && txn.has_later_writes() {
        let keys = rows.iter().map(|(key, _)| key.clone()).collect();
        let changed = Box::pin(changed_among(txn, primary, lock, keys)).await?;
        rows.retain(|(key, _)| !changed.contains(key));
    }
    Ok(rows)
}

async fn changed_among(
    txn: &Transaction,
    primary: &IndexCodec,
    lock: RowLock,
    mut keys: Vec<Key>,
) -> SqlResult<HashSet<Key>> {
    keys.sort_unstable();
    keys.dedup();
    let newest = stamps(&txn.with_own_writes(), primary, lock, keys.clone()).await?;

    // Under FOR KEY SHARE, other transactions may update a row too.
    let is_own = |stamp: i64| are_of_one_transaction(stamp, row_stamp(txn));
    keys.retain(|key| newest.get(key).is_none_or(|stamp| stamp.is_some_and(is_own)));

    let seen = stamps(txn, primary, lock, keys.clone()).await?;
    Ok(keys.into_iter().filter(|key| newest.get(key) != seen.get(key)).collect())
}

/// The stamps of the rows that exist. It locks them again, because a plain read may see an older version than a lock does.
async fn stamps(
    txn: &Transaction,
    primary: &IndexCodec,
    lock: RowLock,
    keys: Vec<Key>,
) -> SqlResult<HashMap<Key, Option<i64>>> {
    let values = Values::Columns(ColumnIds { ids: vec![XMIN_STAMP_ID] });
    let mut stamps = HashMap::new();
    for (key, value) in get(txn, keys, &values, Some(lock)).await? {
        stamps.insert(key, primary.stamp_of(&value)?);
    }
    Ok(stamps)
}
