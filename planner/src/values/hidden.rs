//! A plan that may be printed in any region.

use super::walk::{self, Use};
use crate::plan::{Plan, PlanKind};
use crate::scalar::Scalar;

/// A copy for `explain` in which each constant and parameter prints as `?`. It cannot run.
pub fn without_values(plan: &Plan) -> Plan {
    let hide = &mut |scalar: &mut Scalar, _: Use| {
        scalar.transform(&mut |part| {
            if let Scalar::Const { ty, .. } | Scalar::Param { ty, .. } = part {
                *part = Scalar::Placeholder { index: 0, ty: *ty };
            }
        });
    };

    let mut plan = plan.clone();
    for rel in
        plan.slots.iter_mut().map(|slot| &mut slot.rel).chain(plan.ctes.iter_mut().map(|cte| &mut cte.rel))
    {
        walk::in_tree(rel, hide);
    }
    for part in plan.steps.iter_mut().map(|step| &mut step.kind).chain([&mut plan.kind]) {
        walk::in_part(part, hide);
        let generated = match part {
            PlanKind::Insert(insert) => &mut insert.generated,
            PlanKind::Update(update) => &mut update.generated,
            _ => continue,
        };
        generated.iter_mut().for_each(|column| hide(&mut column.value, Use::Value));
    }
    plan
}
