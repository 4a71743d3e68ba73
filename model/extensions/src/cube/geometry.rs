//! Relations, distances and combinations of cubes. A cube with fewer dimensions than the other lies at zero in the rest.

use super::value::{Cube, CubeBytes, DIMENSIONS_MAX, Side, max, min};

/// The sides of both cubes in each dimension that either has.
fn pairs<'a>(a: Cube<'a>, b: Cube<'a>) -> impl Iterator<Item = (Side, Side)> + 'a {
    (0..a.dimensions().max(b.dimensions())).map(move |index| (a.side(index), b.side(index)))
}

/// Only the dimensions of `inner` count, so `(0, 1)` contains `(0)`.
pub(super) fn contains(outer: Cube, inner: Cube) -> bool {
    let sticks_out = |(outer, inner): (Side, Side)| inner.low() < outer.low() || inner.high() > outer.high();
    !pairs(outer, inner).take(inner.dimensions()).any(sticks_out)
}

pub(super) fn overlaps(a: Cube, b: Cube) -> bool {
    !pairs(a, b).any(|(a, b)| a.low() > b.high() || a.high() < b.low())
}

/// The smallest cube that contains both.
pub(super) fn union(a: Cube, b: Cube) -> CubeBytes {
    pairs(a, b).map(|(a, b)| Side::new(min(a.low(), b.low()), max(a.high(), b.high()))).collect()
}

/// Where the cubes do not meet, the side of the result is the gap between them, with its ends exchanged.
pub(super) fn intersection(a: Cube, b: Cube) -> CubeBytes {
    pairs(a, b).map(|(a, b)| Side::new(max(a.low(), b.low()), min(a.high(), b.high()))).collect()
}

pub(super) fn volume(cube: Cube) -> f64 {
    if cube.is_point() { 0.0 } else { cube.sides().map(|side| (side.second - side.first).abs()).product() }
}

/// Moves each face outwards by `radius`. A side that shrinks too far becomes its middle.
/// A positive radius also adds dimensions, until there are `dimensions_min`.
pub(crate) fn enlarge(cube: Cube, radius: f64, dimensions_min: i32) -> CubeBytes {
    let wanted =
        if radius > 0.0 { usize::try_from(dimensions_min).unwrap_or(0).min(DIMENSIONS_MAX) } else { 0 };
    let enlarged = |side: Side| {
        let (low, high) = (side.low() - radius, side.high() + radius);
        if low > high { Side::at((low + high) / 2.0) } else { Side::new(low, high) }
    };
    (0..cube.dimensions().max(wanted)).map(|index| enlarged(cube.side(index))).collect()
}

/// The distance between both cubes along each axis.
fn gaps<'a>(a: Cube<'a>, b: Cube<'a>) -> impl Iterator<Item = f64> + 'a {
    pairs(a, b).map(|(a, b)| {
        if a.high() < b.low() {
            b.low() - a.high()
        } else if b.high() < a.low() {
            a.low() - b.high()
        } else {
            0.0
        }
    })
}

pub(crate) fn euclidean_distance(a: Cube, b: Cube) -> f64 {
    gaps(a, b).fold(0.0, |sum, gap| sum + gap * gap).sqrt()
}

pub(super) fn taxicab_distance(a: Cube, b: Cube) -> f64 {
    gaps(a, b).fold(0.0, |sum, gap| sum + gap)
}

pub(super) fn chebyshev_distance(a: Cube, b: Cube) -> f64 {
    gaps(a, b).fold(0.0, max)
}
