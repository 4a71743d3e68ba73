//! The extension cube: boxes and points of many dimensions.

mod value;
mod text;
mod order;
mod geometry;
mod coordinates;
mod search;
#[cfg(test)]
mod tests;

pub(crate) use geometry::{enlarge, euclidean_distance};
pub(crate) use value::{CUBE, Cube, CubeBytes, Side};

use crate::function_operator::operator_of;
use crate::members::{COMPARE, EQUAL, GREATER, GREATER_OR_EQUAL, LESS, LESS_OR_EQUAL, NOT_EQUAL};
use coordinates::{between, bound, extend, interval, point, side, subset, written_coordinate};
use datum::extensions::{Class, Codec, Extension, Order, Wire, WireTexts};
use datum::functions::args::{eval, pure};
use datum::functions::f;
use datum::functions::send::send;
use datum::{Array, Function, Operator, TypeId as T, extension_type};
use geometry::{chebyshev_distance, contains, intersection, overlaps, taxicab_distance, union, volume};

pub(crate) const WIRE: Wire =
    Wire { send: |out, bytes| out.extend_from_slice(bytes), receive: value::receive, texts: WireTexts::None };

pub(crate) const CODEC: Codec = Codec {
    wire: Some(WIRE),
    order: Order::Keyed { encode: order::sort_key, decode: order::from_sort_key },
    ..Codec::new(text::parse, text::write, |bytes| Cube::read(bytes).is_some())
};

const PAIR: &[T] = &[CUBE, CUBE];
const POSITION: &[T] = &[CUBE, T::INT4];

const FUNCTIONS: &[Function] = &[
    f(15_430, "cube", &[T::FLOAT8], CUBE, pure!(|x: f64| interval(x, x))),
    f(15_431, "cube", &[T::FLOAT8; 2], CUBE, pure!(|x: f64, y: f64| interval(x, y))),
    f(15_432, "cube", &[T::FLOAT8_ARRAY], CUBE, eval!(|corner: &Array| point(corner))),
    f(15_433, "cube", &[T::FLOAT8_ARRAY; 2], CUBE, eval!(|a: &Array, b: &Array| between(a, b))),
    f(15_434, "cube", &[CUBE, T::FLOAT8], CUBE, eval!(|c: Cube, x: f64| extend(c, Side::at(x)))),
    f(
        15_435,
        "cube",
        &[CUBE, T::FLOAT8, T::FLOAT8],
        CUBE,
        eval!(|c: Cube, x: f64, y: f64| extend(c, Side::new(x, y))),
    ),
    f(15_436, "cube_subset", &[CUBE, T::INT4_ARRAY], CUBE, eval!(|c: Cube, list: &Array| subset(c, list))),
    f(15_437, "cube_send", &[CUBE], T::BYTEA, send),
    f(15_438, "cube_dim", &[CUBE], T::INT4, pure!(|c: Cube| c.dimensions() as i32)),
    f(15_439, "cube_is_point", &[CUBE], T::BOOL, pure!(|c: Cube| c.is_point())),
    f(15_440, "cube_ll_coord", POSITION, T::FLOAT8, pure!(|c: Cube, n: i32| side(c, n).low())),
    f(15_441, "cube_ur_coord", POSITION, T::FLOAT8, pure!(|c: Cube, n: i32| side(c, n).high())),
    f(15_442, "cube_coord", POSITION, T::FLOAT8, eval!(|c: Cube, n: i32| written_coordinate(c, n))),
    f(15_443, "cube_coord_llur", POSITION, T::FLOAT8, eval!(|c: Cube, n: i32| bound(c, n))),
    f(15_444, "cube_size", &[CUBE], T::FLOAT8, pure!(|c: Cube| volume(c))),
    f(
        15_445,
        "cube_enlarge",
        &[CUBE, T::FLOAT8, T::INT4],
        CUBE,
        pure!(|c: Cube, r: f64, n: i32| enlarge(c, r, n)),
    ),
    f(15_446, "cube_union", PAIR, CUBE, pure!(|a: Cube, b: Cube| union(a, b))),
    f(15_447, "cube_inter", PAIR, CUBE, pure!(|a: Cube, b: Cube| intersection(a, b))),
    f(15_448, "cube_contains", PAIR, T::BOOL, pure!(|a: Cube, b: Cube| contains(a, b))),
    f(15_449, "cube_contained", PAIR, T::BOOL, pure!(|a: Cube, b: Cube| contains(b, a))),
    f(15_450, "cube_overlap", PAIR, T::BOOL, pure!(|a: Cube, b: Cube| overlaps(a, b))),
    f(15_451, "cube_distance", PAIR, T::FLOAT8, pure!(|a: Cube, b: Cube| euclidean_distance(a, b))),
    f(15_452, "distance_taxicab", PAIR, T::FLOAT8, pure!(|a: Cube, b: Cube| taxicab_distance(a, b))),
    f(15_453, "distance_chebyshev", PAIR, T::FLOAT8, pure!(|a: Cube, b: Cube| chebyshev_distance(a, b))),
    f(15_454, "cube_cmp", PAIR, T::INT4, COMPARE),
    f(15_455, "cube_eq", PAIR, T::BOOL, EQUAL),
    f(15_456, "cube_ne", PAIR, T::BOOL, NOT_EQUAL),
    f(15_457, "cube_lt", PAIR, T::BOOL, LESS),
    f(15_458, "cube_le", PAIR, T::BOOL, LESS_OR_EQUAL),
    f(15_459, "cube_gt", PAIR, T::BOOL, GREATER),
    f(15_460, "cube_ge", PAIR, T::BOOL, GREATER_OR_EQUAL),
];

const OPERATORS: &[Operator] = &[
    operator_of(FUNCTIONS, 15_442, "->"),
    operator_of(FUNCTIONS, 15_443, "~>"),
    operator_of(FUNCTIONS, 15_448, "@>"),
    operator_of(FUNCTIONS, 15_449, "<@"),
    operator_of(FUNCTIONS, 15_450, "&&"),
    operator_of(FUNCTIONS, 15_451, "<->"),
    operator_of(FUNCTIONS, 15_452, "<#>"),
    operator_of(FUNCTIONS, 15_453, "<=>"),
    operator_of(FUNCTIONS, 15_455, "="),
    operator_of(FUNCTIONS, 15_456, "<>"),
    operator_of(FUNCTIONS, 15_457, "<"),
    operator_of(FUNCTIONS, 15_458, "<="),
    operator_of(FUNCTIONS, 15_459, ">"),
    operator_of(FUNCTIONS, 15_460, ">="),
];

pub const EXTENSION: Extension = Extension {
    types: &[extension_type!(12920, "cube", CODEC)],
    functions: FUNCTIONS,
    operators: OPERATORS,
    classes: &[
        Class::new(15_490, "cube_ops", "btree", CUBE),
        Class {
            exclusion_operators: &["=", "&&"],
            inverted: Some(search::INVERTED),
            ..Class::new(15_491, "gist_cube_ops", "gist", CUBE)
        },
    ],
    ..Extension::new("cube", "1.5", "boxes and points of many dimensions")
};
