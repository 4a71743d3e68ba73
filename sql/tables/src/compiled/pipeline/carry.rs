//! Lets the source of a write yield references instead of large values (`modify::large`).

use super::{Pipeline, Source};
use crate::compiled::table::TableCodec;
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
            let Some(filter) = &op.filter else { continue };
            let is_read = |at: &usize| {
                filter.any(&mut |part| matches!(part, Scalar::Column { index, .. } if index == at))
            };
            filtered.extend((0..op.fetch.len()).filter(is_read).map(|at| op.fetch[at]));
        }
        Some(filtered)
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
