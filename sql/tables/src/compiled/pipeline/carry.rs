//! Lets a locking scan, which fetches all columns, take references instead of unused large values (`modify::large`).

use super::{Pipeline, ScanOp, Source, Stage};
use crate::compiled::table::{TableCodec, unused_columns};
use datum::TypeId;
use kv::large::UnusedColumns;
use planner::Scalar;
use planner::plan::{Apply, ApplyKind, Join, Rel, RelKind, Scan};
use planner::rules::for_each_scalar_mut;

/// Follows column `at` of a write's source down to the scan that locks its rows. If no operator on the way uses it, that scan may yield
/// references for it, and the result is true.
pub(crate) fn carry_column(rel: &mut Rel, at: usize, table_id: u32, column_id: u32) -> bool {
    let is_carried = match &mut rel.kind {
        RelKind::Scan(scan) => {
            let is_carried = scan.lock.is_some()
                && scan.table.id == table_id
                && sole_use(&scan.output, at).is_some_and(|fetched| {
                    scan.fetch[fetched] == column_id && !any_reads(&scan.filter, fetched)
                });
            scan.carried_ids.extend(is_carried.then_some(column_id));
            is_carried
        }
        other => {
            passed_input(other, at).is_some_and(|(input, at)| carry_column(input, at, table_id, column_id))
        }
    };

    // DataFusion's columns of text or bytes cannot hold a reference. A column of this type holds any datum.
    if is_carried && rel.columns[at].ty.id.info().is_some_and(|info| info.len < 0) {
        rel.columns[at].ty = TypeId::ANYELEMENT.plain();
        if let RelKind::Project { exprs, .. } = &mut rel.kind
            && let Scalar::Column { ty, .. } = &mut exprs[at]
        {
            *ty = TypeId::ANYELEMENT.plain();
        }
    }
    is_carried
}

/// The input and its column that an operator yields as column `at`, unless the operator has another use for that column.
fn passed_input(kind: &mut RelKind, at: usize) -> Option<(&mut Rel, usize)> {
    match kind {
        RelKind::Filter { input, predicate } => (!reads(predicate, at)).then_some((&mut **input, at)),
        RelKind::Sort { input, keys, .. } => {
            (!any_reads(keys.iter().map(|key| &key.expr), at)).then_some((&mut **input, at))
        }
        RelKind::Project { input, exprs } => {
            let Scalar::Column { index, .. } = *exprs.get(at)? else { return None };
            (exprs.iter().filter(|expr| reads(expr, index)).count() == 1).then_some((&mut **input, index))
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
                ApplyKind::Scalar | ApplyKind::Exists | ApplyKind::Array => None,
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
}

impl ScanOp {
    pub(super) fn filtered_positions(&self) -> Vec<usize> {
        let Some(filter) = &self.filter else { return Vec::new() };
        (0..self.fetch.len()).filter(|at| reads(filter, *at)).map(|at| self.fetch[at]).collect()
    }
}

fn any_reads<'a>(exprs: impl IntoIterator<Item = &'a Scalar>, column: usize) -> bool {
    exprs.into_iter().any(|expr| reads(expr, column))
}

fn reads(expr: &Scalar, column: usize) -> bool {
    expr.any(&mut |part| matches!(part, Scalar::Column { index, .. } if *index == column))
}
