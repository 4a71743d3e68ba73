//! Calls advisory lock functions for as few rows as PostgreSQL does, and in its order: after the other conditions, and after the sort.
//! Other calls with [effects](super::effects) wait for the sort too.

use super::effects::has_effect;
use super::{calls_volatile, for_each_rel_mut, used_by};
use crate::plan::{Column, Rel, RelKind};
use crate::scalar::Scalar;
use datum::functions::advisory::{Scope, scope_of};
use std::collections::HashSet;

/// Whether an expression takes or gives up an advisory lock. It must be evaluated only for rows that somebody asks for.
fn calls_lock(scalar: &Scalar) -> bool {
    scalar.any(&mut |s| matches!(s, Scalar::Call { function, .. } if scope_of(function).is_some()))
}

/// Whether a second evaluation for the same row would count a lock twice.
fn counts_lock(scalar: &Scalar) -> bool {
    scalar.any(
        &mut |s| matches!(s, Scalar::Call { function, .. } if scope_of(function) == Some(Scope::Session)),
    )
}

/// Takes out the conditions that must stay above `rel`, and puts other calls of lock functions last.
pub(super) fn take_late(rel: &Rel, conditions: &mut Vec<Scalar>) -> Vec<Scalar> {
    let stays: fn(&Scalar) -> bool = match &rel.kind {
        RelKind::Filter { .. } => return Vec::new(),
        // A locking scan looks at a row again once it has the lock.
        RelKind::Scan(scan) if scan.lock.is_some() => counts_lock,
        RelKind::Scan(_) => |_| false,
        _ => calls_lock,
    };
    conditions.sort_by_key(calls_lock);
    conditions.extract_if(.., |condition| stays(condition)).collect()
}

/// Moves the calls of each select list above its sort, unless the sort needs their values.
pub(super) fn postpone_locks(rel: &mut Rel) {
    for_each_rel_mut(rel, &mut |rel| {
        let RelKind::Sort { input: projection, keys, .. } = &mut rel.kind else { return };
        let Rel { kind: RelKind::Project { input, exprs }, columns, .. } = &mut **projection else { return };
        if !exprs.iter().any(has_effect) {
            return;
        }

        let sorted_by: HashSet<usize> = keys.iter().flat_map(|key| used_by(&key.expr)).collect();
        let (mut early, mut late): (Vec<(Column, Scalar)>, Vec<Scalar>) = Default::default();
        for (column, expr) in columns.iter().cloned().zip(std::mem::take(exprs)) {
            if calls_volatile(&expr) && !sorted_by.contains(&column.id) {
                late.push(expr);
            } else {
                late.push(Scalar::column(column.id, column.ty));
                early.push((column, expr));
            }
        }

        let arguments: HashSet<usize> = late.iter().flat_map(used_by).collect();
        for column in input.columns.iter().filter(|column| arguments.contains(&column.id)) {
            if early.iter().all(|(passed, _)| passed.id != column.id) {
                early.push((column.clone(), Scalar::column(column.id, column.ty)));
            }
        }
        (*columns, *exprs) = early.into_iter().unzip();

        let shown = std::mem::replace(&mut rel.columns, columns.clone());
        let sort = Box::new(std::mem::replace(rel, Rel::one_row()));
        *rel = Rel::new(RelKind::Project { input: sort, exprs: late }, shown);
    });
}
