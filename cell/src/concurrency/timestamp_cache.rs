//! The timestamp cache: up to when each key of a range has been read, so that no write goes below a served read.
//!
//! ```text
//! lookup(key) = max( the key's shard of points (hash map), the shard of spans (disjoint segments) )
//!       shard = max( low-water mark, previous generation, current generation )
//! ```
//! When the current generation is full it replaces the previous one, whose maximum becomes the low-water mark. That pushes every
//! older writer. So while the previous generation holds recent reads, the current one grows instead, as far as the cell's budget allows.
//!
//! An entry remembers the one transaction that read at its timestamp, so that this transaction is not moved by itself.

use super::{
    read_budget::{Loan, ReadBudget},
    shards::{SHARDS, Shards, hash, shard_of},
};
use foldhash::fast::RandomState;
use kv::{Key, Span, Timestamp, TxnId, timestamp::CLOSED_LAG_NS};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

/// Older reads are not worth borrowed memory, because the closed timestamp pushes writers above them anyway.
const RETENTION_NS: u64 = CLOSED_LAG_NS;
/// The approximate memory of an entry, with the spare room of its map.
const POINT_BYTES: usize = 56;
const SEGMENT_BYTES: usize = 256;
/// The size of a generation of points without a loan. It fills a hash table of 256 slots, and each doubling fills the next size.
const OWN_BYTES: usize = 224 * POINT_BYTES;

/// A read: until when, and by which transaction if only one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadMark {
    pub at: Timestamp,
    pub txn: Option<TxnId>,
}

impl ReadMark {
    /// The lowest timestamp at which `txn` may write over this read, if it would write at `at`.
    fn forward_write(self, at: Timestamp, txn: Option<TxnId>) -> Timestamp {
        // An own mark hides the lower marks of others, and lies above `at` after a refresh that failed at another range.
        if self.txn.is_some() && self.txn == txn { at.max(self.at) } else { at.max(self.at.next()) }
    }

    /// The higher mark; at the same timestamp by two transactions, nobody's own.
    fn merge(self, other: ReadMark) -> ReadMark {
        match self.at.cmp(&other.at) {
            std::cmp::Ordering::Greater => self,
            std::cmp::Ordering::Less => other,
            std::cmp::Ordering::Equal if self.txn == other.txn => self,
            std::cmp::Ordering::Equal => ReadMark { at: self.at, txn: None },
        }
    }
}

#[derive(Default)]
struct Generation {
    /// By the hash of the key. Keys with one hash share the higher mark, which moves a write further than it must.
    points: HashMap<u64, ReadMark, RandomState>,
    /// Disjoint segments by start: end (exclusive) and mark.
    spans: BTreeMap<Key, (Key, ReadMark)>,
    max: Timestamp,
    loan: Loan,
}

impl Generation {
    fn bytes(&self) -> usize {
        self.points.len() * POINT_BYTES + self.spans.len() * SEGMENT_BYTES
    }
    fn lookup(&self, key: &[u8], hash: u64) -> ReadMark {
        let mut mark = self.points.get(&hash).copied().unwrap_or_default();
        if !self.spans.is_empty()
            && let Some((_, (end, span_mark))) = self
                .spans
                .range::<[u8], _>((std::ops::Bound::Unbounded, std::ops::Bound::Included(key)))
                .next_back()
            && key < &end[..]
        {
            mark = mark.merge(*span_mark);
        }
        mark
    }
    fn add_point(&mut self, hash: u64, mark: ReadMark) {
        self.points.entry(hash).and_modify(|old| *old = old.merge(mark)).or_insert(mark);
    }
    fn add_span(&mut self, start: &Key, end: &Key, mark: ReadMark) {
        // Most scans read a new span, or repeat an earlier scan exactly.
        match self.spans.range_mut::<Key, _>(..end).next_back() {
            Some((last_start, (last_end, old))) if last_start == start && last_end == end => {
                *old = old.merge(mark)
            }
            Some((_, (last_end, _))) if *last_end > *start => self.add_overlapping_span(start, end, mark),
            _ => drop(self.spans.insert(start.clone(), (end.clone(), mark))),
        }
    }
    fn add_overlapping_span(&mut self, start: &Key, end: &Key, mark: ReadMark) {
        // The segments that overlap: at most one begins before `start`.
        let first = match self.spans.range(..start.clone()).next_back() {
            Some((s, (e, _))) if e > start => s.clone(),
            _ => start.clone(),
        };
        let touched: Vec<Key> = self.spans.range(first..end.clone()).map(|(s, _)| s.clone()).collect();
        let mut at = start.clone();
        for seg_start in touched {
            let Some((seg_end, seg_mark)) = self.spans.remove(&seg_start) else { continue };
            if seg_start < *start {
                self.spans.insert(seg_start.clone(), (start.clone(), seg_mark));
            }
            let inner_start = seg_start.max(start.clone());
            let inner_end = seg_end.clone().min(end.clone());
            if at < inner_start {
                self.spans.insert(at.clone(), (inner_start.clone(), mark));
            }
            self.spans.insert(inner_start, (inner_end.clone(), seg_mark.merge(mark)));
            if seg_end > *end {
                self.spans.insert(end.clone(), (seg_end, seg_mark));
            }
            at = inner_end;
        }
        if at < *end {
            self.spans.insert(at, (end.clone(), mark));
        }
        self.join(start, end, mark);
    }
    /// Makes one segment of equal neighbours within `[start, end)`, so that repeated scans do not pile up segments.
    fn join(&mut self, start: &Key, end: &Key, mark: ReadMark) {
        let inside: Vec<Key> = self.spans.range(start.clone()..end.clone()).map(|(s, _)| s.clone()).collect();
        if inside.len() < 2 || !inside.iter().all(|s| self.spans[s].1 == mark) {
            return;
        }
        for s in inside {
            self.spans.remove(&s);
        }
        self.spans.insert(start.clone(), (end.clone(), mark));
    }
}

#[derive(Default)]
struct Marks {
    low_water: Timestamp,
    /// The highest of all marks, including the low-water mark.
    top: ReadMark,
    current: Generation,
    previous: Generation,
}

impl Marks {
    fn lookup(&self, key: &[u8], hash: u64) -> ReadMark {
        let low = ReadMark { at: self.low_water, txn: None };
        low.merge(self.previous.lookup(key, hash)).merge(self.current.lookup(key, hash))
    }

    /// Returns the generation that must take `mark`. A generation may have `own_bytes` without a loan.
    fn make_room(&mut self, mark: ReadMark, own_bytes: usize, budget: &Arc<ReadBudget>) -> &mut Generation {
        self.top = self.top.merge(mark);
        let bytes_max = own_bytes + self.current.loan.bytes();
        if self.current.bytes() >= bytes_max
            && (self.is_previous_expired(self.top.at) || !self.current.loan.extend(budget, bytes_max))
        {
            self.rotate();
        }

        self.current.max.forward(mark.at);
        &mut self.current
    }

    fn is_previous_expired(&self, now: Timestamp) -> bool {
        self.previous.max.add_ns(RETENTION_NS) < now
    }

    fn rotate(&mut self) {
        self.raise_low_water(self.previous.max);
        self.previous = std::mem::take(&mut self.current);
    }

    fn raise_low_water(&mut self, at: Timestamp) {
        self.low_water.forward(at);
        self.top = self.top.merge(ReadMark { at, txn: None });
    }
}

#[derive(Default)]
struct Shard {
    marks: Mutex<Option<Box<Marks>>>,
    /// No mark has a later wall time, so a write above it needs no mutex.
    top_ns: AtomicU64,
}

impl Shard {
    fn change(&self, change: impl FnOnce(&mut Marks)) {
        let mut marks = self.marks.lock();
        let marks = marks.get_or_insert_default();
        change(marks);
        self.top_ns.store(marks.top.at.wall_ns, Ordering::Release);
    }

    fn read<R: Default>(&self, read: impl FnOnce(&Marks) -> R) -> R {
        self.marks.lock().as_deref().map(read).unwrap_or_default()
    }

    fn may_reach(&self, at: Timestamp) -> bool {
        self.top_ns.load(Ordering::Acquire) >= at.wall_ns
    }
}

/// The timestamp cache of one range. Latches order the reads and writes of a key, so no operation needs two shards at once.
pub struct TimestampCache {
    points: Shards<Shard>,
    /// Its low-water mark applies to all keys. It is read last, because `reset` raises it before it forgets the points.
    spans: Shard,
    budget: Arc<ReadBudget>,
}

impl TimestampCache {
    pub fn new(budget: Arc<ReadBudget>) -> Self {
        TimestampCache { points: Shards::default(), spans: Shard::default(), budget }
    }

    /// Remembers that `span` was read at `at`.
    pub fn add(&self, span: &Span, at: Timestamp, txn: Option<TxnId>) {
        let mark = ReadMark { at, txn };
        if span.is_point() {
            let hash = hash(&span.start);
            self.points.get(shard_of(hash)).change(|marks| {
                if at > marks.low_water {
                    marks.make_room(mark, OWN_BYTES, &self.budget).add_point(hash, mark);
                }
            });
        } else if span.start < span.end {
            // A bound may be a slice of a whole page of rows, which must not stay in memory.
            let (start, end) = (Key::copy_from_slice(&span.start), Key::copy_from_slice(&span.end));
            self.spans.change(|marks| {
                if at > marks.low_water {
                    marks.make_room(mark, SHARDS * OWN_BYTES, &self.budget).add_span(&start, &end, mark);
                }
            });
        }
    }

    /// Up to when `key` has been read, and by whom if by one only.
    pub fn lookup(&self, key: &[u8]) -> ReadMark {
        self.lookup_from(key, Timestamp::ZERO)
    }

    /// As `lookup`, but may overlook reads below `from`.
    fn lookup_from(&self, key: &[u8], from: Timestamp) -> ReadMark {
        let hash = hash(key);
        let points = (!self.points.is_unused()).then(|| self.points.get(shard_of(hash)));
        let shards = points.into_iter().chain([&self.spans]).filter(|shard| shard.may_reach(from));
        shards
            .map(|shard| shard.read(|marks| marks.lookup(key, hash)))
            .fold(ReadMark::default(), ReadMark::merge)
    }

    /// The lowest timestamp at which `txn` may write `key`, if it would write at `at`.
    pub fn forward_write(&self, key: &[u8], at: Timestamp, txn: Option<TxnId>) -> Timestamp {
        self.lookup_from(key, at).forward_write(at, txn)
    }

    /// Whether `forward_write` may move a write of any key.
    pub fn may_move(&self, at: Timestamp, txn: Option<TxnId>) -> bool {
        self.shards().any(|shard| shard.read(|marks| marks.top).forward_write(at, txn) > at)
    }

    /// Nothing above it was read.
    pub fn max(&self) -> Timestamp {
        self.shards().map(|shard| shard.read(|marks| marks.top.at)).max().unwrap_or_default()
    }

    /// The highest timestamp that is assumed for keys whose reads were forgotten.
    pub fn low_water(&self) -> Timestamp {
        self.shards().map(|shard| shard.read(|marks| marks.low_water)).max().unwrap_or_default()
    }

    /// Forgets everything and takes all keys as read up to `at`, if that is higher than the low-water mark.
    pub fn reset(&self, at: Timestamp) {
        let at = at.max(self.low_water());
        self.spans.change(|marks| {
            let former = std::mem::take(marks);
            marks.raise_low_water(at.max(former.low_water));
        });
        self.points.iter().for_each(|shard| *shard.marks.lock() = None);
    }

    /// Returns borrowed memory that holds only old reads. Without it, a range whose reads have ceased would keep its loans.
    pub fn expire(&self, now: Timestamp) {
        for shard in self.shards() {
            if let Some(marks) = shard.marks.lock().as_deref_mut()
                && marks.current.loan.bytes() + marks.previous.loan.bytes() > 0
                && marks.is_previous_expired(now)
            {
                marks.rotate();
            }
        }
    }

    fn shards(&self) -> impl Iterator<Item = &Shard> {
        self.points.iter().chain([&self.spans])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn t(n: u64) -> Timestamp {
        Timestamp::new(n, 0)
    }
    fn cache() -> TimestampCache {
        let cache = TimestampCache::new(Arc::default());
        cache.reset(t(1));
        cache
    }
    fn id(n: u8) -> Option<TxnId> {
        Some(TxnId([n; 16]))
    }

    #[test]
    fn a_transaction_is_not_moved_by_its_own_read() {
        let cache = cache();
        cache.add(&Span::point("k"), t(10), id(1));
        assert_eq!(cache.forward_write(b"k", t(10), id(1)), t(10));
        assert_eq!(cache.forward_write(b"k", t(10), id(2)), t(10).next());
        cache.add(&Span::point("k"), t(10), id(2));
        assert_eq!(cache.forward_write(b"k", t(10), id(1)), t(10).next());
    }

    #[test]
    fn a_full_cache_raises_the_low_water_mark() {
        let cache = cache();
        cache.budget.fit_to(1);
        for n in 0..10_000u64 {
            cache.add(&Span::point(n.to_be_bytes().to_vec()), t(n + 2), None);
        }
        assert!(cache.low_water() > t(1));
        assert!(cache.lookup(&0u64.to_be_bytes()).at > t(2));
        assert!(cache.shards().all(|shard| shard.read(|marks| marks.current.bytes()) <= OWN_BYTES));
    }

    #[test]
    fn repeated_scans_do_not_pile_up_segments() {
        let cache = cache();
        cache.add(&Span::new("b", "c"), t(3), None);
        for n in 0..100 {
            cache.add(&Span::new("a", "z"), t(10 + n), None);
        }
        assert_eq!(cache.spans.read(|marks| marks.current.spans.len()), 1);
    }

    proptest! {
        #[test]
        fn agrees_with_a_naive_map(reads in prop::collection::vec((0u8..20, 0u8..6, 2u64..30, 0u8..4), 0..60)) {
            let cache = cache();
            let mut naive = [ReadMark { at: t(1), txn: None }; 32];
            for (start, len, at, txn) in reads {
                let span = if len == 0 { Span::point(vec![start]) } else { Span::new(vec![start], vec![start + len]) };
                let txn = if txn == 0 { None } else { id(txn) };
                cache.add(&span, t(at), txn);
                for k in start..start + len.max(1) {
                    naive[k as usize] = naive[k as usize].merge(ReadMark { at: t(at), txn });
                }
            }
            for k in 0..32u8 {
                let (at, txn) = (cache.max(), id(1));
                prop_assert!(cache.may_move(at, txn) || cache.forward_write(&[k], at, txn) == at);
                let got = cache.lookup(&[k]);
                prop_assert_eq!(got.at, naive[k as usize].at);
                if got.txn.is_some() {
                    prop_assert_eq!(got.txn, naive[k as usize].txn);
                }
            }
        }
    }
}
