//! Reads and assigns elements and slices of arrays.
//!
//! An assignment gives an empty array its shape and extends one of one dimension. Any other keeps its shape.

use super::{Array, Dimension, filled_count_of, stride, subscript_error};
use crate::{Datum, DatumError};
use std::ops::Range;

/// The part of one dimension that a slice takes. A bound that is left out is the array's own.
#[derive(Clone, Copy, Debug, Default)]
pub struct Bounds {
    pub lower: Option<i32>,
    pub upper: Option<i32>,
}

impl Bounds {
    fn within(self, dimension: Dimension) -> (i64, i64) {
        (self.lower.unwrap_or(dimension.lower).into(), self.upper.map_or(dimension.upper(), i64::from))
    }
}

/// The subscripts from `lower`, which is an integer, to `upper`. If these are far the wrong way round, no array is so long.
fn spanning(lower: i64, upper: i64) -> Dimension {
    Dimension { lower: lower as i32, length: usize::try_from(upper - lower + 1).unwrap_or(usize::MAX) }
}

impl Array {
    /// The element at one subscript for each dimension, if there is one.
    pub fn get(&self, subscripts: &[i32]) -> Option<&Datum> {
        self.values.get(self.place(subscripts)?)
    }

    fn place(&self, subscripts: &[i32]) -> Option<usize> {
        if subscripts.len() != self.dimension_count() {
            return None;
        }
        self.dimensions().zip(subscripts).try_fold(0, |place, (dimension, subscript)| {
            let step = usize::try_from(i64::from(*subscript) - i64::from(dimension.lower)).ok()?;
            (step < dimension.length).then_some(place * dimension.length + step)
        })
    }

    /// What the array has within the bounds, with subscripts from 1. Dimensions without bounds are taken whole.
    pub fn slice(&self, bounds: &[Bounds]) -> Array {
        let empty = Array::one_dimensional(self.element, Vec::new());
        if self.values.is_empty() || bounds.len() > self.dimension_count() {
            return empty;
        }

        let mut part = Vec::new();
        for (dimension, (lower, upper)) in self.bounded(bounds) {
            let (lower, upper) = (lower.max(dimension.lower.into()), upper.min(dimension.upper()));
            if lower > upper {
                return empty;
            }
            part.push(spanning(lower, upper));
        }

        let values = self.runs(&part).into_iter().flat_map(|run| &self.values[run]).cloned().collect();
        let inner = part[1..].iter().map(|dimension| Dimension::from_one(dimension.length)).collect();
        Array { inner, values, ..empty }
    }

    /// Each dimension with the first and last subscript that a slice names in it.
    fn bounded(&self, bounds: &[Bounds]) -> Vec<(Dimension, (i64, i64))> {
        let bounds = bounds.iter().copied().chain(std::iter::repeat(Bounds::default()));
        self.dimensions()
            .zip(bounds)
            .map(|(dimension, bounds)| (dimension, bounds.within(dimension)))
            .collect()
    }

    /// Where the values of a part lie that is within the array in all dimensions, in their order.
    fn runs(&self, part: &[Dimension]) -> Vec<Range<usize>> {
        let mut runs = vec![Range { start: 0, end: 0 }];
        for (at, (whole, taken)) in self.dimensions().zip(part).enumerate() {
            let (step, first) = (stride(&self.inner[at..]), taken.lower.abs_diff(whole.lower) as usize);
            let (repeats, length) =
                if at == self.inner.len() { (1, taken.length) } else { (taken.length, 0) };
            let starts =
                runs.iter().flat_map(|run| (first..first + repeats).map(move |n| run.start + n * step));
            runs = starts.map(|start| start..start + length).collect();
        }
        runs
    }

    /// Sets one element. NULLs fill what lies between it and the others.
    ///
    /// # Errors
    /// `ArraySubscriptError`: the subscripts do not fit the shape. `ProgramLimitExceeded`: the array would be too large.
    pub fn set(&mut self, subscripts: &[i32], value: Datum) -> Result<(), DatumError> {
        if !self.values.is_empty() && subscripts.len() != self.dimension_count() {
            return Err(subscript_error("wrong number of array subscripts"));
        }
        let bounds: Vec<_> =
            subscripts.iter().map(|at| Bounds { lower: Some(*at), upper: Some(*at) }).collect();
        self.set_slice(&bounds, &[value])
    }

    /// Sets a slice from the first of `values`.
    ///
    /// # Errors
    /// `ArraySubscriptError`: there are too few, or the bounds are the wrong way round; as `set`.
    pub fn set_slice(&mut self, bounds: &[Bounds], values: &[Datum]) -> Result<(), DatumError> {
        if self.values.is_empty() {
            return self.fill_empty(bounds, values);
        }
        if bounds.len() > self.dimension_count() {
            return Err(subscript_error("wrong number of array subscripts"));
        }

        let mut part = Vec::new();
        for (dimension, (lower, upper)) in self.bounded(bounds) {
            if lower > upper {
                return Err(subscript_error("upper bound cannot be less than lower bound"));
            }
            if lower < dimension.lower.into() || upper > dimension.upper() {
                self.extend_to(spanning(lower.min(dimension.lower.into()), upper.max(dimension.upper())))?;
            }
            part.push(spanning(lower, upper));
        }

        let mut rest = first_values(values, stride(&part))?;
        for run in self.runs(&part) {
            let (new, others) = rest.split_at(run.len());
            self.values[run].clone_from_slice(new);
            rest = others;
        }
        Ok(())
    }

    fn fill_empty(&mut self, bounds: &[Bounds], values: &[Datum]) -> Result<(), DatumError> {
        let dimensions =
            bounds.iter().map(|bounds| Some(spanning(bounds.lower?.into(), bounds.upper?.into())));
        let dimensions: Vec<_> = dimensions.collect::<Option<_>>().ok_or_else(|| DatumError::ArrayShape {
            message: "array slice subscript must provide both boundaries",
            detail:
                "When assigning to a slice of an empty array value, slice boundaries must be fully specified."
                    .into(),
        })?;

        let values = first_values(values, super::count_of(&dimensions)?)?;
        *self = Array::shaped(self.element, &dimensions, values.to_vec())?;
        Ok(())
    }

    fn extend_to(&mut self, wider: Dimension) -> Result<(), DatumError> {
        if self.is_multidimensional() {
            return Err(subscript_error("array subscript out of range"));
        }
        let count = filled_count_of(&[wider])?;

        let missing = self.lower_bound.abs_diff(wider.lower) as usize;
        self.values.splice(0..0, std::iter::repeat_n(Datum::Null, missing));
        self.values.resize(count, Datum::Null);
        self.lower_bound = wider.lower;
        Ok(())
    }
}

fn first_values(values: &[Datum], count: usize) -> Result<&[Datum], DatumError> {
    values.get(..count).ok_or_else(|| subscript_error("source array too small"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TypeId;

    fn numbers(lower_bound: i32, values: &[i32]) -> Array {
        let values = values.iter().map(|v| Datum::Int4(*v)).collect();
        Array::starting_at(TypeId::INT4, lower_bound, values)
    }
    fn shown(a: &Array) -> String {
        format!("{} {:?}", a.lower_bound, a.values)
    }

    #[test]
    fn an_assignment_reaches_beyond_both_ends() {
        let mut a = numbers(1, &[1, 2]);
        a.set(&[4], Datum::Int4(4)).unwrap();
        a.set(&[-1], Datum::Int4(0)).unwrap();
        assert_eq!(shown(&a), "-1 [Int4(0), Null, Int4(1), Int4(2), Null, Int4(4)]");
        let mut empty = numbers(1, &[]);
        empty.set(&[7], Datum::Int4(7)).unwrap();
        assert_eq!(shown(&empty), "7 [Int4(7)]");
        assert!(a.set(&[i32::MAX], Datum::Null).is_err());
    }

    #[test]
    fn a_slice_needs_values_enough() {
        let mut a = numbers(1, &[1, 2, 3]);
        a.set_slice(&[Bounds { lower: Some(2), upper: Some(4) }], &numbers(1, &[7, 8, 9, 10]).values)
            .unwrap();
        assert_eq!(shown(&a), "1 [Int4(1), Int4(7), Int4(8), Int4(9)]");
        assert!(a.set_slice(&[Bounds { lower: Some(1), upper: Some(3) }], &[Datum::Null]).is_err());
        assert!(a.set_slice(&[Bounds { lower: Some(3), upper: Some(1) }], &[]).is_err());
    }
}
