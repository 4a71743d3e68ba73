//! Binds GROUP BY with its grouping sets, and builds the aggregation of a SELECT.

use super::direct_arguments::Calls;
use super::query::{Target, named_target};
use super::same::same;
use super::scope::Scope;
use super::sets::has_other_calls;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind, GroupItem};
use crate::plan::{AggregateCall, AggregateFunction, AggregateRel, Column, Rel, RelKind};
use crate::scalar::Scalar;
use datum::{SqlType, TypeId};
use std::collections::HashSet;

/// As in PostgreSQL.
const SETS_MAX: usize = 4_096;

fn check_set_count(count: usize) -> Result<()> {
    if count <= SETS_MAX {
        return Ok(());
    }
    error(
        PlanErrorKind::StatementTooComplex(format!("too many grouping sets present (maximum {SETS_MAX})")),
        0,
    )
}

/// Asks the budget for so many sets, each of which may hold all of the parts.
fn reserve_sets(count: usize, parts: &[Vec<usize>]) -> Result<()> {
    let members: usize = parts.iter().map(Vec::len).sum();
    Ok(datum::budget::reserve(count * members * size_of::<usize>())?)
}

impl Binder<'_> {
    /// GROUP BY: expressions, and the sets if there are several.
    pub(super) fn groups(
        &mut self,
        items: &[GroupItem],
        distinct: bool,
        targets: &mut [Target],
    ) -> Result<(Vec<Scalar>, Option<Vec<Vec<usize>>>)> {
        let mut exprs: Vec<Scalar> = Vec::new();
        let mut sets: Vec<Vec<usize>> = vec![vec![]];
        let mut several = false;
        for item in items {
            let own = self.group_sets(item, targets, &mut exprs)?;
            several |= !matches!(item, GroupItem::Expr(_) | GroupItem::List(_));
            check_set_count(sets.len() * own.len())?;
            let mut product = Vec::new();
            for s in &sets {
                for o in &own {
                    datum::budget::spend((1 + s.len()) * (1 + o.len()))?;
                    let mut joined = s.clone();
                    joined.extend(o.iter().copied().filter(|i| !s.contains(i)));
                    product.push(joined);
                }
            }
            sets = product;
        }
        if distinct {
            let mut seen = HashSet::new();
            sets.retain(|set| {
                let mut set = set.clone();
                set.sort_unstable();
                seen.insert(set)
            });
        }
        Ok((exprs, several.then_some(sets)))
    }

    fn group_sets(
        &mut self,
        item: &GroupItem,
        targets: &mut [Target],
        exprs: &mut Vec<Scalar>,
    ) -> Result<Vec<Vec<usize>>> {
        let mut list = |b: &mut Self, es: &[Expr]| -> Result<Vec<usize>> {
            es.iter().map(|e| b.group_expr(e, targets, exprs)).collect()
        };
        Ok(match item {
            GroupItem::Expr(e) => vec![list(self, std::slice::from_ref(e))?],
            GroupItem::List(es) => vec![list(self, es)?],
            GroupItem::Empty => vec![vec![]],
            GroupItem::Rollup(lists) => {
                check_set_count(lists.len() + 1)?;
                let parts = lists.iter().map(|l| list(self, l)).collect::<Result<Vec<_>>>()?;
                reserve_sets(parts.len() + 1, &parts)?;
                (0..=parts.len()).rev().map(|n| parts[..n].concat()).collect()
            }
            GroupItem::Cube(lists) => {
                if lists.len() > 12 {
                    let what = "CUBE is limited to 12 elements".to_string();
                    return error(PlanErrorKind::StatementTooComplex(what), 0);
                }
                let parts = lists.iter().map(|l| list(self, l)).collect::<Result<Vec<_>>>()?;
                reserve_sets(1 << parts.len(), &parts)?;
                (0..1usize << parts.len())
                    .rev()
                    .map(|mask| {
                        let n = parts.len();
                        (0..n)
                            .filter(|i| mask & (1 << (n - 1 - i)) != 0)
                            .flat_map(|i| parts[i].clone())
                            .collect()
                    })
                    .collect()
            }
            GroupItem::Sets(items) => {
                let mut out = Vec::new();
                for i in items {
                    out.extend(self.group_sets(i, targets, exprs)?);
                    check_set_count(out.len())?;
                }
                out
            }
        })
    }

    fn group_expr(&mut self, e: &Expr, targets: &mut [Target], exprs: &mut Vec<Scalar>) -> Result<usize> {
        // A name means an input column first, and only then a target.
        let is_input = |name: &str| {
            self.scopes.last().is_some_and(|s| s.columns.iter().any(|c| *c.column.name == *name))
        };
        let named = match &e.kind {
            ExprKind::Column(parts) if is_input(&parts[0]) => None,
            _ => named_target(e, targets, "GROUP BY")?,
        };
        let bound = match named {
            Some(i) => targets[i].expr.clone(),
            None => self.expr_with_sets(e, "GROUP BY")?,
        };
        if has_other_calls(&bound, &self.state().sets) {
            let what = "aggregate functions are not allowed in GROUP BY".to_string();
            return error(PlanErrorKind::GroupingError(what), e.at);
        }
        let bound = self.settle(bound, e.at)?;
        check_equality(bound.ty(), e.at)?;

        // Two targets with one expression are two groups: a grouping set may leave out just one of them.
        let group = match named.or_else(|| targets.iter().position(|t| same(&t.expr, &bound))) {
            Some(i) => *targets[i].group.get_or_insert(exprs.len()),
            None => exprs.iter().position(|x| same(x, &bound)).unwrap_or(exprs.len()),
        };
        if group == exprs.len() {
            exprs.push(bound);
        }
        Ok(group)
    }

    /// The named columns that are not grouped, but whose table's whole primary key is in every grouping set.
    fn dependent_columns(
        &self,
        groups: &[Scalar],
        sets: &[Vec<usize>],
        named: &HashSet<usize>,
    ) -> Vec<Scalar> {
        let group_of =
            |id: usize| groups.iter().position(|g| matches!(g, Scalar::Column { index, .. } if *index == id));
        let in_all_sets =
            |id: usize| group_of(id).is_some_and(|group| sets.iter().all(|set| set.contains(&group)));
        let is_wanted = |id: usize| named.contains(&id) && group_of(id).is_none();

        let mut dependent = Vec::new();
        for t in self.scopes.last().into_iter().flat_map(|scope| &scope.tables) {
            let Some(table) = self.view.table_by_id(t.oid) else { continue };
            let is_grouped = |key: u32| {
                t.columns.iter().any(|c| c.column.source == Some((t.oid, key)) && in_all_sets(c.column.id))
            };
            let primary =
                table.descriptor.primary_key().filter(|key| !key.is_deferrable() && key.is_public());
            if primary.is_some_and(|key| key.columns.iter().all(|k| is_grouped(k.declared_column_id()))) {
                dependent.extend(t.columns.iter().filter(|c| is_wanted(c.column.id)).map(|c| c.scalar()));
            }
        }
        dependent
    }

    pub(super) fn aggregate(
        &mut self,
        input: Rel,
        mut groups: Vec<Scalar>,
        mut sets: Option<Vec<Vec<usize>>>,
        aggregates: Vec<(usize, AggregateCall)>,
        groupings: &[(usize, Vec<Scalar>, usize)],
        named: &HashSet<usize>,
    ) -> Result<(Rel, Rewrite)> {
        for column in self.dependent_columns(&groups, sets.as_deref().unwrap_or_default(), named) {
            self.views.note_dependent(&column);
            sets.iter_mut().flatten().for_each(|set| set.push(groups.len()));
            groups.push(column);
        }

        let mut columns: Vec<Column> = Vec::new();
        for g in &groups {
            columns.push(self.output_column(g, "group", &columns, &input.columns));
        }
        let rewrite = Rewrite {
            groups: groups.iter().cloned().zip(columns.iter().cloned()).collect(),
            local: input.columns.iter().map(|c| c.id).collect(),
            names: self.scopes.last().cloned().unwrap_or_default(),
        };

        let mut calls = Calls::default();
        for (id, call) in aggregates {
            let column = Column { id, name: "aggregate".into(), ty: call.ty, source: None };
            self.add_call(&mut calls, column, call, &rewrite, sets.as_deref().unwrap_or_default())?;
        }
        for (id, args, at) in groupings {
            let positions = args
                .iter()
                .map(|a| {
                    groups.iter().position(|g| same(g, a)).ok_or_else(|| {
                        let what = "arguments to GROUPING must be grouping expressions of the associated query level";
                        PlanError::new(PlanErrorKind::GroupingError(what.into())).at(*at)
                    })
                })
                .collect::<Result<Vec<_>>>()?;
            let call = grouping_call(positions);
            calls
                .computed
                .push((Column { id: *id, name: "grouping".into(), ty: call.ty, source: None }, call));
        }
        self.collate_groups(&mut groups, &mut columns, &mut calls)?;
        let Calls { computed, chosen } = calls;
        let (results, calls): (Vec<_>, Vec<_>) = computed.into_iter().unzip();
        columns.extend(results);

        // One group of which nothing is asked has one row, whatever it is of.
        let idle = groups.is_empty() && sets.is_none() && calls.is_empty();
        let input = if idle { Rel::one_row() } else { input };
        let rel =
            self.collate_distinct_calls(AggregateRel { input, groups, sets, calls, presorted: Vec::new() })?;
        let rel = Rel::new(RelKind::Aggregate(Box::new(rel)), columns.clone());
        Ok((if chosen.is_empty() { rel } else { rel.project(columns, chosen) }, rewrite))
    }
}

/// GROUPING() of the groups at these positions.
pub(super) fn grouping_call(positions: Vec<usize>) -> AggregateCall {
    let (function, ty) = (AggregateFunction::Grouping(positions), TypeId::INT4.plain());
    AggregateCall { function, args: vec![], distinct: false, filter: None, order_by: vec![], ty }
}

/// Refuses to group values of a type that has no equality.
pub(super) fn check_equality(ty: SqlType, at: usize) -> Result<()> {
    if ty.id.has_order() {
        return Ok(());
    }
    let what = format!("could not identify an equality operator for type {}", ty.id);
    error(PlanErrorKind::UndefinedFunction(what), at)
}

/// Turns expressions over the input of an aggregation into ones over its output.
pub(super) struct Rewrite {
    pub(super) groups: Vec<(Scalar, Column)>,
    local: Vec<usize>,
    names: Scope,
}

impl Rewrite {
    pub(super) fn apply(&self, e: &mut Scalar, at: usize) -> Result<()> {
        if let Some((_, c)) = self.groups.iter().find(|(g, _)| same(g, e)) {
            *e = Scalar::column(c.id, c.ty);
            return Ok(());
        }
        if let Scalar::Column { index, .. } = e
            && self.local.contains(index)
        {
            let name = self.names.tables.iter().find_map(|t| {
                t.columns
                    .iter()
                    .find(|c| c.column.id == *index)
                    .map(|c| format!("{}.{}", t.alias, c.column.name))
            });
            let name = name.unwrap_or_else(|| "?column?".into());
            let what = format!(
                "column \"{name}\" must appear in the GROUP BY clause or be used in an aggregate function"
            );
            return error(PlanErrorKind::GroupingError(what), at);
        }
        let mut result = Ok(());
        e.for_each_child_mut(&mut |c| {
            if result.is_ok() {
                result = self.apply(c, at);
            }
        });
        result
    }
}
