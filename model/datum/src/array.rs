//! Arrays: values of one type in up to six dimensions, each with its own lower bound.
//!
//! The values lie in one list, in which the last subscript changes fastest. So code that ignores the shape needs only that list, and
//! an array of one dimension carries nothing more than its lower bound. An empty array has no dimension.

mod nested;
mod stack;
mod subscript;

pub use stack::Stack;
pub use subscript::Bounds;

use crate::{Datum, DatumError, TypeId};

/// Elements of one array at most, as in PostgreSQL.
pub const VALUES_MAX: usize = 134_217_727;
/// Elements of an array whose size a mere number decides. Each takes the room of a datum, also if it is NULL.
pub const FILLED_VALUES_MAX: usize = VALUES_MAX / 8;
/// As in PostgreSQL.
pub const DIMENSIONS_MAX: usize = 6;

/// The subscripts that exist in one dimension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dimension {
    pub lower: i32,
    pub length: usize,
}

impl Dimension {
    pub fn from_one(length: usize) -> Dimension {
        Dimension { lower: 1, length }
    }

    pub fn upper(self) -> i64 {
        i64::from(self.lower) + self.length as i64 - 1
    }
}

/// As `array_dims` prints it.
impl std::fmt::Display for Dimension {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "[{}:{}]", self.lower, self.upper())
    }
}

#[derive(Clone, Debug)]
pub struct Array {
    pub element: TypeId,
    /// Of the first dimension, whose length follows from the number of values.
    pub lower_bound: i32,
    /// The dimensions after the first. None is empty, and the product of their lengths divides the number of values.
    pub inner: Vec<Dimension>,
    pub values: Vec<Datum>,
}

impl Array {
    pub fn one_dimensional(element: TypeId, values: Vec<Datum>) -> Array {
        Array::starting_at(element, 1, values)
    }

    /// An array of one dimension with another lower bound than 1.
    pub fn starting_at(element: TypeId, lower_bound: i32, values: Vec<Datum>) -> Array {
        Array { element, lower_bound, inner: Vec::new(), values }
    }

    /// # Errors
    /// As `count_of`; `Internal` if there are not so many values.
    pub fn shaped(
        element: TypeId,
        dimensions: &[Dimension],
        values: Vec<Datum>,
    ) -> Result<Array, DatumError> {
        if count_of(dimensions)? != values.len() {
            return Err(DatumError::Internal("the values of an array do not fill its dimensions".into()));
        }

        Ok(match dimensions.split_first() {
            Some((first, inner)) if !values.is_empty() => {
                Array { element, lower_bound: first.lower, inner: inner.to_vec(), values }
            }
            _ => Array::one_dimensional(element, values),
        })
    }

    /// An array of the same shape, with as many other values.
    pub fn with_values(&self, element: TypeId, values: Vec<Datum>) -> Array {
        Array { element, lower_bound: self.lower_bound, inner: self.inner.clone(), values }
    }

    pub fn is_multidimensional(&self) -> bool {
        !self.inner.is_empty()
    }

    pub fn dimension_count(&self) -> usize {
        usize::from(!self.values.is_empty()) + self.inner.len()
    }

    pub fn dimensions(&self) -> impl Iterator<Item = Dimension> + '_ {
        let length = self.values.len() / stride(&self.inner);
        let first = (length > 0).then_some(Dimension { lower: self.lower_bound, length });
        first.into_iter().chain(self.inner.iter().copied())
    }

    /// A dimension by its number in SQL, from 1.
    pub fn dimension(&self, number: i32) -> Option<Dimension> {
        self.dimensions().nth(usize::try_from(number).ok()?.checked_sub(1)?)
    }
}

/// The number of values between two subscripts of the dimension in front of these.
pub fn stride(inner: &[Dimension]) -> usize {
    inner.iter().map(|dimension| dimension.length).product()
}

/// The number of values in an array of these dimensions.
///
/// # Errors
/// `ProgramLimitExceeded`: there are too many dimensions or values, or a subscript would be no integer.
pub fn count_of(dimensions: &[Dimension]) -> Result<usize, DatumError> {
    check_dimension_count(dimensions.len())?;

    let mut count = usize::from(!dimensions.is_empty());
    for dimension in dimensions {
        let product = count.checked_mul(dimension.length);
        count = product
            .filter(|n| *n.max(&dimension.length) <= VALUES_MAX)
            .ok_or_else(|| too_large(VALUES_MAX))?;
    }
    match dimensions.iter().find(|dimension| dimension.upper() >= i64::from(i32::MAX)) {
        Some(Dimension { lower, .. }) => {
            Err(DatumError::ProgramLimitExceeded(format!("array lower bound is too large: {lower}")))
        }
        None => Ok(count),
    }
}

/// As `count_of`, for an array that is about to be filled with copies of one value.
///
/// # Errors
/// As `count_of`, from `FILLED_VALUES_MAX` on.
pub fn filled_count_of(dimensions: &[Dimension]) -> Result<usize, DatumError> {
    let count = count_of(dimensions)?;
    if count > FILLED_VALUES_MAX {
        return Err(too_large(FILLED_VALUES_MAX));
    }
    crate::budget::reserve(count * size_of::<Datum>())?;
    Ok(count)
}

/// # Errors
/// `ProgramLimitExceeded` above `DIMENSIONS_MAX`.
pub fn check_dimension_count(count: usize) -> Result<(), DatumError> {
    if count <= DIMENSIONS_MAX {
        return Ok(());
    }
    Err(DatumError::ProgramLimitExceeded(format!(
        "number of array dimensions ({count}) exceeds the maximum allowed ({DIMENSIONS_MAX})"
    )))
}

fn too_large(limit: usize) -> DatumError {
    DatumError::ProgramLimitExceeded(format!("array size exceeds the maximum allowed ({limit})"))
}

pub(crate) fn subscript_error(text: &str) -> DatumError {
    DatumError::ArraySubscriptError(text.into())
}

impl From<Array> for Datum {
    fn from(array: Array) -> Datum {
        Datum::Array(std::sync::Arc::new(array))
    }
}
