//! The six comparison operators over vectors.

use super::text::unpadded;
use super::values::{Values, Vector, either_null, zip};
use crate::column::Form;
use datum::compare::compare_f64;
use datum::datetime::{DAY_MICROS, is_infinite};
use datum::numeric::Small;
use datum::{Operator, TypeId};
use std::cmp::Ordering;

const LESS: u8 = 0b001;
const EQUAL: u8 = 0b010;
const GREATER: u8 = 0b100;

/// How the operands of a comparison are ordered.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Order {
    Int,
    /// A date on one side and a timestamp without zone on the other.
    Moment,
    Float,
    Numeric,
    Text,
    Bpchar,
}

#[derive(Clone, Copy)]
pub(super) struct Comparison {
    pub order: Order,
    /// Those of `LESS`, `EQUAL` and `GREATER` that make it true.
    accepted: u8,
}

impl Comparison {
    pub fn of(operator: &Operator) -> Option<Comparison> {
        use TypeId as T;
        let accepted = match operator.name {
            "<" => LESS,
            "<=" => LESS | EQUAL,
            "=" => EQUAL,
            "<>" => LESS | GREATER,
            ">=" => EQUAL | GREATER,
            ">" => GREATER,
            _ => return None,
        };
        let order = match (operator.left?, operator.right) {
            (T::INT2 | T::INT4 | T::INT8, T::INT2 | T::INT4 | T::INT8) => Order::Int,
            (left @ (T::OID | T::DATE | T::TIMESTAMP | T::TIMESTAMPTZ), right) if left == right => Order::Int,
            (T::DATE, T::TIMESTAMP) | (T::TIMESTAMP, T::DATE) => Order::Moment,
            (T::FLOAT4 | T::FLOAT8, T::FLOAT4 | T::FLOAT8) => Order::Float,
            (T::NUMERIC, T::NUMERIC) => Order::Numeric,
            (T::TEXT | T::NAME, T::TEXT | T::NAME) => Order::Text,
            (T::BPCHAR, T::BPCHAR) => Order::Bpchar,
            _ => return None,
        };
        Some(Comparison { order, accepted })
    }

    pub fn apply<'a>(self, left: &Vector<'_>, right: &Vector<'_>) -> Option<Vector<'a>> {
        let results = match (self.order, &left.values, &right.values) {
            (Order::Int, Values::Int(_, a), Values::Int(_, b)) => self.test(a, b, |a, b| a.cmp(&b)),
            // As in `day < date '1998-12-01' - interval '90 days'`.
            (Order::Moment, Values::Int(Form::Date, days), Values::Int(_, moments))
                if moments.len() == 1 && !is_infinite(moments[0]) =>
            {
                let moment = (moments[0].div_euclid(DAY_MICROS), moments[0].rem_euclid(DAY_MICROS));
                self.test(days, moments, |day, _| (day, 0).cmp(&moment))
            }
            (Order::Moment, Values::Int(left, a), Values::Int(right, b)) => {
                self.test(&micros(*left, a), &micros(*right, b), |a, b| a.cmp(&b))
            }
            (Order::Float, Values::Float(_, a), Values::Float(_, b)) => self.test(a, b, compare_f64),
            // As in `quantity < 24`. The values of a column mostly have one scale.
            (Order::Numeric, Values::Numeric(a), Values::Numeric(b)) if b.len() == 1 && !a.is_empty() => {
                self.test(a, &[at_scale(b[0], a[0].scale)], Small::compare)
            }
            (Order::Numeric, Values::Numeric(a), Values::Numeric(b)) => self.test(a, b, Small::compare),
            (Order::Text, ..) => self.test_texts(&left.texts()?, &right.texts()?),
            (Order::Bpchar, ..) => {
                let (a, b) = (left.texts()?, right.texts()?);
                let [a, b] =
                    [&a, &b].map(|texts| texts.iter().map(|text| unpadded(text)).collect::<Vec<_>>());
                self.test_texts(&a, &b)
            }
            _ => None,
        };
        Some(Vector { values: Values::Bool(results?), nulls: either_null(left, right) })
    }

    fn test<T: Copy>(self, a: &[T], b: &[T], order: impl Fn(T, T) -> Ordering) -> Option<Vec<bool>> {
        zip((a, b), None, |a, b| Some((self.accepted >> (order(a, b) as i8 + 1)) & 1 == 1))
    }

    fn test_texts(self, a: &[&str], b: &[&str]) -> Option<Vec<bool>> {
        // Texts of different lengths are unequal without a look at their bytes.
        if self.accepted == EQUAL || self.accepted == LESS | GREATER {
            return zip((a, b), None, |a, b| Some((a == b) == (self.accepted == EQUAL)));
        }
        zip((a, b), None, |a, b| Some((self.accepted >> (a.cmp(b) as i8 + 1)) & 1 == 1))
    }
}

/// The same value at this scale, or else as it is.
fn at_scale(small: Small, scale: u8) -> Small {
    let digits = small.digits_at(scale).and_then(|digits| i64::try_from(digits).ok());
    digits.map_or(small, |digits| Small { digits, scale })
}

/// Dates or timestamps in a width that holds both, with the infinities at its ends.
fn micros(form: Form, values: &[i64]) -> Vec<i128> {
    let (min, max, unit) = match form {
        Form::Date => (i32::MIN.into(), i32::MAX.into(), DAY_MICROS),
        _ => (i64::MIN, i64::MAX, 1),
    };
    let widen = |value: &i64| match *value {
        value if value == min => i128::MIN,
        value if value == max => i128::MAX,
        value => i128::from(value) * i128::from(unit),
    };
    values.iter().map(widen).collect()
}
