//! The functions and operators of intarray. They read an array of any shape as a list.

use super::query::{self, QUERY_INT};
use crate::function_operator::operator_of;
use crate::strict_array;
use datum::array::Dimension;
use datum::functions::args::{FromDatum, eval, pure};
use datum::functions::f;
use datum::{Array, Datum, DatumError, Function, Operator, TypeId as T};

const INTS: T = T::INT4_ARRAY;

fn integers(array: &Array) -> Result<Vec<i32>, DatumError> {
    strict_array::elements(array, i32::from_datum)
}

fn list(items: Vec<i32>) -> Datum {
    Datum::array(T::INT4, items.into_iter().map(Datum::Int4).collect())
}

/// Sorted, and without repetitions.
fn as_set(mut items: Vec<i32>) -> Vec<i32> {
    items.sort_unstable();
    items.dedup();
    items
}

fn set(array: &Array) -> Result<Vec<i32>, DatumError> {
    integers(array).map(as_set)
}

/// The integers of all arguments, which are arrays or single ones.
fn concatenation(args: &[Datum]) -> Result<Vec<i32>, DatumError> {
    let mut all = Vec::new();
    for arg in args {
        match arg {
            Datum::Array(array) => all.extend(integers(array)?),
            _ => all.extend(i32::from_datum(arg)),
        }
    }
    Ok(all)
}

fn satisfies(array: &Array, query: &Datum) -> Result<bool, DatumError> {
    let items = set(array)?;
    query::of(query)?.evaluate(|item| Ok(items.binary_search(item).is_ok()))
}

fn intersection(a: &Array, b: &Array) -> Result<Vec<i32>, DatumError> {
    let other = set(b)?;
    Ok(set(a)?.into_iter().filter(|item| other.binary_search(item).is_ok()).collect())
}

fn difference(a: &Array, b: &Array) -> Result<Vec<i32>, DatumError> {
    let other = set(b)?;
    Ok(set(a)?.into_iter().filter(|item| other.binary_search(item).is_err()).collect())
}

fn contains(whole: &Array, part: &Array) -> Result<bool, DatumError> {
    Ok(difference(part, whole)?.is_empty())
}

/// Whether both have the same integers equally often.
fn is_same(a: &Array, b: &Array) -> Result<bool, DatumError> {
    let (mut a, mut b) = (integers(a)?, integers(b)?);
    a.sort_unstable();
    b.sort_unstable();
    Ok(a == b)
}

/// From 1, or 0 if the array lacks the item.
fn position(array: &Array, item: i32) -> Result<i32, DatumError> {
    Ok(integers(array)?.iter().position(|own| *own == item).map_or(0, |at| at as i32 + 1))
}

/// The result keeps the lower bounds. If `edit` removes integers, all dimensions but the first get the length 1.
fn edited(array: &Array, edit: impl FnOnce(&mut Vec<i32>)) -> Result<Datum, DatumError> {
    let mut items = integers(array)?;
    edit(&mut items);

    let mut dimensions: Vec<Dimension> = array.dimensions().collect();
    if items.len() != array.values.len() {
        for (at, dimension) in dimensions.iter_mut().enumerate() {
            dimension.length = if at == 0 { items.len() } else { 1 };
        }
    }
    Array::shaped(T::INT4, &dimensions, items.into_iter().map(Datum::Int4).collect()).map(Datum::from)
}

fn sort(array: &Array, direction: &str) -> Result<Datum, DatumError> {
    if direction.eq_ignore_ascii_case("asc") || array.values.len() < 2 {
        edited(array, |items| items.sort_unstable())
    } else if direction.eq_ignore_ascii_case("desc") {
        edited(array, |items| items.sort_unstable_by_key(|item| std::cmp::Reverse(*item)))
    } else {
        Err(DatumError::InvalidParameterValue("second parameter must be \"ASC\" or \"DESC\"".into()))
    }
}

/// A negative start counts from the end. A length that is not positive leaves so many integers off the end.
fn subarray(array: &Array, start: i32, length: i32) -> Result<Datum, DatumError> {
    let items = integers(array)?;
    let (count, start, length) = (items.len() as i64, i64::from(start), i64::from(length));
    let first = if start < 0 { count + start } else { (start - 1).max(0) };
    let end = length + if length > 0 { first } else { count };

    let [first, end] = [first, end].map(|at| at.clamp(0, count) as usize);
    Ok(list(items.get(first..end).unwrap_or_default().to_vec()))
}

pub const FUNCTIONS: &[Function] = &[
    f(15_300, "boolop", &[INTS, QUERY_INT], T::BOOL, eval!(|a: &Array, query: &Datum| satisfies(a, query))),
    f(15_301, "rboolop", &[QUERY_INT, INTS], T::BOOL, eval!(|query: &Datum, a: &Array| satisfies(a, query))),
    f(15_302, "_int_contains", &[INTS, INTS], T::BOOL, eval!(|a: &Array, b: &Array| contains(a, b))),
    f(15_303, "_int_contained", &[INTS, INTS], T::BOOL, eval!(|a: &Array, b: &Array| contains(b, a))),
    f(
        15_304,
        "_int_overlap",
        &[INTS, INTS],
        T::BOOL,
        eval!(|a: &Array, b: &Array| intersection(a, b).map(|common| !common.is_empty())),
    ),
    f(15_305, "_int_same", &[INTS, INTS], T::BOOL, eval!(|a: &Array, b: &Array| is_same(a, b))),
    f(
        15_306,
        "_int_different",
        &[INTS, INTS],
        T::BOOL,
        eval!(|a: &Array, b: &Array| is_same(a, b).map(|same| !same)),
    ),
    f(15_307, "_int_union", &[INTS, INTS], INTS, |_, args| Ok(list(as_set(concatenation(args)?)))),
    f(15_308, "intset_union_elem", &[INTS, T::INT4], INTS, |_, args| Ok(list(as_set(concatenation(args)?)))),
    f(15_309, "_int_inter", &[INTS, INTS], INTS, eval!(|a: &Array, b: &Array| intersection(a, b).map(list))),
    f(
        15_310,
        "intset_subtract",
        &[INTS, INTS],
        INTS,
        eval!(|a: &Array, b: &Array| difference(a, b).map(list)),
    ),
    f(15_311, "intarray_push_elem", &[INTS, T::INT4], INTS, |_, args| concatenation(args).map(list)),
    f(15_312, "intarray_push_array", &[INTS, INTS], INTS, |_, args| concatenation(args).map(list)),
    f(
        15_313,
        "intarray_del_elem",
        &[INTS, T::INT4],
        INTS,
        eval!(|a: &Array, item: i32| edited(a, |all| all.retain(|own| *own != item))),
    ),
    f(15_314, "intset", &[T::INT4], INTS, pure!(|item: i32| list(vec![item]))),
    f(15_315, "icount", &[INTS], T::INT4, pure!(|a: &Array| a.values.len() as i32)),
    f(15_316, "idx", &[INTS, T::INT4], T::INT4, eval!(|a: &Array, item: i32| position(a, item))),
    f(15_317, "sort", &[INTS, T::TEXT], INTS, eval!(|a: &Array, direction: &str| sort(a, direction))),
    f(15_318, "sort", &[INTS], INTS, eval!(|a: &Array| sort(a, "asc"))),
    f(15_319, "sort_asc", &[INTS], INTS, eval!(|a: &Array| sort(a, "asc"))),
    f(15_320, "sort_desc", &[INTS], INTS, eval!(|a: &Array| sort(a, "desc"))),
    f(15_321, "uniq", &[INTS], INTS, eval!(|a: &Array| edited(a, Vec::dedup))),
    f(
        15_322,
        "subarray",
        &[INTS, T::INT4, T::INT4],
        INTS,
        eval!(|a: &Array, start: i32, length: i32| subarray(a, start, length)),
    ),
    f(15_323, "subarray", &[INTS, T::INT4], INTS, eval!(|a: &Array, start: i32| subarray(a, start, 0))),
];

pub const OPERATORS: &[Operator] = &[
    operator_of(FUNCTIONS, 15_300, "@@"),
    operator_of(FUNCTIONS, 15_301, "~~"),
    operator_of(FUNCTIONS, 15_302, "@>"),
    operator_of(FUNCTIONS, 15_303, "<@"),
    operator_of(FUNCTIONS, 15_304, "&&"),
    operator_of(FUNCTIONS, 15_307, "|"),
    operator_of(FUNCTIONS, 15_308, "|"),
    operator_of(FUNCTIONS, 15_309, "&"),
    operator_of(FUNCTIONS, 15_310, "-"),
    operator_of(FUNCTIONS, 15_311, "+"),
    operator_of(FUNCTIONS, 15_312, "+"),
    operator_of(FUNCTIONS, 15_313, "-"),
    operator_of(FUNCTIONS, 15_315, "#"),
    operator_of(FUNCTIONS, 15_316, "#"),
];
