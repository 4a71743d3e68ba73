//! The type `pg_lsn` (manual 8.20): a position in PostgreSQL's log, or in Meridian's stream of changes.

use super::args::{Lsn, eval, pure, session};
use super::{f, fv};
use crate::function::{EvalFn, Function, Operator};
use crate::operators::op;
use crate::{DatumError, Numeric, Release, TypeId as T};
use num_traits::ToPrimitive;

/// Two hexadecimal numbers of up to eight digits, with a slash between them.
pub(crate) fn parse(text: &str) -> Result<u64, DatumError> {
    let half = |digits: &str| {
        let is_plain = digits.len() <= 8 && digits.bytes().all(|b| b.is_ascii_hexdigit());
        u64::from_str_radix(digits, 16).ok().filter(|_| is_plain)
    };
    let position = text.split_once('/').and_then(|(high, low)| Some((half(high)? << 32) | half(low)?));
    position.ok_or_else(|| DatumError::invalid_text("pg_lsn", text))
}

pub(crate) fn text(position: u64) -> String {
    format!("{:X}/{:X}", position >> 32, position as u32)
}

fn of_number(number: &Numeric) -> Result<Lsn, DatumError> {
    let Numeric::Finite { digits, .. } = number.round(0) else {
        let what = if number.is_nan() { "NaN" } else { "infinity" };
        return Err(DatumError::FeatureNotSupported(format!("cannot convert {what} to pg_lsn")));
    };
    digits.to_u64().map(Lsn).ok_or_else(|| DatumError::InvalidParameterValue("pg_lsn out of range".into()))
}

/// `of_nan` says what cannot be done if the bytes are NaN.
fn moved(position: Lsn, bytes: &Numeric, of_nan: &str) -> Result<Lsn, DatumError> {
    if bytes.is_nan() {
        return Err(DatumError::FeatureNotSupported(format!("cannot {of_nan} pg_lsn")));
    }
    of_number(&Numeric::new(position.0, 0).add(bytes)?)
}

const DIFFERENCE: EvalFn = pure!(|a: Lsn, b: Lsn| Numeric::new(i128::from(a.0) - i128::from(b.0), 0));

pub const CURRENT: &str = "pg_current_wal_lsn";
pub const DROP_SLOT: &str = "pg_drop_replication_slot";

const ASK_CURRENT: EvalFn = |ctx, args| session(ctx)?.catalog_function(CURRENT, args);
const ASK_DROP_SLOT: EvalFn = |ctx, args| session(ctx)?.catalog_function(DROP_SLOT, args);

pub static FUNCTIONS: &[Function] = &[
    f(6103, "pg_lsn", &[T::NUMERIC], T::PG_LSN, eval!(|n: &Numeric| of_number(n))),
    f(3165, "pg_wal_lsn_diff", &[T::PG_LSN, T::PG_LSN], T::NUMERIC, DIFFERENCE),
    fv(2849, CURRENT, &[], T::PG_LSN, ASK_CURRENT).since(Release::V0_10),
    fv(2852, "pg_current_wal_insert_lsn", &[], T::PG_LSN, ASK_CURRENT).since(Release::V0_10),
    fv(3330, "pg_current_wal_flush_lsn", &[], T::PG_LSN, ASK_CURRENT).since(Release::V0_10),
    fv(3780, DROP_SLOT, &[T::NAME], T::VOID, ASK_DROP_SLOT).since(Release::V0_10),
];

pub static OPERATORS: &[Operator] = &[
    op(3228, "-", Some(T::PG_LSN), T::PG_LSN, T::NUMERIC, DIFFERENCE),
    op(
        5025,
        "+",
        Some(T::PG_LSN),
        T::NUMERIC,
        T::PG_LSN,
        eval!(|a: Lsn, n: &Numeric| moved(a, n, "add NaN to")),
    ),
    op(
        5026,
        "+",
        Some(T::NUMERIC),
        T::PG_LSN,
        T::PG_LSN,
        eval!(|n: &Numeric, a: Lsn| moved(a, n, "add NaN to")),
    ),
    op(
        5027,
        "-",
        Some(T::PG_LSN),
        T::NUMERIC,
        T::PG_LSN,
        eval!(|a: Lsn, n: &Numeric| moved(a, &n.neg(), "subtract NaN from")),
    ),
];
