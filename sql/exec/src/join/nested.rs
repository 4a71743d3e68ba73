//! The nested loop join: DataFusion's, with batches of as many pairs as the widths of both sides allow.

use super::condition::Condition;
use super::join_type;
use crate::batches::{BatchExec, Batches, later, renamed};
use crate::resources::with_batch_rows;
use crate::rows::Node;
use crate::scope::Scope;
use crate::widths::{self, ROWS_MAX, Sample, Widths};
use arrow::datatypes::SchemaRef;
use datafusion_common::{DataFusionError, JoinType};
use datafusion_physical_plan::ExecutionPlan;
use datafusion_physical_plan::joins::NestedLoopJoinExec;
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::Join;
use std::sync::Mutex;

/// The sample of the left side, which the join holds anyway, has the bytes of so many batches.
const LEFT_SAMPLE_BATCHES: usize = 4;

pub(super) fn lower(
    join: &Join,
    inputs: [Node; 2],
    condition: Condition,
    schema: SchemaRef,
    scope: &Scope,
) -> Node {
    let (kind, output, bytes) = (join_type(join.kind), join.output.clone(), scope.batch_bytes());
    let nodes = inputs.clone();
    BatchExec::plan("NestedLoopJoin", schema.clone(), inputs, move |[left, right], task| {
        let ([left_node, right_node], filter) = (nodes.clone(), condition.filter.clone());
        let (output, schema) = (output.clone(), schema.clone());
        Ok(later(async move {
            let left =
                Sample::read(left, move |read| read.bytes < LEFT_SAMPLE_BATCHES * bytes && read.rows < bytes)
                    .await?;
            let needs_right = left.widths.rows > 0 || kind == JoinType::Full;
            let right = Sample::read(right, move |read| needs_right && read.rows == 0).await?;

            // One left row is paired with a whole batch of right rows at once.
            let rows = Widths::rows_within(&[left.widths, right.widths], bytes);
            let left_rows = if left.is_all { left.widths.rows } else { ROWS_MAX };
            let right = widths::guarded(sliced(right.batches, rows), rows, left_rows);
            let left = widths::guarded(left.batches, if left.is_all { 0 } else { rows }, rows);

            let (left, right) = (resumed(left_node, left), resumed(right_node, right));
            let nested = NestedLoopJoinExec::try_new(left, right, filter, &kind, Some(output))?;
            Ok(renamed(nested.execute(0, with_batch_rows(&task, rows))?.boxed(), schema))
        }))
    })
}

fn sliced(batches: Batches, rows: usize) -> Batches {
    let slices = batches.map_ok(move |batch| {
        let starts = (0..batch.num_rows()).step_by(rows);
        stream::iter(
            starts.map(move |at| Ok::<_, DataFusionError>(batch.slice(at, rows.min(batch.num_rows() - at)))),
        )
    });
    slices.try_flatten().boxed()
}

/// A node whose first execution has begun already. The join executes an input again if it must spill.
fn resumed(node: Node, begun: Batches) -> Node {
    let begun = Mutex::new(Some(begun));
    BatchExec::plan("Resumed", node.schema(), [], move |[], task| {
        match begun.lock().ok().and_then(|mut begun| begun.take()) {
            Some(batches) => Ok(batches),
            None => Ok(node.execute(0, task)?.boxed()),
        }
    })
}
