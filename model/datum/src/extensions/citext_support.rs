//! The functions behind citext's operators and operator classes, which SQL may call too.
//!
//! Under a collation with a locale, and in a database that knows only ASCII, the binder adds the text of their `Order` as an argument.

use crate::collation::{Collation, Order};
use crate::compare::compare;
use crate::function::{EvalFn, Function};
use crate::functions::args::get;
use crate::functions::{f, text};
use crate::partition_hash::with_seed;
use crate::{Datum, DatumError, TypeId as T};
use std::cmp::Ordering;

const PAIR: &[T] = &[T::CITEXT, T::CITEXT];

/// The order that a function of this name needs as its last argument, if any. `default` is the database's collation.
pub fn order_for(function: &str, collation: &Collation, default: Option<&Collation>) -> Option<Order> {
    let goes_by_bytes = function.starts_with("citext_pattern_") || function.starts_with("citext_hash");
    let plain = Order::new(&Collation::by_bytes(0), T::CITEXT)?;
    let order = if goes_by_bytes { plain.clone() } else { Order::new(collation, T::CITEXT)? };
    Some(order.in_database(default)).filter(|order| *order != plain)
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

/// The order of a hash has no locale, so its keys are the text in lower case.
fn hash(args: &[Datum], seed: i64) -> Result<i64, DatumError> {
    let folded = match args {
        [value, .., Datum::Text(order)] => Order(order.clone()).key(value)?,
        _ => Datum::bytea(text::lower(get(args, 0)?).into_bytes()),
    };
    Ok(with_seed(get::<&[u8]>(&[folded], 0)?, seed.cast_unsigned()).cast_signed())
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
    f(9534, "citext_hash", &[T::CITEXT], T::INT4, |_, args| Ok(Datum::Int4(hash(args, 0)? as i32))),
    f(9535, "citext_hash_extended", &[T::CITEXT, T::INT8], T::INT8, |_, args| {
        hash(args, get(args, 1)?).map(Datum::Int8)
    }),
];
