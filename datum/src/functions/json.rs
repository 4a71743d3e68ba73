//! The `json` type and its constructors (manual 9.16): text that was checked and is kept as it was written. There are no
//! operators into it, and no `jsonb`.

use super::{n, ns, variadic};
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, TypeId as T, context::DateStyle};
use std::sync::Arc;

/// Checks a text and makes it a value.
///
/// # Errors
/// 22P02.
pub fn parse(text: &str) -> Result<Datum, DatumError> {
    match serde_json::from_str::<serde_json::Value>(text) {
        Ok(_) => Ok(Datum::Json(Arc::from(text))),
        Err(_) => Err(DatumError::MalformedText("invalid input syntax for type json".to_string())),
    }
}

fn quote(out: &mut String, text: &str) {
    out.push_str(&serde_json::Value::from(text).to_string());
}

fn list<'a>(ctx: &EvalContext, out: &mut String, values: impl Iterator<Item = &'a Datum>, separator: &str) {
    out.push('[');
    for (i, value) in values.enumerate() {
        if i > 0 {
            out.push_str(separator);
        }
        write(ctx, out, value);
    }
    out.push(']');
}

/// Appends a value as JSON: numbers and booleans bare, times as ISO 8601 has them, the rest as text.
fn write(ctx: &EvalContext, out: &mut String, value: &Datum) {
    match value {
        Datum::Null | Datum::Void => out.push_str("null"),
        Datum::Bool(b) => out.push_str(if *b { "true" } else { "false" }),
        Datum::Json(text) => out.push_str(text),
        Datum::Array(a) => list(ctx, out, a.values.iter(), ","),
        Datum::Record(fields) => {
            out.push('{');
            for (i, field) in fields.iter().enumerate() {
                out.push_str(if i > 0 { "," } else { "" });
                match fields.names() {
                    Some(names) => quote(out, &names[i]),
                    None => quote(out, &format!("f{}", i + 1)),
                }
                out.push(':');
                write(ctx, out, field);
            }
            out.push('}');
        }
        Datum::Date(_) | Datum::Timestamp(_) | Datum::Timestamptz(_) => {
            let iso = EvalContext { date_style: DateStyle::Iso, ..ctx.clone() };
            let mut text = super::output::output(&iso, value).replacen(' ', "T", 1);
            // `+00` is `+00:00` here.
            if matches!(value, Datum::Timestamptz(_)) && text.rfind(['+', '-']) == text.len().checked_sub(3) {
                text.push_str(":00");
            }
            quote(out, &text);
        }
        other => {
            let text = super::output::output(ctx, other);
            let number = matches!(
                other,
                Datum::Int2(_)
                    | Datum::Int4(_)
                    | Datum::Int8(_)
                    | Datum::Float4(_)
                    | Datum::Float8(_)
                    | Datum::Numeric(_)
            );
            // NaN and the infinities have no form of their own.
            if number && text.ends_with(|c: char| c.is_ascii_digit()) {
                out.push_str(&text);
            } else {
                quote(out, &text);
            }
        }
    }
}

fn build_object(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    if !args.len().is_multiple_of(2) {
        let what = "argument list must have even number of elements".to_string();
        return Err(DatumError::InvalidParameterValue(what));
    }
    let mut out = String::from("{");
    for (i, pair) in args.chunks_exact(2).enumerate() {
        if pair[0].is_null() {
            let what = format!("argument {}: key must not be null", 2 * i + 1);
            return Err(DatumError::NullValueNotAllowed(what));
        }
        if matches!(pair[0], Datum::Array(_) | Datum::Record(_) | Datum::Json(_)) {
            let what = "key value must be scalar, not array, composite, or json".to_string();
            return Err(DatumError::InvalidParameterValue(what));
        }
        out.push_str(if i > 0 { ", " } else { "" });
        quote(&mut out, &super::output::cast_to_text(ctx, &pair[0]));
        out.push_str(" : ");
        write(ctx, &mut out, &pair[1]);
    }
    out.push('}');
    Ok(Datum::Json(out.into()))
}
fn build_array(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let mut out = String::new();
    list(ctx, &mut out, args.iter(), ", ");
    Ok(Datum::Json(out.into()))
}
fn to_json(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let Some(value) = args.first().filter(|v| !v.is_null()) else { return Ok(Datum::Null) };
    let mut out = String::new();
    write(ctx, &mut out, value);
    Ok(Datum::Json(out.into()))
}

pub static FUNCTIONS: &[Function] = &[
    variadic(ns(3200, "json_build_object", &[T::ANY], T::JSON, build_object)),
    n(3201, "json_build_object", &[], T::JSON, build_object),
    variadic(ns(3198, "json_build_array", &[T::ANY], T::JSON, build_array)),
    n(3199, "json_build_array", &[], T::JSON, build_array),
    ns(3176, "to_json", &[T::ANYELEMENT], T::JSON, to_json),
    ns(3155, "row_to_json", &[T::RECORD], T::JSON, to_json),
    ns(3153, "array_to_json", &[T::ANYARRAY], T::JSON, to_json),
];

#[cfg(test)]
mod tests {
    use super::*;

    fn text(value: Result<Datum, DatumError>) -> String {
        super::super::output::output(&EvalContext::default(), &value.unwrap())
    }

    #[test]
    fn values_print_as_postgresql_prints_them() {
        let ctx = EvalContext::default();
        let nested = build_array(&ctx, &[Datum::Null, Datum::Float8(f64::NAN), Datum::Int4(-1)]);
        let args = [Datum::text("a\"\n"), nested.unwrap(), Datum::Int4(1), Datum::Timestamptz(0)];
        assert_eq!(
            text(build_object(&ctx, &args)),
            r#"{"a\"\n" : [null, "NaN", -1], "1" : "2000-01-01T00:00:00+00:00"}"#
        );
        let array = Datum::array(T::TEXT, vec![Datum::text("x"), Datum::Bool(true)]);
        assert_eq!(text(to_json(&ctx, &[array])), r#"["x",true]"#);
        assert!(build_object(&ctx, &args[..3]).is_err());
        assert!(build_object(&ctx, &[Datum::Null, Datum::Null]).is_err());
    }

    #[test]
    fn text_stays_as_it_was_written() {
        assert_eq!(text(parse("{\"b\": 1,  \"b\": 1.0}")), "{\"b\": 1,  \"b\": 1.0}");
        assert!(parse("{a: 1}").is_err());
        assert!(parse("").is_err());
    }
}
