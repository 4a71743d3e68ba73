//! The newest writes of versions, for those who have read the store a moment ago and must know what they may have missed.
//!
//! No latch would do instead: a write above a scan's timestamp passes its latch, and a follower takes none.

use crate::seam::WriteMark;
use kv::{Key, Span, key::INDEX_PREFIX_LEN, mvcc};
use smallvec::SmallVec;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// A write of more versions is remembered by its first and last key in each index.
const KEYS_APART_MAX: usize = 64;
/// What a span takes in the queue with its spare room, and in the heads of its allocations.
const ENTRY_BYTES: usize = 192;

/// A version that is added or removed.
#[derive(Clone, Copy)]
pub(super) struct Change<'a> {
    pub key: &'a [u8],
    pub adds: bool,
}

/// Where the versions of the keys from `first` to `last` lie.
pub(super) fn versions_of(first: &[u8], last: &[u8]) -> Span {
    Span::new(Key::copy_from_slice(first), mvcc::after_versions(last))
}

/// Spans that hold all changes of one write, each within one index.
#[derive(Clone)]
pub(super) struct Outline {
    pub spans: Arc<[Span]>,
    bytes: usize,
}

impl Outline {
    /// `None`: there are no changes.
    pub fn of<'a>(changes: impl Iterator<Item = Change<'a>>) -> Option<Outline> {
        let mut changes = changes.peekable();
        changes.peek()?;
        let spans = spans_of(changes);
        Some(Outline { bytes: spans.iter().map(bytes_of).sum(), spans })
    }
}

fn spans_of<'a>(mut changes: impl Iterator<Item = Change<'a>>) -> Arc<[Span]> {
    let few: Vec<&[u8]> = changes.by_ref().take(KEYS_APART_MAX + 1).map(|change| change.key).collect();
    if few.len() <= KEYS_APART_MAX {
        return few.into_iter().map(|key| versions_of(key, key)).collect();
    }

    // Keys mostly come index by index, so the map is asked once for each run of them.
    let mut by_index: BTreeMap<&[u8], Ends<'_>> = BTreeMap::new();
    let mut keys = few.into_iter().chain(changes.map(|change| change.key)).peekable();
    while let Some(key) = keys.next() {
        let index = key.get(..INDEX_PREFIX_LEN).unwrap_or(key);
        let ends = by_index.entry(index).or_insert(Ends { first: key, last: key });
        ends.widen(key);
        while let Some(key) = keys.next_if(|next| next.get(..INDEX_PREFIX_LEN) == Some(index)) {
            ends.widen(key);
        }
    }
    by_index.into_values().map(|ends| versions_of(ends.first, ends.last)).collect()
}

/// Of some keys, those whose versions come first and last.
struct Ends<'a> {
    first: &'a [u8],
    last: &'a [u8],
}

impl<'a> Ends<'a> {
    fn widen(&mut self, key: &'a [u8]) {
        // The versions of a key end behind those of any longer key that begins with it (`prefixes`).
        if key > self.last {
            if key.len() <= self.last.len() || !key.starts_with(self.last) {
                self.last = key;
            }
        } else {
            self.first = key.min(self.first);
            if self.last.starts_with(key) {
                self.last = key;
            }
        }
    }
}

#[derive(Default)]
pub(super) struct RecentWrites {
    /// The number of the next write.
    next: u64,
    /// Ascending.
    under_way: Vec<u64>,
    /// Ascending by the number of their write.
    outlines: VecDeque<(u64, Outline)>,
    /// `outlines` is complete from this write on.
    complete_from: u64,
    bytes: usize,
}

fn bytes_of(span: &Span) -> usize {
    ENTRY_BYTES + span.start.len() + span.end.len()
}

impl RecentWrites {
    /// Returns the number of the write, and the evicted outlines, which the caller frees after it has released its lock.
    pub fn begin(&mut self, outline: Outline, bytes_max: usize) -> (u64, SmallVec<[Outline; 4]>) {
        let number = self.next;
        self.next += 1;
        self.under_way.push(number);
        self.bytes += outline.bytes;
        self.outlines.push_back((number, outline));

        let mut evicted = SmallVec::new();
        while self.bytes > bytes_max
            && let Some((oldest, outline)) = self.outlines.pop_front()
        {
            self.bytes -= outline.bytes;
            self.complete_from = oldest + 1;
            evicted.push(outline);
        }
        (number, evicted)
    }

    /// Returns the mark of this moment.
    pub fn finish(&mut self, number: u64) -> WriteMark {
        self.under_way.retain(|other| *other != number);
        WriteMark(self.under_way.first().copied().unwrap_or(self.next))
    }

    /// What has been written since `mark`, or is being written. `None`: some of it is forgotten.
    pub fn since(&self, mark: WriteMark) -> Option<impl Iterator<Item = &Span>> {
        let newest_first = self.outlines.iter().rev().take_while(move |(number, _)| *number >= mark.0);
        (mark.0 >= self.complete_from)
            .then(|| newest_first.flat_map(|(_, outline)| outline.spans.iter().rev()))
    }

    #[cfg(test)]
    pub fn bytes(&self) -> usize {
        self.outlines.iter().flat_map(|(_, outline)| outline.spans.iter()).map(bytes_of).sum()
    }
}
