//! The key form of range values and multiranges.
//!
//! ```text
//! value   for each piece: 0x01, lower cut, upper cut; then 0x00
//! cut     0x00 (no lower bound) | 0x01, body of the value, 0x01 (below it) or 0x02 (above it) | 0x02 (no upper bound)
//! ```

use super::{END, NULL, Reader, VALUE, corrupt, encode, read_body};
use crate::range_types::{Cut, Piece, RangeType, RangeValue};
use crate::{Datum, DatumError, TypeId};

const PIECE: u8 = 0x01;
const NO_LOWER: u8 = 0x00;
const NO_UPPER: u8 = NULL;

pub(super) fn put(out: &mut Vec<u8>, value: &RangeValue) {
    for piece in value.pieces() {
        out.push(PIECE);
        put_cut(out, value.kind().subtype, &piece.lower);
        put_cut(out, value.kind().subtype, &piece.upper);
    }
    out.push(END);
}

fn put_cut(out: &mut Vec<u8>, subtype: TypeId, cut: &Cut) {
    match cut {
        Cut::Start => out.push(NO_LOWER),
        Cut::End => out.push(NO_UPPER),
        Cut::Below(value) | Cut::Above(value) => {
            encode(out, subtype, value);
            out.push(cut.rank());
        }
    }
}

/// Appends what the ascending columns of all values with this lower bound begin with.
pub fn encode_lower_bound(out: &mut Vec<u8>, subtype: TypeId, lower: &Cut) {
    out.extend_from_slice(&[VALUE, PIECE]);
    put_cut(out, subtype, lower);
}

pub(super) fn read(kind: RangeType, ty: TypeId, r: &mut Reader<'_, '_>) -> Result<Datum, DatumError> {
    let mut pieces = Vec::new();
    loop {
        match r.byte()? {
            PIECE => pieces.push(Piece { lower: read_cut(kind, r)?, upper: read_cut(kind, r)? }),
            END => break,
            _ => return Err(corrupt("unknown tag in a range value")),
        }
    }
    RangeValue::from_stored(ty, pieces).map(Datum::from).ok_or_else(|| corrupt("range value with a gap"))
}

fn read_cut(kind: RangeType, r: &mut Reader<'_, '_>) -> Result<Cut, DatumError> {
    let cut = match r.byte()? {
        NO_LOWER => Some(Cut::Start),
        NO_UPPER => Some(Cut::End),
        VALUE => {
            let value = read_body(kind.subtype, r)?;
            Cut::from_rank(r.byte()?, value)
        }
        _ => None,
    };
    cut.ok_or_else(|| corrupt("malformed bound"))
}
