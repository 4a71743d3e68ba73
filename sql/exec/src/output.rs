//! Computes the select list of a query row by row, so that the rows before an error reach the client.

use crate::ExecError;
use crate::meter::metered;
use crate::rows::{Node, Row, RowStream, only};
use crate::scope::Scope;
use datum::{Datum, DatumError};
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::{Rel, RelKind};
use planner::rules::{is_volatile, used_by};
use planner::{Scalar, eval_in};

/// Lowers the top of a plan.
pub(crate) fn lower_output(rel: &Rel, scope: &Scope) -> Result<Node, ExecError> {
    let RelKind::Project { input, exprs } = &rel.kind else { return scope.lower(rel) };
    if exprs.iter().all(|expr| matches!(expr, Scalar::Column { .. })) {
        return scope.lower(rel);
    }

    let (inner, exprs) = (scope.clone(), exprs.clone());
    let op = move |inputs| project(only(inputs), exprs.clone(), inner.clone());
    metered(rel, scope, |scope| scope.node("Output", rel, &[input], op))
}

fn project(input: RowStream, exprs: Vec<Scalar>, scope: Scope) -> RowStream {
    let batches = input.map_ok(move |batch| {
        let mut rows = Vec::with_capacity(batch.len());
        let error = compute(&batch, &exprs, &scope, &mut rows).err();

        // These ask for another attempt, which is possible only while the client has got no row.
        if matches!(
            error,
            Some(DatumError::SequenceEmpty(_) | DatumError::Sleep(_) | DatumError::LockWanted(..))
        ) {
            rows.clear();
        }
        let rows = (!rows.is_empty()).then_some(Ok(rows));
        stream::iter(rows.into_iter().chain(error.map(|error| Err(ExecError::from(error)))))
    });
    batches.try_flatten().boxed()
}

fn compute(batch: &[Row], exprs: &[Scalar], scope: &Scope, out: &mut Vec<Row>) -> Result<(), DatumError> {
    let is_constant: Vec<bool> =
        exprs.iter().map(|expr| used_by(expr).is_empty() && !is_volatile(expr)).collect();
    scope.with_env(|env| {
        for row in batch {
            let value = |(at, expr): (usize, &Scalar)| match out.first() {
                Some(first) if is_constant[at] => Ok(first[at].clone()),
                _ => eval_in(expr, row, env),
            };
            let values: Vec<Datum> = exprs.iter().enumerate().map(value).collect::<Result<_, _>>()?;
            out.push(values);
        }
        Ok(())
    })
}
