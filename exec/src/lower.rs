//! From our plan to DataFusion's operators.

use crate::rows::{BATCH_ROWS, Op, RowExec, RowStream, chunks, each, later};
use crate::scalar::physical;
use crate::scope::{Materialised, Row, Scope};
use crate::set_functions::{Opened, project_set, set_rows};
use crate::{ExecError, ScanEnv, aggregate, apply, join, key, recursive, set, singly, window};
use arrow::compute::SortOptions;
use datafusion_physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion_physical_plan::ExecutionPlan;
use datafusion_physical_plan::filter::FilterExec;
use datafusion_physical_plan::projection::ProjectionExec;
use datafusion_physical_plan::sorts::sort::SortExec;
use datum::{Datum, SqlType};
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::*;
use planner::program::Chain;
use planner::rules::{calls_lock, node_scalars_mut};
use planner::{Scalar, eval_in};
use std::sync::Arc;
use tokio_util::task::AbortOnDropHandle;

pub(crate) type Node = Arc<dyn ExecutionPlan>;

pub(crate) fn types(rel: &Rel) -> Vec<SqlType> {
    rel.columns.iter().map(|c| c.ty).collect()
}

impl Scope {
    pub(crate) fn fail(&self) -> impl Fn(datafusion_common::DataFusionError) -> ExecError + use<> {
        let limit = self.run.ctx.memory_limit_bytes;
        move |e| ExecError::from_datafusion(&e, limit)
    }
    /// A row operator over lowered inputs.
    pub(crate) fn node(
        &self,
        name: impl Into<String>,
        rel: &Rel,
        inputs: &[&Rel],
        op: impl Fn(Vec<RowStream>) -> RowStream + Send + Sync + 'static,
    ) -> Result<Node, ExecError> {
        let inputs = inputs.iter().map(|r| Ok((lower(r, self)?, types(r))));
        let inputs = inputs.collect::<Result<Vec<_>, ExecError>>()?;
        let op: Op = Arc::new(op);
        Ok(RowExec::plan(name, types(rel), inputs, self.run.ctx.memory_limit_bytes, op))
    }
}

/// The one input of an operator.
pub(crate) fn only(mut inputs: Vec<RowStream>) -> RowStream {
    inputs.pop().unwrap_or_else(|| stream::empty().boxed())
}

/// A count of rows; `None`: no bound.
pub(crate) fn row_count(
    scope: &Scope,
    s: Option<&Scalar>,
    negative: ExecError,
) -> Result<Option<usize>, ExecError> {
    let Some(s) = s else { return Ok(None) };
    match scope.eval(s, &[])? {
        Datum::Null => Ok(None),
        v => v.as_i64().and_then(|n| usize::try_from(n).ok()).map(Some).ok_or(negative),
    }
}

/// # Errors
/// For the client (a negative LIMIT), or a fault in this program.
pub(crate) fn lower(rel: &Rel, scope: &Scope) -> Result<Node, ExecError> {
    crate::meter::metered(rel, scope, |scope| {
        crate::fragment::try_lower(rel, scope).unwrap_or_else(|| lower_here(rel, scope))
    })
}

/// Lowers an operator that runs in this process, without a meter of its own.
pub(crate) fn lower_here(rel: &Rel, scope: &Scope) -> Result<Node, ExecError> {
    match Chain::ending_in(rel) {
        Some(chain) => crate::scan::lower(rel, &chain, scope),
        None => lower_operator(rel, scope),
    }
}

fn lower_operator(rel: &Rel, scope: &Scope) -> Result<Node, ExecError> {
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
        RelKind::VirtualScan(scan) => {
            let scan = Arc::new(scan.clone());
            scope.node(format!("VirtualScan: {}.{}", scan.schema, scan.name), rel, &[], move |_| {
                let (s, scan) = (s.clone(), scan.clone());
                later(async move {
                    let rows = s.run.ctx.source.virtual_scan(&scan).await;
                    let rows = rows.map_err(|e| ExecError::Source(e.into()))?;
                    let mut out = Vec::new();
                    for row in rows {
                        let pick = |p: &usize| row.get(*p).cloned().unwrap_or(Datum::Null);
                        let fetched: Row = scan.fetch.iter().map(pick).collect();
                        if let Some(f) = &scan.filter
                            && s.eval(f, &fetched)?.as_bool() != Some(true)
                        {
                            continue;
                        }
                        out.push(scan.output.iter().map(|p| fetched[*p].clone()).collect());
                    }
                    Ok(chunks(out))
                })
            })
        }
        RelKind::TableFunction { calls, ordinality } => {
            let (calls, ordinality) = (calls.clone(), *ordinality);
            scope.node("TableFunction", rel, &[], move |_| {
                let s = s.clone();
                match calls.iter().map(|c| Opened::new(c, &s, &[])).collect::<Result<Vec<_>, _>>() {
                    Ok(open) => set_rows(open, ordinality),
                    Err(e) => stream::iter([Err(e)]).boxed(),
                }
            })
        }
        RelKind::Filter { input, predicate } if calls_lock(predicate) => {
            singly::filter(rel, input, predicate, scope)
        }
        RelKind::Project { input, exprs } if exprs.iter().any(calls_lock) => {
            singly::project(rel, input, exprs, scope)
        }
        RelKind::Filter { input, predicate } => {
            let child = lower(input, scope)?;
            let predicate = physical(predicate, &types(input), scope);
            Ok(Arc::new(FilterExec::try_new(predicate, child).map_err(scope.fail())?))
        }
        RelKind::Project { input, exprs } => {
            let (child, row) = (lower(input, scope)?, types(input));
            let exprs: Vec<_> =
                exprs.iter().enumerate().map(|(i, e)| (physical(e, &row, scope), format!("c{i}"))).collect();
            Ok(Arc::new(ProjectionExec::try_new(exprs, child).map_err(scope.fail())?))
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
        RelKind::Sort { input, keys, fetch } => {
            let fetch = row_count(scope, fetch.as_ref(), ExecError::NegativeLimit)?;
            Ok(sorted(lower(input, scope)?, &types(input), keys, fetch, scope))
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
            let inputs: Vec<&Rel> =
                append.pruning.leaves(&operands).into_iter().map(|at| &append.inputs[at]).collect();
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

/// Sorts rows of `types`. `fetch`: only so many are wanted.
pub(crate) fn sorted(
    input: Node,
    types: &[SqlType],
    keys: &[SortKey],
    fetch: Option<usize>,
    scope: &Scope,
) -> Node {
    let key = |k: &SortKey| {
        let ty = k.expr.ty().id;
        let options = SortOptions { descending: k.descending, nulls_first: k.nulls_first };
        PhysicalSortExpr::new(key::key_expr(physical(&k.expr, types, scope), ty, ty), options)
    };
    match LexOrdering::new(keys.iter().map(key)) {
        // DataFusion panics when it is to keep no row. The limit above drops the one.
        Some(order) => Arc::new(SortExec::new(order, input).with_fetch(fetch.map(|rows| rows.max(1)))),
        None => input,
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

    let top =
        Scope { run: scope.run.clone(), outer: Vec::new(), working: Vec::new(), key_filters: Vec::new() };
    let task = AbortOnDropHandle::new(tokio::spawn(async move {
        let rel = &top.run.plan.ctes.get(cte).ok_or_else(missing)?.rel;
        top.run.ctes[cte].get_or_try_init(|| Box::pin(top.collect(rel))).await.cloned()
    }));
    task.await.map_err(|e| ExecError::Internal(format!("common table expression {cte}: {e}")))?
}

/// The scan with values in place of outer rows.
pub(crate) fn without_outer(rel: &Rel, scan: &Scan, scope: &Scope) -> Result<Scan, ExecError> {
    if scope.outer.is_empty() {
        return Ok(scan.clone());
    }
    let mut copy = Rel::new(RelKind::Scan(Box::new(scan.clone())), rel.columns.clone());
    let mut failed = None;
    for scalar in node_scalars_mut(&mut copy) {
        scalar.transform(&mut |s| {
            if let Scalar::Outer { ty, .. } = s {
                let ty = *ty;
                match scope.eval(s, &[]) {
                    Ok(value) => *s = Scalar::Const { value, ty },
                    Err(e) => failed = Some(e),
                }
            }
        });
    }
    match (failed, copy.kind) {
        (Some(e), _) => Err(e),
        (None, RelKind::Scan(scan)) => Ok(*scan),
        _ => Err(ExecError::Internal("a scan became something else".into())),
    }
}

/// OFFSET, LIMIT and WITH TIES; reads no further than it must.
pub(crate) fn limited(
    scope: Scope,
    input: RowStream,
    skip: usize,
    left: Option<usize>,
    ties: Vec<SortKey>,
) -> RowStream {
    struct State {
        input: RowStream,
        skip: usize,
        left: usize,
        last: Option<Vec<u8>>,
    }
    if left == Some(0) {
        return stream::empty().boxed();
    }
    let types: Vec<SqlType> = ties.iter().map(|k| k.expr.ty()).collect();
    let start = State { input, skip, left: left.unwrap_or(usize::MAX), last: None };
    stream::try_unfold(Some(start), move |state| {
        let (scope, ties, types) = (scope.clone(), ties.clone(), types.clone());
        async move {
            let Some(mut st) = state else { return Ok(None) };
            while let Some(batch) = st.input.try_next().await? {
                let (mut out, mut done) = (Vec::new(), false);
                for row in batch {
                    if st.skip > 0 {
                        st.skip -= 1;
                        continue;
                    }
                    if st.left == 0 {
                        let at = tie_key(&scope, &ties, &types, &row)?;
                        if st.last.as_ref() == Some(&at) {
                            out.push(row);
                            continue;
                        }
                        done = true;
                        break;
                    }
                    st.left -= 1;
                    if st.left == 0 && !ties.is_empty() {
                        st.last = Some(tie_key(&scope, &ties, &types, &row)?);
                    }
                    out.push(row);
                    if st.left == 0 && ties.is_empty() {
                        done = true;
                        break;
                    }
                }
                if done {
                    return Ok((!out.is_empty()).then_some((out, None)));
                }
                if !out.is_empty() {
                    return Ok(Some((out, Some(st))));
                }
            }
            Ok(None)
        }
    })
    .boxed()
}

fn tie_key(scope: &Scope, ties: &[SortKey], types: &[SqlType], row: &[Datum]) -> Result<Vec<u8>, ExecError> {
    let values =
        scope.with_env(|env| ties.iter().map(|k| eval_in(&k.expr, row, env)).collect::<Result<Row, _>>())?;
    Ok(key::row_key(&values, types))
}
