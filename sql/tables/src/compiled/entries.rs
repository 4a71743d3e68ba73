//! Reads the entries of one index, page by page, wherever they lie.
//!
//! ```text
//! one part                    its keys or spans, in their order
//! several regions, keys       the nearest region first; what is not there is asked of all others together
//! keys that name the region   each of its own region, all together; as spans where the order matters
//! several regions, spans      a page of each region at once; merged by key where the order matters
//! the same, any few rows      a page of the nearest region first
//! several buckets, in order   as several regions
//! ```
//! The second rests on keys being unique over the regions: only complete keys of unique indexes come as keys.

use super::buckets;
use super::postings::Postings;
use super::span::{Sieve, Target};
use crate::error::SqlResult;
use catalog::row::IndexCodec;
use kv::key::INDEX_PREFIX_LEN;
use kv::large::UnusedColumns;
use kv::mvcc::LockStrength;
use kv::reply::GetReply;
use kv::request::ColumnIds;
use kv::{Bytes, Key, Span};
use planner::plan::RowLock;
use std::collections::VecDeque;
use std::sync::Arc;
use txn::{ScanOptions, Transaction, Values};

/// Rows of one page of a scan: the first is small, later ones grow to the second.
pub(super) const PAGE_ROWS_FIRST: u64 = 128;
pub(super) const PAGE_ROWS_MAX: u64 = 4_096;
/// Bytes of one page of a scan.
const PAGE_BYTES_MAX: u64 = 1 << 20;
/// After so many pages that have met newer rows, a statement that takes all rows locks the others ahead.
const OVERTAKEN_PAGES_MAX: u32 = 3;
/// Keys of one multi-get.
const GET_KEYS_MAX: usize = 512;
/// The size that a multi-get aims at, once the size of the rows is known. A range refuses twice as much.
const GET_BYTES: usize = 8 << 20;
/// Spans of one page: as many as it may have rows, within these bounds.
const PAGE_SPANS_MIN: u64 = 16;
const PAGE_SPANS_MAX: u64 = 512;

pub type Entry = (Key, Bytes);

/// What is left of one part.
#[derive(Default)]
struct Lane {
    region: String,
    keys: VecDeque<Key>,
    spans: VecDeque<Span>,
    /// Read, and not yet given out.
    entries: VecDeque<Entry>,
    sieve: Option<Arc<Sieve>>,
}

impl Lane {
    /// Reads the next page of its spans, of which it has some.
    async fn scan(&mut self, txn: &Transaction, options: ScanOptions) -> SqlResult<Vec<Entry>> {
        let is_plain = !options.reverse && options.lock == LockStrength::None;
        let count =
            if is_plain { options.keys_max.clamp(PAGE_SPANS_MIN, PAGE_SPANS_MAX) as usize } else { 1 };
        let pages = match count.min(self.spans.len()) {
            1 => vec![txn.scan(self.spans[0].clone(), options).await?],
            count => Box::pin(txn.scan_many(&self.spans.make_contiguous()[..count], options)).await?,
        };

        let mut entries = Vec::new();
        for page in pages {
            self.spans.pop_front();
            entries.extend(page.rows.into_iter().map(|row| (row.key, row.value)));
            if let Some(rest) = page.resume {
                self.spans.push_front(rest);
                break;
            }
        }
        if let Some(sieve) = &self.sieve {
            entries.retain(|(key, _)| sieve.admits(key));
        }
        Ok(entries)
    }
}

/// A read under way.
pub struct Entries {
    /// The nearest region first.
    lanes: Vec<Lane>,
    reverse: bool,
    ordered: bool,
    /// Where the bytes of a key begin by which lanes are merged.
    merged_from: usize,
    /// No key is in two regions, for it names its own, and nobody asks for an order.
    apart: bool,
    page_rows: u64,
    /// The most complete keys that one part had at the start.
    keys_len: usize,
    /// Keys that were taken from the lanes, but whose rows the last page had no room for.
    unread_keys: Vec<Key>,
    page_keys: PageKeys,
    guard: Option<Guard>,
    /// Some lie in another region than whoever asks.
    are_far: bool,
    carried: Option<UnusedColumns>,
    /// The next page of spans comes from the nearest region alone.
    near_first: bool,
    /// Pages that have moved the read timestamp; `None`: the reader may stop early.
    overtaken: Option<u32>,
    values: Values,
    /// Of an inverted index: what is searched in each part, whose span is all of it.
    postings: Option<Box<Postings>>,
}

/// Says whether entries of a region may be read here. Asked before each read there, for most reads find what they want nearby.
pub type Guard = Box<dyn Fn(&str) -> SqlResult<()> + Send + Sync>;

fn permit(guard: Option<&Guard>, lane: &Lane) -> SqlResult<()> {
    guard.map_or(Ok(()), |guard| guard(&lane.region))
}

/// How the next page is read.
#[derive(Clone, Copy)]
pub struct PageOptions {
    /// Entries that are of use at most.
    pub wanted: u64,
    /// Locks that may be taken while reading; with several regions, only that of a single remote row is.
    pub lock_keys: Option<RowLock>,
    pub lock_spans: Option<RowLock>,
}

impl PageOptions {
    /// Everything, without locks.
    pub fn all() -> PageOptions {
        PageOptions { wanted: u64::MAX, lock_keys: None, lock_spans: None }
    }
}

/// Entries, and whether they were read with their lock.
pub struct Page {
    pub entries: Vec<Entry>,
    pub locked: bool,
}

impl Entries {
    /// `targets`: one for each part of the index. `home`: the region of whoever asks.
    pub fn new(
        codec: &IndexCodec,
        targets: Vec<Target>,
        home: &str,
        reverse: bool,
        ordered: bool,
    ) -> Entries {
        let mut lanes = Vec::with_capacity(targets.len());
        for (part, Target { mut keys, mut spans, sieve }) in codec.parts().iter().zip(targets) {
            if keys.is_empty() && spans.is_empty() {
                continue;
            }
            if reverse {
                keys.reverse();
                spans.reverse();
            }
            let region = part.region.label().unwrap_or_default().to_owned();
            let sieve = sieve.map(Arc::new);
            let lane =
                Lane { region, keys: keys.into(), spans: spans.into(), entries: VecDeque::new(), sieve };
            let at = if part.region.label() == Some(home) { 0 } else { lanes.len() };
            lanes.insert(at, lane);
        }
        let names_region =
            codec.region().is_some_and(|at| codec.key_columns.iter().any(|k| k.position == at));
        let apart = names_region && !ordered;
        // Else keys are asked region by region, which needs the same ones of each.
        let is_same = |(a, b): (&Key, &Key)| a.get(INDEX_PREFIX_LEN..) == b.get(INDEX_PREFIX_LEN..);
        let have_same_keys =
            |l: &[Lane]| l[0].keys.len() == l[1].keys.len() && l[0].keys.iter().zip(&l[1].keys).all(is_same);
        let are_same = !names_region && lanes.windows(2).all(have_same_keys);
        if lanes.len() > 1 && !apart && !are_same {
            for lane in &mut lanes {
                let points = lane.keys.drain(..).map(|k| Span::new(k.clone(), kv::key::next(&k)));
                lane.spans.extend(points);
            }
        }
        let are_far = lanes.iter().any(|lane| !lane.region.is_empty() && lane.region != home);
        let (page_rows, guard, values) = (PAGE_ROWS_FIRST, None, Values::All);
        Entries {
            keys_len: lanes.iter().map(|lane| lane.keys.len()).max().unwrap_or(0),
            lanes,
            reverse,
            ordered,
            merged_from: INDEX_PREFIX_LEN,
            apart,
            page_rows,
            unread_keys: Vec::new(),
            page_keys: PageKeys::default(),
            guard,
            are_far,
            carried: None,
            near_first: false,
            overtaken: None,
            values,
            postings: None,
        }
    }
    pub(super) fn searching(self, postings: Option<Box<Postings>>) -> Entries {
        Entries { postings, ..self }
    }
    /// Lets an order be that of the columns, and not that of each bucket in turn.
    pub fn across_buckets(mut self, codec: &IndexCodec) -> Entries {
        let Some(bucketing) = codec.bucketing().filter(|_| self.ordered) else { return self };
        if self.are_keys() {
            // Keys are read in the order in which they are asked for.
            let from = codec.columns_at();
            for lane in &mut self.lanes {
                let keys = lane.keys.make_contiguous();
                keys.sort_unstable_by(|a, b| a.get(from..).cmp(&b.get(from..)));
                if self.reverse {
                    keys.reverse();
                }
            }
            return Entries { merged_from: from, ..self };
        }
        let of_buckets = |Lane { region, spans, sieve, .. }| {
            buckets::separate(bucketing, spans).map(move |spans| Lane {
                region: region.clone(),
                spans,
                sieve: sieve.clone(),
                ..Lane::default()
            })
        };
        self.lanes = std::mem::take(&mut self.lanes).into_iter().flat_map(of_buckets).collect();
        Entries { merged_from: codec.columns_at(), ..self }
    }

    /// A policy is asked about the columns that a fragment reads as if they went to its gateway, so it must name no others.
    pub fn read_by(mut self, txn: &Transaction) -> Entries {
        self.are_far |= self.lanes.iter().any(|lane| !lane.region.is_empty()) && txn.reads_for_other_region();
        self
    }

    /// See `Values::Carrying`. Call it before `with_columns`.
    pub fn carrying(self, carried: Option<UnusedColumns>) -> Entries {
        Entries { carried, ..self }
    }

    /// Promises that the reader uses no other columns than these.
    pub fn with_columns(mut self, columns: &Arc<ColumnIds>) -> Entries {
        self.values = self.values_of(columns);
        self
    }
    /// What to ask for of rows that live where these entries lie. Columns are left out only where something crosses a border.
    pub fn values_of(&self, columns: &Arc<ColumnIds>) -> Values {
        values_of(columns, self.carried, self.are_far)
    }

    /// Asks for the rows together with their entries, unless a search, a sieve or a merge may discard many of the entries.
    pub fn prefetching(mut self, key_mapping: Bytes, of_rows: Values) -> Entries {
        let is_merged = self.ordered && self.lanes.len() > 1 && !self.are_keys();
        if self.postings.is_none() && !is_merged && self.lanes.iter().all(|lane| lane.sieve.is_none()) {
            self.values = self.values.prefetching(key_mapping, of_rows);
        }
        self
    }

    /// Whether a read can take its locks: all entries lie in one region, and all are wanted.
    pub fn is_one_part(&self) -> bool {
        self.lanes.len() <= 1 && self.lanes.iter().all(|lane| lane.sieve.is_none())
    }

    /// Whether only complete keys are read.
    pub fn are_keys(&self) -> bool {
        self.lanes.iter().all(|lane| lane.spans.is_empty())
    }

    /// The number of complete keys that the read names in one part.
    pub(super) fn keys_len(&self) -> usize {
        self.keys_len
    }

    /// Tells that the reader stops after `limit` rows. If any few will do, the region `home` may have enough.
    pub fn limited(mut self, limit: u64, home: &str) -> Entries {
        // Each of the buckets that are merged has its share of the first rows, and is asked for twice that.
        let first_rows = self.page_rows.min(limit);
        if self.ordered && !self.are_far && self.lanes.len() > 2 && first_rows < PAGE_ROWS_FIRST {
            self.page_rows = (2 * first_rows).div_ceil(self.lanes.len() as u64) + 1;
        }

        let is_near = self.lanes.first().is_some_and(|lane| lane.region == home);
        Entries { near_first: is_near && !self.ordered && limit <= PAGE_ROWS_FIRST, ..self }
    }

    /// Lets the first page have so many entries, if the planner has said how many may be enough.
    pub fn beginning_with(self, rows: Option<u64>) -> Entries {
        Entries { page_rows: rows.unwrap_or(self.page_rows), ..self }
    }

    /// Tells that the reader takes all entries.
    pub fn exhaustive(self) -> Entries {
        Entries { overtaken: Some(0), ..self }
    }

    pub(super) fn is_exhaustive(&self) -> bool {
        self.overtaken.is_some()
    }

    pub fn guarded(self, guard: Option<Guard>) -> Entries {
        Entries { guard, ..self }
    }
    /// The next entries, perhaps none; `None` at the end.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub async fn next(&mut self, txn: &Transaction, options: PageOptions) -> SqlResult<Option<Page>> {
        if self.postings.is_some() {
            return Box::pin(self.next_found(txn, options)).await;
        }
        match &mut self.lanes[..] {
            [] => Ok(None),
            [lane] => {
                permit(self.guard.as_ref(), lane)?;
                if self.unread_keys.is_empty() {
                    self.unread_keys = take_keys(&mut lane.keys);
                }
                if !self.unread_keys.is_empty() {
                    let (keys, page_keys) = (&mut self.unread_keys, &mut self.page_keys);
                    let entries = get_first(txn, keys, page_keys, &self.values, options.lock_keys).await?;
                    return Ok(Some(Page { entries, locked: options.lock_keys.is_some() }));
                }
                if lane.spans.is_empty() {
                    return Ok(None);
                }
                let options = match options.lock_spans {
                    _ if lane.sieve.is_none() => options,
                    lock => PageOptions {
                        lock_spans: lock.filter(|lock| *lock == RowLock::SEARCH),
                        ..PageOptions::all()
                    },
                };
                let limits = limits(self.reverse, self.page_rows, &self.values, options);
                self.page_rows = (self.page_rows * 4).min(PAGE_ROWS_MAX);

                let (read_ts, spans) = (txn.read_ts(), lane.spans.len());
                let entries = lane.scan(txn, limits).await?;
                if let (Some(pages), Some(lock)) = (&mut self.overtaken, options.lock_spans)
                    && let Some(rest) = lane.spans.front().filter(|_| lane.spans.len() == spans)
                    && lock.wait == kv::request::WaitPolicy::Block
                    && txn.read_ts() > read_ts
                {
                    *pages += 1;
                    if pages.is_multiple_of(OVERTAKEN_PAGES_MAX) {
                        Box::pin(txn.lock_ahead(rest.clone(), lock.strength, PAGE_ROWS_MAX)).await?;
                    }
                }
                Ok(Some(Page { entries, locked: options.lock_spans.is_some() }))
            }
            lanes
                if self.apart
                    && (!self.unread_keys.is_empty() || lanes.iter().any(|l| !l.keys.is_empty())) =>
            {
                self.next_apart(txn).await.map(Some)
            }
            [first, ..] if !first.keys.is_empty() => self.next_keys(txn, options.lock_spans).await.map(Some),
            _ => self.next_of_all(txn, options).await,
        }
    }

    /// Searches an inverted index, one region after the other.
    async fn next_found(&mut self, txn: &Transaction, options: PageOptions) -> SqlResult<Option<Page>> {
        let (Some(postings), Some(lane)) = (&mut self.postings, self.lanes.first()) else { return Ok(None) };
        permit(self.guard.as_ref(), lane)?;
        let limits = limits(false, self.page_rows, &self.values, options);
        self.page_rows = (self.page_rows * 4).min(PAGE_ROWS_MAX);

        let found = postings.next(txn, &lane.spans[0].start, limits).await?;
        if found.is_none() {
            self.lanes.remove(0);
        }
        Ok(Some(Page { entries: found.unwrap_or_default(), locked: false }))
    }

    /// Some keys, in the nearest region and then in the others. The keys of all regions have the same columns in the same order.
    async fn next_keys(&mut self, txn: &Transaction, lock: Option<RowLock>) -> SqlResult<Page> {
        loop {
            let count = self.page_keys.of(self.lanes[0].keys.len().min(GET_KEYS_MAX));
            let Some(page) = self.find_keys(txn, count, lock).await? else {
                self.page_keys.shrink(count);
                continue;
            };

            self.page_keys.adapt(page.entries.iter().map(|(_, value)| value));
            for lane in &mut self.lanes {
                lane.keys.drain(..count.min(lane.keys.len()));
            }
            return Ok(page);
        }
    }

    /// Reads the first `count` keys for `next_keys`. `None`: their rows are too large for one page.
    async fn find_keys(
        &self,
        txn: &Transaction,
        count: usize,
        lock: Option<RowLock>,
    ) -> SqlResult<Option<Page>> {
        let (first, others) = (&self.lanes[0], &self.lanes[1..]);
        permit(self.guard.as_ref(), first)?;
        let near: Vec<Key> = first.keys.iter().take(count).cloned().collect();
        let Some(mut entries) = get_page(txn, &near, &self.values, None).await? else { return Ok(None) };
        let found: Vec<bool> = {
            let mut there = entries.iter().map(|e| &e.0).peekable();
            near.iter().map(|k| there.next_if(|t| *t == k).is_some()).collect()
        };
        let mut far = Vec::new();
        for lane in others {
            if found.contains(&false) {
                permit(self.guard.as_ref(), lane)?;
            }
            far.extend(
                lane.keys.iter().zip(&found).filter(|(_, found)| !**found).map(|(key, _)| key.clone()),
            );
        }

        // A page is locked as a whole or not at all, so only the search for a single row takes its lock along.
        if let Some(lock) =
            lock.filter(|lock| found == [false] && lock.wait == kv::request::WaitPolicy::Block)
            && let Some(rows) = Box::pin(txn.lock_existing(&far, self.values.clone(), lock.strength)).await?
        {
            let entries = rows.into_iter().map(|row| (row.key, row.value)).collect();
            return Ok(Some(Page { entries, locked: true }));
        }

        // One row is a page whatever its size, although several regions are asked for it.
        let elsewhere = match count {
            1 => Some(Box::pin(get(txn, far, &self.values, None)).await?),
            _ => get_page(txn, &far, &self.values, None).await?,
        };
        let Some(elsewhere) = elsewhere else { return Ok(None) };
        if !elsewhere.is_empty() {
            entries.extend(elsewhere);
            entries.sort_by(|a, b| a.0.get(self.merged_from..).cmp(&b.0.get(self.merged_from..)));
            if self.reverse {
                entries.reverse();
            }
        }
        Ok(Some(Page { entries, locked: false }))
    }

    /// Some keys of each region.
    async fn next_apart(&mut self, txn: &Transaction) -> SqlResult<Page> {
        if self.unread_keys.is_empty() {
            for lane in self.lanes.iter_mut().filter(|l| !l.keys.is_empty()) {
                permit(self.guard.as_ref(), lane)?;
                self.unread_keys.extend(take_keys(&mut lane.keys));
            }
        }
        let entries = get_first(txn, &mut self.unread_keys, &mut self.page_keys, &self.values, None).await?;
        Ok(Page { entries, locked: false })
    }

    /// Reads a page of each region that has nothing at hand, then gives out what can be given.
    async fn next_of_all(&mut self, txn: &Transaction, options: PageOptions) -> SqlResult<Option<Page>> {
        let lock_spans = options.lock_spans.filter(|lock| *lock == RowLock::SEARCH);
        let options = PageOptions { lock_keys: None, lock_spans, ..options };
        let limits = limits(self.reverse, self.page_rows, &self.values, options);
        self.page_rows = (self.page_rows * 4).min(PAGE_ROWS_MAX);
        let asked = if std::mem::take(&mut self.near_first) { 1 } else { self.lanes.len() };
        for lane in self.lanes[..asked].iter().filter(|l| l.entries.is_empty() && !l.spans.is_empty()) {
            permit(self.guard.as_ref(), lane)?;
        }
        if self.are_far && self.lanes[0].region != txn.gateway_region() {
            txn.expect_concurrent_scans(asked);
        }
        let reads = self.lanes[..asked]
            .iter_mut()
            .filter(|l| l.entries.is_empty() && !l.spans.is_empty())
            .map(|lane| {
                let limits = limits.clone();
                async move {
                    lane.entries = lane.scan(txn, limits).await?.into();
                    SqlResult::Ok(())
                }
            });
        futures::future::try_join_all(reads).await?;
        self.lanes.retain(|l| !l.entries.is_empty() || !l.spans.is_empty());
        if self.lanes.is_empty() {
            return Ok(None);
        }
        let entries = if self.ordered {
            self.merge()
        } else {
            self.lanes.iter_mut().flat_map(|l| l.entries.drain(..)).collect()
        };
        Ok(Some(Page { entries, locked: false }))
    }
    /// Entries in the order of their columns, as far as it is known: until a region that has more has none at hand.
    fn merge(&mut self) -> Vec<Entry> {
        let (mut out, from) = (Vec::new(), self.merged_from);
        loop {
            if self.lanes.iter().any(|l| l.entries.is_empty() && !l.spans.is_empty()) {
                return out;
            }
            let heads = self.lanes.iter_mut().filter(|l| !l.entries.is_empty());
            let by_columns =
                |a: &&mut Lane, b: &&mut Lane| a.entries[0].0.get(from..).cmp(&b.entries[0].0.get(from..));
            let next = if self.reverse { heads.max_by(by_columns) } else { heads.min_by(by_columns) };
            match next.and_then(|l| l.entries.pop_front()) {
                Some(entry) => out.push(entry),
                None => return out,
            }
        }
    }
}

/// See [`Entries::values_of`].
pub fn values_of(columns: &Arc<ColumnIds>, carried: Option<UnusedColumns>, are_far: bool) -> Values {
    match carried {
        Some(unused) => Values::Carrying { columns: columns.clone(), unused, is_trimmed: are_far },
        None if are_far => Values::Columns(ColumnIds::clone(columns)),
        None => Values::Using(columns.clone()),
    }
}

fn limits(reverse: bool, page_rows: u64, values: &Values, options: PageOptions) -> ScanOptions {
    let mut out = ScanOptions {
        reverse,
        keys_max: page_rows.min(options.wanted),
        bytes_max: PAGE_BYTES_MAX,
        values: values.clone(),
        ..ScanOptions::default()
    };
    if let Some(l) = options.lock_spans {
        (out.lock, out.wait) = (l.strength, l.wait);
    }
    out
}

fn take_keys(keys: &mut VecDeque<Key>) -> Vec<Key> {
    keys.drain(..keys.len().min(GET_KEYS_MAX)).collect()
}

/// What exists at `keys`, in their order, and what is wanted of it; with `lock`, locked first.
///
/// # Errors
/// As reads of the transaction.
pub async fn get(
    txn: &Transaction,
    keys: Vec<Key>,
    values: &Values,
    lock: Option<RowLock>,
) -> SqlResult<Vec<Entry>> {
    let (mut rest, mut page_keys) = (keys, PageKeys::default());
    let mut entries = get_first(txn, &mut rest, &mut page_keys, values, lock).await?;
    while !rest.is_empty() {
        datum::budget::check(0)?;
        entries.extend(Box::pin(get_first(txn, &mut rest, &mut page_keys, values, lock)).await?);
    }
    Ok(entries)
}

/// As `get`, for as many of the first keys as fill a page. It removes them from `keys`.
///
/// # Errors
/// As `get`.
pub async fn get_first(
    txn: &Transaction,
    keys: &mut Vec<Key>,
    page_keys: &mut PageKeys,
    values: &Values,
    lock: Option<RowLock>,
) -> SqlResult<Vec<Entry>> {
    loop {
        let count = page_keys.of(keys.len());
        let Some(entries) = get_page(txn, &keys[..count], values, lock).await? else {
            page_keys.shrink(count);
            continue;
        };

        page_keys.adapt(entries.iter().map(|(_, value)| value));
        keys.drain(..count);
        return Ok(entries);
    }
}

/// As `get`, in one round trip. `None`: there are several keys, and their rows are too large for that.
pub(super) async fn get_page(
    txn: &Transaction,
    keys: &[Key],
    values: &Values,
    lock: Option<RowLock>,
) -> SqlResult<Option<Vec<Entry>>> {
    if keys.is_empty() {
        return Ok(Some(Vec::new()));
    }

    let (strength, wait) =
        lock.map_or((LockStrength::None, kv::request::WaitPolicy::Block), |lock| (lock.strength, lock.wait));
    let replies = match txn.lock_page(keys, values.clone(), strength, wait).await {
        Err(txn::TxnError::InvalidRequest { .. }) if keys.len() > 1 => return Ok(None),
        replies => replies?,
    };
    let there = |(key, reply): (&Key, GetReply)| Some((key.clone(), reply.value.filter(|_| !reply.skipped)?));
    Ok(Some(keys.iter().zip(replies).filter_map(there).collect()))
}

/// How many keys are read at once: all at first, and then as many as suit the size of their rows.
#[derive(Clone, Copy, Default)]
pub struct PageKeys(Option<usize>);

impl PageKeys {
    /// The number of keys in the next page, if `left` are still to be read.
    pub(super) fn of(self, left: usize) -> usize {
        self.0.map_or(left, |keys| keys.min(left))
    }

    /// Notes that the rows of `count` keys were too large for a page.
    pub(super) fn shrink(&mut self, count: usize) {
        self.0 = Some(count.div_ceil(8));
    }

    /// Notes the values that a page has brought.
    pub(super) fn adapt<'v>(&mut self, values: impl ExactSizeIterator<Item = &'v Bytes>) {
        let rows = values.len();
        self.0 = match values.map(Bytes::len).sum::<usize>() {
            0 => self.0.map(|keys| keys.saturating_mul(2)),
            bytes => Some((GET_BYTES * rows / bytes).max(1)),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::super::{eval::Env, span::targets};
    use super::*;
    use catalog::{ColumnDescriptor, IndexColumn, IndexDescriptor, Partition, TableDescriptor};
    use datum::{Datum, EvalContext, TypeId};
    use planner::Scalar;
    use planner::plan::{ColumnConstraint, IndexSpan};

    /// A read from `us` of the numbers 1 and 2 in `eu` and `us`, by an index of region and number; `ap` is not read.
    fn entries(ordered: bool) -> Entries {
        let column =
            |id, ty: TypeId| ColumnDescriptor { id, type_oid: ty.0, typmod: -1, ..Default::default() };
        let part =
            |region: &str, domicile_id| Partition { region: region.into(), domicile_id, closed: false };
        let key = |column_id| IndexColumn { column_id, ..Default::default() };
        let table = TableDescriptor {
            columns: vec![column(1, TypeId::TEXT), column(2, TypeId::INT4)],
            primary: IndexDescriptor {
                id: 1,
                unique: true,
                columns: vec![key(1), key(2)],
                partitions: vec![part("eu", 20), part("us", 21), part("ap", 22)],
                region_column_id: 1,
                ..Default::default()
            },
            ..Default::default()
        };
        let codec = IndexCodec::new(100, &table, &table.primary).unwrap();
        let any = |values: Vec<Datum>, ty: TypeId| {
            ColumnConstraint::In(values.into_iter().map(|v| Scalar::constant(v, ty)).collect())
        };
        let regions = any(vec![Datum::text("eu"), Datum::text("us")], TypeId::TEXT);
        let numbers = any(vec![Datum::Int4(1), Datum::Int4(2)], TypeId::INT4);
        let span = IndexSpan { columns: vec![regions, numbers], ..Default::default() };
        let env = Env { ctx: &EvalContext::default(), params: &[], slots: &[] };
        Entries::new(&codec, targets(&codec, true, &[span], env).unwrap(), "us", false, ordered)
    }
    fn lanes(entries: &Entries) -> Vec<(&str, usize, usize)> {
        entries.lanes.iter().map(|l| (l.region.as_str(), l.keys.len(), l.spans.len())).collect()
    }

    #[test]
    fn keys_that_name_their_region_are_asked_of_no_other() {
        let entries = entries(false);
        assert!(entries.apart);
        assert_eq!(lanes(&entries), [("us", 2, 0), ("eu", 2, 0)]);
    }

    #[test]
    fn where_the_order_matters_they_are_merged_like_spans() {
        let entries = entries(true);
        assert!(!entries.apart);
        assert_eq!(lanes(&entries), [("us", 0, 2), ("eu", 0, 2)]);
    }
}
