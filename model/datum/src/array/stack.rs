//! Makes larger arrays of smaller ones: one behind the other, or side by side in a new first dimension.

use super::{Array, Dimension, check_dimension_count, subscript_error};
use crate::{Datum, DatumError, TypeId};

/// Collects arrays of one shape for `array_agg` and `ARRAY(query)`.
#[derive(Default)]
pub struct Stack {
    /// Of each array that was added.
    dimensions: Vec<Dimension>,
    count: usize,
    values: Vec<Datum>,
}

impl Stack {
    /// # Errors
    /// For the client: the array is NULL, empty, or of another shape than the first.
    pub fn push(&mut self, array: &Datum) -> Result<(), DatumError> {
        let Datum::Array(array) = array else {
            return Err(DatumError::NullValueNotAllowed("cannot accumulate null arrays".into()));
        };
        if self.count == 0 {
            if array.values.is_empty() {
                return Err(subscript_error("cannot accumulate empty arrays"));
            }
            check_dimension_count(array.dimension_count() + 1)?;
            self.dimensions = array.dimensions().collect();
            super::count_of(&self.dimensions)?;
        } else if !array.dimensions().eq(self.dimensions.iter().copied()) {
            return Err(subscript_error("cannot accumulate arrays of different dimensionality"));
        }

        crate::budget::reserve(size_of_val(array.values.as_slice()))?;
        self.count += 1;
        self.values.extend_from_slice(&array.values);
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// # Errors
    /// `ProgramLimitExceeded`.
    pub fn to_array(&self, element: TypeId) -> Result<Array, DatumError> {
        let dimensions = [&[Dimension::from_one(self.count)][..], &self.dimensions].concat();
        Array::shaped(element, &dimensions, self.values.clone())
    }
}

impl Array {
    /// `ARRAY[a, b]` of arrays. If all are NULL or empty, the result is empty.
    ///
    /// # Errors
    /// For the client: the shapes differ.
    pub fn of_arrays(element: TypeId, arrays: &[Datum]) -> Result<Array, DatumError> {
        crate::value::Extent::of(arrays).reserve()?;
        let mut stack = Stack::default();
        if arrays.iter().any(|array| matches!(array, Datum::Array(array) if !array.values.is_empty())) {
            arrays.iter().try_for_each(|array| stack.push(array)).map_err(|error| match error {
                DatumError::ProgramLimitExceeded(_) => error,
                _ if error.is_of_budget() => error,
                _ => subscript_error(
                    "multidimensional arrays must have array expressions with matching dimensions",
                ),
            })?;
        }
        stack.to_array(element)
    }

    /// The arrays of one dimension less that it consists of.
    pub fn rows(&self) -> impl Iterator<Item = Array> + '_ {
        self.inner.split_first().into_iter().flat_map(move |(first, inner)| {
            self.values.chunks(super::stride(&self.inner)).map(move |values| Array {
                element: self.element,
                lower_bound: first.lower,
                inner: inner.to_vec(),
                values: values.to_vec(),
            })
        })
    }

    /// `self || other`, of which neither is empty. One may have a dimension less, and is then an element of the other.
    ///
    /// # Errors
    /// For the client: the shapes do not fit.
    pub fn concatenate(&self, other: &Array) -> Result<Array, DatumError> {
        let incompatible = |detail: String| {
            Err(DatumError::ArrayShape { message: "cannot concatenate incompatible arrays", detail })
        };
        let (own_count, other_count) = (self.dimension_count(), other.dimension_count());
        let (outer, added) = if own_count >= other_count { (self, other) } else { (other, self) };

        match own_count.abs_diff(other_count) {
            0 if outer.inner == added.inner => {}
            0 => {
                return incompatible(
                    "Arrays with differing element dimensions are not compatible for concatenation.".into(),
                );
            }
            1 if added.dimensions().eq(outer.inner.iter().copied()) => {}
            1 => {
                return incompatible(
                    "Arrays with differing dimensions are not compatible for concatenation.".into(),
                );
            }
            _ => {
                return incompatible(format!(
                    "Arrays of {own_count} and {other_count} dimensions are not compatible for concatenation."
                ));
            }
        }

        let joined = outer.with_values(self.element, [self.values.as_slice(), &other.values].concat());
        super::count_of(&joined.dimensions().collect::<Vec<_>>())?;
        Ok(joined)
    }
}
