//! Operators of our own over record batches, as a node of a DataFusion plan.

use crate::ExecError;
use crate::rows::Node;
use arrow::array::ArrayRef;
use arrow::datatypes::SchemaRef;
use arrow::record_batch::{RecordBatch, RecordBatchOptions};
use datafusion_common::tree_node::TreeNodeRecursion;
use datafusion_common::{Result as DfResult, internal_datafusion_err};
use datafusion_execution::{SendableRecordBatchStream, TaskContext};
use datafusion_physical_expr::{EquivalenceProperties, Partitioning, PhysicalExpr};
use datafusion_physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion_physical_plan::stream::RecordBatchStreamAdapter;
use datafusion_physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::{StreamExt, TryStreamExt, stream};
use std::fmt;
use std::sync::{Arc, Mutex};
use tokio_util::sync::CancellationToken;

pub(crate) use crate::widths::Batches;

type Op = Arc<dyn Fn(Vec<Batches>, Arc<TaskContext>) -> DfResult<Batches> + Send + Sync>;

pub(crate) struct BatchExec {
    name: &'static str,
    op: Op,
    inputs: Vec<Node>,
    properties: Arc<PlanProperties>,
}

impl BatchExec {
    /// `op` is called for each execution, with the batches of the inputs.
    pub fn plan<const INPUTS: usize>(
        name: &'static str,
        schema: SchemaRef,
        inputs: [Node; INPUTS],
        op: impl Fn([Batches; INPUTS], Arc<TaskContext>) -> DfResult<Batches> + Send + Sync + 'static,
    ) -> Node {
        let properties = Arc::new(PlanProperties::new(
            EquivalenceProperties::new(schema),
            Partitioning::UnknownPartitioning(1),
            EmissionType::Incremental,
            Boundedness::Bounded,
        ));
        let op: Op = Arc::new(move |inputs, task| {
            op(inputs.try_into().map_err(|_| internal_datafusion_err!("{name} has other inputs"))?, task)
        });
        Arc::new(BatchExec { name, op, inputs: inputs.into(), properties })
    }

    /// A stream as a node that can be executed once.
    pub fn once(schema: SchemaRef, batches: Batches) -> Node {
        let batches = Mutex::new(Some(batches));
        BatchExec::plan("Stream", schema, [], move |[], _| {
            let batches = batches.lock().ok().and_then(|mut batches| batches.take());
            batches.ok_or_else(|| internal_datafusion_err!("a stream was read twice"))
        })
    }
}

/// A stream that a future makes.
pub(crate) fn later(batches: impl Future<Output = DfResult<Batches>> + Send + 'static) -> Batches {
    stream::once(batches).try_flatten().boxed()
}

/// Asks for nothing after the last row.
pub(crate) fn at_most(batches: Batches, limit: u64) -> Batches {
    let limited = stream::try_unfold((batches, limit), |(mut batches, left)| async move {
        let next = if left == 0 { None } else { batches.try_next().await? };
        Ok(next.map(|batch| {
            let rows = left.min(batch.num_rows() as u64);
            (batch.slice(0, rows as usize), (batches, left - rows))
        }))
    });
    limited.boxed()
}

/// A batch that may have no columns.
/// `column::batch` repeats this.
pub(crate) fn batch_of(schema: &SchemaRef, columns: Vec<ArrayRef>, rows: usize) -> DfResult<RecordBatch> {
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    Ok(RecordBatch::try_new_with_options(schema.clone(), columns, &options)?)
}

/// The same columns under the names of `schema`. DataFusion's joins keep the names of their inputs, but expressions name
/// columns by place.
pub(crate) fn renamed(batches: Batches, schema: SchemaRef) -> Batches {
    let rename = move |batch: RecordBatch| batch_of(&schema, batch.columns().to_vec(), batch.num_rows());
    batches.map(move |batch| batch.and_then(&rename)).boxed()
}

impl fmt::Debug for BatchExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl DisplayAs for BatchExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl ExecutionPlan for BatchExec {
    fn name(&self) -> &str {
        self.name
    }
    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }
    fn children(&self) -> Vec<&Node> {
        self.inputs.iter().collect()
    }
    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> DfResult<TreeNodeRecursion>,
    ) -> DfResult<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }
    fn with_new_children(self: Arc<Self>, inputs: Vec<Node>) -> DfResult<Node> {
        let (op, properties) = (self.op.clone(), self.properties.clone());
        Ok(Arc::new(BatchExec { name: self.name, op, inputs, properties }))
    }
    fn execute(&self, _: usize, task: Arc<TaskContext>) -> DfResult<SendableRecordBatchStream> {
        let inputs = self.inputs.iter().map(|input| Ok(input.execute(0, task.clone())?.boxed()));
        let cancel = task.session_config().get_extension::<CancellationToken>().unwrap_or_default();
        let batches = (self.op)(inputs.collect::<DfResult<_>>()?, task)?;

        // The operator above may ask for batch after batch without ever giving way.
        let batches = batches.map(move |batch| {
            if cancel.is_cancelled() {
                Err(ExecError::Cancelled.into())
            } else {
                crate::widths::admit(batch?)
            }
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), batches)))
    }
}
