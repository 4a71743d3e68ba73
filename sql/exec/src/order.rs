//! ORDER BY, OFFSET and LIMIT, also for the operators that finish what cells have computed.

use crate::rows::{Node, Row, RowStream};
use crate::scalar::physical;
use crate::scope::Scope;
use crate::{ExecError, key};
use arrow::compute::SortOptions;
use datafusion_physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion_physical_plan::sorts::sort::SortExec;
use datum::{Datum, SqlType};
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::SortKey;
use planner::{Scalar, eval_in};
use std::sync::Arc;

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
                    // Past the limit, only rows that tie with the last one follow.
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
