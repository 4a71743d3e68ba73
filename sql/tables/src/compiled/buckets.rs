//! Keys and spans of an index with buckets. They are formed as if it had none, and then put into the buckets where they can lie.
//!
//! Unordered reads visit the buckets one after the other.

use crate::error::{SqlError, SqlResult, SqlState};
use catalog::row::bucket::{Bucketing, bucket_at, key_in_bucket, span_in_bucket};
use kv::{Key, Span};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// Spans of one scan at most, over all buckets. With 16 buckets, that allows all lists that a plain index takes.
pub const SPANS_MAX: usize = 1_600_000;

/// Puts what one span of a plan has come to into buckets. Each has one value in so many `fixed` columns.
///
/// # Errors
/// 54000.
pub fn place(bucketing: &Bucketing, fixed: usize, keys: &mut [Key], spans: &mut Vec<Span>) -> SqlResult<()> {
    if fixed >= bucketing.hashed() {
        for key in keys {
            *key = key_in_bucket(key, bucketing.of(key)?);
        }
        for span in spans {
            *span = span_in_bucket(span, bucketing.of(&span.start)?);
        }
        return Ok(());
    }

    let (count, buckets) = (spans.len(), bucketing.count());
    if count * usize::from(buckets) > SPANS_MAX {
        let text =
            format!("the condition names {count} spans in each of {buckets} buckets, more than {SPANS_MAX}");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
            .with_hint("Shorten its lists, or give all hashed columns."));
    }

    let bytes: usize = spans.iter().map(|span| size_of::<Span>() + span.start.len() + span.end.len()).sum();
    datum::budget::reserve(bytes * usize::from(buckets))?;
    let in_each = (0..buckets).flat_map(|bucket| spans.iter().map(move |span| span_in_bucket(span, bucket)));
    *spans = in_each.collect();
    Ok(())
}

/// Leaves of placed keys and spans what lies in some of the buckets.
pub fn keep(wanted: &Range<u16>, keys: &mut Vec<Key>, spans: &mut Vec<Span>) {
    keys.retain(|key| bucket_at(key).is_some_and(|bucket| wanted.contains(&bucket)));
    for span in std::mem::take(spans) {
        match bucket_at(&span.start) {
            Some(bucket) if wanted.contains(&bucket) => spans.push(span),
            Some(_) => {}
            None => spans.extend(wanted.clone().map(|bucket| span_in_bucket(&span, bucket))),
        }
    }
}

/// Whether the order of their keys is not that of their columns.
pub fn are_several(spans: &[Span]) -> bool {
    let first = spans.first().and_then(|span| bucket_at(&span.start));
    spans.iter().any(|span| first.is_none() || bucket_at(&span.start) != first)
}

/// The spans of each bucket, in their order.
pub fn separate(bucketing: &Bucketing, spans: VecDeque<Span>) -> impl Iterator<Item = VecDeque<Span>> {
    let mut by_bucket: BTreeMap<u16, VecDeque<Span>> = BTreeMap::new();
    for span in spans {
        match bucket_at(&span.start) {
            Some(bucket) => by_bucket.entry(bucket).or_default().push_back(span),
            None => {
                by_bucket.extend((0..bucketing.count()).map(|n| (n, [span_in_bucket(&span, n)].into())));
            }
        }
    }
    by_bucket.into_values()
}
