//! Conditions that tell nothing about a row but whether it passes, and so may be evaluated on rows that a view or a
//! row-security policy hides.

use super::conditions::stopping_at_null;
use super::{for_each_rel_mut, is_volatile, used_by};
use crate::plan::{Rel, RelKind};
use crate::scalar::Scalar;
use datum::functions::ctid;
use datum::{Operator, TypeId};
use std::collections::HashSet;

/// Keeps all other conditions from moving into a tree. It is a LIMIT without bounds, which no other rule passes.
pub fn barrier(rel: Rel) -> Rel {
    let columns = rel.columns.clone();
    Rel::new(RelKind::Limit { input: Box::new(rel), limit: None, offset: None, ties: Vec::new() }, columns)
}

pub fn is_barrier(rel: &Rel) -> bool {
    matches!(rel.kind, RelKind::Limit { limit: None, offset: None, .. })
}

/// Moves conditions into a scan behind a barrier, so that it neither locks nor sends rows that fail them. They stand under a CASE,
/// which evaluates them only for rows that pass the scan's filter, in whatever order its parts are tried.
pub fn guard(conditions: &mut Vec<Scalar>, behind: &mut Rel) {
    let RelKind::Scan(scan) = &mut behind.kind else { return };
    if scan.filter.as_ref().is_some_and(is_volatile) {
        return;
    }
    let Some(condition) = Scalar::conjunction(conditions.extract_if(.., |c| !is_volatile(c)).collect())
    else {
        return;
    };

    scan.filter = Some(match scan.filter.take() {
        None => condition,
        Some(own) => {
            let (whens, otherwise) =
                (vec![(own.clone(), stopping_at_null(&condition))], Box::new(Scalar::bool(false)));
            let guarded = Scalar::Case { whens, otherwise, ty: TypeId::BOOL.plain() };
            Scalar::And(own.conjuncts().into_iter().chain([guarded]).collect())
        }
    });
}

/// Splits conditions into those that may move into the tree behind a barrier, and the others.
pub fn split(conditions: Vec<Scalar>, behind: &mut Rel) -> (Vec<Scalar>, Vec<Scalar>) {
    // Further down, a condition on such a column would contain its expression.
    let mut computed = HashSet::new();
    let is_safe = |scalar: &Scalar, computed: &HashSet<usize>| {
        is_leakproof(scalar) && used_by(scalar).is_disjoint(computed)
    };
    for_each_rel_mut(behind, &mut |rel| {
        if let RelKind::SetOp { left, right, .. } = &rel.kind {
            for (own, column) in
                [left, right].into_iter().flat_map(|side| side.columns.iter().zip(&rel.columns))
            {
                if computed.contains(&own.id) {
                    computed.insert(column.id);
                }
            }
        }
        let RelKind::Project { exprs, .. } = &rel.kind else { return };
        for (value, column) in exprs.iter().zip(&rel.columns) {
            if !is_safe(value, &computed) {
                computed.insert(column.id);
            }
        }
    });
    conditions.into_iter().partition(|condition| is_safe(condition, &computed))
}

/// Whether evaluating an expression can neither fail nor have an effect.
pub fn is_leakproof(scalar: &Scalar) -> bool {
    let is_safe = match scalar {
        Scalar::Column { .. }
        | Scalar::Const { .. }
        | Scalar::Param { .. }
        | Scalar::Slot { .. }
        | Scalar::Relabel { .. }
        | Scalar::And(_)
        | Scalar::Or(_)
        | Scalar::Not(_)
        | Scalar::IsNull { .. }
        | Scalar::IsBool { .. } => true,
        Scalar::Cast { cast, .. } => {
            is_integer(cast.from) && is_integer(cast.to) && cast.from.width() <= cast.to.width()
        }
        Scalar::Call { function, .. } => {
            [&ctid::OF_KEY, &ctid::OF_VERSION, &ctid::KEY_COLUMN]
                .into_iter()
                .any(|safe| std::ptr::eq(safe, *function))
                || crate::bind::collate::keyed_value(scalar).is_some()
        }
        Scalar::Case { .. } => crate::bind::ctid::key_of_ctid(scalar).is_some(),
        Scalar::Pure { routine, .. } => routine.is_leakproof,
        other => is_comparison(other),
    };
    is_safe && scalar.children().into_iter().all(is_leakproof)
}

/// Whether it is a comparison that is leakproof if its operands are.
pub fn is_comparison(scalar: &Scalar) -> bool {
    match scalar {
        Scalar::Operator { operator, .. }
        | Scalar::InList { operator, .. }
        | Scalar::Quantified { operator, .. }
        | Scalar::IsDistinct { equal: operator, .. } => is_plain_comparison(operator),
        Scalar::RowCompare { equal, strict, .. } => {
            equal.iter().chain(strict).copied().all(is_plain_comparison)
        }
        _ => false,
    }
}

fn is_integer(ty: TypeId) -> bool {
    matches!(ty, TypeId::INT2 | TypeId::INT4 | TypeId::INT8)
}

/// Comparisons of other types may convert a value, or look into its parts.
fn is_plain_comparison(operator: &Operator) -> bool {
    let is_simple = |ty: TypeId| ty == TypeId::ANYENUM || !matches!(ty.category(), 'A' | 'P' | 'C');
    let (Some(left), right) = (operator.left, operator.right) else { return false };
    let both = |family: [TypeId; 2]| family.contains(&left) && family.contains(&right);
    let are_kindred = is_integer(left) && is_integer(right)
        || both([TypeId::FLOAT4, TypeId::FLOAT8])
        || both([TypeId::NAME, TypeId::TEXT]);
    matches!(operator.name, "=" | "<>" | "<" | "<=" | ">" | ">=")
        && (left == right && is_simple(left) || are_kindred)
}
