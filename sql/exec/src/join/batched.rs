//! Asks one index for the right rows of many left rows of a lookup join.

use crate::rows::Row;
use crate::scope::Scope;
use crate::source::{Lookup, LookupBounds, Matches};
use crate::{ExecError, ScanEnv};
use datum::{Datum, TypeId};
use futures::{StreamExt, TryFutureExt, stream::FuturesUnordered};
use planner::Scalar;
use planner::plan::{Join, JoinKind, Rel, RelKind};
use planner::rules::{locks_by_key, locks_singly, node_scalars_mut, take_conditions_on_pairs};
use std::sync::Arc;
use tokio_util::task::AbortOnDropHandle;

pub(super) const LOT_ROWS_MAX: usize = 1_024;
/// Scans of single left rows that begin at once.
pub(super) const SCANS_MAX: usize = 16;

pub(super) fn is_decided_by_one(kind: JoinKind) -> bool {
    matches!(kind, JoinKind::Semi | JoinKind::Anti)
}

/// The right side as a look-up whose filter is the same for all left rows.
pub(super) struct Batched {
    lookup: Arc<dyn Lookup>,
    /// The left columns that its spans name.
    columns: Vec<usize>,
    /// The rest of the scan's filter and the join's residual, over the left row ++ the row that was found.
    pub residual: Option<Scalar>,
    /// The fewest left rows of a batch. Single locking scans take fewer round trips as long as all of them begin at once.
    pub rows_min: usize,
}

impl Batched {
    /// Returns `None` unless the right side is an unordered scan that reads all its matches, calls no routine and may lock in batches.
    pub fn of(
        join: &Join,
        right: &Rel,
        residual: Option<&Scalar>,
        scope: &Scope,
    ) -> Result<Option<Batched>, ExecError> {
        let RelKind::Scan(scan) = &right.kind else { return Ok(None) };
        let (is_locking, is_by_key) = (scan.lock.is_some(), locks_by_key(scan));
        let is_limited = scan.limit.is_some() || is_locking && is_decided_by_one(join.kind);
        // Only a scan can wait for a routine.
        let has_calls = scan.filter.iter().any(planner::calls::suspends);
        if locks_singly(scan) || is_limited || has_calls || scan.ordered {
            return Ok(None);
        }

        let mut scan = scan.clone();
        let mut conditions = take_conditions_on_pairs(&mut scan, join.left.columns.len());
        conditions.extend(residual.cloned());
        if conditions.is_empty() && is_decided_by_one(join.kind) {
            scan.limit = Some(Scalar::constant(Datum::Int8(1), TypeId::INT8));
        }

        // Left columns become further parameters, and columns of enclosing rows become constants.
        let ctx = &scope.run.ctx;
        let (mut right, mut columns) = (Rel::new(RelKind::Scan(scan), Vec::new()), Vec::new());
        for scalar in node_scalars_mut(&mut right) {
            scalar.transform(&mut |scalar| match *scalar {
                Scalar::Outer { level: 1, index, ty } => {
                    *scalar = Scalar::Param { index: ctx.params.len() + columns.len(), ty };
                    columns.push(index);
                }
                Scalar::Outer { level, index, ty } => {
                    if let Some(value) = scope.outer.get(level - 2).and_then(|row| row.get(index)) {
                        *scalar = Scalar::Const { value: value.clone(), ty };
                    }
                }
                _ => {}
            });
        }

        let RelKind::Scan(scan) = &right.kind else { return Ok(None) };
        let env =
            ScanEnv { params: ctx.params.clone(), slots: scope.run.slots.clone(), eval: ctx.eval.clone() };
        let lookup = ctx.source.lookup(scan, env).map_err(|e| ExecError::Source(e.into()))?;
        let rows_min = if is_locking && !is_by_key { SCANS_MAX + 1 } else { 1 };
        Ok(lookup.map(|lookup| Batched {
            lookup,
            columns,
            residual: Scalar::conjunction(conditions),
            rows_min,
        }))
    }

    /// The right rows of the first left rows: those of all lots up to the first that has not found room for all of its own.
    pub async fn find(&self, left: &[Row], bounds: LookupBounds) -> Result<Vec<Matches>, ExecError> {
        let lots = left.len().div_ceil(LOT_ROWS_MAX);
        let bounds = LookupBounds { bytes_max: bounds.bytes_max / lots, ..bounds };
        let ask = |lot: &[Row]| {
            let probes = lot.iter().map(|row| self.columns.iter().map(|at| row[*at].clone()).collect());
            self.lookup.clone().find(probes.collect(), bounds)
        };
        if lots == 1 {
            return ask(left).await.map_err(|e| ExecError::Source(e.into()));
        }

        // Each lot runs to its end, since one may be flushing the transaction's writes. If that fails, the first error is the cause.
        let lots = left.chunks(left.len().div_ceil(lots));
        let start = |(at, lot)| {
            AbortOnDropHandle::new(tokio::spawn(runtime::trace::carry(
                ask(lot).map_ok(move |answer| (at, answer)),
            )))
        };
        let tasks: FuturesUnordered<_> = lots.clone().enumerate().map(start).collect();
        let mut answers = Vec::new();
        for ended in tasks.collect::<Vec<_>>().await {
            let answer = ended.map_err(|e| ExecError::Internal(format!("a look-up has ended: {e}")))?;
            answers.push(answer.map_err(|e| ExecError::Source(e.into()))?);
        }
        answers.sort_unstable_by_key(|(at, _)| *at);

        let mut found = Vec::with_capacity(left.len());
        for (lot, (_, answer)) in lots.zip(answers) {
            let is_whole = answer.len() == lot.len();
            found.extend(answer);
            if !is_whole {
                break;
            }
        }
        Ok(found)
    }
}
