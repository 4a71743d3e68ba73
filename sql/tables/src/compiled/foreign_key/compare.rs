//! Which types a foreign key may join, and how a child's value meets a parent's.
//!
//! As in PostgreSQL, types of one operator family compare exactly (`bigint` with `integer`). Any other child is cast implicitly
//! to the parent's type. Dates and timestamps meet `timestamptz` in UTC, so that all sessions agree on who is whose parent.

use datum::cast::find_cast;
use datum::{CastContext, Datum, DatumError, EvalContext, TypeId as T};

const FAMILIES: [&[T]; 5] = [
    &[T::INT2, T::INT4, T::INT8],
    &[T::FLOAT4, T::FLOAT8],
    &[T::TEXT, T::VARCHAR, T::NAME],
    &[T::DATE, T::TIMESTAMP, T::TIMESTAMPTZ],
    &[T::INET, T::CIDR],
];

fn share_family(a: T, b: T) -> bool {
    a == b || FAMILIES.iter().any(|family| family.contains(&a) && family.contains(&b))
}

/// Whether a column of type `child` may refer to one of type `parent`.
pub fn are_comparable(child: T, parent: T) -> bool {
    let is_implicit = || find_cast(child, parent).is_some_and(|cast| cast.context == CastContext::Implicit);
    share_family(child, parent) || child.element().is_none() && is_implicit()
}

/// Whether a session would pair other values of these types than a foreign key does, because its time zone is not UTC.
pub fn is_shifted(child: T, parent: T, ctx: &EvalContext) -> bool {
    const HALF_YEAR_MICROS: i64 = 182 * 86_400_000_000;

    if (child == T::TIMESTAMPTZ) == (parent == T::TIMESTAMPTZ) {
        return false;
    }
    let Some(cast) = find_cast(T::TIMESTAMP, T::TIMESTAMPTZ) else { return false };
    let is_utc_at = |micros: i64| matches!((cast.eval)(ctx, &[Datum::Timestamp(micros)]), Ok(Datum::Timestamptz(own)) if own == micros);
    !(is_utc_at(0) && is_utc_at(HALF_YEAR_MICROS))
}

/// Whether a parent's value tells the one value that its children hold, so that an index of the child can find them. Many
/// integers round to one float, and many texts pad to one `char(n)`.
pub fn is_reversible(child: T, parent: T) -> bool {
    share_family(child, parent) || parent == T::NUMERIC || child == T::BPCHAR && parent != T::NAME
}

/// # Errors
/// The value does not fit the type.
pub fn cast(value: &Datum, from: T, to: T) -> Result<Datum, DatumError> {
    if from == to || value.is_null() {
        return Ok(value.clone());
    }
    let cast = find_cast(from, to)
        .ok_or_else(|| DatumError::DatatypeMismatch(format!("cannot cast type {from} to {to}")))?;
    (cast.eval)(&EvalContext::default(), std::slice::from_ref(value))
}

/// The value of type `parent` that a child's value equals; `None`: the type has none.
pub fn as_parent(value: &Datum, child: T, parent: T) -> Option<Datum> {
    let converted = cast(value, child, parent).ok()?;
    if child == parent || value.is_null() || !share_family(child, parent) {
        return Some(converted);
    }
    let back = cast(&converted, parent, child).ok()?;
    datum::compare::equal(child, value, &back).then_some(converted)
}
