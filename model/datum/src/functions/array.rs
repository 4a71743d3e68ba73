//! Array functions and operators (manual 9.19).
//!
//! Elements compare by their type's equality; NULL elements equal nothing in containment, and NULL in `array_position`,
//! `array_remove` and `array_replace`.

use super::args::{eval, get, pure};
use super::output::type_of;
use super::{f, n};
use crate::array::{Dimension, check_dimension_count, filled_count_of};
use crate::compare::equal;
use crate::function::{Function, Operator};
use crate::operators::{op, seeing_null};
use crate::{Array, Datum, DatumError, EvalContext, TypeId as T, budget};

fn array(element: T, lower: i32, values: Vec<Datum>) -> Result<Datum, DatumError> {
    Array::shaped(element, &[Dimension { lower, length: values.len() }], values).map(Datum::from)
}

/// The first argument of a function that does not take several dimensions. `what` it does begins the error.
fn flat_argument<'a>(args: &'a [Datum], what: &str) -> Result<Option<&'a Array>, DatumError> {
    match get::<Option<&Array>>(args, 0)? {
        Some(a) if a.is_multidimensional() => {
            Err(DatumError::FeatureNotSupported(format!("{what} multidimensional arrays is not supported")))
        }
        flat => Ok(flat),
    }
}

fn append(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    with_one_more(get(args, 0)?, get(args, 1)?, false)
}
fn prepend(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    with_one_more(get(args, 1)?, get(args, 0)?, true)
}
fn with_one_more(to: Option<&Array>, value: &Datum, front: bool) -> Result<Datum, DatumError> {
    let (element, lower, old): (T, i32, &[Datum]) = match to {
        Some(a) if a.is_multidimensional() => return Err(DatumError::NotOneDimensional),
        Some(a) => (a.element, a.lower_bound, &a.values),
        None => (type_of(value), 1, &[]),
    };
    if front && lower == i32::MIN {
        return Err(DatumError::out_of_range("integer"));
    }
    let mut values = Vec::with_capacity(old.len() + 1);
    if front {
        values.push(value.clone());
    }
    values.extend_from_slice(old);
    if !front {
        values.push(value.clone());
    }
    array(element, if old.is_empty() { 1 } else { lower }, values)
}
fn cat(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (a, b): (Option<&Array>, Option<&Array>) = (get(args, 0)?, get(args, 1)?);
    Ok(match (a, b) {
        (None, None) => Datum::Null,
        (None, Some(_)) => args[1].clone(),
        (Some(_), None) => args[0].clone(),
        (Some(a), Some(_)) if a.values.is_empty() => args[1].clone(),
        (Some(_), Some(b)) if b.values.is_empty() => args[0].clone(),
        (Some(a), Some(b)) => a.concatenate(b)?.into(),
    })
}

/// Subscripts at which an element is.
fn positions<'a>(a: &'a Array, value: &'a Datum) -> impl Iterator<Item = i32> + 'a {
    a.values
        .iter()
        .enumerate()
        .filter(|(_, v)| equal(a.element, v, value))
        .map(|(i, _)| a.lower_bound.saturating_add(i as i32))
}
fn array_position(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let Some(a) = flat_argument(args, "searching for elements in")? else { return Ok(Datum::Null) };
    let from = if args.len() > 2 {
        get::<Option<i32>>(args, 2)?
            .ok_or_else(|| DatumError::NullValueNotAllowed("initial position must not be null".into()))?
    } else {
        i32::MIN
    };
    Ok(positions(a, &args[1]).find(|p| *p >= from).map_or(Datum::Null, Datum::Int4))
}
fn array_positions(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let Some(a) = flat_argument(args, "searching for elements in")? else { return Ok(Datum::Null) };
    Ok(Datum::array(T::INT4, positions(a, &args[1]).map(Datum::Int4).collect()))
}
fn array_remove(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let Some(a) = flat_argument(args, "removing elements from")? else { return Ok(Datum::Null) };
    let left = a.values.iter().filter(|v| !equal(a.element, v, &args[1])).cloned().collect();
    array(a.element, a.lower_bound, left)
}
fn array_replace(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let Some(a) = get::<Option<&Array>>(args, 0)? else { return Ok(Datum::Null) };
    let swap = |v: &Datum| {
        // A copy of a long number is not shared.
        budget::spend(args[1].payload_bytes() + 1)?;
        Ok(if equal(a.element, v, &args[1]) { args[2].clone() } else { v.clone() })
    };
    Ok(a.with_values(a.element, a.values.iter().map(swap).collect::<Result<_, DatumError>>()?).into())
}
fn trim_array(a: &Array, count: i32) -> Result<Datum, DatumError> {
    let length = a.dimension(1).map_or(0, |first| first.length);
    let cut = usize::try_from(count).ok().filter(|n| *n <= length).ok_or_else(|| {
        DatumError::ArraySubscriptError(format!("number of elements to trim must be between 0 and {length}"))
    })?;
    // The result starts at 1, whatever the bounds were.
    let mut dimensions: Vec<_> = a.dimensions().map(|d| Dimension::from_one(d.length)).collect();
    if let Some(first) = dimensions.first_mut() {
        first.length -= cut;
    }
    let values = a.values[..(length - cut) * crate::array::stride(&a.inner)].to_vec();
    Array::shaped(a.element, &dimensions, values).map(Datum::from)
}
fn array_fill(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let null = || DatumError::NullValueNotAllowed("dimension array or low bound array cannot be null".into());
    let dimensions: &Array = get::<Option<&Array>>(args, 1)?.ok_or_else(null)?;
    let bounds = if args.len() > 2 { Some(get::<Option<&Array>>(args, 2)?.ok_or_else(null)?) } else { None };
    let wrong_count = |detail: &str| DatumError::ArrayShape {
        message: "wrong number of array subscripts",
        detail: detail.into(),
    };
    let numbers = |a: &Array| -> Result<Vec<i32>, DatumError> {
        if a.is_multidimensional() {
            return Err(wrong_count("Dimension array must be one dimensional."));
        }
        let numbers = a.values.iter().map(|v| v.as_i64().map(|number| number as i32));
        numbers
            .collect::<Option<_>>()
            .ok_or_else(|| DatumError::NullValueNotAllowed("dimension values cannot be null".into()))
    };

    let lengths = numbers(dimensions)?;
    check_dimension_count(lengths.len())?;
    let lowers = bounds.map_or_else(|| Ok(vec![1; lengths.len()]), numbers)?;
    if lowers.len() != lengths.len() {
        return Err(wrong_count("Low bound array has different size than dimensions array."));
    }

    // A negative length counts as one that is too great.
    let dimension = |(lower, length): (i32, i32)| Dimension { lower, length: length as u32 as usize };
    let dimensions: Vec<_> = lowers.into_iter().zip(lengths).map(dimension).collect();
    let count = filled_count_of(&dimensions)?;
    args[0].extent().repeated(count).reserve()?;
    let values = vec![args[0].clone(); count];
    Array::shaped(type_of(&args[0]), &dimensions, values).map(Datum::from)
}

fn same_elements(a: &Array, b: &Array) -> Result<(), DatumError> {
    if a.element == b.element {
        return Ok(());
    }
    Err(DatumError::DatatypeMismatch("cannot compare arrays of different element types".into()))
}
fn holds(a: &Array, value: &Datum) -> Result<bool, DatumError> {
    budget::spend(a.values.len().saturating_mul(value.extent().encoded_bytes() + 1))?;
    Ok(!value.is_null() && a.values.iter().any(|v| !v.is_null() && equal(a.element, v, value)))
}
fn contains(a: &Array, b: &Array) -> Result<bool, DatumError> {
    same_elements(a, b)?;
    for value in &b.values {
        if !holds(a, value)? {
            return Ok(false);
        }
    }
    Ok(true)
}
fn overlaps(a: &Array, b: &Array) -> Result<bool, DatumError> {
    same_elements(a, b)?;
    for value in &b.values {
        if holds(a, value)? {
            return Ok(true);
        }
    }
    Ok(false)
}
fn array_dims(a: &Array) -> Option<String> {
    (!a.values.is_empty()).then(|| a.dimensions().map(|dimension| dimension.to_string()).collect())
}

/// Which of the thresholds (sorted ascending) a value has reached: their count that is not above it.
fn width_bucket(operand: &Datum, thresholds: &Array) -> Result<i32, DatumError> {
    if thresholds.is_multidimensional() {
        return Err(DatumError::ArraySubscriptError("thresholds must be one-dimensional array".into()));
    }
    if thresholds.values.iter().any(Datum::is_null) {
        return Err(DatumError::NullValueNotAllowed("thresholds array must not contain NULLs".into()));
    }
    let below = |t: &Datum| crate::compare::compare(thresholds.element, t, operand).is_le();
    Ok(thresholds.values.partition_point(below) as i32)
}

pub static FUNCTIONS: &[Function] = &[
    n(378, "array_append", &[T::ANYCOMPATIBLEARRAY, T::ANYCOMPATIBLE], T::ANYCOMPATIBLEARRAY, append),
    n(379, "array_prepend", &[T::ANYCOMPATIBLE, T::ANYCOMPATIBLEARRAY], T::ANYCOMPATIBLEARRAY, prepend),
    n(383, "array_cat", &[T::ANYCOMPATIBLEARRAY, T::ANYCOMPATIBLEARRAY], T::ANYCOMPATIBLEARRAY, cat),
    f(747, "array_dims", &[T::ANYARRAY], T::TEXT, pure!(|a: &Array| array_dims(a))),
    f(
        748,
        "array_ndims",
        &[T::ANYARRAY],
        T::INT4,
        pure!(|a: &Array| Some(a.dimension_count() as i32).filter(|count| *count > 0)),
    ),
    f(
        2176,
        "array_length",
        &[T::ANYARRAY, T::INT4],
        T::INT4,
        pure!(|a: &Array, d: i32| a.dimension(d).map(|d| d.length as i32)),
    ),
    f(
        2091,
        "array_lower",
        &[T::ANYARRAY, T::INT4],
        T::INT4,
        pure!(|a: &Array, d: i32| a.dimension(d).map(|d| d.lower)),
    ),
    f(
        2092,
        "array_upper",
        &[T::ANYARRAY, T::INT4],
        T::INT4,
        pure!(|a: &Array, d: i32| a.dimension(d).map(|d| d.upper() as i32)),
    ),
    f(3179, "cardinality", &[T::ANYARRAY], T::INT4, pure!(|a: &Array| a.values.len() as i32)),
    n(3277, "array_position", &[T::ANYCOMPATIBLEARRAY, T::ANYCOMPATIBLE], T::INT4, array_position),
    n(3278, "array_position", &[T::ANYCOMPATIBLEARRAY, T::ANYCOMPATIBLE, T::INT4], T::INT4, array_position),
    n(3279, "array_positions", &[T::ANYCOMPATIBLEARRAY, T::ANYCOMPATIBLE], T::INT4_ARRAY, array_positions),
    n(3167, "array_remove", &[T::ANYCOMPATIBLEARRAY, T::ANYCOMPATIBLE], T::ANYCOMPATIBLEARRAY, array_remove),
    n(
        3168,
        "array_replace",
        &[T::ANYCOMPATIBLEARRAY, T::ANYCOMPATIBLE, T::ANYCOMPATIBLE],
        T::ANYCOMPATIBLEARRAY,
        array_replace,
    ),
    n(1193, "array_fill", &[T::ANYELEMENT, T::INT4_ARRAY], T::ANYARRAY, array_fill),
    n(1286, "array_fill", &[T::ANYELEMENT, T::INT4_ARRAY, T::INT4_ARRAY], T::ANYARRAY, array_fill),
    f(
        6172,
        "trim_array",
        &[T::ANYARRAY, T::INT4],
        T::ANYARRAY,
        eval!(|a: &Array, count: i32| trim_array(a, count)),
    ),
    f(
        3218,
        "width_bucket",
        &[T::ANYCOMPATIBLE, T::ANYCOMPATIBLEARRAY],
        T::INT4,
        eval!(|v: &Datum, a: &Array| width_bucket(v, a)),
    ),
];

pub static OPERATORS: &[Operator] = &[
    op(2751, "@>", Some(T::ANYARRAY), T::ANYARRAY, T::BOOL, eval!(|a: &Array, b: &Array| contains(a, b))),
    op(2752, "<@", Some(T::ANYARRAY), T::ANYARRAY, T::BOOL, eval!(|a: &Array, b: &Array| contains(b, a))),
    op(2750, "&&", Some(T::ANYARRAY), T::ANYARRAY, T::BOOL, eval!(|a: &Array, b: &Array| overlaps(a, b))),
    seeing_null(op(349, "||", Some(T::ANYCOMPATIBLEARRAY), T::ANYCOMPATIBLE, T::ANYCOMPATIBLEARRAY, append)),
    seeing_null(op(374, "||", Some(T::ANYCOMPATIBLE), T::ANYCOMPATIBLEARRAY, T::ANYCOMPATIBLEARRAY, prepend)),
    seeing_null(op(
        375,
        "||",
        Some(T::ANYCOMPATIBLEARRAY),
        T::ANYCOMPATIBLEARRAY,
        T::ANYCOMPATIBLEARRAY,
        cat,
    )),
];
