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
const ORDERED_TYPES: [TypeId; 11] = [
    TypeId::TIME,
    TypeId::TIMETZ,
    TypeId::MONEY,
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
    if let Scalar::Call { function, args, .. } = &conjunct
        && function.name == "overlaps"
    {
        return overlap(args).unwrap_or_default();
    }
    let Scalar::Operator { operator, args, .. } = conjunct else { return Vec::new() };
    let Ok([a, b]) = <[Scalar; 2]>::try_from(args) else { return Vec::new() };
    match operator.name {
        "<" | "<=" => vec![(a, b, operator.name == "<")],
        ">" | ">=" => vec![(b, a, operator.name == ">")],
        _ => Vec::new(),
    }
}

/// `(a, b) OVERLAPS (c, d)` implies that neither period begins after the other's end. Ends may come in either order or be NULL.
fn overlap(args: &[Scalar]) -> Option<Vec<(Scalar, Scalar, bool)>> {
    let ty = args.first()?.ty().id;
    if args.len() != 4 || args.iter().any(|arg| arg.ty().id != ty) {
        return None;
    }
    let less =
        *datum::operators::by_name("<").iter().find(|less| less.left == Some(ty) && less.right == ty)?;
    let end = |period: &[Scalar], greatest| Scalar::MinMax {
        greatest,
        less,
        args: period.to_vec(),
        ty: ty.plain(),
    };
    let (first, second) = args.split_at(2);
    Some(vec![(end(first, false), end(second, true), false), (end(second, false), end(first, true), false)])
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

#[cfg(test)]
mod tests {
    use super::*;

    const TYPE: TypeId = TypeId::TIMESTAMP;

    fn compare(a: usize, name: &str, b: usize) -> Scalar {
        let operators = datum::operators::by_name(name);
        let operator = operators.iter().find(|o| o.left == Some(TYPE) && o.right == TYPE).unwrap();
        let args = vec![Scalar::column(a, TYPE), Scalar::column(b, TYPE)];
        Scalar::Operator { operator, args, ty: TypeId::BOOL.plain() }
    }

    /// Columns below 10 are the left ones.
    fn found(conjuncts: Vec<Scalar>) -> Vec<String> {
        let names: Vec<String> = (0..20).map(|at| format!("c{at}")).collect();
        let Some(found) = find(&Scalar::And(conjuncts), &|column| Some(column < 10)) else {
            return Vec::new();
        };
        let show = |(sign, found): (&str, Option<Inequality>)| {
            let Inequality { left, right, is_strict, .. } = found?;
            let [left, right] = [left, right].map(|side| crate::explain::show(&side, &names));
            Some(format!("{left} {sign}{} {right}", if is_strict { "" } else { "=" }))
        };
        [("<", found.below), (">", found.above)].into_iter().filter_map(show).collect()
    }

    #[test]
    fn the_left_side_comes_first_however_it_was_written() {
        assert_eq!(found(vec![compare(10, ">=", 0), compare(10, "<", 1)]), ["c0 <= c10", "c1 > c10"]);
    }

    #[test]
    fn two_bounds_of_one_value_are_preferred() {
        let conjuncts = vec![compare(2, "<", 12), compare(0, ">=", 10), compare(0, "<=", 11)];
        assert_eq!(found(conjuncts), ["c0 <= c11", "c0 >= c10"]);
    }

    #[test]
    fn comparisons_within_a_side_or_under_or_bound_nothing() {
        let either = Scalar::Or(vec![compare(0, "<", 10), compare(1, "<", 10)]);
        assert!(found(vec![compare(0, "<", 1), compare(0, "<>", 10), either]).is_empty());
    }
}
