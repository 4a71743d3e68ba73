//! Decides whether the rows of a nested query can hold values that its client's statement has read before.
//!
//! Such values enter a query as variables, as constants in the text of an EXECUTE, or from settings. Single values are not traced, so
//! each of these may hold anything that was read earlier. They count only where they can become part of a row:
//!
//! ```text
//! SELECT v || x FROM t ORDER BY 1          the sorted rows hold x
//! SELECT v FROM t WHERE v > x ORDER BY 1   they hold only values of t
//! ```

use crate::reads::Reads;
use planner::plan::{ProjectItem, Rel, SetCall, SetFunction};
use planner::rules::{for_each_rel_mut, node_scalars_mut};
use planner::{Plan, PlanKind, RelKind, Scalar, pure};
use std::sync::Arc;

/// The earlier reads behind each kind of input of one query.
#[derive(Clone, Default)]
pub struct InheritedReads {
    /// The sources of its parameters, and of its text if a routine has computed that.
    pub arguments: Reads,
    pub settings: Reads,
    /// A plan of the query in which all arguments are parameters. Without one, any constant may be an argument.
    pub generic_plan: Option<Arc<Plan>>,
}

impl InheritedReads {
    /// The reads whose values can be in the rows of `plan`, or of any of its operators.
    pub fn in_rows_of(&self, plan: &Plan) -> Reads {
        let mut reads = Reads::default();
        if self.arguments.is_empty() && self.settings.is_empty() {
            return reads;
        }

        let plan = self.generic_plan.as_deref().unwrap_or(plan);
        let has_settings = lists_settings(plan) || computes_rows_from(plan, &may_read_settings);
        if has_settings {
            reads.merge(&self.settings);
        }

        let is_argument = |scalar: &Scalar| match scalar {
            Scalar::Param { .. } => true,
            Scalar::Const { .. } => self.generic_plan.is_none(),
            _ => false,
        };
        // A volatile condition can put an argument into a setting.
        if has_settings && plan.volatile || computes_rows_from(plan, &is_argument) {
            reads.merge(&self.arguments);
        }
        reads
    }
}

/// Whether the plan reads a system view or a table function that shows settings.
fn lists_settings(plan: &Plan) -> bool {
    let is_listing = |call: &SetCall| matches!(call.function, SetFunction::Table(function) if function.name == "pg_show_all_settings");
    any_operator(plan, &|rel| match &rel.kind {
        RelKind::VirtualScan(scan) => matches!(&*scan.name, "pg_settings" | "pg_stat_activity"),
        RelKind::TableFunction { calls, .. } => calls.iter().any(is_listing),
        RelKind::ProjectSet { exprs, .. } => {
            exprs.iter().any(|item| matches!(item, ProjectItem::Set(call) if is_listing(call)))
        }
        _ => false,
    })
}

fn may_read_settings(scalar: &Scalar) -> bool {
    match scalar {
        Scalar::Call { function, .. } => function.name == "current_setting",
        Scalar::Pure { routine, .. } => routine.reads > pure::Reads::Arguments,
        Scalar::Routine { .. } => true,
        _ => false,
    }
}

/// Whether an input occurs outside of the conditions and limits of a plan.
fn computes_rows_from(plan: &Plan, is_input: &dyn Fn(&Scalar) -> bool) -> bool {
    // RETURNING and the writes of a WITH compute rows outside of any operator.
    let has_other_rows = !plan.steps.is_empty()
        || match &plan.kind {
            PlanKind::Insert(insert) => insert.returning.is_some(),
            PlanKind::Update(update) => update.returning.is_some(),
            PlanKind::Delete(delete) => delete.returning.is_some(),
            PlanKind::Call(_) | PlanKind::Explain(_) => true,
            _ => false,
        };

    let uses_input = |rel: &mut Rel| {
        match &mut rel.kind {
            RelKind::Scan(_)
            | RelKind::VirtualScan(_)
            | RelKind::Append(_)
            | RelKind::Filter { .. }
            | RelKind::Limit { .. } => return false,
            RelKind::Sort { fetch, .. } => *fetch = None,
            RelKind::Join(join) => join.residual = None,
            _ => {}
        }
        node_scalars_mut(rel).into_iter().any(|scalar| scalar.any(&mut |part| is_input(part)))
    };
    has_other_rows || any_operator(plan, &uses_input)
}

/// Whether an operator of the plan passes `test`, which gets a copy that it may change.
fn any_operator(plan: &Plan, test: &dyn Fn(&mut Rel) -> bool) -> bool {
    let mut is_found = false;
    let held = plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel));
    for tree in held.chain(plan.parts().filter_map(PlanKind::source)) {
        for_each_rel_mut(&mut tree.clone(), &mut |rel| is_found |= test(rel));
    }
    is_found
}
