//! Follows the keys of a join down through aggregates, windows, DISTINCT ON and set operations, to where the rows without a partner
//! can be left out before they are read.

use crate::plan::{Rel, RelKind};
use crate::rules::spans::kindred::is_promotion;
use crate::rules::split_or::cannot_fail;
use crate::scalar::Scalar;

/// A key by its position among the join's keys, as an expression over the tree at hand.
pub type Followed = (usize, Scalar);

/// Whether no join above an operator can look up rows below it.
fn is_closed(rel: &Rel) -> bool {
    matches!(
        rel.kind,
        RelKind::Aggregate(_) | RelKind::Window(_) | RelKind::DistinctOn { .. } | RelKind::SetOp { .. }
    )
}

/// Whether a tree is such an operator under filters, projections and sorts.
pub fn has_closed_top(rel: &Rel) -> bool {
    match &rel.kind {
        RelKind::Filter { input, .. } | RelKind::Project { input, .. } | RelKind::Sort { input, .. } => {
            has_closed_top(input)
        }
        RelKind::Aggregate(aggregate) => aggregate.sets.is_none() && !aggregate.groups.is_empty(),
        _ => is_closed(rel),
    }
}

/// The column that a key shows unchanged or widened.
pub fn column_of(key: &Scalar) -> Option<usize> {
    match key {
        Scalar::Column { index, .. } => Some(*index),
        Scalar::Relabel { arg, .. } => column_of(arg),
        Scalar::Cast { arg, cast, .. } if cannot_fail(key) || is_promotion(cast.from, cast.to) => {
            column_of(arg)
        }
        _ => None,
    }
}

/// A key over each input of an operator. `None`: its rows with one value of the key also depend on rows with others.
fn over_inputs(rel: &Rel, key: &Scalar) -> Option<Vec<Scalar>> {
    let id = column_of(key)?;
    let at = rel.columns.iter().position(|column| column.id == id)?;
    let with = |value: &Scalar| {
        let mut key = key.clone();
        key.transform(&mut |part| {
            if matches!(part, Scalar::Column { .. }) {
                *part = value.clone();
            }
        });
        column_of(value).map(|_| key)
    };
    let is_among =
        |keys: &[Scalar]| keys.iter().any(|key| matches!(key, Scalar::Column { index, .. } if *index == id));

    match &rel.kind {
        // Such a filter is one of the join's conditions.
        RelKind::Filter { input, .. } if matches!(input.kind, RelKind::Join(_)) => None,
        RelKind::Filter { .. } | RelKind::Sort { fetch: None, .. } | RelKind::Distinct { .. } => {
            Some(vec![key.clone()])
        }
        RelKind::Window(window) if is_among(&window.partition) => Some(vec![key.clone()]),
        RelKind::DistinctOn { keys, .. } if is_among(keys) => Some(vec![key.clone()]),
        RelKind::Project { exprs, .. } => Some(vec![with(exprs.get(at)?)?]),
        RelKind::Aggregate(aggregate) if aggregate.sets.is_none() => {
            Some(vec![with(aggregate.groups.get(at)?)?])
        }
        RelKind::SetOp { left, right, .. } => [left, right]
            .into_iter()
            .map(|side| with(&Scalar::column(side.columns[at].id, side.columns[at].ty)))
            .collect(),
        _ => None,
    }
}

/// Whether a join that is put on top of a tree can look its rows up.
fn is_open(rel: &Rel) -> bool {
    matches!(rel.kind, RelKind::Scan(_) | RelKind::Join(_) | RelKind::Filter { .. })
}

/// The places that a key leads to in a tree with a closed top.
pub fn count(rel: &Rel, key: &Scalar) -> usize {
    let Some(keys) = over_inputs(rel, key) else { return usize::from(is_open(rel) && !has_closed_top(rel)) };
    let below: usize = rel.inputs().into_iter().zip(&keys).map(|(input, key)| count(input, key)).sum();
    below.max(usize::from(matches!(rel.kind, RelKind::Aggregate(_))))
}

/// Calls `visit` for each place, with the keys that lead there.
pub fn for_each(rel: &mut Rel, keys: Vec<Followed>, visit: &mut dyn FnMut(&mut Rel, Vec<Followed>)) {
    let mut below: Vec<Vec<Followed>> = vec![Vec::new(); rel.inputs().len()];
    for (at, key) in &keys {
        for (own, key) in below.iter_mut().zip(over_inputs(rel, key).unwrap_or_default()) {
            own.push((*at, key));
        }
    }
    if below.iter().all(Vec::is_empty) {
        if is_open(rel) && !has_closed_top(rel) {
            visit(rel, keys);
        }
        return;
    }

    // An aggregate has less to do even if its input is read whole.
    let is_aggregate = matches!(rel.kind, RelKind::Aggregate(_));
    for (input, keys) in rel.inputs_mut().into_iter().zip(below) {
        if is_aggregate && keys.iter().all(|(_, key)| count(input, key) == 0) {
            visit(input, keys);
        } else {
            for_each(input, keys, visit);
        }
    }
}
