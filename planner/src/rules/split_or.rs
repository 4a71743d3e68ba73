//! Takes out of a disjunction what all of its branches say, so that it can become a join's key or a scan's filter.
//!
//! What is taken out is evaluated ahead of whatever guarded it in its branch. So only conditions that cannot fail qualify.

use super::push_down_not::push_down_not;
use super::used_by;
use crate::bind::same::same;
use crate::scalar::Scalar;
use datum::{Datum, TypeId};

/// The conjuncts of a condition, where `(a AND b) OR (a AND c)` counts as `a` and `b OR c`, and `NOT (a OR b)` as `NOT a` and `NOT b`.
pub fn factored(condition: Scalar) -> Vec<Scalar> {
    let mut conjuncts = Vec::new();
    for conjunct in push_down_not(condition).conjuncts() {
        match factor(&conjunct) {
            Some(factors) => conjuncts.extend(factors),
            None => conjuncts.push(conjunct),
        }
    }
    conjuncts
}

fn factor(condition: &Scalar) -> Option<Vec<Scalar>> {
    let branches = branches(condition)?;
    let has = |branch: &[&Scalar], wanted: &Scalar| branch.iter().any(|part| same(part, wanted));
    let is_common =
        |part: &&Scalar| branches[1..].iter().all(|branch| has(branch, part)) && cannot_fail(part);
    let common: Vec<&Scalar> = branches.first()?.iter().copied().filter(is_common).collect();
    if common.is_empty() {
        return None;
    }

    // A branch of which nothing is left makes the rest true.
    let rest = disjunction(&branches, |part| (!has(&common, part)).then(|| part.clone()));
    Some(common.into_iter().cloned().chain(rest).collect())
}

/// What a disjunction implies about the columns that `is_own` accepts, if each of its branches says something of them.
pub fn implied(condition: &Scalar, is_own: &dyn Fn(usize) -> bool) -> Option<Scalar> {
    disjunction(&branches(condition)?, |part| {
        let named = used_by(part);
        if !named.is_empty() && named.into_iter().all(is_own) && cannot_fail(part) {
            return Some(part.clone());
        }
        implied(part, is_own)
    })
}

/// The disjunction of what `keep` makes of each branch's conjuncts. `None`: it keeps nothing of some branch.
fn disjunction(branches: &[Vec<&Scalar>], keep: impl Fn(&Scalar) -> Option<Scalar>) -> Option<Scalar> {
    let kept =
        |branch: &Vec<&Scalar>| Scalar::conjunction(branch.iter().filter_map(|part| keep(part)).collect());
    branches.iter().map(kept).collect::<Option<_>>().map(Scalar::Or)
}

/// The conjuncts of each branch of a disjunction.
pub fn branches(condition: &Scalar) -> Option<Vec<Vec<&Scalar>>> {
    let Scalar::Or(args) = condition else { return None };
    Some(args.iter().flat_map(|arg| branches(arg).unwrap_or_else(|| vec![conjuncts(arg)])).collect())
}

pub fn conjuncts(condition: &Scalar) -> Vec<&Scalar> {
    match condition {
        Scalar::And(args) => args.iter().flat_map(conjuncts).collect(),
        _ => vec![condition],
    }
}

/// Whether an expression raises no error and has no effect, whatever its row holds.
pub fn cannot_fail(expr: &Scalar) -> bool {
    let compares = |name: &str| matches!(name, "=" | "<>" | "<" | "<=" | ">" | ">=");
    !expr.any(&mut |part| {
        // Comparing these depends on their elements' types.
        let is_composite = part.ty().id.is_row() || part.ty().id.element().is_some();
        let is_safe = match part {
            Scalar::Const { .. } | Scalar::Column { .. } | Scalar::Param { .. } | Scalar::Slot { .. } => {
                !is_composite
            }
            Scalar::And(_) | Scalar::Or(_) | Scalar::Not(_) => true,
            Scalar::IsNull { .. } | Scalar::IsBool { .. } | Scalar::Relabel { .. } => true,
            Scalar::Cast { cast, .. } => widens(cast.from, cast.to),
            Scalar::InList { operator, .. } => compares(operator.name),
            Scalar::Operator { operator, args, .. } if matches!(operator.name, "~~" | "!~~") => {
                args[1].as_const().and_then(Datum::as_str).is_some_and(|pattern| !pattern.ends_with('\\'))
            }
            Scalar::Operator { operator, .. } => compares(operator.name),
            _ => false,
        };
        !is_safe
    })
}

pub fn widens(from: TypeId, to: TypeId) -> bool {
    use TypeId as T;
    matches!(
        (from, to),
        (T::INT2, T::INT4)
            | (T::INT2 | T::INT4, T::INT8)
            | (T::INT2 | T::INT4 | T::INT8, T::NUMERIC)
            | (T::INT2 | T::INT4 | T::INT8 | T::FLOAT4, T::FLOAT8)
            | (T::BPCHAR | T::NAME, T::TEXT)
    )
}
