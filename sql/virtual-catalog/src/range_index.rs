//! Finds the ranges that hold a span without looking at all of them.

use super::cluster::RangeRow;
use kv::{Key, Span};

/// Addressing rows may be a little old, and an outline names whole indexes, so ranges can overlap here.
pub(super) struct RangeIndex<'r> {
    /// By their starts, each with the furthest end up to it.
    ranges: Vec<(&'r RangeRow, Key)>,
}

impl<'r> RangeIndex<'r> {
    pub(super) fn new(ranges: &'r [RangeRow]) -> RangeIndex<'r> {
        let mut sorted: Vec<&RangeRow> = ranges.iter().collect();
        sorted.sort_by(|one, other| one.span.start.cmp(&other.span.start));

        let (mut furthest, mut ranges) = (Key::default(), Vec::with_capacity(sorted.len()));
        for range in sorted {
            furthest = furthest.max(range.span.end_key());
            ranges.push((range, furthest.clone()));
        }
        RangeIndex { ranges }
    }

    /// In the order of their keys.
    pub(super) fn overlapping(&self, span: &Span) -> Vec<&'r RangeRow> {
        let first = self.ranges.partition_point(|(_, furthest)| *furthest <= span.start);
        let (end, rest) = (span.end_key(), self.ranges[first..].iter().map(|(range, _)| *range));
        rest.take_while(|range| range.span.start < end).filter(|range| range.span.overlaps(span)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_finds_what_a_look_at_every_range_finds() {
        let span = |start: u8, end: u8| Span::new(vec![start], vec![end]);
        let borders = [(1, 3), (2, 9), (3, 4), (4, 6), (4, 6), (11, 12)];
        let range =
            |(range_id, (start, end))| RangeRow { range_id, span: span(start, end), ..Default::default() };
        let ranges: Vec<RangeRow> = (0u64..).zip(borders).map(range).collect();

        let index = RangeIndex::new(&ranges);
        for start in 0..13 {
            for end in start + 1..14 {
                let wanted = span(start, end);
                let found = index.overlapping(&wanted).into_iter().map(|range| range.range_id);
                let all = ranges.iter().filter(|range| range.span.overlaps(&wanted));
                assert!(found.eq(all.map(|range| range.range_id)), "{start} to {end}");
            }
        }
    }
}
