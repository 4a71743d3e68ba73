//! An aggregate as a node of a DataFusion plan.

use super::inputs::Evaluator;
use super::passes::{self, Block, Definition, Output};
use super::spread;
use crate::lanes::Flow;
use crate::rows::{Node, RowStream};
use crate::scope::Scope;
use crate::{ExecError, column};
use arrow::datatypes::SchemaRef;
use arrow::record_batch::{RecordBatch, RecordBatchOptions};
use datafusion_common::Result as DfResult;
use datafusion_common::tree_node::TreeNodeRecursion;
use datafusion_execution::{SendableRecordBatchStream, TaskContext};
use datafusion_physical_expr::{EquivalenceProperties, Partitioning, PhysicalExpr};
use datafusion_physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion_physical_plan::stream::RecordBatchStreamAdapter;
use datafusion_physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use datum::SqlType;
use futures::{StreamExt, TryStreamExt};
use std::fmt;
use std::sync::Arc;

#[derive(Clone)]
pub(super) enum Input {
    Plan(Node, Arc<Evaluator>),
    /// Opens a stream of rows of `Groups::into_states`.
    States(Arc<dyn Fn() -> RowStream + Send + Sync>),
    /// Opens a stream of states of `Groups::into_encoded`.
    Encoded(Arc<dyn Fn() -> Flow<Vec<u8>> + Send + Sync>),
}

/// It implements DataFusion's operator by itself, where a `BatchExec` would do.
#[derive(Clone)]
pub(super) struct GroupExec {
    name: &'static str,
    definition: Arc<Definition>,
    input: Input,
    types: Arc<[SqlType]>,
    scope: Scope,
    properties: Arc<PlanProperties>,
}

impl GroupExec {
    /// `types` are those of its output.
    pub fn plan(
        name: &'static str,
        definition: Definition,
        input: Input,
        types: &[SqlType],
        scope: &Scope,
    ) -> Node {
        let properties = Arc::new(PlanProperties::new(
            EquivalenceProperties::new(column::schema(types)),
            Partitioning::UnknownPartitioning(1),
            EmissionType::Both,
            Boundedness::Bounded,
        ));
        let (definition, types, scope) = (Arc::new(definition), types.into(), scope.clone());
        Arc::new(GroupExec { name, definition, input, types, scope, properties })
    }
}

fn to_batch(schema: &SchemaRef, types: &[SqlType], output: Output) -> Result<RecordBatch, ExecError> {
    let Output { len, columns } = output;
    let columns = columns.iter().zip(types).map(|(vector, ty)| vector.to_array(ty.id));
    let options = RecordBatchOptions::new().with_row_count(Some(len));
    Ok(RecordBatch::try_new_with_options(schema.clone(), columns.collect::<Result<_, _>>()?, &options)?)
}

impl fmt::Debug for GroupExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl DisplayAs for GroupExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

impl ExecutionPlan for GroupExec {
    fn name(&self) -> &str {
        "GroupExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Node> {
        match &self.input {
            Input::Plan(child, _) => vec![child],
            Input::States(_) | Input::Encoded(_) => Vec::new(),
        }
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> DfResult<TreeNodeRecursion>,
    ) -> DfResult<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn with_new_children(self: Arc<Self>, mut children: Vec<Node>) -> DfResult<Node> {
        let mut node = Arc::unwrap_or_clone(self);
        if let (Input::Plan(child, _), Some(new)) = (&mut node.input, children.pop()) {
            *child = new;
        }
        Ok(Arc::new(node))
    }

    fn execute(&self, _: usize, task: Arc<TaskContext>) -> DfResult<SendableRecordBatchStream> {
        let blocks = match &self.input {
            Input::Plan(child, evaluator) => {
                let (batches, evaluator) = (child.execute(0, task)?, evaluator.clone());
                batches
                    .map_ok(move |batch| Block::Columns(batch, evaluator.clone()))
                    .map_err(self.scope.fail())
                    .boxed()
            }
            Input::States(open) => passes::of_rows(open(), &self.definition),
            Input::Encoded(open) => passes::of_encoded(open(), &self.definition),
        };

        let (schema, types) = (self.schema(), self.types.clone());
        let finish = move |output: Output| to_batch(&schema, &types, output);
        let batches = match self.definition.lanes {
            1 => passes::run(self.definition.clone(), self.scope.clone(), blocks)
                .map(move |output| finish(output?))
                .boxed(),
            _ => spread::by_keys(&self.definition, &self.scope, blocks, finish),
        };
        let batches = batches.map(|batch| crate::widths::admit(batch?));
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), batches)))
    }
}
