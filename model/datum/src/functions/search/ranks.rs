//! `ts_rank` and `ts_rank_cd`.

use super::rows::f;
use crate::function::Function;
use crate::functions::args::get;
use crate::packed::search::Caller;
use crate::{Array, Datum, DatumError, EvalContext, TypeId as T};
use text_search::rank::{Scale, by_covers, by_frequency};
use text_search::{Query, Vector};

fn weights(array: &Array) -> Result<[f32; 4], DatumError> {
    let misshapen = |how: &str| Err(DatumError::ArraySubscriptError(format!("array of weight {how}")));
    match &array.values[..] {
        _ if array.dimension_count() != 1 => misshapen("must be one-dimensional"),
        all if all.len() < 4 => misshapen("is too short"),
        all if all.iter().any(Datum::is_null) => {
            Err(DatumError::NullValueNotAllowed("array of weight must not contain nulls".to_owned()))
        }
        all => Ok([get(all, 0)?, get(all, 1)?, get(all, 2)?, get(all, 3)?]),
    }
}

/// `[weights,] vector, query [, normalization]`
fn arguments(args: &[Datum]) -> Result<(Vector<'_>, Query, Scale), DatumError> {
    let (weights, args) = match args {
        [Datum::Array(array), rest @ ..] => (Some(weights(array)?), rest),
        _ => (None, args),
    };
    let normalization = if args.len() > 2 { get(args, 2)? } else { 0 };
    Ok((get(args, 0)?, get(args, 1)?, Scale::new(weights, normalization)?))
}

fn rank(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (vector, query, scale) = arguments(args)?;
    Ok(Datum::Float4(by_frequency(vector, &query, &scale, &Caller(None))?))
}

fn rank_covers(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (vector, query, scale) = arguments(args)?;
    Ok(Datum::Float4(by_covers(vector, &query, &scale, &Caller(None))?))
}

pub(crate) static FUNCTIONS: &[Function] = &[
    f(3703, "ts_rank", &[T::FLOAT4_ARRAY, T::TSVECTOR, T::TSQUERY, T::INT4], T::FLOAT4, rank),
    f(3704, "ts_rank", &[T::FLOAT4_ARRAY, T::TSVECTOR, T::TSQUERY], T::FLOAT4, rank),
    f(3705, "ts_rank", &[T::TSVECTOR, T::TSQUERY, T::INT4], T::FLOAT4, rank),
    f(3706, "ts_rank", &[T::TSVECTOR, T::TSQUERY], T::FLOAT4, rank),
    f(3707, "ts_rank_cd", &[T::FLOAT4_ARRAY, T::TSVECTOR, T::TSQUERY, T::INT4], T::FLOAT4, rank_covers),
    f(3708, "ts_rank_cd", &[T::FLOAT4_ARRAY, T::TSVECTOR, T::TSQUERY], T::FLOAT4, rank_covers),
    f(3709, "ts_rank_cd", &[T::TSVECTOR, T::TSQUERY, T::INT4], T::FLOAT4, rank_covers),
    f(3710, "ts_rank_cd", &[T::TSVECTOR, T::TSQUERY], T::FLOAT4, rank_covers),
];
