//! Filters and projections with effects. They compute a row only when it is asked for, so a LIMIT above bounds the effects.
//!
//! `nextval` gives the keys of large inserts. It keeps its batches unless an operator above could tell.

use crate::ExecError;
use crate::order::row_count;
use crate::rows::{Node, Row, RowStream, each, only};
use crate::scope::Scope;
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::{Rel, RelKind};
use planner::rules::effects::{acts, has_effect, reads_sequence};
use planner::rules::is_volatile;

/// Whether an operator must compute this expression one row at a time.
pub(crate) fn is_needed_by(scalar: &Scalar, scope: &Scope) -> bool {
    if scope.is_watched { has_effect(scalar) } else { acts(scalar) }
}

/// Whether the rows of a tree come one at a time. A filter above must not gather them into batches.
pub(crate) fn yields_singly(rel: &Rel, scope: &Scope) -> bool {
    match &rel.kind {
        RelKind::Filter { input, predicate } => is_needed_by(predicate, scope) || yields_singly(input, scope),
        RelKind::Project { input, exprs } => {
            exprs.iter().any(|expr| is_needed_by(expr, scope)) || yields_singly(input, scope)
        }
        RelKind::Limit { input, .. } | RelKind::ProjectSet { input, .. } => yields_singly(input, scope),
        RelKind::Apply(apply) => scope.rows_wanted.is_some() && yields_singly(&apply.input, scope),
        RelKind::Join(join) => scope.rows_wanted.is_some() && join.looks_up_with_locks(),
        _ => false,
    }
}

/// The scope of an operator's inputs.
pub(crate) fn scope_below(rel: &Rel, scope: &Scope) -> Scope {
    let is_watched = match &rel.kind {
        RelKind::Limit { limit: Some(_), .. } => true,
        RelKind::Sort { .. } | RelKind::Aggregate(_) => false,
        RelKind::Filter { predicate, .. } => scope.is_watched || reads_sequence(predicate),
        RelKind::Project { exprs, .. } => scope.is_watched || exprs.iter().any(reads_sequence),
        _ => scope.is_watched,
    };

    // The limit itself reports an invalid count.
    let count =
        |count: &Option<Scalar>| row_count(scope, count.as_ref(), ExecError::NegativeLimit).ok().flatten();
    let rows_wanted = match &rel.kind {
        RelKind::Limit { limit, offset, .. } if limit.iter().chain(offset).any(is_volatile) => Some(1),
        RelKind::Limit { limit, offset, .. } => {
            count(limit).or(scope.rows_wanted).map(|rows| rows.saturating_add(count(offset).unwrap_or(0)))
        }
        RelKind::Filter { .. } | RelKind::Project { .. } | RelKind::Apply(_) | RelKind::Join(_) => {
            scope.rows_wanted
        }
        _ => None,
    };
    Scope { is_watched, rows_wanted, ..scope.clone() }
}

pub(crate) fn filter(rel: &Rel, input: &Rel, predicate: &Scalar, scope: &Scope) -> Result<Node, ExecError> {
    let (inner, predicate) = (scope.clone(), planner::rules::stopping_at_null(predicate));
    scope.node("Filter", rel, &[input], move |inputs| {
        let (scope, predicate) = (inner.clone(), predicate.clone());
        singly(only(inputs), move |row| {
            Ok((scope.eval(&predicate, &row)?.as_bool() == Some(true)).then_some(row))
        })
    })
}

pub(crate) fn project(rel: &Rel, input: &Rel, exprs: &[Scalar], scope: &Scope) -> Result<Node, ExecError> {
    let (inner, exprs) = (scope.clone(), exprs.to_vec());
    scope.node("Project", rel, &[input], move |inputs| {
        let (scope, exprs) = (inner.clone(), exprs.clone());
        singly(only(inputs), move |row| {
            exprs.iter().map(|expr| scope.eval(expr, &row)).collect::<Result<Row, _>>().map(Some)
        })
    })
}

fn singly(
    input: RowStream,
    compute: impl Fn(Row) -> Result<Option<Row>, ExecError> + Send + 'static,
) -> RowStream {
    let rows = input.map_ok(|batch| stream::iter(batch).map(|row| Ok::<_, ExecError>(vec![row])));
    each(rows.try_flatten().boxed(), move |rows| {
        rows.into_iter().filter_map(|row| compute(row).transpose()).collect()
    })
}
