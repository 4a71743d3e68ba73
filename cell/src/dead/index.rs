//! The dead spans of one index, and since when their parts are dead.
//!
//! ```text
//! spans   [------------------------------)     [--------)
//! ages    [---- 10:00 ----)[ 10:41 )[10:42)    [- 10:07 -)
//! ```
//! Spans that touch are one, so a read of the present passes a queue's whole history in one look. The head of a busy queue has always
//! just died, so a single timestamp for each span would shut out every transaction that began a moment ago. The ages let it pass
//! all but the parts that have died since.

use super::span_map::{Entry, SpanMap};
use crate::seam::DeadSpan;
use kv::{Span, Timestamp};

/// Parts that are too young for a read, behind which one look still searches for an older one.
const YOUNG_PARTS_MAX: usize = 64;

/// What is known of the number of versions in a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Size {
    WorthASeek,
    /// Writes have cut it, and may have left nothing. A scan asks for it only when it has stepped into it.
    Unknown,
}

#[derive(Default)]
pub(super) struct Index {
    spans: SpanMap<Size>,
    /// Covers all of `spans`. In a dead span no version lies above the timestamp.
    ages: SpanMap<Timestamp>,
    /// No age lies above it.
    newest: Timestamp,
}

impl Index {
    pub fn bytes(&self) -> usize {
        self.spans.bytes() + self.ages.bytes()
    }

    pub fn is_empty(&self) -> bool {
        self.spans.len() == 0
    }

    pub fn overlaps(&self, span: &Span) -> bool {
        self.spans.overlapping(&span.start, &span.end).next().is_some()
    }

    pub fn learn(&mut self, found: DeadSpan, size: Size, ages_max: usize) {
        self.spans.join(found.span.clone(), size);
        self.ages.set(found.span, found.newest);
        self.newest.forward(found.newest);

        if self.ages.len() > ages_max {
            self.merge_ages();
        }
    }

    pub fn cut(&mut self, span: &Span) {
        self.spans.cut(span, |_| Size::Unknown);
    }

    /// Gives memory back: that of old ages if they take most of it, and else all.
    pub fn shrink(&mut self) {
        let before = self.ages.bytes();
        if before > 2 * self.spans.bytes() {
            self.merge_ages();
        }
        if self.ages.bytes() >= before {
            *self = Index::default();
        }
    }

    /// Keeps the youngest quarter of the ages exact, which leaves about half of them at most.
    fn merge_ages(&mut self) {
        let mut times: Vec<Timestamp> = self.ages.iter().map(|(_, _, at)| at).collect();
        times.sort_unstable();
        let Some(&old) = times.get(times.len() * 3 / 4) else { return };
        self.ages.merge_neighbours(|a, b| Some(a.max(b)).filter(|both| *both <= old));
    }

    /// See `DeadSpans::next`.
    pub fn next(&self, within: &Span, reverse: bool, at: Timestamp) -> Option<DeadSpan> {
        let mut spans = self.spans.overlapping(&within.start, &within.end);
        let (start, end, size) = if reverse { spans.next_back() } else { spans.next() }?;
        let span = Span::new(start.max(&within.start).clone(), end.min(&within.end).clone());

        let found = if self.newest <= at {
            DeadSpan { span, newest: self.newest }
        } else {
            let ages = self.ages.overlapping(&span.start, &span.end);
            if reverse { first_old_part(ages.rev(), &span, at) } else { first_old_part(ages, &span, at) }?
        };
        let is_entered =
            if reverse { found.span.end == within.end } else { found.span.start == within.start };
        (is_entered || size == Size::WorthASeek).then_some(found)
    }
}

/// The first `ages` in a row that are at or below `at`, as one part of `span`.
fn first_old_part<'a>(
    mut ages: impl Iterator<Item = Entry<'a, Timestamp>>,
    span: &'a Span,
    at: Timestamp,
) -> Option<DeadSpan> {
    let (mut start, mut end, mut newest) = ages.by_ref().take(YOUNG_PARTS_MAX).find(|part| part.2 <= at)?;
    for part in ages.take_while(|part| part.2 <= at) {
        (start, end, newest) = (start.min(part.0), end.max(part.1), newest.max(part.2));
    }
    Some(DeadSpan { span: Span::new(start.max(&span.start).clone(), end.min(&span.end).clone()), newest })
}
