//! Filters and projections that take advisory locks. They compute a row only when it is asked for, so a LIMIT above bounds the locks.

use crate::ExecError;
use crate::rows::{Node, Row, RowStream, each, only};
use crate::scope::Scope;
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::Rel;

pub(crate) fn filter(rel: &Rel, input: &Rel, predicate: &Scalar, scope: &Scope) -> Result<Node, ExecError> {
    let (inner, predicate) = (scope.clone(), predicate.clone());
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
