//! Lets a locking scan, which fetches all columns, take references instead of unused large values (`modify::large`).

use super::{Pipeline, ScanOp, Source, Stage};
use crate::compiled::table::{TableCodec, unused_columns};
use datum::TypeId;
use kv::large::UnusedColumns;
use planner::Scalar;
use planner::partitions::AppendOrder;
use planner::plan::{Apply, ApplyKind, Join, Rel, RelKind, Scan};
use planner::rules::for_each_scalar_mut;

/// The place from which an operator's column takes its values unchanged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ColumnSource {
    LockingScan { table_id: u32, column_id: u32 },
    Cte { cte: usize, at: usize },
}

/// Follows column `at` down to its sources, of which each partition has one. `None`: an operator on the way uses or computes it.
pub(crate) fn column_sources(rel: &mut Rel, at: usize) -> Option<Vec<ColumnSource>> {
    match &mut rel.kind {
        RelKind::Scan(scan) => {
            let fetched = sole_use(&scan.output, at)?;
            let source =
                ColumnSource::LockingScan { table_id: scan.table.id, column_id: scan.fetch[fetched] };
            (scan.lock.is_some() && !any_reads(&scan.filter, fetched)).then(|| vec![source])
        }
        RelKind::CteScan { cte, fetch } => {
            Some(vec![ColumnSource::Cte { cte: *cte, at: sole_use(fetch, at)? }])
        }
        other => {
            let (inputs, at) = passed_inputs(other, at)?;
            let mut sources = Vec::new();
            for input in inputs {
                sources.extend(column_sources(input, at)?);
            }
            Some(sources)
        }
    }
}

/// Lets column `at` hold references, from its sources up. The caller has checked `column_sources`.
pub(crate) fn carry_column(rel: &mut Rel, at: usize) {
    if let RelKind::Scan(scan) = &mut rel.kind {
        let column_id = scan.fetch[scan.output[at]];
        scan.carried_ids.push(column_id);
    } else if let Some((inputs, below)) = passed_inputs(&mut rel.kind, at) {
        inputs.iter_mut().for_each(|input| carry_column(input, below));
    }

    // DataFusion's columns of text or bytes cannot hold a reference. A column of this type holds any datum.
    if rel.columns[at].ty.id.info().is_some_and(|info| info.len < 0) {
        rel.columns[at].ty = TypeId::ANYELEMENT.plain();
        if let RelKind::Project { exprs, .. } = &mut rel.kind
            && let Scalar::Column { ty, .. } = &mut exprs[at]
        {
            *ty = TypeId::ANYELEMENT.plain();
        }
    }
}

/// The inputs and their column that an operator yields as column `at`, unless the operator has another use for that column.
fn passed_inputs(kind: &mut RelKind, at: usize) -> Option<(&mut [Rel], usize)> {
    match kind {
        RelKind::Append(append) => {
            let is_merged = matches!(append.order, AppendOrder::Merged(_));
            (!is_merged).then_some((append.inputs.as_mut_slice(), at))
        }
        other => passed_input(other, at).map(|(input, at)| (std::slice::from_mut(input), at)),
    }
}

/// As `passed_inputs`, for the operators that take a column from only one input.
fn passed_input(kind: &mut RelKind, at: usize) -> Option<(&mut Rel, usize)> {
    match kind {
        RelKind::Filter { input, predicate } => (!predicate.reads_any(&[at])).then_some((&mut **input, at)),
        RelKind::Sort { input, keys, .. } | RelKind::Limit { input, ties: keys, .. } => {
            (!any_reads(keys.iter().map(|key| &key.expr), at)).then_some((&mut **input, at))
        }
        RelKind::Project { input, exprs } => {
            let Scalar::Column { index, .. } = *exprs.get(at)? else { return None };
            (exprs.iter().filter(|expr| expr.reads_any(&[index])).count() == 1)
                .then_some((&mut **input, index))
        }
        RelKind::Join(join) => {
            let Join { left, right, on, residual, output, .. } = &mut **join;
            let at = sole_use(output, at).filter(|at| !any_reads(&*residual, *at))?;
            if let Some(at) = at.checked_sub(left.columns.len()) {
                return (!any_reads(on.iter().map(|key| &key.right), at)).then_some((right, at));
            }
            let is_used = any_reads(on.iter().map(|key| &key.left), at) || reads_outer(right, at);
            (!is_used).then_some((left, at))
        }
        RelKind::Apply(apply) => {
            let Apply { input, subplan, kind, guard } = &mut **apply;
            let test = match &*kind {
                ApplyKind::Lateral { on, .. } => on.as_ref(),
                ApplyKind::Quantified { test, .. } => Some(test),
                ApplyKind::Scalar | ApplyKind::Exists | ApplyKind::Array | ApplyKind::Lock(_) => None,
            };
            let is_used = any_reads(guard.iter().chain(test), at) || reads_outer(subplan, at);
            (at < input.columns.len() && !is_used).then_some((input, at))
        }
        _ => None,
    }
}

/// `output[at]`, if it occurs only once.
fn sole_use(output: &[usize], at: usize) -> Option<usize> {
    output.get(at).copied().filter(|position| output.iter().filter(|other| *other == position).count() == 1)
}

/// Whether a subplan reads this column of any enclosing row.
fn reads_outer(subplan: &mut Rel, column: usize) -> bool {
    let mut is_read = false;
    for_each_scalar_mut(subplan, &mut |expr| {
        is_read |= expr.any(&mut |part| matches!(part, Scalar::Outer { index, .. } if *index == column));
    });
    is_read
}

/// Computes `ScanOp::carried`, given `ScanOp::wanted`.
pub(super) fn carried_by(scan: &Scan, codec: &TableCodec, wanted: &[bool]) -> Option<UnusedColumns> {
    let is_used = |at: usize| wanted[at] && !scan.carried_ids.contains(&codec.descriptor().columns[at].id);
    (!scan.carried_ids.is_empty()).then(|| unused_columns(codec, is_used))
}

impl Pipeline {
    /// Skips the large values that neither the filter of a locking scan nor the projection above it uses.
    pub(super) fn skip_discarded_values(&mut self) {
        let Source::Scan(op) = &mut self.source else { return };
        if op.lock.is_none() || op.carried.is_some() || !op.others.is_empty() {
            return;
        }

        let mut used = op.filtered_positions();
        let consumer = self.stages.iter().find(|stage| !matches!(stage, Stage::Limit { .. }));
        for (column, at) in op.output.iter().enumerate() {
            let is_used = match consumer {
                Some(Stage::Project(exprs)) => exprs.iter().any(|expr| expr.reads_any(&[column])),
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
}

impl ScanOp {
    pub(super) fn filtered_positions(&self) -> Vec<usize> {
        let Some(filter) = &self.filter else { return Vec::new() };
        (0..self.fetch.len()).filter(|at| filter.reads_any(&[*at])).map(|at| self.fetch[at]).collect()
    }
}

fn any_reads<'a>(exprs: impl IntoIterator<Item = &'a Scalar>, column: usize) -> bool {
    exprs.into_iter().any(|expr| expr.reads_any(&[column]))
}
