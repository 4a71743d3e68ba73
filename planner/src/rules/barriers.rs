//! Keeps the barriers of row-level security from costing a statement its indexes and joins.

use super::leakproof::{is_barrier, is_comparison, is_leakproof};
use super::{Rules, ids, is_volatile, node_scalars_mut, used_by};
use crate::plan::{Column, Rel, RelKind, Slot, SlotKind};
use crate::scalar::Scalar;
use std::collections::HashSet;

impl Rules<'_, '_> {
    /// Makes slots of the values that conditions compare columns with, as in `id = current_setting('a.id')::int`. A slot fails
    /// before any row is read or not at all, so the comparison becomes leakproof.
    pub(super) fn settle_operands(&mut self, rel: &mut Rel) {
        if is_barrier(rel) {
            return;
        }
        if matches!(rel.kind, RelKind::Filter { .. } | RelKind::Join(_)) {
            node_scalars_mut(rel).into_iter().for_each(|condition| self.settle(condition));
        }
        rel.inputs_mut().into_iter().for_each(|input| self.settle_operands(input));
    }

    fn settle(&mut self, condition: &mut Scalar) {
        if let Scalar::And(parts) = condition {
            return parts.iter_mut().for_each(|part| self.settle(part));
        }
        let is_fixed = |operand: &Scalar| used_by(operand).is_empty() && !is_volatile(operand);
        let gains = is_comparison(condition)
            && !is_fixed(condition)
            && condition.children().into_iter().all(|operand| is_leakproof(operand) || is_fixed(operand));
        if !gains {
            return;
        }

        condition.for_each_child_mut(&mut |operand| {
            if !is_leakproof(operand) {
                let ty = operand.ty();
                let value = std::mem::replace(operand, Scalar::Slot { index: self.slots.len(), ty });
                let column = Column { id: self.binder.fresh(), name: "value".into(), ty, source: None };
                let rel = Rel { rows: 1.0, ..Rel::new(RelKind::Values(vec![vec![value]]), vec![column]) };
                self.slots.push(Slot { kind: SlotKind::Scalar, rel, ty });
            }
        });
    }
}

/// Removes each barrier over a scan whose columns no condition above it could leak. Call it after `push_down`.
pub(super) fn lift(rel: &mut Rel) {
    // The columns named by expressions that are not leakproof, and that a later rule might move towards a scan.
    let mut exposed = HashSet::new();
    if matches!(rel.kind, RelKind::Filter { .. } | RelKind::Join(_) | RelKind::Apply(_)) {
        expose_tree(rel, &mut exposed);
        return lift_all(rel, &exposed);
    }

    lift_one(rel, &exposed);
    rel.inputs_mut().into_iter().for_each(lift);
}

fn lift_all(rel: &mut Rel, exposed: &HashSet<usize>) {
    lift_one(rel, exposed);
    rel.inputs_mut().into_iter().for_each(|input| lift_all(input, exposed));
}

fn lift_one(barrier: &mut Rel, exposed: &HashSet<usize>) {
    if is_barrier(barrier)
        && let RelKind::Limit { input, .. } = &mut barrier.kind
        && matches!(input.kind, RelKind::Scan(_))
        && ids(input).is_disjoint(exposed)
    {
        *barrier = std::mem::replace(&mut **input, Rel::one_row());
    }
}

/// Below a condition every expression counts, since the condition may come to contain it. The filter of a scan stays where it is.
fn expose_tree(rel: &mut Rel, exposed: &mut HashSet<usize>) {
    if matches!(rel.kind, RelKind::Scan(_)) {
        return;
    }
    if let RelKind::SetOp { left, right, .. } = &rel.kind {
        for (own, column) in [left, right].into_iter().flat_map(|side| side.columns.iter().zip(&rel.columns))
        {
            if exposed.contains(&column.id) {
                exposed.insert(own.id);
            }
        }
    }

    let passed: HashSet<usize> = rel.inputs().into_iter().flat_map(ids).collect();
    let makes_exposed = rel.columns.iter().any(|c| exposed.contains(&c.id) && !passed.contains(&c.id));
    for scalar in node_scalars_mut(rel) {
        let leaking =
            scalar.clone().conjuncts().into_iter().filter(|part| makes_exposed || !is_leakproof(part));
        exposed.extend(leaking.flat_map(|part| used_by(&part)));
    }
    rel.inputs_mut().into_iter().for_each(|input| expose_tree(input, exposed));
}
