//! Formatting functions (manual 9.8) over the templates of `format`.

use super::args::{Date, Timestamp, Timestamptz, eval};
use super::fs;
use crate::datetime::Zone;
use crate::format::datetime::{follows_locale, interval_to_char, timestamp_to_char};
use crate::format::locale::{self, Category};
use crate::format::number::{Number, to_char, to_number};
use crate::format::parse;
use crate::function::Function;
use crate::{EvalContext, Interval, Numeric, TypeId as T};

/// Decimal digits of a double and of a real that mean something.
const DOUBLE_DIGITS: usize = 15;
const REAL_DIGITS: usize = 6;

/// Each character of a template becomes a node of many bytes.
const TEMPLATE_BYTES_MAX: usize = 256 << 10;

fn short(template: &str) -> Result<&str, crate::DatumError> {
    if template.len() <= TEMPLATE_BYTES_MAX {
        return Ok(template);
    }
    let text = format!("format template of {} bytes exceeds {TEMPLATE_BYTES_MAX}", template.len());
    Err(crate::DatumError::ProgramLimitExceeded(text))
}

/// Checks a template of dates, whose names may be in the session's language.
fn of_dates<'t>(ctx: &EvalContext, template: &'t str) -> Result<&'t str, crate::DatumError> {
    if follows_locale(short(template)?) {
        locale::of_session(ctx, Category::Time)?;
    }
    Ok(template)
}

pub static FUNCTIONS: &[Function] = &[
    fs(
        1773,
        "to_char",
        &[T::INT4, T::TEXT],
        T::TEXT,
        eval!(ctx, |n: i32, template: &str| to_char(
            ctx,
            Number::Exact(&Numeric::new(n, 0)),
            short(template)?
        )),
    ),
    fs(
        1774,
        "to_char",
        &[T::INT8, T::TEXT],
        T::TEXT,
        eval!(ctx, |n: i64, template: &str| to_char(
            ctx,
            Number::Exact(&Numeric::new(n, 0)),
            short(template)?
        )),
    ),
    fs(
        1772,
        "to_char",
        &[T::NUMERIC, T::TEXT],
        T::TEXT,
        eval!(ctx, |n: &Numeric, template: &str| to_char(ctx, Number::Exact(n), short(template)?)),
    ),
    fs(
        1775,
        "to_char",
        &[T::FLOAT4, T::TEXT],
        T::TEXT,
        eval!(ctx, |v: f32, template: &str| to_char(
            ctx,
            Number::Float(v.into(), REAL_DIGITS),
            short(template)?
        )),
    ),
    fs(
        1776,
        "to_char",
        &[T::FLOAT8, T::TEXT],
        T::TEXT,
        eval!(ctx, |v: f64, template: &str| to_char(ctx, Number::Float(v, DOUBLE_DIGITS), short(template)?)),
    ),
    fs(
        2049,
        "to_char",
        &[T::TIMESTAMP, T::TEXT],
        T::TEXT,
        eval!(ctx, |t: Timestamp, template: &str| timestamp_to_char(t.0, None, of_dates(ctx, template)?)),
    ),
    fs(
        1770,
        "to_char",
        &[T::TIMESTAMPTZ, T::TEXT],
        T::TEXT,
        eval!(ctx, |t: Timestamptz, template: &str| timestamp_to_char(
            t.0,
            Some(ctx),
            of_dates(ctx, template)?
        )),
    ),
    fs(
        1768,
        "to_char",
        &[T::INTERVAL, T::TEXT],
        T::TEXT,
        eval!(|i: Interval, template: &str| interval_to_char(i, short(template)?)),
    ),
    fs(
        1777,
        "to_number",
        &[T::TEXT, T::TEXT],
        T::NUMERIC,
        eval!(ctx, |text: &str, template: &str| to_number(ctx, text, short(template)?)),
    ),
    fs(
        1780,
        "to_date",
        &[T::TEXT, T::TEXT],
        T::DATE,
        eval!(ctx, |text: &str, template: &str| parse::to_date(text, of_dates(ctx, template)?).map(Date)),
    ),
    fs(
        1778,
        "to_timestamp",
        &[T::TEXT, T::TEXT],
        T::TIMESTAMPTZ,
        eval!(ctx, |text: &str, template: &str| parse::to_timestamp(
            text,
            of_dates(ctx, template)?,
            &Zone::of_session(ctx)
        )
        .map(Timestamptz)),
    ),
];
