//! The unreplicated locks of long scans, packed: one run for each page of rows.
//!
//! A lock leaves its run for an entry of the lock table when another request asks about its key, so queues know nothing of runs.

use crate::mvcc::Holder;
use kv::{Key, Span, TxnId};
use std::{ops::Range, sync::Arc};

/// Rows of a locking scan from which on its locks are packed.
pub const RUN_KEYS_MIN: usize = 100;
/// Runs of one range, and bytes of their keys. A look-up passes all runs.
const RUNS_MAX: usize = 512;
const RUN_BYTES_MAX: usize = 32 << 20;

/// Ascending keys in one buffer.
#[derive(Debug, PartialEq, Eq)]
pub struct SortedKeys {
    bytes: Vec<u8>,
    places: Vec<Range<u32>>,
}

impl SortedKeys {
    pub fn new<'a>(keys: impl Iterator<Item = &'a Key>) -> SortedKeys {
        let mut keys: Vec<&[u8]> = keys.map(|key| &key[..]).collect();
        keys.sort_unstable();

        let mut end = 0;
        let place = |key: &&[u8]| {
            let start = end;
            end += key.len() as u32;
            start..end
        };
        SortedKeys { bytes: keys.concat(), places: keys.iter().map(place).collect() }
    }

    fn key(&self, place: &Range<u32>) -> &[u8] {
        &self.bytes[place.start as usize..place.end as usize]
    }

    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.places.iter().map(|place| self.key(place))
    }

    /// The numbers of the keys in `span`.
    fn within(&self, span: &Span) -> Range<usize> {
        let is_below = |place: &Range<u32>| self.key(place) < &span.start[..];
        let is_before_end = |place: &Range<u32>| is_below(place) || span.contains(self.key(place));
        if self.places.last().is_none_or(is_below) || !is_before_end(&self.places[0]) {
            return 0..0;
        }
        self.places.partition_point(is_below)..self.places.partition_point(is_before_end)
    }
}

#[derive(Clone)]
struct Run {
    holder: Holder,
    keys: Arc<SortedKeys>,
    is_held: Vec<bool>,
    held: usize,
}

impl Run {
    /// Gives up the keys with these numbers, and says whether it held any.
    fn give_up(&mut self, keys: Range<usize>) -> bool {
        let count: usize =
            self.is_held[keys].iter_mut().map(|is_held| usize::from(std::mem::take(is_held))).sum();
        self.held -= count;
        count > 0
    }
}

#[derive(Default)]
pub(super) struct LockRuns(Vec<Run>);

impl LockRuns {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Beyond the bounds the locks are not remembered, for a refresh proves the reads anyway.
    pub fn add(&mut self, keys: Arc<SortedKeys>, holder: Holder) {
        // A scan that has met a newer row comes again.
        self.0.retain(|run| run.holder != holder || run.keys != keys);

        let bytes = self.0.iter().map(|run| run.keys.bytes.len()).sum::<usize>() + keys.bytes.len();
        if self.0.len() < RUNS_MAX && bytes <= RUN_BYTES_MAX {
            let held = keys.places.len();
            self.0.push(Run { holder, keys, is_held: vec![true; held], held });
        }
    }

    /// Whether another transaction may hold a key of `span`.
    pub fn has_others(&self, span: &Span, own: Option<TxnId>) -> bool {
        self.0.iter().any(|run| Some(run.holder.txn_id) != own && !run.keys.within(span).is_empty())
    }

    /// Takes out the locks in `span` of the holders that are `chosen`, and returns these.
    pub fn take(&mut self, span: &Span, chosen: impl Fn(&Holder) -> bool) -> Vec<Holder> {
        let mut holders = Vec::new();
        self.0.retain_mut(|run| {
            if chosen(&run.holder) && run.give_up(run.keys.within(span)) {
                holders.push(run.holder.clone());
            }
            run.held > 0
        });
        holders
    }

    /// The holder of each run, and the keys that it still holds there.
    pub fn iter(&self) -> impl Iterator<Item = (&Holder, impl Iterator<Item = &[u8]>)> {
        self.0.iter().map(|run| {
            let keys = run.keys.iter().zip(&run.is_held).filter_map(|(key, is_held)| is_held.then_some(key));
            (&run.holder, keys)
        })
    }

    pub fn release_all(&mut self, txn: TxnId) {
        self.0.retain(|run| run.holder.txn_id != txn);
    }

    /// Takes out the locks from `key` on.
    pub fn split_off(&mut self, key: &Key) -> LockRuns {
        let below = Span::new(Key::new(), key.clone());
        let mut right = LockRuns(self.0.clone());
        right.take(&below, |_| true);

        self.0.retain_mut(|run| {
            run.give_up(run.keys.within(&below).end..run.is_held.len());
            run.held > 0
        });
        right
    }
}
