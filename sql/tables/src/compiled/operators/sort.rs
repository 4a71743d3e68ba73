//! Sorts rows, and gathers the input of sorts and aggregates.

use super::execution::{Batches, Execution, Outcome, Row};
use datum::TypeId;
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::eval::compare_keys;
use planner::plan::SortKey;
use std::borrow::Borrow;

pub(super) struct Order {
    exprs: Vec<Scalar>,
    /// The type of each key, whether it descends, and whether NULLs come first.
    directions: Vec<(TypeId, bool, bool)>,
}

impl Order {
    pub fn new(keys: &[SortKey]) -> Order {
        Order {
            exprs: keys.iter().map(|key| key.expr.clone()).collect(),
            directions: keys.iter().map(|key| (key.expr.ty().id, key.descending, key.nulls_first)).collect(),
        }
    }

    /// Rows with equal keys keep their order.
    pub fn sort<R: Borrow<Row>>(&self, rows: Vec<R>, execution: &Execution<'_>) -> Outcome<Vec<R>> {
        if self.exprs.is_empty() {
            return Ok(rows);
        }

        let mut keyed = Vec::with_capacity(rows.len());
        for row in rows {
            keyed.push((execution.project(&self.exprs, row.borrow())?, row));
        }
        keyed.sort_by(|a, b| compare_keys(&self.directions, &a.0, &b.0));
        Ok(keyed.into_iter().map(|(_, row)| row).collect())
    }
}

/// Cuts an input that is sorted by `keys` into batches that never part rows with equal keys. A LIMIT above can thus end the read early.
///
/// Without keys there is exactly one batch, even if the input is empty.
pub(super) fn whole_runs<'a>(
    input: Batches<'a>,
    keys: &'a [Scalar],
    execution: &'a Execution<'a>,
) -> Batches<'a> {
    if keys.is_empty() {
        return stream::once(input.try_concat()).boxed();
    }

    let batches = stream::try_unfold(Some((input, Vec::new())), move |state| async move {
        let Some((mut input, mut rows)) = state else { return Outcome::Ok(None) };
        let Some(batch) = input.try_next().await? else { return Ok(Some((rows, None))) };
        rows.extend(batch);
        let unfinished = rows.split_off(last_run_start(&rows, keys, execution)?);
        Ok(Some((rows, Some((input, unfinished)))))
    });
    batches.boxed()
}

fn last_run_start(rows: &[Row], keys: &[Scalar], execution: &Execution<'_>) -> Outcome<usize> {
    let Some((last, earlier)) = rows.split_last() else { return Ok(0) };
    let last_key = execution.key(keys, last)?;
    for (at, row) in earlier.iter().enumerate().rev() {
        if execution.key(keys, row)? != last_key {
            return Ok(at + 1);
        }
    }
    Ok(0)
}
