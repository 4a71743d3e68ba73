//! Whether a value lies within an offset of another: what a window's `RANGE 5 PRECEDING` asks of the type that it is
//! ordered by. As PostgreSQL's `in_range` functions of each btree operator class.

use crate::datetime::{Zone, date_to_timestamp, timestamp_add, timestamptz_add};
use crate::{Datum, DatumError, EvalContext, Numeric};

/// Whether `value <= base ± offset`, or `value >= base ± offset` if not `less`; `subtract` gives the sign. None of them is
/// NULL; the offset has the type that the binder chose for the base's.
///
/// # Errors
/// `InvalidPrecedingOrFollowingSize`: the offset is negative or not a number. `DatetimeFieldOverflow`.
pub fn in_range(
    ctx: &EvalContext,
    value: &Datum,
    base: &Datum,
    offset: &Datum,
    subtract: bool,
    less: bool,
) -> Result<bool, DatumError> {
    fn holds<T: PartialOrd>(value: T, bound: T, less: bool) -> bool {
        if less { value <= bound } else { value >= bound }
    }
    match (value, base, offset) {
        (Datum::Interval(v), Datum::Interval(b), Datum::Interval(o)) => {
            not_negative(o.comparison_value() < 0)?;
            let bound = if subtract { b.checked_sub(o)? } else { b.checked_add(o)? };
            Ok(holds(*v, bound, less))
        }
        (Datum::Time(v), Datum::Time(b), Datum::Interval(o)) => {
            not_negative(o.micros < 0)?;
            Ok(holds(*v, b.saturating_add(if subtract { -o.micros } else { o.micros }), less))
        }
        (Datum::Timetz(v), Datum::Timetz(b), Datum::Interval(o)) => {
            not_negative(o.micros < 0)?;
            // No two times are so far apart, and the sum cannot overflow.
            let distance = o.micros.min(i64::MAX / 4);
            let micros = b.micros + if subtract { -distance } else { distance };
            Ok(holds(*v, crate::Timetz { micros, ..*b }, less))
        }
        (Datum::Date(v), Datum::Date(b), Datum::Interval(_)) => {
            let (v, b) = (Datum::Timestamp(date_to_timestamp(*v)?), Datum::Timestamp(date_to_timestamp(*b)?));
            in_range(ctx, &v, &b, offset, subtract, less)
        }
        (Datum::Timestamp(v), Datum::Timestamp(b), Datum::Interval(o)) => {
            not_negative(o.comparison_value() < 0)?;
            let o = if subtract { o.checked_neg()? } else { *o };
            Ok(holds(*v, timestamp_add(*b, &o)?, less))
        }
        (Datum::Timestamptz(v), Datum::Timestamptz(b), Datum::Interval(o)) => {
            not_negative(o.comparison_value() < 0)?;
            let o = if subtract { o.checked_neg()? } else { *o };
            Ok(holds(*v, timestamptz_add(*b, &o, &Zone::of_session(ctx))?, less))
        }
        (Datum::Numeric(v), Datum::Numeric(b), Datum::Numeric(o)) => {
            not_negative(o.is_nan() || o.signum() < 0)?;
            if v.is_nan() || b.is_nan() {
                return Ok(by_nan(v.is_nan(), b.is_nan(), less));
            }
            if reaches_all(o.is_infinite(), b.is_infinite(), b.signum() > 0, subtract) {
                return Ok(true);
            }
            let bound: Numeric = if subtract { b.sub(o)? } else { b.add(o)? };
            Ok(holds(v, &bound, less))
        }
        _ => match (float(value), float(base), float(offset)) {
            (Some(v), Some(b), Some(o)) => {
                not_negative(o.is_nan() || o < 0.0)?;
                if v.is_nan() || b.is_nan() {
                    return Ok(by_nan(v.is_nan(), b.is_nan(), less));
                }
                if reaches_all(o.is_infinite(), b.is_infinite(), b > 0.0, subtract) {
                    return Ok(true);
                }
                Ok(holds(v, if subtract { b - o } else { b + o }, less))
            }
            _ => match (value.as_i64(), base.as_i64(), offset.as_i64()) {
                (Some(v), Some(b), Some(o)) => {
                    not_negative(o < 0)?;
                    let (v, b, o) = (i128::from(v), i128::from(b), i128::from(o));
                    Ok(holds(v, if subtract { b - o } else { b + o }, less))
                }
                _ => Err(DatumError::Internal("RANGE with an offset over values of this type".into())),
            },
        },
    }
}

fn not_negative(negative: bool) -> Result<(), DatumError> {
    if negative {
        let text = "invalid preceding or following size in window function";
        return Err(DatumError::InvalidPrecedingOrFollowingSize(text.into()));
    }
    Ok(())
}

fn float(d: &Datum) -> Option<f64> {
    match d {
        Datum::Float4(v) => Some(f64::from(*v)),
        Datum::Float8(v) => Some(*v),
        _ => None,
    }
}

/// NaN equals itself and is greater than all else; no offset changes that.
fn by_nan(value: bool, base: bool, less: bool) -> bool {
    match (value, base) {
        (true, true) => true,
        (true, false) => !less,
        _ => less,
    }
}

/// An infinite offset from the infinite end that it leads away from covers everything (the sum would be NaN).
fn reaches_all(offset_infinite: bool, base_infinite: bool, base_positive: bool, subtract: bool) -> bool {
    offset_infinite && base_infinite && base_positive == subtract
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Interval;

    fn test(
        value: Datum,
        base: Datum,
        offset: Datum,
        subtract: bool,
        less: bool,
    ) -> Result<bool, DatumError> {
        in_range(&EvalContext::default(), &value, &base, &offset, subtract, less)
    }

    #[test]
    fn bounds_do_not_overflow() {
        let max = Datum::Int8(i64::MAX);
        assert_eq!(test(max.clone(), max.clone(), max.clone(), false, true), Ok(true));
        assert_eq!(test(max.clone(), max.clone(), max, false, false), Ok(false));
    }

    #[test]
    fn a_negative_offset_is_refused() {
        let one = Datum::Int8(1);
        assert!(test(one.clone(), one.clone(), Datum::Int8(-1), true, true).is_err());
        let span = Datum::Interval(Interval::new(0, -1, 0));
        assert!(test(Datum::Timestamp(0), Datum::Timestamp(0), span, true, true).is_err());
    }

    #[test]
    fn nan_and_infinity_are_ends_of_the_line() {
        let f = Datum::Float8;
        assert_eq!(test(f(f64::NAN), f(1.0), f(f64::INFINITY), false, true), Ok(false));
        assert_eq!(test(f(0.0), f(f64::INFINITY), f(f64::INFINITY), true, false), Ok(true));
        assert_eq!(test(f(0.0), f(f64::INFINITY), f(1.0), true, false), Ok(false));
    }
}
