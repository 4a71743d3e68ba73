//! Looks up a block of left rows in a table with partitions or children: one batch for each table that some of the rows may match.

use super::batched::{Batched, is_decided_by_one};
use crate::ExecError;
use crate::meter::Meter;
use crate::rows::Row;
use crate::scope::Scope;
use crate::source::{LookupBounds, Matches};
use planner::partitions::AppendOrder;
use planner::plan::{Join, Rel, RelKind};
use planner::rules::is_volatile;
use planner::{Scalar, eval_in};
use std::collections::BTreeMap;
use std::sync::OnceLock;

pub(super) struct ByPartition {
    /// The lookup of each branch, from its first use on. `None`: its rows need scans of their own.
    lookups: Vec<OnceLock<Option<Batched>>>,
}

/// The branches of a join's right side. A table whose other partitions are pruned has just one.
fn branches(right: &Rel) -> &[Rel] {
    match &right.kind {
        RelKind::Append(append) => &append.inputs,
        _ => std::slice::from_ref(right),
    }
}

/// The scan of a branch, and the expressions that give its rows the parent's columns.
fn parts(branch: &Rel) -> Option<(&Rel, &[Scalar])> {
    let RelKind::Project { input, exprs } = &branch.kind else { return None };
    let is_plain = |expr: &Scalar| {
        !is_volatile(expr)
            && !planner::calls::suspends(expr)
            && !expr.any(&mut |part| matches!(part, Scalar::Outer { .. }))
    };
    (matches!(input.kind, RelKind::Scan(_)) && exprs.iter().all(is_plain)).then_some((input, exprs))
}

/// The numbers of the branches in which a left row may have matches.
fn branches_for(right: &Rel, scope: &Scope, left: &Row) -> Vec<usize> {
    let RelKind::Append(append) = &right.kind else { return vec![0] };
    let Some(pruning) = &append.pruning else { return (0..append.inputs.len()).collect() };
    let scope = scope.with_outer(left.as_slice().into());
    pruning.leaves(&append.operands.iter().map(|operand| scope.eval(operand, &[]).ok()).collect::<Vec<_>>())
}

/// The meters of a branch's operators under EXPLAIN ANALYZE. The join itself counts for the top of its right side.
fn meters(join: &Join, branch: usize, scan: &Rel, scope: &Scope) -> Vec<Meter> {
    let Some(profile) = &scope.run.ctx.profile else { return Vec::new() };
    let projection = matches!(join.right.kind, RelKind::Append(_)).then(|| &branches(&join.right)[branch]);
    projection.into_iter().chain([scan]).map(|rel| Meter::new(profile, rel)).collect()
}

impl ByPartition {
    /// `None`: the right side is no such table, or need not be read to its end.
    pub fn of(join: &Join) -> Option<ByPartition> {
        let is_ordered = matches!(&join.right.kind, RelKind::Append(append) if !matches!(append.order, AppendOrder::Forward));
        let all = branches(&join.right);
        let is_fit =
            !is_ordered && !is_decided_by_one(join.kind) && all.iter().all(|branch| parts(branch).is_some());
        is_fit.then(|| ByPartition { lookups: all.iter().map(|_| OnceLock::new()).collect() })
    }

    /// The right rows of each left row, before the join's residual.
    pub async fn find(
        &self,
        join: &Join,
        scope: &Scope,
        left: &[Row],
        bounds: LookupBounds,
    ) -> Result<Vec<Matches>, ExecError> {
        let mut askers: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (at, row) in left.iter().enumerate() {
            branches_for(&join.right, scope, row)
                .into_iter()
                .for_each(|branch| askers.entry(branch).or_default().push(at));
        }

        let bounds = LookupBounds { bytes_max: bounds.bytes_max / askers.len().max(1), ..bounds };
        let mut found: Vec<Option<Vec<Row>>> = vec![Some(Vec::new()); left.len()];
        for (branch, positions) in askers {
            let rows: Vec<Row> = positions.iter().map(|at| left[*at].clone()).collect();
            let mut answers = self.find_in(branch, join, scope, &rows, bounds).await?.into_iter();
            for at in positions {
                match (&mut found[at], answers.next().flatten()) {
                    (Some(all), Some(own)) => all.extend(own),
                    (all, _) => *all = None,
                }
            }
        }
        Ok(found.into_iter().map(|rows| rows.map(Into::into)).collect())
    }

    /// The rows of one branch for the first left rows. `None` stands for those that need a scan.
    async fn find_in(
        &self,
        branch: usize,
        join: &Join,
        scope: &Scope,
        left: &[Row],
        bounds: LookupBounds,
    ) -> Result<Vec<Option<Vec<Row>>>, ExecError> {
        let (scan, exprs) = parts(&branches(&join.right)[branch]).expect("`of` has checked every branch");
        if self.lookups[branch].get().is_none() {
            let batched = Batched::of(join, scan, None, scope)?;
            self.lookups[branch].get_or_init(|| batched);
        }
        let Some(Some(batched)) = self.lookups[branch].get() else { return Ok(Vec::new()) };
        let meters = meters(join, branch, scan, scope);
        let started = meters.first().and_then(Meter::start);
        let answers = batched.find(left, bounds).await?;

        let found: Result<Vec<Option<Vec<Row>>>, ExecError> = scope.with_env(|env| {
            let passing = |left: &Row, found: &[Row]| {
                let mut rows = Vec::new();
                for right in found {
                    if let Some(residual) = &batched.residual
                        && eval_in(residual, &[&left[..], right].concat(), env)?.as_bool() != Some(true)
                    {
                        continue;
                    }
                    rows.push(
                        exprs.iter().map(|expr| eval_in(expr, right, env)).collect::<Result<Row, _>>()?,
                    );
                }
                Ok::<_, ExecError>(rows)
            };
            left.iter()
                .zip(answers)
                .map(|(left, found)| found.map(|found| passing(left, &found)).transpose())
                .collect()
        });
        let found = found?;

        for meter in meters {
            meter.note(started, found.iter().flatten().count(), found.iter().flatten().map(Vec::len).sum());
        }
        Ok(found)
    }
}
