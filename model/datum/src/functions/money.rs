//! Functions, operators and casts of money (manual 8.2).

use super::args::{Money, eval, get, pure};
use super::f;
use crate::format::locale::{self, Category};
use crate::function::{EvalFn, Function, Operator};
use crate::operators::op;
use crate::{Datum, DatumError, EvalContext, Numeric, TypeId as T};

const CENTS: i64 = 100;

/// The locale says how many digits the fraction has.
pub(crate) const MONEY_TO_NUMERIC: EvalFn =
    eval!(ctx, |m: Money| locale::of_session(ctx, Category::Monetary).map(|_| Numeric::new(m.0, 2)));

pub(crate) fn to_money(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    locale::of_session(ctx, Category::Monetary)?;
    Ok(Datum::Money(match get::<&Datum>(args, 0)?.as_i64() {
        Some(whole) => whole.checked_mul(CENTS).ok_or_else(|| DatumError::out_of_range("bigint"))?,
        None => get::<&Numeric>(args, 0)?.mul(&Numeric::from(CENTS))?.to_i64()?,
    }))
}

pub(crate) fn checked(cents: Option<i64>) -> Result<Datum, DatumError> {
    cents.map(Datum::Money).ok_or_else(|| DatumError::out_of_range("money"))
}

fn rounded(cents: f64) -> Option<i64> {
    let cents = cents.round_ties_even();
    (i64::MIN as f64..-(i64::MIN as f64)).contains(&cents).then_some(cents as i64)
}

enum Factor {
    Whole(i64),
    Float(f64),
}

/// The amount and the number of an operator, in whichever order it has them.
fn operands(args: &[Datum]) -> Result<(i64, Factor), DatumError> {
    let at = usize::from(matches!(args.first(), Some(Datum::Money(_))));
    let factor = match get::<&Datum>(args, at)? {
        Datum::Float4(number) => Factor::Float((*number).into()),
        Datum::Float8(number) => Factor::Float(*number),
        other => {
            Factor::Whole(other.as_i64().ok_or_else(|| DatumError::Internal("a factor is no number".into()))?)
        }
    };
    Ok((get::<Money>(args, 1 - at)?.0, factor))
}

fn multiply(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    checked(match operands(args)? {
        (cents, Factor::Whole(factor)) => cents.checked_mul(factor),
        (cents, Factor::Float(factor)) => rounded(cents as f64 * factor),
    })
}

/// Division by an integer cuts the result, and division by a float rounds it.
fn divide(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    checked(match operands(args)? {
        (_, Factor::Whole(0) | Factor::Float(0.0)) => return Err(DatumError::DivisionByZero),
        (cents, Factor::Whole(divisor)) => cents.checked_div(divisor),
        (cents, Factor::Float(divisor)) => rounded(cents as f64 / divisor),
    })
}

fn ratio(a: Money, b: Money) -> Result<f64, DatumError> {
    if b.0 == 0 { Err(DatumError::DivisionByZero) } else { Ok(a.0 as f64 / b.0 as f64) }
}

/// A number below 1000 in English.
fn small_words(number: u64) -> String {
    const SMALL: &str = "zero one two three four five six seven eight nine ten eleven twelve thirteen fourteen \
        fifteen sixteen seventeen eighteen nineteen";
    const TENS: &str = "twenty thirty forty fifty sixty seventy eighty ninety";
    let word = |list: &'static str, at: u64| list.split(' ').nth(at as usize).unwrap_or_default();

    match (number / 100, number % 100) {
        (0, rest @ 0..20) => word(SMALL, rest).into(),
        (0, rest) if rest.is_multiple_of(10) => word(TENS, rest / 10 - 2).into(),
        (0, rest) => format!("{} {}", word(TENS, rest / 10 - 2), word(SMALL, rest % 10)),
        (hundreds, 0) => format!("{} hundred", word(SMALL, hundreds)),
        (hundreds, rest @ 1..20) => format!("{} hundred and {}", word(SMALL, hundreds), word(SMALL, rest)),
        (hundreds, rest) => format!("{} hundred {}", word(SMALL, hundreds), small_words(rest)),
    }
}

fn words(Money(amount): Money) -> String {
    const GROUPS: [&str; 6] = ["", " thousand ", " million ", " billion ", " trillion ", " quadrillion "];
    let (dollars, cents) = (amount.unsigned_abs() / 100, amount.unsigned_abs() % 100);
    let plural = |count: u64| if count == 1 { "" } else { "s" };

    let mut text = String::from(if amount < 0 { "minus " } else { "" });
    for (power, name) in GROUPS.iter().enumerate().rev() {
        let group = dollars / 1000u64.pow(power as u32) % 1000;
        if group > 0 || power == 0 && dollars == 0 {
            text += &(small_words(group) + name);
        }
    }
    text[..1].make_ascii_uppercase();
    format!("{text} dollar{} and {} cent{}", plural(dollars), small_words(cents), plural(cents))
}

pub static FUNCTIONS: &[Function] = &[
    f(935, "cash_words", &[T::MONEY], T::TEXT, pure!(|m: Money| words(m))),
    f(898, "cashlarger", &[T::MONEY, T::MONEY], T::MONEY, pure!(|a: Money, b: Money| a.max(b))),
    f(899, "cashsmaller", &[T::MONEY, T::MONEY], T::MONEY, pure!(|a: Money, b: Money| a.min(b))),
];

pub static OPERATORS: &[Operator] = &[
    op(
        906,
        "+",
        Some(T::MONEY),
        T::MONEY,
        T::MONEY,
        eval!(|a: Money, b: Money| checked(a.0.checked_add(b.0))),
    ),
    op(
        907,
        "-",
        Some(T::MONEY),
        T::MONEY,
        T::MONEY,
        eval!(|a: Money, b: Money| checked(a.0.checked_sub(b.0))),
    ),
    op(3825, "/", Some(T::MONEY), T::MONEY, T::FLOAT8, eval!(|a: Money, b: Money| ratio(a, b))),
    op(843, "*", Some(T::MONEY), T::FLOAT4, T::MONEY, multiply),
    op(845, "*", Some(T::FLOAT4), T::MONEY, T::MONEY, multiply),
    op(908, "*", Some(T::MONEY), T::FLOAT8, T::MONEY, multiply),
    op(912, "*", Some(T::MONEY), T::INT4, T::MONEY, multiply),
    op(914, "*", Some(T::MONEY), T::INT2, T::MONEY, multiply),
    op(916, "*", Some(T::FLOAT8), T::MONEY, T::MONEY, multiply),
    op(917, "*", Some(T::INT4), T::MONEY, T::MONEY, multiply),
    op(918, "*", Some(T::INT2), T::MONEY, T::MONEY, multiply),
    op(3346, "*", Some(T::MONEY), T::INT8, T::MONEY, multiply),
    op(3349, "*", Some(T::INT8), T::MONEY, T::MONEY, multiply),
    op(844, "/", Some(T::MONEY), T::FLOAT4, T::MONEY, divide),
    op(909, "/", Some(T::MONEY), T::FLOAT8, T::MONEY, divide),
    op(913, "/", Some(T::MONEY), T::INT4, T::MONEY, divide),
    op(915, "/", Some(T::MONEY), T::INT2, T::MONEY, divide),
    op(3347, "/", Some(T::MONEY), T::INT8, T::MONEY, divide),
];
