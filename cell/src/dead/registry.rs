//! The dead spans of all indexes of a store and its recent writes, each within a bound.
//!
//! Scans and writes search the spans under a shared lock. Only a new span, and a write into a span, take it exclusively. A write
//! holds the mutex of the recent writes only to append one pointer, and again to say that it has finished.
//!
//! A write enters the recent writes before it searches the spans, and a scan that adds a span locks the spans before it reads the
//! recent writes. So either the scan sees the write and leaves its keys out, or the write sees the span and cuts it.

use super::{
    index::{Index, Size},
    span_map::SpanMap,
    writes::{self, Change, Outline, RecentWrites},
};
use crate::{
    faults::Faults,
    seam::{DeadSpan, Strides, WriteMark},
};
use kv::{
    Span, Timestamp,
    key::{self, INDEX_PREFIX_LEN},
};
use parking_lot::{Mutex, RwLock};
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

/// Keys of a large write that are cut out before others get the lock.
const CUTS_AT_ONCE: usize = 128;
/// What an index takes with the first nodes of its maps.
const INDEX_BYTES: usize = 2 << 10;

/// When scans report dead spans, and what a cell spends on them.
#[derive(Clone, Copy, Debug)]
pub struct DeadLimits {
    pub strides: Strides,
    /// Parts of one index that have a timestamp of their own.
    pub ages_max: usize,
    pub spans_bytes_max: usize,
    /// A scan learns nothing from a view of the store that is older than the writes which fit in here.
    pub writes_bytes_max: usize,
}

impl Default for DeadLimits {
    fn default() -> DeadLimits {
        DeadLimits {
            // A seek costs about as much as the first of these.
            strides: Strides { versions_min: 32, versions_max: 1_024 },
            ages_max: 4_096,
            spans_bytes_max: 14 << 20,
            writes_bytes_max: 2 << 20,
        }
    }
}

/// Counts for metrics, all since the process began.
#[derive(Debug, Default)]
pub struct ScanCounters {
    /// Versions that scans and refreshes have stepped over or returned.
    pub versions_scanned: AtomicU64,
    pub dead_spans_skipped: AtomicU64,
}

type IndexPrefix = [u8; INDEX_PREFIX_LEN];

#[derive(Default)]
struct State {
    /// None is empty.
    indexes: BTreeMap<IndexPrefix, Index>,
    /// Of `indexes`.
    bytes: usize,
}

fn bytes_of(index: &Index) -> usize {
    if index.is_empty() { 0 } else { INDEX_BYTES + index.bytes() }
}

impl State {
    fn index_of(&self, key: &[u8]) -> Option<&Index> {
        self.indexes.get(key.first_chunk::<INDEX_PREFIX_LEN>()?)
    }

    /// The first index with dead spans that a scan of `within` may come to.
    fn first_index(&self, within: &Span, reverse: bool) -> Option<&Index> {
        let padded =
            |key: &[u8]| -> IndexPrefix { std::array::from_fn(|n| key.get(n).copied().unwrap_or(0)) };
        let indexes = self.indexes.range(padded(&within.start)..=padded(&within.end));
        let mut indexes = indexes.filter(|(prefix, _)| prefix[..] < within.end[..]);
        let (_, index) = if reverse { indexes.next_back() } else { indexes.next() }?;
        Some(index)
    }

    fn change(&mut self, prefix: IndexPrefix, change: impl FnOnce(&mut Index)) {
        let index = self.indexes.entry(prefix).or_default();
        self.bytes -= bytes_of(index);
        change(index);
        self.bytes += bytes_of(index);
        if index.is_empty() {
            self.indexes.remove(&prefix);
        }
    }

    /// The largest indexes pay, so one that is cut to shreds does not take the span of a queue with it.
    fn keep_bound(&mut self, bytes_max: usize) {
        if self.bytes <= bytes_max {
            return;
        }

        let wanted = bytes_max - bytes_max / 4;
        while self.bytes > wanted {
            let mut sizes: Vec<_> = self.indexes.iter().map(|(at, index)| (bytes_of(index), *at)).collect();
            sizes.sort_unstable_by_key(|(bytes, _)| Reverse(*bytes));
            let largest = sizes[0].0;
            for (_, prefix) in sizes.into_iter().take_while(|(bytes, _)| 2 * bytes > largest) {
                if self.bytes > wanted {
                    self.change(prefix, Index::shrink);
                }
            }
        }
    }
}

/// What one store knows of its dead spans.
pub struct Registry {
    limits: DeadLimits,
    state: RwLock<State>,
    /// A thread that needs both locks takes `state` first.
    writes: Mutex<RecentWrites>,
    /// All writes with a lower number are finished. It changes under the lock of `writes`.
    mark: AtomicU64,
    counters: ScanCounters,
    faults: OnceLock<Arc<Faults>>,
}

/// A write that the store may or may not show yet.
pub(super) struct UnderWay<'a> {
    registry: &'a Registry,
    number: u64,
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        let mut writes = self.registry.writes.lock();
        self.registry.mark.store(writes.finish(self.number).0, Ordering::Release);
    }
}

impl Registry {
    pub fn new(limits: DeadLimits) -> Arc<Registry> {
        Arc::new(Registry {
            limits,
            state: RwLock::default(),
            writes: Mutex::default(),
            mark: AtomicU64::new(0),
            counters: ScanCounters::default(),
            faults: OnceLock::new(),
        })
    }

    pub fn counters(&self) -> &ScanCounters {
        &self.counters
    }

    /// The first call counts.
    pub fn plant(&self, faults: Arc<Faults>) {
        self.faults.get_or_init(|| faults);
    }

    pub(super) fn has_fault(&self, fault: fn(&Faults) -> bool) -> bool {
        self.faults.get().is_some_and(|faults| fault(faults))
    }

    pub(super) fn strides(&self) -> Strides {
        self.limits.strides
    }

    pub(super) fn mark(&self) -> WriteMark {
        WriteMark(self.mark.load(Ordering::Acquire))
    }

    pub(super) fn count(&self, versions_scanned: u64, spans_skipped: u64) {
        self.counters.versions_scanned.fetch_add(versions_scanned, Ordering::Relaxed);
        self.counters.dead_spans_skipped.fetch_add(spans_skipped, Ordering::Relaxed);
    }

    /// Takes the keys of a write out of all dead spans, and keeps them out while the result lives. The store gets the write
    /// meanwhile. `None`: it has no versions.
    pub(super) fn begin_write<'k, I: Iterator<Item = Change<'k>>>(
        &self,
        changes: impl Fn() -> I,
    ) -> Option<UnderWay<'_>> {
        let outline = Outline::of(changes())?;
        let (number, _evicted) = self.writes.lock().begin(outline.clone(), self.limits.writes_bytes_max);
        let under_way = UnderWay { registry: self, number };

        let state = self.state.read();
        let meets_spans = outline
            .spans
            .iter()
            .any(|span| state.index_of(&span.start).is_some_and(|index| index.overlaps(span)));
        drop(state);

        if meets_spans && !self.has_fault(Faults::keep_dead_spans) {
            self.cut(changes().filter(|change| change.adds).map(|change| change.key));
        }
        Some(under_way)
    }

    fn cut<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) {
        let mut keys = keys.peekable();
        while keys.peek().is_some() {
            // Taken before the lock, because a thread of background work may sleep between two keys.
            let some: Vec<&[u8]> = keys.by_ref().take(CUTS_AT_ONCE).collect();

            let mut state = self.state.write();
            for key in some {
                if let Some(prefix) = key.first_chunk::<INDEX_PREFIX_LEN>()
                    && state.indexes.contains_key(prefix)
                {
                    state.change(*prefix, |index| index.cut(&writes::versions_of(key, key)));
                }
            }
            state.keep_bound(self.limits.spans_bytes_max);
        }
    }

    /// See `DeadSpans::next`. A snapshot names its mark: a span says nothing about it where the store has changed since.
    pub(super) fn next(
        &self,
        within: &Span,
        reverse: bool,
        at: Timestamp,
        snapshot: Option<WriteMark>,
    ) -> Option<DeadSpan> {
        let state = self.state.read();
        let mut found = state.first_index(within, reverse)?.next(within, reverse, at)?;
        let Some(mark) = snapshot else { return Some(found) };

        for written in self.writes.lock().since(mark)? {
            match (written.overlaps(&found.span), reverse) {
                (false, _) => {}
                (true, false) => found.span.end = written.start.clone(),
                (true, true) => found.span.start = written.end.clone(),
            }
            if found.span.start >= found.span.end {
                return None;
            }
        }
        Some(found)
    }

    /// See `DeadSpans::learn`. Only the part in the span's first index is kept.
    pub(super) fn learn(&self, DeadSpan { mut span, newest }: DeadSpan, mark: WriteMark) {
        let Some(&prefix) = span.start.first_chunk::<INDEX_PREFIX_LEN>() else { return };
        if !span.end.starts_with(&prefix) {
            span.end = key::prefix_end(&prefix);
        }
        let mut parts = SpanMap::default();
        parts.set(span.clone(), Size::WorthASeek);

        let mut state = self.state.write();
        if !self.has_fault(Faults::learn_beside_writes) {
            let writes = self.writes.lock();
            let Some(written) = writes.since(mark) else { return };
            for written in written.filter(|written| written.overlaps(&span)) {
                parts.cut(written, |_| Size::Unknown);
            }
        }

        for (start, end, size) in parts.iter() {
            let part = DeadSpan { span: Span::new(start.clone(), end.clone()), newest };
            state.change(prefix, |index| index.learn(part, size, self.limits.ages_max));
        }
        state.keep_bound(self.limits.spans_bytes_max);
    }

    /// Bytes of the spans and of the recent writes, counted anew.
    #[cfg(test)]
    pub(crate) fn bytes(&self) -> [usize; 2] {
        let state = self.state.read();
        [state.indexes.values().map(bytes_of).sum(), self.writes.lock().bytes()]
    }
}
