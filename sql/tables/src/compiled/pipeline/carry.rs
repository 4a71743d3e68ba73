//! Lets a locking scan, which fetches all columns, take references instead of unused large values (`modify::large`).

use super::{Pipeline, ScanOp, Source, Stage};
use crate::compiled::table::{TableCodec, unused_columns};
use kv::large::UnusedColumns;
use planner::Scalar;
use std::sync::Arc;

impl Pipeline {
    /// The positions in the descriptor that the filters read. `None`: the pipeline is not just a scan that yields `positions` of `table`.
    pub(crate) fn filtered_positions(&self, table: &TableCodec, positions: &[usize]) -> Option<Vec<usize>> {
        let Source::Scan(scan) = &self.source else { return None };
        if !self.stages.is_empty() || scan.codec.table.id != table.table.id {
            return None;
        }

        let mut filtered = match &self.over_primary {
            Some((_, whole)) => whole.filtered_positions(table, positions)?,
            None => Vec::new(),
        };
        for op in std::iter::once(&**scan).chain(&scan.others) {
            if !op.output.iter().map(|at| &op.fetch[*at]).eq(positions) {
                return None;
            }
            filtered.extend(op.filtered_positions());
        }
        Some(filtered)
    }

    /// Skips the large values that neither the filter of a locking scan nor the projection above it uses.
    pub(super) fn skip_discarded_values(&mut self) {
        let Source::Scan(op) = &mut self.source else { return };
        if op.lock.is_none() || !op.others.is_empty() {
            return;
        }

        let mut used = op.filtered_positions();
        let consumer = self.stages.iter().find(|stage| !matches!(stage, Stage::Limit { .. }));
        for (column, at) in op.output.iter().enumerate() {
            let is_used = match consumer {
                Some(Stage::Project(exprs)) => exprs.iter().any(|expr| reads(expr, column)),
                _ => true,
            };
            if is_used {
                used.push(op.fetch[*at]);
            }
        }
        if op.fetch.iter().any(|position| !used.contains(position)) {
            op.carried = Some(unused_columns(&op.codec, |position| used.contains(&position)));
        }
    }

    pub(crate) fn carry(&mut self, unused: UnusedColumns) {
        if let Source::Scan(scan) = &mut self.source {
            scan.carried = Some(unused);
            scan.others.iter_mut().for_each(|op| op.carried = Some(unused));
        }
        if let Some(whole) = self.over_primary.as_mut().and_then(|(_, whole)| Arc::get_mut(whole)) {
            whole.carry(unused);
        }
    }
}

impl ScanOp {
    fn filtered_positions(&self) -> Vec<usize> {
        let Some(filter) = &self.filter else { return Vec::new() };
        (0..self.fetch.len()).filter(|at| reads(filter, *at)).map(|at| self.fetch[at]).collect()
    }
}

fn reads(expr: &Scalar, column: usize) -> bool {
    expr.any(&mut |part| matches!(part, Scalar::Column { index, .. } if *index == column))
}
