//! Joins, one file for each strategy. The planner chooses; all give the same rows.
//!
//! ```text
//! hash       holds one side; partitions both on disk if that does not fit
//! merge      holds the right rows of a few keys; keeps the left order
//! interval   holds the right side, sorted; keeps the left order
//! lookup     holds what a block of left rows has found; keeps the left order
//! nested     DataFusion's, for conditions without a key
//! suspending holds the right side of a FULL JOIN whose condition waits for the session
//! led        one of the above, whose one side first gives its keys to the computed tables of the other
//! ```

mod condition;
mod pairs;
mod nested;
mod parts;
mod hash;
mod merge;
mod interval;
mod batched;
mod by_partition;
mod lookup;
mod led;
mod not_in;
mod suspending;

use crate::ExecError;
use crate::batches::BatchExec;
use crate::deferred_error::DeferredError;
use crate::rows::{Node, types};
use crate::scope::Scope;
use condition::Condition;
use datafusion_common::JoinType;
use planner::plan::{Join, JoinKind, JoinStrategy, Rel};

pub(crate) fn lower(rel: &Rel, join: &Join, scope: &Scope) -> Result<Node, ExecError> {
    if join.strategy == JoinStrategy::Lookup {
        return lookup::lower(rel, join, scope);
    }
    if join.kind == JoinKind::Full && scope.waits_for(&join.residual) {
        return suspending::lower(rel, join, scope);
    }
    if join.null_aware && join.kind == JoinKind::Anti {
        return not_in::lower(rel, join, scope);
    }

    match led::leader(join, scope) {
        Some(leader) => led::lower(rel, join, leader, join_sides, scope),
        None => Ok(join_sides(rel, join, crate::key_filters::lower_sides(join, scope)?, scope)),
    }
}

fn join_sides(rel: &Rel, join: &Join, inputs: [Node; 2], scope: &Scope) -> Node {
    if join.residual.is_none() || !matches!(join.kind, JoinKind::Inner | JoinKind::Semi) {
        return by_strategy(rel, join, inputs, Condition::of(join, None, scope), scope);
    }

    let failure = DeferredError::default();
    let inputs = inputs.map(|input| {
        let failure = failure.clone();
        BatchExec::plan("UntilError", input.schema(), [input], move |[batches], _| Ok(failure.stop(batches)))
    });
    let joined = by_strategy(rel, join, inputs, Condition::of(join, Some(&failure), scope), scope);
    BatchExec::plan("RaiseError", joined.schema(), [joined], move |[batches], _| {
        Ok(failure.raise_after(batches))
    })
}

fn by_strategy(rel: &Rel, join: &Join, inputs: [Node; 2], condition: Condition, scope: &Scope) -> Node {
    let schema = crate::column::schema(&types(rel));
    if join.strategy == JoinStrategy::Interval
        && let Some(bounds) = interval::Bounds::of(join, scope)
    {
        return interval::lower(join, inputs, condition, bounds, schema);
    }
    if condition.left_keys.is_empty() {
        return nested::lower(join, inputs, condition, schema, scope);
    }

    // The inputs of a merge are sorted by all keys, which is no order by some of them.
    if join.strategy == JoinStrategy::Merge && condition.left_keys.len() == join.on.len() {
        return merge::lower(join, inputs, condition, schema);
    }
    hash::lower(join, inputs, condition, schema, scope)
}

fn join_type(kind: JoinKind) -> JoinType {
    match kind {
        JoinKind::Inner => JoinType::Inner,
        JoinKind::Left => JoinType::Left,
        JoinKind::Full => JoinType::Full,
        JoinKind::Semi => JoinType::LeftSemi,
        JoinKind::Anti => JoinType::LeftAnti,
    }
}
