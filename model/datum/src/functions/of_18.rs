//! The functions that give other results in a database of version 18. The binder calls them instead of those with the same OID.
//!
//! No statement can name them. Stored expressions get them only with the mark of `catalog::strict`, so their values never change.

use super::args::{eval, get};
use super::f;
use crate::datetime::{self as dt, Zone};
use crate::function::{EvalFn, Function};
use crate::numeric::Numeric;
use crate::{Datum, DatumError, EvalContext, Interval, PostgresVersion, TypeId as T};

/// `numeric ^ numeric`.
pub const POWER_OPERATOR_OID: u32 = 1038;

const NUMERICS: &[T] = &[T::NUMERIC, T::NUMERIC];
const POWER: EvalFn = eval!(|a: &Numeric, b: &Numeric| a.power_in(PostgresVersion::V18, b));

static ALL: [Function; 6] = [
    f(POWER_OPERATOR_OID, "caret_of_18", NUMERICS, T::NUMERIC, POWER),
    f(1738, "pow_of_18", NUMERICS, T::NUMERIC, POWER),
    f(1739, "numeric_power_of_18", NUMERICS, T::NUMERIC, POWER),
    f(2169, "power_of_18", NUMERICS, T::NUMERIC, POWER),
    f(6204, "extract_of_18", &[T::TEXT, T::INTERVAL], T::NUMERIC, extract),
    f(1172, "date_part_of_18", &[T::TEXT, T::INTERVAL], T::FLOAT8, date_part),
];

fn changed_field(args: &[Datum]) -> Option<i32> {
    let [Datum::Text(unit), Datum::Interval(interval)] = args else { return None };
    dt::interval_field_of_18(unit, interval)
}

fn extract(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    match changed_field(args) {
        Some(field) => Ok(Datum::Numeric(Numeric::from(field))),
        None => dt::extract(get(args, 0)?, get(args, 1)?, &Zone::utc()),
    }
}

fn date_part(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    match changed_field(args) {
        Some(field) => Ok(Datum::Float8(f64::from(field))),
        None => dt::date_part(get(args, 0)?, get(args, 1)?, &Zone::utc()),
    }
}

/// One of these functions.
pub fn by_name(name: &str) -> Option<&'static Function> {
    ALL.iter().find(|own| own.name == name)
}

/// The form of the function or operator with this OID, if it may give other results. `first`: the first argument, if it is a constant.
pub fn form_of(oid: u32, first: Option<&Datum>) -> Option<&'static Function> {
    let is_unchanged =
        |unit: &str| dt::interval_field_of_18(unit, &Interval { months: 0, days: 0, micros: 0 }).is_none();
    ALL.iter().find(|own| own.oid == oid).filter(|_| !first.and_then(Datum::as_str).is_some_and(is_unchanged))
}

/// Whether SQL text may use a function or an operator that has such a form.
pub fn may_be_called_by(sql: &str) -> bool {
    let sql = sql.to_ascii_lowercase();
    ["^", "pow", "extract", "date_part"].iter().any(|word| sql.contains(word))
}
