//! Turns a subquery that is correlated by equalities into a left join with the subquery's rows, grouped by their keys.
//!
//! The join computes groups that no row asks for, whose errors must not show. So a row that would raise one is left out of its
//! aggregates and marks its group as failed.

use super::conditions::{fails_by_row, stopping_at_null};
use super::copies::substitute;
use super::estimate::cost;
use super::joins::is_repeatable;
use super::split_or::cannot_fail;
use super::unnest_subqueries::{join, pull_up, strip_for_exists};
use super::{
    Rules, fold, for_each_rel_mut, for_each_scalar_mut, free_columns, ids, is_volatile, tree_calls_volatile,
    used_by, wrap,
};
use crate::error::Result;
use crate::eval::FAILS;
use crate::plan::*;
use crate::scalar::{Scalar, SubqueryKind};
use crate::view::TableRef;
use datum::{Datum, TypeId};
use std::collections::{HashMap, HashSet};

/// So many outer rows look their groups up one by one in a table of unknown size.
const SUBPLAN_ROWS_MAX: f64 = 200.0;
/// In a known one too, if they are so few beside its rows. They then conflict with the writers of only those groups.
const SUBPLAN_SHARE_MAX: f64 = 0.05;

/// The rows for which a subquery is computed.
#[derive(Clone, Copy)]
pub struct Outer<'a> {
    pub rel: &'a Rel,
    /// Conditions that will be pushed into `rel`.
    pub conditions: &'a [Scalar],
    /// The subquery would not be reached for some of the rows, so nothing that may fail can be computed for all.
    pub is_guarded: bool,
}

/// A subquery as the right side of a left join.
pub struct Grouped {
    right: Rel,
    conditions: Vec<Scalar>,
    /// The subquery's value over the joined rows.
    value: Scalar,
    /// True for the joined rows whose group has failed, and so has no value. `None`: no group can fail.
    pub failed: Option<Scalar>,
}

impl Grouped {
    /// Returns the subquery's value.
    pub fn join_to(self, input: &mut Rel) -> Scalar {
        let left = std::mem::replace(input, Rel::one_row());
        *input = join(left, self.right, JoinKind::Left, self.conditions, false);
        self.value
    }
}

impl Rules<'_, '_> {
    /// `None`: the subquery has to run for each row, or that is cheaper.
    pub(super) fn by_groups(
        &mut self,
        outer: Outer<'_>,
        kind: &SubqueryKind,
        rel: &Rel,
    ) -> Result<Option<Grouped>> {
        // A join exposes the subquery's columns, and a copy of it may have been joined before.
        let mut rel = rel.clone();
        self.renumber(&mut rel);
        match kind {
            SubqueryKind::Scalar => self.scalar_aggregate(outer, &rel),
            SubqueryKind::Exists => self.exists(outer, strip_for_exists(rel)),
            _ => Ok(None),
        }
    }

    /// A subquery within the WHERE of `inner` that names only the rows of `input` is joined to those. That leaves plain
    /// conditions in `inner`, with which it can become a join itself.
    pub(super) fn lift_subqueries(
        &mut self,
        input: &mut Rel,
        conditions: &[Scalar],
        inner: &mut Rel,
    ) -> Result<()> {
        let predicate = match &mut inner.kind {
            RelKind::Project { input: below, .. } => return self.lift_subqueries(input, conditions, below),
            RelKind::Filter { predicate, .. } => predicate,
            _ => return Ok(()),
        };
        let mut result = Ok(());
        predicate.transform(&mut |part| {
            let Scalar::Subquery(sub) = part else { return };
            let named = free_columns(&sub.rel);
            if named.is_empty() || !named.is_subset(&ids(input)) {
                return;
            }
            // The join computes it for keys that no row of `inner` asks for.
            if may_fail(&strip_for_exists(sub.rel.clone())) {
                return;
            }
            match self.by_groups(Outer { rel: input, conditions, is_guarded: true }, &sub.kind, &sub.rel) {
                Ok(Some(grouped)) if grouped.failed.is_none() => *part = grouped.join_to(input),
                Ok(_) => {}
                Err(error) => result = Err(error),
            }
        });
        result
    }

    /// `(SELECT f(agg(x)) FROM t WHERE t.k = outer.k)`. Without a group the aggregates have the value that they have for no
    /// rows: 0 for a count, NULL for the others.
    fn scalar_aggregate(&mut self, outer: Outer<'_>, rel: &Rel) -> Result<Option<Grouped>> {
        let RelKind::Project { input: below, exprs } = &rel.kind else { return Ok(None) };
        let RelKind::Aggregate(a) = &below.kind else { return Ok(None) };
        let registered = |c: &AggregateCall| matches!(c.function, AggregateFunction::Registered(_));
        let arguments = || a.calls.iter().flat_map(AggregateCall::scalars);
        let outer_ids = ids(outer.rel);
        if !a.groups.is_empty()
            || a.sets.is_some()
            || !a.calls.iter().all(registered)
            || exprs.iter().chain(arguments()).any(is_volatile)
            || arguments().any(|e| !used_by(e).is_disjoint(&outer_ids))
            || tree_calls_volatile(&mut a.input.clone())
        {
            return Ok(None);
        }
        let source = self.unnest(a.input.clone())?;
        let Some(mut grouped) = self.join_groups(outer, source, &a.calls, &below.columns) else {
            return Ok(None);
        };

        let counts = |c: &AggregateCall| matches!(c.function, AggregateFunction::Registered(f) if matches!(f.name, "count" | "regr_count"));
        let zeros: HashSet<usize> =
            below.columns.iter().zip(&a.calls).filter(|(_, c)| counts(c)).map(|(c, _)| c.id).collect();
        grouped.value = exprs.first().cloned().unwrap_or(Scalar::bool(true));
        grouped.value.transform(&mut |s| {
            if let Scalar::Column { index, ty } = s
                && zeros.contains(index)
            {
                let (zero, ty) = (Scalar::constant(Datum::Int8(0), TypeId::INT8), *ty);
                *s = Scalar::Coalesce { args: vec![Scalar::column(*index, ty), zero], ty };
            }
        });
        Ok(Some(grouped))
    }

    /// EXISTS is true where the join has found a key. It would stop at its first row, so the join must not fail on others.
    fn exists(&mut self, outer: Outer<'_>, mut source: Rel) -> Result<Option<Grouped>> {
        // Only a folded pattern of LIKE shows that it cannot fail.
        for_each_scalar_mut(&mut source, &mut fold);
        if may_fail(&source) || !is_repeatable(&source) {
            return Ok(None);
        }
        let source = self.unnest(source)?;
        Ok(self.join_groups(outer, source, &[], &[]))
    }

    /// The value is whether the join has found a group. `results` are the columns of the calls.
    fn join_groups(
        &mut self,
        outer: Outer<'_>,
        source: Rel,
        calls: &[AggregateCall],
        results: &[Column],
    ) -> Option<Grouped> {
        let (source, pulled) = pull_up(source, &ids(outer.rel));
        let mut groups: Vec<Column> = Vec::new();
        for condition in &pulled {
            let key = key_of(condition, &source).filter(|_| !outer.is_guarded || cannot_fail(condition))?;
            if !groups.iter().any(|group| group.id == key.id) {
                groups.push(key.clone());
            }
        }
        let first = groups.first()?.clone();
        if !free_columns(&source).is_empty() {
            return None;
        }
        let indexed = groups.iter().find_map(|group| indexed_by(&source, group.id)).cloned();

        let keys = groups.iter().map(|group| Scalar::column(group.id, group.ty)).collect();
        let grouped = AggregateRel {
            input: source,
            groups: keys,
            sets: None,
            calls: calls.to_vec(),
            presorted: Vec::new(),
        };
        let columns = groups.into_iter().chain(results.iter().cloned()).collect();
        let mut right = Rel::new(RelKind::Aggregate(Box::new(grouped)), columns);
        if indexed.is_some_and(|table| self.prefers_subplan(outer, &right, &table)) {
            return None;
        }

        let mut failed = None;
        if let RelKind::Aggregate(aggregate) = &mut right.kind
            && (raises_by_row(&mut aggregate.input)
                || calls.iter().flat_map(AggregateCall::scalars).any(fails_by_row))
        {
            let conditions = take_failing(aggregate)?;
            mark_failures(aggregate, conditions)?;
            let column = Column {
                id: self.binder.fresh(),
                name: "failed".into(),
                ty: TypeId::BOOL.plain(),
                source: None,
            };
            failed = Some(Scalar::IsBool {
                arg: Box::new(Scalar::column(column.id, column.ty)),
                value: Some(true),
                negated: false,
            });
            right.columns.push(column);
        }

        let value = Scalar::is_absent(Scalar::column(first.id, first.ty), true);
        Some(Grouped { right, conditions: pulled, value, failed })
    }

    /// Whether the outer rows had better look their groups up in a table one by one.
    fn prefers_subplan(&mut self, outer: Outer<'_>, grouped: &Rel, table: &TableRef) -> bool {
        // Earlier subqueries have added columns, but no rows.
        let mut rel = outer.rel;
        loop {
            rel = match &rel.kind {
                RelKind::Join(j)
                    if j.kind == JoinKind::Left && matches!(j.right.kind, RelKind::Aggregate(_)) =>
                {
                    &j.left
                }
                RelKind::Apply(apply) if !matches!(apply.kind, ApplyKind::Lateral { .. }) => &apply.input,
                _ => break,
            };
        }
        let rows = self.estimate(rel.clone(), outer.conditions.to_vec());
        let facts = self.facts(table);
        if rows.is_single || facts.statistics.is_none() {
            return rows.rows <= SUBPLAN_ROWS_MAX;
        }

        // A subplan does not meet the errors of groups that nobody asks for.
        if rows.rows <= SUBPLAN_ROWS_MAX && may_fail(grouped) {
            return true;
        }

        // Rows that can be read twice ask for their groups in batches (`reduce_groups`).
        let is_batched = is_repeatable(rel) && !matches!(outer.rel.kind, RelKind::Apply(_));
        let are_few = rows.rows <= SUBPLAN_ROWS_MAX.min(facts.rows * SUBPLAN_SHARE_MAX);
        !is_batched && (are_few || cost::subplans_are_cheaper(rows.rows, facts.rows))
    }
}

/// Whether an expression of a tree may raise an error for some row.
fn may_fail(rel: &Rel) -> bool {
    let mut found = false;
    for_each_scalar_mut(&mut rel.clone(), &mut |scalar| {
        fold(scalar);
        found |= !cannot_fail(scalar);
    });
    found
}

/// Whether a tree may raise an error that depends on which of its rows are asked for.
fn raises_by_row(rel: &mut Rel) -> bool {
    let mut found = false;
    for_each_scalar_mut(rel, &mut |scalar| found |= fails_by_row(scalar));
    // Such a subplan may yield more than one row.
    for_each_rel_mut(rel, &mut |rel| {
        found |= matches!(&rel.kind, RelKind::Apply(apply) if matches!(apply.kind, ApplyKind::Scalar));
    });
    found
}

/// Takes all that can fail out of an aggregate's input: projections go into its calls, and conditions are returned.
/// `None`: some of it lies below other operators or is the key of a join, or there is no call that could take it.
fn take_failing(aggregate: &mut AggregateRel) -> Option<Vec<Scalar>> {
    if aggregate.calls.is_empty() {
        return None;
    }

    let mut input = std::mem::replace(&mut aggregate.input, Rel::one_row());
    let mut conditions: Vec<Scalar> = Vec::new();
    while raises_by_row(&mut input) {
        input = match input.kind {
            RelKind::Filter { input: below, predicate } => {
                conditions.splice(..0, predicate.conjuncts());
                *below
            }
            RelKind::Project { input: below, exprs } => {
                let computed: HashMap<usize, &Scalar> =
                    input.columns.iter().map(|c| c.id).zip(&exprs).collect();
                let of_calls = aggregate.calls.iter_mut().flat_map(AggregateCall::scalars_mut);
                let mut readers = of_calls.chain(&mut aggregate.groups).chain(&mut conditions);
                readers.all(|reader| substitute(reader, &computed)).then_some(*below)?
            }
            _ => return None,
        };
    }

    let (failing, safe): (Vec<_>, Vec<_>) = conditions.into_iter().partition(fails_by_row);
    if failing.iter().any(|condition| is_key_of_join(condition, &input)) {
        return None;
    }
    aggregate.input = wrap(input, safe);
    (!aggregate.groups.iter().any(fails_by_row)).then_some(failing)
}

/// Whether a condition is an equality over both sides of a join in the tree. Without it, that join may pair all rows with all.
fn is_key_of_join(condition: &Scalar, rel: &Rel) -> bool {
    let names = |side: &Rel| !used_by(condition).is_disjoint(&ids(side));
    matches!(condition, Scalar::Operator { operator, .. } if operator.name == "=")
        && (matches!(&rel.kind, RelKind::Join(join) if names(&join.left) && names(&join.right))
            || rel.inputs().into_iter().any(|input| is_key_of_join(condition, input)))
}

/// Lets each call take only the rows that pass the conditions and raise no error. A further call says whether a row would have.
fn mark_failures(aggregate: &mut AggregateRel, conditions: Vec<Scalar>) -> Option<()> {
    let ty = TypeId::BOOL.plain();
    let case = |when: Scalar, then: Scalar, otherwise: Scalar| Scalar::Case {
        whens: vec![(when, then)],
        otherwise: Box::new(otherwise),
        ty,
    };

    let mut failures = Vec::new();
    for call in &mut aggregate.calls {
        let passes = Scalar::conjunction(conditions.iter().cloned().chain(call.filter.take()).collect());
        let passes = passes.map_or(Scalar::bool(true), |passes| stopping_at_null(&passes));
        let arguments = Scalar::Row(call.scalars().cloned().collect());
        let tried = case(
            passes.clone(),
            Scalar::IsNull { arg: Box::new(arguments), negated: false },
            Scalar::bool(false),
        );
        let fails = Scalar::Call { function: &FAILS, args: vec![tried], spread: false, ty };
        call.filter = Some(case(fails.clone(), Scalar::bool(false), passes));
        failures.push(fails);
    }

    let function = AggregateFunction::Registered(datum::aggregates::by_name("bool_or").first()?);
    let args = vec![Scalar::Or(failures)];
    aggregate.calls.push(AggregateCall {
        function,
        args,
        distinct: false,
        filter: None,
        order_by: Vec::new(),
        ty,
    });
    Some(())
}

/// The column of `source` that a condition sets equal to a value from elsewhere.
fn key_of<'r>(condition: &Scalar, source: &'r Rel) -> Option<&'r Column> {
    let Scalar::Operator { operator, args, .. } = condition else { return None };
    let ("=", [a, b]) = (operator.name, &args[..]) else { return None };
    let own = ids(source);
    let (key, _) = [(a, b), (b, a)].into_iter().find(|(_, value)| used_by(value).is_disjoint(&own))?;
    let id = super::joins::plain_column(key)?;
    source.columns.iter().find(|column| column.id == id)
}

/// The table in a tree that has an index which begins with this column.
fn indexed_by(rel: &Rel, id: usize) -> Option<&TableRef> {
    if let RelKind::Scan(s) = &rel.kind
        && let Some(at) = s.fetch_ids.iter().position(|f| *f == id)
    {
        let first = |i: &catalog::IndexDescriptor| i.columns.first().map(|k| k.column_id);
        let mut usable = s.table.descriptor.all_indexes().filter(|i| i.is_public() && i.is_total());
        return usable.any(|i| first(i) == Some(s.fetch[at])).then_some(&s.table);
    }
    rel.inputs().into_iter().find_map(|input| indexed_by(input, id))
}
