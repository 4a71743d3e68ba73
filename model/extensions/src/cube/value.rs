//! A cube: a box of up to 100 dimensions, given by two opposite corners in the order in which they were written.
//!
//! A value holds its binary format. That is a header of 32 bits with the dimensions, the coordinates of the first corner, and those
//! of the second. If both corners are the same, the highest bit of the header is set and the second corner is left out.

use crate::members::detailed;
use datum::functions::args::{FromDatum, IntoDatum};
use datum::{Datum, DatumError, TypeId};

pub(crate) const CUBE: TypeId = TypeId(12_920);

pub(super) const DIMENSIONS_MAX: usize = 100;
const POINT_FLAG: u32 = 1 << 31;

/// The coordinates of both corners in one dimension.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Side {
    pub first: f64,
    pub second: f64,
}

impl Side {
    pub fn new(first: f64, second: f64) -> Side {
        Side { first, second }
    }

    pub fn at(coordinate: f64) -> Side {
        Side::new(coordinate, coordinate)
    }

    pub fn low(self) -> f64 {
        min(self.first, self.second)
    }

    pub fn high(self) -> f64 {
        max(self.first, self.second)
    }

    fn is_point(self) -> bool {
        self.first == self.second || self.first.is_nan() && self.second.is_nan()
    }
}

/// Returns `b` unless `a` is less. Unlike `f64::min`, this defines the result for two zeros, and treats NaN as PostgreSQL's cube does.
pub(super) fn min(a: f64, b: f64) -> f64 {
    if a < b { a } else { b }
}

pub(super) fn max(a: f64, b: f64) -> f64 {
    if a > b { a } else { b }
}

/// The corners of a datum, in place.
#[derive(Clone, Copy)]
pub(crate) struct Cube<'a> {
    first: &'a [[u8; 8]],
    second: &'a [[u8; 8]],
}

impl<'a> Cube<'a> {
    /// Returns `None` if the bytes are no cube.
    pub fn read(bytes: &'a [u8]) -> Option<Cube<'a>> {
        let (header, rest) = bytes.split_first_chunk()?;
        let (header, (coordinates, spare)) = (u32::from_be_bytes(*header), rest.as_chunks());
        let (first, second) = coordinates.split_at_checked((header & !POINT_FLAG) as usize)?;

        let is_point = header & POINT_FLAG != 0;
        let is_whole = spare.is_empty() && second.len() == if is_point { 0 } else { first.len() };
        (is_whole && first.len() <= DIMENSIONS_MAX)
            .then_some(Cube { first, second: if is_point { first } else { second } })
    }

    pub fn dimensions(self) -> usize {
        self.first.len()
    }

    /// The side at an index from 0. Beyond its dimensions, a cube lies at zero.
    pub fn side(self, index: usize) -> Side {
        let coordinate =
            |corner: &[[u8; 8]]| corner.get(index).map_or(0.0, |bytes| f64::from_be_bytes(*bytes));
        Side::new(coordinate(self.first), coordinate(self.second))
    }

    pub fn sides(self) -> impl Iterator<Item = Side> + 'a {
        (0..self.dimensions()).map(move |index| self.side(index))
    }

    pub fn is_point(self) -> bool {
        self.sides().all(Side::is_point)
    }
}

impl<'a> FromDatum<'a> for Cube<'a> {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        match datum {
            Datum::Packed(CUBE, bytes) => Cube::read(bytes),
            _ => None,
        }
    }
}

/// The bytes of a new cube. Whoever collects one keeps to `DIMENSIONS_MAX`.
pub(crate) struct CubeBytes(pub Vec<u8>);

impl FromIterator<Side> for CubeBytes {
    fn from_iter<I: IntoIterator<Item = Side>>(sides: I) -> CubeBytes {
        let sides: Vec<Side> = sides.into_iter().collect();
        let is_point = sides.iter().all(|side| side.is_point());

        let header = sides.len() as u32 | if is_point { POINT_FLAG } else { 0 };
        let mut bytes = header.to_be_bytes().to_vec();
        bytes.extend(sides.iter().flat_map(|side| side.first.to_be_bytes()));
        if !is_point {
            bytes.extend(sides.iter().flat_map(|side| side.second.to_be_bytes()));
        }
        CubeBytes(bytes)
    }
}

impl IntoDatum for CubeBytes {
    fn into_datum(self) -> Datum {
        Datum::Packed(CUBE, self.0.into())
    }
}

/// Fails with this SQLSTATE and message if no cube can have so many dimensions.
pub(super) fn check_dimensions(dimensions: usize, code: [u8; 5], message: &str) -> Result<(), DatumError> {
    if dimensions > DIMENSIONS_MAX {
        return Err(detailed(
            code,
            message,
            format!("A cube cannot have more than {DIMENSIONS_MAX} dimensions."),
        ));
    }
    Ok(())
}

/// Checks the binary format that a client has sent.
pub(super) fn receive(body: &[u8]) -> Result<Vec<u8>, DatumError> {
    let header = body.first_chunk().map_or(0, |header| u32::from_be_bytes(*header));
    check_dimensions((header & !POINT_FLAG) as usize, *b"54000", "cube dimension is too large")?;

    let cube = Cube::read(body).ok_or_else(|| DatumError::InvalidBinaryRepresentation {
        type_name: "cube".into(),
        why: format!("{} bytes do not match the number of dimensions", body.len()),
    })?;
    Ok(cube.sides().collect::<CubeBytes>().0)
}
