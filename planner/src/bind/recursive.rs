//! Binds a common table expression that reads itself: `initial UNION [ALL] step`.

use super::query::set_at;
use super::resolve::{can_coerce, common_type};
use super::search_cycle::{check_names, passing_step};
use super::{Binder, CteEntry, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{CommonTable, SetExpr, SetOperator, With};
use crate::parse::references;
use crate::plan::{Column, Rel, RelKind};
use crate::rules::for_each_rel_mut;
use datum::{CastContext, SqlType, TypeId};
use std::collections::HashSet;

/// What it costs the budget to look for the names that one query reads.
const NAME_STEPS: usize = 16;

/// The queries of a WITH, each after those that it reads and with whether it reads itself.
pub(super) fn in_order(with: &With) -> Result<Vec<(&CommonTable, bool)>> {
    if !with.recursive {
        return Ok(with.ctes.iter().map(|cte| (cte, false)).collect());
    }

    let mut waiting: Vec<(&CommonTable, Vec<String>)> = Vec::new();
    for cte in &with.ctes {
        waiting.push((cte, references::of_query(&cte.query).into_iter().map(|named| named.name).collect()));
    }
    let mut unordered: HashSet<&str> = with.ctes.iter().map(|cte| cte.name.as_str()).collect();
    let mut ordered = Vec::new();
    while !waiting.is_empty() {
        datum::budget::spend(waiting.len() * NAME_STEPS)?;
        let is_ready = |(cte, read): &(&CommonTable, Vec<String>)| {
            read.iter().all(|name| *name == cte.name || !unordered.contains(name.as_str()))
        };
        let Some(next) = waiting.iter().position(is_ready) else {
            let what = "mutual recursion between WITH items is not implemented".to_owned();
            return error(PlanErrorKind::FeatureNotSupported(what), waiting[0].0.at);
        };
        let (cte, read) = waiting.remove(next);
        unordered.remove(cte.name.as_str());
        ordered.push((cte, read.contains(&cte.name)));
    }
    Ok(ordered)
}

/// The two terms of a recursive query, and whether they are joined by UNION ALL.
///
/// The recursive term must not do with its working table what could make rows out of none, and so never end.
fn terms(cte: &CommonTable) -> Result<(&SetExpr, &SetExpr, bool)> {
    let (name, query) = (&cte.name, &cte.query);
    let SetExpr::SetOp { op: SetOperator::Union, all, left, right, .. } = &query.body else {
        let fault = match query.body {
            SetExpr::Write(_) => "must not contain data-modifying statements",
            _ => "does not have the form non-recursive-term UNION [ALL] recursive-term",
        };
        return error(PlanErrorKind::InvalidRecursion(format!("recursive query \"{name}\" {fault}")), cte.at);
    };
    for (place, what) in [
        (query.order_by.first().map(|item| item.expr.location()), "ORDER BY"),
        (query.offset.as_ref().map(|offset| offset.location()), "OFFSET"),
        (query.limit.as_ref().map(|limit| limit.location()), "LIMIT"),
        (query.locks.first().map(|lock| lock.at), "FOR UPDATE/SHARE"),
    ] {
        if let Some(at) = place {
            return error(
                PlanErrorKind::FeatureNotSupported(format!("{what} in a recursive query is not implemented")),
                at,
            );
        }
    }

    let all_named = references::of_recursion(query.with.as_ref(), left, right);
    for (earlier, own) in all_named.iter().filter(|named| named.name == *name).enumerate() {
        let fault = match own.within {
            Some(place) => format!("within {place}"),
            None if earlier > 0 => "more than once".to_owned(),
            None => continue,
        };
        let what = format!("recursive reference to query \"{name}\" must not appear {fault}");
        return error(PlanErrorKind::InvalidRecursion(what), own.at);
    }
    Ok((&**left, &**right, *all))
}

impl Binder<'_> {
    pub(super) fn recursive(&mut self, cte: &CommonTable) -> Result<Rel> {
        let (left, right, all) = terms(cte)?;
        let added = cte.added_columns().len();
        let passing = (added > 0).then(|| passing_step(cte, left, right)).transpose()?;

        let named = self.cte_names.len();
        if let Some(with) = &cte.query.with {
            self.with(with)?;
        }
        let mut initial = self.initial_term(cte, left)?;
        if added > 0 {
            check_names(cte, &initial.columns)?;
            initial = self.first_rows(cte, initial)?;
        }

        let number = self.ctes.len();
        self.cte_names.insert(named, (cte.name.clone(), number));
        self.ctes.push(CteEntry {
            name: cte.name.as_str().into(),
            rel: None,
            columns: initial.columns.clone(),
            references: 0,
            materialized: None,
            planned: false,
            working: true,
        });
        let outer = self.hide_added_columns(cte, number);
        let step = self.set_op(passing.as_ref().unwrap_or(right));
        self.unexpanded.truncate(outer);
        self.cte_names.truncate(named);

        let at = set_at(right, cte.at);
        let mut step = self.fit_step(cte, number, step?, at)?;
        if added > 0 {
            step = self.later_rows(cte, step)?;
        }
        if !all {
            self.check_recursive_union(&initial.columns, at)?;
        }

        let columns: Vec<_> =
            initial.columns.iter().map(|c| Column { id: self.fresh(), source: None, ..c.clone() }).collect();
        self.collations.copy(&initial.columns, &columns);
        Ok(Rel::new(
            RelKind::Recursive { number, initial: Box::new(initial), step: Box::new(step), all },
            columns,
        ))
    }

    /// Keeps the columns of SEARCH and CYCLE out of `*` in the query's own text. Gives the length that `unexpanded` had.
    pub(super) fn hide_added_columns(&mut self, cte: &CommonTable, entry: usize) -> usize {
        let before = self.unexpanded.len();
        let added = self.ctes[entry].columns.iter().rev().take(cte.added_columns().len());
        self.unexpanded.extend(added.map(|column| column.id));
        before
    }

    /// Its columns have the query's names.
    fn initial_term(&mut self, cte: &CommonTable, term: &SetExpr) -> Result<Rel> {
        let initial = self.set_op(term)?;
        super::query::check_column_names(cte, initial.columns.len())?;

        // Literals that nothing has given a type are text.
        let settled = |ty: SqlType| if ty.id == TypeId::UNKNOWN { TypeId::TEXT.plain() } else { ty };
        let types: Vec<_> = initial.columns.iter().map(|c| settled(c.ty)).collect();
        let mut initial = self.cast_columns(initial, &types, cte.at)?;
        for (column, name) in initial.columns.iter_mut().zip(&cte.columns) {
            column.name = name.as_str().into();
        }
        Ok(initial)
    }

    /// Checks the recursive term, and gives its columns the types and names of the working table.
    fn fit_step(&mut self, cte: &CommonTable, number: usize, mut step: Rel, at: usize) -> Result<Rel> {
        let inner_ctes = self.ctes[number..].iter_mut().filter_map(|inner| inner.rel.as_mut());
        if inner_ctes.chain([&mut step]).any(|rel| aggregates(rel, number)) {
            let what = "aggregate functions are not allowed in a recursive query's recursive term".to_owned();
            return error(PlanErrorKind::InvalidRecursion(what), cte.at);
        }

        let (name, columns) = (&cte.name, self.ctes[number].columns.clone());
        if step.columns.len() != columns.len() {
            let what = "each UNION query must have the same number of columns".to_string();
            return error(PlanErrorKind::SyntaxError(what), at);
        }
        for (i, (a, b)) in columns.iter().zip(&step.columns).enumerate() {
            if !can_coerce(b.ty.id, a.ty.id, CastContext::Implicit) {
                return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(format!(
                    "recursive query \"{name}\" column {} has type {} in non-recursive term but type {} overall",
                    i + 1,
                    a.ty,
                    common_type(&[a.ty.id, b.ty.id]).unwrap_or(b.ty.id)
                )))
                .with_hint("Cast the output of the non-recursive term to the correct type.")
                .at(at));
            }
        }
        self.check_recursive_collations(name, &columns, &step.columns, at)?;

        let types: Vec<SqlType> = columns.iter().map(|column| column.ty).collect();
        let mut step = self.cast_columns(step, &types, at)?;
        step.columns.iter_mut().zip(columns).for_each(|(own, column)| own.name = column.name);
        Ok(step)
    }
}

/// Whether a tree aggregates the working table itself.
fn aggregates(term: &mut Rel, number: usize) -> bool {
    let mut found = false;
    for_each_rel_mut(term, &mut |rel| {
        found |=
            matches!(&rel.kind, RelKind::Aggregate(a) if !a.calls.is_empty() && is_in_from(&a.input, number));
    });
    found
}

/// Whether the working table is an item of this FROM clause itself, not of a derived table.
fn is_in_from(rel: &Rel, number: usize) -> bool {
    match &rel.kind {
        RelKind::WorkingTable { number: n } => *n == number,
        RelKind::Filter { .. } | RelKind::Join(_) => rel.inputs().into_iter().any(|i| is_in_from(i, number)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_chain_that_reads_ahead_is_ordered_from_its_end() {
        const LAST: usize = 2_000;
        let chain: Vec<String> = (0..LAST).map(|n| format!("w{n} as (select * from w{})", n + 1)).collect();
        let sql = format!("with recursive {}, w{LAST} as (select 1) select 1", chain.join(", "));
        let query = crate::parse::view::parse_query(&sql).unwrap();

        let ordered = in_order(query.with.as_ref().unwrap()).unwrap();
        assert!(
            ordered.iter().map(|(cte, _)| cte.name.clone()).eq((0..=LAST).rev().map(|n| format!("w{n}")))
        );
    }
}
