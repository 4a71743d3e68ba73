//! The distances, the arithmetic and the conversions of vectors, for both kinds of element.

use super::codec::check_modifier;
use super::element::Element;
use super::kernels;
use super::value::{Vector, check_dimensions, collect, data_exception, element, overflow};
use datum::functions::args::get;
use datum::{Array, Bits, Datum, DatumError, EvalContext, TypeId};

/// The quantity that a function computes from two vectors of the same dimensions.
#[derive(Clone, Copy)]
pub(super) enum Measure {
    L1,
    L2,
    L2Squared,
    InnerProduct,
    NegativeInnerProduct,
    Cosine,
    /// The angle between two unit vectors, as a share of a half turn.
    Spherical,
}

impl Measure {
    pub fn between<E: Element>(self, args: &[Datum]) -> Result<Datum, DatumError> {
        let (a, b) = get::<Vector<E>>(args, 0)?.paired_with(get(args, 1)?)?;
        let inner_product = || f64::from(kernels::inner_product(a, b));

        Ok(Datum::Float8(match self {
            Measure::L1 => kernels::l1(a, b).into(),
            Measure::L2 => f64::from(kernels::l2_squared(a, b)).sqrt(),
            Measure::L2Squared => kernels::l2_squared(a, b).into(),
            Measure::InnerProduct => inner_product(),
            Measure::NegativeInnerProduct => -inner_product(),
            Measure::Cosine => kernels::cosine_distance(a, b),
            Measure::Spherical => inner_product().clamp(-1.0, 1.0).acos() / std::f64::consts::PI,
        }))
    }
}

/// The bytes of two bit strings, which must have the same length.
pub(super) fn paired_bits<'a>(a: &'a Bits, b: &'a Bits) -> Result<(&'a [u8], &'a [u8]), DatumError> {
    if a.count() != b.count() {
        return Err(data_exception(format!("different bit lengths {} and {}", a.count(), b.count())));
    }
    Ok((a.bytes(), b.bytes()))
}

fn elementwise<E: Element>(
    a: Vector<E>,
    b: Vector<E>,
    combine: impl Fn(f32, f32) -> Result<E, DatumError>,
) -> Result<Datum, DatumError> {
    let (a, b) = a.paired_with(b)?;
    collect(a.iter().zip(b).map(|(a, b)| combine(a.to_f32(), b.to_f32())))
}

pub(super) fn add<E: Element>(a: Vector<E>, b: Vector<E>) -> Result<Datum, DatumError> {
    elementwise(a, b, |a, b| E::from_f32(a + b).ok_or_else(overflow))
}

pub(super) fn subtract<E: Element>(a: Vector<E>, b: Vector<E>) -> Result<Datum, DatumError> {
    elementwise(a, b, |a, b| E::from_f32(a - b).ok_or_else(overflow))
}

pub(super) fn multiply<E: Element>(a: Vector<E>, b: Vector<E>) -> Result<Datum, DatumError> {
    elementwise(a, b, |a, b| {
        let product = E::from_f32(a * b).ok_or_else(overflow)?;
        if product.to_f32() == 0.0 && a != 0.0 && b != 0.0 {
            return Err(DatumError::NumericValueOutOfRange("value out of range: underflow".into()));
        }
        Ok(product)
    })
}

pub(super) fn concatenate<E: Element>(a: Vector<E>, b: Vector<E>) -> Result<Datum, DatumError> {
    check_dimensions::<E>(a.dimensions() + b.dimensions())?;
    Ok(Vector(&[a.0, b.0].concat()).to_datum())
}

/// Scales a vector to the length 1. The zero vector stays zero.
pub(super) fn normalize<E: Element>(vector: Vector<E>) -> Result<Datum, DatumError> {
    let norm = kernels::norm(vector.0);
    let scaled = |value: f32| if norm > 0.0 { (f64::from(value) / norm) as f32 } else { 0.0 };
    collect(vector.floats().map(scaled).map(element::<E>))
}

/// One bit for each element, which is set if the element is positive.
pub(super) fn binary_quantize<E: Element>(vector: Vector<E>) -> Bits {
    vector.floats().map(|value| value > 0.0).collect()
}

/// The elements that exist among the `count` positions from `start` on. The first position is 1.
pub(super) fn subvector<E: Element>(vector: Vector<E>, start: i32, count: i32) -> Result<Datum, DatumError> {
    let index = |position: i64| (position - 1).clamp(0, vector.dimensions() as i64) as usize;
    let range = index(start.into())..index(i64::from(start) + i64::from(count));
    let elements = vector.0.get(range).unwrap_or_default();

    check_dimensions::<E>(elements.len())?;
    Ok(Vector(elements).to_datum())
}

/// The result of a cast. A cast that is called as a function gets the modifier of its result as the second argument.
fn cast_result<E: Element>(
    floats: impl Iterator<Item = Result<f32, DatumError>>,
    args: &[Datum],
) -> Result<Datum, DatumError> {
    let elements = floats.map(|float| element(float?)).collect::<Result<Vec<E>, DatumError>>()?;
    if args.len() > 1 {
        check_modifier::<E>(E::bytes_of(&elements), get(args, 1)?)?;
    }
    Ok(Vector(&elements).to_datum())
}

pub(super) fn convert<Source: Element, Target: Element>(
    _: &EvalContext,
    args: &[Datum],
) -> Result<Datum, DatumError> {
    cast_result::<Target>(get::<Vector<Source>>(args, 0)?.floats().map(Ok), args)
}

pub(super) fn from_array<E: Element>(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let array: &Array = get(args, 0)?;
    if array.is_multidimensional() {
        return Err(data_exception("array must be 1-D"));
    }
    if array.values.iter().any(Datum::is_null) {
        return Err(DatumError::NullValueNotAllowed("array must not contain nulls".into()));
    }
    check_dimensions::<E>(array.values.len())?;

    let float = |value: &Datum| match value {
        Datum::Int4(number) => Ok(*number as f32),
        Datum::Float4(number) => Ok(*number),
        Datum::Float8(number) => Ok(*number as f32),
        Datum::Numeric(number) => number.to_f32(),
        _ => Err(DatumError::Internal("an array of another type than numbers was cast to a vector".into())),
    };
    cast_result::<E>(array.values.iter().map(float), args)
}

pub(super) fn to_array<E: Element>(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let vector: Vector<E> = get(args, 0)?;
    Ok(Datum::array(TypeId::FLOAT4, vector.floats().map(Datum::Float4).collect()))
}
