//! Arrays, vectors and records.

use super::{Room, output_within, scalar};
use crate::array::{Dimension, stride};
use crate::{Array, Datum, DatumError, EvalContext, TypeId};
use std::fmt::Write;

const CHARS_BETWEEN_CHECKS: usize = 1 << 20;

/// Numbers with spaces between; int2vector and oidvector count from 0.
pub(super) fn parse_vector(ty: TypeId, text: &str) -> Result<Datum, DatumError> {
    let element = if ty == TypeId::INT2VECTOR { TypeId::INT2 } else { TypeId::OID };
    crate::budget::reserve(2 * text.split_ascii_whitespace().count() * size_of::<Datum>())?;
    let values = text
        .split_ascii_whitespace()
        .map(|word| match element {
            TypeId::INT2 => super::parse_i16(word).map(Datum::Int2),
            _ => scalar::parse_oid(word).map(Datum::Oid),
        })
        .collect::<Result<Vec<_>, _>>()?;
    Ok(Array::starting_at(element, 0, values).into())
}

pub(super) fn write(
    out: &mut String,
    a: &Array,
    ty: TypeId,
    ctx: &EvalContext,
    room: Room,
) -> Result<(), DatumError> {
    if ty == TypeId::INT2VECTOR || ty == TypeId::OIDVECTOR {
        for (i, v) in a.values.iter().enumerate() {
            if i > 0 {
                out.push(' ');
            }
            output_within(out, v, a.element, ctx, room)?;
        }
        return Ok(());
    }
    if a.dimensions().any(|dimension| dimension.lower != 1) {
        for dimension in a.dimensions() {
            // Writing to a String does not fail.
            let _ = write!(out, "{dimension}");
        }
        out.push('=');
    }
    let element = match ty.element() {
        Some(element) if ty != TypeId::ANYARRAY => element,
        _ => a.element,
    };
    write_braces(out, &a.values, &a.inner, element, ctx, room)
}

/// Appends the values of one dimension, in which each item has the dimensions `inner`.
fn write_braces(
    out: &mut String,
    values: &[Datum],
    inner: &[Dimension],
    element: TypeId,
    ctx: &EvalContext,
    room: Room,
) -> Result<(), DatumError> {
    out.push('{');
    for (i, item) in values.chunks(stride(inner)).enumerate() {
        if i > 0 {
            out.push(',');
        }
        if let [_, deeper @ ..] = inner {
            write_braces(out, item, deeper, element, ctx, room)?;
            continue;
        }
        let v = &item[0];
        if v.is_null() {
            out.push_str("NULL");
            continue;
        }
        let start = out.len();
        output_within(out, v, element, ctx, room)?;
        let item = &out[start..];
        let quote = item.is_empty()
            || item.eq_ignore_ascii_case("null")
            || item
                .bytes()
                .any(|b| matches!(b, b'"' | b'\\' | b'{' | b'}' | b',' | b'\x0b') || b.is_ascii_whitespace());
        if quote {
            quote_from(out, start, |_| '\\', room)?;
        }
    }
    out.push('}');
    Ok(())
}

/// Puts the text from `start` on into quotes, with `escape` of each quote and backslash before it. Each level of rows doubles these.
fn quote_from(
    out: &mut String,
    start: usize,
    escape: fn(char) -> char,
    room: Room,
) -> Result<(), DatumError> {
    let added = 2 + out[start..].bytes().filter(|b| matches!(b, b'"' | b'\\')).count();
    let bytes = out.len() + added;
    room(bytes)?;

    let item = out.split_off(start);
    out.reserve(item.len() + added);
    out.push('"');
    for (at, c) in item.chars().enumerate() {
        if (at + 1).is_multiple_of(CHARS_BETWEEN_CHECKS) {
            room(bytes)?;
        }
        if c == '"' || c == '\\' {
            out.push(escape(c));
        }
        out.push(c);
    }
    out.push('"');
    Ok(())
}

pub(super) fn write_record(
    out: &mut String,
    fields: &crate::Record,
    ctx: &EvalContext,
    room: Room,
) -> Result<(), DatumError> {
    out.push('(');
    for (i, v) in fields.iter().enumerate() {
        if i > 0 {
            out.push(',');
        }
        if v.is_null() {
            continue;
        }
        let start = out.len();
        output_within(out, v, fields.field_type(i).id, ctx, room)?;
        let item = &out[start..];
        let quote = item.is_empty()
            || item
                .bytes()
                .any(|b| matches!(b, b'"' | b'\\' | b'(' | b')' | b',' | b'\x0b') || b.is_ascii_whitespace());
        if quote {
            quote_from(out, start, |c| c, room)?;
        }
    }
    out.push(')');
    Ok(())
}
