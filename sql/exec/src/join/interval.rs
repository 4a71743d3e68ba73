//! The interval join: holds the right side, and searches it for the rows whose values lie around those of a left row.
//!
//! The right rows are sorted by the equal keys and by the value that must lie below the left one (their *start*), which
//! leaves one run of them for a left row. A tree of maxima over the value that must lie above (their *end*) skips the rows of
//! that run which end too early. A search costs a logarithm for each row that it finds.

use super::condition::{Condition, Expr, Keys, key_as};
use super::pairs::{Candidates, Pairs, Progress, Right};
use crate::batches::{BatchExec, Batches};
use crate::rows::{Node, types};
use crate::scalar::physical;
use crate::scope::Scope;
use arrow::array::ArrayRef;
use arrow::compute::concat_batches;
use arrow::datatypes::{Int64Type, SchemaRef};
use arrow::record_batch::RecordBatch;
use datafusion_common::cast::as_int32_array;
use datafusion_common::utils::memory::RecordBatchMemoryCounter;
use datafusion_common::{DataFusionError, Result as DfResult};
use datafusion_execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datum::{SqlType, TypeId};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::interval::{self, Inequality};
use planner::plan::{Join, JoinKind};
use std::ops::Range;
use std::sync::Arc;

const MICROS_PER_DAY: i64 = 86_400_000_000;
/// Bytes of the order and the tree for one right row, at most.
const INDEX_ROW_BYTES: usize = 37;
/// Right rows without a match that a full join yields in one batch.
const UNMATCHED_ROWS_MAX: usize = 4_096;

/// One side of an inequality.
#[derive(Clone)]
struct Operand {
    value: Expr,
    /// It is a date that is compared with timestamps.
    is_days: bool,
}

#[derive(Clone)]
struct Bound {
    /// Left and right.
    operands: [Operand; 2],
    is_strict: bool,
}

/// What bounds the start and the end of the right rows.
#[derive(Clone)]
pub(super) struct Bounds {
    start: Option<Bound>,
    end: Option<Bound>,
}

impl Bounds {
    pub fn of(join: &Join, scope: &Scope) -> Option<Bounds> {
        let (left, right) = (types(&join.left), types(&join.right));
        let found = interval::find(join.residual.as_ref()?, &|column| Some(column < left.len()))?;

        let operand = |scalar: &Scalar, row: &[SqlType], ty: TypeId| {
            let is_days = (scalar.ty().id, ty) == (TypeId::DATE, TypeId::TIMESTAMP);
            let value = if is_days { physical(scalar, row, scope) } else { key_as(ty, scalar, row, scope) };
            Operand { value, is_days }
        };
        let bound = |mut found: Inequality| {
            found.right.transform(&mut |scalar| {
                if let Scalar::Column { index, .. } = scalar {
                    *index -= left.len();
                }
            });
            let operands = [operand(&found.left, &left, found.ty), operand(&found.right, &right, found.ty)];
            Bound { operands, is_strict: found.is_strict }
        };
        Some(Bounds { start: found.above.map(bound), end: found.below.map(bound) })
    }
}

impl Operand {
    fn evaluate(&self, batch: &RecordBatch) -> DfResult<ArrayRef> {
        let values = self.value.evaluate(batch)?.into_array(batch.num_rows())?;
        if !self.is_days {
            return Ok(values);
        }
        let micros = |days: i32| i64::from(days).saturating_mul(MICROS_PER_DAY);
        Ok(Arc::new(as_int32_array(&values)?.unary::<_, Int64Type>(micros)))
    }
}

/// The values of one batch that are compared. What the join does not have is empty for every row.
struct Values {
    equal: Option<Keys>,
    start: Option<Keys>,
    end: Option<Keys>,
}

/// The equal keys, the start and the end of one row.
type Point<'a> = (&'a [u8], &'a [u8], &'a [u8]);

impl Values {
    /// `side` is 0 for left rows and 1 for right ones.
    fn of(batch: &RecordBatch, equal: &[Expr], bounds: &Bounds, side: usize) -> DfResult<Values> {
        let of_bound = |bound: &Bound| Keys::encode(&[bound.operands[side].evaluate(batch)?]);
        Ok(Values {
            equal: (!equal.is_empty()).then(|| Keys::of(equal, batch)).transpose()?,
            start: bounds.start.as_ref().map(of_bound).transpose()?,
            end: bounds.end.as_ref().map(of_bound).transpose()?,
        })
    }

    /// `None`: one of them is NULL, and the row matches nothing.
    fn get(&self, row: usize) -> Option<Point<'_>> {
        fn part(keys: &Option<Keys>, row: usize) -> Option<&[u8]> {
            keys.as_ref().map_or(Some(&[]), |keys| keys.get(row))
        }
        Some((part(&self.equal, row)?, part(&self.start, row)?, part(&self.end, row)?))
    }

    fn bytes(&self) -> usize {
        [&self.equal, &self.start, &self.end].into_iter().flatten().map(Keys::bytes).sum()
    }
}

/// The right side, ready to be searched.
struct Index {
    values: Values,
    /// The rows without a NULL, by their values.
    order: Vec<u32>,
    /// A complete binary tree whose root is at 1 and whose leaves are `order`. A node names the row below it that ends last.
    latest: Vec<Option<u32>>,
}

impl Index {
    fn new(values: Values, rows: usize) -> Index {
        let mut points: Vec<_> = (0..rows).filter_map(|row| Some((values.get(row)?, row as u32))).collect();
        points.sort_unstable();
        let order: Vec<u32> = points.into_iter().map(|(_, row)| row).collect();

        let leaves = order.len().next_power_of_two();
        let mut latest = vec![None; 2 * leaves];
        latest[leaves..].iter_mut().zip(&order).for_each(|(leaf, row)| *leaf = Some(*row));
        let end =
            |node: &Option<u32>| node.map(|row| values.end.as_ref().and_then(|end| end.get(row as usize)));
        for node in (1..leaves).rev() {
            latest[node] = std::cmp::max_by_key(latest[2 * node], latest[2 * node + 1], end);
        }
        Index { values, order, latest }
    }

    /// The first of `places` in `order` whose row `is_late`. What holds for a row holds for all that end later.
    fn first_late(&self, places: Range<usize>, is_late: impl Fn(u32) -> bool) -> Option<usize> {
        if places.is_empty() {
            return None;
        }
        let leaves = self.latest.len() / 2;
        let has_late = |node: usize| self.latest[node].is_some_and(&is_late);

        // Up and to the right until a subtree has one, then down to its first.
        let mut node = leaves + places.start;
        while !has_late(node) {
            node >>= node.trailing_ones();
            if node == 0 {
                return None;
            }
            node += 1;
        }
        while node < leaves {
            node = if has_late(2 * node) { 2 * node } else { 2 * node + 1 };
        }
        Some(node - leaves).filter(|place| *place < places.end)
    }
}

struct Search<'a> {
    index: &'a Index,
    bounds: &'a Bounds,
    left: &'a Values,
}

impl Candidates for Search<'_> {
    fn fill(&mut self, row: usize, from: Option<usize>, count: usize, out: &mut Vec<u32>) -> Option<usize> {
        let (equal, start, end) = self.left.get(row)?;
        let Index { values, order, .. } = self.index;
        let point = |row: u32| values.get(row as usize).unwrap_or_default();
        let is_strict = |bound: &Option<Bound>| bound.as_ref().is_some_and(|bound| bound.is_strict);
        let (is_start_strict, is_end_strict) = (is_strict(&self.bounds.start), is_strict(&self.bounds.end));

        let mut at = from.unwrap_or_else(|| order.partition_point(|row| point(*row).0 < equal));
        let run_end = order.partition_point(|row| {
            let (other_equal, other_start, _) = point(*row);
            let order = (other_equal, other_start).cmp(&(equal, start));
            if is_start_strict { order.is_lt() } else { order.is_le() }
        });

        let is_late = |row: u32| if is_end_strict { point(row).2 > end } else { point(row).2 >= end };
        for _ in 0..count {
            let place = self.index.first_late(at..run_end, is_late)?;
            out.push(order[place]);
            at = place + 1;
        }
        Some(at)
    }
}

pub(super) fn lower(
    join: &Join,
    inputs: [Node; 2],
    condition: Condition,
    bounds: Bounds,
    schema: SchemaRef,
) -> Node {
    let pairs = Pairs::new(join, &condition, schema.clone());
    let right_schema = inputs[1].schema();
    BatchExec::plan("IntervalJoin", schema, inputs, move |[left, right], task| {
        let memory = MemoryConsumer::new("interval join").register(task.memory_pool());
        let (pairs, condition, bounds) = (pairs.clone(), condition.clone(), bounds.clone());
        let right_schema = right_schema.clone();
        let batches = stream::once(async move {
            let batch = hold(right, &right_schema, &memory).await?;
            let values = Values::of(&batch, &condition.right_keys, &bounds, 1)?;
            memory.try_grow(values.bytes() + batch.num_rows() * INDEX_ROW_BYTES)?;

            let (index, right) = (Index::new(values, batch.num_rows()), Right::new(batch));
            let (input, equal) = (left.fuse(), condition.left_keys);
            let join = IntervalJoin {
                pairs,
                equal,
                bounds,
                index,
                right,
                input,
                left: None,
                given: 0,
                _memory: memory,
            };
            Ok::<_, DataFusionError>(stream::try_unfold(join, |mut join| async move {
                Ok::<_, DataFusionError>(join.next().await?.map(|batch| (batch, join)))
            }))
        });
        Ok(batches.try_flatten().try_filter(|batch| std::future::ready(batch.num_rows() > 0)).boxed())
    })
}

async fn hold(mut input: Batches, schema: &SchemaRef, memory: &MemoryReservation) -> DfResult<RecordBatch> {
    let (mut batches, mut counter) = (Vec::new(), RecordBatchMemoryCounter::new());
    while let Some(batch) = input.try_next().await? {
        memory.try_grow(counter.count_batch(&batch))?;
        batches.push(batch);
    }
    Ok(concat_batches(schema, &batches)?)
}

struct IntervalJoin {
    pairs: Pairs,
    /// The left side's equal keys.
    equal: Vec<Expr>,
    bounds: Bounds,
    index: Index,
    right: Right,
    input: stream::Fuse<Batches>,
    left: Option<(RecordBatch, Values, Progress)>,
    /// Right rows that a full join has looked at after the last left row.
    given: usize,
    _memory: MemoryReservation,
}

impl IntervalJoin {
    /// The next rows, perhaps none; `None` at the end.
    async fn next(&mut self) -> DfResult<Option<RecordBatch>> {
        loop {
            // One left batch may have very many pairs: let a cancellation through.
            tokio::task::consume_budget().await;

            if let Some((batch, left, progress)) = self.left.as_mut().filter(|left| !left.2.rows.is_empty()) {
                let mut search = Search { index: &self.index, bounds: &self.bounds, left };
                return self.pairs.step(batch, &mut self.right, progress, &mut search).map(Some);
            }
            let Some(batch) = self.input.try_next().await? else { break };
            let (values, rows) = (Values::of(&batch, &self.equal, &self.bounds, 0)?, batch.num_rows());
            self.left = Some((batch, values, Progress::new(0..rows)));
        }

        let rows = self.given..self.right.batch.num_rows().min(self.given + UNMATCHED_ROWS_MAX);
        self.given = rows.end;
        (self.pairs.kind == JoinKind::Full && !rows.is_empty())
            .then(|| self.pairs.unmatched(&self.right, rows))
            .transpose()
    }
}
