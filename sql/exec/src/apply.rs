//! `Apply`: runs the subplan again for each outer row. The planner leaves only what it cannot decorrelate.

use crate::ExecError;
use crate::hashed_rows::HashedRows;
use crate::rows::{Node, Row, RowStream, chunks, only, row_size};
use crate::scope::Scope;
use datum::{Datum, SqlType};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::*;
use std::sync::Arc;

pub(crate) fn lower(rel: &Rel, a: &Apply, scope: &Scope) -> Result<Node, ExecError> {
    let (apply, s) = (Arc::new(a.clone()), scope.clone());
    let types: Arc<[SqlType]> = rel.columns.iter().map(|c| c.ty).collect();
    scope.node("Apply", rel, &[&a.input], move |inputs| {
        let outer = Outer { input: only(inputs), waiting: Vec::new().into_iter(), done_rows: 0, known: None };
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
    known: Option<Known>,
}

/// The result of a subplan that only reads a common table expression. The first row that needs it computes it for all.
enum Known {
    Value(Datum),
    Rows(HashedRows),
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
        one(scope, apply, types, row, &mut outer.known, out).await?;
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
    mut row: Row,
    known: &mut Option<Known>,
    out: &mut Vec<Row>,
) -> Result<(), ExecError> {
    let passes = match &apply.guard {
        Some(guard) => scope.eval(guard, &row)?.as_bool() == Some(true),
        None => true,
    };
    if let (true, ApplyKind::Lateral { left, on }) = (passes, &apply.kind) {
        let from = out.len();
        add_pairs(scope, &apply.subplan, on.as_ref(), &row, out).await?;
        if !*left || out.len() > from {
            return Ok(());
        }
    } else if passes {
        let ty = types.last().copied().unwrap_or(datum::TypeId::UNKNOWN.plain());
        let value = value_for(scope, apply, ty, &row, known).await?;
        row.push(value);
    }

    row.resize(types.len(), Datum::Null);
    out.push(row);
    Ok(())
}

async fn add_pairs(
    scope: &Scope,
    subplan: &Rel,
    on: Option<&Scalar>,
    row: &[Datum],
    out: &mut Vec<Row>,
) -> Result<(), ExecError> {
    let mut rows = scope.with_outer(row.into()).stream(subplan)?;
    while let Some(batch) = rows.try_next().await? {
        for sub in batch {
            let both: Row = row.iter().cloned().chain(sub).collect();
            if let Some(on) = on
                && scope.eval_hosted(on, &both).await?.as_bool() != Some(true)
            {
                continue;
            }
            out.push(both);
        }
    }
    Ok(())
}

async fn value_for(
    scope: &Scope,
    apply: &Apply,
    ty: SqlType,
    row: &[Datum],
    known: &mut Option<Known>,
) -> Result<Datum, ExecError> {
    if known.is_none() && matches!(apply.subplan.kind, RelKind::CteScan { .. }) {
        *known = match &apply.kind {
            ApplyKind::Quantified { all: false, test } => {
                HashedRows::read(scope, &apply.subplan, test, row.len()).await?.map(Known::Rows)
            }
            ApplyKind::Quantified { .. } => None,
            _ => Some(Known::Value(run_subplan(scope, apply, ty, row).await?)),
        };
    }

    match known {
        Some(Known::Value(value)) => Ok(value.clone()),
        Some(Known::Rows(rows)) => rows.contains(scope, row).await,
        None => run_subplan(scope, apply, ty, row).await,
    }
}

async fn run_subplan(scope: &Scope, apply: &Apply, ty: SqlType, row: &[Datum]) -> Result<Datum, ExecError> {
    let mut rows = scope.with_outer(row.into()).stream(&apply.subplan)?;
    match &apply.kind {
        ApplyKind::Scalar => only_value(rows).await,
        ApplyKind::Exists => Ok(Datum::Bool(rows.try_next().await?.is_some())),
        ApplyKind::Array => array_of(&scope.gather(rows, "array").await?.rows, ty),
        ApplyKind::Quantified { all, test } => {
            let mut is_unknown = false;
            while let Some(batch) = rows.try_next().await? {
                for sub in batch {
                    let both: Row = row.iter().cloned().chain(sub).collect();
                    match scope.eval_hosted(test, &both).await?.as_bool() {
                        Some(result) if result != *all => return Ok(Datum::Bool(result)),
                        Some(_) => {}
                        None => is_unknown = true,
                    }
                }
            }
            Ok(if is_unknown { Datum::Null } else { Datum::Bool(*all) })
        }
        ApplyKind::Lateral { .. } | ApplyKind::Lock(_) => {
            Err(ExecError::Internal("a lateral join or a lock step has no value".into()))
        }
    }
}

/// The first column of the only row, or NULL if there is none.
async fn only_value(mut rows: RowStream) -> Result<Datum, ExecError> {
    let mut value = None;
    while let Some(batch) = rows.try_next().await? {
        for row in batch {
            if value.is_some() {
                return Err(ExecError::MoreThanOneRow);
            }
            value = Some(row.into_iter().next().unwrap_or(Datum::Null));
        }
    }
    Ok(value.unwrap_or(Datum::Null))
}
