//! The text format of every type: input as PostgreSQL's input functions accept it, output as its output functions print it.
//!
//! `input` and `output_into` dispatch by type; what is long has its own file.

mod array;
mod array_literal;
mod bytes;
mod composite;
mod float;
mod money;
pub mod number_forms;
mod scalar;

pub use composite::with_attributes;
pub use float::{padded_seconds, parse_f32, parse_f64, write_f32, write_f64};
pub use scalar::{bpchar_input, parse_bool, parse_i16, parse_i32, parse_i64, varchar_input};
pub(crate) use scalar::{nth_char, parse_char, truncate_name};

use crate::format::locale::{self, Category};
use crate::network::{inet_text, mac};
use crate::{Datum, DatumError, EvalContext, Numeric, SqlType, TypeId, budget, datetime};
use std::fmt::Write;

/// Bytes that a name keeps.
pub const NAME_BYTES_MAX: usize = 63;

/// Reads a value of type `ty` and applies its modifier as the input function does (too long is an error).
///
/// # Errors
/// For the client, with PostgreSQL's text.
pub fn input(ty: SqlType, text: &str, ctx: &EvalContext) -> Result<Datum, DatumError> {
    // Also an error holds copies of the text.
    budget::reserve(2 * text.len() + budget::CALL_STEPS)?;
    if ctx.statement_micros == EvalContext::NO_CLOCK
        && ty.id.category() == 'D'
        && datetime::has_clock_word(text)
    {
        let what = format!(
            "an index or a generated column cannot read \"{text}\" as {}, because it depends on the clock",
            ty.id
        );
        return Err(DatumError::FeatureNotSupported(what + "; store the date itself"));
    }
    Ok(match ty.id {
        TypeId::BOOL => Datum::Bool(parse_bool(text)?),
        TypeId::BYTEA => Datum::bytea(bytes::parse(text)?),
        TypeId::CHAR => Datum::Char(scalar::parse_char(text)),
        TypeId::NAME => Datum::text(scalar::truncate_name(text)),
        TypeId::INT8 => Datum::Int8(parse_i64(text)?),
        TypeId::INT2 => Datum::Int2(parse_i16(text)?),
        TypeId::INT4 => Datum::Int4(parse_i32(text)?),
        TypeId::TEXT | TypeId::CITEXT | TypeId::UNKNOWN | TypeId::CSTRING => Datum::text(text),
        TypeId::OID => Datum::Oid(scalar::parse_oid(text)?),
        TypeId::FLOAT4 => Datum::Float4(parse_f32(text)?),
        TypeId::FLOAT8 => Datum::Float8(parse_f64(text)?),
        TypeId::BPCHAR => bpchar_input(text, ty.typmod)?,
        TypeId::VARCHAR => varchar_input(text, ty.typmod)?,
        TypeId::DATE => Datum::Date(datetime::parse_date(text, ctx)?),
        TypeId::TIMESTAMP => {
            Datum::Timestamp(datetime::coerce_timestamp(datetime::parse_timestamp(text, ctx)?, ty.typmod)?)
        }
        TypeId::TIMESTAMPTZ => Datum::Timestamptz(datetime::coerce_timestamp(
            datetime::parse_timestamptz(text, ctx)?,
            ty.typmod,
        )?),
        TypeId::TIME => Datum::Time(datetime::time::round_time(datetime::parse_time(text, ctx)?, ty.typmod)),
        TypeId::TIMETZ => Datum::Timetz(datetime::parse_timetz(text, ctx)?.rounded(ty.typmod)),
        TypeId::BIT => Datum::Bit(crate::Bits::parse(text)?.fit(ty, false)?),
        TypeId::VARBIT => Datum::Varbit(crate::Bits::parse(text)?.fit(ty, false)?),
        TypeId::MONEY => {
            locale::of_session(ctx, Category::Monetary)?;
            Datum::Money(money::parse(text)?)
        }
        TypeId::PG_LSN => Datum::PgLsn(crate::functions::lsn::parse(text)?),
        TypeId::INTERVAL => Datum::Interval(datetime::parse_interval(text, ty.typmod, ctx)?),
        TypeId::NUMERIC => Datum::Numeric(text.parse::<Numeric>()?.coerce_typmod(ty.typmod)?),
        TypeId::UUID => Datum::Uuid(scalar::parse_uuid(text)?),
        TypeId::INET => Datum::Inet(inet_text::parse_inet(text)?),
        TypeId::CIDR => Datum::Cidr(inet_text::parse_cidr(text)?),
        TypeId::MACADDR => Datum::Macaddr(mac::parse_macaddr(text)?),
        TypeId::MACADDR8 => Datum::Macaddr8(mac::parse_macaddr8(text)?),
        TypeId::JSON => crate::json::parse(text)?,
        TypeId::JSONB => Datum::Jsonb(crate::Jsonb::parse(text)?),
        TypeId::JSONPATH => Datum::JsonPath(crate::JsonPath::parse(text)?),
        TypeId::INT2VECTOR | TypeId::OIDVECTOR => array::parse_vector(ty.id, text)?,
        _ if ty.id.is_reg() => Datum::Oid(scalar::parse_reg(ty.id, text, ctx)?),
        _ if ty.id.is_packed() => crate::packed::parse(ty, text, ctx)?,
        _ if ty.id.is_enum() => ctx.enums.get(ty.id)?.value(text)?,
        _ if ty.id.is_composite() => composite::parse(ty.id, text, ctx)?,
        TypeId::RECORD => {
            let text = "input of anonymous composite types is not implemented".to_string();
            return Err(DatumError::FeatureNotSupported(text));
        }
        TypeId::VOID => Datum::Void,
        _ if ty.id.held_as().is_some() => crate::system_types::input(ty.id, text)?,
        _ => match ty.id.element() {
            Some(element) => array_literal::parse(SqlType::new(element, ty.typmod), text, ctx)?,
            None => {
                let lacking = || format!("cannot accept a value of type {}", ty.id);
                let kind = ty.id.range_type().ok_or_else(|| DatumError::FeatureNotSupported(lacking()))?;
                crate::range_types::text::parse(kind, ty.id, text, ctx)?
            }
        },
    })
}

/// Says whether a text may grow to so many bytes.
pub(crate) type Room = fn(usize) -> Result<(), DatumError>;

/// The text form of a value that a statement has computed; of NULL the empty string (callers send NULL otherwise).
///
/// # Errors
/// As `budget::grow_value`. `FeatureNotSupported`: the text would name an object, and there is no session to look it up.
pub fn try_output(datum: &Datum, ty: TypeId, ctx: &EvalContext) -> Result<String, DatumError> {
    let mut out = String::new();
    try_output_into(&mut out, datum, ty, ctx)?;
    Ok(out)
}

/// Appends what `try_output` gives.
///
/// # Errors
/// As `try_output`. A part of the text may have been appended.
pub fn try_output_into(
    out: &mut String,
    datum: &Datum,
    ty: TypeId,
    ctx: &EvalContext,
) -> Result<(), DatumError> {
    if ctx.session.is_none() && names_object(datum, ty) {
        let text = "a schema change cannot convert a reg* value to text; fill the column with UPDATE instead";
        return Err(DatumError::FeatureNotSupported(text.to_owned()));
    }
    output_within(out, datum, ty, ctx, budget::grow_value)
}

/// Whether the text of a value contains a name that only the catalog knows.
fn names_object(datum: &Datum, ty: TypeId) -> bool {
    match datum {
        Datum::Oid(0) => false,
        Datum::Oid(oid) if ty == TypeId::REGTYPE => {
            TypeId(*oid).info().is_none() || TypeId(*oid).is_of_extension()
        }
        Datum::Oid(_) => ty.is_reg(),
        Datum::Array(array) => {
            let element = ty.element().unwrap_or(array.element);
            array.values.iter().any(|value| names_object(value, element))
        }
        Datum::Record(row) => {
            row.iter().enumerate().any(|(at, field)| names_object(field, row.field_type(at).id))
        }
        _ => false,
    }
}

fn output_within(
    out: &mut String,
    datum: &Datum,
    ty: TypeId,
    ctx: &EvalContext,
    room: Room,
) -> Result<(), DatumError> {
    let bytes = match datum {
        Datum::Array(a) => return array::write(out, a, ty, ctx, room),
        Datum::Record(fields) => return array::write_record(out, fields, ctx, room),
        Datum::Jsonb(document) => return document.root().write_within(out, room),
        Datum::Range(value) => return crate::range_types::text::write(out, value, ctx, room),
        Datum::Bytea(b) => bytes::text_bytes(b, ctx.bytea_escape),
        Datum::Bit(bits) | Datum::Varbit(bits) => bits.bytes().len() * 8,
        Datum::Money(_) => locale::of_session(ctx, Category::Monetary).map(|_| datum.payload_bytes())?,
        other => other.payload_bytes(),
    };
    room(out.len() + bytes)?;
    output_into(out, datum, ty, ctx);
    Ok(())
}

/// As `try_output`, for a small value or a message. The text of an array, a row or a document is cut off at `VALUE_BYTES_MAX`.
pub fn output(datum: &Datum, ty: TypeId, ctx: &EvalContext) -> String {
    let mut out = String::new();
    output_into(&mut out, datum, ty, ctx);
    out
}

/// Appends what `output` gives.
pub fn output_into(out: &mut String, datum: &Datum, ty: TypeId, ctx: &EvalContext) {
    match datum {
        Datum::Null | Datum::Void => {}
        Datum::Bool(b) => out.push(if *b { 't' } else { 'f' }),
        Datum::Int2(v) => scalar::write_integer(out, i64::from(*v)),
        Datum::Int4(v) => scalar::write_integer(out, i64::from(*v)),
        Datum::Int8(v) => scalar::write_integer(out, *v),
        Datum::Float4(v) => write_f32(out, *v, ctx.extra_float_digits),
        Datum::Float8(v) => write_f64(out, *v, ctx.extra_float_digits),
        Datum::Numeric(n) => n.write_into(out),
        Datum::Text(s) | Datum::Json(s) => out.push_str(s),
        Datum::JsonPath(path) => path.write_into(out),
        Datum::Enum(v) => out.push_str(v.label()),
        Datum::Bytea(b) => bytes::write(out, b, ctx.bytea_escape),
        Datum::Char(c) => scalar::write_char(out, *c),
        Datum::Date(v) => datetime::write_date(out, *v, ctx),
        Datum::Timestamp(v) => datetime::write_timestamp(out, *v, ctx),
        Datum::Timestamptz(v) => datetime::write_timestamptz(out, *v, ctx),
        Datum::Time(v) => datetime::time::write_time(out, *v),
        Datum::Timetz(time) => time.write_into(out),
        Datum::Bit(bits) | Datum::Varbit(bits) => bits.write_into(out),
        Datum::Money(cents) => money::write(out, *cents),
        Datum::PgLsn(v) => out.push_str(&crate::functions::lsn::text(*v)),
        Datum::Packed(own, bytes) => crate::packed::write(out, *own, bytes, ctx),
        Datum::Interval(v) => datetime::write_interval(out, v, ctx.interval_style),
        Datum::Uuid(u) => scalar::write_uuid(out, u),
        Datum::Inet(inet) => out.push_str(&inet.to_string()),
        Datum::Cidr(cidr) => out.push_str(&inet_text::with_mask(*cidr)),
        Datum::Macaddr(address) => mac::write(out, address),
        Datum::Macaddr8(address) => mac::write(out, address),
        Datum::Oid(v) if ty.is_reg() => scalar::write_reg(out, ty, *v, ctx),
        Datum::Oid(v) => {
            // Writing to a String does not fail.
            let _ = write!(out, "{v}");
        }
        Datum::Array(_) | Datum::Record(_) | Datum::Jsonb(_) | Datum::Range(_) => {
            if output_within(out, datum, ty, ctx, budget::limit_value).is_err() {
                out.push_str("...");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(ty: TypeId, text: &str) -> Result<String, DatumError> {
        let ctx = EvalContext::default();
        input(ty.plain(), text, &ctx).map(|d| output(&d, ty, &ctx))
    }

    #[test]
    fn arrays_quote_what_needs_it() {
        for (text, want) in [
            ("{}", "{}"),
            ("{ a , \"b c\" ,null,\"NULL\",\"\"}", "{a,\"b c\",NULL,\"NULL\",\"\"}"),
            (r#"{"a\"b",a\\b}"#, r#"{"a\"b","a\\b"}"#),
            ("[2:3]={x,y}", "[2:3]={x,y}"),
        ] {
            assert_eq!(read(TypeId::TEXT_ARRAY, text).unwrap(), want);
        }
        for text in ["", "{", "{a", "{a}}", "{a}x", "{a,}", "[1:3]={a}", "{\"a\"b}"] {
            assert!(
                matches!(read(TypeId::TEXT_ARRAY, text), Err(DatumError::MalformedArray { .. })),
                "{text}"
            );
        }
        assert_eq!(read(TypeId::INT4_ARRAY, "{{1},{2}}"), Ok("{{1},{2}}".into()));
    }

    #[test]
    fn records_quote_what_needs_it() {
        let ctx = EvalContext::default();
        let fields =
            vec![Datum::Int4(1), Datum::Null, Datum::text("a \"b\""), Datum::text(""), Datum::Bool(true)];
        assert_eq!(output(&Datum::Record(fields.into()), TypeId::RECORD, &ctx), r#"(1,,"a ""b""","",t)"#);
    }

    #[test]
    fn names_are_cut_between_characters() {
        let long = "é".repeat(40);
        assert_eq!(read(TypeId::NAME, &long).unwrap(), "é".repeat(31));
    }
}
