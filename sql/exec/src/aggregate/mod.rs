//! Aggregates and DISTINCT over batches of columns, with DISTINCT, ORDER BY, FILTER and grouping sets as PostgreSQL has them.
//!
//! ```text
//! batch --inputs--> vectors --keys--> number of each row's group --states--> a column of states for each call
//!                                \--overflow--> files, for later passes
//! ```
//! Groups come out in the order of their first rows, unless some were spilled or the aggregate runs on several cores.

mod table;
mod inputs;
mod encoded;
mod keys;
mod states;
mod sums;
mod extremes;
mod groups;
mod overflow;
mod passes;
mod spread;
mod operator;
mod merged;
#[cfg(test)]
mod tests;

pub(crate) use encoded::decode_states;
pub(crate) use groups::Groups;
pub(crate) use merged::Merged;

use crate::lanes::Flow;
use crate::rows::{Node, Row, RowStream, types};
use crate::runs::Runs;
use crate::scope::Scope;
use crate::{ExecError, column, lanes};
use datum::SqlType;
use futures::{StreamExt, TryStreamExt, stream};
use groups::Feed;
use inputs::Evaluator;
use operator::{GroupExec, Input};
use passes::{Definition, Emission, Output};
use planner::Scalar;
use planner::plan::{AggregateRel, Rel};
use std::sync::Arc;

/// Up to so many expected groups, each core may hold all of them.
const GROUPS_FEW_MAX: f64 = 5_000.0;

pub(crate) fn lower(rel: &Rel, a: &AggregateRel, scope: &Scope) -> Result<Node, ExecError> {
    if a.presorted.is_empty() {
        let lanes = lanes_of(a, a.input.rows, scope);
        let are_few = a.groups.is_empty() || rel.rows <= GROUPS_FEW_MAX;
        if lanes > 1 && are_few && a.calls.iter().all(|call| call.can_be_partial()) {
            return lower_in_parts(rel, a, lanes, scope);
        }
        return lower_over(
            "Aggregate",
            rel,
            &a.input,
            aggregation(a, Feed::Arguments).in_lanes(lanes),
            scope,
        );
    }

    // A stretch is one run or one batch. The groups of one batch are never spilled, so the runs keep their order.
    let (input, (own, inner, output)) = (types(&a.input), (a.clone(), scope.clone(), types(rel)));
    let evaluator = Arc::new(Evaluator::new(&a.groups, &a.calls, &input));
    let runs = Runs::new(input, a.presorted.iter().map(|at| a.groups[*at].clone()).collect(), scope);
    Ok(runs.lower("GroupAggregate", scope.lower(&a.input)?, column::schema(&output), move |stretch| {
        let (definition, stretch) =
            (aggregation(&own, Feed::Arguments), Input::Plan(stretch, evaluator.clone()));
        Ok(GroupExec::plan("Aggregate", definition, stretch, &output, &inner))
    }))
}

/// On how many cores an aggregate runs that is expected to take so many rows.
fn lanes_of(a: &AggregateRel, rows: f64, scope: &Scope) -> usize {
    if a.sets.is_some() || a.calls.iter().any(|call| call.function.registered().is_none()) {
        return 1;
    }
    lanes::count(rows, a.groups.iter().chain(a.calls.iter().flat_map(|call| call.scalars())), scope)
}

/// Each lane aggregates any of the input's batches, and their states are merged.
fn lower_in_parts(rel: &Rel, a: &AggregateRel, lanes: usize, scope: &Scope) -> Result<Node, ExecError> {
    let (input, row, own, inner) = (scope.lower(&a.input)?, types(&a.input), a.clone(), scope.clone());
    lower_final(rel, a, scope, move || match input.execute(0, inner.run.task.clone()) {
        Ok(batches) => spread::states(&own, &row, batches.map_err(inner.fail()).boxed(), lanes, &inner),
        Err(error) => stream::iter([Err(inner.fail()(error))]).boxed(),
    })
}

/// Merges rows of `Groups::into_states`, any number for each group, into the output of `a`. Its input is not run.
///
/// # Errors
/// `Internal` if `a` has grouping sets or a call that cannot be partial.
pub(crate) fn lower_final(
    rel: &Rel,
    a: &AggregateRel,
    scope: &Scope,
    states: impl Fn() -> RowStream + Send + Sync + 'static,
) -> Result<Node, ExecError> {
    final_over(rel, a, Input::States(Arc::new(states)), scope)
}

/// As `lower_final`, for states of `Groups::into_encoded`.
///
/// # Errors
/// As `lower_final`.
pub(crate) fn lower_final_of_encoded(
    rel: &Rel,
    a: &AggregateRel,
    scope: &Scope,
    states: impl Fn() -> Flow<Vec<u8>> + Send + Sync + 'static,
) -> Result<Node, ExecError> {
    final_over(rel, a, Input::Encoded(Arc::new(states)), scope)
}

fn final_over(rel: &Rel, a: &AggregateRel, input: Input, scope: &Scope) -> Result<Node, ExecError> {
    if a.sets.is_some() || !a.calls.iter().all(|call| call.can_be_partial()) {
        return Err(ExecError::Internal("this aggregate cannot be computed in parts".into()));
    }
    let definition = aggregation(a, Feed::PartialStates).in_lanes(lanes_of(a, rel.rows, scope));
    Ok(GroupExec::plan("FinalAggregate", definition, input, &types(rel), scope))
}

/// The values in a row of `Groups::into_states`.
pub(crate) fn states_width(a: &AggregateRel) -> usize {
    a.groups.len() + a.calls.iter().map(passes::state_width).sum::<usize>()
}

pub(crate) fn lower_distinct(rel: &Rel, input: &Rel, scope: &Scope) -> Result<Node, ExecError> {
    let definition = distinction(&types(input)).in_lanes(lanes::count(input.rows, std::iter::empty(), scope));
    lower_over("Distinct", rel, input, definition, scope)
}

/// DISTINCT for an operator that works on rows.
pub(crate) fn distinct(scope: Scope, input: RowStream, types: &[SqlType]) -> RowStream {
    let to_rows = |Output { len, columns }| -> Vec<Row> {
        (0..len).map(|row| columns.iter().map(|column| column.datum(row).into_owned()).collect()).collect()
    };
    let definition = Arc::new(distinction(types));
    let blocks = passes::of_rows(input, &definition);
    passes::run(definition, scope, blocks).map_ok(to_rows).boxed()
}

fn lower_over(
    name: &'static str,
    rel: &Rel,
    input: &Rel,
    definition: Definition,
    scope: &Scope,
) -> Result<Node, ExecError> {
    let evaluator = Evaluator::new(&definition.groups, &definition.calls, &types(input));
    let input = Input::Plan(scope.lower(input)?, Arc::new(evaluator));
    Ok(GroupExec::plan(name, definition, input, &types(rel), scope))
}

fn aggregation(a: &AggregateRel, feed: Feed) -> Definition {
    let (groups, sets, calls) = (a.groups.clone(), a.sets.clone(), a.calls.clone());
    Definition { groups, sets, calls, feed, emission: Emission::AtEnd, lanes: 1 }
}

/// DISTINCT groups by all columns and has no calls.
fn distinction(types: &[SqlType]) -> Definition {
    let groups = types.iter().enumerate().map(|(index, ty)| Scalar::column(index, *ty)).collect();
    Definition {
        groups,
        sets: None,
        calls: Vec::new(),
        feed: Feed::Arguments,
        emission: Emission::AtOnce,
        lanes: 1,
    }
}
