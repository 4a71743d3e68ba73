//! The shape of an array in a key. It follows the elements, and orders arrays whose elements are equal.
//!
//! ```text
//! one dimension or none   lower bound (1 if empty)
//! several                 the greatest lower bound, 0x80 + their number, all lengths, all lower bounds
//! ```
//! Release 0.5 accepted the greatest lower bound in one dimension. Such a key still reads, because nothing that can follow an array
//! begins with a byte from 0x82 to 0x86 or with the complement of one.

use super::{Reader, corrupt};
use crate::array::{DIMENSIONS_MAX, Dimension};
use crate::{Array, Datum, DatumError, TypeId};

const SEVERAL: i32 = i32::MAX;
const COUNT_BASE: u8 = 0x80;

fn put_number(out: &mut Vec<u8>, number: i32) {
    out.extend_from_slice(&((number as u32) ^ (1 << 31)).to_be_bytes());
}

fn read_number(r: &mut Reader<'_, '_>) -> Result<i32, DatumError> {
    Ok((u32::from_be_bytes(r.array()?) ^ (1 << 31)) as i32)
}

pub(super) fn put_shape(out: &mut Vec<u8>, array: &Array) {
    if !array.is_multidimensional() {
        return put_number(out, if array.values.is_empty() { 1 } else { array.lower_bound });
    }

    put_number(out, SEVERAL);
    out.push(COUNT_BASE + array.dimension_count() as u8);
    array.dimensions().for_each(|dimension| put_number(out, dimension.length as i32));
    array.dimensions().for_each(|dimension| put_number(out, dimension.lower));
}

pub(super) fn read_shape(
    r: &mut Reader<'_, '_>,
    element: TypeId,
    values: Vec<Datum>,
) -> Result<Array, DatumError> {
    let lower_bound = read_number(r)?;
    let count = r.input.first().map_or(0, |byte| usize::from((byte ^ r.mask).wrapping_sub(COUNT_BASE)));
    if lower_bound != SEVERAL || !(2..=DIMENSIONS_MAX).contains(&count) {
        return Ok(Array::starting_at(element, lower_bound, values));
    }

    r.byte()?;
    let mut dimensions = Vec::with_capacity(count);
    for _ in 0..count {
        dimensions.push(Dimension::from_one(read_number(r)? as u32 as usize));
    }
    for dimension in &mut dimensions {
        dimension.lower = read_number(r)?;
    }
    Array::shaped(element, &dimensions, values).map_err(|_| corrupt("malformed dimensions of an array"))
}
