//! Moves the correlated subqueries of a select list above its limit, so that they run only for the rows that are returned.
//!
//! ```text
//! Limit(Sort(Project(a, subquery)))        Sort(Project(a, subquery)(Limit(Sort(Project(a)))))
//! ```
//! A subquery may become a join that keeps no order. The second sort restores it, and goes if nothing has disturbed it.

use super::{calls_volatile, for_each_rel_mut, is_correlated, is_volatile, used_by};
use crate::plan::{Column, Rel, RelKind};
use crate::scalar::Scalar;
use std::collections::HashSet;

/// Values that have been taken out of one projection.
type List = Vec<(Column, Scalar)>;

/// Runs before subqueries are taken out of expressions.
pub(super) fn postpone_subqueries(rel: &mut Rel) {
    for_each_rel_mut(rel, &mut |rel| {
        let RelKind::Limit { input, limit: Some(_), ties, .. } = &mut rel.kind else { return };
        let keys = match &input.kind {
            RelKind::Sort { keys, .. } if keys.iter().any(|key| is_volatile(&key.expr)) => return,
            RelKind::Sort { keys, .. } => keys.clone(),
            _ => Vec::new(),
        };
        let lists = take_late(input, ties.iter().flat_map(|key| used_by(&key.expr)).collect());
        if lists.is_empty() {
            return;
        }

        let shown = std::mem::replace(&mut rel.columns, input.columns.clone());
        let mut above = std::mem::replace(rel, Rel::one_row());
        for list in lists {
            let passed = above.columns.clone();
            above = above.project(passed, list);
        }
        *rel = above.project(shown.clone(), Vec::new());
        if !keys.is_empty() {
            let input = Box::new(std::mem::replace(rel, Rel::one_row()));
            *rel = Rel::new(RelKind::Sort { input, keys, fetch: None, presorted: 0 }, shown);
        }
    });
}

/// Takes the subqueries out of a tree that none of the columns in `early` needs, with what is computed from them. The tree then passes
/// on what these are computed from. Returns the lowest projection's list first, and none if there is no such subquery.
fn take_late(rel: &mut Rel, mut early: HashSet<usize>) -> Vec<List> {
    match &mut rel.kind {
        RelKind::Sort { keys, .. } => early.extend(keys.iter().flat_map(|key| used_by(&key.expr))),
        RelKind::Filter { predicate, .. } => early.extend(used_by(predicate)),
        RelKind::Project { input, exprs } => {
            let stays = |column: &Column, expr: &Scalar| early.contains(&column.id) || calls_volatile(expr);
            let (staying, late): (Vec<_>, Vec<_>) =
                rel.columns.iter().zip(exprs.iter()).partition(|(column, expr)| stays(column, expr));
            let mut lists = take_late(input, staying.iter().flat_map(|(_, expr)| used_by(expr)).collect());
            if lists.is_empty() && !late.iter().any(|(_, expr)| has_correlated(expr)) {
                return lists;
            }

            let (staying, late) = (computed(staying), computed(late));
            lists.extend((!late.is_empty()).then_some(late));
            let passed = input.columns.clone();
            *rel = std::mem::replace(&mut **input, Rel::one_row()).project(passed, staying);
            return lists;
        }
        _ => return Vec::new(),
    }

    let input = rel.inputs_mut().swap_remove(0);
    let lists = take_late(input, early);
    if !lists.is_empty() {
        rel.columns = input.columns.clone();
    }
    lists
}

/// Those that do more than pass a column on.
fn computed(values: Vec<(&Column, &Scalar)>) -> List {
    let is_new = |(column, expr): &(&Column, &Scalar)| !matches!(expr, Scalar::Column { index, .. } if *index == column.id);
    values.into_iter().filter(is_new).map(|(column, expr)| (column.clone(), expr.clone())).collect()
}

fn has_correlated(expr: &Scalar) -> bool {
    expr.any(&mut |part| matches!(part, Scalar::Subquery(sub) if is_correlated(&mut sub.rel.clone())))
}
