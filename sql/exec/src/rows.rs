//! Operators of our own over rows, as a node of a DataFusion plan. Between two of them rows stay rows.

use crate::ExecError;
use crate::{column, widths};
use arrow::datatypes::SchemaRef;
use datafusion_common::Result as DfResult;
use datafusion_common::tree_node::TreeNodeRecursion;
use datafusion_execution::{SendableRecordBatchStream, TaskContext};
use datafusion_physical_expr::{EquivalenceProperties, Partitioning, PhysicalExpr};
use datafusion_physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion_physical_plan::stream::RecordBatchStreamAdapter;
use datafusion_physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datum::{Datum, SqlType};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use planner::Rel;
use std::fmt;
use std::sync::Arc;

pub(crate) type Row = Vec<Datum>;
/// Rows as they come, in batches of a few thousand rows and a few megabytes at most.
pub type RowStream = BoxStream<'static, Result<Vec<Row>, ExecError>>;
pub(crate) type Node = Arc<dyn ExecutionPlan>;
pub(crate) type Op = Arc<dyn Fn(Vec<RowStream>) -> RowStream + Send + Sync>;

/// Rows of one batch.
pub(crate) const BATCH_ROWS: usize = 2_048;

pub(crate) struct RowExec {
    name: String,
    op: Op,
    inputs: Vec<Arc<dyn ExecutionPlan>>,
    input_types: Vec<Vec<SqlType>>,
    types: Vec<SqlType>,
    schema: SchemaRef,
    properties: Arc<PlanProperties>,
    limit_bytes: usize,
}

impl RowExec {
    pub fn plan(
        name: impl Into<String>,
        types: Vec<SqlType>,
        inputs: Vec<(Arc<dyn ExecutionPlan>, Vec<SqlType>)>,
        limit_bytes: usize,
        op: Op,
    ) -> Arc<dyn ExecutionPlan> {
        let schema = column::schema(&types);
        let properties = Arc::new(PlanProperties::new(
            EquivalenceProperties::new(schema.clone()),
            Partitioning::UnknownPartitioning(1),
            EmissionType::Incremental,
            Boundedness::Bounded,
        ));
        let (inputs, input_types) = inputs.into_iter().unzip();
        Arc::new(RowExec {
            name: name.into(),
            op,
            inputs,
            input_types,
            types,
            schema,
            properties,
            limit_bytes,
        })
    }
    fn rows(&self, task: &Arc<TaskContext>) -> Result<RowStream, ExecError> {
        let inputs = self.inputs.iter().zip(&self.input_types);
        let inputs = inputs.map(|(i, t)| execute(i, t, task, self.limit_bytes)).collect::<Result<_, _>>()?;
        let bytes = widths::batch_bytes(self.limit_bytes);
        Ok((self.op)(inputs).map_ok(move |rows| cut(rows, bytes)).try_flatten().boxed())
    }
}

/// Runs a plan of one partition.
pub(crate) fn execute(
    plan: &Arc<dyn ExecutionPlan>,
    types: &[SqlType],
    task: &Arc<TaskContext>,
    limit_bytes: usize,
) -> Result<RowStream, ExecError> {
    if let Some(own) = plan.downcast_ref::<RowExec>() {
        return own.rows(task);
    }
    let fail = move |e: datafusion_common::DataFusionError| ExecError::from_datafusion(&e, limit_bytes);
    let types = types.to_vec();
    let batches = plan.execute(0, task.clone()).map_err(fail)?;
    let rows = batches.map_err(fail).and_then(move |b| std::future::ready(column::to_rows(&b, &types)));
    Ok(rows.try_filter(|b| std::future::ready(!b.is_empty())).boxed())
}

/// A finished result in batches.
pub(crate) fn chunks(rows: Vec<Row>) -> RowStream {
    let mut rows = rows.into_iter();
    stream::iter(std::iter::from_fn(move || {
        let batch: Vec<Row> = rows.by_ref().take(BATCH_ROWS).collect();
        (!batch.is_empty()).then_some(Ok(batch))
    }))
    .boxed()
}

/// The same rows in batches of about `bytes`. Rows may share their values, which then take no room until they are encoded.
fn cut(rows: Vec<Row>, bytes: usize) -> RowStream {
    let total_bytes = rows.iter().map(|row| row_size(row)).fold(0, usize::saturating_add);
    if let Err(error) = datum::budget::spend(total_bytes) {
        return stream::iter([Err(error.into())]).boxed();
    }
    if total_bytes <= bytes {
        return stream::iter([Ok(rows)]).boxed();
    }

    let mut rows = rows.into_iter();
    let batches = std::iter::from_fn(move || {
        let mut batch = Filling::of_bytes(bytes);
        while !batch.is_full()
            && let Some(row) = rows.next()
        {
            batch.push(row);
        }
        batch.finish().map(Ok)
    });
    stream::iter(batches).boxed()
}

/// A batch in the making.
pub(crate) struct Filling {
    pub rows: Vec<Row>,
    room_bytes: usize,
    rows_max: usize,
}

impl Filling {
    pub fn new(bytes: usize) -> Filling {
        Filling { rows_max: BATCH_ROWS, ..Filling::of_bytes(bytes) }
    }

    /// For the rows of one other batch, however many that has.
    pub fn of_bytes(bytes: usize) -> Filling {
        Filling { rows: Vec::new(), room_bytes: bytes, rows_max: usize::MAX }
    }

    pub fn is_full(&self) -> bool {
        self.room_bytes == 0 || self.rows.len() >= self.rows_max
    }

    pub fn push(&mut self, row: Row) {
        self.room_bytes = self.room_bytes.saturating_sub(row_size(&row));
        self.rows.push(row);
    }

    /// `None`: it has no row.
    pub fn finish(self) -> Option<Vec<Row>> {
        (!self.rows.is_empty()).then_some(self.rows)
    }
}

/// The rows that an operator has finished, and then the error that has stopped it, if any.
///
/// A client sees the rows before an error, and a handler of RETURN QUERY keeps them.
pub(crate) fn rows_then(rows: Vec<Row>, outcome: Result<(), ExecError>) -> RowStream {
    stream::iter((!rows.is_empty()).then_some(Ok(rows)).into_iter().chain(outcome.err().map(Err))).boxed()
}

/// A stream that a future makes.
pub(crate) fn later(f: impl Future<Output = Result<RowStream, ExecError>> + Send + 'static) -> RowStream {
    stream::once(f).try_flatten().boxed()
}

/// Applies `f` to each batch.
pub(crate) fn each(
    input: RowStream,
    mut f: impl FnMut(Vec<Row>) -> Result<Vec<Row>, ExecError> + Send + 'static,
) -> RowStream {
    input
        .and_then(move |batch| {
            let out = f(batch);
            async move {
                // The operators below may never wait: let a cancellation through.
                tokio::task::consume_budget().await;
                out
            }
        })
        .try_filter(|b| std::future::ready(!b.is_empty()))
        .boxed()
}

impl fmt::Debug for RowExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl DisplayAs for RowExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl ExecutionPlan for RowExec {
    fn name(&self) -> &str {
        "RowExec"
    }
    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }
    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        self.inputs.iter().collect()
    }
    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> DfResult<TreeNodeRecursion>,
    ) -> DfResult<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }
    fn with_new_children(
        self: Arc<Self>,
        children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> DfResult<Arc<dyn ExecutionPlan>> {
        let inputs = children.into_iter().zip(self.input_types.iter().cloned()).collect();
        Ok(RowExec::plan(self.name.clone(), self.types.clone(), inputs, self.limit_bytes, self.op.clone()))
    }
    fn execute(&self, _: usize, task: Arc<TaskContext>) -> DfResult<SendableRecordBatchStream> {
        let (schema, types) = (self.schema.clone(), self.types.clone());
        let rows = self.rows(&task)?;
        let batches = rows.map(move |b| widths::admit(column::to_batch(&schema, &types, &b?)?));
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema.clone(), batches)))
    }
}

/// Bytes of a row, an estimate.
pub(crate) fn row_size(row: &[Datum]) -> usize {
    datum::value::row_bytes(row)
}

pub(crate) fn types(rel: &Rel) -> Vec<SqlType> {
    rel.columns.iter().map(|c| c.ty).collect()
}

/// The one input of an operator.
pub(crate) fn only(mut inputs: Vec<RowStream>) -> RowStream {
    inputs.pop().unwrap_or_else(|| stream::empty().boxed())
}
