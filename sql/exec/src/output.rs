//! Computes the select list of a query row by row, so that the rows before an error reach the client.

use crate::ExecError;
use crate::meter::metered;
use crate::rows::{Filling, Node, Row, RowStream, only};
use crate::scope::Scope;
use crate::widths::BYTES_MAX;
use datum::{Datum, DatumError};
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::{Rel, RelKind};
use planner::rules::effects::acts;
use planner::rules::{is_volatile, used_by};
use planner::{Scalar, eval_in};
use std::sync::Arc;
use std::vec::IntoIter;

/// Lowers the top of a plan.
pub(crate) fn lower_output(rel: &Rel, scope: &Scope) -> Result<Node, ExecError> {
    let RelKind::Project { input, exprs } = &rel.kind else { return scope.lower(rel) };
    if exprs.iter().all(|expr| matches!(expr, Scalar::Column { .. })) || scope.waits_for(exprs) {
        return scope.lower(rel);
    }

    let (inner, exprs) = (scope.clone(), Arc::<[Scalar]>::from(exprs.as_slice()));
    let op = move |inputs| project(only(inputs), exprs.clone(), inner.clone());
    metered(rel, &crate::singly::scope_below(rel, scope), |scope| scope.node("Output", rel, &[input], op))
}

fn project(input: RowStream, exprs: Arc<[Scalar]>, scope: Scope) -> RowStream {
    let batches = input.map_ok(move |batch| {
        let (exprs, scope, mut rest) = (exprs.clone(), scope.clone(), batch.into_iter());
        let pieces =
            std::iter::from_fn(move || (rest.len() > 0).then(|| next_piece(&mut rest, &exprs, &scope)));
        stream::iter(pieces.flatten())
    });
    batches.try_flatten().boxed()
}

/// The output for the next rows, and then the error that ends it, if there is one.
fn next_piece(rest: &mut IntoIter<Row>, exprs: &[Scalar], scope: &Scope) -> Vec<Result<Vec<Row>, ExecError>> {
    let mut out = Filling::of_bytes(BYTES_MAX);
    let Err(error) = compute(rest, exprs, scope, &mut out) else { return vec![Ok(out.rows)] };
    *rest = IntoIter::default();

    out.finish().map(Ok).into_iter().chain([Err(error.into())]).collect()
}

fn compute(
    rest: &mut IntoIter<Row>,
    exprs: &[Scalar],
    scope: &Scope,
    out: &mut Filling,
) -> Result<(), DatumError> {
    // After `set_config` a stable call may have another value.
    let is_steady = !exprs.iter().any(acts);
    let is_constant: Vec<bool> =
        exprs.iter().map(|expr| is_steady && used_by(expr).is_empty() && !is_volatile(expr)).collect();
    scope.with_env(|env| {
        while !out.is_full()
            && let Some(row) = rest.next()
        {
            let value = |(at, expr): (usize, &Scalar)| match out.rows.first() {
                Some(first) if is_constant[at] => Ok(first[at].clone()),
                _ => eval_in(expr, &row, env),
            };
            let values: Vec<Datum> = exprs.iter().enumerate().map(value).collect::<Result<_, _>>()?;
            out.push(values);
        }
        Ok(())
    })
}
