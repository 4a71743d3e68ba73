//! Tells from the least and greatest values of a segment's columns that no row of it passes a program's filter.
//!
//! It knows only comparisons of a column with constants, by the built-in operators whose order the bounds have.

use super::block::Decoder;
use crate::segment::Summary;
use datum::datetime::DAY_MICROS;
use datum::numeric::Small;
use datum::{Datum, Operator, TypeId};
use planner::Scalar;
use planner::program::columnar::SegmentColumns;
use std::cmp::Ordering;

pub(super) struct Bounds<'a> {
    pub decoder: &'a Decoder,
    pub segment: &'a dyn SegmentColumns,
}

impl Bounds<'_> {
    /// Whether some row may make a condition over the fetched columns true.
    pub fn may_hold(&self, condition: &Scalar) -> bool {
        match condition {
            Scalar::And(parts) => parts.iter().all(|part| self.may_hold(part)),
            Scalar::Or(parts) => parts.iter().any(|part| self.may_hold(part)),
            Scalar::IsBool { arg, value: Some(true), negated: false } => self.may_hold(arg),
            Scalar::Operator { operator, args, .. } => match &args[..] {
                [left, right] => self.may_compare(operator, left, right),
                _ => true,
            },
            Scalar::InList { operator, all: false, arg, list } => {
                list.iter().any(|member| self.may_compare(operator, arg, member))
            }
            _ => true,
        }
    }

    fn may_compare(&self, operator: &Operator, left: &Scalar, right: &Scalar) -> bool {
        let verdict = || {
            let left = self.ends_of(left, operator.left?)?;
            let right = self.ends_of(right, operator.right)?;
            let (lowest, highest) = (order(&left[0], &right[1])?, order(&left[1], &right[0])?);
            match operator.name {
                "<" => Some(lowest.is_lt()),
                "<=" => Some(lowest.is_le()),
                "=" => Some(lowest.is_le() && highest.is_ge()),
                ">=" => Some(highest.is_ge()),
                ">" => Some(highest.is_gt()),
                _ => None,
            }
        };
        verdict().unwrap_or(true)
    }

    /// The least and the greatest value of an operand that is not NULL, if they are known and of the operator's type.
    fn ends_of(&self, operand: &Scalar, ty: TypeId) -> Option<[Datum; 2]> {
        let ends = match operand {
            Scalar::Relabel { arg, .. } => return self.ends_of(arg, ty),
            Scalar::Const { value, .. } => [value.clone(), value.clone()],
            Scalar::Column { index, .. } => {
                let summary = Summary::decode(self.segment.summary(self.decoder.value_id(*index)?)?)?;
                let is_complete =
                    !summary.is_lacked || self.decoder.lacked_value(*index).is_some_and(|d| d.is_null());
                summary.bounds.filter(|_| is_complete)?
            }
            _ => return None,
        };
        ends.iter().all(|end| is_of(end, ty)).then_some(ends)
    }
}

fn is_of(value: &Datum, ty: TypeId) -> bool {
    matches!(
        (value, ty),
        (Datum::Int2(_), TypeId::INT2)
            | (Datum::Int4(_), TypeId::INT4)
            | (Datum::Int8(_), TypeId::INT8)
            | (Datum::Date(_), TypeId::DATE)
            | (Datum::Timestamp(_), TypeId::TIMESTAMP)
            | (Datum::Timestamptz(_), TypeId::TIMESTAMPTZ)
            | (Datum::Numeric(_), TypeId::NUMERIC)
            | (Datum::Text(_), TypeId::TEXT)
    )
}

/// `None`: it takes more than the two values to say, such as a time zone.
fn order(a: &Datum, b: &Datum) -> Option<Ordering> {
    match (a, b) {
        (
            Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_),
            Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_),
        ) => Some(a.as_i64()?.cmp(&b.as_i64()?)),
        (Datum::Timestamptz(a), Datum::Timestamptz(b)) => Some(a.cmp(b)),
        (Datum::Numeric(a), Datum::Numeric(b)) => Some(Small::of(a)?.compare(Small::of(b)?)),
        (Datum::Text(a), Datum::Text(b)) => Some(a.as_bytes().cmp(b.as_bytes())),
        _ => Some(moment(a)?.cmp(&moment(b)?)),
    }
}

/// A date or a timestamp without zone in a width that holds both, with the infinities at its ends.
fn moment(value: &Datum) -> Option<i128> {
    match *value {
        Datum::Date(i32::MIN) | Datum::Timestamp(i64::MIN) => Some(i128::MIN),
        Datum::Date(i32::MAX) | Datum::Timestamp(i64::MAX) => Some(i128::MAX),
        Datum::Date(days) => Some(i128::from(days) * i128::from(DAY_MICROS)),
        Datum::Timestamp(micros) => Some(micros.into()),
        _ => None,
    }
}
