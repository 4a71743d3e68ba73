//! Proves that a predicate is true of every row that meets some conditions.
//!
//! The proof goes by form. It knows AND, OR and NOT, lists, comparisons of one expression with constants, and that a strict
//! operation has no NULL argument unless its result is NULL. It knows nothing of the values of parameters.

use crate::bind::same::same;
use crate::scalar::Scalar;
use datum::{Datum, Operator, TypeId};
use std::cmp::Ordering;

/// A longer list counts as one opaque condition, as in PostgreSQL.
const LISTED_MAX: usize = 100;
/// A proof gives up after so many steps.
const STEPS_MAX: u32 = 50_000;

static TRUE: Datum = Datum::Bool(true);
static FALSE: Datum = Datum::Bool(false);

/// Whether the predicate is true wherever all conditions are. `false` may also mean that no proof was found.
pub fn implies(conditions: &[Scalar], predicate: &Scalar) -> bool {
    let known = Claim::All(conditions.iter().map(|condition| Claim::of(condition, true)).collect());
    Proof { steps_left: STEPS_MAX }.follows(&known, &Claim::of(predicate, true))
}

/// What holds of a row. Unlike a condition, it is never NULL.
enum Claim<'a> {
    All(Vec<Claim<'a>>),
    Any(Vec<Claim<'a>>),
    Compares(Comparison<'a>),
    IsNull(&'a Scalar),
    IsNotNull(&'a Scalar),
}

/// The subject is not NULL, and lies on one of some sides of a constant.
struct Comparison<'a> {
    subject: &'a Scalar,
    sides: Sides,
    value: &'a Datum,
    ty: TypeId,
}

#[derive(Clone, Copy)]
struct Sides {
    below: bool,
    equal: bool,
    above: bool,
}

impl Sides {
    const EQUAL: Sides = Sides { below: false, equal: true, above: false };

    /// Where the left operand lies if a comparison has this outcome.
    fn of(operator: &Operator, outcome: bool) -> Option<Sides> {
        let (below, equal, above) = match operator.name {
            "<" => (true, false, false),
            "<=" => (true, true, false),
            "=" => (false, true, false),
            "<>" => (true, false, true),
            ">=" => (false, true, true),
            ">" => (false, false, true),
            _ => return None,
        };
        Some(Sides { below: below == outcome, equal: equal == outcome, above: above == outcome })
    }

    fn mirrored(self) -> Sides {
        Sides { below: self.above, above: self.below, ..self }
    }
}

impl<'a> Claim<'a> {
    /// The claim that a condition has this outcome.
    fn of(condition: &'a Scalar, outcome: bool) -> Claim<'a> {
        Claim::taken_apart(condition, outcome).unwrap_or_else(|| {
            let value = if outcome { &TRUE } else { &FALSE };
            Claim::Compares(Comparison { subject: condition, sides: Sides::EQUAL, value, ty: TypeId::BOOL })
        })
    }

    fn taken_apart(condition: &'a Scalar, outcome: bool) -> Option<Claim<'a>> {
        // A conjunction is false if any part is, and a disjunction if all are.
        let joined = |is_conjunction: bool, parts| match is_conjunction == outcome {
            true => Claim::All(parts),
            false => Claim::Any(parts),
        };
        let each = |args: &'a [Scalar]| args.iter().map(|arg| Claim::of(arg, outcome)).collect();

        Some(match condition {
            Scalar::Const { value: Datum::Bool(value), .. } => joined(*value, Vec::new()),
            Scalar::And(args) => joined(true, each(args)),
            Scalar::Or(args) => joined(false, each(args)),
            Scalar::Not(arg) => Claim::of(arg, !outcome),
            // A record may be neither NULL nor NOT NULL.
            Scalar::IsNull { arg, negated } if !arg.ty().id.is_row() => match *negated == outcome {
                true => Claim::IsNotNull(arg),
                false => Claim::IsNull(arg),
            },
            Scalar::IsBool { arg, value: Some(value), negated } => match *negated == outcome {
                true => Claim::Any(vec![Claim::of(arg, !value), Claim::IsNull(arg)]),
                false => Claim::of(arg, *value),
            },
            Scalar::Operator { operator, args, .. } => match (&args[..], Sides::of(operator, outcome)?) {
                ([subject, Scalar::Const { value, ty }], sides) => {
                    Claim::compares(subject, sides, value, ty.id)?
                }
                ([Scalar::Const { value, ty }, subject], sides) => {
                    Claim::compares(subject, sides.mirrored(), value, ty.id)?
                }
                _ => return None,
            },
            Scalar::InList { operator, all, arg, list } if list.len() <= LISTED_MAX => {
                let sides = Sides::of(operator, outcome)?;
                let part = |item: &'a Scalar| Claim::compares(arg, sides, item.as_const()?, item.ty().id);
                joined(*all, list.iter().map(part).collect::<Option<_>>()?)
            }
            Scalar::Quantified { operator, all, arg, array } => {
                let (Datum::Array(list), sides) = (array.as_const()?, Sides::of(operator, outcome)?) else {
                    return None;
                };
                let ty = array.ty().id.element().filter(|_| list.values.len() <= LISTED_MAX)?;
                let part = |value: &'a Datum| Claim::compares(arg, sides, value, ty);
                joined(*all, list.values.iter().map(part).collect::<Option<_>>()?)
            }
            _ => return None,
        })
    }

    fn compares(subject: &'a Scalar, sides: Sides, value: &'a Datum, ty: TypeId) -> Option<Claim<'a>> {
        match value {
            Datum::Null => Some(Claim::Any(Vec::new())),
            Datum::Record(_) => None,
            Datum::Bool(value) if sides.below == sides.above => {
                Some(Claim::of(subject, *value == sides.equal))
            }
            _ => Some(Claim::Compares(Comparison { subject, sides, value, ty })),
        }
    }
}

struct Proof {
    steps_left: u32,
}

impl Proof {
    fn follows(&mut self, known: &Claim<'_>, wanted: &Claim<'_>) -> bool {
        let Some(steps_left) = self.steps_left.checked_sub(1) else { return false };
        self.steps_left = steps_left;

        match (known, wanted) {
            (Claim::Any(cases), _) => cases.iter().all(|case| self.follows(case, wanted)),
            (_, Claim::All(parts)) => parts.iter().all(|part| self.follows(known, part)),
            (_, Claim::Any(cases)) if cases.iter().any(|case| self.follows(known, case)) => true,
            (Claim::All(parts), _) => parts.iter().any(|part| self.follows(part, wanted)),
            (Claim::Compares(known), Claim::Compares(wanted)) => known.lies_within(wanted),
            (
                Claim::Compares(Comparison { subject, value: Datum::Bool(true), sides, .. }),
                Claim::IsNotNull(part),
            ) if !sides.below && is_one_of_array(subject, part) => true,
            (
                Claim::Compares(Comparison { subject, .. }) | Claim::IsNotNull(subject),
                Claim::IsNotNull(part),
            ) => is_null_with(subject, part),
            (Claim::IsNull(known), Claim::IsNull(wanted)) => same(known, wanted),
            _ => false,
        }
    }
}

impl Comparison<'_> {
    /// A finite date or timestamp in microseconds, if the comparison does not depend on the time zone.
    fn local_time(&self) -> Option<i128> {
        const DAY_MICROS: i128 = 86_400_000_000;

        match (self.subject.ty().id, self.value) {
            (TypeId::DATE | TypeId::TIMESTAMP, Datum::Date(days)) if ![i32::MIN, i32::MAX].contains(days) => {
                Some(i128::from(*days) * DAY_MICROS)
            }
            (TypeId::DATE | TypeId::TIMESTAMP, Datum::Timestamp(micros))
                if ![i64::MIN, i64::MAX].contains(micros) =>
            {
                Some(i128::from(*micros))
            }
            _ => None,
        }
    }

    fn lies_within(&self, other: &Comparison<'_>) -> bool {
        let is_integer = |ty| matches!(ty, TypeId::INT2 | TypeId::INT4 | TypeId::INT8);
        if !same(self.subject, other.subject) {
            return false;
        }
        let order = match (self.local_time(), other.local_time()) {
            (Some(own), Some(wanted)) => own.cmp(&wanted),
            _ if is_integer(self.ty) && is_integer(other.ty) => {
                self.value.as_i64().cmp(&other.value.as_i64())
            }
            _ if self.ty == other.ty => datum::compare::compare(self.ty, self.value, other.value),
            _ => return false,
        };

        let (own, wanted) = match order {
            Ordering::Greater => (self.sides.mirrored(), other.sides.mirrored()),
            _ => (self.sides, other.sides),
        };
        if order == Ordering::Equal {
            return (wanted.below || !own.below)
                && (wanted.equal || !own.equal)
                && (wanted.above || !own.above);
        }
        // The own constant is the lower one. What lies above it may lie anywhere.
        !own.above && wanted.below
    }
}

/// Whether the condition is `part op ANY (array)`, which is never true of NULL.
fn is_one_of_array(condition: &Scalar, part: &Scalar) -> bool {
    matches!(condition, Scalar::Quantified { operator, all: false, arg, .. } if operator.strict && is_null_with(arg, part))
}

/// Whether an expression is NULL wherever a part of it is.
fn is_null_with(expr: &Scalar, part: &Scalar) -> bool {
    let any = |args: &[Scalar]| args.iter().any(|arg| is_null_with(arg, part));
    same(expr, part)
        || match expr {
            Scalar::Operator { operator, args, .. } => operator.strict && any(args),
            Scalar::Call { function, args, spread: false, .. } => function.strict && any(args),
            Scalar::Pure { routine, args, .. } => routine.is_strict && any(args),
            Scalar::InList { operator, arg, list, .. } => {
                operator.strict && !list.is_empty() && is_null_with(arg, part)
            }
            Scalar::Cast { arg, .. }
            | Scalar::Relabel { arg, .. }
            | Scalar::CastViaText { arg, .. }
            | Scalar::Typmod { arg, .. } => is_null_with(arg, part),
            _ => false,
        }
}
