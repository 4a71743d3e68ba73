//! Random numbers in a range or with a normal distribution, and the error and gamma functions (manual 9.3).

use super::args::{eval, get, pure, random_bits};
use super::math::unit;
use super::{f, fv, optional};
use crate::function::Function;
use crate::numeric::pow10;
use crate::{Datum, DatumError, EvalContext, Numeric, Release::V0_10, TypeId as T};
use num_bigint::{BigInt, BigUint};

fn inverted_bounds() -> DatumError {
    DatumError::InvalidParameterValue("lower bound must be less than or equal to upper bound".into())
}

/// Draws uniformly from `min..=max`. A draw beyond the range is repeated, which happens less than half of the time.
fn random_integer(ctx: &EvalContext, min: i64, max: i64) -> Result<i64, DatumError> {
    if min > max {
        return Err(inverted_bounds());
    }
    let span = max.abs_diff(min);
    loop {
        let offset = random_bits(ctx)?.checked_shr(span.leading_zeros()).unwrap_or(0);
        if offset <= span {
            return Ok(min.wrapping_add_unsigned(offset));
        }
    }
}

/// As `random_integer`. The result has the greater scale of the two bounds.
fn random_numeric(ctx: &EvalContext, min: &Numeric, max: &Numeric) -> Result<Numeric, DatumError> {
    let scale = min.scale().max(max.scale());
    let digits_of = |bound: &Numeric, side: &str| match bound {
        Numeric::Finite { digits, scale: own } => Ok(digits * pow10(u32::from(scale - own))),
        other => {
            let what = if other.is_nan() { "NaN" } else { "infinity" };
            Err(DatumError::InvalidParameterValue(format!("{side} bound cannot be {what}")))
        }
    };
    let min = digits_of(min, "lower")?;
    let span = (digits_of(max, "upper")? - &min).to_biguint().ok_or_else(inverted_bounds)?;

    let words = span.bits().div_ceil(64);
    loop {
        let mut bytes = Vec::new();
        for _ in 0..words {
            bytes.extend(random_bits(ctx)?.to_le_bytes());
        }
        let offset = BigUint::from_bytes_le(&bytes) >> (words * 64 - span.bits());
        if offset <= span {
            return Ok(Numeric::new(min + BigInt::from(offset), scale));
        }
    }
}

/// Source: Box and Muller, "A Note on the Generation of Random Normal Deviates", 1958.
fn random_normal(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let mean: f64 = if args.is_empty() { 0.0 } else { get(args, 0)? };
    let deviation: f64 = if args.len() > 1 { get(args, 1)? } else { 1.0 };

    let radius = (-2.0 * (1.0 - unit(random_bits(ctx)?)).ln()).sqrt();
    let angle = std::f64::consts::TAU * unit(random_bits(ctx)?);
    Ok(Datum::Float8(mean + deviation * radius * angle.sin()))
}

fn out_of_range(what: &str) -> DatumError {
    DatumError::NumericValueOutOfRange(format!("value out of range: {what}"))
}

fn gamma(x: f64) -> Result<f64, DatumError> {
    match libm::tgamma(x) {
        _ if x.is_nan() || x == f64::INFINITY => Ok(x),
        0.0 => Err(out_of_range("underflow")),
        y if y.is_finite() => Ok(y),
        _ => Err(out_of_range("overflow")),
    }
}

fn log_gamma(x: f64) -> Result<f64, DatumError> {
    Some(libm::lgamma(x)).filter(|y| y.is_finite() || !x.is_finite()).ok_or_else(|| out_of_range("overflow"))
}

pub static FUNCTIONS: &[Function] = &[
    optional(2, fv(6212, "random_normal", &[T::FLOAT8, T::FLOAT8], T::FLOAT8, random_normal)).since(V0_10),
    fv(
        6339,
        "random",
        &[T::INT4, T::INT4],
        T::INT4,
        eval!(ctx, |min: i32, max: i32| random_integer(ctx, min.into(), max.into()).map(|n| n as i32)),
    )
    .since(V0_10),
    fv(
        6340,
        "random",
        &[T::INT8, T::INT8],
        T::INT8,
        eval!(ctx, |min: i64, max: i64| random_integer(ctx, min, max)),
    )
    .since(V0_10),
    fv(
        6341,
        "random",
        &[T::NUMERIC, T::NUMERIC],
        T::NUMERIC,
        eval!(ctx, |min: &Numeric, max: &Numeric| random_numeric(ctx, min, max)),
    )
    .since(V0_10),
    f(6219, "erf", &[T::FLOAT8], T::FLOAT8, pure!(|x: f64| libm::erf(x))).since(V0_10),
    f(6220, "erfc", &[T::FLOAT8], T::FLOAT8, pure!(|x: f64| libm::erfc(x))).since(V0_10),
    f(6383, "gamma", &[T::FLOAT8], T::FLOAT8, eval!(|x: f64| gamma(x))).since(V0_10),
    f(6384, "lgamma", &[T::FLOAT8], T::FLOAT8, eval!(|x: f64| log_gamma(x))).since(V0_10),
];
