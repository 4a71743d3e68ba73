//! The functions that make values of `json` and `jsonb` of SQL values, and rows of them (manual 9.16).

use super::args::{eval, get};
use super::{f, fs, n, ns, optional, variadic};
use crate::function::Function;
use crate::json::convert::{self, to_jsonb, to_jsonb_array, to_jsonb_object, write_array, write_json};
use crate::json::error::Condition;
use crate::json::part::Part;
use crate::record::RowType;
use crate::{Array, Datum, DatumError, EvalContext, TypeId as T};
use std::borrow::Cow;

type Members<'a> = Vec<(Cow<'a, str>, &'a Datum)>;

/// `to_json`, and `row_to_json` and `array_to_json` with their flag for line feeds.
fn to_json(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let has_line_feeds = args.len() > 1 && get(args, 1)?;
    let mut out = String::new();
    write_json(ctx, &mut out, get(args, 0)?, if has_line_feeds { ",\n " } else { "," })?;
    Ok(Datum::Json(out.into()))
}

pub(super) fn build_array(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let mut out = String::new();
    write_array(ctx, &mut out, args, ", ")?;
    Ok(Datum::Json(out.into()))
}

pub(super) fn build_jsonb_array(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    to_jsonb_array(ctx, args).map(Datum::Jsonb)
}

/// Makes an object of the type `RESULT`.
pub(super) fn object<const RESULT: u32>(
    ctx: &EvalContext,
    members: Members<'_>,
) -> Result<Datum, DatumError> {
    if T(RESULT) == T::JSONB {
        crate::budget::reserve(2 * size_of_val(members.as_slice()))?;
        return to_jsonb_object(ctx, members.into_iter()).map(Datum::Jsonb);
    }
    let mut out = String::from("{");
    for (index, (key, value)) in members.iter().enumerate() {
        out.push_str(if index > 0 { ", " } else { "" });
        convert::write_member(ctx, &mut out, key, value)?;
    }
    out.push('}');
    Ok(Datum::Json(out.into()))
}

fn build_object<const RESULT: u32>(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let invalid = |what: &str| Condition::InvalidParameterValue.error(what);
    if !args.len().is_multiple_of(2) {
        let hint = format!(
            "The arguments of {}_build_object() must consist of alternating keys and values.",
            T(RESULT)
        );
        return Err(invalid("argument list must have even number of elements").with_hint(hint).into());
    }

    let mut members = Vec::with_capacity(args.len() / 2);
    for (pair, number) in args.chunks_exact(2).zip((1usize..).step_by(2)) {
        if pair[0].is_null() {
            return Err(DatumError::from(match T(RESULT) {
                T::JSONB => invalid(&format!("argument {number}: key must not be null")),
                _ => invalid(&format!("argument {number} cannot be null"))
                    .with_hint("Object keys should be text."),
            }));
        }
        members.push((convert::key(ctx, &pair[0])?, &pair[1]));
    }
    object::<RESULT>(ctx, members)
}

/// `json_object` of one array with keys and values by turns, or of an array of keys and one of values.
fn object_of_arrays<const RESULT: u32>(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let keys: &Array = get(args, 0)?;
    let values: Option<&Array> = if args.len() > 1 { Some(get(args, 1)?) } else { None };
    let unfit = |what: &str| Err(DatumError::ArraySubscriptError(what.into()));
    match (&keys.inner[..], values) {
        ([], None) => {}
        ([], Some(values)) if !values.is_multidimensional() => {}
        ([columns], None) if columns.length == 2 => {}
        ([_], None) => return unfit("array must have two columns"),
        _ => return unfit("wrong number of array subscripts"),
    }

    let (first, second) = (&keys.values, values.map(|values| &values.values));
    let pairs: Vec<(&Datum, &Datum)> = match second {
        None if !first.len().is_multiple_of(2) => return unfit("array must have even number of elements"),
        None => first.chunks_exact(2).map(|pair| (&pair[0], &pair[1])).collect(),
        Some(values) if values.is_empty() != first.is_empty() => {
            return unfit("wrong number of array subscripts");
        }
        Some(values) if values.len() != first.len() => return unfit("mismatched array dimensions"),
        Some(values) => first.iter().zip(values).collect(),
    };

    let members = pairs.into_iter().map(|(key, value)| Some((Cow::Borrowed(key.as_str()?), value)));
    let null_key = || DatumError::NullValueNotAllowed("null value not allowed for object key".into());
    object::<RESULT>(ctx, members.collect::<Option<_>>().ok_or_else(null_key)?)
}

fn to_record(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    RowType::of_call(args.get(1))?.populate(ctx, &Datum::Null, get(args, 0)?).map(Datum::Record)
}

fn populate_record(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let base: &Datum = get(args, 0)?;
    let Some(object) = get::<Option<Part<'_>>>(args, 1)? else { return Ok(base.clone()) };
    RowType::of_call(args.get(2))?.populate(ctx, base, object).map(Datum::Record)
}

const JSON: u32 = T::JSON.0;
const JSONB: u32 = T::JSONB.0;

pub static FUNCTIONS: &[Function] = &[
    fs(3176, "to_json", &[T::ANYELEMENT], T::JSON, to_json),
    fs(3787, "to_jsonb", &[T::ANYELEMENT], T::JSONB, eval!(ctx, |value: &Datum| to_jsonb(ctx, value))),
    fs(3153, "array_to_json", &[T::ANYARRAY], T::JSON, to_json),
    fs(3154, "array_to_json", &[T::ANYARRAY, T::BOOL], T::JSON, to_json),
    fs(3155, "row_to_json", &[T::RECORD], T::JSON, to_json),
    fs(3156, "row_to_json", &[T::RECORD, T::BOOL], T::JSON, to_json),
    variadic(ns(3198, "json_build_array", &[T::ANY], T::JSON, build_array)),
    n(3199, "json_build_array", &[], T::JSON, build_array),
    variadic(ns(3271, "jsonb_build_array", &[T::ANY], T::JSONB, build_jsonb_array)),
    ns(3272, "jsonb_build_array", &[], T::JSONB, build_jsonb_array),
    variadic(ns(3200, "json_build_object", &[T::ANY], T::JSON, build_object::<JSON>)),
    n(3201, "json_build_object", &[], T::JSON, build_object::<JSON>),
    variadic(ns(3273, "jsonb_build_object", &[T::ANY], T::JSONB, build_object::<JSONB>)),
    ns(3274, "jsonb_build_object", &[], T::JSONB, build_object::<JSONB>),
    f(3202, "json_object", &[T::TEXT_ARRAY], T::JSON, object_of_arrays::<JSON>),
    f(3203, "json_object", &[T::TEXT_ARRAY, T::TEXT_ARRAY], T::JSON, object_of_arrays::<JSON>),
    f(3263, "jsonb_object", &[T::TEXT_ARRAY], T::JSONB, object_of_arrays::<JSONB>),
    f(3264, "jsonb_object", &[T::TEXT_ARRAY, T::TEXT_ARRAY], T::JSONB, object_of_arrays::<JSONB>),
    fs(3204, "json_to_record", &[T::JSON], T::RECORD, to_record),
    fs(3490, "jsonb_to_record", &[T::JSONB], T::RECORD, to_record),
    optional(
        1,
        ns(3960, "json_populate_record", &[T::ANYELEMENT, T::JSON, T::BOOL], T::ANYELEMENT, populate_record),
    ),
    ns(3209, "jsonb_populate_record", &[T::ANYELEMENT, T::JSONB], T::ANYELEMENT, populate_record),
];
