//! Replaces the subqueries in the expressions of one operator by slots, and by columns that its input is made to yield.

use super::effects::{any_scalar, calls_set_config};
use super::goal::Wanted;
use super::group_subqueries::Outer;
use super::lift_calls::tree_has_calls;
use super::{Rules, is_correlated, is_immutable, is_volatile, node_scalars_mut, used_by};
use crate::bind::same::same;
use crate::error::{PlanError, Result};
use crate::plan::*;
use crate::scalar::{Scalar, Subquery, SubqueryKind, row_order};
use datum::{Operator, TypeId};
use std::collections::{HashMap, HashSet};

/// The state of hoisting the expressions of one operator.
#[derive(Default)]
pub struct Hoisting {
    /// What holds for the rows that reach the part of CASE, COALESCE, AND or OR at hand.
    guards: Vec<Scalar>,
    /// The values of the `Let`s around that part, the nearest last. None of them names an operand.
    operands: Vec<Scalar>,
    /// The values of the subqueries hoisted so far, by `Subquery::id`, each with the guards that it has.
    values: HashMap<usize, (Scalar, Vec<Scalar>)>,
    /// Columns that the expressions may name but the input lacks: the other side of a join.
    absent: HashSet<usize>,
    /// Conditions beside the expressions that will be pushed into the input.
    conditions: Vec<Scalar>,
    /// The expressions are conditions whose subqueries may run before the first row (`super::defer_conditions`).
    are_conditions: bool,
    /// The expressions have no operator below them.
    needs_slots: bool,
    /// A `set_config` precedes the part at hand. A hoisted subquery would overtake it.
    follows_set_config: bool,
}

impl Hoisting {
    pub fn for_slots() -> Hoisting {
        Hoisting { needs_slots: true, ..Hoisting::default() }
    }

    pub fn without(absent: HashSet<usize>) -> Hoisting {
        Hoisting { absent, ..Hoisting::default() }
    }

    pub fn beside(conditions: Vec<Scalar>) -> Hoisting {
        Hoisting { conditions, are_conditions: true, ..Hoisting::default() }
    }

    /// The guards that can be evaluated ahead of their expression with the same result.
    fn usable_guards(&self) -> Vec<Scalar> {
        let is_usable = |guard: &&Scalar| !is_volatile(guard) && used_by(guard).is_disjoint(&self.absent);
        self.guards.iter().take_while(is_usable).cloned().collect()
    }

    /// A copy of a part of the expression at hand that can be evaluated outside of it.
    fn detached(&self, part: &Scalar) -> Scalar {
        match self.operands.last().filter(|_| part.any(&mut |s| matches!(s, Scalar::Operand { .. }))) {
            Some(value) => Scalar::Let { value: Box::new(value.clone()), body: Box::new(part.clone()) },
            None => part.clone(),
        }
    }

    /// The value of an earlier copy of the subquery, if it is computed for all rows that get here.
    fn earlier(&self, id: usize) -> Option<Scalar> {
        let (value, guards) = self.values.get(&id)?;
        let covers =
            guards.len() <= self.guards.len() && guards.iter().zip(&self.guards).all(|(a, b)| same(a, b));
        covers.then(|| value.clone())
    }
}

/// Compares a row with one of a subquery. Rows are equal if all fields are, and differ if any does.
pub fn row_test(tests: &[&'static Operator], left: Vec<Scalar>, right: Vec<Scalar>) -> Scalar {
    if tests.len() > 1
        && let Some(order) = row_order(tests, &left, &right)
    {
        return order;
    }

    let ty = TypeId::BOOL.plain();
    let fields = tests.iter().zip(left).zip(right).map(|((operator, l), r)| Scalar::Operator {
        operator,
        args: vec![l, r],
        ty,
    });
    match tests {
        [first, _, ..] if first.name == "<>" => Scalar::Or(fields.collect()),
        _ => Scalar::conjunction(fields.collect()).unwrap_or(Scalar::bool(true)),
    }
}

impl Rules<'_, '_> {
    pub(super) fn hoist<'e>(
        &mut self,
        mut input: Rel,
        exprs: impl IntoIterator<Item = &'e mut Scalar>,
        mut state: Hoisting,
    ) -> Result<Rel> {
        for e in exprs {
            self.hoist_from(&mut input, e, &mut state)?;
        }
        Ok(input)
    }

    /// As `hoist`, for all expressions of an operator. The FILTER of a call guards its arguments.
    pub(super) fn hoist_operator(&mut self, mut input: Rel, rel: &mut Rel) -> Result<Rel> {
        let mut calls: Vec<(&mut Option<Scalar>, Vec<&mut Scalar>)> = Vec::new();
        match &mut rel.kind {
            RelKind::Aggregate(aggregate) => {
                for AggregateCall { filter, args, order_by, .. } in &mut aggregate.calls {
                    calls.push((
                        filter,
                        args.iter_mut().chain(order_by.iter_mut().map(|key| &mut key.expr)).collect(),
                    ));
                }
            }
            RelKind::Window(window) => {
                for WindowCall { filter, args, .. } in &mut window.calls {
                    calls.push((filter, args.iter_mut().collect()));
                }
            }
            _ => {}
        }

        let mut state = Hoisting::default();
        for (filter, args) in calls {
            let Some(filter) = filter else { continue };
            self.hoist_from(&mut input, filter, &mut state)?;
            state.guards.push(filter.clone());
            args.into_iter().try_for_each(|arg| self.hoist_from(&mut input, arg, &mut state))?;
            state.guards.pop();
        }
        self.hoist(input, node_scalars_mut(rel), state)
    }

    fn hoist_from(&mut self, input: &mut Rel, e: &mut Scalar, state: &mut Hoisting) -> Result<()> {
        if e.has_subquery() {
            self.hoist_each(input, e, state)?;
        }
        state.follows_set_config |= self.changes_settings && calls_set_config(e);
        Ok(())
    }

    fn hoist_each(&mut self, input: &mut Rel, e: &mut Scalar, state: &mut Hoisting) -> Result<()> {
        let depth = state.guards.len();
        self.hoist_from_children(input, e, state)?;
        state.guards.truncate(depth);

        let Scalar::Subquery(sub) = e else { return Ok(()) };
        if let Some(value) = state.earlier(sub.id) {
            *e = value;
            return Ok(());
        }

        if state.follows_set_config && any_scalar(&mut sub.rel, |scalar| !is_immutable(scalar)) {
            let what = "a subquery that may depend on a set_config in the same list or condition";
            return Err(
                PlanError::not_supported(what).with_hint("Call set_config in a statement of its own.")
            );
        }

        let (id, guards) = (sub.id, state.usable_guards());
        *e = self.subquery_value(input, (**sub).clone(), Scalar::conjunction(guards.clone()), state)?;
        state.values.insert(id, (e.clone(), guards));
        Ok(())
    }

    fn hoist_from_children(&mut self, input: &mut Rel, e: &mut Scalar, state: &mut Hoisting) -> Result<()> {
        let deciding = Some(matches!(e, Scalar::Or(_)));
        match e {
            Scalar::Case { whens, otherwise, .. } => {
                for (condition, result) in whens {
                    self.hoist_from(input, condition, state)?;
                    let condition = state.detached(condition);
                    let is_true = |negated| Scalar::IsBool {
                        arg: Box::new(condition.clone()),
                        value: Some(true),
                        negated,
                    };
                    state.guards.push(is_true(false));
                    self.hoist_from(input, result, state)?;
                    state.guards.pop();
                    state.guards.push(is_true(true));
                }
                self.hoist_from(input, otherwise, state)
            }
            Scalar::Coalesce { args, .. } => args.iter_mut().try_for_each(|arg| {
                self.hoist_from(input, arg, state)?;
                state.guards.push(Scalar::is_absent(state.detached(arg), false));
                Ok(())
            }),
            Scalar::And(args) | Scalar::Or(args) => args.iter_mut().try_for_each(|arg| {
                self.hoist_from(input, arg, state)?;
                state.guards.push(Scalar::IsBool {
                    arg: Box::new(state.detached(arg)),
                    value: deciding,
                    negated: true,
                });
                Ok(())
            }),
            Scalar::Let { value, body } => {
                self.hoist_from(input, value, state)?;
                state.operands.push(state.detached(value));
                self.hoist_from(input, body, state)?;
                state.operands.pop();
                Ok(())
            }
            _ => {
                let mut result = Ok(());
                e.for_each_child_mut(&mut |child| {
                    if result.is_ok() {
                        result = self.hoist_from(input, child, state);
                    }
                });
                result
            }
        }
    }

    /// Computes a subquery as a slot, by a join, or else for each row of the input that passes the guard.
    fn subquery_value(
        &mut self,
        input: &mut Rel,
        sub: Subquery,
        guard: Option<Scalar>,
        state: &Hoisting,
    ) -> Result<Scalar> {
        let Subquery { kind, mut rel, ty, .. } = sub;

        // Several values at once do not fit a slot.
        let is_row = matches!(&kind, SubqueryKind::Quantified { right, .. }
            if right.len() != 1 || right[0].ty().id.array().is_none());
        if !is_correlated(&mut rel) {
            if !state.needs_slots && self.must_wait(&mut rel, input, state) {
                let rel = self.deferred(rel, &kind)?;
                return self.for_each_row(input, kind, rel, ty, guard);
            }
            if !is_row {
                return self.slot(kind, rel, ty);
            }
        }

        // A copy of it may stand elsewhere in the tree. Its own subqueries are taken out once, for both ways to compute it.
        if matches!(kind, SubqueryKind::Scalar) {
            self.renumber(&mut rel);
            rel = self.deferring(rel, Self::unnest)?;
        }

        let outer = Outer { rel: input, conditions: &state.conditions, is_guarded: !state.guards.is_empty() };
        let Some(grouped) = self.by_groups(outer, &kind, &rel)? else {
            return self.for_each_row(input, kind, rel, ty, guard);
        };
        let failed = grouped.failed.clone();
        let value = grouped.join_to(input);
        let Some(failed) = failed else { return Ok(value) };

        // A row that asks for a group which has failed runs the subquery itself, and so raises the error.
        let guard = Scalar::conjunction([failed.clone()].into_iter().chain(guard).collect());
        let own = self.for_each_row(input, kind, rel, ty, guard)?;
        Ok(Scalar::Case { whens: vec![(failed, own)], otherwise: Box::new(value), ty })
    }

    /// Whether somebody could notice that an uncorrelated subquery has run as a slot, although no row needs its value.
    fn must_wait(&mut self, rel: &mut Rel, input: &Rel, state: &Hoisting) -> bool {
        let has_one_row =
            input.columns.is_empty() && matches!(&input.kind, RelKind::Values(rows) if rows.len() == 1);
        if !state.guards.is_empty() {
            // A recursive routine would never end.
            return self.changes_settings || tree_has_calls(rel) || self.acts(rel);
        }
        (self.is_deferred || !has_one_row && !state.are_conditions)
            && (self.changes_settings || self.acts(rel))
    }

    /// Plans a subquery as a common table expression, which its first reader computes once, and returns a scan of that.
    fn deferred(&mut self, rel: Rel, kind: &SubqueryKind) -> Result<Rel> {
        let columns = rel.columns.clone();
        let mut rel = if matches!(kind, SubqueryKind::Exists) { rel.first_row() } else { rel };
        self.renumber(&mut rel);

        let planned = self.deferring(rel, Self::run)?;
        Ok(self.held("subquery", planned, columns))
    }

    /// Applies rules to a subquery that may never run, so that none of its own subqueries has an effect before it does.
    pub(super) fn deferring(&mut self, rel: Rel, rules: fn(&mut Self, Rel) -> Result<Rel>) -> Result<Rel> {
        let was_deferred = std::mem::replace(&mut self.is_deferred, true);
        let result = rules(self, rel);
        self.is_deferred = was_deferred;
        result
    }

    /// Computes a subquery for each row of the input that passes the guard.
    fn for_each_row(
        &mut self,
        input: &mut Rel,
        kind: SubqueryKind,
        rel: Rel,
        ty: datum::SqlType,
        guard: Option<Scalar>,
    ) -> Result<Scalar> {
        let subplan = self.deferring(rel, Self::unnest)?;
        let column = Column { id: self.binder.fresh(), name: "subquery".into(), ty, source: None };
        let mut value = Scalar::column(column.id, ty);
        let kind = match kind {
            SubqueryKind::Scalar => ApplyKind::Scalar,
            SubqueryKind::Exists => ApplyKind::Exists,
            SubqueryKind::Array => ApplyKind::Array,
            SubqueryKind::Quantified { all, negated, tests, left, right } => {
                if negated {
                    value = Scalar::Not(Box::new(value));
                }
                ApplyKind::Quantified { all, test: row_test(&tests, left, right) }
            }
        };

        let columns = input.columns.iter().cloned().chain([column]).collect();
        let apply = Apply { input: std::mem::replace(input, Rel::one_row()), subplan, kind, guard };
        *input = Rel::new(RelKind::Apply(Box::new(apply)), columns);
        Ok(value)
    }

    /// An uncorrelated subquery: a slot, planned on its own.
    fn slot(&mut self, kind: SubqueryKind, rel: Rel, ty: datum::SqlType) -> Result<Scalar> {
        let slot_kind = match kind {
            SubqueryKind::Scalar => SlotKind::Scalar,
            SubqueryKind::Exists => SlotKind::Exists,
            SubqueryKind::Array => SlotKind::Array,
            SubqueryKind::Quantified { all, negated, tests, left, right } => {
                let ([test], [l], [r]) = (tests.as_slice(), left.as_slice(), right.as_slice()) else {
                    return Err(PlanError::internal("a slot for several values"));
                };
                let Some(array) = r.ty().id.array() else {
                    return Err(PlanError::internal("a slot for values that no array holds"));
                };
                let column =
                    Column { id: self.binder.fresh(), name: "value".into(), ty: r.ty(), source: None };
                let rel =
                    Rel::new(RelKind::Project { input: Box::new(rel), exprs: vec![r.clone()] }, vec![column]);
                let rel = self.run(rel)?;
                self.slots.push(Slot { kind: SlotKind::Array, rel, ty: array.plain() });
                let slot = Scalar::Slot { index: self.slots.len() - 1, ty: array.plain() };
                let value = Scalar::Quantified {
                    operator: test,
                    all,
                    arg: Box::new(l.clone()),
                    array: Box::new(slot),
                };
                return Ok(if negated { Scalar::Not(Box::new(value)) } else { value });
            }
        };
        let rel =
            self.run_for(rel, if slot_kind == SlotKind::Exists { Wanted::Rows(1.0) } else { Wanted::All })?;
        self.slots.push(Slot { kind: slot_kind, rel, ty });
        Ok(Scalar::Slot { index: self.slots.len() - 1, ty })
    }
}
