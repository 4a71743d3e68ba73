//! Functions, operators and casts of bit strings (manual 9.6). All but `||` are declared for `bit`, to which `bit varying` is cast.

use super::args::{eval, get, pure};
use super::f;
use crate::bits::check_count;
use crate::function::{EvalFn, Function, Operator};
use crate::operators::op;
use crate::{Bits, Datum, DatumError, EvalContext, TypeId as T};

pub(crate) const TO_BIT: EvalFn = pure!(|bits: &Bits| bits.clone());
pub(crate) const TO_VARBIT: EvalFn = pure!(|bits: &Bits| Datum::Varbit(bits.clone()));
pub(crate) const BIT_TO_INT4: EvalFn = eval!(|bits: &Bits| number(bits, 32, "integer").map(|n| n as i32));
pub(crate) const BIT_TO_INT8: EvalFn = eval!(|bits: &Bits| number(bits, 64, "bigint"));

/// The cast of an integer. A second argument is the length, which is otherwise 1.
pub(crate) fn integer_to_bit(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let number = |at: usize| args.get(at).and_then(Datum::as_i64);
    let value = number(0).ok_or_else(|| DatumError::Internal("a cast to bit got no integer".into()))?;
    let count = number(1).unwrap_or(1).max(1) as usize;
    check_count(count)?;
    Ok(Datum::Bit(Bits::of_integer(value, count)))
}

fn number(bits: &Bits, width: usize, type_name: &str) -> Result<i64, DatumError> {
    if bits.count() > width {
        return Err(DatumError::out_of_range(type_name));
    }
    Ok(bits.iter().fold(0, |high, bit| (high << 1) | i64::from(bit)))
}

fn combine(a: &Bits, b: &Bits, name: &str, step: fn(u8, u8) -> u8) -> Result<Bits, DatumError> {
    if a.count() != b.count() {
        return Err(DatumError::StringDataLengthMismatch(format!(
            "cannot {name} bit strings of different sizes"
        )));
    }
    Ok(Bits::cut(a.bytes().iter().zip(b.bytes()).map(|(a, b)| step(*a, *b)).collect(), a.count()))
}

pub(crate) fn and(a: &Bits, b: &Bits) -> Result<Bits, DatumError> {
    combine(a, b, "AND", |a, b| a & b)
}

pub(crate) fn or(a: &Bits, b: &Bits) -> Result<Bits, DatumError> {
    combine(a, b, "OR", |a, b| a | b)
}

pub(crate) fn xor(a: &Bits, b: &Bits) -> Result<Bits, DatumError> {
    combine(a, b, "XOR", |a, b| a ^ b)
}

fn not(bits: &Bits) -> Bits {
    Bits::cut(bits.bytes().iter().map(|byte| !byte).collect(), bits.count())
}

fn shift_left(bits: &Bits, by: i64) -> Bits {
    (0..bits.count() as i64).map(|at| usize::try_from(at + by).is_ok_and(|from| bits.get(from))).collect()
}

fn concatenate(a: &Bits, b: &Bits) -> Result<Bits, DatumError> {
    check_count(a.count() + b.count())?;
    Ok(a.iter().chain(b.iter()).collect())
}

/// What exists of the bits from `first` to before `end`, counted from 1.
fn part(bits: &Bits, first: i64, end: i64) -> Bits {
    (first.max(1)..end.min(bits.count() as i64 + 1)).map(|at| bits.get(at as usize - 1)).collect()
}

fn negative_length() -> DatumError {
    DatumError::SubstringError("negative substring length not allowed".into())
}

fn substring(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let first = i64::from(get::<i32>(args, 1)?);
    let end = if args.len() > 2 { first + i64::from(get::<i32>(args, 2)?) } else { i64::MAX };
    if end < first {
        return Err(negative_length());
    }
    Ok(Datum::Bit(part(get(args, 0)?, first, end)))
}

fn overlay(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let (bits, new, first): (&Bits, &Bits, i32) = (get(args, 0)?, get(args, 1)?, get(args, 2)?);
    let count = if args.len() > 3 { get(args, 3)? } else { new.count() as i32 };
    if first <= 0 {
        return Err(negative_length());
    }

    let end = first.checked_add(count).ok_or_else(|| DatumError::out_of_range("integer"))?;
    let head = concatenate(&part(bits, 1, first.into()), new)?;
    concatenate(&head, &part(bits, end.into(), i64::MAX)).map(Datum::Bit)
}

/// Searches the digits as text, which takes linear time.
fn position(bits: &Bits, wanted: &Bits) -> i32 {
    let (mut text, mut pattern) = (String::new(), String::new());
    bits.write_into(&mut text);
    wanted.write_into(&mut pattern);
    text.find(&pattern).filter(|_| !text.is_empty()).map_or(0, |at| at as i32 + 1)
}

fn place(bits: &Bits, index: i32) -> Result<usize, DatumError> {
    usize::try_from(index).ok().filter(|at| *at < bits.count()).ok_or_else(|| {
        let last = bits.count() as i64 - 1;
        DatumError::ArraySubscriptError(format!("bit index {index} out of valid range (0..{last})"))
    })
}

fn set_bit(bits: &Bits, index: i32, new: i32) -> Result<Bits, DatumError> {
    let changed = place(bits, index)?;
    if !matches!(new, 0 | 1) {
        return Err(DatumError::InvalidParameterValue("new bit must be 0 or 1".into()));
    }
    Ok(bits.iter().enumerate().map(|(at, bit)| if at == changed { new == 1 } else { bit }).collect())
}

fn ones(bits: &Bits) -> i64 {
    bits.bytes().iter().map(|byte| i64::from(byte.count_ones())).sum()
}

pub static FUNCTIONS: &[Function] = &[
    f(1683, "bit", &[T::INT4, T::INT4], T::BIT, integer_to_bit),
    f(2075, "bit", &[T::INT8, T::INT4], T::BIT, integer_to_bit),
    f(6162, "bit_count", &[T::BIT], T::INT8, pure!(|b: &Bits| ones(b))),
    f(1812, "bit_length", &[T::BIT], T::INT4, pure!(|b: &Bits| b.count() as i32)),
    f(1681, "length", &[T::BIT], T::INT4, pure!(|b: &Bits| b.count() as i32)),
    f(1682, "octet_length", &[T::BIT], T::INT4, pure!(|b: &Bits| b.bytes().len() as i32)),
    f(3030, "overlay", &[T::BIT, T::BIT, T::INT4, T::INT4], T::BIT, overlay),
    f(3031, "overlay", &[T::BIT, T::BIT, T::INT4], T::BIT, overlay),
    f(1698, "position", &[T::BIT, T::BIT], T::INT4, pure!(|b: &Bits, wanted: &Bits| position(b, wanted))),
    f(1680, "substring", &[T::BIT, T::INT4, T::INT4], T::BIT, substring),
    f(1699, "substring", &[T::BIT, T::INT4], T::BIT, substring),
    f(
        3032,
        "get_bit",
        &[T::BIT, T::INT4],
        T::INT4,
        eval!(|b: &Bits, at: i32| place(b, at).map(|at| i32::from(b.get(at)))),
    ),
    f(
        3033,
        "set_bit",
        &[T::BIT, T::INT4, T::INT4],
        T::BIT,
        eval!(|b: &Bits, at: i32, new: i32| set_bit(b, at, new)),
    ),
];

pub static OPERATORS: &[Operator] = &[
    op(1791, "&", Some(T::BIT), T::BIT, T::BIT, eval!(|a: &Bits, b: &Bits| and(a, b))),
    op(1792, "|", Some(T::BIT), T::BIT, T::BIT, eval!(|a: &Bits, b: &Bits| or(a, b))),
    op(1793, "#", Some(T::BIT), T::BIT, T::BIT, eval!(|a: &Bits, b: &Bits| xor(a, b))),
    op(1794, "~", None, T::BIT, T::BIT, pure!(|b: &Bits| not(b))),
    op(1795, "<<", Some(T::BIT), T::INT4, T::BIT, pure!(|b: &Bits, by: i32| shift_left(b, by.into()))),
    op(1796, ">>", Some(T::BIT), T::INT4, T::BIT, pure!(|b: &Bits, by: i32| shift_left(b, -i64::from(by)))),
    op(
        1797,
        "||",
        Some(T::VARBIT),
        T::VARBIT,
        T::VARBIT,
        eval!(|a: &Bits, b: &Bits| concatenate(a, b).map(Datum::Varbit)),
    ),
];
