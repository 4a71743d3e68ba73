//! Aggregates whose state is one value: count, min, max, and the folds of booleans and bits.

use super::aggregate;
use crate::compare::compare;
use crate::function::{Accumulator, Aggregate};
use crate::functions::args::get;
use crate::{Datum, DatumError, EvalContext, TypeId as T};
use std::cmp::Ordering;

/// Rows seen; the executor has left out those with a NULL argument.
struct Count(i64);

impl Accumulator for Count {
    fn add(&mut self, _: &EvalContext, _: &[Datum]) -> Result<(), DatumError> {
        self.0 = self.0.checked_add(1).ok_or_else(|| DatumError::out_of_range("bigint"))?;
        Ok(())
    }
    fn state(&self) -> Vec<Datum> {
        vec![Datum::Int8(self.0)]
    }
    fn merge(&mut self, _: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        let other: i64 = get(state, 0)?;
        self.0 = self.0.checked_add(other).ok_or_else(|| DatumError::out_of_range("bigint"))?;
        Ok(())
    }
    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        Ok(Datum::Int8(self.0))
    }
    fn size(&self) -> usize {
        size_of::<Self>()
    }
}

/// Folds values by an associative function; NULL until the first.
pub(super) struct Fold {
    value: Datum,
    step: fn(&Datum, &Datum) -> Result<Datum, DatumError>,
}
impl Fold {
    pub(super) fn new(step: fn(&Datum, &Datum) -> Result<Datum, DatumError>) -> Fold {
        Fold { value: Datum::Null, step }
    }
}
impl Accumulator for Fold {
    fn add(&mut self, _: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        let next: &Datum = get(args, 0)?;
        if !next.is_null() {
            self.value = if self.value.is_null() { next.clone() } else { (self.step)(&self.value, next)? };
        }
        Ok(())
    }
    fn state(&self) -> Vec<Datum> {
        vec![self.value.clone()]
    }
    fn merge(&mut self, ctx: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        self.add(ctx, state)
    }
    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        Ok(self.value.clone())
    }
    fn size(&self) -> usize {
        size_of::<Self>() + held(&self.value)
    }
}

/// Bytes behind a value's pointer, an estimate.
pub(super) fn held(value: &Datum) -> usize {
    value.extent().memory_bytes()
}

fn unexpected<V>() -> Result<V, DatumError> {
    Err(DatumError::Internal("an aggregate met a value of another type".into()))
}
fn and_bool(a: &Datum, b: &Datum) -> Result<Datum, DatumError> {
    match (a, b) {
        (Datum::Bool(a), Datum::Bool(b)) => Ok(Datum::Bool(*a && *b)),
        _ => unexpected(),
    }
}
fn or_bool(a: &Datum, b: &Datum) -> Result<Datum, DatumError> {
    match (a, b) {
        (Datum::Bool(a), Datum::Bool(b)) => Ok(Datum::Bool(*a || *b)),
        _ => unexpected(),
    }
}
macro_rules! bits {
    ($($name:ident $op:tt $of_strings:ident;)*) => {
        $(fn $name(a: &Datum, b: &Datum) -> Result<Datum, DatumError> {
            match (a, b) {
                (Datum::Int2(a), Datum::Int2(b)) => Ok(Datum::Int2(a $op b)),
                (Datum::Int4(a), Datum::Int4(b)) => Ok(Datum::Int4(a $op b)),
                (Datum::Int8(a), Datum::Int8(b)) => Ok(Datum::Int8(a $op b)),
                (Datum::Bit(a), Datum::Bit(b)) => crate::functions::bits::$of_strings(a, b).map(Datum::Bit),
                _ => unexpected(),
            }
        })*
    };
}
bits! { bit_and & and; bit_or | or; bit_xor ^ xor; }

fn add_money(a: &Datum, b: &Datum) -> Result<Datum, DatumError> {
    match (a, b) {
        (Datum::Money(a), Datum::Money(b)) => crate::functions::money::checked(a.checked_add(*b)),
        _ => unexpected(),
    }
}

/// Keeps the smallest or greatest value; of several that are equal but print differently the last one, as PostgreSQL does
/// (of bpchar the first).
struct Extreme {
    value: Datum,
    order_of: T,
    keep: Ordering,
}
impl Extreme {
    fn new(types: &[T], declared: T, keep: Ordering) -> Extreme {
        Extreme { value: Datum::Null, order_of: types.first().copied().unwrap_or(declared), keep }
    }
}

struct First(Datum);

impl Accumulator for First {
    fn add(&mut self, _: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        if self.0.is_null() {
            self.0 = get::<&Datum>(args, 0)?.clone();
        }
        Ok(())
    }
    fn state(&self) -> Vec<Datum> {
        vec![self.0.clone()]
    }
    fn merge(&mut self, ctx: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        self.add(ctx, state)
    }
    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        Ok(self.0.clone())
    }
    fn size(&self) -> usize {
        size_of::<Self>() + self.0.payload_bytes()
    }
}

pub(crate) fn first_value(_: &[T]) -> Box<dyn Accumulator> {
    Box::new(First(Datum::Null))
}

pub(crate) fn extreme_bytes(keep: Ordering) -> Box<dyn Accumulator> {
    Box::new(Extreme::new(&[], T::BYTEA, keep))
}
impl Accumulator for Extreme {
    fn add(&mut self, _: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        let next: &Datum = get(args, 0)?;
        if next.is_null() {
            return Ok(());
        }
        let order = compare(self.order_of, next, &self.value);
        let equal = order == Ordering::Equal && self.order_of != T::BPCHAR;
        if self.value.is_null() || order == self.keep || equal {
            self.value = next.clone();
        }
        Ok(())
    }
    fn state(&self) -> Vec<Datum> {
        vec![self.value.clone()]
    }
    fn merge(&mut self, ctx: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        self.add(ctx, state)
    }
    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        Ok(self.value.clone())
    }
    fn size(&self) -> usize {
        size_of::<Self>() + held(&self.value)
    }
}

pub static AGGREGATES: &[Aggregate] = &[
    aggregate(2236, "bit_and", &[T::INT2], T::INT2, &[T::INT2], |_| Box::new(Fold::new(bit_and))),
    aggregate(2238, "bit_and", &[T::INT4], T::INT4, &[T::INT4], |_| Box::new(Fold::new(bit_and))),
    aggregate(2240, "bit_and", &[T::INT8], T::INT8, &[T::INT8], |_| Box::new(Fold::new(bit_and))),
    aggregate(2237, "bit_or", &[T::INT2], T::INT2, &[T::INT2], |_| Box::new(Fold::new(bit_or))),
    aggregate(2239, "bit_or", &[T::INT4], T::INT4, &[T::INT4], |_| Box::new(Fold::new(bit_or))),
    aggregate(2241, "bit_or", &[T::INT8], T::INT8, &[T::INT8], |_| Box::new(Fold::new(bit_or))),
    aggregate(6164, "bit_xor", &[T::INT2], T::INT2, &[T::INT2], |_| Box::new(Fold::new(bit_xor))),
    aggregate(6165, "bit_xor", &[T::INT4], T::INT4, &[T::INT4], |_| Box::new(Fold::new(bit_xor))),
    aggregate(6166, "bit_xor", &[T::INT8], T::INT8, &[T::INT8], |_| Box::new(Fold::new(bit_xor))),
    aggregate(2242, "bit_and", &[T::BIT], T::BIT, &[T::BIT], |_| Box::new(Fold::new(bit_and))),
    aggregate(2243, "bit_or", &[T::BIT], T::BIT, &[T::BIT], |_| Box::new(Fold::new(bit_or))),
    aggregate(6167, "bit_xor", &[T::BIT], T::BIT, &[T::BIT], |_| Box::new(Fold::new(bit_xor))),
    aggregate(2112, "sum", &[T::MONEY], T::MONEY, &[T::MONEY], |_| Box::new(Fold::new(add_money))),
    aggregate(2517, "bool_and", &[T::BOOL], T::BOOL, &[T::BOOL], |_| Box::new(Fold::new(and_bool))),
    aggregate(2518, "bool_or", &[T::BOOL], T::BOOL, &[T::BOOL], |_| Box::new(Fold::new(or_bool))),
    aggregate(2147, "count", &[T::ANY], T::INT8, &[T::INT8], |_| Box::new(Count(0))),
    Aggregate {
        skips_null: false,
        ..aggregate(2803, "count", &[], T::INT8, &[T::INT8], |_| Box::new(Count(0)))
    },
    aggregate(2519, "every", &[T::BOOL], T::BOOL, &[T::BOOL], |_| Box::new(Fold::new(and_bool))),
    aggregate(6291, "any_value", &[T::ANYELEMENT], T::ANYELEMENT, &[T::ANYELEMENT], first_value)
        .since(crate::Release::V0_10),
    aggregate(6373, "max", &[T::RECORD], T::RECORD, &[T::RECORD], |types| {
        Box::new(Extreme::new(types, T::RECORD, Ordering::Greater))
    })
    .since(crate::Release::V0_10),
    aggregate(6374, "min", &[T::RECORD], T::RECORD, &[T::RECORD], |types| {
        Box::new(Extreme::new(types, T::RECORD, Ordering::Less))
    })
    .since(crate::Release::V0_10),
    aggregate(6395, "max", &[T::BYTEA], T::BYTEA, &[T::BYTEA], |types| {
        Box::new(Extreme::new(types, T::BYTEA, Ordering::Greater))
    })
    .since(crate::Release::V0_10),
    aggregate(6396, "min", &[T::BYTEA], T::BYTEA, &[T::BYTEA], |types| {
        Box::new(Extreme::new(types, T::BYTEA, Ordering::Less))
    })
    .since(crate::Release::V0_10),
    aggregate(2050, "max", &[T::ANYARRAY], T::ANYARRAY, &[T::ANYARRAY], |types| {
        Box::new(Extreme::new(types, T::ANYARRAY, Ordering::Greater))
    }),
    aggregate(3526, "max", &[T::ANYENUM], T::ANYENUM, &[T::ANYENUM], |types| {
        Box::new(Extreme::new(types, T::ANYENUM, Ordering::Greater))
    }),
    aggregate(2115, "max", &[T::INT8], T::INT8, &[T::INT8], |types| {
        Box::new(Extreme::new(types, T::INT8, Ordering::Greater))
    }),
    aggregate(2116, "max", &[T::INT4], T::INT4, &[T::INT4], |types| {
        Box::new(Extreme::new(types, T::INT4, Ordering::Greater))
    }),
    aggregate(2117, "max", &[T::INT2], T::INT2, &[T::INT2], |types| {
        Box::new(Extreme::new(types, T::INT2, Ordering::Greater))
    }),
    aggregate(2118, "max", &[T::OID], T::OID, &[T::OID], |types| {
        Box::new(Extreme::new(types, T::OID, Ordering::Greater))
    }),
    aggregate(2119, "max", &[T::FLOAT4], T::FLOAT4, &[T::FLOAT4], |types| {
        Box::new(Extreme::new(types, T::FLOAT4, Ordering::Greater))
    }),
    aggregate(2120, "max", &[T::FLOAT8], T::FLOAT8, &[T::FLOAT8], |types| {
        Box::new(Extreme::new(types, T::FLOAT8, Ordering::Greater))
    }),
    aggregate(2122, "max", &[T::DATE], T::DATE, &[T::DATE], |types| {
        Box::new(Extreme::new(types, T::DATE, Ordering::Greater))
    }),
    aggregate(2126, "max", &[T::TIMESTAMP], T::TIMESTAMP, &[T::TIMESTAMP], |types| {
        Box::new(Extreme::new(types, T::TIMESTAMP, Ordering::Greater))
    }),
    aggregate(2127, "max", &[T::TIMESTAMPTZ], T::TIMESTAMPTZ, &[T::TIMESTAMPTZ], |types| {
        Box::new(Extreme::new(types, T::TIMESTAMPTZ, Ordering::Greater))
    }),
    aggregate(2123, "max", &[T::TIME], T::TIME, &[T::TIME], |types| {
        Box::new(Extreme::new(types, T::TIME, Ordering::Greater))
    }),
    aggregate(2124, "max", &[T::TIMETZ], T::TIMETZ, &[T::TIMETZ], |types| {
        Box::new(Extreme::new(types, T::TIMETZ, Ordering::Greater))
    }),
    aggregate(2125, "max", &[T::MONEY], T::MONEY, &[T::MONEY], |types| {
        Box::new(Extreme::new(types, T::MONEY, Ordering::Greater))
    }),
    aggregate(2797, "max", &[T::TID], T::TID, &[T::TID], |types| {
        Box::new(Extreme::new(types, T::TID, Ordering::Greater))
    }),
    aggregate(5099, "max", &[T::XID8], T::XID8, &[T::XID8], |types| {
        Box::new(Extreme::new(types, T::XID8, Ordering::Greater))
    }),
    aggregate(4189, "max", &[T::PG_LSN], T::PG_LSN, &[T::PG_LSN], |types| {
        Box::new(Extreme::new(types, T::PG_LSN, Ordering::Greater))
    }),
    aggregate(2128, "max", &[T::INTERVAL], T::INTERVAL, &[T::INTERVAL], |types| {
        Box::new(Extreme::new(types, T::INTERVAL, Ordering::Greater))
    }),
    aggregate(3564, "max", &[T::INET], T::INET, &[T::INET], |types| {
        Box::new(Extreme::new(types, T::INET, Ordering::Greater))
    }),
    aggregate(2129, "max", &[T::TEXT], T::TEXT, &[T::TEXT], |types| {
        Box::new(Extreme::new(types, T::TEXT, Ordering::Greater))
    }),
    aggregate(2130, "max", &[T::NUMERIC], T::NUMERIC, &[T::NUMERIC], |types| {
        Box::new(Extreme::new(types, T::NUMERIC, Ordering::Greater))
    }),
    aggregate(2244, "max", &[T::BPCHAR], T::BPCHAR, &[T::BPCHAR], |types| {
        Box::new(Extreme::new(types, T::BPCHAR, Ordering::Greater))
    }),
    aggregate(2051, "min", &[T::ANYARRAY], T::ANYARRAY, &[T::ANYARRAY], |types| {
        Box::new(Extreme::new(types, T::ANYARRAY, Ordering::Less))
    }),
    aggregate(3527, "min", &[T::ANYENUM], T::ANYENUM, &[T::ANYENUM], |types| {
        Box::new(Extreme::new(types, T::ANYENUM, Ordering::Less))
    }),
    aggregate(2131, "min", &[T::INT8], T::INT8, &[T::INT8], |types| {
        Box::new(Extreme::new(types, T::INT8, Ordering::Less))
    }),
    aggregate(2132, "min", &[T::INT4], T::INT4, &[T::INT4], |types| {
        Box::new(Extreme::new(types, T::INT4, Ordering::Less))
    }),
    aggregate(2133, "min", &[T::INT2], T::INT2, &[T::INT2], |types| {
        Box::new(Extreme::new(types, T::INT2, Ordering::Less))
    }),
    aggregate(2134, "min", &[T::OID], T::OID, &[T::OID], |types| {
        Box::new(Extreme::new(types, T::OID, Ordering::Less))
    }),
    aggregate(2135, "min", &[T::FLOAT4], T::FLOAT4, &[T::FLOAT4], |types| {
        Box::new(Extreme::new(types, T::FLOAT4, Ordering::Less))
    }),
    aggregate(2136, "min", &[T::FLOAT8], T::FLOAT8, &[T::FLOAT8], |types| {
        Box::new(Extreme::new(types, T::FLOAT8, Ordering::Less))
    }),
    aggregate(2138, "min", &[T::DATE], T::DATE, &[T::DATE], |types| {
        Box::new(Extreme::new(types, T::DATE, Ordering::Less))
    }),
    aggregate(2142, "min", &[T::TIMESTAMP], T::TIMESTAMP, &[T::TIMESTAMP], |types| {
        Box::new(Extreme::new(types, T::TIMESTAMP, Ordering::Less))
    }),
    aggregate(2143, "min", &[T::TIMESTAMPTZ], T::TIMESTAMPTZ, &[T::TIMESTAMPTZ], |types| {
        Box::new(Extreme::new(types, T::TIMESTAMPTZ, Ordering::Less))
    }),
    aggregate(2139, "min", &[T::TIME], T::TIME, &[T::TIME], |types| {
        Box::new(Extreme::new(types, T::TIME, Ordering::Less))
    }),
    aggregate(2140, "min", &[T::TIMETZ], T::TIMETZ, &[T::TIMETZ], |types| {
        Box::new(Extreme::new(types, T::TIMETZ, Ordering::Less))
    }),
    aggregate(2141, "min", &[T::MONEY], T::MONEY, &[T::MONEY], |types| {
        Box::new(Extreme::new(types, T::MONEY, Ordering::Less))
    }),
    aggregate(2798, "min", &[T::TID], T::TID, &[T::TID], |types| {
        Box::new(Extreme::new(types, T::TID, Ordering::Less))
    }),
    aggregate(5100, "min", &[T::XID8], T::XID8, &[T::XID8], |types| {
        Box::new(Extreme::new(types, T::XID8, Ordering::Less))
    }),
    aggregate(4190, "min", &[T::PG_LSN], T::PG_LSN, &[T::PG_LSN], |types| {
        Box::new(Extreme::new(types, T::PG_LSN, Ordering::Less))
    }),
    aggregate(2144, "min", &[T::INTERVAL], T::INTERVAL, &[T::INTERVAL], |types| {
        Box::new(Extreme::new(types, T::INTERVAL, Ordering::Less))
    }),
    aggregate(3565, "min", &[T::INET], T::INET, &[T::INET], |types| {
        Box::new(Extreme::new(types, T::INET, Ordering::Less))
    }),
    aggregate(2145, "min", &[T::TEXT], T::TEXT, &[T::TEXT], |types| {
        Box::new(Extreme::new(types, T::TEXT, Ordering::Less))
    }),
    aggregate(2146, "min", &[T::NUMERIC], T::NUMERIC, &[T::NUMERIC], |types| {
        Box::new(Extreme::new(types, T::NUMERIC, Ordering::Less))
    }),
    aggregate(2245, "min", &[T::BPCHAR], T::BPCHAR, &[T::BPCHAR], |types| {
        Box::new(Extreme::new(types, T::BPCHAR, Ordering::Less))
    }),
];
