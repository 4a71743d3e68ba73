//! Decides when the conditions of a filter run their uncorrelated subqueries, if these have effects or lock rows.
//!
//! PostgreSQL runs such a subquery before the first row in two cases, and otherwise for the first row that reaches it:
//!
//! ```text
//! WHERE (SELECT f()) > 0              a gate: it names no column, and decides for all rows
//! WHERE id = (SELECT f())             a search key: an index needs the value
//! WHERE id = 7 AND n = (SELECT f())   waits until a row has passed the other conditions
//! ```
//! Gates are tested first and in order, so a false one keeps all later subqueries from running.

use super::effects::tree_acts;
use super::{Rules, calls_volatile, for_each_rel_mut, is_correlated, used_by, wrap};
use crate::plan::*;
use crate::scalar::{Scalar, SubqueryKind};
use catalog::IndexDescriptor;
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
    pub(super) fn take_waiting(&mut self, input: &Rel, conditions: &mut Vec<Scalar>) -> Vec<Scalar> {
        if !conditions.iter_mut().any(|condition| self.has_acting_subquery(condition)) {
            return Vec::new();
        }
        conditions.sort_by_cached_key(|condition| !used_by(condition).is_empty());
        let fixed: HashSet<usize> = conditions.iter().filter_map(fixed_column).collect();

        // A gate with effects cannot be copied into later subqueries, so these wait.
        let (mut gates, mut has_acting_gate, mut waiting) = (Vec::new(), false, Vec::new());
        for mut condition in std::mem::take(conditions) {
            let is_gate = used_by(&condition).is_empty();
            if !self.has_acting_subquery(&mut condition) {
                gates.extend((is_gate && !calls_volatile(&condition)).then(|| condition.clone()));
                conditions.push(condition);
            } else if !has_acting_gate && (is_gate || may_be_search_key(&condition, input, &fixed)) {
                has_acting_gate = is_gate;
                self.put_behind(&mut condition, &gates);
                conditions.push(condition);
            } else {
                waiting.push(condition);
            }
        }
        waiting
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

/// The column that a condition without subqueries equates with one value.
fn fixed_column(condition: &Scalar) -> Option<usize> {
    let Scalar::Operator { operator, args, .. } = condition else { return None };
    let ("=", [left, right]) = (operator.name, &args[..]) else { return None };
    let (_, column) =
        [(left, right), (right, left)].into_iter().find(|(value, _)| used_by(value).is_empty())?;
    super::goal::ordered_column(column).filter(|_| !condition.has_subquery())
}

/// Whether an index might answer a condition. Other conditions equate the columns in `fixed` with values.
fn may_be_search_key(condition: &Scalar, input: &Rel, fixed: &HashSet<usize>) -> bool {
    let is_search = match condition {
        Scalar::Operator { operator, .. }
        | Scalar::InList { operator, .. }
        | Scalar::Quantified { operator, .. } => operator.name != "<>",
        Scalar::RowCompare { .. } => true,
        Scalar::Subquery(sub) => {
            matches!(sub.kind, SubqueryKind::Quantified { all: false, negated: false, .. })
        }
        _ => false,
    };
    is_search && names_indexed(condition, input, fixed)
}

fn names_indexed(expr: &Scalar, input: &Rel, fixed: &HashSet<usize>) -> bool {
    let named = used_by(expr);
    (0..input.columns.len()).any(|at| named.contains(&input.columns[at].id) && is_indexed(input, at, fixed))
}

/// Whether the column at this position comes from one by which rows can be found.
fn is_indexed(rel: &Rel, at: usize, fixed: &HashSet<usize>) -> bool {
    match &rel.kind {
        RelKind::Scan(scan) => {
            !is_one_row(scan, &rel.columns, fixed) && scan.fetch.get(at).is_some_and(|id| is_key(scan, *id))
        }
        RelKind::VirtualScan(_) => true,
        RelKind::Project { input, exprs } => names_indexed(&exprs[at], input, fixed),
        RelKind::SetOp { left, right, .. } => is_indexed(left, at, fixed) || is_indexed(right, at, fixed),
        RelKind::Aggregate(aggregate) => {
            aggregate.groups.get(at).is_some_and(|group| names_indexed(group, &aggregate.input, fixed))
        }
        _ => {
            let column = Scalar::column(rel.columns[at].id, rel.columns[at].ty);
            rel.inputs().into_iter().any(|input| names_indexed(&column, input, fixed))
        }
    }
}

fn is_key(scan: &Scan, column_id: u32) -> bool {
    let table = &scan.table.descriptor;
    let has_it = |index: &IndexDescriptor| {
        index.key_columns().any(|key| {
            key.column_id == column_id || key.expression.iter().any(|own| own.column_ids.contains(&column_id))
        })
    };
    table.all_indexes().any(has_it)
        || table.is_partitioned_by(column_id)
        || table.primary.region_column_id == column_id
}

/// Whether the columns in `fixed` include the whole primary key, so that no other index is of use.
fn is_one_row(scan: &Scan, columns: &[Column], fixed: &HashSet<usize>) -> bool {
    let is_fixed = |id: u32| {
        scan.fetch.iter().zip(columns).any(|(own, column)| *own == id && fixed.contains(&column.id))
    };
    let key = &scan.table.descriptor.primary.columns;
    !key.is_empty() && key.iter().all(|own| is_fixed(own.column_id))
}
