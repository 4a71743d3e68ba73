//! The binary format of range values and multiranges, as PostgreSQL sends and receives it.
//!
//! ```text
//! range value   flags u8, then each bound that it has: length i32, value
//! multirange    count i32, then each range value: length i32, value
//! ```

use super::kind::RangeType;
use super::piece::{Cut, Piece};
use super::value::RangeValue;
use crate::binary_format::{element_into, input};
use crate::{Datum, DatumError, EvalContext, TypeId};

const EMPTY: u8 = 0x01;
const LOWER_INCLUDED: u8 = 0x02;
const UPPER_INCLUDED: u8 = 0x04;
const NO_LOWER: u8 = 0x08;
const NO_UPPER: u8 = 0x10;

pub(crate) fn send(out: &mut Vec<u8>, value: &RangeValue) {
    let kind = value.kind();
    if value.is_multirange() {
        out.extend_from_slice(&(value.pieces().len() as u32).to_be_bytes());
        for piece in value.pieces() {
            element_into(out, &RangeValue::range(kind, Some(piece.clone())).into(), kind.range);
        }
        return;
    }

    let Some(piece) = value.pieces().first() else { return out.push(EMPTY) };
    let flags = [
        (LOWER_INCLUDED, piece.includes_lower()),
        (UPPER_INCLUDED, piece.includes_upper()),
        (NO_LOWER, piece.lower.value().is_none()),
        (NO_UPPER, piece.upper.value().is_none()),
    ];
    out.push(flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)).sum());
    for bound in value.cuts().filter_map(Cut::value) {
        element_into(out, bound, kind.subtype);
    }
}

/// What is left of the body of a value of a type.
struct Reader<'a>(&'a [u8], TypeId);

impl<'a> Reader<'a> {
    fn invalid(&self, why: &str) -> DatumError {
        DatumError::InvalidBinaryRepresentation { type_name: self.1.to_string(), why: why.to_owned() }
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], DatumError> {
        let parts = self.0.split_at_checked(length);
        let (head, rest) = parts.ok_or_else(|| self.invalid("insufficient data left in message"))?;
        self.0 = rest;
        Ok(head)
    }

    fn count(&mut self) -> Result<usize, DatumError> {
        Ok(self.take(4)?.iter().fold(0, |high, byte| high << 8 | usize::from(*byte)))
    }

    fn element(&mut self) -> Result<&'a [u8], DatumError> {
        let length = self.count()?;
        self.take(length)
    }

    fn end(&self) -> Result<(), DatumError> {
        if self.0.is_empty() { Ok(()) } else { Err(self.invalid("bytes left over")) }
    }
}

fn receive_piece(kind: RangeType, body: &[u8], ctx: &EvalContext) -> Result<Option<Piece>, DatumError> {
    let mut reader = Reader(body, kind.range);
    let flags = reader.take(1)?[0];
    if flags & EMPTY != 0 {
        return reader.end().map(|()| None);
    }

    let mut bound = |absent: u8| match flags & absent {
        0 => input(kind.subtype.plain(), reader.element()?, ctx),
        _ => Ok(Datum::Null),
    };
    let lower = Cut::lower(bound(NO_LOWER)?, if flags & LOWER_INCLUDED != 0 { '[' } else { '(' });
    let upper = Cut::upper(bound(NO_UPPER)?, if flags & UPPER_INCLUDED != 0 { ']' } else { ')' });
    reader.end()?;
    Piece::between(kind, lower, upper)
}

/// Reads a value of `ty`, which is one of the two types of `kind`.
pub(crate) fn receive(
    kind: RangeType,
    ty: TypeId,
    body: &[u8],
    ctx: &EvalContext,
) -> Result<Datum, DatumError> {
    if ty == kind.range {
        return Ok(RangeValue::range(kind, receive_piece(kind, body, ctx)?).into());
    }

    let (mut reader, mut pieces) = (Reader(body, ty), Vec::new());
    for _ in 0..reader.count()? {
        pieces.extend(receive_piece(kind, reader.element()?, ctx)?);
    }
    reader.end()?;
    Ok(RangeValue::multirange(kind, pieces).into())
}
