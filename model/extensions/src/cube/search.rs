//! The class `gist_cube_ops`, as an inverted index: a cube has one term for each of its first three sides, and a search intersects them.
//!
//! Each axis has an interval tree that is never built. Its nodes are the coordinates, cut to their first 32 bits, and a node with more
//! trailing zeros is higher in the tree. A side is listed under its *fork*, the highest node that it covers. So:
//!
//! ```text
//! a side within [a, b]       has its fork between a and b
//! a side that covers x       has x or one of its at most 31 ancestors as its fork
//! a side that meets [a, b]   has its fork between a and b, or covers a or b
//! ```
//!
//! Source: Kriegel, Pötke and Seidl, "Managing Intervals Efficiently in Object-Relational Databases", VLDB 2000.

use super::order::ordered_bits;
use super::value::{CUBE, Cube, Side};
use datum::extensions::Inverted;
use datum::functions::args::get;
use datum::terms::{Group, Groups, Term};
use datum::{Datum, DatumError};

/// Enough for a place on the earth. Further dimensions are left to the filter.
const AXES: usize = 3;

/// The node of a side that is missing or has a NaN. Every search reads it, and no coordinate has it.
const ANYWHERE: u32 = 0;

pub(super) const INVERTED: Inverted = Inverted {
    terms,
    operators: &[("=", CUBE), ("&&", CUBE), ("@>", CUBE), ("<@", CUBE)],
    commutators: &[],
    search,
};

/// The nodes of both ends of a side. Returns `None` if the side belongs under `ANYWHERE`.
fn nodes(side: Option<Side>) -> Option<(u32, u32)> {
    let side = side.filter(|side| !side.first.is_nan() && !side.second.is_nan())?;
    let node = |coordinate: f64| (ordered_bits(coordinate) >> 32) as u32;
    Some((node(side.low()), node(side.high())))
}

fn fork((low, high): (u32, u32)) -> u32 {
    let level = ((low - 1) ^ high).ilog2();
    high >> level << level
}

/// A node, followed by its ancestors.
fn path_to_root(node: u32) -> impl Iterator<Item = u32> {
    (node.trailing_zeros()..u32::BITS).map(move |level| ((node >> level) | 1) << level)
}

fn term(axis: usize, node: u32) -> Term {
    [axis as u8].into_iter().chain(node.to_be_bytes()).collect()
}

fn terms(value: &Datum) -> Result<Vec<Term>, DatumError> {
    let mut sides = get::<Cube>(std::slice::from_ref(value), 0)?.sides();
    Ok((0..AXES).map(|axis| term(axis, nodes(sides.next()).map_or(ANYWHERE, fork))).collect())
}

fn search(operator: &str, operand: &Datum) -> Result<Groups, DatumError> {
    let mut sides = get::<Cube>(std::slice::from_ref(operand), 0)?.sides();
    Ok((0..AXES).filter_map(|axis| Some(group(operator, axis, nodes(sides.next())?))).collect())
}

/// The terms of one axis, of which a cube needs one to meet `operator` with a side between these nodes.
fn group(operator: &str, axis: usize, (low, high): (u32, u32)) -> Group {
    let between = || Group::between(term(axis, low), term(axis, high));
    let (group, nodes): (Group, Vec<u32>) = match operator {
        "=" => (Group::any(Vec::new()), vec![fork((low, high))]),
        "@>" => (Group::any(Vec::new()), path_to_root(fork((low, high))).collect()),
        "<@" => (between(), Vec::new()),
        _ => {
            let below = path_to_root(low).filter(|node| *node < low);
            (between(), below.chain(path_to_root(high).filter(|node| *node > high)).collect())
        }
    };
    Group { terms: nodes.into_iter().chain([ANYWHERE]).map(|node| term(axis, node)).collect(), ..group }
}
