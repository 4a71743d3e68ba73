//! When each table was last written, so that a refresh need not scan one that nobody writes.
//!
//! Tables share slots, which can only make one look younger than it is.

use kv::{Span, Timestamp, key};
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;

const SLOTS: u64 = 4_093;
/// Versions from before the store was opened lie less than this ahead of that time, by clock offsets and GLOBAL tables.
const AHEAD_NS_MAX: u64 = 30_000_000_000;

pub(super) struct LastWrites {
    wall_ns: Box<[AtomicU64]>,
    /// `None`: the store was empty then.
    opened: Option<Instant>,
}

impl LastWrites {
    pub fn new(opened: Option<Instant>) -> LastWrites {
        LastWrites { wall_ns: (0..SLOTS).map(|_| AtomicU64::new(0)).collect(), opened }
    }

    /// A key begins with its domicile and table.
    fn slot(&self, table: &[u8; 8]) -> &AtomicU64 {
        &self.wall_ns[(u64::from_be_bytes(*table) % SLOTS) as usize]
    }

    pub fn note(&self, key: &[u8], at: Timestamp) {
        let Some(slot) = key.first_chunk().map(|table| self.slot(table)) else { return };
        if slot.load(Ordering::Acquire) < at.wall_ns {
            slot.fetch_max(at.wall_ns, Ordering::AcqRel);
        }
    }

    /// See `StateReader::is_unwritten_since`.
    pub fn is_unwritten_since(&self, span: &Span, since: Timestamp, now: Timestamp) -> bool {
        let opened = self.opened.map(|opened| now.saturating_sub_ns(opened.elapsed().as_nanos() as u64));
        let Some(table) = span.start.first_chunk() else { return false };

        opened.is_none_or(|opened| opened.add_ns(AHEAD_NS_MAX) < since)
            && span.end_key() <= key::prefix_end(table)
            && self.slot(table).load(Ordering::Acquire) < since.wall_ns
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::DomicileId;

    #[tokio::test(start_paused = true)]
    async fn a_span_counts_as_unwritten_only_if_no_later_version_can_lie_in_it() {
        let at = |seconds: u64, logical| Timestamp::new(seconds * 1_000_000_000, logical);
        let table = |id| key::table_span(DomicileId(2), id);
        let writes = LastWrites::new(Some(Instant::now()));
        tokio::time::advance(std::time::Duration::from_secs(100)).await;

        // The store was opened at second 1,000, and holds the first of these already.
        let versions = [(100, at(1_020, 0)), (101, at(1_060, 1)), (101, at(1_050, 0)), (103, at(1_070, 0))];
        versions[1..].iter().for_each(|(id, at)| writes.note(&table(*id).start, *at));

        for (first, last) in [(100, 100), (101, 101), (102, 102), (102, 103), (103, 103)] {
            let span = Span::new(table(first).start, table(last).end);
            for since in (990..1_100).map(|seconds| at(seconds, 0)) {
                let is_written = versions.iter().any(|(id, at)| (first..=last).contains(id) && *at > since);
                assert!(
                    !(is_written && writes.is_unwritten_since(&span, since, at(1_100, 0))),
                    "{first} since {since}"
                );
            }
        }
        assert!(writes.is_unwritten_since(&table(101), at(1_061, 0), at(1_100, 0)));
    }
}
