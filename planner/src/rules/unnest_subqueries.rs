//! Takes subqueries out of expressions: EXISTS and IN become semi and anti joins, what is not correlated a slot evaluated
//! once, an aggregate correlated by equality a join with a grouped subquery, and the rest an `Apply`.

use super::effects::tree_acts;
use super::hoist_subqueries::{Hoisting, row_test};
use super::{Rules, free_columns, ids, node_scalars_mut, tree_calls_volatile, used_by};
use crate::bind::resolve::can_coerce;
use crate::error::{PlanError, Result};
use crate::plan::*;
use crate::scalar::{Scalar, Subquery, SubqueryKind};
use datum::{CastContext, TypeId};
use std::collections::HashSet;

pub(super) fn join(left: Rel, right: Rel, kind: JoinKind, condition: Vec<Scalar>, null_aware: bool) -> Rel {
    let columns: Vec<Column> = match kind {
        JoinKind::Semi | JoinKind::Anti => left.columns.clone(),
        _ => left.columns.iter().chain(&right.columns).cloned().collect(),
    };
    let output = (0..columns.len()).collect();
    let residual = Scalar::conjunction(condition);
    let strategy = JoinStrategy::Nested;
    let join = Join { kind, left, right, on: vec![], residual, strategy, output, null_aware };
    Rel::new(RelKind::Join(Box::new(join)), columns)
}
fn filter(rel: Rel, predicates: Vec<Scalar>) -> Rel {
    match Scalar::conjunction(predicates) {
        None => rel,
        Some(predicate) => {
            let columns = rel.columns.clone();
            Rel::new(RelKind::Filter { input: Box::new(rel), predicate }, columns)
        }
    }
}

/// Takes the correlated conditions out of a tree's filters, and makes the columns they name come out of it. What is left
/// may still be correlated: the caller looks.
pub(super) fn pull_up(rel: Rel, outer: &HashSet<usize>) -> (Rel, Vec<Scalar>) {
    let columns = rel.columns.clone();
    match rel.kind {
        RelKind::Filter { input, predicate } => {
            let (input, mut pulled) = pull_up(*input, outer);
            let (mine, rest): (Vec<_>, Vec<_>) = predicate.conjuncts().into_iter().partition(|p| {
                !used_by(p).is_disjoint(outer) && !p.any(&mut |s| matches!(s, Scalar::Subquery(_)))
            });
            pulled.extend(mine);
            (filter(input, rest), pulled)
        }
        RelKind::Project { input, mut exprs } => {
            let (input, pulled) = pull_up(*input, outer);
            let mut columns = columns;
            for p in &pulled {
                for id in used_by(p) {
                    if let Some(c) = input.columns.iter().find(|c| c.id == id)
                        && !columns.iter().any(|c| c.id == id)
                    {
                        exprs.push(Scalar::column(c.id, c.ty));
                        columns.push(c.clone());
                    }
                }
            }
            (Rel::new(RelKind::Project { input: Box::new(input), exprs }, columns), pulled)
        }
        RelKind::Join(mut j) if j.kind == JoinKind::Inner => {
            let (left, mut pulled) = pull_up(j.left, outer);
            let (right, more) = pull_up(j.right, outer);
            pulled.extend(more);
            let conditions = j.residual.take().map_or(vec![], Scalar::conjuncts);
            let (mine, rest): (Vec<_>, Vec<_>) =
                conditions.into_iter().partition(|p| !used_by(p).is_disjoint(outer));
            pulled.extend(mine);
            (join(left, right, JoinKind::Inner, rest, false), pulled)
        }
        RelKind::Join(mut j) if matches!(j.kind, JoinKind::Semi | JoinKind::Anti | JoinKind::Left) => {
            let (left, pulled) = pull_up(j.left, outer);
            let columns: Vec<Column> = match j.kind {
                JoinKind::Left => left.columns.iter().chain(&j.right.columns).cloned().collect(),
                _ => left.columns.clone(),
            };
            j.output = (0..columns.len()).collect();
            j.left = left;
            (Rel::new(RelKind::Join(j), columns), pulled)
        }
        kind => (Rel::new(kind, columns), vec![]),
    }
}
/// What EXISTS does not look at.
pub(super) fn strip_for_exists(rel: Rel) -> Rel {
    match rel.kind {
        RelKind::Project { input, .. } | RelKind::Sort { input, .. } | RelKind::Distinct { input } => {
            strip_for_exists(*input)
        }
        RelKind::Limit { input, limit: Some(Scalar::Const { value, .. }), offset: None, .. }
            if value.as_i64().is_some_and(|n| n > 0) =>
        {
            strip_for_exists(*input)
        }
        _ => rel,
    }
}

/// Turns `a, b JOIN LATERAL (f(a)) l ON c` into `(a, LATERAL (f(a)) l) JOIN b ON c`, which reads `b` once and not for each row of `a`.
fn lateral_part_first(outer: &Join) -> Option<Rel> {
    let RelKind::Join(inner) = &outer.right.kind else { return None };
    if outer.kind != JoinKind::Inner || inner.kind != JoinKind::Inner {
        return None;
    }

    let left_ids = ids(&outer.left);
    let is_lateral = |side: &Rel| !free_columns(side).is_disjoint(&left_ids);
    let (lateral, mut other) = match (is_lateral(&inner.left), is_lateral(&inner.right)) {
        (true, false) => (inner.left.clone(), inner.right.clone()),
        (false, true) => (inner.right.clone(), inner.left.clone()),
        _ => return None,
    };
    if tree_calls_volatile(&mut other) {
        return None;
    }

    let conditions =
        inner.residual.iter().chain(&outer.residual).cloned().flat_map(Scalar::conjuncts).collect();
    let first = join(outer.left.clone(), lateral, JoinKind::Inner, Vec::new(), false);
    Some(join(first, other, JoinKind::Inner, conditions, false))
}

/// The subquery of a conjunct that is EXISTS or IN, or the negation.
fn tested_rows(conjunct: &mut Scalar) -> Option<&mut Rel> {
    match conjunct {
        Scalar::Not(inner) => tested_rows(inner),
        Scalar::Subquery(sub)
            if matches!(sub.kind, SubqueryKind::Exists | SubqueryKind::Quantified { .. }) =>
        {
            Some(&mut sub.rel)
        }
        _ => None,
    }
}

impl Rules<'_, '_> {
    /// Takes the subqueries out of a whole tree.
    pub fn unnest(&mut self, mut rel: Rel) -> Result<Rel> {
        if let RelKind::Limit { input, limit: Some(limit), .. } = &mut rel.kind {
            match limit.as_const().and_then(datum::Datum::as_i64) {
                Some(0) => self.unnest_deferred(input)?,
                _ => self.unnest_later_branches(input)?,
            }
        }
        for input in rel.inputs_mut() {
            let inner = std::mem::replace(input, Rel::one_row());
            *input = self.unnest(inner)?;
        }
        // a join whose right side names its left one
        if let RelKind::Join(j) = &rel.kind
            && matches!(j.kind, JoinKind::Inner | JoinKind::Left)
            && !free_columns(&j.right).is_disjoint(&ids(&j.left))
        {
            let columns = rel.columns.clone();
            if let Some(regrouped) = lateral_part_first(j) {
                return Ok(self.unnest(regrouped)?.project(columns, Vec::new()));
            }
            if let RelKind::Join(j) = rel.kind {
                let left = j.kind == JoinKind::Left;
                let (subplan, on) = match j.residual {
                    Some(on) if on.has_subquery() => (self.unnest(filter(j.right, vec![on]))?, None),
                    on => (j.right, on),
                };
                let apply =
                    Apply { input: j.left, subplan, kind: ApplyKind::Lateral { left, on }, guard: None };
                rel = Rel::new(RelKind::Apply(Box::new(apply)), columns);
            }
        }
        let has = |s: &Scalar| s.any(&mut |s| matches!(s, Scalar::Subquery(_)));
        if !node_scalars_mut(&mut rel).iter().any(|s| has(s)) {
            return Ok(rel);
        }
        // conditions of inner joins move above it: there they can become joins of their own
        if let RelKind::Join(j) = &mut rel.kind
            && j.kind == JoinKind::Inner
        {
            let predicates = j.residual.take().map_or(vec![], Scalar::conjuncts);
            rel = filter(rel, predicates);
        }
        if let RelKind::Filter { input, predicate } = rel.kind {
            return self.filter_over_subqueries(*input, predicate.conjuncts());
        }
        if let RelKind::Values(rows) = rel.kind {
            return self.values_over_subqueries(rows, rel.columns);
        }
        if matches!(rel.kind, RelKind::Join(_)) {
            return self.join_condition(rel);
        }
        if matches!(rel.kind, RelKind::Limit { .. } | RelKind::TableFunction { .. }) {
            return self.arguments_first(rel);
        }
        self.over_input(rel)
    }

    /// Takes the subqueries out of a tree that may never start, so that none of them has an effect before it does.
    fn unnest_deferred(&mut self, rel: &mut Rel) -> Result<()> {
        let own = std::mem::replace(rel, Rel::one_row());
        *rel = self.deferring(own, Self::unnest)?;
        Ok(())
    }

    /// Takes the input of a limit, which may have all its rows before the later branches of a UNION ALL start.
    fn unnest_later_branches(&mut self, rel: &mut Rel) -> Result<()> {
        match &mut rel.kind {
            RelKind::Project { input, .. } | RelKind::Filter { input, .. } => {
                self.unnest_later_branches(input)
            }
            RelKind::SetOp { op: SetOpKind::Union, all: true, left, right } => {
                self.unnest_later_branches(left)?;
                self.unnest_deferred(right)
            }
            _ => Ok(()),
        }
    }

    /// The rows of `input` that pass conditions with subqueries.
    fn filter_over_subqueries(&mut self, mut input: Rel, mut conditions: Vec<Scalar>) -> Result<Rel> {
        let columns = input.columns.clone();
        let waiting = self.take_waiting(&input, &mut conditions)?;
        let plain: Vec<Scalar> = conditions.iter().filter(|p| !p.has_subquery()).cloned().collect();

        let mut rest = Vec::new();
        for mut condition in conditions {
            if let Some(inner) = tested_rows(&mut condition) {
                self.lift_subqueries(&mut input, &plain, inner)?;
            }
            let (joined, left) = self.as_join(input, condition)?;
            input = joined;
            rest.extend(left);
        }
        input = self.hoist(input, &mut rest, Hoisting::beside(plain))?;
        input = filter(input, rest);

        for mut condition in waiting {
            input = self.hoist(input, [&mut condition], Hoisting::default())?;
            input = filter(input, vec![condition]);
        }
        Ok(if input.columns.len() == columns.len() { input } else { input.project(columns, Vec::new()) })
    }

    /// An operator whose expressions see no input row runs as a subplan of the one row that holds their subqueries' values.
    fn arguments_first(&mut self, mut rel: Rel) -> Result<Rel> {
        let input = self.hoist(Rel::one_row(), node_scalars_mut(&mut rel), Hoisting::default())?;
        if input.columns.is_empty() {
            return Ok(rel);
        }

        let columns = rel.columns.clone();
        let all = input.columns.iter().chain(&columns).cloned().collect();
        let apply =
            Apply { input, subplan: rel, kind: ApplyKind::Lateral { left: false, on: None }, guard: None };
        Ok(Rel::new(RelKind::Apply(Box::new(apply)), all).project(columns, vec![]))
    }

    /// An operator with one input gets the values of its subqueries as further columns of that input.
    fn over_input(&mut self, mut rel: Rel) -> Result<Rel> {
        let input = match &mut rel.inputs_mut()[..] {
            [input] => std::mem::replace(*input, Rel::one_row()),
            _ => return Err(PlanError::internal("a subquery in an operator without a single input")),
        };
        let (before, width) = (ids(&input), input.columns.len());
        let input = self.hoist_operator(input, &mut rel)?;
        let mut all = input.columns.clone();
        *rel.inputs_mut()[0] = input;

        // Operators that pass their input on would show the new columns.
        if all.len() == width
            || matches!(
                rel.kind,
                RelKind::Project { .. } | RelKind::Aggregate(_) | RelKind::ProjectSet { .. }
            )
        {
            return Ok(rel);
        }
        all.extend(rel.columns.iter().filter(|c| !before.contains(&c.id)).cloned());
        let columns = std::mem::replace(&mut rel.columns, all);
        Ok(rel.project(columns, vec![]))
    }

    /// Rows of VALUES with their subqueries taken out. What a correlated one yields differs from row to row: each row is
    /// then a projection of its own.
    fn values_over_subqueries(&mut self, rows: Vec<Vec<Scalar>>, columns: Vec<Column>) -> Result<Rel> {
        let mut out = Vec::with_capacity(rows.len());
        for mut row in rows {
            let below = self.hoist(Rel::one_row(), &mut row, Hoisting::default())?;
            out.push((below, row));
        }
        if out.iter().all(|(below, _)| below.columns.is_empty()) {
            let rows = out.into_iter().map(|(_, row)| row).collect();
            return Ok(Rel::new(RelKind::Values(rows), columns));
        }
        let mut all: Option<Rel> = None;
        for (input, exprs) in out {
            let own: Vec<Column> =
                columns.iter().map(|c| Column { id: self.binder.fresh(), ..c.clone() }).collect();
            let one = Rel::new(RelKind::Project { input: Box::new(input), exprs }, own);
            all = Some(match all {
                None => one,
                Some(left) => {
                    let (left, right) = (Box::new(left), Box::new(one));
                    let kind = RelKind::SetOp { op: SetOpKind::Union, all: true, left, right };
                    let made = columns.iter().map(|c| Column { id: self.binder.fresh(), ..c.clone() });
                    Rel::new(kind, made.collect())
                }
            });
        }
        let all = all.unwrap_or_else(Rel::one_row);
        let exprs = all.columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
        Ok(Rel::new(RelKind::Project { input: Box::new(all), exprs }, columns))
    }

    /// An outer join whose condition has subqueries: each is computed on the side whose columns it names. One that names both
    /// makes the right side a subplan of the left one.
    fn join_condition(&mut self, rel: Rel) -> Result<Rel> {
        let Rel { kind: RelKind::Join(mut j), columns, .. } = rel else { return Ok(rel) };
        let (left, right) = (ids(&j.left), ids(&j.right));
        let mut conditions = j.residual.take().map_or(vec![], Scalar::conjuncts);
        let mut named = HashSet::new();
        for c in &conditions {
            c.any(&mut |s| {
                if matches!(s, Scalar::Subquery(_)) {
                    super::used(s, &mut named);
                }
                false
            });
        }
        let out = if named.is_disjoint(&right) || named.is_disjoint(&left) {
            let (side, other) =
                if named.is_disjoint(&right) { (&mut j.left, right) } else { (&mut j.right, left) };
            let input = std::mem::replace(side, Rel::one_row());
            *side = self.hoist(input, &mut conditions, Hoisting::without(other))?;
            join(j.left, j.right, j.kind, conditions, j.null_aware)
        } else if j.kind == JoinKind::Left {
            let subplan = self.unnest(filter(j.right, conditions))?;
            let all = j.left.columns.iter().chain(&subplan.columns).cloned().collect();
            let kind = ApplyKind::Lateral { left: true, on: None };
            Rel::new(RelKind::Apply(Box::new(Apply { input: j.left, subplan, kind, guard: None })), all)
        } else {
            let what = "a subquery over both sides of a join in the condition of that FULL JOIN";
            return Err(PlanError::not_supported(what));
        };
        let exprs = columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
        Ok(Rel::new(RelKind::Project { input: Box::new(out), exprs }, columns))
    }

    /// A conjunct that is EXISTS or IN (or the negation) as a join of `input`; else the conjunct comes back.
    fn as_join(&mut self, input: Rel, p: Scalar) -> Result<(Rel, Option<Scalar>)> {
        let (sub, negated) = match p {
            Scalar::Subquery(s) => (s, false),
            Scalar::Not(inner) => match *inner {
                Scalar::Subquery(s) if matches!(s.kind, SubqueryKind::Exists) => (s, true),
                other => return Ok((input, Some(Scalar::Not(Box::new(other))))),
            },
            other => return Ok((input, Some(other))),
        };
        let Subquery { id, kind, mut rel, ty } = *sub;
        let outer = ids(&input);
        // A join would run a correlated subquery over all of its rows, and only once.
        let stays = !free_columns(&rel).is_empty() && tree_acts(&mut rel);
        match kind {
            SubqueryKind::Exists if !stays && !free_columns(&rel).is_empty() => {
                // It comes back unnested, or each level of nesting would double the work.
                let rel = self.unnest(strip_for_exists(rel))?;
                let (right, condition) = pull_up(rel.clone(), &outer);
                let join_kind = if negated { JoinKind::Anti } else { JoinKind::Semi };
                if free_columns(&right).is_disjoint(&outer) {
                    return Ok((join(input, right, join_kind, condition, false), None));
                }
                let sub = Scalar::Subquery(Box::new(Subquery { id, kind: SubqueryKind::Exists, rel, ty }));
                Ok((input, Some(if negated { Scalar::Not(Box::new(sub)) } else { sub })))
            }
            SubqueryKind::Quantified { all: false, negated: n, tests, left, right }
                if !stays && !left.iter().any(|l| l.any(&mut |s| matches!(s, Scalar::Subquery(_)))) =>
            {
                let equal = tests.iter().all(|t| t.name == "=");
                let correlated = !free_columns(&rel).is_disjoint(&outer);
                if !n || (equal && tests.len() == 1 && !correlated) {
                    let rel = self.unnest(rel)?;
                    let (inner, mut condition) = pull_up(rel.clone(), &outer);
                    if free_columns(&inner).is_disjoint(&outer) {
                        condition.extend(row_test(&tests, left, right).conjuncts());
                        let join_kind = if n { JoinKind::Anti } else { JoinKind::Semi };
                        return Ok((join(input, inner, join_kind, condition, n), None));
                    }
                    let kind = SubqueryKind::Quantified { all: false, negated: n, tests, left, right };
                    return Ok((input, Some(Scalar::Subquery(Box::new(Subquery { id, kind, rel, ty })))));
                }
                let kind = SubqueryKind::Quantified { all: false, negated: n, tests, left, right };
                Ok((input, Some(Scalar::Subquery(Box::new(Subquery { id, kind, rel, ty })))))
            }
            kind => {
                let sub = Scalar::Subquery(Box::new(Subquery { id, kind, rel, ty }));
                Ok((input, Some(if negated { Scalar::Not(Box::new(sub)) } else { sub })))
            }
        }
    }

    /// Expressions outside any tree (RETURNING, ON CONFLICT). The binder has left them only subqueries that fit a slot.
    pub fn only_slots(&mut self, exprs: Vec<&mut Scalar>) -> Result<()> {
        exprs.iter().for_each(|expr| self.binder.check_unfolded(expr));
        if !self.hoist(Rel::one_row(), exprs, Hoisting::for_slots())?.columns.is_empty() {
            return Err(PlanError::internal("a correlated subquery outside of a query"));
        }
        Ok(())
    }
}

/// Whether values of both types may be brought to one of them without a written cast.
pub fn common_side(a: TypeId, b: TypeId) -> Option<TypeId> {
    if a == b || can_coerce(b, a, CastContext::Implicit) {
        return Some(a);
    }
    can_coerce(a, b, CastContext::Implicit).then_some(b)
}
