//! Cuts the ranges of a domicile around its tenants, and gives each the mark that it should have.
//!
//! The addressing rows only say where to look. Each step is decided by what the leaseholder says.

use super::spans::Marks;
use crate::cuts::split_until;
use futures::{StreamExt, TryStreamExt, stream};
use kv::request::{AdminWish, RangeInfo};
use kv::wishes::TenantWish;
use kv::{DomicileId, Key, RangeDescriptor, Reply, Request, Span, Timestamp, key};
use prost::Message;
use std::collections::BTreeSet;
use std::ops::Bound::Excluded;
use std::time::Duration;
use tables::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, sleep};
use txn::{Db, ScanOptions, TxnError};

/// How long a range may take for one request.
const ANSWER_MS: u64 = 30_000;
const RANGES_AT_ONCE: usize = 8;
/// A range takes no mark while its replicas change. It is waited for so long.
const REST_WAIT_MAX: Duration = Duration::from_secs(30);
/// How long the marks may take to show in the addressing rows.
const PUBLISHED_WAIT_MAX: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_millis(100);

enum Step<'a> {
    Cut(BTreeSet<Key>),
    Mark(Option<&'a TenantWish>),
}

pub struct Marker<'a> {
    db: &'a Db,
    wanted: &'a Marks,
    borders: BTreeSet<Key>,
}

impl<'a> Marker<'a> {
    pub fn new(db: &'a Db, wanted: &'a Marks) -> Marker<'a> {
        let borders = wanted.iter().flat_map(|(start, (end, _))| [start.clone(), end.clone()]).collect();
        Marker { db, wanted, borders }
    }

    /// Says whether there was anything to do.
    ///
    /// # Errors
    /// A range does not answer, or does not come to rest.
    pub async fn apply(&self, domicile: DomicileId) -> SqlResult<bool> {
        let due = self.due(domicile).await?;
        if due.is_empty() {
            return Ok(false);
        }
        let walks: Vec<_> = due.into_iter().map(|span| self.settle(span)).collect();
        stream::iter(walks).buffer_unordered(RANGES_AT_ONCE).try_collect::<()>().await?;

        // SHOW PLACEMENT should show them next.
        let begun = Instant::now();
        while begun.elapsed() < PUBLISHED_WAIT_MAX && !self.due(domicile).await?.is_empty() {
            sleep(LOOK_EVERY).await;
        }
        Ok(true)
    }

    async fn due(&self, domicile: DomicileId) -> SqlResult<Vec<Span>> {
        let ranges = published(self.db, domicile).await?;
        let mut due = gaps(ranges.iter().map(|range| &range.span).collect());
        due.extend(ranges.into_iter().filter(|range| self.step(range).is_some()).map(|range| range.span));
        Ok(due)
    }

    fn step(&self, range: &RangeDescriptor) -> Option<Step<'a>> {
        let Span { start, end } = &range.span;
        let inside: BTreeSet<Key> =
            self.borders.range::<Key, _>((Excluded(start), Excluded(end))).cloned().collect();
        if !inside.is_empty() {
            return Some(Step::Cut(inside));
        }

        let before = self.wanted.range::<Key, _>(..=start).next_back();
        let mark = before.filter(|(_, (until, _))| end <= until).map(|(_, (_, mark))| mark);
        (range.tenant() != mark).then_some(Step::Mark(mark))
    }

    /// Goes through the ranges of a span from left to right.
    async fn settle(&self, span: Span) -> SqlResult<()> {
        let (mut at, mut since) = (span.start, Instant::now());
        while at < span.end {
            let range = range_at(self.db, at.clone()).await?;
            match self.step(&range) {
                None => (at, since) = (range.span.end, Instant::now()),
                Some(_) if since.elapsed() > REST_WAIT_MAX => {
                    let text = format!(
                        "range {} has not come to rest within {} s",
                        range.id(),
                        REST_WAIT_MAX.as_secs()
                    );
                    return Err(SqlError::new(SqlState::OBJECT_IN_USE, text).with_hint(
                        "Its replicas are moving. Repeat the call, which completes what it has begun.",
                    ));
                }
                Some(_) if range.is_changing() => sleep(LOOK_EVERY).await,
                // The marks keep these cuts.
                Some(Step::Cut(keys)) => {
                    split_until(self.db, &keys, Some(Timestamp::ZERO)).await?;
                    since = Instant::now();
                }
                Some(Step::Mark(mark)) => {
                    let order = AdminWish { tenant: mark.cloned(), ..AdminWish::of(&range) };
                    if let Err(error) = self.db.send(vec![Request::AdminWish(order)], ANSWER_MS).await {
                        tracing::debug!(range = %range.id(), %error, "a range does not take a tenant's mark yet");
                        sleep(LOOK_EVERY).await;
                    }
                }
            }
        }
        Ok(())
    }
}

/// The spans between published ranges. After a split, the right half can replace the old addressing row before the left half has one.
fn gaps(mut spans: Vec<&Span>) -> Vec<Span> {
    spans.sort_by(|a, b| a.start.cmp(&b.start));
    let (mut gaps, mut covered_until) = (Vec::new(), None::<&Key>);
    for span in spans {
        if let Some(end) = covered_until.filter(|end| **end < span.start) {
            gaps.push(Span::new(end.clone(), span.start.clone()));
        }
        covered_until = covered_until.max(Some(&span.end));
    }
    gaps
}

/// The ranges of a domicile by its addressing rows. The caller must stand where their keys may be known.
pub async fn published(db: &Db, domicile: DomicileId) -> SqlResult<Vec<RangeDescriptor>> {
    let page = db.scan(key::index_span(domicile, key::TABLE_META, 1), ScanOptions::default()).await?;
    let ranges = page.rows.into_iter().filter_map(|row| RangeDescriptor::decode(row.value).ok());
    Ok(ranges.filter(|range| range.span.start < range.span.end).collect())
}

pub async fn range_at(db: &Db, key: Key) -> SqlResult<RangeDescriptor> {
    let reply = db
        .send(vec![Request::RangeInfo(RangeInfo { key: key.clone() })], ANSWER_MS)
        .await
        .map_err(TxnError::from)?;
    match reply.replies.into_iter().next().and_then(|reply| reply.reply) {
        Some(Reply::RangeInfo(info)) if info.range.contains(&key) => Ok(info.range),
        _ => Err(SqlError::internal("a range did not say what it is")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unpublished_range_is_a_gap_and_a_stale_row_is_none() {
        let spans = [Span::new("b", "c"), Span::new("a", "d"), Span::new("d", "e"), Span::new("g", "h")];
        assert_eq!(gaps(spans.iter().collect()), [Span::new("e", "g")]);
    }
}
