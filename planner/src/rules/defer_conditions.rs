//! Decides when the conditions of a filter run their uncorrelated subqueries, if these have effects or lock rows.
//!
//! PostgreSQL runs such a subquery before the first row in two cases, and otherwise for the first row that reaches it:
//!
//! ```text
//! WHERE (SELECT f()) > 0              a gate: it names no column, and decides for all rows
//! WHERE id = (SELECT f())             a search key: the chosen index needs the value
//! WHERE id = 7 AND n = (SELECT f())   waits until a row has passed the other conditions
//! ```
//! Gates are tested first and in order, so a false one keeps all later subqueries from running.

use super::effects::tree_acts;
use super::goal::Wanted;
use super::hoist_subqueries::row_test;
use super::push_down_filter::push_down;
use super::{
    Rules, barriers, calls_volatile, for_each_rel_mut, is_correlated, node_scalars_mut, used_by, wrap,
};
use crate::error::Result;
use crate::plan::*;
use crate::scalar::{Scalar, SubqueryKind};
use std::collections::HashSet;

impl Rules<'_, '_> {
    /// Whether a tree, or a common table expression that it reads, has an effect or locks rows.
    pub(super) fn acts(&mut self, rel: &mut Rel) -> bool {
        let (mut pending, mut seen) = (ctes_read_by(rel), HashSet::new());
        while let Some(cte) = pending.pop() {
            let Some(body) = self.binder.ctes[cte].rel.as_mut().filter(|_| seen.insert(cte)) else {
                continue;
            };
            if tree_acts(body) {
                return true;
            }
            pending.extend(ctes_read_by(body));
        }
        tree_acts(rel)
    }

    /// Takes out the conditions over `input` that must wait for a row which has passed the remaining ones.
    pub(super) fn take_waiting(&mut self, input: &Rel, conditions: &mut Vec<Scalar>) -> Result<Vec<Scalar>> {
        if !conditions.iter_mut().any(|condition| self.has_acting_subquery(condition)) {
            return Ok(Vec::new());
        }
        conditions.sort_by_cached_key(|condition| !used_by(condition).is_empty());
        let keys = self.search_keys(input, conditions)?;

        // A gate with effects cannot be copied into later subqueries, so these wait.
        let (mut gates, mut has_acting_gate, mut waiting) = (Vec::new(), false, Vec::new());
        for (at, mut condition) in std::mem::take(conditions).into_iter().enumerate() {
            let is_gate = used_by(&condition).is_empty();
            if !self.has_acting_subquery(&mut condition) {
                gates.extend((is_gate && !calls_volatile(&condition)).then(|| condition.clone()));
                conditions.push(condition);
            } else if !has_acting_gate && (is_gate || keys.contains(&at)) {
                has_acting_gate = is_gate;
                self.put_behind(&mut condition, &gates);
                conditions.push(condition);
            } else {
                waiting.push(condition);
            }
        }
        Ok(waiting)
    }

    /// The positions of the conditions by whose subqueries a plan finds its rows. A trial plan with stand-ins for their values tells.
    fn search_keys(&mut self, input: &Rel, conditions: &[Scalar]) -> Result<HashSet<usize>> {
        let stand_in = |at: usize| usize::MAX - at;
        let asked = conditions.iter().enumerate().filter_map(|(at, own)| with_stand_ins(own, stand_in(at)));
        let mut plan = self.trial_plan(wrap(input.clone(), asked.collect()))?;

        let mut slots = HashSet::new();
        for_each_rel_mut(&mut plan, &mut |rel| {
            match &mut rel.kind {
                RelKind::Scan(scan) => scan.filter = None,
                RelKind::Append(_) | RelKind::VirtualScan(_) => {}
                _ => return,
            }
            for key in node_scalars_mut(rel) {
                key.transform(&mut |part| {
                    if let Scalar::Slot { index, .. } = part {
                        slots.insert(*index);
                    }
                });
            }
        });
        Ok((0..conditions.len())
            .filter(|at| is_search(&conditions[*at]) && slots.contains(&stand_in(*at)))
            .collect())
    }

    /// Chooses the indexes and joins of a tree without subqueries, and leaves the state of the rules as it was.
    fn trial_plan(&mut self, mut rel: Rel) -> Result<Rel> {
        let (slots, needed, probes) = (self.slots.len(), self.needed.clone(), self.probes.take());
        let attempts = (std::mem::take(&mut self.reductions_left), self.reorderings_left, self.subplans_left);

        self.settle_calls(&mut rel);
        if self.binder.has_policies {
            self.settle_operands(&mut rel);
        }
        rel = push_down(rel, Vec::new());
        self.free_joins_of_calls(&mut rel)?;
        self.look_up_ctids(&mut rel);
        if self.binder.has_policies {
            barriers::lift(&mut rel);
        }
        let plan = self.choose(rel, Wanted::All)?.plan;

        self.slots.truncate(slots);
        (self.needed, self.probes) = (needed, probes);
        (self.reductions_left, self.reorderings_left, self.subplans_left) = attempts;
        Ok(plan)
    }

    fn has_acting_subquery(&mut self, condition: &mut Scalar) -> bool {
        let mut found = false;
        condition.transform(&mut |part| {
            if let Scalar::Subquery(sub) = part {
                found = found || self.acts(&mut sub.rel) && !is_correlated(&mut sub.rel);
            }
        });
        found
    }

    /// Lets the subqueries with effects run only if all gates are true.
    fn put_behind(&mut self, condition: &mut Scalar, gates: &[Scalar]) {
        condition.transform(&mut |part| {
            let Scalar::Subquery(sub) = part else { return };
            if gates.is_empty() || !self.acts(&mut sub.rel) {
                return;
            }

            let mut input = wrap(Rel::one_row(), gates.to_vec());
            self.renumber(&mut input);
            let subplan = std::mem::replace(&mut sub.rel, Rel::one_row());
            let (columns, kind) = (subplan.columns.clone(), ApplyKind::Lateral { left: false, on: None });
            sub.rel =
                Rel::new(RelKind::Apply(Box::new(Apply { input, subplan, kind, guard: None })), columns);
        });
    }
}

fn ctes_read_by(rel: &mut Rel) -> Vec<usize> {
    let mut read = Vec::new();
    for_each_rel_mut(rel, &mut |rel| {
        if let RelKind::CteScan { cte, .. } = rel.kind {
            read.push(cte);
        }
    });
    read
}

/// A condition over columns with this slot for the value of each subquery, and for one row of an IN. `None`: a subquery is correlated.
fn with_stand_ins(condition: &Scalar, index: usize) -> Option<Scalar> {
    let mut condition = Some(condition).filter(|own| !used_by(own).is_empty())?.clone();
    condition.transform(&mut |part| {
        let Scalar::Subquery(sub) = part else { return };
        if is_correlated(&mut sub.rel) {
            return;
        }
        *part = match &sub.kind {
            SubqueryKind::Quantified { all: false, negated: false, tests, left, right } => {
                let row = right.iter().map(|field| Scalar::Slot { index, ty: field.ty() }).collect();
                row_test(tests, left.clone(), row)
            }
            _ => Scalar::Slot { index, ty: sub.ty },
        };
    });
    Some(condition).filter(|own| !own.has_subquery())
}

/// Whether PostgreSQL could give a condition of this form to an index.
fn is_search(condition: &Scalar) -> bool {
    match condition {
        Scalar::Operator { operator, .. }
        | Scalar::InList { operator, .. }
        | Scalar::Quantified { operator, .. } => operator.name != "<>",
        other => matches!(other, Scalar::RowCompare { .. } | Scalar::Subquery(_)),
    }
}
