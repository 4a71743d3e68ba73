//! Counts the keys of a small span, and estimates those of a big one from a bounded sample.
//!
//! Keys form a tree by their bytes. At a branching, small branches are counted. Of the big ones the first and the last are estimated,
//! because they are often partly filled, and the middle one stands for all others.
//!
//! Source: Knuth, Estimating the efficiency of backtrack programs (1975).

use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use kv::{Span, reply::Row, request::WaitPolicy};
use std::collections::BTreeSet;
use tables::SqlResult;
use txn::{Db, ScanOptions, Transaction, TxnOptions, Values};

/// Up to this number the answer is a count.
pub const COUNTED_MAX: u64 = 10_000;
/// The same for a branch that is sampled, and for any branch.
const SAMPLE_KEYS_MAX: u64 = 2_000;
const BRANCH_KEYS_MAX: u64 = 32;
const PAGE_BYTES_MAX: u64 = 1 << 20;
/// At which the rows of a sample are read.
const PLACES: u64 = 100;
const BRANCHES_AT_ONCE: usize = 16;
/// Paths from the root that are followed, and the branchings on each.
const PATHS_MAX: usize = 81;
const DEPTH_MAX: usize = 16;

/// The committed keys in `span`. It waits for nobody, and so leaves out the keys that open transactions have written.
///
/// # Errors
/// The span cannot be read.
pub async fn rows_in(db: &Db, span: Span) -> SqlResult<u64> {
    let reader = reader(db);
    match count(&reader, span.clone(), COUNTED_MAX).await? {
        Some(rows) => Ok(rows),
        None => Ok(estimate(&reader, span, PATHS_MAX, 0).await?.max(COUNTED_MAX + 1)),
    }
}

fn reader(db: &Db) -> Transaction {
    let start = Some(db.clock().now().to_timestamp());
    db.begin(TxnOptions { name: "estimate".to_owned(), start, ..Default::default() })
}

/// All rows of a small span. Of a big one, those at places that divide the way from its first key to its last evenly.
///
/// # Errors
/// The span cannot be read.
pub async fn sample_of(db: &Db, span: Span) -> SqlResult<Vec<Row>> {
    let reader = reader(db);
    let with_values = |keys_max, bytes_max| ScanOptions {
        keys_max,
        bytes_max,
        wait: WaitPolicy::Skip,
        ..Default::default()
    };
    let head = reader.scan(span.clone(), with_values(SAMPLE_KEYS_MAX, PAGE_BYTES_MAX)).await?;
    let Some(first) = head.rows.first().filter(|_| head.resume.is_some()).map(|row| row.key.clone()) else {
        return Ok(head.rows);
    };
    let last = reader.scan(span.clone(), ScanOptions { reverse: true, ..keys_only(1) }).await?.rows.pop();
    let starts = places_between(&first, &last.map_or_else(|| first.clone(), |row| row.key));

    let options = || with_values(SAMPLE_KEYS_MAX / PLACES, PAGE_BYTES_MAX / PLACES);
    let reads: Vec<_> =
        starts.into_iter().map(|start| reader.scan(Span::new(start, span.end.clone()), options())).collect();
    let pages: Vec<_> = stream::iter(reads).buffered(BRANCHES_AT_ONCE).try_collect().await?;
    let mut rows: Vec<Row> = pages.into_iter().flat_map(|page| page.rows).collect();
    rows.sort_by(|a, b| a.key.cmp(&b.key));
    rows.dedup_by(|a, b| a.key == b.key);
    Ok(rows)
}

/// It goes by the first two bytes in which the keys differ, so no place is longer than they are.
fn places_between(first: &[u8], last: &[u8]) -> BTreeSet<Vec<u8>> {
    let shared = first.iter().zip(last).take_while(|(a, b)| a == b).count();
    let width = (first.len().min(last.len()) - shared).min(2);
    let number = |key: &[u8]| {
        key[shared..shared + width].iter().fold(0, |sum: u64, byte| (sum << 8) | u64::from(*byte))
    };
    let (low, distance) = (number(first), number(last).saturating_sub(number(first)));
    let place =
        |n: u64| [&first[..shared], &(low + distance * n / PLACES).to_be_bytes()[8 - width..]].concat();
    (0..PLACES).map(place).collect()
}

fn keys_only(keys_max: u64) -> ScanOptions {
    ScanOptions {
        keys_max,
        bytes_max: PAGE_BYTES_MAX,
        values: Values::None,
        wait: WaitPolicy::Skip,
        ..Default::default()
    }
}

/// `None`: there are more than `limit`.
async fn count(reader: &Transaction, span: Span, limit: u64) -> SqlResult<Option<u64>> {
    let (mut unread, mut keys) = (Some(span), 0);
    while let Some(span) = unread.filter(|_| keys <= limit) {
        let page = reader.scan(span, keys_only(limit + 1 - keys)).await?;
        keys += page.rows.len() as u64;
        unread = page.resume;
    }
    Ok((keys <= limit).then_some(keys))
}

fn estimate(reader: &Transaction, span: Span, paths: usize, depth: usize) -> BoxFuture<'_, SqlResult<u64>> {
    Box::pin(async move {
        let counted = count(reader, span.clone(), SAMPLE_KEYS_MAX).await?;
        if counted.is_some() || depth == DEPTH_MAX {
            return Ok(counted.unwrap_or(SAMPLE_KEYS_MAX));
        }

        let branches = branches(reader, span).await?;
        let counts = stream::iter(branches.clone()).map(|branch| count(reader, branch, BRANCH_KEYS_MAX));
        let counts: Vec<Option<u64>> = counts.buffered(BRANCHES_AT_ONCE).try_collect().await?;
        let big: Vec<&Span> =
            branches.iter().zip(&counts).filter(|(_, n)| n.is_none()).map(|(b, _)| b).collect();

        let samples = samples(big.len(), paths);
        let mut keys: u64 = counts.iter().flatten().sum();
        for &(at, stands_for) in &samples {
            let of_one = estimate(reader, big[at].clone(), paths / samples.len(), depth + 1).await?;
            keys = keys.saturating_add(of_one.saturating_mul(stands_for as u64));
        }
        Ok(keys)
    })
}

/// Chooses at most `paths` of the branches, each with the number of branches that it stands for.
fn samples(branches: usize, paths: usize) -> Vec<(usize, usize)> {
    match branches {
        n if n <= paths.min(3) => (0..n).map(|at| (at, 1)).collect(),
        n if paths < 3 => vec![(n / 2, n)],
        n => vec![(0, 1), (n / 2, n - 2), (n - 1, 1)],
    }
}

/// A span for each value of the first byte in which the keys differ.
async fn branches(reader: &Transaction, span: Span) -> SqlResult<Vec<Span>> {
    let first = reader.scan(span.clone(), keys_only(1)).await?.rows.pop();
    let last = reader.scan(span, ScanOptions { reverse: true, ..keys_only(1) }).await?.rows.pop();
    let Some((first, last)) = first.zip(last) else { return Ok(Vec::new()) };

    let shared = first.key.iter().zip(last.key.iter()).take_while(|(a, b)| a == b).count();
    let [low, high] = [&first.key, &last.key].map(|key| key.get(shared).copied().unwrap_or(0));
    Ok((low..=high).map(|byte| Span::prefix(&[&first.key[..shared], &[byte]].concat())).collect())
}
