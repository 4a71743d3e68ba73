//! Moves the calls that need the session to where an executor can wait for them (`crate::calls`).
//!
//! Such places are VALUES, filters, projections, the arguments of set-returning functions, and the conditions of an `Apply`, a
//! FULL JOIN or a scan. Any other operator gets the whole expression as a column of its input.

use super::nearest::is_distance;
use super::{
    Rules, for_each_rel_mut, ids, is_declared_volatile, node_scalars_mut, push_down_filter, used_by, wrap,
};
use crate::bind::same::same;
use crate::calls::{has_calls, suspends};
use crate::error::{PlanError, Result};
use crate::plan::*;
use crate::scalar::Scalar;
use datum::{SqlType, TypeId};

/// Whether a tree or one of its subqueries calls a routine.
pub(super) fn tree_has_calls(rel: &mut Rel) -> bool {
    any_scalar(rel, has_calls)
}

/// Whether a tree or one of its subqueries may wait for the session.
pub(super) fn tree_suspends(rel: &mut Rel) -> bool {
    any_scalar(rel, suspends)
}

fn any_scalar(rel: &mut Rel, test: fn(&Scalar) -> bool) -> bool {
    let mut found = false;
    for_each_rel_mut(rel, &mut |rel| found = found || node_scalars_mut(rel).into_iter().any(|s| test(s)));
    found
}

/// Computes the calls of a select list after its sort, so that they are made in the order of the rows, and not beyond a LIMIT.
pub(super) fn postpone_calls(rel: &mut Rel) {
    let RelKind::Sort { input, keys, fetch: None, .. } = &mut rel.kind else { return };
    let RelKind::Project { input: below, exprs } = &mut input.kind else { return };
    if !exprs.iter().any(has_calls) {
        return;
    }

    let sorted_by: Vec<usize> = keys.iter().flat_map(|key| used_by(&key.expr)).collect();
    let (mut early, mut late) = (Vec::new(), Vec::new());
    for (column, expr) in input.columns.iter().zip(exprs.drain(..)) {
        if has_calls(&expr) && !sorted_by.contains(&column.id) {
            late.push((column.clone(), expr));
            continue;
        }
        late.push((column.clone(), Scalar::column(column.id, column.ty)));
        if !matches!(expr, Scalar::Column { index, .. } if index == column.id) {
            early.push((column.clone(), expr));
        }
    }

    let passed = below.columns.clone();
    **input = take(below).project(passed, early);
    rel.columns = input.columns.clone();
    *rel = take(rel).project(Vec::new(), late);
}

fn take(rel: &mut Rel) -> Rel {
    std::mem::replace(rel, Rel::one_row())
}

/// Adds columns to a tree.
fn extend(rel: &mut Rel, computed: Vec<(Column, Scalar)>) {
    if !computed.is_empty() {
        let (rows, columns) = (rel.rows, rel.columns.clone());
        *rel = Rel { rows, ..take(rel).project(columns, computed) };
    }
}

/// Takes the first condition with a call out of a filter, and all after it, which it may guard.
fn split_off_calls(filter: &mut Option<Scalar>) -> Vec<Scalar> {
    let mut conditions = filter.take().map_or(Vec::new(), Scalar::conjuncts);
    let rest = conditions.split_off(conditions.iter().position(suspends).unwrap_or(conditions.len()));
    *filter = Scalar::conjunction(conditions);
    rest
}

/// LIMIT, OFFSET and the bounds of frames, which see no row of their operator.
fn counts_of(rel: &mut Rel) -> Vec<&mut Scalar> {
    match &mut rel.kind {
        RelKind::Limit { limit, offset, .. } => limit.iter_mut().chain(offset).collect(),
        RelKind::Window(window) => {
            let bounds =
                window.calls.iter_mut().flat_map(|call| [&mut call.frame.start, &mut call.frame.end]);
            let offsets = bounds.filter_map(|bound| match bound {
                FrameBound::Preceding(offset) | FrameBound::Following(offset) => Some(offset),
                _ => None,
            });
            offsets.collect()
        }
        _ => Vec::new(),
    }
}

impl Rules<'_, '_> {
    fn new_column(&mut self, ty: SqlType) -> Column {
        Column { id: self.binder.fresh(), name: "call".into(), ty, source: None }
    }

    /// Replaces an expression with a call by a column, which `computed` is to yield.
    fn name_value(&mut self, value: &mut Scalar, computed: &mut Vec<(Column, Scalar)>) {
        if suspends(value) {
            let column = self.new_column(value.ty());
            let value = std::mem::replace(value, Scalar::column(column.id, column.ty));
            computed.push((column, value));
        }
    }

    /// Makes slots of the values that name no column: LIMIT, the bounds of frames, what conditions compare columns with, and the
    /// query of a vector search. So `id = f($1)` uses its index. Call it after `unnest`.
    pub(super) fn settle_calls(&mut self, rel: &mut Rel) {
        rel.inputs_mut().into_iter().for_each(|input| self.settle_calls(input));
        match &mut rel.kind {
            RelKind::Filter { predicate, .. } => self.settle_condition(predicate),
            RelKind::Join(join) => join.residual.iter_mut().for_each(|on| self.settle_condition(on)),
            RelKind::Sort { fetch, .. } => drop(fetch.take_if(|count| suspends(count))),
            RelKind::Project { exprs, .. } => {
                for distance in exprs.iter_mut().filter(|expr| is_distance(expr) && !used_by(expr).is_empty())
                {
                    self.settle_operand(distance, &[]);
                }
            }
            _ => {}
        }

        let mut first = Vec::new();
        for count in counts_of(rel) {
            self.settle_value(count, &[]);
            self.name_value(count, &mut first);
        }
        // What no slot can hold is computed in one row, for which the operator runs as a subplan.
        if !first.is_empty() {
            let (input, subplan) = (Rel::one_row().project(Vec::new(), first), take(rel));
            let (own, all) = (subplan.columns.clone(), [&input.columns[..], &subplan.columns].concat());
            let apply =
                Apply { input, subplan, kind: ApplyKind::Lateral { left: false, on: None }, guard: None };
            *rel = Rel::new(RelKind::Apply(Box::new(apply)), all).project(own, Vec::new());
        }
    }

    fn settle_condition(&mut self, condition: &mut Scalar) {
        if !suspends(condition) {
            return;
        }
        let mut parts = std::mem::replace(condition, Scalar::bool(true)).conjuncts();

        // These decide for all rows, and may be what ends a recursion.
        let is_guard = |part: &&Scalar| used_by(part).is_empty() && !super::is_volatile(part);
        let guards: Vec<Scalar> = parts.iter().filter(is_guard).cloned().collect();
        for part in parts.iter_mut().filter(|part| !used_by(part).is_empty()) {
            self.settle_operand(part, &guards);
        }
        *condition = Scalar::conjunction(parts).unwrap_or(Scalar::bool(true));
    }

    /// Descends only through nodes that evaluate all their operands.
    fn settle_operand(&mut self, value: &mut Scalar, guards: &[Scalar]) {
        use Scalar as S;
        if used_by(value).is_empty() {
            if !is_declared_volatile(value) {
                self.settle_value(value, guards);
            }
        } else if matches!(
            value,
            S::Operator { .. }
                | S::InList { .. }
                | S::Quantified { .. }
                | S::RowCompare { .. }
                | S::IsDistinct { .. }
        ) {
            value.for_each_child_mut(&mut |operand| self.settle_operand(operand, guards));
        }
    }

    fn settle_value(&mut self, value: &mut Scalar, guards: &[Scalar]) {
        // The parameters of a query about a written row differ from row to row.
        let names_param = |scalar: &Scalar| scalar.any(&mut |part| matches!(part, Scalar::Param { .. }));
        let is_of_row =
            self.binder.declared.has_row_queries && guards.iter().chain([&*value]).any(names_param);
        if is_of_row || !suspends(value) || !used_by(value).is_empty() {
            return;
        }

        let column = self.new_column(value.ty());
        let (ty, slot) = (column.ty, Scalar::Slot { index: self.slots.len(), ty: column.ty });
        let computed = vec![(column, std::mem::replace(value, slot))];
        let rel = Rel { rows: 1.0, ..wrap(Rel::one_row(), guards.to_vec()).project(Vec::new(), computed) };
        self.slots.push(Slot { kind: SlotKind::Scalar, rel, ty });
    }

    /// Gives joins keys without calls, and turns those that cannot be filtered afterwards into an `Apply`. Call it before the
    /// joins are ordered.
    pub(super) fn free_joins_of_calls(&mut self, rel: &mut Rel) -> Result<()> {
        rel.inputs_mut().into_iter().try_for_each(|input| self.free_joins_of_calls(input))?;
        let RelKind::Join(join) = &mut rel.kind else { return Ok(()) };
        if !join.residual.iter().any(suspends) {
            return Ok(());
        }

        let columns = rel.columns.clone();
        let is_widened = self.compute_keys(join);
        if is_widened {
            widen(rel);
        }
        if self.apply_instead(rel)? {
            *rel = push_down_filter::push_down(take(rel), Vec::new());
        }
        if is_widened {
            *rel = take(rel).project(columns, Vec::new());
        }
        Ok(())
    }

    /// Lets each side compute its operands of `f(left) = g(right)`, unless the join has a condition without calls to go by.
    fn compute_keys(&mut self, join: &mut Join) -> bool {
        let mut conditions = join.residual.take().map_or(Vec::new(), Scalar::conjuncts);
        let needs_keys = conditions.iter().all(suspends) || join.kind != JoinKind::Inner;
        let (sides, mut computed) = ([ids(&join.left), ids(&join.right)], [Vec::new(), Vec::new()]);
        let side_of = |operand: &Scalar| {
            let named = used_by(operand);
            sides.iter().position(|side| !named.is_empty() && named.is_subset(side))
        };

        for condition in conditions.iter_mut().filter(|_| needs_keys) {
            let may_move = join.null_aware || !is_declared_volatile(condition);
            if let Scalar::Operator { operator, args, .. } = condition
                && let [a, b] = &mut args[..]
                // NOT IN computes its operand for each left row, even if the operand names no column.
                && let (Some(of_a), Some(of_b)) = (side_of(a).or(join.null_aware.then_some(0)), side_of(b))
                && (may_move && operator.name == "=" && of_a != of_b)
            {
                self.name_value(a, &mut computed[of_a]);
                self.name_value(b, &mut computed[of_b]);
            }
        }

        let is_widened = computed.iter().any(|own| !own.is_empty());
        let [of_left, of_right] = computed;
        extend(&mut join.left, of_left);
        extend(&mut join.right, of_right);
        join.residual = Scalar::conjunction(conditions);
        is_widened
    }

    /// Runs the right side of a left, semi or anti join for each left row if its condition has calls, and says whether it does.
    fn apply_instead(&mut self, rel: &mut Rel) -> Result<bool> {
        let RelKind::Join(join) = &mut rel.kind else { return Ok(false) };
        if matches!(join.kind, JoinKind::Inner | JoinKind::Full) || !join.residual.iter().any(suspends) {
            return Ok(false);
        }
        if join.null_aware {
            return Err(PlanError::not_supported(
                "a function that runs in the session in the comparison of that NOT IN",
            ));
        }

        let keys =
            join.on.drain(..).filter(|_| join.strategy != JoinStrategy::Lookup).map(|key| Scalar::Operator {
                operator: key.equal,
                args: vec![key.left, key.right],
                ty: TypeId::BOOL.plain(),
            });
        let conditions = keys.chain(join.residual.take().into_iter().flat_map(Scalar::conjuncts)).collect();
        let (input, subplan) = (take(&mut join.left), wrap(take(&mut join.right), conditions));

        let found = self.new_column(TypeId::BOOL.plain());
        let is_found = Scalar::column(found.id, found.ty);
        let (kind, added, tests) = match join.kind {
            JoinKind::Semi => (ApplyKind::Exists, vec![found], vec![is_found]),
            JoinKind::Anti => (ApplyKind::Exists, vec![found], vec![Scalar::Not(Box::new(is_found))]),
            _ => (ApplyKind::Lateral { left: true, on: None }, subplan.columns.clone(), Vec::new()),
        };
        let all = input.columns.iter().cloned().chain(added).collect();
        let apply = Rel::new(RelKind::Apply(Box::new(Apply { input, subplan, kind, guard: None })), all);
        *rel = Rel { rows: rel.rows, ..wrap(apply, tests).project(rel.columns.clone(), Vec::new()) };
        Ok(true)
    }

    /// Call it once paths are chosen, and while scans still yield every column.
    pub(super) fn lift_calls(&mut self, rel: &mut Rel) -> Result<()> {
        match &mut rel.kind {
            // What is looked up stays a scan.
            RelKind::Join(join) if join.strategy == JoinStrategy::Lookup => {
                self.lift_calls(&mut join.left)?
            }
            _ => rel.inputs_mut().into_iter().try_for_each(|input| self.lift_calls(input))?,
        }
        if !node_scalars_mut(rel).into_iter().any(|scalar| suspends(scalar)) || self.apply_instead(rel)? {
            return Ok(());
        }

        let (rows, columns) = (rel.rows, rel.columns.clone());
        let mut above = Vec::new();
        match &mut rel.kind {
            // A scan that locks or counts its rows must test them itself.
            RelKind::Scan(scan) if scan.lock.is_none() && scan.limit.is_none() => {
                above = split_off_calls(&mut scan.filter);
            }
            RelKind::VirtualScan(scan) => above = split_off_calls(&mut scan.filter),
            RelKind::Join(join) => {
                if join.kind != JoinKind::Full {
                    above = split_off_calls(&mut join.residual);
                }
                self.compute_sides(join);
                widen(rel);
            }
            RelKind::Aggregate(aggregate) => self.compute_aggregated(aggregate),
            RelKind::Window(window) => {
                let keys =
                    window.partition.iter_mut().chain(window.order.iter_mut().map(|key| &mut key.expr));
                let calls =
                    window.calls.iter_mut().map(|call| (&mut call.filter, call.args.iter_mut().collect()));
                self.compute_below(&mut window.input, keys.collect(), calls.collect());

                let made = columns[columns.len() - window.calls.len()..].iter();
                rel.columns = window.input.columns.iter().chain(made).cloned().collect();
            }
            RelKind::Sort { input, keys, .. } | RelKind::Limit { input, ties: keys, .. } => {
                self.compute_below(input, keys.iter_mut().map(|key| &mut key.expr).collect(), Vec::new());
                rel.columns = input.columns.clone();
            }
            RelKind::DistinctOn { input, keys } => {
                self.compute_below(input, keys.iter_mut().collect(), Vec::new());
                rel.columns = input.columns.clone();
            }
            _ => {}
        }

        *rel = Rel { rows, ..wrap(take(rel), above) };
        if rel.columns.iter().map(|column| column.id).ne(columns.iter().map(|column| column.id)) {
            *rel = Rel { rows, ..take(rel).project(columns, Vec::new()) };
        }
        Ok(())
    }

    /// A sort key that repeats an argument shares its column, so that WITHIN GROUP sorts by the values that it aggregates.
    fn compute_aggregated(&mut self, aggregate: &mut AggregateRel) {
        let (mut calls, mut shared) = (Vec::new(), Vec::new());
        for (call, AggregateCall { filter, args, order_by, .. }) in aggregate.calls.iter_mut().enumerate() {
            let mut own_keys = Vec::new();
            for (key, SortKey { expr, .. }) in order_by.iter_mut().enumerate() {
                match args.iter().rposition(|arg| suspends(arg) && same(arg, expr)) {
                    Some(arg) => shared.push((call, key, arg)),
                    None => own_keys.push(expr),
                }
            }
            calls.push((filter, args.iter_mut().chain(own_keys).collect()));
        }
        self.compute_below(&mut aggregate.input, aggregate.groups.iter_mut().collect(), calls);

        for (call, key, arg) in shared {
            let call = &mut aggregate.calls[call];
            call.order_by[key].expr = call.args[arg].clone();
        }
    }

    fn compute_sides(&mut self, join: &mut Join) {
        let (mut of_left, mut of_right) = (Vec::new(), Vec::new());
        for key in join.on.iter_mut().filter(|_| join.strategy != JoinStrategy::Lookup) {
            self.name_value(&mut key.left, &mut of_left);
            self.name_value(&mut key.right, &mut of_right);
        }
        extend(&mut join.left, of_left);
        extend(&mut join.right, of_right);
    }

    /// `calls`: the FILTER of each aggregate, and the arguments that are computed only for the rows which pass it.
    fn compute_below(
        &mut self,
        input: &mut Rel,
        keys: Vec<&mut Scalar>,
        calls: Vec<(&mut Option<Scalar>, Vec<&mut Scalar>)>,
    ) {
        let (mut first, mut guarded) = (Vec::new(), Vec::new());
        keys.into_iter().for_each(|key| self.name_value(key, &mut first));

        for (filter, args) in calls {
            let Some(filter) = filter else {
                args.into_iter().for_each(|arg| self.name_value(arg, &mut first));
                continue;
            };
            let column = self.new_column(filter.ty());
            let condition = std::mem::replace(filter, Scalar::column(column.id, column.ty));
            first.push((column, condition));

            for arg in args.into_iter().filter(|arg| suspends(arg)) {
                let (ty, whens) = (arg.ty(), vec![(filter.clone(), arg.clone())]);
                *arg = Scalar::Case { whens, otherwise: Box::new(Scalar::null(ty)), ty };
                self.name_value(arg, &mut guarded);
            }
        }
        extend(input, first);
        extend(input, guarded);
    }
}

/// Lets a join yield all columns of its sides.
fn widen(rel: &mut Rel) {
    let RelKind::Join(join) = &mut rel.kind else { return };
    rel.columns = join.left.columns.clone();
    if !matches!(join.kind, JoinKind::Semi | JoinKind::Anti) {
        rel.columns.extend(join.right.columns.iter().cloned());
    }
    join.output = (0..rel.columns.len()).collect();
}
