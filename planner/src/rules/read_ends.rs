//! The least and the greatest value are the first row of an order. An aggregate that asks for nothing else reads these rows, each as a
//! subquery with `ORDER BY ... LIMIT 1`, if an index has the order and that is quicker than reading all rows.

use super::conditions::fails_by_row;
use super::fence_summaries::is_fence;
use super::goal::Wanted;
use super::push_down_filter::{is_harmless, push_down};
use super::{
    Rules, for_each_rel_mut, for_each_scalar_mut, free_columns, has_join, is_volatile, node_scalars_mut,
};
use crate::bind::resolve::is_binary_coercible;
use crate::error::Result;
use crate::plan::*;
use crate::scalar::Scalar;
use datum::{Datum, TypeId};

/// Each call gets a copy of the input.
const CALLS_MAX: usize = 16;

impl Rules<'_, '_> {
    /// Runs before joins are ordered, when conditions have reached the scans.
    pub(super) fn read_ends(&mut self, rel: &mut Rel) -> Result<()> {
        // The first row of an order is a row, which may not leave its region where a summary may.
        if is_fence(rel) {
            return Ok(());
        }

        rel.inputs_mut().into_iter().try_for_each(|input| self.read_ends(input))?;
        let RelKind::Aggregate(aggregate) = &mut rel.kind else { return Ok(()) };
        let AggregateRel { input, groups, sets, calls, .. } = aggregate.as_mut();
        if !groups.is_empty() || sets.is_some() || !(1..=CALLS_MAX).contains(&calls.len()) {
            return Ok(());
        }
        let Some(keys) = calls.iter().map(end_key).collect::<Option<Vec<_>>>() else { return Ok(()) };
        if !can_stream(input) {
            return Ok(());
        }
        // The test for NULL goes below a join, where it computes the value for rows that have no partner.
        if has_join(input) && !keys.iter().all(|key| is_harmless(&key.expr, input)) {
            return Ok(());
        }

        let ends: Vec<Rel> = keys.into_iter().map(|key| self.first_value(input.clone(), key)).collect();
        let all_ns = self.choose(rel.clone(), Wanted::All)?.price.total_ns;
        let mut chosen = Vec::with_capacity(ends.len());
        for end in &ends {
            let path = self.choose(end.clone(), Wanted::All)?;
            if path.price.total_ns > all_ns || !has_ordered_scan(&path.plan) {
                return Ok(());
            }
            chosen.push(path.plan);
        }

        // A slot is computed before the statement begins, even if no row asks for it.
        let mut may_fail = false;
        for_each_scalar_mut(rel, &mut |scalar| may_fail |= fails_by_row(scalar));
        let columns = rel.columns.clone();
        *rel = match may_fail || !free_columns(rel).is_empty() {
            true => by_subplans(ends, columns),
            false => self.by_slots(chosen, columns),
        };
        Ok(())
    }

    /// The first value of a key that is not NULL.
    fn first_value(&mut self, input: Rel, key: SortKey) -> Rel {
        let is_there = Scalar::IsNull { arg: Box::new(key.expr.clone()), negated: true };
        let mut input = push_down(input, vec![is_there]);
        for_each_rel_mut(&mut input, &mut drop_idle_tests);

        let column =
            Column { id: self.binder.fresh(), name: "value".into(), ty: key.expr.ty(), source: None };
        let keys = vec![SortKey { expr: Scalar::column(column.id, column.ty), ..key }];
        let input = Box::new(input.project(vec![], vec![(column.clone(), key.expr)]));
        let input = Box::new(Rel::new(
            RelKind::Sort { input, keys, fetch: None, presorted: 0 },
            vec![column.clone()],
        ));
        let limit = Some(Scalar::constant(Datum::Int8(1), TypeId::INT8));
        let mut first =
            Rel::new(RelKind::Limit { input, limit, offset: None, ties: Vec::new() }, vec![column]);
        self.renumber(&mut first);
        first
    }

    fn by_slots(&mut self, ends: Vec<Rel>, columns: Vec<Column>) -> Rel {
        let slot = |(mut rel, column): (Rel, Column)| {
            self.complete(&mut rel, Wanted::All);
            self.slots.push(Slot { kind: SlotKind::Scalar, rel, ty: column.ty });
            let value = Scalar::Slot { index: self.slots.len() - 1, ty: column.ty };
            (column, value)
        };
        Rel::one_row().project(vec![], ends.into_iter().zip(columns).map(slot).collect())
    }
}

fn by_subplans(ends: Vec<Rel>, columns: Vec<Column>) -> Rel {
    ends.into_iter().zip(columns).fold(Rel::one_row(), |input, (subplan, column)| {
        let columns = input.columns.iter().cloned().chain([column]).collect();
        Rel::new(
            RelKind::Apply(Box::new(Apply { input, subplan, kind: ApplyKind::Scalar, guard: None })),
            columns,
        )
    })
}

/// The order whose first value a call of min or max asks for.
fn end_key(call: &AggregateCall) -> Option<SortKey> {
    let AggregateFunction::Registered(function) = call.function else { return None };
    let ("min" | "max", [arg]) = (function.name, &call.args[..]) else { return None };
    // Those for collations have the same names.
    let is_plain = datum::aggregates::by_name(function.name).iter().any(|own| std::ptr::eq(*own, function));
    let is_fit = is_binary_coercible(arg.ty().id, call.ty.id) && !arg.ty().id.is_row() && !is_volatile(arg);

    let descending = function.name == "max";
    (is_plain && is_fit && call.filter.is_none() && call.order_by.is_empty()).then(|| SortKey {
        expr: arg.clone(),
        descending,
        nulls_first: descending,
    })
}

/// Whether a tree can yield its first rows without the others, and nobody would notice.
fn can_stream(rel: &mut Rel) -> bool {
    let is_fit = match &rel.kind {
        RelKind::Scan(scan) => scan.lock.is_none(),
        RelKind::Values(_) | RelKind::Project { .. } | RelKind::Filter { .. } | RelKind::Join(_) => true,
        RelKind::Limit { limit: None, offset: None, .. } => true,
        RelKind::SetOp { op, all, .. } => *op == SetOpKind::Union && *all,
        _ => false,
    };
    is_fit
        && !node_scalars_mut(rel).into_iter().any(|scalar| is_volatile(scalar))
        && rel.inputs_mut().into_iter().all(can_stream)
}

/// Takes IS NOT NULL out of the filter of a scan, where the column has no NULL.
fn drop_idle_tests(rel: &mut Rel) {
    let RelKind::Scan(scan) = &mut rel.kind else { return };
    let mut conditions = scan.filter.take().map_or(Vec::new(), Scalar::conjuncts);
    conditions.retain(|condition| {
        let Scalar::IsNull { arg, negated: true } = condition else { return true };
        let id = super::goal::ordered_column(arg).filter(|_| !arg.ty().id.is_row());
        let at = scan.fetch_ids.iter().position(|own| Some(*own) == id);
        !at.and_then(|at| scan.table.descriptor.column(scan.fetch[at])).is_some_and(|column| column.not_null)
    });
    scan.filter = Scalar::conjunction(conditions);
}

fn has_ordered_scan(rel: &Rel) -> bool {
    matches!(&rel.kind, RelKind::Scan(scan) if scan.ordered) || rel.inputs().into_iter().any(has_ordered_scan)
}
