//! A bound on `row_number()` or `rank()` of a window without partitions is a limit: no later row can meet it. The condition stays.

use super::goal::is_integer;
use super::split_or::{cannot_fail, conjuncts};
use super::{Rules, fold, is_volatile, used_by};
use crate::plan::*;
use crate::scalar::Scalar;
use datum::window::WindowKind;
use datum::{CastContext, Datum, TypeId};

/// The value that a condition keeps a column from exceeding.
fn upper_bound(condition: &Scalar, id: usize) -> Option<&Scalar> {
    let Scalar::Operator { operator, args, .. } = condition else { return None };
    let bound = match (&args[..], operator.name) {
        ([Scalar::Column { index, .. }, bound], "=" | "<" | "<=") if *index == id => bound,
        ([bound, Scalar::Column { index, .. }], "=" | ">" | ">=") if *index == id => bound,
        _ => return None,
    };
    (is_integer(bound.ty().id) && used_by(bound).is_empty() && cannot_fail(bound)).then_some(bound)
}

impl Rules<'_, '_> {
    /// Runs when conditions have gone down as far as they can.
    pub(super) fn limit_windows(&mut self, rel: &mut Rel) {
        rel.inputs_mut().into_iter().for_each(|input| self.limit_windows(input));

        let RelKind::Filter { input, predicate } = &mut rel.kind else { return };
        let Some((bound, ties)) = bound_of(input, predicate) else { return };
        let Some(limit) = self.as_limit(bound.clone()) else { return };
        let (columns, window) = (input.columns.clone(), std::mem::replace(&mut **input, Rel::one_row()));
        **input = Rel::new(
            RelKind::Limit { input: Box::new(window), limit: Some(limit), offset: None, ties },
            columns,
        );
    }

    /// NULL and negative values become 0.
    fn as_limit(&mut self, bound: Scalar) -> Option<Scalar> {
        let ty = TypeId::INT8.plain();
        let mut bound = self.binder.coerce(bound, ty, CastContext::Implicit, 0).ok()?;
        fold(&mut bound);
        if let Some(known) = bound.as_const() {
            return Some(Scalar::constant(Datum::Int8(known.as_i64().unwrap_or(0).max(0)), ty));
        }

        let (less, _) = self.binder.self_operator("<", ty.id, 0).ok()?;
        let args = vec![bound, Scalar::constant(Datum::Int8(0), ty)];
        Some(Scalar::MinMax { greatest: true, less, args, ty })
    }
}

/// How many of a window's rows can meet a condition, and the keys by which further ones tie with the last.
fn bound_of<'p>(rel: &Rel, predicate: &'p Scalar) -> Option<(&'p Scalar, Vec<SortKey>)> {
    let RelKind::Window(window) = &rel.kind else { return None };
    if !window.partition.is_empty() || is_volatile(predicate) {
        return None;
    }

    let has_ties = !window.order.is_empty() && !window.order.iter().any(|key| is_volatile(&key.expr));
    let results = &rel.columns[rel.columns.len() - window.calls.len()..];
    window.calls.iter().zip(results).find_map(|(call, column)| {
        let WindowFunction::Window(function) = call.function else { return None };
        let bound = conjuncts(predicate).into_iter().find_map(|part| upper_bound(part, column.id))?;
        match function.kind {
            WindowKind::RowNumber => Some((bound, Vec::new())),
            WindowKind::Rank if has_ties => Some((bound, window.order.clone())),
            _ => None,
        }
    })
}
