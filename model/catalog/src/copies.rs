//! How far the columnar copies of tables are, from the descriptors of ranges and the reports of cells.

use crate::wishes::WishRow;
use kv::report::{CellReport, CopyObstacle, CopyReport};
use kv::{CellDescriptor, RangeDescriptor, Span, StoreId};
use std::collections::{BTreeMap, BTreeSet};

const WHOLE: u32 = 1_000_000;

/// What the cluster has told at one moment.
#[derive(Default)]
pub struct CopySurvey {
    /// Ascending, each with its keys as far as they are known.
    ranges: Vec<(Span, RangeDescriptor)>,
    /// Of each cell that has answered, by the ids of ranges.
    reports: BTreeMap<StoreId, BTreeMap<u64, CopyReport>>,
}

/// The copies of some tables.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyProgress {
    /// Each copy of a range counts alike.
    copies: u64,
    built_millionths: u64,
    /// Some range has no whole copy.
    pub has_gap: bool,
    pub stores: BTreeSet<StoreId>,
    /// Of the best copy of each range.
    pub rows: u64,
    /// Of all copies.
    pub file_bytes: u64,
    /// The first reason that was met.
    pub waiting_for: Option<String>,
}

impl CopyProgress {
    /// From 0 to 1. It is 1 only if `is_whole`.
    pub fn share(&self) -> f64 {
        let millionths = self.built_millionths.checked_div(self.copies).unwrap_or(WHOLE.into());
        millionths as f64 / f64::from(WHOLE)
    }

    /// Whether all copies are built that have a cell.
    pub fn is_whole(&self) -> bool {
        self.built_millionths == self.copies * u64::from(WHOLE)
    }

    fn wait(&mut self, what: impl FnOnce() -> String) {
        self.waiting_for.get_or_insert_with(what);
    }

    /// Counts a copy that has not begun.
    fn lack(&mut self, what: impl FnOnce() -> String) {
        self.copies += 1;
        self.wait(what);
    }
}

impl CopySurvey {
    /// `ranges` may be outlines.
    pub fn new(ranges: Vec<RangeDescriptor>, cells: Vec<(CellDescriptor, Option<CellReport>)>) -> CopySurvey {
        let mut ranges: Vec<_> = ranges.into_iter().map(|range| (range.known_span(), range)).collect();
        ranges.sort_by(|(a, _), (b, _)| (&a.start, &a.end).cmp(&(&b.start, &b.end)));

        let copies_of = |(cell, report): (CellDescriptor, Option<CellReport>)| {
            let copies = report?.positions.into_iter().filter_map(|own| Some((own.range_id, own.columnar?)));
            Some((StoreId(cell.store_id), copies.collect()))
        };
        CopySurvey { ranges, reports: cells.into_iter().filter_map(copies_of).collect() }
    }

    pub fn progress(&self, tables: &[WishRow]) -> CopyProgress {
        let mut progress = CopyProgress::default();
        for table in tables {
            table.columnar_spans().for_each(|span| self.add_span(&mut progress, table, &span));
        }
        progress
    }

    fn add_span(&self, progress: &mut CopyProgress, table: &WishRow, span: &Span) {
        let from = self.ranges.partition_point(|(own, _)| own.end <= span.start);
        let ranges =
            &self.ranges[from..self.ranges.partition_point(|(own, _)| own.start < span.end).max(from)];

        // Addressing rows may be missing, in a domicile that is silent or was cut just now.
        let mut known_until = &span.start;
        for (own, range) in ranges {
            self.add_range(progress, table, range);
            if own.start <= *known_until {
                known_until = known_until.max(&own.end);
            }
        }
        if *known_until < span.end {
            progress.has_gap = true;
            progress.lack(|| "the table's domicile, which does not tell its ranges".to_owned());
        }
    }

    fn add_range(&self, progress: &mut CopyProgress, table: &WishRow, range: &RangeDescriptor) {
        let (id, wanted) = (range.id(), table.wishes.columnar_replicas);
        let wish = range
            .columnar()
            .filter(|wish| (wish.table_id, wish.index_id) == (table.table_id, table.primary_id));
        let keepers: Vec<StoreId> = wish.into_iter().flat_map(|wish| wish.keepers()).collect();

        let reports: Vec<CopyReport> =
            keepers.iter().filter_map(|store| self.add_copy(progress, range, *store)).collect();
        progress.has_gap |= reports.iter().all(|report| report.millionths < WHOLE);
        progress.rows += reports.iter().map(|report| report.rows).max().unwrap_or(0);

        match keepers.len() {
            _ if wish.is_none_or(|wish| wish.copies != wanted) => {
                progress.lack(|| "the placement driver".to_owned())
            }
            0 => progress.lack(|| format!("a cell that can keep a copy of range {id}")),
            kept if kept < wanted as usize => {
                progress.wait(|| format!("more cells: {kept} of {wanted} copies of range {id} have one"));
            }
            _ => {}
        }
    }

    fn add_copy(
        &self,
        progress: &mut CopyProgress,
        range: &RangeDescriptor,
        store: StoreId,
    ) -> Option<CopyReport> {
        progress.stores.insert(store);
        let of_cell = self.reports.get(&store);
        let Some(report) = of_cell.and_then(|reports| reports.get(&range.range_id)) else {
            progress.lack(|| match of_cell {
                Some(_) => format!("a replica of range {} on {store}", range.id()),
                None => format!("{store}, which does not answer"),
            });
            return None;
        };

        progress.copies += 1;
        progress.built_millionths += u64::from(report.millionths.min(WHOLE));
        progress.file_bytes += report.file_bytes;
        match report.obstacle() {
            CopyObstacle::Nothing => {}
            CopyObstacle::Replica => {
                progress.wait(|| format!("the replica of range {} on {store} to catch up", range.id()))
            }
            CopyObstacle::Transaction => {
                progress.wait(|| format!("a transaction that has written in range {}", range.id()))
            }
            CopyObstacle::Room => progress.wait(|| format!("room on {store} (its disk, or --columnar-disk)")),
            CopyObstacle::Failure => progress.wait(|| format!("{store}, whose log says what has failed")),
        }
        Some(*report)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::descriptor::TableWishes;
    use kv::report::ReplicaPosition;
    use kv::wishes::ColumnarWish;
    use kv::{DomicileId, key};

    fn table(columnar_replicas: u32) -> [WishRow; 1] {
        let wishes = TableWishes { columnar_replicas, ..Default::default() };
        [WishRow {
            table_id: 100,
            primary_id: 1,
            primary_domicile_ids: vec![16],
            wishes,
            ..Default::default()
        }]
    }

    /// Two ranges, as an outsider sees them, which stores 1 and 2 keep.
    fn halves() -> Vec<RangeDescriptor> {
        let all = key::index_span(DomicileId(16), 100, 1);
        let middle = [&all.start[..], b"value"].concat();
        let range = |(span, id): (Span, u64)| {
            let mut range = RangeDescriptor { range_id: id, domicile_id: 16, span, ..Default::default() };
            let wish = ColumnarWish { table_id: 100, index_id: 1, copies: 1, keeper_ids: vec![id] };
            range.edit_wishes(|wishes| wishes.columnar = Some(wish));
            range.outline()
        };
        [Span::new(all.start, middle.clone()), Span::new(middle, all.end)]
            .into_iter()
            .zip(1..)
            .map(range)
            .collect()
    }

    fn cell(id: u64, millionths: u32, obstacle: CopyObstacle) -> (CellDescriptor, Option<CellReport>) {
        let columnar = Some(CopyReport { millionths, rows: 10, file_bytes: 70, obstacle: obstacle as i32 });
        let positions = vec![ReplicaPosition { range_id: id, columnar, ..Default::default() }];
        (
            CellDescriptor { store_id: id, ..Default::default() },
            Some(CellReport { positions, ..Default::default() }),
        )
    }

    #[test]
    fn a_copy_is_whole_only_if_each_range_is_known_and_says_so() {
        let built = |id| cell(id, WHOLE, CopyObstacle::Nothing);
        let shown = |ranges, cells, replicas| {
            let progress = CopySurvey::new(ranges, cells).progress(&table(replicas));
            assert_eq!(progress.is_whole(), progress.share() == 1.0);
            (progress.share(), progress.has_gap, progress.waiting_for.unwrap_or_default())
        };

        assert_eq!(shown(halves(), vec![built(1), built(2)], 1), (1.0, false, String::new()));
        assert_eq!(shown(halves(), vec![built(1), built(2)], 2), (0.5, false, "the placement driver".into()));
        assert_eq!(shown(halves(), vec![built(1)], 1), (0.5, true, "s2, which does not answer".into()));

        let (share, has_gap, waiting_for) =
            shown(halves(), vec![built(1), cell(2, WHOLE / 2, CopyObstacle::Room)], 1);
        assert!(share == 0.75 && has_gap && waiting_for.starts_with("room on s2"), "{share} {waiting_for}");
        let (share, has_gap, waiting_for) = shown(halves()[..1].to_vec(), vec![built(1), built(2)], 1);
        assert!(share < 1.0 && has_gap && waiting_for.contains("domicile"), "{share} {waiting_for}");
    }
}
