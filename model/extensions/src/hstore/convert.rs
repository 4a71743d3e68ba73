//! Converts between `hstore` and arrays, rows and JSON.

use super::value::{Hstore, build};
use datum::functions::args::get;
use datum::record::RowType;
use datum::{Array, Datum, DatumError, EvalContext, Jsonb, Record, budget, json, text_format};
use std::sync::Arc;

fn shape_error(message: &str) -> Result<Datum, DatumError> {
    Err(DatumError::ArraySubscriptError(message.into()))
}

fn from_datums<'a>(pairs: impl Iterator<Item = (&'a Datum, &'a Datum)>) -> Result<Datum, DatumError> {
    let texts: Option<Vec<_>> = pairs.map(|(key, value)| Some((key.as_str()?, value.as_str()))).collect();
    build(
        texts
            .ok_or_else(|| DatumError::NullValueNotAllowed("null value not allowed for hstore key".into()))?,
    )
}

pub fn from_pair(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (key, value): (Option<&str>, Option<&str>) = (get(args, 0)?, get(args, 1)?);
    key.map_or(Ok(Datum::Null), |key| build([(key, value)]))
}

/// From alternating keys and values, or from a matrix of two columns.
pub fn from_array(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let array: &Array = get(args, 0)?;
    match &array.inner[..] {
        [] if !array.values.len().is_multiple_of(2) => shape_error("array must have even number of elements"),
        [columns] if columns.length != 2 => shape_error("array must have two columns"),
        [] | [_] => from_datums(array.values.as_chunks::<2>().0.iter().map(|[key, value]| (key, value))),
        _ => shape_error("wrong number of array subscripts"),
    }
}

/// From keys and their values. Without the second array, all values are NULL.
pub fn from_arrays(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let Some(keys) = get::<Option<&Array>>(args, 0)? else { return Ok(Datum::Null) };
    let values: Option<&Array> = get(args, 1)?;
    if keys.is_multidimensional() || values.is_some_and(Array::is_multidimensional) {
        return shape_error("wrong number of array subscripts");
    }

    match values {
        Some(values) if keys.dimension(1) != values.dimension(1) => {
            shape_error("arrays must have same bounds")
        }
        Some(values) => from_datums(keys.values.iter().zip(&values.values)),
        None => from_datums(keys.values.iter().zip(std::iter::repeat(&Datum::Null))),
    }
}

/// The type and the fields of a row, which are all NULL if the row is. `declared` is the type that the binder knows, if any.
fn fields(row: &Datum, declared: Option<&Datum>) -> Result<(Arc<RowType>, Vec<Datum>), DatumError> {
    let declared = declared.and_then(RowType::from_datum);
    match row {
        Datum::Record(record) => {
            let row_type = declared.filter(|declared| declared.types.len() == record.len());
            let row_type = row_type.or_else(|| record.row_type().cloned()).unwrap_or_else(|| {
                let types = (0..record.len()).map(|at| record.field_type(at)).collect();
                Arc::new(match record.names() {
                    Some(names) => RowType::anonymous(names.into(), types),
                    None => RowType::unnamed(types),
                })
            });
            Ok((row_type, record.to_vec()))
        }
        Datum::Null => {
            let row_type = declared
                .ok_or_else(|| DatumError::WrongObjectType("record type has not been registered".into()))?;
            let nulls = vec![Datum::Null; row_type.types.len()];
            Ok((row_type, nulls))
        }
        _ => Err(DatumError::DatatypeMismatch("first argument must be a rowtype".into())),
    }
}

pub fn from_record(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (row_type, values) = fields(get(args, 0)?, args.get(1))?;
    let mut texts = Vec::with_capacity(values.len());
    for (value, ty) in values.iter().zip(&row_type.types) {
        texts.push(if value.is_null() { None } else { Some(text_format::try_output(value, ty.id, ctx)?) });
    }
    build(row_type.names.iter().zip(&texts).map(|(name, text)| (&**name, text.as_deref())))
}

/// Replaces the fields of a row that an hstore names. The binder checks their domains.
pub fn populate_record(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let row: &Datum = get(args, 0)?;
    let Some(hstore) = get::<Option<Hstore>>(args, 1)? else { return Ok(row.clone()) };
    let (row_type, mut values) = fields(row, args.get(2))?;

    let lookup = hstore.lookup();
    for ((value, name), ty) in values.iter_mut().zip(row_type.names.iter()).zip(&row_type.types) {
        if let Some((_, text)) = lookup.get(name) {
            *value = text.map_or(Ok(Datum::Null), |text| text_format::input(*ty, text, ctx))?;
        }
    }
    Ok(Datum::Record(Record::typed(row_type, values)))
}

fn is_json_number(text: &str) -> bool {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
    let exponent = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
    [whole, fraction, exponent].into_iter().all(is_digits) && (whole == "0" || !whole.starts_with('0'))
}

/// Booleans and numbers lose their quotes.
fn append_loose(out: &mut String, text: &str) -> Result<(), DatumError> {
    let bare = match text {
        "t" => "true",
        "f" => "false",
        _ if is_json_number(text) => text,
        _ => return json::append_quoted(out, text),
    };
    budget::grow_value(out.len() + bare.len())?;
    out.push_str(bare);
    Ok(())
}

type AppendValue = fn(&mut String, &str) -> Result<(), DatumError>;

fn json_text(args: &[Datum], append_value: AppendValue) -> Result<String, DatumError> {
    let mut out = String::from("{");
    for (at, (key, value)) in get::<Hstore>(args, 0)?.pairs().enumerate() {
        out.push_str(if at > 0 { ", " } else { "" });
        json::append_quoted(&mut out, key)?;
        out.push_str(": ");
        match value {
            Some(value) => append_value(&mut out, value)?,
            None => out.push_str("null"),
        }
    }
    budget::grow_value(out.len())?;
    Ok(out + "}")
}

pub fn to_json(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Json(json_text(args, json::append_quoted)?.into()))
}

pub fn to_loose_json(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Json(json_text(args, append_loose)?.into()))
}

pub fn to_jsonb(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Jsonb::parse(&json_text(args, json::append_quoted)?).map(Datum::Jsonb)
}

pub fn to_loose_jsonb(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Jsonb::parse(&json_text(args, append_loose)?).map(Datum::Jsonb)
}
