//! Constructors and functions of range values and multiranges (manual 8.17 and 9.20).

use super::args::{FromDatum, IntoDatum, get, pure};
use super::{f, n, optional, variadic};
use crate::function::{EvalFn, Function};
use crate::range_types::{Cut, Piece, RangeType, RangeValue};
use crate::{Datum, DatumError, TypeId as T};

const RANGE: T = T::ANYRANGE;
const MULTI: T = T::ANYMULTIRANGE;

impl<'a> FromDatum<'a> for &'a RangeValue {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        match datum {
            Datum::Range(value) => Some(value),
            _ => None,
        }
    }
}

impl IntoDatum for RangeValue {
    fn into_datum(self) -> Datum {
        self.into()
    }
}

fn kind_of(ty: T) -> Result<RangeType, DatumError> {
    ty.range_type().ok_or_else(|| DatumError::Internal(format!("{ty} is no range type")))
}

/// From two bounds, and the brackets if they are given.
fn range(ty: T, args: &[Datum]) -> Result<Datum, DatumError> {
    let (opening, closing) = match args.get(2).map_or(Some("[)"), Datum::as_str).map(str::as_bytes) {
        Some(&[opening @ (b'[' | b'('), closing @ (b']' | b')')]) => (opening, closing),
        Some(_) => return Err(DatumError::InvalidRangeFlags),
        None => {
            return Err(DatumError::InvalidRangeValue("range constructor flags argument must not be null"));
        }
    };

    let kind = kind_of(ty)?;
    let lower = Cut::lower(get::<&Datum>(args, 0)?.clone(), opening.into());
    let upper = Cut::upper(get::<&Datum>(args, 1)?.clone(), closing.into());
    Ok(RangeValue::range(kind, Piece::between(kind, lower, upper)?).into())
}

/// From any number of range values.
fn multirange(ty: T, args: &[Datum]) -> Result<Datum, DatumError> {
    let null = || DatumError::NullValueNotAllowed("multirange values cannot contain null members".to_owned());
    let mut pieces = Vec::with_capacity(args.len());
    for at in 0..args.len() {
        pieces.extend_from_slice(get::<Option<&RangeValue>>(args, at)?.ok_or_else(null)?.pieces());
    }
    Ok(RangeValue::multirange(kind_of(ty)?, pieces).into())
}

/// The type of the first argument, and the others.
fn typed(args: &[Datum]) -> Result<(T, &[Datum]), DatumError> {
    Ok((get::<&RangeValue>(args, 0)?.ty(), &args[1..]))
}

/// The constructors of the types that users make. The binder puts an empty value of the type in front of the arguments.
pub const RANGE_OF_TYPE: &str = "meridian_range_of_type";
pub const MULTIRANGE_OF_TYPE: &str = "meridian_multirange_of_type";

/// The range values of a multirange, for `unnest`.
pub(crate) fn members(value: &RangeValue) -> Vec<Datum> {
    value.pieces().iter().map(|piece| RangeValue::range(value.kind(), Some(piece.clone())).into()).collect()
}

pub(crate) const TO_MULTIRANGE: EvalFn = pure!(|a: &RangeValue| a.to_multirange());
const LOWER: EvalFn = pure!(|a: &RangeValue| a.lower().and_then(Cut::value).cloned());
const UPPER: EvalFn = pure!(|a: &RangeValue| a.upper().and_then(Cut::value).cloned());
const IS_EMPTY: EvalFn = pure!(|a: &RangeValue| a.is_empty());
const INCLUDES_LOWER: EvalFn = pure!(|a: &RangeValue| a.pieces().first().is_some_and(Piece::includes_lower));
const INCLUDES_UPPER: EvalFn = pure!(|a: &RangeValue| a.pieces().last().is_some_and(Piece::includes_upper));
const LACKS_LOWER: EvalFn = pure!(|a: &RangeValue| matches!(a.lower(), Some(Cut::Start)));
const LACKS_UPPER: EvalFn = pure!(|a: &RangeValue| matches!(a.upper(), Some(Cut::End)));
const COMPARE: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.compare(b) as i32);

pub static FUNCTIONS: &[Function] = &[
    n(3840, "int4range", &[T::INT4, T::INT4], T::INT4RANGE, |_, a| range(T::INT4RANGE, a)),
    n(3841, "int4range", &[T::INT4, T::INT4, T::TEXT], T::INT4RANGE, |_, a| range(T::INT4RANGE, a)),
    f(4280, "int4multirange", &[], T::INT4MULTIRANGE, |_, a| multirange(T::INT4MULTIRANGE, a)),
    f(4281, "int4multirange", &[T::INT4RANGE], T::INT4MULTIRANGE, TO_MULTIRANGE),
    variadic(n(4282, "int4multirange", &[T::INT4RANGE_ARRAY], T::INT4MULTIRANGE, |_, a| {
        multirange(T::INT4MULTIRANGE, a)
    })),
    n(3844, "numrange", &[T::NUMERIC, T::NUMERIC], T::NUMRANGE, |_, a| range(T::NUMRANGE, a)),
    n(3845, "numrange", &[T::NUMERIC, T::NUMERIC, T::TEXT], T::NUMRANGE, |_, a| range(T::NUMRANGE, a)),
    f(4283, "nummultirange", &[], T::NUMMULTIRANGE, |_, a| multirange(T::NUMMULTIRANGE, a)),
    f(4284, "nummultirange", &[T::NUMRANGE], T::NUMMULTIRANGE, TO_MULTIRANGE),
    variadic(n(4285, "nummultirange", &[T::NUMRANGE_ARRAY], T::NUMMULTIRANGE, |_, a| {
        multirange(T::NUMMULTIRANGE, a)
    })),
    n(3933, "tsrange", &[T::TIMESTAMP, T::TIMESTAMP], T::TSRANGE, |_, a| range(T::TSRANGE, a)),
    n(3934, "tsrange", &[T::TIMESTAMP, T::TIMESTAMP, T::TEXT], T::TSRANGE, |_, a| range(T::TSRANGE, a)),
    f(4286, "tsmultirange", &[], T::TSMULTIRANGE, |_, a| multirange(T::TSMULTIRANGE, a)),
    f(4287, "tsmultirange", &[T::TSRANGE], T::TSMULTIRANGE, TO_MULTIRANGE),
    variadic(n(4288, "tsmultirange", &[T::TSRANGE_ARRAY], T::TSMULTIRANGE, |_, a| {
        multirange(T::TSMULTIRANGE, a)
    })),
    n(3937, "tstzrange", &[T::TIMESTAMPTZ, T::TIMESTAMPTZ], T::TSTZRANGE, |_, a| range(T::TSTZRANGE, a)),
    n(3938, "tstzrange", &[T::TIMESTAMPTZ, T::TIMESTAMPTZ, T::TEXT], T::TSTZRANGE, |_, a| {
        range(T::TSTZRANGE, a)
    }),
    f(4289, "tstzmultirange", &[], T::TSTZMULTIRANGE, |_, a| multirange(T::TSTZMULTIRANGE, a)),
    f(4290, "tstzmultirange", &[T::TSTZRANGE], T::TSTZMULTIRANGE, TO_MULTIRANGE),
    variadic(n(4291, "tstzmultirange", &[T::TSTZRANGE_ARRAY], T::TSTZMULTIRANGE, |_, a| {
        multirange(T::TSTZMULTIRANGE, a)
    })),
    n(3941, "daterange", &[T::DATE, T::DATE], T::DATERANGE, |_, a| range(T::DATERANGE, a)),
    n(3942, "daterange", &[T::DATE, T::DATE, T::TEXT], T::DATERANGE, |_, a| range(T::DATERANGE, a)),
    f(4292, "datemultirange", &[], T::DATEMULTIRANGE, |_, a| multirange(T::DATEMULTIRANGE, a)),
    f(4293, "datemultirange", &[T::DATERANGE], T::DATEMULTIRANGE, TO_MULTIRANGE),
    variadic(n(4294, "datemultirange", &[T::DATERANGE_ARRAY], T::DATEMULTIRANGE, |_, a| {
        multirange(T::DATEMULTIRANGE, a)
    })),
    n(3945, "int8range", &[T::INT8, T::INT8], T::INT8RANGE, |_, a| range(T::INT8RANGE, a)),
    n(3946, "int8range", &[T::INT8, T::INT8, T::TEXT], T::INT8RANGE, |_, a| range(T::INT8RANGE, a)),
    f(4295, "int8multirange", &[], T::INT8MULTIRANGE, |_, a| multirange(T::INT8MULTIRANGE, a)),
    f(4296, "int8multirange", &[T::INT8RANGE], T::INT8MULTIRANGE, TO_MULTIRANGE),
    variadic(n(4297, "int8multirange", &[T::INT8RANGE_ARRAY], T::INT8MULTIRANGE, |_, a| {
        multirange(T::INT8MULTIRANGE, a)
    })),
    f(3848, "lower", &[RANGE], T::ANYELEMENT, LOWER),
    f(4235, "lower", &[MULTI], T::ANYELEMENT, LOWER),
    f(3849, "upper", &[RANGE], T::ANYELEMENT, UPPER),
    f(4236, "upper", &[MULTI], T::ANYELEMENT, UPPER),
    f(3850, "isempty", &[RANGE], T::BOOL, IS_EMPTY),
    f(4237, "isempty", &[MULTI], T::BOOL, IS_EMPTY),
    f(3851, "lower_inc", &[RANGE], T::BOOL, INCLUDES_LOWER),
    f(4238, "lower_inc", &[MULTI], T::BOOL, INCLUDES_LOWER),
    f(3852, "upper_inc", &[RANGE], T::BOOL, INCLUDES_UPPER),
    f(4239, "upper_inc", &[MULTI], T::BOOL, INCLUDES_UPPER),
    f(3853, "lower_inf", &[RANGE], T::BOOL, LACKS_LOWER),
    f(4240, "lower_inf", &[MULTI], T::BOOL, LACKS_LOWER),
    f(3854, "upper_inf", &[RANGE], T::BOOL, LACKS_UPPER),
    f(4241, "upper_inf", &[MULTI], T::BOOL, LACKS_UPPER),
    optional(
        1,
        n(9410, RANGE_OF_TYPE, &[RANGE, T::ANYELEMENT, T::ANYELEMENT, T::TEXT], RANGE, |_, a| {
            typed(a).and_then(|(ty, bounds)| range(ty, bounds))
        }),
    ),
    optional(
        1,
        n(9411, MULTIRANGE_OF_TYPE, &[MULTI, RANGE], MULTI, |_, a| {
            typed(a).and_then(|(ty, members)| multirange(ty, members))
        }),
    ),
    f(4057, "range_merge", &[RANGE, RANGE], RANGE, pure!(|a: &RangeValue, b: &RangeValue| a.merge(b))),
    f(4228, "range_merge", &[MULTI], RANGE, pure!(|a: &RangeValue| a.hull())),
    f(4298, "multirange", &[RANGE], MULTI, TO_MULTIRANGE),
    f(3870, "range_cmp", &[RANGE, RANGE], T::INT4, COMPARE),
    f(4273, "multirange_cmp", &[MULTI, MULTI], T::INT4, COMPARE),
];
