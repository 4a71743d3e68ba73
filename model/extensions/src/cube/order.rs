//! The order of cubes: by their lower corners, then by their upper corners, then by their dimensions. Missing coordinates count as zero.
//!
//! PostgreSQL compares the upper corners before the extra dimensions of the lower ones, and takes NaN for equal to every number.
//! Neither is transitive, so no sort key could follow it. The orders agree for points, and for cubes of the same dimensions, without NaN.
//!
//! A key leaves out the zeros at the end of a corner. So that the end compares as zeros would, each other zero tells the sign of the next
//! coordinate that is not zero.

use super::value::{Cube, CubeBytes, DIMENSIONS_MAX, Side};

const NEGATIVE: u8 = 1;
const ZERO_BEFORE_NEGATIVE: u8 = 2;
const END: u8 = 3;
const ZERO_BEFORE_POSITIVE: u8 = 4;
const POSITIVE: u8 = 5;

const SIGN: u64 = 1 << 63;

/// An integer that compares as the float does. Both zeros are the same, and NaN is the greatest.
pub(super) fn ordered_bits(value: f64) -> u64 {
    if value.is_nan() {
        u64::MAX
    } else if value < 0.0 {
        !value.to_bits()
    } else {
        value.to_bits() | SIGN
    }
}

fn put_corner(key: &mut Vec<u8>, coordinates: impl Iterator<Item = f64>) {
    let mut zeros = 0;
    for coordinate in coordinates {
        if coordinate == 0.0 {
            zeros += 1;
            continue;
        }
        let (zero, tag) = if coordinate < 0.0 {
            (ZERO_BEFORE_NEGATIVE, NEGATIVE)
        } else {
            (ZERO_BEFORE_POSITIVE, POSITIVE)
        };
        key.extend(std::iter::repeat_n(zero, std::mem::take(&mut zeros)));
        key.push(tag);
        key.extend(ordered_bits(coordinate).to_be_bytes());
    }
    key.push(END);
}

fn take_corner(key: &mut &[u8], dimensions: usize) -> Option<Vec<f64>> {
    let mut coordinates = Vec::new();
    while coordinates.len() <= dimensions {
        match *key.split_off_first()? {
            END => {
                coordinates.resize(dimensions, 0.0);
                return Some(coordinates);
            }
            ZERO_BEFORE_NEGATIVE | ZERO_BEFORE_POSITIVE => coordinates.push(0.0),
            tag => {
                let bits = u64::from_be_bytes(key.split_off(..size_of::<u64>())?.try_into().ok()?);
                coordinates.push(f64::from_bits(if tag == NEGATIVE { !bits } else { bits ^ SIGN }));
            }
        }
    }
    None
}

pub(super) fn sort_key(bytes: &[u8]) -> Vec<u8> {
    let mut key = Vec::new();
    if let Some(cube) = Cube::read(bytes) {
        put_corner(&mut key, cube.sides().map(Side::low));
        put_corner(&mut key, cube.sides().map(Side::high));
        key.push(cube.dimensions() as u8);
    }
    key
}

pub(super) fn from_sort_key(mut key: &[u8]) -> Option<Vec<u8>> {
    let dimensions = Some(usize::from(*key.split_off_last()?)).filter(|count| *count <= DIMENSIONS_MAX)?;
    let (lows, highs) = (take_corner(&mut key, dimensions)?, take_corner(&mut key, dimensions)?);
    let cube: CubeBytes = lows.into_iter().zip(highs).map(|(low, high)| Side::new(low, high)).collect();
    key.is_empty().then_some(cube.0)
}
