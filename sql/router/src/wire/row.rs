//! Rows on the wire: a DataRow is written value by value into the output buffer, without a copy between.

use super::backend::set_len;
use super::frontend::format_at;
use bytes::{BufMut, BytesMut};
use datum::{Datum, DatumError, EvalContext, TypeId};
use tables::compiled::Field;

/// A returned value of this size is not printed on trial before its write commits.
const UNTRIED_BYTES_MAX: usize = 16 << 10;
/// Of one message with a row, as in PostgreSQL.
const ROW_BYTES_MAX: usize = 1 << 30;

/// Writes rows of one result: type and format of each column, and a scratch buffer for text.
#[derive(Debug)]
pub struct RowWriter {
    columns: Vec<(TypeId, bool)>,
    scratch: Scratch,
}

/// Where `datum` prints to before the bytes go into the output.
#[derive(Debug, Default)]
pub struct Scratch {
    text: String,
    bytes: Vec<u8>,
}

impl RowWriter {
    /// `formats` as Bind gives them: none, one for all, or one for each.
    pub fn new(fields: &[Field], formats: &[i16]) -> RowWriter {
        RowWriter { columns: columns(fields, formats).collect(), scratch: Scratch::default() }
    }
    pub fn format(&self, at: usize) -> i16 {
        self.columns.get(at).map_or(0, |c| i16::from(c.1))
    }
    /// Appends a DataRow, or nothing.
    ///
    /// # Errors
    /// `UntranslatableCharacter`: the client's encoding lacks a character. Or a value is too large for the statement's budget.
    pub fn write(&mut self, out: &mut BytesMut, ctx: &EvalContext, row: &[Datum]) -> Result<(), DatumError> {
        data_row(out, &mut self.scratch, ctx, self.columns.iter().copied(), row)
    }
}

/// Appends the DataRow of a result that has no other.
///
/// # Errors
/// As `RowWriter::write`.
pub fn write_only_row(
    out: &mut BytesMut,
    ctx: &EvalContext,
    fields: &[Field],
    formats: &[i16],
    row: &[Datum],
) -> Result<(), DatumError> {
    data_row(out, &mut Scratch::default(), ctx, columns(fields, formats), row)
}

/// Finds out, before a write commits, whether the rows that it returns can be sent: the client's encoding has all their
/// characters, and no text of a value is too large.
///
/// # Errors
/// As `RowWriter::write`.
pub fn check_encoding(
    ctx: &EvalContext,
    fields: &[Field],
    formats: &[i16],
    rows: &[Vec<Datum>],
) -> Result<(), DatumError> {
    // Each level of rows within rows doubles the quotes, so these may be small and still too large.
    let may_be_too_large = |value: &Datum| match value {
        Datum::Record(_) => true,
        Datum::Array(array) if array.values.iter().any(|value| matches!(value, Datum::Record(_))) => true,
        other => other.extent().encoded_bytes() > UNTRIED_BYTES_MAX,
    };
    let mut doubtful =
        rows.iter().filter(|row| ctx.client_encoding.is_some() || row.iter().any(may_be_too_large));
    doubtful.try_for_each(|row| write_only_row(&mut BytesMut::new(), ctx, fields, formats, row))
}

/// The type of each column, and whether it goes out in binary.
fn columns(fields: &[Field], formats: &[i16]) -> impl ExactSizeIterator<Item = (TypeId, bool)> {
    fields.iter().enumerate().map(|(at, field)| (field.ty.id, format_at(formats, at) == 1))
}

fn data_row(
    out: &mut BytesMut,
    scratch: &mut Scratch,
    ctx: &EvalContext,
    columns: impl ExactSizeIterator<Item = (TypeId, bool)>,
    row: &[Datum],
) -> Result<(), DatumError> {
    let at = out.len() + 1;
    let [high, low] = (columns.len() as u16).to_be_bytes();
    out.extend_from_slice(&[b'D', 0, 0, 0, 0, high, low]);
    for (value, (ty, binary)) in row.iter().zip(columns) {
        let start = out.len() + 4;
        write_value(out, scratch, ctx, ty, binary, value).inspect_err(|_| out.truncate(at - 1))?;
        if let Some(encoding) = ctx.client_encoding.filter(|_| !value.is_null()) {
            super::convert::last_value(out, start, encoding, binary.then_some(ty))
                .inspect_err(|_| out.truncate(at - 1))?;
            let len = (out.len() - start) as u32;
            out[start - 4..start].copy_from_slice(&len.to_be_bytes());
        }
    }
    set_len(out, at);
    Ok(())
}

/// Appends length and bytes of one value; -1 for NULL.
fn write_value(
    out: &mut BytesMut,
    scratch: &mut Scratch,
    ctx: &EvalContext,
    ty: TypeId,
    binary: bool,
    value: &Datum,
) -> Result<(), DatumError> {
    if value.is_null() {
        out.put_i32(-1);
        return Ok(());
    }
    let at = out.len();
    out.put_u32(0);
    if binary {
        put_binary(out, scratch, ty, value)?;
    } else {
        put_text(out, scratch, ctx, ty, value)?;
    }
    let len = (out.len() - at - 4) as u32;
    out[at..at + 4].copy_from_slice(&len.to_be_bytes());
    Ok(())
}

/// Appends a value of any length to a row.
///
/// # Errors
/// The row is too large for the protocol, or for the statement's budget.
pub fn put_bytes(out: &mut BytesMut, bytes: &[u8]) -> Result<(), DatumError> {
    if bytes.len() > out.capacity() - out.len() {
        let needed = out.len() + bytes.len();
        if needed > ROW_BYTES_MAX {
            let text = format!(
                "a row of {needed} bytes or more exceeds the limit of {ROW_BYTES_MAX}: select fewer columns"
            );
            return Err(DatumError::ProgramLimitExceeded(text));
        }
        datum::budget::reserve(needed.max(2 * out.capacity()))?;
    }
    out.put_slice(bytes);
    Ok(())
}

/// Appends the text form of a value that is not NULL.
///
/// # Errors
/// It is too large.
pub fn put_text(
    out: &mut BytesMut,
    scratch: &mut Scratch,
    ctx: &EvalContext,
    ty: TypeId,
    value: &Datum,
) -> Result<(), DatumError> {
    match value {
        Datum::Text(s) => put_bytes(out, s.as_bytes())?,
        Datum::Bool(b) => out.put_u8(if *b { b't' } else { b'f' }),
        Datum::Int2(v) => put_integer(out, i64::from(*v)),
        Datum::Int4(v) => put_integer(out, i64::from(*v)),
        Datum::Int8(v) => put_integer(out, *v),
        other => {
            scratch.text.clear();
            datum::text_format::try_output_into(&mut scratch.text, other, ty, ctx)?;
            put_bytes(out, scratch.text.as_bytes())?;
        }
    }
    Ok(())
}

/// Appends the binary form of a value that is not NULL.
///
/// # Errors
/// It is too large.
pub fn put_binary(
    out: &mut BytesMut,
    scratch: &mut Scratch,
    ty: TypeId,
    value: &Datum,
) -> Result<(), DatumError> {
    match value {
        Datum::Int2(v) => out.put_i16(*v),
        Datum::Int4(v) => out.put_i32(*v),
        Datum::Int8(v) => out.put_i64(*v),
        Datum::Text(s) => put_bytes(out, s.as_bytes())?,
        other => {
            scratch.bytes.clear();
            datum::binary_format::reserve_output(other)?;
            datum::binary_format::output_into(&mut scratch.bytes, other, ty);
            put_bytes(out, &scratch.bytes)?;
        }
    }
    Ok(())
}

fn put_integer(out: &mut BytesMut, v: i64) {
    let mut digits = [0u8; 20];
    let mut at = digits.len();
    let mut rest = v.unsigned_abs();
    loop {
        at -= 1;
        digits[at] = b'0' + (rest % 10) as u8;
        rest /= 10;
        if rest == 0 {
            break;
        }
    }
    if v < 0 {
        out.put_u8(b'-');
    }
    out.put_slice(&digits[at..]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(id: TypeId) -> Field {
        Field { name: "c".into(), table_oid: 0, column_id: 0, collation_id: 0, ty: id.plain() }
    }

    #[test]
    fn integers_print_to_their_limits() {
        for v in [0, 7, -7, i64::MAX, i64::MIN] {
            let mut out = BytesMut::new();
            put_integer(&mut out, v);
            assert_eq!(std::str::from_utf8(&out).unwrap(), v.to_string());
        }
    }

    #[test]
    fn a_row_mixes_formats_and_null() {
        let mut writer =
            RowWriter::new(&[field(TypeId::INT4), field(TypeId::TEXT), field(TypeId::INT8)], &[1, 0, 0]);
        let mut out = BytesMut::new();
        writer
            .write(&mut out, &EvalContext::default(), &[Datum::Int4(5), Datum::text("hi"), Datum::Null])
            .unwrap();
        assert_eq!(&out[..], b"D\0\0\0\x18\0\x03\0\0\0\x04\0\0\0\x05\0\0\0\x02hi\xff\xff\xff\xff");
    }
}
