//! A vector as functions take and return it, and the rules that every vector keeps: it has 1 to 16,000 elements, which are finite.
//!
//! A value holds only its elements, without a header. Rows store these bytes too, so reading a vector converts nothing.

use super::element::Element;
use datum::functions::args::FromDatum;
use datum::text_format::write_f32;
use datum::{Datum, DatumError};

pub(super) const DIMENSIONS_MAX: usize = 16_000;

/// The elements of a datum, in place.
#[derive(Clone, Copy)]
pub(super) struct Vector<'a, E>(pub &'a [E]);

impl<'a, E: Element> FromDatum<'a> for Vector<'a, E> {
    fn from_datum(datum: &'a Datum) -> Option<Self> {
        match datum {
            Datum::Packed(ty, bytes) if *ty == E::TYPE => Some(Vector(E::slice_of(bytes))),
            _ => None,
        }
    }
}

impl<'a, E: Element> Vector<'a, E> {
    pub fn dimensions(self) -> usize {
        self.0.len()
    }

    pub fn floats(self) -> impl Iterator<Item = f32> + 'a {
        self.0.iter().map(|element| element.to_f32())
    }

    pub fn to_datum(self) -> Datum {
        Datum::Packed(E::TYPE, E::bytes_of(self.0).into())
    }

    /// The elements of both vectors, which must have the same dimensions.
    pub fn paired_with(self, other: Self) -> Result<(&'a [E], &'a [E]), DatumError> {
        let (own, others) = (self.dimensions(), other.dimensions());
        if own != others {
            return Err(data_exception(format!("different {} dimensions {own} and {others}", E::TYPE_NAME)));
        }
        Ok((self.0, other.0))
    }
}

/// Makes a vector of elements whose number has been checked.
pub(super) fn collect<E: Element>(
    elements: impl Iterator<Item = Result<E, DatumError>>,
) -> Result<Datum, DatumError> {
    Ok(Vector(&elements.collect::<Result<Vec<E>, DatumError>>()?).to_datum())
}

pub(super) fn check_dimensions<E: Element>(dimensions: usize) -> Result<(), DatumError> {
    let name = E::TYPE_NAME;
    match dimensions {
        0 => Err(data_exception(format!("{name} must have at least 1 dimension"))),
        1..=DIMENSIONS_MAX => Ok(()),
        _ => Err(DatumError::ProgramLimitExceeded(format!(
            "{name} cannot have more than {DIMENSIONS_MAX} dimensions"
        ))),
    }
}

pub(super) fn expect_dimensions(expected: usize, dimensions: usize) -> Result<(), DatumError> {
    if expected != dimensions {
        return Err(data_exception(format!("expected {expected} dimensions, not {dimensions}")));
    }
    Ok(())
}

/// The element nearest to a float, or the error that says why there is none.
pub(super) fn element<E: Element>(value: f32) -> Result<E, DatumError> {
    E::from_f32(value).ok_or_else(|| {
        if value.is_finite() {
            let mut text = String::new();
            write_element(&mut text, value);
            return out_of_range::<E>(&text);
        }
        let what = if value.is_nan() { "NaN" } else { "infinite value" };
        data_exception(format!("{what} not allowed in {}", E::TYPE_NAME))
    })
}

/// Appends the shortest text that reads back as the same float, whatever `extra_float_digits` is.
pub(super) fn write_element(out: &mut String, value: f32) {
    write_f32(out, value, 1);
}

pub(super) fn out_of_range<E: Element>(number: &str) -> DatumError {
    DatumError::NumericValueOutOfRange(format!("\"{number}\" is out of range for type {}", E::TYPE_NAME))
}

pub(super) fn overflow() -> DatumError {
    DatumError::NumericValueOutOfRange("value out of range: overflow".into())
}

pub(super) fn data_exception(message: impl Into<String>) -> DatumError {
    DatumError::raised(*b"22000", message)
}
