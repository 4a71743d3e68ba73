//! The extension earthdistance: distances along the surface of a spherical earth.
//!
//! A value of the domain `earth` is a cube that is a point on the surface, in metres from the centre. Each formula has PostgreSQL's
//! order of operations, so that the results agree in the last digit.

use crate::cube::{self, CUBE, Cube, CubeBytes, Side, enlarge, euclidean_distance};
use crate::function_operator::operator_of;
use datum::extensions::{Codec, Extension, Wire};
use datum::function::Volatility;
use datum::functions::args::{FromDatum, eval, pure};
use datum::functions::f;
use datum::{Cast, CastContext, Datum, DatumError, Function, TypeId as T, extension_type};
use std::f64::consts::{PI, TAU};

const EARTH: T = T(12_922);

const RADIUS_METRES: f64 = 6_378_168.0;
/// The distance between two values of `point` assumes a slightly smaller earth.
const RADIUS_MILES: f64 = 3_958.747_716;
/// How far a place may lie from the surface, as a share of the radius.
const SURFACE_TOLERANCE: f64 = 1e-6;
const RADIANS_PER_DEGREE: f64 = PI / 180.0;

/// Checks the constraints of the domain, in the order of their names.
fn check(place: Cube) -> Result<(), DatumError> {
    let from_centre = place.sides().map(|side| side.first * side.first).sum::<f64>().sqrt();
    let constraint = if place.dimensions() > 3 {
        "not_3d"
    } else if !place.is_point() {
        "not_point"
    } else if (from_centre / RADIUS_METRES - 1.0).abs() < SURFACE_TOLERANCE {
        return Ok(());
    } else {
        "on_surface"
    };
    Err(DatumError::DomainCheck { domain: EARTH, constraint: constraint.into() })
}

fn checked(bytes: Vec<u8>) -> Result<Vec<u8>, DatumError> {
    Cube::read(&bytes).map(check).transpose()?;
    Ok(bytes)
}

fn place_at(latitude: f64, longitude: f64) -> Result<CubeBytes, DatumError> {
    if latitude.is_infinite() || longitude.is_infinite() {
        return Err(DatumError::NumericValueOutOfRange("input is out of range".into()));
    }

    let (latitude, longitude) = (latitude * RADIANS_PER_DEGREE, longitude * RADIANS_PER_DEGREE);
    let from_axis = RADIUS_METRES * latitude.cos();
    let coordinates =
        [from_axis * longitude.cos(), from_axis * longitude.sin(), RADIUS_METRES * latitude.sin()];
    checked(coordinates.into_iter().map(Side::at).collect::<CubeBytes>().0).map(CubeBytes)
}

fn latitude(place: Cube) -> f64 {
    (place.side(2).low() / RADIUS_METRES).clamp(-1.0, 1.0).asin() / RADIANS_PER_DEGREE
}

fn longitude(place: Cube) -> f64 {
    place.side(1).low().atan2(place.side(0).low()) / RADIANS_PER_DEGREE
}

/// Limits a value to the range from 0 to `max`. SQL takes NaN for the greatest number.
fn limited(value: f64, max: f64) -> f64 {
    if value.is_nan() { max } else { value.clamp(0.0, max) }
}

/// The distance along the surface between the ends of a straight line through the earth.
fn arc_of_chord(chord: f64) -> f64 {
    2.0 * RADIUS_METRES * limited(chord / (2.0 * RADIUS_METRES), 1.0).asin()
}

fn chord_of_arc(arc: f64) -> f64 {
    2.0 * RADIUS_METRES * limited(arc / (2.0 * RADIUS_METRES), PI / 2.0).sin()
}

/// A value of `point`, with its degrees converted to radians.
struct Position {
    longitude: f64,
    latitude: f64,
}

impl FromDatum<'_> for Position {
    fn from_datum(datum: &Datum) -> Option<Position> {
        let Datum::Packed(T::POINT, bytes) = datum else { return None };
        let ([x, y], []) = bytes.as_chunks() else { return None };
        let radians = |degrees: &[u8; 8]| f64::from_be_bytes(*degrees) / 360.0 * TAU;
        Some(Position { longitude: radians(x), latitude: radians(y) })
    }
}

/// The haversine formula.
fn miles_between(a: Position, b: Position) -> f64 {
    let apart = (a.longitude - b.longitude).abs();
    let east = (if apart > PI { TAU - apart } else { apart } / 2.0).sin();
    let north = ((a.latitude - b.latitude).abs() / 2.0).sin();

    let half_chord = (north * north + a.latitude.cos() * b.latitude.cos() * east * east).sqrt();
    2.0 * RADIUS_MILES * half_chord.clamp(0.0, 1.0).asin()
}

const CODEC: Codec = Codec {
    parse: |text| checked((cube::CODEC.parse)(text)?),
    wire: Some(Wire { receive: |body| checked((cube::WIRE.receive)(body)?), ..cube::WIRE }),
    ..cube::CODEC
};

const FROM_CUBE: Cast = Cast {
    from: CUBE,
    to: EARTH,
    context: CastContext::Implicit,
    volatility: Volatility::Immutable,
    eval: eval!(|place: Cube| check(place).map(|()| place.sides().collect::<CubeBytes>())),
};

const FUNCTIONS: &[Function] = &[
    f(15_500, "earth", &[], T::FLOAT8, pure!(|| RADIUS_METRES)),
    f(15_501, "sec_to_gc", &[T::FLOAT8], T::FLOAT8, pure!(|chord: f64| arc_of_chord(chord))),
    f(15_502, "gc_to_sec", &[T::FLOAT8], T::FLOAT8, pure!(|arc: f64| chord_of_arc(arc))),
    f(15_503, "ll_to_earth", &[T::FLOAT8; 2], EARTH, eval!(|north: f64, east: f64| place_at(north, east))),
    f(15_504, "latitude", &[EARTH], T::FLOAT8, pure!(|place: Cube| latitude(place))),
    f(15_505, "longitude", &[EARTH], T::FLOAT8, pure!(|place: Cube| longitude(place))),
    f(
        15_506,
        "earth_distance",
        &[EARTH; 2],
        T::FLOAT8,
        pure!(|a: Cube, b: Cube| arc_of_chord(euclidean_distance(a, b))),
    ),
    f(
        15_507,
        "earth_box",
        &[EARTH, T::FLOAT8],
        CUBE,
        pure!(|place: Cube, arc: f64| enlarge(place, chord_of_arc(arc), 3)),
    ),
    f(
        15_508,
        "geo_distance",
        &[T::POINT; 2],
        T::FLOAT8,
        pure!(|a: Position, b: Position| miles_between(a, b)),
    ),
];

pub const EXTENSION: Extension = Extension {
    requires: &["cube"],
    types: &[extension_type!(12922, "earth", CODEC).over(CUBE)],
    functions: FUNCTIONS,
    operators: &[operator_of(FUNCTIONS, 15_508, "<@>")],
    casts: &[FROM_CUBE],
    ..Extension::new("earthdistance", "1.1", "distances along the surface of the earth")
};
