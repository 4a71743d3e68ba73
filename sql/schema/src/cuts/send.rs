//! Asks ranges to split, and reads where they begin.

use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use kv::request::RangeInfo;
use kv::{Key, RangeDescriptor, Reply, Request, Span, Timestamp, key};
use prost::Message;
use std::collections::BTreeSet;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use txn::{Db, ScanOptions, TxnError};

/// How long one range may take to split.
pub(super) const SPLIT_MS: u64 = 30_000;
const SPLITS_AT_ONCE: usize = 8;
/// How long new ranges may take to show in the addressing rows, and the time between two looks there.
const PUBLISHED_WAIT_MAX: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Makes a range begin at each key. No merge undoes that, also where one did already.
///
/// # Errors
/// A range does not answer. Some of the cuts may have been made.
pub fn split<'a>(db: &'a Db, keys: &'a BTreeSet<Key>) -> BoxFuture<'a, SqlResult<()>> {
    split_until(db, keys, None)
}

/// As `split`, with cuts that are kept as `Request::cut` says.
///
/// # Errors
/// As `split`.
pub fn split_until<'a>(
    db: &'a Db,
    keys: &'a BTreeSet<Key>,
    kept_until: Option<Timestamp>,
) -> BoxFuture<'a, SqlResult<()>> {
    Box::pin(async move {
        if keys.is_empty() {
            return Ok(());
        }

        // Each round halves the pieces of the one before, so its requests go to different ranges.
        for round in (0..usize::BITS - keys.len().leading_zeros()).rev() {
            let due = (1usize..).zip(keys).filter(|(number, _)| number.trailing_zeros() == round);
            let sends: Vec<_> = due.map(|(_, key)| split_at(db, key.clone(), kept_until)).collect();
            stream::iter(sends).buffer_unordered(SPLITS_AT_ONCE).try_collect::<()>().await?;
        }

        // SHOW RANGES should show them next. They are cut, whatever comes of this wait.
        let published = async {
            for key in keys {
                while let Ok(false) = is_published(db, key).await {
                    tokio::time::sleep(LOOK_EVERY).await;
                }
            }
        };
        let _ = tokio::time::timeout(PUBLISHED_WAIT_MAX, published).await;
        Ok(())
    })
}

/// The descriptor of the range that holds a key, from that range itself.
///
/// # Errors
/// The range does not answer.
pub async fn range_at(db: &Db, key: &Key) -> SqlResult<RangeDescriptor> {
    let request = Request::RangeInfo(RangeInfo { key: key.clone() });
    let answer = db.send(vec![request], SPLIT_MS).await.map_err(TxnError::from)?;
    match answer.replies.into_iter().next().and_then(|reply| reply.reply) {
        Some(Reply::RangeInfo(info)) => Ok(info.range),
        _ => Err(SqlError::internal("a range did not say what it is")),
    }
}

/// Whether the addressing rows have both ranges that meet at a key. It compares ids, which outlines have too.
async fn is_published(db: &Db, key: &Key) -> SqlResult<bool> {
    let domicile = domicile_of(key)?;
    let range = range_at(db, key).await?;

    let next = db
        .scan(key::meta_lookup_span(domicile, key), ScanOptions { keys_max: 1, ..Default::default() })
        .await?;
    let right = next.rows.into_iter().find_map(|row| RangeDescriptor::decode(row.value).ok());
    Ok(right.is_some_and(|right| right.id() == range.id())
        && db.get(key::meta(domicile, key)).await?.is_some())
}

pub(super) fn domicile_of(key: &[u8]) -> SqlResult<kv::DomicileId> {
    key::domicile_of(key).map_err(|error| SqlError::internal(error.to_string()))
}

async fn split_at(db: &Db, key: Key, kept_until: Option<Timestamp>) -> Result<(), TxnError> {
    db.send(vec![Request::cut(key, kept_until)], SPLIT_MS).await?;
    Ok(())
}

/// The keys with this prefix at which ranges begin. The newest may be missing, and a domicile that hides its keys shows none.
///
/// # Errors
/// The domicile does not answer.
pub async fn boundaries(db: &Db, prefix: &[u8]) -> SqlResult<Vec<Key>> {
    let domicile = domicile_of(prefix)?;
    let rows = Span::new(key::meta(domicile, prefix), key::meta(domicile, &key::prefix_end(prefix)));
    let page = db.scan(rows, ScanOptions::default()).await?;

    let ranges = page.rows.into_iter().filter_map(|row| RangeDescriptor::decode(row.value).ok());
    Ok(ranges.map(|range| range.span.end).filter(|end| end.starts_with(prefix)).collect())
}
