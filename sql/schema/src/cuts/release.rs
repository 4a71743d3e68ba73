//! Lets cuts by hand be merged away. The placement driver does that once both sides are small and cold.

use super::send::{SPLIT_MS, domicile_of};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use kv::request::LookupRange;
use kv::reshape::{Order, Release, Reshape};
use kv::{Key, RangeDescriptor, Reply, Request, Span, Timestamp, key, outline};
use prost::Message;
use std::collections::BTreeSet;
use tables::error::SqlResult;
use txn::{Db, ScanOptions, TxnError};

const RELEASES_AT_ONCE: usize = 8;

/// Releases the cuts at these keys. Where no range begins, nothing happens. The cluster must be of release 0.9.
///
/// # Errors
/// A range does not answer. Some of the cuts may have been released.
pub fn release(db: &Db, keys: Vec<Key>) -> BoxFuture<'_, SqlResult<()>> {
    let order = |key: Key| (key.clone(), Release { within: Span::point(key), bytes_min: 0 });
    send(db, keys.into_iter().map(order).collect())
}

/// Releases the cuts within a span that have at least `bytes_min`. It works from outside a domicile that hides its keys, too.
///
/// # Errors
/// As `release`.
pub async fn release_within(db: &Db, within: &Span, bytes_min: usize) -> SqlResult<()> {
    let release = Release { within: within.clone(), bytes_min: bytes_min as u32 };
    let mut orders = Vec::new();
    for range in ranges_in(db, within).await? {
        let may_be_covered = release.covers(&range.span.start) || outline::named(&range.span.start).is_some();
        if may_be_covered && range.kept_until() != Some(Timestamp::ZERO) {
            orders.push((range.span.start, release.clone()));
        }
    }
    send(db, orders).await
}

/// The split points without an expiration inside the index with this prefix. A domicile that hides its keys shows none.
///
/// # Errors
/// The domicile does not answer.
pub async fn permanent_split_points(db: &Db, prefix: &[u8]) -> SqlResult<BTreeSet<Key>> {
    let ranges = ranges_in(db, &Span::prefix(prefix)).await?;
    let starts =
        ranges.into_iter().filter(|range| range.kept_until().is_none()).map(|range| range.span.start);
    Ok(starts.filter(|key| key.len() > prefix.len() && key.starts_with(prefix)).collect())
}

/// The ranges that end within a span or with it, and the one that holds its end.
async fn ranges_in(db: &Db, span: &Span) -> SqlResult<Vec<RangeDescriptor>> {
    let domicile = domicile_of(&span.start)?;
    let ends = Span::new(key::meta(domicile, &span.start), key::next(&key::meta(domicile, &span.end)));
    let rows = db.scan(ends, ScanOptions::default()).await?.rows;
    let mut ranges: Vec<_> =
        rows.into_iter().filter_map(|row| RangeDescriptor::decode(row.value).ok()).collect();

    let last = Request::LookupRange(LookupRange { key: span.end.clone(), ranges_max: 1 });
    let reply = db.send(vec![last], SPLIT_MS).await.map_err(TxnError::from)?;
    if let Some(Reply::LookupRange(found)) = reply.replies.into_iter().next().and_then(|reply| reply.reply) {
        ranges.extend(found.ranges);
    }
    Ok(ranges)
}

fn send(db: &Db, orders: Vec<(Key, Release)>) -> BoxFuture<'_, SqlResult<()>> {
    Box::pin(async move {
        let sends: Vec<_> = orders.into_iter().map(|(key, release)| release_at(db, key, release)).collect();
        stream::iter(sends).buffer_unordered(RELEASES_AT_ONCE).try_collect::<()>().await?;
        Ok(())
    })
}

async fn release_at(db: &Db, key: Key, release: Release) -> Result<(), TxnError> {
    db.send(vec![Request::Reshape(Reshape::new(key, Order::Release(release)))], SPLIT_MS).await?;
    Ok(())
}
