//! Takes subqueries out of expressions: EXISTS and IN become semi and anti joins, what is not correlated a slot evaluated
//! once, an aggregate correlated by equality a join with a grouped subquery, and the rest an `Apply`.

use super::choose_index::LOOKUP_ROWS_MAX;
use super::hoist_subqueries::{Hoisting, row_test};
use super::push_down_filter::push_down;
use super::{Rules, free_columns, ids, is_volatile, node_scalars_mut, used_by};
use crate::bind::resolve::can_coerce;
use crate::error::{PlanError, Result};
use crate::plan::*;
use crate::scalar::{Scalar, Subquery, SubqueryKind};
use datum::{CastContext, Datum, TypeId};
use std::collections::HashSet;

fn join(left: Rel, right: Rel, kind: JoinKind, condition: Vec<Scalar>, null_aware: bool) -> Rel {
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
fn pull_up(rel: Rel, outer: &HashSet<usize>) -> (Rel, Vec<Scalar>) {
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
fn strip_for_exists(rel: Rel) -> Rel {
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

impl Rules<'_, '_> {
    /// Takes the subqueries out of a whole tree.
    pub fn unnest(&mut self, mut rel: Rel) -> Result<Rel> {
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
            let mut input = *input;
            let columns: Vec<Column> = input.columns.clone();
            let mut rest = Vec::new();
            for p in predicate.conjuncts() {
                match self.as_join(input, p)? {
                    (i, None) => input = i,
                    (i, Some(p)) => {
                        input = i;
                        rest.push(p);
                    }
                }
            }
            input = self.hoist(input, &mut rest, Hoisting::default())?;
            let out = filter(input, rest);
            if out.columns.len() == columns.len() {
                return Ok(out);
            }
            let exprs = columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
            return Ok(Rel::new(RelKind::Project { input: Box::new(out), exprs }, columns));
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
        let input = self.hoist(input, node_scalars_mut(&mut rel), Hoisting::default())?;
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
        let Subquery { id, kind, rel, ty } = *sub;
        let outer = ids(&input);
        match kind {
            SubqueryKind::Exists if !free_columns(&rel).is_empty() => {
                let original = rel.clone();
                let rel = self.unnest(strip_for_exists(rel))?;
                let (right, condition) = pull_up(rel, &outer);
                let join_kind = if negated { JoinKind::Anti } else { JoinKind::Semi };
                if free_columns(&right).is_disjoint(&outer) {
                    return Ok((join(input, right, join_kind, condition, false), None));
                }
                let sub = Scalar::Subquery(Box::new(Subquery {
                    id,
                    kind: SubqueryKind::Exists,
                    rel: original,
                    ty,
                }));
                Ok((input, Some(if negated { Scalar::Not(Box::new(sub)) } else { sub })))
            }
            SubqueryKind::Quantified { all: false, negated: n, tests, left, right }
                if !left.iter().any(|l| l.any(&mut |s| matches!(s, Scalar::Subquery(_)))) =>
            {
                let equal = tests.iter().all(|t| t.name == "=");
                let correlated = !free_columns(&rel).is_disjoint(&outer);
                if !n || (equal && tests.len() == 1 && !correlated) {
                    let original = rel.clone();
                    let inner = self.unnest(rel)?;
                    let (inner, mut condition) = pull_up(inner, &outer);
                    if free_columns(&inner).is_disjoint(&outer) {
                        condition.extend(row_test(&tests, left, right).conjuncts());
                        let join_kind = if n { JoinKind::Anti } else { JoinKind::Semi };
                        return Ok((join(input, inner, join_kind, condition, n), None));
                    }
                    let kind = SubqueryKind::Quantified { all: false, negated: n, tests, left, right };
                    return Ok((
                        input,
                        Some(Scalar::Subquery(Box::new(Subquery { id, kind, rel: original, ty }))),
                    ));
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

    /// `(SELECT f(agg(x)) FROM t WHERE t.k = outer.k)` as a left join with `t` grouped by `k`. Without a group the aggregates
    /// have the value that they have for no rows: 0 for a count, NULL for the others.
    pub(super) fn scalar_aggregate(&mut self, input: &Rel, rel: &Rel) -> Result<Option<(Rel, Scalar)>> {
        let RelKind::Project { input: below, exprs } = &rel.kind else { return Ok(None) };
        let RelKind::Aggregate(a) = &below.kind else { return Ok(None) };
        let counts = |c: &AggregateCall| match c.function {
            AggregateFunction::Registered(f) => matches!(f.name, "count" | "regr_count"),
            AggregateFunction::Grouping(_) => false,
        };
        let registered = |c: &AggregateCall| matches!(c.function, AggregateFunction::Registered(_));
        if !a.groups.is_empty()
            || a.sets.is_some()
            || !a.calls.iter().all(registered)
            || exprs.iter().chain(a.calls.iter().flat_map(AggregateCall::scalars)).any(is_volatile)
            || super::tree_calls_volatile(&mut a.input.clone())
        {
            return Ok(None);
        }
        let outer = ids(input);
        let source = self.unnest(a.input.clone())?;
        let (source, pulled) = pull_up(source, &outer);
        let own = ids(&source);
        let mut groups: Vec<Column> = Vec::new();
        for p in &pulled {
            // key = expression over the outer row alone
            let Scalar::Operator { operator, args, .. } = p else { return Ok(None) };
            let key = args.iter().find_map(|x| match x {
                Scalar::Column { index, .. } if own.contains(index) => {
                    source.columns.iter().find(|c| c.id == *index)
                }
                _ => None,
            });
            let Some(key) = key else { return Ok(None) };
            let one_key = used_by(p).iter().filter(|c| own.contains(c)).count() == 1;
            if operator.name != "=" || !one_key {
                return Ok(None);
            }
            if !groups.iter().any(|g| g.id == key.id) {
                groups.push(key.clone());
            }
        }
        // Few outer rows look their groups up by an index.
        if groups.iter().any(|g| leads_index(&source, g.id)) {
            let outer_rows = self.order_joins(push_down(input.clone(), vec![])).rows;
            if outer_rows <= LOOKUP_ROWS_MAX {
                return Ok(None);
            }
        }
        let mut inside = a
            .calls
            .iter()
            .flat_map(|c| c.args.iter().chain(&c.filter).chain(c.order_by.iter().map(|k| &k.expr)));
        let uses_outer = inside.any(|e| !used_by(e).is_disjoint(&outer));
        if pulled.is_empty() || uses_outer || !free_columns(&source).is_empty() {
            return Ok(None);
        }
        let mut columns = groups.clone();
        columns.extend(below.columns.iter().cloned());
        let keys = groups.iter().map(|g| Scalar::column(g.id, g.ty)).collect();
        let grouped = AggregateRel { input: source, groups: keys, sets: None, calls: a.calls.clone() };
        let right = Rel::new(RelKind::Aggregate(Box::new(grouped)), columns);
        let mut value = exprs.first().cloned().unwrap_or(Scalar::bool(true));
        let zeros: HashSet<usize> =
            below.columns.iter().zip(&a.calls).filter(|(_, c)| counts(c)).map(|(c, _)| c.id).collect();
        value.transform(&mut |s| {
            if let Scalar::Column { index, ty } = s
                && zeros.contains(index)
            {
                let zero = Scalar::constant(Datum::Int8(0), TypeId::INT8);
                let ty = *ty;
                *s = Scalar::Coalesce { args: vec![Scalar::column(*index, ty), zero], ty };
            }
        });
        Ok(Some((join(input.clone(), right, JoinKind::Left, pulled, false), value)))
    }
    /// Expressions outside any tree (RETURNING, ON CONFLICT): slots only.
    pub fn only_slots(&mut self, exprs: Vec<&mut Scalar>) -> Result<()> {
        if !self.hoist(Rel::one_row(), exprs, Hoisting::default())?.columns.is_empty() {
            return Err(PlanError::not_supported("a correlated subquery in RETURNING or ON CONFLICT"));
        }
        Ok(())
    }
}

/// Whether a scan in the tree has an index that begins with this column.
fn leads_index(rel: &Rel, id: usize) -> bool {
    if let RelKind::Scan(s) = &rel.kind
        && let Some(at) = s.fetch_ids.iter().position(|f| *f == id)
    {
        let first = |i: &catalog::IndexDescriptor| i.columns.first().map(|k| k.column_id);
        let mut usable = s.table.descriptor.all_indexes().filter(|i| i.is_public());
        return usable.any(|i| first(i) == Some(s.fetch[at]));
    }
    rel.inputs().into_iter().any(|i| leads_index(i, id))
}

/// Whether values of both types may be brought to one of them without a written cast.
pub fn common_side(a: TypeId, b: TypeId) -> Option<TypeId> {
    if a == b || can_coerce(b, a, CastContext::Implicit) {
        return Some(a);
    }
    can_coerce(a, b, CastContext::Implicit).then_some(b)
}
