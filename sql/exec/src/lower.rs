//! From our plan to DataFusion's operators.

use crate::merge::merged;
use crate::order::{limited, row_count, sorted, sorted_by_runs};
use crate::rows::{BATCH_ROWS, Node, Row, chunks, each, later, only, types};
use crate::scan::without_outer;
use crate::scope::{Materialised, Scope};
use crate::set_functions::{Opened, project_set, set_rows};
use crate::{ExecError, ScanEnv, aggregate, apply, join, key, project, recursive, set, singly, window};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::eval::failed_slot;
use planner::partitions::AppendOrder;
use planner::plan::*;
use planner::program::Chain;
use planner::rules::stopping_at_null;
use std::sync::Arc;
use tokio_util::task::AbortOnDropHandle;

/// # Errors
/// For the client (a negative LIMIT), or a fault in this program.
pub(crate) fn lower(rel: &Rel, scope: &Scope) -> Result<Node, ExecError> {
    crate::meter::metered(rel, scope, |scope| {
        crate::summary::try_lower(rel, scope)
            .or_else(|| crate::fragment::try_lower(rel, scope, lower_here))
            .unwrap_or_else(|| lower_here(rel, scope))
    })
}

/// Lowers an operator that runs in this process, without a meter of its own.
fn lower_here(rel: &Rel, scope: &Scope) -> Result<Node, ExecError> {
    // A program has the values of slots as constants, and no constant stands for an error.
    match Chain::ending_in(rel).filter(|_| !scope.run.slots.iter().any(failed_slot::is_failure)) {
        Some(chain) => crate::scan::lower(rel, &chain, scope),
        None => lower_operator(rel, scope),
    }
}

fn lower_operator(rel: &Rel, scope: &Scope) -> Result<Node, ExecError> {
    let (above, scope) = (scope, &singly::scope_below(rel, scope));
    if let Some(node) = crate::hosted::try_lower(rel, above, scope) {
        return node;
    }
    let s = scope.clone();
    match &rel.kind {
        RelKind::Values(rows) => {
            let rows = rows.clone();
            scope.node("Values", rel, &[], move |_| {
                let value = |r: &Vec<Scalar>| r.iter().map(|e| s.eval(e, &[])).collect::<Result<Row, _>>();
                match rows.iter().map(value).collect() {
                    Ok(rows) => chunks(rows),
                    Err(e) => stream::iter([Err(e)]).boxed(),
                }
            })
        }
        RelKind::Scan(scan) => {
            let scan = Arc::new(without_outer(rel, scan, scope)?);
            let name = format!("Scan: {} index={}", scan.alias, scan.index_id);
            scope.node(name, rel, &[], move |_| {
                let ctx = &s.run.ctx;
                let env = ScanEnv {
                    params: ctx.params.clone(),
                    slots: s.run.slots.clone(),
                    eval: ctx.eval.clone(),
                };
                let rows = ctx.source.scan(scan.clone(), env);
                rows.map_err(|e| ExecError::Source(e.into())).boxed()
            })
        }
        RelKind::VirtualScan(scan) => crate::computed::lower(rel, scan, scope),
        RelKind::TableFunction { calls, ordinality } => {
            let (calls, ordinality) = (calls.clone(), *ordinality);
            scope.node("TableFunction", rel, &[], move |_| {
                let s = s.clone();
                match calls.iter().map(|c| Opened::new(c, &s, &[])).collect::<Result<Vec<_>, _>>() {
                    Ok(open) => set_rows(open, ordinality, s.batch_bytes()),
                    Err(e) => stream::iter([Err(e)]).boxed(),
                }
            })
        }
        RelKind::Filter { input, predicate }
            if singly::is_needed_by(predicate, above) || singly::yields_singly(input, scope) =>
        {
            singly::filter(rel, input, predicate, scope)
        }
        RelKind::Project { input, exprs } if exprs.iter().any(|expr| singly::is_needed_by(expr, above)) => {
            singly::project(rel, input, exprs, scope)
        }
        RelKind::Filter { input, predicate } => {
            Ok(project::filter(lower(input, scope)?, &types(input), &stopping_at_null(predicate), scope))
        }
        RelKind::Project { input, exprs } => {
            project::project(lower(input, scope)?, &types(input), exprs, scope)
        }
        RelKind::ProjectSet { input, exprs } => {
            let items: Arc<[ProjectItem]> = exprs.as_slice().into();
            scope.node("ProjectSet", rel, &[input], move |inputs| {
                project_set(s.clone(), items.clone(), only(inputs))
            })
        }
        RelKind::Join(j) => join::lower(rel, j, scope),
        RelKind::Apply(a) => apply::lower(rel, a, scope),
        RelKind::Aggregate(a) => aggregate::lower(rel, a, scope),
        RelKind::Window(w) => window::lower(rel, w, scope),
        RelKind::Sort { input, keys, fetch, presorted } => {
            let fetch = row_count(scope, fetch.as_ref(), ExecError::NegativeLimit)?;
            match presorted {
                0 => sorted(lower(input, scope)?, &types(input), keys, fetch, scope),
                _ => Ok(sorted_by_runs(lower(input, scope)?, types(input), (keys, *presorted), fetch, scope)),
            }
        }
        RelKind::Limit { input, limit, offset, ties } => {
            let left = row_count(scope, limit.as_ref(), ExecError::NegativeLimit)?;
            let skip = row_count(scope, offset.as_ref(), ExecError::NegativeOffset)?.unwrap_or(0);
            let ties = ties.clone();
            scope.node("Limit", rel, &[input], move |inputs| {
                limited(s.clone(), only(inputs), skip, left, ties.clone())
            })
        }
        RelKind::Distinct { input } => aggregate::lower_distinct(rel, input, scope),
        RelKind::DistinctOn { input, keys } => {
            let keys = keys.clone();
            scope.node("DistinctOn", rel, &[input], move |inputs| {
                let (s, keys, mut last) = (s.clone(), keys.clone(), None);
                each(only(inputs), move |batch| {
                    let mut out = Vec::new();
                    for row in batch {
                        let at = keys.iter().map(|k| s.eval(k, &row)).collect::<Result<Row, _>>()?;
                        let types: Vec<_> = keys.iter().map(Scalar::ty).collect();
                        let at = Some(key::row_key(&at, &types));
                        if at != last {
                            last = at;
                            out.push(row);
                        }
                    }
                    Ok(out)
                })
            })
        }
        RelKind::SetOp { op, all, left, right } => {
            let (op, all, row) = (*op, *all, types(rel));
            scope.node(format!("{op:?}"), rel, &[left, right], move |inputs| {
                set::set_op(s.clone(), op, all, inputs, row.clone())
            })
        }
        RelKind::Append(append) => {
            // An operand that fails rules nothing out. The filter raises its error if a row gets there.
            let operands: Vec<_> = append.operands.iter().map(|e| scope.eval(e, &[]).ok()).collect();
            let mut inputs: Vec<&Rel> = match &append.pruning {
                Some(pruning) => pruning.leaves(&operands).into_iter().map(|at| &append.inputs[at]).collect(),
                None => append.inputs.iter().collect(),
            };
            match append.order.clone() {
                AppendOrder::Merged(keys) => {
                    return scope.node("MergeAppend", rel, &inputs, move |inputs| merged(inputs, &keys, &s));
                }
                AppendOrder::Fallback(rows) => {
                    let Some(needed) = row_count(scope, Some(&rows), ExecError::NegativeLimit)? else {
                        // Without a limit, no number of rows is enough.
                        return lower(inputs[1], scope);
                    };
                    return scope.node("Fallback", rel, &inputs, move |inputs| {
                        set::fallback(s.clone(), inputs, needed)
                    });
                }
                AppendOrder::Backward => inputs.reverse(),
                AppendOrder::Forward => {}
            }
            scope.node("Append", rel, &inputs, |inputs| stream::iter(inputs).flatten().boxed())
        }
        RelKind::Recursive { number, initial, step, all } => {
            let (what, row) = ((*number, Arc::new((**step).clone()), *all), types(rel));
            scope.node("Recursive", rel, &[initial], move |inputs| {
                recursive::rows(s.clone(), only(inputs), what.clone(), row.clone().into())
            })
        }
        RelKind::WorkingTable { number } => {
            let number = *number;
            scope.node("WorkingTable", rel, &[], move |_| match s.working.iter().find(|w| w.0 == number) {
                Some((_, rows)) => chunks(rows.as_ref().clone()),
                None => {
                    let e = ExecError::Internal(format!("recursion {number} has no working table here"));
                    stream::iter([Err(e)]).boxed()
                }
            })
        }
        RelKind::CteScan { cte, fetch } => {
            let (cte, fetch) = (*cte, fetch.clone());
            scope.node(format!("CteScan: {cte}"), rel, &[], move |_| {
                let (s, fetch) = (s.clone(), fetch.clone());
                later(async move {
                    let held = common_table(&s, cte).await?;
                    let mut at = 0;
                    Ok(stream::iter(std::iter::from_fn(move || {
                        let end = (at + BATCH_ROWS).min(held.rows.len());
                        let pick = |r: &Row| fetch.iter().map(|c| r[*c].clone()).collect();
                        let batch: Vec<Row> = held.rows[at..end].iter().map(pick).collect();
                        at = end;
                        (!batch.is_empty()).then_some(Ok(batch))
                    }))
                    .boxed())
                })
            })
        }
    }
}

/// The rows of a common table expression, which its first reader computes.
///
/// A task does the work and the waiting: an operator may stop polling one reader while it waits for another.
async fn common_table(scope: &Scope, cte: usize) -> Result<Materialised, ExecError> {
    let missing = move || ExecError::Internal(format!("common table expression {cte} is not there"));
    if let Some(held) = scope.run.ctes.get(cte).ok_or_else(missing)?.get() {
        return Ok(held.clone());
    }

    let top = Scope {
        run: scope.run.clone(),
        outer: Vec::new(),
        working: Vec::new(),
        key_filters: Vec::new(),
        is_watched: false,
        rows_wanted: None,
    };
    let task =
        AbortOnDropHandle::new(tokio::spawn(runtime::trace::carry(datum::budget::carried(async move {
            let rel = &top.run.plan.ctes.get(cte).ok_or_else(missing)?.rel;
            top.run.ctes[cte].get_or_try_init(|| Box::pin(top.collect(rel))).await.cloned()
        }))));
    task.await.map_err(|e| ExecError::Internal(format!("common table expression {cte}: {e}")))?
}
