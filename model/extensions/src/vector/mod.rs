//! The extension vector: pgvector's types `vector` and `halfvec`, and its distances between bit strings. The type `sparsevec` is absent.
//!
//! Both types share all their code, which is generic over the [`Element`].

mod element;
mod kernels;
mod value;
mod codec;
mod functions;
mod aggregates;
mod index;

use crate::function_operator::operator_of;
use crate::members::{COMPARE, EQUAL, GREATER, GREATER_OR_EQUAL, LESS, LESS_OR_EQUAL, NOT_EQUAL};
use aggregates::{Mean, Sum};
use codec::codec;
use datum::CastContext::{self, Assignment, Implicit};
use datum::aggregates::aggregate;
use datum::extensions::{Class, Extension};
use datum::function::{EvalFn, Volatility};
use datum::functions::args::{eval, pure};
use datum::functions::f;
use datum::functions::send::send;
use datum::{Aggregate, Bits, Cast, Function, Operator, TypeId as T, extension_type};
use element::{Element, Half, Single};
use functions::{
    Measure, add, binary_quantize, concatenate, convert, from_array, multiply, normalize, paired_bits,
    subtract, subvector, to_array,
};
use value::Vector;

const VECTOR: T = Single::TYPE;
const HALFVEC: T = Half::TYPE;

const HAMMING: EvalFn =
    eval!(|a: &Bits, b: &Bits| paired_bits(a, b).map(|(a, b)| kernels::hamming(a, b) as f64));
const JACCARD: EvalFn = eval!(|a: &Bits, b: &Bits| paired_bits(a, b).map(|(a, b)| kernels::jaccard(a, b)));

const fn cast(from: T, to: T, context: CastContext, eval: EvalFn) -> Cast {
    Cast { from, to, context, volatility: Volatility::Immutable, eval }
}

/// Declares the members that each type has, followed by those that exist once.
/// A type is given by its element, its constant, its name, the name of its norm, and the first of 50 OIDs.
macro_rules! members {
    ($($E:ident $V:ident $name:literal $norm:literal $oid:literal;)*) => {
        const FUNCTIONS: &[Function] = &[
            $(
                f($oid, "l1_distance", &[$V, $V], T::FLOAT8, |_, args| Measure::L1.between::<$E>(args)),
                f($oid + 1, "l2_distance", &[$V, $V], T::FLOAT8, |_, args| Measure::L2.between::<$E>(args)),
                f($oid + 2, "cosine_distance", &[$V, $V], T::FLOAT8, |_, args| Measure::Cosine.between::<$E>(args)),
                f($oid + 3, "inner_product", &[$V, $V], T::FLOAT8, |_, args| Measure::InnerProduct.between::<$E>(args)),
                f($oid + 4, concat!($name, "_negative_inner_product"), &[$V, $V], T::FLOAT8,
                    |_, args| Measure::NegativeInnerProduct.between::<$E>(args)),
                f($oid + 5, concat!($name, "_l2_squared_distance"), &[$V, $V], T::FLOAT8,
                    |_, args| Measure::L2Squared.between::<$E>(args)),
                f($oid + 6, concat!($name, "_spherical_distance"), &[$V, $V], T::FLOAT8,
                    |_, args| Measure::Spherical.between::<$E>(args)),

                f($oid + 7, "vector_dims", &[$V], T::INT4, pure!(|v: Vector<$E>| v.dimensions() as i32)),
                f($oid + 8, $norm, &[$V], T::FLOAT8, pure!(|v: Vector<$E>| kernels::norm(v.0))),
                f($oid + 9, "l2_normalize", &[$V], $V, eval!(|v: Vector<$E>| normalize(v))),
                f($oid + 10, "binary_quantize", &[$V], T::BIT, pure!(|v: Vector<$E>| binary_quantize(v))),
                f($oid + 11, "subvector", &[$V, T::INT4, T::INT4], $V,
                    eval!(|v: Vector<$E>, start: i32, count: i32| subvector(v, start, count))),
                f($oid + 12, concat!($name, "_add"), &[$V, $V], $V, eval!(|a: Vector<$E>, b: Vector<$E>| add(a, b))),
                f($oid + 13, concat!($name, "_sub"), &[$V, $V], $V, eval!(|a: Vector<$E>, b: Vector<$E>| subtract(a, b))),
                f($oid + 14, concat!($name, "_mul"), &[$V, $V], $V, eval!(|a: Vector<$E>, b: Vector<$E>| multiply(a, b))),
                f($oid + 15, concat!($name, "_concat"), &[$V, $V], $V,
                    eval!(|a: Vector<$E>, b: Vector<$E>| concatenate(a, b))),

                f($oid + 16, concat!($name, "_cmp"), &[$V, $V], T::INT4, COMPARE),
                f($oid + 17, concat!($name, "_eq"), &[$V, $V], T::BOOL, EQUAL),
                f($oid + 18, concat!($name, "_ne"), &[$V, $V], T::BOOL, NOT_EQUAL),
                f($oid + 19, concat!($name, "_lt"), &[$V, $V], T::BOOL, LESS),
                f($oid + 20, concat!($name, "_le"), &[$V, $V], T::BOOL, LESS_OR_EQUAL),
                f($oid + 21, concat!($name, "_gt"), &[$V, $V], T::BOOL, GREATER),
                f($oid + 22, concat!($name, "_ge"), &[$V, $V], T::BOOL, GREATER_OR_EQUAL),

                f($oid + 23, concat!($name, "_accum"), &[T::FLOAT8_ARRAY, $V], T::FLOAT8_ARRAY, Mean::<$E>::accumulate),
                f($oid + 24, concat!($name, "_combine"), &[T::FLOAT8_ARRAY; 2], T::FLOAT8_ARRAY, Mean::<$E>::combine),
                f($oid + 25, concat!($name, "_avg"), &[T::FLOAT8_ARRAY], $V, Mean::<$E>::finish),

                f($oid + 26, concat!($name, "_send"), &[$V], T::BYTEA, send),
                f($oid + 27, concat!($name, "_to_float4"), &[$V, T::INT4, T::BOOL], T::FLOAT4_ARRAY, to_array::<$E>),
                f($oid + 28, $name, &[$V, T::INT4, T::BOOL], $V, convert::<$E, $E>),
                f($oid + 29, concat!("array_to_", $name), &[T::INT4_ARRAY, T::INT4, T::BOOL], $V, from_array::<$E>),
                f($oid + 30, concat!("array_to_", $name), &[T::FLOAT4_ARRAY, T::INT4, T::BOOL], $V, from_array::<$E>),
                f($oid + 31, concat!("array_to_", $name), &[T::FLOAT8_ARRAY, T::INT4, T::BOOL], $V, from_array::<$E>),
                f($oid + 32, concat!("array_to_", $name), &[T::NUMERIC_ARRAY, T::INT4, T::BOOL], $V, from_array::<$E>),
            )*
            f(15_630, "vector_to_halfvec", &[VECTOR, T::INT4, T::BOOL], HALFVEC, convert::<Single, Half>),
            f(15_631, "halfvec_to_vector", &[HALFVEC, T::INT4, T::BOOL], VECTOR, convert::<Half, Single>),
            f(15_632, "hamming_distance", &[T::BIT, T::BIT], T::FLOAT8, HAMMING),
            f(15_633, "jaccard_distance", &[T::BIT, T::BIT], T::FLOAT8, JACCARD),
        ];

        const AGGREGATES: &[Aggregate] = &[$(
            aggregate($oid + 33, "sum", &[$V], $V, &[$V], Sum::<$E>::create),
            aggregate($oid + 34, "avg", &[$V], $V, &[T::FLOAT8_ARRAY], Mean::<$E>::create),
        )*];

        const OPERATORS: &[Operator] = &[
            $(
                operator_of(FUNCTIONS, $oid, "<+>"),
                operator_of(FUNCTIONS, $oid + 1, "<->"),
                operator_of(FUNCTIONS, $oid + 2, "<=>"),
                operator_of(FUNCTIONS, $oid + 4, "<#>"),
                operator_of(FUNCTIONS, $oid + 12, "+"),
                operator_of(FUNCTIONS, $oid + 13, "-"),
                operator_of(FUNCTIONS, $oid + 14, "*"),
                operator_of(FUNCTIONS, $oid + 15, "||"),
                operator_of(FUNCTIONS, $oid + 17, "="),
                operator_of(FUNCTIONS, $oid + 18, "<>"),
                operator_of(FUNCTIONS, $oid + 19, "<"),
                operator_of(FUNCTIONS, $oid + 20, "<="),
                operator_of(FUNCTIONS, $oid + 21, ">"),
                operator_of(FUNCTIONS, $oid + 22, ">="),
            )*
            operator_of(FUNCTIONS, 15_632, "<~>"),
            operator_of(FUNCTIONS, 15_633, "<%>"),
        ];

        const CASTS: &[Cast] = &[
            $(
                cast(T::INT4_ARRAY, $V, Assignment, from_array::<$E>),
                cast(T::FLOAT4_ARRAY, $V, Assignment, from_array::<$E>),
                cast(T::FLOAT8_ARRAY, $V, Assignment, from_array::<$E>),
                cast(T::NUMERIC_ARRAY, $V, Assignment, from_array::<$E>),
            )*
            cast(VECTOR, T::FLOAT4_ARRAY, Implicit, to_array::<Single>),
            cast(VECTOR, HALFVEC, Implicit, convert::<Single, Half>),
            cast(HALFVEC, T::FLOAT4_ARRAY, Assignment, to_array::<Half>),
            cast(HALFVEC, VECTOR, Assignment, convert::<Half, Single>),
        ];
    };
}

members! {
    Single VECTOR "vector" "vector_norm" 15_530;
    Half HALFVEC "halfvec" "l2_norm" 15_580;
}

pub const EXTENSION: Extension = Extension {
    types: &[
        extension_type!(12930, "vector", codec::<Single>()),
        extension_type!(12932, "halfvec", codec::<Half>()),
    ],
    functions: FUNCTIONS,
    aggregates: AGGREGATES,
    operators: OPERATORS,
    casts: CASTS,
    classes: &index::classes_after([
        Class::new(15_640, "vector_ops", "btree", VECTOR),
        Class::new(15_641, "halfvec_ops", "btree", HALFVEC),
    ]),
    ..Extension::new("vector", "0.8.1", "vectors of floats, and the search for their nearest neighbours")
};
