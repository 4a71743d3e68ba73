//! Conditions that give one answer for all rows with equal keys. They keep or drop whole groups, so they may be tested before a window,
//! a DISTINCT ON or a set operation has formed these.
//!
//! Equal values of some types differ: `1.0` and `1.00`, `0` and `-0`, `'1 day'` and `'24 hours'`. Such a key may only be compared.
//! Texts that are equal under a collation need no rule here, because their key is a sort key and not the text.

use crate::bind::same::same;
use crate::scalar::Scalar;
use datum::TypeId;
use std::collections::HashSet;

/// Whether a condition sees of the `own` columns no more than what rows with equal `keys` have in common.
pub(super) fn is_decided_by(condition: &Scalar, keys: &[Scalar], own: &HashSet<usize>) -> bool {
    let is_key = |value: &Scalar| keys.iter().any(|key| same(key, value));
    if has_one_form(condition.ty().id) && is_key(condition) {
        return true;
    }
    if let Scalar::Column { index, .. } = condition {
        return !own.contains(index);
    }

    let compares = compares(condition);
    condition.children().into_iter().all(|part| compares && is_key(part) || is_decided_by(part, keys, own))
}

fn compares(scalar: &Scalar) -> bool {
    match scalar {
        Scalar::IsNull { .. } | Scalar::IsDistinct { .. } | Scalar::RowCompare { .. } => true,
        Scalar::Operator { operator, .. }
        | Scalar::InList { operator, .. }
        | Scalar::Quantified { operator, .. } => {
            matches!(operator.name, "=" | "<>" | "<" | "<=" | ">" | ">=")
        }
        _ => false,
    }
}

/// Whether no function can tell two equal values apart.
fn has_one_form(ty: TypeId) -> bool {
    use TypeId as T;
    let ty = ty.element().unwrap_or(ty);
    ty.is_enum()
        || ty.is_reg()
        || matches!(ty, T::BOOL | T::INT2 | T::INT4 | T::INT8 | T::OID | T::UUID | T::BYTEA)
        || matches!(ty, T::CHAR | T::NAME | T::TEXT | T::VARCHAR)
        || matches!(ty, T::DATE | T::TIME | T::TIMESTAMP | T::TIMESTAMPTZ)
}
