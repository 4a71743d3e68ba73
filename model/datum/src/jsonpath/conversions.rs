//! The methods that convert an item to another type, such as `.integer()`, `.decimal(6, 2)` and `.timestamp_tz()`.

use super::item::{Item, Stop, unfit};
use super::syntax::{Conversion, Temporal};
use crate::datetime::{DAY_MICROS, SECOND_MICROS, Zone, checked_timestamp};
use crate::format::parse::standard::{Moment, Parts};
use crate::json::error::Condition;
use crate::jsonb::build;
use crate::numeric::{PRECISION_MAX, typmod};
use crate::text_format::{parse_bool, parse_i32, parse_i64};
use crate::{DatumError, EvalContext, Numeric};

/// Digits after the point that a time can have.
const TIME_PRECISION_MAX: i64 = 6;

pub(super) fn only_for(method: &str, what: &str) -> String {
    format!("jsonpath item method .{method}() can only be applied to {what}")
}

fn invalid<T>(method: Conversion, text: &str, type_name: &str) -> Result<T, Stop> {
    let what = format!(
        "argument \"{text}\" of jsonpath item method .{}() is invalid for type {type_name}",
        method.text()
    );
    unfit(Condition::NonNumericItem, what)
}

/// `arguments` are the precision and scale of `.decimal()`.
pub(super) fn convert<'a>(method: Conversion, arguments: &[i64], item: &Item<'a>) -> Result<Item<'a>, Stop> {
    let (number, truth) = (item.as_number(), item.node().and_then(|node| node.as_bool()));
    let text = match (item, method) {
        (Item::Moment(moment), Conversion::String) => Some(moment.text()),
        (_, Conversion::String | Conversion::Boolean) if truth.is_some() => {
            truth.map(|truth| truth.to_string())
        }
        _ => item.as_str().map(str::to_owned).or_else(|| number.as_ref().map(Numeric::to_string)),
    };
    let Some(text) = text else {
        let accepted = match method {
            Conversion::String => "a boolean, string, numeric, or datetime value",
            Conversion::Boolean => "a boolean, string, or numeric value",
            _ => "a string or numeric value",
        };
        return unfit(Condition::NonNumericItem, only_for(method.text(), accepted));
    };

    // A number is rounded to an integer, but a string must be one.
    let integer = |value: i64| build::number(Numeric::from(value));
    let converted = match (method, number) {
        (Conversion::String, _) => Ok(build::string(&text)),
        (Conversion::Boolean, Some(_)) => parse_i32(&text).map(|value| build::boolean(value != 0)),
        (Conversion::Boolean, None) => parse_bool(&text).map(build::boolean),
        (Conversion::Integer, Some(number)) => number.to_i32().map(i64::from).map(integer),
        (Conversion::Integer, None) => parse_i32(&text).map(i64::from).map(integer),
        (Conversion::Bigint, Some(number)) => number.to_i64().map(integer),
        (Conversion::Bigint, None) => parse_i64(&text).map(integer),
        (Conversion::Number | Conversion::Decimal, _) => {
            return decimal(method, arguments, &text).map(Item::number);
        }
    };
    converted.map(Item::Made).or_else(|_| invalid(method, &text, method.text()))
}

fn decimal(method: Conversion, arguments: &[i64], text: &str) -> Result<Numeric, Stop> {
    let Ok(number) = text.parse::<Numeric>() else { return invalid(method, text, "numeric") };
    if !number.is_finite() {
        let what = format!("NaN or Infinity is not allowed for jsonpath item method .{}()", method.text());
        return unfit(Condition::NonNumericItem, what);
    }
    let Some(precision) = arguments.first() else { return Ok(number) };

    let bounded = |what: &str, value: i64, least: i32| match i32::try_from(value) {
        Ok(value) if (least..=PRECISION_MAX).contains(&value) => Ok(value),
        Ok(_) => unfit(
            Condition::InvalidParameterValue,
            format!("NUMERIC {what} {value} must be between {least} and {PRECISION_MAX}"),
        ),
        Err(_) => unfit(
            Condition::NonNumericItem,
            format!("{what} of jsonpath item method .decimal() is out of range for type integer"),
        ),
    };
    let precision = bounded("precision", *precision, 1)?;
    let scale = bounded("scale", arguments.get(1).copied().unwrap_or(0), -PRECISION_MAX)?;
    number.coerce_typmod(typmod(precision, scale)).or_else(|_| invalid(method, text, "numeric"))
}

/// Reads a string as a date or time of ISO 8601. `session` is present if the function may use the session's time zone.
pub(super) fn temporal(
    method: Temporal,
    precision: Option<i64>,
    item: &Item<'_>,
    session: Option<&EvalContext>,
) -> Result<Moment, Stop> {
    let name = method.text();
    let refused = |what: String| unfit::<Moment>(Condition::InvalidDatetimeArgument, what);
    let Some(text) = item.as_str() else { return refused(only_for(name, "a string")) };
    if precision.is_some_and(|digits| i32::try_from(digits).is_err()) {
        return refused(format!(
            "time precision of jsonpath item method .{name}() is out of range for type integer"
        ));
    }

    let read = Moment::of_iso(text).ok().filter(|moment| is_convertible(*moment, method));
    let Some(moment) = read else { return refused(format!("{name} format is not recognized: \"{text}\"")) };
    let moment = converted(moment, method, session).map_err(Stop::Failed)?;

    let dropped_digits =
        TIME_PRECISION_MAX - precision.unwrap_or(TIME_PRECISION_MAX).clamp(0, TIME_PRECISION_MAX);
    let unit = 10i128.pow(dropped_digits as u32);
    Ok(Moment { local: (moment.local + unit / 2).div_euclid(unit) * unit, ..moment })
}

fn is_convertible(moment: Moment, to: Temporal) -> bool {
    match (moment.parts, to) {
        (Parts::DateAndTime, Temporal::TimeTz) => moment.offset.is_some(),
        (Parts::DateAndTime, _) => true,
        (parts, Temporal::Time | Temporal::TimeTz) => parts == Parts::Time,
        (parts, _) => parts == Parts::Date,
    }
}

fn converted(moment: Moment, to: Temporal, session: Option<&EvalContext>) -> Result<Moment, DatumError> {
    if moment.parts == Parts::Date && matches!(to, Temporal::Date) {
        return Ok(moment);
    }

    let (mut local, mut offset) = (checked_timestamp(moment.micros())?, moment.offset);
    let is_zoned = matches!(to, Temporal::TimeTz | Temporal::TimestampTz);
    match offset {
        None if is_zoned => offset = Some(moment.offset_in(session)?),
        Some(own) if !is_zoned || (to == Temporal::TimeTz && moment.parts != Parts::Time) => {
            // An instant is seen on the session's clock. A time of day only loses its offset.
            let zone = Zone::of_session(moment.session_for(&to.text().replace('_', ""), session)?);
            let utc = local - i64::from(own) * SECOND_MICROS;
            local = if moment.parts == Parts::Time { local } else { zone.to_local(utc) };
            offset = is_zoned.then(|| zone.offset_at(utc));
        }
        _ => {}
    }

    let time_of_day = local.rem_euclid(DAY_MICROS);
    let (parts, local) = match to {
        Temporal::Date => (Parts::Date, local - time_of_day),
        Temporal::Time | Temporal::TimeTz => (Parts::Time, time_of_day),
        Temporal::Timestamp | Temporal::TimestampTz => (Parts::DateAndTime, local),
    };
    Ok(Moment { parts, local: local.into(), offset })
}
