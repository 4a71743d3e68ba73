//! The functions behind citext's operators and operator classes, which SQL may call too.
//!
//! Under a collation with a locale, the binder gives those that compare the text of their `Order` as a third argument.

use crate::collation::{Collation, Order};
use crate::compare::compare;
use crate::function::{EvalFn, Function};
use crate::functions::args::{get, pure};
use crate::functions::{f, text};
use crate::partition_hash::with_seed;
use crate::{Datum, DatumError, TypeId as T};
use std::cmp::Ordering;

const PAIR: &[T] = &[T::CITEXT, T::CITEXT];

/// The order that a function of this name needs as its last argument, if any.
pub fn order_for(function: &str, collation: &Collation) -> Option<Order> {
    let goes_by_bytes = function.starts_with("citext_pattern_") || function.starts_with("citext_hash");
    Order::new(collation, T::CITEXT).filter(|_| !goes_by_bytes && !collation.locale.is_empty())
}

fn ordering(args: &[Datum]) -> Result<Ordering, DatumError> {
    let Some(Datum::Text(order)) = args.get(2) else {
        return Ok(text::lower(get(args, 0)?).cmp(&text::lower(get(args, 1)?)));
    };
    let order = Order(order.clone());
    Ok(compare(T::BYTEA, &order.key(get(args, 0)?)?, &order.key(get(args, 1)?)?))
}

/// The first argument if it compares so with the second, else the second.
fn choose(args: &[Datum], wanted: Ordering) -> Result<Datum, DatumError> {
    get::<&Datum>(args, usize::from(ordering(args)? != wanted)).cloned()
}

fn hash(value: &str, seed: i64) -> i64 {
    with_seed(text::lower(value).as_bytes(), seed.cast_unsigned()).cast_signed()
}

const COMPARE: EvalFn = |_, args| Ok(Datum::Int4(ordering(args)? as i32));

macro_rules! comparison {
    ($oid:literal, $name:literal, $test:ident) => {
        f($oid, $name, PAIR, T::BOOL, |_, args| Ok(Datum::Bool(ordering(args)?.$test())))
    };
}

/// Their OIDs are of those that PostgreSQL keeps free for work in progress.
pub const FUNCTIONS: &[Function] = &[
    comparison!(9520, "citext_eq", is_eq),
    comparison!(9521, "citext_ne", is_ne),
    comparison!(9522, "citext_lt", is_lt),
    comparison!(9523, "citext_le", is_le),
    comparison!(9524, "citext_gt", is_gt),
    comparison!(9525, "citext_ge", is_ge),
    comparison!(9526, "citext_pattern_lt", is_lt),
    comparison!(9527, "citext_pattern_le", is_le),
    comparison!(9528, "citext_pattern_gt", is_gt),
    comparison!(9529, "citext_pattern_ge", is_ge),
    f(9530, "citext_cmp", PAIR, T::INT4, COMPARE),
    f(9531, "citext_pattern_cmp", PAIR, T::INT4, COMPARE),
    f(9532, "citext_smaller", PAIR, T::CITEXT, |_, args| choose(args, Ordering::Less)),
    f(9533, "citext_larger", PAIR, T::CITEXT, |_, args| choose(args, Ordering::Greater)),
    f(9534, "citext_hash", &[T::CITEXT], T::INT4, pure!(|value: &str| hash(value, 0) as i32)),
    f(
        9535,
        "citext_hash_extended",
        &[T::CITEXT, T::INT8],
        T::INT8,
        pure!(|value: &str, seed: i64| hash(value, seed)),
    ),
];
