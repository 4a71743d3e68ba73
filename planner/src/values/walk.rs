//! Walks over the operators and expressions of a whole statement.

use crate::bind::Binder;
use crate::bind::steps::Part;
use crate::plan::{Plan, PlanKind, Rel, RelKind};
use crate::rules::{for_each_rel_mut, node_scalars_mut};
use crate::scalar::Scalar;

/// What an expression is there for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Use {
    Condition,
    Value,
}

/// Sees whole expressions. Those in a subquery come before the expression that holds it.
pub type Visit<'v> = &'v mut dyn FnMut(&mut Scalar, Use);

pub fn in_tree(rel: &mut Rel, visit: Visit<'_>) {
    for_each_rel_mut(rel, &mut |rel| {
        let is_condition = matches!(
            rel.kind,
            RelKind::Filter { .. } | RelKind::Join(_) | RelKind::Apply(_) | RelKind::Scan(_)
        );
        let used_as = if is_condition { Use::Condition } else { Use::Value };
        node_scalars_mut(rel).into_iter().for_each(|scalar| visit(scalar, used_as));
    });
}

/// The expressions of a query or a write that the rules fold.
pub fn in_part(kind: &mut PlanKind, visit: Visit<'_>) {
    if let Some(source) = kind.source_mut() {
        in_tree(source, visit);
    }
    if let PlanKind::Update(update) = kind {
        update.assignments.iter_mut().for_each(|(_, value)| visit(value, Use::Value));
    }
}

/// The same of all parts of a statement that the rules have not seen yet.
pub fn in_bound(binder: &mut Binder<'_>, kind: &mut PlanKind, visit: Visit<'_>) {
    for rel in binder.ctes.iter_mut().filter_map(|cte| cte.rel.as_mut()) {
        in_tree(rel, visit);
    }
    for part in &mut binder.declared.parts {
        if let Part::Write(_, write) | Part::Action(write) = part {
            in_part(write, visit);
        }
    }
    in_part(kind, visit);
}

/// The tops of the trees of a finished plan.
pub fn trees(plan: &Plan) -> impl Iterator<Item = &Rel> {
    let held = plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel));
    held.chain(plan.parts().filter_map(PlanKind::source))
}

/// All operators of a finished plan, each before its inputs.
pub fn operators(plan: &Plan) -> impl Iterator<Item = &Rel> {
    let mut pending: Vec<&Rel> = trees(plan).collect();
    std::iter::from_fn(move || pending.pop().inspect(|rel| pending.extend(rel.inputs())))
}
