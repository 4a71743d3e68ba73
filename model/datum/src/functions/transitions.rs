//! The functions of PostgreSQL's own aggregates whose state is a plain value. CREATE AGGREGATE may name them (manual 38.12).
//!
//! The built-in aggregates do not go through these. Those for strings are absent, because they would need the call's collation.

use super::args::{eval, pure};
use super::{f, float, n};
use crate::compare::compare;
use crate::function::{EvalFn, Function};
use crate::{Array, Datum, DatumError, Numeric, Release, TypeId as T};

const fn step(oid: u32, name: &'static str, args: &'static [T], result: T, eval: EvalFn) -> Function {
    f(oid, name, args, result, eval).since(Release::V0_9)
}

const fn lenient(oid: u32, name: &'static str, args: &'static [T], eval: EvalFn) -> Function {
    n(oid, name, args, T::INT8, eval).since(Release::V0_9)
}

/// Chooses one of two values of a type.
const fn choice(oid: u32, name: &'static str, args: &'static [T; 2], eval: EvalFn) -> Function {
    step(oid, name, args, args[0], eval)
}

const LARGER: EvalFn =
    pure!(|a: &Datum, b: &Datum| if compare(a.natural_type(), a, b).is_gt() { a.clone() } else { b.clone() });
const SMALLER: EvalFn =
    pure!(|a: &Datum, b: &Datum| if compare(a.natural_type(), a, b).is_lt() { a.clone() } else { b.clone() });

fn plus(sum: i64, value: i64) -> Result<i64, DatumError> {
    sum.checked_add(value).ok_or_else(|| DatumError::NumericValueOutOfRange("bigint out of range".into()))
}

/// A sum stays NULL until its first value.
fn summed(sum: Option<i64>, value: Option<i64>) -> Result<Option<i64>, DatumError> {
    value.map_or(Ok(sum), |value| plus(sum.unwrap_or(0), value).map(Some))
}

fn parts<V, const N: usize>(state: &Array, part: fn(&Datum) -> Option<V>) -> Result<[V; N], DatumError> {
    let values: Option<Vec<V>> = state.values.iter().map(part).collect();
    values.and_then(|values| values.try_into().ok()).ok_or_else(|| {
        DatumError::InvalidParameterValue(format!(
            "the state must be an array of {N} values that are not null"
        ))
    })
}

/// The state is the count and the sum.
fn with_integer(state: &Array, value: i64) -> Result<Datum, DatumError> {
    let [count, sum] = parts(state, Datum::as_i64)?;
    Ok(Datum::array(T::INT8, vec![Datum::Int8(plus(count, 1)?), Datum::Int8(plus(sum, value)?)]))
}

fn average_of_integers(state: &Array) -> Result<Option<Numeric>, DatumError> {
    let [count, sum] = parts(state, Datum::as_i64)?;
    (count != 0).then(|| Numeric::new(sum, 0).div(&Numeric::new(count, 0))).transpose()
}

/// The count, the sum, and the sum of the squared distances from the mean.
fn moments(state: &Array) -> Result<[f64; 3], DatumError> {
    parts(state, |part| if let Datum::Float8(value) = part { Some(*value) } else { None })
}

/// Source: Youngs and Cramer, "Some Results Relevant to Choice of Sum and Sum-of-Product Algorithms", 1971.
fn with_float(state: &Array, value: f64) -> Result<Datum, DatumError> {
    let [before, sum, squares] = moments(state)?;
    let (count, sum) = (before + 1.0, float::add(sum, value)?);

    let squares = match value.is_finite() {
        true if before > 0.0 => float::add(squares, (value * count - sum).powi(2) / (count * before))?,
        true => squares,
        false => f64::NAN,
    };
    Ok(Datum::array(T::FLOAT8, [count, sum, squares].map(Datum::Float8).to_vec()))
}

fn average_of_floats(state: &Array) -> Result<Option<f64>, DatumError> {
    moments(state).map(|[count, sum, _]| (count != 0.0).then(|| sum / count))
}

/// `lost_degrees`: of freedom; 1 for a sample.
fn variance(state: &Array, lost_degrees: f64) -> Result<Option<f64>, DatumError> {
    moments(state).map(|[count, _, squares]| (count > lost_degrees).then(|| squares / (count - lost_degrees)))
}

fn deviation(state: &Array, lost_degrees: f64) -> Result<Option<f64>, DatumError> {
    Ok(variance(state, lost_degrees)?.map(f64::sqrt))
}

const INTEGERS: T = T::INT8_ARRAY;
const FLOATS: T = T::FLOAT8_ARRAY;

#[rustfmt::skip]
pub static FUNCTIONS: &[Function] = &[
    step(1219, "int8inc", &[T::INT8], T::INT8, eval!(|count: i64| plus(count, 1))),
    step(3546, "int8dec", &[T::INT8], T::INT8, eval!(|count: i64| plus(count, -1))),
    step(2804, "int8inc_any", &[T::INT8, T::ANY], T::INT8, eval!(|count: i64| plus(count, 1))),
    step(3547, "int8dec_any", &[T::INT8, T::ANY], T::INT8, eval!(|count: i64| plus(count, -1))),
    lenient(1840, "int2_sum", &[T::INT8, T::INT2], eval!(|sum: Option<i64>, value: Option<i16>| summed(sum, value.map(i64::from)))),
    lenient(1841, "int4_sum", &[T::INT8, T::INT4], eval!(|sum: Option<i64>, value: Option<i32>| summed(sum, value.map(i64::from)))),
    step(1962, "int2_avg_accum", &[INTEGERS, T::INT2], INTEGERS, eval!(|state: &Array, value: i16| with_integer(state, value.into()))),
    step(1963, "int4_avg_accum", &[INTEGERS, T::INT4], INTEGERS, eval!(|state: &Array, value: i32| with_integer(state, value.into()))),
    step(1964, "int8_avg", &[INTEGERS], T::NUMERIC, eval!(|state: &Array| average_of_integers(state))),
    step(208, "float4_accum", &[FLOATS, T::FLOAT4], FLOATS, eval!(|state: &Array, value: f32| with_float(state, value.into()))),
    step(222, "float8_accum", &[FLOATS, T::FLOAT8], FLOATS, eval!(|state: &Array, value: f64| with_float(state, value))),
    step(1830, "float8_avg", &[FLOATS], T::FLOAT8, eval!(|state: &Array| average_of_floats(state))),
    step(2512, "float8_var_pop", &[FLOATS], T::FLOAT8, eval!(|state: &Array| variance(state, 0.0))),
    step(1831, "float8_var_samp", &[FLOATS], T::FLOAT8, eval!(|state: &Array| variance(state, 1.0))),
    step(2513, "float8_stddev_pop", &[FLOATS], T::FLOAT8, eval!(|state: &Array| deviation(state, 0.0))),
    step(1832, "float8_stddev_samp", &[FLOATS], T::FLOAT8, eval!(|state: &Array| deviation(state, 1.0))),
    choice(2515, "booland_statefunc", &[T::BOOL; 2], SMALLER),
    choice(2516, "boolor_statefunc", &[T::BOOL; 2], LARGER),
    choice(770, "int2larger", &[T::INT2; 2], LARGER),
    choice(771, "int2smaller", &[T::INT2; 2], SMALLER),
    choice(768, "int4larger", &[T::INT4; 2], LARGER),
    choice(769, "int4smaller", &[T::INT4; 2], SMALLER),
    choice(1236, "int8larger", &[T::INT8; 2], LARGER),
    choice(1237, "int8smaller", &[T::INT8; 2], SMALLER),
    choice(209, "float4larger", &[T::FLOAT4; 2], LARGER),
    choice(211, "float4smaller", &[T::FLOAT4; 2], SMALLER),
    choice(223, "float8larger", &[T::FLOAT8; 2], LARGER),
    choice(224, "float8smaller", &[T::FLOAT8; 2], SMALLER),
    choice(1767, "numeric_larger", &[T::NUMERIC; 2], LARGER),
    choice(1766, "numeric_smaller", &[T::NUMERIC; 2], SMALLER),
    choice(1138, "date_larger", &[T::DATE; 2], LARGER),
    choice(1139, "date_smaller", &[T::DATE; 2], SMALLER),
    choice(1377, "time_larger", &[T::TIME; 2], LARGER),
    choice(1378, "time_smaller", &[T::TIME; 2], SMALLER),
    choice(2036, "timestamp_larger", &[T::TIMESTAMP; 2], LARGER),
    choice(2035, "timestamp_smaller", &[T::TIMESTAMP; 2], SMALLER),
    choice(1196, "timestamptz_larger", &[T::TIMESTAMPTZ; 2], LARGER),
    choice(1195, "timestamptz_smaller", &[T::TIMESTAMPTZ; 2], SMALLER),
    choice(1198, "interval_larger", &[T::INTERVAL; 2], LARGER),
    choice(1197, "interval_smaller", &[T::INTERVAL; 2], SMALLER),
    choice(515, "array_larger", &[T::ANYARRAY; 2], LARGER),
    choice(516, "array_smaller", &[T::ANYARRAY; 2], SMALLER),
];
