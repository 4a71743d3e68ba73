//! The spans that a serializable transaction has read, with the columns that it has used of their rows.
//!
//! A transaction that has read a warehouse's tax rate does not depend on the warehouse's balance. Its refresh therefore names the
//! columns, and the cell compares only those. Comparing more is always safe, so a set that reaches a bound falls back to whole rows.

use kv::{Span, request::ColumnIds};
use kv_client::spans::SpanSet;
use std::sync::Arc;

/// The number of distinct column lists in a set. Reads with further lists count as reads of whole rows.
const COLUMN_LISTS_MAX: usize = 64;

pub(crate) struct ReadSet {
    whole: SpanSet,
    /// The column lists are distinct, and each has at least one span. Tables that use the same column ids share an entry.
    partial: Vec<(Arc<ColumnIds>, SpanSet)>,
    bytes_max: usize,
}

impl ReadSet {
    pub fn new(bytes_max: usize) -> ReadSet {
        ReadSet { whole: SpanSet::new(bytes_max), partial: Vec::new(), bytes_max }
    }

    pub fn is_empty(&self) -> bool {
        self.whole.is_empty() && self.partial.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.whole.bytes() + self.partial.iter().map(|(_, spans)| spans.bytes()).sum::<usize>()
    }

    /// Returns all spans. They are not sorted, and may overlap.
    pub fn iter(&self) -> impl Iterator<Item = Span> + '_ {
        self.with_columns().map(|(span, _)| span)
    }

    /// As `iter`, with the used columns of each span. `None` stands for whole rows.
    pub fn with_columns(&self) -> impl Iterator<Item = (Span, Option<&ColumnIds>)> {
        let partial = self
            .partial
            .iter()
            .flat_map(|(columns, spans)| spans.iter().map(|span| (span, Some(&**columns))));
        self.whole.iter().map(|span| (span, None)).chain(partial.filter(|(span, _)| !self.whole.covers(span)))
    }

    /// Notes a read of whole rows.
    pub fn insert(&mut self, span: Span) {
        self.whole.insert(span);
    }

    /// Notes a read that has used only `columns`, if they are known.
    pub fn insert_using(&mut self, span: Span, columns: Option<&Arc<ColumnIds>>) {
        if !span.is_point() && span.start >= span.end {
            return;
        }
        let Some(columns) = columns else { return self.insert(span) };
        self.spans_using(columns).insert(span);
        self.keep_bound();
    }

    /// Moves all reads of `other`, which has the same bound, into this set.
    pub fn append(&mut self, other: &mut ReadSet) {
        self.whole.append(&mut other.whole);
        for (columns, mut spans) in other.partial.drain(..) {
            assert!(!spans.is_empty(), "every column list has a span");
            self.spans_using(&columns).append(&mut spans);
        }
        self.keep_bound();
    }

    /// Turns all reads into reads of whole rows, and returns their spans.
    pub fn widen(&mut self) -> &mut SpanSet {
        for (_, mut spans) in self.partial.drain(..) {
            self.whole.append(&mut spans);
        }
        &mut self.whole
    }

    /// Removes the spans that `other` covers.
    pub fn subtract(&mut self, other: &SpanSet) {
        self.whole.subtract(other);
        self.partial.iter_mut().for_each(|(_, spans)| spans.subtract(other));
        self.partial.retain(|(_, spans)| !spans.is_empty());
    }

    pub fn clear(&mut self) {
        self.whole.clear();
        self.partial.clear();
    }

    /// The caller must add a span to the result.
    fn spans_using(&mut self, columns: &Arc<ColumnIds>) -> &mut SpanSet {
        let count = self.partial.len();
        let position = self.partial.iter().position(|(known, _)| known == columns).unwrap_or(count);
        if position == COLUMN_LISTS_MAX {
            return &mut self.whole;
        }
        if position == count {
            self.partial.push((columns.clone(), SpanSet::new(self.bytes_max)));
        }
        &mut self.partial[position].1
    }

    fn keep_bound(&mut self) {
        if self.bytes() > self.bytes_max {
            self.widen();
        }
    }
}
