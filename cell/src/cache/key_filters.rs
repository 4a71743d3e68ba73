//! Bloom filters that tell a large write, without a read of the LSM, that its keys are new.
//!
//! An INSERT must prove that its keys have no versions. With random keys, each proof reads a block from every run of the LSM, and in a
//! large table from the disk. lsm-tree's own filters do not help, because they hash a key together with its timestamp.
//!
//! Each filter here covers a span of a few thousand stored keys. A scan builds it and later writes add their keys, so compactions do not
//! affect it. Seeks that found nothing pay for these scans: only spans with scattered inserts get filters, and a filter that fills up
//! causes the seeks that rebuild it.
//!
//! Invariant: if a filter's span contains all possible versions of a key, and a write of that key has returned, the filter contains the key.

use crate::bloom::BloomFilter;
use crate::seam::{Pairs, StateReader, StoreError};
use kv::{Key, Span, command::Keyspace, key::INDEX_PREFIX_LEN, mvcc};
use parking_lot::{Mutex, RwLock};
use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
    sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
};

const CAPACITY_MIN: usize = 256;
/// The memory of a filter besides its bits and bounds.
const ENTRY_BYTES: usize = 256;

/// Costs are counted in bytes scanned. This is the cost of a row besides its own bytes.
const ROW_COST: usize = 128;
const SEEK_COST: usize = 64 << 10;
/// One build scans this far in each direction.
const SCAN_COST_MAX: usize = 2 << 20;
/// A filter can grow severalfold and still be rebuilt at once.
const FILTER_COST_MAX: usize = SCAN_COST_MAX / 4;
/// A build is abandoned if so many keys are written near it meanwhile.
const CONCURRENT_WRITES_MAX: usize = 16 << 10;

struct Filter {
    end: Key,
    bloom: BloomFilter,
    keys: AtomicUsize,
    was_used: AtomicBool,
}

impl Filter {
    fn new(end: Key, capacity: usize) -> Filter {
        let bloom = BloomFilter::new(capacity.max(CAPACITY_MIN), []);
        Filter { end, bloom, keys: AtomicUsize::new(0), was_used: AtomicBool::new(true) }
    }

    fn insert(&self, key: &[u8]) {
        if !self.bloom.may_contain(key) {
            self.bloom.insert(key);
            self.keys.fetch_add(1, Relaxed);
        }
    }

    fn is_overfull(&self) -> bool {
        2 * self.keys.load(Relaxed) > 3 * self.bloom.capacity()
    }

    fn bytes(&self) -> usize {
        ENTRY_BYTES + 2 * self.end.len() + self.bloom.bytes()
    }
}

/// A running scan of a gap between filters, and the writes that it may miss.
struct Build {
    gap: Span,
    written: Mutex<Vec<Key>>,
}

#[derive(Default)]
struct State {
    /// By the start of their spans, which do not overlap.
    filters: BTreeMap<Key, Filter>,
    bytes: usize,
    build: Option<Build>,
}

impl State {
    fn at_or_before(&self, key: &[u8]) -> Option<(&Key, &Filter)> {
        self.filters.range::<[u8], _>((Unbounded, Included(key))).next_back()
    }

    fn containing(&self, key: &[u8]) -> Option<(&Key, &Filter)> {
        self.at_or_before(key).filter(|(_, filter)| *key < filter.end[..])
    }

    /// Whether no build runs, and the index with this prefix has no filter. A filter never extends beyond one index.
    fn ignores_index(&self, prefix: &[u8]) -> bool {
        let first = self.filters.range::<[u8], _>((Included(prefix), Unbounded)).next();
        self.build.is_none() && first.is_none_or(|(start, _)| !start.starts_with(prefix))
    }

    fn note(&self, key: &[u8]) {
        if let Some((_, filter)) = self.containing(key) {
            filter.insert(key);
        } else if let Some(build) = self.build.as_ref().filter(|build| build.gap.contains(key)) {
            let mut written = build.written.lock();
            if written.len() < CONCURRENT_WRITES_MAX {
                written.push(Key::copy_from_slice(key));
            }
        }
    }

    /// Returns the gap around `key` within its index. `None`: the key has a good filter, or there is no memory for another.
    fn begin_build(&mut self, key: &[u8], bytes_max: usize) -> Option<Span> {
        if let Some((start, filter)) = self.containing(key) {
            let start = filter.is_overfull().then(|| start.clone())?;
            self.bytes -= self.filters.remove(&start)?.bytes();
        }

        let mut gap = Span::prefix(key.get(..INDEX_PREFIX_LEN)?);
        if let Some((_, before)) = self.at_or_before(key) {
            gap.start = gap.start.max(before.end.clone());
        }
        if let Some((after, _)) = self.filters.range::<[u8], _>((Excluded(key), Unbounded)).next() {
            gap.end = gap.end.min(after.clone());
        }
        if self.bytes >= bytes_max || gap.end.is_empty() {
            return None;
        }

        self.build = Some(Build { gap: gap.clone(), written: Mutex::default() });
        Some(gap)
    }

    fn finish_build(&mut self, filters: Vec<(Key, Filter)>) {
        let written = self.build.take().map(|build| build.written.into_inner());
        let Some(written) = written.filter(|keys| keys.len() < CONCURRENT_WRITES_MAX) else { return };

        self.bytes += filters.iter().map(|(_, filter)| filter.bytes()).sum::<usize>();
        self.filters.extend(filters);
        written.iter().for_each(|key| self.note(key));
    }
}

#[derive(Default)]
pub(super) struct KeyFilters {
    state: RwLock<State>,
    /// The cost of the last build that seeks have yet to pay. It is locked during a build, so only one runs at a time.
    debt: Mutex<usize>,
}

impl KeyFilters {
    /// See `StateReader::is_known_absent`.
    pub fn lacks(&self, key: &[u8]) -> bool {
        let state = self.state.read();
        let Some((_, filter)) = state.containing(key) else { return false };
        filter.was_used.store(true, Relaxed);

        // A span may end among the versions of the key.
        !filter.end.starts_with(key) && !filter.bloom.may_contain(key)
    }

    /// Adds keys, without their timestamps, after the store has written versions of them.
    pub fn note<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) {
        // An index without filters is skipped. A build that begins later scans its keys, because they are already written.
        let (mut index, mut is_skipped) = (None::<&[u8; INDEX_PREFIX_LEN]>, false);
        for key in keys {
            let own_index = key.first_chunk::<INDEX_PREFIX_LEN>();
            if is_skipped && own_index == index {
                continue;
            }

            let state = self.state.read();
            if state.filters.is_empty() && state.build.is_none() {
                return;
            }
            if own_index != index {
                (index, is_skipped) =
                    (own_index, own_index.is_some_and(|prefix| state.ignores_index(prefix)));
            }
            state.note(key);
        }
    }

    /// See `StateReader::note_wasted_seek`. Says whether it has scanned `store`.
    pub fn note_wasted_seek(&self, store: &dyn StateReader, key: &[u8], bytes_max: usize) -> bool {
        let Some(mut debt) = self.debt.try_lock() else { return false };
        *debt = debt.saturating_sub(SEEK_COST);
        if *debt > 0 {
            return false;
        }
        let Some(gap) = self.state.write().begin_build(key, bytes_max) else { return false };

        // A damaged block is reported by the reads that need it.
        let (filters, cost) = build(store, key, &gap).unwrap_or_else(|_| (Vec::new(), SCAN_COST_MAX));
        *debt = cost;
        self.state.write().finish_build(filters);
        true
    }

    /// Drops the filters that nobody has asked since the last call.
    pub fn drop_unused(&self) {
        let mut state = self.state.write();
        state.filters.retain(|_, filter| filter.was_used.swap(false, Relaxed));
        state.bytes = state.filters.values().map(Filter::bytes).sum();
    }

    /// Also abandons a running build.
    pub fn forget_all(&self) {
        *self.state.write() = State::default();
    }

    pub fn bytes(&self) -> usize {
        self.state.read().bytes
    }
}

/// Returns adjacent filters for a part of `gap` around `key`, each with the start of its span, and the cost of the scan.
fn build(store: &dyn StateReader, key: &[u8], gap: &Span) -> Result<(Vec<(Key, Filter)>, usize), StoreError> {
    let (mut stored_keys, cost_below) = scan(store.range(Keyspace::Versions, &gap.start, key, true))?;
    let mut start = stored_keys.last().filter(|_| cost_below >= SCAN_COST_MAX).unwrap_or(&gap.start).clone();
    let (mut above, cost_above) = scan(store.range(Keyspace::Versions, key, &gap.end, false))?;
    let end = above.pop_if(|_| cost_above >= SCAN_COST_MAX).unwrap_or_else(|| gap.end.clone());
    stored_keys.reverse();
    stored_keys.append(&mut above);

    let cost = cost_below + cost_above;
    let capacity = stored_keys.len() / (cost / FILTER_COST_MAX + 1) + 1;
    let (mut filters, mut rest) = (Vec::new(), &stored_keys[..]);
    while start < end {
        let (own, later) = rest.split_at(capacity.min(rest.len()));
        let filter = Filter::new(later.first().unwrap_or(&end).clone(), capacity);
        for stored_key in own {
            filter.insert(mvcc::split_version_key(stored_key)?.0);
        }
        filters.push((std::mem::replace(&mut start, filter.end.clone()), filter));
        rest = later;
    }
    Ok((filters, cost))
}

/// Returns the first stored keys of `rows` and their cost. That is below `SCAN_COST_MAX` only if the rows have ended.
fn scan(rows: Pairs<'_>) -> Result<(Vec<Key>, usize), StoreError> {
    let (mut stored_keys, mut cost) = (Vec::new(), 0);
    for row in rows {
        let (stored_key, version) = row?;
        // The key shares its buffer with other rows, which the bound of a filter must not keep alive.
        stored_keys.push(Key::copy_from_slice(&stored_key));
        cost += ROW_COST + stored_key.len() + version.len();
        if cost >= SCAN_COST_MAX {
            break;
        }
    }
    Ok((stored_keys, cost))
}
