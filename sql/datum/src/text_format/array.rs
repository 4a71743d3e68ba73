//! Arrays, vectors and records.

use super::{output_into, scalar};
use crate::array::{Dimension, stride};
use crate::{Array, Datum, DatumError, EvalContext, TypeId};
use std::fmt::Write;

/// Numbers with spaces between; int2vector and oidvector count from 0.
pub(super) fn parse_vector(ty: TypeId, text: &str) -> Result<Datum, DatumError> {
    let element = if ty == TypeId::INT2VECTOR { TypeId::INT2 } else { TypeId::OID };
    let values = text
        .split_ascii_whitespace()
        .map(|word| match element {
            TypeId::INT2 => super::parse_i16(word).map(Datum::Int2),
            _ => scalar::parse_oid(word).map(Datum::Oid),
        })
        .collect::<Result<Vec<_>, _>>()?;
    Ok(Array::starting_at(element, 0, values).into())
}

pub(super) fn write(out: &mut String, a: &Array, ty: TypeId, ctx: &EvalContext) {
    if ty == TypeId::INT2VECTOR || ty == TypeId::OIDVECTOR {
        for (i, v) in a.values.iter().enumerate() {
            if i > 0 {
                out.push(' ');
            }
            output_into(out, v, a.element, ctx);
        }
        return;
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
    write_braces(out, &a.values, &a.inner, element, ctx);
}

/// Appends the values of one dimension, in which each item has the dimensions `inner`.
fn write_braces(out: &mut String, values: &[Datum], inner: &[Dimension], element: TypeId, ctx: &EvalContext) {
    out.push('{');
    for (i, item) in values.chunks(stride(inner)).enumerate() {
        if i > 0 {
            out.push(',');
        }
        if let [_, deeper @ ..] = inner {
            write_braces(out, item, deeper, element, ctx);
            continue;
        }
        let v = &item[0];
        if v.is_null() {
            out.push_str("NULL");
            continue;
        }
        let start = out.len();
        output_into(out, v, element, ctx);
        let item = &out[start..];
        let quote = item.is_empty()
            || item.eq_ignore_ascii_case("null")
            || item
                .bytes()
                .any(|b| matches!(b, b'"' | b'\\' | b'{' | b'}' | b',' | b'\x0b') || b.is_ascii_whitespace());
        if quote {
            let item = out.split_off(start);
            out.push('"');
            for c in item.chars() {
                if c == '"' || c == '\\' {
                    out.push('\\');
                }
                out.push(c);
            }
            out.push('"');
        }
    }
    out.push('}');
}

pub(super) fn write_record(out: &mut String, fields: &crate::Record, ctx: &EvalContext) {
    out.push('(');
    for (i, v) in fields.iter().enumerate() {
        if i > 0 {
            out.push(',');
        }
        if v.is_null() {
            continue;
        }
        let start = out.len();
        output_into(out, v, fields.field_type(i).id, ctx);
        let item = &out[start..];
        let quote = item.is_empty()
            || item
                .bytes()
                .any(|b| matches!(b, b'"' | b'\\' | b'(' | b')' | b',' | b'\x0b') || b.is_ascii_whitespace());
        if quote {
            let item = out.split_off(start);
            out.push('"');
            for c in item.chars() {
                if c == '"' || c == '\\' {
                    out.push(c);
                }
                out.push(c);
            }
            out.push('"');
        }
    }
    out.push(')');
}
