//! A stream of batches as a leaf of a DataFusion plan.

use crate::ExecError;
use crate::lower::Node;
use crate::scope::Scope;
use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use datafusion_common::DataFusionError;
use datafusion_execution::{SendableRecordBatchStream, TaskContext};
use datafusion_physical_plan::stream::RecordBatchStreamAdapter;
use datafusion_physical_plan::streaming::{PartitionStream, StreamingTableExec};
use futures::TryStreamExt;
use futures::stream::BoxStream;
use std::fmt;
use std::sync::Arc;

pub(crate) type BatchStream = BoxStream<'static, Result<RecordBatch, ExecError>>;

/// `open` is called for each execution.
pub(crate) fn stream_node(
    name: &'static str,
    schema: SchemaRef,
    scope: &Scope,
    open: impl Fn(Arc<TaskContext>) -> BatchStream + Send + Sync + 'static,
) -> Result<Node, ExecError> {
    let source = Arc::new(Source { name, schema: schema.clone(), open: Box::new(open) });
    Ok(Arc::new(
        StreamingTableExec::try_new(schema, vec![source], None, [], false, None).map_err(scope.fail())?,
    ))
}

struct Source {
    name: &'static str,
    schema: SchemaRef,
    open: Box<dyn Fn(Arc<TaskContext>) -> BatchStream + Send + Sync>,
}

impl PartitionStream for Source {
    fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    fn execute(&self, task: Arc<TaskContext>) -> SendableRecordBatchStream {
        let batches = (self.open)(task).map_err(DataFusionError::from);
        Box::pin(RecordBatchStreamAdapter::new(self.schema.clone(), batches))
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
