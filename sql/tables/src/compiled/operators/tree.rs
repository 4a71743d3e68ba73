//! The tree of operators, each of which pulls batches from its inputs.

use super::aggregate::Aggregation;
use super::execution::{ALL_ROWS, Batches, Execution, Outcome, Row, Stop};
use super::join::HashJoin;
use super::lookup_join::LookupJoin;
use super::sort::{Order, whole_runs};
use crate::compiled::eval::passes;
use crate::compiled::pipeline::{Allowance, Cursor, Pipeline};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use std::collections::HashSet;
use std::sync::Arc;

pub(super) enum Operator {
    Read(Arc<Pipeline>, Allowance),
    Filter(Box<Operator>, Scalar),
    Project(Box<Operator>, Vec<Scalar>),
    Limit {
        input: Box<Operator>,
        limit: Option<Scalar>,
        offset: Option<Scalar>,
    },
    /// Yields the first row for each value of the expressions.
    Distinct(Box<Operator>, Vec<Scalar>),
    Sort {
        input: Presorted,
        order: Order,
        fetch: Option<Scalar>,
    },
    Aggregate(Presorted, Aggregation),
    LookupJoin(Box<Operator>, LookupJoin),
    HashJoin {
        left: Box<Operator>,
        right: Box<Operator>,
        join: HashJoin,
    },
}

/// The input of a sort or an aggregate, with the keys by which it is sorted already, if any.
pub(super) struct Presorted {
    pub rows: Box<Operator>,
    pub keys: Vec<Scalar>,
}

impl Presorted {
    fn open<'a>(&'a self, execution: &'a Execution<'a>, wanted: usize) -> Outcome<Batches<'a>> {
        // Only the next row shows that a run has ended.
        let wanted = if self.keys.is_empty() { ALL_ROWS } else { wanted.saturating_add(1) };
        Ok(whole_runs(self.rows.open(execution, wanted)?, &self.keys, execution))
    }
}

impl Operator {
    /// Reads nothing before the first poll. The reader expects to stop after `wanted` rows, which sizes requests and changes no result.
    pub fn open<'a>(&'a self, execution: &'a Execution<'a>, wanted: usize) -> Outcome<Batches<'a>> {
        Ok(match self {
            Operator::Read(pipeline, allowance) => read(pipeline, *allowance, execution, wanted),
            Operator::Filter(input, condition) => filtered(input.open(execution, wanted)?, move |row| {
                Ok(passes(Some(condition), row, execution.env())?)
            }),
            Operator::Project(input, exprs) => {
                let input = input.open(execution, wanted)?;
                input
                    .map(move |batch| batch?.iter().map(|row| execution.project(exprs, row)).collect())
                    .boxed()
            }
            Operator::Limit { input, limit, offset } => {
                let limit = execution.row_count(limit.as_ref())?.unwrap_or(ALL_ROWS);
                let offset = execution.row_count(offset.as_ref())?.unwrap_or(0);
                limited(input.open(execution, offset.saturating_add(limit.min(wanted)))?, offset, limit)
            }
            Operator::Distinct(input, keys) => {
                let mut seen = HashSet::new();
                filtered(
                    input.open(execution, wanted)?,
                    move |row| Ok(seen.insert(execution.key(keys, row)?)),
                )
            }
            Operator::Sort { input, order, fetch } => {
                let sorted =
                    input.open(execution, wanted)?.map(move |rows| order.sort(rows?, execution)).boxed();
                match execution.row_count(fetch.as_ref())? {
                    Some(fetch) => limited(sorted, 0, fetch),
                    None => sorted,
                }
            }
            Operator::Aggregate(input, aggregation) => {
                input.open(execution, wanted)?.map(move |rows| aggregation.apply(&rows?, execution)).boxed()
            }
            Operator::LookupJoin(left, join) => join.open(left.open(execution, wanted)?, execution, wanted),
            Operator::HashJoin { left, right, join } => {
                let (of_left, of_right) =
                    if join.holds_left() { (ALL_ROWS, wanted) } else { (wanted, ALL_ROWS) };
                join.open(left.open(execution, of_left)?, right.open(execution, of_right)?, execution)
            }
        })
    }
}

fn read<'a>(
    pipeline: &Arc<Pipeline>,
    allowance: Allowance,
    execution: &'a Execution<'a>,
    wanted: usize,
) -> Batches<'a> {
    let Execution { query, txn, slots, .. } = execution;
    let (params, eval) = (query.params.clone(), query.eval.clone());
    let mut cursor = Box::new(Cursor::new(pipeline.clone(), params, slots.clone(), eval, (*txn).clone()));
    cursor.allow(Allowance { entries: allowance.entries.min(execution.rows.left()), ..allowance });
    if wanted == ALL_ROWS {
        cursor.expect_all_rows();
    }

    let batches = stream::try_unfold(cursor, move |mut cursor| async move {
        match cursor.next().await? {
            Some(rows) => execution.count_read(&rows).map(|()| Some((rows, cursor))),
            None if cursor.has_exceeded_allowance() => Err(Stop::TooLarge),
            None => Ok(None),
        }
    });
    batches.boxed()
}

fn filtered<'a>(input: Batches<'a>, mut keeps: impl FnMut(&Row) -> Outcome<bool> + Send + 'a) -> Batches<'a> {
    let batches = input.map(move |batch| {
        let mut kept = Vec::new();
        for row in batch? {
            datum::budget::poll()?;
            if keeps(&row)? {
                kept.push(row);
            }
        }
        Ok(kept)
    });
    batches.boxed()
}

fn limited(input: Batches<'_>, offset: usize, limit: usize) -> Batches<'_> {
    let batches = stream::try_unfold((input, offset, limit), |(mut input, offset, limit)| async move {
        let batch = if limit == 0 { None } else { input.try_next().await? };
        let Some(mut rows) = batch else { return Outcome::Ok(None) };

        let skipped = offset.min(rows.len());
        rows.drain(..skipped);
        rows.truncate(limit);
        let rest = (input, offset - skipped, limit - rows.len());
        Ok(Some((rows, rest)))
    });
    batches.boxed()
}
