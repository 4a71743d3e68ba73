//! Runs one scan for many values of its parameters at once: the right side of a lookup join.
//!
//! ```text
//! probes --spans--> distinct targets --keys, nearest region first--> entries --index join--> rows of each probe
//!                                    --spans, all regions at once-->
//! ```
//! Regions are asked, and their policies before them, as `Entries` does it for a single scan.
//!
//! A locking lookup also follows the single scan. If it is sure to want a row, it locks the row as it reads it. Otherwise it reads first,
//! and then locks the rows that pass its filter.

use super::super::entries::{Entry, Guard, get, values_of};
use super::super::eval::{Env, is_compilable, passes};
use super::super::span::{self, Target};
use super::super::table::Tables;
use super::own_changes::without_own_changes;
use super::{ScanOp, is_identity, row_count};
use crate::error::{SqlResult, SqlState};
use catalog::row::IndexCodec;
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use futures::future::try_join_all;
use kv::key::INDEX_PREFIX_LEN;
use kv::request::ColumnIds;
use kv::{Key, Span};
use planner::Scalar;
use planner::plan::{RowLock, Scan};
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use txn::{ScanOptions, Transaction, Values};

/// Keys of one multi-get, and of those that an index join sends together.
const GET_KEYS_MAX: usize = 512;
const JOIN_KEYS_MAX: usize = 4 * GET_KEYS_MAX;
/// Rows and bytes of one page of many spans.
const PAGE_ROWS_MAX: usize = 8_192;
const PAGE_BYTES_MAX: usize = 1 << 20;
/// After so many pages in a row of keys with too many rows, the remaining keys are taken to be alike.
const CROWDED_PAGES_MAX: u32 = 2;

/// The rows of one probe. `None`: they are too many, and the caller reads them by a scan.
pub type Matches = Option<Arc<[Vec<Datum>]>>;

/// A scan whose spans name further parameters, which each probe gives. Its filter and limit name none of them.
pub struct Lookup {
    op: Arc<ScanOp>,
    params: Arc<[Datum]>,
    slots: Arc<[Datum]>,
    ctx: EvalContext,
    txn: Transaction,
    guard: Option<Guard>,
    /// Rows of one probe at most.
    limit: usize,
}

/// What the probes with the same targets have found.
#[derive(Default)]
struct Found {
    entries: Vec<Entry>,
    state: State,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    #[default]
    Complete,
    /// Memory ran out before its turn.
    Unread,
    TooMany,
}

/// One call of `find`.
struct Block<'a> {
    lookup: &'a Lookup,
    /// Of each distinct probe, in the order in which they first came: a target in each part of the index.
    targets: Vec<Vec<Target>>,
    /// Some lie in another region than whoever asks.
    are_far: bool,
    /// Present if the entries are read under their locks: they are rows, with complete keys in one part.
    entry_lock: Option<RowLock>,
    key_rows_max: usize,
    bytes_max: usize,
}

/// The part of a `Lookup` that all executions of a plan share.
pub(crate) struct CompiledLookup(Arc<ScanOp>);

impl CompiledLookup {
    /// Returns `None` or an error where `Lookup::new` does.
    pub fn new(scan: &Scan, tables: &mut Tables) -> SqlResult<Option<CompiledLookup>> {
        let has_calls = scan.filter.iter().any(planner::calls::suspends);
        let is_plain = scan.others.is_empty() && !scan.is_inverted() && !has_calls;
        if scan.ordered || !is_plain || !scan.filter.iter().all(is_compilable) {
            return Ok(None);
        }
        Ok(ScanOp::compile(scan, tables)?.map(|op| CompiledLookup(Arc::new(op))))
    }

    pub fn bind(
        &self,
        params: Arc<[Datum]>,
        slots: Arc<[Datum]>,
        ctx: EvalContext,
        mut txn: Transaction,
    ) -> SqlResult<Lookup> {
        let op = self.0.clone();
        if op.lock.is_some_and(|lock| !lock.needs_same_version) && op.index == 0 && !op.index_join {
            // The spans speak only of the key, and all conditions are tested on the version that is locked.
            txn.follow_rows();
        }

        let env = Env { ctx: &ctx, params: &params, slots: &slots };
        let limit =
            row_count(op.limit.as_ref(), env, u64::MAX, "LIMIT", SqlState::INVALID_ROW_COUNT_IN_LIMIT)?;
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let guard = op.travel.clone().map(|travel| travel.guard(&txn, &ctx));
        Ok(Lookup { op, params, slots, ctx, txn, guard, limit })
    }
}

impl Lookup {
    /// `None`: the scan keeps an order, or reads several indexes or an inverted one, so that each probe needs a scan of its own.
    ///
    /// # Errors
    /// A descriptor is malformed.
    pub fn new(
        scan: &Scan,
        params: Arc<[Datum]>,
        slots: Arc<[Datum]>,
        ctx: EvalContext,
        txn: Transaction,
    ) -> SqlResult<Option<Lookup>> {
        let compiled = CompiledLookup::new(scan, &mut Tables::default())?;
        compiled.map(|compiled| compiled.bind(params, slots, ctx, txn)).transpose()
    }

    /// The rows of the first probes: of as many as fit into about `bytes_max`, and of one at least. A probe with
    /// `key_rows_max` entries or more may be left to the caller.
    ///
    /// # Errors
    /// As a scan.
    pub fn find(
        &self,
        probes: Vec<Vec<Datum>>,
        key_rows_max: usize,
        bytes_max: usize,
    ) -> BoxFuture<'_, SqlResult<Vec<Matches>>> {
        Box::pin(async move {
            let (targets, numbers) = self.distinct_targets(probes)?;
            let is_asked = |part: usize| {
                targets.iter().any(|of| !of[part].keys.is_empty() || !of[part].spans.is_empty())
            };
            let are_far = (0..self.index().parts().len()).any(|part| self.is_far(part) && is_asked(part))
                || self.guard.is_some() && self.txn.reads_for_other_region();
            let entry_lock = self.op.lock.filter(|_| {
                let parts = (0..self.index().parts().len()).filter(|part| is_asked(*part));
                let are_keys = targets.iter().flatten().all(|target| target.spans.is_empty());
                !self.op.index_join && are_keys && parts.count() == 1
            });
            let block = Block { lookup: self, targets, are_far, entry_lock, key_rows_max, bytes_max };

            let mut found: Vec<Found> = block.targets.iter().map(|_| Found::default()).collect();
            block.read_keys(&mut found).await?;
            block.read_spans(&mut found).await?;
            let rows = block.rows(found).await?;

            let answers: Vec<Matches> =
                numbers.iter().map_while(|number| rows.get(*number).cloned()).collect();
            Ok(if answers.is_empty() && !numbers.is_empty() { vec![None] } else { answers })
        })
    }

    /// The distinct targets, and for each probe the number of its own.
    fn distinct_targets(&self, probes: Vec<Vec<Datum>>) -> SqlResult<(Vec<Vec<Target>>, Vec<usize>)> {
        let is_unique = self.op.codec.indexes[self.op.index].has_point_keys();
        let (mut known, mut numbers) =
            (HashMap::with_capacity(probes.len()), Vec::with_capacity(probes.len()));
        let mut params = self.params.to_vec();
        for probe in probes {
            params.truncate(self.params.len());
            params.extend(probe);
            let env = Env { ctx: &self.ctx, params: &params, slots: &self.slots };
            let next = known.len();
            numbers.push(
                *known.entry(span::targets(self.index(), is_unique, &self.op.spans, env)?).or_insert(next),
            );
        }

        let mut targets: Vec<Vec<Target>> = known.iter().map(|_| Vec::new()).collect();
        known.into_iter().for_each(|(of_probe, number)| targets[number] = of_probe);
        Ok((targets, numbers))
    }

    fn index(&self) -> &IndexCodec {
        &self.op.codec.indexes[self.op.index].codec
    }

    fn is_far(&self, part: usize) -> bool {
        self.index().parts()[part].region.label().is_some_and(|region| region != self.txn.gateway_region())
    }

    fn permit(&self, part: usize) -> SqlResult<()> {
        let region = self.index().parts()[part].region.label().unwrap_or_default();
        self.guard.as_ref().map_or(Ok(()), |guard| guard(region))
    }

    /// Entries of one probe after which the others are of no use.
    fn entries_max(&self) -> usize {
        if self.op.filter.is_none() { self.limit } else { usize::MAX }
    }

    /// About what an entry takes in memory, as it is read and as a row.
    fn bytes_of(&self, (key, value): &Entry) -> usize {
        size_of::<Entry>() + key.len() + value.len() + self.op.output.len() * size_of::<Datum>()
    }

    /// The entries at `keys`, sorted.
    async fn get(&self, mut keys: Vec<Key>, values: &Values, lock: Option<RowLock>) -> SqlResult<Vec<Entry>> {
        keys.sort_unstable();
        keys.dedup();
        let reads = keys.chunks(GET_KEYS_MAX).map(|keys| get(&self.txn, keys.to_vec(), values, lock));
        let entries: Vec<Entry> =
            try_join_all(reads.collect::<Vec<_>>()).await?.into_iter().flatten().collect();
        match lock {
            Some(lock) => without_own_changes(&self.txn, self.op.codec.primary(), lock, entries).await,
            None => Ok(entries),
        }
    }
}

fn entry_at<'e>(sorted: &'e [Entry], key: &Key) -> Option<&'e Entry> {
    sorted.binary_search_by(|entry| entry.0.cmp(key)).ok().map(|at| &sorted[at])
}

impl Block<'_> {
    fn values(&self, columns: &Arc<ColumnIds>) -> Values {
        values_of(columns, self.lookup.op.carried, self.are_far)
    }

    fn has_sieve(&self) -> bool {
        self.targets.iter().flatten().any(|target| target.sieve.is_some())
    }

    /// The entries of one span that are sure to fill the limit of its probe.
    fn entries_needed(&self) -> Option<usize> {
        Some(self.lookup.entries_max()).filter(|entries| *entries < usize::MAX && !self.has_sieve())
    }

    /// Asks for the rows together with their entries, unless a limit or a sieve may discard many of the entries.
    fn entry_values(&self) -> Values {
        let op = &self.lookup.op;
        let values = self.values(&op.entry_columns);
        let joins_all = || self.lookup.entries_max() == usize::MAX && !self.has_sieve();
        match &op.key_mapping {
            Some(key_mapping) if joins_all() => {
                values.prefetching(key_mapping.clone(), self.values(&op.row_columns))
            }
            _ => values,
        }
    }

    /// Complete keys are unique over the regions, so what the nearest region has is asked of no other.
    async fn read_keys(&self, found: &mut [Found]) -> SqlResult<()> {
        let index = self.lookup.index();
        let names_region =
            index.region().is_some_and(|at| index.key_columns.iter().any(|k| k.position == at));
        let (mut first, mut later) = (Vec::new(), Vec::new());
        for (number, targets) in self.targets.iter().enumerate() {
            let parts = (0..targets.len()).filter(|part| !targets[*part].keys.is_empty());
            let nearest = parts.clone().min_by_key(|part| self.lookup.is_far(*part));
            for part in parts {
                let round = if names_region || Some(part) == nearest { &mut first } else { &mut later };
                round.extend(targets[part].keys.iter().map(|key| (number, part, key)));
            }
        }
        self.read_round(&first, found).await?;

        let is_same = |a: &Key, b: &Key| a.get(INDEX_PREFIX_LEN..) == b.get(INDEX_PREFIX_LEN..);
        later.retain(|(number, _, key)| !found[*number].entries.iter().any(|entry| is_same(&entry.0, key)));
        self.read_round(&later, found).await
    }

    /// `keys`: each with the number of its probe and of its part.
    async fn read_round(&self, keys: &[(usize, usize, &Key)], found: &mut [Found]) -> SqlResult<()> {
        for part in 0..self.lookup.index().parts().len() {
            if keys.iter().any(|key| key.1 == part) {
                self.lookup.permit(part)?;
            }
        }

        let (asked, values) = (keys.iter().map(|key| key.2.clone()).collect(), self.entry_values());
        let entries = self.lookup.get(asked, &values, self.entry_lock).await?;
        for (number, _, key) in keys {
            found[*number].entries.extend(entry_at(&entries, key).cloned());
        }
        Ok(())
    }

    async fn read_spans(&self, found: &mut [Found]) -> SqlResult<()> {
        let mut lanes = Vec::new();
        for part in 0..self.lookup.index().parts().len() {
            let mut spans = Vec::new();
            for (number, targets) in self.targets.iter().enumerate() {
                spans.extend(targets[part].spans.iter().map(|span| (span.clone(), number)));
            }
            if !spans.is_empty() {
                self.lookup.permit(part)?;
                // Sorted spans cost one message for each range.
                spans.sort_unstable();
                lanes.push((part, spans));
            }
        }

        let bytes_max = self.bytes_max / lanes.len().max(1);
        let reads: Vec<_> =
            lanes.into_iter().map(|(part, spans)| self.read_lane(part, spans.into(), bytes_max)).collect();
        for lane in try_join_all(reads).await? {
            for (all, mut here) in found.iter_mut().zip(lane) {
                all.entries.append(&mut here.entries);
                all.state = all.state.max(here.state);
            }
        }
        Ok(())
    }

    /// Reads the spans of one part, each with the number of its probe.
    async fn read_lane(
        &self,
        part: usize,
        mut spans: VecDeque<(Span, usize)>,
        bytes_max: usize,
    ) -> SqlResult<Vec<Found>> {
        let mut found: Vec<Found> = self.targets.iter().map(|_| Found::default()).collect();
        let (mut bytes, mut crowded_pages) = (0, 0);
        let span_keys_max = self.entries_needed().map_or(0, |entries| entries as u64);
        while !spans.is_empty() && bytes <= bytes_max && crowded_pages < CROWDED_PAGES_MAX {
            let options = ScanOptions {
                keys_max: spans.len().saturating_mul(self.key_rows_max).min(PAGE_ROWS_MAX) as u64,
                span_keys_max,
                bytes_max: bytes_max.clamp(1, PAGE_BYTES_MAX) as u64,
                values: self.entry_values(),
                ..ScanOptions::default()
            };
            let asked: Vec<Span> = spans.iter().map(|(span, _)| span.clone()).collect();
            let pages = self.lookup.txn.scan_many(&asked, options).await?;

            let (mut page_rows, mut page_spans) = (0, 0);
            for ((_, number), mut page) in std::mem::take(&mut spans).into_iter().zip(pages) {
                page_rows += page.rows.len();
                page_spans += usize::from(!page.rows.is_empty());
                if let Some(sieve) = &self.targets[number][part].sieve {
                    page.rows.retain(|row| sieve.admits(&row.key));
                }
                let found = &mut found[number];
                let room = if found.state == State::Complete {
                    self.lookup.entries_max() - found.entries.len()
                } else {
                    0
                };
                for entry in page.rows.into_iter().take(room).map(|row| (row.key, row.value)) {
                    bytes += self.lookup.bytes_of(&entry);
                    found.entries.push(entry);
                }

                if found.entries.len() >= self.key_rows_max {
                    bytes -= found.entries.iter().map(|entry| self.lookup.bytes_of(entry)).sum::<usize>();
                    *found = Found { entries: Vec::new(), state: State::TooMany };
                }
                if found.state == State::Complete && found.entries.len() < self.lookup.entries_max() {
                    spans.extend(page.resume.map(|rest| (rest, number)));
                }
            }
            crowded_pages =
                if page_rows >= page_spans.max(1) * self.key_rows_max { crowded_pages + 1 } else { 0 };
        }

        let state = if crowded_pages < CROWDED_PAGES_MAX { State::Unread } else { State::TooMany };
        spans.into_iter().for_each(|(_, number)| found[number].state = found[number].state.max(state));
        Ok(found)
    }

    /// The rows of the distinct probes, up to the first that is unread or that memory does not suffice for.
    async fn rows(&self, found: Vec<Found>) -> SqlResult<Vec<Matches>> {
        let Lookup { op, .. } = self.lookup;
        let mut full = vec![Datum::Null; op.codec.columns_len()];
        let mut found: VecDeque<Found> =
            found.into_iter().take_while(|found| found.state != State::Unread).collect();
        let (mut out, mut bytes) = (Vec::with_capacity(found.len()), 0);
        while !found.is_empty() && bytes <= self.bytes_max {
            let (mut lot, mut entries) = (Vec::new(), 0);
            while entries < JOIN_KEYS_MAX
                && let Some(mut next) = found.pop_front()
            {
                next.entries.truncate(self.lookup.entries_max());
                entries += next.entries.len();
                lot.push(next);
            }

            let row_lock = op.lock.filter(|_| op.index_join && op.filter.is_none());
            if op.index_join {
                let keys = lot.iter().map(|found| op.row_keys(&found.entries, &mut full));
                let keys: Vec<Vec<Key>> = keys.collect::<SqlResult<_>>()?;
                let rows = self.lookup.get(keys.concat(), &self.values(&op.row_columns), row_lock).await?;
                for (found, keys) in lot.iter_mut().zip(keys) {
                    found.entries = keys.iter().filter_map(|key| entry_at(&rows, key).cloned()).collect();
                }
                bytes += rows.iter().map(|row| self.lookup.bytes_of(row)).sum::<usize>();
            }

            let mut filter = op.filter.as_ref();
            if let Some(lock) = op.lock.filter(|_| self.entry_lock.or(row_lock).is_none()) {
                Box::pin(self.lock_admitted(&mut lot, lock)).await?;
                filter = None;
            }

            for found in lot {
                let is_complete = found.state == State::Complete;
                out.push(is_complete.then(|| self.decode(&found.entries, filter, &mut full)).transpose()?);
            }
        }
        Ok(out)
    }

    /// Locks the rows that pass the filter. Each probe keeps the newest versions of those that still pass it.
    async fn lock_admitted(&self, lot: &mut [Found], lock: RowLock) -> SqlResult<()> {
        let Lookup { op, params, slots, ctx, txn, .. } = self.lookup;
        let complete = lot.iter().filter(|found| found.state == State::Complete);
        let mut rows: Vec<Entry> = complete.flat_map(|found| found.entries.iter().cloned()).collect();
        rows.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        rows.dedup_by(|a, b| a.0 == b.0);

        let (values, env) = (self.values(&op.row_columns), Env { ctx, params, slots });
        let mut granted = Vec::with_capacity(rows.len());
        for rows in rows.chunks(JOIN_KEYS_MAX) {
            granted.extend(op.lock_admitted(txn, rows.to_vec(), u64::MAX, lock, &values, env).await?);
        }
        for found in lot {
            found.entries =
                found.entries.iter().filter_map(|(key, _)| entry_at(&granted, key).cloned()).collect();
        }
        Ok(())
    }

    /// The output of the entries that pass the filter. `full`: room for a row.
    fn decode(
        &self,
        entries: &[Entry],
        filter: Option<&Scalar>,
        full: &mut [Datum],
    ) -> SqlResult<Arc<[Vec<Datum>]>> {
        let Lookup { op, params, slots, ctx, limit, .. } = self.lookup;
        let codec = if op.index_join { op.codec.primary() } else { self.lookup.index() };
        let mut rows = Vec::with_capacity(entries.len().min(*limit));
        for (key, value) in entries {
            if rows.len() == *limit {
                break;
            }
            codec.decode(key, value, &op.wanted, full)?;
            let fetched: Vec<Datum> = op.fetch.iter().map(|at| full[*at].clone()).collect();
            if passes(filter, &fetched, Env { ctx, params, slots })? {
                rows.push(match is_identity(&op.output, fetched.len()) {
                    true => fetched,
                    false => op.output.iter().map(|at| fetched[*at].clone()).collect(),
                });
            }
        }
        Ok(rows.into())
    }
}
