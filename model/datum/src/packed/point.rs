//! The type `point` (manual 8.8.1): two `float8` coordinates, held as 16 bytes. It is the only geometric type.

use crate::function::{Function, Operator};
use crate::functions::args::{FromDatum, IntoDatum, eval, get, pure};
use crate::functions::{f, n, variadic};
use crate::operators::op;
use crate::text_format::{parse_f64, write_f64};
use crate::{Datum, DatumError, EvalContext, Release, TypeId as T};

/// Coordinates that differ by no more than this count as the same, as in PostgreSQL.
const TOLERANCE: f64 = 1e-6;

#[derive(Clone, Copy)]
pub(super) struct Point([f64; 2]);

impl FromDatum<'_> for Point {
    fn from_datum(datum: &Datum) -> Option<Self> {
        match datum {
            Datum::Packed(T::POINT, bytes) => Point::unpack(bytes),
            _ => None,
        }
    }
}

impl IntoDatum for Point {
    fn into_datum(self) -> Datum {
        Datum::Packed(T::POINT, self.0.map(f64::to_be_bytes).concat().into())
    }
}

impl Point {
    pub(super) fn unpack(bytes: &[u8]) -> Option<Point> {
        let (x, y) = bytes.split_first_chunk::<8>()?;
        Some(Point([f64::from_be_bytes(*x), f64::from_be_bytes(y.try_into().ok()?)]))
    }

    pub(super) fn write_into(self, out: &mut String, ctx: &EvalContext) {
        for (before, coordinate) in ['(', ','].into_iter().zip(self.0) {
            out.push(before);
            write_f64(out, coordinate, ctx.extra_float_digits);
        }
        out.push(')');
    }

    /// A point with a NaN is the same only as its exact copy.
    fn is_same(self, other: Point) -> bool {
        let has_nan = self.0.iter().chain(&other.0).any(|coordinate| coordinate.is_nan());
        self.0.into_iter().zip(other.0).all(|(a, b)| {
            a == b || if has_nan { a.is_nan() && b.is_nan() } else { (a - b).abs() <= TOLERANCE }
        })
    }

    /// Applies `combine` to both x and to both y.
    fn with(self, other: Point, combine: fn(f64, f64) -> f64) -> Result<Point, DatumError> {
        let ([x, y], [other_x, other_y]) = (self.0, other.0);
        Ok(Point([checked(combine, x, other_x)?, checked(combine, y, other_y)?]))
    }

    fn distance(self, other: Point) -> Result<f64, DatumError> {
        let Point([x, y]) = self.with(other, |a, b| a - b)?;
        checked(hypotenuse, x, y)
    }
}

/// Rounds as PostgreSQL does, and the same on every platform, which `f64::hypot` does not promise.
fn hypotenuse(a: f64, b: f64) -> f64 {
    if a.is_infinite() || b.is_infinite() {
        return f64::INFINITY;
    }
    if a.is_nan() || b.is_nan() {
        return f64::NAN;
    }

    let (long, short) = (a.abs().max(b.abs()), a.abs().min(b.abs()));
    let ratio = short / long;
    if short == 0.0 { long } else { long * (1.0 + ratio * ratio).sqrt() }
}

fn checked(combine: fn(f64, f64) -> f64, a: f64, b: f64) -> Result<f64, DatumError> {
    let result = combine(a, b);
    if result.is_infinite() && a.is_finite() && b.is_finite() {
        return Err(DatumError::NumericValueOutOfRange("value out of range: overflow".into()));
    }
    Ok(result)
}

/// Reads `(x,y)` or `x,y`.
pub(super) fn parse(text: &str) -> Result<Datum, DatumError> {
    let invalid = || DatumError::invalid_text("point", text);
    let coordinate = |number: &str| {
        parse_f64(number).map_err(|error| match error {
            DatumError::NumericValueOutOfRange(_) => error,
            _ => invalid(),
        })
    };

    let trimmed = text.trim_ascii();
    let pair = trimmed.strip_prefix('(').map_or(Some(trimmed), |rest| rest.strip_suffix(')'));
    let (x, y) = pair.and_then(|pair| pair.split_once(',')).ok_or_else(invalid)?;
    Ok(Point([coordinate(x)?, coordinate(y)?]).into_datum())
}

/// Which coordinate the subscripts from argument `from` on name, if any.
fn place(args: &[Datum], from: usize) -> Option<usize> {
    match args.get(from..)? {
        [subscript] => usize::try_from(subscript.as_i64()?).ok().filter(|at| *at < 2),
        _ => None,
    }
}

/// `p[0]` is x, and `p[1]` is y. All other subscripts give NULL.
pub static COORDINATE: Function =
    variadic(f(0, "point_coordinate", &[T::POINT, T::ANY], T::FLOAT8, coordinate)).since(Release::V0_9);
/// Takes a point, the new coordinate, and its subscript. If either of the first two is NULL, the point stays as it is.
pub static SET_COORDINATE: Function =
    variadic(n(0, "point_set_coordinate", &[T::POINT, T::FLOAT8, T::ANY], T::POINT, set_coordinate))
        .since(Release::V0_9);

fn coordinate(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let point: Point = get(args, 0)?;
    Ok(place(args, 1).map(|at| point.0[at]).into_datum())
}

fn set_coordinate(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    if args.iter().skip(2).any(Datum::is_null) {
        return Err(DatumError::NullValueNotAllowed("array subscript in assignment must not be null".into()));
    }
    let old: Option<Point> = get(args, 0)?;
    let (Some(mut point), Some(new)) = (old, get::<Option<f64>>(args, 1)?) else {
        return Ok(old.into_datum());
    };

    let outside = || DatumError::ArraySubscriptError("array subscript out of range".into());
    point.0[place(args, 2).ok_or_else(outside)?] = new;
    Ok(point.into_datum())
}

pub(crate) static FUNCTIONS: &[Function] =
    &[f(1440, "point", &[T::FLOAT8, T::FLOAT8], T::POINT, pure!(|x: f64, y: f64| Point([x, y])))
        .since(Release::V0_9)];

const fn of_points(oid: u32, name: &'static str, result: T, eval: crate::function::EvalFn) -> Operator {
    op(oid, name, Some(T::POINT), T::POINT, result, eval).since(Release::V0_9)
}

pub(crate) static OPERATORS: &[Operator] = &[
    of_points(517, "<->", T::FLOAT8, eval!(|a: Point, b: Point| a.distance(b))),
    of_points(510, "~=", T::BOOL, pure!(|a: Point, b: Point| a.is_same(b))),
    of_points(713, "<>", T::BOOL, pure!(|a: Point, b: Point| !a.is_same(b))),
    of_points(731, "+", T::POINT, eval!(|a: Point, b: Point| a.with(b, |a, b| a + b))),
    of_points(732, "-", T::POINT, eval!(|a: Point, b: Point| a.with(b, |a, b| a - b))),
];
