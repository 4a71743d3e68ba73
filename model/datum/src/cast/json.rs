//! The casts between `json` and `jsonb`, and those of a scalar of `jsonb` to an SQL type.

use crate::function::EvalFn;
use crate::functions::args::{eval, get};
use crate::json::Kind;
use crate::json::convert::to_jsonb;
use crate::json::error::invalid;
use crate::jsonb::Node;
use crate::{Datum, DatumError, EvalContext, Numeric, TypeId};

pub(super) const JSON_TO_JSONB: EvalFn = eval!(ctx, |value: &Datum| to_jsonb(ctx, value));
pub(super) const JSONB_TO_INT2: EvalFn = eval!(|value: Node<'_>| number(value, TypeId::INT2)?.to_i16());
pub(super) const JSONB_TO_INT4: EvalFn = eval!(|value: Node<'_>| number(value, TypeId::INT4)?.to_i32());
pub(super) const JSONB_TO_INT8: EvalFn = eval!(|value: Node<'_>| number(value, TypeId::INT8)?.to_i64());
pub(super) const JSONB_TO_FLOAT4: EvalFn = eval!(|value: Node<'_>| number(value, TypeId::FLOAT4)?.to_f32());
pub(super) const JSONB_TO_FLOAT8: EvalFn = eval!(|value: Node<'_>| number(value, TypeId::FLOAT8)?.to_f64());
pub(super) const JSONB_TO_NUMERIC: EvalFn = eval!(|value: Node<'_>| number(value, TypeId::NUMERIC));
pub(super) const JSONB_TO_BOOL: EvalFn =
    eval!(|value: Node<'_>| value.as_bool().map_or_else(|| unfit(value, TypeId::BOOL), Ok));

pub(super) fn jsonb_to_json(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Json(get::<Node<'_>>(args, 0)?.printed()?.into()))
}

fn number(value: Node<'_>, to: TypeId) -> Result<Numeric, DatumError> {
    value.as_number().map_or_else(|| unfit(value, to), Ok)
}

fn unfit<T>(value: Node<'_>, to: TypeId) -> Result<T, DatumError> {
    let kind = if value.kind() == Kind::Number { "numeric" } else { value.kind().name() };
    invalid(format!("cannot cast jsonb {kind} to type {to}"))
}
