//! The last write of each key, in maps that a reader can keep while writers go on.
//!
//! Each keyspace is divided into *stripes*: spans of keys with a map and a lock of their own. The borders divide the keys of the
//! previous layer evenly. Busy ranges thus write to different stripes, even within one table, and splits and merges need no handling.

use crate::{
    merge::Write,
    seam::{Seek, StateReader, StoreError},
};
use bytes::Bytes;
use imbl::OrdMap;
use kv::command::{Keyspace, WriteBatch, WriteIter};
use parking_lot::RwLock;
use smallvec::SmallVec;
use std::{
    collections::VecDeque,
    ops::Bound,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

/// Stripes in one keyspace.
const STRIPES_MAX: usize = 16;
/// Keys of the previous layer for each stripe.
const STRIPE_KEYS_MIN: usize = 4;
/// An iterator copies so many writes after one search of a map. The number doubles with each search, until the next long seek.
const READ_AHEAD_FIRST: usize = 4;
const READ_AHEAD_MAX: usize = 64;

/// Most keys lie in the nodes of the map, so a search follows few pointers.
type InlineKey = SmallVec<[u8; 36]>;

/// What a write takes in a half-filled node.
const ENTRY_BYTES: usize = 2 * size_of::<(InlineKey, Option<Bytes>)>();

/// The memory that the batches take in a layer at most.
pub(super) fn bytes_of(batches: &[&WriteBatch]) -> usize {
    batches.iter().map(|batch| batch.as_bytes().len() + batch.len() * ENTRY_BYTES).sum()
}

/// The writes of one keyspace.
struct Stripes {
    /// The lowest key of each stripe but the first, ascending.
    borders: Arc<[InlineKey]>,
    /// `None` is a deletion.
    maps: Box<[RwLock<OrdMap<InlineKey, Option<Bytes>>>]>,
}

impl Stripes {
    fn new(borders: Vec<InlineKey>) -> Stripes {
        assert!(borders.len() < STRIPES_MAX && borders.is_sorted(), "stripes are few, and in key order");
        Stripes { maps: (0..=borders.len()).map(|_| RwLock::default()).collect(), borders: borders.into() }
    }

    fn index_of(&self, key: &[u8]) -> usize {
        self.borders.partition_point(|border| border[..] <= *key)
    }

    /// The stripes that overlap `[start, end)`. An empty `end` is no bound.
    fn overlapping(&self, start: &[u8], end: &[u8]) -> std::ops::Range<usize> {
        self.index_of(start)..self.borders.partition_point(|border| end.is_empty() || border[..] < *end) + 1
    }

    fn successor(&self) -> Stripes {
        let maps: Vec<_> = self.maps.iter().map(|map| map.read()).collect();
        let keys: usize = maps.iter().map(|map| map.len()).sum();
        let stride = keys.div_ceil(STRIPES_MAX).max(STRIPE_KEYS_MIN);
        Stripes::new(maps.iter().flat_map(|map| map.keys()).step_by(stride).skip(1).cloned().collect())
    }
}

impl Default for Stripes {
    fn default() -> Stripes {
        Stripes::new(Vec::new())
    }
}

impl Clone for Stripes {
    fn clone(&self) -> Stripes {
        let maps = self.maps.iter().map(|map| RwLock::new(map.read().clone())).collect();
        Stripes { borders: self.borders.clone(), maps }
    }
}

#[derive(Default)]
pub(super) struct Layer {
    keyspaces: [Stripes; Keyspace::ALL.len()],
    bytes: AtomicUsize,
}

impl Clone for Layer {
    fn clone(&self) -> Layer {
        Layer { keyspaces: self.keyspaces.clone(), bytes: self.bytes().into() }
    }
}

impl Layer {
    /// An empty layer whose stripes divide the keys of this one evenly.
    pub fn successor(&self) -> Layer {
        Layer { keyspaces: self.keyspaces.each_ref().map(Stripes::successor), bytes: AtomicUsize::new(0) }
    }

    /// Replaced writes count too, because the values of a batch share one allocation.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    /// Counts `bytes` more, if `allows` accepts the new total. Returns the previous total.
    pub fn reserve(&self, bytes: usize, allows: impl Fn(usize) -> bool) -> Option<usize> {
        self.bytes
            .fetch_update(Relaxed, Relaxed, |before| allows(before + bytes).then_some(before + bytes))
            .ok()
    }

    /// Adds well-formed batches whose bytes are reserved. No reader may hold the layer meanwhile, but other writers may.
    pub fn add(&self, batches: &[&WriteBatch]) {
        for batch in batches {
            let flat = Bytes::copy_from_slice(batch.as_bytes());
            for write in WriteIter::new(&flat).flatten() {
                let (key, value) =
                    (InlineKey::from_slice(write.key), write.value.map(|value| flat.slice_ref(value)));
                let stripes = &self.keyspaces[write.keyspace as usize];
                stripes.maps[stripes.index_of(write.key)].write().insert(key, value);
            }
        }
    }

    /// Locks the stripe of `key`, as a writer does that is in the middle of an insertion.
    #[cfg(test)]
    pub fn lock_stripe(&self, keyspace: Keyspace, key: &[u8]) -> impl Sized + use<'_> {
        let stripes = &self.keyspaces[keyspace as usize];
        stripes.maps[stripes.index_of(key)].write()
    }

    /// `Some(None)`: the key is deleted.
    pub fn get(&self, keyspace: Keyspace, key: &[u8]) -> Option<Option<Bytes>> {
        let stripes = &self.keyspaces[keyspace as usize];
        stripes.maps[stripes.index_of(key)].read().get(key).cloned()
    }

    /// Whether it has a write in `[start, end)`. An empty `end` is no bound.
    pub fn touches(&self, keyspace: Keyspace, start: &[u8], end: &[u8]) -> bool {
        let stripes = &self.keyspaces[keyspace as usize];
        self.bytes() > 0
            && stripes.overlapping(start, end).any(|stripe| {
                stripes.maps[stripe]
                    .read()
                    .get_next(start)
                    .is_some_and(|(key, _)| end.is_empty() || key[..] < *end)
            })
    }

    /// The writes in a span that it [touches](Layer::touches), as they are now.
    pub fn range(
        self: &Arc<Self>,
        keyspace: Keyspace,
        (start, end): (&[u8], &[u8]),
        reverse: bool,
    ) -> Writes {
        Writes {
            layer: self.clone(),
            keyspace,
            reverse,
            stripes: self.keyspaces[keyspace as usize].overlapping(start, end),
            start: InlineKey::from_slice(start),
            end: (!end.is_empty()).then(|| InlineKey::from_slice(end)),
            ahead: VecDeque::new(),
            read_ahead: READ_AHEAD_FIRST,
        }
    }

    /// The writes that `store` needs to show the same rows. A lock or marker that it has never seen needs no tombstone.
    pub fn to_batch(&self, store: &dyn StateReader) -> WriteBatch {
        let mut batch = WriteBatch::default();
        batch.reserve(self.bytes());
        for (keyspace, stripes) in Keyspace::ALL.into_iter().zip(&self.keyspaces) {
            let is_short_lived = matches!(keyspace, Keyspace::Locks | Keyspace::Markers);
            for map in &stripes.maps {
                for (key, value) in map.read().iter() {
                    match value {
                        Some(value) => batch.put(keyspace, key, value),
                        None if is_short_lived && matches!(store.get(keyspace, key), Ok(None)) => {}
                        None => batch.delete(keyspace, key),
                    }
                }
            }
        }
        batch
    }
}

/// The writes of a layer in one span. It owns the layer and so cannot keep a map's iterator; it reads ahead instead.
pub(super) struct Writes {
    layer: Arc<Layer>,
    keyspace: Keyspace,
    reverse: bool,
    /// The stripes and the span that have not been read yet.
    stripes: std::ops::Range<usize>,
    start: InlineKey,
    end: Option<InlineKey>,
    ahead: VecDeque<(InlineKey, Option<Bytes>)>,
    read_ahead: usize,
}

impl Writes {
    fn has_unread(&self) -> bool {
        !self.stripes.is_empty() && self.end.as_ref().is_none_or(|end| self.start < *end)
    }

    /// Fills the empty queue from the next stripe.
    fn read(&mut self) {
        let stripe = if self.reverse { self.stripes.end - 1 } else { self.stripes.start };
        let map = self.layer.keyspaces[self.keyspace as usize].maps[stripe].read();
        let bounds =
            (Bound::Included(&self.start), self.end.as_ref().map_or(Bound::Unbounded, Bound::Excluded));
        let rest =
            map.range::<_, InlineKey>(bounds).map(|(key, value)| (InlineKey::from_slice(key), value.clone()));
        if self.reverse {
            self.ahead.extend(rest.rev().take(self.read_ahead));
        } else {
            self.ahead.extend(rest.take(self.read_ahead));
        }

        match (self.ahead.get(self.read_ahead - 1), self.reverse) {
            (None, true) => self.stripes.end -= 1,
            (None, false) => self.stripes.start += 1,
            (Some((last, _)), true) => self.end = Some(InlineKey::from_slice(last)),
            (Some((last, _)), false) => {
                self.start = InlineKey::from_slice(last);
                self.start.push(0);
            }
        }
        self.read_ahead = (2 * self.read_ahead).min(READ_AHEAD_MAX);
    }
}

impl Iterator for Writes {
    type Item = Write;

    fn next(&mut self) -> Option<Write> {
        while self.ahead.is_empty() && self.has_unread() {
            self.read();
        }
        self.ahead.pop_front().map(|(key, value)| (Bytes::copy_from_slice(&key), value))
    }
}

impl Seek for Writes {
    fn seek(&mut self, to: &[u8]) -> Result<(), StoreError> {
        assert!(!self.reverse, "only ascending iterators seek");
        while self.ahead.front().is_some_and(|(key, _)| key[..] < *to) {
            self.ahead.pop_front();
        }

        if self.ahead.is_empty() && self.start[..] < *to {
            let stripe = self.layer.keyspaces[self.keyspace as usize].index_of(to);
            self.stripes.start = self.stripes.start.max(stripe);
            (self.start, self.read_ahead) = (InlineKey::from_slice(to), READ_AHEAD_FIRST);
        }
        Ok(())
    }
}
