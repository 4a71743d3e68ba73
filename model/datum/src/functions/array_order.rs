//! The functions that reorder the first dimension of an array: `array_sort`, `array_reverse`, `array_shuffle` and `array_sample`.

use super::args::{get, random_bits};
use super::{f, fv};
use crate::collation::Order;
use crate::compare::compare_ordered;
use crate::function::Function;
use crate::{Array, Datum, DatumError, EvalContext, Release::V0_10, TypeId as T, budget};

/// The elements of the first dimension. Each is one value, or the values of a subarray.
fn slices(array: &Array) -> Vec<&[Datum]> {
    array.values.chunks(crate::array::stride(&array.inner).max(1)).collect()
}

fn with_slices(array: &Array, slices: &[&[Datum]]) -> Array {
    if slices.is_empty() {
        return Array::one_dimensional(array.element, Vec::new());
    }
    array.with_values(array.element, slices.concat())
}

fn reverse(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let array: &Array = get(args, 0)?;
    let mut slices = slices(array);
    slices.reverse();
    Ok(with_slices(array, &slices).into())
}

/// `args` are those of `array_sort`. `keys` has the shape of the array, and decides the order.
fn sort(args: &[Datum], keys: &Array) -> Result<Datum, DatumError> {
    let array: &Array = get(args, 0)?;
    let descending = args.len() > 1 && get(args, 1)?;
    let nulls_first = if args.len() > 2 { get(args, 2)? } else { descending };

    let mut pairs: Vec<_> = slices(keys).into_iter().zip(slices(array)).collect();
    if pairs.len() > 1 && !keys.element.has_order() && !keys.element.is_row() {
        let what = format!("could not identify a comparison function for type {}", keys.element);
        return Err(DatumError::FeatureNotSupported(what));
    }
    budget::spend(keys.values.len() * budget::CALL_STEPS)?;

    // A NULL within a subarray is greater than any value, whatever `nulls_first` says.
    let nulls_first = if array.is_multidimensional() { descending } else { nulls_first };
    pairs.sort_by(|(a, _), (b, _)| {
        let mut orders =
            a.iter().zip(*b).map(|(a, b)| compare_ordered(keys.element, a, b, descending, nulls_first));
        orders.find(|order| order.is_ne()).unwrap_or(std::cmp::Ordering::Equal)
    });
    let sorted: Vec<&[Datum]> = pairs.into_iter().map(|(_, slice)| slice).collect();
    Ok(with_slices(array, &sorted).into())
}

fn sort_by_values(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    sort(args, get(args, 0)?)
}

fn sort_by_keys(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let keys = [Order(get::<&str>(args, 0)?.into()).key(get(args, 1)?)?];
    sort(&args[1..], get(&keys, 0)?)
}

/// `(order, array [, descending [, nulls_first]])`: what the binder makes of `array_sort` under a collation.
pub static COLLATED_SORT: Function = f(0, "array_sort_by", &[T::TEXT, T::ANY], T::ANY, sort_by_keys);

/// Draws `count` elements of the first dimension without replacement. Source: Fisher and Yates.
fn draw(ctx: &EvalContext, array: &Array, count: Option<i32>) -> Result<Array, DatumError> {
    let mut slices = slices(array);
    let length = slices.len();
    let Some(count) = count.map_or(Some(length), |n| usize::try_from(n).ok().filter(|n| *n <= length)) else {
        return Err(DatumError::InvalidParameterValue(format!("sample size must be between 0 and {length}")));
    };

    for at in 0..count {
        budget::spend(budget::CALL_STEPS)?;
        let offset = (u128::from(random_bits(ctx)?) * (length - at) as u128) >> 64;
        slices.swap(at, at + offset as usize);
    }
    Ok(with_slices(array, &slices[..count]))
}

fn shuffle(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    draw(ctx, get(args, 0)?, None).map(Datum::from)
}

fn sample(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Array { lower_bound: 1, ..draw(ctx, get(args, 0)?, Some(get(args, 1)?))? }.into())
}

pub static FUNCTIONS: &[Function] = &[
    fv(6215, "array_shuffle", &[T::ANYARRAY], T::ANYARRAY, shuffle).since(V0_10),
    fv(6216, "array_sample", &[T::ANYARRAY, T::INT4], T::ANYARRAY, sample).since(V0_10),
    f(6381, "array_reverse", &[T::ANYARRAY], T::ANYARRAY, reverse).since(V0_10),
    f(6388, "array_sort", &[T::ANYARRAY], T::ANYARRAY, sort_by_values).since(V0_10),
    f(6389, "array_sort", &[T::ANYARRAY, T::BOOL], T::ANYARRAY, sort_by_values).since(V0_10),
    f(6390, "array_sort", &[T::ANYARRAY, T::BOOL, T::BOOL], T::ANYARRAY, sort_by_values).since(V0_10),
];
