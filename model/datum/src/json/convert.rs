//! Makes JSON of SQL values: numbers and booleans bare, arrays and rows as arrays and objects, the rest as strings.

use super::error::{check_size, invalid};
use super::text::{quote, quote_within};
use crate::context::DateStyle;
use crate::functions::output::output;
use crate::jsonb::{Jsonb, build};
use crate::{Cast, Datum, DatumError, EvalContext, Numeric, Record, TypeId};
use std::borrow::Cow;

/// Whether a value is the document `null`. ABSENT ON NULL leaves that out of a `jsonb` object too, as in PostgreSQL.
pub(crate) fn is_json_null(value: &Datum) -> bool {
    match value {
        Datum::Jsonb(document) => document.root().kind() == super::Kind::Null,
        Datum::Json(text) => text.trim_ascii() == "null",
        _ => false,
    }
}

/// The text of a value that is neither array nor row, without quotes. Times are spelled as ISO 8601 has them.
fn scalar_text<'a>(ctx: &EvalContext, value: &'a Datum) -> Result<Cow<'a, str>, DatumError> {
    let iso = || output(&EvalContext { date_style: DateStyle::Iso, ..ctx.clone() }, value);
    Ok(match value {
        Datum::Text(text) => Cow::Borrowed(text),
        Datum::Bool(truth) => truth.to_string().into(),
        Datum::Date(_) => iso()?.into(),
        Datum::Timestamp(_) | Datum::Timestamptz(_) => {
            let mut text = iso()?.replacen(' ', "T", 1);
            // An offset has its minutes even if they are zero.
            let end = text.trim_end_matches(" BC").len();
            if text.rfind(['+', '-']) == end.checked_sub(3) {
                text.insert_str(end, ":00");
            }
            text.into()
        }
        _ => output(ctx, value)?.into(),
    })
}

/// NaN and the infinities are no numbers of JSON.
fn is_number(value: &Datum) -> bool {
    match value {
        Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_) => true,
        Datum::Float4(number) => number.is_finite(),
        Datum::Float8(number) => number.is_finite(),
        Datum::Numeric(number) => number.is_finite(),
        _ => false,
    }
}

/// The cast by which a value of an extension's type becomes JSON, instead of a string.
fn cast_to_json(value: &Datum) -> Option<&'static Cast> {
    let Datum::Packed(ty, _) = value else { return None };
    ty.extension()?.casts.iter().find(|cast| (cast.from, cast.to) == (*ty, TypeId::JSON))
}

/// The key of an object that a value other than NULL makes.
pub(crate) fn key<'a>(ctx: &EvalContext, value: &'a Datum) -> Result<Cow<'a, str>, DatumError> {
    if matches!(value, Datum::Array(_) | Datum::Record(_) | Datum::Json(_) | Datum::Jsonb(_))
        || cast_to_json(value).is_some()
    {
        return invalid("key value must be scalar, not array, composite, or json");
    }
    scalar_text(ctx, value)
}

fn rows(array: &crate::Array) -> Result<Vec<Datum>, DatumError> {
    array.rows().map(|row| Datum::from(row).bounded()).collect()
}

fn field_name(row: &Record, index: usize) -> Cow<'_, str> {
    match row.names() {
        Some(names) => Cow::Borrowed(&names[index]),
        None => format!("f{}", index + 1).into(),
    }
}

/// A field of a row. A reg* value becomes its name, which by itself it would not know.
fn field_value<'a>(ctx: &EvalContext, row: &'a Record, index: usize) -> Cow<'a, Datum> {
    match (&row[index], row.field_type(index).id) {
        (value @ Datum::Oid(_), ty) if ty.is_reg() => {
            Cow::Owned(Datum::text(crate::text_format::output(value, ty, ctx)))
        }
        (value, _) => Cow::Borrowed(value),
    }
}

/// Appends a value as JSON text. `separator` stands between its own elements or fields.
pub(crate) fn write_json(
    ctx: &EvalContext,
    out: &mut String,
    value: &Datum,
    separator: &str,
) -> Result<(), DatumError> {
    if let Some(cast) = cast_to_json(value) {
        return write_json(ctx, out, &(cast.eval)(ctx, std::slice::from_ref(value))?, separator);
    }

    match value {
        Datum::Null | Datum::Void => out.push_str("null"),
        Datum::Json(text) => out.push_str(text),
        Datum::Jsonb(document) => document.root().write_within(out, check_size)?,
        Datum::Array(array) if array.is_multidimensional() => {
            write_array(ctx, out, &rows(array)?, separator)?
        }
        Datum::Array(array) => write_array(ctx, out, &array.values, separator)?,
        Datum::Record(row) => {
            out.push('{');
            for index in 0..row.len() {
                out.push_str(if index > 0 { separator } else { "" });
                quote(out, &field_name(row, index));
                out.push(':');
                write_json(ctx, out, &field_value(ctx, row, index), ",")?;
            }
            out.push('}');
        }
        _ if is_number(value) || matches!(value, Datum::Bool(_)) => out.push_str(&scalar_text(ctx, value)?),
        _ => quote_within(out, &scalar_text(ctx, value)?, check_size)?,
    }
    check_size(out.len())
}

pub(crate) fn write_array(
    ctx: &EvalContext,
    out: &mut String,
    values: &[Datum],
    separator: &str,
) -> Result<(), DatumError> {
    out.push('[');
    for (index, value) in values.iter().enumerate() {
        out.push_str(if index > 0 { separator } else { "" });
        write_json(ctx, out, value, ",")?;
    }
    out.push(']');
    Ok(())
}

/// Appends `"key" : value`, as the functions that make objects write a member.
pub(crate) fn write_member(
    ctx: &EvalContext,
    out: &mut String,
    key: &str,
    value: &Datum,
) -> Result<(), DatumError> {
    quote_within(out, key, check_size)?;
    out.push_str(" : ");
    write_json(ctx, out, value, ",")
}

pub(crate) fn to_jsonb(ctx: &EvalContext, value: &Datum) -> Result<Jsonb, DatumError> {
    crate::budget::reserve(value.payload_bytes() + crate::budget::CALL_STEPS)?;
    if let Some(cast) = cast_to_json(value) {
        return to_jsonb(ctx, &(cast.eval)(ctx, std::slice::from_ref(value))?);
    }

    Ok(match value {
        Datum::Null | Datum::Void => build::null(),
        Datum::Bool(truth) => build::boolean(*truth),
        Datum::Json(text) => Jsonb::parse(text)?,
        Datum::Jsonb(document) => document.clone(),
        Datum::Array(array) if array.is_multidimensional() => to_jsonb_array(ctx, &rows(array)?)?,
        Datum::Array(array) => to_jsonb_array(ctx, &array.values)?,
        Datum::Record(row) => {
            let fields: Vec<_> = (0..row.len()).map(|index| field_value(ctx, row, index)).collect();
            let members = fields.iter().enumerate().map(|(index, field)| (field_name(row, index), &**field));
            to_jsonb_object(ctx, members)?
        }
        Datum::Numeric(number) if number.is_finite() => build::number(number.clone()),
        _ if is_number(value) => build::number(match value.as_i64() {
            Some(integer) => Numeric::from(integer),
            None => scalar_text(ctx, value)?.parse()?,
        }),
        _ => build::string(&scalar_text(ctx, value)?),
    })
}

pub(crate) fn to_jsonb_array(ctx: &EvalContext, values: &[Datum]) -> Result<Jsonb, DatumError> {
    let elements = values.iter().map(|value| to_jsonb(ctx, value)).collect::<Result<Vec<_>, _>>()?;
    build::array(elements.iter().map(Jsonb::root))
}

pub(crate) fn to_jsonb_object<'a>(
    ctx: &EvalContext,
    members: impl Iterator<Item = (Cow<'a, str>, &'a Datum)>,
) -> Result<Jsonb, DatumError> {
    let members = members.map(|(key, value)| Ok((key, to_jsonb(ctx, value)?)));
    let members = members.collect::<Result<Vec<_>, DatumError>>()?;
    build::object(members.iter().map(|(key, value)| (&**key, value.root())))
}
