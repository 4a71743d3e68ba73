//! The stored form of range values and multiranges: type, count of pieces, then each cut as its rank and its value or NULL.

use super::{byte, corrupt, put_varint, take_count, take_u32};
use crate::range_types::{Cut, Piece, RangeValue};
use crate::{Datum, DatumError, TypeId};

pub(super) fn write(out: &mut Vec<u8>, value: &RangeValue, named: bool) {
    put_varint(out, u64::from(value.ty().0));
    put_varint(out, value.pieces().len() as u64);
    for cut in value.cuts() {
        out.push(cut.rank());
        super::write(out, cut.value().unwrap_or(&Datum::Null), named);
    }
}

pub(super) fn read(input: &mut &[u8], depth: u32) -> Result<Datum, DatumError> {
    let depth = depth.checked_sub(1).ok_or_else(|| corrupt("nested too deep"))?;
    let (ty, count) = (TypeId(take_u32(input)?), take_count(input)?);

    let mut cut = || -> Result<Cut, DatumError> {
        Cut::from_rank(byte(input)?, super::read(input, depth)?).ok_or_else(|| corrupt("malformed bound"))
    };
    let pieces = (0..count).map(|_| Ok(Piece { lower: cut()?, upper: cut()? }));
    let pieces = pieces.collect::<Result<Vec<_>, DatumError>>()?;
    RangeValue::from_stored(ty, pieces).map(Datum::from).ok_or_else(|| corrupt("malformed range value"))
}

pub(super) fn skip(input: &mut &[u8], depth: u32) -> Result<(), DatumError> {
    let depth = depth.checked_sub(1).ok_or_else(|| corrupt("nested too deep"))?;
    take_u32(input)?;
    for _ in 0..2 * take_count(input)? {
        byte(input)?;
        super::skip_nested(input, depth)?;
    }
    Ok(())
}
