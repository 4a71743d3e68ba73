//! Reads partitions one after the other: those that the values of this execution leave.

use super::{Cursor, Flow, Pipeline, State};
use crate::compiled::eval::{Env, eval, is_compilable};
use crate::compiled::table::Tables;
use crate::error::SqlResult;
use crate::query::RowBatch;
use futures::future::BoxFuture;
use planner::Scalar;
use planner::partitions::{Append, AppendOrder, Pruning};
use std::sync::Arc;

pub(super) struct AppendOp {
    inputs: Vec<Arc<Pipeline>>,
    pruning: Option<Arc<Pruning>>,
    operands: Vec<Scalar>,
    is_backward: bool,
}

/// The partitions that are still to be read.
pub(super) struct Appending {
    current: Option<Cursor>,
    rest: std::vec::IntoIter<usize>,
}

impl AppendOp {
    /// `None`: this road does not run one of the inputs, or they are merged.
    pub fn compile(append: &Append, tables: &mut Tables) -> SqlResult<Option<AppendOp>> {
        let is_backward = match append.order {
            AppendOrder::Forward => false,
            AppendOrder::Backward => true,
            AppendOrder::Merged(_) | AppendOrder::Fallback(_) => return Ok(None),
        };
        let mut inputs = Vec::with_capacity(append.inputs.len());
        for input in &append.inputs {
            let Some(input) = Pipeline::compile(input, tables)? else { return Ok(None) };
            inputs.push(Arc::new(input));
        }
        let op = AppendOp {
            inputs,
            pruning: append.pruning.clone(),
            operands: append.operands.clone(),
            is_backward,
        };
        Ok(op.operands.iter().all(is_compilable).then_some(op))
    }

    /// An operand that fails rules nothing out. The filter raises its error if a row gets there.
    pub fn start(&self, env: Env<'_>) -> Box<Appending> {
        let operands: Vec<_> = self.operands.iter().map(|operand| eval(operand, &[], env).ok()).collect();
        let mut read = match &self.pruning {
            Some(pruning) => pruning.leaves(&operands),
            None => (0..self.inputs.len()).collect(),
        };
        if self.is_backward {
            read.reverse();
        }
        Box::new(Appending { current: None, rest: read.into_iter() })
    }
}

impl Cursor {
    /// Reads one batch of the partition at hand.
    pub(super) fn appended_rows<'a>(
        &'a mut self,
        pipeline: &'a Pipeline,
        op: &'a AppendOp,
        out: &'a mut RowBatch,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (params, slots, ctx) = (self.params.clone(), self.slots.clone(), self.ctx.clone());
            let State::Appending(appending) = &mut self.state else { return Ok(()) };
            let Some(cursor) = &mut appending.current else {
                let Some(at) = appending.rest.next() else {
                    self.state = State::Done;
                    return Ok(());
                };
                let mut cursor = Cursor::new(op.inputs[at].clone(), params, slots, ctx, self.txn.clone());
                (cursor.expected, cursor.fetching) = (self.expected, self.fetching);
                cursor.is_exhaustive =
                    self.is_exhaustive && self.limits.iter().all(|(_, left)| *left == u64::MAX);
                appending.current = Some(cursor);
                return Ok(());
            };
            let Some(batch) = cursor.next().await? else {
                self.fetching = cursor.fetching;
                appending.current = None;
                if self.has_exceeded_allowance() {
                    self.state = State::Done;
                }
                return Ok(());
            };

            let env = Env { ctx: &ctx, params: &params, slots: &slots };
            for row in batch {
                if let Flow::Stop = self.apply(pipeline, row, env, out)? {
                    self.state = State::Done;
                    break;
                }
            }
            Ok(())
        })
    }
}
