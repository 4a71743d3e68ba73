//! The functions that stand behind the syntax of arrays: subscripts, slices, assignments, and constructors over arrays.
//!
//! SQL cannot call them by name. A slice has two arguments for each dimension, and a void one is a bound that is left out.

use super::args::{eval, get};
use super::{f, n, variadic};
use crate::array::{Bounds, Stack};
use crate::function::Function;
use crate::{Array, Datum, DatumError, EvalContext, TypeId as T};

pub use crate::packed::point::{COORDINATE, SET_COORDINATE};

/// `array[i][j]...`
pub static ELEMENT: Function =
    variadic(f(0, "array_element", &[T::ANYARRAY, T::ANY], T::ANYELEMENT, element));
/// `array[i:j]...`
pub static SLICE: Function = variadic(f(0, "array_slice", &[T::ANYARRAY, T::ANY], T::ANYARRAY, slice));
/// Takes an array that is not NULL, the new element, and its subscripts.
pub static SET_ELEMENT: Function =
    variadic(n(0, "array_set_element", &[T::ANYARRAY, T::ANYELEMENT, T::ANY], T::ANYARRAY, set_element));
/// Takes an array that is not NULL, an array with the new values, and the bounds.
pub static SET_SLICE: Function =
    variadic(n(0, "array_set_slice", &[T::ANYARRAY, T::ANYARRAY, T::ANY], T::ANYARRAY, set_slice));
/// Finishes `ARRAY[a, b]` of arrays. Its argument holds them in the place of elements.
pub static STACK: Function = f(
    0,
    "array_stack",
    &[T::ANYARRAY],
    T::ANYARRAY,
    eval!(|a: &Array| Array::of_arrays(a.element, &a.values).map(Datum::from)),
);
/// As `STACK`, for `ARRAY(query)`.
pub static ACCUMULATE: Function =
    f(0, "array_accumulate", &[T::ANYARRAY], T::ANYARRAY, eval!(|a: &Array| accumulate(a)));

/// The one of this name, unless it assigns.
pub fn by_name(name: &str) -> Option<&'static Function> {
    [&ELEMENT, &SLICE, &STACK, &ACCUMULATE, &COORDINATE].into_iter().find(|function| function.name == name)
}

fn subscripts(args: &[Datum], from: usize) -> Result<Vec<i32>, DatumError> {
    (from..args.len()).map(|at| get(args, at)).collect()
}

fn bounds(args: &[Datum], from: usize) -> Vec<Bounds> {
    let number = |bound: &Datum| bound.as_i64().map(|number| number as i32);
    let pairs = args.get(from..).unwrap_or_default().chunks_exact(2);
    pairs.map(|pair| Bounds { lower: number(&pair[0]), upper: number(&pair[1]) }).collect()
}

fn element(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(get::<&Array>(args, 0)?.get(&subscripts(args, 1)?).cloned().unwrap_or(Datum::Null))
}

fn slice(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(get::<&Array>(args, 0)?.slice(&bounds(args, 1)).into())
}

/// A copy of the array that an assignment changes.
fn assigned(args: &[Datum]) -> Result<Array, DatumError> {
    if args.iter().skip(2).any(Datum::is_null) {
        return Err(DatumError::NullValueNotAllowed("array subscript in assignment must not be null".into()));
    }
    get::<&Array>(args, 0).cloned()
}

fn set_element(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let mut array = assigned(args)?;
    array.set(&subscripts(args, 2)?, get::<&Datum>(args, 1)?.clone())?;
    Ok(array.into())
}

fn set_slice(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let mut array = assigned(args)?;
    if let Some(new) = get::<Option<&Array>>(args, 1)? {
        array.set_slice(&bounds(args, 2), &new.values)?;
    }
    Ok(array.into())
}

fn accumulate(arrays: &Array) -> Result<Datum, DatumError> {
    let mut stack = Stack::default();
    arrays.values.iter().try_for_each(|array| stack.push(array))?;
    stack.to_array(arrays.element).map(Datum::from)
}
