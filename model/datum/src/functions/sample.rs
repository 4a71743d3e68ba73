//! The functions behind TABLESAMPLE. SQL cannot call them by name.
//!
//! A hash of the seed and a row's primary key decides whether the row is taken. So a cell can decide it, and a seed gives the same
//! sample wherever the rows lie and in whichever order they are read.

use super::args::{eval, get};
use super::{n, variadic};
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T, key};

/// Checks a percentage, and gives it as a fraction.
pub static FRACTION: Function =
    n(0, "sample_fraction", &[T::FLOAT4], T::FLOAT8, eval!(|percent: Option<f32>| fraction(percent)));
/// Checks the argument of REPEATABLE.
pub static SEED: Function = n(
    0,
    "sample_seed",
    &[T::FLOAT8],
    T::FLOAT8,
    eval!(|seed: Option<f64>| seed.ok_or(DatumError::NullSampleSeed)),
);
/// Takes the fraction, and then the values to hash.
pub static IS_TAKEN: Function = variadic(n(0, "is_sampled", &[T::FLOAT8, T::ANY], T::BOOL, is_taken));

fn fraction(percent: Option<f32>) -> Result<f64, DatumError> {
    match percent {
        Some(percent @ 0.0..=100.0) => Ok(f64::from(percent) / 100.0),
        Some(_) => Err(DatumError::InvalidSampleArgument("sample percentage must be between 0 and 100")),
        None => Err(DatumError::InvalidSampleArgument("TABLESAMPLE parameter cannot be null")),
    }
}

/// Source: Steele, Lea and Flood, "Fast splittable pseudorandom number generators", OOPSLA 2014 (SplitMix64).
fn mix(state: u64) -> u64 {
    let z = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}

fn is_taken(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let mut bytes = Vec::new();
    args.iter().skip(1).for_each(|value| key::encode(&mut bytes, T::UNKNOWN, value));

    let hash = bytes.into_iter().fold(0, |hash, byte| mix(hash ^ u64::from(byte)));
    let uniform = (hash >> 11) as f64 / (1u64 << 53) as f64;
    Ok(Datum::Bool(uniform < get::<f64>(args, 0)?))
}
