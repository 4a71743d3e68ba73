//! Says when an expression is too large to be copied to each place that uses it.
//!
//! Copies let indexes, estimates and the vectorised evaluator see the expression, so small ones are made. But copies of copies
//! double at each level of nesting. With a bound on the copies of one level, a tree grows only in step with its text.

use super::for_each_rel_mut;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::scalar::Scalar;
use std::collections::HashMap;

/// An expression of so many nodes is copied however often the text asks for it.
const SMALL_NODES_MAX: usize = 16;
/// The nodes that the further copies of a larger one may have together.
const COPIED_NODES_MAX: usize = 512;

/// The same for one that has to be copied.
const FORCED_NODES_MAX: usize = 500_000;

/// Those within subqueries count too.
pub(super) fn nodes(scalar: &Scalar) -> usize {
    let mut count = 0;
    scalar.any(&mut |part| {
        count += 1;
        if let Scalar::Subquery(sub) = part {
            for_each_rel_mut(&mut sub.rel.clone(), &mut |rel| {
                count += 1;
                super::node_scalars_mut(rel).into_iter().for_each(|own| own.transform(&mut |_| count += 1));
            });
        }
        false
    });
    count
}

/// Whether a value that is used so many times had better be computed once.
pub fn is_too_large_to_copy(value: &Scalar, uses: usize) -> bool {
    if uses < 2 {
        return false;
    }
    let nodes = nodes(value);
    nodes > SMALL_NODES_MAX && nodes * (uses - 1) > COPIED_NODES_MAX
}

/// Refuses at once the copies of a large value that would soon outgrow the statement's memory.
///
/// # Errors
/// `StatementTooComplex`.
pub fn check_forced_copies(value: &Scalar, uses: usize) -> Result<()> {
    let nodes = nodes(value);
    if nodes <= SMALL_NODES_MAX || nodes * uses.saturating_sub(1) <= FORCED_NODES_MAX {
        return Ok(());
    }
    let what = format!("{uses} copies of an operand of {nodes} nodes exceed {FORCED_NODES_MAX} nodes");
    Err(PlanError::new(PlanErrorKind::StatementTooComplex(what))
        .with_hint("Compute the operand in a subquery in FROM."))
}

/// Replaces columns by the expressions that compute them. Returns false, and changes nothing, if that takes too many copies.
pub fn substitute(scalar: &mut Scalar, computed: &HashMap<usize, &Scalar>) -> bool {
    /// A condition that stays above a projection loses its index, so it may grow more than an operand does.
    const SUBSTITUTED_NODES_MAX: usize = 8 * COPIED_NODES_MAX;

    let mut uses: HashMap<usize, usize> = HashMap::new();
    scalar.any(&mut |part| {
        if let Scalar::Column { index, .. } = part {
            *uses.entry(*index).or_default() += 1;
        }
        false
    });
    let further =
        |(id, uses): (&usize, &usize)| computed.get(id).map_or(0, |value| (nodes(value) - 1) * (uses - 1));
    if uses.iter().filter(|(_, uses)| **uses > 1).map(further).sum::<usize>() > SUBSTITUTED_NODES_MAX {
        return false;
    }

    scalar.transform(&mut |part| {
        if let Scalar::Column { index, .. } = part
            && let Some(value) = computed.get(index)
        {
            *part = (*value).clone();
        }
    });
    true
}
