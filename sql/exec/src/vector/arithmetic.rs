//! Arithmetic, casts between numbers, and fields of dates over vectors.
//!
//! A kernel here knows no errors. It gives up on whatever might be one, and the row evaluator then finds value or error.

use super::values::{Values, Vector, all_of, either_null, zip};
use crate::column::{self, Form};
use datum::datetime::{self, DAY_MICROS, Unit};
use datum::numeric::Small;
use datum::{Cast, Operator, TypeId};
use std::ops::RangeInclusive;

#[derive(Clone, Copy, PartialEq)]
enum Operation {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

#[derive(Clone, Copy)]
pub(super) struct Arithmetic {
    operation: Operation,
    result: Form,
}

fn is_number(ty: TypeId) -> bool {
    use TypeId as T;
    matches!(ty, T::INT2 | T::INT4 | T::INT8 | T::FLOAT4 | T::FLOAT8 | T::NUMERIC)
}

fn range_of(form: Form) -> RangeInclusive<i64> {
    match form {
        Form::Int2 => i16::MIN.into()..=i16::MAX.into(),
        Form::Int4 => i32::MIN.into()..=i32::MAX.into(),
        _ => i64::MIN..=i64::MAX,
    }
}

impl Arithmetic {
    pub fn of(operator: &Operator) -> Option<Arithmetic> {
        let operation = match operator.name {
            "+" => Operation::Add,
            "-" => Operation::Subtract,
            "*" => Operation::Multiply,
            "/" => Operation::Divide,
            "%" => Operation::Remainder,
            _ => return None,
        };
        let applies = match (operator.left?, operator.right) {
            (TypeId::DATE, TypeId::INT4 | TypeId::DATE) => true,
            (left, right) => is_number(left) && is_number(right),
        };
        applies.then(|| Arithmetic { operation, result: column::form(operator.result) })
    }

    pub fn apply<'a>(self, left: &Vector<'_>, right: &Vector<'_>) -> Option<Vector<'a>> {
        let nulls = either_null(left, right);
        let skipped = nulls.as_deref();
        let values = match (&left.values, &right.values) {
            (Values::Int(Form::Date, a), Values::Int(_, b)) => {
                Values::Int(self.result, self.dates((a, b), skipped)?)
            }
            (Values::Int(_, a), Values::Int(_, b)) => Values::Int(self.result, self.ints((a, b), skipped)?),
            (Values::Float(_, a), Values::Float(_, b)) => {
                Values::Float(self.result, self.floats((a, b), skipped)?)
            }
            (Values::Numeric(a), Values::Numeric(b)) => Values::Numeric(self.numerics((a, b), skipped)?),
            _ => return None,
        };
        Some(Vector { values, nulls })
    }

    fn ints(self, operands: (&[i64], &[i64]), nulls: Option<&[bool]>) -> Option<Vec<i64>> {
        let range = range_of(self.result);
        let fit = |result: Option<i64>| result.filter(|result| range.contains(result));
        match self.operation {
            Operation::Add => zip(operands, nulls, |a, b| fit(a.checked_add(b))),
            Operation::Subtract => zip(operands, nulls, |a, b| fit(a.checked_sub(b))),
            Operation::Multiply => zip(operands, nulls, |a, b| fit(a.checked_mul(b))),
            Operation::Divide => zip(operands, nulls, |a, b| fit(a.checked_div(b))),
            Operation::Remainder => zip(operands, nulls, i64::checked_rem),
        }
    }

    fn dates(self, operands: (&[i64], &[i64]), nulls: Option<&[bool]>) -> Option<Vec<i64>> {
        zip(operands, nulls, |date, other| {
            let (date, other) = (date as i32, other as i32);
            let result = match (self.operation, self.result) {
                (Operation::Add, _) => datetime::date_add_days(date, other),
                (_, Form::Date) => datetime::date_add_days(date, other.checked_neg()?),
                _ => datetime::date_sub(date, other),
            };
            result.ok().map(i64::from)
        })
    }

    fn floats(self, operands: (&[f64], &[f64]), nulls: Option<&[bool]>) -> Option<Vec<f64>> {
        // A float8 has more than twice the digits of a float4, so rounding twice gives what rounding once does.
        let fit = |result: f64| {
            let result = if self.result == Form::Float4 { f64::from(result as f32) } else { result };
            result.is_finite().then_some(result)
        };
        match self.operation {
            Operation::Add => zip(operands, nulls, |a, b| fit(a + b)),
            Operation::Subtract => zip(operands, nulls, |a, b| fit(a - b)),
            Operation::Multiply => zip(operands, nulls, |a, b| {
                fit(a * b).filter(|result| *result != 0.0 || a == 0.0 || b == 0.0)
            }),
            Operation::Divide => {
                zip(operands, nulls, |a, b| fit(a / b).filter(|result| *result != 0.0 || a == 0.0))
            }
            Operation::Remainder => None,
        }
    }

    fn numerics(self, operands: (&[Small], &[Small]), nulls: Option<&[bool]>) -> Option<Vec<Small>> {
        match self.operation {
            Operation::Add => zip(operands, nulls, Small::checked_add),
            Operation::Subtract => zip(operands, nulls, Small::checked_sub),
            Operation::Multiply => zip(operands, nulls, Small::checked_mul),
            Operation::Divide | Operation::Remainder => None,
        }
    }
}

/// Whether `convert` may be tried for a cast.
pub(super) fn is_conversion(cast: &Cast) -> bool {
    is_number(cast.from) && is_number(cast.to) || (cast.from, cast.to) == (TypeId::DATE, TypeId::TIMESTAMP)
}

pub(super) fn convert<'a>(arg: &Vector<'_>, to: TypeId) -> Option<Vector<'a>> {
    let (form, nulls) = (column::form(to), arg.nulls.as_deref());
    let values = match (&arg.values, to) {
        (Values::Int(_, v), TypeId::INT2 | TypeId::INT4 | TypeId::INT8) => {
            let range = range_of(form);
            Values::Int(form, all_of(v.iter().map(|v| range.contains(v).then_some(*v)), nulls)?)
        }
        (Values::Int(_, v), TypeId::NUMERIC) => {
            Values::Numeric(v.iter().map(|v| Small::integer(*v)).collect())
        }
        (Values::Int(_, v), TypeId::FLOAT8) => Values::Float(form, v.iter().map(|v| *v as f64).collect()),
        (Values::Int(_, v), TypeId::TIMESTAMP) => {
            Values::Int(form, all_of(v.iter().map(|v| datetime::date_to_timestamp(*v as i32).ok()), nulls)?)
        }
        (Values::Float(_, v), TypeId::FLOAT8) => Values::Float(form, v.clone()),
        (Values::Numeric(v), TypeId::FLOAT8) => {
            Values::Float(form, all_of(v.iter().map(|v| v.to_f64()), nulls)?)
        }
        _ => return None,
    };
    Some(Vector { values, nulls: arg.nulls.clone() })
}

/// `extract` of the year, quarter, month or day from dates and from timestamps without zone.
pub(super) fn extract<'a>(unit: Unit, arg: &Vector<'_>) -> Option<Vector<'a>> {
    let Values::Int(form @ (Form::Date | Form::Timestamp), moments) = &arg.values else { return None };
    let field = |moment: &i64| {
        let days = match form {
            Form::Date => (!matches!(*moment as i32, i32::MIN | i32::MAX)).then_some(*moment),
            _ => (!datetime::is_infinite(*moment)).then(|| moment.div_euclid(DAY_MICROS)),
        };
        let (year, month, day) = datetime::civil_from_days(days?);
        let field = match unit {
            // There is no year 0: 1 BC is -1.
            Unit::Year => year - i32::from(year <= 0),
            Unit::Quarter => (month - 1) / 3 + 1,
            Unit::Month => month,
            Unit::Day => day,
            _ => return None,
        };
        Some(Small::integer(field.into()))
    };
    let fields = all_of(moments.iter().map(field), arg.nulls.as_deref())?;
    Some(Vector { values: Values::Numeric(fields), nulls: arg.nulls.clone() })
}
