//! Which loop computes a node of an expression from the vectors of its arguments.

use super::arithmetic::{self, Arithmetic};
use super::compare::Comparison;
use super::members::Membership;
use super::text;
use super::values::{Values, Vector};
use datum::datetime::{Unit, unit_by_name};
use datum::{Datum, TypeId};
use planner::{Env, Scalar};

pub(super) enum Kernel {
    Compare(Comparison),
    Arithmetic(Arithmetic),
    Member(Membership),
    Like { wanted: bool },
    Not,
    IsNull { negated: bool },
    IsBool { value: bool, negated: bool },
    Convert(TypeId),
    Unpad,
    Substring,
    Extract(Unit),
}

impl Kernel {
    /// The kernel of a node whose arguments are all its children.
    pub fn of(scalar: &Scalar) -> Option<Kernel> {
        use TypeId as T;
        match scalar {
            Scalar::Operator { operator, .. } => match (operator.name, operator.right) {
                ("~~", T::TEXT) => Some(Kernel::Like { wanted: true }),
                ("!~~", T::TEXT) => Some(Kernel::Like { wanted: false }),
                _ => Comparison::of(operator)
                    .map(Kernel::Compare)
                    .or_else(|| Arithmetic::of(operator).map(Kernel::Arithmetic)),
            },
            Scalar::Call { function, args, spread: false, .. } => match (function.name, function.args) {
                ("substring" | "substr", [T::TEXT, T::INT4] | [T::TEXT, T::INT4, T::INT4]) => {
                    Some(Kernel::Substring)
                }
                ("extract", [T::TEXT, T::DATE | T::TIMESTAMP]) => {
                    unit_by_name(args.first()?.as_const()?.as_str()?).map(Kernel::Extract)
                }
                _ => None,
            },
            Scalar::Cast { cast, ty, .. } if ty.typmod < 0 => match (cast.from, cast.to) {
                (T::BPCHAR, T::TEXT | T::VARCHAR) => Some(Kernel::Unpad),
                _ => arithmetic::is_conversion(cast).then_some(Kernel::Convert(cast.to)),
            },
            Scalar::Not(_) => Some(Kernel::Not),
            Scalar::IsNull { negated, .. } => Some(Kernel::IsNull { negated: *negated }),
            Scalar::IsBool { value, negated, .. } => {
                Some(Kernel::IsBool { value: (*value)?, negated: *negated })
            }
            _ => None,
        }
    }

    /// Computes `scalar`; `None` leaves these values to the row evaluator.
    pub fn apply<'a>(&self, scalar: &Scalar, args: &[Vector<'a>], env: &Env<'_>) -> Option<Vector<'a>> {
        let known = |results| Some(Vector { values: Values::Bool(results), nulls: None });
        match (self, args) {
            (Kernel::Compare(comparison), [left, right]) => comparison.apply(left, right),
            (Kernel::Arithmetic(arithmetic), [left, right]) => arithmetic.apply(left, right),
            (Kernel::Member(membership), [arg]) => membership.apply(scalar, arg, env),
            (Kernel::Like { wanted }, [arg, pattern]) => text::like(arg, pattern, *wanted),
            (Kernel::Not, [arg]) => {
                Some(Vector { values: Values::Bool(arg.equals(false, arg.len())), nulls: arg.nulls.clone() })
            }
            (Kernel::IsNull { negated }, [arg]) if !has_records(arg) => {
                known((0..arg.len()).map(|row| arg.is_null(row) != *negated).collect())
            }
            (Kernel::IsBool { value, negated }, [arg]) => {
                known(arg.equals(*value, arg.len()).into_iter().map(|is| is != *negated).collect())
            }
            (Kernel::Convert(to), [arg]) => arithmetic::convert(arg, *to),
            (Kernel::Unpad, [arg]) => text::unpad(arg),
            (Kernel::Substring, [arg, bounds @ ..]) => text::substring(arg, bounds),
            (Kernel::Extract(unit), [_, arg]) => arithmetic::extract(*unit, arg),
            _ => None,
        }
    }
}

/// IS NULL looks at the fields of a record.
fn has_records(vector: &Vector<'_>) -> bool {
    matches!(&vector.values, Values::Datums(datums) if datums.iter().any(|d| matches!(d, Datum::Record(_))))
}
