//! Finds the inequalities in a join's condition by which one side can be sorted and searched.
//!
//! ```text
//! l.x BETWEEN r.low AND r.high             l.x <= r.high         l.x >= r.low
//! r.x BETWEEN l.low AND l.high             l.low <= r.x          l.high >= r.x
//! l.start < r.end AND r.start < l.end      l.start < r.end       l.end > r.start
//! ```
//! All three have one form, and either side can be the one that is searched. What is found follows from the condition, but
//! does not replace it: the join still tests the whole condition on the pairs that it finds.

use crate::rules::{is_volatile, used_by};
use crate::scalar::Scalar;
use datum::TypeId;

/// Types whose `<` is the order of their key encoding.
const ORDERED_TYPES: [TypeId; 8] = [
    TypeId::NUMERIC,
    TypeId::DATE,
    TypeId::TIMESTAMP,
    TypeId::TIMESTAMPTZ,
    TypeId::INTERVAL,
    TypeId::BPCHAR,
    TypeId::BYTEA,
    TypeId::UUID,
];

/// A comparison of an expression of the left side with one of the right side. Columns keep the numbers that they had.
#[derive(Clone)]
pub struct Inequality {
    pub left: Scalar,
    pub right: Scalar,
    /// Equal values do not match.
    pub is_strict: bool,
    /// The type in whose key encoding both values are compared.
    pub ty: TypeId,
}

/// At least one of the two is there.
#[derive(Clone)]
pub struct IntervalCondition {
    /// The left value lies below the right one.
    pub below: Option<Inequality>,
    /// The left value lies above the right one.
    pub above: Option<Inequality>,
}

impl IntervalCondition {
    /// Whether matches are bounded in both directions, so that a row usually has few.
    pub fn is_closed(&self) -> bool {
        self.below.is_some() && self.above.is_some()
    }
}

/// Looks at the conjuncts of `condition`. `is_left` says of a column's number whether it belongs to the left side (`Some(true)`),
/// to the right side, or to neither (`None`: a column of an enclosing query, which is constant for the join).
pub fn find(condition: &Scalar, is_left: &dyn Fn(usize) -> Option<bool>) -> Option<IntervalCondition> {
    let (mut below, mut above) = (Vec::new(), Vec::new());
    for (less, greater, is_strict) in condition.clone().conjuncts().into_iter().flat_map(comparisons) {
        let (a, b) = (less.ty().id, greater.ty().id);
        let Some(ty) = ordered_as(a, b) else { continue };
        // Dates beyond the last timestamp all become that one.
        let is_strict = is_strict && (a == b || ty != TypeId::TIMESTAMP);
        match (side(&less, is_left), side(&greater, is_left)) {
            (Some(true), Some(false)) => below.push(Inequality { left: less, right: greater, is_strict, ty }),
            (Some(false), Some(true)) => above.push(Inequality { left: greater, right: less, is_strict, ty }),
            _ => {}
        }
    }

    // Two bounds of one value narrow the search more than bounds of two values that have nothing to do with each other.
    let kinship = |(b, a): &(&Inequality, &Inequality)| {
        let is_shared = used_by(&b.left) == used_by(&a.left) || used_by(&b.right) == used_by(&a.right);
        (!is_shared, b.ty != a.ty)
    };
    let pairs = below.iter().flat_map(|b| above.iter().map(move |a| (b, a)));
    let (below, above) = match pairs.min_by_key(kinship) {
        Some((below, above)) => (Some(below), Some(above)),
        None => (below.first(), above.first()),
    };
    below.or(above).map(|_| IntervalCondition { below: below.cloned(), above: above.cloned() })
}

/// What a conjunct implies: the lesser value, the greater one, and whether they must differ.
fn comparisons(conjunct: Scalar) -> Vec<(Scalar, Scalar, bool)> {
    if is_volatile(&conjunct) {
        return Vec::new();
    }
    let Scalar::Operator { operator, args, .. } = conjunct else { return Vec::new() };
    let Ok([a, b]) = <[Scalar; 2]>::try_from(args) else { return Vec::new() };
    match operator.name {
        "<" | "<=" => vec![(a, b, operator.name == "<")],
        ">" | ">=" => vec![(b, a, operator.name == ">")],
        _ => Vec::new(),
    }
}

/// Whether an expression reads the left side alone (`Some(true)`) or the right side alone.
fn side(scalar: &Scalar, is_left: &dyn Fn(usize) -> Option<bool>) -> Option<bool> {
    let mut sides = used_by(scalar).into_iter().filter_map(is_left);
    let first = sides.next()?;
    sides.all(|side| side == first).then_some(first)
}

/// The type whose key encoding orders values of both types as their comparison does.
fn ordered_as(a: TypeId, b: TypeId) -> Option<TypeId> {
    use TypeId as T;
    match (a, b) {
        (T::INT2 | T::INT4 | T::INT8, T::INT2 | T::INT4 | T::INT8) => Some(T::INT8),
        (T::FLOAT4 | T::FLOAT8, T::FLOAT4 | T::FLOAT8) => Some(T::FLOAT8),
        (T::TEXT | T::VARCHAR, T::TEXT | T::VARCHAR) => Some(T::TEXT),
        (T::DATE, T::TIMESTAMP) | (T::TIMESTAMP, T::DATE) => Some(T::TIMESTAMP),
        _ => (a == b && ORDERED_TYPES.contains(&a)).then_some(a),
    }
}
