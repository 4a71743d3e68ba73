//! Places the set-returning functions of a select list or of VALUES among the operators of a query.
//!
//! As in PostgreSQL, a call is expanded before the first step that needs its value: the grouping, a window, or DISTINCT and the
//! sort. All others are expanded after these, and before LIMIT. Until then a placeholder stands for each call.

use super::Binder;
use super::same::same;
use crate::plan::{Column, ProjectItem, Rel, RelKind, SetCall, SetFunction};
use crate::rules::{calls_volatile, ids, used};
use crate::scalar::Scalar;
use std::collections::HashSet;

/// Calls with the ids of their columns. A call follows those in its arguments.
type Calls = Vec<(usize, SetCall)>;

/// Replaces the placeholders with the chosen ids by the columns of these ids.
pub(super) fn fill_placeholders(expr: &mut Scalar, is_chosen: &dyn Fn(usize) -> bool) {
    expr.transform(&mut |part| {
        if let Scalar::Placeholder { index, ty } = *part
            && is_chosen(index)
        {
            *part = Scalar::Column { index, ty };
        }
    });
}

pub(super) fn names_set(expr: &Scalar, calls: &[(usize, SetCall)]) -> bool {
    expr.any(&mut |part| matches!(part, Scalar::Placeholder { index, .. } if calls.iter().any(|(id, _)| id == index)))
}

/// Whether an expression has an aggregate or a window function, also within the arguments of a set-returning one.
pub(super) fn has_other_calls(expr: &Scalar, calls: &[(usize, SetCall)]) -> bool {
    expr.any(&mut |part| {
        let Scalar::Placeholder { index, .. } = part else { return false };
        let call = calls.iter().find(|(id, _)| id == index);
        call.is_none_or(|(_, call)| call.args.iter().any(|arg| has_other_calls(arg, calls)))
    })
}

/// The id of an earlier call that gives the same values. GROUP BY and ORDER BY may repeat a call of the select list.
pub(super) fn equal_call(call: &SetCall, calls: &[(usize, SetCall)]) -> Option<usize> {
    let is_equal = |other: &SetCall| {
        matches!((call.function, other.function), (SetFunction::Table(a), SetFunction::Table(b)) if std::ptr::eq(a, b))
            && call.types == other.types
            && call.args.len() == other.args.len()
            && call.args.iter().zip(&other.args).all(|(a, b)| same(a, b) && !calls_volatile(a))
    };
    calls.iter().find(|(_, other)| is_equal(other)).map(|(id, _)| *id)
}

/// Takes out the calls that the expressions need.
pub(super) fn take_needed<'e>(calls: &mut Calls, exprs: impl IntoIterator<Item = &'e Scalar>) -> Calls {
    let mut needing: Vec<Scalar> =
        if calls.is_empty() { Vec::new() } else { exprs.into_iter().cloned().collect() };
    let mut taken = Vec::new();
    for at in (0..calls.len()).rev() {
        if needing.iter().any(|expr| names_set(expr, &calls[at..=at])) {
            needing.extend(calls[at].1.args.iter().cloned());
            taken.insert(0, calls.remove(at));
        }
    }
    taken
}

/// Adds a column for each call. Calls over the rows of others come after these.
pub(super) fn add_sets(mut rel: Rel, mut calls: Calls) -> Rel {
    while !calls.is_empty() {
        let open = calls.clone();
        let is_nested = |call: &SetCall| call.args.iter().any(|arg| names_set(arg, &open));
        let ready: Calls = calls.extract_if(.., |(_, call)| !is_nested(call)).collect();

        let mut columns = rel.columns.clone();
        let mut exprs: Vec<ProjectItem> =
            rel.columns.iter().map(|c| ProjectItem::Scalar(Scalar::column(c.id, c.ty))).collect();
        for (id, mut call) in ready {
            call.args.iter_mut().for_each(|arg| fill_placeholders(arg, &|_| true));
            columns.push(Column { id, name: "set".into(), ty: call.value_type(), source: None });
            exprs.push(ProjectItem::Set(call));
        }
        rel = Rel::new(RelKind::ProjectSet { input: Box::new(rel), exprs }, columns);
    }
    rel
}

/// The calls that are expanded after the sort.
#[derive(Default)]
pub(super) struct LateSets {
    calls: Calls,
    /// The targets that need them, each with its position.
    targets: Vec<(usize, Scalar)>,
}

impl LateSets {
    /// Leaves NULL in place of the targets that need the calls.
    pub fn of<'e>(calls: Calls, targets: impl Iterator<Item = &'e mut Scalar>) -> LateSets {
        let mut late = Vec::new();
        for (position, target) in targets.enumerate().filter(|(_, own)| names_set(own, &calls)) {
            let null = Scalar::Const { value: datum::Datum::Null, ty: target.ty() };
            let mut expr = std::mem::replace(target, null);
            fill_placeholders(&mut expr, &|_| true);
            late.push((position, expr));
        }
        LateSets { calls, targets: late }
    }

    /// Lets the projection of the other targets pass on the columns that the late ones need.
    pub fn pass_inputs(&self, projection: &mut Rel) {
        let mut needed = HashSet::new();
        let args = self.calls.iter().flat_map(|(_, call)| &call.args);
        for mut expr in args.chain(self.targets.iter().map(|(_, expr)| expr)).cloned() {
            fill_placeholders(&mut expr, &|_| true);
            used(&expr, &mut needed);
        }

        let missing = &needed - &ids(projection);
        let RelKind::Project { input, exprs } = &mut projection.kind else { return };
        for column in input.columns.iter().filter(|column| missing.contains(&column.id)) {
            exprs.push(Scalar::column(column.id, column.ty));
            projection.columns.push(column.clone());
        }
    }
}

impl Binder<'_> {
    pub(super) fn add_late_sets(&mut self, rel: Rel, late: LateSets) -> Rel {
        if late.calls.is_empty() {
            return rel;
        }

        let mut columns = rel.columns.clone();
        let mut exprs: Vec<Scalar> = columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
        for (position, expr) in late.targets {
            let column = self.output_column(&expr, &columns[position].name, &[], &[]);
            // WITH TIES may name the column that has held its place.
            let placeholder = std::mem::replace(&mut columns[position], column);
            exprs[position] = expr;
            exprs.push(Scalar::column(placeholder.id, placeholder.ty));
            columns.push(placeholder);
        }
        Rel::new(RelKind::Project { input: Box::new(add_sets(rel, late.calls)), exprs }, columns)
    }
}
