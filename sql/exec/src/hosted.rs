//! Operators whose expressions wait for the session (`planner::calls`).
//!
//! Volatile routines are called for one row at a time, when that row is asked for. Others are asked for many rows together, which
//! spares a change of threads for each.

use crate::ExecError;
use crate::draws::with_values_for;
use crate::pace::{Batching, Pace};
use crate::rows::{Node, Row, RowStream, later, only, rows_then};
use crate::scope::Scope;
use crate::set_functions::{Opened, set_rows};
use datum::Datum;
use futures::stream::FuturesOrdered;
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::{ProjectItem, Rel, RelKind, SetCall};
use planner::rules::{calls_volatile, is_volatile, stopping_at_null, used_by};
use std::sync::Arc;

/// Rows whose calls wait together.
const ROWS_TOGETHER_MAX: usize = 30;

/// `None`: the operator waits for nothing. `above` is the scope of its reader.
pub(crate) fn try_lower(rel: &Rel, above: &Scope, scope: &Scope) -> Option<Result<Node, ExecError>> {
    scope.run.ctx.eval.host.as_ref()?;
    let own = scope.clone();
    Some(match &rel.kind {
        RelKind::Values(rows) if scope.waits_for(rows.iter().flatten()) => {
            let pace = Pace::of(rel, rows.iter().flatten(), above);
            let rows: Arc<[Vec<Scalar>]> = rows.as_slice().into();
            scope.node("Values", rel, &[], move |_| pace.apply(values(own.clone(), rows.clone()), &own))
        }
        RelKind::TableFunction { calls, ordinality }
            if scope.waits_for(calls.iter().flat_map(|call| &call.args)) =>
        {
            let (calls, ordinality) = (Arc::<[SetCall]>::from(calls.as_slice()), *ordinality);
            scope.node("TableFunction", rel, &[], move |_| {
                let (scope, calls) = (own.clone(), calls.clone());
                later(async move {
                    let calls: Vec<&SetCall> = calls.iter().collect();
                    Ok(set_rows(open_all(&scope, &calls, &[]).await?, ordinality, scope.batch_bytes()))
                })
            })
        }
        RelKind::Filter { input, predicate } if scope.waits_for([predicate]) => {
            let work = Work::new(rel, above, vec![stopping_at_null(predicate)], Outcome::Verdict);
            scope.node("Filter", rel, &[input], move |inputs| work.clone().over(only(inputs)))
        }
        RelKind::Project { input, exprs } if scope.waits_for(exprs) => {
            let work = Work::new(rel, above, exprs.clone(), Outcome::Row);
            scope.node("Project", rel, &[input], move |inputs| work.clone().over(only(inputs)))
        }
        RelKind::ProjectSet { input, exprs } if scope.waits_for(exprs.iter().flat_map(scalars_of)) => {
            let pace = Pace::of(rel, exprs.iter().flat_map(scalars_of), above);
            let items: Arc<[ProjectItem]> = exprs.as_slice().into();
            scope.node("ProjectSet", rel, &[input], move |inputs| {
                let (scope, items) = (own.clone(), items.clone());
                let sets = pieces(only(inputs), 1).map_ok(move |mut rows| {
                    expand(scope.clone(), items.clone(), rows.pop().unwrap_or_default())
                });
                pace.apply(sets.try_flatten().boxed(), &own)
            })
        }
        _ => return None,
    })
}

fn scalars_of(item: &ProjectItem) -> &[Scalar] {
    match item {
        ProjectItem::Scalar(scalar) => std::slice::from_ref(scalar),
        ProjectItem::Set(call) => &call.args,
    }
}

async fn eval_all(scope: &Scope, scalars: &[Scalar], row: &[Datum]) -> Result<Row, ExecError> {
    let mut values = Vec::with_capacity(scalars.len());
    for scalar in scalars {
        values.push(scope.eval_hosted(scalar, row).await?);
    }
    Ok(values)
}

fn values(scope: Scope, rows: Arc<[Vec<Scalar>]>) -> RowStream {
    let each = stream::iter(0..rows.len()).then(move |at| {
        let (scope, rows) = (scope.clone(), rows.clone());
        async move { Ok(vec![eval_all(&scope, &rows[at], &[]).await?]) }
    });
    each.boxed()
}

async fn open_all(scope: &Scope, calls: &[&SetCall], row: &[Datum]) -> Result<Vec<Opened>, ExecError> {
    let mut open = Vec::with_capacity(calls.len());
    for call in calls {
        open.push(Opened::with_arguments(call, scope, eval_all(scope, &call.args, row).await?)?);
    }
    Ok(open)
}

/// The same rows in batches of at most `rows_max`.
fn pieces(input: RowStream, rows_max: usize) -> RowStream {
    let cut = input.map_ok(move |batch| {
        let mut rows = batch.into_iter();
        stream::iter(std::iter::from_fn(move || {
            let piece: Vec<Row> = rows.by_ref().take(rows_max).collect();
            (!piece.is_empty()).then_some(Ok::<_, ExecError>(piece))
        }))
    });
    cut.try_flatten().boxed()
}

/// The rows that one row of a select list with sets makes.
fn expand(scope: Scope, items: Arc<[ProjectItem]>, row: Row) -> RowStream {
    later(async move {
        let sets =
            items.iter().filter_map(|item| if let ProjectItem::Set(call) = item { Some(call) } else { None });
        let sets: Vec<&SetCall> = sets.collect();
        let open = open_all(&scope, &sets, &row).await?;

        let rows =
            stream::try_unfold((scope, items, row, open), |(scope, items, row, mut open)| async move {
                let members = open.iter_mut().map(Opened::next).collect::<Result<Vec<_>, _>>()?;
                if members.iter().all(Option::is_none) {
                    return Ok(None);
                }

                let (mut members, mut out) = (members.into_iter(), Vec::with_capacity(items.len()));
                for item in &*items {
                    out.push(match item {
                        ProjectItem::Scalar(scalar) => scope.eval_hosted(scalar, &row).await?,
                        ProjectItem::Set(call) => {
                            members.next().flatten().map_or(Datum::Null, |row| call.value_of(row))
                        }
                    });
                }
                tokio::task::consume_budget().await;
                Ok::<_, ExecError>(Some((vec![out], (scope, items, row, open))))
            });
        Ok(rows.boxed())
    })
}

#[derive(Clone, Copy)]
enum Outcome {
    /// The one value says whether the input row passes.
    Verdict,
    /// The values are the output row.
    Row,
}

/// A filter or a projection.
struct Work {
    scope: Scope,
    scalars: Vec<Scalar>,
    outcome: Outcome,
    /// Nobody can tell in which order its rows are computed.
    is_unordered: bool,
    /// Marks the expressions that have the same value in all rows of a batch.
    is_constant: Vec<bool>,
    pace: Pace,
}

impl Work {
    fn new(rel: &Rel, scope: &Scope, scalars: Vec<Scalar>, outcome: Outcome) -> Arc<Work> {
        let pace = Pace::of(rel, &scalars, scope);
        let is_unordered = !scalars.iter().any(calls_volatile);
        let is_constant = scalars.iter().map(|own| used_by(own).is_empty() && !is_volatile(own)).collect();
        Arc::new(Work { scope: scope.clone(), scalars, outcome, is_unordered, is_constant, pace })
    }

    fn over(self: Arc<Work>, input: RowStream) -> RowStream {
        let (pace, scope) = (self.pace, self.scope.clone());
        let input = match pace.batching {
            Batching::Single => pieces(input, 1),
            Batching::Small => pieces(input, ROWS_TOGETHER_MAX),
            Batching::Bulk => pieces(with_values_for(input, &self.scalars, &scope), ROWS_TOGETHER_MAX),
        };
        pace.apply(input.and_then(move |rows| self.clone().compute(rows)).try_flatten().boxed(), &scope)
    }

    async fn compute_together(&self, rows: &[Row], computed: &mut Vec<Row>) -> Result<(), ExecError> {
        let mut each = FuturesOrdered::new();
        for row in rows {
            each.push_back(eval_all(&self.scope, &self.scalars, row));
        }
        while let Some(values) = each.try_next().await? {
            computed.push(values);
        }
        Ok(())
    }

    async fn compute_in_order(&self, rows: &[Row], computed: &mut Vec<Row>) -> Result<(), ExecError> {
        for row in rows {
            let mut values = Vec::with_capacity(self.scalars.len());
            for (at, scalar) in self.scalars.iter().enumerate() {
                values.push(match computed.first() {
                    Some(first) if self.is_constant[at] => first[at].clone(),
                    _ => self.scope.eval_hosted(scalar, row).await?,
                });
            }
            computed.push(values);
        }
        Ok(())
    }

    async fn compute(self: Arc<Work>, rows: Vec<Row>) -> Result<RowStream, ExecError> {
        tokio::task::consume_budget().await;
        let mut computed = Vec::with_capacity(rows.len());
        let ended = if self.is_unordered {
            self.compute_together(&rows, &mut computed).await
        } else {
            self.compute_in_order(&rows, &mut computed).await
        };

        let output = match self.outcome {
            Outcome::Row => computed,
            Outcome::Verdict => {
                let passes = |verdict: &Row| matches!(verdict[..], [Datum::Bool(true)]);
                rows.into_iter()
                    .zip(computed)
                    .filter_map(|(row, verdict)| passes(&verdict).then_some(row))
                    .collect()
            }
        };
        Ok(rows_then(output, ended))
    }
}
