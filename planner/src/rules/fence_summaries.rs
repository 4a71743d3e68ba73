//! Keeps the other rules from moving anything into a summary (`distribute::Summary`) for which its policy would refuse it.
//!
//! A summary reads one table, and takes no value from other rows. So it is planned below an optimisation fence, an `OFFSET 0`, which
//! neither the keys of a join nor a condition pass. Only a condition on its groups and on constants is handed through.
//!
//! The policy decides which aggregates get a fence. Any other may gain from a join's keys, or need them to stay within one region.

use super::number_columns::number_rel;
use super::prune_columns::prune;
use super::push_down_filter::push_down;
use super::{Rules, used_by, wrap};
use crate::distribute::{Summary, summarised_scans};
use crate::plan::{Rel, RelKind};
use crate::program::is_portable;
use crate::scalar::Scalar;
use datum::{Datum, SqlType, TypeId};
use std::collections::HashSet;

impl Rules<'_, '_> {
    /// Runs before conditions are pushed down. Returns whether the tree has a summary.
    pub(super) fn fence_summaries(&self, rel: &mut Rel) -> bool {
        if !may_have_summary(rel) {
            return false;
        }

        // The policy is asked only about the columns and the calls that the plan will have.
        let mut pruned = rel.clone();
        prune(&mut pruned);
        self.fence_within(rel, &pruned)
    }

    /// Both trees have the same operators.
    fn fence_within(&self, rel: &mut Rel, pruned: &Rel) -> bool {
        if self.is_summary(pruned) {
            let input = Box::new(std::mem::replace(rel, Rel::one_row()));
            let (columns, offset) =
                (input.columns.clone(), Scalar::Const { value: Datum::Int8(0), ty: fence_type() });
            let fence = RelKind::Limit { input, limit: None, offset: Some(offset), ties: Vec::new() };
            *rel = Rel::new(fence, columns);
            return true;
        }

        let mut has_summary = false;
        for (input, pruned) in rel.inputs_mut().into_iter().zip(pruned.inputs()) {
            has_summary |= self.fence_within(input, pruned);
        }
        has_summary
    }

    fn is_summary(&self, rel: &Rel) -> bool {
        if summarised_scans(rel).is_none() {
            return false;
        }

        // An aggregate that names an outer row cannot be numbered by itself, and is no summary.
        let mut numbered = rel.clone();
        number_rel(&mut numbered, &mut Vec::new()).is_ok()
            && Summary::of(&numbered).is_some_and(|summary| self.binder.view.needs_summary(&summary))
    }
}

fn may_have_summary(rel: &Rel) -> bool {
    summarised_scans(rel).is_some() || rel.inputs().into_iter().any(may_have_summary)
}

/// The type of a fence's offset. SQL cannot give `bigint` a modifier, so a client's own `OFFSET 0` is never taken for a fence.
fn fence_type() -> SqlType {
    SqlType::new(TypeId::INT8, 0)
}

pub(super) fn is_fence(rel: &Rel) -> bool {
    matches!(&rel.kind, RelKind::Limit { limit: None, offset: Some(offset), .. } if offset.ty() == fence_type())
}

/// Gives each summary those of the conditions at its fence that its regions can test. Runs when conditions have been pushed down.
pub(super) fn pass_conditions(rel: &mut Rel) {
    rel.inputs_mut().into_iter().for_each(pass_conditions);
    let RelKind::Filter { input: fence, predicate } = &mut rel.kind else { return };
    if !is_fence(fence) {
        return;
    }
    let RelKind::Limit { input: summary, .. } = &mut fence.kind else { return };

    let groups = plain_groups(summary);
    let may_pass = |condition: &Scalar| {
        let named = used_by(condition);
        !named.is_empty()
            && named.is_subset(&groups)
            && is_portable(condition)
            && !condition.any(&mut |part| matches!(part, Scalar::Slot { .. }))
    };
    let (passing, staying): (Vec<Scalar>, Vec<Scalar>) =
        predicate.clone().conjuncts().into_iter().partition(may_pass);

    **summary = push_down(std::mem::replace(&mut **summary, Rel::one_row()), passing);
    let fence = std::mem::replace(&mut **fence, Rel::one_row());
    *rel = wrap(fence, staying);
}

/// The columns that an aggregate groups by and passes on unchanged.
fn plain_groups(rel: &Rel) -> HashSet<usize> {
    let RelKind::Aggregate(aggregate) = &rel.kind else { return HashSet::new() };
    let pairs = aggregate.groups.iter().zip(&rel.columns);
    pairs
        .filter(|(group, column)| matches!(group, Scalar::Column { index, .. } if *index == column.id))
        .map(|(_, column)| column.id)
        .collect()
}

/// Runs when the joins and the paths have been chosen.
pub(super) fn remove_fences(rel: &mut Rel) {
    rel.inputs_mut().into_iter().for_each(remove_fences);
    if is_fence(rel) {
        let summary = std::mem::replace(rel.inputs_mut().swap_remove(0), Rel::one_row());
        *rel = summary;
    }
}
