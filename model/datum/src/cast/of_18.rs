//! The casts that only a database of version 18 has, or that answer differently there. The binder prefers them to the registry's.

use super::json;
use crate::function::{Cast, CastContext, EvalFn, Volatility};
use crate::functions::args::{eval, get, pure};
use crate::json::Kind;
use crate::jsonb::Node;
use crate::text_format::number_forms::input_in;
use crate::{Datum, DatumError, EvalContext, PostgresVersion, TypeId as T};

const fn explicit(from: T, to: T, eval: EvalFn) -> Cast {
    Cast { from, to, context: CastContext::Explicit, volatility: Volatility::Immutable, eval }
}

/// The session's date style and time zone decide what the text means.
const fn text_to_time<const TO: u32>() -> Cast {
    Cast { volatility: Volatility::Stable, ..explicit(T::TEXT, T(TO), read::<TO>) }
}

static CASTS: [Cast; 20] = [
    explicit(T::JSONB, T::BOOL, |ctx, args| unless_json_null(json::JSONB_TO_BOOL, ctx, args)),
    explicit(T::JSONB, T::INT2, |ctx, args| unless_json_null(json::JSONB_TO_INT2, ctx, args)),
    explicit(T::JSONB, T::INT4, |ctx, args| unless_json_null(json::JSONB_TO_INT4, ctx, args)),
    explicit(T::JSONB, T::INT8, |ctx, args| unless_json_null(json::JSONB_TO_INT8, ctx, args)),
    explicit(T::JSONB, T::FLOAT4, |ctx, args| unless_json_null(json::JSONB_TO_FLOAT4, ctx, args)),
    explicit(T::JSONB, T::FLOAT8, |ctx, args| unless_json_null(json::JSONB_TO_FLOAT8, ctx, args)),
    explicit(T::JSONB, T::NUMERIC, |ctx, args| unless_json_null(json::JSONB_TO_NUMERIC, ctx, args)),
    explicit(T::TEXT, T::INT2, read::<{ T::INT2.0 }>),
    explicit(T::TEXT, T::INT4, read::<{ T::INT4.0 }>),
    explicit(T::TEXT, T::INT8, read::<{ T::INT8.0 }>),
    explicit(T::TEXT, T::NUMERIC, read::<{ T::NUMERIC.0 }>),
    text_to_time::<{ T::DATE.0 }>(),
    text_to_time::<{ T::TIMESTAMP.0 }>(),
    text_to_time::<{ T::TIMESTAMPTZ.0 }>(),
    explicit(T::INT2, T::BYTEA, pure!(|n: i16| n.to_be_bytes().to_vec())),
    explicit(T::INT4, T::BYTEA, pure!(|n: i32| n.to_be_bytes().to_vec())),
    explicit(T::INT8, T::BYTEA, pure!(|n: i64| n.to_be_bytes().to_vec())),
    explicit(T::BYTEA, T::INT2, eval!(|bytes: &[u8]| padded(bytes, "smallint").map(i16::from_be_bytes))),
    explicit(T::BYTEA, T::INT4, eval!(|bytes: &[u8]| padded(bytes, "integer").map(i32::from_be_bytes))),
    explicit(T::BYTEA, T::INT8, eval!(|bytes: &[u8]| padded(bytes, "bigint").map(i64::from_be_bytes))),
];

/// Finds the cast between two types. The casts from `text` also serve the other string types.
pub fn find(from: T, to: T) -> Option<&'static Cast> {
    let from = if matches!(from, T::VARCHAR | T::BPCHAR) { T::TEXT } else { from };
    CASTS.iter().find(|cast| (cast.from, cast.to) == (from, to))
}

/// Whether a cast is one of these.
pub fn contains(cast: &Cast) -> bool {
    CASTS.as_ptr_range().contains(&std::ptr::from_ref(cast))
}

fn read<const TO: u32>(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    input_in(PostgresVersion::V18, T(TO).plain(), get(args, 0)?, ctx)
}

/// The JSON `null` becomes NULL, where version 15 refuses it.
fn unless_json_null(cast: EvalFn, ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    if get::<Node<'_>>(args, 0)?.kind() == Kind::Null { Ok(Datum::Null) } else { cast(ctx, args) }
}

/// Extends big-endian bytes with leading zeros.
fn padded<const N: usize>(bytes: &[u8], type_name: &str) -> Result<[u8; N], DatumError> {
    let start = N.checked_sub(bytes.len()).ok_or_else(|| DatumError::out_of_range(type_name))?;
    let mut all = [0; N];
    all[start..].copy_from_slice(bytes);
    Ok(all)
}
