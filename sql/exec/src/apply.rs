//! `Apply`: runs the subplan again for each outer row. The planner leaves only what it cannot decorrelate.

use crate::ExecError;
use crate::rows::{Node, Row, RowStream, chunks, only, row_size};
use crate::scope::Scope;
use datum::{Datum, SqlType};
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::*;
use std::sync::Arc;

pub(crate) fn lower(rel: &Rel, a: &Apply, scope: &Scope) -> Result<Node, ExecError> {
    let (apply, s) = (Arc::new(a.clone()), scope.clone());
    let types: Arc<[SqlType]> = rel.columns.iter().map(|c| c.ty).collect();
    scope.node("Apply", rel, &[&a.input], move |inputs| {
        let outer = Outer { input: only(inputs), waiting: Vec::new().into_iter(), done_rows: 0 };
        let (apply, s, types) = (apply.clone(), s.clone(), types.clone());
        let pieces = stream::try_unfold(outer, move |mut outer| {
            let (apply, s, types) = (apply.clone(), s.clone(), types.clone());
            async move {
                let mut out = Vec::new();
                let error = next_rows(&s, &apply, &types, &mut outer, &mut out).await.err();
                let has_ended = out.is_empty() && error.is_none();
                Ok::<_, ExecError>(
                    (!has_ended).then(|| (chunks(out).chain(stream::iter(error.map(Err))), outer)),
                )
            }
        });
        pieces.try_flatten().boxed()
    })
}

/// The rows for which the subplan runs.
struct Outer {
    input: RowStream,
    waiting: std::vec::IntoIter<Row>,
    done_rows: usize,
}

/// Fills `out` with the output for the next outer rows, up to an error. It stays empty only at the end.
///
/// It stops at the bytes of a batch, and at half as many outer rows as are done: a LIMIT above may need no more.
async fn next_rows(
    scope: &Scope,
    apply: &Apply,
    types: &[SqlType],
    outer: &mut Outer,
    out: &mut Vec<Row>,
) -> Result<(), ExecError> {
    let (mut charge, mut out_bytes) = (scope.charge("apply"), 0);
    // Nobody must notice a call for a row that was not fetched.
    let is_singly = scope.run.plan.calls == planner::calls::Calls::Volatile;
    let end = if is_singly { 0 } else { outer.done_rows + outer.done_rows / 2 };
    while out.is_empty()
        || out_bytes < scope.batch_bytes() && outer.done_rows < end && outer.waiting.len() > 0
    {
        let Some(row) = outer.waiting.next() else {
            let Some(batch) = outer.input.try_next().await? else { break };
            outer.waiting = batch.into_iter();
            continue;
        };

        let from = out.len();
        one(scope, apply, types, row, out).await?;
        outer.done_rows += 1;
        // Subplans may never wait: let a cancellation through.
        tokio::task::consume_budget().await;

        let bytes: usize = out[from..].iter().map(|row| row_size(row)).sum();
        charge.grow(bytes)?;
        out_bytes += bytes;
    }
    Ok(())
}

/// An array of the first column of rows.
pub(crate) fn array_of(rows: &[Row], ty: SqlType) -> Result<Datum, ExecError> {
    let element = ty.id.element().ok_or_else(|| ExecError::Internal(format!("{} is not an array", ty.id)))?;
    let first = |r: &Row| r.first().cloned().unwrap_or(Datum::Null);
    Ok(Datum::array(element, rows.iter().map(first).collect()).bounded()?)
}

async fn one(
    scope: &Scope,
    apply: &Apply,
    types: &[SqlType],
    row: Row,
    out: &mut Vec<Row>,
) -> Result<(), ExecError> {
    if let Some(guard) = &apply.guard
        && scope.eval(guard, &row)?.as_bool() != Some(true)
    {
        let mut row = row;
        row.resize(types.len(), Datum::Null);
        out.push(row);
        return Ok(());
    }

    let inner = scope.with_outer(row.as_slice().into());
    let mut rows = inner.stream(&apply.subplan)?;
    let value = match &apply.kind {
        ApplyKind::Lateral { left, on } => {
            let mut matched = false;
            while let Some(batch) = rows.try_next().await? {
                for sub in batch {
                    let both: Row = row.iter().cloned().chain(sub).collect();
                    if let Some(on) = on
                        && scope.eval_hosted(on, &both).await?.as_bool() != Some(true)
                    {
                        continue;
                    }
                    matched = true;
                    out.push(both);
                }
            }
            if *left && !matched {
                let mut row = row;
                row.resize(types.len(), Datum::Null);
                out.push(row);
            }
            return Ok(());
        }
        ApplyKind::Scalar => {
            let mut value = None;
            while let Some(batch) = rows.try_next().await? {
                for sub in batch {
                    if value.is_some() {
                        return Err(ExecError::MoreThanOneRow);
                    }
                    value = Some(sub.into_iter().next().unwrap_or(Datum::Null));
                }
            }
            value.unwrap_or(Datum::Null)
        }
        ApplyKind::Lock(_) => return Err(ExecError::Internal("a lock step was not planned".into())),
        ApplyKind::Exists => Datum::Bool(rows.try_next().await?.is_some()),
        ApplyKind::Array => {
            let all = scope.gather(rows, "array").await?;
            array_of(&all.rows, types.last().copied().unwrap_or(datum::TypeId::UNKNOWN.plain()))?
        }
        ApplyKind::Quantified { all, test } => {
            let (mut decided, mut unknown) = (false, false);
            'rows: while let Some(batch) = rows.try_next().await? {
                for sub in batch {
                    let both: Row = row.iter().cloned().chain(sub).collect();
                    match scope.eval_hosted(test, &both).await?.as_bool() {
                        Some(b) if b != *all => {
                            decided = true;
                            break 'rows;
                        }
                        Some(_) => {}
                        None => unknown = true,
                    }
                }
            }
            match (decided, unknown) {
                (true, _) => Datum::Bool(!*all),
                (false, true) => Datum::Null,
                (false, false) => Datum::Bool(*all),
            }
        }
    };

    let mut row = row;
    row.push(value);
    out.push(row);
    Ok(())
}
