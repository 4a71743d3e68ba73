//! Spans that do not overlap, each with a value. No span here is a point or empty.

use kv::{Key, Span};
use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
};

/// What a span takes in a half-filled node, and in the heads of its two allocations.
const ENTRY_BYTES: usize = 224;

/// The start, the end and the value of a span.
pub(super) type Entry<'a, V> = (&'a Key, &'a Key, V);

pub(super) struct SpanMap<V> {
    by_start: BTreeMap<Key, (Key, V)>,
    bytes: usize,
}

impl<V> Default for SpanMap<V> {
    fn default() -> Self {
        SpanMap { by_start: BTreeMap::new(), bytes: 0 }
    }
}

impl<V: Copy> SpanMap<V> {
    pub fn len(&self) -> usize {
        self.by_start.len()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn iter(&self) -> impl Iterator<Item = Entry<'_, V>> {
        self.by_start.iter().map(|(start, (end, value))| (start, end, *value))
    }

    /// The spans that overlap `[start, end)`, which is not empty, in ascending order.
    pub fn overlapping<'a>(
        &'a self,
        start: &[u8],
        end: &[u8],
    ) -> impl DoubleEndedIterator<Item = Entry<'a, V>> + use<'a, V> {
        let before = self.by_start.range::<[u8], _>((Unbounded, Excluded(start))).next_back();
        let before = before.filter(|(_, (its_end, _))| its_end[..] > *start);
        let within = self.by_start.range::<[u8], _>((Included(start), Excluded(end)));
        before.into_iter().chain(within).map(|(start, (end, value))| (start, end, *value))
    }

    /// Takes `span` out. What is left of a span on either side gets its value from `rest`.
    pub fn cut(&mut self, span: &Span, rest: impl Fn(V) -> V) {
        while let Some((found, value)) = self.take_first(span) {
            if found.start < span.start {
                self.add(Span::new(found.start, span.start.clone()), rest(value));
            }
            if span.end < found.end {
                self.add(Span::new(span.end.clone(), found.end), rest(value));
            }
        }
    }

    /// Gives `span` a value, whatever its parts had before.
    pub fn set(&mut self, span: Span, value: V) {
        self.cut(&span, |kept| kept);
        self.add(span, value);
    }

    /// Makes one span of `span` and all that overlap or touch it.
    pub fn join(&mut self, span: Span, value: V) {
        let around = |at: &[u8]| {
            let last = self.by_start.range::<[u8], _>((Unbounded, Included(at))).next_back();
            last.filter(|(_, (end, _))| end[..] >= *at).map(|(start, (end, _))| (start.clone(), end.clone()))
        };
        let start = around(&span.start).map_or(span.start, |(start, _)| start);
        let end = around(&span.end).map_or(span.end, |(_, end)| end);
        self.set(Span::new(start, end), value);
    }

    /// Makes one span of neighbours and of what lies between them, wherever `merge` has a value for both.
    pub fn merge_neighbours(&mut self, merge: impl Fn(V, V) -> Option<V>) {
        let mut merged: Vec<(Span, V)> = Vec::new();
        for (start, (end, value)) in std::mem::take(self).by_start {
            if let Some((last, last_value)) = merged.last_mut()
                && let Some(both) = merge(*last_value, value)
            {
                (last.end, *last_value) = (end, both);
            } else {
                merged.push((Span::new(start, end), value));
            }
        }
        merged.into_iter().for_each(|(span, value)| self.add(span, value));
    }

    fn add(&mut self, span: Span, value: V) {
        assert!(span.start < span.end, "a span of the map holds something");
        self.bytes += ENTRY_BYTES + span.start.len() + span.end.len();
        self.by_start.insert(span.start, (span.end, value));
    }

    fn take_first(&mut self, span: &Span) -> Option<(Span, V)> {
        let start = self.overlapping(&span.start, &span.end).next()?.0.clone();
        let (end, value) = self.by_start.remove(&start)?;
        self.bytes -= ENTRY_BYTES + start.len() + end.len();
        Some((Span::new(start, end), value))
    }
}
