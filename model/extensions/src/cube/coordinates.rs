//! Builds cubes from numbers, and takes numbers out of cubes. SQL counts dimensions from 1.

use super::value::{Cube, CubeBytes, Side, check_dimensions};
use datum::functions::args::FromDatum;
use datum::{Array, DatumError};

const ARRAY_TOO_LONG: &str = "array is too long";
const CANNOT_EXTEND: &str = "can't extend cube";

fn array_error(message: impl Into<String>) -> DatumError {
    DatumError::ArraySubscriptError(message.into())
}

/// The elements of an array that has one for each dimension. `too_long` is the message if it has too many.
fn elements<'a, V: FromDatum<'a>>(array: &'a Array, too_long: &str) -> Result<Vec<V>, DatumError> {
    check_dimensions(array.values.len(), *b"54000", too_long)?;
    let elements: Option<Vec<V>> = array.values.iter().map(V::from_datum).collect();
    elements.ok_or_else(|| array_error("cannot work with arrays containing NULLs"))
}

/// The index from 0 of a position from 1, if that is at most `count`.
fn index(position: i32, count: usize) -> Option<usize> {
    usize::try_from(position).ok()?.checked_sub(1).filter(|index| *index < count)
}

pub(super) fn interval(first: f64, second: f64) -> CubeBytes {
    [Side::new(first, second)].into_iter().collect()
}

pub(super) fn point(coordinates: &Array) -> Result<CubeBytes, DatumError> {
    Ok(elements(coordinates, ARRAY_TOO_LONG)?.into_iter().map(Side::at).collect())
}

pub(super) fn between(first: &Array, second: &Array) -> Result<CubeBytes, DatumError> {
    let (first, second) = (elements(first, CANNOT_EXTEND)?, elements(second, CANNOT_EXTEND)?);
    if first.len() != second.len() {
        return Err(array_error("UR and LL arrays must be of same length"));
    }
    Ok(first.into_iter().zip(second).map(|(first, second)| Side::new(first, second)).collect())
}

/// Adds a dimension.
pub(super) fn extend(cube: Cube, side: Side) -> Result<CubeBytes, DatumError> {
    check_dimensions(cube.dimensions() + 1, *b"54000", CANNOT_EXTEND)?;
    Ok(cube.sides().chain([side]).collect())
}

/// The cube with the listed dimensions, in that order.
pub(super) fn subset(cube: Cube, dimensions: &Array) -> Result<CubeBytes, DatumError> {
    let side = |dimension: i32| index(dimension, cube.dimensions()).map(|index| cube.side(index));
    let subset: Option<CubeBytes> = elements(dimensions, ARRAY_TOO_LONG)?.into_iter().map(side).collect();
    subset.ok_or_else(|| array_error("Index out of bounds"))
}

/// The side in a dimension, which is zero if the cube lacks it.
pub(super) fn side(cube: Cube, dimension: i32) -> Side {
    index(dimension, cube.dimensions()).map(|index| cube.side(index)).unwrap_or_default()
}

/// The operator `->`. It counts the coordinates of the first corner, and then those of the second.
pub(super) fn written_coordinate(cube: Cube, position: i32) -> Result<f64, DatumError> {
    let dimensions = cube.dimensions();
    match index(position, 2 * dimensions) {
        Some(index) if index < dimensions => Ok(cube.side(index).first),
        Some(index) => Ok(cube.side(index - dimensions).second),
        None => Err(array_error(format!("cube index {position} is out of bounds"))),
    }
}

/// The operator `~>`. It counts the lower and the upper bound of each dimension in turn. A negative position negates the result.
pub(super) fn bound(cube: Cube, position: i32) -> Result<f64, DatumError> {
    let Some(index) = (position.unsigned_abs() as usize).checked_sub(1) else {
        return Err(array_error("zero cube index is not defined"));
    };
    let side = cube.side(index / 2);
    let bound = if index.is_multiple_of(2) { side.low() } else { side.high() };
    Ok(if position < 0 { -bound } else { bound })
}
