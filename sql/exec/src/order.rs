//! ORDER BY, OFFSET and LIMIT, also for the operators that finish what cells have computed.

use crate::batches::{BatchExec, Batches, at_most, later};
use crate::column::{self, Form};
use crate::project::project;
use crate::resources::task_of;
use crate::rows::{Node, Row, RowStream};
use crate::runs::Runs;
use crate::scalar::physical;
use crate::scope::Scope;
use crate::widths::{self, Sample, Widths};
use crate::{ExecError, key};
use arrow::compute::SortOptions;
use arrow::datatypes::SchemaRef;
use datafusion_common::Result as DfResult;
use datafusion_execution::TaskContext;
use datafusion_execution::memory_pool::MemoryConsumer;
use datafusion_physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion_physical_plan::ExecutionPlan;
use datafusion_physical_plan::sorts::sort::SortExec;
use datum::{Datum, SqlType, TypeId};
use futures::{StreamExt, TryStreamExt, stream};
use planner::calls::Calls;
use planner::plan::SortKey;
use planner::{Scalar, eval_in};
use std::sync::Arc;

/// A sort learns the width of its rows from as many as take one of so many parts of the query's memory.
const SAMPLE_PARTS: usize = 4;
/// The first rows are kept in a heap, which cannot spill, if they take no more than one of so many parts.
const HEAP_PARTS: usize = 2;
/// A sort reserves twice the bytes of its rows. A merge by wide keys holds them up to three times, so it keeps a part free for that.
const MERGE_PARTS: usize = 3;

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
) -> Result<Node, ExecError> {
    // A key that is computed may be much wider than its row, so it becomes a column, by which batches are cut.
    let columns: Vec<Scalar> = types.iter().enumerate().map(|(at, ty)| Scalar::column(at, *ty)).collect();
    let (mut with_keys, mut keys) = (columns.clone(), keys.to_vec());
    for key in keys.iter_mut().filter(|key| may_be_wide(&key.expr)) {
        let column = Scalar::column(with_keys.len(), key.expr.ty());
        with_keys.push(std::mem::replace(&mut key.expr, column));
    }
    if with_keys.len() == columns.len() {
        return Ok(sorted_by(input, types, &keys, fetch, scope));
    }

    let wide: Vec<SqlType> = with_keys.iter().map(Scalar::ty).collect();
    let input = project(input, types, &with_keys, scope)?;
    project(sorted_by(input, &wide, &keys, fetch, scope), &wide, &columns, scope)
}

/// As `sorted`, for an input that is sorted by the first `presorted` keys. It reads no further than the run of the row that is asked for.
pub(crate) fn sorted_by_runs(
    input: Node,
    types: Vec<SqlType>,
    (keys, presorted): (&[SortKey], usize),
    fetch: Option<usize>,
    scope: &Scope,
) -> Node {
    let runs =
        Runs::new(types.clone(), keys[..presorted].iter().map(|key| key.expr.clone()).collect(), scope);
    let (keys, scope, schema) = (keys.to_vec(), scope.clone(), column::schema(&types));
    runs.lower("IncrementalSort", input, schema, move |stretch| sorted(stretch, &types, &keys, fetch, &scope))
}

fn may_be_wide(key: &Scalar) -> bool {
    is_string(key.ty().id) && !matches!(key, Scalar::Column { .. })
}

fn is_string(ty: TypeId) -> bool {
    matches!(column::form(ty), Form::Text | Form::Bytea | Form::Encoded)
        && !matches!(ty, TypeId::NUMERIC | TypeId::INTERVAL)
}

fn sorted_by(input: Node, types: &[SqlType], keys: &[SortKey], fetch: Option<usize>, scope: &Scope) -> Node {
    let key = |k: &SortKey| {
        let ty = k.expr.ty().id;
        let options = SortOptions { descending: k.descending, nulls_first: k.nulls_first };
        PhysicalSortExpr::new(key::key_expr(physical(&k.expr, types, scope), ty, ty), options)
    };
    let Some(order) = LexOrdering::new(keys.iter().map(key)) else { return input };

    // DataFusion panics when it is to keep no row. The limit above drops the one.
    let fetch = fetch.map(|rows| rows.max(1));
    let has_string_key = keys.iter().any(|key| is_string(key.expr.ty().id));
    let sort = Sort { order, fetch, has_string_key, schema: input.schema(), scope: scope.clone() };
    BatchExec::plan("Sort", input.schema(), [input], move |[input], task| {
        Ok(later(sort.clone().run(input, task)))
    })
}

#[derive(Clone)]
struct Sort {
    order: LexOrdering,
    fetch: Option<usize>,
    has_string_key: bool,
    schema: SchemaRef,
    scope: Scope,
}

impl Sort {
    async fn run(self, input: Batches, task: Arc<TaskContext>) -> DfResult<Batches> {
        let Sort { order, fetch, has_string_key, schema, scope } = self;
        let (limit_bytes, bytes) = (scope.run.ctx.memory_limit_bytes, scope.batch_bytes());

        let memory = MemoryConsumer::new("sort sample").register(task.memory_pool());
        let goes_on = move |read: Widths| match fetch {
            Some(_) => read.rows < widths::ROWS_MAX && read.bytes < bytes,
            None => read.bytes < limit_bytes / SAMPLE_PARTS && memory.try_resize(read.bytes).is_ok(),
        };
        // Volatile calls yield one row at a time, and the merge of so many batches would need more memory than their rows.
        let is_singly = scope.run.plan.calls == Calls::Volatile;
        let input = if is_singly { widths::joined(input, widths::ROWS_MAX, bytes) } else { input };
        let sample = Sample::read(widths::cut(input, bytes), goes_on).await?;

        let may_spill = task.runtime_env().disk_manager.tmp_files_enabled();
        let mean_bytes = sample.widths.mean();
        let in_heap =
            fetch.filter(|rows| !may_spill || rows.saturating_mul(mean_bytes) <= limit_bytes / HEAP_PARTS);

        let rows = Widths::rows_within(&[sample.widths], bytes);
        let mut config = task.session_config().clone().with_batch_size(rows);
        if has_string_key && rows < widths::ROWS_MAX && !sample.is_all && in_heap.is_none() {
            let of_query = limit_bytes.saturating_sub(task.memory_pool().reserved());
            let free_bytes = of_query.min(scope.run.ctx.shared_memory.free_bytes());
            config = config.with_sort_spill_reservation_bytes(free_bytes / MERGE_PARTS);
        }
        let task = task_of(config, task.runtime_env());

        let sort = SortExec::new(order, BatchExec::once(schema, sample.batches)).with_fetch(in_heap);
        Ok(at_most(sort.execute(0, task)?.boxed(), fetch.map_or(u64::MAX, |rows| rows as u64)))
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
